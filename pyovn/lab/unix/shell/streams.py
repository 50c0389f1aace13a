"""The standard streams of commands, with pipes and redirections."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass, field, replace

from pyovn.lab.files import Files
from pyovn.lab.unix.shell.arguments import unsupported
from pyovn.lab.unix.shell.expansion import Expansion
from pyovn.lab.unix.shell.outcome import Outcome
from pyovn.lab.unix.shell.tree import Redirect

PROC_SYS = "/proc/sys/"
WRITES = (">", ">|", ">>", "&>", "&>>", ">&")


@dataclass(slots=True)
class Streams:
    """A command's input and output, and its network namespace."""

    namespace: str = ""
    stdin: list[str] = field(default_factory=list)
    """The input lines that have not been read yet."""
    out: list[str] = field(default_factory=list)
    err: list[str] = field(default_factory=list)


class Left(Exception):
    """Unwinds the interpreter for `exit`, `return`, `break` or `continue`."""

    def __init__(self, command: str, status: int, loops: int = 1) -> None:
        super().__init__(command)
        self.loops = loops
        """How many loops `break` or `continue` has yet to leave."""
        self.command = command
        self.status = status


class Redirected:
    """A command's streams with its redirections applied. Output for files is buffered until `write`."""

    def __init__(self, streams: Streams, files: Files, expansion: Expansion) -> None:
        self.streams = replace(streams)
        self._outer = streams
        self._files = files
        self._expansion = expansion
        self._written: list[tuple[str, bool, list[str]]] = []

    def connect(self, redirect: Redirect) -> None:
        """Apply a redirection. Raises FileError if the file cannot be read or written."""
        kind = redirect.kind
        streams = self.streams
        if redirect.number not in ((0,) if kind[0] == "<" else (1, 2)) or (
            kind == ">&" and re.fullmatch(r"-|[03-9]", redirect.target)
        ):
            raise unsupported("file descriptors other than the standard input, output and error")
        if kind in ("<<", "<<'", "<<<"):
            text = redirect.target if kind == "<<'" else self._expansion.document(redirect.target)
            streams.stdin = (self._expansion.text(redirect.target) + "\n" if kind == "<<<" else text).splitlines(
                keepends=True
            )
            return
        target = self._expansion.text(redirect.target)
        if kind == "<":
            streams.stdin = self._files.read(target).splitlines(keepends=True)
            return
        if kind not in WRITES:
            raise ValueError(f"{kind}{target}: the lab does not support this redirection")
        existing = {"1": streams.out, "2": streams.err}.get(target) if kind == ">&" else None
        texts = self._file(target, append=">>" in kind) if existing is None else existing
        both = kind in ("&>", "&>>") or (kind == ">&" and existing is None)
        if redirect.number != 2 or both:
            streams.out = texts
        if redirect.number == 2 or both:
            streams.err = texts

    def _file(self, name: str, *, append: bool) -> list[str]:
        self._files.check(name)
        texts: list[str] = []
        self._written.append((self._files.path(name), append, texts))
        return texts

    def write(self) -> None:
        """Write the buffered output to the files."""
        for name, append, texts in self._written:
            self._files.write(name, "".join(texts), append=append)

    def kernel_settings(self) -> list[tuple[str, str]]:
        """The values that the command wrote to files below /proc/sys. The caller applies them with sysctl(8)."""
        return [
            (path.removeprefix(PROC_SYS), "".join(texts).strip())
            for path, _, texts in self._written
            if path.startswith(PROC_SYS)
        ]

    def write_later(self, end: Callable[[], Outcome]) -> Outcome:
        """End a job that was started with these streams, and append its redirected output to the files.

        Returns the output that was not redirected.
        """
        outcome = end()
        printed = ((self.streams.out, outcome.out), (self.streams.err, outcome.err))

        def sent_to(wanted: list[str]) -> str:
            return "".join(text for stream, text in printed if stream is wanted)

        for path, _, texts in self._written:
            self._files.write(path, sent_to(texts), append=True)
        return Outcome(sent_to(self._outer.out), sent_to(self._outer.err), outcome.status, answered=outcome.answered)
