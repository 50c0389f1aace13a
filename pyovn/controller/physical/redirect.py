"""The flows of chassisredirect ports, by which a router's packets reach the gateway that serves it.

A host sends to the most preferred gateway that BFD shows as available. That one may have handed the port over, or the
sender may not know yet that it has moved. So a gateway *relays* the tunnel packets for a port that it does not serve.

Relayed packets cannot loop, even if the gateways disagree on which of them serves: a packet that comes from another
gateway goes on only to a less preferred one.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from pyovn.controller.addresses import first_mac
from pyovn.controller.binding.duties import PARTNERS, duty_of
from pyovn.controller.binding.ha import members_of
from pyovn.controller.binding.hot_standby import condition_of
from pyovn.controller.binding.leader import name_of
from pyovn.controller.binding.links import peer_of, port_ref
from pyovn.controller.binding.ports import is_here
from pyovn.controller.binding.standby_bits import Condition
from pyovn.controller.host.chassis import chassis_ref
from pyovn.controller.host.interfaces import TUNNELS_TO, VTEP, Tunnel
from pyovn.controller.host.settings import is_in_use
from pyovn.controller.physical.drops import drop
from pyovn.controller.physical.ports import (
    REDIRECT,
    PortKeys,
    any_port_keys,
    localnet_of,
    port_keys,
    tunnel_rules,
    zones,
)
from pyovn.controller.physical.remote_ports import RemoteBinding
from pyovn.controller.physical.tunnels import encap, tunnel_to
from pyovn.controller.rule import Rule, put, resubmit
from pyovn.controller.tables import FLAGS, OUTPORT, LogicalFlag, OFTable
from pyovn.logical.hosts import is_bridged
from pyovn.openflow import ports
from pyovn.openflow.action import Actions, Bundle
from pyovn.openflow.match import ANY, Match
from pyovn.query import Engine, index, some
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import PortOptions

REDIRECTS = some(sb.PortBinding, lambda row: row.type == REDIRECT)
CENTRALIZED = int(LogicalFlag.CENTRALIZED)


def redirect_rules(db: Engine, ref: str) -> Iterator[Rule]:
    """The gateway that serves a port outputs to the router port, and other hosts send to that gateway."""
    row = db.get(sb.PortBinding, ref)
    keys = port_keys(db, ref)
    if row is None or keys is None:
        return
    to_port = keys.match(OUTPORT)
    if condition := condition_of(db, ref):
        if_here = condition.restrict(to_port)
        yield Rule(OFTable.REMOTE_OUTPUT, 110, if_here, (resubmit(OFTable.LOCAL_OUTPUT),), keys.cookie)
        yield from _serving_rules(db, row, keys, condition)
    elif is_here(db, ref):
        yield from _serving_rules(db, row, keys, None)
        return

    if is_bridged(row):
        yield from _bridged_rules(db, row, keys)
        return
    group = db.get(sb.HAChassisGroup, row.ha_chassis_group or "")
    others = [member.chassis for member in members_of(db, group.uuid if group else "")]
    others = [chassis for chassis in others if chassis != chassis_ref(db)]
    if group is not None and len(group.ha_chassis) == 1:
        yield from tunnel_rules(db, keys, tuple(map(RemoteBinding, others)))
    elif outputs := _to_first_available(db, keys, others):
        yield Rule(OFTable.REMOTE_OUTPUT, 100, to_port, outputs, keys.cookie)
        yield from _relay_rules(db, ref, keys, outputs)


def _serving_rules(db: Engine, row: sb.PortBinding, keys: PortKeys, condition: Condition | None) -> Iterator[Rule]:
    distributed = port_ref(db, PortOptions.distributed_port(row.options))
    router_port = db.get(sb.PortBinding, distributed or "")
    if router_port is None:
        return
    # Clear the input port, because the packet may have to leave by the physical network that it came from.
    clear_in_port = put("in_port", ports.NONE)
    outport = put(OUTPORT, router_port.tunnel_key)
    actions = (outport, *zones(db, router_port.uuid), clear_in_port, resubmit(OFTable.CHECK_LOOPBACK))
    if condition is None:
        yield Rule(OFTable.LOCAL_OUTPUT, 100, keys.match(OUTPORT), actions, keys.cookie)
        return
    marked = (put(FLAGS, CENTRALIZED, CENTRALIZED), *actions)
    yield Rule(OFTable.LOCAL_OUTPUT, 100, condition.restrict(keys.match(OUTPORT)), marked, keys.cookie)
    yield from _exit_rules(keys._replace(port=router_port.tunnel_key), condition)


def _exit_rules(keys: PortKeys, condition: Condition) -> Iterator[Rule]:
    """The flows that drop a packet if its router has moved away while the packet was inside.

    The megaflows of its passes do not change at the same moment, so it may have missed its SNAT.
    """
    table = OFTable.LOGICAL_TO_PHYSICAL
    leaves = keys.match(OUTPORT, **{FLAGS: (CENTRALIZED, CENTRALIZED)})
    yield Rule(table, 130, condition.restrict(leaves), (put(FLAGS, 0, CENTRALIZED), resubmit(table)), keys.cookie)
    yield Rule(table, 120, leaves, (), keys.cookie)


def _to_first_available(db: Engine, keys: PortKeys, gateways: Iterable[str]) -> Actions:
    """Empty if there is no tunnel to any of the gateways."""
    tunnels = [tunnel for chassis in gateways if (tunnel := tunnel_to(db, chassis, None))]
    if not tunnels:
        return ()
    choice = Bundle("eth_src", 0, "active_backup", tuple(tunnel.ofport for tunnel in tunnels))
    return (*encap(tunnels[0].type, keys.datapath, keys.port), choice)


def _bridged_rules(db: Engine, row: sb.PortBinding, keys: PortKeys) -> Iterator[Rule]:
    """The flow that sends to the gateway over the physical network (`redirect-type=bridged`)."""
    distributed = port_ref(db, PortOptions.distributed_port(row.options))
    if distributed is None:
        return
    router_port = db.get(sb.PortBinding, distributed)
    peer = peer_of(db, distributed)
    switch_port = db.get(sb.PortBinding, peer) if peer else None
    if router_port is None or switch_port is None:
        return
    localnet = localnet_of(db, switch_port.datapath)
    localnet_keys = any_port_keys(db, localnet) if localnet else None
    mac = first_mac(router_port.mac)
    if localnet_keys is None or mac is None:
        return

    actions = (
        put("eth_src", mac),
        put("metadata", localnet_keys.datapath),
        put(OUTPORT, localnet_keys.port),
        resubmit(OFTable.LOGICAL_TO_PHYSICAL),
    )
    yield Rule(OFTable.LOCAL_OUTPUT, 100, keys.match(OUTPORT), actions, keys.cookie)


def _relay_rules(db: Engine, ref: str, keys: PortKeys, to_any_other: Actions) -> Iterator[Rule]:
    duty = duty_of(db, ref)
    if duty is None:
        return
    yield Rule(OFTable.RELAY, 100, keys.match(OUTPORT), to_any_other, keys.cookie)
    if to_standby := _to_first_available(db, keys, duty.after(chassis_ref(db))):
        # The standby may be the sender, if it has a VM and has handed the port over in turn.
        actions = (put("in_port", ports.NONE), *to_standby)
        yield Rule(OFTable.RELAY_TO_STANDBY, 100, keys.match(OUTPORT), actions, keys.cookie)


def _partner_tunnels(db: Engine, chassis: str) -> Iterator[tuple[int, bool]]:
    for tunnel in TUNNELS_TO(db, name_of(db, chassis)):
        yield tunnel.ofport, True


_PARTNER_TUNNELS = index((PARTNERS, _partner_tunnels))


def undelivered_rules(db: Engine, tunnel: Tunnel) -> Iterator[Rule]:
    """The flow that tries to relay a tunnel's packets for ports that are not here."""
    if not is_in_use(db) or tunnel.type == VTEP:
        return
    table = OFTable.RELAY_TO_STANDBY if _PARTNER_TUNNELS(db, tunnel.ofport) else OFTable.RELAY
    yield Rule(OFTable.LOCAL_OUTPUT, 1, Match.of({"in_port": tunnel.ofport}), (resubmit(table),))
    yield Rule(table, 0, ANY, drop(db, OFTable.LOCAL_OUTPUT))
