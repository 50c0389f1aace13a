"""Flows for the router's own addresses: replies to ARP, ND and ping, and rejection of other traffic.

Also ICMP errors for expired TTLs.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.northd.addresses import Network, any_of
from pyovn.northd.copp import controller_meter
from pyovn.northd.flow import DROP, NEXT, Flow
from pyovn.northd.load_balancers import is_vip
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import EGRESS_LOOPBACK, PORT_MAC
from pyovn.northd.router.force_snat import uses_port_addresses
from pyovn.northd.router.gateway import arp_responder_chassis, on_gateway, where_central
from pyovn.northd.router.nat import is_source
from pyovn.northd.router.traits import Routing
from pyovn.northd.topology import RouterPort, gateway_chassis, has_gateway_port
from pyovn.query import Engine

INPUT = Stage.LR_IN_IP_INPUT
MARTIANS = (
    "ip4.src_mcast ||ip4.src == 255.255.255.255 || ip4.src == 127.0.0.0/8 || ip4.dst == 127.0.0.0/8 || "
    "ip4.src == 0.0.0.0/8 || ip4.dst == 0.0.0.0/8"
)
"""Addresses that are never routed (RFC 1812 4.2.2.11, 5.3.7)."""
EXPIRED = "ip.ttl == {0, 1} && !ip.later_frag"
SEND_BACK = "outport = inport; flags.loopback = 1; output;"
TIME_EXCEEDED = ("/* Time exceeded */", "/* TTL exceeded in transit */")


class Icmp(NamedTuple):
    """The ICMP types and codes of one IP version."""

    version: int
    echo_request: int
    echo_reply: int
    unreachable: int
    no_port: int
    no_protocol: int


ICMP4 = Icmp(4, echo_request=8, echo_reply=0, unreachable=3, no_port=3, no_protocol=2)
ICMP6 = Icmp(6, echo_request=128, echo_reply=129, unreachable=1, no_port=4, no_protocol=3)


def sanity(db: Engine, traits: Routing) -> Iterator[Flow]:
    """Drop packets with invalid addresses or an expired TTL, broadcasts, and unanswered ARP and ND."""
    yield Flow(INPUT, 100, MARTIANS, DROP)
    # Drop unanswered ARP and ND. Router solicitations continue to their own stage.
    yield Flow(INPUT, 85, "arp || nd", DROP)
    yield Flow(INPUT, 84, "nd_rs || nd_ra", NEXT)
    yield Flow(INPUT, 83, "ip6.mcast_rsvd", DROP)
    yield Flow(INPUT, 50, "eth.bcast", DROP)
    # No ICMP error is sent for an expired multicast packet.
    yield Flow(INPUT, 32, f"{EXPIRED} && (ip4.mcast || ip6.mcast)", DROP)
    # Drop the remaining expired packets silently: their ingress port has no source address for an ICMP error.
    yield Flow(INPUT, 29, "ip.ttl == {0, 1}", DROP)
    yield Flow(Stage.LR_OUT_SNAT, 120, "nd_ns", NEXT)


def spoofing_drops(db: Engine, port: RouterPort) -> Iterator[Flow]:
    """Drops packets from the router's own addresses, or from a broadcast address."""
    if port.ipv4:
        sources = (text for network in port.ipv4 for text in (network.address, network.broadcast) if text)
        yield Flow(INPUT, 100, f"ip4.src == {{{', '.join(sources)}}} && {EGRESS_LOOPBACK} == 0", DROP, hint=port.uuid)


def answers(db: Engine, port: RouterPort) -> Iterator[Flow]:
    """Answers ARP, ND and ping for the port's addresses."""
    for network in port.ipv4:
        match = _arp_request_match(port, network) + arp_responder_chassis(db, port)
        yield Flow(INPUT, 90, match, arp_reply(PORT_MAC), hint=port.uuid)

    for network in port.ipv6:
        groups = f"{{{network.address}, {network.solicited_node}}}"
        match = (
            f"inport == {port.json} && ip6.dst == {groups} && nd_ns "
            f"&& nd.target == {network.address}{where_central(db, port)}"
        )
        advert = f"eth.src = {PORT_MAC}; ip6.src = nd.target; nd.tll = {PORT_MAC}; {SEND_BACK}"
        meter = controller_meter(db, port.router, "nd-na")
        yield Flow(INPUT, 90, match, f"nd_na_router {{ {advert} }};", hint=port.uuid, meter=meter)

    for codes, networks in ((ICMP4, port.ipv4), (ICMP6, port.ipv6)):
        if networks:
            ip = f"ip{codes.version}"
            icmp = f"icmp{codes.version}"
            match = f"{ip}.dst == {any_of(networks)} && {icmp}.type == {codes.echo_request} && {icmp}.code == 0"
            reply = f"{ip}.dst <-> {ip}.src; ip.ttl = 255; {icmp}.type = {codes.echo_reply}; flags.loopback = 1; next; "
            yield Flow(INPUT, 90, match, reply, hint=port.uuid)


def _arp_request_match(port: RouterPort, network: Network) -> str:
    """Matches ARP requests for an address of the port from the same network."""
    return f"inport == {port.json} && arp.op == 1 && arp.tpa == {network.address} && arp.spa == {network.cidr}"


