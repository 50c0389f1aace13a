"""A client's live copy of a database (ovsdb-server(7), 4.1.12 to 4.1.16): a state machine on a byte stream that is also
a `Store`.

It tries its remotes in turn, gets the schema, and monitors its tables with the best of `monitor_cond_since`,
`monitor_cond` and `monitor` that the server supports. After a reconnection it fetches only the changes it missed, if
the server still has them. While disconnected, the copy keeps its rows and transactions fail.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace as with_fields
from functools import partial
from types import ModuleType
from typing import Any, cast

import msgspec

from pyovn.core.coverage import counter
from pyovn.core.machine import Close, Closed, Open, Opened, Progress
from pyovn.ovsdb.bulk import LARGE, gc_paused
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.client.copy import EVERYTHING, Copy, Copying, Interest
from pyovn.ovsdb.client.monitor import FORM, METHODS, Monitor
from pyovn.ovsdb.data.schema import DatabaseSchema, canonical
from pyovn.ovsdb.data.schema_json import schema_from_json
from pyovn.ovsdb.engine.history import NO_TRANSACTION
from pyovn.ovsdb.errors import OvsdbError, error_from_json
from pyovn.ovsdb.operation import Assert, Condition, InsertRows, Operation
from pyovn.ovsdb.protocol import own_rows
from pyovn.ovsdb.protocol.jsonrpc import (
    LARGEST_DATABASE,
    Framer,
    Message,
    Notify,
    ProtocolError,
    Reply,
    Request,
    decode,
    encode_json,
)
from pyovn.ovsdb.protocol.reconnect import PROBE_INTERVAL_S, Action, Reconnect
from pyovn.ovsdb.protocol.traffic import received, sent
from pyovn.ovsdb.protocol.undecoded import Undecoded, decode_long
from pyovn.ovsdb.protocol.wire import encodable_operations, outcome_from_json
from pyovn.ovsdb.row import Ref, Table, tables_of
from pyovn.ovsdb.store import Pending

Then = Callable[[Reply], None]
OnRows = Callable[[Mapping[str, Any] | None], None]

log = logging.getLogger("ovsdb_idl")
connection_log = logging.getLogger("reconnect")

TXN_SUCCESS = counter("txn_success")
TXN_ERROR = counter("txn_error")
TXN_TRY_AGAIN = counter("txn_try_again")
TXN_INCOMPLETE = counter("txn_incomplete")
TXN_BY_ERROR = {"not owner": counter("txn_not_locked"), "timed out": TXN_TRY_AGAIN}

SERVER_COLUMNS = ["name", "model", "leader", "connected", "index"]

SERVER_MONITOR = ["monid", "_Server"]
"""The id of the monitor on the `_Server` database. Any id would work; this one is familiar from the JSON-RPC logs of
Open vSwitch.
"""
NOT_CONNECTED = {
    "standalone": "a backup server that has no copy of its active server yet",
    "relay": "a relay without its source",
}
"""For each service model other than `clustered`, the explanation of `connected=false` in the `_Server` database."""

MAX_PATIENCE = 16
"""A server is silent while it encodes a large database. Each time it misses an inactivity probe during the monitor
request, the probe interval is doubled, up to this factor, until the rows have arrived. Otherwise the client would ask
for the rows again for ever.
"""

STALE = "behind another server of its cluster"
STALE_WARNING_S = 40.0
"""The warning of stale data is repeated after this time. `pyovn doctor` reads only the last minute of a log, and the
log drops a line that comes much more often.
"""


class Replica:
    """A live copy of a remote database. `schema` is the module that declares the database, or a `Copying` object that
    stores the rows.

    `tables` selects the tables, columns and rows to copy (None: everything). `lock` is requested on every connection
    and asserted by every transaction. With `leader_only`, servers that are not the cluster's leader are skipped.
    Servers that are cut off from their cluster, or whose data is older than this copy, are always skipped. `not_server`
    is a server id to refuse, so that a server does not replicate itself. `has_reached_itself` tells that it has met
    that id.

    A class in `tables` that is not the schema's own selects other rows and columns of the table that it names. It gets
    a monitor of its own, whose updates arrive separately. That monitor exists only while its conditions can select
    rows, because upstream's server examines every changed row for every conditional monitor.
    """

    def __init__(
        self,
        schema: ModuleType | Copying,
        remotes: Sequence[str],
        *,
        tables: Mapping[type[Table], Interest] | None = None,
        lock: str | None = None,
        leader_only: bool = False,
        probe_interval_s: float = PROBE_INTERVAL_S,
        not_server: str = "",
    ) -> None:
        self._copy: Copying = _copy_of(schema, tables) if isinstance(schema, ModuleType) else schema
        self.name = self._copy.name
        self._main = Monitor(self._copy, ["monid", self.name])
        self._others = _other_monitors(schema, tables or {}) if isinstance(schema, ModuleType) else {}
        self._monitors = [*self._others.values(), self._main]
        """The main monitor is requested last, so that its reply shows that all have their rows."""
        self.has_reached_itself = False
        self.synced = False
        self.lock = lock
        self.leader_only = leader_only
        self.reconnect = Reconnect(list(remotes), probe_interval_s)
        self.first_patience = 1
        """The least factor for the probe interval while the first rows are awaited; see `MAX_PATIENCE`."""
        self.reset_command = ""
        """The daemon's management command that calls `reset_cluster_state`, for the log."""
        self.epoch = 0
        self._not_server = not_server
        self._owns_lock = False
        self._asked_lock: str | None = None
        """The lock requested on this connection."""
        self._changes: list[Change] = []
        self._effects: list[bytes | Open | Close] = []
        self._framer = Framer(LARGEST_DATABASE)
        self._schema: DatabaseSchema | None = None
        self._is_downloading = False
        self._watching = False
        self._known_index = 0
        self._stale_remotes: set[str] = set()
        """The remotes that were reported for their older data, since the last time that a server was accepted."""
        self._stale_warned_at = 0.0
        self._offers: dict[str, dict[str, Any]] = {}
        self._replies: dict[int, Then] = {}
        self._in_flight: dict[int, tuple[Pending, list[Operation], int]] = {}
        """The transactions in flight, keyed by request id: the pending result, the operations, and the number of
        operations (the lock's `Assert`) that were prepended to the caller's.
        """
        self._omitting = -1
        """The request id of the latest transaction whose inserted rows the server may omit from its update; see
        `own_rows`.
        """
        self._forwarded: dict[int, Then] = {}
        self._watchers: dict[str, OnRows] = {}
        """The callbacks of `watch`, by the ids of their monitors."""
        self._next_id = 0
        self._now = 0.0

    # The `Store` interface

    @property
    def connected(self) -> bool:
        """Whether the copy is synchronized with a server: its initial rows have arrived, and every later update has
        been applied.
        """
        return self._watching

    @property
    def has_lock(self) -> bool:
        return self.lock is None or self._owns_lock

    @property
    def awaits_lock_reply(self) -> bool:
        """Whether the server has yet to say if the requested lock is free."""
        return self._on_lock in self._replies.values()

    @property
    def conditions_applied(self) -> bool:
        """Whether the copy reflects the latest conditions."""
        return self._watching and all(monitor.conditions_applied for monitor in self._monitors)

    @property
    def schema(self) -> DatabaseSchema | None:
        return self._schema

    def rows[T: Table](self, table: type[T]) -> Mapping[Ref[T], T]:
        return cast("Mapping[Ref[T], T]", self._monitor_of(table).copy.tables[table.__table__].rows)

    def find[T: Table](self, table: type[T], column: str, value: Any) -> Iterable[T]:
        data = self._monitor_of(table).copy.tables[table.__table__]
        return cast("list[T]", [data.rows[uuid] for uuid in data.find(column, value)])

    def version(self, table: type[Table]) -> object:
        return self._monitor_of(table).copy.tables[table.__table__].version()

    def has_own_monitor(self, table: type[Table]) -> bool:
        """Whether `tables` had this class in addition to those of the schema."""
        return table in self._others

    def _monitor_of(self, table: type[Table]) -> Monitor:
        return self._others.get(table, self._main)

    def take_changes(self) -> list[Change]:
        taken, self._changes = self._changes, []
        return taken

    def transact(self, operations: Sequence[Operation]) -> Pending:
        """See `Store`. Without a connection, the transaction fails immediately."""
        pending = Pending()
        if not self._watching:
            pending.done, pending.error = (
                True,
                OvsdbError("not connected", f"no connection to the {self.name} database"),
            )
            TXN_TRY_AGAIN.count += 1
            return pending
        guarded = list(operations) if self.lock is None else [Assert(self.lock), *operations]
        self._ask_to_omit(operations)
        TXN_INCOMPLETE.count += 1
        self._in_flight[self._next_id] = (pending, guarded, len(guarded) - len(operations))
        self._request("transact", [self.name, *encodable_operations(guarded)])
        return pending

    def _ask_to_omit(self, operations: Sequence[Operation]) -> None:
        if InsertRows not in map(type, operations):
            return
        interests = self._copy.interests if isinstance(self._copy, Copy) else {}
        if tables := [
            name
            for name in own_rows.predictable_tables(operations)
            if name in interests and interests[name].columns is None
        ]:
            self._ask(own_rows.METHOD, tables, lambda reply: None)
            self._omitting = self._next_id

    def forward(self, method: str, params: list[Any], then: Then) -> int:
        """Forward another client's request and return its id; `then` gets the reply, or the error "canceled" if the
        connection ends.
        """
        ident = self._next_id
        self._forwarded[ident] = then
        self._request(method, params)
        return ident

    def cancel(self, ident: int) -> None:
        """Ask the server to give up a forwarded transaction that is still waiting."""
        if ident in self._forwarded:
            self._send(Notify("cancel", [ident]))

    def watch(self, columns: Mapping[str, Sequence[str]], on_rows: OnRows) -> Callable[[], None]:
        """Monitor columns that the copy does not hold, until the connection ends or the returned function is called.

        `on_rows` gets the initial rows and then each update, as <table-updates> (RFC 7047 4.1.6), or None if the server
        refuses.
        """
        ident = f"watch {self._next_id}"

        def on_reply(reply: Reply) -> None:
            if ident in self._watchers:
                on_rows(reply.result if reply.error is None else None)

        def stop() -> None:
            if self._watchers.pop(ident, None) is not None:
                self._ask("monitor_cancel", [ident], lambda reply: None)

        self._watchers[ident] = on_rows
        requests = {table: [{"columns": list(names)}] for table, names in columns.items()}
        self._ask("monitor", [self.name, ident, requests], on_reply)
        return stop

    def set_conditions(self, table: type[Table], where: Sequence[Condition] | None) -> None:
        """Restrict the copy to the rows of `table` that meet any of these conditions (None: all rows; empty: no rows).

        All changes before the next `take` are sent as one request.
        """
        name = table.__table__
        monitor = self._monitor_of(table)
        interest = monitor.copy.interests[name]
        wanted = None if where is None else tuple(where)
        if interest.where != wanted:
            monitor.copy.interests[name] = with_fields(interest, where=wanted)
            monitor.unapplied.add(name)

    def want_lock(self, lock: str | None) -> None:
        """Request this lock from now on, and release any other lock. None requests no lock."""
        self.lock = lock
        if self.reconnect.connected:
            self._sync_lock()

    def force_reconnect(self) -> None:
        """Disconnect and connect again, to the next remote if there are several."""
        if self.reconnect.connected:
            self._disconnect("reconnect was asked for", skip=True)

    def reset_cluster_state(self) -> None:
        """Accept servers with older data than this copy has seen, such as those of a recreated cluster."""
        self._known_index = 0

    def set_remotes(self, remotes: Sequence[str]) -> None:
        """Replace the remotes; does nothing if they are the same."""
        if list(remotes) != list(self.reconnect.remotes):
            old = self.reconnect
            if old.remotes:
                self._lose("other remotes")
                self._effects.append(Close("other remotes"))
            self.reconnect = Reconnect(list(remotes), old.probe_interval_s, old.min_backoff_s, old.max_backoff_s)

    # The `Machine` interface

    def receive(self, port: object, data: object, now: float) -> None:
        """See `Machine`; `data` is `Opened`, bytes, `Progress` or `Closed`."""
        self._now = now
        if isinstance(data, Opened):
            self._log_attempt("connected")
            self.reconnect.opened(now)
            self._begin()
        elif isinstance(data, Closed):
            self._lose(data.reason)
            self.reconnect.closed(now)
        elif isinstance(data, Progress):
            self.reconnect.activity(now)
        elif isinstance(data, bytes) and self.reconnect.connected:
            self.reconnect.activity(now)
            try:
                self._arrived(data)
            except Exception as error:
                self._fail(error)

    def _fail(self, error: Exception) -> None:
        """Recover from a failure to handle a message: log it and reconnect.

        Unless the cause was a disk error, the copy may be wrong, so all rows are requested again.
        """
        is_foreseen = isinstance(error, (ProtocolError, OvsdbError))
        log.warning("%s: cannot monitor %s: %s", self.reconnect.remote, self.name, error, exc_info=not is_foreseen)
        is_disk = isinstance(error, OvsdbError) and error.tag == "I/O error"
        if not is_disk:
            self._forget_transactions()
        self._disconnect(str(error) if is_disk else f"protocol error: {error!r}")

    def _forget_transactions(self) -> None:
        for monitor in self._monitors:
            monitor.last_transaction = NO_TRANSACTION

    def tick(self, now: float) -> None:
        self._now = now
        was_connected = self.reconnect.connected
        action = self.reconnect.run(now)
        if action is Action.CONNECT:
            self._log_attempt("connecting...")
            self._effects.append(Open(self.reconnect.remote))
        elif action is Action.PROBE:
            self._send(Request("echo", [], "echo"))
        elif action is Action.DISCONNECT:
            self._time_out(was_connected=was_connected)

    def _log_attempt(self, step: str) -> None:
        """Log a step of connecting. For a server with stale data, the repeated warning is enough."""
        remote = self.reconnect.remote
        level = logging.DEBUG if remote in self._stale_remotes else logging.INFO
        connection_log.log(level, "%s: %s", remote, step)

    def _time_out(self, *, was_connected: bool) -> None:
        """Give up a connection whose server is silent, or an attempt to connect."""
        reason = "no response to inactivity probe" if was_connected else "connection attempt timed out"
        if was_connected:
            seconds = self.reconnect.probe_interval_s * self.reconnect.patience
            connection_log.warning("%s: %s after %g seconds, disconnecting", self.reconnect.remote, reason, seconds)
        else:
            connection_log.info("%s: %s", self.reconnect.remote, reason)
        if self._is_downloading:
            self.reconnect.patience = min(2 * self.reconnect.patience, MAX_PATIENCE)
        self._fail_requests(reason)
        self._effects.append(Close(reason))

    def due(self) -> float:
        return self.reconnect.due()

    def take(self) -> list[bytes | Open | Close]:
        self._send_conditions()
        effects, self._effects = self._effects, []
        return effects

    # Connecting and disconnecting

    def _begin(self) -> None:
        self.epoch += 1
        self._framer = Framer(LARGEST_DATABASE)
        self._replies.clear()
        self._offers.clear()
        if self._not_server:
            self._ask("get_server_id", [], self._on_server_id)
        self._ask(
            "monitor_cond", ["_Server", SERVER_MONITOR, {"Database": [{"columns": SERVER_COLUMNS}]}], self._on_server
        )

    def _on_server_id(self, reply: Reply) -> None:
        if reply.result == self._not_server:
            self.has_reached_itself = True
            self._disconnect("the server is this process")

    def _on_server(self, reply: Reply) -> None:
        """Handle the reply to the monitor request for `_Server`.

        Older servers have no such database, and no clustering either.
        """
        if reply.error is None:
            self._apply_server_updates(reply.result)
        if self.reconnect.connected:
            self._ask("get_schema", [self.name], self._on_schema)

    def _apply_server_updates(self, updates: Mapping[str, Mapping[str, Any]]) -> None:
        """Apply an update of `_Server`'s Database table, and move to the next remote if it shows that this server is
        unsuitable.
        """
        for uuid, update in updates.get("Database", {}).items():
            if "delete" in update:
                self._offers.pop(uuid, None)
            else:
                ((_, columns),) = update.items()
                self._offers[uuid] = {**self._offers.get(uuid, {}), **columns}
        ours = [row for row in self._offers.values() if row.get("name") == self.name]
        if not ours:
            return
        problem = self._problem_of(ours[0])
        if problem == STALE:
            self._refuse_stale_server()
        elif problem:
            self._disconnect(problem, skip=True)
        else:
            self._accept_server(ours[0])

    def _problem_of(self, server: Mapping[str, Any]) -> str:
        """Why the server is unsuitable (disconnected, not the leader, or older than this copy), or "" if it is
        suitable.
        """
        if not server.get("connected"):
            return NOT_CONNECTED.get(server.get("model", ""), "cut off from its cluster")
        if self.leader_only and not server.get("leader"):
            return "not the cluster's leader"
        index = server.get("index")
        if type(index) is int and index < self._known_index:
            return STALE
        return ""

    def _accept_server(self, server: Mapping[str, Any]) -> None:
        index = server.get("index")
        if type(index) is int:
            self._known_index = index
        if self.reconnect.remote in self._stale_remotes:
            connection_log.info("%s: connected", self.reconnect.remote)
        self._stale_remotes.clear()

    def _refuse_stale_server(self) -> None:
        self._warn_of_stale_data()
        self._refuse_server(STALE)

    def _refuse_server(self, reason: str) -> None:
        """Leave a server that will stay unsuitable until somebody acts. The attempts to return become rarer."""
        self._fail_requests(reason)
        self._effects.append(Close(reason))
        self.reconnect.refuse(self._now)

    def _warn_of_stale_data(self) -> None:
        remote = self.reconnect.remote
        if remote in self._stale_remotes and self._now < self._stale_warned_at + STALE_WARNING_S:
            return
        self._stale_remotes.add(remote)
        self._stale_warned_at = self._now
        remedy = f"send {self.reset_command} to this daemon with ovn-appctl" if self.reset_command else "restart"
        message = "%s: the %s server has stale data, and is not used. If its cluster was created anew, %s."
        log.warning(message, remote, self.name, remedy)

    def _on_schema(self, reply: Reply) -> None:
        if reply.error is not None:
            self._disconnect(f"no {self.name} database there: {error_of(reply.error)}", skip=True)
            return
        schema = schema_from_json(reply.result)
        if self._schema is not None and canonical(schema) != canonical(self._schema):
            self._forget_transactions()
        self._schema = schema
        # Request the lock before monitoring, so that a client that sees rows already knows whether it holds the lock.
        self._sync_lock()
        for monitor in self._monitors:
            monitor.refusals = 0
            if self._is_wanted(monitor):
                self._ask_monitor(monitor)
        # Send `set_db_change_aware` last. Until then, the server disconnects on a schema conversion, so the schema just
        # fetched cannot become stale unnoticed.
        if self.reconnect.connected:
            self._ask("set_db_change_aware", [True], lambda reply: None)

    def _is_wanted(self, monitor: Monitor) -> bool:
        # A server without conditional monitors sends all rows or none, so the monitors agree only if all exist.
        return monitor is self._main or monitor.selects_rows or self._main.method == "monitor"

    def _ask_monitor(self, monitor: Monitor) -> None:
        assert self._schema is not None
        try:
            params = monitor.request(self._schema)
        except OvsdbError as error:
            self._log_loss(str(error))
            self._refuse_server(str(error))
            return
        self._is_downloading = not self._watching
        if not self.synced:
            self.reconnect.patience = max(self.reconnect.patience, self.first_patience)
        self._ask(monitor.method, params, partial(self._on_monitor, monitor))

    def _on_monitor(self, monitor: Monitor, reply: Reply) -> None:
        if reply.error is not None and monitor.refusals + 1 < len(METHODS):
            monitor.refusals += 1
            self._ask_monitor(monitor)
            return
        if reply.error is not None:
            self._disconnect(f"monitor refused: {error_of(reply.error)}")
            return
        self._take_first(monitor, reply.result)
        monitor.is_changing = False
        if monitor is self._main:
            for other in self._others.values():
                if not other.is_open:
                    self._changes += other.drop_rows()
            self.reconnect.patience = 1
            self._is_downloading = False
            self._watching = self.synced = True

    def _take_first(self, monitor: Monitor, result: Any) -> None:
        """Apply the reply to a monitor request: a complete copy, or the changes that were missed."""
        found = False
        transaction_id = NO_TRANSACTION
        updates = result
        form = FORM[monitor.method]
        if form == "update3":
            found = result[0]
            transaction_id = result[1]
            updates = result.part(2) if isinstance(result, Undecoded) and not found else result[2]
        apply = monitor.copy.apply if found else monitor.copy.replace_all
        self._changes += apply(updates, form=form, transaction_id=transaction_id)
        monitor.last_transaction = transaction_id

    def _sync_lock(self) -> None:
        """Send `lock` and `unlock` requests, so that the lock requested on this connection is `self.lock`."""
        if self._asked_lock == self.lock:
            return
        if self._asked_lock is not None:
            self._ask("unlock", [self._asked_lock], lambda reply: None)
            self._owns_lock = False
        if self.lock is not None:
            self._ask("lock", [self.lock], self._on_lock)
        self._asked_lock = self.lock

    def _on_lock(self, reply: Reply) -> None:
        self._owns_lock = reply.error is None and bool(reply.result.get("locked"))

    def _lose(self, reason: str) -> None:
        """Log a lost connection, and fail the transactions in flight."""
        if reason:
            self._log_loss(reason)
        self._fail_requests(reason)

    def _log_loss(self, reason: str) -> None:
        what = "dropped" if self.reconnect.connected else "attempt failed"
        connection_log.info("%s: connection %s (%s)", self.reconnect.remote, what, reason)

    def _fail_requests(self, reason: str) -> None:
        for monitor in self._monitors:
            monitor.lose_connection()
        self._watching = self._owns_lock = self._is_downloading = False
        self._asked_lock = None
        self._replies.clear()
        self._watchers.clear()
        under_way, self._in_flight = self._in_flight, {}
        for pending, _, _ in under_way.values():
            pending.done, pending.error = True, OvsdbError("disconnected", reason or "connection closed")
            TXN_TRY_AGAIN.count += 1
        forwarded, self._forwarded = self._forwarded, {}
        for ident, then in forwarded.items():
            then(Reply(ident, None, "canceled"))

    def _disconnect(self, reason: str, *, skip: bool = False) -> None:
        self._lose(reason)
        self._effects.append(Close(reason))
        if skip:
            self.reconnect.skip(self._now)
        else:
            self.reconnect.closed(self._now)

    # Sending and receiving JSON-RPC messages

    def _ask(self, method: str, params: list[Any], then: Then) -> None:
        self._replies[self._next_id] = then
        self._request(method, params)

    def _request(self, method: str, params: list[Any]) -> None:
        self._send(Request(method, params, self._next_id))
        self._next_id += 1

    def _send(self, message: Message) -> None:
        self._effects.append(sent(self.reconnect.remote, message))

    def _arrived(self, data: bytes) -> None:
        for frame in self._framer.take(data):
            if not self.reconnect.connected:
                return
            if len(frame) <= LARGE:
                self._take(decode(frame))
                continue
            with gc_paused():
                self._take(decode_long(frame))

    def _take(self, message: Message) -> None:
        received(self.reconnect.remote, message)
        if isinstance(message, Reply):
            self._answered(message)
        elif isinstance(message, Request):
            known = message.method == "echo"
            self._send(Reply(message.id, message.params if known else None, None if known else "unknown method"))
        else:
            self._receive(message)

    def _answered(self, reply: Reply) -> None:
        if type(reply.id) is not int:
            return
        then = self._replies.pop(reply.id, None)
        if then is not None:
            then(reply)
        elif reply.id in self._forwarded:
            self._forwarded[reply.id](reply)
            del self._forwarded[reply.id]
        elif reply.id in self._in_flight:
            pending, operations, skipped = self._in_flight[reply.id]
            _settle(pending, operations, reply, skipped=skipped)
            (TXN_SUCCESS if pending.error is None else TXN_BY_ERROR.get(pending.error.tag, TXN_ERROR)).count += 1
            del self._in_flight[reply.id]

    def _receive(self, message: Notify) -> None:
        params = message.params
        if message.method in ("update", "update2", "update3"):
            if params[0] == SERVER_MONITOR:
                self._apply_server_updates(params[-1])
            elif (monitor := self._monitor_named(params[0])) is not None:
                self._update(monitor, message.method, params)
            elif isinstance(params[0], str) and params[0] in self._watchers:
                self._watchers[params[0]](params[-1])
        elif message.method in ("locked", "stolen") and params == [self.lock]:
            self._owns_lock = message.method == "locked"
        elif message.method == "monitor_canceled" and any(map(self._monitor_named, params)):
            self._disconnect("the server has canceled the monitor")

    def _monitor_named(self, ident: Any) -> Monitor | None:
        for monitor in reversed(self._monitors):
            if monitor.is_open and monitor.has_ident(ident):
                return monitor
        return None

    def _update(self, monitor: Monitor, form: str, params: Sequence[Any]) -> None:
        """Apply an update atomically, and only then record its transaction id."""
        if params[0] == monitor.ident:
            monitor.former_ident = None
        copy = monitor.copy
        transaction_id = params[1] if form == "update3" else NO_TRANSACTION
        if (
            isinstance(copy, Copy)
            and form != "update"
            and (isinstance(params, Undecoded) or self._omitting in self._in_flight)
        ):
            encoded = params.part(-1) if isinstance(params, Undecoded) else msgspec.Raw(encode_json(params[-1]))
            self._changes += copy.apply_encoded(encoded, self._inserting())
        else:
            self._changes += copy.apply(params[-1], form=form, transaction_id=transaction_id)
        monitor.last_transaction = transaction_id

    def _inserting(self) -> list[InsertRows]:
        return [
            each for _, operations, _ in self._in_flight.values() for each in operations if isinstance(each, InsertRows)
        ]

    def _send_conditions(self) -> None:
        if not self._watching or self._schema is None:
            return
        unwanted = []
        for monitor in self._monitors:
            if monitor.is_changing or (monitor.is_open and not monitor.unapplied):
                continue
            if not self._is_wanted(monitor):
                unwanted.append(monitor)
            elif not monitor.is_open:
                monitor.is_changing = True
                self._ask_monitor(monitor)
            elif params := monitor.change(self._schema, self._next_id):
                self._ask("monitor_cond_change", params, partial(self._on_conditions, monitor))
        # Cancel last, so that rows which pass from one monitor to another are never missing from both.
        for monitor in unwanted:
            monitor.unapplied.clear()
            if monitor.is_open:
                monitor.is_changing = True
                self._ask("monitor_cancel", [monitor.ident], partial(self._on_canceled, monitor))

    def _on_canceled(self, monitor: Monitor, _reply: Reply) -> None:
        monitor.is_changing = monitor.is_open = False
        self._changes += monitor.drop_rows()

    def _on_conditions(self, monitor: Monitor, reply: Reply) -> None:
        if reply.error is None:
            monitor.end_change()
        else:
            # The replica would lack rows, so reconnect. The new monitor request carries the conditions. If the server
            # refuses that request too, all rows are monitored.
            self._disconnect(f"conditions refused: {error_of(reply.error)}")


