"""Checks of the host's identity, and of its tunnels."""

from __future__ import annotations

import shlex
from collections.abc import Collection, Iterator

from pyovn.catalogue.entries import with_member
from pyovn.catalogue.fault import Fault, Row
from pyovn.catalogue.fix import Blank, Fix, atom, command, setting_fix
from pyovn.catalogue.hosts import Host
from pyovn.catalogue.kinds import Kind
from pyovn.catalogue.placement import GATEWAYS, Gateway, without_host
from pyovn.catalogue.ports import Port, without_remote_host
from pyovn.catalogue.tunnels import large_datapath_key, large_port_key, obstacles, tunnel_fault, tunnel_overhead
from pyovn.catalogue.uplinks import without_transit_gateway
from pyovn.core.listing import some_of
from pyovn.diagnostics.model.network.addresses import parse_address
from pyovn.diagnostics.model.network.view import datapath_of
from pyovn.diagnostics.model.network.words import called, vsctl
from pyovn.diagnostics.tools.doctor.findings import (
    from_catalogue,
    from_probe,
    host_fault,
    host_note,
    symptom,
)
from pyovn.diagnostics.tools.doctor.node import UNREGISTERED, Node
from pyovn.diagnostics.tools.doctor.routing import needed_peers
from pyovn.diagnostics.tools.doctor.services import restart, restart_switch
from pyovn.diagnostics.tools.doctor.system import THIS_HOST, CannotCheck, IpObject, failure_of
from pyovn.diagnostics.tools.doctor.tunnel_faults import UDP_PORTS, firewall_fault, remote_of, route_of, silent
from pyovn.diagnostics.tools.doctor.yielding import other_gateways
from pyovn.logical.hosts import listed
from pyovn.packet.address_list import canonical_ip, is_loopback
from pyovn.packet.bfd_session import ADMINISTRATIVE, DIAGNOSTICS
from pyovn.schemas import sb, vswitch
from pyovn.schemas.sb_settings import ChassisConfig, DatapathIds, HAChassisIds, PortOptions
from pyovn.schemas.vswitch_settings import HostIds

_INTERCONNECT = vsctl("set", "Open_vSwitch", ".", "external_ids:ovn-is-interconn=true")
MAX_PEERS = 16
"""The maximum number of tunnel peers whose routes are looked up, or that are probed."""


def rivals(node: Node) -> list[Host]:
    """The other chassis that have this host's tunnel endpoint."""
    name = HostIds.system_id(node.settings)
    endpoints = node.configured.ips
    return [row for row in node.all_chassis if row.name != name and not row.ips.isdisjoint(endpoints)]


def identity(node: Node) -> Iterator[Fault]:
    """Check that the host is registered under its `system-id`, and that no other chassis has its tunnel endpoint."""
    name = HostIds.system_id(node.settings)
    # If the endpoint is not this host's address, the other chassis is its rightful owner.
    if rivals(node) and not any(wrong_endpoints(node)):
        for row in rivals(node):
            problem = f"chassis {row.name} has this host's tunnel endpoint; has the host's system-id changed?"
            restore = vsctl("set", "Open_vSwitch", ".", "external_ids:system-id=" + atom(row.name))
            yield host_fault(
                problem,
                f"system-id is {name or 'not set'}",
                restore.but(advice=f"or ovn-sbctl chassis-del {shlex.quote(row.name)}"),
            )
    if not rivals(node) and node.is_unregistered:
        # Raise `CannotCheck` unless ovn-controller answers. A stopped one has removed the row, and another check
        # reports that daemon.
        node.system.ask("ovn-controller", "connection-status")
        node.require_filled_southbound()
        evidence = f"no Chassis row is called {name}" if name else "external_ids:system-id is not set"
        yield symptom("this host is not registered in the southbound database", evidence, restart("controller"))


