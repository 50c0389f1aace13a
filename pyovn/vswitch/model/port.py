"""Ports of bridges: their kinds, tunnel and VLAN configuration, state and counters."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import NamedTuple

from pyovn.openflow.message import PortConfig
from pyovn.openflow.messages.ports import PortDesc
from pyovn.packet import slot
from pyovn.packet.flow import ETH_VLAN
from pyovn.vswitch.model.bfd_monitor import Monitor
from pyovn.vswitch.model.meters import MeterState
from pyovn.vswitch.spanning_tree.tree import State
from pyovn.vswitch.tunnel.gre import GreConfig

_NOT_RECEIVING = int(PortConfig.NO_RECV)


class Kind(StrEnum):
    """The type of a port, as in `Interface.type`."""

    INTERNAL = "internal"
    SYSTEM = "system"
    TAP = "tap"
    DUMMY = "dummy"
    PATCH = "patch"
    GENEVE = "geneve"
    VXLAN = "vxlan"
    GRE = "gre"
    IP6GRE = "ip6gre"
    ERSPAN = "erspan"
    IP6ERSPAN = "ip6erspan"

    @property
    def is_tunnel(self) -> bool:
        """Whether packets are encapsulated in IP."""
        return self in (Kind.GENEVE, Kind.VXLAN) or self.is_gre

    @property
    def is_gre(self) -> bool:
        """Whether packets are encapsulated without UDP."""
        return self in (Kind.GRE, Kind.IP6GRE, Kind.ERSPAN, Kind.IP6ERSPAN)

    @property
    def is_device(self) -> bool:
        """Whether the port has a network device."""
        return self in (Kind.INTERNAL, Kind.SYSTEM, Kind.TAP, Kind.DUMMY)


class TunnelConfig(NamedTuple):
    """The configuration of a tunnel port.

    None means `flow` or `inherit`: the value is set per packet. Addresses are numbers, 0 for any.
    """

    remote: int | None = 0
    local: int | None = 0
    family: int = 4
    out_key: int | None = 0
    in_key: int | None = 0
    port: int = 6081
    """The UDP port; 0 for GRE."""
    tos: int | None = 0
    ttl: int | None = 64
    csum: bool | None = None
    may_fragment: bool = False
    gre: GreConfig = GreConfig()
    ipsec: bool = False
    """Whether the host encrypts packets with IPsec."""
    has_key: bool = False
    """Whether a key for sent packets is configured."""

    def has_checksum(self, family: int) -> bool:
        """Whether packets of this address family get a checksum; UDP over IPv6 does by default (RFC 8200, 8.1)."""
        return family == 6 and bool(self.port) if self.csum is None else self.csum

    @property
    def ends(self) -> tuple[object, ...]:
        """The fields by which received packets are assigned to a tunnel port. No two ports may agree in all of them."""
        return self.remote, self.local, self.family, self.in_key, self.port, self.gre.version


class VlanConfig(NamedTuple):
    """The settings by which NORMAL forwards to and from a port, above all its VLANs (`Port.tag`, `trunks`,
    `vlan_mode`).
    """

    mode: str = "trunk"
    tag: int = 0
    trunks: frozenset[int] = frozenset()
    priority_tags: str = "never"
    cvlans: frozenset[int] = frozenset()
    """The customer VLANs that a `dot1q-tunnel` port carries; an empty set allows all."""
    outer_type: int = ETH_VLAN
    """The Ethernet type of the service tag that the port's packets get on trunks."""
    protected: bool = False
    """Whether the port is protected. Protected ports cannot forward to each other."""
    floods_multicast: bool = False
    floods_reports: bool = False
    """Whether the port gets all IGMP and MLD reports despite snooping. `floods_multicast` is for all other
    multicast.
    """

    @property
    def membership(self) -> tuple[object, ...]:
        """The settings that decide which VLANs the port is in."""
        return self.mode, self.tag, self.trunks, self.cvlans

    @property
    def is_qinq(self) -> bool:
        """Whether the port uses QinQ: customer tags are kept inside the tag of the port's VLAN (IEEE 802.1ad)."""
        return self.mode == "dot1q-tunnel"

    def vlan_of(self, tci: int) -> int | None:
        """The VLAN of a received packet with this tag (0 for none); None if it is not allowed."""
        vid = tci & 0xFFF if tci & slot.VLAN_PRESENT else 0
        if self.is_qinq:
            return self.tag if not self.cvlans or vid in self.cvlans else None
        if self.mode == "access":
            return None if vid else self.tag
        if not vid and self.mode != "trunk":
            return self.tag
        return vid if self.carries(vid) else None

    def carries(self, vlan: int) -> bool:
        """Whether the port belongs to the VLAN."""
        if self.mode == "access" or self.is_qinq:
            return vlan == self.tag
        if self.mode != "trunk" and self.tag and not vlan:
            # Do not carry VLAN 0: its packets would leave untagged, and the peer would put them into the native VLAN.
            return False
        return not self.trunks or vlan in self.trunks or (self.mode != "trunk" and vlan == self.tag)

    def strips(self, vlan: int) -> bool:
        """Whether packets of the VLAN are sent without a tag."""
        return self.mode == "access" or self.is_qinq or (self.mode == "native-untagged" and vlan == self.tag)


