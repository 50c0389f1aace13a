"""Opens connections in a twin, and reports how far each of their first packets gets.

For TCP from vm1 on host1 to vm2 on host2, vm1 asks for its next hop, and sends a SYN. If that arrives, vm2 replies, and
then each sends one more segment. The `Outcome` has a `PacketTrace` for each of the four, the first with the path
`("vm1", "host1", "host2", "vm2")`. A lost packet ends the list, and its path ends where it was last seen.
"""

from __future__ import annotations

import logging
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import product
from typing import NamedTuple, Protocol

from pyovn.diagnostics.engine.twin.machine import Identity, Machine
from pyovn.diagnostics.engine.twin.packets import Neighbor, Packet, packet_in
from pyovn.diagnostics.engine.twin.rows import copy_southbound
from pyovn.diagnostics.engine.twin.site import NoTwin, Site
from pyovn.diagnostics.model.database.fetch import Fetch
from pyovn.packet import ethernet
from pyovn.packet.flow import ICMP, TCP

START_S, ANNOUNCE_S, WAIT_S = 30.0, 1.5, 1.0
"""The simulated times for which the twin waits for the hosts' flows, for their gratuitous ARP, and for a packet."""
MAX_ROUTERS = 4
"""The number of times that a packet may pass a physical router."""


class NextHop(NamedTuple):
    """The neighbor to which a machine sends a packet, and the address from which it asks for that neighbor."""

    address: int
    asker: int


class Behavior(Protocol):
    """The decisions of the machines."""

    def next_hop(self, machine: Identity, packet: Packet) -> NextHop | None:
        """The machine's route. Without one, a reply goes to the MAC address from which the request came."""

    def serves(self, machine: Identity, packet: Packet) -> bool:
        """Whether a machine that receives the request replies to it."""

    def forwards(self, machine: Identity, packet: Packet) -> Iterable[tuple[Identity, NextHop]]:
        """For a packet that gets to a physical router: the machines that stand for its outgoing interfaces, and the
        next hops.
        """


class Connection(NamedTuple):
    """A connection, and the part of the network that it needs."""

    datapaths: Collection[str]
    hosts: Collection[str]
    machines: Sequence[Identity]
    """The first one sends the request."""
    requests: Sequence[Packet]
    """The first packet of each attempt to connect."""
    behavior: Behavior
    joined: Mapping[str, str]
    """For a physical network that is bridged to others, the name of the first one."""
    bystanders: Mapping[str, str]
    """Further hosts, each with a datapath that it has."""


class PacketTrace(NamedTuple):
    """The way of one packet."""

    sent: Packet
    path: tuple[str, ...]
    """The names of its sender, of the hosts and physical networks that it has passed, and of its receiver."""
    received: Packet | None = None
    """The packet as it has arrived; None if it was lost."""
    unresolved: int | None = None
    """The next hop, if that did not answer."""


class Outcome(NamedTuple):
    traces: tuple[PacketTrace, ...]
    is_open: bool
    """Whether the sender has got a reply that fits its request, and for TCP, also to its next segment."""


def connect(southbound: Fetch, connection: Connection) -> list[Outcome]:
    """Build a twin, and send each of the requests. Raises `NoTwin`."""
    # The daemons' logs would appear among the output of the command.
    level = logging.root.manager.disable
    logging.disable()
    try:
        copy = copy_southbound(southbound, connection.datapaths, connection.hosts, connection.bystanders)
        return list(_outcomes(Site(copy, connection.machines, connection.joined), connection))
    finally:
        logging.disable(level)


