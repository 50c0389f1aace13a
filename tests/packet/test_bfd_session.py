"""BFD sessions: two ends on a simulated link that may lose packets, in simulated time."""

from __future__ import annotations

from dataclasses import dataclass, field
from itertools import pairwise

import pytest

from pyovn.core.machine import NEVER
from pyovn.packet.bfd import ADMIN_DOWN, DOWN, FINAL, INIT, POLL, UP, Bfd, build, parse
from pyovn.packet.bfd_session import CONCATENATED, EXPIRED, NO_DIAGNOSTIC, SIGNALED, Session, Terms


@dataclass
class Wire:
    """Two connected sessions.

    `passed` logs all sent packets, and `cut` holds the indexes of the ends whose packets are lost.
    """

    ends: tuple[Session, Session] = field(default_factory=lambda: (Session(0xA1), Session(0xB2)))
    now: float = 0.0
    cut: set[int] = field(default_factory=set)
    passed: list[tuple[float, int, Bfd]] = field(default_factory=list)

    def run(self, seconds: float) -> None:
        """Advance the clock, delivering each packet at once."""
        end = self.now + seconds
        while (due := min(session.due() for session in self.ends)) <= end:
            self.now = max(self.now, due)
            for number, session in enumerate(self.ends):
                session.tick(self.now)
                self._deliver(number, session)
        self.now = end

    def _deliver(self, number: int, session: Session) -> None:
        for packet in session.take():
            self.passed.append((self.now, number, packet))
            if number not in self.cut:
                other = self.ends[1 - number]
                other.receive(parse(build(packet)), self.now)
                self._deliver(1 - number, other)

    @property
    def states(self) -> tuple[int, int]:
        return self.ends[0].state, self.ends[1].state


def test_both_ends_come_up_and_negotiate_the_faster_interval() -> None:
    wire = Wire()
    wire.run(4)
    assert wire.states == (UP, UP)
    assert {packet.flags for _, _, packet in wire.passed} == {0, POLL, FINAL}
    assert all(end.remote.min_tx_us == 100_000 and end.diagnostic == NO_DIAGNOSTIC for end in wire.ends)


def test_interval_has_at_most_25_percent_jitter() -> None:
    wire = Wire((Session(1), Session(2, Terms(min_rx_us=300_000))))
    wire.run(10)
    wire.passed.clear()
    wire.run(20)
    times = [at for at, number, packet in wire.passed if number == 0]
    gaps = [after - before for before, after in pairwise(times)]
    assert min(gaps) >= 0.225 - 1e-9 and max(gaps) <= 0.3 + 1e-9 and len(set(gaps)) > 3


@pytest.mark.parametrize("multiplier", [1, 3, 5])
def test_session_goes_down_after_the_detection_time(multiplier: int) -> None:
    wire = Wire((Session(1), Session(2, Terms(multiplier=multiplier))))
    wire.run(5)
    wire.cut = {0, 1}
    last_received_at = max(at for at, number, _ in wire.passed if number == 1)
    while wire.ends[0].state == UP:
        wire.run(0.01)
    assert wire.now - last_received_at == pytest.approx(multiplier * 1.0, abs=0.02)
    assert (wire.ends[0].diagnostic, wire.ends[0].remote.state) == (EXPIRED, DOWN)


def test_one_way_loss_is_signaled_to_the_peer() -> None:
    wire = Wire()
    wire.run(5)
    wire.cut = {1}
    wire.run(5)
    assert wire.ends[0].diagnostic == EXPIRED and wire.ends[1].diagnostic == SIGNALED
    assert UP not in wire.states
    wire.cut = set()
    wire.run(3)
    assert wire.states == (UP, UP)


def test_a_restarted_peer_is_noticed_at_once() -> None:
    wire = Wire()
    seen = []
    wire.run(5)
    wire.ends = (wire.ends[0], Session(0xB2))
    wire.ends[0].on_change = lambda: seen.append(wire.ends[0].state)
    wire.run(0.01)
    assert seen[0] == DOWN
    wire.run(3)
    assert wire.states == (UP, UP)


