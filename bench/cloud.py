"""Measure a cloud of tenants on separate daemons: pyovn's and, if `PYOVN_REFERENCE` names their directory, upstream's.

    python bench/cloud.py [--of NAME] [--only PART,...] [--rounds N] [--hosts N] [--seconds N]
        [--ports N] [--keep DIR] [TENANTS]

Each tenant has a router, a switch, 20 ports with port security, and a port group with two ACLs. Each host runs
ovn-controller and ovs-vswitchd with dummy devices, and has one VM from each of five tenants. ovn-northd is measured
with any of the first three parts, or with none:

    writing   `ovn-nbctl` writes the northbound; without this part, pyovn writes it once and `--keep` saves it for the
              next run
    central   ovn-northd's start is measured again, for pyovn as `ovn-central` (one process with both database servers)
    hosts     ovn-controller starts on each host, and an unrelated tenant gets ports, without and with `--wait=sb`
    provider  all routers share a provider network and have a floating IP; for `--seconds`, two hosts get ACLs and ports
              amid churn
    turnover  `--ports` ports are added and removed on the host of one tenant

`--of` measures one implementation (`ours` or `reference`). Each figure goes to stderr as soon as it is known. With
`--rounds`, the implementations take turns, and the table has the medians and the range of the ratios.
"""

from __future__ import annotations

import argparse
import compileall
import json
import os
import resource
import shutil
import statistics
import sys
import time
from collections.abc import Sequence
from contextlib import ExitStack, closing
from pathlib import Path
from tempfile import TemporaryDirectory

from host import OURS
from support.provider import GATEWAYS, Churn, Proxy, floating_operations, gateway_operations, network_commands, turnover
from support.reference import print_rounds, resident_megabytes, transact
from support.tenants import (
    PORTS,
    VMS,
    Central,
    Figures,
    Host,
    await_idle,
    await_row,
    balancer_operations,
    commands,
    port_operations,
    vms_of,
)

import pyovn
from pyovn.schemas import nb, sb

PARTS = ("writing", "central", "hosts", "provider", "turnover")
TENANTS_A_CALL = 50
MORE_PORTS = 40
BALANCERS = 7
REST_S = 0.05


def children_cpu_s() -> float:
    """The CPU seconds of all child processes that have exited."""
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def written(central: Central, tenants: int) -> Figures:
    """Time writing the northbound with `ovn-nbctl`."""
    start = time.perf_counter()
    cpu = children_cpu_s() + central.cpu_s("nb")
    for first in range(0, tenants, TENANTS_A_CALL):
        some = range(first, min(first + TENANTS_A_CALL, tenants))
        central.nbctl(*(word for tenant in some for command in commands(tenant) for word in ("--", *command)))
    yield "writing it all by ovn-nbctl, s", time.perf_counter() - start
    yield "  CPU of the commands and the server, s", children_cpu_s() + central.cpu_s("nb") - cpu


def prepare(kept: Path, tenants: int) -> Path:
    """The northbound database file for this number of tenants, created in `kept` on first use."""
    file = kept / f"nb{tenants}.db"
    if not file.exists():
        with TemporaryDirectory(prefix="cloud") as work, closing(Central(Path(work, "central"), OURS)) as central:
            central.begin()
            list(written(central, tenants))
            kept.mkdir(exist_ok=True)
            shutil.copy(central.path / "nb.db", file)
    return file


def compiled(central: Central) -> Figures:
    """Measure how ovn-northd fills an empty southbound."""
    start = time.perf_counter()
    servers = central.cpu_s("nb", "sb")
    central.compile()
    yield "from an empty southbound until --wait=sb returns, s", time.perf_counter() - start
    yield "  CPU of ovn-northd, s", central.cpu_s("northd")
    yield "  CPU of both servers, s", central.cpu_s("nb", "sb") - servers
    await_idle(lambda: central.cpu_s(*central.running))
    yield "ovn-northd's memory, MB", resident_megabytes(central.running["northd"].pid)
    yield "the southbound server's memory, MB", resident_megabytes(central.running["sb"].pid)


def balanced(central: Central, tenants: int) -> Figures:
    """Measure the time until `--wait=sb` returns when a logical switch gets its first load balancer, for the last few
    tenants.
    """
    spent = []
    for tenant in range(tenants)[-BALANCERS:]:
        start = time.perf_counter()
        central.commit_and_wait(balancer_operations(tenant))
        spent.append(time.perf_counter() - start)
        await_idle(lambda: central.cpu_s(*central.running))
    yield "a switch's first load balancer until --wait=sb, median, ms", 1e3 * statistics.median(spent)


def in_one_process(path: Path, northbound: Path) -> tuple[float, float]:
    """Let `ovn-central` fill an empty southbound. Returns the elapsed seconds and its memory in megabytes."""
    with closing(Central(path, OURS)) as node:
        shutil.copy(northbound, path / "ovnnb_db.db")
        node.daemon("central", "ovn-central", "--dry-run", f"--remote=p{node.remote('nb')}")
        node.client("nb").close()
        start = time.perf_counter()
        node.run("ovs-appctl", "-t", path / "central.ctl", "resume")
        node.nbctl("--wait=sb", "sync")
        spent = time.perf_counter() - start
        await_idle(lambda: node.cpu_s("central"))
        return spent, resident_megabytes(node.running["central"].pid)


