"""The context in which an OVN or Open vSwitch program runs on a node, and the printing of its errors."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from io import StringIO
from typing import TYPE_CHECKING

from pyovn.cli.client import CommandError, Target, TimedOut, Unreachable
from pyovn.cli.getopt import OptionError
from pyovn.lab.files import FileError
from pyovn.lab.node import Node
from pyovn.lab.ovn_tools import database_files
from pyovn.lab.unix.shell import Outcome, Program
from pyovn.lab.unix.shell.arguments import ToolError

if TYPE_CHECKING:
    from pyovn.cli.client import Client


@dataclass(frozen=True, slots=True)
class NodeRun:
    """One run of a program on a node: its name, arguments and standard streams."""

    node: Node
    name: str
    words: list[str]
    stdin: str
    out: StringIO = field(default_factory=StringIO)
    err: StringIO = field(default_factory=StringIO)

    @property
    def env(self) -> dict[str, str]:
        return self.node.shell.environment

    def read(self, name: str) -> bytes:
        """A file of the node; `-` is the standard input."""
        try:
            return (
                self.stdin.encode(errors="surrogateescape") if name == "-" else self.node.shell.files.read_bytes(name)
            )
        except FileError as error:
            raise CommandError(f"{name}: open: {error}") from None

    def connect(self, target: Target) -> Client:
        """Connect to a database server, or read a database file of the node."""
        return database_files.connect(self.node, target)

    def call(self, *words: str) -> str:
        """Run another program on the node and return its output. Raises `CommandError` if it fails."""
        outcome = self.node.shell.call(list(words))
        if outcome.status:
            raise CommandError(outcome.err.strip())
        return outcome.out

    def take(self, status: int = 0, absent: str = "") -> Outcome:
        """Remove the output written since the last call, and return it as an `Outcome`."""
        outcome = Outcome(self.out.getvalue(), self.err.getvalue(), status, absent)
        for stream in (self.out, self.err):
            stream.seek(0)
            stream.truncate()
        return outcome


Main = Callable[[NodeRun], int]
"""Runs a program; returns the exit status."""


def as_program(node: Node, name: str, main: Main) -> Program:
    """Wrap a `Main` function as a program of the node's shell."""
    return lambda words, namespace, stdin: outcome_of(main, NodeRun(node, name, words, stdin))


def outcome_of(main: Main, run: NodeRun) -> Outcome:
    """Run a program and return its `Outcome`.

    An error becomes one line on stderr that begins with the program's name.
    """
    try:
        return run.take(main(run))
    except Unreachable as error:
        failure = ToolError(f'failed to connect to "{error.remote}" ({error})')
    except TimedOut:
        failure = ToolError("timed out waiting for the daemon's reply")
    except CommandError as error:
        failure = ToolError(str(error), error.status)
    except (OptionError, FileError) as error:
        failure = ToolError(str(error))
    except ToolError as error:
        failure = error
    run.err.write(f"{run.name}: {failure}\n")
    return run.take(failure.status, failure.absent)
