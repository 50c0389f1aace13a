"""Admission and delivery: which frames a router port accepts, and which it sends."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.flow import DROP, NEXT, OUTPUT, Flow
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import PORT_MAC
from pyovn.northd.router.gateway import PATH_MTU_ERROR, serves_vtep, where_central
from pyovn.northd.router.path_mtu import bypass_match, length_check
from pyovn.northd.router.traits import Routing
from pyovn.northd.switch.arp_proxy import router_macs
from pyovn.northd.topology import RouterPort
from pyovn.query import Engine

ADMISSION = Stage.LR_IN_ADMISSION


def admission(db: Engine, traits: Routing) -> Iterator[Flow]:
    """Flows that drop frames which no router port accepts."""
    # Drop path MTU errors that arrive through a tunnel, because they concern the tunnel and not a path through this
    # router.
    yield Flow(ADMISSION, 110, f"{PATH_MTU_ERROR} && flags.tunnel_rx == 1", DROP)
    # Drop VLAN-tagged frames and frames with a multicast source address; neither is valid in a logical network.
    yield Flow(ADMISSION, 100, "vlan.present || eth.src[40]", DROP)


def port_admission(db: Engine, port: RouterPort) -> Iterator[Flow]:
    """Flows that accept multicast frames and frames for the router port's own MAC address.

    A disabled port gets no such flows.
    """
    if not port.enabled:
        return
    accept = f"{PORT_MAC} = {port.mac}; {NEXT}"
    yield Flow(ADMISSION, 50, f"eth.mcast && inport == {port.json}", accept, hint=port.uuid)

    macs = router_macs(db, port)
    residency = "" if serves_vtep(db, port) else where_central(db, port)
    unicast = f"eth.dst == {macs} && inport == {port.json}{residency}"
    check_length = length_check(db, port)
    yield Flow(ADMISSION, 50, unicast, check_length + accept, hint=port.uuid)
    if check_length:
        yield Flow(ADMISSION, 55, f"{unicast} && {bypass_match(port)}", accept, hint=port.uuid)


def delivery(db: Engine, port: RouterPort) -> Iterator[Flow]:
    """The flow that outputs packets routed to an enabled router port."""
    if port.enabled:
        yield Flow(Stage.LR_OUT_DELIVERY, 100, f"outport == {port.json}", OUTPUT)
