"""Tests of the ageing of MAC_Binding and FDB rows."""

from __future__ import annotations

import pytest

from pyovn.ovsdb.operation import Insert, Named, Update, by_uuid
from pyovn.schemas import nb, sb
from tests.northd.compiled import port, router, router_port, switch
from tests.northd.stores import Pair

MAC = "00:00:00:00:ff:01"


def learned(text: str = "10", *addresses: str, **options: str) -> Pair:
    """A router with MAC bindings and a switch with an FDB entry, all time-stamped at 100 s.

    `text` is the router's threshold.
    """
    pair = Pair()
    pair.load(
        [
            nb.NBGlobal("global", options=options),
            *router(router_port("out", MAC, "172.16.0.1/24"), options={"mac_binding_age_threshold": text}),
            *switch(port("vm", "unknown"), other_config={"fdb_age_threshold": "20"}),
        ],
        now=100.0,
    )
    bindings = {row.type: row for row in pair.southbound(sb.DatapathBinding)}
    seen = {"timestamp": 100_000, "mac": "00:00:00:00:00:09"}
    owner = {"logical_port": "out", "datapath": bindings["logical-router"].uuid}
    pair.commit_sb(
        *(Insert(sb.MACBinding, {**seen, **owner, "ip": address}) for address in addresses or ("172.16.0.9",)),
        now=100.0,
    )
    place = {"dp_key": bindings["logical-switch"].tunnel_key, "port_key": 1}
    pair.commit_sb(Insert(sb.FDB, {**seen, **place}), now=100.0)
    return pair


def counts(pair: Pair) -> tuple[int, int]:
    """The numbers of MAC_Binding and FDB rows."""
    return len(pair.southbound(sb.MACBinding)), len(pair.southbound(sb.FDB))


def test_mac_bindings_and_fdb_entries_expire_at_their_age_thresholds() -> None:
    pair = learned()
    assert pair.northd.due() == 110.0
    pair.northd.tick(109.9)
    assert counts(pair) == (1, 1)
    pair.northd.tick(110.0)
    assert counts(pair) == (0, 1)
    assert pair.northd.due() == 120.0
    pair.northd.tick(120.0)
    assert counts(pair) == (0, 0)


def test_refreshed_mac_binding_does_not_expire() -> None:
    pair = learned()
    (row,) = pair.southbound(sb.MACBinding)
    pair.commit_sb(Update(sb.MACBinding, by_uuid(row.uuid), {"timestamp": 105_000}), now=105.0)
    pair.northd.tick(112.0)
    assert counts(pair) == (1, 1)
    pair.northd.tick(115.0)
    assert counts(pair) == (0, 1)


@pytest.mark.parametrize(
    ("text", "left"), [("172.16.0.0/24:0;10", 1), ("172.16.0.0/24:10", 0), ("nonsense", 1), ("", 1), ("0", 1)]
)
def test_mac_binding_expires_by_the_threshold_of_its_prefix(text: str, left: int) -> None:
    pair = learned(text)
    pair.northd.tick(111.0)
    assert counts(pair)[0] == left


def test_mac_binding_removal_limit_caps_the_rows_deleted_per_batch() -> None:
    pair = learned("10", "172.16.0.7", "172.16.0.8", "172.16.0.9", mac_binding_removal_limit="2")
    pair.northd.tick(110.0)
    assert counts(pair)[0] == 1
    assert pair.northd.due() == 115.0
    pair.northd.tick(115.0)
    assert counts(pair)[0] == 0


def test_mac_bindings_do_not_expire_if_a_chassis_lacks_timestamp_support() -> None:
    pair = learned()
    encap = Insert(sb.Encap, {"type": "geneve", "ip": "1.1.1.1"}, "e")
    pair.commit_sb(encap, Insert(sb.Chassis, {"name": "old", "encaps": (Named("e"),)}), now=101.0)
    pair.northd.tick(111.0)
    assert counts(pair)[0] == 1
