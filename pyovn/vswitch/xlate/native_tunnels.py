"""Native tunnels, over the underlay that ovs-vswitchd simulates: adds outer headers, and finds packets that reach a
tunnel endpoint.

Only dummy devices use this. Otherwise the kernel's network sends and receives tunnel packets, and datapath actions do
not show outer headers.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import NamedTuple

from pyovn.openflow.text.value_text import hexadecimal
from pyovn.packet import ethernet, ipv4, ipv6, slot
from pyovn.packet.address import format_ipv4, format_ipv6, format_mac
from pyovn.packet.ethernet import TYPE_IPV4
from pyovn.packet.flow import ETH_IPV4, ETH_IPV6, ICMPV6, UDP
from pyovn.vswitch.datapath.actions import TunnelOutput
from pyovn.vswitch.effects import Udp
from pyovn.vswitch.model import underlay as underlays
from pyovn.vswitch.model.ofproto import Ofproto, every_tunnel
from pyovn.vswitch.model.port import BridgePort, Kind, TunnelConfig
from pyovn.vswitch.text.flow_keys import option_text
from pyovn.vswitch.tunnel import gre
from pyovn.vswitch.tunnel.encap import header_of

_TYPES = {Kind.GRE: 3, Kind.VXLAN: 4, Kind.GENEVE: 5, Kind.ERSPAN: 107, Kind.IP6ERSPAN: 108, Kind.IP6GRE: 109}
"""The datapath's vport type number for each kind of tunnel."""

_OVER_IPV6 = {Kind.GRE: Kind.IP6GRE, Kind.ERSPAN: Kind.IP6ERSPAN}


class Pushed(NamedTuple):
    """The outer headers of a packet, as text and as a frame, and the output device."""

    text: str
    frame: bytes
    device: str


def is_native(ofproto: Ofproto) -> bool:
    """Whether ovs-vswitchd itself builds the outer packets of tunnels, and so can show their headers."""
    return ofproto.underlay is not None and ofproto.underlay.carries_tunnels


def describe_path(ofproto: Ofproto, op: TunnelOutput) -> Iterator[str]:
    """Describe how the outer packet leaves, for traces."""
    underlay = ofproto.underlay
    remote = underlays.address_of(op.remote, op.family)
    yield f"output to {'native' if is_native(ofproto) else 'kernel'} tunnel"
    if underlay is None or not underlay.carries_tunnels:
        return
    route = underlays.find_route(underlay, remote)
    if route is None:
        yield f"no route to {remote}"
        return
    hop = route.gateway or remote
    local = underlays.address_of(op.local, op.family) if op.local else route.source
    yield f"tunneling to {hop} via {route.device}"
    mac = underlays.find_neighbor(underlay, route.device, hop, 0.0)
    own = underlay.macs.get(route.device, 0)
    yield (
        f"neighbor {hop} is unknown"
        if mac is None
        else f"tunneling from {format_mac(own)} {local} to {format_mac(mac)} {hop}"
    )


def push(ofproto: Ofproto, op: TunnelOutput, tos: int, ttl: int) -> Pushed | None:
    """The outer headers; None without a route to the endpoint or an entry for its neighbor."""
    config = op.port.tunnel
    underlay = ofproto.underlay
    assert config is not None and underlay is not None
    header = (gre.encode(config.gre, op.key, b"", 0, 0.0) or b"") if op.port.kind.is_gre else header_of(op)
    sent = underlays.send(underlay, Udp(op.local, op.remote, op.family, config.port, header, 0, tos, ttl), 0.0)
    if sent is None:
        return None
    device, frame = sent
    outer = ethernet.parse(frame)
    if outer.type == TYPE_IPV4:
        packet = ipv4.parse(outer.payload)
        ends = f"src={format_ipv4(packet.src)},dst={format_ipv4(packet.dst)}"
        network = (
            f"ipv4({ends},proto={packet.proto},tos={hexadecimal(packet.tos)},ttl={packet.ttl},"
            f"frag={hexadecimal(packet.fragment)})"
        )
    elif outer.type == ETH_IPV6 and (packet6 := ipv6.parse(outer.payload)).proto != ICMPV6:
        ends = f"src={format_ipv6(packet6.src)},dst={format_ipv6(packet6.dst)}"
        network = f"ipv6({ends},label=0,proto={packet6.proto},tclass={packet6.traffic_class:#x},hlimit={packet6.hops})"
    else:
        return None
    before = f"eth(dst={format_mac(outer.dst)},src={format_mac(outer.src)},dl_type={outer.type:#06x})"
    kind = _OVER_IPV6.get(op.port.kind, op.port.kind) if op.family == 6 else op.port.kind
    text = f"header(size={len(frame)},type={_TYPES[kind]},{before},{network},{_tunnel_text(op, config, header)})"
    return Pushed(text, frame, device)


def _tunnel_text(op: TunnelOutput, config: TunnelConfig, header: bytes) -> str:
    if config.gre.version:
        return erspan_text(config.gre, f"sid={op.key:#x},")
    if op.port.kind.is_gre:
        optional = ""
        if config.gre.summed:
            optional += ",csum=0x0"
        if config.gre.keyed:
            optional += f",key={op.key:#x}"
        if config.gre.numbered:
            optional += ",seq=0x0"
        return f"gre((flags={header[0] << 8:#x},proto={gre.TRANSPARENT_ETHERNET:#x}){optional})"
    udp = f"udp(src=0,dst={config.port},csum={0xFFFF * config.has_checksum(op.family):#x})"
    if op.port.kind is Kind.VXLAN:
        return f"{udp},vxlan(flags=0x8000000,vni={op.key:#x})"
    # Print `crit` if an option has the critical bit, as OVN's do (RFC 8926, 3.5).
    flags = ("oam," if op.oam else "") + ("crit," if any(option[1] & 0x80 for option in op.options) else "")
    options = f",options({''.join(option_text(*option) for option in op.options)})" if op.options else ""
    return f"{udp},geneve({flags}vni={op.key:#x}{options})"


def erspan_text(config: gre.GreConfig, session: str = "") -> str:
    """The text of an ERSPAN header in a datapath action."""
    rest = f"idx={config.mark:#x}" if config.version == 1 else f"dir={config.direction},hwid={config.hardware:#x}"
    return f"erspan(ver={config.version},{session}{rest})"


def popped(ofproto: Ofproto, device: BridgePort, read: Callable[[int], int]) -> BridgePort | None:
    """The tunnel port that decapsulates a packet sent to `device`, if the packet is for a local tunnel endpoint.

    `read` returns a field of the packet by its index.
    """
    underlay = ofproto.underlay
    kind = read(slot.ETH_TYPE)
    if (
        underlay is None
        or not underlay.ports
        or kind not in (ETH_IPV4, ETH_IPV6)
        or not underlays.has_address(underlay, device.name)
    ):
        return None
    if read(slot.NW_PROTO) not in (UDP, underlays.GRE):
        return None
    own = (
        underlays.address_of(read(slot.NW_DST), 4) if kind == ETH_IPV4 else underlays.address_of(read(slot.IPV6_DST), 6)
    )
    if not underlays.is_own(underlay, own):
        return None
    number = read(slot.TP_DST) if read(slot.NW_PROTO) == UDP else 0
    return next(
        (port for port in every_tunnel(ofproto) if port.tunnel is not None and port.tunnel.port == number), None
    )
