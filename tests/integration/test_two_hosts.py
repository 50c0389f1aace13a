"""Runs two_hosts.sh with pyovn's programs, and with upstream's in place of some of them."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from tests.integration.needs import OPEN_VSWITCH, need
from tests.integration.two_hosts import HERE, OURS, mixed, run_script

pytestmark = [pytest.mark.integration, pytest.mark.essential]


def check(printed: str) -> None:
    """Check the script's output: all pings were answered with the right TTL, all DHCP leases were bound, and no packet
    was lost while programs were restarted.
    """
    assert printed.count("\n0 of 3 lost") >= 5
    assert printed.count("64 bytes from 172.18.100.10: icmp_seq=3 ttl=63") == 1
    assert printed.count("64 bytes from 172.18.200.20: icmp_seq=3 ttl=63") == 1
    assert printed.count("64 bytes from 172.18.200.1: icmp_seq=1 ttl=254") == 1
    restarts = printed.partition("== restarts")[2]
    assert re.search(r"^0 of [1-9][0-9]{3,} lost", restarts, re.M), restarts
    assert all(f"bound to 10.0.0.{host}" in printed for host in (11, 12, 13))


def test_vms_communicate_with_only_pyovn_daemons(tmp_path: Path) -> None:
    need()
    check(run_script(tmp_path))


@pytest.mark.long
def test_vms_communicate_with_open_vswitch_as_the_switch(tmp_path: Path) -> None:
    need(OPEN_VSWITCH)
    check(run_script(tmp_path, VSWITCHD=OPEN_VSWITCH, DATAPATH="netdev"))


COMMAND_LINES = ("ovn-nbctl", "ovn-sbctl", "ovs-vsctl", "ovn-appctl")
SWAPPED = [("ovn-northd",), ("ovn-controller",), ("ovs-vswitchd",), ("ovsdb-server", "ovsdb-tool"), COMMAND_LINES]


@pytest.mark.long
@pytest.mark.parametrize("ours", SWAPPED, ids=lambda names: names[0])
@pytest.mark.reference
def test_vms_communicate_with_each_pyovn_program_among_upstream_programs(tmp_path: Path, ours: tuple[str, ...]) -> None:
    need()
    check(run_script(tmp_path, mixed(tmp_path, ours), DATAPATH="netdev"))


@pytest.mark.long
@pytest.mark.reference
def test_upstream_and_pyovn_controllers_replace_each_other_without_packet_loss(tmp_path: Path) -> None:
    """Upstream's ovn-controller is replaced by pyovn's and back. No packet is lost, and pyovn's changes no OpenFlow
    flow.

    The flows after the change back are not compared, because upstream's ovn-controller assigns new conntrack zones at
    every start.
    """
    need()
    printed = run_script(tmp_path, mixed(tmp_path, ()), DATAPATH="netdev", AFTER=str(HERE / "swap.sh"), OTHER=str(OURS))
    check(printed)
    changed = re.findall(r"(hv\d): [1-9]\d+ rules, (\d+) changed", printed)
    assert len(changed) == 4, printed
    assert changed[::2] == [("hv1", "0"), ("hv2", "0")], printed
