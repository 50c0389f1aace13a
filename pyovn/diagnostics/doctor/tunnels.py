"""Checks of the host's identity, and of its tunnels."""

from __future__ import annotations

import json
from collections.abc import Collection, Iterator
from contextlib import suppress
from ipaddress import ip_address
from typing import NamedTuple

from pyovn.diagnostics.doctor.node import UNREGISTERED, Node
from pyovn.diagnostics.doctor.other_zones import needed_peers
from pyovn.diagnostics.doctor.system import CannotCheck, Finding, IpObject, Note
from pyovn.diagnostics.explain.absent_hosts import GATEWAYS, list_hosts, start_or_correct
from pyovn.diagnostics.explain.notes import MORE_FOR_IPV6, OVERHEAD
from pyovn.diagnostics.network.addresses import parse_address
from pyovn.diagnostics.network.chassis import Host
from pyovn.diagnostics.network.hosts import share_family
from pyovn.diagnostics.network.view import datapath_of
from pyovn.diagnostics.network.words import atom, called, command, nbctl, place, some_of, vsctl
from pyovn.logical.hosts import share_zone
from pyovn.logical.vxlan import MAX_VXLAN_DATAPATH_KEY, MAX_VXLAN_PORT_KEY, VXLAN_FLOOD_KEY
from pyovn.packet.address_list import is_loopback
from pyovn.packet.bfd_session import ADMINISTRATIVE, DIAGNOSTICS
from pyovn.schemas import sb, vswitch
from pyovn.schemas.sb_settings import ChassisConfig, DatapathIds, HAChassisIds, PortOptions
from pyovn.schemas.vswitch_settings import HostIds, InterfaceOptions

UDP_PORTS = {"geneve": 6081, "vxlan": 4789}
_BETWEEN_ZONES = ChassisConfig.is_interconn, ChassisConfig.is_remote
_INTERCONNECT = vsctl("set", "Open_vSwitch", ".", "external_ids:ovn-is-interconn=true")
MAX_PEERS = 16
"""The maximum number of tunnel peers whose routes are looked up, or that are probed."""


def _endpoints(node: Node) -> list[str]:
    return [str(parse_address(text) or text) for text in HostIds.ovn_encap_ip(node.settings).replace(" ", "").split(",") if text]


def rivals(node: Node) -> list[Host]:
    """The other chassis that have this host's tunnel endpoint."""
    name, endpoints = HostIds.system_id(node.settings), _endpoints(node)
    return [row for row in node.all_chassis if row.name != name and not row.ips.isdisjoint(endpoints)]


def identity(node: Node) -> Iterator[Finding]:
    """Check that the host is registered under its `system-id`, and that no other chassis has its tunnel endpoint."""
    name = HostIds.system_id(node.settings)
    # If the endpoint is not this host's address, the other chassis is its rightful owner.
    for row in rivals(node) if rivals(node) and not any(wrong_endpoints(node)) else ():
        problem = f"chassis {row.name} has this host's tunnel endpoint; has the host's system-id changed?"
        restore = vsctl("set", "Open_vSwitch", ".", f"external_ids:system-id={atom(row.name)}")
        yield Finding(problem, f"system-id is {name or 'not set'}", f"{restore}  # or {command('ovn-sbctl', 'chassis-del', row.name)}")
    if not rivals(node) and node.is_unregistered:
        # Raise `CannotCheck` unless ovn-controller answers. A stopped one has removed the row, and another check reports that daemon.
        node.system.ask("ovn-controller", "connection-status")
        evidence = f"no Chassis row is called {name}" if name else "external_ids:system-id is not set"
        yield Finding("this host is not registered in the southbound database", evidence, "ovn-ctl restart_controller")


