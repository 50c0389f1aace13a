"""Learning neighbors (MAC_Binding) from ARP and ND."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.flow import ALWAYS, NEXT, Flow
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import LEARN_WANTED, NEIGHBOR_KNOWN
from pyovn.northd.router.gateway import on_gateway
from pyovn.northd.router.traits import Routing
from pyovn.northd.topology import RouterPort, router
from pyovn.query import Engine
from pyovn.schemas.nb_settings import RouterOptions

LOOKUP = Stage.LR_IN_LOOKUP_NEIGHBOR
LEARN = Stage.LR_IN_LEARN_NEIGHBOR

KNOWS_ARP = f"{NEIGHBOR_KNOWN} = lookup_arp(inport, arp.spa, arp.sha); "
KNOWS_NA = f"{NEIGHBOR_KNOWN} = lookup_nd(inport, nd.target, nd.tll); "
KNOWS_NA_SENDER = f"{NEIGHBOR_KNOWN} = lookup_nd(inport, nd.target, eth.src); "
KNOWS_NS = f"{NEIGHBOR_KNOWN} = lookup_nd(inport, ip6.src, nd.sll); "
WANTED = f"{LEARN_WANTED} = 1; "


def lookup(db: Engine, traits: Routing) -> Iterator[Flow]:
    """Flows that look up whether the sender of an ARP reply or ND message is in MAC_Binding already."""
    always_learns = traits.learns_from_requests
    wanted = "" if always_learns else WANTED
    to_remote_zones = traits.flood_to_remote_zones
    # Mark packets other than ARP and ND as known, so that nothing is learned from them.
    yield Flow(LOOKUP, 0, ALWAYS, f"{NEIGHBOR_KNOWN} = 1; {NEXT}")
    # Look up the sender of an ARP reply or neighbor advertisement, so that the next stage learns it if it is unknown.
    yield Flow(LOOKUP, 100, "arp.op == 2", f"{KNOWS_ARP}{wanted}{to_remote_zones}{NEXT}")
    yield Flow(LOOKUP, 100, "nd_na", f"{KNOWS_NA}{wanted}{to_remote_zones}{NEXT}")
    # Use `eth.src` if the target's link-layer address is missing, as it may be in the reply to a unicast solicitation
    # (RFC 4861 7.2.4).
    yield Flow(LOOKUP, 105, "nd_na && nd.tll == 0", f"{KNOWS_NA_SENDER}{wanted}{to_remote_zones}{NEXT}")
    learn_if_known = "" if always_learns else f"{LEARN_WANTED} = lookup_nd_ip(inport, ip6.src); "
    yield Flow(LOOKUP, 100, "nd_ns", f"{KNOWS_NS}{learn_if_known}{NEXT}")
    if not always_learns:
        # An unsolicited advertisement only updates a known neighbor.
        unsolicited = "ip6.src == fe80::/10 && ip6.dst == ff00::/8"
        update = f"{LEARN_WANTED} = lookup_nd_ip(inport, nd.target); {to_remote_zones}{NEXT}"
        yield Flow(LOOKUP, 110, f"nd_na && {unsolicited}", f"{KNOWS_NA}{update}")
        yield Flow(LOOKUP, 115, f"nd_na && nd.tll == 0 && {unsolicited}", f"{KNOWS_NA_SENDER}{update}")


def port_lookup(db: Engine, port: RouterPort) -> Iterator[Flow]:
    """Look up the sender of an ARP request for learning, if the sender is in one of the router port's networks."""
    own_router = router(db, port.router)
    always_learns = own_router is None or RouterOptions.always_learn_from_arp_request(own_router.options)
    for network in port.ipv4:
        sender = f"inport == {port.json} && arp.spa == {network.cidr}"
        learn_if_known = "" if always_learns else f"{LEARN_WANTED} = lookup_arp_ip(inport, arp.spa); "
        match = f"{sender} && arp.op == 1{on_gateway(port)}"
        yield Flow(LOOKUP, 100, match, f"{KNOWS_ARP}{learn_if_known}{NEXT}", hint=port.uuid)
        if not always_learns:
            match = f"{sender} && arp.tpa == {network.address} && arp.op == 1{on_gateway(port)}"
            yield Flow(LOOKUP, 110, match, f"{KNOWS_ARP}{WANTED}{NEXT}", hint=port.uuid)


def learn(db: Engine, traits: Routing) -> Iterator[Flow]:
    """Flows that add unknown neighbors to MAC_Binding, and refresh the entries of known ones."""
    known = f"{NEIGHBOR_KNOWN} == 1"
    if not traits.learns_from_requests:
        known += f" || {LEARN_WANTED} == 0"
    yield Flow(LEARN, 100, known, f"mac_cache_use; {NEXT}")

    # For an advertisement without a link-layer address, `eth.src` is learned.
    yield Flow(
        LEARN, 95, "nd_na && nd.tll == 0", f"put_nd(inport, nd.target, eth.src); {NEXT}", meter=traits.meter("nd-na")
    )
    # Nothing is learned from a solicitation with the unspecified source address, or without a link-layer address.
    yield Flow(LEARN, 95, "nd_ns && (ip6.src == 0 || nd.sll == 0)", NEXT)
    yield Flow(LEARN, 90, "arp", f"put_arp(inport, arp.spa, arp.sha); {NEXT}", meter=traits.meter("arp"))
    yield Flow(LEARN, 90, "nd_na", f"put_nd(inport, nd.target, nd.tll); {NEXT}", meter=traits.meter("nd-na"))
    yield Flow(LEARN, 90, "nd_ns", f"put_nd(inport, ip6.src, nd.sll); {NEXT}", meter=traits.meter("nd-ns"))
