"""Tests which hosts get a tunnel port, and the tunnels' options."""

from __future__ import annotations

import pytest

from pyovn.controller.host.encaps import MISSING, OUTDATED, SURPLUS, tunnel_operations
from pyovn.controller.problems import PROBLEMS
from pyovn.ovsdb.operation import Insert, Mutate, Mutation, Update, by_uuid
from pyovn.query import Engine
from pyovn.schemas import sb, vswitch
from tests.controller.rows import BRIDGE, chassis, feed, host, tunnel, uuid


def names(db: Engine) -> list[str]:
    """The names of the tunnel ports that would be created."""
    return [str(op.row["name"]) for op in tunnel_operations(db) if isinstance(op, Insert) and op.table is vswitch.Port]


def test_tunnels_go_to_every_other_host() -> None:
    db = host()
    chassis(db, 0x10, "hv2", "192.0.2.2")
    chassis(db, 0x20, "50583630-5cf9", "192.0.2.3")
    assert sorted(wanted.chassis for wanted in db.items(MISSING)) == ["50583630-5cf9", "hv2"]
    assert sorted(names(db)) == ["ovn-505836-0", "ovn-hv2-0"]


@pytest.mark.parametrize(
    ("ours", "theirs", "joined"),
    [("", (), True), ("a", (), False), ("", ("a",), False), ("a,b", ("b", "c"), True), ("a", ("b",), False)],
)
def test_tunnels_stay_within_a_transport_zone(ours: str, theirs: tuple[str, ...], joined: bool) -> None:
    db = host(ovn_transport_zones=ours)
    chassis(db, 0x10, "hv2", "192.0.2.2", zones=theirs)
    assert bool(db.items(MISSING)) is joined


def test_chassis_without_a_common_encap_type_gets_no_tunnel_and_is_reported() -> None:
    db = host()
    chassis(db, 0x10, "hv2", "192.0.2.2", type="vxlan")
    assert not db.items(MISSING)
    assert [problem.fault.sentence for problem in db.take(PROBLEMS).gained] == [
        "No common tunnel type with chassis hv2"
    ]


def test_tunnel_interface_gets_the_csum_key_ip_and_tos_options() -> None:
    db = host(ovn_encap_tos="inherit")
    chassis(db, 0x10, "hv2", "192.0.2.2")
    (wanted,) = db.items(MISSING)
    assert dict(wanted.options) == {
        "csum": "true",
        "key": "flow",
        "local_ip": "192.0.2.1",
        "remote_ip": "192.0.2.2",
        "tos": "inherit",
    }


def test_up_to_date_tunnel_is_not_modified() -> None:
    db = host()
    chassis(db, 0x10, "hv2", "192.0.2.2")
    tunnel(db, 0x20, "hv2", "192.0.2.2", 5)
    assert tunnel_operations(db) == []


def test_tunnel_to_an_unknown_chassis_is_deleted_and_an_outdated_tunnel_is_updated() -> None:
    db = host()
    tunnel(db, 0x20, "hv2", "192.0.2.2", 5)
    assert list(db.items(SURPLUS)) == [uuid(0x20)]
    chassis(db, 0x10, "hv2", "192.0.2.2")
    assert not db.items(SURPLUS)
    changed = host(ovn_encap_tos="4")
    chassis(changed, 0x10, "hv2", "192.0.2.2")
    tunnel(changed, 0x20, "hv2", "192.0.2.2", 5)
    assert [outdated.interface for outdated in changed.items(OUTDATED)] == [uuid(0x21)]


def test_a_tunnel_that_an_older_release_made_is_renamed_and_kept() -> None:
    db = host()
    chassis(db, 0x10, "hv2", "192.0.2.2")
    tunnel(db, 0x20, "hv2", "192.0.2.2", 5)
    port = db.get(vswitch.Port, uuid(0x20))
    assert port is not None
    feed(
        db,
        vswitch.Port,
        port.uuid,
        name=port.name,
        interfaces=port.interfaces,
        external_ids={"ovn-chassis-id": "hv2@192.0.2.2"},
    )
    (change,) = tunnel_operations(db)
    assert isinstance(change, Mutate)
    assert change.mutations[-1].value == {"ovn-chassis-id": "hv2@192.0.2.2%192.0.2.1"}


def test_ipsec_tunnels_have_the_options_for_the_ike_daemon() -> None:
    db = host()
    chassis(db, 0x10, "hv2", "192.0.2.2")
    feed(db, sb.SBGlobal, uuid(0x30), ipsec=True, options={"ipsec_forceencaps": "true", "ipsec_encapsulation": "false"})
    (wanted,) = db.items(MISSING)
    assert {key: value for key, value in wanted.options if key not in ("csum", "key", "local_ip", "remote_ip")} == {
        "remote_name": "hv2",
        "ipsec_forceencaps": "yes",
    }


def test_ipsec_takes_precedence_over_flow_based_tunnels() -> None:
    db = host(ovn_enable_flow_based_tunnels="true")
    chassis(db, 0x10, "hv2", "192.0.2.2")
    assert names(db) == ["ovn-geneve"]
    feed(db, sb.SBGlobal, uuid(0x30), ipsec=True)
    (wanted,) = db.items(MISSING)
    assert dict(wanted.options)["remote_name"] == "hv2"


def test_tunnel_to_a_vtep_gets_is_vtep_and_keeps_its_other_config_keys() -> None:
    db = host()
    chassis(db, 0x10, "hv2", "192.0.2.2")
    tunnel(db, 0x20, "hv2", "192.0.2.2", 5)
    held = db.get(vswitch.Interface, uuid(0x21))
    gateway = db.get(sb.Chassis, uuid(0x10))
    assert held is not None and gateway is not None
    columns = {name: getattr(held, name) for name in vswitch.Interface.__columns__}
    feed(db, vswitch.Interface, held.uuid, **(columns | {"other_config": {"note": "mine"}}))
    assert tunnel_operations(db) == []
    columns = {name: getattr(gateway, name) for name in sb.Chassis.__columns__}
    feed(db, sb.Chassis, gateway.uuid, **(columns | {"other_config": {"is-vtep": "true"}}))
    (change,) = tunnel_operations(db)
    assert isinstance(change, Update)
    assert change.row["other_config"] == {"is-vtep": "true", "note": "mine"}


@pytest.mark.parametrize(("name", "stays"), [("ovn-hv3-0", False), ("ovn0-hv3-0", True)])
def test_tunnels_are_removed_from_the_former_integration_bridge(name: str, stays: bool) -> None:
    db = host()
    known = {"external_ids": {"system-id": "hv1"}, "other_config": {"ovn-chassis-idx-hv1": ""}}
    feed(db, vswitch.OpenvSwitch, uuid(0xA), bridges=(BRIDGE, uuid(9)), **known)
    feed(db, vswitch.Port, uuid(8), name=name, external_ids={"ovn-chassis-id": "hv3@192.0.2.3%192.0.2.1"})
    feed(db, vswitch.Bridge, uuid(9), name="br-old", ports=(uuid(8),))
    gone = [each for each in tunnel_operations(db) if isinstance(each, Mutate)]
    assert gone == (
        [] if stays else [Mutate(vswitch.Bridge, by_uuid(uuid(9)), [Mutation("ports", "delete", (uuid(8),))])]
    )
