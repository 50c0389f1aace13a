"""The interface through which a search reaches the command that has asked for it."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Protocol

from pyovn.catalogue.fix import Fix
from pyovn.diagnostics.engine.explain.result import Answer
from pyovn.diagnostics.model.network.outside_model import Outside
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.tools.history.rows import Rows
from pyovn.diagnostics.tools.history.timeline import Log
from pyovn.diagnostics.tools.history.trial import Outcome
from pyovn.ovsdb.change import Change


class Request(Protocol):
    """The inputs of one `pyovn why`, which are read on demand, and its way to show results."""

    @property
    def options(self) -> Collection[str]:
        """The names of the command's options."""

    def outside(self) -> Outside:
        """The user's statements about the outside."""

    def backup(self) -> Rows | None:
        """The state in the file of `--backup`."""

    def southbound(self) -> Sequence[Change]:
        """The present southbound rows, without logical flows."""

    def progress(self, text: str) -> None:
        """Tell the user of the current step."""

    def shown(self, network: ReadNetwork, answer: Answer) -> Answer:
        """An answer with the names that the output uses."""

    def headline(self, outcome: Outcome) -> str:
        """The first line of the output for an outcome."""

    def undo_command(self, log: Log, names: Sequence[str]) -> Fix:
        """The command that reverts these transactions of a log."""