def gateways(node: Node) -> Iterator[Fault]:
    """Check that each router's gateway has a host, and so has each port of another availability zone. Also report
    the gateways that have yielded their ports, or cannot.
    """
    yield from other_gateways(node)
    remote = node.bindings("type", ["remote"])
    # With ovn-ic, remote ports have no `requested-chassis`. ovn-kubernetes gives one to each.
    placed_by_cms = {row.datapath for row in remote if PortOptions.requested_chassis(row.options)}
    for row in remote:
        if row.datapath in placed_by_cms and not row.chassis:
            fault = without_remote_host(Port(row.logical_port, row.options))
            yield from_catalogue(fault, "its port binding has no chassis")

    wait_for_this_host = False
    for hosts, unbound in sorted(_gateways_without_host(node).items()):
        if node.is_unregistered and HostIds.system_id(node.settings) in hosts:
            wait_for_this_host = True
            continue
        unbound.sort(key=lambda gateway: gateway.column.name)
        evidence = "no chassis has the port binding; that also happens if a host's system-id changes"
        yield from_catalogue(without_host(unbound, hosts, node.all_chassis), evidence)

    yield from _transit_gateways(node, {row.datapath for row in remote} - placed_by_cms)
    if wait_for_this_host:
        # The checks of the host report the reason.
        raise CannotCheck(UNREGISTERED)


def _gateways_without_host(node: Node) -> dict[tuple[str, ...], list[Gateway]]:
    """The unbound gateways, by the names of the hosts that they are assigned to.

    The switches' ports only follow their routers'.
    """
    ports = [row for row in node.bindings("type", GATEWAYS) if not row.chassis]
    groups = _group_members(node, ports)
    found: dict[tuple[str, ...], dict[Row, Gateway]] = {}
    for row, datapath in _with_datapaths(node, ports):
        router = datapath_of(datapath)
        if record := PortOptions.distributed_port(row.options):
            members = groups.get(row.ha_chassis_group, ())
            names = [HAChassisIds.chassis_name(member.external_ids) for member in members]
            column = Row("Logical_Router_Port", record, "gateway_chassis")
        elif host := PortOptions.l3gateway_chassis(row.options):
            names = [host]
            record = router.name or router.northbound
            column = Row("Logical_Router", called(router), "options", router.northbound)
        else:
            continue
        if record and router.is_router:
            hosts = tuple(sorted(name for name in names if name))
            # All ports of a gateway router have the same column, so the router is listed once.
            found.setdefault(hosts, {})[column] = Gateway(column, record, bool(row.up))
    return {hosts: list(by_column.values()) for hosts, by_column in found.items()}


def _with_datapaths(node: Node, ports: list[sb.PortBinding]) -> list[tuple[sb.PortBinding, sb.DatapathBinding]]:
    rows = node.with_uuids(sb.DatapathBinding, "tunnel_key external_ids", [port.datapath for port in ports])
    datapaths = {row.uuid: row for row in rows}
    return [(row, datapaths[row.datapath]) for row in ports if row.datapath in datapaths]


def _transit_gateways(node: Node, shared: Collection[str]) -> Iterator[Fault]:
    """The findings for router ports on transit switches whose host ovn-ic cannot announce to the other availability
    zones.

    `shared` has the datapaths with ovn-ic's remote ports. Those that are transit routers need no gateway.
    """
    datapaths = node.with_uuids(sb.DatapathBinding, "external_ids", shared)
    switches = [row.uuid for row in datapaths if DatapathIds.logical_router not in row.external_ids]
    peer_names = [PortOptions.peer(row.options) for row in node.ports_on(switches)]
    ports = node.bindings("logical_port", filter(None, peer_names))
    redirect_names = [PortOptions.chassis_redirect_port(row.options) for row in ports]
    redirects = node.bindings("logical_port", filter(None, redirect_names))
    by_name = {row.logical_port: row for row in redirects}
    groups = _group_members(node, redirects)
    unannounced = [host for host in node.all_chassis if not _is_known_in_other_zones(host)]
    for row in ports:
        port = row.logical_port
        redirect = PortOptions.chassis_redirect_port(row.options)
        if row.type == "patch" and not redirect:
            yield from_catalogue(without_transit_gateway(port), "it is a distributed port on a transit switch")
        placed = by_name.get(redirect, row)
        members = (each.chassis for each in groups.get(placed.ha_chassis_group, ()))
        roles: dict[str | None, str] = dict.fromkeys(members, "a standby gateway")
        roles[placed.chassis] = "the gateway"
        for host in unannounced:
            if host.uuid in roles:
                problem = f"{host.name}, {roles[host.uuid]} of {port}, is not announced to the other availability zones"
                yield host_fault(
                    problem, "its chassis lacks other_config:is-interconn", _INTERCONNECT.but(host=host.name)
                )


