"""Measure ovn-northd on a cluster: pyovn's and, if `PYOVN_REFERENCE` names its directory, upstream's.

    python bench/northd.py [--daemons] [--only WORD] [--rounds N] [NODES [PODS [SERVICES [POLICIES]]]]

The databases and ovn-northd run in this process; with `--daemons` they are three processes, as upstream's are. Each
line shows the median and maximum time, elapsed and CPU, from a northbound change until the southbound has it. `--only`
selects the kinds of change whose name contains WORD.
"""

from __future__ import annotations

import argparse
import os
import statistics
import time
from collections.abc import Callable
from itertools import count
from pathlib import Path
from types import ModuleType
from uuid import UUID

from host import OURS
from support.changes import CHANGES
from support.cluster import Shape, cluster
from support.reference import Central, central, resident_megabytes

from pyovn.northd.northd import Northd
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.operation import Operation
from pyovn.ovsdb.row import schema_of, tables_of
from pyovn.runtime.process.collector import Collector
from pyovn.schemas import nb, sb

TimedCommit = Callable[[list[Operation]], float]
"""Makes a change; returns the seconds until the southbound database has it."""


def new_database(module: ModuleType) -> Database:
    numbers = count(1)
    return Database(schema_of(module), tables_of(module), lambda: str(UUID(int=next(numbers) << 64 | 0x8000 << 48)))


class Ours:
    """pyovn's northbound database, southbound database and ovn-northd, all in this process."""

    def __init__(self) -> None:
        self.before = resident_megabytes(os.getpid())
        self.northbound = new_database(nb)
        self.southbound = new_database(sb)
        self.store = Local(self.northbound)
        self.northd: Northd | None = None
        self.collector = Collector()
        self.cpu: list[float] = []
        """The CPU seconds of each change. On an idle machine they equal the elapsed time."""

    def commit_and_wait(self, operations: list[Operation]) -> float:
        """Commit to the northbound and run ovn-northd. Returns the elapsed seconds."""
        start = time.perf_counter()
        cpu = time.process_time()
        outcome = self.store.transact(operations)
        assert outcome.error is None, outcome.error
        if self.northd is not None:
            self.northd.tick(0.0)
        self.store.take_changes()
        spent = time.perf_counter() - start
        self.cpu.append(time.process_time() - cpu)
        # Let the garbage collector run between changes, as the daemon's event loop does.
        self.collector.turn(0.0)
        return spent

    def build(self, shape: Shape) -> tuple[float, float]:
        """Write the cluster to the northbound and compile it. Returns the elapsed and CPU seconds of compiling."""
        self.commit_and_wait(list(cluster(shape)))
        self.northd = Northd(Local(self.northbound), Local(self.southbound))
        start = time.perf_counter()
        cpu = time.process_time()
        self.northd.tick(0.0)
        return time.perf_counter() - start, time.process_time() - cpu

    def report(self, shape: Shape) -> None:
        """Build the cluster, and print the time and memory that it took."""
        wall, cpu = self.build(shape)
        flows = len(self.southbound.tables["Logical_Flow"].rows)
        held = resident_megabytes(os.getpid()) - self.before
        print(f"ours: {flows} flows from empty in {wall:.2f} s ({cpu:.2f} s of CPU); {held} MB with both databases")


def measured(commit_and_wait: TimedCommit, shape: Shape, name: str, rounds: int) -> str:
    """The median and maximum time in ms of the kind of change `name`, formatted for the table."""
    return shown([commit_and_wait(CHANGES[name](shape, number)) for number in range(rounds + 1)])


def shown(spent: list[float]) -> str:
    """The median and maximum in ms. The first value is left out, because that run builds indexes."""
    return f"{1e3 * statistics.median(spent[1:]):8.2f} {1e3 * max(spent[1:]):8.2f}"


def options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--daemons", action="store_true")
    parser.add_argument("--only", default="", metavar="WORD")
    parser.add_argument("--rounds", type=int, default=15)
    parser.add_argument("shape", type=int, nargs="*")
    return parser.parse_args()


def in_process(shape: Shape, names: list[str], rounds: int) -> dict[str, list[str]]:
    """The table columns for pyovn's ovn-northd in this process."""
    ours = Ours()
    ours.report(shape)
    spent = [(measured(ours.commit_and_wait, shape, name, rounds), shown(ours.cpu[-rounds - 1 :])) for name in names]
    return {"ours": [wall for wall, _ in spent], "of the CPU": [cpu for _, cpu in spent]}


def with_daemons(
    implementation: str, programs: Path, shape: Shape, names: list[str], rounds: int
) -> dict[str, list[str]]:
    """The table column for the daemons in `programs`."""
    with central(programs) as node:
        report_daemons(implementation, node, shape)
        return {implementation: [measured(node.commit_and_wait, shape, name, rounds) for name in names]}


def main() -> None:
    asked = options()
    shape = Shape(*asked.shape)
    names = [name for name in CHANGES if asked.only in name]
    columns = (
        with_daemons("ours", OURS, shape, names, asked.rounds)
        if asked.daemons
        else in_process(shape, names, asked.rounds)
    )
    if "PYOVN_REFERENCE" in os.environ:
        columns |= with_daemons("reference", Path(os.environ["PYOVN_REFERENCE"]), shape, names, asked.rounds)
    print(f"{'milliseconds, median and worst':30}", *(f"{title:>17}" for title in columns))
    for name, *figures in zip(names, *columns.values()):
        print(f"{name:30}", *figures)


def report_daemons(implementation: str, node: Central, shape: Shape) -> None:
    """Build the cluster with daemons, and print what that took."""
    node.describe(list(cluster(shape)))
    start = time.perf_counter()
    node.compile()
    node.follow()
    wall = time.perf_counter() - start
    print(
        f"{implementation}: {node.flows()} flows from empty in {wall:.2f} s; "
        f"{node.megabytes()} MB in ovn-northd and the southbound server"
    )


if __name__ == "__main__":
    main()
