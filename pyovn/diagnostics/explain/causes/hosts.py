"""Explains packet loss due to the hosts: a missing gateway chassis, bridge mapping or tunnel."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import pairwise

from pyovn.diagnostics.explain.absent_hosts import GATEWAYS, is_registered, list_hosts, local_hosts, on_absent_host
from pyovn.diagnostics.explain.causes.machines import port_faults
from pyovn.diagnostics.explain.packet_trace import Leg, TraceStep
from pyovn.diagnostics.explain.path import host_name
from pyovn.diagnostics.explain.question import Question
from pyovn.diagnostics.explain.result import Cause, Row
from pyovn.diagnostics.network.endpoints import owners
from pyovn.diagnostics.network.fetch import present
from pyovn.diagnostics.network.hosts import is_bfd_down, is_mapped, share_family
from pyovn.diagnostics.network.view import ANY_HOST, MAPPINGS, PHYSICAL, bridge_mappings
from pyovn.diagnostics.network.words import atom, called, nbctl, on_host, place, set_port, some_of, vsctl
from pyovn.diagnostics.reach.physical import is_vxlan
from pyovn.diagnostics.reach.values import HOST, INPORT, OUTPORT
from pyovn.diagnostics.reach.walk import RESIDENT
from pyovn.diagnostics.trace.network import LogicalPort
from pyovn.logical.hosts import share_zone
from pyovn.logical.vxlan import MAX_VXLAN_DATAPATH_KEY, VXLAN_FLOOD_KEY
from pyovn.packet.address_list import is_loopback
from pyovn.schemas import nb, sb, vswitch
from pyovn.schemas.sb_settings import PortOptions
from pyovn.schemas.vswitch_settings import InterfaceIds, InterfaceOptions


def host_faults(question: Question, leg: Leg) -> Iterator[Cause]:
    """The host faults on a packet's path."""
    if question.on_hosts:
        yield from _gateways(question, leg)
        yield from _physical(question, leg)
        checked = tunnels(question, question.there) if question.there and leg is question.back else []
        for near, far in tunnels(question, leg):
            yield from () if (far, near) in checked else _tunnel(question, near, far)
        yield from _large_keys(question, leg)


def _gateways(question: Question, leg: Leg) -> Iterator[Cause]:
    """Causes for gateway ports and distributed floating IPs that are not bound to a host."""
    network = question.network
    takers = [network.port(name) for table in leg.tables if table.packet[HOST] == ANY_HOST for name in RESIDENT.findall(table.match)]
    for port in dict.fromkeys((*takers, *(network.port_at(table.packet[OUTPORT]) for table in leg.tables))):
        if port is None or port.chassis:
            continue
        if port.kind in GATEWAYS:
            yield _no_gateway(question, port)
        elif port in takers and port is not question.goal.port and (rule := question.northbound.one(nb.NAT, "logical_port", port.name)):
            # The port's host may have kept its flows.
            yield from (cause for cause in port_faults(question, port) if not cause.certain and not port.kind)
            decided = Row("NAT", f"{rule.type} {rule.external_ip}", "logical_port", rule.uuid)
            fact = f"{rule.external_ip} is served by the host of {port.name}, but that port is not bound to a host"
            home = next((each.name for each in owners(network, rule.logical_ip)), "PORT")
            yield Cause(fact, decided, (nbctl("set", "NAT", rule.uuid, f"logical_port={atom(home)}"),) if home != port.name else ())


