"""Flows that answer ARP and ND for a router's VIPs.

`neighbor_responder` selects all VIPs, only those in the router's networks, or none.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from pyovn.northd.allotted import DatapathKey
from pyovn.northd.copp import controller_meter
from pyovn.northd.flow import Flow
from pyovn.northd.load_balancers import BY_ADDRESS, Balancer, balancer, holders, is_on
from pyovn.northd.registers import PORT_MAC
from pyovn.northd.router.gateway import on_gateway
from pyovn.northd.router.networks import EVERY_ROUTER, ports_towards
from pyovn.northd.router.own_addresses import INPUT, SEND_BACK, arp_reply
from pyovn.northd.router.peer_ports import peer_port_of
from pyovn.northd.switch.arp_forwarding import request_flows
from pyovn.northd.topology import RouterPort
from pyovn.northd.vip_sets import set_name
from pyovn.query import Engine, index, query
from pyovn.schemas.nb import LoadBalancer, LogicalRouter
from pyovn.schemas.nb_settings import LoadBalancerOptions


def _mode(lb: Balancer) -> str:
    """The `neighbor_responder` mode: routers answer for `all` VIPs, `none`, or those `reachable` in their networks."""
    mode = lb.options.get(LoadBalancerOptions.neighbor_responder)
    if mode in ("all", "none"):
        return mode
    return "none" if lb.has(LoadBalancerOptions.template) else "reachable"


def _answered(db: Engine, ref: str) -> Iterator[tuple[tuple[str, bool], str]]:
    lb = balancer(db, ref)
    if lb is None or (mode := _mode(lb)) == "none":
        return
    for vip in lb.vips:
        address = vip.seen.address
        routers: Iterable[str]
        if mode == "all":
            routers = holders(db, ref, LogicalRouter)
        else:
            routers = dict.fromkeys(port.router for port in _ports_towards(db, ref, address))
        for router in routers:
            # A variable's address family is unknown, so all VIPs of a template load balancer are listed as IPv6.
            yield (router, vip.seen.is_ipv6 or lb.has(LoadBalancerOptions.template)), address


def _ports_towards(db: Engine, balancer: str, address: str) -> Iterator[RouterPort]:
    """The router ports whose networks contain `address` and whose routers have the load balancer."""
    for port in ports_towards(db, EVERY_ROUTER, address):
        if is_on(db, balancer, port.router):
            yield port


ANSWERED = index((LoadBalancer, _answered))
"""The VIP addresses for which a router answers ARP or ND, by (router UUID, is IPv6)."""


@query
def is_answering(db: Engine, router: str, ipv6: bool) -> bool:
    """Whether a router answers ARP (or, with `ipv6`, ND) for any VIP."""
    return bool(ANSWERED(db, (router, ipv6)))


@query
def is_answered(db: Engine, router: str, address: str) -> bool:
    """Whether `address` is a VIP for which the router answers ARP or ND."""
    modes = {_mode(lb) for ref in BY_ADDRESS(db, address) if is_on(db, ref, router) and (lb := balancer(db, ref))}
    if "all" in modes:
        return True
    return "reachable" in modes and any(port.router == router for port in ports_towards(db, EVERY_ROUTER, address))


def answers(db: Engine, port: RouterPort) -> Iterator[Flow]:
    """Answer ARP and ND requests for VIPs with the port's MAC address.

    The flows use an address set, so new VIPs add no flows.
    """
    datapath = db.get(DatapathKey, port.router)
    if datapath is None:
        return
    if is_answering(db, port.router, False):
        vips = set_name(datapath.key, ipv6=False)
        match = f"inport == {port.json} && arp.op == 1 && arp.tpa == ${vips}{on_gateway(port)}"
        yield Flow(INPUT, 90, match, arp_reply(PORT_MAC))
    if is_answering(db, port.router, True):
        vips = set_name(datapath.key, ipv6=True)
        match = f"inport == {port.json} && nd_ns && nd.target == ${vips}{on_gateway(port)}"
        reply = f"nd_na {{ eth.src = {PORT_MAC}; ip6.src = nd.target; nd.tll = {PORT_MAC}; {SEND_BACK} }};"
        yield Flow(INPUT, 90, match, reply, meter=controller_meter(db, port.router, "nd-na"))


def on_switches(db: Engine, ref: str) -> Iterator[tuple[str, Flow]]:
    """Yields (switch UUID, flow) to send ARP and ND requests for a load balancer's VIPs to its routers."""
    lb = balancer(db, ref)
    if lb is None or lb.has(LoadBalancerOptions.template) or _mode(lb) == "none":
        return
    for address in dict.fromkeys(vip.seen.address for vip in lb.vips):
        for port in _ports_towards(db, ref, address):
            peer = peer_port_of(db, port.uuid)
            if peer is not None:
                yield from ((peer.switch, flow) for flow in request_flows(peer, address))
