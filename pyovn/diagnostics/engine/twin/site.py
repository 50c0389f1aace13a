"""Connects the hosts and machines of a twin, and runs them in simulated time."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Mapping, Sequence
from functools import partial

from pyovn.diagnostics.engine.twin.host import TwinHost, interface_ids
from pyovn.diagnostics.engine.twin.machine import Identity, Machine
from pyovn.diagnostics.engine.twin.packets import MARK
from pyovn.diagnostics.engine.twin.rows import idle_port
from pyovn.diagnostics.model.network.addresses import macs_in
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.engine.database import Database
from pyovn.packet.address_objects import as_address
from pyovn.packet.udp import VXLAN_PORT
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import ChassisConfig
from pyovn.vswitch.effects import Datagram, Transmit, Udp

MAX_TURNS = 5_000
"""The limit of a twin's work for one packet, which ends a forwarding loop."""
_VXLAN_FLAGS = 0x08 << 56
Receive = Callable[[bytes], None]


class NoTwin(Exception):
    """The twin cannot decide a connection. The message says why."""


class _Segment:
    """A physical network: a learning switch that passes all VLANs."""

    def __init__(self) -> None:
        self.ends: list[Receive] = []
        self.floods = False
        self._learned: dict[tuple[bytes, bytes], Receive] = {}

    def receivers(self, sender: Receive, frame: bytes) -> list[Receive]:
        destination = frame[:6]
        source = frame[6:12]
        has_vlan_tag = frame[12:14] == b"\x81\x00"
        tag = frame[12:16] if has_vlan_tag else b""
        self._learned[tag, source] = sender
        known = self._learned.get((tag, destination))
        ends = [known] if known and not self.floods else self.ends
        return [end for end in ends if end is not sender]