def _is_known_in_other_zones(host: Host) -> bool:
    return ChassisConfig.is_interconn(host.other_config) or ChassisConfig.is_remote(host.other_config)


def _group_members(node: Node, ports: list[sb.PortBinding]) -> dict[str | None, list[sb.HAChassis]]:
    """The members of each HA chassis group that these port bindings have."""
    groups = node.with_uuids(sb.HAChassisGroup, "ha_chassis", (row.ha_chassis_group for row in ports))
    members = node.with_uuids(
        sb.HAChassis, "chassis external_ids", (uuid for group in groups for uuid in group.ha_chassis)
    )
    by_uuid = {row.uuid: row for row in members}
    return {group.uuid: [by_uuid[uuid] for uuid in group.ha_chassis if uuid in by_uuid] for group in groups}


def endpoint(node: Node) -> Iterator[Fault]:
    """Check that the host has its tunnel endpoint and a usable tunnel type, and that BFD is up wherever it runs."""
    wrong = list(wrong_endpoints(node))
    yield from wrong
    yield from tunnel_faults(node, has_wrong_endpoint=bool(wrong))


def tunnel_faults(node: Node, *, has_wrong_endpoint: bool) -> Iterator[Fault]:
    # Check BFD only if the endpoints are right. A wrong endpoint also takes BFD down, which would be mistaken for a
    # firewall.
    if not has_wrong_endpoint:
        yield from _broken_tunnels(node)
    yield from _large_keys(node)
    if remote := [row for row in node.all_chassis if ChassisConfig.is_remote(row.other_config)]:
        yield from _not_interconnected(node, remote)
    if wrong_types := list(_wrong_types(node)):
        yield from wrong_types
    else:
        yield from _missing_tunnels(node, Kind.TUNNEL_TYPE)


def _not_interconnected(node: Node, remote: list[Host]) -> Iterator[Fault]:
    """The finding if this host has no tunnel to the `remote` chassis, although it needs one or no other host is a
    gateway to them.
    """
    ends = {remote_of(row) for row in node.bridges.get(node.integration_bridge, ()) if row.type in UDP_PORTS}
    # One flow-based tunnel serves all chassis.
    if "flow" in ends or any(host.ips & ends for host in remote):
        return
    # Raise `CannotCheck` if this host is unregistered, because it then has neither tunnels nor its settings in the
    # database.
    own = node.chassis
    problem = "there is no tunnel to the other availability zones"
    if not any(ChassisConfig.is_interconn(row.other_config) for row in node.all_chassis):
        evidence = (
            f"they have the chassis {some_of(sorted(row.name for row in remote))}, but no host here has "
            "ovn-is-interconn"
        )
        yield host_fault(problem, evidence, _INTERCONNECT)
    elif not ChassisConfig.is_interconn(own.other_config):
        if peers := needed_peers(node, remote):
            first = peers[0]
            evidence = f"{first.local_port} needs one to {first.host.name}, but this host lacks ovn-is-interconn"
            yield host_fault(problem, evidence, _INTERCONNECT)


