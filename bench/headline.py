"""Measure the tables of docs/reference/measurements.md beside their peers, on one commit and in several rounds.

    PYOVN_REFERENCE=DIRECTORY python bench/headline.py [--write] [--rounds N] [--small] [TABLE ...]

It needs root. It runs the other benchmarks, and prints each table with its version and method. `--write` also puts the
tables into the manual and the README, for which it needs a clean checkout, the compiled modules and an idle machine.
`--small` is a quick trial.
"""

from __future__ import annotations

import argparse
import json
import os
import platform
import re
import subprocess
import sys
import time
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple

from support.forwarding.report import number

from pyovn import __version__

ROOT = Path(__file__).resolve().parent.parent
PAGE = ROOT / "docs/reference/measurements.md"
README = ROOT / "README.md"
MIN_ROUNDS = 3
MAX_BUSY_CORES = 0.2
ROUND_LIMIT_S = 3600


class Table(NamedTuple):
    """A table of the manual, and the benchmark that measures one round of it."""

    command: str
    sizes: tuple[str, str]
    """The further arguments for a real run, and for a trial."""
    path: str
    """The keys that lead to a value in the benchmark's JSON, separated by `|`."""
    columns: dict[str, str]
    rows: dict[str, str]
    """The title for each key, as in `columns`."""
    keeps_databases: bool = False
    """Whether the rounds share the databases that the first one builds, through the option `--keep`."""


