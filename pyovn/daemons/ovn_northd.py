"""The setup of `ovn-northd`, which compiles the northbound database into the southbound database (ovn-northd(8))."""

from __future__ import annotations

import logging
from collections.abc import Callable, Sequence
from functools import partial

from pyovn.cli.options import Option
from pyovn.core.failure import LeftOut
from pyovn.core.machine import NEVER
from pyovn.core.management import SET_REMOTES, CommandError, Later
from pyovn.core.paths import default_nb_db, default_sb_db
from pyovn.daemons.expiry import ExpiryWatch
from pyovn.daemons.problem_log import ProblemLog
from pyovn.daemons.process import DaemonProcess
from pyovn.daemons.standby import follow_lock, offer_left_out, offer_standby
from pyovn.daemons.take_over import OVERRIDE, Examination
from pyovn.daemons.upgrade_guard import UpgradeGuard
from pyovn.logical.version import INTERNAL_VERSION
from pyovn.northd import chassis_features, stopwatches
from pyovn.northd.northd import LOCK, Northd
from pyovn.northd.statistics import Statistics
from pyovn.northd.writebacks import reported_mistakes
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.client.replica import Replica
from pyovn.ovsdb.store import Store
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import GlobalOptions

OPTIONS = (
    Option(
        "ovnnb-db",
        "required",
        short="D",
        metavar="REMOTES",
        help="remotes of the northbound database, separated by commas",
    ),
    Option("ovnsb-db", "required", short="d", metavar="REMOTES", help="remotes of the southbound database"),
    Option("dry-run", help="start paused, and write nothing until the command resume"),
    Option(OVERRIDE, help="compile a database of a newer OVN release even if it uses features that are unknown here"),
)

LOOP = "ovn-northd-loop"
"""The name of the stopwatch for one iteration."""

MAX_PREVIEWS = 2
"""The maximum number of forked processes for previews at a time. Each copies the memory pages that it touches, which
may be most of the daemon's memory.
"""

log = logging.getLogger("ovn_northd")