def gateways(node: Node) -> Iterator[Finding]:
    """Check that each router's gateway has a host, and so has each port of another availability zone."""
    remote = node.bindings("type", ["remote"])
    # With ovn-ic, remote ports have no `requested-chassis`. ovn-kubernetes gives one to each.
    placed_by_cms = {row.datapath for row in remote if PortOptions.requested_chassis(row.options)}
    yield from (_without_remote_host(row) for row in remote if row.datapath in placed_by_cms and not row.chassis)
    unclaimed = _gateways_without_host(node)
    here = [wanted for wanted in unclaimed if node.is_unregistered and HostIds.system_id(node.settings) in wanted]
    yield from (_unclaimed(node, wanted, found) for wanted, found in sorted(unclaimed.items()) if wanted not in here)
    yield from _transit_gateways(node, {row.datapath for row in remote} - placed_by_cms)
    if here:
        # The checks of the host report the reason.
        raise CannotCheck(UNREGISTERED)


def _without_remote_host(port: sb.PortBinding) -> Finding:
    problem = f"{port.logical_port} leads to another availability zone, but has no host"
    if name := PortOptions.requested_chassis(port.options):
        fix = command(
            "ovn-sbctl", "--may-exist", "chassis-add", name, "geneve", "IP", "--", "set", "Chassis", name, "other_config:is-remote=true"
        )
        return Finding(problem, f"there is no remote chassis {name}", f"{fix}  # or restart the program that adds it")
    fix = nbctl("set", "Logical_Switch_Port", port.logical_port, "options:requested-chassis=HOST")
    return Finding(problem, "it lacks options:requested-chassis, which other remote ports of its switch have", fix)


class _Gateway(NamedTuple):
    """A gateway router, or a router's distributed gateway port, that has no host."""

    name: str
    move: str
    """The command that assigns it to another host."""
    was_in_use: bool


def _unclaimed(node: Node, wanted: tuple[str, ...], found: list[_Gateway]) -> Finding:
    """One finding for all gateways that are assigned to the same hosts."""
    hosts = sorted(row.name for row in _hypervisors(node) if not ChassisConfig.is_remote(row.other_config))
    fix, others = min(found).move, "and likewise for the others" * (len(found) > 1)
    if wanted and set(wanted).isdisjoint(hosts) and any(each.was_in_use for each in found):
        fix = start_or_correct(wanted, f"{fix}, {others}" if others else fix)
    elif others:
        fix += f"  # {others}"
    names = some_of(sorted(each.name for each in found))
    problem = f"no host is the gateway of {names}; is its chassis down, or has that host's system-id changed?"
    return Finding(problem, f"{'they are' if others else 'it is'} assigned to {some_of(wanted)}; {list_hosts(hosts)}", fix)


def _gateways_without_host(node: Node) -> dict[tuple[str, ...], list[_Gateway]]:
    """The unbound gateways, by the names of the hosts that they are assigned to. The switches' ports only follow their routers'."""
    ports = [row for row in node.bindings("type", GATEWAYS) if not row.chassis]
    asked = (["uuid", uuid] for uuid in sorted({row.datapath for row in ports}))
    datapaths = map(datapath_of, node.rows(sb.DatapathBinding, "tunnel_key external_ids", "_uuid", asked))
    routers, groups = {each.uuid: each for each in datapaths if each.is_router}, _group_members(node, ports)
    found: dict[tuple[str, ...], dict[str, _Gateway]] = {}
    for row in (row for row in ports if row.datapath in routers):
        if name := PortOptions.distributed_port(row.options):
            wanted = [HAChassisIds.chassis_name(each.external_ids) for each in groups.get(row.ha_chassis_group, ())]
            key, move = row.logical_port, nbctl("lrp-set-gateway-chassis", name, "HOST")
        elif host := PortOptions.l3gateway_chassis(row.options):
            router = routers[row.datapath]
            wanted, key, name = [host], router.uuid, called(router)
            move = nbctl("set", "Logical_Router", router.name or router.northbound, "options:chassis=HOST")
        else:
            continue
        found.setdefault(tuple(sorted(filter(None, wanted))), {})[key] = _Gateway(name, move, bool(row.up))
    return {wanted: list(some.values()) for wanted, some in found.items()}


