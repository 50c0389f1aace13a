"""Tests which ports are bound to this host, and the values that their Port_Binding rows should have."""

from __future__ import annotations

import pytest

from pyovn.controller.binding.additional import WRONG_ADDITIONAL
from pyovn.controller.binding.ports import UNBOUND, UNMARKED, binding_operation, is_here, is_seed, ready
from pyovn.controller.facts import Fact, Ready
from pyovn.query import Engine
from pyovn.schemas import sb, vswitch
from tests.controller.rows import BRIDGE, OURS, feed, host, uuid

SWITCH, PORT, PARENT, GROUP, TAP = (uuid(number) for number in (1, 2, 3, 4, 5))
OTHER = uuid(9)


def plugged(db: Engine, iface_id: str, **ids: str) -> None:
    """Add an interface with this `iface-id` to the integration bridge."""
    feed(db, vswitch.Interface, TAP, name="tap", ofport=1, external_ids={"iface-id": iface_id, **ids})
    feed(db, vswitch.Port, uuid(6), name="tap", interfaces=(TAP,))
    feed(db, vswitch.Bridge, BRIDGE, name="br-int", datapath_type="system", ports=(uuid(6),))


def port(db: Engine, **columns: object) -> None:
    """Insert or replace a Port_Binding on the switch."""
    ref = PARENT if columns.get("logical_port") == "parent" else PORT
    feed(db, sb.PortBinding, ref, **{"logical_port": "p", "datapath": SWITCH, "tunnel_key": 1, **columns})


@pytest.mark.parametrize(
    ("columns", "here"),
    [
        ({}, True),
        ({"options": {"requested-chassis": "hv1"}}, True),
        ({"options": {"requested-chassis": "h"}}, True),
        ({"options": {"requested-chassis": "hv2"}}, False),
        ({"type": "localport"}, False),
        ({"type": "patch"}, False),
        ({"type": "l3gateway", "options": {"l3gateway-chassis": "hv1"}}, True),
        ({"type": "l3gateway", "options": {"l3gateway-chassis": "hv2"}}, False),
        ({"type": "l2gateway", "options": {"l2gateway-chassis": "hv1"}}, True),
        ({"type": "chassisredirect", "ha_chassis_group": GROUP}, True),
        ({"type": "external", "ha_chassis_group": GROUP}, True),
        ({"type": "chassisredirect"}, False),
    ],
    ids=str,
)
def test_whether_a_port_is_local_depends_on_its_type_and_requested_chassis(
    columns: dict[str, object], here: bool
) -> None:
    db = host()
    plugged(db, "p")
    feed(db, sb.HAChassis, uuid(7), chassis=OURS, priority=1)
    feed(db, sb.HAChassisGroup, GROUP, name="g", ha_chassis=(uuid(7),))
    port(db, **columns)
    assert is_here(db, PORT) is here


def test_container_port_is_local_if_its_parent_is() -> None:
    db = host()
    plugged(db, "parent")
    port(db, logical_port="parent")
    port(db, parent_port="parent", tag=5)
    assert is_here(db, PORT)
    feed(db, vswitch.Bridge, BRIDGE, name="br-int", datapath_type="system", ports=())
    assert not is_here(db, PORT)


def test_localport_does_not_make_its_switch_local() -> None:
    db = host()
    port(db, type="localport")
    plugged(db, "p")
    assert not is_seed(db, PORT)


@pytest.mark.parametrize(
    ("version", "here"), [({}, False), ({"iface-id-ver": "1"}, False), ({"iface-id-ver": "2"}, True)]
)
def test_interface_must_have_the_iface_id_ver_of_the_port(version: dict[str, str], here: bool) -> None:
    db = host()
    plugged(db, "p")
    feed(db, vswitch.Interface, TAP, name="tap", ofport=4, external_ids={"iface-id": "p", **version})
    port(db, options={"iface-id-ver": "2"})
    assert is_here(db, PORT) is here


def test_port_can_be_bound_to_a_tunnel_interface_that_ovn_did_not_create() -> None:
    db = host()
    plugged(db, "p")
    feed(db, vswitch.Interface, TAP, name="tap", type="vxlan", ofport=4, external_ids={"iface-id": "p"})
    port(db)
    assert is_here(db, PORT)


def test_port_is_claimed_first_and_marked_up_once_its_flows_are_installed() -> None:
    db = host()
    plugged(db, "p")
    port(db)
    (wanted,) = db.items(UNBOUND)
    assert (wanted.chassis, wanted.up, wanted.taken) == (OURS, False, False)
    port(db, chassis=OURS, up=False)
    assert not db.items(UNBOUND)
    db.feed([Fact(Ready, TAP, None, Ready(5, (SWITCH, 1)))])
    assert ready(db, PORT)
    assert [wanted.up for wanted in db.items(UNBOUND)] == [True]
    assert [marked.since_ms for marked in db.items(UNMARKED)] == [5]
    port(db, chassis=OURS, up=True)
    assert not db.items(UNBOUND)