def arp_reply(mac: str) -> str:
    """The actions that turn an ARP request into a reply from `mac` and send it back."""
    return (
        f"eth.dst = eth.src; eth.src = {mac}; arp.op = 2; /* ARP reply */ arp.tha = arp.sha; arp.sha = {mac}; "
        f"arp.tpa <-> arp.spa; {SEND_BACK}"
    )


def unreachable(db: Engine, port: RouterPort) -> Iterator[Flow]:
    """Flows that reject or drop other packets to the port's addresses, because a router runs no services.

    A gateway router, or a router with a gateway port, sends no rejections, because NAT and load balancers may use its
    addresses.
    """
    rejects = gateway_chassis(db, port.router) is None and not has_gateway_port(db, port.router)
    for codes, networks in ((ICMP4, port.ipv4), (ICMP6, port.ipv6)):
        if rejects:
            for network in networks:
                yield from _reject_flows(db, port, network, codes)
        yield from _drop_flows(db, port, codes.version, networks)


def _drop_flows(db: Engine, port: RouterPort, version: int, networks: tuple[Network, ...]) -> Iterator[Flow]:
    """Flows that drop packets for the port's addresses.

    For an SNAT address or VIP, the drop comes after NAT, so that translated packets still pass.
    """
    shared = [network.address for network in networks if _is_snat_or_vip(db, port.router, network.address)]
    all_are_snat = uses_port_addresses(db, port.router)
    others = [network.address for network in networks if network.address not in shared and not all_are_snat]
    for stage, priority, addresses in ((INPUT, 60, others), (Stage.LR_IN_ARP_RESOLVE, 2, shared)):
        if addresses:
            yield Flow(stage, priority, f"ip{version}.dst == {{{', '.join(addresses)}}}", DROP, hint=port.uuid)


def _reject_flows(db: Engine, port: RouterPort, network: Network, codes: Icmp) -> Iterator[Flow]:
    ip = f"ip{codes.version}"
    icmp = f"icmp{codes.version}"
    reset_meter = controller_meter(db, port.router, "tcp-reset")
    icmp_meter = controller_meter(db, port.router, f"{icmp}-error")
    match = f"{ip} && {ip}.dst == {network.address} && !ip.later_frag"
    swap = f"eth.dst <-> eth.src; {ip}.dst <-> {ip}.src; "

    def error(code: int) -> str:
        return f"{icmp} {{{swap}ip.ttl = 255; {icmp}.type = {codes.unreachable}; {icmp}.code = {code}; next; }};"

    yield Flow(INPUT, 80, f"{match} && udp", error(codes.no_port), hint=port.uuid, meter=icmp_meter)
    yield Flow(INPUT, 80, f"{match} && tcp", f"tcp_reset {{{swap}next; }};", hint=port.uuid, meter=reset_meter)
    yield Flow(INPUT, 80, f"{match} && sctp", f"sctp_abort {{{swap}next; }};", hint=port.uuid, meter=reset_meter)
    yield Flow(INPUT, 70, match, error(codes.no_protocol), hint=port.uuid, meter=icmp_meter)


def ttl_exceeded(db: Engine, port: RouterPort) -> Iterator[Flow]:
    """Flows that answer expired packets with ICMP “time exceeded”.

    The source is the port's address in the sender's network, or else its first address. At a gateway port only the
    gateway chassis answers, so that physical switches learn the port's MAC address in one place.
    """
    for network in port.ipv4:
        yield _ttl_flow(db, port, 31, f"ip4 && ip4.src == {network.cidr}", _exceeded_v4(port, network.address))
    if port.ipv4:
        yield _ttl_flow(db, port, 30, "ip4", _exceeded_v4(port, port.ipv4[0].address))
    for network in port.given_ipv6:
        yield _ttl_flow(db, port, 31, f"ip6 && ip6.src == {network.cidr}", _exceeded_v6(port, network.address))
    if port.ipv6:
        yield _ttl_flow(db, port, 30, "ip6", _exceeded_v6(port, port.ipv6[0].address))


def _ttl_flow(db: Engine, port: RouterPort, priority: int, senders: str, actions: str) -> Flow:
    meter = controller_meter(db, port.router, "icmp4-error" if senders.startswith("ip4") else "icmp6-error")
    match = f"inport == {port.json} && {senders} && {EXPIRED}{on_gateway(port)}"
    return Flow(INPUT, priority, match, actions, hint=port.uuid, meter=meter)


def _exceeded_v4(port: RouterPort, source: str) -> str:
    exceeded, in_transit = TIME_EXCEEDED
    return (
        f"icmp4 {{eth.dst = eth.src; eth.src = {port.mac}; icmp4.type = 11; {exceeded} icmp4.code = 0; {in_transit} "
        f"ip4.dst = ip4.src; ip4.src = {source}; ip.ttl = 254; outport = {port.json}; flags.loopback = 1; output; }};"
    )


def _exceeded_v6(port: RouterPort, source: str) -> str:
    exceeded, in_transit = TIME_EXCEEDED
    return (
        f"icmp6 {{eth.dst = eth.src; eth.src = {port.mac}; ip6.dst = ip6.src; ip6.src = {source}; ip.ttl = 254; "
        f"icmp6.type = 3; {exceeded} icmp6.code = 0; {in_transit} outport = {port.json}; "
        "flags.loopback = 1; output; };"
    )


def _is_snat_or_vip(db: Engine, router: str, address: str) -> bool:
    """Whether the address is also an SNAT address or a VIP of the router."""
    return is_source(db, router, address) or is_vip(db, router, address)
