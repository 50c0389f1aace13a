"""Reads rows of several tables in one transaction."""

from __future__ import annotations

from pyovn.cli import operations as ops
from pyovn.cli.client import ServerError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Any

    from pyovn.cli.client import Client

    Selection = tuple[str, list[Any]]
    """A table, and the conditions that its rows must meet."""


def select(
    client: Client, database: str, selections: Sequence[Selection], columns: list[str] | None = None
) -> dict[str, list[Any]]:
    """The rows by table, as the server sends them."""
    answers = client.call("transact", [database, *(ops.select(table, where, columns) for table, where in selections)])
    found: dict[str, list[Any]] = {}
    for (table, _), answer in zip(selections, answers):
        if "error" in answer:
            raise ServerError(answer)
        found.setdefault(table, []).extend(answer["rows"])
    return found
