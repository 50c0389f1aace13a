"""Simulated processes: the lab's implementation of `DaemonProcess`, and restartable daemons."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Sequence
from posixpath import basename
from types import ModuleType
from typing import Any, Protocol

from pyovn import schemas
from pyovn.cli.options import Option, Options, parse_options
from pyovn.core.loop import Task
from pyovn.core.machine import NEVER
from pyovn.core.paths import ovs_paths
from pyovn.core.remote import OVSDB_PORT, Remote, RemoteError
from pyovn.core.stopwatch import Stopwatch
from pyovn.core.tls_settings import Identity
from pyovn.core.transport import ByteStream, StreamUser
from pyovn.daemons.process import DaemonProcess, SwitchSession
from pyovn.lab.daemons.log_file import ACTIVE_LOG, LogFile, Warned
from pyovn.lab.daemons.streams import LabListener, LabStream
from pyovn.lab.disk import Disk
from pyovn.lab.files import FileError
from pyovn.lab.unix.shell import Shell
from pyovn.lab.world import World
from pyovn.ovsdb.client.replica import Replica
from pyovn.ovsdb.protocol.reconnect import State
from pyovn.ovsdb.storage.world import World as StoredWorld


class Host(Protocol):
    """The services that a host provides to its processes."""

    name: str
    world: World
    disk: Disk
    shell: Shell
    new_uuid: Callable[[], str]
    warnings: deque[Warned]
    started: list[LabDaemon[Any]]

    def wall_ms(self) -> int:
        """The host's time of day in milliseconds."""

    def dial(self, process: LabLoop, remote: Remote, name: str, user: StreamUser) -> LabStream:
        """Open a stream. Raises `RemoteError` if no process listens there, or the host is unreachable."""

    def switch_session(self, process: LabLoop) -> SwitchSession:
        """An OpenFlow session from `process` to a bridge of this host."""

    def announce_listener(self) -> None:
        """Tell clients that are waiting to reconnect that a process has begun to listen."""


def stored_world(host: Host) -> StoredWorld:
    """The disk, clock and uuid source for a host's databases."""
    return StoredWorld(host.disk, host.new_uuid, host.wall_ms, schemas.classes_for)


class LabLoop:
    """The `TaskLoop` and `Transport` of a simulated process, driven by the `World`.

    An iteration takes no simulated time.
    """

    rundir = ovs_paths({}).rundir
    default_port = OVSDB_PORT

    def __init__(self, host: Host, log: LogFile) -> None:
        self.loop = self
        self.tls = Identity()
        self.log = log
        self.streams: dict[LabStream, None] = {}
        self.listeners: dict[str | int, LabListener] = {}
        """The listening sockets, keyed by TCP port or by the base name of the socket file."""
        self.is_frozen = False
        """While true, the process does not run, as after SIGSTOP. Its sockets still accept data."""
        self._host = host
        self._tasks: tuple[Task, ...] = ()
        self._posted: list[Callable[[], None]] = []
        self.ring = host.world.join(self, lambda effects: None)
        """A callback that schedules a loop iteration."""

    def now(self) -> float:
        return self._host.world.now

    def add(self, task: Task) -> None:
        self._tasks += (task,)

    def remove(self, task: Task) -> None:
        self._tasks = tuple(each for each in self._tasks if each is not task)

    def post(self, call: Callable[[], None]) -> None:
        self._posted.append(call)
        self.ring()

    def open_stream(self, remote: Remote, name: str, user: StreamUser) -> LabStream:
        return self._host.dial(self, remote, name, user)

    def listen(self, remote: Remote, accept: Callable[[ByteStream], object]) -> LabListener:
        """Listen on all of the host's addresses."""
        if remote.scheme == "pfd":
            raise RemoteError("Bad file descriptor")
        key = basename(remote.file) or remote.port

        def close() -> None:
            self.listeners.pop(key, None)

        if key in self.listeners:
            raise RemoteError("Address already in use")
        self.listeners[key] = LabListener(self, remote.port, accept, close)
        self._host.announce_listener()
        return self.listeners[key]

    def end(self, *, abruptly: bool = False) -> None:
        """Stop running, and close all sockets. With `abruptly`, undelivered data is lost, as in a power cut."""
        self._host.world.leave(self)
        self.listeners.clear()
        for stream in tuple(self.streams):
            stream.abort() if abruptly else stream.close()

    # The `Machine` interface

    def receive(self, port: object, data: object, now: float) -> None:
        """Does nothing: events reach a process through `post`."""

    def tick(self, now: float) -> None:
        """Run one event loop iteration: first the posted calls, then each task once."""
        if self.is_frozen:
            return
        token = ACTIVE_LOG.set(self.log)
        try:
            self._iterate(now)
        finally:
            ACTIVE_LOG.reset(token)

    def _iterate(self, now: float) -> None:
        if self._posted:
            posted, self._posted = self._posted, []
            for call in posted:
                call()
        for task in self._tasks:
            if task.turn(now):
                self.ring()

    def due(self) -> float:
        return NEVER if self.is_frozen else min([task.due() for task in self._tasks], default=NEVER)

    def take(self) -> list[object]:
        """Always empty: the tasks carry out their own effects."""
        return []


