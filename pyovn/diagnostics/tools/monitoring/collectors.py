"""The metrics of a node.

Each collector either yields all its metrics, or is reported as failed: a value is never guessed.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial

from pyovn.core.management import CHASSIS_READY, CHASSIS_STATUS, IPSEC_PROBLEMS, LEFT_OUT, UNUSABLE_FLOWS
from pyovn.diagnostics.tools.doctor.daemons import free_bytes
from pyovn.diagnostics.tools.doctor.datapath import connection_table, limited_zones, unguarded_ports
from pyovn.diagnostics.tools.doctor.listeners import relay_listeners
from pyovn.diagnostics.tools.doctor.node import NORTHBOUND, RELAY, ROOTS, SOUTHBOUND, SWITCH, Node
from pyovn.diagnostics.tools.doctor.physical import down_underlay, has_live_uplink, mapped_bridges
from pyovn.diagnostics.tools.doctor.redundancy import conflicting_cluster, copies
from pyovn.diagnostics.tools.doctor.system import CannotCheck, OutOfTime, failure_of
from pyovn.diagnostics.tools.doctor.tls_files import certificate_files
from pyovn.diagnostics.tools.doctor.tunnel_faults import remote_of
from pyovn.diagnostics.tools.doctor.tunnels import wrong_endpoints
from pyovn.diagnostics.tools.doctor.yielding import read_state, settings_in_use
from pyovn.diagnostics.tools.monitoring.traffic import traffic_metrics
from pyovn.diagnostics.tools.traffic.series import Entry
from pyovn.diagnostics.tools.web.prometheus import (
    Metric,
    Samples,
    configuration_numbers,
    connections,
    exposition,
    host_progress,
    traffic,
)
from pyovn.schemas import nb, sb, vswitch
from pyovn.schemas.sb_settings import GlobalOptions
from pyovn.schemas.vswitch_settings import SwitchSettings

Collector = Callable[[Node], Iterator[Metric]]
ReadTraffic = Callable[[Node], list[Entry]]

_DATAPATH = re.compile(r"^(\S+):\n\s+lookups: hit:(\d+) missed:(\d+) lost:(\d+)\n\s+flows: (\d+)", re.M)
_OF_A_DATAPATH = (
    ("ovs_datapath_hit_packets_total", "counter", "Packets that matched a megaflow."),
    ("ovs_datapath_missed_packets_total", "counter", "Packets that took the slow path."),
    (
        "ovs_datapath_lost_packets_total",
        "counter",
        "Packets that were dropped on their way to the slow path or to ovn-controller.",
    ),
    ("ovs_datapath_megaflows", "gauge", "Megaflows."),
)


def _local_daemons(node: Node) -> list[str]:
    if node.is_backup:
        has_northd = bool(node.arguments("ovn-northd"))
    else:
        has_northd = node.has_northbound_server and not node.relies_on_other_northd

    names = []
    if node.has_switch:
        names += ["ovsdb-server", "ovs-vswitchd"]
    if node.has_ipsec_monitor:
        names.append("ovs-monitor-ipsec")
    if node.is_host:
        names.append("ovn-controller")
    names += node.expected_servers.values()
    if has_northd:
        names.append("ovn-northd")
    if node.has_relay:
        names.append(RELAY)
    return names


def _replies(node: Node, *words: str) -> dict[str, str]:
    """The reply of each local daemon to a management command. Daemons that are down or lack the command are omitted."""
    replies = {}
    for daemon in _local_daemons(node):
        with suppress(CannotCheck):
            replies[daemon] = node.system.ask(daemon, *words)
    return replies


def daemons(node: Node) -> Iterator[Metric]:
    """For each daemon: whether it answers, how many main loop iterations took a second or longer, and how many of its
    writes a database refuses.
    """
    answering = _replies(node, "version")
    samples = [({"daemon": name}, int(name in answering)) for name in _local_daemons(node)]
    yield Metric("ovn_daemon_up", "gauge", "Whether the daemon answers.", samples)
    samples = [
        ({"daemon": name}, int(reply))
        for name, reply in _replies(node, "coverage/read-counter", "long_poll_interval").items()
    ]
    yield Metric(
        "ovn_daemon_long_iterations_total",
        "counter",
        "Iterations of the main loop that took a second or longer.",
        samples,
    )
    refused = _replies(node, LEFT_OUT).items()
    samples = [
        ({"daemon": name}, len(reply.splitlines()))
        for name, reply in refused
        if name != "ovn-northd" or not node.is_backup
    ]
    yield Metric(
        "ovn_daemon_refused_rows",
        "gauge",
        "Rows that the daemon cannot write, because a database refuses them.",
        samples,
    )
    samples = [({"daemon": name}, len(reply.splitlines())) for name, reply in _replies(node, UNUSABLE_FLOWS).items()]
    yield Metric(
        "ovn_daemon_unusable_flows",
        "gauge",
        "Logical flows that ovn-controller leaves out, because they do not parse.",
        samples,
    )


def databases(node: Node) -> Iterator[Metric]:
    """Whether the node's databases answer and, if they are clustered, are connected to their clusters.

    On a host, the southbound database is not queried; `controller` reports that connection.
    """
    cut_off = {database for database, status in node.clusters().items() if status.fault}
    names = [SWITCH] if node.has_switch else []
    names += [name for name in (NORTHBOUND, SOUTHBOUND) if node.is_central or name in node.servers]
    yield connections(
        {name: name not in cut_off and not failure_of(partial(node.current_rows, ROOTS[name], "")) for name in names}
    )


def disk_space(node: Node) -> Iterator[Metric]:
    """The space that is left for each local database."""
    samples = [({"file": file}, free_bytes(node, file)) for file in node.database_files]
    yield Metric("ovn_database_free_bytes", "gauge", "Free space on the file system of a database's file.", samples)


def clusters(node: Node) -> Iterator[Metric]:
    """For each local cluster member: which members it is in touch with, and whether it has taken the place of another
    cluster's member.
    """
    found = node.clusters().items()
    # A server that is cut off cannot tell which of the others are absent.
    members = ((database, member) for database, status in found if not status.fault for member in status.members)
    samples = [
        ({"database": database, "server": each.id, "address": each.address}, not each.absence)
        for database, each in members
    ]
    yield Metric(
        "ovn_cluster_member_connected",
        "gauge",
        "Whether the local server is in touch with this member of its cluster.",
        samples,
    )
    samples = [
        ({"database": database}, bool(conflicting_cluster(node, database, status))) for database, status in found
    ]
    yield Metric(
        "ovn_cluster_id_conflict",
        "gauge",
        "Whether another cluster has a member at the local server's address.",
        samples,
    )


def replication(node: Node) -> Iterator[Metric]:
    """Whether each local backup server or relay follows its source."""
    samples = [({"daemon": copy.daemon, "database": copy.database}, not copy.failure) for copy in copies(node)]
    yield Metric("ovn_replication_connected", "gauge", "Whether a backup server or relay follows its source.", samples)


def relay(node: Node) -> Iterator[Metric]:
    """The listeners that the local relay should have, but could not open."""
    samples: list[tuple[dict[str, str], int]] = [({}, len(list(relay_listeners(node))))]
    yield Metric("ovn_relay_closed_listeners", "gauge", "Listeners for hosts that the relay could not open.", samples)


def certificates(node: Node) -> Iterator[Metric]:
    """The expiry time of each certificate."""
    samples = [
        ({"file": path}, node.system.certificate_end(path))
        for path in sorted({*certificate_files(node), *_ipsec_files(node)})
    ]
    yield Metric("ovn_certificate_expiry_timestamp_seconds", "gauge", "When the certificate expires.", samples)


def _ipsec_files(node: Node) -> list[str]:
    """The certificate files for IPsec. `ipsec` reports those that are missing."""
    configs = (
        (row.other_config for row in node.rows(vswitch.OpenvSwitch, "other_config")) if node.has_ipsec_monitor else ()
    )
    paths = (setting(config) for config in configs for setting in (SwitchSettings.certificate, SwitchSettings.ca_cert))
    return [path for path in paths if path and node.system.exists(path)]


def ipsec(node: Node) -> Iterator[Metric]:
    """The number of reasons why tunnels are blocked or unencrypted."""
    # Upstream's ovs-monitor-ipsec lacks this command.
    with suppress(CannotCheck):
        count = len(node.system.ask("ovs-monitor-ipsec", IPSEC_PROBLEMS).splitlines())
        yield Metric(
            "ovs_ipsec_problems",
            "gauge",
            "Invalid IPsec settings, and failures to configure strongSwan.",
            [({}, count)],
        )


def controller(node: Node) -> Iterator[Metric]:
    """Whether ovn-controller is connected to the southbound database, and whether its host is a usable chassis."""
    is_connected = node.system.ask("ovn-controller", "connection-status").strip() == "connected"
    yield Metric(
        "ovn_controller_connected", "gauge", "Whether ovn-controller has its southbound database.", [({}, is_connected)]
    )
    # Upstream's ovn-controller lacks this command.
    with suppress(CannotCheck):
        is_ready = node.system.ask("ovn-controller", CHASSIS_STATUS).strip() == CHASSIS_READY
        yield Metric(
            "ovn_controller_ready",
            "gauge",
            "Whether the host is a registered chassis that can bind ports.",
            [({}, is_ready)],
        )


def gateway(node: Node) -> Iterator[Metric]:
    """Whether a gateway has yielded its ports, and whether its standbys lack copies of connections."""
    state = read_state(node.system)
    yield Metric("ovn_gateway_drained", "gauge", "Whether the gateway is told to drain.", [({}, state.is_drained)])
    yield Metric("ovn_gateway_yielding", "gauge", "Whether the gateway has yielded ports.", [({}, state.yields_ports)])
    yield Metric(
        "ovn_gateway_blocked",
        "gauge",
        "Whether the gateway is drained or has lost an uplink, and has not yielded its ports.",
        [({}, state.is_blocked)],
    )
    yield Metric(
        "ovn_gateway_missing_copies",
        "gauge",
        "The connections of this gateway's routers of which the next gateway has no room for a copy.",
        [({}, state.copying.missing if state.copying else 0)],
    )


def tunnel_endpoint(node: Node) -> Iterator[Metric]:
    """Whether the host still has the addresses of its tunnel endpoints."""
    samples: Samples = [({}, not any(wrong_endpoints(node)))]
    yield Metric(
        "ovn_tunnel_endpoint_usable", "gauge", "Whether each tunnel endpoint is an address of this host.", samples
    )


def tunnel_bfd(node: Node) -> Iterator[Metric]:
    """The state of the switch's BFD sessions, which OVN runs on the tunnels to and from gateways that have
    a standby.
    """
    # Raise `CannotCheck` unless ovs-vswitchd answers, because `bfd_status` is up to date only while it runs.
    _ = node.switch_version
    sessions = [row for interfaces in node.bridges.values() for row in interfaces if "state" in row.bfd_status]
    samples = [({"interface": row.name, "peer": remote_of(row)}, row.bfd_status["state"] == "up") for row in sessions]
    yield Metric("ovs_bfd_up", "gauge", "Whether the BFD session of an interface is up.", samples)


def route_bfd(node: Node) -> Iterator[Metric]:
    """The state of the logical routers' BFD sessions with their next hops. Sessions that no route uses are omitted."""
    sessions = [row for row in node.rows(sb.BFD, "logical_port dst_ip status") if row.status != "admin_down"]
    samples = [({"port": row.logical_port, "peer": row.dst_ip}, row.status == "up") for row in sessions]
    yield Metric(
        "ovn_route_bfd_up", "gauge", "Whether the BFD session of a logical router with a next hop is up.", samples
    )


