"""Logical actions that forward packets: to another table, pipeline, host, port or datapath."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.diagnostics.engine.reach.assignments import symbolic
from pyovn.diagnostics.engine.reach.connections import CT_SLOTS
from pyovn.diagnostics.engine.reach.headers import AS_SENT, AS_TRACKED
from pyovn.diagnostics.engine.reach.neighbors import owned
from pyovn.diagnostics.engine.reach.packets import PacketSet
from pyovn.diagnostics.engine.reach.physical import by_localnet, distribute, host_pairs, loses_inport, misdirected
from pyovn.diagnostics.engine.reach.physical_router import Forwarded, forwarded
from pyovn.diagnostics.engine.reach.segments import on_other_segment
from pyovn.diagnostics.engine.reach.space import Box, subtract, tidy
from pyovn.diagnostics.engine.reach.values import (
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
from pyovn.diagnostics.engine.reach.walk import SetWalk, Step, effect
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import JOINED, LogicalPort
from pyovn.diagnostics.model.network.addresses import MULTICAST_BIT, text_of
from pyovn.diagnostics.model.network.hosts import is_linked, is_mapped
from pyovn.diagnostics.model.network.view import ANY_HOST, MACHINES, NO_HOST, PAIRED, ReadNetwork
from pyovn.diagnostics.model.outside.segments import segments_of
from pyovn.logical.actions import balance, flow
from pyovn.logical.actions.reader import subfield_of
from pyovn.logical.tables import Pipeline
from pyovn.packet import slot
from pyovn.schemas.sb_settings import PortOptions


@effect(flow.Next)
def to_table(walk: SetWalk, packets: PacketSet, action: flow.Next) -> None:
    """`next;`, in this or the other pipeline."""
    further = packets.onward()
    further.pipeline = action.pipeline
    further.table = action.table
    if (action.pipeline, action.table) <= (packets.pipeline, packets.table):
        # Count a jump backward as a hop, so that loops end.
        further.hops += 1
    walk.send(further)


@effect(flow.Clone)
def clone(walk: SetWalk, packets: PacketSet, action: flow.Clone) -> None:
    """`clone { … };`: apply the nested actions to a copy."""
    walk.act(packets.onward(), action.actions)


@effect(flow.Output)
def output(walk: SetWalk, packets: PacketSet, action: flow.Output) -> None:
    """`output;`: send the packet to its `outport`."""
    if packets.pipeline is Pipeline.INGRESS:
        _to_outport(walk, packets.onward())
    else:
        _leave(walk, packets.onward())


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
        # A symbolic port is that of each packet's own receiver or sender.
        party = context.receiver if outport == context.receiver.port else context.sender
        _to_port(walk, packets, outport, party.host)
        return
    port = network.port_at(outport)
    if port is None or port.datapath != packets.datapath.uuid:
        _flood(walk, packets, network.port_number.names[outport])
        return

    if port.kind == "localnet" and walk.follows_physical_networks:
        # Unlike a flooded packet, this one has no copy on the segment that its host uses.
        _lose(walk, packets, on_other_segment(network, packets, outport, ANY_HOST))

    name = _egress_port(port)
    host = network.host_of(port)
    is_redirected = name != port.name
    # A packet from a physical network needs neither detour, because it reaches every host.
    if packets.fields[HOST] != ANY_HOST:
        if is_redirected and PortOptions.redirect_type(port.options) == "bridged":
            _bridge(walk, packets, network.port(name), host)
        if context.watched and name in context.watched and host == NO_HOST:
            # An unbound port may later be bound to any host, so also follow its packets through the physical network.
            for localnet in network.localnets(packets.datapath.uuid):
                _to_egress(walk, packets.copy(), network.port_number(localnet.name), ANY_HOST)
    _to_port(walk, packets, network.port_number(name), host, is_redirected=is_redirected)


def _flood(walk: SetWalk, packets: PacketSet, group: str) -> None:
    """Send copies of the packets to the ports of a multicast group. The originals end here."""
    network = walk.network
    context = walk.context
    watched = context.watched or ()
    walk.lost.append(packets)
    for port in network.multicast_group(packets.datapath.uuid, group):
        boxes = packets.boxes
        home = network.home(port)
        if home.kind in MACHINES and "unknown" not in home.addresses and home.name not in watched:
            # Deliver only the packets for the VM's own addresses, because it would ignore the others.
            boxes, _ = owned(context, home, packets)
        if not boxes:
            continue

        member = symbolic(network.port_number(_egress_port(port)), context.receiver.port, boxes)
        further = packets.copy(boxes)
        host = network.host_of(port) if isinstance(member, int) else context.receiver.host
        # Send no tunnel copies to other hosts: the localnet port is in the multicast group too, and delivers the packet
        # there.
        over_physical = (box for _, part in by_localnet(network, further, member, host) for box in part)
        further.boxes = subtract(boxes, over_physical)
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
    """Move packets from other hosts to the gateway chassis over the physical network (`redirect-type=bridged`).

    They are removed from the set, and routed again on that chassis.
    """
    network = walk.network
    side = network.peer(gateway) if gateway else None
    if side is None:
        return
    gateway_segments = segments_of(network, side.datapath, host)
    if not gateway_segments:
        return

    entry_port = gateway_segments[0]
    packets.boxes, on_other_hosts = same_host(packets.fields[HOST], host, packets.boxes)
    for source_host, boxes in cases(packets.fields[HOST], on_other_hosts):
        segments = segments_of(network, side.datapath, source_host)
        exit_port = entry_port if entry_port in segments else segments[0]
        if walk.context.on_hosts:
            has_mappings = is_mapped(network, source_host, exit_port) and is_mapped(network, host, entry_port)
            if not has_mappings:
                continue

        further = _clear_metadata(packets.copy(boxes))
        further.fields[HOST] = host
        if exit_port != entry_port:
            _note_departure(walk, further, source_host, exit_port)
        _enter(walk, further, entry_port)


def _note_departure(walk: SetWalk, packets: PacketSet, host: int, localnet: LogicalPort) -> None:
    """Record that packets leave a host by a localnet port without a logical flow, so that their change of segments is
    examined.
    """
    fields = packets.copy().fields
    fields[HOST] = host
    fields[OUTPORT] = walk.network.port_number(localnet.name)
    walk.forwarded.append(Step(walk.network.datapath(localnet.datapath), fields, packets.boxes, actions="output;"))


def _to_egress(walk: SetWalk, packets: PacketSet, outport: Bits, host: Bits, *, is_redirected: bool = False) -> None:
    """Start the egress pipeline of a port, on the chassis where the port is.

    The packets that cannot get there are removed first. The rest go on in up to three sets: those that stay on their
    host keep their flags and conntrack state, a tunnel clears that state, and VXLAN also loses the input port.
    """
    network = walk.network
    fields = packets.fields
    source_host = fields[HOST]
    if walk.follows_physical_networks and (unused := on_other_segment(network, packets, outport, host)):
        # These packets are not lost, because their copy on the host's own segment stands for them.
        packets.boxes = subtract(packets.boxes, unused)
    if not packets.boxes:
        return

    has_loopback_flag = cut(fields[FLAGS], 0, 1)
    if not has_loopback_flag and not is_redirected:
        to_own_inport, _ = equal(fields[INPORT], outport, packets.boxes)
        _lose(walk, packets, to_own_inport)
    if walk.context.on_hosts and host != ANY_HOST:
        _lose(walk, packets, _without_link(walk, packets, host))
    by_vxlan = [] if host == ANY_HOST else loses_inport(network, packets, host)
    if by_vxlan and walk.context.on_hosts:
        tunnel_outport = fields[OUTPORT] if is_redirected else outport
        if lost := misdirected(network, packets, tunnel_outport, by_vxlan):
            by_vxlan = subtract(by_vxlan, lost)
            _lose(walk, packets, lost)

    fields[OUTPORT] = outport
    fields[HOST] = source_host if host == ANY_HOST else host
    fields[slot.REG0 : slot.REG0 + 10] = [0] * 10
    packets.pipeline = Pipeline.EGRESS
    packets.table = 0
    if (port := network.port_at(outport)) and port.kind == JOINED:
        _to_other_zone(walk, packets, network.home(port), by_vxlan)
        return

    if by_vxlan:
        further = on_wire(_clear_metadata(packets.copy(tidy(by_vxlan))))
        packets.boxes = subtract(packets.boxes, by_vxlan)
        further.fields[INPORT] = 0
        walk.send(further)
    if source_host != ANY_HOST and (fields[FLAGS] or fields[slot.CT_STATE] or fields[slot.NW_FRAG] == AS_TRACKED):
        packets.boxes, by_tunnel = same_host(source_host, fields[HOST], packets.boxes)
        if by_tunnel:
            walk.send(on_wire(_clear_metadata(packets.copy(by_tunnel))))
    if packets.boxes:
        walk.send(packets)


def _without_link(walk: SetWalk, packets: PacketSet, host: Bits) -> list[Box]:
    """The packets that cannot get from their host to `host`, because either is absent or nothing links the two."""
    absent = walk.context.absent
    datapath = packets.datapath.uuid
    lost: list[Box] = []
    for one, other, boxes in host_pairs(packets, host):
        if one in absent or other in absent or not is_linked(walk.network, datapath, one, other):
            lost += boxes
    return lost


def _to_other_zone(walk: SetWalk, packets: PacketSet, home: LogicalPort, by_vxlan: list[Box]) -> None:
    """Start the egress pipeline of a port in its own zone. There, the input port is a remote one."""
    network = walk.network
    remote_numbers = _remote_numbers(network, home.datapath)
    with_inport = subtract(packets.boxes, by_vxlan)
    parts = [(remote_numbers.get(number, 0), boxes) for number, boxes in cases(packets.fields[INPORT], with_inport)]
    parts.append((0, by_vxlan))

    for inport, boxes in parts:
        if not boxes:
            continue
        further = on_wire(_clear_metadata(packets.copy(tidy(boxes))))
        further.datapath = network.datapath(home.datapath)
        further.hops = packets.hops + 1
        further.fields[INPORT] = inport
        further.fields[OUTPORT] = network.port_number(home.name)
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


def _clear_metadata(packets: PacketSet) -> PacketSet:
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
    _clear_metadata(packets)
    outport = packets.fields[OUTPORT]
    port = network.port_at(outport)
    if port is not None and port.kind == "localnet":
        _to_physical(walk, packets, port)
    elif port is not None and port.kind == "remote" and cut(packets.fields[slot.ETH_DST], MULTICAST_BIT, 1) != 1:
        network.remote_exits.add(port.name)

    is_symbolic = not isinstance(outport, int)
    if is_symbolic or (port is not None and (port.kind not in PAIRED or walk.exits(packets))):
        if packets.boxes:
            walk.delivered.append(packets)
        return

    peer = network.peer(port) if port else None
    if peer is None:
        walk.lost.append(packets)
        return
    for part in _move_to_gateway(walk, packets, peer):
        _enter(walk, part, peer)


def _move_to_gateway(walk: SetWalk, packets: PacketSet, peer: LogicalPort) -> list[PacketSet]:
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
    target = packets.fields[slot.ND_TARGET] or packets.destination
    if isinstance(target, int):
        network.physical_exits.add(text_of(target, ipv6=packets.ipv6))
    if walk.context.on_hosts:
        hosts = cases(packets.fields[HOST], packets.boxes)
        unmapped = [box for host, boxes in hosts if not is_mapped(network, host, port) for box in boxes]
        _lose(walk, packets, unmapped)
    if not walk.follows_physical_networks or not packets.boxes:
        return

    inside, outside = distribute(walk.context, packets, port)
    routed = list(forwarded(walk.context, packets.copy(outside), port)) if outside else []
    switched = [Forwarded(localnet, packets.copy(boxes), is_for_ovn=True) for localnet, boxes in inside]
    for localnet, further, is_for_ovn in switched + routed:
        further.fields[HOST] = ANY_HOST
        if is_for_ovn:
            _enter(walk, on_wire(further), localnet)
        else:
            further.datapath = network.datapath(localnet.datapath)
            further.fields[OUTPORT] = network.port_number(localnet.name)
            walk.delivered.append(further)

    if not inside:
        _lose(walk, packets, subtract(packets.boxes, outside))
    if routed:
        outside = subtract(outside, (box for part in routed for box in part.packets.boxes))
    packets.boxes = outside


def _enter(walk: SetWalk, packets: PacketSet, port: LogicalPort) -> None:
    packets.fields[INPORT] = walk.network.port_number(port.name)
    packets.fields[OUTPORT] = 0
    packets.datapath = walk.network.datapath(port.datapath)
    packets.pipeline = Pipeline.INGRESS
    packets.table = 0
    packets.hops += 1
    walk.send(packets)