def _transit_gateways(node: Node, shared: Collection[str]) -> Iterator[Finding]:
    """The findings for router ports on transit switches whose host ovn-ic cannot announce to the other availability zones.

    `shared` has the datapaths with ovn-ic's remote ports. Those that are transit routers need no gateway.
    """
    asked = (["uuid", uuid] for uuid in sorted(shared))
    datapaths = node.rows(sb.DatapathBinding, "external_ids", "_uuid", asked)
    sides = node.ports_on(row.uuid for row in datapaths if DatapathIds.logical_router not in row.external_ids)
    ports = node.bindings("logical_port", filter(None, (PortOptions.peer(side.options) for side in sides)))
    redirects = node.bindings("logical_port", filter(None, (PortOptions.chassis_redirect_port(row.options) for row in ports)))
    by_name, groups = {row.logical_port: row for row in redirects}, _group_members(node, redirects)
    unannounced = [row for row in node.all_chassis if not any(flag(row.other_config) for flag in _BETWEEN_ZONES)]
    for row in ports:
        port, redirect = row.logical_port, PortOptions.chassis_redirect_port(row.options)
        if row.type == "patch" and not redirect:
            problem = f"{port} has no gateway chassis, so other availability zones cannot send to it"
            yield Finding(problem, "it is a distributed port on a transit switch", nbctl("lrp-set-gateway-chassis", port, "HOST"))
        placed = by_name.get(redirect, row)
        members = (each.chassis for each in groups.get(placed.ha_chassis_group, ()))
        roles: dict[str | None, str] = dict.fromkeys(members, "a standby gateway")
        roles[placed.chassis] = "the gateway"
        for host in (each for each in unannounced if each.uuid in roles):
            problem = f"{host.name}, {roles[host.uuid]} of {port}, is not announced to the other availability zones"
            yield Finding(problem, "its chassis lacks other_config:is-interconn", f"{_INTERCONNECT}  # on {host.name}")


def _group_members(node: Node, ports: list[sb.PortBinding]) -> dict[str | None, list[sb.HAChassis]]:
    """The members of each HA chassis group that these port bindings have."""
    groups = node.with_uuids(sb.HAChassisGroup, "ha_chassis", (row.ha_chassis_group for row in ports))
    members = node.with_uuids(sb.HAChassis, "chassis external_ids", (uuid for group in groups for uuid in group.ha_chassis))
    by_uuid = {row.uuid: row for row in members}
    return {group.uuid: [by_uuid[uuid] for uuid in group.ha_chassis if uuid in by_uuid] for group in groups}


def endpoint(node: Node) -> Iterator[Finding]:
    """Check that the host has its tunnel endpoint and a usable tunnel type, and that BFD is up wherever it runs."""
    # Check BFD only if the endpoints are right. A wrong endpoint also takes BFD down, which would be mistaken for a firewall.
    yield from list(wrong_endpoints(node)) or _broken_tunnels(node)
    wrong_types = list(_wrong_types(node))
    yield from wrong_types
    yield from _large_keys(node)
    if remote := [row for row in node.all_chassis if ChassisConfig.is_remote(row.other_config)]:
        yield from _not_interconnected(node, remote)
        yield from () if wrong_types else _remote_types(node, remote)


