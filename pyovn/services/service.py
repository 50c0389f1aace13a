"""Starts, stops and watches daemons as processes of this machine."""

from __future__ import annotations

import contextlib
import os
import re
import select
import signal
import socket
import subprocess
import time
from collections.abc import Callable, Container, Iterable, Iterator

from pyovn.cli.services.daemon import Daemon
from pyovn.cli.services.units import WATCHDOG_S
from pyovn.command_io.blocking import CallError, ConnectError, connect
from pyovn.core.management import (
    CHASSIS_FAILED,
    CHASSIS_READY,
    CHASSIS_STATUS,
    EXPIRING,
    LEFT_OUT,
    REMOTE_ERRORS,
    REVOCATION_FILE,
    pause_reasons_in,
)
from pyovn.core.paths import lock_file_of
from pyovn.runtime.certificates import read_revocations
from pyovn.runtime.io.folders import make_folders
from pyovn.runtime.io.log_files import open_log
from pyovn.runtime.process import preload
from pyovn.runtime.process.descriptors import pidfd_open
from pyovn.runtime.process.notify import notify
from pyovn.runtime.process.pidfile import DaemonError, read_pidfile
from pyovn.runtime.process.privileges import ids_of, need_readable_code, raise_open_files_limit
from pyovn.services.commands import ServiceError, is_ours, output_of, program, run, spawn
from pyovn.services.database_files import prepare_file, upgrade_cluster

STEP_S = 0.05
ASK_AGAIN_S = 0.25
EXIT_S, TERM_S, KILL_S = 5.0, 8.0, 10.0
"""How long a daemon may take to end after its exit command, SIGTERM and SIGKILL."""
LISTEN_S = LOAD_S = 30.0
CONNECT_S = 10.0
"""How long daemons that have just started may take to reach their databases before `status` reports it."""
TAIL = 1 << 16


class NoAnswer(ServiceError):
    """A daemon has not answered in time."""


def pid_of(daemon: Daemon) -> int:
    """The process id of a daemon; 0 if it does not run."""
    try:
        return read_pidfile(daemon.pidfile)
    except DaemonError:
        return 0


def hand_over(user: str, *paths: str) -> None:
    """Make `user` the owner of those `paths` that exist.

    Symbolic links are not followed, because that user may have created them.
    """
    if not user:
        return
    try:
        uid, gid = ids_of(user)
    except DaemonError as error:
        raise ServiceError(str(error)) from None
    for path in filter(os.path.lexists, paths):
        os.lchown(path, uid, gid)


def check_start(daemon: Daemon) -> None:
    """Refuse a daemon whose program or user does not exist, whose user cannot read it, or whose umask is malformed."""
    if "/" in daemon.command[0] and not os.path.exists(daemon.command[0]):
        raise ServiceError(f"{daemon.command[0]} is missing: clusters need Open vSwitch's own ovsdb-server")
    hand_over(daemon.user)
    if daemon.user and os.geteuid() == 0 and is_ours(daemon.command[0]):
        _need_readable_code(daemon.user)
    _umask(daemon.umask)


def _need_readable_code(user: str) -> None:
    uid, gid = ids_of(user)

    def is_readable(file: str) -> bool:
        return subprocess.call(("test", "-r", file), user=uid, group=gid, extra_groups=()) == 0

    try:
        need_readable_code(user, is_readable)
    except DaemonError as error:
        raise ServiceError(str(error)) from None


class Preloaded:
    """A daemon's next process, which loads its code and then waits (`runtime/process/preload.py`)."""

    def __init__(self, daemon: Daemon, *, is_supervised: bool) -> None:
        if is_supervised:
            _pass_on_watchdog()
        raise_open_files_limit()
        self._name = daemon.name
        self._socket, theirs = socket.socketpair()
        with theirs, _priority(daemon.priority):
            descriptors = {preload.VARIABLE: theirs.fileno()}
            self._process = spawn(*daemon.command, umask=_umask(daemon.umask), detaches=True, descriptors=descriptors)

    def await_loaded(self) -> None:
        """Wait for at most `LOAD_S`; a process that needs longer just starts later. `ServiceError` if it has failed."""
        if select.select([self._socket], [], [], LOAD_S)[0] and not self._socket.recv(1):
            output_of(self._process, self._name)

    def start(self) -> None:
        """Let the process start, and wait until it is ready."""
        with contextlib.suppress(OSError):
            self._socket.send(preload.SIGNAL)
        output_of(self._process, self._name)

    def close(self) -> None:
        """End the process, unless it has started."""
        self._socket.close()
        with self._process:
            self._process.kill()


