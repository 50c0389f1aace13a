"""The tenants of `cloud.py`, with floating IPs and with routers on one provider network, measured while other tenants
make changes.
"""

from __future__ import annotations

import queue
import socket
import statistics
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from threading import Thread
from typing import Any

from host import TIMEOUT_MS

from pyovn.schemas import nb, sb, vswitch
from support.reference import resident_megabytes, transact
from support.tenants import PORTS, Central, Figures, Host, Node, addresses, await_idle, port_operations, vms_of

GATEWAYS = ("gw1", "gw2")
DELAY_S = 0.3
CHANGES_A_SECOND = 10
QUIET_CHANGES = 40
PORTS_A_ROUND = 250
SETTERS = ("lsp-set-addresses", "lsp-set-port-security")
Json = list[dict[str, Any]]


def network_commands() -> list[list[str]]:
    """The commands of `ovn-nbctl` for the provider network."""
    quiet = ["set", "Logical_Switch", "pub", "other_config:broadcast-arps-to-all-routers=false"]
    return [["ls-add", "pub"], quiet, ["lsp-add-localnet-port", "pub", "pub-net", "phys"]]


def outside(number: int) -> tuple[str, str]:
    """The n-th pair of a MAC and an IP address on the provider network."""
    high, low = divmod(number + 2, 256)
    return f"0e:00:00:00:{high:02x}:{low:02x}", f"172.16.{high}.{low}"


def _insert(table: str, name: str, /, **row: Any) -> dict[str, Any]:
    return {"op": "insert", "table": table, "row": row, "uuid-name": name}


def _join(table: str, owner: str, column: str, name: str) -> dict[str, Any]:
    return {
        "op": "mutate",
        "table": table,
        "where": [["name", "==", owner]],
        "mutations": [[column, "insert", ["named-uuid", name]]],
    }


def gateway_operations(tenant: int) -> Json:
    """Attach a tenant's router to the provider network, with SNAT and the options that Neutron sets."""
    router = f"r{tenant}"
    mac, ip = outside(tenant)
    options = ["map", [["always_learn_from_arp_request", "false"], ["dynamic_neigh_routers", "true"]]]
    ranked = GATEWAYS if tenant % 2 else GATEWAYS[::-1]
    hosts = ["set", [["named-uuid", f"{name}_{tenant}"] for name in ranked]]
    link = {
        "type": "router",
        "addresses": "router",
        "options": ["map", [["router-port", f"{router}-pub"], ["nat-addresses", "router"]]],
    }
    return [
        *(
            _insert("Gateway_Chassis", f"{name}_{tenant}", name=f"{router}-{name}", chassis_name=name, priority=rank)
            for rank, name in enumerate(ranked)
        ),
        _insert(
            "Logical_Router_Port",
            f"o{tenant}",
            name=f"{router}-pub",
            mac=mac,
            networks=f"{ip}/16",
            gateway_chassis=hosts,
        ),
        _insert("NAT", f"n{tenant}", type="snat", external_ip=ip, logical_ip=f"{addresses(tenant, -2).split()[1]}/24"),
        _insert("Logical_Switch_Port", f"l{tenant}", name=f"pub-{router}", **link),
        {"op": "update", "table": "Logical_Router", "where": [["name", "==", router]], "row": {"options": options}},
        _join("Logical_Router", router, "ports", f"o{tenant}"),
        _join("Logical_Router", router, "nat", f"n{tenant}"),
        _join("Logical_Switch", "pub", "ports", f"l{tenant}"),
    ]


def floating_operations(tenant: int, port: int) -> Json:
    """The operations that give a tenant's port number `port` a distributed floating IP."""
    mac, ip = outside(8192 * (port + 1) + tenant)
    inside = {"logical_port": f"p{tenant}-{port}", "logical_ip": addresses(tenant, port).split()[1]}
    row = _insert("NAT", f"f{tenant}", type="dnat_and_snat", external_ip=ip, external_mac=mac, **inside)
    return [row, _join("Logical_Router", f"r{tenant}", "nat", f"f{tenant}")]


def acl_operations(tenant: int, number: int) -> Json:
    """The operations that add a new address set, and an ACL that refers to it, for a tenant."""
    name = f"a{tenant}_{number}"
    match = f"outport == @g{tenant} && ip4.src == ${name} && tcp.dst == {1000 + number}"
    acl = _insert("ACL", "a", direction="to-lport", priority=1002, match=match, action="drop")
    return [
        _insert("Address_Set", "s", name=name, addresses="192.0.2.0/24"),
        acl,
        _join("Port_Group", f"g{tenant}", "acls", "a"),
    ]


