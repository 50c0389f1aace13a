"""The stages in the life of a connection, and their time-outs, as in Linux's connection tracking.

The Python datapath calls the same functions. The rules for TCP are in `tcp`.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import IntEnum, auto

from pyovn.packet.flow import SCTP, TCP, UDP
from pyovn.vswitch.datapath.ebpf.program.tuples import is_icmp, is_request

FIN = 1
SYN = 2
RST = 4
ACK = 16
URG = 32


class Stage(IntEnum):
    """The stages of a connection. The numbers are stored in maps, so they must not change.

    Where CT_Timeout_Policy (ovs-vswitchd.conf.db(5)) has a key for a stage, the key is the name in lower case.
    """

    TCP_SYN_SENT = 1
    TCP_SYN_RECV = auto()
    TCP_ESTABLISHED = auto()
    TCP_FIN_WAIT = auto()
    TCP_CLOSE_WAIT = auto()
    TCP_LAST_ACK = auto()
    TCP_TIME_WAIT = auto()
    TCP_CLOSE = auto()
    TCP_UNACK = auto()
    """Not a real stage: the timeout that applies while data is unacknowledged."""
    UDP_SINGLE = auto()
    UDP_MULTIPLE = auto()
    """A UDP connection that has had a reply, and has been in use for more than `STREAM_S`."""
    ICMP_FIRST = auto()
    ICMP_REPLY = auto()
    SCTP_FIRST = auto()
    SCTP_ESTABLISHED = auto()
    OTHER = auto()
    TCP_SYN_SENT2 = auto()
    """Both ends have sent a SYN."""
    TCP_RETRANSMIT = auto()
    """Not a real stage: the timeout that applies while a segment is being retransmitted or a window is closed."""


_TIMEOUTS_S = dict(
    zip(Stage, (120, 60, 432000, 120, 60, 30, 120, 10, 300, 30, 120, 30, 30, 10, 210, 600, 120, 300), strict=True)
)
STREAM_S = 2
INVALID = 0
"""The result for a packet that has no valid stage."""


def timeouts_of(policy: Mapping[str, int]) -> dict[int, int]:
    """The idle timeout in seconds for each stage, under a timeout policy. eBPF programs cannot call this.

    For unanswered UDP, Open vSwitch uses `udp_single` with the kernel module and `udp_first` in userspace; both are
    accepted.
    """
    seconds = {int(stage): policy.get(stage.name.lower()) or default for stage, default in _TIMEOUTS_S.items()}
    seconds[Stage.UDP_SINGLE] = policy.get("udp_single") or policy.get("udp_first") or seconds[Stage.UDP_SINGLE]
    return seconds


def kind_of(flags: int) -> int:
    """The kind of a TCP segment: SYN, SYN | ACK, FIN, RST or ACK. INVALID if no segment may have these flags."""
    flags &= FIN | SYN | RST | ACK | URG
    if flags in (ACK, ACK | URG):
        return ACK
    if flags in (SYN, SYN | URG, SYN | ACK):
        return flags & ~URG
    if flags in (FIN | ACK, FIN | ACK | URG):
        return FIN
    if flags in (RST, RST | ACK):
        return RST
    return INVALID


def first_stage(protocol: int, kind: int, icmp_type: int) -> int:
    """The stage of a connection that begins with this packet, or INVALID.

    For TCP, `kind` is the result of `kind_of`.
    """
    if protocol == TCP:
        return _first_tcp_stage(kind)
    if is_icmp(protocol):
        return Stage.ICMP_FIRST if is_request(protocol, icmp_type) else INVALID
    return _first_datagram_stage(protocol)


def _first_tcp_stage(kind: int) -> int:
    if kind == SYN:
        return Stage.TCP_SYN_SENT
    return Stage.TCP_ESTABLISHED if kind == ACK else INVALID


def _first_datagram_stage(protocol: int) -> int:
    if protocol == UDP:
        return Stage.UDP_SINGLE
    return Stage.SCTP_FIRST if protocol == SCTP else Stage.OTHER


def next_datagram_stage(stage: int, is_reply: int, was_replied: int, is_old: int) -> int:
    """The stage of a non-TCP connection after a packet.

    `is_old` says that the connection began more than `STREAM_S` ago.
    """
    if stage == Stage.UDP_SINGLE:
        return Stage.UDP_MULTIPLE if was_replied and is_old else stage
    if not is_reply:
        return stage
    if stage == Stage.ICMP_FIRST:
        return Stage.ICMP_REPLY
    if stage == Stage.SCTP_FIRST:
        return Stage.SCTP_ESTABLISHED
    return stage


def is_half_closed(stage: int) -> bool:
    return stage in (Stage.TCP_FIN_WAIT, Stage.TCP_CLOSE_WAIT)


def is_open(stage: int) -> bool:
    """Whether a TCP or UDP connection that has had a reply can carry data in any direction."""
    if is_half_closed(stage):
        return True
    return stage in (Stage.TCP_SYN_RECV, Stage.TCP_ESTABLISHED, Stage.UDP_SINGLE, Stage.UDP_MULTIPLE)


def concerns_copies(before: int, after: int) -> bool:
    """Whether a connection's change needs an event. A copy stays the same while only one end has closed."""
    if before != after and is_half_closed(after):
        return False
    return is_open(before) or is_open(after)


def is_lasting(stage: int) -> bool:
    """Whether a connection that is not TCP is assured in this stage, and so is never evicted."""
    return stage in (Stage.UDP_MULTIPLE, Stage.SCTP_ESTABLISHED)
