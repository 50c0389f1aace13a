"""One picture of several zones, in which the copies of a shared switch are one box."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import Any

from pyovn.catalogue.fault import Fault, row_fault
from pyovn.core import value
from pyovn.diagnostics.model.database.ports import HOME
from pyovn.diagnostics.model.zones.agreement import disagreements, shared_switches
from pyovn.diagnostics.model.zones.join import Joined, unmarked
from pyovn.diagnostics.model.zones.rows import insertions
from pyovn.northd.problems.finder import SB_TABLES, ordered, problems_of
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.row import Table, replace
from pyovn.schemas import nb, sb


class Drawing:
    """The northbound rows and the problems for a picture."""

    def __init__(self, joined: Joined, newer_release: str) -> None:
        self._joined = joined
        self.boxes: dict[str, str] = {}
        """For the UUID of each copy of a shared switch, that of the copy which is drawn."""
        self.northbound: list[Change] = insertions(self._rows())
        self.problems = ordered(self._problems(newer_release))

    def _rows(self) -> Iterator[Table]:
        joined = self._joined
        shared = {zone: shared_switches(zone) for zone in self._joined.zones}
        remote = (
            each.new for each in joined.southbound if isinstance(each.new, sb.PortBinding) and each.new.type == "remote"
        )
        repeated = {
            row.logical_port for row in remote if HOME in row.options or row.logical_port != unmarked(row.logical_port)
        }
        rows = [each.new for each in joined.northbound if each.new]
        hidden = {row.uuid for row in rows if isinstance(row, nb.LogicalSwitchPort) and row.name in repeated}
        uses = Counter(row.name for row in rows if isinstance(row, nb.LogicalSwitch | nb.LogicalRouter))
        merged: dict[str, nb.LogicalSwitch] = {}
        for row in rows:
            zone = joined.zone_of(row.uuid)
            if zone and isinstance(row, nb.LogicalSwitch) and row.name in shared[zone]:
                first = merged.get(row.name) or replace(row, ports=(), acls=())
                ports = (uuid for uuid in row.ports if uuid not in hidden)
                merged[row.name] = replace(first, ports=(*first.ports, *ports), acls=(*first.acls, *row.acls))
                self.boxes[row.uuid] = first.uuid
            elif zone and isinstance(row, nb.LogicalSwitch | nb.LogicalRouter) and uses[row.name] > 1:
                yield replace(row, name=f"{row.name} ({zone.name})")
            elif row.uuid not in hidden:
                yield row
        yield from merged.values()

    def _problems(self, newer_release: str) -> Iterator[Fault]:
        for zone, renaming in self._joined.renamings.items():
            hosts = [row for row in zone.southbound if row.table in SB_TABLES] if zone.has_hosts else []
            for problem in problems_of([*zone.northbound, *hosts], newer_release):
                uuid = renaming.uuids.get(problem.uuid, problem.uuid)
                yield value.replace(problem, sentence=f"in zone {zone.name}, {problem.sentence}").with_row(
                    uuid=self.boxes.get(uuid, uuid)
                )
        for each in disagreements(self._joined.zones):
            yield row_fault(each.table, each.row, f"in zone {each.zone}, {each.fact}")


def without_marks[T](value: T) -> T:
    """A picture, or a part of one, with the original names of ports and address sets."""
    if isinstance(value, tuple):
        parts: Any = map(without_marks, value)
        return type(value)(*parts) if hasattr(value, "_fields") else type(value)(parts)
    return unmarked(value) if isinstance(value, str) else value  # type: ignore[return-value]
