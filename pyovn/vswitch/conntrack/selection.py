"""Selects the connections of a flush request."""

from __future__ import annotations

from pyovn.openflow.message import CtFlush, CtTuple
from pyovn.packet.flow import ICMP, ICMPV6
from pyovn.vswitch.conntrack.key import Key

_UNSET_ICMP = CtTuple(icmp_id=0, icmp_type=0, icmp_code=0)
"""The reply tuple that upstream's `ovs-ofctl` sends for ICMP if the user gave none."""


def directed(command: CtFlush) -> tuple[CtFlush, ...]:
    """The requests that carry out `command`.

    A complete tuple without other filters names its connection in either direction.
    """
    if command.reply == _UNSET_ICMP:
        command = CtFlush(
            command.family, command.protocol, command.zone, command.original, mark=command.mark, labels=command.labels
        )
    wanted = command.original
    rest = (
        (wanted.icmp_id, wanted.icmp_type, wanted.icmp_code)
        if command.protocol in (ICMP, ICMPV6)
        else (wanted.src_port, wanted.dst_port)
    )
    is_alone = command == CtFlush(command.family, command.protocol, command.zone, wanted)
    if command.protocol and is_alone and None not in (wanted.src, wanted.dst, *rest):
        return command, CtFlush(command.family, command.protocol, command.zone, reply=wanted)
    return (command,)


def matches(command: CtFlush, key: Key, reply: Key, mark: int, label: int) -> bool:
    """Whether a flush request selects the connection with original tuple `key` and reply tuple `reply`."""
    if command.zone is not None and key.zone != command.zone:
        return False
    if (command.family and key.family != command.family) or (command.protocol and key.protocol != command.protocol):
        return False
    for wanted, have in ((command.mark, mark), (command.labels, label)):
        if wanted is not None and (wanted[0] ^ have) & wanted[1]:
            return False
    return _fits(command.original, key) and _fits(command.reply, reply)


def _fits(wanted: CtTuple, key: Key) -> bool:
    pairs = [(wanted.src, key.src), (wanted.dst, key.dst)]
    if key.protocol in (ICMP, ICMPV6):
        pairs += [(wanted.icmp_id, key.sport), (wanted.icmp_type, key.dport), (wanted.icmp_code, 0)]
        pairs += [(wanted.src_port, 0), (wanted.dst_port, 0)]
    else:
        pairs += [(wanted.src_port, key.sport), (wanted.dst_port, key.dport)]
    return all(value is None or value == have for value, have in pairs)