def foreign_changes(tenants: int) -> Iterator[Json]:
    """An endless cycle of changes by the upper half of the tenants: a router on the provider network, a floating IP, an
    ACL, two ports.
    """
    half = tenants // 2
    for number in count():
        tenant = half + number % half
        again = number // half
        yield [_insert("Logical_Router", "r", name=f"r{tenants + number}"), *gateway_operations(tenants + number)]
        yield floating_operations(tenant, 1 + again)
        yield acl_operations(tenant, again)
        yield from (port_operations(tenant, PORTS + 2 * again + more) for more in range(2))


class Proxy:
    """A Unix socket proxy that delays the server's messages by `delay_s` and counts the client's bytes."""

    def __init__(self, path: Path, remote: str) -> None:
        self.remote = f"unix:{path}"
        self.delay_s = 0.0
        self.sent = 0
        self._listener = socket.socket(socket.AF_UNIX)
        self._listener.bind(str(path))
        self._listener.listen()
        _background(self._accept, remote.removeprefix("unix:"))

    def _accept(self, path: str) -> None:
        while True:
            client = self._listener.accept()[0]
            server = socket.socket(socket.AF_UNIX)
            server.connect(path)
            line: queue.Queue[tuple[float, bytes]] = queue.Queue()
            _background(self._forward, client, server)
            _background(self._receive, server, line)
            _background(self._deliver, line, client)

    def _forward(self, client: socket.socket, server: socket.socket) -> None:
        while data := client.recv(1 << 20):
            self.sent += len(data)
            server.sendall(data)
        server.shutdown(socket.SHUT_RDWR)

    def _receive(self, server: socket.socket, line: queue.Queue[tuple[float, bytes]]) -> None:
        while data := server.recv(1 << 20):
            line.put((time.time() + self.delay_s, data))

    def _deliver(self, line: queue.Queue[tuple[float, bytes]], client: socket.socket) -> None:
        while True:
            due, data = line.get()
            time.sleep(max(0.0, due - time.time()))
            client.sendall(data)


def _background(function: Callable[..., None], *arguments: object) -> None:
    def run() -> None:
        with suppress(OSError):
            function(*arguments)

    Thread(target=run, daemon=True).start()


class Arrivals:
    """Records when a column of one database row reaches each value of `nb_cfg`."""

    def __init__(self, node: Node, server: str, database: str, row: dict[str, Any], read: Callable[[Any], int]) -> None:
        self._times: list[tuple[int, float]] = []
        self._node = node
        self._server = server
        self._database = database
        self._row = row
        self._read = read

    def follow(self, last: int) -> None:
        """Record the time of each change of the column until its value is at least `last`."""
        select = {"op": "select", **self._row}
        with closing(self._node.client(self._server)) as client:
            operations = [select]
            while not self._times or self._times[-1][0] < last:
                rows = transact(client, self._database, operations)[-1]["rows"]
                self._times.append((self._read(*rows[0].values()), time.time()))
                operations = [{"op": "wait", **self._row, "until": "!=", "rows": rows, "timeout": TIMEOUT_MS}, select]

    def of(self, cfg: int) -> float:
        """The time at which the column first reached `cfg`."""
        return next(at for reached, at in self._times if reached >= cfg)


def _acknowledgements(host: Host) -> Arrivals:
    row = {"table": "Bridge", "where": [["name", "==", "br-int"]], "columns": ["external_ids"]}
    return Arrivals(host, "db", vswitch.SCHEMA, row, lambda ids: int(dict(ids[1]).get("ovn-nb-cfg", 0)))


def _installed_at(host: Host, port: str) -> float:
    host.await_installed(port)
    select = {"op": "select", "table": "Interface", "where": [["name", "==", port]], "columns": ["external_ids"]}
    return (
        int(dict(transact(host.db, vswitch.SCHEMA, [select])[0]["rows"][0]["external_ids"][1])["ovn-installed-ts"])
        / 1000
    )


@dataclass
class Probe:
    """A timed change for each host's first tenant: a new port with the number `port`, or an ACL if that is None."""

    cfg: int
    committed_at: float
    port: int | None


