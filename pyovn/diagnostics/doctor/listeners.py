"""Checks that other hosts can reach the central node's southbound database.

A new southbound database has neither listeners nor chassis. So the check also looks for hosts in the data that a restore brings back:
the northbound database and the hosts' CA.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress
from ipaddress import ip_address

from pyovn.diagnostics.doctor.node import NORTHBOUND, SOUTHBOUND, Node
from pyovn.diagnostics.doctor.redundancy import conflicting_cluster
from pyovn.diagnostics.doctor.system import CannotCheck, Finding
from pyovn.diagnostics.trace.network import Row
from pyovn.diagnostics.why.words import command, some_of
from pyovn.packet.address_list import is_loopback
from pyovn.schemas.sb_settings import PortOptions
from pyovn.schemas.vswitch_settings import HostIds

_PORT_NOTE = "  # with the port in the hosts' external_ids:ovn-remote"


def southbound_listeners(node: Node) -> Iterator[Finding]:
    """Check that the southbound database listens on the network if there are other hosts, and that at least one of them is registered."""
    if (status := node.settled_clusters.get(SOUTHBOUND)) and conflicting_cluster(node, SOUTHBOUND, status):
        raise CannotCheck("hosts must not connect to this server while it forms a second cluster")
    targets, local = list(_network_targets(node)), _local_names(node)
    others = sorted(row["name"] for row in node.all_chassis if row["name"] not in local and "is-remote" not in row["other_config"])
    if others and targets:
        return
    evidence = f"other hosts are registered: {some_of(others)}" if others else _evidence_of_hosts(node, local)
    if not evidence and not local and node.bindings("type", [""]):
        evidence = "there are ports for VMs, and this machine is not a host"
    if evidence and targets:
        evidence = f"{evidence}; the database listens at {some_of(targets)}"
        yield Finding("no other host is registered in the southbound database", evidence, "pyovn doctor  # on one of those hosts")
    elif evidence:
        evidence += "; this machine has only IPv6 addresses" if _ip_versions(node) == {6} else ""
        yield Finding("the southbound database does not listen on the network, so other hosts cannot connect", evidence, _fix(node))


def _network_targets(node: Node) -> Iterator[str]:
    """The server's working remotes that other machines can use, from the table Connection and from its command line."""
    rows = node.rows(SOUTHBOUND, "Connection", "target status")
    working = [row["target"] for row in rows if "bound_port" in row["status"] or "last_error" not in row["status"]]
    for target in (*working, *node.system.ask("ovnsb_db", "ovsdb-server/list-remotes").split()):
        method, _, end = target.partition(":")
        address = end.partition(":")[2].strip("[]")
        # A listener without an address accepts only IPv4. One at `::` accepts both versions.
        if method in ("ptcp", "pssl") and not is_loopback(address) and (":" in address or _ip_versions(node) != {6}):
            yield target


def _ip_versions(node: Node) -> set[int]:
    """The IP versions of the machine's addresses, apart from loopback and link-local ones."""
    addresses = (ip_address(info["local"]) for device in node.devices.values() for info in device["addr_info"])
    return {address.version for address in addresses if not address.is_loopback and not address.is_link_local}


def _local_names(node: Node) -> set[str]:
    """The names and hostnames of the chassis on this machine. A chassis in another container is recognized by its tunnel endpoint."""
    own = {HostIds.system_id(node.settings)} if node.is_host else set()
    addresses = {info["local"] for device in node.devices.values() for info in device["addr_info"]}

    def is_local(row: Row) -> bool:
        return row["name"] in own or any(address in addresses or is_loopback(address) for address in row["ips"])

    return own | {name for row in node.all_chassis if is_local(row) for name in (row["name"], row["hostname"])}


def _evidence_of_hosts(node: Node, local: set[str]) -> str:
    """The reason to expect hosts that are not registered; empty if there is none."""
    if invited := sorted(_certified_names(node) - local):
        return f"the hosts' CA has issued certificates to {some_of(invited)}"
    zones = {name for row in node.all_chassis for name in (row["name"], row["hostname"])}
    named = sorted(set(_configured_names(node)) - local - zones - {""})
    return f"the northbound database names the chassis {some_of(named)}" if named else ""


def _configured_names(node: Node) -> Iterator[str]:
    for table in ("Gateway_Chassis", "HA_Chassis"):
        yield from (row["chassis_name"] for row in node.rows(NORTHBOUND, table, "chassis_name"))
    for row in (row for row in node.bindings("chassis", [["set", []]]) if row["type"] != "remote"):
        yield from (*PortOptions.requested_chassis(row["options"]).split(","), PortOptions.l3gateway_chassis(row["options"]))


def _certified_names(node: Node) -> set[str]:
    """The hosts that have a certificate from the CA of `ovn-ctl invite`, and have not been removed."""
    names, folder = set(), f"{node.ovn_directory}/pki/switchca"
    with suppress(CannotCheck):
        names = set(re.findall(r"^V\t.*/CN=([^\s/]+)", node.system.read(f"{folder}/index.txt"), re.M))
        # Skip lines that end with serial numbers: they belong to a host that was invited again, and list its valid certificates.
        names -= set(re.findall(r"^(\S+) \d+$", node.system.read(f"{folder}/cacert.pem.revoked"), re.M))
    return names


def _fix(node: Node) -> str:
    files = [f"{node.ovn_directory}/{name}.pem" for name in ("central-privkey", "central-cert", "pki/switchca/cacert")]
    end = "PORT:[::]" if 6 in _ip_versions(node) else "PORT"
    if not all(map(node.system.exists, files)):
        return f"{command('ovn-sbctl', 'set-connection', f'ptcp:{end}')}{_PORT_NOTE}; for TLS, use set-ssl and pssl:{end}"
    return command("ovn-sbctl", "set-ssl", *files, "--", "set-connection", "role=ovn-controller", f"pssl:{end}") + _PORT_NOTE
