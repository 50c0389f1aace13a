"""Measure the southbound server of a cloud with many hosts: pyovn's and, if `PYOVN_REFERENCE` names its directory,
upstream's.

    python bench/fleet.py [--of NAME] [--only PART,...] [--clients N] [--real N] [--times N]
        [--distributed] [--monitor-all]
                          [--keep DIR] [--json] [HOSTS]

The cloud is that of `fleet_network.py`. `--real` hosts run ovn-controller and ovs-vswitchd. The other hosts are light
clients (`crowd.py`), which replay the requests of the same implementation's ovn-controller. `--clients` sets another
number of them, and they repeat if there are more than hosts. All use TLS and RBAC. The parts are:

    one       after a restart of the server, ten hosts connect one after the other
    changes   single changes while all hosts are connected; the median of `--times` rounds after a first one, which
              measures the silence
    floods    hosts write MAC bindings and FDB rows, one in each transaction
    start     all hosts start at once
    storm     all hosts reconnect at once after a restart of the server, and again after their connections are cut
    relays    two relays stand in front of upstream's Raft cluster, which loses its leader; then a relay is lost
    gateway   a gateway starts with all routers

Times are CPU time unless a title says otherwise. A silence is the CPU time that the server spends before it answers an
echo request. Upstream's server needs several GB for `storm` with 200 hosts. `--distributed` makes the floating IPs
distributed, so that every host also copies the provider network.
"""

from __future__ import annotations

import argparse
import compileall
import os
import resource
import statistics
import time
from collections.abc import Callable
from pathlib import Path
from tempfile import TemporaryDirectory

from cloud import with_progress
from host import OURS
from support import fleet_network as network
from support.fleet_relays import behind_relays
from support.fleet_site import Shape, Site, megabytes, select, settle, uuids, wait_until
from support.reference import print_round, transact
from support.tenants import Figures

import pyovn
from pyovn.ovsdb.protocol.reconnect import PROBE_INTERVAL_S
from pyovn.schemas import nb, sb

SINGLE_HOSTS = 10
FLOOD = 2000
STORM_S = 300.0


def one(site: Site, asked: argparse.Namespace) -> Figures:
    site.new_crowd()
    site.server.stop("sb")
    site.serve()
    site.central.nbctl("--wait=sb", "sync")
    time.sleep(PROBE_INTERVAL_S if site.hosts else 0)
    settle(site.server, site.central)
    before = site.server.cpu_s("sb")
    for number in range(asked.real, asked.real + SINGLE_HOSTS):
        site.crowd.add(site.client(number))
        assert wait_until(lambda: not site.crowd.behind)
    yield "one host reconnects after a restart, ms", 1e3 * (site.server.cpu_s("sb") - before) / SINGLE_HOSTS
    yield "a host's download, MB", site.crowd.counts["bytes"] / SINGLE_HOSTS / 1e6


def attach(site: Site, asked: argparse.Namespace) -> None:
    """Connect all hosts without their initial rows, so that upstream's server can take part too."""
    site.new_crowd()
    for number in site.light_hosts(asked.real, asked.clients):
        site.crowd.add(site.client(number, has_rows=False))
        assert wait_until(lambda: site.crowd.behind < 50)
    assert wait_until(lambda: not site.crowd.behind)


def idle_share(site: Site) -> float:
    """The share of a core below which the server counts as idle.

    The probes of 500 hosts alone cost upstream's server half a core.
    """
    shares = []
    for _ in range(2):
        before = site.server.cpu_s("sb")
        time.sleep(PROBE_INTERVAL_S)
        shares.append((site.server.cpu_s("sb") - before) / PROBE_INTERVAL_S)
    return min(0.2 + min(shares), 0.9)


def set_probes(site: Site, seconds: float) -> None:
    """Without probes, which cost more than a small change, the server is idle between changes."""
    row = {"inactivity_probe": int(1e3 * seconds)}
    transact(site.central.sb, sb.SCHEMA, [{"op": "update", "table": "Connection", "where": [], "row": row}])
    for client in site.crowd.clients:
        client.reconnect.probe_interval_s = seconds


