"""The one list of checks, for `pyovn doctor` and for `pyovn why`, and their results."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from enum import Enum
from functools import partial
from typing import NamedTuple

from pyovn.catalogue.fault import Fault
from pyovn.diagnostics.tools.doctor import (
    daemons,
    datapath,
    listeners,
    mtus,
    optional,
    physical,
    port_config,
    ports,
    probes,
    redundancy,
    replaced,
    tls_files,
    tunnels,
    yielding,
)
from pyovn.diagnostics.tools.doctor.copies import database_files
from pyovn.diagnostics.tools.doctor.findings import (
    are_only_symptoms,
)
from pyovn.diagnostics.tools.doctor.in_why import InWhy, Link, Test
from pyovn.diagnostics.tools.doctor.liveness import other_hosts
from pyovn.diagnostics.tools.doctor.mac_tables import mac_tables
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.owners import with_owners_fix
from pyovn.diagnostics.tools.doctor.services import with_own_service
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from pyovn.schemas.sb_settings import ChassisConfig

CHANGE_S = 3
"""The time that a change in progress gets to finish, such as the start or migration of a VM."""


class Role(Enum):
    """The machines on which a check runs. Each value is the description in pyovn-checks(7)."""

    HOST = "a host"
    CENTRAL = "a central node"
    CENTRAL_SERVERS = "a central node, unless --nb names a file"
    NORTHBOUND_FILE = "any machine, if --nb names a file"
    HOST_OR_CENTRAL = "a host or central node"
    CLUSTER_MEMBER = "a cluster member"
    COPY = "a backup server or relay"
    SOUTHBOUND_SERVER = "the southbound server's machine"
    RELAY = "a relay"
    YIELDING_HOST = "a gateway that may yield its ports"
    IPSEC_HOST = "a host with ovs-monitor-ipsec"
    INTERCONNECTION = "a machine with ovn-ic"
    DATABASE_FILES = "a machine with a database file"
    REPLACED = "a machine on which `pyovn replace` has run"
    PROBING_HOST = "a host, with --probe"
    ANY = "every machine"


class Check(NamedTuple):
    test: Test
    role: Role
    needs_flows: bool = False
    """Whether an unfinished restart of the switch causes faults of this check."""
    sees_changes: bool = False
    """Whether a change in progress looks like a fault."""
    in_why: Sequence[InWhy] = ()
    """If `pyovn why` runs the check on a host, the meaning of its faults, or of those of each of its parts. Leave it
    empty if the databases show these faults anyway.
    """


def has_wrong_endpoint(node: Node) -> bool:
    return bool(_run("tunnels", tunnels.wrong_endpoints, node).findings)


def _tunnels_without_endpoint(node: Node) -> Iterator[Fault]:
    return tunnels.tunnel_faults(node, has_wrong_endpoint=has_wrong_endpoint(node))


_OF_WHOLE_HOST = InWhy(causes_others=True, explains_no=True, misleads=True)
_ENDPOINT = InWhy(tunnels.wrong_endpoints, causes_others=True, explains_no=True)
TUNNELS = InWhy(_tunnels_without_endpoint, links=Link.TUNNEL)
UPLINKS = InWhy(partial(physical.uplinks, with_underlay=False), links=Link.UPLINK, has_relevant_notes=True)
UNDERLAY = InWhy(physical.down_underlay, links=Link.TUNNEL | Link.UPLINK)
_FLOWS = InWhy(partial(physical.flows, with_comparison=False))
_MAC_TABLES = InWhy(has_relevant_notes=True, is_about_bridged_frames=True)

CHECKS = {
    "cluster": Check(redundancy.clusters, Role.CLUSTER_MEMBER),
    "replication": Check(redundancy.replication, Role.COPY),
    "central daemons": Check(daemons.central_daemons, Role.CENTRAL_SERVERS),
    "database files": Check(database_files, Role.NORTHBOUND_FILE),
    "switch": Check(daemons.switch_daemons, Role.HOST, in_why=[_OF_WHOLE_HOST]),
    "ovn-controller": Check(
        daemons.controller_and_settings,
        Role.HOST,
        needs_flows=True,
        in_why=[InWhy(daemons.controller, explains_no=True)],
    ),
    "southbound listeners": Check(listeners.southbound_listeners, Role.SOUTHBOUND_SERVER),
    "northbound listeners": Check(listeners.northbound_listeners, Role.SOUTHBOUND_SERVER),
    "relay listeners": Check(listeners.relay_listeners, Role.RELAY),
    "other hosts": Check(other_hosts, Role.CENTRAL),
    "gateways": Check(tunnels.gateways, Role.CENTRAL, sees_changes=True),
    "identity": Check(tunnels.identity, Role.HOST, in_why=[_OF_WHOLE_HOST]),
    "tunnels": Check(tunnels.endpoint, Role.HOST, needs_flows=True, sees_changes=True, in_why=[_ENDPOINT, TUNNELS]),
    "transport zones": Check(tunnels.transport_zones, Role.HOST),
    "bridge mappings": Check(physical.mappings, Role.HOST),
    "uplinks": Check(physical.uplinks, Role.HOST, in_why=[UPLINKS, UNDERLAY]),
    "gateway failover": Check(yielding.own_gateway, Role.YIELDING_HOST),
    "flows": Check(physical.flows, Role.HOST, needs_flows=True, sees_changes=True, in_why=[_FLOWS]),
    "OpenFlow ports": Check(port_config.dropping_ports, Role.HOST, in_why=[InWhy()]),
    "MTUs": Check(mtus.mtus, Role.HOST),
    "VM devices": Check(ports.devices, Role.HOST, sees_changes=True, in_why=[InWhy()]),
    "port bindings": Check(ports.bindings, Role.HOST, needs_flows=True, sees_changes=True),
    "conntrack": Check(datapath.conntrack, Role.HOST, in_why=[InWhy(reaches_subports=False)]),
    "slow path": Check(datapath.slow_path, Role.HOST),
    "offload guard": Check(datapath.offload_guard, Role.HOST),
    "IPsec": Check(optional.ipsec, Role.IPSEC_HOST),
    "ovn-ic": Check(optional.interconnection, Role.INTERCONNECTION),
    "MAC bindings": Check(
        physical.mac_bindings, Role.HOST_OR_CENTRAL, sees_changes=True, in_why=[InWhy(explains_no=True)]
    ),
    "MAC tables": Check(mac_tables, Role.HOST, in_why=[_MAC_TABLES]),
    "disk space": Check(daemons.disk_space, Role.DATABASE_FILES),
    "replacements": Check(replaced.replacements, Role.REPLACED),
    "certificates": Check(tls_files.certificates, Role.ANY),
    # The pings of this check find an absent peer, which the next check cannot tell from a firewall.
    "path MTUs": Check(probes.path_mtus, Role.PROBING_HOST),
    "tunnel probes": Check(probes.tunnel_traffic, Role.PROBING_HOST, needs_flows=True),
    "next hops": Check(probes.next_hops, Role.PROBING_HOST),
}
"""All checks by name. The daemons come first, because their faults cause others."""


class Result(NamedTuple):
    """The outcome of one check. It has passed if there are no findings and `not_checked` is empty."""

    check: str
    findings: list[Fault]
    not_checked: str
    """The reason why the check could not run or finish."""
    notes: Sequence[Fault] = ()


def examine(node: Node, *, probe: bool) -> list[Result]:
    """Run the checks that apply to the node.

    There are none if it runs neither an Open vSwitch configured for OVN, nor a northbound database, nor a cluster
    member, backup server, relay or `ovn-ic`. The checks that have found only symptoms come last.
    """
    roles = _roles(node, probe=probe)
    if Role.HOST_OR_CENTRAL in roles:
        daemons.read_sequence_numbers(node)
    results = {name: result_of(name, check.test, node) for name, check in CHECKS.items() if check.role in roles}
    if doubted := [name for name, result in results.items() if result.findings and CHECKS[name].sees_changes]:
        node.system.sleep(CHANGE_S)
        later = node.afresh()
        for name in doubted:
            results[name] = _lasting(results[name], result_of(name, CHECKS[name].test, later))
    return sorted(results.values(), key=lambda result: are_only_symptoms(result.findings))


def findings_for_why(node: Node) -> Iterator[tuple[InWhy, Fault]]:
    """The findings of the checks that `pyovn why` runs on a host, each with its meaning. Causes come first."""
    for causes_others in (True, False):
        for name, check in CHECKS.items():
            for part in check.in_why:
                if part.causes_others == causes_others:
                    yield from ((part, finding) for finding in _findings_of_part(name, part, node))


def _findings_of_part(name: str, part: InWhy, node: Node) -> list[Fault]:
    test = part.test or CHECKS[name].test
    result = _run(name, test, node) if part.causes_others else result_of(name, test, node)
    return [*result.findings, *result.notes] if part.has_relevant_notes else result.findings


def _roles(node: Node, *, probe: bool) -> set[Role]:
    applies = {
        Role.CLUSTER_MEMBER: bool(node.settled_clusters),
        Role.COPY: node.has_relay or bool(redundancy.copies(node)),
        Role.CENTRAL: node.is_central,
        Role.CENTRAL_SERVERS: node.is_central and not node.reads_northbound_file,
        Role.NORTHBOUND_FILE: node.reads_northbound_file,
        Role.HOST: node.is_host,
        Role.HOST_OR_CENTRAL: node.is_host or node.is_central,
        Role.SOUTHBOUND_SERVER: node.has_southbound_server,
        Role.RELAY: node.has_relay,
        Role.YIELDING_HOST: node.is_host and _may_yield(node),
        Role.IPSEC_HOST: node.is_host and node.has_ipsec_monitor,
        Role.INTERCONNECTION: node.has_interconnection_daemon,
        Role.REPLACED: bool(replaced.replaced_files(node)) or replaced.has_leftover_datapath(node),
        Role.PROBING_HOST: node.is_host and probe,
    }
    if any(applies.values()):
        applies |= {Role.ANY: True, Role.DATABASE_FILES: bool(node.database_files)}
    return {role for role in applies if applies[role]}


def _may_yield(node: Node) -> bool:
    try:
        return bool(yielding.settings_in_use(node)) or ChassisConfig.may_yield(node.chassis.other_config)
    except CannotCheck:
        return False


def _lasting(first: Result, second: Result) -> Result:
    """The first result without the faults that have ended by the second.

    A fault's sentence may change, but not together with its fix.
    """
    if second.not_checked:
        return first
    remaining = {part for finding in second.findings for part in (finding.sentence, finding.fix)}
    return first._replace(
        findings=[finding for finding in first.findings if finding.sentence in remaining or finding.fix in remaining]
    )


def result_of(name: str, check: Test, node: Node) -> Result:
    """Run one check, and record a `CannotCheck` as the reason why it did not finish."""
    if name in CHECKS and CHECKS[name].needs_flows and node.is_restart_unfinished:
        return Result(name, [], "the restart of the switch is not finished")
    return _run(name, check, node)


def _run(name: str, check: Test, node: Node) -> Result:
    findings = list[Fault]()
    notes = list[Fault]()
    try:
        for finding in check(node):
            (notes if finding.is_warning else findings).append(
                _with_machine(node, with_own_service(node, with_owners_fix(node, finding)))
            )
    except CannotCheck as error:
        return Result(name, findings, str(error), notes)
    return Result(name, findings, "", notes)


def _with_machine(node: Node, finding: Fault) -> Fault:
    """A host has no socket of the central databases, so a command for them must run elsewhere."""
    fix = finding.fix
    if fix is None or fix.program not in ("ovn-nbctl", "ovn-sbctl") or fix.details.host or node.is_central:
        return finding
    return finding.with_fix(fix.but(host="the central node", is_host_implied=True))