def _no_gateway(question: Question, port: LogicalPort) -> Cause:
    hosts, northbound = local_hosts(question.network), question.northbound
    if port.kind == "l3gateway":
        both = [question.network.datapath(each.datapath) for each in (port, question.network.peer(port)) if each]
        router, wanted = max(both, key=lambda each: each.is_router), [PortOptions.l3gateway_chassis(port.options)]
        remedy = nbctl("set", "Logical_Router", question.record(router), f"options:chassis={_other(hosts, wanted)}")
        decided = Row("Logical_Router", called(router), "options", router.northbound)
        return _unclaimed(question, port, f"gateway router {called(router)} is assigned to host", wanted, row=decided, correction=remedy)
    name = PortOptions.distributed_port(port.options) or port.name
    row = northbound.named(nb.LogicalRouterPort, name) or nb.LogicalRouterPort("")
    groups = northbound.among(nb.HAChassisGroup, "_uuid", present(row.ha_chassis_group))
    if groups:
        wanted = sorted(member.chassis_name for member in northbound.among(nb.HAChassis, "_uuid", groups[0].ha_chassis))
    else:
        wanted = sorted(member.chassis_name for member in northbound.among(nb.GatewayChassis, "_uuid", row.gateway_chassis))
    other = _other(hosts, wanted)
    remedy = nbctl("ha-chassis-group-add-chassis", groups[0].name, other, 1) if groups else nbctl("lrp-set-gateway-chassis", name, other)
    decided = Row("Logical_Router_Port", name, "ha_chassis_group" if groups else "gateway_chassis", row.uuid)
    return _unclaimed(question, port, f"no host is the gateway of {name}: it is assigned to", wanted, row=decided, correction=remedy)


def _other(hosts: list[str], wanted: list[str]) -> str:
    return next((host for host in hosts if host not in wanted), "HOST")


def _unclaimed(question: Question, port: LogicalPort, subject: str, wanted: list[str], *, row: Row, correction: str) -> Cause:
    """The cause if none of the `wanted` hosts has a gateway port. `subject` is the sentence up to their names."""
    if wanted and not is_registered(question.network, wanted):
        return on_absent_host(question, port, subject, wanted, row=row, correction=correction)
    hosts = local_hosts(question.network)
    reason = f"but {list_hosts(hosts)}" if set(hosts).isdisjoint(wanted) else "whose ovn-controller has not claimed it"
    return Cause(f"{subject} {some_of(wanted)}, {reason}", row, (correction,))


def _enters_from_localnet(question: Question, before: TraceStep, after: TraceStep) -> bool:
    """Whether a packet has crossed a physical network between two tables."""
    port = question.network.port_at(after.packet[INPORT])
    is_same_pass = before.is_ingress and before.datapath == after.datapath
    return after.is_ingress and not is_same_pass and port is not None and port.kind == "localnet"


def tunnels(question: Question, leg: Leg) -> list[tuple[int, int]]:
    """The pairs of hosts between which a packet crosses a tunnel."""
    return [(one.host, other.host) for one, other in _around_tunnels(question, leg)]


def uplink_hosts(question: Question, leg: Leg) -> Iterator[int]:
    """The hosts that send a packet to a physical network, or receive it from there."""
    for one, other in pairwise(leg.tables):
        # A packet from a physical network is on no particular host until it gets to a port.
        if one.packet[HOST] == ANY_HOST or _enters_from_localnet(question, one, other):
            yield from (one.host, other.host)
    if leg.tables and leg.departed and leg.departed.kind in PHYSICAL:
        yield leg.tables[-1].host


def _around_tunnels(question: Question, leg: Leg) -> list[tuple[TraceStep, TraceStep]]:
    """The tables before and after each tunnel that a packet crosses."""
    moves = ((one, other) for one, other in pairwise(leg.tables) if one.packet[HOST] != other.packet[HOST] and one.host and other.host)
    return [(one, other) for one, other in moves if not _enters_from_localnet(question, one, other)]


def _large_keys(question: Question, leg: Leg) -> Iterator[Cause]:
    """Causes for tunnel keys that VXLAN cannot carry. ovn-northd keeps those that it has assigned for Geneve."""
    for before, after in _around_tunnels(question, leg):
        datapath, port = after.datapath, question.network.port_at(after.packet[OUTPORT])
        table = "Logical_Router" if datapath.is_router else "Logical_Switch"
        if datapath.key > MAX_VXLAN_DATAPATH_KEY:
            name, key, column = question.record(datapath), datapath.key, "options" if datapath.is_router else "other_config"
            subject = place(datapath)
        elif port is not None and port.key > VXLAN_FLOOD_KEY:
            table, name, key, column, subject = f"{table}_Port", port.name, port.key, "options", port.name
        else:
            continue
        if is_vxlan(question.network, before.host, after.host):
            ends = " and ".join(host_name(question, step.host) for step in (before, after))
            fact = f"{subject} has the tunnel key {key}, which is too large for the VXLAN tunnel between {ends}"
            yield Cause(fact, Row(table, name, column), (nbctl("set", table, name, f"{column}:requested-tnl-key=KEY"),))


