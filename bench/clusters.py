"""Measure pyovn's ovn-northd, relays and ovn-controller around upstream's Raft clusters, beside an all-upstream cloud.

    sudo PYOVN_REFERENCE=DIRECTORY python bench/clusters.py [--of NAME] [--keep DIR] [--json] [HOSTS]

The cloud is that of `fleet_network.py`, with as many tenants as hosts. It has two clusters of three members, three
ovn-northd, and two relays that serve the hosts with TLS and RBAC. Two hosts are real, and exchange traffic through
upstream's switch. The others are light clients (`crowd.py`). Hosts use `ovn-monitor-all`, unless a title says
otherwise.

A machine that loses its power sends nothing, not even a reset. So the benchmark drops all packets of its address, in a
network namespace of its own. Times are CPU time unless a title says otherwise. 700 hosts need about 12 GB of memory.
"""

from __future__ import annotations

import argparse
import os
import resource
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from statistics import mean, median
from tempfile import TemporaryDirectory
from typing import NamedTuple

from cloud import with_progress
from host import OURS
from startup import reached
from support import fleet_network as network
from support.crowd import Client
from support.dummy_traffic import Traffic, cable
from support.fleet_relays import RELAYS, start_relays
from support.fleet_site import Shape, Site, megabytes, settle, uuids, wait_until
from support.raft import Cluster
from support.reference import print_round, transact
from support.tenants import Figures, Host, Node

from pyovn.command_io.blocking import BlockingClient
from pyovn.schemas import nb, sb

NORTHDS = ("northd0", "northd1", "northd2")
REAL_HOSTS = 2
TIMES = 3
"""A small change is measured this often, after a first one."""
IDLE_S = 5.0
"""How long the members' CPU time is measured while nothing changes."""
IN_NAMESPACE = "PYOVN_BENCH_IN_NAMESPACE"


class Cloud:
    """The clusters, and the daemons of one implementation around them."""

    def __init__(self, site: Site) -> None:
        self.site = site
        self.size = site.shape.hosts
        site.begin()
        site.central.stop("northd")
        site.central.stop("nb")
        site.server.stop("sb")
        self.nb = Cluster(site, "nb", nb.SCHEMA, site.central.path / "nb.db", "127.0.1")
        self.sb = Cluster(site, "sb", sb.SCHEMA, site.server.path / "sb.db", "127.0.2")
        self.northds = site.node("northds", site.programs)
        self.connect_to_leaders()
        self._new_ports = 0
        # The next cloud has the same addresses, and must not find one of them cut off.
        site.callback(reconnect_all)

    def light_hosts(self, remotes: list[str], server: Path, *, monitors_all: bool = True) -> list[Client]:
        """Clients that behave as a real host does towards the server with the socket `server`.

        They ask only for changes, because upstream's servers cannot send all rows to all of them at once.
        """
        self.site.shape = self.site.shape._replace(monitors_all=monitors_all)
        self.site.record(server, f"-{server.parent.name}")
        self.site.remotes = remotes
        return [self.site.client(number, has_rows=False) for number in self.site.light_hosts(REAL_HOSTS, 0)]

    def attach(self, clients: list[Client]) -> None:
        """Connect these light clients in place of the present ones."""
        self.site.new_crowd()
        for client in clients:
            self.site.crowd.add(client)
            assert wait_until(lambda: self.site.crowd.behind < 50)
        assert wait_until(lambda: not self.site.crowd.behind)

    def connect_to_leaders(self) -> None:
        self.site.central.nb = self.nb.node.client(self.nb.leader())
        self.site.central.sb = self.sb.node.client(self.sb.leader())

    def start_northd(self, name: str) -> None:
        remotes = f"--ovnnb-db={','.join(self.nb.remotes)}", f"--ovnsb-db={','.join(self.sb.remotes)}"
        self.northds.daemon(name, "ovn-northd", *remotes, *self.site.certificates.options("central"))

    def ask_northd(self, name: str, command: str) -> str:
        client = reached(f"unix:{self.northds.path}/{name}.ctl")
        try:
            return str(client.call(command, [])).strip()
        finally:
            client.close()

    def active_northd(self) -> str:
        return next(name for name in self.northds.running if "active" in self.ask_northd(name, "status"))

    def add_port(self) -> str:
        """Add a port to the next tenant, and wait until the southbound database has it."""
        lap, tenant = divmod(self._new_ports, self.size)
        self._new_ports += 1
        self.site.central.commit_and_wait(network.later_vm(tenant, network.VMS + lap))
        return f"vm-N{tenant}-{network.VMS + lap}"

    def settle(self) -> None:
        """Wait until ovn-northd is idle. The servers never are, because of the hosts' probes."""
        assert wait_until(lambda: not self.site.crowd.behind)
        settle(self.northds)

    def northd_times(self, work: Callable[[], object]) -> dict[str, float]:
        """The CPU seconds that each ovn-northd spends on `work` and its consequences."""
        before = {name: self.northds.cpu_s(name) for name in self.northds.running}
        work()
        self.settle()
        return {name: self.northds.cpu_s(name) - before[name] for name in self.northds.running}

    def cut_off(self, member: str) -> None:
        """Cut the power of a southbound member."""
        address = self.sb.addresses[member]
        rules = f"ip daddr {address} drop; ip saddr {address} drop;"
        nft(f"table ip power {{ chain input {{ type filter hook input priority 0; {rules} }}; }}")
        self.sb.node.running[member].kill()
        self.sb.node.stop(member)

    def power_on(self, member: str) -> None:
        reconnect_all()
        self.sb.start(member)


