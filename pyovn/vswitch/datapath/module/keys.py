"""The attributes of the kernel's flow keys, and the masks that the kernel accepts for them."""

from __future__ import annotations

import sys
from collections.abc import Iterator, Mapping
from typing import Final, NamedTuple

from pyovn.core.caches import clearable_cache
from pyovn.packet import slot
from pyovn.packet.flow import LABELS, TAGS, PacketFields
from pyovn.runtime.linux.netlink import attribute, attributes
from pyovn.vswitch.datapath.module.uapi import Key, Tunnel
from pyovn.vswitch.datapath.packet import TunnelKey
from pyovn.vswitch.model.frozen_state import is_tunnel

NATIVE: Final = sys.byteorder
_NETWORK: Final = "big"
FRAGMENTS = (0, slot.FRAG_ANY, slot.FRAG_ANY | slot.FRAG_LATER)
"""The value of NW_FRAG for each value of enum ovs_frag_type."""


class Layout(NamedTuple):
    """The structure of a key attribute: its size, and its fields as (index in `PacketFields`, first byte, end).

    The fields are in network order unless `is_native`.
    """

    size: int
    fields: tuple[tuple[int, int, int], ...]
    is_native: bool = False

    def pack(self, values: Mapping[int, int]) -> bytes:
        """Encode the structure from values keyed by index in `PacketFields`. Missing fields are zero."""
        data = bytearray(self.size)
        order = NATIVE if self.is_native else _NETWORK
        for at, start, end in self.fields:
            if value := values.get(at):
                data[start:end] = (value % (1 << 8 * (end - start))).to_bytes(end - start, order)
        return bytes(data)

    def unpack(self, data: bytes) -> dict[int, int]:
        """The reverse of `pack`."""
        order = NATIVE if self.is_native else _NETWORK
        return {at: int.from_bytes(data[start:end], order) for at, start, end in self.fields}


def _layout(*fields: tuple[int, int], padding: int = 0, is_native: bool = False) -> Layout:
    ends = [sum(size for _, size in fields[: count + 1]) for count in range(len(fields))]
    return Layout(ends[-1] + padding, tuple((at, end - size, end) for (at, size), end in zip(fields, ends)), is_native)


_IP = (slot.NW_PROTO, 1), (slot.NW_TOS, 1), (slot.NW_TTL, 1), (slot.NW_FRAG, 1)
_CT = (slot.CT_TP_SRC, 2), (slot.CT_TP_DST, 2), (slot.CT_NW_PROTO, 1)
LAYOUTS = {
    Key.ETHERNET: _layout((slot.ETH_SRC, 6), (slot.ETH_DST, 6)),
    Key.IPV4: _layout((slot.NW_SRC, 4), (slot.NW_DST, 4), *_IP),
    Key.IPV6: _layout((slot.IPV6_SRC, 16), (slot.IPV6_DST, 16), (slot.IPV6_LABEL, 4), *_IP),
    **dict.fromkeys((Key.TCP, Key.UDP, Key.SCTP), _layout((slot.TP_SRC, 2), (slot.TP_DST, 2))),
    **dict.fromkeys((Key.ICMP, Key.ICMPV6), _layout((slot.TP_SRC, 1), (slot.TP_DST, 1))),
    Key.TCP_FLAGS: _layout((slot.TCP_FLAGS, 2)),
    Key.ARP: _layout(
        (slot.NW_SRC, 4), (slot.NW_DST, 4), (slot.NW_PROTO, 2), (slot.ARP_SHA, 6), (slot.ARP_THA, 6), padding=2
    ),
    Key.ND: _layout((slot.ND_TARGET, 16), (slot.ARP_SHA, 6), (slot.ARP_THA, 6)),
    Key.SKB_MARK: _layout((slot.PKT_MARK, 4), is_native=True),
    Key.DP_HASH: _layout((slot.DP_HASH, 4), is_native=True),
    Key.CT_STATE: _layout((slot.CT_STATE, 4), is_native=True),
    Key.CT_ZONE: _layout((slot.CT_ZONE, 2), is_native=True),
    Key.CT_MARK: _layout((slot.CT_MARK, 4), is_native=True),
    Key.CT_LABELS: _layout((slot.CT_LABEL, 16), is_native=True),
    Key.CT_ORIG_TUPLE_IPV4: _layout((slot.CT_NW_SRC, 4), (slot.CT_NW_DST, 4), *_CT, padding=3),
    Key.CT_ORIG_TUPLE_IPV6: _layout((slot.CT_IPV6_SRC, 16), (slot.CT_IPV6_DST, 16), *_CT, padding=3),
}
_TRANSPORT = frozenset((slot.TP_SRC, slot.TP_DST, slot.TCP_FLAGS, slot.ND_TARGET, slot.ARP_SHA, slot.ARP_THA))
_CT_STATES = 0xFF
_ORIGINAL_TUPLE = frozenset(range(slot.CT_NW_PROTO, slot.CT_TP_DST + 1))


