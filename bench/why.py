"""Time `pyovn why`, `pyovn check` and `ovn-nbctl --preview` on a cluster, and upstream's `ovn-trace` if
`PYOVN_REFERENCE` is set.

    python bench/why.py [NODES [PODS [SERVICES [POLICIES]]]]
    python bench/why.py --tenants COUNT
        # a question with and without the hosts' pipeline, among tenants on one provider network
    python bench/why.py --history [TRANSACTIONS]    # `pyovn why --history` on a file with 1,000 pods

The database servers and ovn-northd are separate processes. Each figure is the elapsed time of a whole command,
including its waits for the servers. `CPU` is the CPU time of the command and the daemons together.
"""

from __future__ import annotations

import json
import os
import random
import re
import resource
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from hashlib import blake2b
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from startup import find_program
from support.cluster import ACL, END, POD, POLICY, SET, SWITCH, Shape, cluster, insert, mac, pod, pod_ip, uuid
from support.reference import Central, transact

from pyovn.ovsdb.operation import Comment, Mutate, Mutation, by_uuid
from pyovn.ovsdb.protocol.wire import operation_to_json, transact_json
from pyovn.ovsdb.row import schema_of
from pyovn.ovsdb.storage.database_file import create_file, open_file
from pyovn.runtime.io.storage import disk_world
from pyovn.schemas import classes_for, nb

OURS = Path(sys.executable).parent
REPEAT = 9


def scattered(operations: list[Any]) -> list[Any]:
    """Rewrite the operations' UUIDs so that their first eight digits differ, as in real UUIDs, because logical flows
    refer to rows by that prefix.
    """
    uuid = re.compile(r"[0-9a-f]{8}(-[0-9a-f-]{27})")
    return json.loads(
        uuid.sub(lambda found: blake2b(found[0].encode(), digest_size=4).hexdigest() + found[1], json.dumps(operations))
    )


def host(shape: Shape, number: int) -> list[dict[str, Any]]:
    """The operations that a node's ovn-controller would commit: its chassis and its port bindings."""
    name = f"host-{number}"
    config = ["map", [["ovn-bridge-mappings", "physnet:br-ex"]]]
    encap = {"type": "geneve", "ip": f"192.168.{number >> 8}.{number & 255}", "chassis_name": name}
    chassis = {"name": name, "hostname": name, "encaps": ["named-uuid", f"e{number}"], "other_config": config}
    ports = [
        *(f"pod-{number}-{each}" for each in range(shape.pods)),
        *(f"{kind}-{number}" for kind in ("jtor", "rtoj", "rtoe", "etor")),
    ]
    bound = {"chassis": ["named-uuid", f"c{number}"], "up": True}
    return [
        {"op": "insert", "table": "Encap", "uuid-name": f"e{number}", "row": encap},
        {"op": "insert", "table": "Chassis", "uuid-name": f"c{number}", "row": chassis},
        *(
            {"op": "update", "table": "Port_Binding", "where": [["logical_port", "==", port]], "row": bound}
            for port in ports
        ),
    ]


def build(node: Central, shape: Shape) -> None:
    bindings = [operation for number in range(shape.nodes) for operation in host(shape, number)]
    populate(node, scattered([operation_to_json(operation) for operation in cluster(shape)]), bindings)


def populate(node: Central, northbound: list[Any], southbound: list[Any]) -> None:
    """Write a network to the northbound, let ovn-northd compile it, and bind its ports."""
    transact(node.nb, "OVN_Northbound", northbound)
    node.compile()
    # Create the pidfile and control socket through which `pyovn why` finds ovn-northd, as `ovn-ctl start_northd` would.
    (node.work / "ovn-northd.pid").write_text(str(node.running["northd"].pid))
    (node.work / f"ovn-northd.{node.running['northd'].pid}.ctl").symlink_to("northd.ctl")
    node.commit_and_wait([])
    transact(node.sb, "OVN_Southbound", southbound)
    node.commit_and_wait([])


@contextmanager
def running(fill: Callable[[Central], None]) -> Iterator[Central]:
    """Run the cluster's central node during the block, and set the environment variables through which child processes
    find it.
    """
    with TemporaryDirectory(prefix="bench") as work:
        node = Central(OURS, Path(work))
        os.environ.update(
            OVN_RUNDIR=work, OVS_RUNDIR=work, OVN_NB_DB=f"unix:{work}/nb.sock", OVN_SB_DB=f"unix:{work}/sb.sock"
        )
        try:
            fill(node)
            yield node
        finally:
            node.stop()


