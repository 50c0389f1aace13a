"""`redirect-type=bridged`: packets for a gateway port reach its chassis through the physical network, not a tunnel.

They are sent from and to the port's MAC address, and the gateway chassis routes them a second time, as if they came
from outside.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.flow import NEXT, OUTPUT, Flow, quoted
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import EGRESS_LOOPBACK, IS_REDIRECTED, NEXT_HOP_IPV4, NEXT_HOP_IPV6
from pyovn.northd.router.gateway import resident
from pyovn.northd.router.nat import Nat
from pyovn.northd.topology import RouterPort, is_bridged_redirect, router_port
from pyovn.query import Engine, index, some
from pyovn.schemas.nb import LogicalRouterPort

BEFORE_NAT = 34000
"""A priority above those of all NAT rules."""


def to_gateway(db: Engine, port: RouterPort) -> Iterator[Flow]:
    """Make other chassis send outbound packets to the gateway port's MAC address, even if they know the next hop's."""
    if port.redirect and port.is_bridged:
        elsewhere = f"!{resident(port.redirect)}"
        to_port = f"eth.dst = {port.mac};"
        match = f"outport == {port.json} && {elsewhere}"
        yield Flow(Stage.LR_IN_ARP_RESOLVE, 50, match, f"{to_port} {NEXT}", hint=port.uuid)
        match = f"outport == {quoted(port.redirect)} && {elsewhere}"
        yield Flow(Stage.LR_IN_ARP_REQUEST, 210, match, f"{to_port} {OUTPUT}", hint=port.uuid)


def to_external_address(db: Engine, nat: Nat) -> Iterator[Flow]:
    """Skip ingress NAT for packets to a NAT address that another chassis has redirected here.

    Such packets are outbound, although they enter by the gateway port. Their destination is translated only after they
    have left by that port, where their source is translated.
    """
    if nat.port is None or not nat.port.is_bridged:
        return
    # Hairpin packets have the same MAC addresses, so exclude them by the loopback bit.
    redirected = (
        f"inport == {nat.port.json} && eth.src == {nat.port.mac} && eth.dst == {nat.port.mac} && {EGRESS_LOOPBACK} == 0"
    )
    match = f"{redirected} && {nat.ip}.dst == {nat.external.address}"
    yield Flow(Stage.LR_IN_UNSNAT, BEFORE_NAT, match, f"{IS_REDIRECTED} = 1; {NEXT}", hint=nat.uuid)
    yield Flow(Stage.LR_IN_DNAT, BEFORE_NAT, match, NEXT, hint=nat.uuid)

    match = f"{IS_REDIRECTED} == 1 && outport == {nat.port.json} && {nat.ip}.dst == {nat.external.address}"
    mac = nat.mac or nat.port.mac
    yield Flow(Stage.LR_IN_ARP_RESOLVE, BEFORE_NAT, match, f"eth.dst = {mac}; {NEXT}", hint=nat.uuid)


def _by_router(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    port = router_port(db, ref)
    if port is not None:
        yield port.router, ref


_BRIDGED = index((some(LogicalRouterPort, lambda row: is_bridged_redirect(row.options)), _by_router))
"""The ports with `redirect-type=bridged`, by router UUID."""


def from_own_chassis(db: Engine, nat: Nat) -> Iterator[Flow]:
    """With a bridged gateway port, packets of a distributed NAT rule still leave directly from the VM's chassis."""
    if nat.port is not None and nat.mac and _BRIDGED(db, nat.router):
        match = f"outport == {nat.port.json} && {nat.ip}.src == {nat.internal.address} && {resident(nat.resident_port)}"
        lookup = f"get_nd(outport, {NEXT_HOP_IPV6})" if nat.external.is_ipv6 else f"get_arp(outport, {NEXT_HOP_IPV4})"
        yield Flow(Stage.LR_IN_ARP_RESOLVE, 90, match, f"{lookup}; {NEXT}", hint=nat.uuid)
