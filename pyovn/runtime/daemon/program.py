"""Runs a daemon: options, log, pid file, control socket, loop.

A program declares a `Program`, whose `setup` builds machines and adds them to the `Process`; `run_program` does the rest.
"""

from __future__ import annotations

import gc
import logging
import os
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import chain
from types import ModuleType
from typing import Any

from pyovn.cli import without_effect
from pyovn.cli.options import COMMON, DAEMON, LOGGING, TLS, Option, OptionError, Options, parse_options
from pyovn.cli.version import version_text
from pyovn.machine import Machine
from pyovn.management import Commands
from pyovn.ovsdb.replica import Replica
from pyovn.runtime.daemon import daemonize as daemons
from pyovn.runtime.daemon import logging as vlog
from pyovn.runtime.daemon.coverage import offer_coverage
from pyovn.runtime.daemon.notify import Watchdog, notify, watchdog_s
from pyovn.runtime.daemon.pidfile import DaemonError
from pyovn.runtime.daemon.privileges import CAP_NET_BIND_SERVICE, ids_of
from pyovn.runtime.daemon.unixctl import serve_commands, socket_file
from pyovn.runtime.daemon.vlog_commands import offer_log_commands
from pyovn.runtime.io.link import Link, Network, listen_on, remotes_of
from pyovn.runtime.io.loop import Drive, Loop
from pyovn.runtime.io.paths import Paths, in_folder, make_folders, ovs_paths, paths_of
from pyovn.runtime.io.remote import OVSDB_PORT, RemoteError
from pyovn.runtime.io.replay import TapeError, tape_of
from pyovn.runtime.io.storage import seed_uuids
from pyovn.runtime.io.stream import Listener, Stream
from pyovn.runtime.io.tls import Tls, settings_from

MANY = 1000
"""Any number of operands or arguments."""

COUNTS = {0: "zero non-option arguments", 1: "one non-option argument", MANY: f"{MANY} non-option arguments"}

WITHOUT_EFFECT = "Options without effect"


class ProgramError(Exception):
    """The program cannot start; the text goes to stderr after the program's name, with exit status 1."""


@dataclass(frozen=True, slots=True)
class Program:
    """The description of a daemon."""

    name: str
    summary: str
    """One sentence for `--help`."""
    setup: Callable[[Process], None]
    options: tuple[Option, ...] = ()
    """In addition to those of every daemon."""
    operands: str = ""
    """As shown by `--help`, for example `[DATABASE...]`."""
    most_operands: int = 0
    ready_after_setup: bool = True
    """Whether the daemon is ready when `setup` returns; otherwise `process.ready()` is called later."""
    capabilities: tuple[int, ...] = (CAP_NET_BIND_SERVICE,)
    """What it keeps with `--user`."""


@dataclass(slots=True)
class Process:
    """A running daemon, as its `setup` sees it."""

    name: str
    options: Options
    env: Mapping[str, str]
    paths: Paths
    loop: Loop
    network: Network
    log: vlog.Log
    commands: Commands = field(default_factory=Commands)
    daemon: daemons.Daemon = field(default_factory=daemons.Daemon)
    status: int = 0
    is_ready: bool = False
    at_exit: list[Callable[[], None]] = field(default_factory=list)

    def drive(self, machine: Machine, carry: Callable[[Any], None]) -> None:
        """Tick `machine` when it is due and pass its effects to `carry`."""
        self.loop.add(Drive(machine, carry))

    def link(self, machine: Machine, carry: Callable[[Any], None] | None = None) -> Link:
        """Run a machine with one stream that it opens itself (`Open`, `Close`, bytes): a replica or an OpenFlow session."""
        link = Link(self.network, machine, carry)
        self.loop.add(link)
        return link

    def replica(self, schema: ModuleType, remotes: str, **how: Any) -> Replica:
        """A live copy of the database at `remotes` (comma-separated); `how` as in `Replica`."""
        replica = Replica(schema, remotes_of(remotes), **how)
        self.link(replica)
        return replica

    def listen(self, remote: str, new_machine: Callable[[], Machine]) -> Listener:
        """Listen on `remote` (`punix:FILE`, `ptcp:PORT[:IP]`) and run a new machine for every connection; `RemoteError` if that fails."""

        def accept(stream: Stream) -> None:
            link = Link(self.network, new_machine())
            link.on_end = lambda: self.loop.remove(link)
            self.loop.add(link)
            link.serve(stream)

        listener = listen_on(self.network, remote, accept)
        self.at_exit.append(listener.close)
        return listener

    def ready(self) -> None:
        """Tell whoever has started the daemon that it is ready; does nothing if called again."""
        if not self.is_ready and not self.daemon.detach:
            notify(self.env, "READY=1")
        self.is_ready = True
        if self.daemon.startup_fd >= 0:
            daemons.complete(self.daemon)
            vlog.close_console(self.log)

    def exit(self, status: int = 0) -> None:
        """End the program after this iteration with `status`."""
        self.status = status
        self.loop.stop()

    def leave(self, words: list[str]) -> str:
        """The command `exit`."""
        self.exit()
        return ""


