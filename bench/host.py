"""Measure one host's ovn-controller in a large cluster: pyovn's and, if `PYOVN_REFERENCE` names its directory,
upstream's.

    python bench/host.py [--of NAME] [--only WORD] [--rounds N] [--starts N] [--json] [--switch] [--server] [--keep DIR]
                         [--alone] [NODES [PODS [SERVICES [POLICIES]]]]

Both get the same surroundings: pyovn's `ovn-central`, the chassis and port bindings of the other hosts, and a fake
ovs-vswitchd that acknowledges every OpenFlow flow at once (with `--switch`, upstream's ovs-vswitchd with a dummy
datapath). With `--server`, all databases are on upstream's ovsdb-server, as in a cluster. After the start, each kind of
change is timed from the northbound transaction until `hv_cfg` follows, as with `ovn-nbctl --wait=hv sync`.

`--of` measures one ovn-controller (`ours` or `reference`), `--only` selects the kinds of change whose name contains
WORD, and `--keep` saves the databases in a directory for the next run. `--starts` measures only the start, in N rounds
in which the two take turns. `--alone` leaves out the other hosts' chassis, so that the host has no tunnels.
"""

from __future__ import annotations

import argparse
import json
import os
import shutil
import signal
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from startup import find_program, reached
from support.changes import CHANGES
from support.cluster import Shape, cluster, pod
from support.reference import print_rounds, resident_megabytes, transact

from pyovn.command_io.blocking import BlockingClient, ConnectError
from pyovn.ovsdb.operation import Insert, Mutate, Mutation, Named, Operation
from pyovn.ovsdb.protocol.wire import operation_to_json
from pyovn.ovsdb.row import schema_of
from pyovn.schemas import nb, sb, vswitch

OURS = Path(sys.executable).parent
HOST = "host-0"
REST_S = 0.02
TIMEOUT_MS = 900_000
ELSEWHERE = {"DHCP", "DNS", "number of the state"}


