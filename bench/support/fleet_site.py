"""The daemons of `fleet.py`: the central node, real hosts and light clients, with TLS and RBAC between them."""

from __future__ import annotations

import json
import re
import shutil
import socket
import ssl
import subprocess
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from itertools import cycle, islice
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple

from host import OURS, cpu_s

from pyovn.ovsdb.engine.history import NO_TRANSACTION
from pyovn.ovsdb.protocol.reconnect import Reconnect, shuffled
from pyovn.schemas import nb, sb
from support import fleet_network as network
from support.crowd import Asked, Client, Crowd, asked
from support.fleet_recording import Recorder, Rotation, Steps
from support.reference import transact
from support.tenants import Central, Host, Node

PATIENCE_S = 900.0
PING_S = 0.03
ROLE = "ovn-controller"


class Shape(NamedTuple):
    """`kept` is a directory for the databases, certificates and recordings, which are made on first use."""

    hosts: int
    is_distributed: bool
    monitors_all: bool
    kept: Path

    @property
    def folder(self) -> Path:
        return self.kept / f"{self.hosts}{'-distributed' * self.is_distributed}"


def wait_until(condition: Callable[[], object], seconds: float = PATIENCE_S) -> bool:
    end = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > end:
            return False
        time.sleep(0.05)
    return True


def settle(*nodes: Node, share: float = 0.01, names: Sequence[str] = ()) -> None:
    """Wait until the daemons, or those with these names, have twice in a row used less than `share` of a core, and none
    is running.
    """
    pids = [process.pid for node in nodes for name, process in node.running.items() if name in names or not names]

    def is_calm() -> bool:
        before = sum(map(cpu_s, pids))
        time.sleep(0.2)
        states = [Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] for pid in pids]
        return sum(map(cpu_s, pids)) - before < 0.2 * share and not {"R", "D"} & set(states)

    assert wait_until(lambda: is_calm() and is_calm()), "the daemons do not come to rest"


def megabytes(node: Node, name: str, field: str = "VmRSS") -> float:
    found = re.search(rf"{field}:\s*(\d+)", Path(f"/proc/{node.running[name].pid}/status").read_text())
    assert found
    return int(found[1]) / 1024


def free_port() -> int:
    """A port below those of outgoing connections, so that none of them takes it while its server restarts."""
    for port in range(20_000 + time.monotonic_ns() % 10_000, 32_000):
        with socket.socket() as sock:
            if sock.connect_ex(("127.0.0.1", port)):
                return port
    raise OSError("no free port")


class Certificates:
    """A certificate for each name. All have the same key, which saves minutes and makes no handshake cheaper."""

    def __init__(self, folder: Path) -> None:
        self.key = folder / "key.pem"
        self.authority = folder / "authority.pem"
        if not self.authority.exists():
            folder.mkdir(parents=True, exist_ok=True)
            self._request("authority", "-newkey", "rsa:2048", "-nodes", "-keyout", folder / "authority-key.pem")
            subprocess.run(["openssl", "genrsa", "-out", self.key, "2048"], check=True, capture_output=True)

    def _request(self, name: str, *words: str | Path) -> None:
        command = (
            "openssl",
            "req",
            "-x509",
            "-days",
            "3650",
            "-subj",
            f"/CN={name}",
            "-out",
            self.key.with_name(f"{name}.pem"),
        )
        subprocess.run([*command, *words], check=True, capture_output=True)

    def file(self, name: str) -> Path:
        file = self.key.with_name(f"{name}.pem")
        if not file.exists():
            self._request(
                name, "-key", self.key, "-CA", self.authority, "-CAkey", self.key.with_name("authority-key.pem")
            )
        return file

    def options(self, name: str) -> list[str]:
        return [f"--private-key={self.key}", f"--certificate={self.file(name)}", f"--ca-cert={self.authority}"]

    def context(self, name: str) -> ssl.SSLContext:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = False
        context.load_verify_locations(self.authority)
        context.load_cert_chain(self.file(name), self.key)
        return context


def select(central: Central, table: str, *columns: str) -> list[dict[str, Any]]:
    rows: list[dict[str, Any]] = transact(
        central.sb, sb.SCHEMA, [{"op": "select", "table": table, "where": [], "columns": columns}]
    )[0]["rows"]
    return rows


def uuids(central: Central, table: str, column: str = "name") -> dict[str, Any]:
    return {row[column]: row["_uuid"] for row in select(central, table, column, "_uuid")}