class LinkModes(NamedTuple):
    """A device's link modes: features as the bits of OpenFlow 1.1, and speeds in kbit/s. 0 if unknown."""

    current: int = 0
    advertised: int = 0
    supported: int = 0
    peer: int = 0
    current_speed_kbps: int = 0
    max_speed_kbps: int = 0


@dataclass(eq=False)
class BridgePort:
    """An OpenFlow port of a bridge, with its configuration, state and counters."""

    number: int
    name: str
    kind: Kind
    mac: int = 0
    peer: str = ""
    tunnel: TunnelConfig | None = None
    vlan: VlanConfig = field(default_factory=VlanConfig)
    config: int = 0
    """The OpenFlow port flags, except PORT_DOWN, which is the opposite of `admin_up`."""
    up: bool = True
    """Whether the link is up."""
    link_resets: int = 0
    """The number of link state changes."""
    admin_up: bool = True
    mtu: int = 1500
    ifindex: int = 0
    modes: LinkModes = field(default_factory=LinkModes)
    created: float = 0.0
    rx_packets: int = 0
    rx_bytes: int = 0
    rx_dropped: int = 0
    rx_errors: int = 0
    """The number of invalid frames, and of frames that caused an exception."""
    tx_packets: int = 0
    tx_bytes: int = 0
    tx_dropped: int = 0
    rx_dropped_by_device: int = 0
    """The frames that the device has dropped before the kernel module saw them."""
    device_counters: Mapping[str, int] = field(default_factory=dict)
    """The device's own error counters when it was last polled, by their names in `Interface.statistics`."""
    policers: tuple[MeterState, ...] = ()
    """The meters that implement ingress policing."""
    marks: Mapping[int, int] = field(default_factory=dict)
    """The DSCP value for IP packets by queue."""
    queues: tuple[int, ...] = (0,)
    announced: PortDesc | None = None
    """The port description that was last sent to controllers."""
    sequence: int = 0
    """The last GRE sequence number sent, if the tunnel uses them."""
    monitor: Monitor | None = None
    """The BFD session, if any."""
    lacp_enabled: bool | None = None
    """Whether LACP lets the port carry traffic; None without LACP."""
    stp_state: State | None = None
    """The port's spanning tree state; None if it is in no spanning tree."""

    @property
    def all_rx_dropped(self) -> int:
        """The received frames that the switch or the device has dropped."""
        return self.rx_dropped + self.rx_dropped_by_device

    @property
    def all_rx_errors(self) -> int:
        """The receive errors of the switch and of the device."""
        return self.rx_errors + self.device_counters.get("rx_errors", 0)

    @property
    def send_only(self) -> bool:
        """Whether a controller has set the port's `no-receive` flag, so that received packets are dropped."""
        return bool(self.config & _NOT_RECEIVING)

    @property
    def is_operational(self) -> bool:
        """Whether the port's link is up, and its BFD session, if any, allows forwarding."""
        return self.up and (self.monitor is None or self.monitor.forwarding)

    @property
    def is_live(self) -> bool:
        """Whether the port is operational and administratively up, and LACP has not disabled it."""
        return self.is_operational and self.admin_up and self.lacp_enabled is not False

    @property
    def is_blocked(self) -> bool:
        """Whether a spanning tree keeps the port from forwarding."""
        return self.stp_state is not None and self.stp_state is not State.FORWARDING
