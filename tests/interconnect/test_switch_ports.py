"""Tests that a transit switch port of one zone appears as a remote port in the other zones."""

from __future__ import annotations

import pytest

from pyovn.schemas import ic_sb, nb, sb
from tests.interconnect.zones import Zones, chassis

START = (
    *chassis("gw1", "az1", "192.0.2.1"),
    "az1: ovn-ic-nbctl ts-add ts1",
    "az1: ovn-nbctl lr-add lr1 -- lrp-add lr1 lrp1 aa:aa:aa:aa:aa:01 169.254.100.1/24",
    "az1: ovn-nbctl lsp-add-router-port ts1 lsp1 lrp1",
)
GATEWAY = ("az1: ovn-nbctl lrp-set-gateway-chassis lrp1 gw1", "az1: ovn-sbctl lsp-bind cr-lrp1 gw1")
ADDRESS = "aa:aa:aa:aa:aa:01 169.254.100.1/24"


def remote(*addresses: str, key: int = 1) -> tuple[object, ...]:
    return "lsp1", "remote", addresses, {"requested-tnl-key": str(key)}


CASES = [
    ("a router port", (), [remote(ADDRESS)], [None]),
    ("a gateway port", GATEWAY, [remote(ADDRESS)], ["gw1"]),
    ("an unbound gateway port", (*GATEWAY, "az1: ovn-sbctl lsp-unbind cr-lrp1"), [remote(ADDRESS)], [None]),
    (
        "the addresses change",
        ("az1: ovn-nbctl set Logical_Router_Port lrp1 networks=169.254.100.2/24,169.254.200.3/24",),
        [remote("aa:aa:aa:aa:aa:01 169.254.100.2/24 169.254.200.3/24")],
        [None],
    ),
    ("the router port is deleted", ("az1: ovn-nbctl lrp-del lrp1",), [remote()], [None]),
    ("the switch port is deleted", ("az1: ovn-nbctl lsp-del lsp1",), [], []),
    ("the transit switch is deleted", ("az2: ovn-ic-nbctl ts-del ts1",), [], []),
    ("a port of type switch", ("az1: ovn-nbctl lsp-set-type lsp1 switch",), [remote("unknown")], [None]),
    ("the remote port is deleted by hand", ("az2: ovn-nbctl lsp-del lsp1",), [remote(ADDRESS)], [None]),
    ("a localnet port", ("az1: ovn-nbctl lsp-set-type lsp1 localnet",), [], []),
]


@pytest.mark.parametrize(("lines", "ports", "hosts"), [case[1:] for case in CASES], ids=[case[0] for case in CASES])
def test_port_appears_as_remote_in_the_other_zone(
    lines: tuple[str, ...], ports: list[object], hosts: list[str | None]
) -> None:
    zones = Zones("az1", "az2")
    zones.run(*START, *lines)
    assert zones.values("az2", nb.LogicalSwitchPort, "name", "type", "addresses", "options") == ports
    names: dict[str | None, str] = {row.uuid: row.name for row in zones.rows("az2", sb.Chassis)}
    assert [names.get(row.chassis) for row in zones.rows("az2", sb.PortBinding)] == hosts


def test_remote_port_keeps_its_requested_chassis() -> None:
    zones = Zones("az1", "az2")
    zones.run(
        *START,
        "az2: ovn-nbctl lsp-set-options lsp1 requested-chassis=gw1",
        *GATEWAY,
        "az1: ovn-sbctl lsp-unbind cr-lrp1",
    )
    names: dict[str | None, str] = {row.uuid: row.name for row in zones.rows("az2", sb.Chassis)}
    assert [names.get(row.chassis) for row in zones.rows("az2", sb.PortBinding)] == ["gw1"]


def test_port_keys_are_unique_and_shared_by_all_zones() -> None:
    zones = Zones("az1", "az2")
    zones.run(*START)
    zones.run(
        "az2: ovn-nbctl lr-add lr2 -- lrp-add lr2 lrp2 aa:aa:aa:aa:aa:02 169.254.100.2/24 "
        "-- lsp-add-router-port ts1 lsp2 lrp2"
    )
    keys = [("lsp1", 1), ("lsp2", 2)]
    assert zones.values("az1", ic_sb.PortBinding, "logical_port", "tunnel_key") == keys
    for name in ("az1", "az2"):
        assert set(keys) < set(zones.values(name, sb.PortBinding, "logical_port", "tunnel_key"))