class Folder:
    """Background programs that keep their sockets and logs in one directory."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.running: dict[str, subprocess.Popen[bytes]] = {}

    def start(self, name: str, *command: str | Path) -> subprocess.Popen[bytes]:
        """Start a program in the background."""
        folders = (
            "OVN_RUNDIR",
            "OVS_RUNDIR",
            "OVN_LOGDIR",
            "OVS_LOGDIR",
            "OVN_DBDIR",
            "OVS_DBDIR",
            "OVN_SYSCONFDIR",
            "OVS_SYSCONFDIR",
        )
        environment = {**os.environ, **dict.fromkeys(folders, str(self.path))}
        environment.pop("PYTHONDONTWRITEBYTECODE", None)
        with (self.path / f"{name}.log").open("wb") as log:
            self.running[name] = subprocess.Popen(list(map(str, command)), env=environment, stdout=log, stderr=log)
        return self.running[name]

    def stop(self, name: str) -> None:
        """Stop a program with SIGTERM, or kill it after 20 seconds."""
        process = self.running.pop(name)
        process.send_signal(signal.SIGTERM)
        try:
            process.wait(20)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()


@contextmanager
def folder(path: Path) -> Iterator[Folder]:
    """A `Folder` whose programs are stopped at the end of the block."""
    programs = Folder(path)
    try:
        yield programs
    finally:
        for name in reversed(list(programs.running)):
            programs.stop(name)


def await_file(path: Path) -> None:
    """Wait until the file exists."""
    end = time.monotonic() + TIMEOUT_MS / 1000
    while not path.exists():
        assert time.monotonic() < end, f"{path} does not come up"
        time.sleep(0.05)


class Network:
    """A running `ovn-central`, or ovn-northd with the servers in the directory `servers`.

    Its methods change the northbound and wait for the host.
    """

    def __init__(self, node: Folder, servers: Path | None = None) -> None:
        def start(name: str, program: Path, *words: str | Path) -> None:
            options = (
                f"--unixctl={node.path}/{name}.ctl",
                "-vconsole:off",
                f"--log-file={node.path}/{name}.log",
                "--no-chdir",
            )
            node.start(name, program, *options, *words)

        if servers is None:
            start("central", OURS / "ovn-central")
        else:
            for name in ("ovnnb_db", "ovnsb_db"):
                start(
                    name,
                    find_program(servers, "ovsdb-server"),
                    f"--remote=punix:{node.path}/{name}.sock",
                    node.path / f"{name}.db",
                )
            start("northd", OURS / "ovn-northd")
        self.remote = f"unix:{node.path}/ovnsb_db.sock"
        # Wait for the sockets first, because it takes a while to read a large database.
        await_file(node.path / "ovnnb_db.sock")
        await_file(node.path / "ovnsb_db.sock")
        self.nb, self.sb = reached(f"unix:{node.path}/ovnnb_db.sock"), reached(self.remote)
        rows = transact(
            self.nb, "OVN_Northbound", [{"op": "select", "table": "NB_Global", "where": [], "columns": ["nb_cfg"]}]
        )[0]["rows"]
        self.cfg: int = rows[0]["nb_cfg"] if rows else 0

    def describe(self, operations: Sequence[Operation]) -> None:
        """Commit operations to the northbound and increment `nb_cfg`."""
        self.cfg += 1
        step = Mutate(nb.NBGlobal, [], [Mutation("nb_cfg", "+=", 1)])
        transact(self.nb, "OVN_Northbound", [operation_to_json(operation) for operation in (*operations, step)])

    def follow(self, column: str = "hv_cfg") -> None:
        """Wait until a column of NB_Global has caught up with `nb_cfg`."""
        row = {
            "op": "wait",
            "table": "NB_Global",
            "where": [],
            "columns": [column],
            "until": "==",
            "rows": [{column: self.cfg}],
        }
        transact(self.nb, "OVN_Northbound", [row | {"timeout": TIMEOUT_MS}])

    def commit_and_wait(self, operations: Sequence[Operation]) -> float:
        """Commit a change, and return the seconds until the host has applied it."""
        start = time.perf_counter()
        self.describe(operations)
        self.follow()
        return time.perf_counter() - start

    def populate(self, shape: Shape) -> None:
        """Add the other hosts' chassis and bind their pods."""
        select = {"op": "select", "table": "Port_Binding", "where": [], "columns": ["_uuid", "logical_port", "type"]}
        bindings = {
            row["logical_port"]: row["_uuid"] for row in transact(self.sb, "OVN_Southbound", [select])[0]["rows"]
        }
        for node in range(1, shape.nodes):
            address = f"172.19.{node >> 8}.{node & 255}"
            encap = Insert(
                sb.Encap,
                {"type": "geneve", "ip": address, "chassis_name": f"host-{node}", "options": {"csum": "true"}},
                "e",
            )
            chassis = Insert(
                sb.Chassis, {"name": f"host-{node}", "hostname": f"host-{node}", "encaps": (Named("e"),)}, "c"
            )
            here = [f"pod-{node}-{number}" for number in range(shape.pods)]
            where = {"op": "update", "table": "Port_Binding", "row": {"chassis": ["named-uuid", "c"], "up": True}}
            bound = [where | {"where": [["_uuid", "==", bindings[name]]]} for name in here]
            transact(self.sb, "OVN_Southbound", [operation_to_json(encap), operation_to_json(chassis), *bound])


def describe_network(path: Path, shape: Shape, *, is_alone: bool = False) -> None:
    """Create the cluster's northbound and southbound databases in a directory."""
    with folder(path) as node:
        network = Network(node)
        # Leave out the NB_Global row, which ovn-central has already created.
        network.describe([row for row in cluster(shape) if row.table is not nb.NBGlobal])
        network.follow("sb_cfg")
        if not is_alone:
            network.populate(shape)
        # Only the measured host gets a Chassis_Private row, so `hv_cfg` follows no other.
        transact(network.sb, "OVN_Southbound", [operation_to_json(Insert(sb.ChassisPrivate, {"name": HOST}))])


