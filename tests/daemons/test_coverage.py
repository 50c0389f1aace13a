"""Coverage counters: their totals, and their rates over five seconds, a minute and an hour."""

from __future__ import annotations

import os
import time
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import pytest

from pyovn.core.coverage import ALL, Counter, counter
from pyovn.core.management import CommandError
from pyovn.daemons.real.coverage import Coverage
from pyovn.daemons.real.program import log_long_iteration
from pyovn.runtime.io.loop import LONG_ITERATIONS, Loop
from tests.ovsdb.reference import program
from tests.runtime.processes import Place


def test_counter_returns_the_same_object_for_the_same_name() -> None:
    assert counter("test_only") is counter("test_only") is ALL.pop("test_only")


def test_parent_counter_includes_each_child_counter_only_once() -> None:
    counter("test_part", "test_whole").count += 2
    counter("test_part", "test_whole").count += 3
    counter("test_whole").count += 1
    counters = {name: ALL.pop(name) for name in ("test_part", "test_whole")}
    assert [Coverage(0.0, counters).read(name) for name in counters] == ["5\n", "6\n"]


def test_slow_event_loop_iterations_are_counted_and_logged_but_long_poll_waits_are_not(monkeypatch, caplog) -> None:
    now = [0.0]

    def take(seconds: float) -> list[object]:
        now[0] += seconds
        return []

    monkeypatch.setattr(time, "monotonic", lambda: now[0])
    monkeypatch.setattr(os, "times", lambda: SimpleNamespace(user=now[0] / 2, system=now[0] / 4))
    before = LONG_ITERATIONS.count
    durations = [0.1, 2.0, 0.9, 1.5, 0.0]
    with closing(Loop()) as loop, monkeypatch.context() as patch:
        patch.setattr(loop, "_epoll", SimpleNamespace(poll=lambda _: take(100.0)))
        loop.on_long_iteration = log_long_iteration
        loop.run(until=lambda: take(durations.pop(0)) or not durations)
    assert LONG_ITERATIONS.count - before == 2
    assert caplog.messages == [
        "Unreasonably long 2000ms poll interval (1000ms user, 500ms system)",
        "Unreasonably long 1500ms poll interval (750ms user, 375ms system)",
    ]


Rise = tuple[float, int]
RATES: list[tuple[list[Rise], float, tuple[str, str, str, int]]] = [
    ([(1.0, 10)], 4.0, ("0.0", "0.000", "0.0000", 10)),
    ([(1.0, 10)], 5.0, ("2.0", "0.167", "0.0000", 10)),
    ([(1.0, 10), (5.0, 5)], 10.0, ("1.0", "0.250", "0.0000", 15)),
    # After a long sleep, the increase is spread evenly over the time slept.
    ([(1.0, 60)], 60.0, ("1.0", "1.000", "0.0167", 60)),
    ([(1.0, 600)], 3600.0 * 3, ("0.1", "0.056", "0.0556", 600)),
]


@pytest.mark.parametrize(("rises", "end", "shown"), RATES)
def test_coverage_show_averages_rates_over_five_seconds_a_minute_and_an_hour(
    rises: list[Rise], end: float, shown: tuple[str, str, str, int]
) -> None:
    counters = {name: Counter(name) for name in ("one", "none")}
    coverage = Coverage(0.0, counters)
    for when, count in rises:
        coverage.turn(when)
        counters["one"].count += count
    header, line, unhit = coverage.show(end).splitlines()
    assert header.startswith("Event coverage, avg rate over last: 5 seconds, last minute, last hour,  hash=")
    lately, minute, hour, total = shown
    assert line == f"{'one':<24} {lately:>5}/sec {minute:>9}/sec {hour:>13}/sec   total: {total}"
    assert unhit == "1 events never hit"
    assert coverage.read("one") == f"{total}\n"
    with pytest.raises(CommandError, match="No such counter"):
        coverage.read("nope")


def test_database_server_increments_its_coverage_counters(tmp_path: Path) -> None:
    place = Place(tmp_path)
    assert place.start("ovsdb-server", "--no-dbs", "--remote=punix:db.sock").returncode == 0
    try:
        for _ in range(3):
            place.run("ovsdb-client", "transact", "unix:db.sock", '["_Server"]')
        assert place.appctl("coverage/read-counter", "ovsdb_transaction") == "3\n"
        assert int(place.appctl("coverage/read-counter", "unixctl_received")) == 2
        assert "jsonrpc_request" in place.appctl("coverage/show")
    finally:
        place.end()


def test_coverage_show_format_matches_upstream(tmp_path: Path) -> None:
    place = Place(tmp_path)
    server = program("ovsdb-server")
    words = ["--detach", "--no-chdir", "--pidfile", "--no-db", "-vconsole:off", "--remote=punix:db.sock"]
    assert place.program([server, *words]).returncode == 0
    place.started.append("ovsdb-server")
    try:
        theirs = place.appctl("coverage/show").splitlines()
        ours = Coverage(0.0, {}).show(0.0).splitlines()
        assert theirs[0].rpartition("=")[0] == ours[0].rpartition("=")[0]
        assert theirs[-1].partition(" ")[2] == ours[-1].partition(" ")[2]
    finally:
        place.end()