def nft(commands: str) -> None:
    subprocess.run(["nft", "-f", "-"], input=commands, text=True, check=True)


def reconnect_all() -> None:
    """Let the packets of all members pass again. Only an existing table can be deleted."""
    nft("add table ip power; delete table ip power")


def starts(cloud: Cloud) -> Figures:
    """Start ovn-northd over a southbound database that is already right, and then two standbys."""
    first, *standbys = NORTHDS
    # Upstream's ovn-northd rewrites some of pyovn's rows at its first start.
    cloud.start_northd(first)
    cloud.site.central.commit_and_wait([])
    cloud.settle()
    cloud.northds.stop(first)

    cloud.start_northd(first)
    cloud.site.central.commit_and_wait([])
    yield "restart of ovn-northd, s", cloud.northds.cpu_s(first)
    cloud.settle()
    yield "memory of the active ovn-northd, MB", megabytes(cloud.northds, first)

    for name in standbys:
        cloud.start_northd(name)
        assert wait_until(lambda name=name: cloud.ask_northd(name, "sb-connection-status") == "connected")
        settle(cloud.northds, cloud.sb.node, share=0.05)
    yield "start of a standby, s", cloud.northds.cpu_s(standbys[0])
    yield "memory of a standby, MB", megabytes(cloud.northds, standbys[0])


def changes(cloud: Cloud) -> Figures:
    def add_tenant(turn: int) -> None:
        cloud.site.central.commit_and_wait(network.tenant(cloud.size + turn, is_distributed=False))

    active = cloud.active_northd()
    standby = next(name for name in NORTHDS if name != active)
    kinds = {"a new port": lambda _: cloud.add_port(), "a new tenant with a router": add_tenant}
    for title, change in kinds.items():
        times = [cloud.northd_times(lambda turn=turn, change=change: change(turn)) for turn in range(TIMES + 1)]
        yield f"{title}: the active ovn-northd, ms", 1e3 * median(each[active] for each in times[1:])
        yield f"{title}: a standby, ms", 1e3 * median(each[standby] for each in times[1:])


def takeover(cloud: Cloud) -> Figures:
    """The active ovn-northd loses its power, and a standby takes over for the first time."""
    active = cloud.active_northd()
    before = {name: cloud.northds.cpu_s(name) for name in NORTHDS}
    began = time.monotonic()
    # Its connections stay open, and the server has to notice that they are silent.
    cloud.northds.running[active].send_signal(signal.SIGSTOP)
    cloud.add_port()
    spent = {name: cloud.northds.cpu_s(name) - before[name] for name in NORTHDS}
    yield "first takeover until a new port is written: elapsed, s", time.monotonic() - began
    cloud.northds.running[active].kill()
    cloud.northds.stop(active)
    yield "first takeover until a new port is written, s", spent[cloud.active_northd()]
    cloud.settle()


class MembersTime(NamedTuple):
    """CPU seconds of the southbound members."""

    total: float
    follower: float


