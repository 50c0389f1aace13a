"""Simulates look-ups: MAC bindings, FDB, port security, DHCP, and checks whose results are assumed."""

from __future__ import annotations

from pyovn.diagnostics.engine.trace.engine import INPORT, OUTPORT, Step, simulates
from pyovn.diagnostics.engine.trace.fields import assign, assign_result
from pyovn.diagnostics.engine.trace.tree import Kind
from pyovn.logical.actions import checks, dhcp, neighbors, services
from pyovn.logical.actions.reader import subfield_of
from pyovn.logical.actions.router_advertisement import PutRaOptions
from pyovn.logical.parser import FieldRef
from pyovn.logical.port_security import admits, delivers
from pyovn.logical.tables import Pipeline
from pyovn.openflow.fields import FIELDS, read, read_bits, write_bits
from pyovn.openflow.text.match_text import format_flow
from pyovn.packet import slot
from pyovn.packet.address import format_ipv4, format_ipv6, format_mac, parse_mac
from pyovn.schemas import sb

_ASSUMED_REQUEST = "/* We assume that this packet is DHCPDISCOVER or DHCPREQUEST. */"
_ASSUMED_REPLY = (
    "/* We assume that this packet is DHCPOFFER or DHCPACK and DHCP broadcast flag is set. Dest IP is set to "
    "broadcast. Dest MAC is set to broadcast but in real network this is unicast which is extracted from DHCP header. "
    "*/"
)


def _address(step: Step, ref: FieldRef) -> str:
    value = read_bits(step.flow, subfield_of(ref))
    return format_ipv4(value) if ref.bits == 32 else format_ipv6(value)


def _neighbor(step: Step, port: FieldRef, address: FieldRef) -> str | None:
    """The MAC address in the MAC binding for a port and an IP address, or None."""
    found = step.trace.network.ports(step.datapath).get(read_bits(step.flow, subfield_of(port)))
    if found is None:
        return None
    rows = step.trace.network.rows
    ip = _address(step, address)
    bindings = rows.where(sb.StaticMACBinding, "logical_port", found.name) + rows.where(
        sb.MACBinding, "logical_port", found.name
    )
    return next((row.mac for row in bindings if row.ip == ip), None)


def _learned_port(step: Step, mac: str) -> int | None:
    """The key of the port where a MAC address was learned."""
    return next(
        (row.port_key for row in step.trace.network.rows.where(sb.FDB, "mac", mac) if row.dp_key == step.datapath.key),
        None,
    )


@simulates(neighbors.GetMac)
def get_mac(step: Step, action: neighbors.GetMac) -> None:
    """`get_arp(PORT, IP);`: set `eth.dst` from the address's MAC binding."""
    mac = _neighbor(step, action.port, action.address)
    step.add_node(Kind.ACTION, f"/* MAC binding to {mac}. */" if mac else "/* No MAC binding. */")
    step.flow[slot.ETH_DST] = parse_mac(mac) or 0 if mac else 0
    step.add_node(Kind.CHANGE, f"eth.dst = {mac or '00:00:00:00:00:00'}")


@simulates(neighbors.LookupMac)
def lookup_mac(step: Step, action: neighbors.LookupMac) -> None:
    """`R = lookup_arp(PORT, IP, MAC);`: test whether this MAC binding exists."""
    mac = _neighbor(step, action.port, action.address)
    known = mac is not None and parse_mac(mac) == read_bits(step.flow, subfield_of(action.mac))
    step.add_node(
        Kind.ACTION, f"/* MAC binding to {mac} found. */" if known else "/* lookup failed - No MAC binding. */"
    )
    write_bits(step.flow, subfield_of(action.target), known)


@simulates(neighbors.LookupMacIp)
def lookup_mac_ip(step: Step, action: neighbors.LookupMacIp) -> None:
    """`R = lookup_arp_ip(PORT, IP);`: test whether the address has a MAC binding."""
    known = _neighbor(step, action.port, action.address) is not None
    step.add_node(Kind.ACTION, "/* MAC binding found. */" if known else "/* lookup failed - No MAC binding. */")
    write_bits(step.flow, subfield_of(action.target), known)


@simulates(neighbors.GetFdb)
def get_fdb(step: Step, action: neighbors.GetFdb) -> None:
    """`PORT = get_fdb(MAC);`: look up the port on which the MAC address was learned."""
    if action.keyword == "get_remote_fdb":
        step.add_node(Kind.OUTPUT, "/* The remote FDB table is different per each chassis. */")
        return
    mac = format_mac(read_bits(step.flow, subfield_of(action.mac)))
    key = _learned_port(step, mac)
    if key:
        step.add_node(Kind.ACTION, f"/* MAC lookup for {mac} found in FDB. */")
    write_bits(step.flow, subfield_of(action.target), key or 0)