def build(shape: Shape) -> None:
    """Write both databases, with all hosts registered and all ports bound."""
    if (shape.folder / "sb.db").exists():
        return
    with TemporaryDirectory(prefix="fleet") as work, closing(Central(Path(work, "central"), OURS)) as central:
        central.begin()
        transact(central.nb, nb.SCHEMA, network.northbound(shape.hosts, is_distributed=shape.is_distributed))
        for number, name in enumerate([*map(network.host_name, range(shape.hosts)), *network.GATEWAYS]):
            transact(central.sb, sb.SCHEMA, network.chassis(name, number))
        central.compile()
        chassis = uuids(central, "Chassis")
        places = network.placement(shape.hosts)
        bound = [
            network.update("Port_Binding", "logical_port", port, chassis=chassis[host], up=True)
            for port, host in places.items()
        ]
        transact(central.sb, sb.SCHEMA, bound)
        settle(central)
        shape.folder.mkdir(parents=True, exist_ok=True)
        for name in ("nb", "sb"):
            central.run("ovs-appctl", "-t", central.path / f"{name}.ctl", "ovsdb-server/compact")
            shutil.copy(central.path / f"{name}.db", shape.folder)


class Site(ExitStack):
    """The cloud with the southbound server and the hosts of one implementation.

    The northbound server and ovn-northd are pyovn's.
    """

    def __init__(self, shape: Shape, programs: Path) -> None:
        super().__init__()
        build(shape)
        self.shape = shape
        self.programs = programs
        self.work = Path(self.enter_context(TemporaryDirectory(prefix="fleet")))
        self.certificates = Certificates(shape.kept / "certificates")
        self.central = self.enter_context(closing(Central(self.work / "central", OURS)))
        self.server = self.node("server", programs)
        self.hosts: list[Host] = []
        self.crowd = Crowd()
        self.callback(lambda: self.crowd.close())
        self.port = free_port()
        self.remotes = [f"ssl:127.0.0.1:{self.port}"]
        self.longest_silence_s = 0.0
        self._steps: dict[tuple[str, int, bool], list[list[Asked]]] = {}
        self._recorded: dict[str, Steps] = {}

    def node(self, name: str, programs: Path) -> Node:
        return self.enter_context(closing(Node(self.work / name, programs)))

    def begin(self) -> None:
        """Start the servers and ovn-northd."""
        shutil.copy(self.shape.folder / "nb.db", self.central.path)
        shutil.copy(self.shape.folder / "sb.db", self.server.path)
        self.central.serve("nb")
        self.central.nb = self.central.client("nb")
        self.serve()
        listener = network.insert("Connection", "c", target=f"pssl:{self.port}:127.0.0.1", role=ROLE)
        use = {"op": "update", "table": "SB_Global", "where": [], "row": {"connections": network.named("c")}}
        transact(self.central.sb, sb.SCHEMA, [listener, use])
        self.central.compile(self.server.remote("sb"))
        self._rotate = Rotation(lambda *words: select(self.central, *words), self.shape.hosts)

    def serve(self) -> None:
        """Start the southbound server as `ovn-ctl` does."""
        remotes = f"--remote=p{self.server.remote('sb')}", f"--remote=db:{sb.SCHEMA},SB_Global,connections"
        options = [*self.certificates.options("central"), *(["--keep-history"] if self.programs == OURS else [])]
        self.server.daemon("sb", "ovsdb-server", *remotes, *options, self.server.path / "sb.db")
        self.central.sb = self.server.client("sb")
        select(self.central, "SB_Global", "nb_cfg")

    def host(self, name: str, number: int, remote: str, ports: Sequence[str], switch: Path | None = None) -> Host:
        """Start a real host's database and switch.

        `switch` names another directory for these two programs. That switch also has real tunnels, to carry traffic.
        """
        folder = self.work / f"{name}-{time.monotonic_ns()}"
        host = self.enter_context(closing(Host(folder, switch or self.programs)))
        host.begin(0, remote, ports, has_tunnels=switch is not None)
        settings = {
            "system-id": name,
            "hostname": name,
            "ovn-encap-ip": network.encap_ip(number),
            "ovn-bridge-mappings": "public:br-ex",
            "ovn-monitor-all": str(self.shape.monitors_all).lower(),
        }
        host.vsctl(
            "add-br",
            "br-ex",
            "--",
            "set",
            "Open_vSwitch",
            ".",
            *(f"external_ids:{key}={value}" for key, value in settings.items()),
        )
        return host

    def start_controller(self, host: Host, name: str) -> None:
        host.daemon(
            "agent", "ovn-controller", *self.certificates.options(name), host.remote("db"), programs=self.programs
        )

    def compute_host(self, number: int, remote: str, switch: Path | None = None) -> Host:
        """Start a real compute host, and wait until its ports are up."""
        name = network.host_name(number)
        ports = network.vms_of(number, self.shape.hosts)
        host = self.host(name, number, remote, ports, switch)
        self.start_controller(host, name)
        for port in ports:
            host.await_installed(port)
        settle(host, names=["agent"], share=0.05)
        return host

    def record(self, server: Path | None = None, kind: str = "") -> None:
        """Read the requests of host 0 at its start and after a lost connection. The first run records them.

        They depend on the kind of server. `server` is the socket of another one than the site's, and `kind` names it.
        """
        implementation = "ours" if self.programs == OURS else "reference"
        file = self.shape.folder / f"{implementation}{kind}{'-all' * self.shape.monitors_all}.json"
        if not file.exists():
            proxy = self.work / f"{file.stem}.proxy"
            recorder = Recorder(proxy, server or self.server.path / "sb.sock")
            host = self.compute_host(0, f"unix:{proxy}")
            recorder.cut()
            assert wait_until(lambda: "monitor_cond_since" in str(recorder.connections[1:]))
            settle(host, self.server, names=["agent", "sb"], share=0.05)
            host.close()
            file.write_text(json.dumps({"cold": recorder.connections[0], "again": recorder.connections[1]}))
        self._steps = {}
        self._recorded = json.loads(file.read_text())
        for step in self._recorded["again"]:
            for request in step:
                if request["method"] == "monitor_cond_since":
                    request["params"][3] = NO_TRANSACTION

    def light_hosts(self, real: int, count: int) -> list[int]:
        """The numbers of `count` hosts that are not real, or of all for 0."""
        return list(islice(cycle(range(real, self.shape.hosts)), count or self.shape.hosts - real))

    def client(self, number: int, kind: str = "again", *, has_rows: bool = True) -> Client:
        """A light client that begins with the requests `cold` or `again`.

        Without `has_rows`, it asks only for later changes.
        """
        name = network.host_name(number)
        first = self._steps_of(kind, number, has_rows)
        again = self._steps_of("again", number, has_rows)
        return Client(self.certificates.context(name), Reconnect(shuffled(self.remotes, name)), first, again)

    def _steps_of(self, kind: str, number: int, has_rows: bool) -> list[list[Asked]]:
        if (kind, number, has_rows) not in self._steps:
            steps = [
                [asked(request, self._rotate(request, number)) for request in step] for step in self._recorded[kind]
            ]
            self._steps[kind, number, has_rows] = steps if has_rows else [[*map(_without_rows, step)] for step in steps]
        return self._steps[kind, number, has_rows]

    def new_crowd(self, clients: Sequence[Client] = ()) -> None:
        self.crowd.close()
        self.crowd = Crowd()
        for client in clients:
            self.crowd.add(client)

    def lost_connections(self) -> int:
        """How often light clients and real hosts have given up on a connection, or were dropped."""
        real = sum(
            (host.path / "agent.log").read_text(errors="replace").count("no response to inactivity probe")
            for host in self.hosts
        )
        return real + self.crowd.counts["probe timeout"] + self.crowd.counts["error"]

    @contextmanager
    def probed(self, node: Node, name: str) -> Iterator[None]:
        """Send echo requests to a server during the block.

        `longest_silence_s` becomes the most CPU time that it spends before a reply.
        """
        pid = node.running[name].pid
        client = node.client(name)
        is_over = threading.Event()
        self.longest_silence_s = 0.0

        def ping() -> None:
            while not is_over.wait(PING_S):
                before = cpu_s(pid)
                client.call("echo", [])
                self.longest_silence_s = max(self.longest_silence_s, cpu_s(pid) - before)

        thread = threading.Thread(target=ping)
        thread.start()
        try:
            yield
        finally:
            is_over.set()
            thread.join()
            client.close()


def _without_rows(request: Asked) -> Asked:
    if not request.monitor:
        return request
    return request._replace(text=request.text.replace(b'"columns":', b'"select":{"initial":false},"columns":'))
