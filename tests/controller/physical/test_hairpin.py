"""Tests the hairpin flows of load balancers.

`tests/controller/test_agreement.py` compares them with upstream's flows.
"""

from __future__ import annotations

import pytest

from pyovn.controller.physical.hairpin import Address, balanced_datapaths, hairpin_rules, parse_address
from pyovn.query import Engine
from pyovn.schemas import sb, vswitch
from tests.controller.rows import BRIDGE, feed, host, uuid

SWITCH, FAR, PORT, BALANCER, GROUP = (uuid(number) for number in (1, 2, 3, 4, 5))


@pytest.mark.parametrize(
    ("text", "address"),
    [
        ("10.0.0.1:80", Address(4, 0x0A000001, 80, "10.0.0.1")),
        ("10.0.0.1", Address(4, 0x0A000001, 0, "10.0.0.1")),
        ("[fd00::1]:80", Address(6, 0xFD00 << 112 | 1, 80, "fd00::1")),
        ("fd00::1", Address(6, 0xFD00 << 112 | 1, 0, "fd00::1")),
        ("^vip:80", None),
        ("10.0.0.1:http", None),
        ("10.0.0.1:70000", None),
        ("", None),
    ],
)
def test_vip_and_backend_addresses_are_parsed(text: str, address: Address | None) -> None:
    assert parse_address(text) == address


def network(**columns: object) -> Engine:
    """A load balancer on two switches, only one of which has a VM on this host."""
    db = host()
    for ref, key in ((SWITCH, 7), (FAR, 8)):
        feed(db, sb.DatapathBinding, ref, tunnel_key=key)
    feed(db, sb.PortBinding, PORT, logical_port="p", datapath=SWITCH, tunnel_key=1)
    feed(db, vswitch.Interface, uuid(0x11), name="tap", ofport=1, external_ids={"iface-id": "p"})
    feed(db, vswitch.Port, uuid(0x12), name="tap", interfaces=(uuid(0x11),))
    feed(db, vswitch.Bridge, BRIDGE, name="br-int", datapath_type="system", ports=(uuid(0x12),))
    feed(db, sb.LogicalDPGroup, GROUP, datapaths=(SWITCH, FAR))
    feed(db, sb.LoadBalancer, BALANCER, ls_datapath_group=GROUP, **columns)
    return db


def check(db: Engine, expected: list[tuple[int, int]]) -> None:
    """Assert that the hairpin flows have exactly these (table, priority) pairs."""
    assert sorted((int(rule.table), rule.priority) for rule in hairpin_rules(db, BALANCER)) == expected


def test_each_backend_and_vip_gets_hairpin_flows() -> None:
    check(network(vips={"10.0.0.9:80": "10.0.0.1:80,10.0.0.2:80"}, protocol="tcp"), [(68, 100), (68, 100), (70, 100)])


def test_hairpin_snat_flow_of_a_vip_without_an_l4_port_has_lower_priority() -> None:
    check(network(vips={"10.0.0.9": "10.0.0.1"}), [(68, 100), (70, 90)])


def test_hairpin_snat_ip_applies_per_switch() -> None:
    db = network(vips={"10.0.0.9:80": "10.0.0.1:80"}, protocol="udp", options={"hairpin_snat_ip": "10.0.0.8 fd00::8"})
    check(db, [(68, 100), (70, 200)])


def test_only_local_datapaths_get_hairpin_flows() -> None:
    db = network(vips={"10.0.0.9": "10.0.0.1"})
    assert balanced_datapaths(db, BALANCER) == (SWITCH,)
    feed(db, sb.LogicalDPGroup, GROUP, datapaths=(FAR,))
    check(db, [])


def test_invalid_vips_are_skipped() -> None:
    check(network(vips={"^vip:80": "^backends", "10.0.0.9": "nobody,fd00::1"}), [(70, 90)])
