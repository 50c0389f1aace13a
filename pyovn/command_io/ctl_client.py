"""Connects command lines to databases over sockets: the `Client` of `pyovn.cli.client`, with time limits enforced by
SIGALRM.
"""

from __future__ import annotations

import posix
import time

from pyovn.cli import operations as ops
from pyovn.cli.client import ServerError, Target, TimedOut, Unreachable
from pyovn.command_io.blocking import TIMED_OUT, BlockingClient, CallError, ConnectError, connect, end_after

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from pyovn.command_io.blocking import Secure

RETRY_S = 1
CONTACT_S, MAX_CONTACT_S = 2, 64
"""The time in which one of several remotes must answer, before the next is tried. It doubles in each round, to allow
for a busy server.
"""
LEADER_WAIT_S = 20
"""The time after which a target with `must_be_current` begins no further round."""
IDLE_S = 2
"""The time after which a connection is tested again. A server closes it if a long computation leaves its inactivity
probe unanswered.
"""
STATELESS = ("transact", "get_schema", "list_dbs")
"""The methods that leave no state in the session, so that a new connection can take its place."""
FOREVER_S = 3600.0
NEVER = float("inf")
NOT_THE_LEADER = "no listed server is the leader; list all members, or add --no-leader-only"
CUT_OFF = "the server is cut off from its cluster, so its data may be out of date"
SILENT = "the server has sent nothing for {} s; it hangs, or the network loses its large packets"


class CtlClient:
    """A `Client` on a socket."""

    def __init__(self, target: Target, connection: BlockingClient) -> None:
        self.remote = target.remotes
        self._target = target
        self._connection = connection
        self._is_replaceable = not target.remotes.startswith(("punix:", "ptcp:"))
        self._asked_at = self._checked_at = time.monotonic()

    def call(self, method: str, params: list[Any], /) -> Any:
        if self._is_replaceable and time.monotonic() - self._asked_at >= IDLE_S:
            self._reopen_if_closed()
        self._is_replaceable = self._is_replaceable and method in STATELESS
        try:
            return self._connection.call(method, params, self._target.silence_s or None)
        except TimeoutError:
            raise Unreachable(self.remote, SILENT.format(self._target.silence_s)) from None
        except CallError as error:
            raise ServerError(error.error) from None
        except ConnectError as error:
            raise Unreachable(self.remote, str(error)) from None
        finally:
            self._asked_at = time.monotonic()

    def _reopen_if_closed(self) -> None:
        """Test the connection before a request is sent, because a transaction whose reply is lost must not
        be repeated.
        """
        try:
            self._connection.call("echo", [], self._target.silence_s or None)
        except ConnectError, TimeoutError:
            self._connection.close()
            self._connection = reach(self._target)._connection

    def _check_server(self) -> None:
        """Raise `ConnectError` if the server hangs or is cut off from its cluster, because it then sends no more
        changes.
        """
        try:
            rows = _status(self._connection, self._target, MAX_CONTACT_S)
        except TimeoutError:
            raise ConnectError(TIMED_OUT) from None
        self._checked_at = time.monotonic()
        if rows and _is_cut_off(rows):
            raise ConnectError(CUT_OFF)

    def wait(self, seconds: float | None, /) -> list[tuple[str, Any]]:
        try:
            if self._target.must_be_current and time.monotonic() - self._checked_at >= IDLE_S:
                self._check_server()
            self._connection.wait(FOREVER_S if seconds is None else seconds)
        except ConnectError as error:
            raise Unreachable(self.remote, str(error)) from None
        taken, self._connection.notifications = self._connection.notifications, []
        return taken

    def close(self) -> None:
        self._connection.close()


class DeadlineClient:
    """A client that enforces the command's time limit without SIGALRM, for a daemon that runs several command lines
    concurrently.
    """

    def __init__(self, target: Target, timeout_s: int) -> None:
        self._end = time.monotonic() + timeout_s if timeout_s else NEVER
        self._client = client = reach(target, self._end)
        self.call = client.call
        self.close = client.close

    def wait(self, seconds: float | None, /) -> list[tuple[str, Any]]:
        left = self._end - time.monotonic()
        if left <= 0:
            raise TimedOut
        return self._client.wait(min(left, FOREVER_S if seconds is None else seconds))


def connect_to(target: Target) -> CtlClient:
    """Connect to `target`. Its time limit applies to the whole process, and is enforced by SIGALRM."""
    if target.timeout_s:
        limit(target.timeout_s)
    return reach(target)


