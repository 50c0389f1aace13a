"""Path MTU discovery: packets longer than `gateway_mtu` get an ICMP error that names the MTU (RFC 1191, RFC 8201)."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.core.number import whole_number
from pyovn.northd.chassis_features import COMMIT_NAT_V2, STATE_SAVED, everywhere
from pyovn.northd.copp import controller_meter
from pyovn.northd.flow import NEXT, Flow
from pyovn.northd.pipeline import Stage
from pyovn.northd.places import Placed
from pyovn.northd.registers import EGRESS_LOOPBACK, PACKET_TOO_LARGE, SAVED_STATE
from pyovn.northd.router.nat import Nat
from pyovn.northd.tags import tag_of
from pyovn.northd.topology import RouterPort, ports_of_type, router_port, switch_port
from pyovn.query import Engine, cross, index, query
from pyovn.schemas.nb import LogicalRouterPort, LogicalSwitchPort
from pyovn.schemas.nb_settings import RouterPortOptions

ETHERNET_HEADER, VLAN_TAG = 14, 4
"""Header sizes in bytes."""
TOO_LARGE = f"{PACKET_TOO_LARGE} && {EGRESS_LOOPBACK} == 0"
MARKED = f"{EGRESS_LOOPBACK} = 1; {PACKET_TOO_LARGE} = 0; "


def mtu_of(port: RouterPort) -> int:
    return whole_number(port.options.get(RouterPortOptions.gateway_mtu, ""))


def length_check(db: Engine, port: RouterPort) -> str:
    """An action that checks the packet's length; nothing without `gateway_mtu`."""
    mtu = mtu_of(port)
    return f"{PACKET_TOO_LARGE} = check_pkt_larger({mtu + _header_size(db, port)}); " if mtu else ""


def _header_size(db: Engine, port: RouterPort) -> int:
    """The length of the Ethernet header in bytes, with a VLAN tag if the switch's localnet port has one."""
    peer = switch_port(db, port.peer) if port.peer else None
    if peer is None:
        return ETHERNET_HEADER
    for name in ports_of_type(db, peer.switch, "localnet"):
        rows = (db.get(LogicalSwitchPort, ref) for ref in db.find(LogicalSwitchPort, "name", name))
        if any(row is not None and (tag_of(db, row) or (row.tag_request == 0 and row.parent_name)) for row in rows):
            return ETHERNET_HEADER + VLAN_TAG
    return ETHERNET_HEADER


def bypass_match(port: RouterPort) -> str:
    """Matches packets whose length is not checked: ARP, and those of `gateway_mtu_bypass`."""
    bypass = RouterPortOptions.gateway_mtu_bypass(port.options)
    return f"(arp || {bypass})" if bypass else "(arp)"


def egress_checks(db: Engine, port: RouterPort) -> Iterator[Flow]:
    """Flows that check the length of packets leaving by a port with `gateway_mtu`."""
    if not mtu_of(port):
        return
    stage = Stage.LR_IN_CHK_PKT_LEN
    match = f"outport == {port.json}"
    save_state = f"{SAVED_STATE} = ct_state_save(); " if everywhere(db, STATE_SAVED) else ""
    yield Flow(stage, 50, match, f"{length_check(db, port)}{save_state}{NEXT}", hint=port.uuid)
    yield Flow(stage, 55, f"{match} && {bypass_match(port)}", f"{save_state}{NEXT}", hint=port.uuid)


def ingress_errors(db: Engine, port: RouterPort) -> Iterator[Flow]:
    """Flows that send ICMP errors for packets that exceed the MTU of their ingress port."""
    mtu = mtu_of(port)
    if not mtu:
        return
    for source in _error_senders(db, port):
        match = f"inport == {port.json} && ip{source.version} && {TOO_LARGE}"
        yield Flow(Stage.LR_IN_IP_INPUT, 150, match, _error_actions(source, mtu), hint=port.uuid, meter=source.meter)
    if everywhere(db, COMMIT_NAT_V2):
        match = "icmp && flags.icmp_snat == 1"
        yield Flow(Stage.LR_OUT_POST_SNAT, 100, match, "ct_commit_nat(snat);", hint=port.uuid)


class LimitedPort(NamedTuple):
    """A router port with `gateway_mtu`."""

    router: str
    port: str
    """The port's uuid."""
    json: str
    mtu: int
    translated: str
    """The match for replies in a DNAT connection, using the saved `ct_state` if all chassis support saving it."""


class ErrorSource(NamedTuple):
    """A router port that can send ICMP errors of one IP version."""

    port: str
    """The port's uuid."""
    json: str
    mac: str
    version: int
    address: str
    meter: str | None


