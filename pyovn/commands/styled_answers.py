"""Colors and folds the answers of `pyovn why` and `pyovn check` on a terminal.

It works on the finished lines, because ovn-northd sends its answers as text. They look like this:

    no: an ACL drops the packet                     a verdict
       2  FAILED   must web db tcp/5432             the verdict on a line of a file
      note:    the path is incomplete               a label, and prose that may be folded
      fix:     ovn-nbctl acl-add db to-lport …      a label, and a command
               ovn-nbctl acl-add web from-lport …   a further line of the same label

All other lines, such as those of tables, stay as they are.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from pyovn.cli.style import BOLD, GREEN, RED, YELLOW, Style

if TYPE_CHECKING:
    from pyovn.cli.client import Writer

_COLORS = {"yes": GREEN, "ok": GREEN, "no": RED, "FAILED": RED, "unknown": YELLOW, "UNCLEAR": YELLOW}
_VERDICT = re.compile(r"(yes|no|unknown): (.*)")
_RESULT = re.compile(r" *\d+  (ok|FAILED|UNCLEAR) ")
_LABELLED = re.compile(r"( +([a-z]+): +)(.*)")
_EXAMPLE = re.compile(r"( *)(\S.* → .*: .*)")
_LIMITS = ("Not examined:", "the paths are incomplete:", "the VMs of other zones are left out:")
"""The titles of lists of sentences."""
PROSE = frozenset(
    {
        "path", "back", "hosts", "row", "owner", "passes", "guess", "effect", "opens", "closes", "missing", "depends",
        "note", "scope", "probe", "before", "after", "log",
    }
)  # fmt: skip
"""The labels whose lines are not commands or packets."""


class StyledAnswers:
    """A `Writer` of whole lines."""

    def __init__(self, out: Writer, style: Style) -> None:
        self._out = out
        self._style = style
        self._margin = ""
        """The indentation of the further lines of the latest label or title."""
        self._is_prose = False

    def write(self, text: str, /) -> None:
        self._out.write("".join(f"{styled}\n" for line in text.splitlines() for styled in self._styled(line)))

    def _styled(self, line: str) -> list[str]:
        style = self._style
        if self._margin and line.startswith(self._margin):
            return style.fold(self._margin, line.removeprefix(self._margin)) if self._is_prose else [line]
        self._margin = ""

        if verdict := _VERDICT.fullmatch(line):
            return style.labelled(f"{verdict[1]}: ", verdict[2], _COLORS[verdict[1]])
        if result := _RESULT.match(line):
            return [style.paint(line, result[1], _COLORS[result[1]])]
        if labelled := _LABELLED.fullmatch(line):
            head, label, text = labelled.groups()
            self._margin, self._is_prose = " " * len(head), label in PROSE
            return style.labelled(head, text, BOLD) if self._is_prose else [style.paint(line, f"{label}:", BOLD)]
        if example := _EXAMPLE.fullmatch(line):
            return style.fold(example[1], example[2], f"{example[1]}    ")
        if line in _LIMITS:
            self._margin, self._is_prose = "  ", True
        return [line]