def cpu_seconds(node: Central, *others: subprocess.Popen[str]) -> float:
    """The CPU seconds of the daemons, of the processes in `others`, and of the commands and ovn-northd child processes
    that have exited.
    """
    daemons = sum(
        int(Path(f"/proc/{each.pid}/schedstat").read_text().split()[0]) for each in (*node.running.values(), *others)
    )
    forks = sum(map(int, Path(f"/proc/{node.running['northd'].pid}/stat").read_text().split()[15:17])) / os.sysconf(
        "SC_CLK_TCK"
    )
    return daemons / 1e9 + forks + sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])


def report(spent: list[tuple[float, float]], title: str) -> None:
    """Print the median and the first value of (elapsed, CPU) times."""
    clock, cpu = map(statistics.median, zip(*(spent[1:] or spent)))
    print(f"{clock:7.3f} {spent[0][0]:7.3f} {cpu:7.3f} {spent[0][1]:7.3f}  {title}", flush=True)


def timed(node: Central, command: list[Any], expected: str, repeat: int = REPEAT, title: str = "") -> None:
    """Print how long a command takes: the median, and separately the first run, in which the daemons build indexes."""
    spent = []
    for _ in range(repeat + 1):
        cpu = cpu_seconds(node)
        start = time.perf_counter()
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        spent.append((time.perf_counter() - start, cpu_seconds(node) - cpu))
        assert expected in done.stdout, done
    report(spent, title or " ".join([command[0].name, *command[1:]]))


def open_port(shape: Shape, node: int, pod: int) -> int:
    """A TCP port on which a pod's ACLs allow connections from any source."""
    return 1000 + (node * shape.pods + pod) % shape.policies


def questions(node: Central, shape: Shape) -> None:
    """Time `pyovn why` on several kinds of question, and upstream's ovn-trace on one packet."""
    last = shape.nodes - 1
    why = [OURS / "pyovn", "why"]
    ends = ["pod-0-1", f"pod-{last}-2"]
    port = open_port(shape, last, 2)
    timed(node, [*why, *ends, f"tcp/{port}"], "yes: ")
    timed(node, [*why, "--no-preview", *ends, "tcp/22"], "no: ACL")
    timed(node, [*why, "--no-preview", *ends], "passes: ")
    timed(node, [*why, "pod-0-1", "internet", "udp/53"], "yes: ")
    timed(node, [*why, "--no-preview", pod_ip(0, 1), "172.30.0.1", "tcp/80"], "path: ")
    timed(node, [*why, "--direct", *ends, f"tcp/{port}"], "yes: ", 3)
    if reference := os.environ.get("PYOVN_REFERENCE"):
        packet = (
            f'inport == "pod-0-1" && eth.src == {mac(POD, 0, 1)} && eth.dst == {mac(END, 0)} && ip.ttl == 64 '
            f"&& tcp.dst == {port}"
        )
        packet += f" && ip4.src == {pod_ip(0, 1)} && ip4.dst == {pod_ip(last, 2)}"
        trace = [find_program(Path(reference), "ovn-trace"), "--minimal", "--ct=new", "--ct=new", "node-0", packet]
        timed(node, trace, f'output("{ends[1]}")', 0, "upstream's ovn-trace, the same packet without its reply")
    timed(node, [*why, "node-0", f"node-{last}"], "yes: ", 3)
    timed(node, [*why, "--from", "any", "--to", ends[1], "tcp/22"], "yes: ", 0)


def watching(node: Central, shape: Shape) -> None:
    """Time `pyovn check --watch` with 100 expectations, from a northbound commit until it has printed the changed
    results.
    """
    nodes = [(each % shape.nodes, (each * 7 + 1) % shape.nodes) for each in range(100)]
    lines = [f"must pod-{one}-1 pod-{other}-2 tcp/{open_port(shape, other, 2)}\n" for one, other in nodes]
    (node.work / "expected").write_text("".join(lines))
    command = [OURS / "pyovn", "check", "--watch", "--json", node.work / "expected"]
    spent = []
    start = time.perf_counter()
    cpu = cpu_seconds(node)
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as watcher:
        try:
            assert json.loads(watcher.stdout.readline())["ok"]
            report(
                [(time.perf_counter() - start, cpu_seconds(node, watcher) - cpu)], f"pyovn check, {len(lines)} lines"
            )
            for turn in range(2 * REPEAT):
                acl = {"direction": "to-lport", "priority": 2000, "match": "tcp", "action": "drop"}
                where = [["name", "==", f"node-{nodes[turn // 2][1]}"]]
                acls = ["set", [] if turn % 2 else [["named-uuid", "acl"]]]
                insertion, start = {"op": "insert", "table": "ACL", "uuid-name": "acl", "row": acl}, time.perf_counter()
                update = {"op": "update", "table": "Logical_Switch", "where": where, "row": {"acls": acls}}
                cpu = cpu_seconds(node, watcher)
                transact(node.nb, "OVN_Northbound", [insertion, update])
                assert json.loads(watcher.stdout.readline())["ok"] == bool(turn % 2)
                spent.append((time.perf_counter() - start, cpu_seconds(node, watcher) - cpu))
        finally:
            watcher.terminate()
    report(spent, f"--watch: an ACL more or less; at most {max(spent)[0]:.3f}")