class LabProcess(DaemonProcess):
    """A daemon's process on a simulated host."""

    loop: LabLoop
    pid = 0

    def __init__(self, host: Host, name: str, options: Options, log_path: str) -> None:
        log = LogFile(host.shell.files, log_path, host.wall_ms, host.warnings)
        super().__init__(name, options, {}, LabLoop(host, log), stored_world(host))
        self.outer_listeners: dict[object, LabListener] = {}
        """The listeners for clients outside the lab, each made when its first client connects."""
        self.hostname = host.name
        self.is_alive = True
        self.replicas: list[Replica] = []
        self._host = host

    def replica(self, schema: ModuleType, remotes: str, **how: Any) -> Replica:
        self.replicas.append(super().replica(schema, remotes, **how))
        return self.replicas[-1]

    def retry(self) -> None:
        """Make the database clients reconnect at once.

        On a real host, their back-off would expire while the user types the next command.
        """
        for life in (replica.reconnect for replica in self.replicas):
            if life.state is State.BACKOFF and life.backoff_s:
                life.backoff_s = 0.0
                self.loop.ring()

    def add_timed(self, name: str, task: Task, *parts: Stopwatch) -> None:
        self.loop.add(task)

    def switch_session(self) -> SwitchSession:
        return self._host.switch_session(self.loop)

    def absolute(self, path: str) -> str:
        return self._host.shell.files.path(path)

    def read_text(self, path: str) -> str:
        try:
            return self._host.shell.files.read(path)
        except FileError as error:
            raise OSError(0, str(error)) from None

    def is_running(self, name: str) -> bool:
        """Always false: only third-party daemons are looked up this way, and simulated hosts have none."""
        return False

    def trim(self) -> None:
        """Does nothing, because all simulated processes share the lab's memory."""

    def ready(self) -> None:
        """Does nothing, because no service manager waits for a simulated process."""

    def exit(self, status: int = 0) -> None:
        self._host.world.after(0, self._finish)

    def _finish(self) -> None:
        while self.is_alive and self.at_exit:
            self.at_exit.pop()()
        self.kill()

    def kill(self, *, abruptly: bool = False) -> None:
        """End the process as SIGKILL does, or `abruptly` as a power cut does."""
        self.is_alive = False
        self.loop.end(abruptly=abruptly)
        self._host.world.announce_sockets()


class LabDaemon[M]:
    """A daemon of a simulated host, running or not.

    `machine` is the state machine that `setup` returned for the most recently started process.
    """

    process: LabProcess

    def __init__(
        self, host: Host, name: str, setup: Callable[[LabProcess], M], known: Sequence[Option] = (), *words: str
    ) -> None:
        """`words` are the daemon's arguments; `known` declares the options that it accepts."""
        self.host = host
        self.name = name
        self.words = list(words)
        self._setup = setup
        self._known = known
        self.make_replica: Callable[..., Replica] = Replica
        """Creates the database replicas of the next process."""
        self.log_path = f"/var/log/{'ovn' if name.startswith('ovn-') else 'openvswitch'}/{name}.log"

    @property
    def running(self) -> bool:
        return hasattr(self, "process") and self.process.is_alive

    @property
    def is_responsive(self) -> bool:
        """Whether the daemon runs, and is not frozen."""
        return self.running and not self.process.loop.is_frozen

    def start(self) -> None:
        """Start the daemon, unless it is running."""
        if self.running:
            return
        with self.host.world.lock:
            self.process = LabProcess(self.host, self.name, parse_options(self.words, self._known), self.log_path)
            self.process.make_replica = self.make_replica
            token = ACTIVE_LOG.set(self.process.loop.log)
            try:
                self.machine: M = self._setup(self.process)
            finally:
                ACTIVE_LOG.reset(token)
            if self not in self.host.started:
                self.host.started.append(self)
            self.host.world.announce_sockets()

    def stop(self, *, abruptly: bool = False) -> None:
        """Kill the daemon, if it is running."""
        if self.running:
            self.process.kill(abruptly=abruptly)

    def freeze(self, *, frozen: bool = True) -> None:
        """Freeze the process as SIGSTOP does, or let it continue."""
        self.process.loop.is_frozen = frozen
        self.ring()

    def ring(self) -> None:
        """Schedule a loop iteration, after the daemon's state was changed from outside."""
        if self.running:
            self.process.loop.ring()