def _copy_of(schema: ModuleType, tables: Mapping[type[Table], Interest] | None) -> Copy:
    classes = tables_of(schema)
    if tables is None:
        return Copy(schema.SCHEMA, classes, dict.fromkeys(classes, EVERYTHING))
    return Copy(
        schema.SCHEMA, classes, {table.__table__: how for table, how in tables.items() if not _is_other(classes, table)}
    )


def _is_other(classes: Mapping[str, type[Table]], table: type[Table]) -> bool:
    return classes.get(table.__table__, table) is not table


def _other_monitors(schema: ModuleType, tables: Mapping[type[Table], Interest]) -> dict[type[Table], Monitor]:
    classes = tables_of(schema)
    monitors = {}
    for table, interest in tables.items():
        if _is_other(classes, table):
            copy = Copy(schema.SCHEMA, {table.__table__: table}, {table.__table__: interest})
            monitors[table] = Monitor(copy, ["monid", schema.SCHEMA, table.__name__])
    return monitors


def _settle(pending: Pending, operations: list[Operation], reply: Reply, *, skipped: int) -> None:
    """Complete `pending` with a transaction's reply, leaving out the first `skipped` results."""
    pending.done = True
    if reply.error is not None:
        pending.error = error_of(reply.error)
        return
    outcome = outcome_from_json(operations, reply.result)
    pending.results, pending.error = outcome.results[skipped:], outcome.error


def error_of(error: Any) -> OvsdbError:
    """A reply's `error` as an `OvsdbError`."""
    return error_from_json(error) if isinstance(error, dict) and "error" in error else OvsdbError(str(error))
