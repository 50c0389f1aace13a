"""Opens one connection in a twin, and reports how far each of its first packets gets."""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection, Sequence
from itertools import product
from typing import NamedTuple

from pyovn.diagnostics.network.fetch import Fetch
from pyovn.diagnostics.twin.machine import Identity, Machine
from pyovn.diagnostics.twin.packets import Neighbor, Packet, packet_in
from pyovn.diagnostics.twin.rows import copy_southbound
from pyovn.diagnostics.twin.site import Endless, Site
from pyovn.packet import ethernet
from pyovn.packet.flow import TCP

START_S, WAIT_S = 30.0, 1.0
"""The simulated times for which the twin waits for the hosts' flows, and for a packet."""
ATTEMPTS = 2
"""A load balancer with affinity drops a client's first packet."""


class NextHop(NamedTuple):
    """The neighbor to which a machine sends a packet, and the address from which it asks for that neighbor."""

    address: int
    asker: int


class Scene(NamedTuple):
    """A connection, and the part of the network that it needs."""

    datapaths: Collection[str]
    hosts: Collection[str]
    machines: Sequence[Identity]
    """The first one sends the request."""
    request: Packet
    next_hop: Callable[[Identity, Packet], NextHop | None]
    """The routing table of each machine. Without a route, a reply goes to the MAC address from which the request came."""
    serves: Callable[[Identity, Packet], bool]
    """Whether a machine that receives the request replies to it."""


class Trip(NamedTuple):
    """The way of one packet."""

    sent: Packet
    path: tuple[str, ...]
    """The names of its sender, of the hosts and physical networks that it has passed, and of its receiver."""
    received: Packet | None = None
    """The packet as it has arrived; None if it was lost."""
    unresolved: int | None = None
    """The next hop, if that did not answer."""


class Outcome(NamedTuple):
    trips: tuple[Trip, ...]
    is_open: bool
    """Whether the sender has got a reply that fits its request, and for TCP, also to its next segment."""


def connect(southbound: Fetch, scene: Scene) -> Outcome:
    """Build a twin for a scene, and open the connection. Raises `Endless`."""
    # The daemons' logs would appear among the output of the command.
    level = logging.root.manager.disable
    logging.disable()
    try:
        return _connect(Site(copy_southbound(southbound, scene.datapaths, scene.hosts), scene.machines), scene)
    finally:
        logging.disable(level)


def _connect(site: Site, scene: Scene) -> Outcome:
    site.run(START_S, lambda: site.is_ready)
    if not site.is_ready:
        raise Endless
    for _ in range(ATTEMPTS):
        outcome = _Attempt(site, scene).run()
        if outcome.trips[0].received:
            break
    return outcome


class _Attempt:
    def __init__(self, site: Site, scene: Scene) -> None:
        self._site, self._scene = site, scene
        self._trips: list[Trip] = []
        self._last_hop = ethernet.BROADCAST
        """The MAC address from which the last packet has arrived."""

    def run(self) -> Outcome:
        scene, client = self._scene, self._site.machines[0]

        def is_reply(machine: Identity, packet: Packet) -> bool:
            return machine is client.identity and packet.destination == scene.request.source

        def is_served(machine: Identity, packet: Packet) -> bool:
            # A router answers a ping for its own address.
            return is_reply(machine, packet) if packet.step else scene.serves(machine, packet)

        server, received = self._send(client, [scene.request, scene.request.reply()], is_served)
        if server and received and not received.step:
            _, received = self._send(server, [received.reply()], is_reply)
        is_open = received == scene.request.reply()
        if is_open and scene.request.protocol == TCP:
            # Connection tracking can treat the segments after the handshake differently.
            second = scene.request._replace(step=2)
            receiver, received = self._send(client, [second], scene.serves)
            if receiver and received and receiver is server:
                _, received = self._send(receiver, [received.reply()], is_reply)
            is_open = received == second.reply()
        return Outcome(tuple(self._trips), is_open)

    def _send(
        self, sender: Machine, forms: list[Packet], accepts: Callable[[Identity, Packet], bool]
    ) -> tuple[Machine | None, Packet | None]:
        """Send the first of `forms`, which are those in which it may arrive. Returns the machine that accepts it, and the packet there."""
        site, packet, name = self._site, forms[0], sender.identity.name
        hop = self._scene.next_hop(sender.identity, packet)
        mac = self._resolve(sender, hop, is_ipv6=packet.is_ipv6) if hop else self._last_hop
        if mac is None:
            self._trips.append(Trip(packet, (name,), unresolved=hop and hop.address))
            return None, None
        site.path.clear()
        for machine in site.machines:
            machine.frames.clear()
        sender.send(packet.frame(sender.identity.mac, mac))
        site.run(WAIT_S, lambda: self._arrival(forms, accepts) is not None)
        if (arrival := self._arrival(forms, accepts)) is None:
            self._trips.append(Trip(packet, (name, *site.path)))
            return None, None
        receiver, received, self._last_hop = arrival
        self._trips.append(Trip(packet, (name, *site.path, receiver.identity.name), received))
        return receiver, received

    def _resolve(self, machine: Machine, hop: NextHop, *, is_ipv6: bool) -> int | None:
        if hop.address not in machine.neighbors:
            machine.send(Neighbor(is_ipv6, True, machine.identity.mac, hop.asker, hop.address).frame())
            self._site.run(WAIT_S, lambda: hop.address in machine.neighbors)
        return machine.neighbors.get(hop.address)

    def _arrival(self, forms: list[Packet], accepts: Callable[[Identity, Packet], bool]) -> tuple[Machine, Packet, int] | None:
        """The first machine that has accepted a packet, with that packet and its source MAC address."""
        for machine in self._site.machines:
            for frame, form in product(machine.frames, forms):
                packet = packet_in(frame, form)
                if packet and accepts(machine.identity, packet):
                    return machine, packet, ethernet.parse(frame).src
        return None