def acknowledge(site: Site, asked: argparse.Namespace) -> None:
    """A round of `nb_cfg`."""
    count = site.central.count_up([])
    assert wait_until(lambda: select(site.central, "SB_Global", "nb_cfg")[0]["nb_cfg"] == count)
    for number, client in zip(site.light_hosts(asked.real, asked.clients), site.crowd.clients):
        row = {"nb_cfg": count, "nb_cfg_timestamp": int(1e3 * time.time())}
        site.crowd.write(
            client, sb.SCHEMA, [network.update("Chassis_Private", "name", network.host_name(number), **row)]
        )


def kinds_of_change(site: Site, asked: argparse.Namespace) -> dict[str, Callable[[int], object]]:
    """Each takes the number of the round, and builds on the kinds before it."""
    central = site.central
    hosts = site.shape.hosts
    last = site.shape.hosts - 1

    def find(client: object, schema: str, table: str, name: str) -> object:
        query = {"op": "select", "table": table, "where": [["name", "==", name]], "columns": ["_uuid"]}
        return transact(client, schema, [query])[0]["rows"][0]["_uuid"]

    def bind(turn: int, host: int) -> None:
        chassis = find(central.sb, sb.SCHEMA, "Chassis", network.host_name(host))
        port = f"vm-N{last}-{network.VMS + turn}"
        transact(
            central.sb, sb.SCHEMA, [network.update("Port_Binding", "logical_port", port, chassis=chassis, up=True)]
        )

    def share(turn: int) -> None:
        port = find(central.nb, nb.SCHEMA, "Logical_Switch_Port", f"vm-N{last}-{network.VMS + turn}")
        transact(central.nb, nb.SCHEMA, [network.add_ports("Port_Group", "pg_shared", ["set", [port]])])

    def register(turn: int) -> None:
        transact(central.sb, sb.SCHEMA, network.chassis(network.host_name(hosts + turn), hosts + 10 + turn))

    def add_tenant(turn: int) -> None:
        transact(central.nb, nb.SCHEMA, network.tenant(hosts + turn, is_distributed=site.shape.is_distributed))

    return {
        "a port is added": lambda turn: transact(central.nb, nb.SCHEMA, network.later_vm(last, network.VMS + turn)),
        "it is bound": lambda turn: bind(turn, last),
        "it joins the shared group": share,
        "a round of nb_cfg": lambda _: acknowledge(site, asked),
        "a chassis is added": register,
        "a host gets its first VM": lambda turn: bind(turn, hosts + turn),
        "it loses its last VM": lambda turn: bind(turn, last),
        "a tenant is added": add_tenant,
    }


def spent_on(site: Site, work: Callable[[], object], share: float) -> float:
    """The server's CPU seconds until all hosts have the consequences of `work`."""
    before = site.server.cpu_s("sb")
    work()
    assert wait_until(lambda: not site.crowd.behind)
    settle(site.server, site.central, share=share)
    return site.server.cpu_s("sb") - before


def changes(site: Site, asked: argparse.Namespace) -> Figures:
    attach(site, asked)
    idle = idle_share(site)
    kinds = kinds_of_change(site, asked)
    lost = site.lost_connections()
    with site.probed(site.server, "sb"):
        for change in kinds.values():
            spent_on(site, lambda change=change: change(0), idle)
    yield "the longest silence during changes, s", site.longest_silence_s
    yield "connections lost during changes", site.lost_connections() - lost
    set_probes(site, 0)
    settle(site.server, site.central)
    for title, change in kinds.items():
        spent = [
            spent_on(site, lambda turn=turn, change=change: change(turn), 0.02) for turn in range(1, asked.times + 1)
        ]
        yield f"{title}, ms", 1e3 * statistics.median(spent)
    set_probes(site, PROBE_INTERVAL_S)


