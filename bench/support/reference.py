"""Two database servers and ovn-northd, upstream's or pyovn's, for side-by-side measurements."""

from __future__ import annotations

import json
import os
import signal
import statistics
import subprocess
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from types import ModuleType
from typing import Any

from startup import find_program, reached

from pyovn.command_io.blocking import BlockingClient
from pyovn.ovsdb.operation import Operation, Update
from pyovn.ovsdb.protocol.wire import operation_to_json
from pyovn.ovsdb.row import schema_of
from pyovn.schemas import nb, sb

TIMEOUT_MS = 600_000


class Central:
    """The running daemons, and a connection to each database server."""

    def __init__(self, programs: Path, work: Path) -> None:
        self.programs = programs
        self.work = work
        self.running: dict[str, subprocess.Popen[bytes]] = {}
        self.cfg = 0
        for name, module in (("nb", nb), ("sb", sb)):
            self.serve(name, module)
        self.nb, self.sb = (reached(f"unix:{work}/{name}.sock") for name in ("nb", "sb"))

    def start(self, name: str, *command: str | Path) -> None:
        """Start a program in the background."""
        folders = ("OVN_RUNDIR", "OVS_RUNDIR", "OVN_LOGDIR", "OVS_LOGDIR", "OVN_DBDIR")
        environment = {**os.environ, **dict.fromkeys(folders, str(self.work))}
        options = (f"--unixctl={self.work}/{name}.ctl", "-vconsole:off", "--no-chdir")
        self.running[name] = subprocess.Popen(
            [find_program(self.programs, str(command[0])), *options, *command[1:]], env=environment
        )

    def serve(self, name: str, module: ModuleType) -> None:
        """Start a server with an empty database."""
        schema = self.work / f"{name}.schema"
        schema.write_text(json.dumps(schema_of(module).to_json()))
        subprocess.run(
            [find_program(self.programs, "ovsdb-tool"), "create", self.work / f"{name}.db", schema], check=True
        )
        self.start(name, "ovsdb-server", f"--remote=punix:{self.work}/{name}.sock", self.work / f"{name}.db")

    def compile(self) -> None:
        """Start ovn-northd."""
        self.start(
            "northd", "ovn-northd", f"--ovnnb-db=unix:{self.work}/nb.sock", f"--ovnsb-db=unix:{self.work}/sb.sock"
        )

    def describe(self, operations: Sequence[Operation]) -> None:
        """Commit operations to the northbound and increment `nb_cfg`."""
        self.cfg += 1
        count = Update(nb.NBGlobal, [], {"nb_cfg": self.cfg})
        transact(self.nb, "OVN_Northbound", [operation_to_json(operation) for operation in (*operations, count)])

    def commit_and_wait(self, operations: Sequence[Operation]) -> float:
        """Commit a change, and return the seconds until the southbound has it (as `ovn-nbctl --wait=sb` waits)."""
        start = time.perf_counter()
        self.describe(operations)
        self.follow()
        return time.perf_counter() - start

    def follow(self) -> None:
        """Wait until `sb_cfg` has caught up with the last change."""
        row = {
            "op": "wait",
            "table": "NB_Global",
            "where": [],
            "columns": ["sb_cfg"],
            "until": "==",
            "rows": [{"sb_cfg": self.cfg}],
        }
        transact(self.nb, "OVN_Northbound", [row | {"timeout": TIMEOUT_MS}])

    def flows(self) -> int:
        """How many logical flows there are."""
        select = {"op": "select", "table": "Logical_Flow", "where": [], "columns": ["_uuid"]}
        return len(transact(self.sb, "OVN_Southbound", [select])[0]["rows"])

    def megabytes(self) -> int:
        """The resident memory of ovn-northd and the southbound server together."""
        return sum(resident_megabytes(self.running[name].pid) for name in ("northd", "sb"))

    def stop(self) -> None:
        for process in reversed(self.running.values()):
            process.send_signal(signal.SIGTERM)
            process.wait()


def transact(client: BlockingClient, database: str, operations: list[dict[str, Any]]) -> Any:
    """The results of a transaction, which must succeed."""
    results: Any = client.call("transact", [database, *operations])
    assert not any(result and "error" in result for result in results), results[-1]
    return results


def print_round(heading: str, results: dict[str, list[tuple[str, float]]], *, as_json: bool) -> None:
    """Print the figures of a single round by implementation."""
    if as_json:
        print(json.dumps({name: dict(figures) for name, figures in results.items()}))
    else:
        print_rounds(heading, {name: [figures] for name, figures in results.items()})


def print_rounds(heading: str, rounds: dict[str, list[list[tuple[str, float]]]]) -> None:
    """Print the median of each figure by implementation.

    For two, add the median and the range of their ratios in the same round.
    """
    print(f"{heading:66}" + "".join(f"{name:>11}" for name in rounds))
    for line, (title, _) in enumerate(next(iter(rounds.values()))[0]):
        columns = [[figures[line][1] for figures in results] for results in rounds.values()]
        text = f"{title:66}" + "".join(f"{statistics.median(column):11.2f}" for column in columns)
        if len(columns) == 2 and all(columns[1]):
            ratios = [ours / theirs for ours, theirs in zip(*columns)]
            text += f"{statistics.median(ratios):9.2f} ×" + (
                f" ({min(ratios):.2f}-{max(ratios):.2f})" if len(ratios) > 1 else ""
            )
        print(text)


def resident_megabytes(pid: int) -> int:
    pages = int(Path(f"/proc/{pid}/statm").read_text().split()[1])
    return pages * os.sysconf("SC_PAGE_SIZE") // (1 << 20)


@contextmanager
def central(programs: Path) -> Iterator[Central]:
    """Run a `Central` with the programs of a directory during the block."""
    with TemporaryDirectory(prefix="bench") as work:
        node = Central(programs, Path(work))
        try:
            yield node
        finally:
            node.stop()