def _crossings(question: Question, leg: Leg) -> Iterator[tuple[int, list[LogicalPort]]]:
    """The hosts on which a packet leaves for a physical network or enters from it again, each with the switch's localnet ports."""
    localnets = question.network.localnets
    for at, (before, after) in enumerate(pairwise(leg.tables)):
        if _enters_from_localnet(question, before, after):
            yield before.host, localnets(before.datapath.uuid) or localnets(after.datapath.uuid)
            yield next((table.host for table in leg.tables[at + 1 :] if table.host), ANY_HOST), localnets(after.datapath.uuid)


def _physical(question: Question, leg: Leg) -> Iterator[Cause]:
    """Causes for hosts on the path that lack a bridge mapping."""
    first = next((table.host for table in leg.tables if table.host), ANY_HOST)
    needed = [(first, [leg.port])] if leg.port.kind == "localnet" else []
    needed += _crossings(question, leg)
    needed += [(leg.tables[-1].host, [leg.departed])] if leg.arrived and leg.departed and leg.departed.kind == "localnet" else []
    for host, ports in needed:
        localnets, mapped = question.network.localnets(ports[0].datapath), bridge_mappings(question.network.chassis(host))
        if not any(_has_bridge(question, host, port) for port in localnets):
            wanted = [port for port in localnets if PortOptions.network_name(port.options) in mapped] or localnets
            yield (_unmapped if len(wanted) == 1 else _no_segment)(question, wanted[0], host_name(question, host), mapped)


def _has_bridge(question: Question, host: int, port: LogicalPort) -> bool:
    """Whether a host has its mapped bridge. Upstream's ovn-controller does not report a missing one, so check the local interfaces too."""
    bridge = bridge_mappings(question.network.chassis(host)).get(PortOptions.network_name(port.options))
    is_missing = _is_here(question, host) and all(row.name != bridge for row in question.interfaces)
    return is_mapped(question.network, host, port) and not is_missing


def _is_here(question: Question, host: int) -> bool:
    """Whether `pyovn why` is running on `host`. That is assumed if an endpoint that is bound to `host` has an interface on this
    machine.
    """
    plugged, ports = {InterfaceIds.iface_id(row.external_ids) for row in question.interfaces}, (question.start.port, question.goal.port)
    return any(port.chassis and port.name in plugged and question.network.host_of(port) == host for port in filter(None, ports))


def _unmapped(question: Question, port: LogicalPort, host: str, mapped: dict[str, str]) -> Cause:
    network, decided = PortOptions.network_name(port.options), Row("Chassis", host, "other_config")
    if network in mapped:
        remedy = vsctl("add-br", mapped[network], "--", "add-port", mapped[network], "DEVICE")
        return Cause(f"{host} has no bridge {mapped[network]} for the physical network {network}", decided, (on_host(remedy, host),))
    fact = f"{host} maps no bridge to the physical network {network or '(none is named)'} of {port.name}"
    bridge = next((each[network] for each in map(bridge_mappings, question.southbound.where(sb.Chassis)) if network in each), "")
    if not bridge and len(mapped) == 1:
        # The host maps exactly one network, so the port's `network_name` is probably wrong.
        (name,) = mapped
        remedy = set_port(port.name, "options:network_name", name)
        return Cause(f"{fact}, only to {name}", Row("Logical_Switch_Port", port.name, "options"), (remedy,))
    return Cause(fact, decided, (_mapping(host, {**mapped, network: bridge or "br-ex"}),))


def _no_segment(question: Question, port: LogicalPort, host: str, mapped: dict[str, str]) -> Cause:
    """Like `_unmapped`, for a switch with several localnet ports. The databases do not show which one the host is cabled to."""
    names = sorted({PortOptions.network_name(each.options) for each in question.network.localnets(port.datapath)})
    fact = f"{host} maps no bridge to any physical network of {place(question.network.datapath(port.datapath))}: {some_of(names)}"
    return Cause(fact, Row("Chassis", host, "other_config"), (_mapping(host, {**mapped, "NETWORK": "br-ex"}),))


