"""TCP state and window tracking for conntrack. The Python datapath calls the same functions.

The stages (TCP states) follow RFC 9293, and the handling of resets follows RFC 5961. The limits of sequence and
acknowledgment numbers are those of G. van Rooij, "Real Stateful TCP Packet Filtering in IP Filter" (2001). Where these
leave a choice, the result is the same as in Linux; `tests/conntrack_oracle` compares the two after every packet.

Any segment may be lost after it has passed the tracker, and an endpoint may have restarted. So if a segment contradicts
the stage, but a real endpoint could send it, it passes without changing the stage or the timeout. The peer's answer
then shows whether the segment or the tracked state is right.

A *liberal* connection accepts segments outside its windows, but learns nothing from their numbers. As with the kernel
module of Open vSwitch, a connection becomes liberal when it is established. A connection that is picked up in midstream
is liberal from the start.

A *strict* connection follows the userspace datapath of Open vSwitch instead, once it is established: all segments
outside the windows are invalid, and so are resets without the expected sequence number. An acknowledgment may then be a
little ahead of the tracked data, because some data may have taken another path.

Numbers are compared modulo 2**32: `one - other & _BEFORE` is not 0 if `one` comes before `other`.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated

from pyovn.ebpf.language import Struct, separate, u8, u16, u32
from pyovn.vswitch.datapath.ebpf.program.key import Segment
from pyovn.vswitch.datapath.ebpf.program.stages import ACK, FIN, RST, SYN, Stage

# Copy the stages to globals, which CPython reads faster than members of an enumeration.
_SYN_SENT = int(Stage.TCP_SYN_SENT)
_SYN_RECV = int(Stage.TCP_SYN_RECV)
_ESTABLISHED = int(Stage.TCP_ESTABLISHED)
_FIN_WAIT = int(Stage.TCP_FIN_WAIT)
_CLOSE_WAIT = int(Stage.TCP_CLOSE_WAIT)
_LAST_ACK = int(Stage.TCP_LAST_ACK)
_TIME_WAIT = int(Stage.TCP_TIME_WAIT)
_CLOSE = int(Stage.TCP_CLOSE)
_UNACK = int(Stage.TCP_UNACK)
_SYN_SENT2 = int(Stage.TCP_SYN_SENT2)
_RETRANSMIT = int(Stage.TCP_RETRANSMIT)

# The bits of the `status` argument, which describes a connection before the current segment.
REPLIED = 1
ASSURED = 2
STRICT = 4

_ASSURED_AND_STRICT = ASSURED | STRICT
_SYN_OR_RST = SYN | RST

# The layout of an *outcome*, the result of tracking a segment. Its low byte is the next stage. Its second byte, if not
# 0, is another stage whose timeout caps the connection's remaining life.
STAGE = 0xFF
LIMIT_SHIFT = 8

# The flag bits of an outcome.
#
# RENEWS restarts the timeout, ASSURES marks the connection as assured, and ENDS deletes it after this segment. REJECTS
# makes the segment invalid. REOPENS means that the segment begins a new connection with the same tuple, and has not
# changed this one.
RENEWS = 1 << 16
ASSURES = 1 << 17
ENDS = 1 << 18
REJECTS = 1 << 19
REOPENS = 1 << 20

# Flags in the result of `next_stage`. `_IGNORES` passes the segment without any change; `_TRUSTS` skips the window
# check.
_IGNORES = 1 << 21
_TRUSTS = 1 << 22

_UNCHANGED = REJECTS | REOPENS | _IGNORES
_RENEWS_UNACK = RENEWS | _UNACK << LIMIT_SHIFT
_RENEWS_RETRANSMIT = RENEWS | _RETRANSMIT << LIMIT_SHIFT

# The bits of `Segment.options`: the window scale (RFC 7323), whether that option is present, whether SACK is permitted
# (RFC 2018), and whether the header has any options.
SCALE = 0xF
SCALES = 0x10
SELECTS = 0x20
HAS_OPTIONS = 0x40

MAX_SCALE = 14
_TAKEN_OVER = SELECTS | MAX_SCALE
"""The options of a side whose SYN this tracker has not seen. A real scale comes with `SCALES`."""
HEADER = 20
LONGEST_HEADER = 60

# The first four option bytes of a segment that has only timestamps (RFC 7323, appendix A), and its header size. Such
# options need no parsing.
TIMESTAMPS = 0x0101080A
WITH_TIMESTAMPS = 32

NUMBERS = 0xFFFFFFFF
_BEFORE = 0x80000000
_MIN_ACK_LAG = 66000
"""An acknowledgment may lag behind the data by the acknowledging side's window, or by this many bytes if
that is more.
"""
_MAX_REPEATS = 3
_FITS, _STALE, _IMPOSSIBLE = range(3)

_END_OF_OPTIONS = 0
_NO_OPERATION = 1
_WINDOW_SCALE = 3
_SACK_PERMITTED = 4
_SACK = 5


class Side(Struct):
    """The state of one end of a connection."""

    end: u32
    """The sequence number after the last byte that this side has sent."""
    limit: u32
    """The highest sequence number that the peer's window allows this side to send."""
    window: u32
    """The largest window that this side has announced; 0 until it has sent a segment."""
    acknowledged: u32
    """The highest sequence number that this side has acknowledged, if `has_acknowledged`."""
    has_acknowledged: u8
    is_waiting: u8
    """Whether this side is waiting for the acknowledgment of `end`."""
    options: u8
    is_liberal: u8
    """Whether this side's segments are accepted even outside the windows."""


