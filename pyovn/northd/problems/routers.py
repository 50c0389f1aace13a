"""Mistakes in logical routers: ports, routes, policies, NAT rules, BFD sessions, DHCP relays."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import Any

from pyovn.catalogue.entries import network_replacement
from pyovn.catalogue.fault import Fault, Row, row_fault
from pyovn.catalogue.fix import Blank, address_atom, atom, nbctl
from pyovn.northd import topology
from pyovn.northd.addresses import parse_addresses, parse_network
from pyovn.northd.ageing import NEVER, parse_thresholds
from pyovn.northd.copp import PROTOCOLS
from pyovn.northd.dhcp_relay import agent_network
from pyovn.northd.flow import quoted
from pyovn.northd.router.advertisements import MODES
from pyovn.northd.router.connected import MAX_NETWORK_ID
from pyovn.northd.router.force_snat import uses_port_addresses
from pyovn.northd.router.gateway import arp_responder_chassis
from pyovn.northd.router.nat import contradiction, nat
from pyovn.northd.router.networks import ports_towards
from pyovn.northd.router.policies import chain_number, hops, router_of_policy
from pyovn.northd.router.route import Destination, is_link_local, uplinks
from pyovn.northd.router.routes import ROUTES_TO, is_group, routes_to
from pyovn.northd.router.routing_daemon import daemon, protocols
from pyovn.northd.router.static_routes import configured_route
from pyovn.northd.vips import parse_endpoint
from pyovn.query import Engine
from pyovn.schemas.nb import (
    BFD,
    NAT,
    Copp,
    DHCPRelay,
    LogicalRouter,
    LogicalRouterPolicy,
    LogicalRouterPort,
    LogicalRouterStaticRoute,
    LogicalSwitch,
    LogicalSwitchPort,
    Meter,
    StaticMACBinding,
)
from pyovn.schemas.nb_settings import RouterAdvertisements, RouterOptions, RouterPortOptions, SwitchConfig

POLICY = "Logical_Router_Policy"
ROUTE = "Logical_Router_Static_Route"
ROUTER = "Logical_Router"
PORT = "Logical_Router_Port"


def _is_disabled(db: Engine, router: str | None) -> bool:
    """Whether a router is disabled. Its ports are then ignored, which is no mistake of the rows that need them."""
    facts = topology.router(db, router) if router else None
    return facts is not None and not facts.enabled


def policy(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a policy that uses the deprecated `nexthop` column, has an unusable or ambiguous next hop, or jumps to a
    missing chain.
    """
    row = db.get(LogicalRouterPolicy, ref)
    router = router_of_policy(db, ref)
    if row is None or router is None:
        return
    name = f"{row.priority} {row.match}"
    owner = topology.router(db, router)
    whose = f"Logical router: {owner.name if owner else router}, policy"
    if row.nexthop:
        fact = f'{whose} uses deprecated column "nexthop", this column is ignored; use nexthops instead'
        remedy = nbctl("set", POLICY, ref, f"nexthops={quoted(row.nexthop)}", "--", "clear", POLICY, ref, "nexthop")
        yield row_fault(POLICY, name, fact, remedy, column="nexthop")
    elif row.action == "reroute" and row.output_port and len(row.nexthops) != 1:
        fact = f"{whose}: output_port only supported on non-ECMP reroute policies; clear it or name one next hop"
        yield row_fault(POLICY, name, fact, nbctl("clear", POLICY, ref, "output_port"))
    elif row.action == "reroute" and not hops(db, row, router) and not _is_disabled(db, router):
        yield row_fault(
            POLICY,
            name,
            "no port of the router leads to a next hop",
            nbctl("set", POLICY, ref, "nexthops=" + address_atom(Blank("NEXTHOP"))),
        )
    elif row.action == "reroute" and not row.output_port:
        for hop in hops(db, row, router):
            if fact := _ambiguity(db, router, hop.address, hop.port):
                # The column is a reference, so the port's name has to be looked up.
                lookup = "--", "--id=@port", "get", PORT, Blank("PORT")
                yield row_fault(POLICY, name, fact, nbctl(*lookup, "--", "set", POLICY, ref, "output_port=@port"))
    if row.action == "jump" and not row.jump_chain:
        yield row_fault(
            POLICY,
            name,
            f"{whose} action 'jump' has empty target",
            nbctl("set", POLICY, ref, "jump_chain=" + Blank("CHAIN")),
        )
    elif row.action == "jump" and chain_number(db, router, row.jump_chain) is None:
        fact = f"{whose} action 'jump' follows to non-existent chain {row.jump_chain}; add a policy to that chain"
        yield row_fault(
            POLICY,
            name,
            fact,
            nbctl(f"--chain={row.jump_chain}", "lr-policy-add", router, Blank("PRIORITY"), Blank("MATCH"), "allow"),
        )