def test_recreated_port_is_not_up_until_its_new_flows_are_installed() -> None:
    db = host()
    plugged(db, "p")
    db.feed([Fact(Ready, TAP, None, Ready(5, (SWITCH, 1)))])
    port(db, tunnel_key=2)
    assert [wanted.up for wanted in db.items(UNBOUND)] == [False]
    assert not db.items(UNMARKED)


def test_claim_of_a_port_bound_to_another_chassis_is_marked_as_a_takeover() -> None:
    db = host()
    plugged(db, "p")
    port(db, chassis=OTHER)
    assert [wanted.taken for wanted in db.items(UNBOUND)] == [True]


def test_releasing_a_virtual_port_clears_its_virtual_parent() -> None:
    """Otherwise the port would be claimed again together with its parent, although another VM may have its address by
    then.
    """
    db = host()
    port(db, type="virtual", virtual_parent="parent", chassis=OURS, up=True)
    (binding,) = db.items(UNBOUND)
    assert binding_operation(binding, db.get(sb.PortBinding, PORT)).row == {
        "chassis": None,
        "encap": None,
        "up": False,
        "virtual_parent": None,
    }


def test_port_without_an_interface_is_released() -> None:
    db = host()
    port(db, chassis=OURS, up=True)
    (wanted,) = db.items(UNBOUND)
    assert (wanted.chassis, wanted.up) == (None, False)


@pytest.mark.parametrize(
    ("asked", "number"),
    [
        ({"encap-ip": "192.0.2.7"}, 0x21),
        ({"encap-ip": "192.0.2.8"}, 0x23),
        ({"encap-ip": "192.0.2.9"}, None),
        ({}, 0x23),
    ],
    ids=str,
)
def test_encap_ip_of_the_interface_selects_the_encap_of_its_port_binding(
    asked: dict[str, str], number: int | None
) -> None:
    db = host()
    feed(db, sb.Encap, uuid(0x21), type="geneve", ip="192.0.2.7", chassis_name="hv1")
    feed(db, sb.Encap, uuid(0x22), type="vxlan", ip="192.0.2.8", chassis_name="hv1", options={"is_default": "true"})
    feed(db, sb.Encap, uuid(0x23), type="geneve", ip="192.0.2.8", chassis_name="hv1", options={"is_default": "true"})
    feed(db, sb.Chassis, OURS, name="hv1", hostname="h", encaps=(uuid(0x21), uuid(0x22), uuid(0x23)))
    plugged(db, "p", **asked)
    port(db)
    assert [wanted.encap for wanted in db.items(UNBOUND)] == [number and uuid(number)]


@pytest.mark.parametrize(
    ("asked", "said", "unsaid"),
    [
        ("hv2,hv1", {"chassis": OTHER}, [(True, None)]),
        ("hv2,h", {"chassis": OTHER}, [(True, None)]),
        ("hv2,hv1", {"chassis": OTHER, "additional_chassis": (OURS,)}, []),
        ("hv2,hv3", {"chassis": OTHER, "additional_chassis": (OURS,)}, [(False, None)]),
        ("hv1", {"chassis": OTHER, "additional_chassis": (OURS,)}, []),
        ("hv1", {"chassis": OURS, "additional_chassis": (OURS,)}, [(False, None)]),
    ],
    ids=str,
)
def test_host_adds_itself_to_additional_chassis_as_requested_chassis_specifies(
    asked: str, said: dict[str, object], unsaid: list[tuple[bool, None]]
) -> None:
    db = host()
    plugged(db, "p")
    port(db, options={"requested-chassis": asked}, **said)
    assert [(wanted.joins, wanted.encap) for wanted in db.items(WRONG_ADDITIONAL)] == unsaid


def test_migrating_port_is_kept_while_its_new_host_is_an_additional_chassis() -> None:
    db = host()
    plugged(db, "p")
    moving = {"options": {"requested-chassis": "hv2"}, "requested_chassis": OTHER, "chassis": OURS, "up": True}
    port(db, **moving, additional_chassis=(OTHER,))
    assert not db.items(UNBOUND)
    port(db, **moving)
    assert [(wanted.chassis, wanted.up) for wanted in db.items(UNBOUND)] == [(None, False)]


@pytest.mark.parametrize("kind", ["patch", "localnet", "localport"])
def test_port_is_released_when_its_type_changes_to_one_without_a_chassis(kind: str) -> None:
    db = host()
    port(db, type=kind, chassis=OURS, up=True)
    assert [binding.chassis for binding in db.items(UNBOUND)] == [None]
