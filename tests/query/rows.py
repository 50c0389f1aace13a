"""A tiny schema for the engine's tests: switches that hold ports, ports that may name a peer."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, NamedTuple


@dataclass(frozen=True, slots=True)
class Switch:
    """A switch and the UUIDs of its ports."""

    uuid: str
    name: str
    ports: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Port:
    """A port. No query reads its `noise` column."""

    uuid: str
    name: str
    options: dict[str, str]
    noise: int = 0


class Change(NamedTuple):
    """A row change, in the form that `Engine.feed` takes."""

    table: type[Any]
    uuid: str
    old: Any
    new: Any


def appeared(*rows: Any) -> list[Change]:
    """The changes that insert these rows."""
    return [Change(type(row), row.uuid, None, row) for row in rows]


def changed(old: Any, new: Any) -> list[Change]:
    """The change that replaces `old` by `new`."""
    return [Change(type(old), old.uuid, old, new)]


def gone(*rows: Any) -> list[Change]:
    """The changes that delete these rows."""
    return [Change(type(row), row.uuid, row, None) for row in rows]
