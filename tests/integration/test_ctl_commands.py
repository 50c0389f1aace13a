"""Every command of ovn-ctl and ovs-ctl, with real daemons, including the output that scripts parse. ovs-vswitchd uses
dummy devices.
"""

import re
import subprocess

import pytest

from pyovn.ovsdb.row import schema_of
from pyovn.programs.ovn_ctl import GROUPS, ROLES, SERVERS
from pyovn.schemas import vswitch
from tests.integration.ctl_machine import DUMMY, Machine
from tests.runtime.processes import command
from tests.waiting import eventually

pytestmark = [pytest.mark.long, pytest.mark.integration]

DAEMONS = {
    **{what: [f"ovsdb-server-{name}"] for what, name in SERVERS.items()},
    **{what: [f"ovsdb-server-{SERVERS[each]}" for each in members] for what, members in GROUPS.items()},
    "northd": ["ovn-northd"],
    "ic": ["ovn-ic"],
    "controller": ["ovn-controller"],
    "controller_vtep": ["ovn-controller-vtep"],
}


@pytest.fixture
def place(tmp_path):
    return Machine(tmp_path)


@pytest.mark.parametrize("what", DAEMONS)
def test_ovn_ctl_starts_reports_and_stops_each_daemon(place, what):
    names = DAEMONS[what]
    assert re.findall(r"Starting (\S+)\.", place.ovn(f"restart_{what}")) == names
    assert place.ovn(f"start_{what}") == "".join(f"{name} is already running.\n" for name in names)
    assert re.findall(r"(\S+) is running with pid \d+", place.ovn(f"status_{what}")) == names
    assert place.ovn(f"includes_{what}") == ""
    assert re.findall(r"Stopping (\S+) ", place.ovn(f"stop_{what}")) == names[::-1]


@pytest.mark.parametrize(("role", "name"), ROLES.items())
def test_ovn_ctl_demotes_and_promotes_a_database_server_that_runs_in_the_foreground(place, role, name):
    what = f"{name.replace('-', '_')}_ovsdb"
    server = subprocess.Popen(
        [*command("ovn-ctl"), f"run_{what}"], env=place.env, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
    )
    try:
        eventually(lambda: place.run("ovn-ctl", f"status_{role}").stdout == "running/active\n")
        place.ovn(
            f"demote_{role}", f"--db-{name}-sync-from-proto=unix", f"--db-{name}-sync-from-addr={place.folder}/none"
        )
        assert place.ovn(f"status_{role}") == "running/backup\n"
        place.ovn(f"promote_{role}")
        assert place.ovn(f"status_{role}") == "running/active\n"
    finally:
        server.kill()
        server.wait()


def test_ovs_ctl_starts_reports_and_stops_the_host_daemons(place):
    def vsctl(*words):
        return place.must("ovs-vsctl", "--no-wait", *words).strip()

    assert re.findall(r"Starting (\S+)\.", place.must("ovs-ctl", "restart", DUMMY, "--system-id=h1")) == [
        "ovsdb-server",
        "ovs-vswitchd",
    ]
    assert place.must("ovs-ctl", "status").count("is running with pid") == 2
    assert vsctl("get", "open", ".", "db_version") == f'"{schema_of(vswitch).version}"'
    place.ovn("start_sb_ovsdb")
    assert place.ovn("join").endswith("VMs can be added to br-int.\n")
    place.must("ovn-appctl", "-t", "ovn-controller", "exit", "--restart")
    vsctl(
        "add-port",
        "br-int",
        "p",
        "other_config:transient=true",
        "--",
        "remove",
        "open",
        ".",
        "external_ids",
        "hostname",
    )
    for word in ("delete-transient-ports", "record-hostname-if-not-set", "includes"):
        assert place.must("ovs-ctl", word) == ""
    assert vsctl("list-ports", "br-int") == "" and vsctl("get", "open", ".", "external_ids:hostname")
    assert re.findall(r"Stopping (\S+) ", place.must("ovs-ctl", "stop")) == ["ovs-vswitchd", "ovsdb-server"]
    assert place.run("ovs-ctl", "status").returncode == 1


def test_version_load_kmod_and_install_units_work_without_daemons(place):
    assert place.must("ovs-ctl", "version").startswith("ovsdb-server ")
    assert place.must("ovs-ctl", "load-kmod") == "No kernel module is needed.\n"
    assert f"Wrote {place.folder}/ovn-host.service." in place.ovn("install-units", str(place.folder))


@pytest.mark.parametrize(
    ("program", "word", "advice"),
    [
        ("ovn-ctl", "start-northd", "; did you mean start_northd?"),
        ("ovn-ctl", "stop_controler", "; did you mean stop_controller?"),
        ("ovn-ctl", "remove_host", "; did you mean remove-host?"),
        ("ovs-ctl", "restrat", "; did you mean restart?"),
        ("ovs-ctl", "start_ovs_ipsec", "; did you mean start-ovs-ipsec?"),
        ("ovs-ctl", "xyzzy", " (use --help for help)"),
    ],
)
def test_mistyped_command_gets_a_suggestion(place, program, word, advice):
    done = place.run(program, word)
    assert (done.returncode, done.stderr) == (1, f'{program}: unknown command "{word}"{advice}\n')