def uplinks(node: Node) -> Iterator[Metric]:
    """Whether the host's links to its physical networks and to the other hosts are up."""
    # Raise `CannotCheck` unless ovs-vswitchd answers, because `link_state` is up to date only while it runs.
    _ = node.switch_version
    samples = [
        ({"bridge": bridge, "network": name}, has_live_uplink(node, bridge))
        for name, bridge in mapped_bridges(node).items()
    ]
    yield Metric(
        "ovn_uplink_up", "gauge", "Whether the bridge of a physical network has an uplink that is up.", samples
    )
    yield Metric(
        "ovn_underlay_up",
        "gauge",
        "Whether the links of the tunnel endpoints are up.",
        [({}, not any(down_underlay(node)))],
    )


def datapath(node: Node) -> Iterator[Metric]:
    """Each datapath's hit, missed and lost packets, its number of megaflows, and the ports without a guard."""
    found = _DATAPATH.findall(node.system.ask("ovs-vswitchd", "dpctl/show"))
    for at, (name, kind, text) in enumerate(_OF_A_DATAPATH, 1):
        yield Metric(name, kind, text, [({"datapath": each[0]}, int(each[at])) for each in found])
    yield Metric(
        "ovs_datapath_unguarded_ports",
        "gauge",
        "Ports of the kernel module on which pyovn's switch lacks its guard against crafted offloads.",
        [({}, len(unguarded_ports(node)))],
    )


