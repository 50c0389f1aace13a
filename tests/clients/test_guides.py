"""The installation guides work as written, under systemd, with the Debian package and with pipx."""

import shutil
import subprocess
import sys

from pyovn import __version__
from tests.clients.installation_guides import INSTALL, checkout, type_in
from tests.clients.installation_guides import LAYER as GUIDES_LAYER
from tests.clients.roots import APT
from tests.docs.pages import ROOT, blocks
from tests.docs.steps import play

__all__ = ["checkout"]

LAYER = GUIDES_LAYER
BACKUP = "docs/guides/backup.md"
UPGRADE = "docs/guides/upgrade.md"
MIGRATE = "docs/guides/migrate.md"
COMPILATION_S = 1800
SWITCH = "ovn-nbctl get Logical_Switch sw0 _uuid"
PROCESSES = "systemctl show --value --property=MainPID ovs-vswitchd ovn-controller ovn-northd ovn-ovsdb-server-nb"
OLDER = "sed -i '/^Package: pyovn$/,/^$/s/^Version: .*/Version: 26.3.0/' /var/lib/dpkg/status"
"""A command that makes apt treat the installed package as an earlier release."""


def follow(machine, page, *headings):
    return type_in(machine, blocks(page, *headings))


def back_up_and_restore(machine):
    machine.sh("ovn-nbctl ls-add sw0")
    uuid = machine.sh(SWITCH)
    follow(machine, BACKUP, "Take a backup", "Back up only the configuration")
    machine.sh("ovn-nbctl ls-del sw0")
    follow(machine, BACKUP, "Restore into the running database")
    assert machine.sh(SWITCH) != uuid
    follow(machine, BACKUP, "Restore with the original UUIDs")
    assert machine.sh(SWITCH) == uuid
    machine.sh("ovn-nbctl ls-del sw0")
    follow(machine, BACKUP, "Restore a central node")
    assert machine.sh(SWITCH) == uuid


def upgrade(machine, installation):
    before = set(machine.sh(PROCESSES).split())
    follow(machine, UPGRADE, installation)
    play(lambda step: machine.sh(step.command), UPGRADE, "Check the daemons")
    assert not (before | {"0"}) & set(machine.sh(PROCESSES).split())


def uninstall(machine, heading):
    follow(machine, UPGRADE, heading, "Delete the data")
    left = (
        "pgrep -l '^ov[ns]'; type -p ovn-ctl; ls -A /sys/class/net | grep -E '^(br-|ovs)'; "
        "find /etc/systemd -name 'ov[ns]*'"
    )
    assert machine.run(f"set +e; {left}").stdout == ""


def test_guide_for_the_debian_package_works(checkout):
    follow(checkout, INSTALL, "The Debian package")
    follow(checkout, "docs/guides/clients.md", "A host")
    back_up_and_restore(checkout)
    checkout.sh(OLDER)
    upgrade(checkout, "Debian package")

    checkout.sh(
        "ovn-ctl --enable join $(ovn-ctl invite --replace --db-sb-addr=127.0.0.1 $(cat "
        "/etc/openvswitch/system-id.conf))"
    )
    follow(checkout, "docs/guides/ipsec.md", "Enable IPsec")
    checkout.until(
        "ovs-ctl status-ovs-ipsec && ovn-nbctl --wait=hv --timeout=5 sync && ! ovn-nbctl problems | grep -i encrypted"
    )
    uninstall(checkout, "Remove the Debian package")


def test_guide_for_pipx_works(checkout):
    with_pipx, _, man = blocks(INSTALL, "With pipx or uv")
    assert "lsp-add" in type_in(checkout, [with_pipx, man])
    checkout.sh("ip link add eth0 up type veth peer eth1; ip address add 192.0.2.1/24 dev eth0")
    follow(
        checkout,
        "docs/tutorials/getting-started.md",
        "Start the central node",
        "Make the machine a host",
        "Start at boot",
    )
    back_up_and_restore(checkout)
    upgrade(checkout, "pipx or uv")
    uninstall(checkout, "Remove an installation of pipx or uv")


def test_command_of_the_guide_for_pipx_compiles_the_modules(checkout, tmp_path):
    download = (sys.executable, "-m", "pip", "download", "-q", "--dest", tmp_path / "wheels")
    subprocess.run([*download, "--constraint", ROOT / "requirements-dev.txt", "mypy", "librt"], check=True)
    shutil.copytree(tmp_path / "wheels", checkout.path("/opt/wheels"), dirs_exist_ok=True)
    with_pipx, _, _ = blocks(INSTALL, "With pipx or uv")
    checkout.sh(f"export PYOVN_OPT_LEVEL=0\n{with_pipx}", COMPILATION_S)
    checkout.sh("ovn-ctl start_northd; ovn-nbctl --wait=sb ls-add sw0")
    checkout.sh("grep -q __mypyc /proc/$(cat /run/ovn/ovn-northd.pid)/maps")


def test_guides_for_venv_and_uv_work(checkout):
    assert f"pyovn {__version__}" in follow(checkout, INSTALL, "In a virtual environment")
    assert checkout.run("type ovn-nbctl").returncode
    _, with_uv, _ = blocks(INSTALL, "With pipx or uv")
    assert "lsp-add" in type_in(
        checkout, [with_uv, "MANPATH=/opt/uv/pyovn/share/man man ovn-nbctl; ovn-nbctl --version"]
    )


def test_a_central_node_migrates_from_debians_ovn_and_back(checkout):
    checkout.sh(f"{APT} ovn-central ovn-host")
    checkout.until("ovn-nbctl --may-exist --wait=sb --timeout=5 ls-add sw0")
    uuid = checkout.sh(SWITCH)
    follow(checkout, MIGRATE, "Replace all packages at once")
    assert "pyovn" in checkout.sh("ovn-appctl -t ovn-northd version")
    checkout.sh("ovn-nbctl --wait=sb lsp-add sw0 vm1; ovs-appctl exit --cleanup")

    assert "port vm1" in follow(checkout, MIGRATE, "Return to Debian's packages")
    checkout.until("ovn-nbctl --may-exist --wait=sb --timeout=5 lsp-add sw0 vm2")
    assert ("pyovn" in checkout.sh("ovn-appctl -t ovn-northd version"), checkout.sh(SWITCH)) == (False, uuid)
