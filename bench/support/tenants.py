"""A cloud of tenants, as OpenStack and Incus create them, on pyovn's or upstream's daemons. `cloud.py` measures it."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from types import ModuleType
from typing import Any

from host import TIMEOUT_MS, Folder, await_file, cpu_s
from startup import find_program, reached

from pyovn.command_io.blocking import BlockingClient
from pyovn.ovsdb.row import schema_of
from pyovn.schemas import nb, sb, vswitch
from support.reference import transact

PORTS = 20
"""The number of ports of each tenant."""
VMS = 5
"""The number of VMs on each host. Each belongs to a different tenant."""
QUIET = ("-vconsole:off", "--no-chdir")

Figures = Iterator[tuple[str, float]]


def addresses(tenant: int, number: int) -> str:
    """The MAC and IP address of a port; every tenant has its own subnet."""
    high, low = divmod(tenant, 256)
    return f"0a:00:{high:02x}:{low:02x}:00:{number + 2:02x} 10.{high}.{low}.{number + 2}"


def commands(tenant: int) -> Iterator[list[str]]:
    """The 67 commands of `ovn-nbctl` for a router, a switch, its ports with port security, and a port group with two
    ACLs.
    """
    router = f"r{tenant}"
    switch = f"s{tenant}"
    group = f"g{tenant}"
    mac, ip = addresses(tenant, -1).split()
    yield from (["lr-add", router], ["ls-add", switch], ["lrp-add", router, f"{router}-s", mac, f"{ip}/24"])
    yield ["lsp-add-router-port", switch, f"{switch}-r", f"{router}-s"]
    ports = [f"p{tenant}-{number}" for number in range(PORTS)]
    for number, port in enumerate(ports):
        yield ["lsp-add", switch, port]
        yield from (
            [command, port, addresses(tenant, number)] for command in ("lsp-set-addresses", "lsp-set-port-security")
        )
    yield ["pg-add", group, *ports]
    yield ["acl-add", group, "to-lport", "1001", f"outport == @{group} && ip4.src == ${group}_ip4", "allow-related"]
    yield ["acl-add", group, "to-lport", "1000", f"outport == @{group} && ip", "drop"]


def vms_of(host: int, tenants: int) -> list[tuple[int, int]]:
    """The tenant and port number of each VM on a host.

    With ten hosts and more than 50 tenants, the last tenant has no VM on any host.
    """
    return [((host * VMS + vm) % tenants, (host * VMS + vm) // tenants % PORTS) for vm in range(VMS)]


def port_operations(tenant: int, number: int) -> list[dict[str, Any]]:
    """The operations that add a port to a tenant's switch and port group."""
    row = {
        "name": f"p{tenant}-{number}",
        "addresses": addresses(tenant, number),
        "port_security": addresses(tenant, number),
    }
    joins = {"op": "mutate", "mutations": [["ports", "insert", ["named-uuid", "p"]]]}
    return [
        {"op": "insert", "table": "Logical_Switch_Port", "row": row, "uuid-name": "p"},
        joins | {"table": "Logical_Switch", "where": [["name", "==", f"s{tenant}"]]},
        joins | {"table": "Port_Group", "where": [["name", "==", f"g{tenant}"]]},
    ]


def balancer_operations(tenant: int) -> list[dict[str, Any]]:
    """The operations that give a tenant's switch its first load balancer."""
    vips = ["map", [[f"172.30.{tenant >> 8}.{tenant & 255}:80", f"{addresses(tenant, 0).split()[1]}:8080"]]]
    attach = [["load_balancer", "insert", ["named-uuid", "b"]]]
    return [
        {"op": "insert", "table": "Load_Balancer", "row": {"name": f"b{tenant}", "vips": vips}, "uuid-name": "b"},
        {"op": "mutate", "table": "Logical_Switch", "where": [["name", "==", f"s{tenant}"]], "mutations": attach},
    ]


def await_row(client: BlockingClient, database: str, table: str, where: list[Any]) -> None:
    """Wait until a row matches `where`."""
    wait = {
        "op": "wait",
        "table": table,
        "where": where,
        "columns": ["_uuid"],
        "until": "!=",
        "rows": [],
        "timeout": TIMEOUT_MS,
    }
    transact(client, database, [wait])


def await_idle(cpu_s: Callable[[], float]) -> float:
    """Wait until the CPU time that `cpu_s` reports stops growing, and return it."""
    before = -1.0
    while (spent := cpu_s()) - before > 0.002:
        before = spent
        time.sleep(0.3)
    return spent


