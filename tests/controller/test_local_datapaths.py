"""Tests which datapaths are local to a host."""

from __future__ import annotations

import pytest

from pyovn.controller.binding.local_datapaths import is_local, local_datapaths
from pyovn.query import Engine
from pyovn.schemas import sb, vswitch
from tests.controller.rows import BRIDGE, feed, host, uuid

LS1, R, LS2, ALONE = (uuid(0x40 + n) for n in range(4))


def network(kind: str = "patch", chassis: str = "hv1") -> Engine:
    """The switches ls1 and ls2, joined by a router, and an unconnected switch. ls1 has a VM that `plug` can plug in."""
    db = host()
    for key, ref in enumerate((LS1, R, LS2, ALONE), 1):
        feed(db, sb.DatapathBinding, ref, tunnel_key=key)
    ports = (("ls1-r", "r-ls1", LS1), ("r-ls1", "ls1-r", R), ("r-ls2", "ls2-r", R), ("ls2-r", "r-ls2", LS2))
    for number, (name, peer, datapath) in enumerate(ports, 0x50):
        options = {"peer": peer, "l3gateway-chassis": chassis} if kind == "l3gateway" else {"peer": peer}
        feed(
            db,
            sb.PortBinding,
            uuid(number),
            logical_port=name,
            type=kind,
            datapath=datapath,
            tunnel_key=number,
            options=options,
        )
    feed(db, sb.PortBinding, uuid(0x58), logical_port="vm", datapath=LS1, tunnel_key=9)
    feed(db, sb.PortBinding, uuid(0x59), logical_port="other", datapath=ALONE, tunnel_key=9)
    feed(db, vswitch.Interface, uuid(0x61), name="tap", ofport=4, external_ids={"iface-id": "vm"})
    feed(db, vswitch.Port, uuid(0x60), name="tap", interfaces=(uuid(0x61),))
    return db


def plug(db: Engine, plugged: bool) -> None:
    """Plug the VM's interface into the integration bridge, or unplug it."""
    feed(db, vswitch.Bridge, BRIDGE, name="br-int", datapath_type="system", ports=(uuid(0x60),) if plugged else ())


@pytest.mark.parametrize(
    ("kind", "chassis", "plugged", "local"),
    [
        ("patch", "hv1", True, {LS1, R, LS2}),
        ("patch", "hv1", False, set()),
        ("l3gateway", "hv2", True, {LS1}),
        ("l3gateway", "hv1", True, {LS1, R, LS2}),
    ],
)
def test_datapaths_reachable_from_a_local_port_are_local(
    kind: str, chassis: str, plugged: bool, local: set[str]
) -> None:
    db = network(kind, chassis)
    plug(db, plugged)
    assert local_datapaths(db) == local


def test_only_datapaths_linked_to_a_plugged_vm_are_local() -> None:
    db = network()
    plug(db, True)
    assert (is_local(db, LS2), is_local(db, ALONE)) == (True, False)
    plug(db, False)
    assert (is_local(db, LS2), is_local(db, ALONE)) == (False, False)


def test_router_peered_with_a_gateway_router_is_local_only_on_the_gateway_chassis() -> None:
    """The routers are peered directly. The gateway's host needs the other router, whereas other hosts reach the gateway
    through a tunnel.
    """
    db = host()
    for key, ref in ((1, R), (2, LS2)):
        feed(db, sb.DatapathBinding, ref, tunnel_key=key)
    gateway = {"peer": "r-gw", "l3gateway-chassis": "hv1"}
    feed(
        db,
        sb.PortBinding,
        uuid(0x50),
        logical_port="gw-r",
        type="l3gateway",
        datapath=LS2,
        tunnel_key=1,
        options=gateway,
    )
    feed(
        db,
        sb.PortBinding,
        uuid(0x51),
        logical_port="r-gw",
        type="patch",
        datapath=R,
        tunnel_key=1,
        options={"peer": "gw-r"},
    )
    assert local_datapaths(db) == {R, LS2}
    feed(
        db,
        sb.PortBinding,
        uuid(0x50),
        logical_port="gw-r",
        type="l3gateway",
        datapath=LS2,
        tunnel_key=1,
        options={**gateway, "l3gateway-chassis": "hv2"},
    )
    assert local_datapaths(db) == set()