def started(central: Central, hosts: Sequence[Host], tenants: int, proxies: Sequence[Proxy] = ()) -> Figures:
    """Start ovn-controller on all hosts at once, and measure the start.

    With `proxies`, the hosts connect to the southbound through them and get a bridge mapping for the provider network.
    """
    ports = [[f"p{tenant}-{vm}" for tenant, vm in vms_of(number, tenants)] for number in range(len(hosts))]
    for number, host in enumerate(hosts):
        host.begin(number, proxies[number].remote if proxies else central.remote("sb"), ports[number])
        if proxies:
            host.vsctl(
                "add-br", "br-ex", "--", "set", "Open_vSwitch", ".", "external_ids:ovn-bridge-mappings=phys:br-ex"
            )
    start = time.perf_counter()
    server = central.cpu_s("sb")
    for host in hosts:
        host.daemon("agent", "ovn-controller", host.remote("db"))
    for host, names in zip(hosts, ports):
        for name in names:
            host.await_installed(name)
    yield "until all hosts have their ports up, s", time.perf_counter() - start
    yield "  CPU of the southbound server, s", central.cpu_s("sb") - server
    yield "ovn-controller's start, CPU, s", await_idle(lambda: controllers_cpu_s(hosts))
    yield (
        "ovn-controller's memory, MB",
        statistics.mean(resident_megabytes(host.running["agent"].pid) for host in hosts),
    )


def controllers_cpu_s(hosts: Sequence[Host]) -> float:
    """The mean CPU time of the hosts' ovn-controllers, in seconds."""
    return statistics.mean(host.cpu_s("agent") for host in hosts)


def elsewhere(central: Central, hosts: Sequence[Host], tenants: int) -> Figures:
    """Measure the CPU time of ovn-controller and of the southbound server for new ports of a tenant that has no VM on
    any host.
    """
    await_idle(lambda: central.cpu_s(*central.running))
    for number in range(PORTS, PORTS + MORE_PORTS + 1):
        if number == PORTS + 1:
            # Start measuring after the first port, because the daemons may build indexes for it.
            agents = controllers_cpu_s(hosts)
            server = central.cpu_s("sb")
        transact(central.nb, nb.SCHEMA, port_operations(tenants - 1, number))
        time.sleep(REST_S)
    await_row(central.sb, sb.SCHEMA, "Port_Binding", [["logical_port", "==", f"p{tenants - 1}-{number}"]])
    yield (
        "ovn-controller's CPU for a port of another tenant, ms",
        1e3 * (controllers_cpu_s(hosts) - agents) / MORE_PORTS,
    )
    yield "the southbound server's CPU for that port, ms", 1e3 * (central.cpu_s("sb") - server) / MORE_PORTS


def with_nb_cfg(central: Central, hosts: Sequence[Host], tenants: int) -> Figures:
    """Like `elsewhere`, but each change raises `nb_cfg` as `ovn-nbctl --wait=sb` does, so that every host acknowledges
    it.
    """
    first = PORTS + MORE_PORTS + 1 + 2 * VMS
    for number in range(first, first + MORE_PORTS + 1):
        if number == first + 1:
            agents = controllers_cpu_s(hosts)
            server = central.cpu_s("sb")
            northd = central.cpu_s("northd")
        await_row(
            central.nb,
            nb.SCHEMA,
            "NB_Global",
            [["hv_cfg", ">=", central.count_up(port_operations(tenants - 1, number))]],
        )
        time.sleep(REST_S)
    yield "such a port with --wait=sb: ovn-controller's CPU, ms", 1e3 * (controllers_cpu_s(hosts) - agents) / MORE_PORTS
    yield "  CPU of the southbound server, ms", 1e3 * (central.cpu_s("sb") - server) / MORE_PORTS
    yield "  CPU of ovn-northd, ms", 1e3 * (central.cpu_s("northd") - northd) / MORE_PORTS


def prepare_provider(kept: Path, tenants: int) -> Path:
    """The northbound database file in which all routers are on the provider network, created in `kept` on first use."""
    file = kept / f"provider{tenants}.db"
    if not file.exists():
        with TemporaryDirectory(prefix="cloud") as work, closing(Central(Path(work, "central"), OURS)) as central:
            central.begin(prepare(kept, tenants))
            central.nbctl(*(word for command in network_commands() for word in ("--", *command)))
            for tenant in range(tenants):
                transact(central.nb, nb.SCHEMA, gateway_operations(tenant) + floating_operations(tenant, 0))
            shutil.copy(central.path / "nb.db", file)
    return file


