"""Measure the CPU time and peak memory of `pyovn why`, `preview`, `graph` and `problems` on database files of a cloud
with many tenants.

    python bench/files.py [--ports 1000] [--keep DIRECTORY] [--beside PROGRAM] [--only NAME,...]

Each tenant has ten ports, and all use the same private subnets behind SNAT. `--keep` stores the files and outputs, and
reuses the files. `--beside` names the `pyovn` of another installation, which runs each command too.
"""

from __future__ import annotations

import argparse
import os
import subprocess
import sys
from multiprocessing import Process
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple

sys.path.append(str(Path(__file__).parents[1]))

from pyovn.diagnostics.model.database.scratch import scratch
from pyovn.northd.northd import Northd
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.protocol.wire import transact_json
from pyovn.ovsdb.storage.record import snapshot
from pyovn.schemas import nb, sb
from tests.diagnostics.map import tenants

PYOVN = Path(sys.executable).parent / "pyovn"
PORTS_OF_TENANT = 2 * tenants.VMS
HOSTS = 20
SIGNS_OF_GIVING_UP = ("too many", "nearest to the change")


class Run(NamedTuple):
    cpu_s: float
    megabytes: int
    output: str

    def __str__(self) -> str:
        gave_up = any(sign in self.output for sign in SIGNS_OF_GIVING_UP)
        return f"{self.cpu_s:6.1f} s {self.megabytes:5} MB {'incomplete' if gave_up else '':10}"


def commit(store: Local, operations: list[Any]) -> None:
    results = transact_json(store.database, operations)
    assert not any("error" in result for result in results), results


def with_security_group_id(operation: dict[str, Any]) -> dict[str, Any]:
    """Mark a port group as Neutron does, so that the fixes are those for OpenStack."""
    if operation["table"] != "Port_Group" or not operation["row"]["name"].startswith("pg_"):
        return operation
    group = operation["row"]["name"].removeprefix("pg_").replace("_", "-")
    ids = ["map", [["neutron:security_group_id", group]]]
    return {**operation, "row": {**operation["row"], "external_ids": ids}}


def write_files(folder: Path, count: int) -> None:
    northbound = scratch(nb)
    southbound = scratch(sb)
    compiler = Northd(northbound, southbound)
    commit(northbound, [{"op": "insert", "table": "NB_Global", "row": {}}])
    commit(northbound, [with_security_group_id(each) for each in tenants.northbound(count)])
    compiler.tick(0.0)
    commit(southbound, list(tenants.southbound(count, HOSTS)))
    compiler.tick(0.0)
    (folder / "nb.db").write_bytes(snapshot(northbound.database, 0, "benchmark"))
    (folder / "sb.db").write_bytes(snapshot(southbound.database, 0, "benchmark"))


def commands(folder: Path) -> dict[str, list[str]]:
    files = [f"--nb={folder}/nb.db", f"--sb={folder}/sb.db"]
    group = "pg_" + tenants.uuid_of("t7-sg-db").replace("-", "_")
    match = f"outport == @{group} && ip4 && tcp && tcp.dst == 23"
    return {
        "yes": ["why", *files, "t7-web1", "t7-db2", "tcp/5432"],
        "fix": ["why", *files, "t7-web1", "t7-db2", "tcp/23"],
        "preview": ["preview", *files, "acl-add", group, "to-lport", "1002", match, "allow-related"],
        "graph": ["graph", *files],
        "problems": ["problems", *files],
    }


def measure(program: Path, words: list[str], output: Path) -> Run:
    with output.open("w") as file:
        process = subprocess.Popen([program, *words], stdout=file, stderr=subprocess.STDOUT)
        _, _, usage = os.wait4(process.pid, 0)
    return Run(usage.ru_utime + usage.ru_stime, usage.ru_maxrss // 1024, output.read_text())


def compare(folder: Path, names: list[str], other: Path | None) -> None:
    for name, words in commands(folder).items():
        if names and name not in names:
            continue
        ours = measure(PYOVN, words, folder / f"{name}.txt")
        line = f"{name:9}{ours}"
        if other is not None:
            theirs = measure(other, words, folder / f"{name}.other.txt")
            likeness = "same" if ours.output == theirs.output else "different"
            line += f" beside {theirs} {ours.cpu_s / theirs.cpu_s:.2f} x, {likeness} output"
        print(line, flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--ports", type=int, default=1000)
    parser.add_argument("--keep", type=Path)
    parser.add_argument("--beside", type=Path)
    parser.add_argument("--only", default="")
    options = parser.parse_args()
    with TemporaryDirectory(prefix="bench") as temporary:
        folder = (options.keep or Path(temporary)) / str(options.ports)
        folder.mkdir(parents=True, exist_ok=True)
        if not (folder / "sb.db").exists():
            # Use a child process, because the peak memory of this process would count for each command that it starts.
            writer = Process(target=write_files, args=(folder, options.ports // PORTS_OF_TENANT))
            writer.start()
            writer.join()
        compare(folder, options.only.replace(",", " ").split(), options.beside)


if __name__ == "__main__":
    main()