class Conversation(Struct):
    """The TCP state of a connection, apart from its stage. It is all zeros before the first segment."""

    sides: Annotated[list[Side], 2]
    last_sequence: u32
    last_end: u32
    last_acknowledgment: u32
    last_window: u16
    """With the three fields above, the header values of the last plain ACK or ignored segment."""
    last_kind: u8
    last_direction: u8
    """The kind and direction of the last segment."""
    last_options: u8
    """The options of the last ignored SYN."""
    repeats: u8
    is_closing: u8
    """Whether a FIN has been accepted."""
    is_simultaneous: u8
    expects_challenge: u8
    """Whether the next ACK may be a challenge ACK for an ignored SYN (RFC 5961, 4.2), rather than the acknowledgment of
    the last FIN.
    """


def read_option(segment: Segment, header: Sequence[int], at: int, size: int) -> int:
    """Parse the TCP option at offset `at` into `segment`.

    Returns the next option's offset, or `size` after a malformed option.
    """
    code = header[at]
    if code == _NO_OPERATION:
        return at + 1
    if code == _END_OF_OPTIONS or at + 2 > size:
        return size
    length = header[at + 1]
    if length < 2 or at + length > size:
        return size
    if code == _SACK_PERMITTED and length == 2:
        segment.options |= SELECTS
    elif code == _WINDOW_SCALE and length == 3:
        segment.options = segment.options & ~SCALE | SCALES | min(header[at + 2], MAX_SCALE)
    elif code == _SACK and length & 7 == 2:
        for block in range(4):
            if 8 * block + 2 >= length:
                break
            right = at + 8 * block + 6
            edge = header[right] << 24 | header[right + 1] << 16 | header[right + 2] << 8 | header[right + 3]
            if segment.highest - edge & _BEFORE:
                segment.highest = edge
    return at + length


@separate
def begin(tcp: Conversation, segment: Segment) -> int:
    """Initialize the state from a connection's first segment, which is a SYN or a plain ACK, and return the outcome."""
    sender = tcp.sides[0]
    if segment.kind == SYN:
        _start(sender, segment)
        tcp.sides[1].limit = sender.window
        tcp.last_kind = SYN
        return _SYN_SENT | _RENEWS_RETRANSMIT
    sender.end = segment.end
    sender.window = max(segment.window, 1)
    sender.limit = segment.end + sender.window & NUMBERS
    sender.options = SELECTS
    tcp.sides[1].options = SELECTS
    _make_liberal(tcp)
    tcp.last_kind = ACK
    _check_windows(tcp, segment, _ESTABLISHED, 0, False)
    return _ESTABLISHED | _RENEWS_UNACK


def take_over(tcp: Conversation) -> None:
    """Initialize the state of a connection from another gateway, or from a release that did not track windows.

    The window scale is unknown, so assume the largest: with a smaller one, the connection would seem to have
    unacknowledged data forever.
    """
    _make_liberal(tcp)
    tcp.sides[0].options = _TAKEN_OVER
    tcp.sides[1].options = _TAKEN_OVER


