"""TCP header prediction: a shortcut through `tcp.advance` for the usual segment, which takes less than half of the
time.

The usual segment belongs to an assured connection, has the next sequence number, fits into the window, and has no
options other than timestamps. The shortcut leaves exactly the state that `tcp.advance` would leave, and declines every
other segment.

The range checks use no modular arithmetic, so segments near a wrap-around of the sequence numbers are declined too.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from functools import cache
from struct import Struct
from typing import Final

from pyovn.vswitch.conntrack.entry import TIMEOUTS, Conntrack, CtEntry, new_conversation, note_change
from pyovn.vswitch.conntrack.validation import new_segment
from pyovn.vswitch.datapath.ebpf.program import tcp
from pyovn.vswitch.datapath.ebpf.program.stages import ACK, FIN, INVALID, Stage, kind_of
from pyovn.vswitch.datapath.ebpf.program.tcp import HEADER, NUMBERS, SCALE, WITH_TIMESTAMPS, Conversation

_ESTABLISHED: Final = int(Stage.TCP_ESTABLISHED)
_FIN_WAIT: Final = int(Stage.TCP_FIN_WAIT)
_UNACK: Final = int(Stage.TCP_UNACK)
_TIMESTAMPS: Final = tcp.TIMESTAMPS.to_bytes(4)
_BEFORE: Final = 1 << 31
_MAX_WINDOW: Final = 0xFFFF << tcp.MAX_SCALE


@dataclass(slots=True)
class TcpLayout:
    """The positions of the TCP fields in the frames of one connection."""

    read: Callable[[bytes], tuple[int, int, int, int, int]]
    """Returns the IP length, the sequence and acknowledgment numbers, the 16 bits of data offset and flags, and the
    window.
    """
    ip_header: int
    """The bytes of IP header that the IP length includes."""
    l4: int
    first_options: slice


@cache
def tcp_layout(l3: int, is_ipv4: bool) -> TcpLayout:
    """The layout of frames with an IP header at offset `l3` that has no options or extension headers."""
    length_at, l4 = (l3 + 2, l3 + 20) if is_ipv4 else (l3 + 4, l3 + 40)
    read = Struct(f">{length_at}xH{l4 + 2 - length_at}xIIHH").unpack_from
    return TcpLayout(read, 20 if is_ipv4 else 0, l4, slice(l4 + HEADER, l4 + HEADER + 4))


def _transitions(stage: int) -> dict[int, tuple[int, int, int]]:
    """The next stage, the kind and the header size of each usual segment in `stage`, keyed by its data offset and
    flags.
    """
    if not _ESTABLISHED <= stage <= Stage.TCP_LAST_ACK:
        return {}
    transitions = {}
    segment = new_segment()
    conversation = new_conversation()
    for flags in range(256):
        kind = segment.kind = kind_of(flags)
        if flags & ACK and kind in (ACK, FIN):
            after = tcp.next_stage(conversation, segment, stage, 0, tcp.REPLIED | tcp.ASSURED)
            for size in (HEADER, WITH_TIMESTAMPS):
                transitions[size // 4 << 12 | flags] = after, kind, size
    return transitions


_TRANSITIONS: Final = [_transitions(stage) for stage in range(max(Stage) + 1)]


def advance_usual(
    tracker: Conntrack, passes: list[tuple[CtEntry, bool, int]], layout: TcpLayout, frame: bytes, now: float
) -> bool:
    """Like `advance_all` for a usual segment that passes one connection, or two twins.

    Otherwise change nothing and return False.
    """
    connection, is_reply, _ = passes[0]
    twin = connection.twin
    conversation = connection.tcp
    if twin is None:
        if len(passes) != 1:
            return False
        twin = connection
    elif len(passes) != 2 or passes[1][0] is not twin or passes[1][1] is not is_reply or tracker.policies:
        return False
    if (
        conversation is None
        or not (connection.assured and connection.replied)
        or conversation.expects_challenge
        or tracker.advanced
    ):
        return False
    stage = _advance_conversation(conversation, connection.state, is_reply, layout, frame)
    if stage == INVALID:
        return False
    client, server = conversation.sides
    if not client.is_liberal and connection.state == _ESTABLISHED and not tracker.checks_sequence:
        client.is_liberal = server.is_liberal = True
    timeouts = tracker.policies.get(connection.original[0], TIMEOUTS) if tracker.policies else TIMEOUTS
    seconds = timeouts[stage]
    if (client.is_waiting or server.is_waiting) and timeouts[_UNACK] < seconds:
        seconds = timeouts[_UNACK]
    if stage != connection.state:
        note_change(tracker, connection, connection.state, stage)
        if twin is not connection:
            note_change(tracker, twin, twin.state, stage)
    connection.state = twin.state = stage
    connection.expires = twin.expires = now + seconds
    return True


def _advance_conversation(
    conversation: Conversation, before: int, is_reply: bool, layout: TcpLayout, frame: bytes
) -> int:
    """Update the windows for a usual segment in stage `before`, and return the next stage; INVALID for any other
    segment.
    """
    length, sequence, acknowledgment, control, window = layout.read(frame)
    transition = _TRANSITIONS[before].get(control)
    if transition is None or not window:
        return INVALID
    stage, kind, size = transition
    if size != HEADER and frame[layout.first_options] != _TIMESTAMPS:
        return INVALID
    if is_reply:
        direction = 1
        receiver, sender = conversation.sides
    else:
        direction = 0
        sender, receiver = conversation.sides
    length -= layout.ip_header + size
    if kind == FIN:
        length += 1
    if sequence != sender.end or not sender.window or not length <= sender.limit - sequence <= _MAX_WINDOW:
        return INVALID
    is_all_acknowledged = acknowledgment == receiver.end
    if not (is_all_acknowledged or 0 < receiver.end - acknowledgment <= sender.window <= _MAX_WINDOW):
        return INVALID

    end = sequence + length
    if kind == FIN:
        if conversation.repeats or not conversation.last_window:
            return INVALID
        if stage == _FIN_WAIT:
            conversation.is_closing = True
    elif (
        end == conversation.last_end
        and sequence == conversation.last_sequence
        and acknowledgment == conversation.last_acknowledgment
    ):
        return INVALID
    else:
        conversation.last_sequence = sequence
        conversation.last_end = end
        conversation.last_acknowledgment = acknowledgment
        conversation.last_window = window
        conversation.repeats = 0
    conversation.last_kind = kind
    conversation.last_direction = direction

    if length:
        sender.end = end
        sender.is_waiting = True
    if is_all_acknowledged:
        receiver.is_waiting = False
    window <<= sender.options & SCALE
    if window > sender.window:
        sender.window = window
    if not sender.has_acknowledged or (
        acknowledgment != sender.acknowledged and sender.acknowledged - acknowledgment & _BEFORE
    ):
        sender.acknowledged = acknowledgment
        sender.has_acknowledged = True
    limit = acknowledgment + window
    if limit != receiver.limit and not limit - receiver.limit & _BEFORE:
        receiver.limit = limit & NUMBERS
    return stage
