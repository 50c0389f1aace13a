"""The tools find the databases of other installations. Each is a mock: a directory with its files."""

import subprocess
import sys

import pytest

from pyovn.command_io.installations import installed_settings
from pyovn.commands.databases import options_of_nbctl

KOLLA = {
    "etc/kolla/neutron-server/ml2_conf.ini": (
        "[ovn]\novn_nb_connection = tcp:a:6641,tcp:b:6641\novn_sb_connection = tcp:a:6642\n"
    )
}
SNAP = "var/snap/microovn/common"


def settings_with(root, files, **env):
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    return installed_settings(env, str(root))


@pytest.mark.parametrize("directory", ["var/run/openvswitch", "var/run/ovn-ic", f"{SNAP}/run/ovn"])
def test_sockets_in_another_directory_count_unless_the_usual_one_has_some(tmp_path, directory):
    assert settings_with(tmp_path, {f"{directory}/ovnnb_db.sock": ""}) == {"OVN_RUNDIR": f"{tmp_path}/{directory}"}
    assert settings_with(tmp_path, {"var/run/ovn/ovnnb_db.sock": ""}) == {}


def test_kolla_names_all_members_of_the_cluster(tmp_path):
    assert settings_with(tmp_path, KOLLA) == {"OVN_NB_DB": "tcp:a:6641,tcp:b:6641", "OVN_SB_DB": "tcp:a:6642"}


def test_microovn_has_remotes_a_switch_and_a_client_certificate(tmp_path):
    files = dict.fromkeys((f"{SNAP}/run/switch/db.sock", f"{SNAP}/data/pki/client-privkey.pem"), "")
    found = settings_with(
        tmp_path, files | {f"{SNAP}/data/env/ovn.env": 'OVN_NB_CONNECT="ssl:a:6641"\nOVN_SB_CONNECT="ssl:a:6642"\n'}
    )
    assert (found["OVN_NB_DB"], found["OVS_RUNDIR"]) == ("ssl:a:6641", f"{tmp_path}/{SNAP}/run/switch")
    assert list(options_of_nbctl(found)) == ["private-key", "certificate", "ca-cert"]


@pytest.mark.parametrize("variable", ["OVN_RUNDIR", "OVN_NB_DB", "OVN_SB_DB"])
def test_choice_of_the_user_is_kept(tmp_path, variable):
    assert settings_with(tmp_path, KOLLA, **{variable: "chosen"}) == {}


@pytest.mark.parametrize("command", ["why a b", "outside"])
def test_command_connects_to_the_databases_that_were_found(tmp_path, command):
    program = f"""
from pyovn.programs import pyovn
from pyovn.command_io import installations
installations.installed_settings = lambda env: {{"OVN_RUNDIR": "{tmp_path}/found"}}
pyovn.run({command.split()})
"""
    env = dict.fromkeys(("OVN_RUNDIR", "OVS_RUNDIR"), str(tmp_path))
    done = subprocess.run(
        [sys.executable, "-c", program], env=env, capture_output=True, text=True, timeout=60, check=False
    )
    assert "found/ovnnb_db.sock" in done.stderr
