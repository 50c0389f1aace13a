"""Logical actions that forward packets: to another table, pipeline, host, port or datapath."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.diagnostics.database.memory import remembered
from pyovn.diagnostics.database.ports import JOINED, LogicalPort
from pyovn.diagnostics.network.addresses import MULTICAST_BIT, text_of
from pyovn.diagnostics.network.hosts import is_linked, is_mapped
from pyovn.diagnostics.network.view import ANY_HOST, MACHINES, NO_HOST, PAIRED, ReadNetwork
from pyovn.diagnostics.outside.segments import segments_of
from pyovn.diagnostics.reach.assignments import symbolic
from pyovn.diagnostics.reach.connections import CT_SLOTS
from pyovn.diagnostics.reach.headers import AS_SENT, AS_TRACKED
from pyovn.diagnostics.reach.neighbors import owned
from pyovn.diagnostics.reach.packets import PacketSet
from pyovn.diagnostics.reach.physical import by_localnet, distribute, host_pairs, loses_inport, misdirected
from pyovn.diagnostics.reach.physical_router import Forwarded, forwarded
from pyovn.diagnostics.reach.segments import on_other_segment
from pyovn.diagnostics.reach.space import Box, subtract, tidy
from pyovn.diagnostics.reach.values import (
    FLAGS,
    HOST,
    INPORT,
    OUTPORT,
    Bits,
    cases,
    cut,
    equal,
    having,
    same_host,
    write,
)
from pyovn.diagnostics.reach.walk import SetWalk, Step, effect
from pyovn.logical.actions import balance, flow
from pyovn.logical.actions.reader import subfield_of
from pyovn.logical.tables import Pipeline
from pyovn.packet import slot
from pyovn.schemas.sb_settings import PortOptions


@effect(flow.Next)
def to_table(walk: SetWalk, packets: PacketSet, action: flow.Next) -> None:
    """`next;`, in this or the other pipeline."""
    further = packets.onward()
    further.pipeline, further.table = action.pipeline, action.table
    further.hops += (action.pipeline, action.table) <= (packets.pipeline, packets.table)
    walk.send(further)


@effect(flow.Clone)
def clone(walk: SetWalk, packets: PacketSet, action: flow.Clone) -> None:
    """`clone { … };`: apply the nested actions to a copy."""
    walk.act(packets.onward(), action.actions)


@effect(flow.Output)
def output(walk: SetWalk, packets: PacketSet, action: flow.Output) -> None:
    """`output;`: send the packet to its `outport`."""
    (_to_outport if packets.pipeline is Pipeline.INGRESS else _leave)(walk, packets.onward())


@effect(flow.Mirror)
def mirror(walk: SetWalk, packets: PacketSet, action: flow.Mirror) -> None:
    """`mirror(PORT);`: follow the copy only if spoofed packets must not reach that port.

    Otherwise ignore it, because copies are not part of a connection.
    """
    if action.port in (walk.context.watched or ()):
        _to_egress(walk, packets.copy(), walk.network.port_number(action.port), ANY_HOST)


def alternatives(packets: PacketSet, count: int) -> Iterator[PacketSet]:
    """One copy of the packets for each of `count` alternatives, such as ECMP routes, among which ovs-vswitchd would
    choose by a hash.
    """
    for choice in range(count):
        further = packets.onward()
        if count > 1:
            further.choices += (choice,)
        yield further


@effect(balance.FwdGroup)
def forward_to_group(walk: SetWalk, packets: PacketSet, action: balance.FwdGroup) -> None:
    """`fwd_group(…);` outputs each connection to one of the group's ports."""
    names = [name for name in action.ports if walk.network.port(name)]
    for name, further in zip(names, alternatives(packets, len(names))):
        further.fields[OUTPORT] = walk.network.port_number(name)
        _to_outport(walk, further)


@effect(balance.Select)
def select(walk: SetWalk, packets: PacketSet, action: balance.Select) -> None:
    """`R = select(…);`: choose one of the values."""
    for (value, _), further in zip(action.choices, alternatives(packets, len(action.choices))):
        write(further.fields, subfield_of(action.target), value)
        walk.go_on(further)


