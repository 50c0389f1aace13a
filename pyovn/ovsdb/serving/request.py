"""The requests that a database server answers, one function each (RFC 7047 4.1, ovsdb-server(7) 4.1)."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from hashlib import blake2b
from typing import Any

from pyovn.core.coverage import counter
from pyovn.core.machine import NEVER
from pyovn.ovsdb.data.atom import IDENTIFIER, UUID, syntax_error
from pyovn.ovsdb.engine.database import Committed, Outcome
from pyovn.ovsdb.engine.history import NO_TRANSACTION, NetChanges, add_to
from pyovn.ovsdb.engine.insertions import transact_in_batches
from pyovn.ovsdb.engine.transaction import Transaction
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.operation import Comment, Operation, Wait
from pyovn.ovsdb.protocol import lookahead, own_rows
from pyovn.ovsdb.protocol.jsonrpc import Reply, Request, encode_json
from pyovn.ovsdb.protocol.undecoded import Undecoded
from pyovn.ovsdb.protocol.wire import operation_from_json, outcome_to_json
from pyovn.ovsdb.serving import watchers
from pyovn.ovsdb.serving.clauses import EVERY_ROW
from pyovn.ovsdb.serving.guards import Guarded
from pyovn.ovsdb.serving.lookahead import look_ahead
from pyovn.ovsdb.serving.monitor import (
    Form,
    View,
    initial_rows,
    rows_between,
    sorted_json,
    view_of,
    view_with_conditions,
)
from pyovn.ovsdb.serving.pinned_ports import check_bindings
from pyovn.ovsdb.serving.rbac import OPERATIONS
from pyovn.ovsdb.serving.rights import DENIALS, check_operation, is_restricted, lock_denial, may_convert, sees
from pyovn.ovsdb.serving.served import HeldReply, Served, ServerState
from pyovn.ovsdb.serving.session import NOTIFICATION_END, Forwarded, Parked, Session, Watch, notification_start
from pyovn.ovsdb.storage.group_commit import Stage

_WRITING = frozenset((*OPERATIONS, "commit"))
_END_OF_TRIAL = "end of trial"
"""The tag of the error that rolls back a trial in which nothing has failed."""
REQUESTS = counter("jsonrpc_request")
TRANSACTIONS = counter("ovsdb_transaction")
RESUMED = counter("ovsdb_monitor_resumed")
COPIED = counter("ovsdb_monitor_copied")

MODIFYING = set(OPERATIONS)

MAX_MISSED = 20_000
"""A client with conditions gets all its rows again if more rows than this have changed, because that costs less than
examining them.
"""


class Refusal(Exception):
    """A JSON-RPC error reply that is not an OVSDB error object. `args[0]` is the value of its `error` member."""


class Encoded:
    """A result that is encoded already."""

    __slots__ = ("json",)

    def __init__(self, json: bytes) -> None:
        self.json = json


def answer(server: ServerState, session: Session, request: Request) -> Reply | bytes | None:
    """The reply to a request; None if it comes later, or has been queued already."""
    method = METHODS.get(request.method)
    if method is None or (not server.conditional and method in CONDITIONAL):
        return Reply(request.id, None, "unknown method")
    REQUESTS.count += 1
    try:
        result = method(server, session, request)
    except OvsdbError as error:
        return Reply(request.id, None, error.to_json())
    except Refusal as refusal:
        return Reply(request.id, None, refusal.args[0])
    if isinstance(result, Encoded):
        return b'{"id":%b,"result":%b,"error":null}' % (encode_json(request.id), result.json)
    return None if result is None else Reply(request.id, result)


def cancel(server: ServerState, session: Session, params: Any) -> None:
    """Cancel a waiting transaction (RFC 7047 4.1.4); the notification itself has no reply."""
    for parked in list(session.parked):
        if params == [parked.ident]:
            session.parked.remove(parked)
            server.send(session, Reply(parked.ident, None, "canceled"))
    for forwarded in list(session.forwarded):
        if params == [forwarded.ident] and forwarded.cancel is not None:
            forwarded.cancel()


def run_transaction(server: ServerState, session: Session, asked: Parked, own_tables: Sequence[str] = ()) -> None:
    """Run a transaction, and reply to it once its commit is on disk. One that has to wait (again) is parked."""
    TRANSACTIONS.count += 1
    served = server.databases[asked.database]
    position = served.history.end
    last_commit = served.database.last_transaction_id
    group = served.group
    if group is not None:
        group.is_served = True
    try:
        result = _result_of(server, session, served, asked)
    finally:
        if group is not None:
            group.is_served = False
    if result is None:
        return

    commits = int(served.database.last_transaction_id != last_commit)
    reply = HeldReply(session, asked.ident, result, commits, own_tables)
    if served.stage is Stage.COLLECTING:
        served.held.append(reply)
        session.held_replies += 1
    else:
        server.reply_to_transaction(served, reply, position)


def may_write(operations: Sequence[Any]) -> bool:
    """Whether a transaction may change a row or need a sync. A long one is not decoded to find that out."""
    if isinstance(operations, Undecoded):
        return True
    return any(type(operation) is dict and str(operation.get("op")) in _WRITING for operation in operations)


def _result_of(server: ServerState, session: Session, served: Served, asked: Parked) -> Any:
    """The result of a transaction, or None if it has been parked."""
    elapsed_ms = (server.now() - asked.since) * 1000
    if isinstance(asked.operations, Undecoded) and not is_restricted(served, session):
        results = transact_in_batches(
            served.database, asked.operations, elapsed_ms=elapsed_ms, holds_lock=server.holds(session)
        )
        if results is not None:
            return results

    outcome = _run(server, session, served, asked.operations, elapsed_ms)
    if outcome is None and is_restricted(served, session):
        failure = _failure_of_trial(server, session, served, asked.operations)
        # Report only permission errors now. Any other error may be gone when the wait ends.
        if failure is not None and failure.error is not None and failure.error.tag in DENIALS:
            outcome = failure
    if outcome is not None:
        return outcome_to_json(served.database, asked.operations, outcome)

    due = _next_timeout(asked, elapsed_ms)
    session.parked.append(Parked(asked.ident, asked.database, asked.operations, asked.since, due))
    return None


def _run(
    server: ServerState,
    session: Session,
    served: Served,
    operations: Sequence[Any],
    elapsed_ms: float,
    *,
    is_trial: bool = False,
) -> Outcome | None:
    """Run operations with the session's permissions.

    With `is_trial`, waits that could block are skipped and the transaction is rolled back.
    """
    total = len(operations)
    restricted = is_restricted(served, session)

    def parse(transaction: Transaction, encoded: Any, position: int) -> Operation:
        operation = operation_from_json(transaction.tables, encoded, transaction.resolve, (position + 1, total))
        if restricted:
            check_operation(served, session, transaction.tables, encoded["op"], operation)
        if is_trial and isinstance(operation, Wait) and operation.timeout_ms != 0:
            return Comment("")
        return operation

    def verify(transaction: Transaction) -> None:
        check_bindings(transaction, session.actor)
        if is_trial:
            raise OvsdbError(_END_OF_TRIAL, "")

    return served.database.transact(
        operations, parse=parse, verify=verify, elapsed_ms=elapsed_ms, holds_lock=server.holds(session)
    )


def _failure_of_trial(
    server: ServerState, session: Session, served: Served, operations: Sequence[Any]
) -> Outcome | None:
    """Run a transaction as a trial, ignoring its blocking waits.

    Returns the failed outcome, or None if every operation is valid and allowed.
    """
    outcome = _run(server, session, served, operations, 0.0, is_trial=True)
    assert outcome is not None
    return None if outcome.error is None or outcome.error.tag == _END_OF_TRIAL else outcome


def _next_timeout(parked: Parked, elapsed_ms: float) -> float:
    """The time at which the next `wait` operation of a blocked transaction times out."""
    timeouts = (op.get("timeout") for op in parked.operations if isinstance(op, dict) and op.get("op") == "wait")
    pending = [timeout for timeout in timeouts if isinstance(timeout, int) and timeout > elapsed_ms]
    if not pending:
        return NEVER
    # Add a millisecond, so that the timeout has certainly expired at the retry even if the clock rounds down.
    return parked.since + min(pending) / 1000 + 0.001


def _list_dbs(server: ServerState, session: Session, request: Request) -> Any:
    return sorted(name for name in {*server.databases, *server.awaited} if sees(server, session, name))


def _get_schema(server: ServerState, session: Session, request: Request) -> Any:
    return Encoded(_database_of(server, session, request).database.schema.text.encode())


def _get_server_id(server: ServerState, session: Session, request: Request) -> Any:
    return server.server_id


def _echo(server: ServerState, session: Session, request: Request) -> Any:
    return request.params


def _set_db_change_aware(server: ServerState, session: Session, request: Request) -> Any:
    if len(request.params) != 1 or type(request.params[0]) is not bool:
        raise syntax_error(request.params, "set_db_change_aware: true or false parameter expected")
    session.change_aware = request.params[0]
    return {}


def _transact(server: ServerState, session: Session, request: Request) -> Any:
    own_tables, session.own_tables = session.own_tables, ()
    served = _database_of(server, session, request)
    operations = request.params[1:]
    if served.forward is not None and any(_is_modifying(operation) for operation in operations):
        return _forward_to_source(server, session, request, served)

    run_transaction(server, session, Parked(request.id, served.name, operations, server.now(), NEVER), own_tables)
    return None


def _is_modifying(operation: Any) -> bool:
    return type(operation) is dict and str(operation.get("op")) in MODIFYING


def _omit_own_rows(server: ServerState, session: Session, request: Request) -> Any:
    if not all(type(name) is str for name in request.params):
        raise syntax_error(request.params, "array of table names expected")
    session.own_tables = request.params
    return {}


def _look_ahead(server: ServerState, session: Session, request: Request) -> Any:
    served = _database_of(server, session, request)
    if len(request.params) != 2:
        raise syntax_error(request.params, "invalid parameters")
    return look_ahead(served.database.tables, request.params[1])


def _forward_to_source(server: ServerState, session: Session, request: Request, served: Served) -> Any:
    """Forward a transaction to the relay's source server, if the session has permission for every operation."""
    operations = request.params[1:]
    failure = _failure_of_trial(server, session, served, operations) if is_restricted(served, session) else None
    if failure is not None:
        server.flush(session)
        return outcome_to_json(served.database, operations, failure)

    guarded = Guarded(served.database.tables, operations, session.actor) if session.actor.role else None
    forwarded = Forwarded(request.id)

    def on_reply(reply: Reply) -> None:
        if forwarded in session.forwarded:
            result = reply.result if guarded is None or reply.error is not None else guarded.results(reply.result)
            session.forwarded.remove(forwarded)
            server.send_after_updates(session, Reply(request.id, result, reply.error))

    assert served.forward is not None
    session.forwarded.append(forwarded)
    params: Any = request.params
    if guarded is not None:
        params = [served.name, *guarded.operations]
    forwarded.cancel = served.forward(params, on_reply)
    return None