def floods(site: Site, asked: argparse.Namespace) -> Figures:
    """The MAC bindings belong to the routers' gateway ports.

    The FDB rows belong to one datapath that all hosts copy, if there is one.
    """
    attach(site, asked)
    idle = idle_share(site)
    rows = {
        dict(row["external_ids"][1])["name"]: row
        for row in select(site.central, "Datapath_Binding", "_uuid", "tunnel_key", "external_ids")
    }

    def binding(number: int) -> network.Operation:
        tenant = number % site.shape.hosts
        row = {
            "logical_port": f"lrp-gw-N{tenant}",
            "ip": network.address("172.17", number),
            "mac": network.mac(9, number),
        }
        return network.insert("MAC_Binding", "row", datapath=rows[f"router-N{tenant}"]["_uuid"], **row)

    def entry(number: int) -> network.Operation:
        switch = "public" if site.shape.is_distributed else f"net-N{number % site.shape.hosts}"
        return network.insert("FDB", "row", mac=network.mac(9, number), dp_key=rows[switch]["tunnel_key"], port_key=1)

    def flood(row: Callable[[int], network.Operation]) -> None:
        for number in range(FLOOD):
            site.crowd.write(site.crowd.clients[number % len(site.crowd.clients)], sb.SCHEMA, [row(number)])

    lost = site.lost_connections()
    with site.probed(site.server, "sb"):
        for title, table, row in (("a MAC binding", "MAC_Binding", binding), ("an FDB row", "FDB", entry)):
            yield f"{title} in a flood, ms", 1e3 * spent_on(site, lambda row=row: flood(row), idle) / FLOOD
            yield "  rows that were not written", FLOOD - len(select(site.central, table, "_uuid"))
            expiry = [{"op": "delete", "table": table, "where": []}]
            spent_on(site, lambda expiry=expiry: transact(site.central.sb, sb.SCHEMA, expiry), idle)
    yield "the longest silence during floods, s", site.longest_silence_s
    yield "connections lost during floods", site.lost_connections() - lost


def rush(site: Site, title: str, cause: Callable[[], object], began_with: float | None = None) -> Figures:
    """The figures until all hosts have caught up after `cause`.

    `began_with` is the CPU time before it, if the server is a new one.
    """
    began = time.monotonic()
    before = site.server.cpu_s("sb") if began_with is None else began_with
    cause()
    counts = site.crowd.counts.copy()
    lost = site.lost_connections()
    with site.probed(site.server, "sb"):
        wait_until(lambda: not site.crowd.behind, STORM_S)
    counts = site.crowd.counts - counts
    yield f"{title}: elapsed, s", time.monotonic() - began
    yield f"{title}: CPU, s", site.server.cpu_s("sb") - before
    yield f"{title}: hosts that still lack rows", site.crowd.behind
    yield f"{title}: connections lost", site.lost_connections() - lost + counts["closed"]
    yield f"{title}: of these, closed by the server", counts["closed"]
    yield f"{title}: attempts to connect that timed out", counts["connect timeout"]
    yield f"{title}: MB for each host", counts["bytes"] / 1e6 / len(site.crowd.clients)
    yield f"{title}: the longest silence, s", site.longest_silence_s


def start(site: Site, asked: argparse.Namespace) -> Figures:
    site.new_crowd()
    clients = [site.client(number, "cold") for number in site.light_hosts(asked.real, asked.clients)]
    yield from rush(site, "all hosts start", lambda: site.new_crowd(clients))


def storm(site: Site, asked: argparse.Namespace) -> Figures:
    site.new_crowd()
    clients = [site.client(number) for number in site.light_hosts(asked.real, asked.clients)]
    site.central.stop("northd")
    site.server.stop("sb")
    yield from rush(site, "the server restarts", lambda: (site.serve(), site.new_crowd(clients)), 0.0)
    yield "the server's peak memory, MB", megabytes(site.server, "sb", "VmHWM")
    time.sleep(3 * PROBE_INTERVAL_S)
    yield "its memory with all hosts at rest, MB", megabytes(site.server, "sb")
    yield from rush(site, "all connections are cut", site.crowd.cut)
    site.central.compile(site.server.remote("sb"))