class Churn:
    """Measures how other tenants' changes affect two hosts.

    In `delays`, the second host gets its southbound messages late.
    """

    def __init__(self, central: Central, hosts: Sequence[Host], proxies: Sequence[Proxy], tenants: int) -> None:
        self._central = central
        self._hosts = hosts
        self._proxies = proxies
        self._own = [vms_of(number, tenants)[0][0] for number in range(len(hosts))]
        self._changes = foreign_changes(tenants)

    def _rest(self) -> None:
        self._central.nbctl("--wait=sb", "sync")
        await_idle(
            lambda: self._central.cpu_s(*self._central.running) + sum(host.cpu_s("agent") for host in self._hosts)
        )

    def costs(self) -> Figures:
        """Measure the traffic and CPU time that a change by another tenant causes."""
        self._rest()
        server = self._central.cpu_s("sb")
        agent = self._hosts[0].cpu_s("agent")
        sent = self._proxies[0].sent
        for _ in range(QUIET_CHANGES):
            transact(self._central.nb, nb.SCHEMA, next(self._changes))
            time.sleep(1 / CHANGES_A_SECOND)
        self._rest()
        yield "a foreign change: bytes from a host", (self._proxies[0].sent - sent) / QUIET_CHANGES
        yield "  CPU of the southbound server, ms", 1e3 * (self._central.cpu_s("sb") - server) / QUIET_CHANGES
        yield "  CPU of ovn-controller, ms", 1e3 * (self._hosts[0].cpu_s("agent") - agent) / QUIET_CHANGES

    def delays(self, seconds: int) -> Figures:
        """Measure how long new ACLs and ports take to be installed: one of each per second and host, while other
        tenants make changes.
        """
        for host, tenant in zip(self._hosts, self._own):
            host.plug([f"p{tenant}-{PORTS + number}" for number in range(seconds)])
        self._rest()
        first = self._central.count_up([]) + 1
        self._proxies[1].delay_s = DELAY_S
        southbound = Arrivals(
            self._central, "sb", sb.SCHEMA, {"table": "SB_Global", "where": [], "columns": ["nb_cfg"]}, int
        )
        acknowledged = list(map(_acknowledgements, self._hosts))
        threads = [Thread(target=each.follow, args=(first + 2 * seconds - 1,)) for each in (southbound, *acknowledged)]
        for thread in threads:
            thread.start()
        probes = list(self._probes(seconds))
        for thread in threads:
            thread.join()
        commits = {
            "northbound": [each.committed_at for each in probes],
            "southbound": [southbound.of(each.cfg) for each in probes],
        }
        for title, host, tenant, arrivals in zip(
            ("", f", {1e3 * DELAY_S:.0f} ms delay"), self._hosts, self._own, acknowledged
        ):
            done = [
                arrivals.of(each.cfg) if each.port is None else _installed_at(host, f"p{tenant}-{each.port}")
                for each in probes
            ]
            for since, starts in commits.items():
                spent = sorted(end - start for start, end in zip(starts, done))
                yield f"an ACL or port, from the {since}{title}, p50, ms", 1e3 * statistics.median(spent)
                yield "  p99, ms", 1e3 * spent[int(0.99 * (len(spent) - 1))]
        self._proxies[1].delay_s = 0.0

    def _probes(self, seconds: int) -> Iterator[Probe]:
        start = time.time()
        pause = CHANGES_A_SECOND // 2
        for step in range(2 * seconds * pause):
            time.sleep(max(0.0, start + step / CHANGES_A_SECOND - time.time()))
            transact(self._central.nb, nb.SCHEMA, next(self._changes))
            if step % pause == 0:
                number, is_port = divmod(step // pause, 2)
                made = [
                    port_operations(tenant, PORTS + number) if is_port else acl_operations(tenant, number)
                    for tenant in self._own
                ]
                for operations in made[:-1]:
                    transact(self._central.nb, nb.SCHEMA, operations)
                yield Probe(self._central.count_up(made[-1]), time.time(), PORTS + number if is_port else None)


def turnover(central: Central, host: Host, tenant: int, ports: int) -> Figures:
    """Add and remove `ports` ports with new addresses on a host.

    Yields ovn-controller's memory after a fifth of the ports and at the end.
    """
    rounds = max(ports // PORTS_A_ROUND, 5)
    for done in range(1, rounds + 1):
        names = [f"t{done}-{number}" for number in range(PORTS_A_ROUND)]
        commands: list[str] = []
        for number, name in enumerate(names):
            words = [
                ("lsp-add", f"s{tenant}", name),
                *((command, name, addresses(done, number)) for command in SETTERS),
            ]
            commands += (word for command in words for word in ("--", *command))
        central.nbctl(*commands)
        host.plug(names)
        for name in names:
            host.await_installed(name)
        host.vsctl(*(word for name in names for word in ("--", "del-port", name)))
        central.nbctl(*(word for name in names for word in ("--", "lsp-del", name)))
        if done in (rounds // 5, rounds):
            await_idle(lambda: host.cpu_s("agent"))
            yield (
                f"ovn-controller's memory after {done * PORTS_A_ROUND} ports came and went, MB",
                resident_megabytes(host.running["agent"].pid),
            )
