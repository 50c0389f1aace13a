"""The BFD session of one interface: its configuration, and whether the session allows the interface to forward."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from ipaddress import AddressValueError, IPv4Address
from typing import NamedTuple

from pyovn.core.machine import NEVER
from pyovn.core.number import whole_number
from pyovn.packet import bfd, slot
from pyovn.packet.bfd_session import NO_DIAGNOSTIC, PATH_IS_DOWN, Session
from pyovn.packet.ethernet import mac_from_text
from pyovn.packet.flow import ETH_IPV4, UDP
from pyovn.schemas.vswitch_settings import BFDConfig

DESTINATION_MAC = 0x0023_2000_0001
SOURCE_IP, DESTINATION_IP = int(IPv4Address("169.254.1.1")), int(IPv4Address("169.254.1.0"))
MAX_MULTIPLIER = 255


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


def read_config(bfd_column: Mapping[str, str]) -> Config | None:
    """Parse an interface's `bfd` column; None unless BFD is enabled. Invalid values are ignored."""
    if bfd_column.get("enable") != "true":
        return None

    def milliseconds(key: str, default: int) -> int:
        return 1000 * max(1, _number(bfd_column.get(key, ""), default))

    min_rx = milliseconds(BFDConfig.min_rx, 1000)
    decay = 1000 * _number(bfd_column.get(BFDConfig.decay_min_rx, ""), 0)
    multiplier = _number(bfd_column.get("mult", ""), 3)
    return Config(
        milliseconds(BFDConfig.min_tx, 100), min_rx, decay if decay >= min_rx else 0,
        multiplier if 0 < multiplier <= MAX_MULTIPLIER else 3,
        BFDConfig.cpath_down(bfd_column), BFDConfig.forwarding_if_rx(bfd_column), BFDConfig.check_tnl_key(bfd_column),
        _mac(bfd_column, BFDConfig.bfd_local_src_mac, 0), _mac(bfd_column, BFDConfig.bfd_local_dst_mac, DESTINATION_MAC),
        _mac(bfd_column, BFDConfig.bfd_remote_dst_mac, 0),
        _ip(bfd_column, BFDConfig.bfd_src_ip, SOURCE_IP), _ip(bfd_column, BFDConfig.bfd_dst_ip, DESTINATION_IP),
        bfd_column.get("oam") == "true",
    )  # fmt: skip


def _number(text: str, default: int) -> int:
    return whole_number(text, default)


def _mac(column: Mapping[str, str], key: str, default: int) -> int:
    try:
        return mac_from_text(column[key]) or default
    except (KeyError, ValueError):
        return default


def _ip(column: Mapping[str, str], key: str, default: int) -> int:
    try:
        return int(IPv4Address(column[key]))
    except (KeyError, AddressValueError):
        return default


@dataclass(slots=True, eq=False)
class Monitor:
    config: Config
    session: Session
    on_change: Callable[[], object]
    on_turn: Callable[[], None]
    """Called when the port becomes usable or unusable."""
    is_held: Callable[[], bool] | None = None
    """Returns whether the session must be held down. While it is, the peer's packets are ignored."""
    forwarding: bool = False
    flaps: int = 0
    logged: tuple[int, int] = (bfd.DOWN, NO_DIAGNOSTIC)
    """The state and the diagnostic that the log last reported."""
    override: bool | None = None
    """An operator's setting of `forwarding`, which overrides the session."""
    control_packets: int = 0
    """The number of received control packets."""
    data_until: float = -1.0
    """The time until which received data counts as proof that the peer is alive."""
    control_until: float = -1.0
    now: float = 0.0
    """The time of the last packet or timer that the session processed."""
    at: float = NEVER
    """The session's next deadline."""
    looked_at: float = 0.0
    seen: int = 0
    """The number of data packets that the port had received at the last check."""
    busy_at: float = 0.0
    """The last time at which data was received or the session was not up."""
    idle: bool = False
    """Whether no data has arrived for long enough to apply `decay_min_rx`."""

    def changed(self) -> None:
        """Handle a state change of the session: update `forwarding`, and report the new status."""
        self.note(self.now)
        self.on_change()

    def note(self, now: float) -> None:
        """Recompute `forwarding`. If it changes, count a flap and call both callbacks."""
        session = self.session
        alive = session.forwarding or (
            self.config.data_is_life and now < min(self.data_until, self.control_until) and session.remote.diagnostic not in PATH_IS_DOWN
        )
        alive = alive if self.override is None else self.override
        if alive is not self.forwarding:
            self.forwarding = alive
            self.flaps += 1
            self.on_change()
            self.on_turn()


def is_control(config: Config, read: Callable[[int], int]) -> bool:
    """Whether a packet is a BFD packet for the session of its input port, rather than data. `read` returns a field of the packet by its
    index.
    """
    if read(slot.ETH_TYPE) != ETH_IPV4 or read(slot.NW_PROTO) != UDP or read(slot.TP_DST) != bfd.PORT:
        return False
    if read(slot.NW_FRAG) or read(slot.VLAN_TCI) or (config.check_tunnel_key and read(slot.TUN_ID)):
        return False
    is_own_address = config.src_ip == SOURCE_IP or read(slot.NW_DST) in (config.src_ip, DESTINATION_IP)
    return is_own_address and config.remote_dst_mac in (0, read(slot.ETH_DST))
