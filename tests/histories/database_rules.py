"""What must hold in every history of the servers. `Rules` is told what happens, and raises `AssertionError`."""

from __future__ import annotations

import logging
from dataclasses import dataclass

from pyovn.core.machine import NEVER
from tests.histories.database_rows import NAME, READ_ONLY_PORT, ROLE_PORT, restorable, state_of, stored

AFTERMATH_S = 20
"""For how long a fault may explain that a connection is given up."""

DELAYS = ("stall", "freeze", "throttle", "power cut")
"""The faults that keep news from arriving."""


@dataclass
class Write:
    """A client's transaction, which carries its word as a comment."""

    client: object
    sent_at: float
    position: int | None = None
    """The number of the state that it made."""
    abandoned_at: float | None = None


class Rules(logging.Handler):
    """Knows every state that the source has had. As a handler, it hears which connections servers drop."""

    def __init__(self, simulation):
        super().__init__(logging.WARNING)
        self._simulation = simulation
        self.writes = {}
        self.states = []
        self._positions, self._stored = {}, set()
        self._durable = 0
        """The number of the last state that is on disk for certain."""
        self._faults = {}
        """When each fault has ended, by host and kind; never, while it lasts."""
        self._seen = {}
        self._dropped = []
        self._may_insert = True

    # The source

    def had(self, database, *, is_durable=False):
        """The source has this state."""
        state = state_of(database.tables)
        self._positions[state] = len(self.states)
        self._stored.add(stored(state))
        self._durable = len(self.states) if is_durable else self._durable
        self.states.append(state)
        self._may_insert = all(row.insert_delete for row in database.tables["RBAC_Permission"].rows.values())

    def opened(self, database, *, after_power_cut):
        """The source has read its file."""
        allowed = self.states[self._durable :] if after_power_cut else self.states[-1:]
        assert not allowed or stored(state_of(database.tables)) in map(stored, allowed), "what was acknowledged is lost"
        self.had(database, is_durable=after_power_cut)

    def committed(self, database, committed):
        """The source has committed to one of its databases."""
        write = self.writes.get(committed.comment)
        if write is not None:
            assert write.position is None, "a transaction ran twice"
            assert all(self._has_right(write.client, change) for change in committed.changes), f"{write.client.name} lacks the right"
            is_late = write.abandoned_at is not None and self._simulation.now > write.abandoned_at + 1
            assert not is_late or self._had_fault(write.sent_at, kinds=DELAYS), "a transaction ran long after its client had left"
            write.position = len(self.states) if database.schema.name == NAME else 0
        if database.schema.name == NAME:
            self.had(database, is_durable=committed.durable)

    def _has_right(self, client, change):
        if client.port == READ_ONLY_PORT or client.server == "backup":
            return False
        rows = [row for row in (change.old, change.new) if row is not None]
        is_own = change.table.__table__ == "Chassis" and all(row.name == client.name for row in rows)
        return client.port != ROLE_PORT or (is_own and (len(rows) == 2 or self._may_insert))

    def answered(self, word, reply):
        """A client has the reply to a transaction."""
        write = self.writes[word]
        if reply.error == "canceled":
            assert write.position is None or self._had_fault(write.sent_at - AFTERMATH_S), "a commit was not acknowledged"
        elif reply.error is not None or any(result is None or "error" in result for result in reply.result):
            assert write.position is None, "a transaction that was refused has run"
        elif write.position is None:
            assert not any(result.get("count") or "uuid" in result for result in reply.result), "what was acknowledged has not run"
        else:
            assert self._positions.get(state_of(write.client.copy.tables), -1) >= write.position, "a reply came before its update"

    # Copies

    def check_server(self, host):
        """A relay serves states of the source only; so does a backup, once it says that it is connected."""
        database = host.database
        if database is None or (host.name == "backup" and not host.is_connected):
            return
        seen = (database, database.last_transaction_id)
        if self._seen.get(host) != seen:
            self._seen[host] = seen
            assert state_of(database.tables) in self._positions, f"the {host.name} serves a state that the source never had"

    def check_client(self, host):
        """A replica has states of the source only, reports each change, and gives up no connection that works."""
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
        is_explained = self._had_fault(since, (peer,), ("freeze", "power cut")) or self._had_fault(since, kinds=("stall",))
        assert is_explained, f"the connection to {peer} was given up, though it was alive"

    def emit(self, record):
        """See `logging.Handler`."""
        if "inactivity probe" in record.getMessage():
            self._dropped.append(record.args[0].removeprefix("tcp:"))

    def check_backup(self, database):
        """A backup file has a state of the source."""
        assert stored(state_of(database.tables)) in self._stored, "a backup has a state that the source never had"

    def check_restored(self, database, since):
        """The source has had this backup's rows since the state of this number."""
        assert restorable(state_of(database.tables)) in map(restorable, self.states[since:]), "a restore did not restore"

    # Faults

    def fault(self, host, kind, *, lasts=False):
        """A fault begins and `lasts`, or it ends or is over at once."""
        self._faults[host, kind] = NEVER if lasts else self._simulation.now

    def ended(self, host, kind):
        """A host's process has ended; a client's transactions are abandoned."""
        self.fault(host.name, kind, lasts=True)
        for write in self.writes.values():
            if write.client is host and write.abandoned_at is None:
                write.abandoned_at = self._simulation.now

    def started(self, host):
        """A host's process runs again."""
        for kind in ("crash", "power cut"):
            if self._had_fault(NEVER, (host.name,), (kind,)):
                self.fault(host.name, kind)

    def had_power_cut(self, name):
        """Whether a host has ever lost power."""
        return (name, "power cut") in self._faults

    def _had_fault(self, since, hosts=None, kinds=None):
        faults = (key for key, end in self._faults.items() if end >= since)
        return any((hosts is None or host in hosts) and (kinds is None or kind in kinds) for host, kind in faults)