def advance(tcp: Conversation, segment: Segment, stage: int, direction: int, status: int) -> int:
    """Update the state for a segment with valid flags, and return the outcome.

    `status` describes the connection before the segment.
    """
    kind = segment.kind
    mode = status & _ASSURED_AND_STRICT
    if stage == _ESTABLISHED and mode == ASSURED:
        if not tcp.sides[0].is_liberal:
            _make_liberal(tcp)
        if kind == ACK:
            _check_windows(tcp, segment, stage, direction, False)
            return _accept(tcp, segment, stage, direction)
    after = next_stage(tcp, segment, stage, direction, status)
    if after & _UNCHANGED:
        return after & ~_IGNORES | stage
    is_strict = mode == _ASSURED_AND_STRICT
    if is_strict and kind == RST and after == _ESTABLISHED:
        return REJECTS | stage
    fit = _FITS if after & _TRUSTS else _check_windows(tcp, segment, stage, direction, is_strict)
    if fit != _FITS and not tcp.sides[direction].is_liberal:
        return stage if fit == _STALE and not is_strict else _reject(tcp, kind, direction, status) | stage
    after &= STAGE
    outcome = _accept(tcp, segment, after, direction)
    if status & REPLIED:
        return outcome | ASSURES if after == _ESTABLISHED else outcome
    if kind == RST:
        return after | ENDS
    # Do not renew the timeout for a repeated SYN, or the client could keep a NAT mapping to a dead backend forever.
    if kind == SYN:
        return after
    return after | _RENEWS_UNACK if after == _ESTABLISHED else outcome


def _make_liberal(tcp: Conversation) -> None:
    tcp.sides[0].is_liberal = True
    tcp.sides[1].is_liberal = True


def _accept(tcp: Conversation, segment: Segment, stage: int, direction: int) -> int:
    """The outcome of an accepted segment. The timeout is shortened if the peer may have vanished."""
    tcp.last_kind = segment.kind
    tcp.last_direction = direction
    if stage == _FIN_WAIT:
        tcp.is_closing = True
    if tcp.repeats >= _MAX_REPEATS:
        return stage | _RENEWS_RETRANSMIT
    if segment.kind == RST or tcp.sides[0].is_waiting or tcp.sides[1].is_waiting:
        return stage | _RENEWS_UNACK
    return stage | RENEWS if tcp.last_window else stage | _RENEWS_RETRANSMIT


def _reject(tcp: Conversation, kind: int, direction: int, status: int) -> int:
    """The outcome of an invalid segment.

    If both ends have tried to close the connection, it expires early despite their wrong numbers.
    """
    if not status & ASSURED or kind not in (FIN, RST):
        return REJECTS
    if tcp.last_direction != direction and tcp.last_kind in (FIN, RST):
        return REJECTS | _UNACK << LIMIT_SHIFT
    tcp.last_kind = kind
    tcp.last_direction = direction
    return REJECTS


# Stage transitions


def next_stage(tcp: Conversation, segment: Segment, stage: int, direction: int, status: int) -> int:
    """The next stage, possibly combined with `_TRUSTS`; or else REJECTS, REOPENS or `_IGNORES`."""
    kind = segment.kind
    if kind == ACK:
        return _after_ack(tcp, segment, stage, direction)
    if kind == FIN:
        if stage in (_SYN_RECV, _ESTABLISHED):
            return _FIN_WAIT
        if stage in (_FIN_WAIT, _CLOSE_WAIT):
            return _LAST_ACK
        if stage in (_SYN_SENT, _SYN_SENT2):
            return REJECTS
        return stage
    if kind == RST:
        return _after_reset(tcp, segment, stage, direction, status)
    return _after_syn(tcp, segment, stage, direction) if kind == SYN else _after_syn_ack(tcp, segment, stage, direction)


def _after_ack(tcp: Conversation, segment: Segment, stage: int, direction: int) -> int:
    if stage == _SYN_RECV:
        return _ESTABLISHED if tcp.is_simultaneous or not direction else stage
    if stage == _LAST_ACK:
        if tcp.expects_challenge and tcp.last_kind == SYN and tcp.last_direction != direction:
            tcp.expects_challenge = False
            return _IGNORES
        return _TIME_WAIT
    if stage not in (_SYN_SENT, _SYN_SENT2):
        return _CLOSE_WAIT if stage == _FIN_WAIT else stage
    if not direction:
        return REJECTS
    # Save the ack number: the server still has an old connection with this tuple, and the client will reset it with
    # this number (RFC 9293, 3.5.1).
    if stage == _SYN_SENT:
        tcp.last_acknowledgment = segment.acknowledgment
    return _ignore(tcp, segment, stage, direction)


