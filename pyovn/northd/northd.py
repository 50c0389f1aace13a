"""`ovn-northd` as a state machine without I/O, working on a northbound and a southbound `Store`.

It writes only while it is active and synchronized with both databases. On standby it compiles too, with the numbers
that the active instance assigns. When it takes over, it reads all these numbers again, and sends only the differences
that the other instance has left.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from pyovn.catalogue.fault import Fault
from pyovn.core.caches import clear_caches
from pyovn.core.machine import NEVER
from pyovn.core.management import PauseReason
from pyovn.northd import stopwatches
from pyovn.northd.allotments import Fed
from pyovn.northd.allotted import Report, WithdrawnTag
from pyovn.northd.compilation import Compilation
from pyovn.northd.contents import COLLECTIONS
from pyovn.northd.problems.contents import PROBLEMS
from pyovn.northd.southbound.fail_closed import fail_closed
from pyovn.northd.tags import withdrawn_tags
from pyovn.northd.writebacks import WRITE_BACKS, stamped, write_backs
from pyovn.northd.writer import Writer
from pyovn.ovsdb.bulk import BULK, gc_paused
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.client.missing_columns import MissingColumns
from pyovn.ovsdb.client.replica import Replica
from pyovn.ovsdb.row import tables_of
from pyovn.ovsdb.store import Store, differences
from pyovn.query import Engine
from pyovn.schemas import nb, sb

LOCK = "ovn_northd"
"""The name of the southbound database lock. The ovn-northd that holds it is the active instance."""

READ_BY_QUERIES = {
    sb.Chassis, sb.ChassisPrivate, sb.Encap, sb.SBGlobal, sb.PortBinding, sb.MACBinding, sb.FDB, sb.DatapathBinding,
    sb.ServiceMonitor, sb.BFD, sb.IGMPGroup, sb.LearnedRoute,
}  # fmt: skip
"""The southbound tables that queries read. All other southbound tables are only compared with the desired rows."""

MAX_ROUNDS = 8
"""The maximum number of compile-and-write rounds in one tick. A tick needs another round when its own writes change
rows, usually two or three times.
"""

UNITS_A_TURN = 50
"""How many units of query work `work_ahead` does per loop iteration. The number is small, because each iteration must
also send part of a long transaction.
"""

MAX_SLEEP_S = 30.0
"""While rows age, the wall clock is read at least this often, because nothing announces that it has been set."""

MAX_BACKLOG = 10_000
"""An ovn-northd that does not compile empties the query engine's queues after this many changed rows, so that they do
not grow without limit.
"""


class Term:
    """One period in which this ovn-northd is active.

    The period begins with an empty transaction on each database, because a connection may be dead or lagging unnoticed.
    The server replies only after it has sent all pending updates, so this instance never acts on older rows than the
    previous ovn-northd saw.
    """

    def __init__(self, nb_store: Store, sb_store: Store) -> None:
        self._round_trips = nb_store.transact([]), sb_store.transact([])
        self.nb = Writer(nb_store, "northbound")
        self.sb = Writer(sb_store, "southbound")

    @property
    def is_busy(self) -> bool:
        """Whether a transaction is waiting for its reply."""
        if self.nb.is_busy or self.sb.is_busy:
            return True
        northbound, southbound = self._round_trips
        return not (northbound.done and southbound.done)


class Northd:
    """Compiles `nb` into `sb`.

    `wall_ms` returns the time of day, for time stamps and for the ages of learned addresses. It is read anew in every
    tick, because the system's clock can be set. Without it, `now` counts as the time of day.
    """

    def __init__(self, nb_store: Store, sb_store: Store, wall_ms: Callable[[], int] | None = None) -> None:
        self.nb = nb_store
        self.sb = sb_store
        self.wall_ms = wall_ms
        self._now = 0.0
        self._now_wall_ms = 0
        """The time of the last tick, by the event loop's clock and by the wall clock."""
        self.paused = False
        self.pause_reasons: list[PauseReason] = []
        """While there are any, this instance stays inactive. Unlike `paused`, they do not depend on the operator."""
        self.collections = COLLECTIONS
        """The logical flows to write. A tool that needs fewer in its copy of the databases sets this before the first
        tick.
        """
        self.transactions = 0
        """The number of transactions sent."""
        self.rounds = 0
        """The number of rounds that had changes to compile."""
        self.had_bulk = False
        """Set after a bulk update, which leaves much freed memory. The daemon returns that memory to the system and
        clears the flag.
        """
        self.db = Engine()
        self._term: Term | None = None
        self._compilation: Compilation | None = None
        """None if the next round must do a full recompute."""
        self._standby_steps: Iterator[None] | None = None
        """The rest of a standby's round."""
        self._report = Report()
        self._missing_columns = MissingColumns()
        """For the northbound database only. With a part of the southbound rows, traffic would stop."""
        self._has_changes = True
        """A database or setting has changed since the last comparison."""
        self._backlog = 0
        self._unfinished_at = NEVER
        """The time of the last tick, if that tick left work for the next tick or for the stores."""
        self.on_round: Callable[[bool], None] | None = None
        """A statistics hook, called after every round with True if the round was a full recompute."""
        self.on_northbound: Callable[[Sequence[Change]], None] | None = None
        """Called with northbound changes before they are compiled. It may set `paused` to prevent that."""

    # The `Machine` interface

    def receive(self, port: Any, data: Any, now: float) -> None:
        """Nothing is received: changes come through the stores."""

    def due(self) -> float:
        """Without changes, work is due only to retry failed writes and to remove expired rows."""
        term = self._term
        if term is None or term.is_busy:
            return self._unfinished_at
        return min(self._unfinished_at, term.nb.due(), term.sb.due(), self._next_expiry())

    def _next_expiry(self) -> float:
        """The time at which a MAC binding or FDB row expires, or at which to read the wall clock again."""
        if self._compilation is None:
            return NEVER
        expiry_ms = self._compilation.deadlines.due_ms(self._now_wall_ms)
        if expiry_ms is None:
            return NEVER
        remaining_s = (expiry_ms - self._now_wall_ms) / 1000
        return self._now + min(remaining_s, MAX_SLEEP_S)

    def _read_wall_clock(self, now: float) -> int:
        return int(1000 * now) if self.wall_ms is None else self.wall_ms()

    def take(self) -> list[Any]:
        """No effects: transactions go through the stores."""
        return []

    def tick(self, now: float) -> None:
        """Read changes and write the differences; does nothing if there are none."""
        self._now = now
        self._now_wall_ms = self._read_wall_clock(now)
        self._unfinished_at = NEVER
        if self.paused or not self.is_active:
            self._end_term()
        elif self._term is None:
            self._standby_steps = None
            self._term = Term(self.nb, self.sb)
            self._has_changes = True
            self._unfinished_at = now

        changed_rows = self._read_changes()
        term = self._term
        if term is None:
            if self._may_follow():
                self._follow(now)
            else:
                self._drain(changed_rows)
            return
        if term.is_busy:
            return
        if not self._has_changes and now < self.due():
            return

        old_compilation = self._compilation
        with gc_paused(changed_rows >= BULK):
            self._compile_and_write(term, now)
        self.rounds += 1
        if self.on_round is not None:
            self.on_round(self._compilation is not old_compilation)

    def _end_term(self) -> None:
        """Stop writing. A paused instance stops compiling too, because it may not understand the databases."""
        self._term = None
        compilation = self._compilation
        if compilation is None:
            return
        is_usable = compilation.stand_by()
        if self.paused or self.pause_reasons or not is_usable:
            self._drop_compilation()

    def _drop_compilation(self) -> None:
        self._compilation = None
        self._standby_steps = None
        self._has_changes = True

    @property
    def is_active(self) -> bool:
        """Both databases are connected, the lock is held, and there are no `pause_reasons`."""
        return self.nb.connected and self.sb.connected and self.sb.has_lock and not self.pause_reasons

    @property
    def has_compiled(self) -> bool:
        """Whether this instance is active and has compiled, so that further changes are incremental."""
        return self._compilation is not None and self._compilation.allotments is not None

    @property
    def is_waiting(self) -> bool:
        """Whether a database has yet to answer a transaction."""
        return self._term is not None and self._term.is_busy

    def work_ahead(self) -> bool:
        """Do a small part of the pending query work, including the search for problems, while waiting for a database.

        Returns True if no work is left.
        """
        return self._compilation is None or self.db.catch_up((PROBLEMS,), UNITS_A_TURN)

    @property
    def problems(self) -> list[Fault]:
        """Mistakes in northbound rows."""
        problems = list(self.db.items(PROBLEMS))
        if self._compilation is not None and self._compilation.allotments is not None:
            problems += self._compilation.allotments.problems
        return sorted(problems)

    @property
    def left_out(self) -> list[str]:
        """A line for each row that is left out because a database refuses it."""
        return [*self._term.sb.left_out, *self._term.nb.left_out] if self._term else []

    def count_problems(self, number: int) -> bool:
        """Set the problem count that the next tick writes to NB_Global; returns whether it has changed."""
        has_changed = self._set_report(replace(self._report, mistakes=number))
        self._has_changes |= has_changed
        return has_changed

    def compare_everything(self) -> None:
        """Force a full recompute in the next tick, which also retries the refused rows."""
        self._term = None
        self._drop_compilation()

    def move_to(self, nb_store: Store, sb_store: Store) -> None:
        """Continue on `nb_store`, which may have any rows, and on `sb_store`, a copy of the southbound database.

        The stores' pending changes are discarded. Operations that were sent but are missing from the copy are sent
        again. The wall clock is no longer read, so that no MAC binding or FDB row ages out.
        """
        self._read_changes()
        self._feed_northbound(list(differences(self.nb, nb_store, tables_of(nb).values())))
        self.nb = nb_store
        self.sb = sb_store
        self.wall_ms = None
        self.on_northbound = None
        self._term = None
        for store in (nb_store, sb_store):
            store.take_changes()
        if self._compilation is not None:
            self._compilation.southbound = sb_store

    def compile(self) -> Compilation:
        """Update the wanted southbound rows from the changes read so far."""
        with stopwatches.COMPILATION:
            if self._compilation is None:
                self._compilation = Compilation(self.db, self.sb, self.collections)
            self._compilation.compile()
        return self._compilation

    def _read_changes(self) -> int:
        """Read the changes of both databases; returns the number of changed rows."""
        northbound = self.nb.take_changes()
        southbound = self.sb.take_changes()
        if not northbound and not southbound:
            return 0
        self._has_changes = True
        if northbound and self.on_northbound is not None:
            self.on_northbound(northbound)

        self._feed_northbound(northbound)
        self.db.feed(change for change in southbound if change.table in READ_BY_QUERIES)
        if self._term is not None:
            self._term.nb.saw(northbound)
            self._term.sb.saw(southbound)
        if self._compilation is not None and not self._compilation.saw(southbound):
            self._drop_compilation()

        changed_rows = len(northbound) + len(southbound)
        self.had_bulk |= changed_rows >= BULK
        return changed_rows

    def _feed_northbound(self, changes: Sequence[Change]) -> None:
        """Give northbound changes to the engine, with the VLAN tags that they withdraw."""
        withdrawn = dict(withdrawn_tags(self.db, changes))
        self.db.feed(changes)
        for port, new in withdrawn.items():
            old = self.db.get(WithdrawnTag, port)
            if new != old:
                self.db.feed([Fed(WithdrawnTag, port, old, new)])

    def _may_follow(self) -> bool:
        """Whether to compile on standby. That begins once both databases have been read, and the lock is refused.

        An instance that is about to get the lock would compile twice, first without the numbers that it must assign.
        """
        if self.paused or self.pause_reasons:
            return False
        if self._compilation is not None:
            return True
        may_get_lock = isinstance(self.sb, Replica) and self.sb.awaits_lock_reply
        return self.nb.connected and self.sb.connected and not may_get_lock

    def _follow(self, now: float) -> None:
        """Take one step of a standby's round, and begin a round if the databases have changed."""
        if self._standby_steps is None and not self._has_changes:
            return
        is_long = self._compilation is None or self._standby_steps is not None
        with gc_paused(is_long):
            if self._compilation is None:
                self._compilation = Compilation(self.db, self.sb, self.collections)
            if self._standby_steps is None:
                self._has_changes = False
                self._standby_steps = self._compilation.follow((WRITE_BACKS, PROBLEMS))
            try:
                next(self._standby_steps)
            except StopIteration:
                self._standby_steps = None
                self.had_bulk |= is_long
        if self._standby_steps is not None or self._has_changes:
            self._unfinished_at = now

    def _drain(self, changed_rows: int) -> None:
        """Periodically drain the query engine's queues while this instance does not compile.

        An engine that has compiled before keeps queuing work and results. That work also fills the caches.
        """
        self._backlog += changed_rows
        if self._backlog >= MAX_BACKLOG:
            self._backlog = 0
            self.db.settle()
            self.db.rewind()
            clear_caches()

    def _compile_and_write(self, term: Term, now: float) -> None:
        """Compile and write until nothing differs, or a transaction is still waiting for its reply."""
        self._unfinished_at = NEVER
        for _ in range(MAX_ROUNDS):
            if self.paused:
                break
            needs_recompute = term.sb.conclude(now)
            needs_recompute |= term.nb.conclude(now)
            if needs_recompute:
                self._drop_compilation()
            compilation = self.compile()
            self._has_changes = self._write(term, compilation, now)
            if not self._has_changes:
                return
            self._read_changes()
            if term.is_busy:
                return
        self._unfinished_at = now

    def _write(self, term: Term, compilation: Compilation, now: float) -> bool:
        """Send the differences; returns whether there were any."""
        wall_ms = self._read_wall_clock(now)
        # Write nothing while NB_Global is missing. SB_Global would be deleted otherwise, and with it the southbound
        # server's remotes.
        sb_operations = compilation.operations(wall_ms) if self.nb.rows(nb.NBGlobal) else []
        wrote_sb = term.sb.write(sb_operations, now, partial(fail_closed, self.sb))

        # Leave a refused write of the problem report out of that report, because it would change the report again.
        lines = tuple(line for line in self.left_out if not re.search("external_ids.* in NB_Global", line))
        if lines != self._report.left_out:
            self._set_report(replace(self._report, left_out=lines))
        with stopwatches.WRITE_BACKS:
            nb_operations = self._missing_columns.leave_out(write_backs(self.db), self.nb.schema)
        wrote_nb = term.nb.write(nb_operations, now, partial(stamped, self.db, wall_ms))
        self.transactions += wrote_sb + wrote_nb
        return wrote_sb or wrote_nb

    def _set_report(self, report: Report) -> bool:
        """Replace the problem report; returns whether it has changed."""
        old_report = self._report
        if report == old_report:
            return False
        self._report = report
        self.db.feed([Fed(Report, report.uuid, old_report, report)])
        return True
