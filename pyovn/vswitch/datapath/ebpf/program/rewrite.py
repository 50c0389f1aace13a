"""Writes a changed key back to the frame. Checksums are updated incrementally (RFC 1624), so a wrong checksum stays
wrong.

Sums are in network byte order. A *change* is the difference between the new and the old sum, in ones' complement.
"""

from __future__ import annotations

from typing import Annotated

from pyovn.ebpf.language import Struct, separate, sizeof, swap16, u32, view
from pyovn.packet.flow import ETH_VLAN, ICMP, ICMPV6, SCTP, TCP, UDP
from pyovn.packet.slot import VLAN_PRESENT
from pyovn.vswitch.datapath.ebpf.program.headers import Ipv4, Ipv6, Ports, Short, Vlan
from pyovn.vswitch.datapath.ebpf.program.key import Address, Headers, Mac, Packet, Tag, Tuple
from pyovn.vswitch.datapath.ebpf.program.parse import l3_of
from pyovn.vswitch.datapath.ebpf.program.skb import PSEUDO_HEADER, RECOMPUTE_CSUM, ZERO_IS_NONE, Skb
from pyovn.vswitch.datapath.ebpf.program.tuples import has_ports, is_icmp

_NO_CHANGE = 0xFFFF
_IDENTIFIER_AT = 4
_ICMP_CHECKSUM_AT = 2


class _Parts(Struct):
    at: Annotated[list[u32], 5]


def fold(total: int) -> int:
    """Fold a ones' complement sum below 2**47 to 16 bits."""
    total = (total & 0xFFFF) + (total >> 16)
    total = (total & 0xFFFF) + (total >> 16)
    return (total & 0xFFFF) + (total >> 16)


def sum_of_header(ip: Ipv4) -> int:
    """The sum of an IPv4 header, not folded."""
    at = view(ip, _Parts).at
    return at[0] + at[1] + at[2] + at[3] + at[4]


def sum_of_address(address: Address) -> int:
    """The sum of an address, not folded."""
    at = view(address, _Parts).at
    return at[0] + at[1] + at[2] + at[3]


def sum_of_pseudo_header(packet: Packet) -> int:
    """The folded sum of the frame's pseudo-header. A sender with checksum offload writes it into the checksum field."""
    ends = packet.wire.ends
    length = packet.layers.end - packet.layers.l4
    return fold(sum_of_address(ends.src) + sum_of_address(ends.dst) + swap16(ends.protocol) + swap16(length))


def _change(old: int, new: int) -> int:
    return fold((fold(old) ^ 0xFFFF) + new)


def _address_change(old: Tuple, new: Tuple) -> int:
    return _change(sum_of_address(old.src) + sum_of_address(old.dst), sum_of_address(new.src) + sum_of_address(new.dst))


def _adjusted(checksum: int, change: int) -> int:
    return fold((checksum ^ 0xFFFF) + change) ^ 0xFFFF


def update_header_checksum(ip: Ipv4, before: int) -> None:
    """Update the checksum of a modified IPv4 header. `before` is its `sum_of_header` before the change."""
    ip.checksum = _adjusted(ip.checksum, _change(before, sum_of_header(ip)))


def checksum_at(protocol: int) -> int:
    """The offset of the Internet checksum in the transport header; 0 if the protocol has none."""
    if protocol == TCP:
        return 16
    if protocol == UDP:
        return 6
    if is_icmp(protocol):
        return _ICMP_CHECKSUM_AT
    return 0


def lacks_sctp_ports(packet: Packet) -> bool:
    """Whether actions have changed SCTP ports.

    The program cannot write these to the frame, because SCTP's checksum is a CRC.
    """
    new = packet.current.key.headers.ends
    return new.protocol == SCTP and (new.sport != packet.wire.ends.sport or new.dport != packet.wire.ends.dport)


@separate
def rewrite(skb: Skb, packet: Packet) -> bool:
    """Write the current key to the frame, except VLAN tags and SCTP ports.

    Returns False if the kernel is out of memory.
    """
    old = packet.wire
    new = packet.current.key.headers
    if old.eth_dst != new.eth_dst or old.eth_src != new.eth_src:
        if skb.store_bytes(packet.layers.l2, new, 2 * sizeof(Mac), 0):
            return False
        old.eth_dst = new.eth_dst
        old.eth_src = new.eth_src
    if not old.ends.family:
        return True
    is_moved = old.ends != new.ends or old.identifier != new.identifier
    if is_moved or old.ttl != new.ttl or old.tos != new.tos or old.ipv6_label != new.ipv6_label:
        if not (
            _ipv4(skb, l3_of(packet.layers), new) if old.ends.family == 4 else _ipv6(skb, l3_of(packet.layers), new)
        ):
            return False
        old.ttl = new.ttl
        old.tos = new.tos
        old.ipv6_label = new.ipv6_label
    if is_moved and not _transport(skb, packet):
        return False
    return not packet.current.quote.family or packet.current.quote == packet.wire_quote or _quote(skb, packet)


def _ipv4(skb: Skb, at: int, new: Headers) -> bool:
    ip = Ipv4()
    skb.load_bytes(at, ip, sizeof(ip))
    before = sum_of_header(ip)
    ip.tos = new.tos
    ip.ttl = new.ttl
    ip.src = new.ends.src.low
    ip.dst = new.ends.dst.low
    update_header_checksum(ip, before)
    return not skb.store_bytes(at, ip, sizeof(ip), 0)


