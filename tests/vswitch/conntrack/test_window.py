"""Tests of TCP window tracking. tests/conntrack_oracle compares many more cases with Linux."""

from __future__ import annotations

import pytest

from pyovn.packet import slot
from pyovn.packet.packet import Packet
from pyovn.vswitch.conntrack import table as conntrack
from pyovn.vswitch.conntrack.entry import Conntrack, connections
from pyovn.vswitch.conntrack.table import ESTABLISHED, INVALID
from pyovn.vswitch.datapath.actions import Ct
from pyovn.vswitch.datapath.ebpf.program.stages import Stage
from tests.vswitch.conntrack.frames import tcp

FIN = 1
SYN = 2
RST = 4
ACK = 16
PORTS = (1000, 80)
BACK = (80, 1000)
ISN, THEIRS = 0xFFFFFFF0, 5000
"""The initial sequence numbers of client and server. The client's wraps around almost at once."""


def ct_state_of(tracker: Conntrack, frame: bytes) -> int:
    """Track and commit a frame, and return its `ct_state`."""
    packet = Packet(frame)
    conntrack.track(tracker, packet, Ct(5, True), 0.0)
    return packet.flow[slot.CT_STATE]


def connected(family: int, **how: bool) -> Conntrack:
    """A tracker with an established connection: both windows are 60,000 bytes, and the client has sent 1,000."""
    tracker = Conntrack(**how)
    ct_state_of(tracker, tcp(family, 1, 2, PORTS, SYN, seq=ISN, ack=0))
    ct_state_of(tracker, tcp(family, 2, 1, BACK, SYN | ACK, seq=THEIRS, ack=ISN + 1 & 0xFFFFFFFF))
    assert ct_state_of(tracker, tcp(family, 1, 2, PORTS, ACK, seq=ISN + 1, ack=THEIRS + 1, size=1000)) & ESTABLISHED
    return tracker


NEXT = ISN + 1001 & 0xFFFFFFFF
WRONG = {
    "beyond the window": (ACK, NEXT + 70_000, THEIRS + 1, 10),
    "before the window": (ACK, NEXT - 70_000 & 0xFFFFFFFF, THEIRS + 1, 10),
    "an acknowledgment of data that were never sent": (ACK, NEXT, THEIRS + 200_000, 10),
    "a reset inside the window": (RST, NEXT + 500, 0, 0),
    "a FIN beyond the window": (FIN | ACK, NEXT + 90_000, THEIRS + 1, 0),
}


@pytest.mark.parametrize("family", [4, 6])
@pytest.mark.parametrize("what", WRONG)
def test_segments_outside_the_window_are_invalid_only_with_sequence_checking(family: int, what: str) -> None:
    flags, seq, ack, size = WRONG[what]
    wrong = tcp(family, 1, 2, PORTS, flags, seq=seq, ack=ack, size=size)
    tracker = connected(family, checks_sequence=True)
    assert ct_state_of(tracker, wrong) & INVALID
    assert ct_state_of(tracker, tcp(family, 2, 1, BACK, ACK, seq=THEIRS + 1, ack=NEXT)) & ESTABLISHED
    assert [each.expires for each in connections(tracker)] == [432000]
    assert ct_state_of(connected(family), wrong) & ESTABLISHED


def test_ip_options_are_not_read_as_the_tcp_header() -> None:
    """The options look like a FIN with the expected numbers, and precede a plain ACK."""
    tracker = connected(4)
    fin, ack = (tcp(4, 1, 2, PORTS, flags, seq=NEXT, ack=THEIRS + 1) for flags in (FIN | ACK, ACK))
    assert ct_state_of(tracker, ack[:14] + b"\x4a\0\0\x3c" + ack[18:34] + fin[34:] + ack[34:]) & ESTABLISHED
    assert [each.state for each in connections(tracker)] == [Stage.TCP_ESTABLISHED]


def test_sequence_checking_accepts_an_ack_slightly_ahead_of_the_data() -> None:
    assert (
        ct_state_of(connected(4, checks_sequence=True), tcp(4, 1, 2, PORTS, ACK, seq=NEXT, ack=THEIRS + 9))
        & ESTABLISHED
    )


def test_syn_ack_with_a_wrong_ack_number_is_invalid_even_without_sequence_checking() -> None:
    tracker = Conntrack()
    ct_state_of(tracker, tcp(4, 1, 2, PORTS, SYN, seq=1000, ack=0))
    assert ct_state_of(tracker, tcp(4, 2, 1, BACK, SYN | ACK, seq=THEIRS, ack=2000)) & INVALID
    assert ct_state_of(tracker, tcp(4, 2, 1, BACK, SYN | ACK, seq=THEIRS, ack=1001)) & ESTABLISHED


def test_connection_picked_up_in_midstream_accepts_any_sequence_number() -> None:
    """The window scale is unknown without the handshake, so no segment may be rejected for its sequence number."""
    tracker = Conntrack(checks_sequence=True)
    ct_state_of(tracker, tcp(4, 1, 2, PORTS, ACK, seq=1000, ack=THEIRS))
    for start in range(0, 10_000_000, 1_000_000):
        assert ct_state_of(tracker, tcp(4, 2, 1, BACK, ACK, seq=THEIRS + start, ack=1000, size=1400)) & ESTABLISHED
