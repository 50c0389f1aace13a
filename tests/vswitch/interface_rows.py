"""Reads the rows that a switch writes about its interfaces."""

from __future__ import annotations

from pyovn.schemas import vswitch as db
from tests.vswitch.board import Board


def interface(board: Board, name: str) -> db.Interface:
    return next(row for row in board.store.rows(db.Interface).values() if row.name == name)
