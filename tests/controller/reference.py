"""Runs upstream's central node and hosts, and records their databases and OpenFlow flows as JSON."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pyovn.ovsdb.row import tables_of
from pyovn.schemas import sb, vswitch
from tests.northd.reference import Central, Dump, central, schema

HOSTS = ("hv1", "hv2")
KEPT = ("Open_vSwitch", "Bridge", "Port", "Interface", "Datapath", "Mirror", "QoS", "Queue")
NOT_KEPT = ("Flow_Table", "CT_Zone", "Connection", "RBAC_Role", "RBAC_Permission", "DHCP_Options", "DHCPv6_Options")


def vswitch_schema() -> str | None:
    """The path of upstream's vswitch schema, or None if it is not found."""
    found = schema("../openvswitch/vswitch.ovsschema") or schema("vswitch.ovsschema")
    beside = Path(str(schema("ovn-sb.ovsschema"))).parent.parent / "openvswitch" / "vswitch.ovsschema"
    return found or (str(beside) if beside.is_file() else None)


@dataclass
class Deployment:
    """A central node and hosts that all run upstream's daemons."""

    node: Central

    def start_host(self, name: str, number: int) -> None:
        """Start a host: its ovsdb-server, an ovs-vswitchd with the dummy datapath, and ovn-controller."""
        directory = self.node.folder / name
        directory.mkdir()
        host = Central(directory)
        host.pids = self.node.pids
        host.run("ovsdb-tool", "create", f"{directory}/conf.db", str(vswitch_schema()))
        host.daemon("db", "ovsdb-server", f"--remote=punix:{directory}/db.sock", f"{directory}/conf.db")
        self.vsctl(name, "--no-wait", "init")
        host.daemon("switch", "ovs-vswitchd", "--enable-dummy=system", "--disable-system", f"unix:{directory}/db.sock")
        settings = {
            "system-id": name,
            "ovn-remote": self.node.remote("sb"),
            "ovn-encap-type": "geneve",
            "ovn-encap-ip": f"127.0.1.{number}",
            "hostname": name,
        }
        self.vsctl(
            name, "set", "Open_vSwitch", ".", *(f'external_ids:{key}="{value}"' for key, value in settings.items())
        )
        host.daemon("agent", "ovn-controller", f"unix:{directory}/db.sock")

    def vsctl(self, host: str, *words: str) -> str:
        """Run an ovs-vsctl command on a host."""
        return self.node.run("ovs-vsctl", f"--db=unix:{self.node.folder}/{host}/db.sock", *words)

    def plug(self, host: str, iface_id: str, *ids: str) -> None:
        """Plug in a logical port. `ids` are further `external_ids` for its interface."""
        name = f"if-{iface_id}"[:15]
        settings = [f"external_ids:{id}" for id in (f"iface-id={iface_id}", *ids)]
        self.vsctl(host, "add-port", "br-int", name, "--", "set", "Interface", name, *settings)

    def settle(self) -> None:
        """Wait until every host has applied the northbound configuration."""
        self.node.run("ovn-nbctl", f"--db={self.node.remote('nb')}", "--wait=hv", "--timeout=20", "sync")

    def record(self, host: str) -> dict[str, Any]:
        """A recording of the host: the southbound and host databases, and the OpenFlow flows."""
        bridge = f"unix:{self.node.folder}/{host}/br-int.mgmt"
        flows = self.node.run("ovs-ofctl", "-O", "OpenFlow15", "--no-stats", "dump-flows", bridge)
        groups = groups_of(self.node.run("ovs-ofctl", "-O", "OpenFlow15", "dump-groups", bridge))
        return {
            "host": host,
            "sb": self._rows(
                self.node.remote("sb"), sb.SCHEMA, [table for table in tables_of(sb) if table not in NOT_KEPT]
            ),
            "ovs": self._rows(f"unix:{self.node.folder}/{host}/db.sock", vswitch.SCHEMA, list(KEPT)),
            "flows": sorted(normal(line.strip(), groups) for line in flows.splitlines() if "actions=" in line),
        }

    def _rows(self, remote: str, name: str, tables: list[str]) -> Dump:
        select = [{"op": "select", "table": table, "where": []} for table in tables]
        answers = json.loads(self.node.run("ovsdb-client", "transact", remote, json.dumps([name, *select])))
        return {
            table: {row["_uuid"][1]: _kept(row) for row in answer["rows"]} for table, answer in zip(tables, answers)
        }


def _kept(row: dict[str, Any]) -> dict[str, Any]:
    volatile = ("_uuid", "_version", "statistics", "flow_tables", "status")
    return {name: value for name, value in row.items() if name not in volatile}


def groups_of(dump: str) -> dict[str, str]:
    """Maps each group id in the output of `dump-groups` to the group's definition."""
    lines = (line.strip().partition(",") for line in dump.splitlines() if "group_id=" in line)
    return {number.removeprefix("group_id="): content for number, _, content in lines}


def normal(flow: str, groups: Mapping[str, str]) -> str:
    """Normalize a flow's text: remove the arbitrary ids of conjunctions and meters, and replace group ids by the
    groups' definitions.

    Full masks of tunnel options are removed too, because upstream prints only as many bytes of an option as are
    matched, and omits a full mask.
    """
    text = re.sub(r"(conj_id=|conjunction\(|meter_id=|meter:)\d+", r"\1N", flow)
    text = re.sub(r"(tun_metadata\d+=\w+)/0x(?:ff)+\b", r"\1", text)
    return re.sub(r"group:(\d+)", lambda found: f"group:{{{groups.get(found[1], '?')}}}", text)


@contextmanager
def deployment() -> Iterator[Deployment]:
    """Run upstream's central node and two hosts for the duration of the block."""
    with central() as node:
        made = Deployment(node)
        for number, name in enumerate(HOSTS, 1):
            made.start_host(name, number)
        yield made