def _after_syn(tcp: Conversation, segment: Segment, stage: int, direction: int) -> int:
    if stage in (_SYN_SENT, _SYN_SENT2):
        if stage == _SYN_SENT and not direction:
            return stage
        tcp.is_simultaneous = True
        return _SYN_SENT2
    # Reject a SYN in the reply direction. ACLs allow all packets of a tracked connection, so the server could use it to
    # bypass them.
    if direction and stage != _TIME_WAIT:
        return REJECTS
    if stage in (_TIME_WAIT, _CLOSE) and (tcp.is_closing or (tcp.last_kind == RST and tcp.last_direction == direction)):
        return REOPENS
    return _ignore(tcp, segment, stage, direction)


def _after_syn_ack(tcp: Conversation, segment: Segment, stage: int, direction: int) -> int:
    if stage == _SYN_SENT and direction:
        # Discard the server's state from any earlier stray segment, because that state would make this genuine SYN-ACK
        # invalid.
        if segment.acknowledgment == tcp.sides[0].end:
            _forget(tcp.sides[1])
        return _SYN_RECV
    if stage == _SYN_SENT2 or (stage == _SYN_RECV and not direction):
        return _SYN_RECV
    if not direction:
        return REJECTS
    if tcp.last_kind != SYN or tcp.last_direction or segment.acknowledgment != tcp.last_end:
        return _ignore(tcp, segment, stage, direction)
    # The server accepts the SYN that was ignored earlier, so restart the tracking of both sides.
    client = tcp.sides[0]
    _forget(client)
    _forget(tcp.sides[1])
    client.end = tcp.last_end
    client.limit = tcp.last_end
    client.window = max(tcp.last_window, 1)
    client.options = tcp.last_options
    client.is_liberal = False
    tcp.expects_challenge = False
    tcp.is_closing = False
    return _SYN_RECV


def _forget(side: Side) -> None:
    side.end = 0
    side.limit = 0
    side.window = 0
    side.has_acknowledged = False
    side.is_waiting = False
    side.options = 0


@separate
def _after_reset(tcp: Conversation, segment: Segment, stage: int, direction: int, status: int) -> int:
    if _FIN_WAIT <= stage <= _CLOSE:
        return _CLOSE | _TRUSTS
    receiver = tcp.sides[1 - direction]
    sequence = segment.sequence
    after = _CLOSE
    if receiver.has_acknowledged and tcp.last_kind != SYN:
        is_open = stage == _ESTABLISHED and status & ASSURED != 0
        if sequence - receiver.acknowledged & _BEFORE and (is_open or sequence):
            return REJECTS
        follows_data = tcp.last_kind == ACK and tcp.last_direction == direction and sequence == tcp.last_end
        if not is_open or sequence == receiver.acknowledged or follows_data:
            return _CLOSE
        # Keep the stage, because the receiver will answer this reset with a challenge ACK, and the connection may go on
        # (RFC 5961, 3.2).
        after = stage
    # A reset in response to an ignored segment has numbers outside the tracked windows, so skip the window check.
    may_answer = status & REPLIED if tcp.last_kind == SYN else tcp.last_kind == ACK and not status & ASSURED
    if may_answer and tcp.last_direction != direction and segment.acknowledgment == tcp.last_end:
        return after | _TRUSTS
    if stage == _SYN_SENT and tcp.last_kind == ACK and tcp.last_direction and sequence == tcp.last_acknowledgment:
        return after | _TRUSTS
    return after


@separate
def _ignore(tcp: Conversation, segment: Segment, stage: int, direction: int) -> int:
    """Record an ignored segment, so that the peer's response to it can be recognized."""
    tcp.last_kind = segment.kind
    tcp.last_direction = direction
    tcp.last_sequence = segment.sequence
    tcp.last_end = segment.end
    tcp.last_window = segment.window
    if segment.kind == SYN and not direction:
        tcp.last_options = segment.options
        tcp.is_simultaneous = False
        tcp.expects_challenge = stage == _LAST_ACK
    return _IGNORES


# Window tracking


def _start(side: Side, syn: Segment) -> None:
    side.end = syn.end
    side.limit = syn.end
    side.window = max(syn.window, 1)
    if syn.options:
        side.options = syn.options
        side.has_acknowledged = False
        side.is_waiting = False


