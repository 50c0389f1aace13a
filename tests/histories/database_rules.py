"""The invariants for the randomized tests of database servers.

`databases.Site` reports each event to `Rules`, which raises `AssertionError` on a violation.
"""

from __future__ import annotations

import logging
from dataclasses import dataclass

from pyovn.core.machine import NEVER
from tests.histories.database_rows import NAME, READ_ONLY_PORT, ROLE_PORT, restorable, state_after, state_of, stored

AFTERMATH_S = 20
"""For how many seconds after a fault a dropped connection is still attributed to that fault."""

DELAYS = ("stall", "freeze", "throttle", "power cut")
"""The faults that delay messages."""


@dataclass
class Write:
    """A client's transaction. It carries a unique string as its comment, by which its commit is recognized."""

    client: object
    sent_at: float
    position: int | None = None
    """The index in `Rules.states` of the state that the transaction produced, or None if it has not committed."""
    abandoned_at: float | None = None


class Rules(logging.Handler):
    """Checks the invariants against a record of every state that the source server's database has had.

    It is also a log handler, to learn which connections the servers drop.
    """

    def __init__(self, simulation):
        super().__init__(logging.WARNING)
        self._simulation = simulation
        self.writes = {}
        self.states = []
        self._positions = {}
        self._stored = set()
        self._faults = {}
        """The end time of each fault, keyed by (host, kind). It is `NEVER` while the fault lasts."""
        self._seen = {}
        self._dropped = []
        self._may_insert = True

    # Events of the source server

    def had(self, database):
        """Record the source's current state."""
        self._record(state_of(database.tables))

    def _record(self, state):
        self._positions[state] = len(self.states)
        self._stored.add(stored(state))
        self.states.append(state)
        permissions = [dict(values) for table, _, values in state if table == "RBAC_Permission"]
        self._may_insert = all("insert_delete" in permission for permission in permissions)

    def opened(self, database):
        """Check that the source has every commit that anybody has heard of, even after a power cut."""
        is_complete = not self.states or stored(state_of(database.tables)) == stored(self.states[-1])
        assert is_complete, "an acknowledged commit is lost"
        self.had(database)

    def committed(self, database, committed):
        """Check a commit at the source server: its transaction ran only once, was permitted, and did not run long after
        its client had died.
        """
        write = self.writes.get(committed.comment)
        if write is not None:
            assert write.position is None, "a transaction ran twice"
            assert all(self._has_right(write.client, change) for change in committed.changes), (
                f"{write.client.name} lacks the right"
            )
            is_late = write.abandoned_at is not None and self._simulation.now > write.abandoned_at + 1
            assert not is_late or self._had_fault(write.sent_at, kinds=DELAYS), (
                "a transaction ran long after its client had left"
            )
            write.position = len(self.states) if database.schema.name == NAME else 0
        if database.schema.name == NAME:
            self._record(state_after(self.states[-1], committed.changes))

    def _has_right(self, client, change):
        if client.port == READ_ONLY_PORT or client.server == "backup":
            return False
        rows = [row for row in (change.old, change.new) if row is not None]
        is_own = change.table.__table__ == "Chassis" and all(row.name == client.name for row in rows)
        return client.port != ROLE_PORT or (is_own and (len(rows) == 2 or self._may_insert))

    def answered(self, word, reply):
        """Check that a transaction's reply agrees with whether it committed, and arrived after the monitor update for
        that commit.
        """
        write = self.writes[word]
        if reply.error == "canceled":
            assert write.position is None or self._had_fault(write.sent_at - AFTERMATH_S), (
                "a commit was not acknowledged"
            )
        elif reply.error is not None or any(result is None or "error" in result for result in reply.result):
            assert write.position is None, "a transaction that was refused has run"
        elif write.position is None:
            assert not any(result.get("count") or "uuid" in result for result in reply.result), (
                "an acknowledged transaction has not run"
            )
        else:
            assert self._positions.get(state_of(write.client.copy.tables), -1) >= write.position, (
                "a reply came before its update"
            )

    # Checks of relays, backups and replicas

    def check_server(self, host):
        """Check that a relay, or a backup that reports `connected`, serves only states that the source had."""
        database = host.database
        if database is None or (host.name == "backup" and not host.is_connected):
            return
        seen = (database, database.last_transaction_id)
        if self._seen.get(host) != seen:
            self._seen[host] = seen
            assert state_of(database.tables) in self._positions, (
                f"the {host.name} serves a state that the source never had"
            )

    def check_client(self, host):
        """Check that a replica has only states that the source had, reports each change, and drops no working
        connection.
        """
        changes = host.replica.take_changes()
        for change in changes:
            assert host.mirror.pop(change.uuid, None) is change.old, "a replica has changed without a report"
            host.mirror |= {} if change.new is None else {change.uuid: change.new}
        if changes:
            assert state_of(host.copy.tables) in self._positions, f"{host.name} has a state that the source never had"
        while host.replica.reasons:
            reason = host.replica.reasons.pop()
            assert not reason.startswith("protocol error"), reason
            if "inactivity probe" in reason:
                self._check_silent(host.server)
        while self._dropped:
            self._check_silent(self._dropped.pop())

    def _check_silent(self, peer):
        since = self._simulation.now - AFTERMATH_S
        is_explained = self._had_fault(since, (peer,), ("freeze", "power cut")) or self._had_fault(
            since, kinds=("stall",)
        )
        assert is_explained, f"the connection to {peer} was given up, though it was alive"

    def emit(self, record):
        """Record the peers that a server dropped after an unanswered inactivity probe."""
        if "inactivity probe" in record.getMessage():
            self._dropped.append(record.args[0].removeprefix("tcp:"))

    def check_backup(self, database):
        """Check that a backup file holds a state that the source had."""
        assert stored(state_of(database.tables)) in self._stored, "a backup has a state that the source never had"

    def check_restored(self, database, since):
        """Check that the source has had the backup's rows at or after the state with index `since`."""
        assert restorable(state_of(database.tables)) in map(restorable, self.states[since:]), (
            "a restore did not restore"
        )

    # Bookkeeping of faults

    def fault(self, host, kind, *, lasts=False):
        """Record a fault. With `lasts`, it begins now; otherwise it ends now."""
        self._faults[host, kind] = NEVER if lasts else self._simulation.now

    def ended(self, host, kind):
        """Record that a host's process has died, which abandons its transactions."""
        self.fault(host.name, kind, lasts=True)
        for write in self.writes.values():
            if write.client is host and write.abandoned_at is None:
                write.abandoned_at = self._simulation.now

    def started(self, host):
        """Record that a host's process has restarted, which ends its crash or power cut."""
        for kind in ("crash", "power cut"):
            if self._had_fault(NEVER, (host.name,), (kind,)):
                self.fault(host.name, kind)

    def had_power_cut(self, name):
        """Whether a host has ever lost power."""
        return (name, "power cut") in self._faults

    def _had_fault(self, since, hosts=None, kinds=None):
        faults = (key for key, end in self._faults.items() if end >= since)
        return any((hosts is None or host in hosts) and (kinds is None or kind in kinds) for host, kind in faults)
