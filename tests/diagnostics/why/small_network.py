"""The small network on which mistakes are made, and what works on it before.

vm1 10.0.1.2 on node1 ─ web ─ r1 ─ db ─ vm2 10.0.2.2 on node2
vm3 10.0.1.3 on node2 ─┘      │
                            outside ─ physical network physnet1 ─ outside 172.16.0.254, behind it 1.1.1.1
"""

from __future__ import annotations

import json
import shlex
from collections.abc import Iterator
from typing import Any, NamedTuple

from pyovn.lab import Network
from pyovn.lab.cloud import Cloud
from pyovn.ovsdb.row import tables_of
from pyovn.schemas import nb
from tests.diagnostics.fixes import filled

BASE = """
lr-add r1
ls-add web
ls-add db
ls-add outside
lrp-add r1 r1-web 02:00:00:00:01:01 10.0.1.1/24
lrp-add r1 r1-db 02:00:00:00:02:01 10.0.2.1/24
lrp-add r1 r1-outside 02:00:00:00:03:01 172.16.0.1/24
lsp-add-router-port web web-r1 r1-web
lsp-add-router-port db db-r1 r1-db
lsp-add-router-port outside outside-r1 r1-outside
lsp-add-localnet-port outside outside-physical physnet1
lrp-set-gateway-chassis r1-outside node1
lr-nat-add r1 snat 172.16.0.1 10.0.0.0/16
lr-route-add r1 0.0.0.0/0 172.16.0.254
lsp-add web vm1 -- lsp-set-addresses vm1 '02:00:00:00:01:02 10.0.1.2'
lsp-add db vm2 -- lsp-set-addresses vm2 '02:00:00:00:02:02 10.0.2.2'
lsp-add web vm3 -- lsp-set-addresses vm3 '02:00:00:00:01:03 10.0.1.3'
"""

VMS = (("node1", "vm1", 1, 2), ("node2", "vm2", 2, 2), ("node2", "vm3", 1, 3))
Rows = dict[tuple[str, str], dict[str, Any]]
HOST_SETTINGS = {"Open_vSwitch": "external_ids", "Bridge": "datapath_type", "Interface": "external_ids"}
"""The column that tests change in each table of a host's database."""


class Snapshot(NamedTuple):
    northbound: Rows
    hosts: dict[str, Rows]


def in_lab() -> Network:
    """Build the network in a lab, without any mistake. Every VM serves files on port 80."""
    net = Network()
    net.node("node1", "192.168.0.1", central=True)
    net.node("node2", "192.168.0.2")
    net.overlay()
    build(net)
    for node, name, *_ in VMS:
        net.must(node, f"ip netns exec {name} python3 -m http.server 80 &")
    return net


def build(net: Cloud) -> None:
    """Build the network on two hosts, simulated or real."""
    net.connect_outside("172.16.0.254/24")
    net.must("outside", "ip addr add 1.1.1.1/32 dev eth0")
    for node in net.hosts():
        net.must(node, "ovs-vsctl set Open_vSwitch . external_ids:ovn-bridge-mappings=physnet1:br-ex")
    net.must("node1", f"ovn-nbctl {' -- '.join(BASE.strip().splitlines())}")
    for node, name, subnet, last in VMS:
        net.must(
            node, f"ovs-vsctl add-port br-int {name} -- set interface {name} type=internal external_ids:iface-id={name}"
        )
        net.must(node, f"ip netns add {name} && ip link set {name} netns {name}")
        device = f"link set {name} address 02:00:00:00:0{subnet}:0{last}", f"link set {name} up"
        for words in (
            *device,
            f"addr add 10.0.{subnet}.{last}/24 dev {name}",
            f"route add default via 10.0.{subnet}.1",
        ):
            net.must(node, f"ip netns exec {name} ip {words}")
    settle(net)


def settle(net: Cloud) -> None:
    """Wait for the hosts to apply all changes, and let the router learn the external neighbor's MAC address."""
    type_in(net, "")
    assert any(net.sh("outside", "ping -c 1 -W 1 172.16.0.1").status == 0 for _ in range(30))


def type_in(net: Cloud, lines: str) -> None:
    """Run commands, one per line: ovn-nbctl arguments, or any command after `HOST# `.

    Then flush all neighbor caches. The blanks of a fix get the values that its comment proposes.
    """
    for line in filter(None, lines.splitlines()):
        host, is_any, command = line.partition("# ")
        net.must(*(host, filled(command)) if is_any else ("node1", f"ovn-nbctl {line}"))
    net.must("node1", "ovn-nbctl --wait=hv --timeout=60 sync")
    net.must("outside", "ip neigh flush dev eth0")
    for node, name, *_ in VMS:
        net.must(node, f"ip netns exec {name} ip neigh flush dev {name}")


def _transact(net: Cloud, operations: list[dict[str, Any]], host: str | None = None) -> list[Any]:
    """Run a transaction on the northbound database, or on a host's database."""
    schema, socket = ("Open_vSwitch", "openvswitch/db.sock") if host else (nb.SCHEMA, "ovn/ovnnb_db.sock")
    request = shlex.quote(json.dumps([schema, *operations]))
    results = json.loads(net.must(host or "node1", f"ovsdb-client transact unix:/var/run/{socket} {request}"))
    assert not any("error" in result for result in results), results
    return results


def rows_of(net: Cloud) -> Rows:
    """A snapshot of the northbound database, without the counters and status columns that daemons write."""
    results = _transact(net, [{"op": "select", "table": table, "where": []} for table in tables_of(nb)])
    return {
        (table, row["_uuid"][1]): {
            key: value for key, value in row.items() if "_cfg" not in key and key not in ("_uuid", "_version", "up")
        }
        for table, result in zip(tables_of(nb), results)
        for row in result["rows"]
    }


def settings_of(net: Cloud, host: str) -> Rows:
    selects = [
        {"op": "select", "table": table, "where": [], "columns": ["_uuid", column]}
        for table, column in HOST_SETTINGS.items()
    ]
    results = zip(HOST_SETTINGS, _transact(net, selects, host))
    return {(table, row.pop("_uuid")[1]): row for table, result in results for row in result["rows"]}


def snapshot_of(net: Cloud) -> Snapshot:
    return Snapshot(rows_of(net), {host: settings_of(net, host) for host in net.hosts()})


def restore(net: Cloud, before: Snapshot) -> None:
    """Restore the northbound database and the hosts' settings, and delete learned MAC addresses.

    Tests delete the ports that they add.
    """
    for host, settings in before.hosts.items():
        now = settings_of(net, host)
        kept = now.keys() & settings.keys()
        _transact(net, list(_differences({key: now[key] for key in kept}, {key: settings[key] for key in kept})), host)
    _transact(net, list(_differences(rows_of(net), before.northbound)))
    net.must("node1", "ovn-sbctl --all destroy FDB -- --all destroy MAC_Binding")
    settle(net)


def _differences(now: Rows, before: Rows) -> Iterator[dict[str, Any]]:
    for table, uuid in now | before:
        there = now.get((table, uuid))
        wanted = before.get((table, uuid))
        where = [["_uuid", "==", ["uuid", uuid]]]
        if wanted is None:
            yield {"op": "delete", "table": table, "where": where}
        elif there is None:
            yield {"op": "insert", "table": table, "uuid": uuid, "row": wanted}
        elif there != wanted:
            yield {"op": "update", "table": table, "where": where, "row": wanted}
