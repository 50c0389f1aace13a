"""The tools-only installations beside Debian's running OVN, and beside the full package."""

import shutil

import pytest

from pyovn import __version__
from tests.clients.conftest import build
from tests.clients.installation_guides import INSTALL, checkout, type_in  # noqa: F401
from tests.clients.installation_guides import LAYER as GUIDES_LAYER
from tests.clients.releases import NETWORK
from tests.clients.releases.tools import COMMANDS
from tests.clients.roots import APT
from tests.docs.pages import blocks

LAYER = GUIDES_LAYER
# This script replaces modprobe, because Debian's Open vSwitch refuses to start without its kernel module, even for the
# userspace datapath.
DEBIAN = f"""
{APT} ovn-central ovn-host
ln -sf /bin/true /sbin/modprobe; systemctl reset-failed; systemctl restart openvswitch-switch ovn-host
ip link add eth0 up type veth peer eth1; ip link set eth1 up
ovs-vsctl add-br br-ex -- set Bridge br-ex datapath_type=netdev -- add-port br-ex eth0
ip address add 192.0.2.1/24 dev br-ex; ip link set br-ex up
ovs-vsctl set Open_vSwitch . external_ids:system-id=node1 external_ids:ovn-remote=unix:/run/ovn/ovnsb_db.sock \\
    external_ids:ovn-encap-type=geneve external_ids:ovn-encap-ip=192.0.2.1 external_ids:ovn-bridge-datapath-type=netdev \\
    external_ids:ovn-bridge-mappings=physnet1:br-ex
ovs-vsctl --may-exist add-br br-int -- set Bridge br-int datapath_type=netdev fail_mode=secure
for vm in vm1 vm2 db1; do
    ip link add $vm up mtu 1400 type veth peer name $vm-guest; ip link set $vm-guest up
    ovs-vsctl add-port br-int $vm -- set Interface $vm external_ids:iface-id=$vm
done
"""  # noqa: E501
PROGRAMS = "find /usr/bin /usr/sbin /usr/local/bin /usr/local/sbin /lib/systemd/system -not -type d"
PROCESSES = "pgrep '^ov[ns]'"


@pytest.fixture(scope="module")
def tools_package(package, tmp_path_factory):
    return build(tmp_path_factory.mktemp("tools"), "pyovn-tools")


@pytest.fixture
def node(checkout, tools_package):  # noqa: F811
    shutil.copy(tools_package, checkout.path("/root/dist"))
    return checkout


def test_each_tools_only_installation_adds_just_the_pyovn_command_and_works_with_debians_daemons(node):
    node.sh(DEBIAN + NETWORK)
    node.until(
        "ovn-nbctl --wait=hv --timeout=5 sync && test $(ovn-sbctl --bare --columns=up find Port_Binding up=true "
        "| wc -w) -ge 4"
    )
    programs = set(node.sh(PROGRAMS).split())
    processes = node.sh(PROCESSES)
    with_apt, with_pipx, with_uv = blocks(INSTALL, "Only the tools")
    for install, command, remove, lines in (
        (with_apt, "/usr/bin/pyovn", "apt-get purge pyovn-tools", COMMANDS),
        (
            with_pipx,
            "/usr/local/bin/pyovn",
            "PIPX_HOME=/opt/pipx PIPX_BIN_DIR=/usr/local/bin pipx uninstall pyovn-tools",
            COMMANDS,
        ),
        (with_uv, "/usr/local/bin/pyovn", "UV_TOOL_DIR=/opt/uv uv tool uninstall pyovn-tools", COMMANDS[-2:]),
    ):
        type_in(node, install)
        assert set(node.sh(PROGRAMS).split()) ^ programs == {command}
        assert f"pyovn {__version__}" in node.sh("pyovn --version")
        for line, status, part in (*lines, ("pyovn doctor", 0, ""), ("ip link set vm2 down; pyovn doctor", 1, "vm2")):
            done = node.run(line)
            assert (done.returncode, part in done.stdout + done.stderr) == (status, True), (
                line,
                done.stdout,
                done.stderr,
            )
        node.sh(f"ip link set vm2 up; {remove}")
        assert (set(node.sh(PROGRAMS).split()), node.sh(PROCESSES)) == (programs, processes)


def test_the_two_packages_are_installed_and_removed_in_any_order(node):
    tools = f"{APT} ./dist/pyovn-tools_*.deb"
    full = f"{APT} ./dist/pyovn_*.deb"
    for step, running in (
        (tools, "pyovn-tools"),
        ("dpkg --install dist/pyovn-tools_*.deb", "pyovn-tools"),
        (full, "pyovn"),
        ("apt-get remove pyovn-tools", "pyovn"),
        (tools, "pyovn"),
        ("apt-get purge pyovn", "pyovn-tools"),
    ):
        node.sh(step)
        assert f"/usr/lib/{running}/" in node.sh("sh -x /usr/bin/pyovn --version 2>&1 | grep '^+ exec'")
        assert "--probe" in node.sh("man pyovn-doctor")
    node.sh("apt-get purge pyovn-tools")
    assert node.sh("dpkg-divert --list '*pyovn*'; find /usr/bin /usr/lib /usr/share/man -name 'pyovn*'") == ""