def _convert(server: ServerState, session: Session, request: Request) -> Any:
    served = _database_of(server, session, request)
    if len(request.params) != 2:
        raise syntax_error(request.params, "array expected")
    if server.convert is None or not may_convert(served, session):
        raise OvsdbError("not allowed", f"database {served.name} cannot be converted while it is served")
    server.convert(served.database, request.params[1])
    return {}


# Monitor requests


def _monitor(server: ServerState, session: Session, request: Request) -> Any:
    if len(request.params) != 3:
        raise syntax_error(request.params, "invalid parameters")
    watch = _add_monitor(server, session, request, "update")
    _send_initial(server, session, request, watch)


def _monitor_cond(server: ServerState, session: Session, request: Request) -> Any:
    if len(request.params) != 3:
        raise syntax_error(request.params, "invalid parameters")
    watch = _add_monitor(server, session, request, "update2")
    _send_initial(server, session, request, watch)


def _monitor_cond_since(server: ServerState, session: Session, request: Request) -> Any:
    """Start a monitor with the changes since the client's last transaction, or else with all rows."""
    if len(request.params) != 4:
        raise syntax_error(request.params, "invalid parameters")
    last_seen = request.params[3]
    if type(last_seen) is not str or not UUID.match(last_seen):
        raise syntax_error(last_seen, "last-txn-id must be UUID format.")

    watch = _add_monitor(server, session, request, "update3")
    history = server.databases[watch.database].history
    latest = history.id_for_clients(watch.view.database.last_transaction_id)
    is_up_to_date = last_seen == latest and latest != NO_TRANSACTION
    position = history.end if is_up_to_date else history.after(last_seen)
    missed = None if position is None else _missed_changes(watch.view, history.since(position))
    if missed is None:
        COPIED.count += 1
        _send_initial(server, session, request, watch, latest)
        return None
    RESUMED.count += 1
    return Encoded(b'[true,"%b",%b]' % (latest.encode(), missed))