def _pass_on_watchdog() -> None:
    """Let the daemon, not this process, own the watchdog. systemd does not pass the watchdog's interval to a reload, so
    supply it.
    """
    os.environ.pop("WATCHDOG_PID", None)
    os.environ.setdefault("WATCHDOG_USEC", str(WATCHDOG_S * 1_000_000))


def start_supervised(daemon: Daemon, say: Callable[[str], object], preloaded: Preloaded | None = None) -> None:
    """Start a daemon from within its systemd unit, and report its process id to systemd."""
    _pass_on_watchdog()
    if daemon.file and daemon.file.cluster:
        # Disable the watchdog, because upstream's ovsdb-server, which runs clustered databases, does not support it.
        notify(os.environ, "WATCHDOG_USEC=0")
    start(daemon, say, preloaded)
    notify(os.environ, f"MAINPID={pid_of(daemon)}")


def start(daemon: Daemon, say: Callable[[str], object], preloaded: Preloaded | None = None) -> None:
    """Start a daemon, unless it runs, and wait until it is ready."""
    if pid_of(daemon):
        say(f"{daemon.name} is already running.")
        return
    with _failure_logged(daemon):
        _prepare(daemon, say)
        say(f"Starting {daemon.name}.")
        if preloaded:
            preloaded.start()
        else:
            with _priority(daemon.priority):
                run(*daemon.command, umask=_umask(daemon.umask), detaches="--detach" in daemon.command)
    if daemon.oom_score:
        with open(f"/proc/{pid_of(daemon)}/oom_score_adj", "w", encoding="ascii") as file:
            file.write(daemon.oom_score)
    _complete(daemon, say)


def _umask(text: str) -> int:
    """Parse an octal umask option; -1 if it is empty."""
    if text and not re.fullmatch("0?[0-7]{1,3}", text):
        raise ServiceError(f"{text} is not a umask such as 0027")
    return int(text or "-1", 8)


def _complete(daemon: Daemon, say: Callable[[str], object]) -> None:
    """Run the start-up steps that need a running daemon: upgrading a cluster's schema, and initializing the
    database.
    """
    if daemon.file and daemon.file.upgrade_at:
        upgrade_cluster(daemon.file, say)
    if daemon.init:
        run(*daemon.init)


@contextlib.contextmanager
def _failure_logged(daemon: Daemon) -> Iterator[None]:
    """Write the reason why a daemon did not start into its log, where `status` finds it."""
    try:
        yield
    except ServiceError as error:
        with contextlib.suppress(OSError), open_log(daemon.log) as log:
            log.write(f"{time.strftime('%Y-%m-%dT%H:%M:%S.000Z', time.gmtime())}|00001|start|EMER|{error}\n")
        raise


def become(daemon: Daemon, say: Callable[[str], object]) -> None:
    """Replace this process by a daemon that stays in the foreground."""
    if pid := pid_of(daemon):
        raise ServiceError(f"{daemon.name} is already running with pid {pid}")
    with _failure_logged(daemon):
        _prepare(daemon, say)
    if daemon.file and os.fork() == 0:
        ends = time.monotonic() + LISTEN_S
        while not pid_of(daemon) and time.monotonic() < ends:
            time.sleep(STEP_S)
        try:
            _complete(daemon, say)
        except ServiceError as error:
            say(str(error))
        os._exit(0)
    os.execv(program(daemon.command[0]), daemon.command)