def among_tenants(count: int) -> None:
    sys.path.append(str(Path(__file__).parents[1]))
    from tests.diagnostics.map import tenants

    northbound = [{"op": "insert", "table": "NB_Global", "row": {}}, *tenants.northbound(count)]
    with running(partial(populate, northbound=northbound, southbound=list(tenants.southbound(count, 20)))) as node:
        print(f"{node.flows()} logical flows; seconds\n median   first     CPU   first")
        for question in ("t7-web1 t7-db2 tcp/5432", "t7-web2 172.16.0.1 tcp/443"):
            timed(node, [OURS / "pyovn", "why", "--no-preview", "--direct", *question.split()], "path:", 4)
            timed(node, [OURS / "pyovn", "why", "--no-preview", "--pipeline", *question.split()], "request:", 4)


def write_log(path: str, shape: Shape, transactions: int, breaking: int) -> None:
    """Write a file in which pods come and go, as members of their policies, and in which one transaction adds a wrong
    ACL.
    """
    world = disk_world(classes_for)
    dice = random.Random(0)
    pods = list[tuple[int, int, int]]()
    create_file(world, path, schema_of(nb))
    file = open_file(world, path)

    def commit(operations: list[Any]) -> None:
        results = transact_json(file.database, scattered([operation_to_json(operation) for operation in operations]))
        assert not any("error" in result for result in results), results

    commit(list(cluster(shape)))
    for number in range(transactions - 1):
        is_added = len(pods) < shape.nodes or (len(pods) < 2 * shape.nodes and dice.random() < 0.5)
        if is_added:
            place = dice.randrange(shape.nodes)
            free = set(range(shape.pods, 250)) - {each for other, each, _ in pods if other == place}
            pods.append((place, dice.choice(sorted(free)), dice.randrange(shape.policies)))
        place, each, policy = pods[-1] if is_added else pods.pop(dice.randrange(len(pods)))
        port = (uuid(POD, place, each),)
        how = "insert" if is_added else "delete"
        operations = [
            *[pod(place, each)] * is_added,
            Mutate(nb.LogicalSwitch, by_uuid(uuid(SWITCH, place)), [Mutation("ports", how, port)]),
            Mutate(nb.PortGroup, by_uuid(uuid(POLICY, policy)), [Mutation("ports", how, port)]),
            Mutate(nb.AddressSet, by_uuid(uuid(SET, policy)), [Mutation("addresses", how, (pod_ip(place, each),))]),
            Comment(f"transaction {number}"),
        ]
        commit(operations)
        if number == breaking:
            acl = insert(
                nb.ACL, uuid(ACL, shape.policies, 0), direction="to-lport", priority=2000, match="tcp", action="drop"
            )
            commit(
                [
                    acl,
                    Mutate(nb.LogicalSwitch, by_uuid(uuid(SWITCH, 0)), [Mutation("acls", "insert", (acl.uuid,))]),
                    Comment("mistake"),
                ]
            )
    file.close()


def history(transactions: int) -> None:
    shape = Shape(nodes=25, pods=40, services=50, policies=10)
    breaking = transactions // 7
    with TemporaryDirectory(prefix="bench") as work:
        write_log(f"{work}/nb.db", shape, transactions, breaking)
        command = [
            OURS / "pyovn",
            "why",
            "--history",
            f"--nb={work}/nb.db",
            "pod-24-1",
            "pod-0-2",
            f"tcp/{open_port(shape, 0, 2)}",
        ]
        cpu = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
        start = time.perf_counter()
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        spent = time.perf_counter() - start, sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - cpu
    assert "  mistake\n" in done.stdout and "fix:     pyovn undo" in done.stdout, done
    print(f"{done.stdout}\n median   first     CPU   first")
    report([spent], f"pyovn why --history, {transactions:,} transactions")


def main() -> None:
    if sys.argv[1:2] == ["--tenants"]:
        among_tenants(int(sys.argv[2]))
        return
    if sys.argv[1:2] == ["--history"]:
        history(int(sys.argv[2]) if sys.argv[2:] else 10_000)
        return
    shape = Shape(*map(int, sys.argv[1:]))
    with running(partial(build, shape=shape)) as node:
        print(f"{node.flows()} logical flows; seconds\n median   first     CPU   first")
        questions(node, shape)
        watching(node, shape)
        timed(
            node,
            [OURS / "ovn-nbctl", "--preview", "acl-add", "node-1", "to-lport", "2000", "tcp", "drop"],
            "lost for",
            0,
        )


if __name__ == "__main__":
    main()
