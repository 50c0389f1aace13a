"""ovs-vswitchd keeps its ports while it has no free descriptor, and afterwards repeats the work that has failed."""

import resource
from contextlib import contextmanager

import pytest

from tests.integration.queues import QOS
from tests.integration.two_switches import ip, need_fast_path, silent_port, start_with, stop_switch
from tests.integration.veths import interface, veths
from tests.waiting import eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]

__all__ = ["veths"]

FAIL_ONCE = """
import errno, os
from pyovn.vswitch.host import choice

def fail(*arguments, open_provider=choice.open_provider, errors=[OSError(errno.EMFILE, os.strerror(errno.EMFILE))]):
    if errors:
        raise errors.pop()
    return open_provider(*arguments)

choice.open_provider = fail
"""


@contextmanager
def without_descriptors(veths):
    pid = int((veths.folder / "a/ovs-vswitchd.pid").read_text())
    limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)
    resource.prlimit(pid, resource.RLIMIT_NOFILE, (3, limits[1]))
    try:
        yield
    finally:
        resource.prlimit(pid, resource.RLIMIT_NOFILE, limits)


def log(veths):
    return (veths.folder / "a/ovs-vswitchd.log").read_text()


@pytest.mark.parametrize("provider", ["ebpf", "python"])
def test_port_stays_and_its_changes_are_applied_later(veths, provider):
    veths.vsctl("a", "set", "open_vswitch", ".", f"other_config:datapath-provider={provider}")
    silent_port(veths, "old")
    silent_port(veths, "new")
    veths.vsctl("a", "del-port", "new")
    with without_descriptors(veths):
        ip(veths, "a", "link set old mtu 1400")
        eventually(lambda: "network device old (" in log(veths))
        veths.vsctl("a", *f"--no-wait add-port br0 new -- set port old qos=@qos -- {QOS}".split())
        eventually(lambda: all("Too many open files" in interface(veths, name, "error") for name in ("old", "new")))
    eventually(lambda: (interface(veths, "old", "mtu"), interface(veths, "new", "error")) == ("1400", "[]"))
    eventually(lambda: "htb" in veths.run("tc", "qdisc", "show", "dev", "old", host="a"))
    assert "deleted interface old" not in log(veths)


def test_management_socket_and_mtu_follow_later(veths):
    silent_port(veths, "old")
    with without_descriptors(veths):
        veths.vsctl("a", *["--no-wait", "add-br", "late", "--", "set", "interface", "old", "mtu_request=1300"])
        eventually(lambda: "late.mgmt: could not listen" in log(veths) and "MTU 1300" in log(veths))
    eventually(lambda: (veths.folder / "a/late.mgmt").exists())
    eventually(lambda: (interface(veths, "old", "mtu"), interface(veths, "old", "error")) == ("1300", "[]"))


def test_upcall_device_is_recreated_later(veths):
    need_fast_path(veths)
    with without_descriptors(veths):
        ip(veths, "a", "link del ovs-uplink")
        eventually(lambda: "_recreate_upcall_tap left out" in log(veths))
    eventually(lambda: "ovs-uplink" in veths.run("ip", "link", host="a"))
    veths.guest("a", "g1", "10.0.0.1")
    veths.guest("a", "g2", "10.0.0.2")
    assert "3 received" in veths.ping("g1", "10.0.0.2")


def test_datapath_is_opened_later(veths):
    veths.guest("a", "g1", "10.0.0.1")
    veths.guest("a", "g2", "10.0.0.2")
    stop_switch(veths, "a")
    start_with(veths, FAIL_ONCE)
    eventually(lambda: "added interface g2" in log(veths).partition("left out: OSError")[2])
    eventually(lambda: "3 received" in veths.ping("g1", "10.0.0.2"))