def _ipv6(skb: Skb, at: int, new: Headers) -> bool:
    ip = Ipv6()
    skb.load_bytes(at, ip, sizeof(ip))
    ip.first = ip.first & 0xF0000000 | new.tos << 20 | new.ipv6_label
    ip.ttl = new.ttl
    ip.src = new.ends.src
    ip.dst = new.ends.dst
    return not skb.store_bytes(at, ip, sizeof(ip), RECOMPUTE_CSUM)


@separate
def _transport(skb: Skb, packet: Packet) -> bool:
    old = packet.wire
    new = packet.current.key.headers
    protocol = old.ends.protocol
    at = l3_of(packet.layers) + packet.layers.l4
    addresses = _NO_CHANGE if protocol == ICMP else _address_change(old.ends, new.ends)
    old.ends.src = new.ends.src
    old.ends.dst = new.ends.dst
    if not packet.layers.payload or not checksum_at(protocol):
        return True
    if is_icmp(protocol):
        own = _change(
            old.identifier + (old.ends.sport << 8 | old.ends.dport),
            new.identifier + (new.ends.sport << 8 | new.ends.dport),
        )
        type_failed = _store_short(skb, at, new.ends.sport << 8 | new.ends.dport)
        failed = type_failed | _store_short(skb, at + _IDENTIFIER_AT, new.identifier)
    else:
        own = _change(old.ends.sport + old.ends.dport, new.ends.sport + new.ends.dport)
        if own == _NO_CHANGE and old.ends == new.ends:
            failed = 0
        else:
            failed = skb.store_bytes(at, Ports(new.ends.sport, new.ends.dport), 4, 0)
    old.ends = new.ends
    old.identifier = new.identifier
    # With checksum offload, the field covers only the pseudo-header so far, so pass the changes of the pseudo-header to
    # the kernel separately.
    at += checksum_at(protocol)
    flags = ZERO_IS_NONE if protocol == UDP else 0
    return not (
        failed
        or _update_checksum(skb, at, addresses, flags | PSEUDO_HEADER)
        or _update_checksum(skb, at, swap16(own), flags)
    )


def _store_short(skb: Skb, at: int, number: int) -> int:
    return skb.store_bytes(at, Short(swap16(number)), sizeof(Short), 0)


def _update_checksum(skb: Skb, at: int, change: int, flags: int) -> int:
    return 0 if change == _NO_CHANGE else skb.l4_csum_replace(at, 0, change, flags)


@separate
def _quote(skb: Skb, packet: Packet) -> bool:
    """Apply NAT to the packet that an ICMP error quotes (RFC 5508, 4.2)."""
    old = packet.wire_quote
    new = packet.current.quote
    l3 = l3_of(packet.layers)
    inner = l3 + packet.layers.payload
    l4 = l3 + packet.layers.quote_l4
    addresses = _address_change(old, new)
    ports = swap16(_change(old.sport + old.dport, new.sport + new.dport))
    total = ports
    if new.family == 4:
        ip = Ipv4()
        skb.load_bytes(inner, ip, sizeof(ip))
        ip.src = new.src.low
        ip.dst = new.dst.low
        ip.checksum = _adjusted(ip.checksum, addresses)
        failed = skb.store_bytes(inner, ip, sizeof(ip), 0)
    else:
        failed = skb.store_bytes(inner + 8, new, 2 * sizeof(Address), 0)
        total += addresses
    if has_ports(new.protocol):
        failed |= skb.store_bytes(l4, Ports(new.sport, new.dport), sizeof(Ports), 0)
    elif is_icmp(new.protocol):
        failed |= _store_short(skb, l4 + _IDENTIFIER_AT, new.sport)
    # Adjust the quoted packet's checksum only if it has one: the quote may end before the checksum, and UDP may have
    # none.
    checksum = Short()
    at = l4 + checksum_at(new.protocol)
    if (
        at > l4
        and at + sizeof(checksum) <= l3 + packet.layers.end
        and not skb.load_bytes(at, checksum, sizeof(checksum))
    ):
        before = checksum.value
        if before or new.protocol != UDP:
            checksum.value = _adjusted(before, ports + (addresses if new.protocol in (TCP, UDP, ICMPV6) else 0))
            failed |= skb.store_bytes(at, checksum, sizeof(checksum), 0)
            total += _change(before, checksum.value)
    packet.wire_quote = new
    return not (failed or _update_checksum(skb, l3 + packet.layers.l4 + _ICMP_CHECKSUM_AT, fold(total), 0))


def size_of_tags(headers: Headers) -> int:
    """The size of the VLAN tags in bytes."""
    return sizeof(Vlan) * ((headers.outer_tag.tci & VLAN_PRESENT != 0) + (headers.inner_tag.tci & VLAN_PRESENT != 0))


@separate
def retag(skb: Skb, packet: Packet) -> bool:
    """Replace the frame's VLAN tags with those of the current flow key. Returns success."""
    old = packet.wire
    new = packet.current.key.headers
    if old.inner_tag.tci & VLAN_PRESENT:
        packet.layers.l3 -= sizeof(Vlan)
    if _pop(skb, old.outer_tag) or _pop(skb, old.inner_tag) or _push(skb, new.inner_tag) or _push(skb, new.outer_tag):
        return False
    if size_of_tags(new) > sizeof(Vlan):
        packet.layers.l3 += sizeof(Vlan)
    old.outer_tag = new.outer_tag
    old.inner_tag = new.inner_tag
    return True


def _pop(skb: Skb, tag: Tag) -> int:
    return skb.vlan_pop() if tag.tci & VLAN_PRESENT else 0


def _push(skb: Skb, tag: Tag) -> int:
    if not tag.tci & VLAN_PRESENT:
        return 0
    tpid = tag.tpid if tag.tpid else ETH_VLAN
    return skb.vlan_push(swap16(tpid), tag.tci & ~VLAN_PRESENT)