def _missed_changes(view: View, commits: list[Committed]) -> bytes | None:
    """The net changes of some commits as JSON, or None if a download costs less."""
    has_conditions = any(table.clauses is not EVERY_ROW for table in view.tables.values())
    if has_conditions and sum([len(commit.changes) for commit in commits]) > MAX_MISSED:
        return None
    tables = {table.data.table for table in view.tables.values() if table.clauses}
    net: NetChanges = {}
    add_to(net, [change for commit in commits for change in commit.changes if change.table in tables])
    return view.compose(net.values()) or b"{}"


def _send_initial(
    server: ServerState, session: Session, request: Request, watch: Watch, transaction_id: str = ""
) -> None:
    """Queue the reply with all rows of a new monitor. `monitor_cond_since` needs a `transaction_id`."""
    start = b'{"id":%b,"result":' % encode_json(request.id)
    end = b',"error":null}'
    if transaction_id:
        start = b'%b[false,"%b",' % (start, transaction_id.encode())
        end = b"]" + end
    server.send_rows(session, start, initial_rows(watch.view), end)


def _add_monitor(server: ServerState, session: Session, request: Request, form: Form) -> Watch:
    """Create and register a monitor. The caller sends its initial rows."""
    served = _database_of(server, session, request)
    _, ident, requests = request.params[:3]
    key = sorted_json(ident)
    if key in session.watches:
        raise syntax_error(ident, "duplicate monitor ID")
    view_key, view = shared_view(server, served, form, requests)
    # Send the existing monitors' pending updates first, because the initial rows include all commits so far.
    server.flush(session)
    watch = Watch(encode_json(ident), served.name, view_key, view, served.history.end)
    session.watches[key] = watch
    served.audience.join(watch, session)
    return watch


