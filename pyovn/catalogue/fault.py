"""The one type of a fault, whichever daemon or tool finds it: in a row, on a host, on a packet's path or by a probe.

Each finder fills in the fields that it knows, and the printers read only this type.
"""

from __future__ import annotations

from collections.abc import Iterable
from enum import Enum, IntEnum
from typing import Any, Literal

from pyovn.catalogue.fix import Fix, chained, line_of
from pyovn.catalogue.kinds import Kind
from pyovn.core.value import Value, replace


class Fate(Enum):
    """The meaning of a fault for its packets. `explain/verdict.py` turns it into a verdict."""

    LOST = "the packets get no further"
    PERHAPS_LOST = "the packets cannot be followed any further, but may still arrive"
    AT_RISK = "the packets may be lost, but none arrives because of this"
    UNKNOWN = "the packets may be lost or arrive, whatever the logical flows say"
    UNMODELLED = "like UNKNOWN, but the twin can decide it"
    ARRIVES = "the packets have arrived in the twin"
    ANSWERED = "a real packet has got its reply"


class Strength(IntEnum):
    """The order of evidence, the weakest first. Of two pieces about one loss, the stronger one heads the answer."""

    ASSUMPTION = 1
    """A loss that follows from an assumption about the outside: "machines outside cannot reply to 10.0.1.2"."""
    SUSPECTS = 2
    """Several possible causes, or none: "the cause is the physical network, or the target itself"."""
    PLACE = 3
    """One row, host or hop, but not its mistake: "the switch of n1 drops the probe"."""
    CAUSE = 4
    """A mistake, with or without a fix: "left and right both have the address 10.0.1.12"."""
    REPLY = 5
    """The reply to a real packet, which refutes every loss before it."""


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


class Stop(Value, frozen=True):
    """The place at which traffic stops."""

    direction: Literal["request", "reply"]
    """The packet that gets no further: `request` or `reply`."""
    hop: int | None
    """The last hop that it reaches, as an index into `way` followed by `back`. None if the path does not show it."""
    is_after_handshake: bool = False
    """Whether the first packet of each direction passes, and only the later ones stop."""


class Fault(Value, frozen=True):
    """Something that is wrong, or a reason why the fate of some packets is not known."""

    sentence: str
    row: Row | None = None
    remedy: tuple[Fix, ...] = ()
    """The commands of the needed change."""
    fate: Fate = Fate.LOST
    packets: tuple[Any, ...] = ()
    """The packets concerned, as `Box`es of `diagnostics/engine/reach/space.py`. Empty means all those that were
    asked about.
    """
    stop: Stop | None = None
    """The place at which it stops the traffic of a question. None if it only explains why the trace ends early."""
    missing: str = ""
    """The fact about the outside that would decide their fate."""
    kind: Kind | None = None
    """The entry of pyovn-checks(7), if a check of the catalogue has found it."""
    is_row_wrong: bool = False
    """Whether the row is wrong whatever the packet. The end of a trace may instead be the consequence of
    another fault.
    """
    alternatives: tuple[Fault, ...] = ()
    """Other explanations of the same loss. If there are any, this one is among them, and a test tries their fixes in
    this order.
    """
    evidence: str = ""
    """The observation on a host or by a probe that shows the fault."""
    advice: str = ""
    """The way to repair it, if no command is known."""
    next_step: Fix | None = None
    """A command that repairs nothing, but shows more."""
    port: str = ""
    """The logical port, if a fault of a host concerns only one."""
    network: str = ""
    """The physical network, if a fault of a host concerns only one."""
    peer: str = ""
    """The remote endpoint, if a fault of a host concerns only the tunnel to it."""
    blamed: Row | None = None
    """The row that has to change, if that is not the `row` at which a check has found the fault."""
    unknown: str = ""
    """The key or value, if the only mistake is that this release does not know it."""
    is_warning: bool = False
    """Whether this can be normal, such as a row that has no effect yet. A warning changes no exit status."""
    max_strength: Strength = Strength.CAUSE
    """A lower value marks a fault that shows less than its row and its fix suggest. For example, a port that stays
    unbound is only a symptom, and to restart ovn-controller is the last resort.
    """

    @property
    def strength(self) -> Strength:
        if self.fate is Fate.ANSWERED:
            return Strength.REPLY
        explains_loss = self.row and self.fate in (Fate.LOST, Fate.PERHAPS_LOST) and not self.missing
        if self.fate is Fate.UNMODELLED:
            # This is a limit of the engine. Its row and its fix apply only after the twin has lost the packets.
            shown = Strength.SUSPECTS
        elif explains_loss or self.remedy or self.is_row_wrong:
            shown = Strength.CAUSE
        elif self.row or self.is_lost:
            shown = Strength.PLACE
        else:
            shown = Strength.SUSPECTS
        return min(shown, self.max_strength)

    @property
    def text(self) -> str:
        """The sentence after the table and the name of its row."""
        return f"{self.row.table} {self.row.name}: {self.sentence}" if self.row else self.sentence

    @property
    def table(self) -> str:
        return self.row.table if self.row else ""

    @property
    def uuid(self) -> str:
        return self.row.uuid if self.row else ""

    @property
    def fix(self) -> Fix | None:
        """The remedy as one command line."""
        return chained(*self.remedy) if self.remedy else None

    def __lt__(self, other: Fault) -> bool:
        """Order faults by their rows. The indexes of the query engine sort their values too."""
        return self._rank() < other._rank()

    def _rank(self) -> tuple[str, ...]:
        name = self.row.name if self.row else ""
        return self.table, name, self.sentence, *map(line_of, self.remedy), self.uuid

    def repeats(self, other: Fault | None) -> bool:
        """Whether both make the same statement, perhaps about other packets. An answer prints it only once."""
        return other is not None and self.sentence == other.sentence

    def with_fix(self, fix: Fix | None) -> Fault:
        return replace(self, remedy=(fix,) if fix else ())

    def with_row(self, **fields: str) -> Fault:
        """The fault with some other fields of its `Row`."""
        assert self.row is not None
        return replace(self, row=replace(self.row, **fields))

    @property
    def is_lost(self) -> bool:
        return self.fate is Fate.LOST


def strongest(faults: Iterable[Fault]) -> Fault:
    """The first of the faults that have the highest strength."""
    return max(faults, key=lambda fault: fault.strength)


def lost_if(is_certain: object) -> Fate:
    return Fate.LOST if is_certain else Fate.PERHAPS_LOST


def doubt(
    sentence: str, packets: Iterable[Any], *, fate: Fate = Fate.UNKNOWN, missing: str = "", row: Row | None = None
) -> Fault:
    """The statement that the logical flows do not decide the fate of some packets."""
    return Fault(sentence, row, fate=fate, packets=tuple(packets), missing=missing)


def fault_of(kind: Kind, sentence: str, row: Row, fix: Fix) -> Fault:
    """The result of a check of the catalogue."""
    return Fault(sentence, row, (fix,), kind=kind, is_row_wrong=True)


def row_fault(
    table: str, name: str, sentence: str, fix: Fix | None = None, uuid: str = "", *, column: str = "", **fields: Any
) -> Fault:
    """A mistake in a row, which `pyovn problems` lists. `name` is the row's UUID if it has none."""
    return Fault(sentence, Row(table, name, column, uuid), (fix,) if fix else (), is_row_wrong=True, **fields)
