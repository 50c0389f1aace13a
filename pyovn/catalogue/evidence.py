"""The one type in which the checks, the engine, the model of the outside and the twin report a finding
about packets.
"""

from __future__ import annotations

from collections.abc import Iterable
from enum import Enum
from typing import Any

from pyovn.catalogue.fault import Kind
from pyovn.catalogue.fix import Fix
from pyovn.core.value import Value


class Fate(Enum):
    """The meaning of some evidence for its packets. `diagnostics/engine/explain/verdict.py` turns it into a verdict."""

    LOST = "the packets get no further"
    PERHAPS_LOST = "the packets cannot be followed any further, but may still arrive"
    AT_RISK = "the packets may be lost, but none arrives because of this"
    UNKNOWN = "the packets may be lost or arrive, whatever the logical flows say"
    UNMODELLED = "like UNKNOWN, but the twin can decide it"
    ARRIVES = "the packets have arrived in the twin"


class Row(Value, frozen=True):
    """A column of a database row. A host is its Chassis row."""

    table: str
    """The table, such as `ACL`."""
    name: str
    """The row's name, or another recognizable description."""
    column: str
    """The column whose value matters."""
    uuid: str = ""
    """The row's UUID, if it is known."""


class Evidence(Value, frozen=True):
    """A reason why packets are lost, or why their fate is not known."""

    sentence: str
    row: Row | None = None
    remedy: tuple[str, ...] = ()
    """The command lines of the needed change."""
    fate: Fate = Fate.LOST
    packets: tuple[Any, ...] = ()
    """The packets concerned, as `Box`es of `diagnostics/engine/reach/space.py`. Empty means all those that were
    asked about.
    """
    missing: str = ""
    """The fact about the outside that would decide their fate."""
    kind: Kind | None = None
    """The entry of pyovn-checks(7), if a check of the catalogue has found it."""
    is_fault: bool = False
    """Whether the row is wrong whatever the packet. The end of a trace may instead be the consequence of
    another fault.
    """
    alternatives: tuple[Evidence, ...] = ()
    """Other explanations of the same loss. If there are any, this one is among them, and a test tries their fixes in
    this order.
    """
    is_about_fork: bool = False
    """Whether the doubt is that a fork of OVN would have compiled other flows."""

    @property
    def is_lost(self) -> bool:
        return self.fate is Fate.LOST


def lost_if(is_certain: object) -> Fate:
    return Fate.LOST if is_certain else Fate.PERHAPS_LOST


def doubt(
    sentence: str, packets: Iterable[Any], *, fate: Fate = Fate.UNKNOWN, missing: str = "", row: Row | None = None
) -> Evidence:
    """The evidence that the logical flows do not decide the fate of some packets."""
    return Evidence(sentence, row, fate=fate, packets=tuple(packets), missing=missing)


def evidence_of(kind: Kind, sentence: str, row: Row, fix: Fix) -> Evidence:
    """The result of a check of the catalogue."""
    return Evidence(sentence, row, (fix,), kind=kind, is_fault=True)
