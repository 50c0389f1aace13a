"""Resolves a conflict between two machines that use the same chassis name, so that they do not undo each other's writes
forever.

A Chassis row that describes another machine is either left over, as after a change of address, or in use. To find out,
an instance of ovn-controller starts an election: it writes a key with its rank into `Chassis_Private.external_ids`, and
every live instance of that name adds its own key. An instance that already uses the row ranks first; ties go to the
instance that started first. An instance that sees a better rank loses. An instance that has not lost after `ELECTION_S`
wins, and deletes the keys.

- An instance that has not used the row writes nothing but its key until it has won. The others go on working meanwhile.
- The first write of each instance deletes the keys that it has seen, and live instances write theirs again. So no dead
  instance wins.
- The loser writes nothing until the Chassis row has been missing for `VACANCY_S`, its own name changes, or it is
  restarted.
- If the instance that uses the row answers too late, both use the row. Each then notices the other's writes, and a new
  election ends the conflict.
- The winner reports the latest loser as one of its problems, because nothing else in the databases shows that machine.
- Upstream's ovn-controller never answers. A winner whose row is overwritten right after the election therefore gives
  up.
"""

from __future__ import annotations

import logging
from collections import Counter
from typing import NamedTuple

from pyovn.controller.facts import NAMESAKE, Fact, Namesake, process
from pyovn.controller.host.chassis import hostname
from pyovn.controller.host.settings import chassis_name, encap_ips
from pyovn.core.machine import NEVER
from pyovn.ovsdb.operation import Mutate, Mutation, Operation, by_uuid
from pyovn.query import Engine, query
from pyovn.schemas import sb

log = logging.getLogger("chassis")

ELECTION_S = 5.0
VACANCY_S = 600.0
"""Seconds that the Chassis row must be missing before the loser takes the name. This is long enough for the winner to
reboot.
"""
KEY_PREFIX = "ovn-candidate-"
MAX_RELEASES = 3
"""An election starts if this host must release the same port this many times within `ELECTION_S`. This detects a cloned
machine, which has the same hostname and addresses.
"""


class Machine(NamedTuple):
    """A machine as a Chassis row describes it."""

    hostname: str
    ips: frozenset[str]

    def __str__(self) -> str:
        return f"{self.hostname} at {','.join(sorted(self.ips))}"

    def resembles(self, other: Machine) -> bool:
        """Whether both have the same hostname and, if they have tunnel endpoints, share one."""
        return self.hostname == other.hostname and not (self.ips and other.ips and self.ips.isdisjoint(other.ips))


class Registered(NamedTuple):
    """The contents of the Chassis and Chassis_Private rows that have this host's chassis name."""

    machine: Machine
    private: str | None
    candidates: dict[str, str]
    """The election keys in `Chassis_Private.external_ids`. Each value is the candidate's rank, a space, and a
    description of its machine. The rank that sorts first as text wins.
    """


@query
def this_machine(db: Engine) -> Machine:
    """This machine, as its Chassis row should describe it."""
    return Machine(hostname(db), frozenset(encap_ips(db)))


@query
def registered(db: Engine) -> Registered | None:
    """The rows of this host's chassis name. None if there is no such chassis."""
    name = chassis_name(db) or ""
    row = next((db.get(sb.Chassis, ref) for ref in db.find(sb.Chassis, "name", name)), None)
    private = next((db.get(sb.ChassisPrivate, ref) for ref in db.find(sb.ChassisPrivate, "name", name)), None)
    if row is None:
        return None
    ips = frozenset(encap.ip for encap in (db.get(sb.Encap, ref) for ref in row.encaps) if encap)
    keys = {key: value for key, value in private.external_ids.items() if key.startswith(KEY_PREFIX)} if private else {}
    return Registered(Machine(row.hostname, ips), private.uuid if private else None, keys)