def reach(target: Target, until: float = NEVER) -> CtlClient:
    """Connect to one of the remotes in `target` that serves its database (and is the leader, if required).

    Retries if `target.retry` is set or the cluster has no leader yet, and raises `TimedOut` at the monotonic time
    `until`.
    """
    secure = None
    if "ssl:" in target.remotes:
        from pyovn.command_io.ctl_tls import secure_with

        try:
            secure = secure_with(target.tls)
        except ConnectError as error:
            raise Unreachable(target.remotes, str(error), error.log) from None
    remotes = [remote.strip() for remote in target.remotes.split(",")]
    if target.shuffle:
        remotes.sort(key=lambda _: posix.urandom(4))
    patience_s = CONTACT_S if len(remotes) > 1 else None
    last_round = time.monotonic() + LEADER_WAIT_S if target.must_be_current else NEVER
    while True:
        errors = []
        for remote in remotes:
            try:
                return first_contact(target, remote, secure, patience_s)
            except ConnectError as error:
                errors.append(error)
        reasons = _temporary_reasons(target, patience_s) if patience_s else []
        temporary = [error for reason in reasons for error in errors if str(error) == reason]
        if not target.retry and not (temporary and time.monotonic() < last_round):
            chosen = temporary[0] if temporary else errors[-1]
            raise Unreachable(target.remotes, str(chosen), chosen.log)
        patience_s = patience_s and min(2 * patience_s, MAX_CONTACT_S)
        time.sleep(RETRY_S)
        if time.monotonic() >= until:
            raise TimedOut


def _temporary_reasons(target: Target, patience_s: float) -> list[str]:
    """The errors after which several remotes are tried again, the most informative first: an election may be in
    progress, or a server may be busy.
    """
    reasons = []
    if target.leader_only:
        reasons += [CUT_OFF, NOT_THE_LEADER]
    if patience_s < MAX_CONTACT_S:
        reasons.append(TIMED_OUT)
    return reasons


def first_contact(target: Target, remote: str, secure: Secure | None, patience_s: float | None) -> CtlClient:
    """Connect to one remote; `ConnectError` if that server is unsuitable, or does not answer within `patience_s`.

    That is None for the only remote, which is checked only with `target.must_be_current`.
    """
    connection = connect(remote, secure=secure, timeout_s=patience_s or target.silence_s or None)
    try:
        problem = unsuitable(connection, target, patience_s) if patience_s or target.must_be_current else ""
    except TimeoutError:
        problem = TIMED_OUT
    except ConnectError as error:
        problem = str(error)
    if not problem:
        return CtlClient(target, connection)
    connection.close()
    raise ConnectError(problem)


def unsuitable(connection: BlockingClient, target: Target, patience_s: float | None) -> str:
    """The reason to try another server (this one is not the leader, or has no current copy of the database); empty if
    it is suitable. The only remote is suitable unless it is cut off from its cluster.
    """
    rows = _status(connection, target, patience_s)
    if rows is None:
        return ""
    if target.must_be_current and _is_cut_off(rows):
        return CUT_OFF
    if patience_s is None:
        return ""
    if target.leader_only and not all(row["leader"] for row in rows):
        return NOT_THE_LEADER
    return "" if rows and all(row["connected"] for row in rows) else "the database is not available there"


def _status(connection: BlockingClient, target: Target, patience_s: float | None) -> list[Any] | None:
    """The rows of the database `_Server` that describe the target's database; None if the server has no
    such database.
    """
    select = ops.select("Database", [["name", "==", target.database]], ["leader", "connected", "model"])
    try:
        reply: Any = connection.call("transact", ["_Server", select], patience_s or target.silence_s or None)
    except CallError:
        return None
    return list(reply[0]["rows"])


def _is_cut_off(rows: list[Any]) -> bool:
    return any(row["model"] == "clustered" and not row["connected"] for row in rows)


def limit(seconds: int) -> None:
    """End this process by SIGALRM after this many seconds, with a message."""
    end_after(seconds, _alarm)


def _alarm(number: int, _frame: object) -> None:
    """Log the message that scripts expect, and end by the signal."""
    import signal
    import sys

    now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
    sys.stderr.write(f"{now}|00001|fatal_signal|WARN|terminating with signal {number} (Alarm clock)\n")
    sys.stdout.flush()
    sys.stderr.flush()
    signal.signal(number, signal.SIG_DFL)
    signal.raise_signal(number)


def time_of_day() -> float:
    return time.time()
