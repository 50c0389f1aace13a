"""The interface that a daemon's `setup` uses. Both real processes and the lab's simulated ones implement it."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from types import ModuleType
from typing import Any, Protocol

from pyovn.cli.options import Options
from pyovn.cli.version import version_text
from pyovn.cli.without_effect import offer_without_effect
from pyovn.core.budget import Budget
from pyovn.core.loop import Task, TaskLoop
from pyovn.core.machine import Machine
from pyovn.core.management import Commands, Later
from pyovn.core.paths import paths_of
from pyovn.core.stopwatch import Stopwatch
from pyovn.core.transport import Transport
from pyovn.daemons.link import Link, remotes_of
from pyovn.openflow.channel import Channel
from pyovn.ovsdb.client.replica import Replica
from pyovn.ovsdb.storage.group_commit import InBackground
from pyovn.ovsdb.storage.world import World


class ProgramError(Exception):
    """The program cannot start; the text goes to stderr after the program's name, with exit status 1."""


class SwitchSession(Protocol):
    """An OpenFlow session with a bridge, which is opened again whenever it ends."""

    @property
    def channel(self) -> Channel:
        """The channel for the session's messages."""

    def set_remotes(self, remotes: Sequence[str]) -> None:
        """Replace the remotes; does nothing if they are the same."""

    def probe_every(self, setting: str) -> None:
        """Set the inactivity probe interval from the text of an option, in milliseconds."""


class DaemonProcess(ABC):
    """A running daemon, as its `setup` sees it.

    The attribute `world` provides file storage, new uuids and the time of day.
    """

    hostname: str
    pid: int

    def __init__(self, name: str, options: Options, env: Mapping[str, str], network: Transport, world: World) -> None:
        self.name = name
        self.options = options
        self.env = env
        self.world = world
        self.paths = paths_of(name, env)
        self.network = network
        self.loop: TaskLoop = network.loop
        self.at_exit: list[Callable[[], None]] = []
        """Called in reverse order when the process ends, unless it is killed."""
        self.replica_links: list[Link] = []
        self.make_replica: Callable[..., Replica] = Replica
        self._salt = ""
        self.commands = Commands()
        self.commands.register("list-commands", lambda _: self.commands.listing())
        self.commands.register("version", lambda _: version_text(name).rstrip("\n"))
        self.commands.register("exit", self.leave)
        offer_without_effect(self.commands, name)

    def link(self, machine: Machine, carry: Callable[[Any], None] | None = None) -> Link:
        """Run a state machine that opens its own stream, such as a database replica or an OpenFlow session."""
        link = Link(self.network, machine, carry)
        self.loop.add(link)
        return link

    def remotes(self, text: str) -> Sequence[str]:
        """The remotes in a comma-separated list, shuffled.

        The order is random, but stays the same for the life of the process.
        """
        # Take the randomness from a uuid, because the replay of a recording generates the same uuids and so gets the
        # same order.
        if "," in text and not self._salt:
            self._salt = self.world.new_uuid()
        return remotes_of(text, self._salt)

    def replica(self, schema: ModuleType, remotes: str, **how: Any) -> Replica:
        """A replica of the database at `remotes` (comma-separated). The keyword arguments are passed to `Replica`."""
        replica = self.make_replica(schema, self.remotes(remotes), **how)
        self.replica_links.append(self.link(replica))
        return replica

    def leave(self, words: list[str]) -> str:
        """Handle the management command `exit`."""
        self.exit()
        return ""

    def time_budget(self, budget: Budget) -> None:  # noqa: B027 - a simulated process keeps the deterministic clock
        """Give a budget the clock of the process."""

    def background(self) -> InBackground | None:
        """A way to run calls in another thread, such as those that wait for a disk; None if there are no threads."""
        return None

    def fork(self, title: str, work: Callable[[], str]) -> Later | None:
        """Run `work` in a forked copy of this process, so that its changes do not affect the daemon.

        Returns the pending result, or None if forking is not possible.
        """
        return None

    @abstractmethod
    def add_timed(self, name: str, task: Task, *parts: Stopwatch) -> None:
        """Add a task that `stopwatch/show` reports under this name.

        `parts` are further stopwatches, which time parts of the task.
        """

    @abstractmethod
    def switch_session(self) -> SwitchSession:
        """A new OpenFlow 1.5 session, which connects once it is given remotes."""

    @abstractmethod
    def absolute(self, path: str) -> str:
        """An absolute path, which stays valid when the daemon changes its working directory."""

    @abstractmethod
    def read_text(self, path: str) -> str:
        """Read a text file, such as a configuration file; raises `OSError`."""

    @abstractmethod
    def is_running(self, name: str) -> bool:
        """Whether the Open vSwitch daemon with this name runs on this host."""

    @abstractmethod
    def trim(self) -> None:
        """Return free memory to the system."""

    @abstractmethod
    def ready(self) -> None:
        """Notify the parent process or systemd that the daemon is ready; does nothing if called again."""

    @abstractmethod
    def exit(self, status: int = 0) -> None:
        """End the daemon after this loop iteration."""
