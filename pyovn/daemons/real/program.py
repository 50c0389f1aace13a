"""Runs a daemon as an operating system process: options, log, pid file, control socket and event loop.

Each daemon declares a `Program`, whose `setup` builds its state machines and adds them to the `Process`. `run_program`
does the rest.
"""

from __future__ import annotations

import logging
import os
import signal
import sys
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from itertools import chain
from typing import Any

from pyovn.cli import without_effect
from pyovn.cli.getopt import OptionError
from pyovn.cli.options import COMMON, DAEMON, LOGGING, TLS, Option, Options, parse_options, shown
from pyovn.cli.version import version_text
from pyovn.core.budget import Budget
from pyovn.core.file_text import text_of
from pyovn.core.loop import Task
from pyovn.core.machine import Machine
from pyovn.core.management import CommandError, Later
from pyovn.core.paths import Paths, in_folder, ovs_paths, paths_of
from pyovn.core.remote import OVSDB_PORT, RemoteError
from pyovn.core.stopwatch import Stopwatch
from pyovn.core.tls_settings import settings_from
from pyovn.core.transport import ByteStream, StreamListener
from pyovn.daemons.link import Link, listen_on
from pyovn.daemons.process import DaemonProcess, ProgramError, SwitchSession
from pyovn.daemons.real import logging as vlog
from pyovn.daemons.real.coverage import offer_coverage
from pyovn.daemons.real.replay_options import tape_of
from pyovn.daemons.real.stopwatch import TimedTask, offer_stopwatches
from pyovn.daemons.real.unixctl import serve_commands, socket_file
from pyovn.daemons.real.vlog_commands import offer_log_commands
from pyovn.openflow.versions import OF15
from pyovn.ovsdb.protocol.reconnect import Reconnect
from pyovn.ovsdb.row import tables_for
from pyovn.ovsdb.storage.group_commit import InBackground
from pyovn.runtime.io.folders import make_folders
from pyovn.runtime.io.loop import Drive, Loop
from pyovn.runtime.io.network import Network
from pyovn.runtime.io.replay import TapeError
from pyovn.runtime.io.storage import disk_world, seed_uuids
from pyovn.runtime.io.tls import Tls
from pyovn.runtime.process import daemonize as daemons
from pyovn.runtime.process.collector import Pacer, limit_collections, trim
from pyovn.runtime.process.notify import Watchdog, notify, watchdog_s
from pyovn.runtime.process.pidfile import DaemonError
from pyovn.runtime.process.privileges import CAP_NET_BIND_SERVICE, ids_of
from pyovn.runtime.process.title import set_title

MANY = 1000
"""The value of `max_operands` that means no practical limit."""

COUNTS = {0: "zero non-option arguments", 1: "one non-option argument", MANY: f"{MANY} non-option arguments"}

SWITCH_BACKOFF_S = 1.0

WITHOUT_EFFECT = "Options without effect"


@dataclass(frozen=True, slots=True)
class Program:
    """The description of a daemon."""

    name: str
    summary: str
    """One sentence for `--help`."""
    setup: Callable[[Process], object]
    options: tuple[Option, ...] = ()
    """The daemon's own options, in addition to the common ones."""
    operands: str = ""
    """The operands as `--help` shows them, for example `[DATABASE...]`."""
    max_operands: int = 0
    ready_after_setup: bool = True
    """Whether the daemon is ready when `setup` returns; otherwise `process.ready()` is called later."""
    forwards_packets: bool = False
    """Whether the daemon forwards packets, so that the garbage collector's pauses must be especially short."""
    capabilities: tuple[int, ...] = (CAP_NET_BIND_SERVICE,)
    """The capabilities that the daemon keeps with `--user`."""
    versions: str = ""
    """Further lines for `--version`."""
    ignores_operands: bool = False
    """Whether operands only cause a warning. Upstream's daemon never looks at them, and some deployers pass one."""


