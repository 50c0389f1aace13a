"""Routes to the networks of a router's own ports."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.addresses import Network
from pyovn.northd.bfd import PORT, is_run
from pyovn.northd.flow import ALWAYS, DROP, NEXT, Flow
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import (
    ECMP_GROUP,
    IS_IPV4_NEXT_HOP,
    NEXT_HOP_IPV4,
    NEXT_HOP_IPV6,
    ROUTE_TABLE,
    SOURCE_IPV4,
    SOURCE_IPV6,
)
from pyovn.northd.router.traits import Routing
from pyovn.northd.topology import RouterPort
from pyovn.query import Engine

ROUTING = Stage.LR_IN_IP_ROUTING
NETWORK_ID = Stage.LR_IN_NETWORK_ID

STATIC_SOURCE, LEARNED, STATIC, CONNECTED = 0, 2, 4, 6
"""Priority offsets for routes of equal prefix length, lowest first: `src-ip` static, learned, `dst-ip` static,
connected.
"""

MAX_NETWORK_ID = 15
"""The highest value of `flags.network_id`. A port's networks beyond this index get id 0, that of its first network."""


def priority(prefix_length: int, origin: int) -> int:
    """The flow priority of a route. The longest prefix wins, and the route's origin breaks ties."""
    return prefix_length * 8 + origin


def to_next_hop(next_hop: str | None, source: Network | None, port: RouterPort, *, ipv6: bool) -> str:
    """The actions that set a route's next hop, source address and egress port.

    Without `next_hop`, the packet's destination is the next hop. `source` is None if the port has no address.
    """
    if ipv6:
        set_next_hop = f"{NEXT_HOP_IPV6} = {next_hop or 'ip6.dst'}; "
        source_register = SOURCE_IPV6
    else:
        set_next_hop = f"{NEXT_HOP_IPV4} = {next_hop or 'ip4.dst'}; "
        source_register = SOURCE_IPV4
    set_source = f"{source_register} = {source.address}; " if source else ""
    return f"{set_next_hop}{set_source}eth.src = {port.mac}; outport = {port.json}; "


def restrict_link_local(port: RouterPort, network: str, match: str) -> str:
    """Restrict the match of an IPv6 link-local route to packets from `port`, because all ports have that network."""
    return f"inport == {port.json} && {match}" if network.startswith("fe80:") else match


def routing(db: Engine, traits: Routing) -> Iterator[Flow]:
    """The default flows of the routing, ECMP and policy stages."""
    yield Flow(Stage.LR_IN_IP_ROUTING_PRE, 0, ALWAYS, f"{ROUTE_TABLE} = 0; {NEXT}")
    # Router solicitations and advertisements are never routed.
    yield Flow(ROUTING, 10550, "nd_rs || nd_ra", DROP)
    # Skip the ECMP stages for packets without an ECMP group, whose next hop is already known. If no policy matches,
    # keep the route's next hop.
    yield Flow(Stage.LR_IN_IP_ROUTING_ECMP, 150, f"{ECMP_GROUP} == 0", NEXT)
    yield Flow(Stage.LR_IN_POLICY, 0, ALWAYS, f"{ECMP_GROUP} = 0; {NEXT}")
    yield Flow(Stage.LR_IN_POLICY_ECMP, 150, f"{ECMP_GROUP} == 0", NEXT)
    # A next hop outside the port's networks gets the id of the first network.
    yield Flow(NETWORK_ID, 105, ALWAYS, f"flags.network_id = 0; {NEXT}")


def connected_routes(db: Engine, port: RouterPort) -> Iterator[Flow]:
    """The routes to a port's own networks, whose hosts are reached directly."""
    for network in port.ipv4 + port.ipv6:
        ip = "ip6" if network.is_ipv6 else "ip4"
        match = restrict_link_local(port, network.network, f"{ip}.dst == {network.cidr}")
        registers = to_next_hop(None, network, port, ipv6=network.is_ipv6)
        set_hop = f"{registers}flags.loopback = 1; {IS_IPV4_NEXT_HOP} = {int(not network.is_ipv6)}; "
        yield from route_flows(db, port, match, priority(network.prefix, CONNECTED), set_hop, hint=port.uuid)


def route_flows(db: Engine, port: RouterPort, match: str, priority: int, set_hop: str, *, hint: str) -> Iterator[Flow]:
    """The flows of a route through a port; `set_hop` are the actions that set the next hop."""
    actions = f"{ECMP_GROUP} = 0; {set_hop}{NEXT}"
    yield Flow(ROUTING, priority, match, f"ip.ttl--; {actions}", hint=hint)
    if is_run(db, port.name):
        # Do not decrement the TTL of BFD packets, because the receiver requires TTL 255 (RFC 5881 5).
        yield Flow(ROUTING, priority + 1, f"{sent_by(port, match)} && udp.dst == {PORT}", actions, hint=hint)


def sent_by(port: RouterPort, match: str) -> str:
    """Restrict a route's match to the packets of a port's own BFD sessions, because another port of the router can be
    in the same subnet.
    """
    inport = f"inport == {port.json}"
    return match if match.startswith(inport) else f"{match} && {inport}"


def network_numbers(db: Engine, port: RouterPort) -> Iterator[Flow]:
    """Flows that record which of the port's networks contains the next hop.

    SNAT to the port's address uses that number.
    """
    for version, register, networks in ((4, NEXT_HOP_IPV4, port.ipv4), (6, NEXT_HOP_IPV6, port.given_ipv6)):
        for number, network in enumerate(networks):
            match = f"outport == {port.json} && ip{version} && {register} == {network.address}/{network.prefix}"
            network_id = number if number <= MAX_NETWORK_ID else 0
            yield Flow(NETWORK_ID, 110, match, f"flags.network_id = {network_id}; {NEXT}")