def _missing_tunnels(node: Node, kind: Kind) -> Iterator[Fault]:
    """The findings for the hosts to which this one needs a tunnel that a fault of this kind prevents: one
    for each fix.
    """
    own = node.configured
    findings = dict[Fix | None, Fault]()
    apart = [host for host in node.all_chassis if host.name != own.name and kind in obstacles(own, host)]
    for peer, port in needed_peers(node, apart):
        finding = from_catalogue(tunnel_fault(kind, peer, own, node.all_chassis), f"{port} needs that tunnel")
        findings.setdefault(finding.fix, finding)
    yield from findings.values()


def _hypervisors(node: Node) -> list[Host]:
    return [row for row in node.all_chassis if not ChassisConfig.is_vtep(row.other_config)]


def _large_keys(node: Node) -> Iterator[Fault]:
    """The findings for this host's ports, and their switches and routers, whose tunnel keys VXLAN cannot carry."""
    hosts = {ip for row in _hypervisors(node) for ip in row.ips}
    if not any(tunnel.type == "vxlan" and remote_of(tunnel) in hosts for tunnel in tunnels(node)):
        return
    ports = _with_datapaths(node, [row for row in node.bound_ports if row.datapath not in node.localnets])
    evidence = "this host has a VXLAN tunnel to another host"
    for fault in dict.fromkeys(large_datapath_key(datapath) for _, datapath in ports):
        if fault:
            yield from_catalogue(fault, evidence)
    for port, datapath in ports:
        if fault := large_port_key(port, datapath):
            yield from_catalogue(fault, evidence, port.logical_port)


def _wrong_types(node: Node) -> Iterator[Fault]:
    text = node.settings.get(HostIds.ovn_encap_type, "")
    own = node.configured
    types = set[str]()
    for host in _hypervisors(node):
        if host.ips.isdisjoint(own.ips):
            types.update(host.types)
    if not types:
        # There is no other hypervisor, so any known type will do.
        types.update(UDP_PORTS)
        for host in node.all_chassis:
            types.update(host.types)
    usable = sorted(types)
    if own.types.isdisjoint(usable):
        # One of several types may be needed for a host that is not registered at the moment.
        kept = sorted(own.types & UDP_PORTS.keys()) if "," in text else []
        fix = setting_fix("", HostIds.ovn_encap_type, ",".join([*kept, usable[0]]))
        yield host_fault(
            "this host has no tunnel type that other hosts use", f"ovn-encap-type is {text or 'not set'}", fix
        )


def transport_zones(node: Node) -> Iterator[Fault]:
    """Check that the host has a transport zone in common with each host that its VMs can reach only through
    a tunnel.
    """
    _ = node.chassis
    yield from _missing_tunnels(node, Kind.TRANSPORT_ZONE)


def wrong_endpoints(node: Node) -> Iterator[Fault]:
    """Check that other hosts can use each tunnel endpoint to reach this host."""
    own = sorted({each.ip for each in node.addresses if each.is_global})
    configured = [canonical_ip(each) for each in listed(node.settings.get(HostIds.ovn_encap_ip))] or [""]
    for address in sorted(set(configured)):
        new = own[0] if len(own) == 1 else Blank("IP")
        endpoints = with_member(configured, new, instead_of=address)
        fix = vsctl("set", "Open_vSwitch", ".", "external_ids:ovn-encap-ip=" + atom(endpoints))
        if is_loopback(address):
            if tunnels(node):
                yield host_fault(f"the tunnel endpoint {address} is a loopback address", "other hosts exist", fix)
        elif address not in own:
            problem = (
                f"the tunnel endpoint {address} is not an address of this host"
                if address
                else "no tunnel endpoint is set"
            )
            yield host_fault(problem, f"its addresses are {some_of(own)}", fix)