def run_program(program: Program, arguments: Sequence[str] | None = None, env: Mapping[str, str] | None = None) -> int:
    """Run `program` until it is told to stop; returns the exit status."""
    env = os.environ if env is None else env
    known = (*chain(*shared_options(program).values()), *program.options)
    try:
        options = parse_options(sys.argv[1:] if arguments is None else arguments, known)
    except OptionError as error:
        return _refuse(program.name, str(error))
    if "help" in options:
        sys.stdout.write(help_text(program, env))
        return 0
    if "version" in options:
        sys.stdout.write(version_text(program.name))
        return 0
    if len(options.operands) > program.most_operands:
        return _refuse(program.name, f"at most {COUNTS[program.most_operands]} accepted; use --help for usage")
    try:
        return _run(program, options, env)
    except (ProgramError, TapeError, DaemonError) as error:
        return _refuse(program.name, str(error))


def run_until_child_ends(process: Process, command: str) -> None:
    """Run a shell command and end with it: with its exit status, or 1 if a signal ended it."""
    if process.loop.player is not None:
        # The recording ends where the process did.
        return
    child = subprocess.Popen(["/bin/sh", "-c", command])

    def wait() -> None:
        status = child.wait()
        process.loop.post(lambda: process.exit(0 if status == 0 else 1))

    threading.Thread(target=wait, daemon=True).start()


def shared_options(program: Program) -> dict[str, tuple[Option, ...]]:
    """The options that a program has without declaring them, by their headings."""
    groups = {"Daemon options": DAEMON, "Logging options": LOGGING, "TLS options": TLS, "Other options": COMMON}
    # A command line that runs as a daemon has a log, so its logging options work.
    declared = {option.name for option in chain(program.options, *groups.values())}
    return {**groups, WITHOUT_EFFECT: tuple(option for option in without_effect.options(program.name) if option.name not in declared)}


def help_text(program: Program, env: Mapping[str, str]) -> str:
    """What `--help` prints."""
    lines = [f"{program.name}: {program.summary}", f"usage: {program.name} [OPTIONS] {program.operands}".rstrip(), ""]
    for title, group in {"Options": program.options, **shared_options(program)}.items():
        if group:
            lines += [f"{title}:", *(_line(option) for option in group), ""]
    paths = paths_of(program.name, env)
    lines.append(f"Run folder {paths.rundir}, databases {paths.dbdir}, logs {paths.logdir}.")
    return "\n".join(lines) + "\n"


