"""Time the command-line tools on an almost empty and on a large database: pyovn's and, if `PYOVN_REFERENCE` is set,
upstream's.

    python bench/startup.py [PORTS]

Each figure is the median of 30 runs through the launcher that `pip install` creates. It gives the elapsed time of the
whole process and its CPU time, which varies less on a busy machine. `bare` is the start-up time of the interpreter
alone.
"""

from __future__ import annotations

import json
import os
import resource
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from pyovn.command_io.blocking import BlockingClient, ConnectError, connect
from pyovn.ovsdb.row import schema_of
from pyovn.schemas import nb, sb, vswitch

RUNS = 30
PORTS = 10_000
PORTS_A_SWITCH = 40
TABLES = 25
"""The number of logical tables. A datapath has one flow in each, and one flow per port in five of them."""

OURS = Path(sys.executable).parent
MICROFLOW = 'inport == "lsp0" && eth.src == 0a:00:00:00:00:00 && eth.dst == 0a:00:00:00:00:01'
NEW = "new%d"
"""A placeholder in a command's arguments that becomes a new name in each run."""

FILES = (("nb", nb), ("sb", sb), ("vs", vswitch))


def find_program(folder: Path, name: str) -> Path:
    """The path of a program in `folder` or in its `bin` or `sbin`."""
    return next(folder / place / name for place in (".", "bin", "sbin") if (folder / place / name).exists())


@contextmanager
def served(programs: Path, work: Path) -> Iterator[str]:
    """Run an ovsdb-server with three empty databases during the block. Yields its remote."""
    for name, module in FILES:
        schema = work / f"{name}.schema"
        schema.write_text(json.dumps(schema_of(module).to_json()))
        subprocess.run([find_program(programs, "ovsdb-tool"), "create", work / f"{name}.db", schema], check=True)
    remote = f"unix:{work}/sock"
    options = [f"--remote=p{remote}", f"--unixctl={work}/ctl", "-vconsole:off", "--no-chdir"]
    server = subprocess.Popen(
        [find_program(programs, "ovsdb-server"), *options, *(work / f"{name}.db" for name, _ in FILES)]
    )
    try:
        yield remote
    finally:
        server.send_signal(signal.SIGTERM)
        server.wait()


def reached(remote: str) -> BlockingClient:
    """Connect to `remote`, retrying for about ten seconds while the server starts."""
    for _ in range(200):
        try:
            return connect(remote)
        except ConnectError:
            time.sleep(0.05)
    raise ConnectError(f"{remote} still accepts no connection after 10 seconds")


def transact(client: BlockingClient, database: str, operations: list[dict[str, Any]]) -> None:
    """Run a transaction, and assert that it succeeds."""
    results: Any = client.call("transact", [database, *operations])
    assert not any("error" in result for result in results), results[-1]


def fill(remote: str, ports: int) -> None:
    """Fill the databases.

    The northbound gets one switch with `ports` ports, and as many unrelated ACLs, routes and load balancers. The
    southbound gets datapaths of `PORTS_A_SWITCH` ports with their flows.
    """
    client = reached(remote)
    names = [f"lsp{number}" for number in range(ports)]
    made = [
        {"op": "insert", "table": "Logical_Switch_Port", "uuid-name": name, "row": {"name": name}} for name in names
    ]
    references = ["set", [["named-uuid", name] for name in names]]
    switch = {"op": "insert", "table": "Logical_Switch", "row": {"name": "sw0", "ports": references}}
    transact(client, "OVN_Northbound", [*made, switch, {"op": "insert", "table": "NB_Global", "row": {}}])
    transact(client, "OVN_Northbound", crowd(ports))
    transact(client, "Open_vSwitch", [{"op": "insert", "table": "Open_vSwitch", "row": {}}])
    for first in range(0, ports, PORTS_A_SWITCH):
        transact(client, "OVN_Southbound", datapath(first, min(PORTS_A_SWITCH, ports - first)))
    client.close()


def crowd(number: int) -> list[dict[str, Any]]:
    """Insert operations for `number` unrelated ACLs, routes and load balancers, and for the rows that the measured
    commands refer to.
    """
    operations: list[dict[str, Any]] = []
    holders = {
        "acl": ("Port_Group", "acls", "ACL"),
        "route": ("Logical_Router", "static_routes", "Logical_Router_Static_Route"),
    }
    for kind, (table, column, member) in holders.items():
        names = [f"{kind}{at}" for at in range(number)]
        for at, name in enumerate(names):
            rows = {
                "acl": {"direction": "to-lport", "priority": at % 1000, "match": f"ip4.src == {at}", "action": "allow"},
                "route": {"ip_prefix": f"10.{at >> 8 & 255}.{at & 255}.0/24", "nexthop": "10.0.0.1"},
            }
            operations.append({"op": "insert", "table": member, "uuid-name": name, "row": rows[kind]})
        held = ["set", [["named-uuid", name] for name in names]]
        operations.append({"op": "insert", "table": table, "row": {"name": f"crowded_{kind}", column: held}})
    operations += [
        {
            "op": "insert",
            "table": "Load_Balancer",
            "row": {"name": f"crowded{at}", "vips": ["map", [["10.0.0.1:80", "10.0.0.2:80"]]]},
        }
        for at in range(number)
    ]
    named = (("Logical_Switch", "sw1"), ("Logical_Router", "r1"), ("Port_Group", "pg1"))
    return operations + [{"op": "insert", "table": table, "row": {"name": name}} for table, name in named]