DAEMONS = {"ours": "pyovn", "reference": "Upstream"}
TRAFFIC = {
    "tcp": "One TCP stream (Gbit/s)",
    "udp": "64-byte UDP packets (thousands/s)",
    "connect": "New TCP connections a second",
}
COMPILATION = "from an empty southbound until --wait=sb returns, s"
MISS = "CPU for a later miss, µs"
LEADER_LOST = "the leader loses its power: elapsed until the relays have a new port, s"
FIRST_VM = "a host's first VM, with ovn-monitor-all"
CONDITIONAL_VM = "a host's first VM, without ovn-monitor-all"
START = {"cpu": "Start (s of CPU)", "megabytes": "Memory (MB)"}
MOVES = ("Drain", "Return", "Lost carrier", "Silent next hop", "Power failure")
WAYS = ("inbound", "outbound")
TABLES = {
    "one-host": Table(
        "packets.py --rounds 1 --only one-host ebpf kernel python ovs-tso tcp udp connect ping",
        ("--seconds 1", "--seconds 0.2"),
        "one-host|{row}|{column}|0",
        {"ebpf": "pyovn, eBPF", "kernel": "Linux", "python": "pyovn, Python", "ovs-tso": "OVS userspace"},
        TRAFFIC | {"ping": "Ping round trip (µs)"},
    ),
    "two-hosts": Table(
        "packets.py --rounds 1 --only two-hosts ebpf vxlan kernel tcp udp connect",
        ("--seconds 1", "--seconds 0.2"),
        "two-hosts|{row}|{column}|0",
        {"ebpf": "eBPF, Geneve", "vxlan": "eBPF, VXLAN", "kernel": "Linux, VXLAN"},
        TRAFFIC,
    ),
    "slow-path": Table(
        "busy_host.py --kernel --seconds 0 --provider-ports 0",
        ("--vms 40 --clients 1000", "--vms 40 --clients 20"),
        "{column}|0|{row}",
        DAEMONS,
        {
            MISS: "A miss in a burst (µs of CPU)",
            "CPU for a single miss, µs": "A miss that comes alone (µs of CPU)",
        },
    ),
    "repeated": Table(
        "busy_host.py --kernel",
        ("--vms 240 --connections 2000", "--vms 80 --connections 20"),
        "{column}|0|{row}",
        DAEMONS,
        {
            "delay of a first handshake, ms": "Delay of a first handshake (ms)",
            "misses when they repeat after a minute": "Misses when the connections repeat after a minute",
            "connections every 30 s: CPU, s a minute": "They repeat every 30 seconds (s of CPU a minute)",
            "a rule for all traffic: CPU, ms": "A new rule while their megaflows are idle (ms of CPU)",
        },
    ),
    "idle-host": Table(
        "idle_host.py",
        ("", ""),
        "{column}|0|{row}",
        DAEMONS,
        {
            "processes, MB": "Processes (MB)",
            "eBPF maps, MB": "eBPF maps, with 24 GB of memory (MB)",
            "ovs-vsctl get, million": "`ovs-vsctl get`, without Python's start (million instructions)",
        },
    ),
    "cloud": Table(
        "cloud.py --only hosts",
        ("--hosts 10 1000", "--hosts 1 10"),
        "{column}|{row}",
        DAEMONS,
        {
            COMPILATION: "Full compilation (s)",
            "ovn-northd's memory, MB": "Memory of `ovn-northd` (MB)",
            "the southbound server's memory, MB": "Memory of the southbound server (MB)",
            "until all hosts have their ports up, s": "Start of all hosts (s)",
            "ovn-controller's start, CPU, s": "Start of one `ovn-controller` (s of CPU)",
            "ovn-controller's memory, MB": "Memory of one `ovn-controller` (MB)",
        },
    ),
    "fleet": Table(
        "fleet.py --only one,changes,floods --real 0",
        ("500", "--times 1 12"),
        "{column}|{row}",
        DAEMONS,
        {
            "a host's download, MB": "A host's download (MB)",
            "one host reconnects after a restart, ms": "One host reconnects after a restart (ms of CPU)",
            "a port is added, ms": "A port is added (ms of CPU)",
            "a round of nb_cfg, ms": "A round of `nb_cfg` (ms of CPU)",
            "a chassis is added, ms": "A chassis is added (ms of CPU)",
            "a host gets its first VM, ms": "A host gets its first VM (ms of CPU)",
            "a tenant is added, ms": "A tenant is added (ms of CPU)",
            "a MAC binding in a flood, ms": "A MAC binding in a flood (ms of CPU)",
            "the longest silence during changes, s": "Longest latency during these changes (s of CPU)",
        },
        keeps_databases=True,
    ),
    "clusters": Table(
        "clusters.py",
        ("700", "12"),
        "{column}|{row}",
        DAEMONS,
        {
            "a new port: the active ovn-northd, ms": "`ovn-northd` compiles a new port (ms of CPU)",
            "a new tenant with a router: the active ovn-northd, ms": "It compiles a tenant with a router (ms of CPU)",
            "a new tenant with a router: a standby, ms": "A standby follows that tenant (ms of CPU)",
            "first takeover until a new port is written, s": "A standby's first takeover, with a new port (s of CPU)",
            "restart of ovn-northd, s": "Restart of `ovn-northd` (s of CPU)",
            "memory of the active ovn-northd, MB": "Memory of the active `ovn-northd` (MB)",
            "memory of a standby, MB": "Memory of a standby (MB)",
            "peak memory of a relay, MB": "Peak memory of a relay (MB)",
            "a relay leaves a silent member: elapsed, s": "A relay leaves a member that has lost its power (s)",
            LEADER_LOST: "The leader loses its power, until the relays have a new port (s)",
            "datagrams lost during these failures": "Datagrams lost during these two failures",
            f"{FIRST_VM}: the members, ms": "A host's first VM without relays: all members (ms of CPU)",
            f"{FIRST_VM}: a follower, ms": "Of that, one follower",
            f"{CONDITIONAL_VM}: the members, ms": "The same without `ovn-monitor-all`: all members",
            f"{CONDITIONAL_VM}: a follower, ms": "Of that, one follower",
            "a host's download when the flows' external_ids change, kB": "A host's download when the flows' "
            "`external_ids` change (kB)",
        },
        keeps_databases=True,
    ),
    "gateway": Table(
        "fleet.py --only gateway",
        ("200", "12"),
        "{column}|{row}",
        DAEMONS,
        {
            "a gateway's start: ovn-controller, s": "Start of `ovn-controller` (s of CPU)",
            "a gateway's start: ovs-vswitchd, s": "Start of the switch (s of CPU)",
        },
        keeps_databases=True,
    ),
    "bfd": Table(
        "bfd.py",
        ("500", "--seconds 1 10"),
        "{column}|{row}",
        DAEMONS,
        {"share of a core, %": "500 BFD sessions (% of a core)"},
    ),
    "failover": Table(
        "failover.py --rounds 1",
        ("1 200 1000", "1 200 1000 --fault power"),
        "{column}|{row}",
        {"routers=1": "1 router", "routers=200": "200 routers", "routers=1000": "1,000 routers"},
        {
            **{f"pyovn: {move}, {way}": f"{move}, {way} (s)" for move in MOVES for way in WAYS},
            **{f"upstream: Power failure, {way}": f"Upstream: power failure, {way} (s)" for way in WAYS},
            "pyovn: Standby's flows": "The standby's flows",
            "upstream: Standby's flows": "Upstream: the standby's flows",
        },
    ),
    "controller": Table(
        "host.py --rounds 3",
        ("", "8 8 8 8"),
        "{column}|{row}",
        DAEMONS,
        {
            **START,
            "port|2": "Add a port (ms of CPU)",
            "port group|2": "Add a port to a port group (ms of CPU)",
            "policy less|2": "Delete a network policy (ms of CPU)",
        },
        keeps_databases=True,
    ),
    "large-start": Table(
        "host.py --server --switch --starts 1",
        ("100", "8 8 8 8"),
        "{column}|{row}",
        DAEMONS,
        START,
        keeps_databases=True,
    ),
    "small-start": Table(
        "host.py --server --switch --starts 1 --alone",
        ("10 30 200 50", "8 8 8 8"),
        "{column}|{row}",
        DAEMONS,
        START,
        keeps_databases=True,
    ),
    "database": Table(
        "ovsdb.py",
        ("206000", "2000"),
        "{column}|{row}",
        DAEMONS,
        {
            "insert|wall": "Insert all flows (s)",
            "monitor|wall": "Send them to a new client (s)",
            "one by one|cpu": "A small transaction (µs of CPU)",
            "pause|wall": "Longest delay during compaction (ms)",
        },
    ),
    "commits": Table(
        "commits.py",
        ("", "--seconds 0.2"),
        "{column}|{row}",
        {"ours": "pyovn", "durable": "Upstream, with `durable`", "reference": "Upstream, not synced"},
        {
            "latency, ms": "Latency of a commit (ms)",
            "commits a second, 1 client": "Commits a second, with one client",
            "commits a second, 16 clients": "Commits a second, with 16 clients",
        },
    ),
}
IN_README = (
    ("Throughput of one TCP stream on one host, on eBPF (Gbit/s)", "one-host", "tcp", "Linux routing"),
    ("CPU time for a cache miss in a burst of packets (µs)", "slow-path", MISS, "Open vSwitch"),
    ("Time to compile 1,000 tenants (s)", "cloud", COMPILATION, "OVN"),
)
"""The title, table, row and peer of each figure. The README shows the table's first two columns."""