def _to_outport(walk: SetWalk, packets: PacketSet) -> None:
    """Move packets from the ingress pipeline to the egress pipeline of each of their output ports."""
    network = walk.network
    context = walk.context
    outport = packets.fields[OUTPORT]
    if not isinstance(outport, int):
        _to_port(
            walk, packets, outport, context.receiver.host if outport == context.receiver.port else context.sender.host
        )
        return
    port = network.port_at(outport)
    if port is not None and port.datapath == packets.datapath.uuid:
        name = _egress_port(port)
        if port.kind == "localnet" and walk.follows_physical_networks:
            # Unlike a flooded packet, this one has no copy on the segment that its host uses.
            _lose(walk, packets, on_other_segment(network, packets, outport, ANY_HOST))
        # A packet from a physical network needs no bridging, because it reaches the gateway chassis too.
        if (
            name != port.name
            and PortOptions.redirect_type(port.options) == "bridged"
            and packets.fields[HOST] != ANY_HOST
        ):
            _bridge(walk, packets, network.port(name), network.host_of(port))
        if (
            context.watched
            and name in context.watched
            and network.host_of(port) == NO_HOST
            and packets.fields[HOST] != ANY_HOST
        ):
            # An unbound port may later be bound to any host, so also follow its packets through the physical network.
            for localnet in network.localnets(packets.datapath.uuid):
                _to_egress(walk, packets.copy(), network.port_number(localnet.name), ANY_HOST)
        _to_port(walk, packets, network.port_number(name), network.host_of(port), is_redirected=name != port.name)
        return
    walk.lost.append(packets)
    for port in network.multicast_group(packets.datapath.uuid, network.port_number.names[outport]):
        # Deliver a flooded packet to a VM only if the VM owns the destination address, because it would ignore the
        # others.
        real = network.home(port)
        is_known = (
            real.kind in MACHINES and "unknown" not in real.addresses and real.name not in (context.watched or ())
        )
        boxes = owned(context, real, packets)[0] if is_known else packets.boxes
        if boxes:
            member = symbolic(network.port_number(_egress_port(port)), context.receiver.port, boxes)
            further = packets.copy(boxes)
            host = network.host_of(port) if isinstance(member, int) else context.receiver.host
            # Send no tunnel copies to other hosts: the localnet port is in the multicast group too, and delivers the
            # packet there.
            further.boxes = subtract(
                boxes, (box for _, some in by_localnet(network, further, member, host) for box in some)
            )
            _to_egress(walk, further, member, host)


def _egress_port(port: LogicalPort) -> str:
    """The port whose egress pipeline runs for an output port.

    A chassisredirect port stands for its distributed port on one host.
    """
    return PortOptions.distributed_port(port.options) if port.kind == "chassisredirect" else port.name


def _to_port(walk: SetWalk, packets: PacketSet, outport: Bits, host: Bits, *, is_redirected: bool = False) -> None:
    """Send packets to one port: on this host, through a tunnel, or through the physical network of the port's logical
    switch.
    """
    for localnet, boxes in list(by_localnet(walk.network, packets, outport, host)):
        packets.boxes = subtract(packets.boxes, boxes)
        _to_egress(walk, packets.copy(boxes), walk.network.port_number(localnet.name), ANY_HOST)
    _to_egress(walk, packets, outport, host, is_redirected=is_redirected)


def _bridge(walk: SetWalk, packets: PacketSet, gateway: LogicalPort | None, host: int) -> None:
    """For `redirect-type=bridged`: move packets from other hosts to the gateway chassis over the physical network,
    where they are routed again.
    """
    network = walk.network
    side = network.peer(gateway) if gateway else None
    if side is None:
        return
    for localnet in segments_of(network, side.datapath, host)[:1]:
        packets.boxes, far = same_host(packets.fields[HOST], host, packets.boxes)
        for near, boxes in cases(packets.fields[HOST], far):
            further = _cleared(packets.copy(boxes))
            further.fields[HOST] = host
            usable = segments_of(network, side.datapath, near)
            leaving = localnet if localnet in usable else usable[0]
            if not walk.context.on_hosts or (is_mapped(network, near, leaving) and is_mapped(network, host, localnet)):
                if leaving != localnet:
                    _note_departure(walk, further, near, leaving)
                _enter(walk, further, localnet)


def _note_departure(walk: SetWalk, packets: PacketSet, host: int, localnet: LogicalPort) -> None:
    """Record that packets leave a host by a localnet port without a logical flow, so that their change of segments is
    examined.
    """
    fields = packets.copy().fields
    fields[HOST], fields[OUTPORT] = host, walk.network.port_number(localnet.name)
    walk.forwarded.append(Step(walk.network.datapath(localnet.datapath), fields, packets.boxes, actions="output;"))