def host_rows(shape: Shape, remote: str) -> Iterator[Operation]:
    """The rows of the host's Open_vSwitch database: its settings, its bridges, and an interface for each of
    its pods.
    """
    settings = {
        "system-id": HOST, "ovn-remote": remote, "ovn-encap-type": "geneve", "ovn-encap-ip": "172.19.0.0",
        "hostname": HOST, "ovn-bridge-mappings": "physnet:br-ex", "ovn-remote-probe-interval": "0",
        "ovn-openflow-probe-interval": "0", "ovn-monitor-all": "false",
    }  # fmt: skip
    for number in range(shape.pods):
        columns = {
            "name": f"p{number}",
            "ofport": number + 1,
            "external_ids": {"iface-id": str(pod(0, number).row["name"])},
        }
        yield Insert(vswitch.Interface, columns, f"i{number}")
        yield Insert(vswitch.Port, {"name": f"p{number}", "interfaces": (Named(f"i{number}"),)}, f"p{number}")
    bridges = []
    for name, ports in (("br-int", [f"p{number}" for number in range(shape.pods)]), ("br-ex", [])):
        yield Insert(vswitch.Interface, {"name": name, "type": "internal", "ofport": 65534}, f"i_{name[3:]}")
        yield Insert(vswitch.Port, {"name": name, "interfaces": (Named(f"i_{name[3:]}"),)}, f"p_{name[3:]}")
        members = tuple(Named(port) for port in (*ports, f"p_{name[3:]}"))
        columns = {
            "name": name,
            "ports": members,
            "datapath_id": "0000000000000001",
            "datapath_type": "system",
            "fail_mode": "secure",
        }
        yield Insert(vswitch.Bridge, columns, f"b_{name[3:]}")
        bridges.append(Named(f"b_{name[3:]}"))
    yield Insert(vswitch.Datapath, {"capabilities": {"ct_zero_snat": "true", "ct_flush": "true"}}, "d")
    yield Insert(
        vswitch.OpenvSwitch, {"external_ids": settings, "bridges": tuple(bridges), "datapaths": {"system": Named("d")}}
    )


def start_host(host: Folder, shape: Shape, remote: str, switch: Path | None, server: Path = OURS) -> None:
    """Start the host's ovsdb-server, and either the ovs-vswitchd in the directory `switch` or, if that is None, the
    fake one in `peer.py`.
    """
    schema = host.path / "schema"
    schema.write_text(json.dumps(schema_of(vswitch).to_json()))
    subprocess.run([find_program(OURS, "ovsdb-tool"), "create", host.path / "conf.db", schema], check=True)
    options = (f"--remote=punix:{host.path}/db.sock", f"--unixctl={host.path}/db.ctl", "-vconsole:off", "--no-chdir")
    host.start("db", find_program(server, "ovsdb-server"), *options, host.path / "conf.db")
    client = reached(f"unix:{host.path}/db.sock")
    transact(client, "Open_vSwitch", [operation_to_json(operation) for operation in host_rows(shape, remote)])
    if switch is None:
        host.start("switch", sys.executable, Path(__file__).parent / "support/peer.py", host.path / "br-int.mgmt")
        threading.Thread(target=number_interfaces, args=(client, shape.pods + 1), daemon=True).start()
        return
    programs = (
        "--enable-dummy=system",
        "--disable-system",
        f"--unixctl={host.path}/switch.ctl",
        "-vconsole:off",
        "--no-chdir",
    )
    host.start("switch", find_program(switch, "ovs-vswitchd"), *programs, f"unix:{host.path}/db.sock")


def number_interfaces(client: BlockingClient, first: int) -> None:
    """Assign OpenFlow port numbers to new interfaces until the database connection closes, because ovn-controller waits
    until its tunnels have port numbers.
    """
    new = {"table": "Interface", "where": [["ofport", "==", ["set", []]]], "columns": ["_uuid"]}
    ofports = count(first)
    with suppress(ConnectError):
        while True:
            found = transact(
                client, vswitch.SCHEMA, [new | {"op": "wait", "until": "!=", "rows": []}, new | {"op": "select"}]
            )[1]["rows"]
            updates = [{"where": [["_uuid", "==", row["_uuid"]]], "row": {"ofport": next(ofports)}} for row in found]
            transact(client, vswitch.SCHEMA, [{"op": "update", "table": "Interface", **update} for update in updates])


def cpu_s(pid: int) -> float:
    """Processor time that a process's threads have used."""
    # This is the clock that clock_getcpuclockid(3) returns. It includes the threads that have ended.
    return time.clock_gettime(~pid << 3 | 2)


def measured(programs: Path, kept: Path, shape: Shape, asked: argparse.Namespace) -> dict[str, Any]:
    """One ovn-controller's figures: its start, and for each kind of change the median, maximum and CPU time in ms."""
    with TemporaryDirectory(prefix="host") as work, folder(Path(work)) as node:
        for file in kept.glob("*.db"):
            shutil.copy(file, work)
        reference = Path(os.environ.get("PYOVN_REFERENCE", ""))
        network = Network(node, reference if asked.server else None)
        (Path(work) / HOST).mkdir()
        with folder(Path(work) / HOST) as host:
            start_host(
                host, shape, network.remote, reference if asked.switch else None, reference if asked.server else OURS
            )
            return started(programs, host, network) | ({} if asked.starts else changed(host, network, shape, asked))


