"""Tests the patch ports between the integration bridge and the bridges of physical networks."""

from __future__ import annotations

import pytest

from pyovn.controller.host.patch import MISSING, patch_operations
from pyovn.ovsdb.operation import Mutate
from pyovn.query import Engine
from pyovn.schemas import sb, vswitch
from tests.controller.rows import BRIDGE, feed, host, uuid

LOCALNET = uuid(0x41)
DATAPATH = uuid(0x40)
OUTER = uuid(0x50)


def network(**settings: str) -> Engine:
    """A switch with a localnet port and a VM, which `plug` plugs in."""
    db = host(**settings)
    feed(db, vswitch.Bridge, OUTER, name="br-ex")
    feed(db, sb.DatapathBinding, DATAPATH, tunnel_key=1)
    options = {"network_name": "phys"}
    feed(
        db,
        sb.PortBinding,
        LOCALNET,
        logical_port="ln",
        type="localnet",
        datapath=DATAPATH,
        tunnel_key=1,
        options=options,
    )
    feed(db, sb.PortBinding, uuid(0x42), logical_port="vm", datapath=DATAPATH, tunnel_key=2)
    return db


def plug(db: Engine) -> None:
    """Add the VM's interface to the integration bridge."""
    feed(db, vswitch.Interface, uuid(0x61), name="tap", ofport=4, external_ids={"iface-id": "vm"})
    feed(db, vswitch.Port, uuid(0x60), name="tap", interfaces=(uuid(0x61),))
    feed(db, vswitch.Bridge, BRIDGE, name="br-int", datapath_type="system", ports=(uuid(0x60),))


def test_patch_port_pair_is_created() -> None:
    db = network(ovn_bridge_mappings="phys:br-ex")
    plug(db)
    assert {(half.name, half.peer, half.bridge) for half in db.items(MISSING)} == {
        ("patch-br-int-to-ln", "patch-ln-to-br-int", BRIDGE),
        ("patch-ln-to-br-int", "patch-br-int-to-ln", OUTER),
    }


def test_unused_or_unmapped_network_gets_no_patch_ports() -> None:
    assert patch_operations(network(ovn_bridge_mappings="phys:br-ex")) == []
    db = network(ovn_bridge_mappings="other:br-ex")
    plug(db)
    assert patch_operations(db) == []


@pytest.mark.parametrize("mark", ["ovn-localnet-port", "ovn-logical-patch-port"])
def test_patch_port_without_a_matching_localnet_port_is_deleted(mark: str) -> None:
    db = network()
    feed(db, vswitch.Port, uuid(0x70), name="patch-ln-to-br-int", external_ids={mark: "ln"})
    feed(db, vswitch.Bridge, OUTER, name="br-ex", ports=(uuid(0x70),))
    assert len(patch_operations(db)) == 1


def test_patch_port_of_another_integration_bridge_is_kept() -> None:
    db = network()
    feed(db, vswitch.Bridge, uuid(0x51), name="br-other", ports=(uuid(0x72),))
    outer = "patch-ln-to-br-other"
    inner = "patch-br-other-to-ln"
    for number, name, peer in ((0x70, outer, inner), (0x72, inner, outer)):
        feed(db, vswitch.Interface, uuid(number + 1), name=name, type="patch", options={"peer": peer})
        feed(
            db,
            vswitch.Port,
            uuid(number),
            name=name,
            interfaces=(uuid(number + 1),),
            external_ids={"ovn-localnet-port": "ln"},
        )
    feed(db, vswitch.Bridge, OUTER, name="br-ex", ports=(uuid(0x70),))
    assert patch_operations(db) == []


def test_patch_port_is_moved_when_its_network_is_mapped_to_another_bridge() -> None:
    db = network(ovn_bridge_mappings="phys:br-ex")
    plug(db)
    feed(db, vswitch.Port, uuid(0x70), name="patch-ln-to-br-int", external_ids={"ovn-localnet-port": "ln"})
    feed(db, vswitch.Bridge, uuid(0x51), name="br-old", ports=(uuid(0x70),))
    moved = [str(change.where[0].value) for change in patch_operations(db) if isinstance(change, Mutate)]
    assert moved == [uuid(0x51), BRIDGE, OUTER]


def test_existing_patch_port_is_reused() -> None:
    db = network(ovn_bridge_mappings="phys:br-ex")
    plug(db)
    feed(db, vswitch.Port, uuid(0x70), name="patch-ln-to-br-int")
    feed(db, vswitch.Port, uuid(0x71), name="patch-br-int-to-ln")
    feed(db, vswitch.Bridge, OUTER, name="br-ex", ports=(uuid(0x70),))
    feed(db, vswitch.Bridge, BRIDGE, name="br-int", datapath_type="system", ports=(uuid(0x60), uuid(0x71)))
    marked = {
        str(change.where[0].value): change.mutations[0].value
        for change in patch_operations(db)
        if isinstance(change, Mutate)
    }
    assert marked == {uuid(0x70): {"ovn-localnet-port": "ln"}, uuid(0x71): {"ovn-localnet-port": "ln"}}


def test_both_patch_ports_are_deleted_if_only_one_has_ovn_external_ids() -> None:
    db = network()
    for number, name, peer, ids in ((0x70, "in", "out", {"ovn-localnet-port": "gone"}), (0x80, "out", "in", {})):
        feed(db, vswitch.Interface, uuid(number + 1), name=name, type="patch", options={"peer": peer})
        feed(db, vswitch.Port, uuid(number), name=name, interfaces=(uuid(number + 1),), external_ids=ids)
    feed(db, vswitch.Bridge, BRIDGE, name="br-int", ports=(uuid(0x70),))
    feed(db, vswitch.Bridge, OUTER, name="br-ex", ports=(uuid(0x80),))
    assert {change.mutations[0].value for change in patch_operations(db) if isinstance(change, Mutate)} == {
        (uuid(0x70),),
        (uuid(0x80),),
    }