@clearable_cache(4096)
def parse_tunnel(data: bytes) -> TunnelKey:
    """Read the tunnel attribute of a key."""
    attrs = dict(attributes(data))
    family, ends = (
        (6, (Tunnel.IPV6_SRC, Tunnel.IPV6_DST)) if Tunnel.IPV6_DST in attrs else (4, (Tunnel.IPV4_SRC, Tunnel.IPV4_DST))
    )
    remote, local, key, tos, ttl = (
        int.from_bytes(attrs.get(kind, b""), "big") for kind in (*ends, Tunnel.ID, Tunnel.TOS, Tunnel.TTL)
    )
    return TunnelKey(
        family, remote, local, key, tos, ttl, Tunnel.OAM in attrs, tuple(_options(attrs.get(Tunnel.GENEVE_OPTS, b"")))
    )


def _options(data: bytes) -> Iterator[tuple[int, int, bytes]]:
    while len(data) >= 4:
        end = 4 + (data[3] & 0x1F) * 4
        yield int.from_bytes(data[:2], "big"), data[2], data[4:end]
        data = data[end:]


def with_recirc_id(key: bytes, number: int) -> bytes:
    """Return the key with its recirculation id replaced."""
    others = (attribute(kind, data) for kind, data in attributes(key) if kind != Key.RECIRC_ID)
    return attribute(Key.RECIRC_ID, number.to_bytes(4, NATIVE)) + b"".join(others)


def mask_for(key: bytes, bits: Mapping[int, int], vlan_limit: int, *, is_first_pass: bool) -> bytes:
    """Encode a mask for `bits`, which is keyed by index in `PacketFields`, plus the prerequisites that the kernel
    requires. These include the number of VLAN tags and their types.
    """
    wanted = {**bits, slot.CT_STATE: bits.get(slot.CT_STATE, 0) & _CT_STATES}
    if slot.NW_FRAG in bits:
        wanted[slot.NW_FRAG] = -1
    if not _TRANSPORT.isdisjoint(bits):
        wanted[slot.NW_PROTO] = -1
    found = dict(attributes(key))
    parts = [*_masks(found, wanted, TAGS[:vlan_limit])]
    if is_first_pass:
        parts.append(attribute(Key.IN_PORT, b"\xff" * 4))
    if Key.TUNNEL in found and (is_first_pass or any(map(is_tunnel, bits))):
        parts.append(attribute(Key.TUNNEL, _tunnel_mask(dict(attributes(found[Key.TUNNEL])), bits)))
    return b"".join(parts)