def _run(program: Program, options: Options, env: Mapping[str, str]) -> int:
    log = vlog.start_log(program.name)
    paths = paths_of(program.name, env)
    make_folders(paths.rundir, paths.dbdir, paths.logdir)
    configure_log(log, options, paths)
    daemon = _daemonize(program, options, paths, log)
    tape = tape_of(options)
    if tape is not None:
        seed_uuids(tape.seed)
    loop = Loop(tape)
    loop.catch_signals()
    network = Network(loop, ovs_paths(env).rundir, Tls(settings_from(options)), OVSDB_PORT)
    process = Process(program.name, options, env, paths, loop, network, log, daemon=daemon)
    try:
        _serve_commands(process)
        program.setup(process)
        # Only once the loop runs: console output during start-up is taken for an error.
        loop.post(lambda: _tell_without_effect(program, options))
        if program.ready_after_setup:
            process.ready()
        if watchdog_s(env):
            loop.add(Watchdog(env))
        gc.freeze()
        loop.run()
    except ProgramError:
        raise
    except RemoteError as error:
        raise ProgramError(str(error)) from None
    except TapeError:
        raise
    except Exception:
        # A detached daemon has no stderr, so exceptions are logged.
        logging.getLogger("main").exception("ended by a bug of its own")
        if not (daemon.monitor and process.is_ready):
            raise
        process.status = daemons.CRASHED
    finally:
        for clean in reversed(process.at_exit):
            clean()
        if tape is not None:
            tape.close()
        daemons.finish(daemon)
    if loop.stopped_by is not None:
        signal.signal(loop.stopped_by, signal.SIG_DFL)
        os.kill(os.getpid(), loop.stopped_by)
    return process.status


def _daemonize(program: Program, options: Options, paths: Paths, log: vlog.Log) -> daemons.Daemon:
    """Fork and change the user as the options say; returns in the process that will serve."""
    daemon = daemon_of(program.name, options, paths)
    daemon.capabilities = program.capabilities
    if daemon.user and os.path.isfile(log.file) and not os.path.islink(log.file):
        # The daemon opens it again after a rotation.
        with suppress(OSError):
            os.lchown(log.file, *ids_of(daemon.user))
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
    """The daemon settings in the options."""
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
    """Serve the commands of every daemon; `setup` registers further ones."""
    register = process.commands.register
    register("list-commands", lambda _: process.commands.listing())
    register("version", lambda _: version_text(process.name).rstrip("\n"))
    register("exit", process.leave)
    register("set-options", lambda _: "", most=2, usage="[--format text|json]")
    offer_log_commands(process.commands, process.log)
    register("memory/show", lambda _: _memory())
    without_effect.offer_without_effect(process.commands, process.name)
    offer_coverage(process.commands, process.loop)
    file = socket_file(process.paths.rundir, process.name, process.options.last("unixctl", ""))
    if file:
        try:
            service, listener = serve_commands(process.network, process.commands, file)
        except RemoteError as error:
            raise ProgramError(f"{file}: could not initialize control socket ({error})") from None
        process.loop.add(service)
        process.at_exit.append(listener.close)


def _tell_without_effect(program: Program, options: Options) -> None:
    for option in shared_options(program)[WITHOUT_EFFECT]:
        if option.name in options:
            logging.getLogger("main").info("--%s %s", option.name, option.help)


def _memory() -> str:
    """The output of `memory/show`, unless the daemon has its own: what this process has in memory, now and at most."""
    with open("/proc/self/status", encoding="utf-8", errors="replace") as file:
        status = dict(line.partition(":")[::2] for line in file)
    return f"resident-KB:{status['VmRSS'].split()[0]} peak-resident-KB:{status['VmHWM'].split()[0]}"


HELP_AT = 30
"""The column of descriptions in `--help`."""


def _line(option: Option) -> str:
    """An option with its description."""
    front = f"  {shown(option)}"
    return f"{front:<{HELP_AT}}{option.help}" if len(front) < HELP_AT - 1 else f"{front}\n{'':<{HELP_AT}}{option.help}"


def shown(option: Option) -> str:
    """An option as it is typed on the command line."""
    argument = {"no": "", "required": "=ARG", "optional": "[=ARG]"}[option.argument]
    short = f"-{option.short}, " if option.short else ""
    return f"{short}--{option.name}{argument}"


def _refuse(name: str, text: str) -> int:
    sys.stderr.write(f"{name}: {text}\n")
    return 1
