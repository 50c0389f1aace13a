"""Conditional monitoring of the southbound database: a host copies the rows that it needs (`needs.py`), or all with
`ovn-monitor-all`.

A row arrives some round trips before the rows that it refers to. The monitor conditions are computed from the newest
rows, in a separate query engine. The other queries get the rows with these invariants:

- A datapath is in use only when the replica has its ports and flows, and the address sets and port groups that the
  flows name (the fact `Copied`). So no port is claimed, forwards packets or is reported as installed before its ACLs.
  Nothing else waits for a new datapath.
- A datapath in use always has a state that the database once had. If a change makes it need further rows, its changes
  are held until these have arrived (`held_changes.py`). Linked datapaths and the ports that arrive on them wait too.
  Other claims, failover, BFD, MAC bindings and health checks continue.
- Every wait ends after a bounded number of round trips, however fast the database changes. If each reply from the
  server only reveals more missing rows, the host temporarily requests all rows of that kind, such as all address sets
  or all patch ports, so that none can be missing. A new datapath waits only briefly for the new datapaths linked to it.
  Startup and `nb_cfg` wait only as long as it can take to get the rows that existed at the time.

Without a connection no wait ends, and the datapaths keep their flows. They also do so while the database has no
SB_Global row, because it was then created anew. Once that row exists, the host waits for its rows as at startup.
"""

from __future__ import annotations

import logging
from collections import deque
from typing import NamedTuple

from pyovn.controller.binding.local_datapaths import LOCAL, local_levels, neighbors
from pyovn.controller.facts import CONDITIONAL, PROCESS, Conditional, Copied, Fact, Process
from pyovn.controller.held_changes import HeldChanges
from pyovn.controller.host.settings import is_on, open_vswitch
from pyovn.controller.lookahead import Lookahead
from pyovn.controller.needs import (
    ALL_LINKS,
    HOST,
    NEEDS,
    NOBODY,
    PARTICULAR,
    READ,
    REF_CHASSIS_NEEDS,
    AllLinks,
    Clause,
    all_rows,
    names_sets,
    ports_of_group,
    wider,
)
from pyovn.controller.ref_chassis import IN_PARTS, PARTS, WHOLE_COLUMN, InParts, WholeColumn, own_groups
from pyovn.controller.sequence_numbers import without_sequence_numbers
from pyovn.controller.subscription import Subscription
from pyovn.core.machine import NEVER
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.client.replica import Replica
from pyovn.ovsdb.store import Store
from pyovn.query import Change as AnyChange
from pyovn.query import Engine
from pyovn.schemas import sb
from pyovn.schemas.vswitch_settings import HostIds

log = logging.getLogger("main")

EMPTY_DATABASE = "the southbound database has no SB_Global row, so this host keeps its flows until ovn-northd fills it"

NARROW_ANSWERS = 2
"""If a datapath still lacks rows after this many replies to condition changes, the host widens its conditions, for
example to all address sets. Fetching a datapath group's flows and then their address sets takes two replies.
"""
WIDE_S = 300.0
"""The number of seconds for which a widened condition, such as a request for all address sets, stays in effect."""
NEIGHBOR_ANSWERS = 8
"""A new datapath that has its own rows waits at most this many server replies for the rows of the datapaths linked to
it.
"""
ANSWERS_PER_LINK = 3
"""The server replies needed to get from one datapath to a linked one: for the peer port, its gateway port, and the next
datapath's ports.
"""
OTHER_ANSWERS = 12 + NEIGHBOR_ANSWERS
"""The server replies needed to load all rows, besides `ANSWERS_PER_LINK` for each link: from the chassis to its ports,
and from the last datapath to its address sets.
"""

EVERYTHING = tuple((HOST, all_rows(table)) for table in PARTICULAR)


class _AwaitedCfg(NamedTuple):
    """A value of `nb_cfg`, and the number of server replies when it arrived."""

    nb_cfg: int
    since: int


