"""Distributed gateway ports: every chassis routes, but only the gateway chassis answers ARP and ND and does centralized
NAT.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.flow import NEXT, Flow, quoted
from pyovn.northd.load_balancers import is_distributing
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import NEIGHBOR_KNOWN
from pyovn.northd.topology import RouterPort, only_gateway_port, ports_of_type, router_port, switch_port
from pyovn.query import Engine
from pyovn.schemas.nb_settings import RouterPortOptions

PATH_MTU_ERROR = "((ip4 && icmp4.type == 3 && icmp4.code == 4) || (ip6 && icmp6.type == 2 && icmp6.code == 0))"


def resident(port: str) -> str:
    """The match `is_chassis_resident` for a port."""
    return f"is_chassis_resident({quoted(port)})"


def on_gateway(port: RouterPort) -> str:
    """A match suffix that restricts a flow to the gateway port's chassis; nothing for other ports."""
    return f" && {resident(port.redirect)}" if port.redirect else ""


def where_central(db: Engine, port: RouterPort) -> str:
    """A match suffix that restricts a flow to the gateway port's chassis.

    Empty for other ports, and if the router has a distributed load balancer.
    """
    return on_gateway(port) if port.redirect and not is_distributing(db, port.router) else ""


def arp_responder_chassis(db: Engine, port: RouterPort) -> str:
    """A match suffix that selects the chassis that answers ARP and ND for the port."""
    responder = arp_responder_port(db, port)
    return f" && {resident(responder)}" if responder else ""


def arp_responder_port(db: Engine, port: RouterPort) -> str | None:
    """The chassis-redirect port whose chassis answers ARP and ND for the port; None if every chassis does.

    On a physical network only one chassis may answer, so that physical switches learn the MAC address in one place. It
    is the gateway port's chassis or, with `reside-on-redirect-chassis`, the chassis of the router's only gateway port.
    """
    peer = switch_port(db, port.peer) if port.peer else None
    if peer is None or not ports_of_type(db, peer.switch, "localnet") or is_distributing(db, port.router):
        return None
    if port.redirect or not RouterPortOptions.reside_on_redirect_chassis(port.options):
        return port.redirect
    ref = only_gateway_port(db, port.router)
    gateway = router_port(db, ref) if ref else None
    return gateway.redirect if gateway else None


def serves_vtep(db: Engine, port: RouterPort) -> bool:
    """Whether the port's switch has a VTEP gateway."""
    peer = switch_port(db, port.peer) if port.peer else None
    return peer is not None and bool(ports_of_type(db, peer.switch, "vtep"))


def redirection(db: Engine, port: RouterPort) -> Iterator[Flow]:
    """Packets that leave by a gateway port go to its chassis, unless distributed NAT has translated them."""
    if port.redirect and not serves_vtep(db, port):
        actions = f"outport = {quoted(port.redirect)}; {NEXT}"
        yield Flow(Stage.LR_IN_GW_REDIRECT, 50, f"outport == {port.json}", actions, hint=port.uuid)


def other_chassis_flows(db: Engine, port: RouterPort) -> Iterator[Flow]:
    """Handle a gateway port's path MTU errors and multicast ND, on every chassis except the gateway chassis."""
    if not port.redirect:
        return
    elsewhere = f"!{resident(port.redirect)}"
    # An ICMP error about a tunnel packet that was too long goes to the sender of the inner packet.
    match = f"{PATH_MTU_ERROR} && eth.dst == {port.mac} && {elsewhere} && flags.tunnel_rx == 1"
    yield Flow(Stage.LR_IN_ADMISSION, 120, match, f"outport <-> inport; inport = {port.json}; {NEXT}")
    # Only the gateway chassis learns neighbors from multicast ND.
    match = f"inport == {port.json} && (nd_na || nd_ns) && eth.mcast && {elsewhere}"
    yield Flow(Stage.LR_IN_LOOKUP_NEIGHBOR, 120, match, f"{NEIGHBOR_KNOWN} = 1; {NEXT}", hint=port.uuid)