class Site:
    """All hosts of a southbound database, and these machines."""

    def __init__(self, southbound: Database, identities: Sequence[Identity], joined: Mapping[str, str]) -> None:
        self.now = 0.0
        self._joined = joined
        self.path: list[str] = []
        """The hosts and physical networks that packets with the `MARK` have passed."""
        self._turns = 0
        self._in_flight: deque[Callable[[], None]] = deque()
        self._segments: dict[str, _Segment] = {}
        self._cables: dict[tuple[TwinHost, str], list[Receive]] = {}
        """The receivers of the frames that a host sends on a device."""
        self._store = Local(southbound)
        self._ports = {row.logical_port: row for row in self._store.rows(sb.PortBinding).values()}
        self._devices = {identity.attachment.port: f"vm{number}" for number, identity in enumerate(identities)}
        self._hosts: dict[str, TwinHost] = {}
        self._vteps: dict[tuple[int, bytes], Receive] = {}
        """The machine behind each VTEP gateway, by the gateway's address and the VXLAN header of its logical switch."""
        for chassis in list(self._store.rows(sb.Chassis).values()):
            if not ChassisConfig.is_vtep(chassis.other_config):
                self._add_host(
                    chassis, [each.attachment.port for each in identities if each.attachment.host == chassis.uuid]
                )
        self.machines = list(map(self._add_machine, identities))

    def _add_host(self, chassis: sb.Chassis, ports: list[str]) -> None:
        interfaces = {self._devices[name]: interface_ids(self._ports[name]) for name in ports}
        if idle := self._ports.get(idle_port(chassis.uuid)):
            interfaces["idle"] = interface_ids(idle)
        host = self._hosts[chassis.uuid] = TwinHost(self._store.database, chassis, interfaces, lambda: self.now)
        for device, network in host.uplinks.items():
            self._cables[host, device] = [self._plug(network, partial(self._enter, host, device), host.name)]

    def vary(self, *, floods: bool) -> None:
        """Let the hosts answer in the opposite order, and let the machines ask for their neighbors again.

        With `floods`, the physical switches send each frame to all ports, as they do for an address that they have not
        learned.
        """
        self._hosts = dict(reversed(self._hosts.items()))
        for segment in self._segments.values():
            segment.ends.reverse()
            segment.floods = floods
        for machine in self.machines:
            machine.neighbors.clear()

    def _add_machine(self, identity: Identity) -> Machine:
        def receive(frame: bytes) -> None:
            machine.receive(frame)

        if identity.attachment.network:
            machine = Machine(identity, self._plug(identity.attachment.network, receive, ""))
        elif identity.attachment.host not in self._hosts:
            machine = Machine(identity, self._plug_into_vtep(self._ports[identity.attachment.port], receive))
        else:
            host = self._hosts[identity.attachment.host]
            device = self._devices[identity.attachment.port]
            self._cables.setdefault((host, device), []).append(receive)
            machine = Machine(identity, partial(self._send_to_host, host, device))
        return machine

    def _plug(self, network: str, receive: Receive, host: str) -> Receive:
        """Attach a receiver to a physical network. Returns its function for sending."""
        segment = self._segments.setdefault(self._joined.get(network, network), _Segment())
        segment.ends.append(receive)

        def send(frame: bytes) -> None:
            self._note(frame, host, f"network {network}")
            self._in_flight.extend(partial(end, frame) for end in segment.receivers(receive, frame))

        return send

    def _plug_into_vtep(self, port: sb.PortBinding, receive: Receive) -> Receive:
        """Attach a receiver to a VTEP gateway, which sends each frame to the host of its MAC address, or else to all
        hosts.
        """
        assert port.chassis is not None
        encaps = self._store.rows(sb.Chassis)[port.chassis].encaps
        own = as_address(self._store.rows(sb.Encap)[encaps[0]].ip)
        # The VXLAN header has one byte of flags, and the network identifier before its last byte.
        vni = self._store.rows(sb.DatapathBinding)[port.datapath].tunnel_key
        header = (_VXLAN_FLAGS | (vni << 8)).to_bytes(8)
        self._vteps[int(own), header] = receive

        def send(frame: bytes) -> None:
            destination = int.from_bytes(frame[:6])
            owners = {row.chassis for row in self._ports.values() if destination in macs_in(row.mac)}
            hosts = [host for uuid, host in self._hosts.items() if uuid in owners]
            for host in hosts or self._hosts.values():
                self._note(frame, port.logical_port)
                for address in _endpoints(host, own.version)[:1]:
                    datagram = Datagram(int(own), address, own.version, VXLAN_PORT, header + frame)
                    self._in_flight.append(partial(self._enter, host, None, datagram))

        return send

    def _send_to_host(self, host: TwinHost, device: str, frame: bytes) -> None:
        self._note(frame, host.name)
        self._in_flight.append(partial(self._enter, host, device, frame))

    def _enter(self, host: TwinHost, device: str | None, packet: bytes | Datagram) -> None:
        host.switch.receive(device, packet, self.now)

    def _note(self, packet: bytes, *places: str) -> None:
        if MARK in packet:
            for place in places:
                if place and self.path[-1:] != [place]:
                    self.path.append(place)

    def _carry(self, host: TwinHost, packet: Transmit | Udp) -> None:
        if isinstance(packet, Transmit):
            for receive in self._cables.get((host, packet.interface), ()):
                self._note(packet.frame, host.name)
                receive(packet.frame)
            return
        if behind_vtep := self._vteps.get((packet.remote, packet.payload[:8])):
            self._note(packet.payload, host.name)
            behind_vtep(packet.payload[8:])
        for far in self._hosts.values():
            if packet.remote in _endpoints(far, packet.family):
                self._note(packet.payload, host.name, far.name)
                source = packet.local or _endpoints(host, packet.family)[0]
                datagram = Datagram(source, packet.remote, packet.family, packet.port, packet.payload)
                self._in_flight.append(partial(self._enter, far, None, datagram))

    def run(self, seconds: float, is_done: Callable[[], bool]) -> None:
        """Run for some time, or until nothing is in flight and `is_done` holds. Raises `NoTwin`."""
        end = self.now + seconds
        self._turns = 0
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
            raise NoTwin("the hosts do not come to rest")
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


def _endpoints(host: TwinHost, family: int) -> list[int]:
    addresses = [as_address(encap.ip) for encap in host.encaps]
    return [int(address) for address in addresses if address.version == family]
