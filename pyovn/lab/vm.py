"""A lab VM, with the methods that tests use to ping, connect, serve, send frames and capture."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass, field
from shlex import quote
from typing import Protocol

from pyovn.core.mistake import Mistake
from pyovn.lab.frames import CapturedFrames, composed
from pyovn.lab.guest.guest import Guest, NoRoute
from pyovn.lab.guest.packets import Address
from pyovn.lab.guest.tcp import State
from pyovn.lab.switches import LabSwitch
from pyovn.lab.unix.shell import Outcome
from pyovn.packet.ethernet import BROADCAST, mac_from_text
from pyovn.topology.addressing import parse_address

_COUNTED = re.compile(r"(\d+) packets transmitted, (\d+) (?:packets )?received")
_ICMP_ERROR = re.compile(r"^From (\S+) icmp_seq=\d+ (.*)", re.MULTILINE)
TRAVEL_S = 0.1
"""How long `Vm.send` advances simulated time, so that the frame can arrive."""
SOURCE_PORT = 32768
TTL = 64


class VmSurroundings(Protocol):
    """The methods that a VM needs from its network; see `Cloud`."""

    lock: AbstractContextManager[object]

    def sh(self, name: str, line: str, /) -> Outcome: ...

    def catch_up(self) -> None: ...

    def why_not(self, source: str, destination: str, traffic: str, /) -> str: ...

    def device(self, name: str, /) -> Guest: ...

    def prepare(self, sender: str, text: str, /) -> None: ...


@dataclass(frozen=True, slots=True)
class Pinged:
    """The result of a ping; true if any reply arrived."""

    sent: int
    received: int
    why: str
    """Why no reply arrived; empty if a reply arrived."""
    text: str = field(repr=False)
    """The output of ping."""

    def __bool__(self) -> bool:
        return self.received > 0


@dataclass(frozen=True, slots=True)
class Exchanged:
    """The result of a request over TCP or UDP; true if it reached a server."""

    reply: bytes
    why: str = ""
    """Why the request did not reach a server; else empty."""

    def __bool__(self) -> bool:
        return not self.why


@dataclass(slots=True, eq=False)
class Vm:
    """A VM in a network namespace of its host, or a physical machine.

    Before sending, it waits until the hosts that can answer have applied the latest change.
    """

    cloud: VmSurroundings = field(repr=False)
    name: str
    host: str
    switch: LabSwitch = field(repr=False)
    mac: str
    addresses: tuple[Address, ...] = ()
    port: str = ""
    """The name of its logical switch port; empty for a physical machine."""
    device: str = ""
    """The name of its network device."""
    uses_dhcp: bool = field(default=False, repr=False)
    is_routed_by_lab: bool = field(default=True, repr=False)
    """Whether the lab gives it a default route when its switch gets a router."""
    interfaces: tuple[str, ...] = field(default=(), repr=False)
    """The addresses with which it boots, with their prefix lengths."""
    image: str = field(default="", repr=False)
    owns_port: bool = field(default=False, repr=False)
    """Whether the lab has created the port for it, and deletes the port with it."""
    is_running: bool = field(default=True, repr=False)
    target: str = field(default="", repr=False)
    """The host on which a migration has plugged a second interface; empty if no migration has begun."""
    own_options: dict[str, str] | None = field(default=None, repr=False)
    """The earlier values of the port's options, while the lab has changed them for a migration."""
    _cable: tuple[str, ...] = field(default=(), init=False, repr=False)
    """The faults of its cable while it is stopped, as settings for `links`."""
    _starts_with_parent: bool = field(default=False, init=False, repr=False)
    """Whether it has stopped only because the VM in which it is nested has."""

    @property
    def namespace(self) -> str:
        """The name of a VM's network namespace, which is that of its device. It is empty for a physical machine."""
        return "" if self.host == self.name else self.device or self.name

    @property
    def address(self) -> str:
        """The VM's first IP address; empty if it has none."""
        return str(self.addresses[0]) if self.addresses else ""

    @property
    def guest(self) -> Guest:
        """The VM's simulated device and network stack, for DHCP, DNS, traceroute, routes and MTU."""
        return self.cloud.device(self.name)

    def sh(self, line: str) -> Outcome:
        """Run a command line in the VM."""
        return self.cloud.sh(self.name, line)

    def ping(self, to: Vm | str, count: int = 1, *, wait_s: float = 1.0, sync: bool = True) -> Pinged:
        """Ping a VM or an address; without `sync`, do not wait for the hosts to apply pending changes."""
        if sync:
            self.cloud.catch_up()
        outcome = self.sh(f"ping -c {count} -W {wait_s:g} {quote(_address_of(to))}")
        counted = _COUNTED.search(outcome.out)
        if counted is None:
            return Pinged(0, 0, outcome.err.strip(), outcome.out + outcome.err)
        error = _ICMP_ERROR.search(outcome.out)
        icmp_error = f"{error[1]} says: {error[2]}" if error else ""
        why = "" if int(counted[2]) else self._why(to, "icmp", icmp_error)
        return Pinged(int(counted[1]), int(counted[2]), why, outcome.out)

    def serve(self, port: int, reply: bytes | None = None, *, udp: bool = False, http: bool = False) -> None:
        """Answer every request on a TCP port, or with `udp` on a UDP port.

        The answer is `reply`, by default the VM's name. With `http`, an HTTP request gets it as a page.
        """
        data = self.name.encode() if reply is None else reply

        def answer(request: bytes) -> bytes | None:
            if not request:
                return None
            if http and request.startswith(b"GET "):
                return b"HTTP/1.0 200 OK\r\nContent-Length: %d\r\n\r\n%s\n" % (len(data) + 1, data)
            return data

        with self._acting() as guest:
            if udp:
                guest.serve_udp(port, lambda datagram: data)
            else:
                guest.serve_tcp(port, answer)

    def request(
        self, to: Vm | str, port: int, data: bytes = b"\n", *, udp: bool = False, wait_s: float = 2.0
    ) -> Exchanged:
        """Send data over TCP or UDP, and wait for the reply."""
        address = str(parse_address(_address_of(to)))
        self.cloud.prepare(self.name, address)
        try:
            with self._acting() as guest:
                if udp:
                    datagram = guest.ask_udp(address, port, data, timeout=wait_s)
                    return Exchanged(datagram.payload) if datagram else Exchanged(b"", self._why(to, f"udp/{port}", ""))
                socket = guest.tcp_connect(address, port, data, timeout=wait_s)
        except NoRoute as error:
            return Exchanged(b"", str(error))
        seen = f"nothing listens on port {port} of {address}" if socket.state is State.REFUSED else socket.failure or ""
        return Exchanged(bytes(socket.received), "" if socket.connected else self._why(to, f"tcp/{port}", seen))

    def send(self, packet: str | bytes, *, to: Vm | None = None, payload: bytes = b"") -> None:
        """Send one frame, given as bytes or as an OVN match such as `udp.dst == 53`.

        If the match omits them, the source addresses are this VM's, the destination IP address is that of `to`, and the
        destination MAC address is the next hop's.
        """
        if isinstance(packet, str):
            self.cloud.prepare(self.name, packet)
            family = "ip6" if "ip6" in packet or "icmp6" in packet or ":" in self.address else "ip4"
            packet = composed(
                packet if re.search(r"arp|eth\.type|ip4", packet) else f"{family} && {packet}",
                self._defaults(to),
                payload,
            )
        with self._acting() as guest:
            guest.send(packet)
            guest.world.run(TRAVEL_S)

    def capture(self, match: str = "1") -> CapturedFrames:
        """Start to record the frames on the VM's device that satisfy an OVN match."""
        return CapturedFrames(self.guest, match)

    def _defaults(self, to: Vm | None) -> dict[str, int]:
        next_hop = to.mac if to and to.switch == self.switch else self.switch.gateway_mac
        defaults = {
            "eth.src": mac_from_text(self.mac),
            "eth.dst": mac_from_text(next_hop) if next_hop else BROADCAST,
            "ip.ttl": TTL,
            "udp.src": SOURCE_PORT,
            "tcp.src": SOURCE_PORT,
        }
        defaults |= {f"ip{own.version}.src": int(own) for own in self.addresses}
        if to:
            defaults |= {f"ip{other.version}.dst": int(other) for other in to.addresses}
        return defaults

    @contextmanager
    def _acting(self) -> Iterator[Guest]:
        with self.cloud.lock:
            self.cloud.catch_up()
            yield self.guest

    def _why(self, to: Vm | str, traffic: str, seen: str) -> str:
        """The network's explanation for traffic that got no answer, or else the VM's own observation, `seen`."""
        name = to if isinstance(to, str) else to.name
        return (
            self.cloud.why_not(self.name, name, traffic)
            or seen
            or f"{name} does not answer, and no cause was found in the databases"
        )


def _address_of(to: Vm | str) -> str:
    if isinstance(to, Vm) and not to.address:
        raise Mistake(f"{to.name} has no address; give switch {to.switch.name} a subnet")
    return to if isinstance(to, str) else to.address
