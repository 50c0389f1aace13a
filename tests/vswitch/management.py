"""Runs a switch's management commands."""

from __future__ import annotations

from pyovn.vswitch.commands.contents import COMMANDS
from tests.vswitch.board import Board

ANSWERS = {command.name: command for command in COMMANDS}


def ask(board: Board, name: str, *words: str) -> list[str]:
    """The lines that a management command prints."""
    command = ANSWERS[name]
    assert command.min_args <= len(words) <= command.max_args
    return "".join(command.answer(board.switch, list(words), board.now)).splitlines()
