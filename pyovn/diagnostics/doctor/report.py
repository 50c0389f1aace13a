"""The list of checks, and their results."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

from pyovn.diagnostics.doctor import daemons, datapath, listeners, mtus, optional, physical, port_config, ports, probes, redundancy, tunnels
from pyovn.diagnostics.doctor.node import Node
from pyovn.diagnostics.doctor.owners import with_owners_fix
from pyovn.diagnostics.doctor.system import CannotCheck, Finding, Note

Check = Callable[[Node], Iterator[Finding]]
_DENIED = ": Permission denied"

HOST_DAEMONS: dict[str, Check] = {"switch": daemons.switch_daemons, "ovn-controller": daemons.controller}
HOST: dict[str, Check] = {
    **HOST_DAEMONS,
    "identity": tunnels.identity,
    "tunnels": tunnels.endpoint,
    "transport zones": tunnels.transport_zones,
    "bridge mappings": physical.mappings,
    "uplinks": physical.uplinks,
    "flows": physical.flows,
    "OpenFlow ports": port_config.dropping_ports,
    "MTUs": mtus.mtus,
    "VM devices": ports.devices,
    "port bindings": ports.bindings,
    "conntrack": datapath.conntrack,
    "slow path": datapath.slow_path,
}
CENTRAL_DAEMONS: dict[str, Check] = {"central daemons": daemons.central_daemons}
CENTRAL: dict[str, Check] = {"other hosts": daemons.all_controllers, "gateways": tunnels.gateways}
SOUTHBOUND_SERVER: dict[str, Check] = {"southbound listeners": listeners.southbound_listeners}
RELAY: dict[str, Check] = {"relay listeners": listeners.relay_listeners}
CLUSTER_MEMBER: dict[str, Check] = {"cluster": redundancy.clusters}
BACKUP_OR_RELAY: dict[str, Check] = {"replication": redundancy.replication}
IPSEC_HOST: dict[str, Check] = {"IPsec": optional.ipsec}
INTERCONNECTION: dict[str, Check] = {"ovn-ic": optional.interconnection}
BOTH: dict[str, Check] = {"MAC bindings": physical.mac_bindings}
DATABASE_FILES: dict[str, Check] = {"disk space": daemons.disk_space}
ALL: dict[str, Check] = {"certificates": daemons.certificates}
PROBES: dict[str, Check] = {"tunnel probes": probes.tunnel_traffic, "path MTUs": probes.path_mtus, "next hops": probes.next_hops}


class Result(NamedTuple):
    """The outcome of one check. It has passed if there are no findings and `not_checked` is empty."""

    check: str
    findings: list[Finding]
    not_checked: str
    """The reason why the check could not run or finish."""
    notes: Sequence[Finding] = ()


def examine(node: Node, *, probe: bool) -> list[Result]:
    """Run the checks that apply to the node. There are none if it runs neither an Open vSwitch configured for OVN, nor a northbound
    database, nor a cluster member, backup server, relay or `ovn-ic`.
    """
    checks = (CLUSTER_MEMBER if node.settled_clusters else {}) | (BACKUP_OR_RELAY if node.has_relay or redundancy.copies(node) else {})
    # The daemons come first, because their faults cause others.
    checks |= (CENTRAL_DAEMONS if node.is_central else {}) | (HOST_DAEMONS if node.is_host else {})
    checks |= (SOUTHBOUND_SERVER if node.has_southbound_server else {}) | (RELAY if node.has_relay else {})
    checks |= CENTRAL if node.is_central else {}
    checks |= (HOST if node.is_host else {}) | (IPSEC_HOST if node.is_host and node.has_ipsec_monitor else {})
    checks |= INTERCONNECTION if node.has_interconnection_daemon else {}
    if node.is_central or node.is_host:
        checks |= BOTH
        daemons.read_sequence_numbers(node)
    checks |= DATABASE_FILES if checks and node.database_files else {}
    checks |= (ALL if checks else {}) | (PROBES if probe and node.is_host else {})
    return [result_of(name, check, node) for name, check in checks.items()]


def result_of(name: str, check: Check, node: Node) -> Result:
    """Run one check, and record a `CannotCheck` as the reason why it did not finish."""
    findings, notes = list[Finding](), list[Finding]()
    try:
        for finding in check(node):
            # A daemon whose socket this user may not open seems not to answer, but may well be healthy.
            if finding.evidence.endswith(_DENIED):
                raise CannotCheck(f"{finding.evidence}; run pyovn doctor as root")
            (notes if isinstance(finding, Note) else findings).append(with_owners_fix(node, finding))
    except CannotCheck as error:
        return Result(name, findings, str(error), notes)
    return Result(name, findings, "", notes)
