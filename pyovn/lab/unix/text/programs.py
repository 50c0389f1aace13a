"""The text tools as programs of the lab's hosts."""

from __future__ import annotations

from pyovn.lab.files import Files
from pyovn.lab.unix.shell.arguments import ToolError
from pyovn.lab.unix.shell.outcome import Outcome, Program, TooMuch
from pyovn.lab.unix.text.awk import awk
from pyovn.lab.unix.text.grep import grep
from pyovn.lab.unix.text.jq import jq
from pyovn.lab.unix.text.lines import LINES
from pyovn.lab.unix.text.sed import sed
from pyovn.lab.unix.text.tool import Input, Tool

TOOLS: dict[str, Tool] = {
    **LINES,
    "awk": awk,
    "gawk": awk,
    "mawk": awk,
    "sed": sed,
    "grep": grep,
    "jq": jq,
    "egrep": lambda words, given: grep(["-E", *words], given),
    "fgrep": lambda words, given: grep(["-F", *words], given),
}


def text_tools(files: Files) -> dict[str, Program]:
    """The programs by name, which read a host's files."""
    return {name: _program(name, tool, files) for name, tool in TOOLS.items()}


def _program(name: str, tool: Tool, files: Files) -> Program:
    def program(words: list[str], namespace: str, stdin: str) -> Outcome:
        try:
            out, status = tool(words, Input(stdin, files.read, files.write))
        except TooMuch as error:
            return Outcome(err=f"{name}: stopped: {error}\n", status=1)
        except ToolError as error:
            return Outcome("", f"{name}: {error}\n", error.status, error.absent)
        except (ValueError, IndexError, RecursionError) as error:
            return Outcome(err=f"{name}: {error}\n", status=2)
        return Outcome(out, status=status)

    return program