def _not_interconnected(node: Node, remote: list[Host]) -> Iterator[Finding]:
    """The finding if this host has no tunnel to the `remote` chassis, although it needs one or no other host is a gateway to them."""
    ends = {remote_of(row) for row in node.bridges.get(node.integration_bridge, ()) if row.type in UDP_PORTS}
    if not ends.isdisjoint(["flow", *(ip for row in remote for ip in row.ips)]):
        return
    # Raise `CannotCheck` if this host is unregistered, because it then has neither tunnels nor its settings in the database.
    own, problem = node.chassis, "there is no tunnel to the other availability zones"
    if not any(ChassisConfig.is_interconn(row.other_config) for row in node.all_chassis):
        evidence = f"they have the chassis {some_of(sorted(row.name for row in remote))}, but no host here has ovn-is-interconn"
        yield Finding(problem, evidence, _INTERCONNECT)
    elif not ChassisConfig.is_interconn(own.other_config) and (needed := needed_peers(node, remote)):
        yield Finding(
            problem, f"{needed[0].port} needs one to {needed[0].chassis.name}, but this host lacks ovn-is-interconn", _INTERCONNECT
        )


def _remote_types(node: Node, remote: list[Host]) -> Iterator[Finding]:
    """The finding for the `remote` chassis to which this host needs a tunnel, but with which it shares no tunnel type."""
    own = node.chassis.types
    if needed := needed_peers(node, [row for row in remote if row.types and row.types.isdisjoint(own)]):
        (chassis, port), names = needed[0], some_of([each.chassis.name for each in needed])
        ours, theirs = ",".join(sorted(own)), ",".join(sorted(chassis.types))
        problem = (
            f"there is no tunnel to {names}, because {'they have' if needed[1:] else 'it has'} no tunnel type in common with this host"
        )
        # Suggest Geneve, because VXLAN cannot carry the usual tunnel keys of transit switches.
        host, types = (chassis.name, theirs) if "geneve" in own else (node.chassis.name, ours)
        fix = vsctl("set", "Open_vSwitch", ".", f"external_ids:ovn-encap-type={atom(f'geneve,{types}')}")
        yield Finding(problem, f"{port} needs one to {chassis.name}, which has {theirs}; this host has {ours}", f"{fix}  # on {host}")


def _hypervisors(node: Node) -> list[Host]:
    return [row for row in node.all_chassis if not ChassisConfig.is_vtep(row.other_config)]


def _large_keys(node: Node) -> Iterator[Finding]:
    """The findings for this host's ports, and their switches and routers, whose tunnel keys VXLAN cannot carry."""
    hosts = {ip for row in _hypervisors(node) for ip in row.ips}
    if not any(tunnel.type == "vxlan" and remote_of(tunnel) in hosts for tunnel in tunnels(node)):
        return
    ports = [row for row in node.bound_ports if row.datapath not in node.localnets]
    asked = (["uuid", uuid] for uuid in sorted({row.datapath for row in ports}))
    for datapath in map(datapath_of, node.rows(sb.DatapathBinding, "tunnel_key external_ids", "_uuid", asked)):
        table, column = ("Logical_Router", "options") if datapath.is_router else ("Logical_Switch", "other_config")
        if datapath.key > MAX_VXLAN_DATAPATH_KEY:
            fix = nbctl("set", table, datapath.northbound, f"{column}:requested-tnl-key=KEY")
            yield _too_large(place(datapath), datapath.key, MAX_VXLAN_DATAPATH_KEY, fix)
        for row in (row for row in ports if row.datapath == datapath.uuid and row.tunnel_key > VXLAN_FLOOD_KEY):
            name = row.logical_port
            fix = nbctl("set", f"{table}_Port", name, "options:requested-tnl-key=KEY")
            if row.type == "chassisredirect":
                fix = f"{command('ovn-sbctl', 'destroy', 'Port_Binding', name)}  # ovn-northd creates it again, with a new key"
            yield _too_large(name, row.tunnel_key, MAX_VXLAN_PORT_KEY, fix)._replace(port=name)


def _too_large(subject: str, key: int, limit: int, fix: str) -> Finding:
    return Finding(f"the VXLAN tunnels cannot carry packets for {subject}", f"its tunnel key is {key}, and the limit is {limit}", fix)