def on_provider_network(programs: Path, asked: argparse.Namespace) -> Figures:
    """The figures of the part `provider`."""
    with TemporaryDirectory(prefix="cloud") as work, ExitStack() as nodes:
        central = nodes.enter_context(closing(Central(Path(work, "central"), programs)))
        central.begin(prepare_provider(asked.keep, asked.tenants))
        for number, name in enumerate(GATEWAYS):
            central.run(
                "ovn-sbctl", f"--db={central.remote('sb')}", "chassis-add", name, "geneve", f"192.0.2.{201 + number}"
            )
        central.compile()
        hosts = [nodes.enter_context(closing(Host(Path(work, f"host{number}"), programs))) for number in range(2)]
        proxies = [Proxy(host.path / "sb.sock", central.remote("sb")) for host in hosts]
        yield from (
            (f"provider network: {title}", figure) for title, figure in started(central, hosts, asked.tenants, proxies)
        )
        churn = Churn(central, hosts, proxies, asked.tenants)
        yield from churn.costs()
        yield from churn.delays(asked.seconds) if asked.seconds else ()


def with_turnover(programs: Path, asked: argparse.Namespace) -> Figures:
    """The figures of the part `turnover`."""
    with TemporaryDirectory(prefix="cloud") as work, ExitStack() as nodes:
        central = nodes.enter_context(closing(Central(Path(work, "central"), programs)))
        central.begin(prepare(asked.keep, 1))
        central.compile()
        host = nodes.enter_context(closing(Host(Path(work, "host"), programs)))
        list(started(central, [host], 1))
        yield from turnover(central, host, 0, asked.ports)


def measured(programs: Path, asked: argparse.Namespace) -> Figures:
    """The selected figures of the implementation in `programs`."""
    if not asked.only or not asked.only.isdisjoint(PARTS[:3]):
        yield from of_separate_tenants(programs, asked)
    if "provider" in asked.only:
        yield from on_provider_network(programs, asked)
    if "turnover" in asked.only:
        yield from with_turnover(programs, asked)


def of_separate_tenants(programs: Path, asked: argparse.Namespace) -> Figures:
    """The figures of the parts `writing`, `central` and `hosts`, in which the tenants share no network."""
    with TemporaryDirectory(prefix="cloud") as work, ExitStack() as nodes:
        central = nodes.enter_context(closing(Central(Path(work, "central"), programs)))
        central.begin(None if "writing" in asked.only else prepare(asked.keep, asked.tenants))
        if "writing" in asked.only:
            yield from written(central, asked.tenants)
        yield from (first := list(compiled(central)))
        if "central" in asked.only:
            apart = first[0][1], sum(resident_megabytes(process.pid) for process in central.running.values())
            spent, held = (
                in_one_process(Path(work, "one"), prepare(asked.keep, asked.tenants)) if programs == OURS else apart
            )
            yield "from an empty southbound, ours by ovn-central, s", spent
            yield "  memory of ovn-northd with both databases, MB", held
        yield from balanced(central, asked.tenants)
        if "hosts" not in asked.only or not asked.hosts:
            return
        hosts = [
            nodes.enter_context(closing(Host(Path(work, f"host{number}"), programs))) for number in range(asked.hosts)
        ]
        yield from started(central, hosts, asked.tenants)
        yield from elsewhere(central, hosts, asked.tenants)
        yield from with_nb_cfg(central, hosts, asked.tenants)


def with_progress(implementation: str, figures: Figures) -> Figures:
    """Pass the figures on and print each to stderr, because a run takes minutes."""
    for title, figure in figures:
        print(f"{implementation}: {title}: {figure:.2f}", file=sys.stderr, flush=True)
        yield title, figure


def options(kept: Path) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--of", default="", metavar="NAME")
    parser.add_argument(
        "--only", type=lambda text: set(filter(None, text.split(","))), default=set(PARTS), metavar="PART,..."
    )
    parser.add_argument("--rounds", type=int, default=1)
    parser.add_argument("--hosts", type=int, default=10)
    parser.add_argument("--seconds", type=int, default=50)
    parser.add_argument("--ports", type=int, default=50_000)
    parser.add_argument("--keep", type=Path, default=kept, metavar="DIR")
    parser.add_argument("--json", action="store_true")
    parser.add_argument("tenants", type=int, nargs="?", default=1000)
    asked = parser.parse_args()
    if not asked.only.issubset(PARTS):
        parser.error(f"the parts are {', '.join(PARTS)}")
    if asked.json and asked.rounds != 1:
        parser.error("--json prints a single round")
    return asked


def main() -> None:
    # Compile the bytecode first, as an installation does.
    compileall.compile_dir(Path(pyovn.__file__).parent, quiet=1)
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    implementations = {"ours": OURS} | (
        {"reference": Path(os.environ["PYOVN_REFERENCE"])} if "PYOVN_REFERENCE" in os.environ else {}
    )
    with TemporaryDirectory(prefix="northbound") as kept:
        asked = options(Path(kept))
        rounds: dict[str, list[list[tuple[str, float]]]] = {name: [] for name in implementations if asked.of in name}
        for _ in range(asked.rounds):
            for name, results in rounds.items():
                results.append(list(with_progress(name, measured(implementations[name], asked))))
    if asked.json:
        print(json.dumps({name: dict(results[-1]) for name, results in rounds.items()}))
    else:
        print_rounds(f"{asked.tenants} tenants", rounds)


if __name__ == "__main__":
    main()
