"""The access of `pyovn doctor` to the real machine. No call waits longer than the time-out, even if a daemon hangs."""

from __future__ import annotations

import errno
import math
import os
import re
import sys
import threading
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import closing
from functools import cached_property, partial
from ipaddress import ip_address
from queue import Empty, SimpleQueue
from typing import TYPE_CHECKING

from pyovn.cli.client import CommandError, ServerError, Target, Unreachable
from pyovn.cli.options import options_of
from pyovn.cli.served_database import ServedDatabase
from pyovn.command_io import blocking, ctl
from pyovn.command_io.appctl import AppctlError, socket_of
from pyovn.core.paths import paths_of
from pyovn.diagnostics.model.database.fetch import PlainFetch
from pyovn.diagnostics.tools.doctor.system import (
    CannotCheck,
    Crashed,
    Denied,
    Device,
    Exit,
    MissingFile,
    NoAnswer,
    OutOfTime,
    Refused,
    UnusableTlsFiles,
)
from pyovn.runtime.process.pidfile import holder_of

if TYPE_CHECKING:
    from pyovn.command_io.packet_capture import DeviceFinder
    from pyovn.diagnostics.tools.probe.host import Capture, Pattern, Watched

_FAILURES = (OSError, AppctlError, CommandError, Unreachable, blocking.ConnectError)


def _connect_to_daemon(daemon: str) -> blocking.BlockingClient:
    """Connect to a daemon's control socket.

    Its name has no process id for OVN's database servers, and with Kolla-Ansible.
    """
    plain = f"{paths_of(f'{daemon[:3]}-', os.environ).rundir}/{daemon}.ctl"
    try:
        return blocking.connect(
            f"unix:{plain if daemon.endswith('_db') else socket_of(f'{daemon[:3]}-appctl', daemon, os.environ)}"
        )
    except AppctlError, blocking.ConnectError:
        if daemon.endswith("_db") or not os.path.exists(plain):
            raise
    return blocking.connect(f"unix:{plain}")


def _kind_of(error: Exception) -> type[CannotCheck]:
    """The clients keep only the C library's text of an error, as upstream's do."""
    for number, kind in ((errno.EACCES, Denied), (errno.ESRCH, Crashed)):
        if os.strerror(number) in str(error):
            return kind
    return CannotCheck