@separate
def _introduce(tcp: Conversation, segment: Segment, direction: int, highest: int) -> None:
    """Initialize one side's sequence numbers from its SYN, or from its first observed segment."""
    sender = tcp.sides[direction]
    receiver = tcp.sides[1 - direction]
    if segment.flags & SYN:
        _start(sender, segment)
        if direction and not sender.options & receiver.options & SCALES:
            sender.options &= ~SCALE
            receiver.options &= ~SCALE
        return
    sender.end = segment.end
    sender.window = max(segment.window << (sender.options & SCALE), 1)
    sender.limit = segment.end + sender.window & NUMBERS
    if not receiver.window:
        receiver.end = highest
        receiver.limit = highest
    elif highest == receiver.end + 1 & NUMBERS:
        # The connection was picked up at a keep-alive, whose sequence number is one too low.
        receiver.end = highest


@separate
def _check_windows(tcp: Conversation, segment: Segment, stage: int, direction: int, is_strict: int) -> int:
    """Check a segment against the TCP windows.

    Returns _FITS, after updating the windows; _STALE if the segment is outside the windows but a real endpoint could
    send it; or else _IMPOSSIBLE.
    """
    sender = tcp.sides[direction]
    receiver = tcp.sides[1 - direction]
    sequence = segment.sequence
    end = segment.end
    acknowledgment = segment.acknowledgment
    highest = segment.highest if receiver.options & SELECTS else acknowledgment
    if segment.flags & _SYN_OR_RST or not sender.window:
        flags = segment.flags
        if not sender.window or (flags & SYN and stage <= _SYN_RECV and sender.end - end & _BEFORE):
            _introduce(tcp, segment, direction, highest)
            if direction and segment.kind == SYN:
                return _FITS
        if not flags & ACK or (flags & RST and not acknowledgment):
            acknowledgment = receiver.end
            highest = acknowledgment
        if flags & RST and not sequence and stage == _SYN_SENT:
            sequence = sender.end
            end = sequence
    is_old = 0
    if highest != receiver.end:
        if receiver.options == _TAKEN_OVER and highest - receiver.end & NUMBERS <= sender.window:
            # The first segment after a move is often a retransmission, and later data has passed the former gateway.
            receiver.end = highest
            if receiver.limit - highest & _BEFORE:
                receiver.limit = highest
        if receiver.end + is_strict * _MIN_ACK_LAG - highest & _BEFORE:
            return _IMPOSSIBLE
        is_old = highest + (sender.window if sender.window > _MIN_ACK_LAG else _MIN_ACK_LAG) - receiver.end & _BEFORE
    if sequence != sender.end and receiver.window:
        is_old |= end + receiver.window - sender.end & _BEFORE
    if sender.limit - sequence & _BEFORE:
        if is_old or is_strict or end + 1 - sender.limit & NUMBERS > receiver.window:
            return _IMPOSSIBLE
        # Record the data anyway: some senders exceed the window a little, and their receivers acknowledge that data.
        sender.end = end
        sender.is_waiting = True
        return _STALE
    if is_old:
        return _STALE
    if end != sender.end and sender.end - end & _BEFORE:
        sender.end = end
        sender.is_waiting = True
    if end != sequence and sender.limit - end & _BEFORE and receiver.window:
        receiver.window = receiver.window + end - sender.limit & NUMBERS
    _take_acknowledgment(sender, receiver, segment, acknowledgment, highest)
    if segment.kind == ACK:
        _count_repeats(tcp, segment, direction)
    return _FITS


def _take_acknowledgment(sender: Side, receiver: Side, segment: Segment, acknowledgment: int, highest: int) -> None:
    window = segment.window if segment.flags & SYN else segment.window << (sender.options & SCALE)
    reach = window if highest == acknowledgment else window + highest - acknowledgment & NUMBERS
    if reach > sender.window:
        sender.window = reach
    if segment.flags & ACK and (not sender.has_acknowledged or sender.acknowledged - acknowledgment & _BEFORE):
        sender.acknowledged = acknowledgment
        sender.has_acknowledged = True
    if not highest + window - receiver.limit & _BEFORE:
        # A closed window admits a probe of one byte.
        receiver.limit = highest + (window if window else 1) & NUMBERS
    if acknowledgment == receiver.end:
        receiver.is_waiting = False


def _count_repeats(tcp: Conversation, segment: Segment, direction: int) -> None:
    if (
        tcp.last_direction == direction
        and tcp.last_end == segment.end
        and tcp.last_acknowledgment == segment.acknowledgment
        and tcp.last_sequence == segment.sequence
        and tcp.last_window == segment.window
    ):
        tcp.repeats = min(tcp.repeats + 1, _MAX_REPEATS)
        return
    tcp.last_sequence = segment.sequence
    tcp.last_end = segment.end
    tcp.last_acknowledgment = segment.acknowledgment
    tcp.last_window = segment.window
    tcp.repeats = 0