def _wrong_types(node: Node) -> Iterator[Finding]:
    text = node.settings.get(HostIds.ovn_encap_type, "")
    own = set(text.replace(" ", "").split(","))
    others = [row.types for row in _hypervisors(node) if row.ips.isdisjoint(_endpoints(node))]
    usable = sorted(set().union(*others) or {*UDP_PORTS, *(kind for row in node.all_chassis for kind in row.types)})
    if own.isdisjoint(usable):
        fix = vsctl("set", "Open_vSwitch", ".", f"external_ids:ovn-encap-type={usable[0]}")
        yield Finding("this host has no tunnel type that other hosts use", f"ovn-encap-type is {text or 'not set'}", fix)


def transport_zones(node: Node) -> Iterator[Finding]:
    """Check that the host has a transport zone in common with each host that its VMs can reach only through a tunnel."""
    rows = {row.uuid: row for row in node.all_chassis}
    if (own := rows.get(node.chassis.uuid)) is None:
        return
    apart = {uuid for uuid, row in rows.items() if not share_zone(own.transport_zones, row.transport_zones)}
    switches = {row.datapath for row in node.bound_ports if row.type == ""} - node.localnets.keys() if apart else set()
    vms: dict[str | None, str] = {row.chassis: row.logical_port for row in node.ports_on(switches) if row.type == ""}
    for other in sorted((rows[uuid] for uuid in apart & vms.keys()), key=lambda row: row.name):
        # Suggest changing the host that has fewer tunnel peers to lose.
        odd, usual = sorted(
            (own, other),
            key=lambda row: sum(share_zone(row.transport_zones, each.transport_zones) for each in rows.values()),
        )
        zones = _zones(usual)
        change = ("set", f"external_ids:ovn-transport-zones={atom(zones)}") if zones else ("remove", "external_ids", "ovn-transport-zones")
        yield Finding(
            f"there is no tunnel to {other.name}, because it has no transport zone in common with this host",
            f"its VM {vms[other.uuid]} is on the same switch as a VM of this host; its zones are {_zones(other) or 'not set'}",
            f"{vsctl(change[0], 'Open_vSwitch', '.', *change[1:])}  # on {odd.name}",
        )


def _zones(chassis: Host) -> str:
    return ",".join(chassis.transport_zones)


def wrong_endpoints(node: Node) -> Iterator[Finding]:
    """Check that other hosts can use each tunnel endpoint to reach this host."""
    own = sorted({info["local"] for device in node.devices.values() for info in device["addr_info"] if info["scope"] == "global"})
    fix = vsctl("set", "Open_vSwitch", ".", f"external_ids:ovn-encap-ip={atom(own[0]) if len(own) == 1 else 'IP'}")
    for address in _endpoints(node) or [""]:
        if is_loopback(address):
            yield from [Finding(f"the tunnel endpoint {address} is a loopback address", "other hosts exist", fix)] if tunnels(node) else ()
        elif address not in own:
            problem = f"the tunnel endpoint {address} is not an address of this host" if address else "no tunnel endpoint is set"
            yield Finding(problem, f"its addresses are {some_of(own)}", fix)


def _broken_tunnels(node: Node) -> Iterator[Finding]:
    # Raise `CannotCheck` unless ovs-vswitchd answers, because `bfd_status` is up to date only while it runs.
    _ = node.switch_version
    for at, tunnel in enumerate(tunnels(node)):
        if not share_family(_endpoints(node), [remote_of(tunnel)]):
            problem = f"the tunnel to {remote_of(tunnel)} cannot work, because its two ends have different address families"
            fix = vsctl("set", "Open_vSwitch", ".", "external_ids:ovn-encap-ip=IP")
            yield Finding(problem, f"this host's endpoint is {some_of(_endpoints(node))}", f"{fix}  # on the host with the wrong family")
        elif at < MAX_PEERS and (reason := _missing_route(node, tunnel)):
            fix = command("ip", "route", "add", remote_of(tunnel), "via", "GATEWAY") + "  # or correct the endpoint's prefix length"
            yield Finding(f"there is no route to the tunnel peer {remote_of(tunnel)}", reason, fix)
        elif error := tunnel.error:
            yield Finding(f"the tunnel to {remote_of(tunnel)} could not be created", error, "ovs-ctl restart")
        elif gateway := _gateway_on_standby(tunnel):
            evidence = f"BFD is {DIAGNOSTICS[ADMINISTRATIVE].lower()} on {tunnel.name}"
            yield Note(f"{gateway} is on standby after a restart", evidence, "ovs-appctl bfd/standby  # on that gateway; it ends by itself")
        elif tunnel.bfd_status.get("state", "up") != "up":
            yield blocked(tunnel, f"BFD is {tunnel.bfd_status['state']} on {tunnel.name}")