def _outcomes(site: Site, connection: Connection) -> Iterator[Outcome]:
    """The outcome can depend on which host answers first, and on what the switches have learned.

    So the attempts vary both.
    """
    site.run(START_S, lambda: site.is_ready)
    if not site.is_ready:
        raise NoTwin("the hosts do not finish installing their flows")
    site.run(ANNOUNCE_S, lambda: False)
    for number, request in enumerate(connection.requests):
        site.vary(floods=number < len(connection.requests) // 2)
        outcome = _Attempt(site, connection.behavior, request).run()
        if not outcome.traces[0].received:
            # A client repeats a lost request. With affinity, for example, upstream's load balancer drops the first one.
            outcome = _Attempt(site, connection.behavior, request).run()
        yield outcome


class _Arrival(NamedTuple):
    machine: Machine
    packet: Packet
    last_hop: int
    """The source MAC address."""


class _Attempt:
    def __init__(self, site: Site, behavior: Behavior, request: Packet) -> None:
        self._site = site
        self._behavior = behavior
        self._request = request
        self._traces: list[PacketTrace] = []

    def run(self) -> Outcome:
        is_open = self._exchange(self._request)
        if is_open and self._request.protocol == TCP:
            # Connection tracking can treat the segments after the handshake differently.
            is_open = self._exchange(self._request._replace(step=2))
        return Outcome(tuple(self._traces), is_open)

    def _exchange(self, packet: Packet) -> bool:
        """Whether the client gets the right reply to a packet."""
        arrival = self._send(self._site.machines[0], packet, ethernet.BROADCAST)
        if arrival and arrival.packet.step == packet.step:
            arrival = self._send(arrival.machine, arrival.packet.reply(), arrival.last_hop)
        return arrival is not None and arrival.packet == packet.reply()

    def _send(self, sender: Machine, packet: Packet, last_hop: int) -> _Arrival | None:
        name = sender.identity.name
        hop = self._behavior.next_hop(sender.identity, packet)
        mac = self._resolve(sender, hop) if hop else last_hop
        if mac is None:
            self._traces.append(PacketTrace(packet, (name,), unresolved=hop and hop.address))
            return None
        self._site.path.clear()
        arrival = self._deliver(sender, packet, mac, MAX_ROUTERS)
        path = (name, *self._site.path)
        if arrival:
            self._traces.append(PacketTrace(packet, (*path, arrival.machine.identity.name), arrival.packet))
        else:
            self._traces.append(PacketTrace(packet, path))
        return arrival

    def _deliver(self, sender: Machine, packet: Packet, mac: int, routers_left: int) -> _Arrival | None:
        """Send one frame, and follow it through the physical routers until a machine accepts it."""
        for machine in self._site.machines:
            machine.frames.clear()
        sender.send(packet.frame(sender.identity.mac, mac))
        self._site.run(WAIT_S, lambda: any(map(self._is_accepted, self._arrivals(packet))))
        arrivals = list(self._arrivals(packet))
        for arrival in arrivals:
            if self._is_accepted(arrival):
                return arrival
        if routers_left:
            for arrival in arrivals:
                if behind_router := self._forward(arrival, routers_left - 1):
                    return behind_router
        return None

    def _forward(self, arrival: _Arrival, routers_left: int) -> _Arrival | None:
        for identity, hop in self._behavior.forwards(arrival.machine.identity, arrival.packet):
            router = next(machine for machine in self._site.machines if machine.identity is identity)
            if self._is_accepted(arrival._replace(machine=router)):
                return arrival._replace(machine=router)
            if mac := self._resolve(router, hop):
                self._site.path.append("a physical router")
                return self._deliver(router, arrival.packet, mac, routers_left)
        return None

    def _resolve(self, machine: Machine, hop: NextHop) -> int | None:
        if hop.address not in machine.neighbors:
            mac = machine.identity.mac
            question = Neighbor(self._request.is_ipv6, is_request=True, mac=mac, ip=hop.asker, other_ip=hop.address)
            machine.send(question.frame())
            self._site.run(WAIT_S, lambda: hop.address in machine.neighbors)
        return machine.neighbors.get(hop.address)

    def _arrivals(self, sent: Packet) -> Iterator[_Arrival]:
        # A router answers a ping for its own address.
        forms = [sent, sent.reply()] if sent.protocol == ICMP and not sent.step else [sent]
        for machine in self._site.machines:
            for frame, form in product(machine.frames, forms):
                if packet := packet_in(frame, form):
                    yield _Arrival(machine, packet, ethernet.parse(frame).src)

    def _is_accepted(self, arrival: _Arrival) -> bool:
        machine, packet, _ = arrival
        is_from_server = packet.step % 2 == 1
        if is_from_server:
            return machine is self._site.machines[0] and packet.destination == self._request.source
        return packet.source != packet.destination and self._behavior.serves(machine.identity, packet)
