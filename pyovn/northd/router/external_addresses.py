"""Flows for the external addresses of NAT rules.

The router answers ARP and ND for these addresses, although no router port has them.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.northd.copp import controller_meter
from pyovn.northd.flow import DROP, NEXT, OUTPUT, Flow
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import NEXT_HOP_IPV4, NEXT_HOP_IPV6, PORT_MAC
from pyovn.northd.router.gateway import resident
from pyovn.northd.router.nat import Nat, is_port_source, nat
from pyovn.northd.router.own_addresses import INPUT, SEND_BACK, arp_reply
from pyovn.northd.router.path_mtu import measuring, unmeasured
from pyovn.northd.router.peer_ports import SIDES, PeerPort, facing, peer_port_of
from pyovn.northd.router.vip_addresses import is_answered
from pyovn.northd.switch.arp_forwarding import LOOKUP, request_flows
from pyovn.northd.topology import redirect_port_of, switch_port
from pyovn.query import Engine, each
from pyovn.schemas.nb import NAT


def _asks(nat: Nat) -> str:
    """The match for ARP requests or neighbor solicitations for the rule's external address."""
    address = nat.external.address
    if nat.external.is_ipv6:
        return f"ip6.dst == {{{address}, {nat.external.solicited_node}}} && nd_ns && nd.target == {address}"
    return f"arp.op == 1 && arp.tpa == {address}"


def _answer(nat: Nat, mac: str) -> str:
    if nat.external.is_ipv6:
        return f"nd_na {{ eth.src = {mac}; ip6.src = nd.target; nd.tll = {mac}; {SEND_BACK} }};"
    return arp_reply(mac)


def answers(db: Engine, nat: Nat) -> Iterator[Flow]:
    """Flows that answer ARP and ND requests for a NAT rule's external address.

    On a gateway port's network, only one chassis answers.
    """
    meter = controller_meter(db, nat.router, "nd-na") if nat.external.is_ipv6 else None
    yield Flow(INPUT, 90, _asks(nat), _answer(nat, PORT_MAC), hint=nat.uuid, meter=meter)
    if nat.internal.is_host and nat.internal.address == nat.external.address:
        # The address is the VM's own. The VM would take a reply to its probe or announcement for an address conflict.
        sender = "ip6.src == {::, " if nat.external.is_ipv6 else "arp.spa == {0.0.0.0, "
        yield Flow(INPUT, 91, f"{sender}{nat.external.address}}} && {_asks(nat)}", DROP, hint=nat.uuid)
    for port in nat.responding_ports:
        # Skip these flows if all routing happens on the gateway chassis, because no other chassis then sees the
        # request.
        if port.peer and redirect_port_of(db, port.peer):
            continue
        here = f"inport == {port.json} && {_asks(nat)}"
        yield Flow(INPUT, 91, here, DROP, hint=nat.uuid)
        # With `external_mac` and `logical_port`, the VM's chassis answers, even if the gateway chassis does the
        # translation.
        own = nat.external_mac if nat.logical_port else None
        speaker = nat.logical_port if own else port.redirect
        yield Flow(
            INPUT, 92, f"{here} && {resident(speaker or '')}", _answer(nat, own or PORT_MAC), hint=nat.uuid, meter=meter
        )
    if nat.port is not None and nat.kind == "snat":
        # Hairpin packets come back in with the SNAT address as their source, and must not be dropped as spoofed.
        yield Flow(
            INPUT, 120, f"inport == {nat.port.json} && {nat.ip}.src == {nat.external.address}", NEXT, hint=nat.uuid
        )


def resolution(db: Engine, nat: Nat) -> Iterator[Flow]:
    """Flows that resolve the rule's external address at the gateway port, for traffic from one NAT address
    to another.
    """
    if nat.port is None:
        return
    register = NEXT_HOP_IPV6 if nat.external.is_ipv6 else NEXT_HOP_IPV4
    match = f"outport == {nat.port.json} && {register} == {nat.external.address}"
    yield Flow(Stage.LR_IN_ARP_RESOLVE, 100, match, f"eth.dst = {nat.mac or nat.port.mac}; {NEXT}", hint=nat.uuid)
    # Drop a packet that came in by the gateway port and was not translated, because it would loop.
    match = f"inport == {nat.port.json} && outport == {nat.port.json} && {nat.ip}.dst == {nat.external.address}"
    yield Flow(Stage.LR_IN_ARP_RESOLVE, 150, match, DROP, hint=nat.uuid)


def own_mac(db: Engine, nat: Nat) -> Iterator[Flow]:
    """A distributed NAT rule accepts frames for its own MAC address on the VM's chassis."""
    if nat.port is not None and nat.mac:
        match = f"eth.dst == {nat.mac} && inport == {nat.port.json} && {resident(nat.place)}"
        keep = f"{PORT_MAC} = {nat.port.mac}; {NEXT}"
        yield Flow(Stage.LR_IN_ADMISSION, 50, match, measuring(db, nat.port) + keep, hint=nat.uuid)
        if measuring(db, nat.port):
            yield Flow(Stage.LR_IN_ADMISSION, 55, f"{match} && {unmeasured(nat.port)}", keep, hint=nat.uuid)


class Beside(NamedTuple):
    """The parts of a NAT rule that are needed for the flows of one switch attached to the rule's router."""

    router: str
    address: str
    """The external address whose ARP and ND requests the switch sends to the router; "" if there is none."""
    mac: str
    """The rule's own MAC address, or empty."""
    place: str
    """The logical port on whose chassis frames for `mac` are accepted."""
    side: PeerPort


def _beside(db: Engine, ref: str) -> Iterator[Beside]:
    rule = nat(db, ref)
    if rule is None:
        return
    if not is_port_source(db, rule):
        sides = [peer_port_of(db, rule.gateway_port)] if rule.gateway_port else SIDES(db, rule.router)
        yield from (Beside(rule.router, rule.external.address, "", "", side) for side in sides if side)
    # Add the flows for the rule's `external_mac` separately, because they also apply to a disabled port, unlike those
    # for ARP and ND.
    for port in rule.responding_ports if rule.own_mac else ():
        egress_towards = switch_port(db, port.peer) if port.peer else None
        if egress_towards is not None:
            yield Beside(
                rule.router, "", rule.own_mac or "", rule.logical_port or "", facing(db, egress_towards, port.uuid)
            )


BESIDE = each((NAT, _beside))
"""A `Beside` for each NAT rule and each switch attached to its router."""


def on_switch(db: Engine, beside: Beside) -> Iterator[Flow]:
    """Flows on a switch for a NAT rule: send ARP and ND requests for the external address to the router, and, on the
    VM's chassis, also frames for the rule's `external_mac`.
    """
    address = beside.address
    side = beside.side
    if address and not is_answered(db, beside.router, address):
        yield from request_flows(side, address)
    if beside.mac:
        match = f"eth.dst == {beside.mac} && {resident(beside.place)}"
        yield Flow(LOOKUP, 50, match, f"outport = {side.json}; {OUTPUT}", hint=side.uuid)
