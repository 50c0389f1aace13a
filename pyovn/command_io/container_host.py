"""The real machine's implementation of the `Host` protocol of `cli/containers/host.py`."""

from __future__ import annotations

import _signal  # type: ignore[import-not-found]  # `signal` imports `enum`, which is slow.
import os
from contextlib import closing, contextmanager

from pyovn.cli.client import CommandError, Target, TimedOut, Unreachable
from pyovn.command_io.ctl_client import connect_to
from pyovn.command_io.namespace import LinuxNamespace
from pyovn.core.paths import ovs_paths

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from pyovn.cli.client import Client


REPLY_TIMEOUT_S = 3.0
"""How long to wait for a daemon's reply to a management command, so that a hung daemon does not use up the time of a
request.
"""
SPARE_S = 1.0
"""After the deadline, SIGALRM repeats at this interval. This limits waits during clean-up, such as the query for the
reason of a failure.
"""


class ThisHost:
    """The `Host` on a real machine. It finds the daemons' sockets through the environment."""

    def __init__(self, env: Mapping[str, str]) -> None:
        self._env = env
        self._namespaces: dict[str, LinuxNamespace] = {}

    def connect(self, target: Target, /) -> Client:
        try:
            return connect_to(target)
        except CommandError as error:
            raise Unreachable(target.remotes, str(error)) from None
        except Unreachable as error:
            # A container runtime shows only the error message, so add the details that other tools log.
            raise Unreachable(target.remotes, "; ".join((str(error), *(text for _, _, text in error.log)))) from None

    def namespace(self, file: str = "", /) -> LinuxNamespace:
        if file not in self._namespaces:
            self._namespaces[file] = LinuxNamespace(file)
        return self._namespaces[file]

    def ask(self, daemon: str, command: str, /) -> str | None:
        from pyovn.command_io.appctl import AppctlError, socket_of
        from pyovn.command_io.blocking import CallError, ConnectError, connect

        try:
            with closing(connect(f"unix:{socket_of(f'{daemon[:3]}-appctl', daemon, self._env)}")) as client:
                return str(client.call(command, [], REPLY_TIMEOUT_S)).strip()
        except AppctlError, CallError, ConnectError, TimeoutError:
            return None

    @contextmanager
    def lock(self) -> Iterator[None]:
        import fcntl

        descriptor = os.open(f"{ovs_paths(self._env).rundir}/ovn-cni.lock", os.O_CREAT | os.O_WRONLY, 0o600)
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX)
            yield
        finally:
            os.close(descriptor)

    def limit(self, seconds: float, /) -> None:
        _signal.signal(_signal.SIGALRM, _time_out)
        _signal.setitimer(_signal.ITIMER_REAL, seconds, SPARE_S)


def _time_out(_number: int, _frame: object) -> None:
    raise TimedOut
