"""`Reconnect`: backoff, inactivity probes and skipping remotes."""

from __future__ import annotations

from collections import Counter

import pytest

from pyovn.core.machine import NEVER
from pyovn.ovsdb.protocol.reconnect import Action, Reconnect, shuffled


def attempts(life: Reconnect, count: int) -> list[tuple[float, str]]:
    """The (time, remote) of the first `count` connection attempts, if each fails at once."""
    times_and_remotes: list[tuple[float, str]] = []
    while len(times_and_remotes) < count:
        now = life.due()
        assert life.run(now) is Action.CONNECT
        times_and_remotes.append((now, life.remote))
        life.closed(now)
    return times_and_remotes


BACKOFFS = [
    (["a"], [(0, "a"), (1, "a"), (3, "a"), (7, "a"), (15, "a"), (23, "a")]),
    (["a", "b"], [(0, "a"), (0, "b"), (1, "a"), (1, "b"), (3, "a"), (3, "b")]),
]


@pytest.mark.parametrize(("remotes", "made"), BACKOFFS)
def test_reconnects_back_off(remotes: list[str], made: list[tuple[float, str]]) -> None:
    assert attempts(Reconnect(remotes), len(made)) == made


def test_stalled_connection_attempt_times_out() -> None:
    life = Reconnect(["a"])
    life.run(0)
    assert life.run(0.9) is None
    assert life.run(1.0) is Action.DISCONNECT


@pytest.mark.parametrize(("held_s", "pause_s"), [(0.5, 1.0), (100.0, 0.0)])
def test_reconnection_is_immediate_only_after_a_long_lived_connection(held_s: float, pause_s: float) -> None:
    life = Reconnect(["a"], probe_interval_s=0)
    life.run(0)
    life.opened(0)
    life.closed(held_s)
    assert life.due() == held_s + pause_s


def test_idle_connection_is_probed_and_then_closed() -> None:
    life = Reconnect(["a"], probe_interval_s=5)
    life.run(0)
    life.opened(0)
    life.activity(2)
    assert (life.run(6.9), life.run(7)) == (None, Action.PROBE)
    life.activity(8)
    assert (life.run(12.9), life.run(13), life.run(17.9), life.run(18)) == (None, Action.PROBE, None, Action.DISCONNECT)


def test_idle_connection_stays_open_when_probes_are_disabled() -> None:
    life = Reconnect(["a"], probe_interval_s=0)
    life.run(0)
    life.opened(0)
    assert life.due() == NEVER


def test_client_connects_to_the_next_remote_at_once_after_rejecting_a_server() -> None:
    life = Reconnect(["a", "b"])
    life.run(0)
    life.opened(0)
    life.skip(0)
    assert (life.due(), life.run(0), life.remote) == (0, Action.CONNECT, "b")
    life.opened(0)
    life.skip(0)
    assert life.due() >= 1


SETTINGS = [
    ("tcp:127.0.0.1:1", "", 5.0),
    ("unix:s", "", 0.0),
    ("unix:s", "x", 0.0),
    ("tcp:127.0.0.1:1", "-1", 5.0),
    ("unix:s", "7000", 7.0),
    ("tcp:127.0.0.1:1", "0", 0.0),
    ("tcp:127.0.0.1:1", "5", 1.0),
]


@pytest.mark.parametrize(("remote", "setting", "interval_s"), SETTINGS)
def test_option_sets_the_probe_interval(remote: str, setting: str, interval_s: float) -> None:
    life = Reconnect([remote])
    life.probe_every(setting)
    assert life.probe_interval_s == interval_s


def test_client_that_was_stalled_sends_one_more_probe_before_disconnecting():
    life = Reconnect(["tcp:a"])
    life.opened(0.0)
    assert [life.run(now) for now in (5.0, 30.0, 34.0, 60.0)] == [Action.PROBE, Action.PROBE, None, Action.DISCONNECT]


def test_clients_spread_evenly_over_servers():
    firsts = Counter(shuffled("abc", str(salt))[0] for salt in range(900))
    assert all(250 < firsts[server] < 350 for server in "abc")
    assert shuffled("abc", "salt") == shuffled("cab", "salt")


@pytest.mark.parametrize("dead", ["a", "b", "c"])
def test_backoff_does_not_grow_while_members_answer_but_have_no_leader(dead) -> None:
    reconnect = Reconnect(["a", "b", "c"])
    longest = 0.0
    for _ in range(30):
        now = reconnect.due()
        assert reconnect.run(now) is Action.CONNECT
        if reconnect.remote == dead:
            reconnect.closed(now)
        else:
            reconnect.opened(now)
            reconnect.skip(now)
        longest = max(longest, reconnect.due() - now)
    assert longest == reconnect.min_backoff_s