class LocalSystem:
    """The `System` that `pyovn doctor` uses on a real machine.

    From `limit_s` after its creation, calls that wait raise `OutOfTime`.
    """

    def __init__(self, timeout_s: int, limit_s: float = math.inf) -> None:
        self._timeout_s = timeout_s
        self._deadline = time.monotonic() + limit_s
        self._silent: dict[str, CannotCheck] = {}

    def _wait_s(self) -> float:
        """How long the next call may wait."""
        if (left_s := self._deadline - time.monotonic()) <= 0:
            raise OutOfTime
        return min(left_s, self._timeout_s)

    def _bounded[Result](self, peer: str, *calls: Callable[[], Result]) -> Result:
        """Run `calls` in threads, and return the outcome of the first to finish.

        A peer that times out is not asked again. Threads that still wait for it end with the process.
        """
        if peer in self._silent:
            raise self._silent[peer]
        wait_s = self._wait_s()
        outcomes: SimpleQueue[Result | Exception] = SimpleQueue()

        def work(call: Callable[[], Result]) -> None:
            try:
                outcomes.put(call())
            except Exception as error:
                outcomes.put(error)

        for call in calls:
            threading.Thread(target=work, args=(call,), daemon=True).start()
        try:
            if isinstance(outcome := outcomes.get(timeout=wait_s), Exception):
                raise outcome
            return outcome
        except Empty, TimeoutError:
            if wait_s < self._timeout_s:
                raise OutOfTime from None
            self._silent[peer] = NoAnswer(f"{peer} gave no answer within {self._timeout_s} s")
            raise self._silent[peer] from None
        except (blocking.CallError, ServerError) as error:
            reason = (
                error.error.get("details") or error.error.get("error") if isinstance(error.error, dict) else error.error
            )
            raise Refused(f"{peer}: {str(reason).strip()}") from None
        except _FAILURES as error:
            message = f"{peer}: {error}"
            if isinstance(error, Unreachable):
                details = "; ".join(_without_codes(text) for _, _, text in error.log)
                if details:
                    message += f": {details}"
            raise _kind_of(error)(message) from None

    def database(self, name: str, remote: str, tls: Mapping[str, str]) -> PlainFetch:
        """Connect to a database.

        One attempt starts at each cluster member in parallel, so that a hung member does not use up the time-out.
        """
        if tls:
            _load_tls_files(tls)
        members = remote.split(",")
        orders = (",".join(members[at:] + members[:at]) for at in range(len(members)))
        targets = (Target(order, name, leader_only=False, shuffle=False, tls=dict(tls)) for order in orders)
        fetch = ServedDatabase(self._bounded(remote, *(partial(ctl.connect, target) for target in targets)), name).fetch
        return lambda table, conditions, columns: self._bounded(remote, partial(fetch, table, conditions, columns))

    def close(self) -> None:
        """Do nothing: a thread may still be waiting on a connection, so connections stay open until the
        process ends.
        """

    def ask(self, daemon: str, *words: str) -> str:
        def call() -> str:
            with closing(_connect_to_daemon(daemon)) as client:
                return str(client.call(words[0], list(words[1:])))

        return self._bounded(daemon, call)

    def command_line(self, daemon: str) -> Sequence[str]:
        pid = holder_of(f"{paths_of(f'{daemon[:3]}-', os.environ).rundir}/{daemon}.pid")
        return self.read(f"/proc/{pid}/cmdline").split("\0")

    def run(self, *words: str) -> str:
        end, output = self._execute(words)
        if end.status:
            raise CannotCheck(f"{words[0]}: {end.error or 'it failed'}")
        return output

    def run_together(self, commands: Sequence[Sequence[str]]) -> list[Exit]:
        from concurrent.futures import ThreadPoolExecutor

        with ThreadPoolExecutor(len(commands) or 1) as threads:
            return [end for end, _ in threads.map(self._execute, commands)]

    def _execute(self, words: Sequence[str]) -> tuple[Exit, str]:
        """Run a program; returns how it ended, and its output. pyovn's own programs are found even if they are not on
        PATH.
        """
        # Imported here because `pyovn why` on a central node runs no programs, and must start quickly.
        import subprocess

        path = os.pathsep.join((*os.get_exec_path(), "/usr/sbin", "/sbin", os.path.dirname(sys.executable)))
        wait_s = self._wait_s()
        try:
            done = subprocess.run(
                words,
                env=os.environ | {"PATH": path, "LC_ALL": "C"},
                capture_output=True,
                text=True,
                timeout=wait_s,
                check=False,
            )
        except (OSError, subprocess.TimeoutExpired) as error:
            if isinstance(error, subprocess.TimeoutExpired) and wait_s < self._timeout_s:
                raise OutOfTime from None
            raise CannotCheck(f"{words[0]}: {getattr(error, 'strerror', 'it took too long')}") from None
        return Exit(done.returncode, done.stderr.strip().partition("\n")[0]), done.stdout

    def read(self, path: str) -> str:
        try:
            with open(path, errors="replace") as file:
                return file.read()
        except OSError as error:
            kind = MissingFile if isinstance(error, FileNotFoundError) else CannotCheck
            raise kind(f"{path}: {error.strerror}") from None

    def exists(self, path: str) -> bool:
        return os.path.exists(path)

    def common_name(self, path: str) -> str:
        # Imported here, because the module `ssl` loads slowly.
        from pyovn.runtime.certificates import read_common_name

        try:
            return read_common_name(path)
        except OSError as error:
            raise CannotCheck(str(error)) from None

    def certificate_end(self, path: str) -> int:
        # Imported here, because the module `ssl` loads slowly.
        from pyovn.runtime.certificates import read_certificate

        # `read_certificate` does not tell why a file cannot be opened.
        self.read(path)
        try:
            return read_certificate(path).ends
        except OSError as error:
            raise CannotCheck(str(error)) from None

    @cached_property
    def _finder(self) -> DeviceFinder:
        # Imported here, because only probes need this module.
        from pyovn.command_io.packet_capture import DeviceFinder

        return DeviceFinder()

    def capture(self, devices: Collection[Watched], patterns: Collection[Pattern]) -> Capture:
        from pyovn.command_io.packet_capture import PacketCapture

        return PacketCapture(self._finder, devices, patterns)

    def moved_mtu(self, device: Watched) -> int:
        return self._finder.mtu(device)

    def other_end(self, device: str) -> Device:
        # Imported here, because `pyovn why` must start quickly and seldom needs this module.
        from pyovn.runtime.linux import links
        from pyovn.runtime.linux.netlink import Netlink, attribute

        try:
            with closing(Netlink(is_strict=True)) as netlink:
                near = links.get(netlink, links.by_name(device))
                namespace = near.attributes.get(links.IFLA_LINK_NETNSID, b"")
                where = namespace and attribute(links.IFLA_TARGET_NETNSID, namespace)
                far = links.get(netlink, links.by_index(near.number(links.IFLA_LINK)) + where)
                own = [] if links.IFLA_MASTER in far.attributes else links.addresses(netlink, far.ifindex, namespace)
                ips = frozenset(str(ip_address(packed)) for packed in own)
                return Device(
                    far.number(links.IFLA_MTU), int.from_bytes(far.attributes.get(links.IFLA_ADDRESS, b"")), ips
                )
        except PermissionError:
            raise CannotCheck(
                f"cannot read the other end of {device} without CAP_NET_ADMIN; run pyovn doctor as root"
            ) from None
        except OSError, KeyError:
            raise CannotCheck(f"cannot read the other end of {device}") from None

    def now(self) -> float:
        return time.time()

    def sleep(self, seconds: float) -> None:
        time.sleep(seconds)


def _load_tls_files(tls: Mapping[str, str]) -> None:
    """Raise `CannotCheck` if the files are unusable.

    An attempt to connect would only log the reason, once for each server.
    """
    # Imported here, because the module `ssl` loads slowly.
    from pyovn.core.tls_settings import settings_from
    from pyovn.runtime.io.tls import load_error

    settings = settings_from(options_of(list(tls.items()), ()))
    if error := load_error(settings):
        raise UnusableTlsFiles(f"cannot load the TLS files {', '.join(settings.files)}: {_without_codes(error)}")


def _without_codes(error: str) -> str:
    """An error of OpenSSL without its function, its code and its place in Python's source."""
    return re.sub(r"^(SSL_connect: )?\[.*?\] | \(_ssl\.c:\d+\)$", "", error)
