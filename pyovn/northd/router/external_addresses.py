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
from pyovn.northd.router.path_mtu import bypass_match, length_check
from pyovn.northd.router.peer_ports import SIDES, PeerPort, make_peer_port, peer_port_of
from pyovn.northd.router.vip_addresses import is_answered
from pyovn.northd.switch.arp_forwarding import LOOKUP, request_flows
from pyovn.northd.topology import redirect_port_of, switch_port
from pyovn.query import Engine, each
from pyovn.schemas.nb import NAT


def _request_match(nat: Nat) -> str:
    """The match for ARP requests or neighbor solicitations for the rule's external address."""
    address = nat.external.address
    if nat.external.is_ipv6:
        return f"ip6.dst == {{{address}, {nat.external.solicited_node}}} && nd_ns && nd.target == {address}"
    return f"arp.op == 1 && arp.tpa == {address}"


def _reply_actions(nat: Nat, mac: str) -> str:
    if nat.external.is_ipv6:
        return f"nd_na {{ eth.src = {mac}; ip6.src = nd.target; nd.tll = {mac}; {SEND_BACK} }};"
    return arp_reply(mac)


def answers(db: Engine, nat: Nat) -> Iterator[Flow]:
    """Flows that answer ARP and ND requests for a NAT rule's external address.

    On a gateway port's network, only one chassis answers.
    """
    meter = controller_meter(db, nat.router, "nd-na") if nat.external.is_ipv6 else None
    yield Flow(INPUT, 90, _request_match(nat), _reply_actions(nat, PORT_MAC), hint=nat.uuid, meter=meter)
    if nat.internal.is_host and nat.internal.address == nat.external.address:
        # The address is the VM's own. The VM would take a reply to its probe or announcement for an address conflict.
        sender = "ip6.src == {::, " if nat.external.is_ipv6 else "arp.spa == {0.0.0.0, "
        yield Flow(INPUT, 91, f"{sender}{nat.external.address}}} && {_request_match(nat)}", DROP, hint=nat.uuid)

    for port in nat.responding_ports:
        # Skip these flows if all routing happens on the gateway chassis, because no other chassis then sees the
        # request.
        if port.peer and redirect_port_of(db, port.peer):
            continue
        request = f"inport == {port.json} && {_request_match(nat)}"
        yield Flow(INPUT, 91, request, DROP, hint=nat.uuid)
        # With `external_mac` and `logical_port`, the VM's chassis answers, even if the gateway chassis does the
        # translation.
        mac = nat.external_mac if nat.logical_port else None
        responder = nat.logical_port if mac else port.redirect
        match = f"{request} && {resident(responder or '')}"
        yield Flow(INPUT, 92, match, _reply_actions(nat, mac or PORT_MAC), hint=nat.uuid, meter=meter)

    if nat.port is not None and nat.kind == "snat":
        # Hairpin packets come back in with the SNAT address as their source, and must not be dropped as spoofed.
        match = f"inport == {nat.port.json} && {nat.ip}.src == {nat.external.address}"
        yield Flow(INPUT, 120, match, NEXT, hint=nat.uuid)


def resolution(db: Engine, nat: Nat) -> Iterator[Flow]:
    """Resolve the rule's external address at the gateway port, for traffic from one NAT address to another."""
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
        match = f"eth.dst == {nat.mac} && inport == {nat.port.json} && {resident(nat.resident_port)}"
        accept = f"{PORT_MAC} = {nat.port.mac}; {NEXT}"
        yield Flow(Stage.LR_IN_ADMISSION, 50, match, length_check(db, nat.port) + accept, hint=nat.uuid)
        if length_check(db, nat.port):
            yield Flow(Stage.LR_IN_ADMISSION, 55, f"{match} && {bypass_match(nat.port)}", accept, hint=nat.uuid)


class NatOnSwitch(NamedTuple):
    """The parts of a NAT rule that are needed for the flows of one switch attached to the rule's router."""

    router: str
    address: str
    """The external address whose ARP and ND requests the switch sends to the router; "" if there is none."""
    mac: str
    """The rule's own MAC address, or empty."""
    resident_port: str
    """The logical port on whose chassis frames for `mac` are accepted."""
    side: PeerPort


def _on_switches(db: Engine, ref: str) -> Iterator[NatOnSwitch]:
    rule = nat(db, ref)
    if rule is None:
        return
    if not is_port_source(db, rule):
        sides = [peer_port_of(db, rule.gateway_port)] if rule.gateway_port else SIDES(db, rule.router)
        for side in sides:
            if side:
                yield NatOnSwitch(rule.router, rule.external.address, "", "", side)

    # Add the flows for the rule's `external_mac` separately, because they also apply to a disabled port, unlike those
    # for ARP and ND.
    if not rule.own_mac:
        return
    for port in rule.responding_ports:
        peer = switch_port(db, port.peer) if port.peer else None
        if peer is not None:
            yield NatOnSwitch(
                rule.router, "", rule.own_mac, rule.logical_port or "", make_peer_port(db, peer, port.uuid)
            )


NAT_ON_SWITCHES = each((NAT, _on_switches))
"""A `NatOnSwitch` for each NAT rule and each switch attached to its router."""


def on_switch(db: Engine, rule: NatOnSwitch) -> Iterator[Flow]:
    """A switch's flows that send ARP and ND requests for a NAT rule's external address to the router.

    On the VM's chassis, frames for the rule's `external_mac` go there too.
    """
    address = rule.address
    side = rule.side
    if address and not is_answered(db, rule.router, address):
        yield from request_flows(side, address)
    if rule.mac:
        match = f"eth.dst == {rule.mac} && {resident(rule.resident_port)}"
        yield Flow(LOOKUP, 50, match, f"outport = {side.json}; {OUTPUT}", hint=side.uuid)
