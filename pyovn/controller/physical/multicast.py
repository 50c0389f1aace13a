"""Multicast groups: one copy for each local member, and one through a tunnel for each host with members."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.controller.binding.links import port_ref
from pyovn.controller.binding.local_datapaths import datapath_key, is_local
from pyovn.controller.binding.ports import is_here
from pyovn.controller.host.chassis import chassis_ref
from pyovn.controller.physical.ports import (
    L3GATEWAY,
    LOCALNET,
    LOCALPORT,
    MIRROR,
    PATCH,
    REDIRECT,
    localnet_of,
    plug_of,
    port_zone,
)
from pyovn.controller.physical.remote_ports import remote_bindings
from pyovn.controller.physical.tunnels import TunnelPath, encap, send, tunnel_to
from pyovn.controller.rule import Rule, cookie_of, put, resubmit
from pyovn.controller.tables import FLAGS, OUTPORT, PORT_ZONE, LogicalFlag, OFTable
from pyovn.openflow.action import Actions
from pyovn.openflow.match import Match
from pyovn.query import Engine, query
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import DatapathIds, PortOptions

REMOTE = "remote"


class Member(NamedTuple):
    """The actions with which a multicast group delivers a packet to one member port."""

    here: Actions = ()
    """The actions that deliver a copy to the port's interface, if it is plugged in here."""
    patch: Actions = ()
    """The actions that deliver a copy to a peer datapath. Every host makes this copy for itself."""
    local: Actions = ()
    """The actions that deliver a copy to a port that every host handles itself: a localport or a remote port."""
    tunnels: tuple[TunnelPath, ...] = ()
    """The tunnels to other hosts with the port."""


@query
def member_of(db: Engine, ref: str) -> Member:
    """The actions that one port contributes to its groups.

    This is a separate query, so that a change to one member is cheap.
    """
    row = db.get(sb.PortBinding, ref)
    if row is None or row.type == MIRROR:
        return Member()
    output: Actions = (put(OUTPORT, row.tunnel_key), resubmit(OFTable.CHECK_LOOPBACK))
    if row.type == PATCH:
        # On a transit switch, deliver the copy on the receiving host: the sender in another availability zone does not
        # know this zone's members.
        return Member(here=with_zone(db, ref, output)) if is_transit_switch(db, row.datapath) else Member(patch=output)
    if row.type == REMOTE:
        return Member(local=remote_zone_output(db, row))
    if row.type == LOCALPORT:
        return Member(local=output)
    if row.type == REDIRECT and row.chassis == chassis_ref(db):
        # For a chassisredirect port, use its distributed router port.
        distributed = port_ref(db, PortOptions.distributed_port(row.options))
        router_port = db.get(sb.PortBinding, distributed) if distributed else None
        if router_port is None:
            return Member()
        output = (put(OUTPORT, router_port.tunnel_key), resubmit(OFTable.CHECK_LOOPBACK))
        return Member(here=with_zone(db, ref, output))

    bindings = remote_bindings(db, ref) if row.type != LOCALNET else ()
    tunnels = tuple(tunnel for binding in bindings if (tunnel := tunnel_to(db, binding.chassis, None)))
    is_attached = is_here(db, ref) if row.type == L3GATEWAY else plug_of(db, ref) is not None
    if is_attached:
        return Member(here=with_zone(db, ref, output), tunnels=tunnels)
    return Member(tunnels=tunnels)


def with_zone(db: Engine, ref: str, output: Actions) -> Actions:
    """The actions `output`, preceded by a load of the port's conntrack zone if it has one."""
    zone = port_zone(db, ref)
    if not zone:
        return output
    return (put(PORT_ZONE, zone, 0xFFFF), *output)


@query
def is_transit_switch(db: Engine, datapath: str) -> bool:
    """Whether a datapath is this availability zone's part of a transit switch."""
    row = db.get(sb.DatapathBinding, datapath)
    return row is not None and DatapathIds.interconn_ts in row.external_ids


def remote_zone_output(db: Engine, row: sb.PortBinding) -> Actions:
    """The actions that tunnel a copy to the gateway of a port in another availability zone.

    The output port is the port's own key rather than the multicast group's, because each availability zone has its own
    multicast groups.
    """
    tunnel = tunnel_to(db, row.chassis, None) if row.chassis else None
    datapath = db.get(sb.DatapathBinding, row.datapath)
    if tunnel is None or datapath is None:
        return ()
    return (put(OUTPORT, row.tunnel_key), *encap(tunnel.type, datapath.tunnel_key, row.tunnel_key), *tunnel.out)


def multicast_rules(db: Engine, ref: str) -> Iterator[Rule]:
    """The flows of one multicast group; none if its datapath is not local."""
    group = db.get(sb.MulticastGroup, ref)
    key = datapath_key(db, group.datapath) if group and is_local(db, group.datapath) else None
    if group is None or key is None:
        return

    members = [member_of(db, port) for port in group.ports]
    match = Match.of({"metadata": key, OUTPORT: group.tunnel_key})
    cookie = cookie_of(ref)
    restore = put(OUTPORT, group.tunnel_key)
    last = resubmit(OFTable.REMOTE_VTEP_OUTPUT)

    here = [action for member in members for action in member.here]
    if here:
        yield Rule(OFTable.LOCAL_OUTPUT, 100, match, (*here, restore), cookie)

    patches = [action for member in members for action in member.patch]
    everywhere = [action for member in members for action in (*member.patch, *member.local)]
    # No tunnel is needed if a physical network carries the copy.
    tunnels = () if localnet_of(db, group.datapath) else {tunnel for member in members for tunnel in member.tunnels}
    if everywhere or tunnels:
        local_copies = (*everywhere, restore) if everywhere else ()
        tunnel_copies = send(tunnels, key, group.tunnel_key)
        not_ramp = match.with_fields({FLAGS: (0, LogicalFlag.FROM_RAMP_SWITCH)})
        yield Rule(OFTable.REMOTE_OUTPUT, 100, not_ramp, (*local_copies, *tunnel_copies, last), cookie)
    if patches:
        flags = int(LogicalFlag.FROM_RAMP_SWITCH | LogicalFlag.ALLOW_LOOPBACK)
        from_ramp = match.with_fields({FLAGS: (flags, flags)})
        yield Rule(OFTable.REMOTE_OUTPUT, 120, from_ramp, (*patches, restore, last), cookie)