class Process(DaemonProcess):
    """A daemon's process in the operating system."""

    loop: Loop
    network: Network

    def __init__(self, name: str, options: Options, env: Mapping[str, str], network: Network, log: vlog.Log) -> None:
        super().__init__(name, options, env, network, disk_world(tables_for))
        self.hostname = os.uname().nodename
        self.pid = os.getpid()
        self.log = log
        self.daemon = daemons.Daemon()
        self.status = 0
        self.is_ready = False
        self.logs_in_thread = False
        """Whether a thread writes the log once the daemon is ready."""
        self.after_start: Callable[[], None] = lambda: None

    def absolute(self, path: str) -> str:
        return os.path.abspath(path)

    def drive(self, machine: Machine, carry: Callable[[Any], None]) -> None:
        """Tick `machine` when it is due and pass its effects to `carry`."""
        self.loop.add(Drive(machine, carry))

    def add_timed(self, name: str, task: Task, *parts: Stopwatch) -> None:
        whole = Stopwatch(name)
        offer_stopwatches(self.commands, (whole, *parts))
        self.loop.add(TimedTask(task, whole))

    def background(self) -> InBackground | None:
        # A recording cannot replay the timing of a thread.
        if self.loop.recorder is not None or self.loop.player is not None:
            return None
        from concurrent.futures import Future, ThreadPoolExecutor

        thread = ThreadPoolExecutor(1, "sync")

        def start(call: Callable[[], None]) -> Future[None]:
            future = thread.submit(call)
            future.add_done_callback(lambda _: self.loop.post(lambda: None))
            return future

        return start

    def switch_session(self) -> SwitchSession:
        """Create an OpenFlow session. The OpenFlow modules are imported here, because few daemons need them."""
        from pyovn.openflow.connection import READ_SIZE, Connection

        session = Connection(Reconnect((), probe_interval_s=0.0, max_backoff_s=SWITCH_BACKOFF_S), (OF15,))
        self.link(session).read_size = READ_SIZE
        return session

    def read_text(self, path: str) -> str:
        with open(path, "rb") as file:
            return text_of(file.read())

    def is_running(self, name: str) -> bool:
        try:
            os.kill(int(self.read_text(f"{self.network.rundir}/{name}.pid")), 0)
        except PermissionError:
            return True
        except OSError, ValueError:
            return False
        return True

    def fork(self, title: str, work: Callable[[], str]) -> Later | None:
        """Run `work` in a forked process.

        Returns None while a recording is replayed, because there are no real clients then.
        """
        from pyovn.runtime.process.forked import Forked

        with suppress(OSError):
            return Forked(self.loop, title, work).later if self.loop.player is None else None
        return None

    def time_budget(self, budget: Budget) -> None:
        # A replay must divide the work as its recording did, so both keep the budget's deterministic clock.
        if self.loop.recorder is None and self.loop.player is None:
            budget.clock = time.monotonic_ns

    def trim(self) -> None:
        trim()

    def listen(self, remote: str, new_machine: Callable[[], Machine]) -> StreamListener:
        """Listen on `remote` (`punix:FILE`, `ptcp:PORT[:IP]`) and run a new machine for every connection; `RemoteError`
        if that fails.
        """

        def accept(stream: ByteStream) -> None:
            link = Link(self.network, new_machine())
            link.on_end = lambda: self.loop.remove(link)
            self.loop.add(link)
            link.serve(stream)

        listener = listen_on(self.network, remote, accept)
        self.at_exit.append(listener.close)
        return listener

    def ready(self) -> None:
        """Notify the parent process or systemd that the daemon is ready; does nothing if called again."""
        if not self.is_ready and not self.daemon.detach:
            notify(self.env, "READY=1")
        if not self.is_ready:
            self.loop.post(self.after_start)
        self.is_ready = True
        if self.daemon.startup_fd >= 0:
            daemons.complete(self.daemon)
            vlog.close_console(self.log)

    def exit(self, status: int = 0) -> None:
        """End the program after this iteration with `status`."""
        self.status = status
        self.loop.stop()


def run_program(program: Program, arguments: Sequence[str] | None = None, env: Mapping[str, str] | None = None) -> int:
    """Run `program` until it is told to stop; returns the exit status."""
    env = os.environ if env is None else env
    try:
        options = options_of(program, sys.argv[1:] if arguments is None else arguments)
    except OptionError as error:
        return _refuse(program.name, str(error))
    if "help" in options:
        sys.stdout.write(help_text(program, env))
        return 0
    if "version" in options:
        sys.stdout.write(version_text(program.name) + program.versions)
        return 0
    if len(options.operands) > program.max_operands and not program.ignores_operands:
        return _refuse(program.name, f"at most {COUNTS[program.max_operands]} accepted; use --help for usage")
    if arguments is None:
        set_title(program.name, *sys.argv[1:])
    try:
        return _run(program, options, env)
    except (ProgramError, TapeError, DaemonError) as error:
        return _refuse(program.name, str(error))


def options_of(program: Program, arguments: Sequence[str]) -> Options:
    return parse_options(arguments, (*chain(*shared_options(program).values()), *program.options))


