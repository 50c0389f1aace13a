"""Runs the management commands that trace packets and dump a switch's state."""

from __future__ import annotations

from pyovn.vswitch.commands.contents import COMMANDS
from tests.vswitch.board import Board

ANSWERS = {command.name: command.answer for command in COMMANDS}


def ask(board: Board, name: str, *words: str) -> str:
    """Run a management command, and return its output."""
    return "".join(ANSWERS[name](board.switch, list(words), board.now))