def _datapaths(node: Node) -> list[str]:
    return node.system.ask("ovs-vswitchd", "dpctl/dump-dps").split()


def conntrack(node: Node) -> Iterator[Metric]:
    """The occupancy of the connection tables."""
    tables = [({"datapath": name}, connection_table(node, name)) for name in _datapaths(node)]
    yield Metric(
        "ovs_conntrack_connections",
        "gauge",
        "Tracked connections.",
        [(labels, each.connections) for labels, each in tables],
    )
    limits = [(labels, each.limit) for labels, each in tables if each.limit]
    yield Metric("ovs_conntrack_limit", "gauge", "The size of the connection table.", limits)


def conntrack_zones(node: Node) -> Iterator[Metric]:
    """The occupancy of the zones that have a limit."""
    found = ((name, zone) for name in _datapaths(node) for zone in limited_zones(node, name))
    zones = [({"datapath": name, "zone": zone.number, "owner": zone.owner}, zone) for name, zone in found]
    counts = [(labels, zone.connections) for labels, zone in zones]
    yield Metric("ovs_conntrack_zone_connections", "gauge", "Tracked connections in a zone that has a limit.", counts)
    yield Metric(
        "ovs_conntrack_zone_limit", "gauge", "The limit of the zone.", [(labels, zone.limit) for labels, zone in zones]
    )


