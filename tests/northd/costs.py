"""Measures the work that a change causes in ovn-northd, and compares it between two networks."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from pyovn.core.machine import NEVER
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.operation import Delete, Insert, Operation, Update, by_uuid
from pyovn.ovsdb.row import values_of
from pyovn.ovsdb.store import Store
from tests.northd.stores import Pair


class Cost(NamedTuple):
    """The work that ovn-northd did for one change."""

    runs: Counter[str]
    """Which queries ran, and how often."""
    reads: Counter[str]
    """How many reads each query made."""
    looks: int
    """How many times the query engine checked an entry of a collection for changes."""
    rows: int
    """The number of southbound rows written."""


def cost(pair: Pair, store: Store, make: Callable[[], None]) -> tuple[Cost, list[Change]]:
    """The cost of the change that `make` performs, and the resulting changes in `store`."""
    db = pair.northd.db
    runs = Counter[str]()
    reads = Counter[str]()
    told = pair.northd.db.reads

    def on_run(function: Callable[..., Any], args: tuple[Any, ...]) -> None:
        nonlocal told
        name = f"{function.__module__.removeprefix('pyovn.northd.')}.{function.__name__}"
        runs[name] += 1
        reads[name] += db.reads - told
        told = db.reads

    pair.nb.take_changes()
    pair.sb.take_changes()
    db.on_run = on_run
    looks = db.looks
    make()
    db.on_run = None
    assert pair.northd.due() == NEVER, "no transaction has failed"
    written = pair.sb.take_changes()
    return Cost(runs, reads, db.looks - looks, len(written)), written if store is pair.sb else pair.nb.take_changes()


def cost_of_news(pair: Pair, change: list[Operation]) -> Cost:
    """The cost of a southbound change by a chassis, which is undone afterwards."""
    mine = {operation.uuid if isinstance(operation, Insert) else operation.where[0].value for operation in change}  # type: ignore[union-attr]
    found, changes = cost(pair, pair.sb, lambda: pair.commit_sb(*change, now=2.0))
    pair.commit_sb(*_taken_back([each for each in changes if each.uuid in mine]), now=3.0)
    return found


def _taken_back(changes: list[Change]) -> Iterator[Operation]:
    for table, uuid, old, new in reversed(changes):
        columns = values_of(old) if old is not None else {}
        if new is None:
            yield Insert(table, columns, uuid=uuid)
        elif old is None:
            yield Delete(table, by_uuid(uuid))
        else:
            yield Update(
                table, by_uuid(uuid), {name: value for name, value in columns.items() if getattr(new, name) != value}
            )


def growth(small: Cost, large: Cost) -> dict[str, int]:
    """The queries that run more often in the larger network, or that make more reads in the same number of runs, each
    with the increase.

    If the change writes more rows in the larger network, that many extra runs are allowed.
    """
    more_rows = max(large.rows - small.rows, 0)
    runs = {query: more for query, more in (large.runs - small.runs).items() if more > more_rows}
    reads = {
        query: more for query, more in (large.reads - small.reads).items() if large.runs[query] == small.runs[query]
    }
    found = runs | {query: more for query, more in reads.items() if more > more_rows and query not in LISTS}
    more_looks = large.looks - small.looks
    return found | ({"looks": more_looks} if more_looks > 8 * more_rows else {})


LISTS = {
    "southbound.balancers._datapaths": "the datapaths that a load balancer is on",
    "load_balancers.vips": "the VIPs that a router announces",
    "load_balancers._vips_of_group": "the VIPs of a group",
    "southbound.ports.switch_port_binding": "the translations that a router announces",
}
"""Queries that are allowed to read more, because their result is a list in one row that grows with the network."""
