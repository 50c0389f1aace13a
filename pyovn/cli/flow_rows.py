"""`--rows` of `ovn-trace` and `ovn-detrace`: the northbound rows behind a logical flow, and the commands that remove
them.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice
from typing import TYPE_CHECKING

from pyovn.catalogue.fix import line_of
from pyovn.cli.copies import compiler_beside, selected
from pyovn.core.printable import printable
from pyovn.diagnostics.model.database.row_changes import row_title, row_values
from pyovn.northd.flow_rows import HOLDERS, FlowRows
from pyovn.schemas import sb

if TYPE_CHECKING:
    from pyovn.cli.client import Client

MAX_SHOWN = 10


class RowsBehind:
    """Finds the northbound rows behind logical flows, by running ovn-northd on a copy of the databases."""

    def __init__(self, northbound: Client, southbound: Client) -> None:
        self._southbound = southbound
        self._rows = FlowRows(compiler_beside(northbound, southbound))

    def lines(self, uuid: str, datapath: str | None = None) -> Iterator[str]:
        """Describe the northbound rows from which the logical flow with this uuid was generated, for one datapath or
        for all datapaths that have the flow.
        """
        flows = (
            row.new for row in selected(self._southbound, sb, [("Logical_Flow", [["_uuid", "==", ["uuid", uuid]]])])
        )
        rows = [row for flow in flows if isinstance(flow, sb.LogicalFlow) for row in self._rows.behind(flow, datapath)]
        if not rows:
            yield "no northbound row was found: ovn-northd is behind, or makes this flow differently"
        for row in sorted(rows, key=row_title)[:MAX_SHOWN]:
            yield f"for {row_title(row)}" + (f": {row_values(row)}" if type(row) in HOLDERS else "")
            yield from (
                f"  to remove it: {printable(line_of(command))}"
                for command in islice(self._rows.removals(row), MAX_SHOWN)
            )
        if len(rows) > MAX_SHOWN:
            yield f"and for {len(rows) - MAX_SHOWN} more rows"
