"""Tests the flows that block a migrating VM's port on its new host, and the packets that activate the port."""

from __future__ import annotations

import logging

import pytest

from pyovn.controller.facts import Activated, Fact
from pyovn.controller.physical.activation import activation_rules
from pyovn.controller.physical.ports import port_rules
from pyovn.controller.tables import OFTable
from pyovn.openflow.action import Output
from pyovn.openflow.text.match_text import format_match
from pyovn.query import Engine
from pyovn.schemas import sb, vswitch
from tests.controller.rows import BRIDGE, chassis, feed, host, tunnel, uuid

DATAPATH = uuid(1)
PORT = uuid(2)
TAP = uuid(3)
MAC = "02:00:00:00:00:01"
GARP = f"arp,in_port=4,dl_src={MAC},arp_spa=10.0.0.1,arp_tpa=10.0.0.1,arp_sha={MAC}"


def moving(**columns: object) -> Engine:
    """A host that is the additional chassis of the port `p`, unless `columns` says otherwise."""
    db = host()
    feed(db, vswitch.Interface, TAP, name="tap", ofport=4, external_ids={"iface-id": "p"})
    feed(db, vswitch.Port, uuid(6), name="tap", interfaces=(TAP,))
    feed(db, vswitch.Bridge, BRIDGE, name="br-int", datapath_type="system", ports=(uuid(6),))
    feed(db, sb.DatapathBinding, DATAPATH, tunnel_key=7)
    usual = {"logical_port": "p", "datapath": DATAPATH, "tunnel_key": 1, "mac": (f"{MAC} 10.0.0.1 fd00::1",)}
    feed(db, sb.PortBinding, PORT, **{**usual, **columns})
    return db


def signs(db: Engine) -> list[str]:
    """The matches of the packets that activate the port; empty if the port is not blocked."""
    rules = list(activation_rules(db, PORT))
    silent = [(rule.table, format_match(rule.match)) for rule in rules if not rule.actions]
    assert silent in (
        [],
        [(OFTable.PHYSICAL_TO_LOGICAL, "in_port=4"), (OFTable.LOGICAL_TO_PHYSICAL, "reg15=0x1,metadata=0x7")],
    )
    return [format_match(rule.match) for rule in rules if rule.actions]


def options(strategy: str, chassis: str = "hv2,hv1", **more: str) -> dict[str, str]:
    """The options of a port that is requested on several chassis."""
    return {"requested-chassis": chassis, "activation-strategy": strategy, **more}


@pytest.mark.parametrize(
    ("said", "expected"),
    [
        (options("rarp"), ["rarp,in_port=4"]),
        (options("garp"), [GARP]),
        (options("rarp,garp"), ["rarp,in_port=4", GARP]),
        (options(""), []),
        (options("rarp", "hv1,hv2"), []),
        (options("rarp", "hv2"), []),
        (options("rarp", **{"additional-chassis-activated": "hv3,hv1"}), []),
        (options("rarp", **{"additional-chassis-activated": "hv3"}), ["rarp,in_port=4"]),
    ],
    ids=str,
)
def test_activation_strategy_selects_the_packet_types_that_activate_a_migrating_port(
    said: dict[str, str], expected: list[str]
) -> None:
    assert signs(moving(options=said)) == expected


def test_na_strategy_matches_advertisements_for_the_link_local_and_the_configured_address() -> None:
    found = signs(moving(options=options("na")))
    assert [sign.partition("nd_target=")[2].partition(",")[0] for sign in found] == ["fe80::ff:fe00:1", "fd00::1"]


def test_port_without_addresses_is_activated_only_by_rarp() -> None:
    assert signs(moving(options=options("rarp,garp,na"), mac=("unknown",))) == ["rarp,in_port=4"]
    assert signs(moving(options=options("garp"), mac=("unknown",))) == []


def test_activated_port_has_no_activation_flows() -> None:
    db = moving(options=options("rarp"))
    db.feed([Fact(Activated, PORT, None, Activated(PORT))])
    assert signs(db) == []


def test_unknown_activation_strategy_is_logged(caplog: pytest.LogCaptureFixture) -> None:
    with caplog.at_level(logging.WARNING, "physical"):
        assert signs(moving(options=options("telepathy"))) == []
    assert caplog.messages == ["Unknown activation strategy defined for port p: telepathy"]


def test_migration_target_tunnels_to_the_source_before_the_database_lists_it_as_an_additional_chassis() -> None:
    db = moving(options=options("rarp"), chassis=uuid(0x10))
    chassis(db, 0x10, "hv2", "192.0.2.2")
    tunnel(db, 0x110, "hv2", "192.0.2.2", 9)
    assert any(rule.table == OFTable.REMOTE_OUTPUT and Output(9) in rule.actions for rule in port_rules(db, PORT))