def _broken_tunnels(node: Node) -> Iterator[Fault]:
    # Raise `CannotCheck` unless ovs-vswitchd answers, because `bfd_status` is up to date only while it runs.
    _ = node.switch_version
    own = node.configured
    peers = list(map(remote_of, tunnels(node)))
    for position, tunnel in enumerate(tunnels(node)):
        # Describe the peer by the tunnel alone, because this fault may also cut the host off from the southbound
        # database.
        peer = own._replace(description="its peer", ips=frozenset([remote_of(tunnel)]))
        if Kind.ADDRESS_FAMILY in obstacles(own, peer):
            hosts = [own, *(own._replace(ips=frozenset([address])) for address in peers)]
            yield from_catalogue(
                tunnel_fault(Kind.ADDRESS_FAMILY, peer, own, hosts), f"{tunnel.name} leads to that address"
            )
        elif position < MAX_PEERS and (reason := _missing_route(node, tunnel)):
            fix = command(
                "ip",
                "route",
                "add",
                remote_of(tunnel),
                "via",
                Blank("GATEWAY"),
                advice="or correct the endpoint's prefix length",
            )
            yield host_fault(f"there is no route to the tunnel peer {remote_of(tunnel)}", reason, fix)
        elif error := tunnel.error:
            yield host_fault(f"the tunnel to {remote_of(tunnel)} could not be created", error, restart_switch(node))
        elif gateway := _gateway_on_standby(tunnel):
            evidence = f"BFD is {DIAGNOSTICS[ADMINISTRATIVE].lower()} on {tunnel.name}"
            yield host_note(
                f"{gateway} is on standby after a restart",
                evidence,
                command("ovs-appctl", "bfd/standby", host="that gateway", advice="it ends by itself"),
            )
        elif tunnel.bfd_status.get("state", "up") != "up":
            yield _blocked(node, tunnel)


def _gateway_on_standby(tunnel: vswitch.Interface) -> str:
    """The end of a working tunnel that reports BFD as down on purpose; empty if there is none."""
    status = tunnel.bfd_status
    on_purpose = DIAGNOSTICS[ADMINISTRATIVE]
    if status.get("diagnostic") == on_purpose and status.get("forwarding") == "true":
        return "this gateway"
    if status.get("state") == "init" and status.get("remote_diagnostic") == on_purpose:
        return f"the gateway {remote_of(tunnel)}"
    return ""


def _missing_route(node: Node, tunnel: vswitch.Interface) -> str:
    """The kernel's error if neither it nor the switch has a route to a tunnel's other end; otherwise empty."""
    error = failure_of(lambda: route_of(node, tunnel))
    if "Network is unreachable" not in error:
        return ""
    # The userspace datapath can have routes of its own.
    if node.reply("ovs-vswitchd", "ovs/route/lookup", remote_of(tunnel)):
        return ""
    return error


def _blocked(node: Node, tunnel: vswitch.Interface) -> Fault:
    """The finding for a tunnel on which BFD is down."""
    fault = (
        firewall_fault(node, tunnel, THIS_HOST, is_outgoing=True)
        or firewall_fault(node, tunnel, THIS_HOST, is_outgoing=False)
        or silent(node, tunnel, f"BFD is {tunnel.bfd_status['state']} on {tunnel.name}")
    )
    return from_probe(fault, peer=remote_of(tunnel))


def tunnels(node: Node) -> list[vswitch.Interface]:
    """The interfaces of the tunnels to other hosts."""
    interfaces = node.bridges.get(node.integration_bridge, ())
    return sorted((row for row in interfaces if row.type in UDP_PORTS and parse_address(remote_of(row))), key=remote_of)


def overhead(tunnel: vswitch.Interface) -> int:
    """The bytes that a tunnel adds to an IP packet."""
    return tunnel_overhead(tunnel.type, remote_of(tunnel))


def underlay_device(node: Node, tunnel: vswitch.Interface) -> IpObject:
    """The device by which a tunnel's packets leave."""
    return node.devices[route_of(node, tunnel)["dev"]]
