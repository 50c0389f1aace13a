"""The interface through which probes use a host. Each method raises `CannotCheck` if the host does not permit it."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple, Protocol

from pyovn.catalogue.fault import Fault
from pyovn.diagnostics.model.network.addresses import PortAddress
from pyovn.diagnostics.tools.probe.headers import Headers


class Field(NamedTuple):
    """Two bytes at an offset of a frame, which must have one of some values."""

    offset: int
    values: frozenset[int]


type Pattern = tuple[Field, ...]
"""A frame has a pattern if it has all its fields."""


class Frame(NamedTuple):
    """A captured frame, with its VLAN tag."""

    device: str
    data: bytes
    is_outgoing: bool
    has_checksum: bool = True
    """False if the kernel has left the L4 checksum to the device, or will not examine it."""


class Watched(NamedTuple):
    """A device to capture on."""

    name: str
    mac: int = 0
    """For an internal port, the MAC address by which to find it if it has moved to another network namespace."""


class Capture(Protocol):
    def frames(self, wait_s: float) -> list[Frame]:
        """The frames since the last call. It waits only while there are none."""

    def close(self) -> None: ...


class Entrance(NamedTuple):
    """The place at which a packet-out puts a frame into a bridge."""

    bridge: str
    in_port: str
    actions: str = "resubmit(,0)"
    vlan: int = 0


class SwitchPort(NamedTuple):
    """A port of any bridge, whose device is in this host's network namespace."""

    entrance: Entrance
    logical: str
    """The name of its logical port, if it has one."""
    is_internal: bool
    """Whether its device belongs to the host's own stack, and so receives the packets that the switch sends."""


class VmPort(NamedTuple):
    """A logical port whose interface is on this host."""

    name: str
    entrance: Entrance
    device: Watched | None
    """None if the kernel has no device for it, as with vhost-user."""
    mtu: int
    """The guest's own MTU if it can be read, and otherwise that of DHCP or of the device."""
    device_mtu: int
    is_bound_here: bool


class Tunnel(NamedTuple):
    """A tunnel to another host."""

    name: str
    number: int
    """Its OpenFlow port."""
    kind: str
    peer: str
    """The address of its other end."""
    host: str
    devices: tuple[str, ...]
    """The devices on which its packets leave and arrive; empty if they cannot be captured."""


class Card(NamedTuple):
    """A network card of a provider bridge."""

    name: str
    entrance: Entrance
    """Sends a frame straight out of the card, with the VLAN tag that it has on the wire."""
    mac: int
    mtu: int
    is_bonded: bool


class Uplink(NamedTuple):
    """This host's connection to the physical network of a localnet port."""

    network: str
    entrance: Entrance
    """The place at which OVN's frames enter the provider bridge."""
    cards: tuple[Card, ...]
    has_address: bool
    """Whether the host itself is on the network, through the bridge's own device."""
    is_watched: bool = True
    """False if the bridge has an uplink without a kernel device."""

    @property
    def devices(self) -> list[str]:
        own = [self.entrance.bridge] if self.has_address else []
        return [*(card.name for card in self.cards), *own]

    @property
    def title(self) -> str:
        """The cards and their VLAN, such as `eth1 with VLAN 100`."""
        if not self.cards:
            return self.entrance.bridge
        return with_vlan("/".join(card.name for card in self.cards), self.cards[0].entrance.vlan)


def with_vlan(device: str, vlan: int) -> str:
    return f"{device} with VLAN {vlan}" if vlan else device


class RouterPing(NamedTuple):
    """A ping from a local VM to its distributed router. Each host that has the router answers it."""

    vm: VmPort
    source: PortAddress
    router: PortAddress
    keys: tuple[int, int, int]
    """The tunnel keys of the switch, the VM's port, and the switch's port to the router."""
    peers: frozenset[str]
    """The tunnel endpoints of the hosts that have the router."""


class LearnedMac(NamedTuple):
    """A row of the table MAC_Binding."""

    uuid: str
    router_port: str
    mac: int


class ProbeHost(Protocol):
    """The host on which the command runs."""

    @property
    def name(self) -> str:
        """The host's name in messages."""

    @property
    def chassis(self) -> str:
        """The UUID of its Chassis row."""

    @property
    def integration_bridge(self) -> str: ...

    @property
    def switch_ports(self) -> Mapping[str, SwitchPort]:
        """By the name of their device."""

    def now(self) -> float: ...

    def keep_connections(self) -> None:
        """Keep the database servers from closing the idle connections. Call it at least every few seconds."""

    def capture(self, devices: Collection[Watched], patterns: Collection[Pattern]) -> Capture:
        """Start to capture the frames that have any of the patterns, in both directions."""

    def send(self, frames: Sequence[tuple[Entrance, bytes]]) -> None: ...

    def trace(self, bridge: str, flow: str, states: Sequence[str]) -> str:
        """The output of `ofproto/trace`. `states` are those that conntrack is assumed to give."""

    def resume_trace(self, bridge: str, flow: str, table: int) -> str:
        """The same for a packet that begins at a table."""

    def datapath_ports(self) -> str:
        """The output of `dpif/show`."""

    def meter_drops(self, cookie: int) -> int | None:
        """The packets that the meter of the flows with this cookie has dropped; None if there is no such meter."""

    def policer_drops(self, interface: str) -> int | None:
        """The packets that the ingress policing of an interface has dropped; None if the switch does not count them."""

    def tracked_ports(self, port: str, datapaths: Collection[str]) -> set[int]:
        """The L4 ports and ICMP identifiers of the connections in the conntrack zones of a logical port and of some
        routers.
        """

    def vm_port(self, name: str) -> VmPort | None: ...

    def tunnel_to(self, chassis: str) -> Tunnel | None:
        """The tunnel to the host with this Chassis UUID."""

    def uplink(self, localnet: str) -> Uplink | None: ...

    def router_pings(self, port: str, tunnels: Collection[Tunnel]) -> list[RouterPing]:
        """The pings from a local VM that can test some of these tunnels."""

    def holds(self, port: str) -> bool:
        """Whether this host has a VM's port or a gateway's router port now."""

    def learned_mac(self, router_port: str, address: str) -> LearnedMac | None: ...

    def sending_fault(self, tunnel: Tunnel, *, has_left: bool, may_send: bool = True) -> Fault | None:
        """The setting or state of this host that stops a tunnel's packets, in either direction.

        `has_left` says whether they were seen on their way out. With `may_send`, the peer is pinged too.
        """

    def receiving_fault(self, tunnel: Tunnel, source: str) -> Fault | None:
        """The reason why this host drops a tunnel's packets that arrive from an address."""

    def silent_tunnel(self, tunnel: Tunnel, evidence: str) -> Fault:
        """The fault of a tunnel that loses packets outside this host."""

    def narrow_tunnel(self, tunnel: Tunnel, size: int, evidence: str) -> Fault:
        """The fault of a tunnel that loses a VM's packets of this size."""

    def own_device(self, address: PortAddress) -> str:
        """The device of this host's own stack that has an IP address and its MAC address; empty if there is none."""

    def stack_sending_fault(self, packet: Headers, device: str, *, is_reply: bool = False) -> Fault | None:
        """The reason why this host's own stack would not send a packet by a device. None also if that is not known."""

    def stack_arrival_fault(self, packet: Headers, device: str, *, is_reply: bool = False) -> Fault | None:
        """The reason why this host's own stack drops a packet that arrives on a device. None also if that is not
        known.
        """

    def shared_address(self, uplink: Uplink) -> Fault | None:
        """The fault if this host has an address of a logical port on an uplink's network."""
