"""Reads the lines of a lab's prompt from a terminal, `-c` or the standard input, and prints their results.

The lab may be in this process or in another one.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Protocol

from pyovn.cli.options import Options
from pyovn.programs.lab.terminal import refuse, say

HISTORY = ".pyovn_history"
EXIT = ("exit", "quit")
PROMPT = "lab> "
EXPECTS_FAILURE = "! "
NOT_FOUND = 127
"""The exit status for an unknown command, host or VM. That is a mistake in a script, and no expected failure."""


class _UnreadableInput(Exception):
    """The standard input is not text."""


class Result(Protocol):
    """The output and exit status of a line."""

    @property
    def out(self) -> str: ...

    @property
    def err(self) -> str: ...

    @property
    def status(self) -> int: ...


class LinePrompt(Protocol):
    """The methods of `Prompt` that a reader of lines needs."""

    def introduction(self) -> str: ...

    def run(self, line: str) -> Result: ...

    def complete(self, line: str) -> list[str]: ...


def read_lines(prompt: LinePrompt, options: Options) -> int:
    """Run the lines from -c or the standard input, or prompt for them on a terminal.

    Returns the exit status of a script's first line that has failed, or else 0.
    """
    if "command" not in options and sys.stdin.isatty():
        return _ask(prompt, options)
    try:
        return _run_lines(prompt, options.all("command") or _input_lines(), options)
    except _UnreadableInput as error:
        return refuse(f"the standard input: {error}")


def _run_lines(prompt: LinePrompt, lines: Iterable[str], options: Options) -> int:
    status = 0
    for line in map(str.strip, lines):
        if line in EXIT:
            break
        if line and not line.startswith("#"):
            line_status = run_line(prompt, line, options)
            status = status or line_status
    return status


def _input_lines() -> Iterator[str]:
    """The lines of the standard input, decoded as all files of the lab are. Each is given as soon as it has arrived."""
    from pyovn.lab.page.encoding import MAX_BYTES, PageError, decode

    while data := sys.stdin.buffer.readline(MAX_BYTES + 1):
        # In UTF-16 and UTF-32, the byte of a newline does not end a line. Such text has NUL bytes.
        if b"\0" in data:
            data += sys.stdin.buffer.read(MAX_BYTES)
        try:
            text = decode(data)
        except PageError as error:
            raise _UnreadableInput(error) from None
        yield from text.split("\n")


def run_line(prompt: LinePrompt, line: str, options: Options) -> int:
    """Print the result of a line, and return its exit status. As in a shell, a leading `!` expects a failure."""
    typed = line.lstrip().removeprefix(PROMPT)
    expects_failure = typed.startswith(EXPECTS_FAILURE)
    command = typed.removeprefix(EXPECTS_FAILURE) if expects_failure else line.lstrip()
    outcome = prompt.run(command)
    status = outcome.status
    err = outcome.err
    if expects_failure and status != NOT_FOUND:
        status = int(outcome.status == 0)
        err += f"`{command}` should have failed\n" if status else ""
    if "json" in options:
        say(json.dumps({"line": line, "status": status, "out": outcome.out, "err": err}) + "\n")
    else:
        say(outcome.out)
        sys.stderr.write(err)
    return status


def _ask(prompt: LinePrompt, options: Options) -> int:
    """Read lines from the terminal, with history and Tab, until the end of input or `exit`."""
    history = Path.home() / HISTORY
    _prepare(prompt, history)
    sys.stdout.write(prompt.introduction())
    while True:
        try:
            line = input(PROMPT)
            if line.strip() in EXIT:
                break
            run_line(prompt, line, options)
        except KeyboardInterrupt:
            sys.stdout.write("\n")
        except EOFError:
            sys.stdout.write("\n")
            break
    with suppress(ImportError, OSError):
        import readline

        readline.write_history_file(history)
    return 0


def _prepare(prompt: LinePrompt, history: Path) -> None:
    """Set up line editing, where Python has it."""
    try:
        import readline
    except ImportError:
        return
    with suppress(OSError):
        readline.read_history_file(history)

    words: list[str] = []

    def complete(text: str, state: int) -> str | None:
        if not state:
            words[:] = prompt.complete(readline.get_line_buffer()[: readline.get_endidx()])
        if state >= len(words):
            return None
        word = words[state]
        return word if word.endswith("=") else word + " "

    readline.set_completer(complete)
    readline.set_completer_delims(" ")
    readline.parse_and_bind("bind ^I rl_complete" if "libedit" in (readline.__doc__ or "") else "tab: complete")