class NorthdTask:
    """Runs the ovn-northd state machine in each loop iteration, logs status changes, and applies the probe interval to
    `replicas`.

    `replicas` holds the northbound and the southbound replica, or is empty if the databases are in this process. `trim`
    returns free memory to the system after bulk work.
    """

    def __init__(
        self,
        machine: Northd,
        replicas: Sequence[Replica],
        trim: Callable[[], None] = lambda: None,
        *,
        is_guarded: bool = False,
        upgrade_guard: UpgradeGuard | None = None,
    ) -> None:
        """With `is_guarded`, the instance pauses instead of compiling a newer release's database with features that it
        lacks. `upgrade_guard` pauses it in an older cloud.
        """
        self._upgrade_guard = upgrade_guard
        self._is_guarded = is_guarded
        self._examination: Examination | None = None
        """The examination of the northbound database while this instance is active."""
        self._machine = machine
        machine.on_northbound = self._examine_changes
        self._replicas = replicas
        self._trim = trim
        self._was_active = False
        self._problem_log = ProblemLog()
        self._is_checked = True
        """Whether the configuration problems have been logged since the last recomputation (`Northd.rounds`)."""

    def turn(self, now: float) -> bool:
        """Run ovn-northd.

        Configuration problems are computed while the database servers process the last transactions, so that they are
        known before the next recomputation reports its progress.
        """
        machine = self._machine
        if self._upgrade_guard and self._upgrade_guard.turn(now):
            # The request for the lock, or its release, needs another iteration.
            return True
        is_new = self._examine()
        if self._examination and self._examination.refusal is None:
            return is_new
        may_ask = bool(self._replicas) and not machine.pause_reasons
        asks = may_ask and follow_lock(machine, LOCK, self._replicas[1], [machine.nb])
        has_more = machine.is_waiting and not machine.work_ahead()
        if not has_more:
            self._tidy_up(now)
        transactions = machine.transactions
        rounds = machine.rounds
        machine.tick(now)
        if machine.rounds != rounds or machine.is_active is not self._was_active:
            self._log_status()
            self._is_checked &= machine.rounds == rounds
        # Do not use a query, which would do all the work that `work_ahead` has begun, before the transaction has been
        # sent.
        options = next((row.options for row in machine.nb.rows(nb.NBGlobal).values()), {})
        for replica in self._replicas:
            replica.reconnect.probe_every(options.get(GlobalOptions.northd_probe_interval, ""))
        return machine.transactions != transactions or asks or has_more or not self._is_checked

    def _examine(self) -> bool:
        """Keep the northbound database under examination while this instance is active, and pause if the database is
        refused. Returns whether an examination has begun.
        """
        machine = self._machine
        is_wanted = self._is_guarded and machine.is_active and not machine.paused
        if not is_wanted or (self._examination is not None and self._examination.is_outdated):
            self._end_examination()
        if not is_wanted:
            return False
        has_begun = self._examination is None
        if has_begun:
            self._examination = Examination(machine.nb)
        self._pause_if_refused()
        return has_begun

    def _examine_changes(self, changes: Sequence[Change]) -> None:
        if self._examination is not None:
            self._examination.follow(changes)
            self._pause_if_refused()

    def _pause_if_refused(self) -> None:
        if self._examination is not None and self._examination.refusal:
            log.error("%s", self._examination.refusal)
            self._machine.paused = True
            self._end_examination()

    def _end_examination(self) -> None:
        if self._examination is not None:
            self._examination.close()
            self._examination = None

    def due(self) -> float:
        guard_due = self._upgrade_guard.due() if self._upgrade_guard else NEVER
        return min(self._machine.due(), self._problem_log.due(), guard_due)

    def _log_status(self) -> None:
        machine = self._machine
        if machine.is_active is self._was_active:
            return
        self._was_active, self._problem_log = machine.is_active, ProblemLog()
        words = ("acquired", "active") if self._was_active else ("lost", "on standby")
        log.info("ovn-northd lock %s. This ovn-northd instance is now %s.", *words)
        if self._was_active:
            # Keep the previous instance's number of problems until this instance has checked the database.
            machine.count_problems(reported_mistakes(machine.nb.rows(nb.NBGlobal).values()))

    def _tidy_up(self, now: float) -> None:
        """Log configuration problems and trim memory.

        This is deferred until the transactions of a recomputation have been sent, so that it does not delay them.
        """
        machine = self._machine
        if not self._is_checked and self._was_active:
            problems = machine.problems
            self._problem_log.update(problems, now)
            machine.count_problems(len(problems))
        self._is_checked = True
        if machine.paused:
            # A paused instance would not notice that a problem has been fixed.
            self._problem_log = ProblemLog()
        self._problem_log.warn(now)
        if machine.had_bulk and not machine.is_waiting:
            machine.had_bulk = False
            self._trim()


def setup(process: DaemonProcess) -> Northd:
    """Connect to both databases and start compiling."""
    northbound = process.options.last("ovnnb-db", default_nb_db(process.env))
    southbound = process.options.last("ovnsb-db", default_sb_db(process.env))
    replicas = (
        process.replica(nb, northbound, leader_only=True),
        process.replica(sb, southbound, leader_only=True, lock=LOCK),
    )
    machine = drive(process, *replicas, replicas[1].want_lock)
    process.loop.add(ExpiryWatch(process))

    def set_remotes(words: Sequence[str]) -> str:
        for replica, remotes in zip(replicas, words, strict=True):
            replica.set_remotes(process.remotes(remotes))
        return ""

    process.commands.register(SET_REMOTES, set_remotes, min_args=2, max_args=2, usage="NB SB")
    offer_why(process, machine, (northbound, southbound))
    offer_previews(process, machine, (northbound, southbound))
    return machine


