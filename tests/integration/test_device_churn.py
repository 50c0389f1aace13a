"""Bridge ports stay attached to the right devices when device names and ifindexes change or are reused.
tests/kernels/module.sh tests the same with the openvswitch module.
"""

import sys
from pathlib import Path

import pytest

from tests.integration.veths import veths
from tests.waiting import eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]
__all__ = ["veths"]

FEWER_PORTS = """
import sys
if "ovs_vswitchd" in " ".join(sys.orig_argv):
    import pyovn.vswitch.datapath.ebpf.kernel as kernel
    kernel.MAX_PORTS = 8
"""


@pytest.mark.parametrize(("provider", "seed"), [("ebpf", 1), ("python", 2)])
def test_ports_follow_devices_that_are_created_deleted_renamed_and_moved(veths, provider, seed):
    settings = (
        f"PATH={Path(sys.executable).parent}:/usr/sbin:/usr/bin:/sbin:/bin",
        f"SWITCH_SOCKET={veths.folder}/a/ovs-vswitchd.ctl",
    )
    veths.run(
        "env", *settings, sys.executable, "-m", "tests.integration.device_churn", provider, str(seed), "20", host="a"
    )
    assert "left out" not in (veths.folder / "a/ovs-vswitchd.log").read_text()


@pytest.fixture
def eight_ports(tmp_path, monkeypatch):
    """Limit the eBPF datapath to eight port numbers in the daemons that start from now on."""
    (tmp_path / "sitecustomize.py").write_text(FEWER_PORTS)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path), prepend=":")


def add_ports(veths, names):
    """Add a veth port for each name to br0. Returns the `error` column of all interfaces."""
    veths.run(
        "sh", "-ec", ";".join(f"ip link add {name} up type veth peer name far-{name}" for name in names), host="a"
    )
    veths.vsctl("a", "--no-wait", *(word for name in names for word in ("--", "add-port", "br0", name)))
    veths.vsctl("a", "set", "bridge", "br0", f"external_ids:last={names[-1]}")
    return veths.vsctl("a", "--bare", "--columns=error", "list", "interface").strip()


def test_port_numbers_of_vanished_devices_are_reused_and_a_full_datapath_is_reported(eight_ports, veths):
    veths.vsctl("a", "set", "open_vswitch", ".", "other_config:datapath-provider=ebpf")
    for prefix in "ab":
        names = [f"{prefix}{number}" for number in range(5)]
        assert add_ports(veths, names) == ""
        veths.run("sh", "-ec", ";".join(f"ip link del {name}" for name in names), host="a")
        eventually(
            lambda: veths.vsctl("a", "--bare", "--columns=error", "list", "interface").count("No such device") == 5
        )
        veths.vsctl("a", *(word for name in names for word in ("--", "del-port", name)))
    assert "the datapath has 7 ports" in add_ports(veths, [f"c{number}" for number in range(16)])