def route(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a static route with an invalid prefix or next hop, or whose next hop is on no port's network,
    or on all.
    """
    row = db.get(LogicalRouterStaticRoute, ref)
    holders = db.referrers(LogicalRouter, "static_routes", ref)
    if row is None or not holders:
        return
    next_hop = parse_network(row.nexthop)
    found = configured_route(db, ref)
    if parse_network(row.ip_prefix) is None:
        fact = f"bad 'ip_prefix' {row.ip_prefix} in static route; it must be IP or IP/LENGTH"
        yield row_fault(
            ROUTE, row.ip_prefix, fact, nbctl("set", ROUTE, ref, "ip_prefix=" + address_atom(Blank("IP/LENGTH")))
        )
    elif row.nexthop not in ("", "discard") and (next_hop is None or not next_hop.is_host):
        fact = f"bad 'nexthop' {row.nexthop} in static route; it must be an address, discard, or empty"
        yield row_fault(ROUTE, row.ip_prefix, fact, nbctl("set", ROUTE, ref, "nexthop=" + address_atom(Blank("IP"))))
    elif found is None and not _is_disabled(db, holders[0]):
        facts = topology.router(db, holders[0])
        where = (
            f"No path for static route {row.ip_prefix} on router {facts.name if facts else ''}; next hop {row.nexthop}"
        )
        if row.output_port or not row.nexthop:
            remedy = nbctl("set", ROUTE, ref, "output_port=" + Blank("PORT"))
        else:
            advice = "or give the router a port on the network of this next hop, or name one in output_port"
            remedy = nbctl("set", ROUTE, ref, "nexthop=" + address_atom(Blank("NEXTHOP")), advice=advice)
        yield row_fault(ROUTE, row.ip_prefix, f"{where} is not on the network of any router port", remedy)
    elif found and found.port and found.next_hop and not row.output_port:
        if fact := _ambiguity(db, holders[0], found.next_hop, found.port):
            is_evident = uplinks(db, ports_towards(db, holders[0], found.next_hop)) == [found.port]
            output_port = quoted(found.port.name) if is_evident else Blank("PORT")
            yield row_fault(ROUTE, row.ip_prefix, fact, nbctl("set", ROUTE, ref, "output_port=" + output_port))


def _ambiguity(db: Engine, router: str, next_hop: str, chosen: topology.RouterPort) -> str:
    """The description of a link-local next hop that can be behind several ports; "" for any other next hop."""
    if not is_link_local(next_hop) or len(ports_towards(db, router, next_hop)) < 2:
        return ""
    return (
        f"the link-local next hop {next_hop} can be behind any port of the router, and output_port is not set; "
        f"{chosen.name} is used"
    )


def discarding(db: Engine, destination: Destination) -> Iterator[Fault]:
    """Reports an ECMP group that contains a `discard` route, which makes the whole group drop traffic."""
    routes = routes_to(db, destination)
    if is_group(destination, routes) and any(one.port is None for one in routes):
        network = parse_network(destination.network)
        shown = network.address if network and network.is_host else destination.network
        fact = (
            f'The ECMP route "{shown}" contains "discard" route, the whole group will drop traffic; '
            "delete that route or the others"
        )
        yield row_fault(
            ROUTE, destination.network, fact, nbctl("lr-route-del", destination.router, destination.network, "discard")
        )


def session(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a BFD session on a router port that does not exist."""
    row = db.get(BFD, ref)
    named = topology.router_port_named(db, row.logical_port) if row else None
    if row is not None and (
        named is None or not (topology.router_port(db, named) or _is_disabled(db, topology.router_of(db, named)))
    ):
        fact = f'no router port is called "{row.logical_port}"; the BFD session does not run'
        yield row_fault(
            "BFD", f"{row.logical_port} {row.dst_ip}", fact, nbctl("set", "BFD", ref, "logical_port=" + Blank("PORT"))
        )


def static_mac(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a static MAC binding on a router port that does not exist."""
    row = db.get(StaticMACBinding, ref)
    if row is not None and topology.router_port_named(db, row.logical_port) is None:
        fact = f'no router port is called "{row.logical_port}"; the entry has no effect'
        remedy = nbctl("set", "Static_MAC_Binding", ref, "logical_port=" + Blank("PORT"))
        yield row_fault("Static_MAC_Binding", f"{row.logical_port} {row.ip}", fact, remedy)


def relay(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a DHCP relay whose server address is missing or invalid."""
    row = db.get(DHCPRelay, ref)
    if row is not None and (not row.servers or parse_endpoint(row.servers) is None):
        fact = f'servers "{row.servers or ""}" is not an address; nothing is relayed'
        yield row_fault(
            "DHCP_Relay", row.name, fact, nbctl("set", "DHCP_Relay", ref, "servers=" + address_atom(Blank("IP")))
        )


def relaying_port(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a `dhcpv4_primary_ip` that is not an address of its router port."""
    facts = topology.router_port(db, ref)
    primary = RouterPortOptions.dhcpv4_primary_ip(facts.options) if facts else ""
    if facts is not None and primary and agent_network(facts) is None:
        fact = f'options:dhcpv4_primary_ip "{primary}" is not an IPv4 address of the port; nothing is relayed'
        yield row_fault(
            PORT, facts.name, fact, nbctl("set", PORT, facts.name, "options:dhcpv4_primary_ip=" + Blank("IP"))
        )


def relaying_switch(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a switch whose `dhcp_relay_port` does not exist."""
    facts = topology.switch(db, ref)
    name = facts.other_config.get(SwitchConfig.dhcp_relay_port) if facts else None
    if facts is not None and name is not None and not db.find(LogicalSwitchPort, "name", name):
        fact = f'other_config:dhcp_relay_port "{name}" is not a port; its clients get no DHCP reply'
        yield row_fault(
            "Logical_Switch",
            facts.name,
            fact,
            nbctl("set", "Logical_Switch", ref, "other_config:dhcp_relay_port=" + Blank("PORT")),
        )


def control_plane(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports an unknown protocol in a Copp row, or a meter that does not exist."""
    row = db.get(Copp, ref)
    if row is None:
        return
    for protocol, meter in row.meters.items():
        if protocol not in PROTOCOLS:
            fact = f'meters "{protocol}" is not a known protocol; the choices are {", ".join(PROTOCOLS)}'
            remedy = nbctl("remove", "Copp", ref, "meters", quoted(protocol))
            yield row_fault("Copp", row.name, fact, remedy, unknown=f"meters:{protocol}")
        elif not db.find(Meter, "name", meter):
            fact = f'meter "{meter}" of {protocol} does not exist; no limit applies until you create it with meter-add'
            yield row_fault("Copp", row.name, fact, nbctl("meter-add", meter, "drop", Blank("RATE"), "pktps"))


def router(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a `mac_binding_age_threshold` that cannot be parsed."""
    facts = topology.router(db, ref)
    text = RouterOptions.mac_binding_age_threshold(facts.options) if facts else ""
    if facts is not None and text and parse_thresholds(text) == NEVER and text.strip("0;"):
        fact = (
            f'options:mac_binding_age_threshold "{text}" is not SECONDS or CIDR:SECONDS, separated by ";"; '
            "MAC bindings do not expire"
        )
        yield row_fault(
            ROUTER, facts.name, fact, nbctl("set", ROUTER, ref, "options:mac_binding_age_threshold=" + Blank("SECONDS"))
        )


def port(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports an invalid `address_mode` or routing protocol redirect, a one-sided `peer`, and a port with both a peer
    and a switch port.
    """
    row = db.get(LogicalRouterPort, ref)
    facts = topology.router_port(db, ref) if row else None
    if row is None or facts is None:
        return
    mode = row.ipv6_ra_configs.get(RouterAdvertisements.address_mode)
    if mode is not None and mode not in MODES:
        fact = f"Invalid address mode [{mode}] defined; it must be one of {', '.join(MODES)}"
        remedy = nbctl("set", PORT, row.name, "ipv6_ra_configs:address_mode=" + Blank("MODE"))
        yield row_fault(PORT, row.name, fact, remedy, unknown=f"ipv6_ra_configs:address_mode={mode}")
    if RouterPortOptions.routing_protocol_redirect in row.options:
        yield from _daemon(db, row.name, facts)
    if not row.peer:
        return
    if facts.peer_router_port is None:
        yield _without_peer(db, row, row.peer)
    for attached in topology.PORTS_TOWARDS(db, row.name):
        side = db.get(LogicalSwitchPort, attached)
        whose = f"The peer of the switch port '{side.name if side else ''}' (LRP peer: '{row.name}')"
        fact = f"Bad configuration: {whose} has its own peer configuration: '{row.peer}'; clear one of the two"
        yield row_fault(PORT, row.name, fact, nbctl("clear", PORT, row.name, "peer"), column="peer")


def _without_peer(db: Engine, row: LogicalRouterPort, peer: str) -> Fault:
    """The problem of a port whose `peer` does not exist, or names another port."""
    ref = topology.router_port_named(db, peer)
    if ref is None:
        fact = f'peer "{peer}" is not a router port; they are not connected'
        if topology.PORTS_TOWARDS(db, row.name):
            return row_fault(PORT, row.name, fact, nbctl("clear", PORT, row.name, "peer"), column="peer")
        naming = [
            other.name
            for each in db.find(LogicalRouterPort, "peer", row.name)
            if (other := db.get(LogicalRouterPort, each))
        ]
        if not naming:
            fix = nbctl(
                "lrp-add",
                Blank("ROUTER"),
                peer,
                Blank("MAC"),
                Blank("IP/LENGTH"),
                f"peer={row.name}",
                joins=True,
                advice="if the port was deleted",
            )
            return row_fault(PORT, row.name, fact, fix, blamed=Row(PORT, peer, "name"))
        meant = naming[0] if len(naming) == 1 else Blank("PORT", naming)
        return row_fault(
            PORT, row.name, fact, nbctl("set", PORT, row.name, "peer=" + atom(meant), joins=True), column="peer"
        )
    fact = f'peer "{peer}" is not a router port that names this port as its peer; they are not connected'
    other = db.get(LogicalRouterPort, ref)
    if other and (topology.PORTS_TOWARDS(db, peer) or topology.router_port_named(db, other.peer or "")):
        # That port has a link of its own, which a new peer would cut.
        return row_fault(
            PORT, row.name, fact, nbctl("set", PORT, row.name, "peer=" + Blank("PORT"), joins=True), column="peer"
        )
    return row_fault(
        PORT,
        row.name,
        fact,
        nbctl("set", PORT, peer, "peer=" + atom(row.name), joins=True),
        blamed=Row(PORT, peer, "peer", ref),
    )


def _daemon(db: Engine, name: str, port: topology.RouterPort) -> Iterator[Fault]:
    if daemon(db, port) is None:
        who = port.options[RouterPortOptions.routing_protocol_redirect]
        fact = f"Option 'routing-protocol-redirect' \"{who}\" is not a port of the same switch"
        yield row_fault(
            PORT,
            name,
            f"{fact}; nothing is redirected",
            nbctl("set", PORT, name, "options:routing-protocol-redirect=" + Blank("PORT")),
        )
    elif not protocols(port):
        fact = "Option 'routing-protocol-redirect' is set but no known protocols were set via 'routing-protocols'"
        yield row_fault(
            PORT, name, f"{fact}; set BGP, BFD or both", nbctl("set", PORT, name, "options:routing-protocols=BGP")
        )


def interface(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a router port's invalid MAC address or networks, a duplicate name or attachment, and a gateway port on a
    gateway router.
    """
    row = db.get(LogicalRouterPort, ref)
    if row is None:
        return
    if parse_addresses(row.mac) is None:
        yield row_fault(
            PORT,
            row.name,
            f'mac "{row.mac}" is not a MAC address; the port is ignored',
            nbctl("set", PORT, row.name, "mac=" + address_atom(Blank("MAC"))),
        )
    for text in row.networks:
        if parse_network(text) is None:
            fact = f'networks "{text}" is not IP/LENGTH; it is ignored'
            yield row_fault(PORT, row.name, fact, network_replacement(row.name, text, Blank("IP/LENGTH")))
    holders = db.referrers(LogicalRouter, "ports", ref)
    if len(holders) > 1:
        fact = f"duplicate logical router port {row.name}: is in {len(holders)} routers; all but the first ignore it"
        yield row_fault(
            PORT,
            row.name,
            fact,
            nbctl("remove", ROUTER, Blank("ROUTER", list(_router_records(db, holders))), "ports", ref),
        )
    if any(topology.switch_of(db, other) for other in db.find(LogicalSwitchPort, "name", row.name)):
        fact = (
            f"duplicate logical router port {row.name}: a switch's port has this name too, and is ignored; rename one"
        )
        yield row_fault(PORT, row.name, fact, nbctl("set", PORT, row.name, "name=" + Blank("NAME")))
    attached = topology.PORTS_TOWARDS(db, row.name)
    if len(attached) > 1:
        sides = [side.name for each in attached if (side := db.get(LogicalSwitchPort, each))]
        fact = f"{len(attached)} switch ports lead to it; all but one are ignored"
        yield row_fault(PORT, row.name, fact, nbctl("lsp-del", Blank("PORT", sides)))
    holder = topology.router_of(db, ref)
    if holder and topology.moves(row) and topology.gateway_chassis(db, holder):
        fact = "has a gateway, but its router is on one chassis (options:chassis) already"
        yield row_fault(
            PORT,
            row.name,
            fact,
            nbctl(
                "remove",
                ROUTER,
                holder,
                "options",
                RouterOptions.chassis,
                guess="it is a guess that the router's option is wrong, and not the port's gateway",
            ),
        )


def _router_records(db: Engine, refs: Iterable[str]) -> Iterator[str]:
    """Each router as ovn-nbctl accepts it."""
    for row in filter(None, (db.get(LogicalRouter, ref) for ref in refs)):
        is_unique = row.name and len(db.find(LogicalRouter, "name", row.name)) == 1
        yield row.name if is_unique else row.uuid


def too_many_networks(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a router port with more networks than `lb_force_snat_ip=router_ip` can distinguish."""
    facts = topology.router_port(db, ref)
    if facts is None:
        return
    for networks in (facts.ipv4, facts.given_ipv6):
        surplus = networks[MAX_NETWORK_ID + 1 :]
        if surplus and uses_port_addresses(db, facts.router):
            fact = (
                f"lb_force_snat_ip=router_ip distinguishes only {MAX_NETWORK_ID + 1} networks of a port, "
                f"so backends in {', '.join(network.cidr for network in surplus)} see the source {networks[0].address}"
            )
            yield row_fault(
                PORT, facts.name, fact, nbctl("remove", PORT, facts.name, "networks", address_atom(Blank("IP/LENGTH")))
            )


def translation(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a NAT rule that has invalid addresses, has no gateway chassis, or has `external_mac` without
    `logical_port`.
    """
    row = db.get(NAT, ref)
    if row is None:
        return
    name = f"{row.type} {row.external_ip} {row.logical_ip}"
    facts = nat(db, ref)
    holders = db.referrers(LogicalRouter, "nat", ref)
    if facts is None:
        if holders:
            invalid = "external_ip and logical_ip are not two addresses of one family, or a mask has gaps"
            fact = contradiction(db, ref) or invalid
            yield row_fault(
                "NAT",
                name,
                f"{fact}; it is ignored",
                nbctl(
                    "set",
                    "NAT",
                    ref,
                    "external_ip=" + address_atom(Blank("EXTERNAL_IP")),
                    "logical_ip=" + address_atom(Blank("LOGICAL_IP")),
                ),
            )
        return
    if not facts.is_placed and not _is_disabled(db, holders[0]):
        fact = "has no effect, because no port of the router has a gateway chassis"
        yield row_fault("NAT", name, fact, nbctl("lrp-set-gateway-chassis", Blank("PORT"), Blank("CHASSIS")))
    if facts.port and facts.external_mac and not row.logical_port:
        fact = (
            "external_mac makes it distributed only together with logical_port; the gateway chassis applies it instead"
        )
        yield row_fault("NAT", name, fact, nbctl("set", "NAT", ref, "logical_port=" + Blank("PORT")))


def centralized_floating_ip(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a distributed floating IP whose VM sends to its router on the gateway chassis, which does not translate
    for it.
    """
    row = db.get(NAT, ref)
    facts = nat(db, ref)
    vm = topology.switch_port_named(db, facts.logical_port) if facts and facts.mac and facts.logical_port else None
    switch = topology.switch_of(db, vm) if vm else None
    if row is None or facts is None or facts.port is None or switch is None:
        return
    sides = (topology.switch_port(db, each) for each in topology.sides_towards_routers(db, switch))
    for port in (topology.router_port(db, side.peer) for side in sides if side and side.peer):
        if port and port.router == facts.port.router and not port.redirect and arp_responder_chassis(db, port):
            fact = (
                f"{port.name} has reside-on-redirect-chassis, so this distributed floating IP works only for a VM on "
                "the gateway chassis"
            )
            yield row_fault(
                "NAT",
                f"{row.type} {row.external_ip} {row.logical_ip}",
                fact,
                nbctl("clear", "NAT", ref, "external_mac"),
                column="external_mac",
            )


PARTS: tuple[tuple[Any, Callable[[Engine, Any], Iterator[Fault]]], ...] = (
    (LogicalRouterPolicy, policy), (LogicalRouterStaticRoute, route), (ROUTES_TO, discarding), (BFD, session),
    (StaticMACBinding, static_mac), (DHCPRelay, relay), (LogicalSwitch, relaying_switch), (Copp, control_plane),
    (LogicalRouter, router), (LogicalRouterPort, port), (LogicalRouterPort, interface), (NAT, translation),
    (NAT, centralized_floating_ip), (LogicalRouterPort, too_many_networks), (LogicalRouterPort, relaying_port),
)  # fmt: skip
"""The checks of this module, each with the table or collection whose items it checks."""