def first_vms(cloud: Cloud) -> Figures:
    """A real host gets its first VM, while all hosts are connected to the members themselves.

    The host then joins `ref_chassis` of all routers. The total includes the leader's work on that transaction, whose
    size depends on ovn-northd. A follower gets the same record from either, so only the hosts change its time.
    """
    site = cloud.site
    for number, monitors_all in enumerate((True, False), cloud.size + len(network.GATEWAYS)):
        site.new_crowd()
        leader = cloud.sb.node.path / f"{cloud.sb.leader()}.sock"
        clients = cloud.light_hosts(cloud.sb.host_remotes, leader, monitors_all=monitors_all)
        for client in clients:
            # Probes would cost the members more than the VM.
            client.reconnect.probe_interval_s = 0
        cloud.attach(clients)
        name = network.host_name(number)
        host = site.host(name, number, ",".join(cloud.sb.host_remotes), ())
        site.start_controller(host, name)
        assert wait_until(lambda name=name: name in uuids(site.central, "Chassis"))
        settle(host, share=0.1)
        idle_share = members_idle_share(cloud)

        spent = [first_vm(cloud, host, idle_share) for _ in range(TIMES + 1)]
        host.close()
        title = f"a host's first VM, {'with' if monitors_all else 'without'} ovn-monitor-all"
        yield f"{title}: the members, ms", 1e3 * median(each.total for each in spent[1:])
        yield f"{title}: a follower, ms", 1e3 * median(each.follower for each in spent[1:])


def first_vm(cloud: Cloud, host: Host, idle_share: float) -> MembersTime:
    port = cloud.add_port()

    def plug() -> None:
        host.plug([port])
        host.await_installed(port)

    settle(host, share=0.1)
    spent = members_time(cloud, plug, idle_share)
    host.vsctl("del-port", port)
    return spent


def settle_members(cloud: Cloud) -> None:
    cloud.settle()
    settle(cloud.sb.node, share=0.1)


def members_idle_share(cloud: Cloud) -> float:
    """The share of a core that a southbound member needs while nothing changes."""
    settle_members(cloud)
    before = mean(cloud.sb.cpu_s().values())
    time.sleep(IDLE_S)
    return (mean(cloud.sb.cpu_s().values()) - before) / IDLE_S


def members_time(cloud: Cloud, work: Callable[[], object], idle_share: float) -> MembersTime:
    """The CPU seconds for `work` and its consequences, without those that the members spend anyway."""
    settle_members(cloud)
    leader = cloud.sb.leader()
    began = time.monotonic()
    before = cloud.sb.cpu_s()
    work()
    settle_members(cloud)
    idle = idle_share * (time.monotonic() - began)
    spent = {member: after - before[member] - idle for member, after in cloud.sb.cpu_s().items()}
    followers = [seconds for member, seconds in spent.items() if member != leader]
    return MembersTime(sum(spent.values()), mean(followers))


def behind_relays(cloud: Cloud) -> Figures:
    site = cloud.site
    site.new_crowd()
    front = start_relays(site, ",".join(cloud.sb.remotes))
    relays = site.remotes
    light_hosts = partial(cloud.light_hosts, relays, front.path / f"{RELAYS[0]}.sock")
    cloud.attach(light_hosts()[:1])
    yield from rewritten_flows(cloud, front)

    reference = Path(os.environ["PYOVN_REFERENCE"])
    site.hosts = [site.compute_host(number, ",".join(relays), switch=reference) for number in range(REAL_HOSTS)]
    cable(site.hosts)
    cloud.attach(light_hosts())
    warming = Traffic(site.hosts)
    assert wait_until(lambda: warming.received, 60), "the hosts' traffic does not arrive"
    warming.stop()

    traffic = Traffic(site.hosts)
    yield from silent_source(cloud, front.running[RELAYS[0]].pid, front.client(RELAYS[0]))
    yield from silent_leader(cloud, [front.client(name) for name in RELAYS])
    yield "datagrams lost during these failures", traffic.stop()
    yield "datagrams sent", traffic.sent
    yield "peak memory of a relay, MB", megabytes(front, RELAYS[0], "VmHWM")


def rewritten_flows(cloud: Cloud, front: Node) -> Figures:
    """Change `external_ids` of all flows, as upstream's ovn-northd does after an upgrade. One host is connected."""
    crowd = cloud.site.crowd
    before = crowd.counts["bytes"]
    mutation = ["external_ids", "insert", network.pairs({"upgraded": "true"})]
    rewrite = {"op": "mutate", "table": "Logical_Flow", "where": [], "mutations": [mutation]}
    transact(cloud.site.central.sb, sb.SCHEMA, [rewrite])
    for _ in range(2):
        cloud.settle()
        settle(cloud.sb.node, front, share=0.05)
    yield "a host's download when the flows' external_ids change, kB", (crowd.counts["bytes"] - before) / 1e3


