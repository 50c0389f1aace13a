"""Tests of virtual ports, whose IP address moves between VMs."""

from __future__ import annotations

import pytest

from pyovn.northd.pipeline import Stage
from tests.northd.compiled import check, port, switch


def vip(address: str, parents: str = "vm") -> list[object]:
    return [port("vip", type="virtual", options={"virtual-ip": address, "virtual-parents": parents}), port("vm")]


def test_virtual_port_is_bound_to_the_parent_that_sends_arp_for_its_address() -> None:
    claims = "(arp.op == 1 && arp.spa == 10.0.0.9 && arp.tpa == 10.0.0.9) || (arp.op == 2 && arp.spa == 10.0.0.9)"
    rows = switch(*vip("10.0.0.9", "vm,nobody"))  # type: ignore[arg-type]
    check(rows, Stage.LS_IN_ARP_RSP, f'100 inport == "vm" && ({claims}) -> bind_vport("vip", inport); next;')


@pytest.mark.parametrize(("address", "parents"), [("nonsense", "vm"), ("10.0.0.9", "nobody"), ("", "vm")])
def test_invalid_virtual_port_gets_no_flows(address: str, parents: str) -> None:
    check(switch(*vip(address, parents)), Stage.LS_IN_ARP_RSP)  # type: ignore[arg-type]
