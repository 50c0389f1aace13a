"""L2 lookup: the destination MAC address becomes a port or a multicast group."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.flow import DROP, OUTPUT, Flow, quoted
from pyovn.northd.registers import FROM_NETWORK_FUNCTION
from pyovn.northd.router.gateway import arp_responder_chassis, resident
from pyovn.northd.router.nat import EXTERNAL_MACS
from pyovn.northd.router.peer_ports import make_peer_port
from pyovn.northd.switch.arp_forwarding import FLOOD_L2, FLOOD_UNKNOWN, LOOKUP, request_flows
from pyovn.northd.switch.arp_proxy import router_macs
from pyovn.northd.switch.traits import Switching
from pyovn.northd.topology import SwitchPort, redirect_port_of, router_port, unknown_ports
from pyovn.query import Engine
from pyovn.schemas.nb_settings import SwitchPortOptions

FLOOD = f'outport = "_MC_flood"; {OUTPUT}'


def multicast(db: Engine, traits: Switching) -> Iterator[Flow]:
    """Flows that flood broadcast and multicast frames."""
    # Output a packet that is redirected to a network function without an L2 lookup, because `outport` is already set.
    yield Flow(LOOKUP, 100, f"{FROM_NETWORK_FUNCTION} == 1", OUTPUT)
    if not traits.floods_requests:
        # Flood ARP and ND requests only to ports with the address `unknown`. Requests for a router's address match the
        # flows of `router_addresses` instead.
        yield Flow(LOOKUP, 72, "eth.mcast && (arp.op == 1 || nd_ns)", FLOOD_UNKNOWN)
    # Flood these multicast messages to all ports, because routers need them too.
    yield Flow(LOOKUP, 72, "eth.mcast && (nd_na || nd_rs || nd_ra)", FLOOD)
    yield Flow(LOOKUP, 71, "eth.mcast && arp", FLOOD)
    # Other broadcasts are not sent to routers.
    yield Flow(LOOKUP, 70, "eth.mcast", FLOOD_L2)


def unicast(db: Engine, port: SwitchPort) -> Iterator[Flow]:
    """Flows that output frames for a port's MAC addresses to that port, or drop them if the port is disabled."""
    if port.type == "external" or _is_learned(port):
        return
    peer = router_port(db, port.peer) if port.peer else None
    if peer is None:
        for addresses in port.addresses:
            yield Flow(LOOKUP, 50, f"eth.dst == {addresses.mac}", _output_actions(db, port), hint=port.uuid)
        return

    macs = router_macs(db, peer)
    redirect = redirect_port_of(db, port.uuid)
    if redirect is None:
        match = f"eth.dst == {macs}{arp_responder_chassis(db, peer)}"
    else:
        to_gateway = _output_actions(db, port, quoted(redirect))
        yield Flow(LOOKUP, 50, f"eth.dst == {peer.mac} && !{resident(redirect)}", to_gateway, hint=port.uuid)
        match = f"eth.dst == {macs} && {resident(redirect)}"
    yield Flow(LOOKUP, 50, match, _output_actions(db, port), hint=port.uuid)


def _is_learned(port: SwitchPort) -> bool:
    """Whether `force_fdb_lookup` applies: the port's MAC addresses are looked up in FDB only."""
    return port.is_vif and port.unknown and SwitchPortOptions.force_fdb_lookup(port.options)


def _output_actions(db: Engine, port: SwitchPort, outport: str | None = None) -> str:
    """The actions that output a packet to the port (or to `outport`); a drop if the port is disabled."""
    if not port.enabled:
        return DROP
    # `pkt_clone_type=mc_unknown`: ports with unknown addresses get a copy.
    is_cloned = port.is_vif and SwitchPortOptions.pkt_clone_type(port.options).lower() == "mc_unknown"
    if is_cloned and unknown_ports(db, port.switch):
        return f'clone {{outport = {port.json}; output; }};outport = "_MC_unknown"; {OUTPUT}'
    return f"outport = {outport or port.json}; {OUTPUT}"


def router_addresses(db: Engine, port: SwitchPort) -> Iterator[Flow]:
    """Flows that send ARP and ND requests for a router's addresses to the router, instead of flooding them."""
    peer = router_port(db, port.peer) if port.peer else None
    if peer is None or not peer.enabled:
        return
    side = make_peer_port(db, port, peer.uuid)
    for network in (*peer.ipv4, *peer.ipv6):
        yield from request_flows(side, network.address)
    if side.is_shared:
        # A router's own ARP and ND broadcasts are flooded to VMs only, not to other routers.
        is_request = "eth.dst == ff:ff:ff:ff:ff:ff && (arp.op == 1 || rarp.op == 3 || nd_ns)"
        nat_macs = [mac for mac in EXTERNAL_MACS(db, peer.router) if mac != peer.mac]
        macs = ", ".join([peer.mac, *nat_macs])
        yield Flow(LOOKUP, 75, f"eth.src == {{{macs}}} && {is_request}", FLOOD_L2)