def datapath(first: int, ports: int) -> list[dict[str, Any]]:
    """Insert operations for one southbound datapath with its port bindings and flows."""
    name = f"dp{first}"
    row = {
        "tunnel_key": first + 1,
        "external_ids": ["map", [["name", name], ["logical-switch", f"00000000-0000-4000-8000-{first:012x}"]]],
    }
    operations: list[dict[str, Any]] = [{"op": "insert", "table": "Datapath_Binding", "uuid-name": name, "row": row}]
    for number in range(first, first + ports):
        binding = {"logical_port": f"lsp{number}", "datapath": ["named-uuid", name], "tunnel_key": number - first + 1}
        operations.append({"op": "insert", "table": "Port_Binding", "row": binding})
        operations.append(flow(name, TABLES, 50, f"eth.dst == {mac(number)}", f'outport = "lsp{number}"; output;'))
        operations += [flow(name, table, 50, f'inport == "lsp{number}" && vlan.present', "drop;") for table in range(5)]
    operations += [flow(name, table, 0, "1", "next;") for table in range(TABLES)]
    return [*operations, flow(name, 0, 0, "1", "output;", pipeline="egress")]


def flow(
    name: str, table: int, priority: int, match: str, actions: str, *, pipeline: str = "ingress"
) -> dict[str, Any]:
    row = {"logical_datapath": ["named-uuid", name], "pipeline": pipeline, "table_id": table, "priority": priority}
    return {"op": "insert", "table": "Logical_Flow", "row": {**row, "match": match, "actions": actions}}


def mac(number: int) -> str:
    """The Ethernet address of a port."""
    return f"0a:00:00:00:{number >> 8:02x}:{number & 255:02x}"


def commands(programs: Path, remote: str) -> dict[str, list[str | Path]]:
    """The measured command lines, by title."""
    nbctl: list[str | Path] = [find_program(programs, "ovn-nbctl"), f"--db={remote}"]
    vsctl: list[str | Path] = [find_program(programs, "ovs-vsctl"), f"--db={remote}", "--no-wait"]
    return {
        "ovn-nbctl ls-list": [*nbctl, "ls-list"],
        "ovn-nbctl lsp-add": [*nbctl, "lsp-add", "sw0", NEW],
        "ovn-nbctl lsp-set-addresses": [*nbctl, "lsp-set-addresses", "lsp1", "dynamic"],
        "ovn-nbctl lsp-get-addresses": [*nbctl, "lsp-get-addresses", "lsp1"],
        "ovn-nbctl set": [*nbctl, "set", "Logical_Switch_Port", "lsp1", "external_ids:a=b"],
        "ovn-nbctl acl-add": [*nbctl, "acl-add", "sw1", "to-lport", "100", f"outport == {NEW}", "drop"],
        "ovn-nbctl lr-route-add": [*nbctl, "--ecmp", "--may-exist", "lr-route-add", "r1", "10.0.0.0/8", "10.0.0.1"],
        "ovn-nbctl lb-add": [*nbctl, "lb-add", NEW, "10.0.0.1:80", "10.0.0.2:80"],
        "ovn-nbctl pg-set-ports": [*nbctl, "pg-set-ports", "pg1", "lsp1", "lsp2"],
        "ovn-sbctl lflow-list": [find_program(programs, "ovn-sbctl"), f"--db={remote}", "lflow-list", "dp0"],
        "ovs-vsctl get": [*vsctl, "get", "Open_vSwitch", ".", "_uuid"],
        "ovs-ofctl parse-flow": [
            find_program(programs, "ovs-ofctl"),
            "parse-flow",
            "priority=10,tcp,tp_dst=80 actions=load:1->reg0,output:2",
        ],
        "ovn-trace": [find_program(programs, "ovn-trace"), f"--db={remote}", "--minimal", "dp0", MICROFLOW],
    }


def median_ms(command: list[str | Path]) -> tuple[float, float]:
    """The median elapsed time and median CPU time of a command, which must succeed."""
    environment = {key: value for key, value in os.environ.items() if key != "PYTHONDONTWRITEBYTECODE"}
    times = []
    works = []
    for run in range(RUNS):
        words = [word % run if isinstance(word, str) and NEW in word else word for word in command]
        start = time.perf_counter()
        before = children_cpu_s()
        done = subprocess.run(words, capture_output=True, text=True, env=environment, check=False)
        times.append(time.perf_counter() - start)
        works.append(children_cpu_s() - before)
        assert done.returncode == 0, done.stderr
    return statistics.median(times) * 1e3, statistics.median(works) * 1e3


def children_cpu_s() -> float:
    """The CPU seconds of all child processes that have ended."""
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def measure(programs: Path, ports: int) -> dict[str, tuple[float, float]]:
    """The elapsed and CPU time of every command, on databases with `ports` ports."""
    with tempfile.TemporaryDirectory() as work, served(programs, Path(work)) as remote:
        fill(remote, ports)
        return {name: median_ms(command) for name, command in commands(programs, remote).items()}


def main() -> None:
    large = int(sys.argv[1]) if len(sys.argv) > 1 else PORTS
    folders = {"ours": OURS} | (
        {"reference": Path(os.environ["PYOVN_REFERENCE"])} if "PYOVN_REFERENCE" in os.environ else {}
    )
    bare = [median_ms([sys.executable, *flags, "-c", "pass"]) for flags in ([], ["-I", "-S"])]
    print(f"bare python -c pass {shown(bare[0])}, -I -S {shown(bare[1])}")
    for name, folder in folders.items():
        small = measure(folder, PORTS_A_SWITCH)
        big = measure(folder, large)
        for command in small:
            print(
                f"{name:10} {command:28} {shown(small[command])} with {PORTS_A_SWITCH} ports, "
                f"{shown(big[command])} with {large}"
            )


def shown(figure: tuple[float, float]) -> str:
    """Format an elapsed time and a CPU time."""
    return f"{figure[0]:7.1f} ms ({figure[1]:.1f} of work)"


if __name__ == "__main__":
    main()
