"""Upcalls: the path to ovs-vswitchd ("the daemon") and back through the upcall TAP device.

A frame on that device has an outer VLAN tag whose 16 bits are the index of a *ticket*, an entry in shared memory that
holds the packet's metadata. Each input port has a limit on the work of its waiting upcalls, its *budget*, which the
packets' destinations share. So a flood cannot starve other ports, or other VMs behind the same port. BFD, LACP and the
spanning tree protocols have their own budget and tickets.
"""

from __future__ import annotations

from pyovn.ebpf.language import Array, Atomic, Struct, i64, separate, swap16, u32
from pyovn.packet.flow import ETH_QINQ
from pyovn.vswitch.datapath.ebpf.program.counters import Reason, count
from pyovn.vswitch.datapath.ebpf.program.fragments import DATAGRAMS
from pyovn.vswitch.datapath.ebpf.program.index import mix, scaled
from pyovn.vswitch.datapath.ebpf.program.key import Address, Branch, Key, Packet
from pyovn.vswitch.datapath.ebpf.program.settings import PORTS, SETTINGS, Backlog, Tally
from pyovn.vswitch.datapath.ebpf.program.skb import Skb

# The numbers of ordinary and urgent upcall tickets, which follow each other in `UPCALLS`, and the maximum number of
# waiting upcalls for one destination.
MAX_TICKETS = 4096
URGENT_TICKETS = 1024
BUDGET = 256

NO_TICKET = -1
_LOAN_COST = 8
"""The cost of an upcall that borrows a reassembly buffer, chosen so that one destination borrows at most a quarter of
the buffers.
"""
SEGMENTS_PER_COST = 8
"""A long frame costs one unit for this many segments, because the daemon handles each segment by itself."""
_TRIES = 32


class Ticket(Struct):
    """The metadata of an upcall, or of a frame that the daemon injects."""

    taken: Atomic
    """The time when the ticket was taken, or 0 if it is free. ovs-vswitchd clears it."""
    reason: u32
    """In an upcall, a `Reason`. For an injected frame, whether to stop after one action."""
    segments: u32
    """In an upcall, about how many segments a long frame has. 0 for other frames."""
    datagram: u32
    rest: u32
    """In an upcall, the number of final bytes of the packet that are in reassembly buffer `datagram`, which is lent to
    ovs-vswitchd.
    """
    destination: i64
    """In an upcall, the index into `DESTINATIONS`."""
    branch: Branch
    """In an upcall, `branch.action` is the action that caused it. For an injected frame, it is the first action, or 0
    for a flow lookup.
    """


class Sender(Struct):
    """The lost upcalls of a remote tunnel endpoint.

    If two endpoints have the same hash, the later one is charged for both.
    """

    address: Address
    lost: Tally


SENDERS = Array("senders", Sender, 1 << 10)
UPCALLS = Array("upcalls", Ticket, MAX_TICKETS + URGENT_TICKETS)
EXECUTIONS = Array("executions", Ticket, 1024)
DESTINATIONS = Array("backlogs", Backlog, 1 << 14)
"""The upcall backlog of each destination, indexed by `_destination_of`."""
URGENT = Array("urgent", Backlog, 1)
"""The backlog that is used instead of the port's for `Reason.UPCALL_PROTOCOL`."""
DIVERTED = Array("diverted", Atomic, 1)
"""The generation of the flows whose frames `divert` takes, or 0."""
_INGRESS = 1
_NEXT = Array("next_upcall", Atomic, 2)


def has_room(of_port: int, of_destination: int) -> bool:
    """Whether another upcall may be queued, given the waiting upcalls of its input port and of its destination.

    A destination may use as much of the limit as its port has left, so n busy destinations leave 1 / (n + 1) of the
    limit free.
    """
    return of_destination < 2 * BUDGET - of_port