def shared_view(server: ServerState, served: Served, form: Form, requests: Any) -> tuple[bytes, View]:
    """The view for a request; equal requests share one."""
    key = _digest(sorted_json([served.name, form, requests]))
    view = server.views.get(key)
    if view is None or view.database is not served.database:
        view = server.views[key] = view_of(served.database, form, requests, requests)
    return key, view


def _digest(key: bytes) -> bytes:
    return blake2b(key, digest_size=20).digest()


def _monitor_cond_change(server: ServerState, session: Session, request: Request) -> Any:
    if len(request.params) != 3:
        raise syntax_error(request.params, "invalid parameters")
    old_ident, new_ident, requests = request.params
    watch = session.watches.get(sorted_json(old_ident))
    new_key = sorted_json(new_ident)
    if watch is None or watch.view.form == "update":
        raise syntax_error(old_ident, "unknown monitor session")
    if new_key in session.watches and session.watches[new_key] is not watch:
        raise syntax_error(new_ident, "duplicate monitor ID")

    view = view_with_conditions(watch.view, requests)
    server.flush(session)
    session.watches[new_key] = session.watches.pop(sorted_json(old_ident))
    watch.ident = encode_json(new_ident)
    # Derive the view's key from the old key and the request, so that clients that make the same change keep sharing a
    # view.
    watch.key = _digest(watch.key + sorted_json(requests))
    served = server.databases[watch.database]
    shared = server.views.setdefault(watch.key, view)
    if shared.database is served.database:
        view = shared

    download = rows_between(watch.view, view)
    latest = served.history.id_for_clients(view.database.last_transaction_id)
    served.audience.change(watch, view)
    # An update without rows gives the client a transaction id from which it can resume with the new conditions.
    if download.sections or (view.form == "update3" and latest != NO_TRANSACTION):
        server.send_rows(session, notification_start(watch, latest), download, NOTIFICATION_END)
    return {}


