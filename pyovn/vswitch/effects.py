"""The I/O requests (effects) that a `Switch` makes to the process that runs it, and the events that the process passes
back.
"""

from __future__ import annotations

from collections.abc import Container, Mapping
from types import MappingProxyType
from typing import NamedTuple

from pyovn.packet.offload import Offload
from pyovn.vswitch.model.port import LinkModes
from pyovn.vswitch.model.qos import Qos
from pyovn.vswitch.model.tuples import maker


class Transmit(NamedTuple):
    """Send a frame through a queue of a network device. The device completes the work described by `offload`."""

    interface: str
    frame: bytes
    offload: Offload | None = None
    queue: int = 0


class Udp(NamedTuple):
    """Send a tunnel datagram. Addresses are numbers, and `local` 0 leaves the source address to routing.

    `port` is the destination UDP port, or 0 for GRE, and `source` is the source port. If `size` is set, the payload
    holds several datagrams of that length; the last may be shorter.
    """

    local: int
    remote: int
    family: int
    port: int
    payload: bytes
    source: int = 0
    tos: int = 0
    ttl: int = 64
    may_fragment: bool = False
    size: int = 0
    queue: int = 0
    checksum: bool = True
    """Whether a UDP checksum is required. The kernel's sockets add one regardless."""
    interface: str = ""
    """The name of the tunnel port that sends the datagram."""

    def segments(self) -> list[Udp]:
        """Split the payload into individual datagrams, for a sender without segmentation offload."""
        if not self.size:
            return [self]
        return [
            self._replace(payload=self.payload[at : at + self.size], size=0)
            for at in range(0, len(self.payload), self.size)
        ]


class AgentAddress(NamedTuple):
    """The sources of an sFlow agent's address: `sFlow.agent`, and the address of the first collector."""

    configured: str
    collector: str


class Export(NamedTuple):
    """Send a UDP datagram to an IPFIX or sFlow collector, through the host's network stack."""

    address: str
    port: int
    payload: bytes
    agent: AgentAddress | None = None
    """For sFlow, whose payload lacks its `datagram_start`."""


class OpenDevice(NamedTuple):
    """Create (internal, tap) or open (system) a network device. The reply is `DeviceOpened` or `DeviceFailed`.

    If the device is already open, only the changed settings are applied.
    """

    interface: str
    kind: str
    mac: int
    mtu: int = 0
    options: Mapping[str, str] = MappingProxyType({})


class SetDevice(NamedTuple):
    """Change settings of an open device; 0 and None leave a setting unchanged. The reply is `DeviceSet`, unless
    `may_fail` is set.

    If `up` is refused, `DeviceChanged` reports the state that the device still has.
    """

    interface: str
    mac: int = 0
    mtu: int = 0
    up: bool | None = None
    may_fail: bool = False


class ShapeDevice(NamedTuple):
    """Configure the queues of an open device, or remove them if `qos` is None. The reply is `DeviceShaped`."""

    interface: str
    qos: Qos | None


class CloseDevice(NamedTuple):
    """Close a network device, and delete it if ovs-vswitchd created it."""

    interface: str


class UseDatapath(NamedTuple):
    """Choose a datapath provider, for `Switch.use_datapath`."""

    provider: str
    """The value of `other_config:datapath-provider`. An empty string leaves the host's datapath to another
    ovs-vswitchd.
    """
    reason: str = ""
    """The setting that rules out the openvswitch module, or an empty string."""
    bridges: tuple[str, ...] = ()


class OpenUdp(NamedTuple):
    """Receive datagrams on a UDP port; 0 means GRE."""

    port: int


class CloseUdp(NamedTuple):
    """Stop receiving datagrams on a UDP port."""

    port: int


class OpenBridge(NamedTuple):
    """Open a bridge's management socket, `BRIDGE.mgmt` in the run directory."""

    bridge: str


class CloseBridge(NamedTuple):
    """Close a bridge's management socket."""

    bridge: str


class Connect(NamedTuple):
    """Maintain an OpenFlow session with a controller."""

    bridge: str
    target: str
    inactivity_probe_ms: int


class Disconnect(NamedTuple):
    """Close the session with a controller."""

    bridge: str
    target: str


class DisconnectClients(NamedTuple):
    """Close the sessions that a bridge has accepted, such as that of ovn-controller."""

    bridge: str


type Effect = (
    Transmit
    | Udp
    | Export
    | UseDatapath
    | OpenDevice
    | SetDevice
    | ShapeDevice
    | CloseDevice
    | OpenUdp
    | CloseUdp
    | OpenBridge
    | CloseBridge
    | Connect
    | Disconnect
    | DisconnectClients
)


# Events for `Switch.receive`.


class OffloadedFrame(NamedTuple):
    """A frame from a network device with unfinished checksum or segmentation; a complete frame is passed as bytes."""

    frame: bytes
    offload: Offload


class Outgoing(NamedTuple):
    """A frame that the dummy underlay sends into a bridge: a tunnel packet, ARP or neighbor discovery."""

    frame: bytes


class Unsent(NamedTuple):
    """The kernel refused to send a frame or datagram.

    If a datagram was too long, `mtu` is the path MTU and `local` its source address.
    """

    effect: Transmit | Udp
    mtu: int = 0
    local: int = 0


class DeviceOpened(NamedTuple):
    """A device was opened; `mac` is its current address."""

    mac: int
    mtu: int
    ifindex: int
    admin_up: bool = True
    link_up: bool = True


class DeviceFailed(NamedTuple):
    """A device could not be opened, or disappeared; `reason` is the system's message."""

    reason: str


class DeviceSet(NamedTuple):
    """The result of `SetDevice`. `error` describes the settings that could not be applied."""

    error: str = ""


class DeviceShaped(NamedTuple):
    """The result of `ShapeDevice`. `error` is empty on success."""

    error: str = ""


class DeviceChanged(NamedTuple):
    """The state, address or MTU of a device changed."""

    mac: int
    mtu: int
    ifindex: int
    admin_up: bool
    link_up: bool


class Examined(NamedTuple):
    """The host's status information about a device, or about the route of a tunnel.

    `error` describes a fault, if any.
    """

    status: Mapping[str, str] = MappingProxyType({})
    link_speed: int | None = None
    duplex: str | None = None
    counters: Mapping[str, int] = MappingProxyType({})
    """The counters that only the kernel keeps, such as CRC errors."""
    error: str = ""
    modes: LinkModes = LinkModes()


class HostExamined(NamedTuple):
    """The value for `Open_vSwitch.statistics`."""

    statistics: Mapping[str, str]


class DevicesChanged(NamedTuple):
    """A device was added, so devices that failed should be retried."""

    still_absent: Container[str] = ()
    """The names of devices that are known not to exist yet."""


class HostSettled(NamedTuple):
    """The host has carried out all requests, so `Switch.is_host_busy` no longer holds."""


class Datagram(NamedTuple):
    """A datagram received on an open UDP port. Addresses are integers.

    If `size` is set, the payload holds several datagrams of that length; the last may be shorter.
    """

    remote: int
    local: int
    family: int
    port: int
    payload: bytes
    tos: int = 0
    ttl: int = 0
    size: int = 0
    device: int = 0
    """The ifindex of the receiving device."""


make_transmit = maker(Transmit)
make_offloaded_frame = maker(OffloadedFrame)