def gateway(site: Site, asked: argparse.Namespace) -> Figures:
    name = network.GATEWAYS[0]
    host = site.host(name, site.shape.hosts, site.remotes[0], [])
    # On a busy machine, upstream's ovn-controller misses the probes while it computes, and begins again.
    set_probes(site, 0)
    host.vsctl("set", "Open_vSwitch", ".", "external_ids:ovn-remote-probe-interval=0")
    before = host.cpu_s("switch")
    count = site.central.count_up([])
    site.start_controller(host, name)
    private = uuids(site.central, "Chassis_Private")[name]
    query = {"op": "select", "table": "Chassis_Private", "where": [["_uuid", "==", private]], "columns": ["nb_cfg"]}
    assert wait_until(lambda: transact(site.central.sb, sb.SCHEMA, [query])[0]["rows"][0]["nb_cfg"] >= count)
    settle(host, names=["agent"], share=0.05)
    yield "a gateway's start: ovn-controller, s", host.cpu_s("agent")
    yield "a gateway's start: ovs-vswitchd, s", host.cpu_s("switch") - before
    yield "a gateway's ovn-controller, MB", megabytes(host, "agent")
    host.close()
    set_probes(site, PROBE_INTERVAL_S)


PARTS = {
    "one": one,
    "gateway": gateway,
    "start": start,
    "storm": storm,
    "changes": changes,
    "floods": floods,
    "relays": behind_relays,
}


def measured(programs: Path, asked: argparse.Namespace) -> Figures:
    with Site(Shape(asked.hosts, asked.distributed, asked.monitor_all, asked.keep), programs) as site:
        site.begin()
        if asked.only != {"gateway"}:
            site.record()
            site.hosts = [site.compute_host(number, site.remotes[0]) for number in range(asked.real)]
        yield "the server's memory without light clients, MB", megabytes(site.server, "sb")
        for name, part in PARTS.items():
            if name in asked.only:
                yield from part(site, asked)


def options(kept: Path) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--of", default="", metavar="NAME")
    parser.add_argument(
        "--only", type=lambda text: set(text.split(",")), default={"one", "changes", "floods"}, metavar="PART,..."
    )
    parser.add_argument("--clients", type=int, default=0)
    parser.add_argument("--real", type=int, default=2)
    parser.add_argument("--times", type=int, default=3)
    parser.add_argument("--distributed", action="store_true")
    parser.add_argument("--monitor-all", action="store_true")
    parser.add_argument("--keep", type=lambda text: Path(text).absolute(), default=kept, metavar="DIR")
    parser.add_argument("--json", action="store_true")
    parser.add_argument("hosts", type=int, nargs="?", default=500)
    asked = parser.parse_args()
    if not asked.only.issubset(PARTS):
        parser.error(f"the parts are {', '.join(PARTS)}")
    if asked.hosts < asked.real + SINGLE_HOSTS or asked.clients < 0 or asked.times < 1:
        parser.error(f"there must be {SINGLE_HOSTS} more hosts than real ones, and at least one round")
    if "relays" in asked.only and "PYOVN_REFERENCE" not in os.environ:
        parser.error("the part `relays` needs PYOVN_REFERENCE")
    return asked


def main() -> None:
    # Compile the bytecode first, as an installation does.
    compileall.compile_dir(Path(pyovn.__file__).parent, quiet=1)
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    implementations = {"ours": OURS} | (
        {"reference": Path(os.environ["PYOVN_REFERENCE"])} if "PYOVN_REFERENCE" in os.environ else {}
    )
    with TemporaryDirectory(prefix="fleet") as kept:
        asked = options(Path(kept))
        results = {
            name: list(with_progress(name, measured(path, asked)))
            for name, path in implementations.items()
            if asked.of in name
        }
    print_round(f"{asked.hosts} hosts", results, as_json=asked.json)


if __name__ == "__main__":
    main()
