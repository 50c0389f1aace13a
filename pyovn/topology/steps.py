"""The command lines of `ovn-nbctl` that the keys of a file stand for."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import NamedTuple


class Made(str):
    """A word that stands for the UUID of a row which an earlier step has created."""

    __slots__ = ()


class Step(NamedTuple):
    """One command line."""

    key: tuple[str, ...]
    """The key of the file that needs it."""
    words: tuple[str, ...]
    makes: Made | None = None
    """The word for the UUID that it prints."""

    def resolved(self, uuids: Mapping[str, str]) -> list[str]:
        return [uuids[word] if isinstance(word, Made) else word for word in self.words]


def quoted(value: object) -> str:
    """A value in the syntax of the commands `set` and `create`."""
    if isinstance(value, dict):
        return "{" + ",".join(f"{quoted(key)}={quoted(item)}" for key, item in value.items()) + "}"
    return json.dumps(value, ensure_ascii=False)


def settings(**columns: object) -> list[str]:
    return [f"{column}={quoted(value)}" for column, value in columns.items()]


def add_row(holder: tuple[str, str, str], table: str, **columns: object) -> tuple[str, ...]:
    """The commands that create a row in a (table, name, column).

    Unlike `qos-add` and `lr-nat-add`, they do not compare it with all rows that are there.
    """
    return ("--id=@row", "create", table, *settings(**columns), "--", "add", *holder, "@row")