def _prepare(daemon: Daemon, say: Callable[[str], object]) -> None:
    """Create missing directories and the database file, or convert the file to the current schema."""
    check_start(daemon)
    make_folders(os.path.dirname(daemon.pidfile), os.path.dirname(daemon.log))
    if file := daemon.file:
        prepare_file(file, say)
        hand_over(daemon.user, file.path, lock_file_of(file.path))
    raise_open_files_limit()


@contextlib.contextmanager
def _priority(nice: str) -> Iterator[None]:
    """Set this process's niceness within the block, if permitted, so that its children inherit it."""
    before = os.getpriority(os.PRIO_PROCESS, 0)
    with contextlib.suppress(OSError, ValueError):
        os.setpriority(os.PRIO_PROCESS, 0, int(nice))
    try:
        yield
    finally:
        with contextlib.suppress(OSError):
            os.setpriority(os.PRIO_PROCESS, 0, before)


def answers(daemon: Daemon, *words: str) -> bool:
    """Send a unixctl command to a daemon; returns False only if it times out.

    Other failures do not indicate a hang, and are ignored.
    """
    try:
        ask(daemon, *words, patience_s=LISTEN_S)
    except ServiceError as error:
        return not isinstance(error, NoAnswer)
    return True


def stop(daemon: Daemon, say: Callable[[str], object], *words: str, is_hung: bool = False) -> None:
    """Stop a daemon with its `exit` command, with `words` as arguments.

    If it hangs or does not exit, send SIGTERM and then SIGKILL.
    """
    pid = pid_of(daemon)
    if not pid:
        return
    say(f"Stopping {daemon.name} ({pid}).")
    if not is_hung and answers(daemon, "exit", *words) and has_ended(pid, EXIT_S):
        return
    for number, patience_s in ((signal.SIGTERM, TERM_S), (signal.SIGKILL, KILL_S)):
        say(f"{daemon.name} ({pid}) does not stop; sending {number.name}.")
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)
        if has_ended(pid, patience_s):
            return
    raise ServiceError(f"{daemon.name} ({pid}) cannot be stopped")


def wait_until(is_done: Callable[[], bool], patience_s: float) -> bool:
    """Ask again and again; returns whether the answer was yes in time."""
    ends = time.monotonic() + patience_s
    while not is_done():
        if time.monotonic() >= ends:
            return False
        time.sleep(ASK_AGAIN_S)
    return True


def has_ended(pid: int, patience_s: float) -> bool:
    """Wait for a process to end. A zombie counts as ended, because a container may have no process that reaps it."""
    try:
        process = pidfd_open(pid)
    except ProcessLookupError:
        return True
    try:
        return bool(select.select([process], [], [], patience_s)[0])
    finally:
        os.close(process)


def status(daemon: Daemon) -> tuple[bool, str]:
    """Whether a daemon runs, and lines about it: its current problems or, if it does not run, the last error in its
    log.
    """
    if pid := pid_of(daemon):
        return True, "\n  ".join((f"{daemon.name} is running with pid {pid}", *_troubles(daemon)))
    stale = f"; its pid file {daemon.pidfile} is left over" if os.path.exists(daemon.pidfile) else ""
    error = _last_error(daemon.log)
    return False, f"{daemon.name} is not running{stale}{f'; {daemon.log} ends with: {error}' if error else ''}"


def report(daemons: Iterable[Daemon], say: Callable[[str], object]) -> int:
    """Print the status of some daemons; returns the exit status, which is 0 if all run."""
    found = [status(daemon) for daemon in daemons]
    for _, text in found:
        say(text)
    return 0 if all(is_running for is_running, _ in found) else 1


