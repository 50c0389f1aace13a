"""Connects the hosts and machines of a twin, and runs them in simulated time."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Sequence
from functools import partial
from ipaddress import ip_address

from pyovn.diagnostics.twin.host import Host, interface_ids
from pyovn.diagnostics.twin.machine import Identity, Machine
from pyovn.diagnostics.twin.packets import MARK
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.engine.database import Database
from pyovn.schemas import sb
from pyovn.vswitch.effects import Datagram, Transmit, Udp

MAX_TURNS = 20_000
"""The limit of a twin's work, which ends a forwarding loop."""
Receive = Callable[[bytes], None]


class Endless(Exception):
    """The twin does not come to rest."""


class _Segment:
    """A physical network: a learning switch that passes all VLANs."""

    def __init__(self) -> None:
        self.ends: list[Receive] = []
        self._learned: dict[tuple[bytes, bytes], Receive] = {}

    def receivers(self, sender: Receive, frame: bytes) -> list[Receive]:
        tag = frame[12:16] if frame[12:14] == b"\x81\x00" else b""
        self._learned[tag, frame[6:12]] = sender
        known = self._learned.get((tag, frame[:6]))
        return [end for end in ([known] if known else self.ends) if end is not sender]


class Site:
    """All hosts of a southbound database, and these machines."""

    def __init__(self, southbound: Database, identities: Sequence[Identity]) -> None:
        self.now = 0.0
        self.path: list[str] = []
        """The hosts and physical networks that packets with the `MARK` have passed."""
        self._turns = 0
        self._in_flight: deque[Callable[[], None]] = deque()
        self._segments: dict[str, _Segment] = {}
        self._cables: dict[tuple[Host, str], list[Receive]] = {}
        """The receivers of the frames that a host sends on a device."""
        store = Local(southbound)
        ports = {row.logical_port: row for row in store.rows(sb.PortBinding).values()}
        devices = {name: f"vm{number}" for number, name in enumerate(sorted({each.attachment.port for each in identities} - {""}))}
        self._hosts: dict[str, Host] = {}
        for chassis in list(store.rows(sb.Chassis).values()):
            here = sorted({each.attachment.port for each in identities if each.attachment.host == chassis.uuid})
            host = Host(southbound, chassis, {devices[name]: interface_ids(ports[name]) for name in here}, lambda: self.now)
            self._hosts[chassis.uuid] = host
            for device, network in host.uplinks.items():
                self._cables[host, device] = [self._plug(network, partial(self._enter, host, device), host.name)]
        self.machines = [self._add_machine(each, devices.get(each.attachment.port, "")) for each in identities]

    def _add_machine(self, identity: Identity, device: str) -> Machine:
        def receive(frame: bytes) -> None:
            machine.receive(frame)

        if identity.attachment.network:
            machine = Machine(identity, self._plug(identity.attachment.network, receive, ""))
        else:
            host = self._hosts[identity.attachment.host]
            self._cables.setdefault((host, device), []).append(receive)
            machine = Machine(identity, partial(self._send_to_host, host, device))
        return machine

    def _plug(self, network: str, receive: Receive, host: str) -> Receive:
        """Attach a receiver to a physical network. Returns its function for sending."""
        segment = self._segments.setdefault(network, _Segment())
        segment.ends.append(receive)

        def send(frame: bytes) -> None:
            self._note(frame, host, f"network {network}")
            self._in_flight.extend(partial(end, frame) for end in segment.receivers(receive, frame))

        return send

    def _send_to_host(self, host: Host, device: str, frame: bytes) -> None:
        self._note(frame, host.name)
        self._in_flight.append(partial(self._enter, host, device, frame))

    def _enter(self, host: Host, device: str | None, packet: bytes | Datagram) -> None:
        host.switch.receive(device, packet, self.now)

    def _note(self, packet: bytes, *places: str) -> None:
        for place in places if MARK in packet else ():
            if place and self.path[-1:] != [place]:
                self.path.append(place)

    def _carry(self, host: Host, packet: Transmit | Udp) -> None:
        if isinstance(packet, Transmit):
            for receive in self._cables.get((host, packet.interface), ()):
                self._note(packet.frame, host.name)
                receive(packet.frame)
            return
        for far in self._hosts.values():
            if packet.remote in _endpoints(far, packet.family):
                self._note(packet.payload, host.name, far.name)
                source = packet.local or _endpoints(host, packet.family)[0]
                self._in_flight.append(
                    partial(self._enter, far, None, Datagram(source, packet.remote, packet.family, packet.port, packet.payload))
                )

    def run(self, seconds: float, is_done: Callable[[], bool] = bool) -> None:
        """Run for some time, or until nothing is in flight and `is_done` holds. Raises `Endless`."""
        end = self.now + seconds
        while True:
            if self._turn():
                continue
            due = min((host.due() for host in self._hosts.values()), default=end)
            if due > self.now and (is_done() or due >= end):
                return
            self.now = max(self.now, due)
            if self.now >= end:
                return

    def _turn(self) -> bool:
        """Deliver the packets in flight, and run each host once. Returns whether anything has happened."""
        self._turns += 1 + len(self._in_flight)
        if self._turns > MAX_TURNS:
            raise Endless
        is_active = bool(self._in_flight)
        for _ in range(len(self._in_flight)):
            self._in_flight.popleft()()
        for host in self._hosts.values():
            has_worked, packets = host.turn(self.now)
            is_active |= has_worked
            for packet in packets:
                self._carry(host, packet)
        return is_active or bool(self._in_flight)

    @property
    def is_ready(self) -> bool:
        return all(host.is_ready for host in self._hosts.values())


def _endpoints(host: Host, family: int) -> list[int]:
    addresses = [ip_address(encap.ip) for encap in host.encaps]
    return [int(address) for address in addresses if address.version == family]