def _to_egress(walk: SetWalk, packets: PacketSet, outport: Bits, host: Bits, *, is_redirected: bool = False) -> None:
    """Start the egress pipeline of a port, on the chassis where the port is."""
    fields = packets.fields
    near = packets.fields[HOST]
    if walk.follows_physical_networks and (unused := on_other_segment(walk.network, packets, outport, host)):
        # These packets are not lost, because their copy on the host's own segment stands for them.
        packets.boxes = subtract(packets.boxes, unused)
    if not packets.boxes:
        return
    if not cut(fields[FLAGS], 0, 1) and not is_redirected:
        # Without flags.loopback, no packet leaves by the port that it came from.
        _lose(walk, packets, equal(fields[INPORT], outport, packets.boxes)[0])
    if walk.context.on_hosts and host != ANY_HOST:
        pairs = host_pairs(packets, host)
        datapath = packets.datapath.uuid
        absent = walk.context.absent
        cut_off = (
            some
            for one, other, some in pairs
            if {one, other} & absent or not is_linked(walk.network, datapath, one, other)
        )
        _lose(walk, packets, [box for some in cut_off for box in some])
    by_vxlan = [] if host == ANY_HOST else loses_inport(walk.network, packets, host)
    if (
        by_vxlan
        and walk.context.on_hosts
        and (lost := misdirected(walk.network, packets, fields[OUTPORT] if is_redirected else outport, by_vxlan))
    ):
        by_vxlan = subtract(by_vxlan, lost)
        _lose(walk, packets, lost)
    fields[OUTPORT] = outport
    fields[HOST] = near if host == ANY_HOST else host
    fields[slot.REG0 : slot.REG0 + 10] = [0] * 10
    packets.pipeline = Pipeline.EGRESS
    packets.table = 0
    if (port := walk.network.port_at(outport)) and port.kind == JOINED:
        _to_other_zone(walk, packets, walk.network.home(port), by_vxlan)
        return
    if by_vxlan:
        further = on_wire(_cleared(packets.copy(tidy(by_vxlan))))
        packets.boxes = subtract(packets.boxes, by_vxlan)
        further.fields[INPORT] = 0
        walk.send(further)
    if near != ANY_HOST and (fields[FLAGS] or fields[slot.CT_STATE] or fields[slot.NW_FRAG] == AS_TRACKED):
        # Clear the flags and conntrack state of packets that go to another host: a tunnel carries only the packet and
        # its logical ports.
        packets.boxes, far = same_host(near, fields[HOST], packets.boxes)
        if far:
            walk.send(on_wire(_cleared(packets.copy(far))))
    if packets.boxes:
        walk.send(packets)


def _to_other_zone(walk: SetWalk, packets: PacketSet, home: LogicalPort, by_vxlan: list[Box]) -> None:
    """Start the egress pipeline of a port in its own zone. There, the input port is a remote one."""
    network = walk.network
    known = _remote_numbers(network, home.datapath)
    parts = [
        (known.get(number, 0), boxes)
        for number, boxes in cases(packets.fields[INPORT], subtract(packets.boxes, by_vxlan))
    ]
    for inport, boxes in (*parts, (0, by_vxlan)):
        if boxes:
            further = on_wire(_cleared(packets.copy(tidy(boxes))))
            further.datapath = network.datapath(home.datapath)
            further.hops = packets.hops + 1
            further.fields[INPORT], further.fields[OUTPORT] = inport, network.port_number(home.name)
            further.fields[HOST] = network.host_of(home) or further.fields[HOST]
            walk.send(further)


@remembered
def _remote_numbers(network: ReadNetwork, switch: str) -> dict[int, int]:
    """For the number of each port in another zone, that of its remote port on a switch."""
    return {
        network.port_number(home.name): network.port_number(port.name) for port, home in network.homes(switch).items()
    }


def _lose(walk: SetWalk, packets: PacketSet, boxes: list[Box]) -> None:
    """Remove some packets from a set, and record them as lost."""
    if boxes and boxes is packets.boxes:
        walk.lost.append(packets.copy())
        packets.boxes = []
    elif boxes:
        walk.lost.append(packets.copy(tidy(boxes)))
        packets.boxes = subtract(packets.boxes, walk.lost[-1].boxes)