def _masks(found: Mapping[int, bytes], wanted: dict[int, int], tags: tuple[int, ...]) -> Iterator[bytes]:
    """The masks of the attributes at one depth of a key. `tags` has the fields of the VLAN tags from there on."""
    if Key.ND in found and not wanted.keys().isdisjoint((slot.ND_TARGET, slot.ARP_SHA, slot.ARP_THA)):
        wanted = wanted | {slot.TP_SRC: -1, slot.TP_DST: -1}
    for kind, data in found.items():
        if kind in LAYOUTS:
            yield attribute(kind, LAYOUTS[kind].pack(wanted))
        elif kind == Key.ENCAP:
            yield attribute(kind, b"".join(_masks(dict(attributes(data)), wanted, tags[1:])))
        elif kind == Key.VLAN:
            tag_bits = wanted.get(tags[0], 0) if tags else 0
            yield attribute(kind, (tag_bits & 0xFFFF | slot.VLAN_PRESENT).to_bytes(2))
        elif kind == Key.MPLS:
            yield attribute(kind, _labels_mask(len(data) // 4, wanted))
        elif kind == Key.RECIRC_ID:
            yield attribute(kind, b"\xff" * len(data))
    # The key of an LLC frame has no Ethernet type, and this mask matches its absence.
    yield attribute(Key.ETHERTYPE, b"\xff\xff")


def _labels_mask(count: int, wanted: Mapping[int, int]) -> bytes:
    """The mask of `count` MPLS labels. It ends at the last matched one, because its length is matched too."""
    masks = [wanted.get(at, 0) & 0xFFFFFFFF for at in LABELS[:count]]
    while len(masks) > 1 and not masks[-1]:
        masks.pop()
    return b"".join(mask.to_bytes(4) for mask in masks)


def _tunnel_mask(found: Mapping[int, bytes], bits: Mapping[int, int]) -> bytes:
    """Encode the mask of a key's tunnel. A flag is matched if its attribute is present in the mask."""
    whole = {Tunnel.ID: 8, Tunnel.OAM: 0, Tunnel.TOS: 1}
    whole |= (
        dict.fromkeys((Tunnel.IPV6_SRC, Tunnel.IPV6_DST), 16)
        if Tunnel.IPV6_DST in found
        else {Tunnel.IPV4_SRC: 4, Tunnel.IPV4_DST: 4}
    )
    ttl = attribute(Tunnel.TTL, bytes((bits.get(slot.TUN_TTL, 0) & 0xFF,)))
    # Match the options even if there are none. Otherwise the flow would match packets with any options.
    reads_values = any(at >= slot.TUN_METADATA0 for at in bits)
    options = attribute(Tunnel.GENEVE_OPTS, options_mask(found.get(Tunnel.GENEVE_OPTS, b""), with_values=reads_values))
    return b"".join(attribute(kind, b"\xff" * size) for kind, size in whole.items()) + options + ttl


def options_mask(options: bytes, *, with_values: bool) -> bytes:
    """A mask for the headers of Geneve options, and perhaps for their values."""
    fill = b"\xff" if with_values else b"\0"
    return b"".join(b"\xff" * 4 + fill * len(value) for _, _, value in _options(options))


def is_matchable(key: bytes, bits: Mapping[int, int]) -> bool:
    """Whether the kernel can match these bits for this key. It cannot if the key lacks their attribute."""
    found = dict(attributes(key))
    if slot.ND_RESERVED in bits or slot.ND_OPTIONS_TYPE in bits or _is_truncated(found):
        return False
    has_tuple = Key.CT_ORIG_TUPLE_IPV4 in found or Key.CT_ORIG_TUPLE_IPV6 in found
    return has_tuple or _ORIGINAL_TUPLE.isdisjoint(bits) or slot.CT_STATE in bits


def _is_truncated(found: Mapping[int, bytes]) -> bool:
    """Whether the frame ends within its VLAN tags or MPLS labels. The kernel refuses its own key of such a frame."""
    if Key.ENCAP in found:
        return not any(found[Key.VLAN]) or _is_truncated(dict(attributes(found[Key.ENCAP])))
    return found.get(Key.MPLS) == b""


def metadata_key(flow: PacketFields) -> bytes:
    """The flow key for a packet that ovs-vswitchd generated.

    It holds only metadata, because the kernel parses the headers itself.
    """
    kinds = (Key.SKB_MARK, Key.CT_STATE, Key.CT_ZONE, Key.CT_MARK, Key.CT_LABELS)
    values = ((kind, at, flow[at]) for kind in kinds for at, _, _ in LAYOUTS[kind].fields)
    return b"".join(
        attribute(kind, LAYOUTS[kind].pack({at: value})) for kind, at, value in values if value or kind == Key.SKB_MARK
    )
