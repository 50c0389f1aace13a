"""Measure the tables of docs/reference/measurements.md beside their peers, on one commit and in several rounds.

    PYOVN_REFERENCE=DIRECTORY python bench/headline.py [--write] [--rounds N] [--small] [TABLE ...]

It needs root. It runs the benchmarks of `support/figures/tables.py`, and prints each table with its command. The long
ones run for one round only. Their output is in build/figures/TABLE.log. If one fails, the other tables still follow.

`--write` also puts each table into the manual as soon as it is measured, and updates the README. For that it needs a
clean checkout, the compiled modules, and for all timed tables an idle machine. `--small` is a quick trial.
"""

from __future__ import annotations

import argparse
import json
import os
import platform
import shlex
import subprocess
import sys
import time
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from support.figures import pages
from support.figures.layouts import NotMeasured
from support.figures.tables import RESULT, TABLES, Table

ROOT = Path(__file__).resolve().parent.parent
PAGE = ROOT / "docs/reference/measurements.md"
README = ROOT / "README.md"
LOGS = ROOT / "build/figures"
MIN_ROUNDS = 3
MAX_BUSY_CORES = 0.2
ROUND_LIMIT_S = 3 * 3600


def output_of(*command: str | Path) -> str:
    return subprocess.check_output(command, cwd=ROOT, text=True, timeout=60).strip()


def is_compiled() -> bool:
    return any((ROOT / "pyovn").glob("*__mypyc.*.so"))


def busy_cores() -> float:
    """The number of cores that are in use during the next three seconds."""
    began, idle_before = map(float, Path("/proc/uptime").read_text().split())
    time.sleep(3)
    ended, idle_after = map(float, Path("/proc/uptime").read_text().split())
    return max(0.0, (os.cpu_count() or 1) - (idle_after - idle_before) / (ended - began))


def conditions(reference: Path) -> str:
    """The machine and the software, as a sentence."""
    ovn = output_of(reference / "bin/ovn-northd", "--version").splitlines()[0].split()[-1]
    ovs = output_of(reference / "bin/ovs-vsctl", "--version").splitlines()[0].split()[-1]
    kernel = ".".join(platform.release().split(".")[:2])
    module = "with" if Path("/sys/module/openvswitch").exists() else "without"
    return (
        f"{os.cpu_count()} {platform.machine()} cores, Linux {kernel} {module} the kernel module, Python "
        f"{platform.python_version()} {'with' if is_compiled() else 'without'} compiled modules, OVN {ovn} and Open "
        f"vSwitch {ovs}."
    )


def options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--write", action="store_true")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--small", action="store_true")
    parser.add_argument("tables", nargs="*", metavar="TABLE", help=", ".join(TABLES))
    asked = parser.parse_args()
    if not set(asked.tables) <= set(TABLES):
        parser.error(f"the tables are {', '.join(TABLES)}")
    if asked.rounds < 1:
        parser.error("--rounds must be at least 1")
    if not Path(os.environ.get("PYOVN_REFERENCE", ""), "bin/ovn-northd").exists():
        parser.error("set PYOVN_REFERENCE to the directory where upstream OVN and Open vSwitch are installed")
    if asked.write and (asked.small or asked.rounds < MIN_ROUNDS):
        parser.error(f"--write needs the full sizes and at least {MIN_ROUNDS} rounds")
    if asked.write and output_of("git", "status", "--porcelain", "--", ":!*.md"):
        parser.error("--write needs a checkout without uncommitted code")
    if asked.write and not is_compiled():
        parser.error("--write needs the compiled modules; run `make compiled`")
    return asked


def run_round(table: Table, command: str, directory: Path, log: Path) -> Any:
    """Run a benchmark once, and return its JSON. pyovn and its peers take turns within a round."""
    words = shlex.split(command)
    if "python" in words:
        # Only the first is the interpreter. A later one can be the name of a datapath.
        words[words.index("python")] = sys.executable
    words += (word.format(directory=directory) for word in table.plumbing.split())
    try:
        with log.open("w") as output:
            status = subprocess.run(words, cwd=ROOT, stdout=output, timeout=ROUND_LIMIT_S).returncode
    except subprocess.TimeoutExpired:
        raise NotMeasured(f"it ran for more than {ROUND_LIMIT_S} s; see {log}") from None
    if status not in table.statuses:
        raise NotMeasured(f"it exited with {status}; see {log}")
    result = directory / RESULT
    text = result.read_text() if result.exists() else log.read_text().rstrip().rpartition("\n")[2]
    try:
        return json.loads(text)
    except ValueError:
        raise NotMeasured(f"its output does not end with JSON; see {log}") from None


def measure(name: str, asked: argparse.Namespace) -> str:
    """The table with its caption."""
    table = TABLES[name]
    command = f"{table.command} {table.sizes[asked.small]}".strip()
    count = asked.rounds if table.is_repeated else 1
    rounds = []
    with TemporaryDirectory(prefix="figures") as directory:
        for turn in range(count):
            # Try several times, because the kernel may still be deleting the previous round's namespaces.
            if asked.write and table.needs_idle_machine and all(busy_cores() > MAX_BUSY_CORES for _ in range(10)):
                raise NotMeasured("the machine is not idle")
            print(f"{time.strftime('%T')} {name}: round {turn + 1} of {command}", file=sys.stderr, flush=True)
            rounds.append(run_round(table, command, Path(directory), LOGS / f"{name}.log"))
    return f"{table.layout(rounds)}\n{pages.caption(command, count)}\n"


def write(name: str, text: str, machine: str) -> None:
    page = pages.with_conditions(PAGE.read_text(), machine)
    page = pages.with_table(page, name, text)
    PAGE.write_text(page)
    README.write_text(pages.with_table(README.read_text(), "headline", pages.readme_table(page)))


def measure_all(asked: argparse.Namespace, machine: str) -> list[str]:
    """Print the tables, and write them if that is asked. Returns the names of those that have failed."""
    LOGS.mkdir(parents=True, exist_ok=True)
    failed = []
    for name in asked.tables or TABLES:
        try:
            text = measure(name, asked)
        except NotMeasured as reason:
            print(f"headline: {name}: {reason}", file=sys.stderr, flush=True)
            failed.append(name)
            continue
        print(text, flush=True)
        if asked.write:
            write(name, text, machine)
    return failed


def main() -> None:
    asked = options()
    machine = conditions(Path(os.environ["PYOVN_REFERENCE"]))
    print(f"Measuring with {machine}\n", flush=True)
    if failed := measure_all(asked, machine):
        sys.exit(f"headline: these tables were not measured: {' '.join(failed)}")


if __name__ == "__main__":
    main()