def _mapping(host: str, bridges: dict[str, str]) -> str:
    """The command that gives a host a bridge for each physical network."""
    return _setting(host, MAPPINGS, ",".join(f"{network}:{bridge}" for network, bridge in bridges.items()))


def _setting(host: str, key: str, value: str) -> str:
    words = ("set", f"external_ids:{key}={value}") if value else ("remove", "external_ids", key)
    return on_host(vsctl(words[0], "Open_vSwitch", ".", *words[1:]), host)


def own_tunnel(question: Question, near: int, far: int) -> vswitch.Interface | None:
    """The Interface row of the tunnel from host `near` to host `far`; None unless `pyovn why` is running on `near`."""
    chassis = question.network.chassis(far)
    if chassis is None or not _is_here(question, near):
        return None
    addresses = {row.ip for row in question.network.encapsulations(chassis)}
    return next((row for row in question.interfaces if InterfaceOptions.remote_ip(row.options) in addresses), None)


def _tunnel(question: Question, near: int, far: int) -> Iterator[Cause]:
    """Causes for a tunnel that is missing or down."""
    network = question.network
    first, second = network.chassis(near), network.chassis(far)
    if first is None or second is None:
        return
    names = host_name(question, near), host_name(question, far)
    kinds = [sorted(network.tunnel_types(row)) for row in (first, second)]
    if set(kinds[0]).isdisjoint(kinds[1]):
        details = " and ".join(f"{name} has {'/'.join(kind)}" for name, kind in zip(names, kinds))
        # Suggest changing the host that has fewer tunnel peers to lose.
        peers = [sum(not network.tunnel_types(row).isdisjoint(kind) for row in question.southbound.where(sb.Chassis)) for kind in kinds]
        odd = int(peers[1] <= peers[0])
        remedy = _setting(names[odd], "ovn-encap-type", ",".join(kinds[1 - odd]))
        yield Cause(f"no tunnel between {names[0]} and {names[1]}: {details}", Row("Chassis", names[odd], "encaps"), (remedy,))
    if not share_zone(first.transport_zones, second.transport_zones):
        zones = [row.transport_zones for row in (first, second)]
        details = " and ".join(f"{name} is in {'/'.join(zone) or 'none'}" for name, zone in zip(names, zones))
        fact = f"no tunnel between {names[0]} and {names[1]}: they have no transport zone in common ({details})"
        yield Cause(fact, Row("Chassis", names[1], "transport_zones"), (_setting(names[1], "ovn-transport-zones", ",".join(zones[0])),))
    endpoints = [sorted({each.ip for each in network.encapsulations(row)}) for row in (first, second)]
    for name, other, ips, other_ips in zip(names, names[::-1], endpoints, endpoints[::-1]):
        if ips and all(map(is_loopback, ips)) and not any(map(is_loopback, other_ips)):
            fact = f"{other} cannot reach the tunnel endpoint of {name}, which is the loopback address {ips[0]}"
            yield Cause(fact, Row("Chassis", name, "encaps"), (_setting(name, "ovn-encap-ip", "ADDRESS"),))
    if not share_family(*endpoints):
        details = " and ".join(f"{name} has {some_of(ips)}" for name, ips in zip(names, endpoints))
        fact = f"no tunnel between {names[0]} and {names[1]}: their endpoints are of different address families ({details})"
        # Suggest changing the host whose family fewer hosts use.
        peers = [sum(share_family([row.ip], ips) for row in question.southbound.where(sb.Encap)) for ips in endpoints]
        name = names[peers[1] <= peers[0]]
        yield Cause(fact, Row("Chassis", name, "encaps"), (_setting(name, "ovn-encap-ip", "ADDRESS"),))
    own = filter(None, (own_tunnel(question, near, far), own_tunnel(question, far, near)))
    if is_bfd_down(network, first, second) or any(row.bfd_status.get("state") == "down" for row in own):
        ends = " and ".join(f"{name} ({own})" for name, own in zip(names, map(some_of, endpoints)))
        fact = f"BFD is down on the tunnel between {ends}: a host is down, its address is wrong, or a firewall drops {'/'.join(kinds[0])}"
        yield Cause(fact, Row("Chassis", names[1], "encaps"), (on_host("ovs-appctl bfd/show", names[0]),))