def await_mark(cloud: Cloud, servers: list[BlockingClient]) -> None:
    """Write a mark to the southbound leader, and wait until these servers have it."""
    mark = network.pairs({"mark": str(time.monotonic_ns())})
    update = {"op": "update", "table": "SB_Global", "where": [], "row": {"external_ids": mark}}
    transact(cloud.site.central.sb, sb.SCHEMA, [update])
    query = {"op": "select", "table": "SB_Global", "where": [["external_ids", "==", mark]], "columns": ["nb_cfg"]}
    for server in servers:
        assert wait_until(lambda server=server: transact(server, sb.SCHEMA, [query])[0]["rows"])


def silent_source(cloud: Cloud, relay_pid: int, relay: BlockingClient) -> Figures:
    """The follower from which a relay gets its rows loses its power."""
    sockets = subprocess.check_output(["ss", "-Htnp", f"dport = :{cloud.sb.port}"], text=True).splitlines()
    (line,) = [line for line in sockets if f"pid={relay_pid}," in line]
    source = next(member for member, address in cloud.sb.addresses.items() if f"{address}:{cloud.sb.port}" in line)
    if source == cloud.sb.leader():
        cloud.sb.appctl(source, "cluster/failure-test", "transfer-leadership")
        assert wait_until(lambda: cloud.sb.leader() != source)
        cloud.connect_to_leaders()
        cloud.add_port()
        cloud.settle()

    # A relay counts the silence from the last message.
    await_mark(cloud, [relay])
    began = time.monotonic()
    cloud.cut_off(source)
    await_mark(cloud, [relay])
    yield "a relay leaves a silent member: elapsed, s", time.monotonic() - began
    cloud.power_on(source)
    settle(cloud.sb.node, share=0.05)


def silent_leader(cloud: Cloud, relays: list[BlockingClient]) -> Figures:
    """The southbound leader loses its power, so that the lock of ovn-northd is given anew."""
    hosts = cloud.site.hosts
    began = time.monotonic()
    counts = cloud.site.crowd.counts.copy()
    controllers_before = sum(host.cpu_s("agent") for host in hosts)

    def fail_over() -> None:
        cloud.cut_off(cloud.sb.leader())
        cloud.add_port()
        cloud.connect_to_leaders()
        await_mark(cloud, relays)
        elapsed.append(time.monotonic() - began)

    elapsed: list[float] = []
    spent = cloud.northd_times(fail_over)
    title = "the leader loses its power"
    yield f"{title}: elapsed until the relays have a new port, s", elapsed[0]
    yield f"{title}: all ovn-northd, s", sum(spent.values())
    yield f"{title}: a real ovn-controller, s", (sum(host.cpu_s("agent") for host in hosts) - controllers_before) / 2
    yield f"{title}: hosts that downloaded again", (cloud.site.crowd.counts - counts)["downloaded"]


def measured(programs: Path, asked: argparse.Namespace) -> Figures:
    with Site(Shape(asked.hosts, is_distributed=False, monitors_all=True, kept=asked.keep), programs) as site:
        cloud = Cloud(site)
        for part in (starts, changes, takeover, first_vms, behind_relays):
            yield from part(cloud)


def options(kept: Path) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--of", default="", metavar="NAME")
    parser.add_argument("--keep", type=lambda text: Path(text).absolute(), default=kept, metavar="DIR")
    parser.add_argument("--json", action="store_true")
    parser.add_argument("hosts", type=int, nargs="?", default=700)
    asked = parser.parse_args()
    if asked.hosts < network.VMS + REAL_HOSTS:
        parser.error(f"there must be at least {network.VMS + REAL_HOSTS} hosts")
    if "PYOVN_REFERENCE" not in os.environ or os.geteuid():
        parser.error("this benchmark needs root and PYOVN_REFERENCE")
    return asked


def enter_namespace() -> None:
    """Run this program again in a new network namespace, unless it is there already."""
    if IN_NAMESPACE not in os.environ:
        os.environ[IN_NAMESPACE] = "1"
        os.execvp("unshare", ["unshare", "--net", sys.executable, *sys.argv])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


def main() -> None:
    options(Path())
    enter_namespace()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    results = {}
    with TemporaryDirectory(prefix="clusters") as kept:
        asked = options(Path(kept))
        for name, programs in {"ours": OURS, "reference": Path(os.environ["PYOVN_REFERENCE"])}.items():
            if asked.of in name:
                results[name] = list(with_progress(name, measured(programs, asked)))
    print_round(f"{asked.hosts} hosts", results, as_json=asked.json)


if __name__ == "__main__":
    main()
