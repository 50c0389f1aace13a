"""Tests the assignment of conntrack zones (requested, else current, else lowest free), and which zones are flushed."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pyovn.controller.facts import zone_number
from pyovn.controller.host.ct_zones import USERS, CtZones, User, arrange, restore, to_empty, zone_range
from pyovn.schemas import sb, vswitch
from tests.controller.rows import BRIDGE, OURS, feed, host, uuid


@pytest.mark.parametrize(
    ("held", "users", "span", "zones"),
    [
        ({}, {"b": None, "a": None}, (1, 9), {"a": 1, "b": 2}),
        ({"a": 2}, {"a": None, "b": None}, (1, 9), {"a": 2, "b": 1}),
        ({"a": 1, "c": 3}, {"a": None, "b": None, "c": None, "d": None}, (1, 9), {"a": 1, "b": 2, "c": 3, "d": 4}),
        ({"a": 1, "gone": 2}, {"a": None, "b": None}, (1, 9), {"a": 1, "b": 2}),
        # A requested zone is taken from the port or datapath that has it now. Several routers may request the same
        # zone.
        ({"a": 1}, {"a": None, "r": 1}, (1, 9), {"a": 2, "r": 1}),
        ({}, {"a": None, "r": 0, "s": 0}, (1, 9), {"a": 1, "r": 0, "s": 0}),
        # A router that no longer requests its zone keeps it, unless the zone is outside the range.
        ({"r": 7}, {"r": None}, (1, 9), {"r": 7}),
        ({"r": 0}, {"r": None}, (1, 9), {"r": 1}),
        # Two ports stored with the same zone, a stored zone outside the range, and more ports than zones.
        ({"a": 4, "b": 4}, {"a": None}, (1, 9), {"a": 4}),
        ({"a": 1, "b": 12}, {"a": None, "b": None}, (10, 30), {"a": 10, "b": 12}),
        ({}, {"a": None, "b": None, "c": None}, (5, 6), {"a": 5, "b": 6}),
    ],
)
def test_conntrack_zones_are_assigned_within_the_configured_range(held, users, span, zones):
    assert arrange(held, [User(*user) for user in users.items()], span) == zones


@pytest.mark.parametrize(
    ("before", "after", "emptied"),
    [
        ({}, {"a": 1, "b": 2}, {1, 2}),
        ({"a": 1}, {"b": 1}, {1}),
        ({"a": 1, "r": 7, "s": 7, "t": 0}, {"r": 7}, {1}),
        ({"a": 1}, {"a": 1}, set()),
        # Zone 0 has the host's own connections and is not flushed. Nor is a zone that a router keeps when another one
        # requests it too.
        ({}, {"r": 0}, set()),
        ({"r": 7}, {"r": 7, "s": 7}, set()),
    ],
)
def test_reassigned_conntrack_zones_are_flushed(before, after, emptied):
    assert to_empty(before, after) == emptied


@pytest.mark.parametrize(
    ("external_ids", "zones"),
    [
        ({"ct-zone-p1": "7", "ct-zone-lr_snat": "0", "ovn-nb-cfg": "3"}, {"p1": 7, "lr_snat": 0}),
        ({"ct-zone-p1": "seven", "ct-zone-p2": "-1", "ct-zone-p3": "65536"}, {}),
    ],
)
def test_conntrack_zones_are_restored_from_external_ids(external_ids, zones):
    assert restore(external_ids) == zones


@pytest.mark.parametrize(
    ("said", "span", "complaints"),
    [
        ("10-30", (10, 30), 0),
        ("10", (10, 65535), 0),
        ("0-5", (1, 65535), 1),
        ("9-5", (1, 65535), 1),
        ("a-b", (1, 65535), 1),
        ("1-65536", (1, 65535), 1),
        ("", (1, 65535), 0),
    ],
)
def test_invalid_zone_range_is_logged(said, span, complaints, caplog):
    assert zone_range(host(ct_zone_range=said)) == span
    assert len(caplog.messages) == complaints


@pytest.mark.long
@given(st.lists(st.dictionaries(st.text("abcdef", min_size=1, max_size=2), st.none() | st.integers(0, 9))))
def test_conntrack_zone_is_shared_only_if_it_is_explicitly_requested(steps):
    zones = {}
    for asked in steps:
        zones = arrange(zones, [User(*user) for user in asked.items()], (1, 65535))
        assert zones.keys() == asked.keys()
        assert all(zones[name] == number for name, number in asked.items() if number is not None)
        unasked = [zones[name] for name, number in asked.items() if number is None]
        assert len(set(unasked)) == len(unasked)
        assert not set(unasked) & {number for number in asked.values() if number is not None}


def test_gateway_router_gets_its_requested_zone_and_uuid_based_zone_keys_are_restored():
    db = host()
    router = uuid(0x20)
    feed(db, sb.DatapathBinding, router, tunnel_key=1, external_ids={"name": "lr", "snat-ct-zone": "0"})
    feed(
        db,
        sb.PortBinding,
        uuid(0x21),
        logical_port="lrp",
        datapath=router,
        type="l3gateway",
        options={"l3gateway-chassis": "hv1"},
        chassis=OURS,
        tunnel_key=1,
    )
    zones = CtZones(db)
    zones.restore({f"ct-zone-{router}_dnat": "9", "ct-zone-lrp": "3"})
    assert zones.follow(0.0) == set()
    assert zones.of == {"lr_dnat": 9, "lrp": 3, "lr_snat": 0}
    assert [zone_number(db, name) for name in ("lr_dnat", "lr_snat")] == [9, 0]
    feed(db, sb.DatapathBinding, router, tunnel_key=1, external_ids={"name": "lr", "snat-ct-zone": "9"})
    assert zones.follow(0.0) == {1, 9}
    assert zones.of == {"lr_dnat": 1, "lrp": 3, "lr_snat": 9}
    assert User("lr_snat", 9) in db.items(USERS)


@pytest.mark.parametrize(
    ("version", "zone", "lines"), [("<built-in>", "0", 1), ("<unknown>", "0", 0), ("<built-in>", "9", 0)]
)
def test_snat_ct_zone_0_without_the_kernel_module_is_logged_once(caplog, version, zone, lines):
    caplog.set_level("INFO", "ct_zone")
    db = host()
    feed(db, vswitch.Bridge, BRIDGE, name="br-int", datapath_version=version)
    feed(db, sb.DatapathBinding, uuid(0x20), tunnel_key=1, external_ids={"name": "lr", "snat-ct-zone": zone})
    feed(
        db,
        sb.PortBinding,
        uuid(0x21),
        logical_port="lrp",
        datapath=uuid(0x20),
        type="l3gateway",
        options={"l3gateway-chassis": "hv1"},
        chassis=OURS,
        tunnel_key=1,
    )
    zones = CtZones(db)
    for _ in range(2):
        zones.follow(0.0)
        zones.operations(db.get(vswitch.Bridge, BRIDGE), ())
    assert caplog.text.count("snat-ct-zone=0 needs the openvswitch kernel module") == lines
