"""The stages in the life of a connection, and their time-outs, as Linux's connection tracking has them. The Python datapath
calls the same functions.

TCP's windows are not followed. Only a reset has to carry the number that its receiver expects (RFC 5961, 3.2) to close a connection.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import IntEnum, auto

from pyovn.kernel_datapath.tuples import is_icmp, is_request
from pyovn.packet.flow import SCTP, TCP, UDP

FIN, SYN, RST, ACK = 1, 2, 4, 16


class Stage(IntEnum):
    """In lower case, the names of CT_Timeout_Policy in ovs-vswitchd.conf.db(5), as far as it has them."""

    TCP_SYN_SENT = 1
    TCP_SYN_RECV = auto()
    TCP_ESTABLISHED = auto()
    TCP_FIN_WAIT = auto()
    TCP_CLOSE_WAIT = auto()
    TCP_LAST_ACK = auto()
    TCP_TIME_WAIT = auto()
    TCP_CLOSE = auto()
    TCP_UNACK = auto()
    """Picked up in midstream and not answered yet, or hit by a reset that its receiver may ignore."""
    UDP_FIRST = auto()
    UDP_MULTIPLE = auto()
    """Answered, and in use for more than `STREAM_S`."""
    ICMP_FIRST = auto()
    ICMP_REPLY = auto()
    SCTP_FIRST = auto()
    SCTP_ESTABLISHED = auto()
    OTHER = auto()


_TIMEOUTS_S = dict(zip(Stage, (120, 60, 432000, 120, 60, 30, 120, 10, 300, 30, 120, 30, 30, 10, 210, 600), strict=True))
STREAM_S = 2
INVALID, REOPEN, REFUSED = 0, -1, -2
"""In place of a stage: the segment does not belong to the connection; it begins a new one with the same tuple; it resets the first SYN,
and the connection ends with it."""


def timeouts_of(policy: Mapping[str, int]) -> dict[int, int]:
    """Seconds until an idle connection expires, by stage, under a timeout policy; not for programs."""
    return {stage: policy.get(stage.name.lower()) or default for stage, default in _TIMEOUTS_S.items()}


def are_valid(flags: int) -> bool:
    """Whether a TCP segment may have these flags."""
    flags &= FIN | SYN | RST | ACK
    return flags in (ACK, SYN, SYN | ACK, FIN | ACK, RST, RST | ACK)


def first_stage(protocol: int, flags: int, icmp_type: int) -> int:
    """The stage of a connection that begins with this packet, or INVALID."""
    if protocol == TCP:
        flags &= FIN | SYN | RST | ACK
        return Stage.TCP_SYN_SENT if flags == SYN else Stage.TCP_UNACK if flags == ACK else INVALID
    if is_icmp(protocol):
        return Stage.ICMP_FIRST if is_request(protocol, icmp_type) else INVALID
    return Stage.UDP_FIRST if protocol == UDP else Stage.SCTP_FIRST if protocol == SCTP else Stage.OTHER


def next_datagram_stage(stage: int, protocol: int, is_replied: int, is_old: int) -> int:
    """The stage after a packet that is not TCP. `is_old`: the connection began more than `STREAM_S` ago."""
    if not is_replied:
        return stage
    if protocol == UDP:
        return Stage.UDP_MULTIPLE if is_old else stage
    return Stage.ICMP_REPLY if is_icmp(protocol) else Stage.SCTP_ESTABLISHED if protocol == SCTP else stage


def next_tcp_stage(stage: int, flags: int, is_reply: int, is_replied: int, is_expected: int) -> int:
    """The stage after a segment with valid flags, INVALID, REOPEN or REFUSED. `is_expected` is about its sequence number."""
    is_open = stage in (Stage.TCP_ESTABLISHED, Stage.TCP_UNACK)
    if flags & RST:
        return REFUSED if stage == Stage.TCP_SYN_SENT else Stage.TCP_UNACK if is_open and not is_expected else Stage.TCP_CLOSE
    if flags & SYN:
        if not flags & ACK:
            return REOPEN if stage in (Stage.TCP_TIME_WAIT, Stage.TCP_CLOSE, Stage.TCP_UNACK) else stage
        # In a closing connection, this answers a SYN that was let through: both ends have begun anew.
        return stage if is_open else Stage.TCP_SYN_RECV
    if stage == Stage.TCP_SYN_SENT:
        return stage if is_reply and not flags & FIN else INVALID
    if flags & FIN:
        if is_open or stage == Stage.TCP_SYN_RECV:
            return Stage.TCP_FIN_WAIT
        return Stage.TCP_LAST_ACK if stage in (Stage.TCP_FIN_WAIT, Stage.TCP_CLOSE_WAIT) else stage
    if is_open or (stage == Stage.TCP_SYN_RECV and not is_reply):
        return Stage.TCP_ESTABLISHED if is_replied else Stage.TCP_UNACK
    return Stage.TCP_CLOSE_WAIT if stage == Stage.TCP_FIN_WAIT else Stage.TCP_TIME_WAIT if stage == Stage.TCP_LAST_ACK else stage