def interfaces(node: Node) -> Iterator[Metric]:
    """The traffic counters of the local Open vSwitch interfaces."""
    rows = node.rows(vswitch.Interface, "name external_ids statistics")
    return traffic(rows)


def progress(node: Node) -> Iterator[Metric]:
    """The configuration numbers that the central node and the hosts have reached.

    Hosts are omitted if their reports are disabled.
    """
    for row in node.rows(nb.NBGlobal, "nb_cfg sb_cfg hv_cfg"):
        yield configuration_numbers(row)
    if all(GlobalOptions.enable_chassis_nb_cfg_update(row.options) for row in node.rows(sb.SBGlobal, "options")):
        local = {row.name for row in node.rows(sb.Chassis, "name other_config") if "is-remote" not in row.other_config}
        rows = node.rows(sb.ChassisPrivate, "name nb_cfg nb_cfg_timestamp")
        yield from host_progress(row for row in rows if row.name in local)


def _traffic_collector(read_traffic: ReadTraffic) -> Collector:
    def logical_traffic(node: Node) -> Iterator[Metric]:
        return traffic_metrics(read_traffic(node))

    return logical_traffic


def _collectors(node: Node, read_traffic: ReadTraffic | None) -> Iterator[Collector]:
    yield from (daemons, databases, disk_space, certificates)
    if node.servers or node.has_relay:
        yield from (clusters, replication)
    if node.has_relay:
        yield relay
    if node.has_switch:
        yield from (datapath, conntrack, interfaces, tunnel_bfd)
    if node.has_ipsec_monitor:
        yield ipsec
    if node.is_host:
        yield from (controller, tunnel_endpoint, uplinks, conntrack_zones)
        with suppress(CannotCheck):
            if settings_in_use(node) or read_state(node.system).copying is not None:
                yield gateway
    if node.is_central:
        yield from (progress, route_bfd)
    if node.is_host and read_traffic:
        yield _traffic_collector(read_traffic)


def collect(node: Node, read_traffic: ReadTraffic | None = None) -> str:
    """All metrics as text, with a comment for each failed collector. `read_traffic` adds a host's traffic counters.

    Raises `CannotCheck` if the machine runs neither Open vSwitch nor a database server of OVN.
    """
    if not (node.has_switch or node.is_central or node.servers or node.has_relay):
        raise CannotCheck("found neither a switch nor a northbound database; are the daemons started?")
    texts = []
    outcomes = []
    for collector in list(_collectors(node, read_traffic)):
        try:
            text = exposition(collector(node))
            has_succeeded = True
        except CannotCheck as error:
            text = f"# The collector {collector.__name__} failed: {' '.join(str(error).split())}\n"
            has_succeeded = False
        except OutOfTime:
            text = f"# The collector {collector.__name__} failed: the scrape ran out of time\n"
            has_succeeded = False
        texts.append(text)
        outcomes.append(({"collector": collector.__name__}, has_succeeded))
    return "".join(texts) + exposition(
        [Metric("ovn_collector_success", "gauge", "Whether a group of metrics could be read.", outcomes)]
    )