def run_until_child_ends(process: Process, command: str) -> None:
    """Run a shell command, and exit when it ends: with status 0 if it succeeded, and otherwise with 1."""
    if process.loop.player is not None:
        # A replay does not run the command; the recording ends at the point where the command ended.
        return
    import subprocess

    child = subprocess.Popen(["/bin/sh", "-c", command])

    def wait() -> None:
        status = child.wait()
        process.loop.post(lambda: process.exit(0 if status == 0 else 1))

    threading.Thread(target=wait, daemon=True).start()


def shared_options(program: Program) -> dict[str, tuple[Option, ...]]:
    """The options that every daemon has without declaring them, keyed by their headings in `--help`."""
    groups = {"Daemon options": DAEMON, "Logging options": LOGGING, "TLS options": TLS, "Other options": COMMON}
    # Do not list an option as ignored if it is declared here: the ctl programs ignore the logging options, except in
    # daemon mode.
    declared = {option.name for option in chain(program.options, *groups.values())}
    return {
        **groups,
        WITHOUT_EFFECT: tuple(option for option in without_effect.options(program.name) if option.name not in declared),
    }


def help_text(program: Program, env: Mapping[str, str]) -> str:
    """The text of `--help`."""
    lines = [f"{program.name}: {program.summary}", f"usage: {program.name} [OPTIONS] {program.operands}".rstrip(), ""]
    for title, group in {"Options": program.options, **shared_options(program)}.items():
        if group:
            lines += [f"{title}:", *(_line(option) for option in group), ""]
    paths = paths_of(program.name, env)
    lines.append(f"Directories: {paths.rundir} (sockets), {paths.dbdir} (databases), {paths.logdir} (logs).")
    return "\n".join(lines) + "\n"


def _run(program: Program, options: Options, env: Mapping[str, str]) -> int:
    log = vlog.start_log(program.name)
    paths = paths_of(program.name, env)
    make_folders(paths.rundir, paths.dbdir, paths.logdir)
    configure_log(log, options, paths)
    for operand in options.operands[program.max_operands :]:
        logging.getLogger("main").warning("ignoring the argument %r; an option takes its value after `=`", operand)
    daemon = _daemonize(program, options, paths, log)
    tape = tape_of(options)
    if tape is not None:
        seed_uuids(tape.seed)
    loop = Loop(tape)
    loop.catch_signals()
    loop.on_long_iteration = log_long_iteration
    network = Network(loop, ovs_paths(env).rundir, Tls(settings_from(options)), OVSDB_PORT)
    process = Process(program.name, options, env, network, log)
    process.daemon = daemon
    process.after_start = lambda: _after_start(program, process)
    try:
        _serve_commands(process)
        program.setup(process)
        if program.ready_after_setup:
            process.ready()
        if watchdog_s(env):
            loop.add(Watchdog(env))
        if program.forwards_packets:
            loop.add(Pacer())
        limit_collections(is_urgent=program.forwards_packets)
        loop.run()
    except ProgramError:
        raise
    except RemoteError as error:
        raise ProgramError(str(error)) from None
    except TapeError:
        raise
    except Exception:
        # Log the exception, because a detached daemon has no stderr.
        logging.getLogger("main").exception("terminating because of an internal error")
        if not (daemon.monitor and process.is_ready):
            raise
        process.status = daemons.CRASHED
    finally:
        for clean in reversed(process.at_exit):
            clean()
        if tape is not None:
            tape.close()
        log.writer.stop()
        daemons.finish(daemon)
    return _exit_status(process)


def _exit_status(process: Process) -> int:
    """The status of a daemon that has cleaned up.

    If a signal has stopped it, or its log hangs, the process ends here.
    """
    if (number := process.loop.stopped_by) is not None:
        signal.signal(number, signal.SIG_DFL)
        os.kill(os.getpid(), number)
    if process.log.writer.has_thread:
        # Python would wait for the log's disk without a limit when it closes the file.
        os._exit(process.status)
    return process.status


def log_long_iteration(seconds: float, user_s: float, system_s: float) -> None:
    """Warn of a long iteration of the event loop, with the text by which log filters recognize that of upstream's
    daemons.
    """
    milliseconds = (round(1000 * each) for each in (seconds, user_s, system_s))
    logging.getLogger("timeval").warning("Unreasonably long %dms poll interval (%dms user, %dms system)", *milliseconds)