def started(programs: Path, host: Folder, network: Network) -> dict[str, Any]:
    """Start ovn-controller and wait until it has caught up.

    Returns elapsed and CPU seconds, megabytes and the number of flows.
    """
    start = time.perf_counter()
    options = (f"--unixctl={host.path}/agent.ctl", "-vconsole:off", f"--log-file={host.path}/agent.log", "--no-chdir")
    agent = host.start("agent", find_program(programs, "ovn-controller"), *options, f"unix:{host.path}/db.sock")
    network.commit_and_wait([])
    wall = time.perf_counter() - start
    return {
        "start": round(wall, 2),
        "cpu": round(cpu_s(agent.pid), 2),
        "megabytes": resident_megabytes(agent.pid),
        "rules": count_flows(host),
    }


def count_flows(host: Folder) -> int | None:
    """The number of OpenFlow flows that the fake ovs-vswitchd has received, or None with a real ovs-vswitchd."""
    path = host.path / "br-int.rules"
    if path.with_suffix(".mgmt").exists() and host.running["switch"].args[0] == sys.executable:  # type: ignore[index]
        host.running["switch"].send_signal(signal.SIGUSR1)
        await_file(path)
        return int(path.read_text())
    return None


def timed(host: Folder, network: Network, operations: Sequence[Operation]) -> tuple[float, float]:
    """Commit a change. Returns the seconds until the host has applied it, and ovn-controller's CPU seconds."""
    pid = host.running["agent"].pid
    before = cpu_s(pid)
    spent = network.commit_and_wait(operations)
    # Include the CPU time in which ovn-controller reads the replies to its own transactions.
    time.sleep(REST_S)
    return spent, cpu_s(pid) - before


def changed(host: Folder, network: Network, shape: Shape, asked: argparse.Namespace) -> dict[str, Any]:
    """Time every selected kind of change."""
    figures: dict[str, Any] = {}
    for name in CHANGES:
        if asked.only in name and name not in ELSEWHERE:
            spent, cpu = zip(
                *[timed(host, network, CHANGES[name](shape, number)) for number in range(asked.rounds + 1)][1:]
            )
            figures[name] = [
                round(1e3 * seconds, 1) for seconds in (statistics.median(spent), max(spent), statistics.median(cpu))
            ]
    return figures | {"megabytes in the end": resident_megabytes(host.running["agent"].pid)}


def options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--of", default="", metavar="NAME")
    parser.add_argument("--only", default="", metavar="WORD")
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--starts", type=int, default=0)
    parser.add_argument("--json", action="store_true")
    parser.add_argument("--switch", action="store_true")
    parser.add_argument("--server", action="store_true")
    parser.add_argument("--alone", action="store_true")
    parser.add_argument("--keep", type=Path)
    parser.add_argument("shape", type=int, nargs="*")
    asked = parser.parse_args()
    if asked.json and asked.starts > 1:
        parser.error("--json prints one round, so --starts must be 1")
    return asked


def main() -> None:
    args = options()
    shape = Shape(*args.shape)
    with TemporaryDirectory(prefix="network") as temporary:
        kept = args.keep or Path(temporary)
        if not (kept / "ovnsb_db.db").exists():
            kept.mkdir(exist_ok=True)
            describe_network(kept, shape, is_alone=args.alone)
        agents = {"ours": OURS} | (
            {"reference": Path(os.environ["PYOVN_REFERENCE"])} if "PYOVN_REFERENCE" in os.environ else {}
        )
        agents = {name: programs for name, programs in agents.items() if args.of in name}
        rounds = [
            {name: measured(programs, kept, shape, args) for name, programs in agents.items()}
            for _ in range(args.starts or 1)
        ]
    if args.starts and not args.json:
        print_rounds(
            str(shape),
            {name: [[(key, value or 0) for key, value in each[name].items()] for each in rounds] for name in agents},
        )
        return
    (figures,) = rounds
    if args.json:
        print(json.dumps(figures))
        return
    print(f"{'':28}" + "".join(f"{name:>24}" for name in figures))
    for line in next(iter(figures.values())):
        print(
            f"{line:28}" + "".join(f"{str(each[line]).strip('[]').replace(',', ''):>24}" for each in figures.values())
        )


if __name__ == "__main__":
    main()
