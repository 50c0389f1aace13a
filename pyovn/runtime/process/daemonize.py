"""Daemonizing: fork, new session, pid file and monitor process.

The parent exits with status 0 when its child calls `complete`, or with the child's status if the child exits first.
"""

from __future__ import annotations

import contextlib
import faulthandler
import logging
import os
import signal
import time
from collections.abc import Callable
from dataclasses import dataclass

from pyovn.runtime.process import monitor
from pyovn.runtime.process.pidfile import DaemonError, check_free, make_pidfile
from pyovn.runtime.process.privileges import become, raise_open_files_limit
from pyovn.runtime.process.restart_state import keep_files, lasting_file
from pyovn.runtime.process.title import title

RESTARTING_SIGNALS = {
    signal.SIGABRT,
    signal.SIGALRM,
    signal.SIGBUS,
    signal.SIGFPE,
    signal.SIGILL,
    signal.SIGPIPE,
    signal.SIGSEGV,
}
RESTARTING_SIGNALS |= {signal.SIGXCPU, signal.SIGXFSZ}
CRASHED = os.EX_SOFTWARE
"""The exit status of a daemon that an unhandled exception has ended after start-up. The monitor restarts the daemon on
this status.
"""
MIN_LIFE_S = 10.0
"""The minimum number of seconds between restarts of a crashing daemon. The first restart is immediate."""

log = logging.getLogger("daemon_unix(monitor)")
trace_log = logging.getLogger("backtrace(monitor)")


@dataclass(slots=True)
class Daemon:
    """The settings for daemonizing, and its state."""

    detach: bool = False
    chdir: bool = True
    monitor: bool = False
    pidfile: str = ""
    overwrite_pidfile: bool = False
    user: str = ""
    capabilities: tuple[int, ...] = ()
    """The capabilities that the daemon keeps when it changes to `user`."""
    keeps_streams: bool = False
    reopen_log: Callable[[], None] | None = None
    """Called by the monitor process before it restarts the daemon, because the log may have been rotated during its
    wait.
    """
    startup_fd: int = -1
    pidfile_fd: int = -1


def start(daemon: Daemon) -> None:
    """Fork as requested and lock the pid file.

    Returns only in the process that will run the daemon, which must then call `complete`.
    """
    if daemon.monitor and (report := os.environ.pop(monitor.VARIABLE, "")):
        _resume_monitoring(daemon, report)
    else:
        _start_first(daemon)
    if daemon.pidfile:
        daemon.pidfile_fd = make_pidfile(daemon.pidfile)
    if daemon.user:
        become(daemon.user, daemon.capabilities)


def _start_first(daemon: Daemon) -> None:
    if daemon.pidfile and not daemon.overwrite_pidfile:
        check_free(daemon.pidfile)
    raise_open_files_limit()
    if daemon.detach:
        daemon.startup_fd = _fork_and_wait()
        os.setsid()
    if daemon.monitor:
        _fork_monitored(daemon, lasting_file("backtrace"))


def complete(daemon: Daemon) -> None:
    """Tell the parent that the daemon is ready, and close the terminal; does nothing if called again."""
    if daemon.startup_fd >= 0:
        os.write(daemon.startup_fd, b"\0")
        os.close(daemon.startup_fd)
        daemon.startup_fd = -1
        if daemon.detach:
            _close_standard_streams((0,) if daemon.keeps_streams else (0, 1, 2))
            if daemon.chdir:
                os.chdir("/")


def finish(daemon: Daemon) -> None:
    """Remove the pid file."""
    if daemon.pidfile_fd >= 0:
        with contextlib.suppress(OSError):
            os.unlink(daemon.pidfile)
        os.close(daemon.pidfile_fd)
        daemon.pidfile_fd = -1


def _fork_and_wait() -> int:
    """Fork.

    The child gets the write end of a pipe, on which it reports that it is ready. The parent waits for that report and
    exits.
    """
    reading, writing = os.pipe()
    pid = os.fork()
    if pid == 0:
        os.close(reading)
        return writing
    os.close(writing)
    os._exit(0 if os.read(reading, 1) else _status_of(pid))


def _status_of(pid: int) -> int:
    _, status = os.waitpid(pid, 0)
    return os.WEXITSTATUS(status) if os.WIFEXITED(status) and os.WEXITSTATUS(status) else 1


def _fork_monitored(daemon: Daemon, trace: int, crashes: int = 0) -> None:
    """Fork, and return in the child.

    The parent becomes the monitor process. The child writes its stack trace to `trace` if it crashes.
    """
    started = time.monotonic() if crashes else -MIN_LIFE_S
    pid = os.fork()
    if pid == 0:
        faulthandler.enable(trace)
        return
    if daemon.startup_fd >= 0:
        os.close(daemon.startup_fd)
        _close_standard_streams()
    if daemon.user:
        try:
            # The capabilities are for the daemon that the monitor may have to start.
            become(daemon.user, daemon.capabilities, passes_on=True)
        except DaemonError:
            # The child fails in the same way, and reports it.
            os._exit(_status_of(pid))
    keep_files()
    monitor.replace_process(title()[0], pid, f"{crashes} {started}")


def _resume_monitoring(daemon: Daemon, report: str) -> None:
    """Log the end of the daemon that the monitor process reports.

    Restart it after a crash, by a signal or an exception, and return in the child. Otherwise exit.
    """
    *numbers, started = report.split()
    pid, status, crashes = map(int, numbers)
    number = os.WTERMSIG(status) if os.WIFSIGNALED(status) else 0
    died = f"pid {pid} died, " + (
        f"killed ({signal.strsignal(number)})" if number else f"exit status {os.WEXITSTATUS(status)}"
    )
    if number not in RESTARTING_SIGNALS and os.waitstatus_to_exitcode(status) != CRASHED:
        log.info("%s, exiting", died)
        os._exit(1 if number else os.WEXITSTATUS(status))
    trace = lasting_file("backtrace")
    _log_trace(trace, number)
    log.error("%d crashes: %s, restarting", crashes + 1, died)
    # Wait before the restart, so that a program that always crashes does not use up the CPU.
    time.sleep(max(0.0, float(started) + MIN_LIFE_S - time.monotonic()))
    _reopen_log(daemon)
    _fork_monitored(daemon, trace, crashes + 1)


def _reopen_log(daemon: Daemon) -> None:
    if daemon.reopen_log:
        daemon.reopen_log()


def _log_trace(trace: int, number: int) -> None:
    """Log the stack trace that the program wrote when it crashed, if any, and delete it."""
    text = os.pread(trace, os.fstat(trace).st_size, 0).decode(errors="replace").strip()
    os.ftruncate(trace, 0)
    if text:
        trace_log.warning("%s detected, backtrace:\n%s", signal.Signals(number).name, text)


def _close_standard_streams(streams: tuple[int, ...] = (0, 1, 2)) -> None:
    null = os.open("/dev/null", os.O_RDWR)
    for fd in streams:
        os.dup2(null, fd)
    os.close(null)