def _error_senders(db: Engine, port: RouterPort) -> Iterator[ErrorSource]:
    for version, networks in ((4, port.ipv4), (6, port.ipv6)):
        if networks:
            meter = _meter(db, port.router, version)
            yield ErrorSource(port.uuid, port.json, port.mac, version, networks[0].address, meter)


def _limited_port(db: Engine, ref: str) -> Iterator[tuple[str, LimitedPort]]:
    port = router_port(db, ref)
    if port is not None and mtu_of(port):
        translated = "reg4[5] && reg4[3] && reg4[7]" if everywhere(db, STATE_SAVED) else "ct.trk && ct.rpl && ct.dnat"
        yield port.router, LimitedPort(port.router, ref, port.json, mtu_of(port), translated)


_LIMITED = index((LogicalRouterPort, _limited_port))


@query
def _has_limited_port(db: Engine, router: str) -> bool:
    return bool(_LIMITED(db, router))


def _error_sources(db: Engine, ref: str) -> Iterator[tuple[str, ErrorSource]]:
    port = router_port(db, ref)
    if port is not None and _has_limited_port(db, port.router):
        yield from ((port.router, source) for source in _error_senders(db, port))


def _egress_error_flows(limited: LimitedPort, source: ErrorSource) -> Iterator[Placed]:
    """Flows that send ICMP errors from the ingress port for packets that exceed the MTU of their egress port."""
    if limited.port == source.port:
        return
    match = f"inport == {source.json} && outport == {limited.json} && ip{source.version} && {TOO_LARGE}"
    stage = Stage.LR_IN_LARGER_PKTS
    actions = _error_actions(source, limited.mtu)
    yield Placed(limited.router, Flow(stage, 150, match, actions, hint=source.port, meter=source.meter))

    # For a reply in a DNAT connection, also set `flags.icmp_snat`, so that the ICMP error is translated.
    match += f" && {limited.translated}"
    actions = _error_actions(source, limited.mtu, "flags.icmp_snat = 1; ")
    yield Placed(limited.router, Flow(stage, 160, match, actions, hint=source.port, meter=source.meter))


EGRESS_ERRORS = cross(_LIMITED, index((LogicalRouterPort, _error_sources)), _egress_error_flows)
"""The flows that answer packets too long for their egress port, for each pair of ingress port and port with
`gateway_mtu`.
"""


def _meter(db: Engine, router: str, version: int) -> str | None:
    return controller_meter(db, router, f"icmp{version}-error")


def _error_actions(source: ErrorSource, mtu: int, prefix: str = "") -> str:
    """Actions that turn the packet into the ICMP error and route it."""
    ip = f"ip{source.version}"
    headers = f"{ip}.dst = {ip}.src; {ip}.src = {source.address}; ip.ttl = 255; "
    reroute = f"next(pipeline=ingress, table={Stage.LR_IN_ADMISSION.number}); }};"
    return (
        f"icmp{source.version}_error {{{prefix}{MARKED}eth.dst = {source.mac}; "
        f"{headers}{_icmp_fields(source.version, mtu)}{reroute}"
    )


def _icmp_fields(version: int, mtu: int) -> str:
    if version == 6:
        return f"icmp6.type = 2; /* Packet Too Big. */ icmp6.code = 0; icmp6.frag_mtu = {mtu}; "
    unreachable = "/* Destination Unreachable. */"
    needed = "/* Frag Needed and DF was Set. */"
    return f"icmp4.type = 3; {unreachable} icmp4.code = 4; {needed} icmp4.frag_mtu = {mtu}; "


def nat_errors(db: Engine, nat: Nat) -> Iterator[Flow]:
    """Answer oversized packets to a VM with distributed NAT, from its external address and on its chassis."""
    mtu = mtu_of(nat.port) if nat.port else 0
    if nat.port is None or not nat.mac or not mtu:
        return

    version = 6 if nat.external.is_ipv6 else 4
    ip = nat.ip
    address = nat.external.address
    match = f"inport == {nat.port.json} && {TOO_LARGE} && {ip} && {ip}.dst == {address}"
    meter = _meter(db, nat.router, version)
    headers = f"eth.dst = eth.src; eth.src = {nat.mac}; {ip}.dst = {ip}.src; {ip}.src = {address}; ip.ttl = 254; "
    send_back = f"outport = {nat.port.json}; flags.loopback = 1; output; "
    actions = f"icmp{version}_error {{{MARKED}{headers}{_icmp_fields(version, mtu)}{send_back}}};"
    yield Flow(Stage.LR_IN_IP_INPUT, 160, match, actions, hint=nat.uuid, meter=meter)
