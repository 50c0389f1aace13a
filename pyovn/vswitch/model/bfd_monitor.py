"""The BFD session of one interface: its configuration, its frames, and whether it allows the interface to forward."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from ipaddress import IPv4Address
from typing import NamedTuple

from pyovn.core.machine import NEVER
from pyovn.packet import bfd, ethernet, ipv4, slot, udp
from pyovn.packet.bfd_session import ADMINISTRATIVE, CONCATENATED, NO_DIAGNOSTIC, PATH_IS_DOWN, Session, Terms
from pyovn.packet.ethernet import Ethernet
from pyovn.packet.flow import ETH_IPV4, UDP, parse_flow
from pyovn.packet.ipv4 import Ipv4
from pyovn.packet.malformed import Malformed
from pyovn.packet.udp import Udp

DESTINATION_MAC = 0x0023_2000_0001
SOURCE_IP = int(IPv4Address("169.254.1.1"))
DESTINATION_IP = int(IPv4Address("169.254.1.0"))
INTERNETWORK_CONTROL = 0xC0
HOPS = 255
FIRST_SOURCE_PORT = 49152
SOURCE_PORTS = 16384
CONTROL_AT_LEAST = 100
"""With `forwarding_if_rx`, the number of receive intervals that may pass without a control packet."""
MIN_SILENCE_S = 2.0
"""The minimum time without data before `decay_min_rx` slows a session down, or `forwarding_if_rx` stops counting the
data.
"""


class Config(NamedTuple):
    """The configuration in an interface's `bfd` column; addresses are numbers, 0 for any."""

    min_tx_us: int = 100_000
    min_rx_us: int = 1_000_000
    decay_min_rx_us: int = 0
    multiplier: int = 3
    path_down: bool = False
    data_is_life: bool = False
    check_tunnel_key: bool = False
    local_src_mac: int = 0
    local_dst_mac: int = DESTINATION_MAC
    remote_dst_mac: int = 0
    src_ip: int = SOURCE_IP
    dst_ip: int = DESTINATION_IP
    oam: bool = False


