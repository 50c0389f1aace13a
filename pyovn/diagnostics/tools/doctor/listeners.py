"""Checks that other hosts can reach the central node's southbound database or a relay of it, and that no
listener has failed.

A new southbound database has neither listeners nor chassis. So the check also looks for hosts in the data that a
restore brings back: the northbound database and the hosts' CA.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress

from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import Blank, Fix, address_atom, command
from pyovn.catalogue.hosts import Host
from pyovn.core.listing import some_of
from pyovn.core.remote import RemoteError, parse_remote
from pyovn.diagnostics.tools.doctor.daemons import are_all_behind
from pyovn.diagnostics.tools.doctor.findings import (
    host_fault,
)
from pyovn.diagnostics.tools.doctor.node import NORTHBOUND, RELAY, SERVERS, SOUTHBOUND, Node
from pyovn.diagnostics.tools.doctor.redundancy import conflicting_cluster
from pyovn.diagnostics.tools.doctor.sockets import (
    Listener,
    failed_listeners,
    ip_versions,
    is_foreign,
    listeners_of,
    loopback_sessions,
)
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from pyovn.packet.address_list import is_loopback
from pyovn.schemas import nb, sb
from pyovn.schemas.sb_settings import PortOptions
from pyovn.schemas.vswitch_settings import HostIds

_PORT_NOTE = "with the port in the hosts' external_ids:ovn-remote"


def southbound_listeners(node: Node) -> Iterator[Fault]:
    """Check that the southbound database listens on the network if there are other hosts, and that at least one of them
    is registered. Also check that none of its listeners has lost its port.
    """
    yield from list(_unreachable(node)) or _failed(node, _server_for_hosts(node), "southbound", sb.Connection)


def northbound_listeners(node: Node) -> Iterator[Fault]:
    """Check that no listener of the northbound database has lost its port, to another listener or program."""
    yield from _failed(node, SERVERS[NORTHBOUND], "northbound", nb.Connection)


def _server_for_hosts(node: Node) -> str:
    return RELAY if node.is_invited_member and node.has_relay else SERVERS[SOUTHBOUND]


def _failed(node: Node, server: str, name: str, table: type[nb.Connection | sb.Connection]) -> Iterator[Fault]:
    rows = [row.target for row in node.rows(table, "target")]
    for target, reason, fix in failed_listeners(node, server, rows):
        yield host_fault(f"the {name} database cannot listen at {target}", reason, fix)


def _unreachable(node: Node) -> Iterator[Fault]:
    if node.is_invited_member and not node.has_relay:
        raise CannotCheck("this member's relay is not running")
    if (status := node.settled_clusters.get(SOUTHBOUND)) and conflicting_cluster(node, SOUTHBOUND, status):
        raise CannotCheck("hosts must not connect to this server while it forms a second cluster")
    listeners = listeners_of(node, _server_for_hosts(node))
    local = _local_names(node)
    in_this_zone = [row.name for row in node.all_chassis if "is-remote" not in row.other_config]
    others = sorted(name for name in in_this_zone if name not in local)
    closed = [each for each in listeners if each.failure]
    targets = _usable_targets(node, listeners, is_clustered=bool(status))

    if others and (targets or _is_behind_proxy(node, others)):
        # A closed listener may be meant for another server, so it counts only if the hosts seem to need it.
        if closed and are_all_behind(node, others):
            yield from _closed_listeners("southbound database", closed)
        return
    evidence = f"other hosts are registered: {some_of(others)}" if others else _evidence_of_hosts(node, local)
    if not evidence and not local and node.bindings("type", [""]):
        evidence = "there are ports for VMs, and this machine is not a host"
    if evidence and targets:
        evidence = f"{evidence}; the database listens at {some_of(targets)}"
        yield host_fault(
            "no other host is registered in the southbound database",
            evidence,
            command("pyovn", "doctor", host="one of those hosts"),
        )
    elif evidence and closed:
        yield from _closed_listeners("southbound database", closed)
    elif evidence:
        evidence += "; this machine has only IPv6 addresses" if ip_versions(node) == {6} else ""
        yield host_fault(
            "the southbound database does not listen on the network, so other hosts cannot connect",
            evidence,
            _listening_fix(node),
        )


def _usable_targets(node: Node, listeners: list[Listener], *, is_clustered: bool) -> list[str]:
    """The targets at which hosts can connect: to this server, to another member of its cluster, or to a local relay."""
    targets = []
    for listener in listeners:
        # Only one member of a cluster can have an address that they share.
        if not listener.failure or (is_clustered and is_foreign(node, listener.address)):
            targets.append(listener.target)
    with suppress(CannotCheck):
        if node.has_relay:
            targets += [each.target for each in listeners_of(node, RELAY) if not each.failure]
    return targets


def _is_behind_proxy(node: Node, others: list[str]) -> bool:
    """Whether the other hosts seem to use a proxy: one of them keeps up, and a loopback listener has a client besides
    this host.
    """
    is_client = node.is_host and any(map(_is_on_loopback, HostIds.ovn_remote(node.settings).split(",")))
    own_sessions = 1 if is_client else 0
    return loopback_sessions(node) > own_sessions and not are_all_behind(node, others)


def _is_on_loopback(remote: str) -> bool:
    try:
        return is_loopback(parse_remote(remote.strip()).host)
    except RemoteError:
        return False


def relay_listeners(node: Node) -> Iterator[Fault]:
    """Check that a relay has opened the listeners in its options, and at least one if it has any on the network.

    A row of the table Connection may be meant for another server, and the local host may use the Unix socket.
    """
    listeners = listeners_of(node, RELAY)
    serves_local_host = node.is_host and f"/{RELAY}.sock" in HostIds.ovn_remote(node.settings)
    closed = [each for each in listeners if each.failure]
    if len(closed) < len(listeners) or serves_local_host:
        closed = [each for each in closed if not each.row]
    yield from _closed_listeners("relay", closed)


def _closed_listeners(server: str, listeners: list[Listener]) -> Iterator[Fault]:
    """One finding for each port, because the fixes for several listeners on a port would conflict."""
    first_of_port = {listener.port: listener for listener in reversed(listeners)}
    for each in first_of_port.values():
        assert each.fix is not None
        yield host_fault(
            f"the {server} does not listen at {each.target}, so hosts cannot connect there", each.failure, each.fix
        )


def _local_names(node: Node) -> set[str]:
    """The names and hostnames of the chassis on this machine.

    A chassis in another container is recognized by its tunnel endpoint.
    """
    own = {HostIds.system_id(node.settings)} if node.is_host else set()
    addresses = {each.ip for each in node.addresses}

    def is_local(row: Host) -> bool:
        return row.name in own or any(address in addresses or is_loopback(address) for address in row.ips)

    return own | {name for row in node.all_chassis if is_local(row) for name in (row.name, row.hostname)}


def _evidence_of_hosts(node: Node, local: set[str]) -> str:
    """The reason to expect hosts that are not registered; empty if there is none."""
    if invited := sorted(_certified_names(node) - local):
        return f"the hosts' CA has issued certificates to {some_of(invited)}"
    zones = {name for row in node.all_chassis for name in (row.name, row.hostname)}
    named = sorted(set(_configured_names(node)) - local - zones - {""})
    return f"the northbound database names the chassis {some_of(named)}" if named else ""


def _configured_names(node: Node) -> Iterator[str]:
    yield from (row.chassis_name for row in node.rows(nb.GatewayChassis, "chassis_name"))
    yield from (row.chassis_name for row in node.rows(nb.HAChassis, "chassis_name"))
    for row in node.bindings("chassis", [None]):
        if row.type != "remote":
            yield from (
                *PortOptions.requested_chassis(row.options).split(","),
                PortOptions.l3gateway_chassis(row.options),
            )


def _certified_names(node: Node) -> set[str]:
    """The hosts that have a certificate from the CA of `ovn-ctl invite`, and have not been removed."""
    names = set()
    folder = f"{node.ovn_directory}/pki/switchca"
    with suppress(CannotCheck):
        names = set(re.findall(r"^V\t.*/CN=([^\s/]+)", node.system.read(f"{folder}/index.txt"), re.M))
        # Skip lines that end with serial numbers: they belong to a host that was invited again, and list its valid
        # certificates.
        names -= set(re.findall(r"^(\S+) \d+$", node.system.read(f"{folder}/cacert.pem.revoked"), re.M))
    return names


def _listening_fix(node: Node) -> Fix:
    files = [f"{node.ovn_directory}/{name}.pem" for name in ("central-privkey", "central-cert", "pki/switchca/cacert")]
    end = Blank("PORT") + (":[::]" if 6 in ip_versions(node) else "")
    has_tls = all(map(node.system.exists, files))
    if node.rows(sb.Connection, "target"):
        # `set-connection` would remove the listeners that local clients use.
        if has_tls:
            tls = ["set-ssl", *files]
            columns = ["target=" + address_atom("pssl:" + end), "role=ovn-controller"]
        else:
            tls = []
            columns = ["target=" + address_atom("ptcp:" + end)]
        create = ["--", "--id=@new", "create", "Connection", *columns]
        attach = ["--", "add", "SB_Global", ".", "connections", "@new"]
        return command("ovn-sbctl", *tls, *create, *attach, advice=_PORT_NOTE)
    if not has_tls:
        return command(
            "ovn-sbctl", "set-connection", "ptcp:" + end, advice=f"{_PORT_NOTE}; for TLS, use set-ssl and pssl:{end}"
        )
    return command(
        "ovn-sbctl", "set-ssl", *files, "--", "set-connection", "role=ovn-controller", "pssl:" + end, advice=_PORT_NOTE
    )