@separate
def send_up(skb: Skb, packet: Packet, reason: int, action: int) -> None:
    """Send a copy of the frame to ovs-vswitchd as an upcall. The frame must already be rewritten from its flow key."""
    is_urgent = reason == Reason.UPCALL_PROTOCOL
    backlog = URGENT[0] if is_urgent else PORTS[packet.current.key.in_port].backlog
    destination = _destination_of(packet.current.key)
    segments = _segments_of(skb)
    # The last unit of the cost must fit too.
    further = cost_of(packet.layers.rest, segments) - 1
    if not has_room(_waiting(backlog) + further, _waiting(DESTINATIONS[destination]) + further):
        _count_lost(packet.current.key, Reason.LOST_OVER_BUDGET)
        return
    number = _take_ticket(packet.now, is_urgent)
    if number != NO_TICKET:
        ticket = UPCALLS[number]
        ticket.reason = reason
        ticket.segments = segments
        ticket.datagram = packet.datagram
        ticket.rest = packet.layers.rest
        ticket.destination = destination
        ticket.branch = packet.current
        ticket.branch.action = action
        _charge(backlog, ticket, 1)
        if _send(skb, packet, number):
            count(reason)
            return
        _charge(backlog, ticket, -1)
        ticket.taken.value = 0
    _count_lost(packet.current.key, Reason.LOST_QUEUE_FULL)


def divert(skb: Skb, packet: Packet, userdata: int) -> bool:
    """Send a frame of BFD, LACP or STP to the link process instead of ovs-vswitchd, if there is one. Returns whether it
    was sent.

    The frame enters the upcall TAP device with the userdata as its mark. A packet socket takes a copy there, and the
    program then drops it, because it has no VLAN tag.
    """
    if skb.vlan_present or DIVERTED[0].value != packet.current.key.generation:
        return False
    mark = skb.mark
    skb.mark = userdata
    failed = skb.clone_redirect(SETTINGS[0].upcall_tap, _INGRESS)
    skb.mark = mark
    if failed:
        return False
    count(Reason.UPCALL_PROTOCOL)
    return True


@separate
def _count_lost(key: Key, reason: int) -> None:
    if key.tunnel.family:
        sender = SENDERS[scaled(mix(key.tunnel.src.high, key.tunnel.src.low), SENDERS.length)]
        sender.address = key.tunnel.src
        sender.lost.total.add(1)
    else:
        PORTS[key.in_port].lost.total.add(1)
    count(reason)


def _waiting(backlog: Backlog) -> int:
    return backlog.sent.value - backlog.served


@separate
def _destination_of(key: Key) -> int:
    """Identify an upcall's destination: in a tunnel by the sending host and OVN's logical ports, otherwise as in
    `packet.destination`.
    """
    mac = key.headers.eth_dst.parts
    digest = mix(SETTINGS[0].secret ^ key.in_port, mac[0] << 32 | mac[1] << 16 | mac[2])
    address = key.headers.ends.dst
    if key.tunnel.family:
        options = key.tunnel.options.words
        digest = mix(mix(digest, key.tunnel.vni << 32 | options[1]), mix(key.tunnel.src.high, key.tunnel.src.low))
    elif not swap16(mac[0]) >> 8 & 1:
        digest = mix(mix(digest, address.high), address.middle << 32 | address.low)
    return scaled(digest, DESTINATIONS.length)


def _segments_of(skb: Skb) -> int:
    size = skb.gso_size
    return skb.length // size if size else 0


def cost_of(rest: int, segments: int) -> int:
    """The amount that an upcall counts against the limits on waiting upcalls, given these fields of its `Ticket`."""
    return _LOAN_COST if rest else 1 + segments // SEGMENTS_PER_COST


def _charge(backlog: Backlog, ticket: Ticket, times: int) -> None:
    amount = times * cost_of(ticket.rest, ticket.segments)
    backlog.sent.add(amount)
    DESTINATIONS[ticket.destination].sent.add(amount)
    if ticket.rest:
        DATAGRAMS[ticket.datagram].users.add(times)


def _send(skb: Skb, packet: Packet, number: int) -> bool:
    if skb.vlan_push(swap16(ETH_QINQ), number):
        return False
    upcall_tap = SETTINGS[0].upcall_tap
    packet.is_going_up = True
    failed = skb.clone_redirect(upcall_tap, 0)
    packet.is_going_up = False
    skb.vlan_pop()
    return not failed


@separate
def _take_ticket(now: int, is_urgent: int) -> int:
    following = _NEXT[is_urgent]
    first = MAX_TICKETS if is_urgent else 0
    last = (URGENT_TICKETS if is_urgent else MAX_TICKETS) - 1
    for _ in range(_TRIES):
        number = first + (following.fetch_add(1) & last)
        if UPCALLS[number].taken.change(0, now):
            return number
    return NO_TICKET
