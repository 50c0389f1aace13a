"""Runs the programs of one implementation, and measures their CPU time.

Everything uses unix sockets, the loopback address and dummy devices, so nothing needs root. Cases that change the
kernel's devices or routes do that in a user namespace.
"""

from __future__ import annotations

import os
import resource
import shlex
import signal
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from startup import find_program, reached

from pyovn.command_io.blocking import BlockingClient
from pyovn.schemas.__main__ import write
from support.wide.shapes import Operations, Shape

PATIENCE_S = 600
AT_ONCE = 25
"""Upstream's dummy devices and its controller queue only few packets."""
COMMAND = "command"
"""The name under which the time of all commands of a step is recorded. Daemons have their own names."""

DATABASES = {
    "nb": ("OVN_Northbound", "ovn-nb", "ovnnb_db.sock"),
    "sb": ("OVN_Southbound", "ovn-sb", "ovnsb_db.sock"),
    "conf": ("Open_vSwitch", "vswitch", "db.sock"),
}
"""Each database's name, schema file and socket."""


class Failed(Exception):
    """A command or transaction has failed, so the case has no result."""


@dataclass
class Step:
    """The CPU seconds that each process has used for one step of a case."""

    title: str
    seconds: dict[str, float] = field(default_factory=dict)
    outcome: object = None
    """A result that must be the same in both implementations, such as a number of replies."""