@dataclass(slots=True, eq=False)
class InterfaceSession:
    """The state of an interface's BFD session. It holds only data, so it can move between processes."""

    name: str
    config: Config
    session: Session
    mac: int = 0
    bridge: str = ""
    """The bridge without whose flows the session is held down, if any."""
    override: bool | None = None
    """An operator's setting of `forwarding`, which overrides the session."""
    is_on_standby: bool = False
    """Whether the session claims to be down, to the peer and in `bfd_status`. It still learns whether the peer is
    alive, because the peer answers in the state Init. So the port keeps forwarding, and one packet brings the peer's
    end up again.
    """
    version: int = 0
    """The version of the settings above."""
    forwarding: bool = False
    flaps: int = 0
    logged: tuple[int, int] = (bfd.DOWN, NO_DIAGNOSTIC)
    """The state and the diagnostic that were last reported for the log."""
    control_packets: int = 0
    """The number of received control packets."""
    data_until: float = -1.0
    """The time until which received data counts as proof that the peer is alive."""
    control_until: float = -1.0
    seen: int = 0
    """The number of data packets that the port had received at the last check."""
    busy_at: float = 0.0
    """The last time at which data was received or the session was not up."""
    idle: bool = False
    """Whether no data has arrived for long enough to apply `decay_min_rx`."""
    last_received: tuple[bytes, bfd.Bfd] | None = None
    last_sent: tuple[bfd.Bfd, bytes] | None = None
    """A session at rest always gets and sends the same frame, so it is parsed and built only once."""

    def configure(self, config: Config, now: float) -> None:
        if config.decay_min_rx_us != self.config.decay_min_rx_us:
            self.idle = False
            self.busy_at = now
        self.config = config
        self.last_received = None
        self.last_sent = None
        self._offer(now)

    def accepts(self, frame: bytes) -> bool:
        """Whether an untagged frame without a tunnel key belongs to this session."""
        return (self.last_received is not None and self.last_received[0] == frame) or is_control_frame(
            self.config, frame, 0
        )

    def receive(self, frame: bytes, now: float) -> None:
        """Handle a frame for which `is_control_frame` holds."""
        if self.last_received is None or self.last_received[0] != frame:
            packet = _packet_in(frame)
            if packet is None:
                return
            self.last_received = frame, packet
        self.control_packets += 1
        self.control_until = now + CONTROL_AT_LEAST * self.config.min_rx_us / 1e6
        self.session.receive(self.last_received[1], now)

    def count_data(self, rx_packets: int, now: float) -> None:
        """Tell from the port's counter whether data has arrived. The counter may lag behind the control packets."""
        config = self.config
        session = self.session
        data = rx_packets - self.control_packets
        came = data > self.seen
        self.seen = max(data, self.seen)
        if came:
            self.data_until = now + max(session.detection_s, config.multiplier * config.min_rx_us / 1e6, MIN_SILENCE_S)
        if came or session.state != bfd.UP:
            self.busy_at = now
        self.idle = now - self.busy_at >= max(config.decay_min_rx_us / 1e6, MIN_SILENCE_S)
        self._offer(now)

    def _offer(self, now: float) -> None:
        config = self.config
        min_rx = config.decay_min_rx_us if self.idle and config.decay_min_rx_us else config.min_rx_us
        self.session.offer(
            Terms(config.min_tx_us, min_rx, config.multiplier, CONCATENATED if config.path_down else NO_DIAGNOSTIC), now
        )

    def update_forwarding(self, now: float) -> None:
        """Recompute `forwarding`, and count a flap if it changes."""
        session = self.session
        alive = session.forwarding or (
            self.config.data_is_life
            and now < min(self.data_until, self.control_until)
            and session.remote.diagnostic not in PATH_IS_DOWN
        )
        alive = alive if self.override is None else self.override
        self.flaps += alive is not self.forwarding
        self.forwarding = alive

    @property
    def transmit_at(self) -> float:
        """The time of the next periodic packet."""
        return self.session.next_at if self.session.remote.min_rx_us else NEVER

    def take_frames(self) -> list[bytes]:
        """The Ethernet frames to send."""
        packets = self.session.take()
        if self.is_on_standby:
            packets = [packet._replace(state=bfd.DOWN, diagnostic=ADMINISTRATIVE) for packet in packets]
        return [self._frame_of(packet) for packet in packets]

    @property
    def announced(self) -> tuple[int, int]:
        """The state and the diagnostic that the peer and the database are told."""
        return (bfd.DOWN, ADMINISTRATIVE) if self.is_on_standby else (self.session.state, self.session.diagnostic)

    def _frame_of(self, packet: bfd.Bfd) -> bytes:
        if self.last_sent is None or self.last_sent[0] != packet:
            self.last_sent = packet, self._build(packet)
        return self.last_sent[1]

    def _build(self, packet: bfd.Bfd) -> bytes:
        config = self.config
        source = FIRST_SOURCE_PORT + self.session.discriminator % SOURCE_PORTS
        datagram = udp.build(Udp(source, bfd.PORT, bfd.build(packet)), config.src_ip, config.dst_ip)
        inner = Ipv4(config.src_ip, config.dst_ip, ipv4.UDP, datagram, HOPS, INTERNETWORK_CONTROL)
        return ethernet.build(
            Ethernet(config.local_dst_mac, config.local_src_mac or self.mac, ethernet.TYPE_IPV4, ipv4.build(inner))
        )


@dataclass(slots=True, eq=False)
class Monitor:
    """A port's view of its BFD session."""

    config: Config
    state: InterfaceSession
    """The session's last known state."""
    on_turn: Callable[[], None]
    """Called when the port becomes usable or unusable."""
    forwarding: bool = False


def _packet_in(frame: bytes) -> bfd.Bfd | None:
    try:
        datagram = ipv4.parse(ethernet.parse(frame).payload)
        packet = bfd.parse(udp.parse(datagram.payload).payload)
    except Malformed:
        return None
    # Drop packets with a lower TTL, which cannot come from a direct neighbor (RFC 5881, 5).
    return packet if datagram.ttl == HOPS else None


def is_control_frame(config: Config, frame: bytes, tunnel_key: int) -> bool:
    """Like `is_control`, for a frame that has not been parsed."""
    if frame[12:14] != b"\x08\0" or frame[23:24] != b"\x11":
        return False
    flow = parse_flow(frame)
    flow[slot.TUN_ID] = tunnel_key
    return is_control(config, flow.__getitem__)


def is_control(config: Config, read: Callable[[int], int]) -> bool:
    """Whether a packet is a BFD packet for the session of its input port, rather than data.

    `read` returns a field of the packet by its index.
    """
    if read(slot.ETH_TYPE) != ETH_IPV4 or read(slot.NW_PROTO) != UDP or read(slot.TP_DST) != bfd.PORT:
        return False
    if read(slot.NW_FRAG) or read(slot.VLAN_TCI) or (config.check_tunnel_key and read(slot.TUN_ID)):
        return False
    is_own_address = config.src_ip == SOURCE_IP or read(slot.NW_DST) in (config.src_ip, DESTINATION_IP)
    return is_own_address and config.remote_dst_mac in (0, read(slot.ETH_DST))