def _monitor_cancel(server: ServerState, session: Session, request: Request) -> Any:
    watch = session.watches.pop(sorted_json(request.params[0]), None) if len(request.params) == 1 else None
    if watch is None:
        raise Refusal("unknown monitor")
    server.databases[watch.database].audience.leave(watch)
    return {}


# Lock requests


def _lock(server: ServerState, session: Session, request: Request) -> Any:
    return _request_lock(server, session, request, steal=False)


def _steal(server: ServerState, session: Session, request: Request) -> Any:
    return _request_lock(server, session, request, steal=True)


def _request_lock(server: ServerState, session: Session, request: Request, *, steal: bool) -> Any:
    _require_writable_remote(session)
    name = _lock_name(request)
    if reason := lock_denial(server, session):
        raise OvsdbError("permission error", f'role "{session.actor.role}" may not take locks, because {reason}')
    if name in session.locks:
        raise syntax_error(request.params, f'must issue "unlock" before new "{request.method}"')
    session.locks.add(name)
    previous_owner = server.locks.request(name, session, steal=steal)
    server.notify_stolen(name, previous_owner)
    return {"locked": server.locks.owner(name) is session}


def _unlock(server: ServerState, session: Session, request: Request) -> Any:
    _require_writable_remote(session)
    name = _lock_name(request)
    if name not in session.locks:
        raise syntax_error(request.params, 'unlock: "unlock" without "lock" or "steal"')
    session.locks.remove(name)
    new_owner = server.locks.release(name, session)
    server.notify_owner(name, new_owner)
    return {}


def _require_writable_remote(session: Session) -> None:
    if session.read_only:
        raise Refusal("lock and unlock methods not allowed, DB server is read only.")


def _lock_name(request: Request) -> str:
    params = request.params
    if len(params) != 1 or type(params[0]) is not str or not IDENTIFIER.match(params[0]):
        raise syntax_error(params, f"{request.method} request params must be <id>")
    return str(params[0])


def _list_watched(server: ServerState, session: Session, request: Request) -> Any:
    return watchers.list_watched(_database_of(server, session, request), request.params)


def _database_of(server: ServerState, session: Session, request: Request) -> Served:
    """The database that the first parameter names."""
    params = request.params
    method = request.method
    if not params or type(params[0]) is not str:
        raise syntax_error(params, f"{method} request params must begin with <db-name>")

    name = params[0]
    is_visible = not session.actor.role or sees(server, session, name)
    if is_visible and name in server.awaited:
        cause = f"{name} which is not yet available because it has not completed joining its cluster"
        raise OvsdbError("database not available", f"{method} request specifies database {cause}")
    served = server.databases.get(name)
    if served is None or not is_visible:
        raise syntax_error(params, f"{method} request specifies unknown database {name}", "unknown database")
    return served


METHODS: dict[str, Callable[[ServerState, Session, Request], Any]] = {
    "list_dbs": _list_dbs,
    "get_schema": _get_schema,
    "get_server_id": _get_server_id,
    "echo": _echo,
    "set_db_change_aware": _set_db_change_aware,
    "transact": _transact,
    own_rows.METHOD: _omit_own_rows,
    lookahead.METHOD: _look_ahead,
    watchers.METHOD: _list_watched,
    "convert": _convert,
    "monitor": _monitor,
    "monitor_cond": _monitor_cond,
    "monitor_cond_since": _monitor_cond_since,
    "monitor_cond_change": _monitor_cond_change,
    "monitor_cancel": _monitor_cancel,
    "lock": _lock,
    "steal": _steal,
    "unlock": _unlock,
}

CONDITIONAL = {_monitor_cond, _monitor_cond_since, _monitor_cond_change}
