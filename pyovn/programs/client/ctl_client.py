"""Connects command lines to databases over sockets: the `Client` of `pyovn.cli.client`, with time limits enforced by SIGALRM."""

from __future__ import annotations

import posix
import time

from pyovn.cli import operations as ops
from pyovn.cli.client import ServerError, Target, TimedOut, Unreachable
from pyovn.programs.client.blocking import BlockingClient, CallError, ConnectError, connect

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from pyovn.programs.client.blocking import Secure

RETRY_S = 1
FOREVER_S = 3600.0
NEVER = float("inf")
NOT_THE_LEADER = "not the leader"
CUT_OFF = "the server is cut off from its cluster, so its data may be out of date"


class CtlClient:
    """A `Client` on a socket."""

    def __init__(self, remote: str, connection: BlockingClient) -> None:
        self.remote = remote
        self._connection = connection

    def call(self, method: str, params: list[Any], /) -> Any:
        try:
            return self._connection.call(method, params)
        except CallError as error:
            raise ServerError(error.error) from None
        except ConnectError as error:
            raise Unreachable(self.remote, str(error)) from None

    def wait(self, seconds: float | None, /) -> list[tuple[str, Any]]:
        try:
            self._connection.wait(FOREVER_S if seconds is None else seconds)
        except ConnectError as error:
            raise Unreachable(self.remote, str(error)) from None
        taken, self._connection.notifications = self._connection.notifications, []
        return taken

    def close(self) -> None:
        self._connection.close()


class DeadlineClient:
    """A client that enforces the command's time limit without SIGALRM, for a daemon that runs several command lines concurrently."""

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
    """Connect to one of the remotes in `target` that serves its database (and is the leader, if required). Retries if `target.retry` is
    set or the cluster has no leader yet, and raises `TimedOut` at the monotonic time `until`.
    """
    secure = None
    if "ssl:" in target.remotes:
        from pyovn.programs.client.ctl_tls import secure_with

        try:
            secure = secure_with(target.tls)
        except ConnectError as error:
            raise Unreachable(target.remotes, str(error), error.log) from None
    remotes = target.remotes.split(",")
    if target.shuffle:
        remotes.sort(key=lambda _: posix.urandom(4))
    while True:
        errors = []
        for remote in remotes:
            try:
                return first_contact(target, remote, secure, alone=len(remotes) == 1)
            except ConnectError as error:
                errors.append(error)
        # Always retry if a cluster member answered that it is not the leader, because an election is probably in progress.
        if not target.retry and NOT_THE_LEADER not in map(str, errors):
            raise Unreachable(target.remotes, str(errors[-1]), errors[-1].log)
        time.sleep(RETRY_S)
        if time.monotonic() >= until:
            raise TimedOut


def first_contact(target: Target, remote: str, secure: Secure | None, *, alone: bool) -> CtlClient:
    """Connect to one remote; `ConnectError` if that server is unsuitable. If it is the only remote (`alone`), it is checked only with
    `target.must_be_current`.
    """
    client = CtlClient(target.remotes, connect(remote, secure=secure))
    try:
        problem = "" if alone and not target.must_be_current else unsuitable(client, target, alone=alone)
    except Unreachable as error:
        problem = str(error)
    if not problem:
        return client
    client.close()
    raise ConnectError(problem)


def unsuitable(client: CtlClient, target: Target, *, alone: bool) -> str:
    """The reason to try another server (this one is not the leader, or has no current copy of the database); empty if it is suitable.
    The only remote (`alone`) is suitable unless it is cut off from its cluster.
    """
    select = ops.select("Database", [["name", "==", target.database]], ["leader", "connected", "model"])
    try:
        rows = client.call("transact", ["_Server", select])[0]["rows"]
    except ServerError:
        return ""
    if alone:
        return CUT_OFF if any(row["model"] == "clustered" and not row["connected"] for row in rows) else ""
    if target.leader_only and not all(row["leader"] for row in rows):
        return NOT_THE_LEADER
    return "" if rows and all(row["connected"] for row in rows) else "the database is not available there"


def limit(seconds: int) -> None:
    """End this process by SIGALRM after this many seconds."""
    import signal

    signal.signal(signal.SIGALRM, _alarm)
    signal.alarm(seconds)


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