@simulates(neighbors.LookupFdb)
def lookup_fdb(step: Step, action: neighbors.LookupFdb) -> None:
    """`R = lookup_fdb(PORT, MAC);`: test whether the MAC address was learned on the port."""
    mac = format_mac(read_bits(step.flow, subfield_of(action.mac)))
    key = _learned_port(step, mac)
    known = key is not None and key == read_bits(step.flow, subfield_of(action.port))
    found = f"/* MAC lookup for {mac} found in FDB. */" if known else "/* lookup mac failed in mac learning table. */"
    step.add_node(Kind.ACTION, found)
    write_bits(step.flow, subfield_of(action.target), known)


@simulates(checks.Check)
def check(step: Step, action: checks.Check) -> None:
    """`R = check_in_port_sec();` and the like."""
    if action.keyword in ("check_in_port_sec", "check_out_port_sec"):
        port = step.port(INPORT if action.keyword == "check_in_port_sec" else OUTPORT)
        passes = admits if action.keyword == "check_in_port_sec" else delivers
        refused = port is not None and not passes(port.security, step.flow)
        write_bits(step.flow, subfield_of(action.target), refused)
        return
    assign_result(step, action.target, 0)


_ORIGINAL_SOURCES = {
    "ct_nw_dst": "ip_dst",
    "ct_ip6_dst": "ipv6_dst",
    "ct_tp_dst": "tcp_dst",
    "ct_proto": "nw_proto",
    "ct_state_save": "ct_state",
}


@simulates(checks.CtOriginal)
def ct_original(step: Step, action: checks.CtOriginal) -> None:
    """`R = ct_nw_dst();` and the like; the packet is assumed to be the first of its connection."""
    assign_result(step, action.target, read(step.flow, FIELDS[_ORIGINAL_SOURCES[action.keyword]]))


@simulates(checks.CheckPktLarger, checks.CheckEvpnArp)
def check_pkt_larger(step: Step, action: checks.CheckPktLarger) -> None:
    """`R = check_pkt_larger(BYTES);`; a traced packet is assumed to be small. `chk_evpn_arp` finds nothing."""
    assign(step, action.target, 0, "0")


@simulates(dhcp.PutDhcpOptions, dhcp.PutDhcpv6Options, PutRaOptions)
def put_options(step: Step, action: dhcp.PutDhcpOptions | dhcp.PutDhcpv6Options | PutRaOptions) -> None:
    """`R = put_dhcp_opts(…);` and `R = put_nd_ra_opts(…);`; the packet is assumed to be a request that gets
    an answer.
    """
    if not isinstance(action, PutRaOptions):
        step.add_node(Kind.REMARK, _ASSUMED_REQUEST)
    write_bits(step.flow, subfield_of(action.target), 1)
    step.add_node(Kind.CHANGE, action.format().partition(" = ")[2].removesuffix(";"))


@simulates(checks.DnsLookup)
def dns_lookup(step: Step, action: checks.DnsLookup) -> None:
    """`R = dns_lookup();`; a microflow has no query, so nothing is found."""
    step.add_node(Kind.REMARK, "*** dns_lookup action not implemented")


@simulates(dhcp.DhcpRelayCheck)
def check_relayed(step: Step, action: dhcp.DhcpRelayCheck) -> None:
    """`R = dhcp_relay_req_chk(…);` and `dhcp_relay_resp_chk`; the packet is assumed to be a valid message, and a reply
    to be broadcast.
    """
    if action.keyword == "dhcp_relay_req_chk":
        step.add_node(Kind.REMARK, _ASSUMED_REQUEST)
    else:
        step.add_node(Kind.REMARK, _ASSUMED_REPLY)
        step.flow[slot.NW_DST] = 0xFFFFFFFF
        step.flow[slot.ETH_DST] = 0xFFFFFFFFFFFF
    assign(step, action.target, 1, "1")


@simulates(services.Log)
def log(step: Step, action: services.Log) -> None:
    """`log(…);`: log the packet."""
    direction = "IN" if step.pipeline is Pipeline.INGRESS else "OUT"
    step.add_node(
        Kind.TRANSFORMATION,
        f"LOG: ACL name={action.name or '<unnamed>'}, direction={direction}, verdict={action.verdict}, "
        f'severity={action.severity}, packet="{format_flow(step.flow)}"',
    )