def offer_why(process: DaemonProcess, machine: Northd, remotes: Sequence[str]) -> None:
    """Register the command that answers `pyovn why` about the databases at these remotes.

    Its modules are imported on the first request.
    """

    def answer(words: Sequence[str]) -> str:
        with LeftOut(lambda: "the answer to pyovn why"):
            from pyovn.commands.why.resident import reply

            return reply(
                machine.nb, machine.sb, remotes, words[0], is_compiled=machine.has_compiled and not machine.is_waiting
            )
        return ""

    process.commands.register("pyovn/why", answer, min_args=1, max_args=1, usage="REQUEST")


def offer_previews(process: DaemonProcess, machine: Northd, remotes: Sequence[str]) -> None:
    """Register `pyovn/preview`, which serves `ovn-nbctl --preview` and `--check` in a forked process, and
    `pyovn/test-fix`, which does so for the fix of `pyovn why`. An empty reply tells the client to compute the result
    itself.
    """
    forks: list[Later] = []

    def tried(request: str) -> str:
        from pyovn.cli.answers.preview import on_compiler

        return on_compiler(machine, remotes[1], request)

    def tested(request: str) -> str:
        from pyovn.commands.why.resident import with_tested_fix

        return with_tested_fix(machine, remotes, request)

    def answer(work: Callable[[str], str], words: Sequence[str]) -> str | Later:
        forks[:] = [each for each in forks if not each.done]
        later = (
            process.fork("ovn-preview", partial(work, words[0]))
            if machine.has_compiled and len(forks) < MAX_PREVIEWS
            else None
        )
        forks.extend(filter(None, [later]))
        return later or ""

    for command, work in (("pyovn/preview", tried), ("pyovn/test-fix", tested)):
        process.commands.register(command, partial(answer, work), min_args=1, max_args=1, usage="REQUEST")


def drive(process: DaemonProcess, nb_store: Store, sb_store: Store, want_lock: Callable[[str | None], None]) -> Northd:
    """Create the ovn-northd state machine on these stores, and add it to the loop with its commands.

    For `want_lock`, see `register`.
    """
    machine = Northd(nb_store, sb_store, process.world.now_ms)
    machine.paused = "dry-run" in process.options
    replicas = [store for store in (nb_store, sb_store) if isinstance(store, Replica)]
    is_guarded = OVERRIDE not in process.options
    task = NorthdTask(
        machine, replicas, process.trim, is_guarded=is_guarded, upgrade_guard=UpgradeGuard(machine, want_lock)
    )
    process.add_timed(LOOP, task, *stopwatches.ALL)
    # Log this only once the loop runs, because callers treat console output during start-up as an error.
    process.loop.post(lambda: log.info("OVN internal version is : [%s]", INTERNAL_VERSION))
    register(process, machine, want_lock)
    return machine


def register(process: DaemonProcess, machine: Northd, want_lock: Callable[[str | None], None]) -> None:
    """Register the daemon's own commands; `want_lock` requests the southbound database's lock, or (None)
    releases it.
    """
    statistics = Statistics(machine.db)
    machine.on_round = statistics.close_round
    offer = process.commands.register
    offer_standby(
        process.commands,
        machine,
        LOCK,
        want_lock,
        {"nb": machine.nb, "sb": machine.sb},
        pause_reasons=lambda: machine.pause_reasons,
    )
    offer("inc-engine/show-stats", lambda words: _show(statistics, words), max_args=2, usage="[NODE [COUNTER]]")
    offer("inc-engine/clear-stats", lambda _: statistics.clear())
    offer("inc-engine/recompute", lambda _: _recompute(machine))
    offer("debug/chassis-features-list", lambda _: chassis_features.shown(machine.db))
    offer("parallel-build/get-n-threads", lambda _: "1\n")
    offer_left_out(process.commands, lambda: machine.left_out)
    offer("debug/problems", lambda _: "".join(f"{item.text}\n" for item in machine.problems))


def _recompute(machine: Northd) -> str:
    machine.compare_everything()
    return ""


def _show(statistics: Statistics, words: Sequence[str]) -> str:
    try:
        return statistics.show(words)
    except ValueError as error:
        raise CommandError(str(error)) from None