def test_concatenated_path_down_diagnostic_stops_forwarding_on_the_peer() -> None:
    wire = Wire()
    wire.run(5)
    wire.ends[1].offer(Terms(diagnostic=CONCATENATED), wire.now)
    wire.run(2)
    assert wire.states == (UP, UP)
    assert not wire.ends[0].forwarding and wire.ends[1].forwarding


def test_no_packets_are_sent_to_a_peer_whose_min_rx_is_zero() -> None:
    session = Session(1)
    session.receive(Bfd(ADMIN_DOWN, 3, 2, 1, 1, 0), 0.0)
    session.expires_at = NEVER
    assert session.due() == NEVER


IGNORED = [
    Bfd(UP, 3, 9, 4711, 1, 1),  # Your Discriminator belongs to another session.
    Bfd(UP, 3, 9, 0, 1, 1),  # State Up, but Your Discriminator is zero.
    Bfd(INIT, 3, 9, 0, 1, 1),
]


@pytest.mark.parametrize("packet", IGNORED)
def test_packet_with_a_wrong_or_missing_your_discriminator_is_ignored(packet: Bfd) -> None:
    session = Session(1)
    session.receive(packet, 0.0)
    assert session.state == DOWN and session.remote.my_discriminator == 0


def test_each_state_change_is_reported_once() -> None:
    wire = Wire()
    states = []
    wire.ends[0].on_change = lambda: states.append(wire.states[0])
    wire.run(10)
    assert states[-1] == UP and len(states) <= 5
    states.clear()
    wire.run(60)
    assert not states


FAST = Terms(100_000, 100_000)
SLOW_TX = Terms(1_000_000, 100_000)
SLOW_RX = Terms(100_000, 1_000_000)


@pytest.mark.parametrize(
    ("before", "after", "peer", "loser"),
    [(SLOW_RX, FAST, SLOW_RX, 0), (FAST, SLOW_TX, FAST, 0), (SLOW_TX, Terms(1_000_000, 1_000_000), FAST, 1)],
    ids=["shorter min_rx, poll lost", "longer min_tx, poll lost", "longer min_rx, final lost"],
)
@pytest.mark.parametrize("moment", [10.0, 10.3, 10.6])
def test_session_survives_a_lost_packet_of_a_poll_sequence(
    before: Terms, after: Terms, peer: Terms, loser: int, moment: float
) -> None:
    wire = Wire((Session(1, before), Session(2, peer)))
    wire.run(moment)
    wire.passed.clear()
    wire.ends[0].offer(after, wire.now)
    wire.cut = {loser}
    wire.run(0)
    wire.cut = set()
    wire.run(8)
    assert {packet.state for _, _, packet in wire.passed} == {UP}
    assert (wire.ends[0].min_tx_us, wire.ends[0].min_rx_us) == after[:2]


def test_change_during_a_poll_sequence_gets_a_sequence_of_its_own() -> None:
    wire = Wire((Session(1, FAST), Session(2, FAST)))
    ours, theirs = wire.ends
    wire.run(5)
    ours.offer(SLOW_RX, wire.now)
    ours.tick(wire.now)
    (poll,) = ours.take()
    theirs.receive(poll, wire.now)
    ours.offer(SLOW_TX, wire.now)
    (final,) = theirs.take()
    ours.receive(final, wire.now)
    assert ours.is_polling and ours.interval_s == 0.1
    wire.run(5)
    assert wire.states == (UP, UP) and (ours.interval_s, theirs.interval_s) == (1.0, 0.1)


@pytest.mark.parametrize("number", [-1, 0, 1 << 63])
def test_terms_that_no_packet_can_carry_are_clamped(number: int) -> None:
    wire = Wire((Session(1, Terms(number, number, number)), Session(2)))
    wire.run(1)
    wire.ends[1].offer(Terms(number, number, number), wire.now)
    wire.run(1)
    sent = {(packet.multiplier, packet.min_rx_us) for _, end, packet in wire.passed if end == 0}
    assert sent == {(255, 2**32 - 1) if number > 0 else (1, 0)}