class Node(Folder):
    """A machine that runs the programs of one directory: pyovn's or upstream's."""

    def __init__(self, path: Path, programs: Path) -> None:
        path.mkdir()
        super().__init__(path)
        self.programs = programs

    def daemon(self, name: str, program: str, *words: str | Path, programs: Path | None = None) -> None:
        """Start a daemon from the machine's own programs, or from those in the directory `programs`."""
        logged = (f"--unixctl={self.path}/{name}.ctl", f"--log-file={self.path}/{name}.log")
        self.start(name, find_program(programs or self.programs, program), *QUIET, *logged, *words)

    def run(self, program: str, *words: str | Path) -> None:
        """Run a program to completion and discard its output."""
        environment = {**os.environ, "OVS_RUNDIR": str(self.path), "OVN_RUNDIR": str(self.path)}
        subprocess.run(
            [find_program(self.programs, program), *words], check=True, env=environment, stdout=subprocess.DEVNULL
        )

    def create(self, name: str, module: ModuleType) -> None:
        """Make an empty database."""
        schema = self.path / f"{name}.schema"
        schema.write_text(json.dumps(schema_of(module).to_json()))
        self.run("ovsdb-tool", "create", self.path / f"{name}.db", schema)

    def remote(self, name: str) -> str:
        """The address at which the server `name` listens."""
        return f"unix:{self.path}/{name}.sock"

    def serve(self, name: str, database: str = "") -> None:
        """Start an ovsdb-server for `database`, by default the file `NAME.db`."""
        self.daemon(name, "ovsdb-server", f"--remote=p{self.remote(name)}", database or self.path / f"{name}.db")

    def client(self, name: str) -> BlockingClient:
        """A connection to a server."""
        await_file(self.path / f"{name}.sock")
        return reached(self.remote(name))

    def cpu_s(self, *names: str) -> float:
        """The total CPU seconds of the named daemons."""
        return sum(cpu_s(self.running[name].pid) for name in names)

    def close(self) -> None:
        for name in reversed(list(self.running)):
            self.stop(name)


class Central(Node):
    """Two database servers and ovn-northd, as `ovn-ctl start_northd` runs them."""

    def begin(self, northbound: Path | None = None) -> None:
        """Start the servers, empty or with a copy of a northbound's file."""
        for name, module in (("nb", nb), ("sb", sb)):
            self.create(name, module)
            if module is nb and northbound is not None:
                shutil.copy(northbound, self.path / "nb.db")
            self.serve(name)
        self.nb, self.sb = self.client("nb"), self.client("sb")

    def nbctl(self, *words: str) -> None:
        self.run("ovn-nbctl", "-vconsole:err", f"--db={self.remote('nb')}", *words)

    def count_up(self, operations: list[dict[str, Any]]) -> int:
        """Commit operations to the northbound and increment `nb_cfg`. Returns the new `nb_cfg`."""
        top = {"table": "NB_Global", "where": []}
        count = top | {"op": "mutate", "mutations": [["nb_cfg", "+=", 1]]}
        read = top | {"op": "select", "columns": ["nb_cfg"]}
        return int(transact(self.nb, nb.SCHEMA, [*operations, count, read])[-1]["rows"][0]["nb_cfg"])

    def commit_and_wait(self, operations: list[dict[str, Any]]) -> None:
        """Change the northbound, and wait until the southbound has it."""
        await_row(self.nb, nb.SCHEMA, "NB_Global", [["sb_cfg", ">=", self.count_up(operations)]])

    def compile(self, southbound: str = "") -> None:
        """Start ovn-northd, and wait until the southbound has everything."""
        self.daemon(
            "northd", "ovn-northd", f"--ovnnb-db={self.remote('nb')}", f"--ovnsb-db={southbound or self.remote('sb')}"
        )
        self.nbctl("--wait=sb", "sync")


class Host(Node):
    """A hypervisor: ovsdb-server, ovs-vswitchd with dummy devices, and ovn-controller."""

    def begin(self, number: int, southbound: str, ports: Sequence[str], *, has_tunnels: bool = False) -> None:
        """Start ovsdb-server and ovs-vswitchd, but not ovn-controller. Without `has_tunnels`, these are dummies."""
        self.create("db", vswitch)
        self.serve("db")
        self.db = self.client("db")
        settings = {"system-id": f"host{number}", "ovn-encap-type": "geneve", "ovn-encap-ip": f"192.0.2.{number + 1}"}
        self.vsctl(
            "--no-wait",
            "init",
            "--",
            "set",
            "Open_vSwitch",
            ".",
            *(f"external_ids:{key}={settings[key]}" for key in settings),
        )
        self.point_to(southbound)
        dummies = "system" if has_tunnels else "override"
        self.daemon("switch", "ovs-vswitchd", f"--enable-dummy={dummies}", "--disable-system", self.remote("db"))
        self.vsctl("add-br", "br-int", "--", "set", "Bridge", "br-int", "fail_mode=secure")
        if ports:
            self.plug(ports)

    def vsctl(self, *words: str) -> None:
        self.run("ovs-vsctl", f"--db={self.remote('db')}", *words)

    def point_to(self, southbound: str) -> None:
        """Set `ovn-remote`, the address of the southbound database."""
        self.vsctl("--no-wait", "set", "Open_vSwitch", ".", f'external_ids:ovn-remote="{southbound}"')

    def plug(self, ports: Sequence[str]) -> None:
        """Add an interface for each port."""
        each = "-- add-port br-int {0} -- set Interface {0} type=dummy external_ids:iface-id={0}"
        self.vsctl(*(word for port in ports for word in each.format(port).split()))

    def await_installed(self, port: str) -> None:
        """Wait until ovn-controller has set `ovn-installed` on a port's interface."""
        installed = ["external_ids", "includes", ["map", [["ovn-installed", "true"]]]]
        await_row(self.db, vswitch.SCHEMA, "Interface", [["name", "==", port], installed])
