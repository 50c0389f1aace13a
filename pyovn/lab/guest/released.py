"""The `Guest` interface of the first release, kept for compatibility.

It is IPv4 only and takes addresses as integers.
"""

from __future__ import annotations

from collections.abc import Callable
from ipaddress import IPv4Address
from typing import Any

from pyovn.lab.guest.connections import Connections
from pyovn.lab.guest.device import Device
from pyovn.lab.guest.dhcp4 import Dhcp4Client
from pyovn.lab.guest.echo import Ping
from pyovn.lab.guest.neighbors import Neighbors
from pyovn.lab.guest.packets import Address, parse
from pyovn.lab.guest.routing import Interface, Network
from pyovn.lab.guest.tcp import TcpSocket
from pyovn.lab.link import Hear
from pyovn.lab.world import World
from pyovn.packet import ethernet, ipv4
from pyovn.packet.address import format_mac


class Dhcp:
    """The value of `guest.dhcp`.

    Calling it requests an address. Attributes such as `lease` come from the guest's latest DHCP client. The object is
    false if the guest has never run a DHCP client.
    """

    def __init__(self, ask: Callable[[], Interface | None], client: Dhcp4Client | None) -> None:
        self._ask = ask
        self._client = client

    def __call__(self) -> Interface | None:
        return self._ask()

    def __bool__(self) -> bool:
        return self._client is not None

    def __getattr__(self, name: str) -> Any:
        return getattr(self._client, name)


class ReleasedGuest(Device):
    """The first release's members of `Guest`, each implemented with `stack`."""

    def __init__(
        self,
        name: str,
        mac: int,
        world: World | str = "",
        far: Hear | None = None,
        *,
        host: str = "",
        namespace: str = "",
    ) -> None:
        """If `world` is a string instead of a `World`, it is the namespace, and the caller must drive the guest with
        `receive`, `tick` and `take`.
        """
        super().__init__(
            name, mac, world if isinstance(world, World) else World(), far or (lambda frame: None), host=host
        )
        self.namespace = world if isinstance(world, str) and world else namespace

    @property
    def mac_number(self) -> int:
        """The MAC address as a number."""
        return self.stack.mac

    @mac_number.setter
    def mac_number(self, mac: int) -> None:
        self.set_mac(format_mac(mac))

    @property
    def routes(self) -> list[tuple[Network, Address]]:
        """The IPv4 routes with their next hops, the longest prefix first."""
        found = [(route.network, route.via) for route in self.stack.routing.routes(4) if route.via is not None]
        return sorted(found, key=lambda route: -route[0].prefixlen)

    @property
    def neighbors(self) -> Neighbors:
        return self.stack.neighbors

    @property
    def pings(self) -> dict[int, Ping]:
        """The runs of ping by ICMP identifier."""
        return self.stack.pings

    @property
    def tcp(self) -> Connections:
        """The TCP connections and servers."""
        return self.stack.tcp

    def next_hop(self, dst: int) -> int | None:
        """The next hop for an IPv4 address, or None if there is no route."""
        way = self.stack.way(IPv4Address(dst))
        return None if way is None else int(way.hop)

    def start_tcp(self, destination: int, port: int, now: float) -> TcpSocket | None:
        """Open a connection to an IPv4 address; None without a route."""
        to = IPv4Address(destination)
        source = self.stack.source(to)
        self.wake()
        return None if source is None else self.stack.tcp.open((source, to, port), self.stack.path_mtu(to, now), now)

    def send(
        self, frame: bytes | ipv4.Ipv4 = b"", now: float | None = None, *, packet: ipv4.Ipv4 | None = None
    ) -> None:
        """Send a frame as it is, or an IPv4 packet to its next hop."""
        sent = packet or frame
        if isinstance(sent, ipv4.Ipv4):
            self.stack.send(
                parse(ethernet.TYPE_IPV4, ipv4.build(sent), checked=False), self.world.now if now is None else now
            )
            self.wake()
        else:
            super().send(sent)

    def receive(self, port: Any, data: bytes, now: float) -> None:
        """Give the stack a frame."""
        self.stack.receive(port, data, now)
        self.wake()

    def tick(self, now: float) -> None:
        """Run the stack's expired timers."""
        self.stack.tick(now)
        self.wake()

    def due(self) -> float:
        """When `tick` is needed next."""
        return self.stack.due()

    def take(self) -> list[bytes]:
        """Remove and return the frames that the stack has queued, so that the device does not send them."""
        return self.stack.take()