def _gateway_on_standby(tunnel: vswitch.Interface) -> str:
    """The end of a working tunnel that reports BFD as down on purpose; empty if there is none."""
    status, on_purpose = tunnel.bfd_status, DIAGNOSTICS[ADMINISTRATIVE]
    if status.get("diagnostic") == on_purpose and status.get("forwarding") == "true":
        return "this gateway"
    return f"the gateway {remote_of(tunnel)}" if (status.get("state"), status.get("remote_diagnostic")) == ("init", on_purpose) else ""


def _missing_route(node: Node, tunnel: vswitch.Interface) -> str:
    """The kernel's error if neither it nor the switch has a route to a tunnel's other end; otherwise empty."""
    try:
        route_of(node, tunnel)
    except CannotCheck as error:
        with suppress(CannotCheck):
            # The userspace datapath can have routes of its own.
            node.system.ask("ovs-vswitchd", "ovs/route/lookup", remote_of(tunnel))
            return ""
        return str(error) if "Network is unreachable" in str(error) else ""
    return ""


def blocked(tunnel: vswitch.Interface, evidence: str) -> Finding:
    """The finding for a tunnel that carries nothing."""
    if InterfaceOptions.remote_name(tunnel.options):
        problem = f"the tunnel to {remote_of(tunnel)} carries nothing: IPsec is not negotiated, a firewall drops ESP, or that host is down"
        return Finding(problem, evidence, "ovs-appctl -t ovs-monitor-ipsec tunnels/show  # on both hosts; strongSwan's log has the reason")
    port = UDP_PORTS[tunnel.type]
    problem = f"the tunnel to {remote_of(tunnel)} carries nothing: a firewall drops UDP port {port}, or that host is down"
    return Finding(problem, evidence, f"ovs-ctl --protocol=udp --dport={port} enable-protocol  # on both hosts")


def tunnels(node: Node) -> list[vswitch.Interface]:
    """The interfaces of the tunnels to other hosts."""
    interfaces = node.bridges.get(node.integration_bridge, ())
    return sorted((row for row in interfaces if row.type in UDP_PORTS and parse_address(remote_of(row))), key=remote_of)


def remote_of(tunnel: vswitch.Interface) -> str:
    """The address of a tunnel's other end."""
    return str(InterfaceOptions.remote_ip(tunnel.options))


def overhead(tunnel: vswitch.Interface) -> int:
    """The bytes that a tunnel adds to an IP packet."""
    return OVERHEAD[tunnel.type] + MORE_FOR_IPV6 * (ip_address(remote_of(tunnel)).version == 6)


def route_of(node: Node, tunnel: vswitch.Interface) -> IpObject:
    """The kernel's route for a tunnel's packets, as `ip -j route get` describes it."""
    source = InterfaceOptions.local_ip(tunnel.options)
    routes: list[IpObject] = json.loads(
        node.output("ip", "-j", "route", "get", remote_of(tunnel), *(("from", source) if parse_address(source) else ()))
    )
    return routes[0]


def underlay_device(node: Node, tunnel: vswitch.Interface) -> IpObject:
    """The device by which a tunnel's packets leave."""
    return node.devices[route_of(node, tunnel)["dev"]]
