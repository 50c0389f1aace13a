"""The interface through which checks access the machine, and the types of their results."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

from pyovn.diagnostics.model.database.fetch import PlainFetch
from pyovn.diagnostics.model.network.errors import CannotCheck as CannotCheck

if TYPE_CHECKING:
    from pyovn.diagnostics.tools.probe.host import Capture, Pattern, Watched

type IpObject = dict[str, Any]
"""A device or route, as `ip -j` describes it."""
THIS_HOST = "this host"


class NoAnswer(CannotCheck):
    """A daemon has not answered in time."""


class Refused(CannotCheck):
    """A daemon has replied to one request with an error. It may well answer others."""


class Denied(CannotCheck):
    """This user may not open a daemon's socket. The daemon may well be healthy."""


class Crashed(CannotCheck):
    """A daemon has left its pid file, and no process holds that."""


class MissingFile(CannotCheck):
    """A file does not exist."""


class UnusableTlsFiles(CannotCheck):
    """A key or certificate is missing, damaged or mismatched."""


class OutOfTime(Exception):
    """The time limit for all calls together has passed.

    Unlike `NoAnswer`, this says nothing about the daemon that was asked.
    """


def error_of(read: Callable[[], object]) -> CannotCheck | None:
    """The error of a read; None if it succeeds."""
    try:
        read()
    except CannotCheck as error:
        return error
    return None


def failure_of(read: Callable[[], object]) -> str:
    """The reason why a read fails; empty if it succeeds."""
    return str(error_of(read) or "")


class Device(NamedTuple):
    """A network device, which may be in another network namespace."""

    mtu: int
    mac: int
    ips: frozenset[str]
    """Its IP addresses. A port of a bridge or bond has none, because it cannot use them."""


class Exit(NamedTuple):
    """How a program ended."""

    status: int
    error: str
    """The first line of its standard error."""


class System(Protocol):
    """Access to the machine. Every method raises `CannotCheck` if it fails or times out."""

    def database(self, name: str, remote: str, tls: Mapping[str, str]) -> PlainFetch:
        """Connect to a database, and return the function that fetches its rows."""

    def close(self) -> None:
        """Close the connections that `database` has opened."""

    def ask(self, daemon: str, *words: str) -> str:
        """A local daemon's reply to a management command."""

    def command_line(self, daemon: str) -> Sequence[str]:
        """The arguments of a local daemon."""

    def run(self, *words: str) -> str:
        """Run a program and return its standard output."""

    def run_together(self, commands: Sequence[Sequence[str]]) -> list[Exit]:
        """Run programs that mostly wait, at the same time. A nonzero exit status raises nothing."""

    def read(self, path: str) -> str:
        """The text of a file."""

    def exists(self, path: str) -> bool:
        """Whether there is such a file or socket."""

    def certificate_end(self, path: str) -> int:
        """The Unix time at which the first certificate of a PEM file expires."""

    def common_name(self, path: str) -> str:
        """The common name of the first certificate of a PEM file."""

    def capture(self, devices: Collection[Watched], patterns: Collection[Pattern]) -> Capture:
        """Start to capture the frames that have any of the patterns, in both directions."""

    def moved_mtu(self, device: Watched) -> int:
        """The MTU of an internal port's device that has been moved to another network namespace."""

    def other_end(self, device: str) -> Device:
        """The other end of a veth pair, in whichever network namespace it is."""

    def now(self) -> float:
        """The current Unix time, in seconds."""

    def sleep(self, seconds: float) -> None:
        """Pause between two samples. This is part of the interface so that tests need not wait."""