class Site:
    """The daemons of one implementation, in a directory of their own."""

    def __init__(self, programs: Path, folder: Path, limit_s: int) -> None:
        self.programs = programs
        self.folder = folder
        self.limit_s = limit_s
        self.daemons: dict[str, subprocess.Popen[bytes]] = {}
        self.clients: dict[str, BlockingClient] = {}
        self.steps: list[Step] = []
        self._commands_s = 0.0
        self._cfg = 0
        self._holders: list[subprocess.Popen[bytes]] = []
        """The processes that keep the namespaces alive."""
        self._entry: list[str] = []
        """The words before a command that run it in the site's namespaces."""
        folders = [f"{project}_{kind}DIR" for project in ("OVS", "OVN") for kind in ("RUN", "DB", "LOG", "SYSCONF")]
        self._env = {**os.environ, **dict.fromkeys(folders, str(folder))}
        write(folder)

    # Processes

    def isolate(self) -> None:
        """Run all further programs in a new network namespace, in which they may do what root may."""
        pid = self._hold("unshare", "--map-root-user", "--net")
        self._entry = ["nsenter", f"--target={pid}", "--user", "--net", "--preserve-credentials"]
        self.system("ip link set lo up")

    def new_namespace(self) -> str:
        """The path of a further network namespace. Call `isolate` first."""
        return f"/proc/{self._hold(*self._entry, 'unshare', '--net')}/ns/net"

    def _hold(self, *unshare: str) -> int:
        holder = subprocess.Popen([*unshare, "cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
        self._holders.append(holder)
        assert holder.stdin and holder.stdout
        # The namespaces exist as soon as `cat` repeats its input.
        with suppress(BrokenPipeError):
            holder.stdin.write(b"\n")
        if not holder.stdout.readline():
            raise Failed("cannot create a namespace")
        return holder.pid

    def system(self, line: str) -> str:
        """Run a program of the operating system in the site's own namespaces, and return its output."""
        assert self._entry, "the site is not isolated"
        command = [*self._entry, *shlex.split(line)]
        done = subprocess.run(command, cwd=self.folder, capture_output=True, text=True, check=False)
        if done.returncode:
            raise Failed(f"{line}: {done.stderr[-300:].strip()}")
        return done.stdout

    def run(
        self,
        line: str | Sequence[str],
        *,
        statuses: Sequence[int] = (0,),
        env: Mapping[str, str] = frozendict(),
        stdin: str = os.devnull,
    ) -> str:
        """Run a command, and return its output. `stdin` is the name of a file."""
        name, *words = shlex.split(line) if isinstance(line, str) else line
        output = self.folder / "output"
        with output.open("wb") as file, (self.folder / stdin).open("rb") as given:
            command = [*self._entry, find_program(self.programs, name), *words]
            variables = {**self._env, **env}
            child = subprocess.Popen(command, env=variables, cwd=self.folder, stdin=given, stdout=file, stderr=file)
            resource.prlimit(child.pid, resource.RLIMIT_CPU, (self.limit_s, self.limit_s + 1))
            _, status, used = os.wait4(child.pid, 0)
        child.returncode = os.waitstatus_to_exitcode(status)
        self._commands_s += used.ru_utime + used.ru_stime
        text = output.read_text(errors="replace")
        if child.returncode == -signal.SIGXCPU:
            raise Failed(f"{name} needs more than {self.limit_s} s")
        if child.returncode not in statuses:
            raise Failed(f"{name} exits with {child.returncode}: {text[-300:].strip()}")
        return text

    def start(self, name: str, line: str) -> None:
        """Start a daemon, whose control socket is NAME.ctl."""
        program, *words = shlex.split(line)
        options = [f"--unixctl={self.folder}/{name}.ctl", f"--log-file={self.folder}/{name}.log", "-vconsole:off"]
        options.append(f"--pidfile={self.folder}/{name}.pid")
        command = [*self._entry, find_program(self.programs, program), *options, *words]
        self.daemons[name] = subprocess.Popen(command, env=self._env, cwd=self.folder, stderr=subprocess.DEVNULL)

    def serve(self, database: str, options: str = "") -> None:
        """Start a server with an empty database."""
        _, schema, socket = DATABASES[database]
        self.run(f"ovsdb-tool create {database}.db {schema}.ovsschema")
        self.start(database, f"ovsdb-server --remote=punix:{self.folder}/{socket} {options} {database}.db")
        self.clients[database] = self.connect(socket)

    def start_switch(self) -> None:
        self.serve("conf")
        self.run("ovs-vsctl --no-wait init")
        self.start("ovs-vswitchd", "ovs-vswitchd --enable-dummy=override --disable-system --disable-system-route")
        self.clients["ovs-vswitchd"] = self.connect("ovs-vswitchd.ctl")

    def start_central(self) -> None:
        self.serve("nb")
        self.serve("sb")
        self.run("ovn-nbctl init")
        self.start("ovn-northd", "ovn-northd")

    def connect(self, socket: str) -> BlockingClient:
        return reached(f"unix:{self.folder}/{socket}")

    def close(self) -> None:
        for client in self.clients.values():
            client.close()
        for daemon in reversed(self.daemons.values()):
            daemon.kill()
            daemon.wait()
        for holder in self._holders:
            holder.communicate()

    # Requests

    def write(self, name: str, lines: Iterator[str] | Sequence[str]) -> None:
        (self.folder / name).write_text("".join(f"{line}\n" for line in lines))

    def transact(self, database: str, operations: Operations) -> list[Any]:
        results: Any = self.clients[database].call("transact", [DATABASES[database][0], *operations], PATIENCE_S)
        for result in results:
            if result and "error" in result:
                raise Failed(str(result)[:300])
        return list(results)

    def commit(self, operations: Operations, until: str = "hv_cfg") -> list[Any]:
        """Change the northbound database, and wait as `ovn-nbctl --wait` does."""
        self._cfg += 1
        everywhere = {"table": "NB_Global", "where": []}
        results = self.transact("nb", [*operations, {"op": "update", **everywhere, "row": {"nb_cfg": self._cfg}}])
        wanted = {"columns": [until], "until": "==", "rows": [{until: self._cfg}], "timeout": PATIENCE_S * 1000}
        self.transact("nb", [{"op": "wait", **everywhere, **wanted}])
        return results[:-1]

    def appctl(self, *words: str) -> str:
        """Send a management command to the switch, without the cost of a process."""
        return str(self.clients["ovs-vswitchd"].call(words[0], list(words[1:]), PATIENCE_S))

    def receive(self, port: str, frames: Sequence[str]) -> None:
        """Let a dummy device receive frames, which are given in hexadecimal."""
        for first in range(0, len(frames), AT_ONCE):
            self.appctl("netdev-dummy/receive", port, *frames[first : first + AT_ONCE])
            self.settle(turns=1, turn_s=0.002)

    # Measuring

    @contextmanager
    def timed(self, title: str, *processes: str) -> Iterator[Step]:
        """Record the CPU time that these processes use for the block, and for the work that it leaves them."""
        self.settle()
        step = Step(title)
        before = {name: self._cpu_s(name) for name in processes}
        yield step
        self.settle()
        step.seconds = {name: self._cpu_s(name) - before[name] for name in processes}
        self.steps.append(step)

    def settle(self, turns: int = 2, turn_s: float = 0.02) -> None:
        """Wait until the daemons sleep. One that is only waiting for a processor does not."""
        deadline = time.monotonic() + PATIENCE_S
        calm_turns = 0
        while calm_turns < turns and time.monotonic() < deadline:
            before = sum(map(self._cpu_s, self.daemons))
            time.sleep(turn_s)
            used_s = sum(map(self._cpu_s, self.daemons)) - before
            is_busy = used_s > turn_s / 20 or any(map(self._is_runnable, self.daemons))
            calm_turns = 0 if is_busy else calm_turns + 1

    def _cpu_s(self, name: str) -> float:
        if name == COMMAND:
            return self._commands_s
        if self.daemons[name].poll() is not None:
            raise Failed(f"{name} has ended")
        # This is the clock that clock_getcpuclockid(3) returns for the process.
        return time.clock_gettime(~self.daemons[name].pid << 3 | 2)

    def _is_runnable(self, name: str) -> bool:
        try:
            threads = Path(f"/proc/{self.daemons[name].pid}/task").iterdir()
            return any((thread / "stat").read_text().rpartition(")")[2].split()[0] == "R" for thread in threads)
        except FileNotFoundError, ProcessLookupError:
            # A thread has just ended.
            return True


@contextmanager
def running(programs: Path, limit_s: int) -> Iterator[Site]:
    with TemporaryDirectory(prefix="wide") as folder:
        site = Site(programs, Path(folder), limit_s)
        try:
            yield site
        finally:
            site.close()


Case = Callable[[Site, Shape], None]


@dataclass
class Group:
    """Cases that share their daemons. Each leaves them as it found them, so any selection of cases can run."""

    name: str
    set_up: Case
    has_peer: bool = True
    """Whether upstream has these programs too."""
    cases: dict[str, Case] = field(default_factory=dict)

    def case(self, title: str) -> Callable[[Case], Case]:
        def register(case: Case) -> Case:
            self.cases[title] = case
            return case

        return register

    def command(self, title: str, line: str, *daemons: str, statuses: Sequence[int] = (0,)) -> None:
        """Add a case that times one command, which changes nothing. The first run warms the caches."""

        def case(site: Site, shape: Shape) -> None:
            if shape.size <= 1000 and self.has_peer:
                site.run(line, statuses=statuses)
            with site.timed("", COMMAND, *daemons):
                site.run(line, statuses=statuses)

        self.cases[title] = case
