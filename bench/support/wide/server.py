"""The database server under the requests of a cloud's software, on a campus."""

from __future__ import annotations

import socket
import ssl
from contextlib import ExitStack, closing
from typing import Any

from pyovn.command_io.blocking import BlockingClient, connect
from support.wide.shapes import Shape, campus, insert, mac, mutate, named, neutron_ids, reverted, select, update
from support.wide.site import Group, Site

TIMES = 100
PORT = "Logical_Switch_Port"


def set_up(site: Site, shape: Shape) -> None:
    site.run("ovs-pki --dir=pki --log=pki.log init")
    site.run("ovs-pki --dir=pki --log=pki.log req+sign own switch")
    site.serve("nb", "--private-key=own-privkey.pem --certificate=own-cert.pem --ca-cert=pki/switchca/cacert.pem")
    site.transact("nb", campus(shape))


GROUP = Group("server", set_up)


def watcher(site: Site, *tables: str) -> BlockingClient:
    client = site.connect("ovnnb_db.sock")
    client.call("monitor_cond", ["OVN_Northbound", None, {table: [{}] for table in tables}])
    return client


def create_and_delete_ports(site: Site) -> None:
    deletions = []
    with site.timed("create", "nb"):
        for n in range(TIMES):
            port = insert(PORT, "new", name=f"new{n}", addresses=mac(n, 6), external_ids=neutron_ids(n))
            joining = [port, mutate("Logical_Switch", "sw0", "ports", "&new")]
            results = site.transact("nb", [*joining, mutate("Port_Group", "all", "ports", "&new")])
            deletions.append(reverted(joining, results))
    with site.timed("delete", "nb"):
        for deletion in deletions:
            site.transact("nb", deletion)


@GROUP.case(f"{TIMES} ports, one by one, in the group of all")
def ports(site: Site, shape: Shape) -> None:
    create_and_delete_ports(site)


@GROUP.case(f"{TIMES} ports, one by one, with three monitors")
def watched_ports(site: Site, shape: Shape) -> None:
    with ExitStack() as clients:
        for _ in range(3):
            clients.enter_context(closing(watcher(site, PORT, "Logical_Switch", "Port_Group")))
        create_and_delete_ports(site)


@GROUP.case(f"{TIMES} updates with a wait")
def updates(site: Site, shape: Shape) -> None:
    with site.timed("", "nb"):
        for n in range(TIMES):
            name = f"vm{n % shape.size}"
            guard = {**select(PORT, named(name), "name"), "op": "wait", "until": "==", "rows": [{"name": name}]}
            ids = neutron_ids(n) | {"neutron:revision_number": "5"}
            site.transact("nb", [guard | {"timeout": 0}, update(PORT, name, external_ids=ids)])


def selects(title: str, table: str, where: list[Any]) -> None:
    @GROUP.case(f"{TIMES} selects {title}")
    def case(site: Site, shape: Shape) -> None:
        with site.timed("", "nb") as step:
            for _ in range(TIMES):
                step.outcome = len(site.transact("nb", [select(table, where, "_uuid")])[0]["rows"])


selects("by name", PORT, named("vm7"))
selects("by a key of a map", PORT, [["external_ids", "includes", ["map", [["neutron:port_name", "port-7"]]]]])
selects("by a comparison", "ACL", [["priority", "<", 1002]])


@GROUP.case("a client downloads all ports")
def download(site: Site, shape: Shape) -> None:
    with site.timed("", "nb"):
        watcher(site, PORT).close()


@GROUP.case("compaction")
def compaction(site: Site, shape: Shape) -> None:
    with site.timed("", "nb"), closing(site.connect("nb.ctl")) as control:
        control.call("ovsdb-server/compact", [])


@GROUP.case("TLS")
def tls(site: Site, shape: Shape) -> None:
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    with closing(site.connect("nb.ctl")) as control:
        control.call("ovsdb-server/add-remote", [f"pssl:{port}:127.0.0.1"])
    context = ssl.create_default_context(cafile=site.folder / "pki/switchca/cacert.pem")
    context.check_hostname = False
    context.verify_flags = ssl.VERIFY_DEFAULT
    context.load_cert_chain(site.folder / "own-cert.pem", site.folder / "own-privkey.pem")

    def ask(request: dict[str, Any]) -> None:
        with closing(connect(f"ssl:127.0.0.1:{port}", secure=lambda sock, _: context.wrap_socket(sock))) as client:
            client.call("transact", ["OVN_Northbound", request])

    with site.timed("20 connections", "nb"):
        for _ in range(20):
            ask(select(PORT, named("vm7"), "_uuid"))
    with site.timed("select all ports", "nb"):
        ask(select(PORT, [], "_uuid", "name", "addresses", "external_ids"))