def output_of(*command: str | Path) -> str:
    done = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, timeout=ROUND_LIMIT_S)
    if done.returncode:
        sys.exit(f"headline: {' '.join(map(str, command))} failed")
    return done.stdout.strip()


def values(table: Table, rounds: list[Any], row: str, column: str) -> list[float]:
    """The value of one cell in each round.

    A missing value ends the run, so that no table hides a failed measurement.
    """
    found = []
    for value in rounds:
        try:
            for key in table.path.format(row=row, column=column).split("|"):
                value = value[int(key) if key.isdigit() else key]
        except LookupError:
            sys.exit(f"headline: {table.command} did not measure '{row}' for {column}")
        if value < 0:
            sys.exit(f"headline: the noise of {table.command} exceeds '{row}' for {column}")
        found.append(value)
    return found


def markdown(headings: list[str], rows: list[list[str]]) -> str:
    return "".join(f"| {' | '.join(cells)} |\n" for cells in (headings, ["---"] * len(headings), *rows))


def manual_table(table: Table, rounds: list[Any]) -> str:
    rows = []
    for row, title in table.rows.items():
        cells = [values(table, rounds, row, column) for column in table.columns]
        rows.append([title, *(f"{number(median(cell))} ({number(min(cell))}–{number(max(cell))})" for cell in cells)])
    return markdown(["", *table.columns.values()], rows)


def caption(command: str, rounds: int, machine: str) -> str:
    """The line below a table. It describes the machine only if the page's section on the method has another one."""
    method = PAGE.read_text().partition("<!--table:")[0]
    line = f"Version {__version__}, {rounds} runs of `{command}`"
    return f"{line}." if machine in method else f"{line}, with {machine}"


def readme_table(results: dict[str, list[Any]]) -> str:
    rows = []
    for title, name, row, peer in IN_README:
        cells = [values(TABLES[name], results[name], row, column) for column in TABLES[name].columns]
        rows.append([title, number(median(cells[0])), f"{peer}: {number(median(cells[1]))}"])
    return markdown(["", f"pyovn {__version__}", "Compared with"], rows)


def replace_table(page: Path, name: str, text: str) -> None:
    changed, count = re.subn(
        rf"(?<=<!--table:{name}-->\n).*?(?=<!--end-->)", lambda _: f"\n{text}\n", page.read_text(), flags=re.DOTALL
    )
    if count != 1:
        sys.exit(f"headline: {page} must have exactly one place for the table {name}")
    page.write_text(changed)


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


def measure(command: str, further: list[str], asked: argparse.Namespace) -> list[Any]:
    """The benchmark's JSON for each round. pyovn and its peers take turns within a round."""
    rounds = []
    for turn in range(asked.rounds):
        # Try several times, because the kernel may still be deleting the previous round's namespaces.
        if asked.write and all(busy_cores() > MAX_BUSY_CORES for _ in range(10)):
            sys.exit("headline: the machine is not idle; run the remaining tables later")
        print(f"round {turn + 1} of {command}", file=sys.stderr, flush=True)
        rounds.append(json.loads(output_of(sys.executable, *command.split(), *further, "--json") or "{}"))
    return rounds


def main() -> None:
    asked = options()
    results = {}
    for name in asked.tables or TABLES:
        table = TABLES[name]
        command = f"bench/{table.command} {table.sizes[asked.small]}".strip()
        with TemporaryDirectory(prefix="figures") as kept:
            results[name] = measure(command, ["--keep", kept] if table.keeps_databases else [], asked)
        method = caption(command, asked.rounds, conditions(Path(os.environ["PYOVN_REFERENCE"])))
        text = f"{manual_table(table, results[name])}\n{method}\n"
        print(text, flush=True)
        if asked.write:
            replace_table(PAGE, name, text)
    if not asked.small and all(name in results for _, name, _, _ in IN_README):
        text = readme_table(results)
        print(text)
        if asked.write:
            replace_table(README, "headline", text)


if __name__ == "__main__":
    main()
