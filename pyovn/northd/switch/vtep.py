"""VTEP gateways: their packets skip the ARP responder and load balancers, and are only forwarded."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.flow import NEXT, Flow
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import FROM_VTEP
from pyovn.northd.router.gateway import resident
from pyovn.northd.switch.shaping import queue
from pyovn.northd.topology import Switch, SwitchPort, ports_of_type, router_port, sides_towards_routers, switch_port
from pyovn.query import Engine


def admission(db: Engine, port: SwitchPort) -> Iterator[Flow]:
    """Mark packets from a VTEP gateway, and let them skip the ingress stages for ACLs, QoS and load balancers."""
    if port.type == "vtep" and port.enabled:
        skip = f"{queue(db, port)}{FROM_VTEP} = 1; next(pipeline=ingress, table={Stage.LS_IN_HAIRPIN.number});"
        yield Flow(Stage.LS_IN_CHECK_PORT_SEC, 70, f"inport == {port.json}", skip, hint=port.uuid, port=port.name)


def forwarding(db: Engine, switch: Switch) -> Iterator[Flow]:
    """Packets from a VTEP gateway skip to the L2 lookup. Their ARP and ND get `flags.loopback` for the replies."""
    if ports_of_type(db, switch.uuid, "vtep"):
        lookup = f"next(pipeline=ingress, table={Stage.LS_IN_L2_LKUP.number});"
        yield Flow(Stage.LS_IN_HAIRPIN, 1000, f"{FROM_VTEP} == 1", lookup)
        for ref in sides_towards_routers(db, switch.uuid):
            yield from _gateway_chassis_flows(db, ref)
        yield Flow(Stage.LS_IN_ARP_RSP, 65535, f"{FROM_VTEP} == 1 && (arp || nd_ns)", f"flags.loopback = 1; {NEXT}")


def _gateway_chassis_flows(db: Engine, ref: str) -> Iterator[Flow]:
    """On a router's gateway chassis, packets from a VTEP gateway skip no stage, so that the router answers them."""
    port = switch_port(db, ref)
    peer = router_port(db, port.peer) if port and port.peer else None
    if peer is not None and peer.redirect:
        yield Flow(Stage.LS_IN_HAIRPIN, 2000, f"{FROM_VTEP} == 1 && {resident(peer.redirect)}", NEXT)