def _troubles(daemon: Daemon) -> Iterator[str]:
    """Status lines for a running daemon: its datapath, failed listeners, refused rows, expiring certificates, a missing
    revocation list, the reasons for a pause and lost database connections.
    """
    try:
        # Upstream's daemons lack some of these commands, so ask only for those that are listed.
        known = ask(daemon, "list-commands").split()
        if "dpif/show-provider" in known:
            yield f"its datapath: {ask(daemon, 'dpif/show-provider').strip()}"
        if REMOTE_ERRORS in known:
            yield from (f"{line}; it keeps trying" for line in ask(daemon, REMOTE_ERRORS).splitlines())
        for command in (LEFT_OUT, EXPIRING):
            if command in known:
                yield from ask(daemon, command).splitlines()
        if "is-paused" in known:
            for reason in pause_reasons_in(ask(daemon, "status")):
                yield f"it is paused, because {reason.problem}; to go on: {reason.fix}"
        if REVOCATION_FILE in known:
            yield from revocation_faults(daemon)
        if CHASSIS_STATUS in known and (chassis := ask(daemon, CHASSIS_STATUS).strip()).startswith(CHASSIS_FAILED):
            yield f"this host is unusable: {chassis.removeprefix(CHASSIS_FAILED)}"
        for database in _unreached(daemon, known):
            yield f"it has no connection to the {database} database, and keeps trying; see {daemon.log}"
    except ServiceError as error:
        yield f"it does not answer ({error})"


def revocation_faults(server: Daemon) -> list[str]:
    """A line about a running server's revocation list, if that is damaged, or is mandatory and missing."""
    # Upstream's server lacks the command, and a list that this user may not read is not a fault.
    with contextlib.suppress(ServiceError, OSError):
        try:
            if file := ask(server, REVOCATION_FILE).strip():
                read_revocations(file)
        except ValueError as error:
            return [f"it refuses all TLS clients if it has started without a valid revocation list: {error}"]
    return []


def _unreached(daemon: Daemon, known: Container[str]) -> list[str]:
    """The databases that a daemon is not connected to; `known` has the management commands that it supports."""
    return [
        database
        for database, command in daemon.peers
        if command in known and ask(daemon, command).strip() != "connected"
    ]


def await_connections(daemons: Iterable[Daemon]) -> None:
    """Give daemons time to connect to their databases.

    `status` reports those that have not connected, or do not answer.
    """
    ends = time.monotonic() + CONNECT_S
    for daemon in daemons:
        with contextlib.suppress(ServiceError):
            known = ask(daemon, "list-commands").split()
            while _unreached(daemon, known) and time.monotonic() < ends:
                time.sleep(STEP_S)


def await_chassis(controller: Daemon, timeout_s: float) -> None:
    """Wait until ovn-controller has made this host a usable chassis; `ServiceError` says why it has not."""
    ends = time.monotonic() + timeout_s
    # Do not wait for upstream's `ovn-controller`, which lacks this command.
    if CHASSIS_STATUS not in ask(controller, "list-commands", patience_s=timeout_s).split():
        return
    while (answer := ask(controller, CHASSIS_STATUS, patience_s=timeout_s).strip()) != CHASSIS_READY:
        if answer.startswith(CHASSIS_FAILED) or time.monotonic() >= ends:
            raise ServiceError(f"this host is unusable: {answer.partition(': ')[2]}; {controller.name} keeps trying")
        time.sleep(STEP_S)


def _last_error(log: str) -> str:
    """The latest ERR or EMER line among the last five lines of a log; empty if there is none."""
    try:
        with open(log, "rb") as file:
            file.seek(max(0, os.path.getsize(log) - TAIL))
            lines = file.read().decode(errors="replace").splitlines()[-5:]
    except OSError:
        return ""
    return next((line for line in reversed(lines) if "|ERR|" in line or "|EMER|" in line), "")


def ask(daemon: Daemon, *words: str, patience_s: float = EXIT_S) -> str:
    """The answer of a daemon to a command on its control socket."""
    control = daemon.control or f"{os.path.dirname(daemon.pidfile)}/{daemon.name}.{pid_of(daemon)}.ctl"
    try:
        with contextlib.closing(connect(f"unix:{control}")) as client:
            return str(client.call(words[0], list(words[1:]), patience_s))
    except TimeoutError as error:
        raise NoAnswer(f"{daemon.name}: {error}") from None
    except (ConnectError, CallError) as error:
        raise ServiceError(f"{daemon.name}: {error}") from None
