"""TCP header prediction leaves the same state as the general TCP tracking, or declines the segment and
changes nothing.
"""

from __future__ import annotations

from collections import Counter
from random import Random
from struct import pack

import pytest

from pyovn.vswitch.conntrack.entry import Conntrack, CtEntry, advance_all, begin, copy_conversation, join
from pyovn.vswitch.conntrack.key import Key
from pyovn.vswitch.conntrack.prediction import advance_usual, tcp_layout
from pyovn.vswitch.conntrack.validation import Segment, new_segment, read_segment
from pyovn.vswitch.datapath.ebpf.program.stages import ACK, FIN, RST, SYN, Stage, timeouts_of
from tests.vswitch.conntrack.frames import ip

PSH = 8
NUMBERS = 0xFFFFFFFF
TIMESTAMPS = b"\1\1\x08\x0a" + bytes(8)
SYN_OPTIONS = b"\1\3\3\2\1\1\4\2"
FLAGS = (ACK,) * 30 + (ACK | PSH,) * 10 + (FIN | ACK,) * 8
POLICIES = {0: timeouts_of({"tcp_established": 200, "tcp_fin_wait": 900, "tcp_retransmit": 7})}
ERRORS = (0,) * 40 + (1, -1, -500, 500, 70_000, -70_000, -300_000, 1 << 31)


def conversation(random: Random) -> list[tuple[bool, bytes]]:
    """A handshake and further TCP segments, a few of them wrong or repeated, each with whether it is a reply."""
    numbers = [random.choice((random.getrandbits(32), NUMBERS - 3000, (1 << 31) - 3000, 0)) for _ in range(2)]
    segments = []
    windows = (random.choice((1000, 60000, 60000)),) * 12 + (0, 0, 1, 500, 65535)
    usual = FLAGS + random.choice(((), (), (SYN,) * 9, (SYN, SYN | ACK, RST, FIN)))
    handshake = [(False, SYN), (True, SYN | ACK), (False, ACK)] * (random.random() < 0.9)
    for at, (is_reply, flags) in enumerate(
        [*handshake, (False, ACK), *((random.random() < 0.5, random.choice(usual)) for _ in range(16))]
    ):
        errors = ERRORS if at > 3 else (0,)
        sequence, acknowledgment = (
            numbers[side] + random.choice(errors) & NUMBERS for side in (is_reply, not is_reply)
        )
        sack = b"\1\1\5\x0a" + pack(">II", acknowledgment, acknowledgment + 9 & NUMBERS)
        options = SYN_OPTIONS if flags & SYN else random.choice((b"", TIMESTAMPS) * 5 + (sack,))
        size = 0 if flags & SYN else random.choice((0, 0, 1, 900, 1400))
        header = pack(">4xIIBBH4x", sequence, acknowledgment, 20 + len(options) << 2, flags, random.choice(windows))
        segments += [(is_reply, header + options + bytes(size))] * random.choice((1,) * 12 + (2, 5))
        numbers[is_reply] += (
            size + bool(flags & (SYN | FIN))
            if sequence == numbers[is_reply] & NUMBERS and (at < 2 or not flags & SYN)
            else 0
        )
    return segments


def segment_of(data: bytes) -> Segment | None:
    return read_segment(new_segment(), data, 0, len(data))


def opened(seed: int, first: bytes) -> tuple[Conntrack, list[CtEntry]]:
    """A tracker with random settings, and the entries of one connection in one or two zones."""
    random = Random(seed)
    segment = segment_of(first)
    assert segment is not None
    tracker = Conntrack(checks_sequence=random.random() < 0.3)
    keys = [Key(zone, 4, 6, 1, 2, 1000, 80) for zone in range(random.choice((1, 2)))]
    entries = [begin(tracker, key, segment, None, now=0.0, is_admitted=True) for key in keys]
    if random.random() < 0.9:
        join(entries[0], entries[-1])
    return tracker, entries


def advance(tracker: Conntrack, entries: list[CtEntry], is_reply: bool, data: bytes, now: float) -> None:
    if (segment := segment_of(data)) is not None:
        advance_all(tracker, [(each, is_reply, 0) for each in entries], segment, now)
        tracker.advanced.clear()


def state_of(entries: list[CtEntry]) -> list[tuple[object, ...]]:
    return [
        (each.state, each.expires, each.replied, each.assured, each.version, copy_conversation(each.tcp))
        for each in entries
    ]


@pytest.mark.parametrize("family", [4, 6])
def test_tcp_header_prediction_leaves_the_same_state_as_full_tcp_tracking(family: int) -> None:
    layout = tcp_layout(14, family == 4)
    predicted = Counter[int]()
    for seed in range(1000 * family, 1000 * family + 400):
        (_, first), *others = conversation(Random(seed))
        fast, fast_entries = opened(seed, first)
        general, general_entries = opened(seed, first)
        for now, (is_reply, data) in enumerate(others):
            fast.policies = general.policies = POLICIES if now > 5 and not seed % 5 else {}
            frame = ip(family, 1, 2, 6, data) + bytes(seed % 3)
            before = fast_entries[0].state
            is_predicted = advance_usual(
                fast, [(each, is_reply, 0) for each in fast_entries], layout, frame, float(now)
            )
            predicted[before] += is_predicted
            advance(general, general_entries, is_reply, data, float(now))
            if not is_predicted:
                advance(fast, fast_entries, is_reply, data, float(now))
            assert state_of(fast_entries) == state_of(general_entries), f"seed {seed}, segment {now + 1}"
    assert set(+predicted) == {Stage.TCP_ESTABLISHED, Stage.TCP_FIN_WAIT, Stage.TCP_CLOSE_WAIT, Stage.TCP_LAST_ACK}
    assert predicted.total() > 200