def _daemonize(program: Program, options: Options, paths: Paths, log: vlog.Log) -> daemons.Daemon:
    """Fork and change the user as the options specify. Returns only in the process that will run the daemon."""
    daemon = daemon_of(program.name, options, paths)
    daemon.capabilities = program.capabilities

    def hand_over_log() -> None:
        # Give the log file to the user, because the daemon opens it again after a rotation.
        if daemon.user and os.path.isfile(log.file) and not os.path.islink(log.file):
            with suppress(OSError):
                os.lchown(log.file, *ids_of(daemon.user))

    def reopen_log() -> None:
        if vlog.follow_rotation(log):
            hand_over_log()

    hand_over_log()
    daemon.reopen_log = reopen_log
    daemons.start(daemon)
    if not daemon.monitor:
        vlog.trace_crashes(log)
    return daemon


def configure_log(log: vlog.Log, options: Options, paths: Paths) -> None:
    """Set up logging; `ProgramError` for invalid levels."""
    try:
        vlog.set_all_levels(log, options.all("verbose"))
        if "rotate" in options:
            log.rotation = vlog.rotation_of(options.last("rotate", ""))
    except vlog.VlogError as error:
        raise ProgramError(str(error)) from None
    try:
        if "log-file" in options:
            vlog.open_log_file(log, options.last("log-file", f"{paths.logdir}/{log.program}.log"))
    except OSError as error:
        logging.getLogger("vlog").warning("failed to open %s for logging: %s", error.filename, error.strerror)
    vlog.open_syslog(log, options.last("syslog-method", "libc"), options.last("syslog-target", ""))


def daemon_of(name: str, options: Options, paths: Paths) -> daemons.Daemon:
    """The settings for daemonizing (--detach, --pidfile, --monitor, --user and so on) from the options."""
    pidfile = ""
    if "pidfile" in options:
        pidfile = in_folder(paths.rundir, options.last("pidfile", f"{name}.pid"))
    return daemons.Daemon(
        detach="detach" in options,
        chdir="no-chdir" not in options,
        monitor="monitor" in options,
        pidfile=pidfile,
        overwrite_pidfile="overwrite-pidfile" in options,
        user=options.last("user", ""),
    )


def _serve_commands(process: Process) -> None:
    """Open the control socket, and register the commands that only real processes have.

    The daemon's `setup` registers its own.
    """
    register = process.commands.register
    register("set-options", lambda _: "", max_args=2, usage="[--format text|json]")
    offer_log_commands(process.commands, process.log, process.loop.post)
    register("memory/show", lambda _: _memory())
    register("memory/census", lambda classes: _census(process, classes), usage="[CLASS]...", max_args=MANY)
    offer_coverage(process.commands, process.loop)
    file = socket_file(process.paths.rundir, process.name, process.options.last("unixctl", ""))
    if file:
        try:
            service, listener = serve_commands(process.network, process.commands, file)
        except RemoteError as error:
            raise ProgramError(f"{file}: could not initialize control socket ({error})") from None
        process.loop.add(service)
        process.at_exit.append(listener.close)


def _after_start(program: Program, process: Process) -> None:
    # Start the log's thread only now, so that no line for the console is still waiting when the daemon detaches.
    if process.logs_in_thread:
        process.log.writer.start()
    # Warn only after start-up, because callers treat console output before the daemon detaches as an error.
    _warn_of_ignored_options(program, process.options)


def _warn_of_ignored_options(program: Program, options: Options) -> None:
    for option in shared_options(program)[WITHOUT_EFFECT]:
        if option.name in options:
            logging.getLogger("main").info("--%s %s", option.name, option.help)


def _memory() -> str:
    """The output of `memory/show`, unless the daemon has its own: the current and the peak resident memory."""
    with open("/proc/self/status", encoding="utf-8", errors="replace") as file:
        status = dict(line.partition(":")[::2] for line in file)
    return f"resident-KB:{status['VmRSS'].split()[0]} peak-resident-KB:{status['VmHWM'].split()[0]}"


def _census(process: Process, classes: list[str]) -> Later:
    def count() -> str:
        from pyovn.runtime.process.census import take_census

        return take_census(process, classes)

    later = process.fork(f"{process.name}: census", count)
    if later is None:
        raise CommandError("cannot start a process for the census")
    return later


HELP_AT = 30
"""The column at which descriptions begin in `--help`."""


def _line(option: Option) -> str:
    """The --help line of an option."""
    front = f"  {shown(option)}"
    return f"{front:<{HELP_AT}}{option.help}" if len(front) < HELP_AT - 1 else f"{front}\n{'':<{HELP_AT}}{option.help}"


def _refuse(name: str, text: str) -> int:
    sys.stderr.write(f"{name}: {text}\n")
    return 1