def _cleared(packets: PacketSet) -> PacketSet:
    """Clear the packets' registers, flags and conntrack state."""
    packets.fields[slot.REG0 : INPORT] = [0] * (INPORT - slot.REG0)
    for at in CT_SLOTS:
        packets.fields[at] = 0
    return packets


def on_wire(packets: PacketSet) -> PacketSet:
    """Fragment the packets again if conntrack has reassembled them."""
    packets.fields[slot.NW_FRAG] = packets.fields[slot.NW_FRAG] and AS_SENT
    return packets


def _leave(walk: SetWalk, packets: PacketSet) -> None:
    """Output packets from the egress pipeline: out of the logical network, or into the port's peer datapath."""
    network = walk.network
    outport = _cleared(packets).fields[OUTPORT]
    port = network.port_at(outport)
    if port is not None and port.kind == "localnet":
        _to_physical(walk, packets, port)
    elif port is not None and port.kind == "remote" and cut(packets.fields[slot.ETH_DST], MULTICAST_BIT, 1) != 1:
        network.remote_exits.add(port.name)
    if not isinstance(outport, int) or (port is not None and (port.kind not in PAIRED or walk.exits(packets))):
        if packets.boxes:
            walk.delivered.append(packets)
    elif port is None or (peer := network.peer(port)) is None:
        walk.lost.append(packets)
    else:
        for each in _placed(walk, packets, peer):
            _enter(walk, each, peer)


def _placed(walk: SetWalk, packets: PacketSet, peer: LogicalPort) -> list[PacketSet]:
    """The packets that go to a router port, with some moved to its gateway chassis.

    Other availability zones send their packets to that host. Packets from unbound ports are moved too if the switch has
    no localnet port: no other host could route them, and ovn-kubernetes puts all pods of such a switch there.
    """
    network = walk.network
    name = PortOptions.chassis_redirect_port(peer.options)
    if not name:
        return [packets]
    moving, others = having(packets.fields[HOST], NO_HOST, -1, packets.boxes)
    if moving and network.localnets(packets.datapath.uuid):
        moving = []
        others = packets.boxes
    for port in network.ports(packets.datapath.uuid, "remote"):
        more, others = equal(packets.fields[INPORT], network.port_number(port.name), others)
        moving = moving + more
    gateway = network.port(name) if moving else None
    if gateway is None:
        return [packets]
    moved = packets.copy(moving)
    moved.fields[HOST] = network.host_of(gateway)
    return [moved, packets.copy(others)] if others else [moved]


def _to_physical(walk: SetWalk, packets: PacketSet, port: LogicalPort) -> None:
    """Send packets to a physical network, from hosts with a bridge mapping.

    Packets that enter OVN again are removed from the set.
    """
    network = walk.network
    if isinstance(target := packets.fields[slot.ND_TARGET] or packets.destination, int):
        network.physical_exits.add(text_of(target, ipv6=packets.ipv6))
    if walk.context.on_hosts:
        hosts = cases(packets.fields[HOST], packets.boxes)
        _lose(walk, packets, [box for host, some in hosts if not is_mapped(network, host, port) for box in some])
    if walk.follows_physical_networks and packets.boxes:
        inside, outside = distribute(walk.context, packets, port)
        routed = list(forwarded(walk.context, packets.copy(outside), port)) if outside else []
        for localnet, further, is_for_ovn in (
            *(Forwarded(localnet, packets.copy(boxes), True) for localnet, boxes in inside),
            *routed,
        ):
            further.fields[HOST] = ANY_HOST
            if is_for_ovn:
                _enter(walk, on_wire(further), localnet)
            else:
                further.datapath, further.fields[OUTPORT] = (
                    network.datapath(localnet.datapath),
                    network.port_number(localnet.name),
                )
                walk.delivered.append(further)
        if not inside:
            _lose(walk, packets, subtract(packets.boxes, outside))
        packets.boxes = subtract(outside, (box for each in routed for box in each.packets.boxes)) if routed else outside


def _enter(walk: SetWalk, packets: PacketSet, port: LogicalPort) -> None:
    packets.fields[INPORT] = walk.network.port_number(port.name)
    packets.fields[OUTPORT] = 0
    packets.datapath = walk.network.datapath(port.datapath)
    packets.pipeline = Pipeline.INGRESS
    packets.table = 0
    packets.hops += 1
    walk.send(packets)