class MonitorConditions:
    """Keeps the southbound monitor conditions up to date, and passes changes on when their rows are complete."""

    def __init__(self, store: Store, process: Process) -> None:
        self._store = store
        self._db = Engine()
        self._db.feed([Fact(Process, PROCESS, None, process)])
        self._has_parts = isinstance(store, Replica) and all(map(store.has_own_monitor, PARTS))
        self._subscription = Subscription(store, (*PARTICULAR, *PARTS) if self._has_parts else PARTICULAR)
        self._held = HeldChanges(self._db)
        self._lookahead = Lookahead(store, self._db)
        self._monitors_all = False
        self._wide_until: dict[Clause, float] = {}
        self._has_host_rows = False
        self._is_conditional = False
        """Whether the fact `Conditional` has been passed to ovn-controller's queries."""
        self._facts = [Fact(InParts, IN_PARTS, None, InParts())] if self._has_parts else []
        self._parts: list[Change] = []
        """The changes of the parts of `ref_chassis` that are not passed on yet."""
        self._copied: set[str] = set()
        self._loading: dict[str, int | None] = {}
        """The datapaths that are needed but not in use yet, each with the reply count at which its own rows were
        complete, or None.
        """
        self._waiting_since: dict[str, int] = {}
        """The datapaths whose changes are held, or that lack rows for which there is a wider condition (`wider`). The
        value is the number of server replies when the wait began.
        """
        self._exploring_since: dict[str, int] = {}
        """The datapaths that lack the peers of their patch ports, each with the number of server replies when its wait
        began.
        """
        self._awaited_cfgs: deque[_AwaitedCfg] = deque()
        """The values of `nb_cfg` for which rows may be missing."""
        self._nb_cfg: int | None = None
        self.is_database_empty = False
        """Whether the database has no SB_Global row."""
        self._is_gateway = False
        self._joining: list[str] = []
        """Those of the host's first HA chassis groups whose rows have not arrived yet. Later groups do not prolong the
        wait.
        """
        self.reconnections = 0
        """The number of times that the replica has resynchronized with a server."""
        self._is_cut_off = False
        self._quiet_until = 0.0
        """Until this time there is nothing to do without a change or a reply."""

    @property
    def asked(self) -> int:
        """The number of condition changes and searches that were sent."""
        return self._subscription.requests + self._lookahead.searches

    @property
    def is_complete(self) -> bool:
        """Whether ovn-controller has received its first complete state, and the rows that name this host."""
        return self._nb_cfg is not None and self._has_host_rows

    @property
    def met(self) -> bool:
        """Whether all needed rows have arrived and the replica is connected."""
        return self.is_complete and self._store.connected and not self._subscription.missing

    @property
    def is_loading(self) -> bool:
        """Whether southbound rows are still awaited that may make more ports or datapaths local."""
        if self._loading or self._held.subjects:
            return True
        return any(reason == NOBODY for reason, _ in self._subscription.missing)

    @property
    def is_joining(self) -> bool:
        """Whether the host has become a gateway, as after a clean restart, and still lacks rows of its routers."""
        return bool(self._joining) and not self._monitors_all

    @property
    def nb_cfg(self) -> int | None:
        """The latest `nb_cfg` whose rows have all arrived; None without a connection."""
        return self._nb_cfg if self._store.connected else None

    def is_current(self, datapath: str) -> bool:
        """Whether ovn-controller has the datapath's newest rows."""
        return self._store.connected and self.is_complete and datapath not in self._held.subjects

    def take_changes(self, host_changes: list[AnyChange], now: float) -> list[AnyChange]:
        """Given the changes of the host's database, request the missing rows.

        Returns the changes of rows and facts to pass on.
        """
        arrived = self._store.take_changes()
        # The next conditions wait for the end of the search, which thus counts as part of the server's reply.
        is_answered = self._lookahead.advance() and self._subscription.take_answer()
        changes = without_sequence_numbers(arrived)
        is_connected = self._store.connected
        if self._is_cut_off and is_connected:
            self.reconnections += 1
        self._is_cut_off = self._store.synced and not is_connected

        has_other_server = self._follow_server()
        has_input = changes or host_changes or is_answered or has_other_server or (arrived and not self.met)
        is_quiet = is_connected and not has_input and not self._subscription.can_ask
        if is_quiet and now < self._quiet_until:
            if arrived:
                self._follow_nb_cfg(is_consistent=True)
            return []

        # The parts of `ref_chassis` cannot be among the held changes. They have the table name and uuid of their group,
        # which identify a held row.
        parts = [change for change in changes if change.table in PARTS]
        others = [change for change in changes if change.table not in PARTS] if parts else changes
        self._parts += parts
        released = self._follow(others, host_changes, now, is_answered=is_answered, has_update=bool(arrived))
        self._quiet_until = self._next_narrowing() if is_quiet else 0.0
        if not is_connected or self._nb_cfg is None:
            # After a reconnection, the parts arrive before the rows that show whether the database is empty.
            return released
        parts, self._parts = self._parts, []
        return [*parts, *released]

    def _follow_server(self) -> bool:
        """Choose how to copy `ref_chassis` from this kind of server; returns whether the choice has changed."""
        if self._monitors_all:
            self._lookahead.test_server()
        old = self._db.get(WholeColumn, WHOLE_COLUMN)
        new = WholeColumn() if self._monitors_all and self._lookahead.is_refused else None
        if new != old:
            self._db.feed([Fact(WholeColumn, WHOLE_COLUMN, old, new)])
        return new != old

    def _next_narrowing(self) -> float:
        """The time at which the first widened condition expires."""
        deadlines = list(self._wide_until.values())
        if all_links := self._db.get(AllLinks, ALL_LINKS):
            deadlines.append(all_links.until)
        return min(deadlines, default=NEVER)

    def _follow(
        self, changes: list[Change], host_changes: list[AnyChange], now: float, *, is_answered: bool, has_update: bool
    ) -> list[AnyChange]:
        """Compute the conditions from the newest rows, send them, and return the changes that need not wait."""
        self._db.feed(host_changes)
        self._db.feed(change for change in changes if _may_change_needs(change))
        if open_vswitch(self._db) is None:
            self._held.hold(changes)
            return []

        self._lookahead.supersede(changes)
        if is_answered:
            self._lookahead.drop_hints()
            self._lookahead.add_hints()
        needs_changed = self._follow_needs()
        if not self._subscription.missing and self._lookahead.drop_hints():
            needs_changed |= self._follow_needs()
        if self._follow_links(now):
            needs_changed |= self._follow_needs()
        self._follow_waits(now)

        if self._subscription.ask():
            self._lookahead.ask(self._subscription.awaited)
            # An in-process database replies immediately, so check for the reply right away.
            is_answered |= self._subscription.take_answer()

        released = []
        if has_update or is_answered or needs_changed:
            released = self._release(changes)
            self._follow_groups()
        if self._nb_cfg is None:
            return []
        facts, self._facts = self._facts, []
        return [*released, *facts, *self._held.postpone_ports()]

    def _follow_groups(self) -> None:
        """Note the HA chassis groups that make this host a gateway, and forget each one when its rows have arrived."""
        was_gateway = self._is_gateway
        self._is_gateway = any(own_groups(self._db))
        if self._is_gateway is not was_gateway:
            self._joining = list(own_groups(self._db))
        if self._joining:
            self._joining = [group for group in self._joining if self._lacks_rows(group)]

    def _lacks_rows(self, group: str) -> bool:
        if ports_of_group(group) in self._subscription.missing:
            return True
        ports = (self._db.get(sb.PortBinding, ref) for ref in self._db.find(sb.PortBinding, "ha_chassis_group", group))
        return any(port and port.datapath in self._loading for port in ports)

    def _follow_links(self, now: float) -> bool:
        """Temporarily monitor all ports that link datapaths, if a datapath has waited too long for its peer ports.

        Returns whether this mode was switched on or off.
        """
        answers = self._subscription.answers
        exploring = {
            reason.datapath for reason, _ in self._subscription.missing if reason.datapath and not reason.is_essential
        }
        self._exploring_since = {datapath: self._exploring_since.get(datapath, answers) for datapath in exploring}

        old = self._db.get(AllLinks, ALL_LINKS)
        if old and now < old.until:
            return False
        is_late = any(answers > since + ANSWERS_PER_LINK for since in self._exploring_since.values())
        new = AllLinks(now + WIDE_S) if is_late else None
        if new != old:
            self._db.feed([Fact(AllLinks, ALL_LINKS, old, new)])
        return (new is None) != (old is None)

    def _follow_needs(self) -> bool:
        """Update the needed rows and datapaths; returns whether any have changed."""
        monitors_all = is_on(self._db, HostIds.ovn_monitor_all)
        needs_changed = monitors_all != self._monitors_all
        if needs_changed:
            self._monitors_all = monitors_all
            if monitors_all:
                self._subscription.note(EVERYTHING, ())
            else:
                self._subscription.note((), EVERYTHING)

        if self._has_parts and any(parts := self._db.take(REF_CHASSIS_NEEDS)):
            self._subscription.note(*parts)
            needs_changed = True
        if self._monitors_all:
            return needs_changed

        needs = self._db.take(NEEDS)
        local = self._db.take(LOCAL)
        self._subscription.note(*needs)
        self._loading.update((datapath, None) for datapath, _ in local.gained)
        for datapath, _ in local.lost:
            self._loading.pop(datapath, None)
            if datapath in self._copied:
                self._copied.remove(datapath)
                self._facts.append(Fact(Copied, datapath, Copied(datapath), None))
        return needs_changed or any(needs)

    def _follow_waits(self, now: float) -> None:
        """Request all rows of the missing kinds if a wait has lasted too long, and narrow the conditions later."""
        for clause in [clause for clause, until in self._wide_until.items() if until <= now]:
            del self._wide_until[clause]
            self._subscription.note((), [(NOBODY, clause)])

        answers = self._subscription.answers
        missing = self._subscription.missing
        kinds = [
            (reason.datapath, wide) for reason, clause in missing if reason.is_essential and (wide := wider(clause))
        ]
        if not kinds:
            self._waiting_since = {}
            return
        waiting = {datapath for datapath, _ in kinds} | self._held.subjects

        # Do not count the reply to the outstanding request: the new rows came after that request was sent, so its reply
        # cannot bring the rows that they refer to.
        since = self._subscription.answers_before_next_request
        self._waiting_since = {datapath: self._waiting_since.get(datapath, since) for datapath in waiting}
        if answers >= min(self._waiting_since.values()) + NARROW_ANSWERS or self._is_overdue():
            for clause in dict.fromkeys(wide for _, wide in kinds if wide not in self._wide_until):
                self._wide_until[clause] = now + WIDE_S
                self._subscription.note([(NOBODY, clause)], ())

    def _release(self, changes: list[Change]) -> list[Change]:
        """The southbound changes that flow computation may see now.

        Also marks new datapaths as `Copied` when their rows are complete.
        """
        reasons = {reason for reason, _ in self._subscription.missing}
        lacking = {reason.datapath for reason in reasons if reason.is_essential}
        self._has_host_rows = HOST not in reasons
        self._follow_nb_cfg(is_consistent=self._has_host_rows and lacking.isdisjoint(self._copied))
        if self._nb_cfg is None or not self._has_host_rows:
            # Hold all changes during startup, and whenever rows that this host needs for itself are missing. They are
            # missing for a while after the chassis name changes, and after the host starts to monitor all rows.
            self._held.hold(changes)
            released = []
        else:
            released = self._held.release(changes, lacking & self._copied)
            self._publish_mode()
        if self._has_host_rows:
            self._admit(lacking | self._held.subjects, {reason.datapath for reason in reasons})
        return released

    def _publish_mode(self) -> None:
        """Tell ovn-controller's queries when conditional monitoring begins or ends."""
        is_conditional = not self._monitors_all
        if is_conditional == self._is_conditional:
            return
        self._is_conditional = is_conditional
        if is_conditional:
            self._facts.append(Fact(Conditional, CONDITIONAL, None, Conditional()))
        else:
            self._facts.append(Fact(Conditional, CONDITIONAL, Conditional(), None))

    def _admit(self, incomplete: set[str], unexplored: set[str]) -> None:
        """Mark new datapaths as `Copied` once their own rows are complete.

        A datapath first waits up to `NEIGHBOR_ANSWERS` replies for its peer ports and for the rows of linked datapaths.
        """
        answers = self._subscription.answers
        for datapath, since in self._loading.items():
            if since is None and datapath not in incomplete:
                self._loading[datapath] = answers

        delayed = self._datapaths_leading_to(incomplete | unexplored)
        for datapath, since in list(self._loading.items()):
            if since is None or datapath in incomplete:
                continue
            if datapath in delayed and answers < since + NEIGHBOR_ANSWERS:
                continue
            del self._loading[datapath]
            self._copied.add(datapath)
            self._facts.append(Fact(Copied, datapath, None, Copied(datapath)))

    def _datapaths_leading_to(self, targets: set[str]) -> set[str]:
        """The loading datapaths that are among `targets`, or lead to one of those through other loading datapaths."""
        predecessors: dict[str, list[str]] = {}
        for datapath in self._loading:
            for neighbor in neighbors(self._db, datapath):
                predecessors.setdefault(neighbor, []).append(datapath)

        visited = set()
        unvisited = [datapath for datapath in self._loading if datapath in targets]
        while unvisited:
            datapath = unvisited.pop()
            visited.add(datapath)
            unvisited += predecessors.pop(datapath, ())
        return visited

    def _follow_nb_cfg(self, *, is_consistent: bool) -> None:
        """Advance `nb_cfg`. Startup is complete when it gets its first value."""
        if not self._store.synced:
            return
        newest = next((row.nb_cfg for row in self._store.rows(sb.SBGlobal).values()), None)
        queue = self._awaited_cfgs
        was_empty = self.is_database_empty
        self.is_database_empty = newest is None
        if newest is None:
            if not was_empty:
                # The hosts of a new cloud may well start before ovn-northd.
                log.log(logging.INFO if self._nb_cfg is None else logging.WARNING, "%s", EMPTY_DATABASE)
            self._nb_cfg = None
            queue.clear()
            return
        if not self._subscription.missing:
            self._nb_cfg = newest
            queue.clear()
            return

        last_seen = queue[-1].nb_cfg if queue else self._nb_cfg
        if newest != last_seen:
            queue.append(_AwaitedCfg(newest, self._subscription.answers))
        while is_consistent and self._is_overdue():
            self._nb_cfg = queue.popleft().nb_cfg

    def _is_overdue(self) -> bool:
        """Whether enough replies have arrived to fetch all rows of the oldest awaited `nb_cfg`.

        Any rows that are still missing then belong to later changes.
        """
        if not self._awaited_cfgs:
            return False
        answers = self._subscription.answers - self._awaited_cfgs[0].since
        if answers <= OTHER_ANSWERS:
            return False
        links = sum(1 for _ in local_levels(self._db))
        return answers > OTHER_ANSWERS + ANSWERS_PER_LINK * links


def _may_change_needs(change: Change) -> bool:
    if change.table is sb.LogicalFlow:
        return any(isinstance(row, sb.LogicalFlow) and names_sets(row) for row in (change.old, change.new))
    return change.table in READ