class Ownership:
    """The state of this ovn-controller in elections for its chassis name."""

    def __init__(self, db: Engine) -> None:
        self._db = db
        self.rival = ""
        """A description of the other machine that has, or may have, the chassis name. While this is set, ovn-controller
        claims no ports and leaves the Chassis row alone.
        """
        self.has_lost = False
        """Whether this host has lost the chassis name to `rival`."""
        self._vacant_at = NEVER
        """The time at which this host, having lost the election, may take the chassis name if the Chassis row stays
        missing.
        """
        self._name: str | None = None
        self._own: set[Machine] = set()
        """Every hostname and set of tunnel addresses that this machine has had under its current chassis name."""
        self._is_holder = False
        self._elections = 0
        self._ends = NEVER
        """The end of the current election."""
        self._stale: set[str] = set()
        """The election keys to delete: all that existed when the election began or ended."""
        self._leftover: Machine | None = None
        """After this host has won an election, the losing machine that the Chassis row still describes. None once the
        row is overwritten.
        """
        self._took_over_at = -NEVER
        self._releases: Counter[str] = Counter()
        self._releases_since = 0.0

    @property
    def _key(self) -> str:
        """This process's election key. It contains a MAC address that is random for each process."""
        facts = process(self._db)
        return f"{KEY_PREFIX}{facts.startup_ms}-{facts.bridge_mac}-{self._elections}"

    def follow(self, now: float, *, is_connected: bool) -> None:
        """Update the election from the rows.

        Without a connection no rival can answer, so the election restarts afterwards.
        """
        rows = registered(self._db)
        name = chassis_name(self._db)
        self._vacant_at = (
            min(self._vacant_at, now + VACANCY_S) if self.has_lost and rows is None and is_connected else NEVER
        )
        if name != self._name or now >= self._vacant_at:
            self._name = name
            self._own = set()
            self._is_holder = False
            self.has_lost = False
            self._ends = NEVER
        self._own.add(this_machine(self._db))
        if rows is None or not is_connected:
            self._ends = NEVER
        if self.has_lost:
            return
        if rows is None:
            self.rival = ""
        else:
            self._follow_rows(rows, now, is_connected=is_connected)

    def _follow_rows(self, rows: Registered, now: float, *, is_connected: bool) -> None:
        # A row without a hostname, as `ovn-sbctl chassis-add` creates it, belongs to no other machine, so treat it as
        # this host's.
        is_own = not rows.machine.hostname or any(map(rows.machine.resembles, self._own))
        if is_own and self._leftover:
            self._leftover = None
            self._took_over_at = now
        if not is_own and now < self._took_over_at + ELECTION_S:
            self._lose(str(rows.machine))
            return
        self._is_holder |= is_own
        self._stale &= rows.candidates.keys()
        if is_connected and (rows.candidates.keys() - self._stale or not (is_own or rows.machine == self._leftover)):
            self._begin(rows, now)
        if self._ends != NEVER:
            self._count(rows, now)
        if not self.has_lost:
            self.rival = "" if self._is_holder else str(rows.machine)

    def released(self, port: str, now: float) -> None:
        """Record that this host has released a port that was bound to its chassis."""
        if now > self._releases_since + ELECTION_S:
            self._releases = Counter()
            self._releases_since = now
        self._releases[port] += 1
        if self._releases[port] >= MAX_RELEASES and (rows := registered(self._db)):
            self._begin(rows, now)

    def _begin(self, rows: Registered, now: float) -> None:
        if self._ends == NEVER:
            self._ends = now + ELECTION_S
            self._stale = set(rows.candidates)
            self._elections += 1

    def _count(self, rows: Registered, now: float) -> None:
        if self._key in rows.candidates:
            self._stale = set()
            if (best := min(rows.candidates.values())) < rows.candidates[self._key]:
                self._lose(best.partition(" ")[2])
        elif rows.private:
            # Start the election timeout only when the other machines can see our key.
            self._ends = now + ELECTION_S
        if now < self._ends:
            return
        for key in sorted(rows.candidates.keys() - {self._key}):
            loser = Namesake(self._name or "", rows.candidates[key].partition(" ")[2])
            self._db.feed([Fact(Namesake, NAMESAKE, self._db.get(Namesake, NAMESAKE), loser)])
        if not self._is_holder:
            log.info("taking over the chassis %s from %s, which does not answer", self._name, rows.machine)
            self._leftover = rows.machine
        self._is_holder = True
        self._ends = NEVER
        self._stale = set(rows.candidates)

    def _lose(self, winner: str) -> None:
        self.rival = winner
        self.has_lost = True
        self._ends = NEVER
        self._stale = set()
        self._took_over_at = -NEVER
        log.error("%s", self.explanation())

    def explanation(self) -> str:
        """The message that explains why this host claims no ports while it has a `rival`."""
        if not self.has_lost:
            return f"the chassis {self._name} is registered by {self.rival}, which has {ELECTION_S:.0f} s to answer"
        return (
            f"another machine uses the chassis name {self._name} ({self.rival}), so this host claims no ports."
            " Give it a name of its own, with `ovn-ctl join --ovn-controller-system-id=NAME` or a new invitation"
        )

    def operations(self) -> list[Operation]:
        """The operations that write or delete election keys."""
        rows = registered(self._db)
        if rows is None or rows.private is None:
            return []
        changes = [Mutation("external_ids", "delete", tuple(sorted(self._stale)))] if self._stale else []
        if self._ends != NEVER and self._key not in rows.candidates:
            facts = process(self._db)
            rank = f"{int(not self._is_holder)}-{facts.startup_ms:015}-{facts.bridge_mac}"
            changes.append(Mutation("external_ids", "insert", {self._key: f"{rank} {this_machine(self._db)}"}))
        return [Mutate(sb.ChassisPrivate, by_uuid(rows.private), changes)] if changes else []

    def due(self, now: float) -> float:
        """The time at which the election ends, or at which a loser may take the unused chassis name.

        Neither happens while ovn-controller is paused.
        """
        return min((at for at in (self._ends, self._vacant_at) if at > now), default=NEVER)
