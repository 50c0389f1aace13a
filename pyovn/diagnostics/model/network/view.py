"""Datapaths, ports and hosts, read from the databases on first use."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import cached_property
from operator import attrgetter
from typing import Any

from pyovn.catalogue.upstream import runs_upstream
from pyovn.core.value import replace
from pyovn.diagnostics.model.database.fetch import Fetch, present
from pyovn.diagnostics.model.database.memory import ResultCache, RowListCache, remembered
from pyovn.diagnostics.model.database.ports import HOME, JOINED, Datapath, LogicalPort, named_datapath, port_of
from pyovn.diagnostics.model.database.rows import MANY, FetchedRows
from pyovn.diagnostics.model.database.versions import newer_release_in
from pyovn.diagnostics.model.network.addresses import PortAddress, addresses_in, parse_address
from pyovn.diagnostics.model.network.outside_model import DEFAULTS, Outside
from pyovn.diagnostics.model.network.provenance import Provenance
from pyovn.diagnostics.model.network.releases import unknown_contents
from pyovn.logical.hosts import parse_bridge_mappings
from pyovn.logical.port_security import differs_under_upstream, enforced_by_upstream
from pyovn.ovsdb.row import Table
from pyovn.packet.address import parse_mac
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import GlobalOptions
from pyovn.schemas.sb_settings import ChassisConfig, PortOptions

NORTHBOUND: dict[type[Table], str] = {
    nb.ACL: "name priority direction match action tier options external_ids",
    nb.BFD: "dst_ip status",
    nb.DHCPOptions: "cidr options",
    nb.DHCPRelay: "servers",
    nb.DNS: "records",
    nb.ForwardingGroup: "child_port",
    nb.GatewayChassis: "name chassis_name priority",
    nb.HAChassis: "chassis_name priority",
    nb.HAChassisGroup: "name ha_chassis",
    nb.LoadBalancer: "name vips protocol options",
    nb.LoadBalancerGroup: "load_balancer",
    nb.LogicalRouter: "name enabled nat static_routes policies ports options load_balancer load_balancer_group",
    nb.LogicalRouterPolicy: "priority match action nexthop nexthops chain options",
    nb.LogicalRouterPort: "name enabled mac networks peer options gateway_chassis ha_chassis_group ipv6_ra_configs",
    nb.LogicalRouterStaticRoute: "ip_prefix nexthop output_port policy route_table bfd options",
    nb.LogicalSwitch: "name ports acls load_balancer load_balancer_group other_config dns_records",
    nb.LogicalSwitchPort: (
        "name type addresses dynamic_addresses enabled up options external_ids parent_name tag dhcpv4_options"
    ),
    nb.Mirror: "type sink",
    nb.NAT: (
        "type external_ip logical_ip logical_port external_mac match allowed_ext_ips exempted_ext_ips "
        "gateway_port options"
    ),
    nb.NBGlobal: "nb_cfg sb_cfg options",
    nb.NetworkFunction: "inport outport",
    nb.PortGroup: "name ports acls",
    nb.QoS: "match",
}
"""For each northbound table, the columns that are fetched besides `_uuid`."""
SOUTHBOUND: dict[type[Table], str] = {
    sb.AddressSet: "name addresses",
    sb.Chassis: "name hostname encaps other_config transport_zones",
    sb.ChassisPrivate: "name nb_cfg external_ids",
    sb.ChassisTemplateVar: "chassis variables",
    sb.DatapathBinding: "tunnel_key external_ids",
    sb.Encap: "type ip",
    sb.FDB: "dp_key mac port_key",
    sb.LearnedRoute: "ip_prefix nexthop",
    sb.LogicalDPGroup: "datapaths",
    sb.LogicalFlow: "logical_datapath logical_dp_group pipeline table_id priority match actions tags",
    sb.MACBinding: "logical_port ip mac",
    sb.MulticastGroup: "datapath name ports",
    sb.PortBinding: (
        "logical_port type tunnel_key datapath options external_ids port_security chassis additional_chassis mac tag "
        "virtual_parent parent_port"
    ),
    sb.PortGroup: "name ports",
    sb.StaticMACBinding: "logical_port ip mac override_dynamic_mac",
}

PAIRED = ("patch", "l3gateway")
"""The port types that lead to another datapath."""
PHYSICAL = ("localnet", "l2gateway", "vtep")
"""The port types that lead to a physical network."""
OUTWARD = (*PHYSICAL, "remote")
"""The port types that lead to a physical network or to another availability zone."""
MACHINES = ("", "virtual", "localport", "external")
"""The port types that lead to a VM or another endpoint."""
EVERYWHERE = ("patch", "localnet", "localport", "external")
"""The port types that exist on every host."""

ANY_HOST, NO_HOST = 0, 1
"""Special host numbers: `ANY_HOST` for packets from a physical network, which reach every host, and `NO_HOST` for
packets from an unbound port.
"""
STEPS_BETWEEN_CHORES = 10_000
TRANSLATED = GlobalOptions.acl_ct_translation
MAPPINGS = ChassisConfig.ovn_bridge_mappings


class Numbering:
    """Assigns consecutive numbers to names on first use."""

    def __init__(self, *first: str) -> None:
        self.names = list(first)
        self._numbers = {name: number for number, name in enumerate(first)}

    def __call__(self, name: str) -> int:
        """The number of `name`, which is assigned now if the name is new."""
        number = self._numbers.setdefault(name, len(self.names))
        if number == len(self.names):
            self.names.append(name)
        return number


class ReadNetwork:
    """A lazily fetched view of the northbound and southbound databases.

    It numbers ports, multicast groups and chassis globally rather than per datapath.
    """

    def __init__(
        self,
        northbound: Fetch,
        southbound: Fetch,
        *,
        watching: bool = False,
        indexes: RowListCache | None = None,
        outside: Outside = DEFAULTS,
        provenance: Provenance | None = None,
    ) -> None:
        self._provenance = provenance
        self.is_compared = provenance is not None and provenance.may_differ
        """Whether the databases are compared along each path, because they may not show the same moment."""
        self.differing: set[str] = set()
        """The datapaths at which packets have met a difference between the databases."""
        self.outside, self.guests = outside, {guest.port: guest for guest in outside.guest}
        """The user's entries for the model of the outside, and those of them that describe VMs, by port."""
        self.memory = ResultCache(watching=watching)
        self.northbound = FetchedRows(northbound, NORTHBOUND, self.memory)
        self.southbound = FetchedRows(southbound, SOUTHBOUND, self.memory)
        self.indexes = indexes or RowListCache()
        self.tables: Any = None
        """The logical flows that the analysis has read, once it has begun (`reach.flows.tables_in`)."""
        self.checked_rows: dict[bool, Any] = {}
        """The rows that the checks of `pyovn problems` have read, with and without the hosts (`explain.known`)."""
        self.port_number = Numbering("none")
        self.host_number = Numbering("any", "")
        self.end_number = Numbering()
        """Numbers the endpoints, as elements of the `SENDER` and `TARGET` dimensions."""
        self.spoofer_number = Numbering()
        """Numbers the spoofing senders, as elements of the `SENDER` dimension. One endpoint can have
        several numbers.
        """
        self.steps = 0
        """A measure of work: the number of flows tried, with more weight for packet sets that consist of
        many `Box`es.
        """
        self.unreadable_tests = 0
        """How often packets have been tested against a text that does not parse."""
        self.remote_exits: set[str] = set()
        """The remote ports whose zones an answer lacks: unicast packets have been followed to them, or may come from
        them.
        """
        self.physical_exits: set[str] = set()
        """The single addresses to which packets have been followed on a physical network. Another zone may
        have them.
        """
        self.names_elsewhere: Callable[[], set[str]] = set
        """Returns the names in the availability zones that were given but not loaded, for suggestions."""
        self.chores: list[Callable[[], None]] = []
        """Functions to call periodically during a long analysis, for example to answer the servers'
        inactivity probes.
        """
        self._paused_at = 0

    def pause(self) -> None:
        """Call the periodic functions if enough steps have passed since the last call."""
        if self.steps > self._paused_at + STEPS_BETWEEN_CHORES:
            self._paused_at = self.steps
            for chore in self.chores:
                chore()

    @cached_property
    def newer_release(self) -> str:
        """The release or schema of the databases, such as `OVN 26.09.0`; empty unless one of them is newer than pyovn
        knows.
        """
        return newer_release_in((self.northbound.fetch, self.southbound.fetch))

    def is_named_uniquely(self, table: type[Table], name: str, uuid: str) -> bool:
        """Whether a command for the database of a northbound row can refer to the row by its name."""
        rows = self.northbound.where(table, "name", name, columns="") if name else []
        return sum(self.share_zone(row.uuid, uuid) for row in rows) == 1

    def share_zone(self, one: str, other: str) -> bool:
        """Whether two northbound rows, or rows with template variables, are in the same availability zone."""
        return True

    def provenance_of(self, datapath: Datapath) -> Provenance | None:
        """The origin of a datapath's rows; None if its flows are known to be those of its northbound rows."""
        return self._provenance

    def not_understood(self, row: Table) -> list[str]:
        """A phrase such as `options:override-connected` for each column, option and value of a northbound row that
        pyovn does not know. Always empty unless the release is newer. The row may have been fetched with any columns.
        """
        return self._unknown_contents(row) if self.newer_release else []

    @remembered
    def _unknown_contents(self, row: Table) -> list[str]:
        return unknown_contents(self.northbound.fetch, row)

    @remembered
    def datapath(self, uuid: str) -> Datapath:
        """A switch or router; an empty one if it has just been deleted."""
        return datapath_of(self.southbound.row(sb.DatapathBinding, uuid) or sb.DatapathBinding(uuid))

    @remembered
    def switches(self) -> list[Datapath]:
        """All switches, sorted by name."""
        rows = self.southbound.where(sb.DatapathBinding)
        self.southbound.note(sb.DatapathBinding, "_uuid", rows)
        return sorted(
            (each for row in rows if not (each := self.datapath(row.uuid)).is_router), key=lambda each: each.name
        )

    @remembered
    def port(self, name: str) -> LogicalPort | None:
        """Look up a port by name. Returns the same object until the port changes."""
        row = self.southbound.one(sb.PortBinding, "logical_port", name) if name else None
        if row is None:
            return None
        port = port_of(row, self.addresses(row))
        if port.security and differs_under_upstream(port.security):
            chassis = self.southbound.row(sb.Chassis, port.chassis) if port.chassis else None
            if chassis and runs_upstream(chassis):
                return replace(port, security=enforced_by_upstream(port.security))
        return port

    def addresses(self, binding: sb.PortBinding) -> tuple[str, ...]:
        """The address entries of a Port_Binding row.

        Only the northbound database has the addresses that ovn-northd has assigned.
        """
        if not is_dynamic(binding):
            return binding.mac
        own = self.northbound.where(nb.LogicalSwitchPort, "name", binding.logical_port, columns="dynamic_addresses")
        assigned = (text for each in own for text in present(each.dynamic_addresses))
        return (*assigned, *(text for text in binding.mac if "dynamic" not in text))

    def port_at(self, number: object) -> LogicalPort | None:
        """The port with this `port_number`; None if the number is symbolic, as that of a set of VMs is."""
        return self.port(self.port_number.names[number]) if number and isinstance(number, int) else None

    def kind_at(self, number: object) -> str:
        """The type of the port with this `port_number`; empty if the number is symbolic or no port has it."""
        port = self.port_at(number)
        return port.kind if port else ""

    def localnet_at(self, number: object) -> LogicalPort | None:
        """The port with this `port_number`, if it is of type localnet."""
        port = self.port_at(number)
        return port if port and port.kind == "localnet" else None

    def peer(self, port: LogicalPort) -> LogicalPort | None:
        """The other end of a link between datapaths."""
        return self.port(PortOptions.peer(port.options)) if port.kind in PAIRED else None

    @remembered
    def bindings(self, datapath: str) -> list[sb.PortBinding]:
        """The Port_Binding rows of a datapath, sorted by name."""
        rows = self.southbound.where(sb.PortBinding, "datapath", datapath)
        self.southbound.note(sb.PortBinding, "logical_port", rows)
        dynamic = [row.logical_port for row in rows if is_dynamic(row)]
        self.northbound.prefetch(nb.LogicalSwitchPort, "name", dynamic, columns="dynamic_addresses")
        return sorted(rows, key=attrgetter("logical_port"))

    @remembered
    def ports(self, datapath: str, kind: str | None = None) -> list[LogicalPort]:
        """The ports of a datapath, or those of one type, sorted by name."""
        return [
            port
            for row in self.bindings(datapath)
            if kind in (None, row.type) and (port := self.port(row.logical_port))
        ]

    def prefetch_links(self) -> None:
        """Fetch all ports that link datapaths.

        Many single look-ups would fetch the whole table, most of whose rows are VMs.
        """
        for rows in self.southbound.prefetch(sb.PortBinding, "type", PAIRED).found.values():
            self.southbound.note(sb.PortBinding, "logical_port", rows.values())

    def peers(self, datapath: str) -> list[LogicalPort]:
        """The ports of other datapaths that are linked to this one."""
        sides = [port for port in self.ports(datapath) if PortOptions.peer in port.options]
        if len(sides) > MANY:
            self.prefetch_links()
        self.southbound.prefetch(sb.PortBinding, "logical_port", [PortOptions.peer(port.options) for port in sides])
        return list(filter(None, map(self.peer, sides)))

    @remembered
    def routers(self, switch: str) -> list[tuple[LogicalPort, PortAddress]]:
        """The router ports in a switch's L2 domain, once for each of their addresses, sorted by address."""
        joined = [switch]
        addresses = []
        # The list grows while the loop runs, by the switches that are linked to this one directly.
        for current in joined:
            for port in self.peers(current):
                if own := addresses_in(port.addresses):
                    addresses += [(port, address) for address in own]
                elif port.datapath not in joined and not self.datapath(port.datapath).is_router:
                    joined.append(port.datapath)
        if not addresses:
            for home in self.homes(switch).values():
                if router := self.peer(home):
                    addresses += [(router, address) for address in addresses_in(router.addresses)]
        return sorted(addresses, key=lambda each: each[1].ip)

    def localnets(self, datapath: str) -> list[LogicalPort]:
        """A switch's ports of type localnet."""
        return self.ports(datapath, "localnet")

    def remote_ports(self, datapath: str) -> list[LogicalPort]:
        """The ports of a datapath that belong to other availability zones, and at which paths end."""
        return [port for port in self.ports(datapath, "remote") if port.kind != JOINED]

    def home(self, port: LogicalPort) -> LogicalPort:
        """The real port for a `JOINED` one, and else the port itself."""
        if port.kind != JOINED:
            return port
        return self.port(port.options[HOME]) or port

    @remembered
    def homes(self, switch: str) -> dict[LogicalPort, LogicalPort]:
        """The real port for each `JOINED` port of a switch. It is on another zone's copy of the switch."""
        return {port: self.home(port) for port in self.ports(switch, "remote") if port.kind == JOINED}

    def segment(self, localnet: LogicalPort) -> tuple[str, int]:
        """The physical network of a port, and its VLAN or 0."""
        row = self.southbound.one(sb.PortBinding, "logical_port", localnet.name)
        return segment_of(row) if row else (PortOptions.network_name(localnet.options), 0)

    @remembered
    def multicast_group(self, datapath: str, name: str) -> list[LogicalPort]:
        """The ports of a multicast group."""
        rows = self.southbound.where(sb.MulticastGroup, "datapath", datapath)
        uuids = {uuid for row in rows if row.name == name for uuid in row.ports}
        return [port for port in self.ports(datapath) if port.uuid in uuids]

    @remembered
    def mac_bindings(self, port: str) -> dict[tuple[int, bool], int]:
        """The MAC bindings of a router port, keyed by IP address and whether that is IPv6."""
        static = self.southbound.where(sb.StaticMACBinding, "logical_port", port)
        learned = self.southbound.where(sb.MACBinding, "logical_port", port)
        rows: list[sb.MACBinding | sb.StaticMACBinding] = [
            *static,
            *learned,
            *(row for row in static if row.override_dynamic_mac),
        ]
        return {(ip.ip, ip.ipv6): mac for row in rows if (ip := parse_address(row.ip)) and (mac := parse_mac(row.mac))}

    @remembered
    def fdb(self, switch: str) -> dict[int, int]:
        """The MAC addresses that a switch has learned, each with its port number."""
        rows = self.southbound.where(sb.FDB, "dp_key", self.datapath(switch).key)
        names = {port.key: port.name for port in self.ports(switch)} if rows else {}
        return {parse_mac(row.mac) or 0: self.port_number(names.get(row.port_key, "none")) for row in rows}

    @remembered
    def translates_acls(self) -> bool:
        """Whether stateful ACLs match the ports of a connection's first packet."""
        return any(TRANSLATED(row.options) for row in self.northbound.where(nb.NBGlobal, columns="options"))

    def is_translated(self, flow: sb.LogicalFlow) -> bool:
        """Whether a flow belongs to an ACL that matches the protocol and ports of the connection's first packet."""
        if not ("tcp" in flow.match or "udp" in flow.match or "sctp" in flow.match) or not self.translates_acls():
            return False
        return TRANSLATED in self.tags_of(flow)

    def tags_of(self, flow: sb.LogicalFlow) -> Mapping[str, str]:
        """The tags of a flow. Few flows need them, so they are not fetched with the other columns."""
        rows = self.southbound.where(sb.LogicalFlow, "_uuid", flow.uuid, columns="tags")
        return rows[0].tags if rows else {}

    # Chassis and their tunnels

    def host_of(self, port: LogicalPort) -> int:
        """The number of the host on which packets enter and leave by a port; `ANY_HOST` for port types that exist on
        every host.
        """
        return ANY_HOST if port.kind in EVERYWHERE else self.host_number(port.chassis)

    def chassis(self, host: int) -> sb.Chassis | None:
        """The Chassis row for a host number; None for `ANY_HOST` and `NO_HOST`."""
        return self.southbound.row(sb.Chassis, self.host_number.names[host]) if host > NO_HOST else None

    @remembered
    def template_variables(self, host: int, datapath: str) -> list[dict[str, str]]:
        """The template variables of a host.

        For an unknown host, use those of a gateway router's chassis, or else of every chassis.
        """
        if chassis := self.chassis(host):
            names = {chassis.name}
        elif self.datapath(datapath).is_router:
            names = {PortOptions.l3gateway_chassis(port.options) for port in self.ports(datapath)} - {""}
        else:
            names = set()
        table = sb.ChassisTemplateVar
        rows = self.southbound.among(table, "chassis", sorted(names)) if names else self.southbound.where(table)
        return [row.variables for row in sorted(rows, key=lambda row: row.chassis)] or [{}]

    def encapsulations(self, chassis: sb.Chassis) -> list[sb.Encap]:
        return self.southbound.among(sb.Encap, "_uuid", chassis.encaps)

    def tunnel_types(self, chassis: sb.Chassis) -> set[str]:
        return {row.type for row in self.encapsulations(chassis)}


def is_dynamic(binding: sb.PortBinding) -> bool:
    """Whether ovn-northd assigns addresses to a port."""
    return "dynamic" in "".join(binding.mac)


def segment_of(binding: sb.PortBinding) -> tuple[str, int]:
    """The physical network of a localnet port's Port_Binding row, and its VLAN or 0."""
    return PortOptions.network_name(binding.options), binding.tag or 0


def bridge_mappings(chassis: sb.Chassis | None) -> dict[str, str]:
    """The bridge of each physical network of a host."""
    return dict(parse_bridge_mappings(MAPPINGS(chassis.other_config))) if chassis else {}


def datapath_of(row: sb.DatapathBinding) -> Datapath:
    return named_datapath(row.uuid, row.tunnel_key, row.external_ids)
