"""Maps the packet fields of `pyovn.packet.slot` to the fields of the eBPF program's flow key.

A packet's key is kept as the bytes that the program has stored, and a miss reads and masks them word by word. New masks
and keys are put together as big-endian numbers.
"""

from __future__ import annotations

import ctypes
from functools import lru_cache
from struct import Struct
from typing import Any, Final, final

from pyovn.core.binary import BytesWriter, i64, read_u64_le, write_u64_le
from pyovn.core.caches import clearable_cache
from pyovn.ebpf.language import sizeof
from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV6, PacketFields
from pyovn.vswitch.datapath.ebpf.program.key import WORDS, Key
from pyovn.vswitch.datapath.key_fields import KeyField, big_endian, read_fields
from pyovn.vswitch.datapath.packet import TunnelKey
from pyovn.vswitch.model.bits import Terms
from pyovn.vswitch.tunnel.encap import decode_geneve, encode_geneve

SIZE: Final[int] = sizeof(Key)
_WORDS = Struct(f"={WORDS}q")


@final
class Field:
    """The position of a field in the key."""

    def __init__(self, shift: int, ones: int) -> None:
        self.shift = shift
        self.ones = ones
        self.bits = ones << shift
        """The mask of the whole field."""
        self.end: i64 = SIZE - shift // 8
        self.start: i64 = self.end - ones.bit_length() // 8

    def of(self, key: int) -> int:
        """The field's value in a key."""
        return (key & self.bits) >> self.shift

    def read(self, key: bytes) -> int:
        """The field's value in a stored key."""
        return big_endian(key, self.start, self.end - self.start)

    def replaced(self, key: bytes, value: int) -> bytes:
        """A stored key with another value in this field."""
        return key[: self.start] + value.to_bytes(self.end - self.start) + key[self.end :]


@final
class KeyMask:
    """A mask of the key."""

    def __init__(self, bits: int) -> None:
        self.bits = bits
        self.stored = stored(bits)
        self.parts = [(word, mask) for word, mask in enumerate(words_of(bits)) if mask]
        """The index and the bits of each word that is not zero."""
        self._offsets = [8 * word for word, _ in self.parts]

    def apply(self, key: bytes) -> bytes:
        """The words of a stored key that the mask covers, under the mask."""
        values = BytesWriter()
        for offset in self._offsets:
            write_u64_le(values, read_u64_le(key, offset) & read_u64_le(self.stored, offset))
        return values.getvalue()


def field(path: str) -> Field:
    """The key field at a dotted path such as `headers.eth_src`. A numeric component is an array index."""
    kind: Any = Key
    offset = 0
    for name in path.split("."):
        inner = kind._type_ if name.isdigit() else dict(kind._fields_)[name]
        offset += int(name) * ctypes.sizeof(inner) if name.isdigit() else getattr(kind, name).offset
        kind = inner
    return Field(8 * (SIZE - offset - ctypes.sizeof(kind)), (1 << 8 * ctypes.sizeof(kind)) - 1)


_PATHS = {
    slot.PKT_MARK: "pkt_mark", slot.DP_HASH: "dp_hash", slot.TUN_TOS: "tunnel.tos", slot.TUN_TTL: "tunnel.ttl",
    slot.CT_STATE: "ct.state", slot.CT_ZONE: "ct.original.zone", slot.CT_MARK: "ct.mark", slot.CT_LABEL: "ct.label",
    slot.CT_NW_PROTO: "ct.original.protocol", slot.CT_NW_SRC: "ct.original.src.low",
    slot.CT_NW_DST: "ct.original.dst.low", slot.CT_IPV6_SRC: "ct.original.src", slot.CT_IPV6_DST: "ct.original.dst",
    slot.CT_TP_SRC: "ct.original.sport", slot.CT_TP_DST: "ct.original.dport",
    slot.ETH_SRC: "headers.eth_src", slot.ETH_DST: "headers.eth_dst", slot.ETH_TYPE: "headers.eth_type",
    slot.VLAN_TCI: "headers.outer_tag.tci", slot.VLAN_TCI1: "headers.inner_tag.tci",
    slot.MPLS_LSE: "mpls.0", slot.MPLS_LSE1: "mpls.1", slot.MPLS_LSE2: "mpls.2",
    slot.NW_SRC: "headers.ends.src.low", slot.NW_DST: "headers.ends.dst.low",
    slot.IPV6_SRC: "headers.ends.src", slot.IPV6_DST: "headers.ends.dst", slot.IPV6_LABEL: "headers.ipv6_label",
    slot.NW_PROTO: "headers.ends.protocol", slot.NW_TOS: "headers.tos", slot.NW_TTL: "headers.ttl",
    slot.NW_FRAG: "frag", slot.TP_SRC: "headers.ends.sport", slot.TP_DST: "headers.ends.dport",
    slot.TCP_FLAGS: "headers.tcp_flags", slot.ARP_SHA: "neighbor.sha", slot.ARP_THA: "neighbor.tha",
    slot.ND_TARGET: "neighbor.target", slot.ND_RESERVED: "neighbor.reserved", slot.ND_OPTIONS_TYPE: "nd_options_type",
}  # fmt: skip
_IPV4_SLOTS = slot.NW_SRC, slot.NW_DST, slot.CT_NW_SRC, slot.CT_NW_DST
_IPV6_SLOTS = slot.IPV6_SRC, slot.IPV6_DST, slot.CT_IPV6_SRC, slot.CT_IPV6_DST
_IPV4_FIELDS, _IPV6_FIELDS = (
    {at: field(path) for at, path in _PATHS.items() if at not in other} for other in (_IPV6_SLOTS, _IPV4_SLOTS)
)
_METADATA = slot.PKT_MARK, slot.DP_HASH, *range(slot.CT_STATE, slot.CT_TP_DST + 1)

IN_PORT: Final = field("in_port")
RECIRC_ID: Final = field("recirc_id")
GENERATION: Final = field("generation")
ETH_TYPE: Final = field("headers.eth_type")
_CT_FAMILY = field("ct.original.family")
_FAMILY: Final = field("tunnel.family")
_SRC, _DST, _OPTIONS, _VNI, _OPTION_BYTES, _IS_OAM = [
    field(f"tunnel.{name}") for name in ("src", "dst", "options", "vni", "option_bytes", "is_oam")
]
_TUNNEL = (_SRC, _DST, _OPTIONS, _VNI, _FAMILY, _OPTION_BYTES, _IS_OAM)
_ALWAYS, _WHOLE_TUNNEL = (
    sum(each.bits for each in some) for some in ((IN_PORT, RECIRC_ID, GENERATION, ETH_TYPE), _TUNNEL)
)
_TOS = _IPV4_FIELDS[slot.TUN_TOS]
_TTL = _IPV4_FIELDS[slot.TUN_TTL]
_OUTER: Final = field("tunnel")
MAX_OPTION_BYTES = _OPTIONS.ones.bit_length() // 8


def fields_for(eth_type: int) -> dict[int, Field]:
    """The flow key's fields by their index in `PacketFields`, for an Ethernet type.

    IPv4 and IPv6 addresses occupy the same key fields.
    """
    return _IPV6_FIELDS if eth_type == ETH_IPV6 else _IPV4_FIELDS


def _to_read(fields: dict[int, Field]) -> list[KeyField]:
    return [KeyField(at, place.start, place.end - place.start) for at, place in fields.items()]


_READ_FOR_IPV4: Final = _to_read(_IPV4_FIELDS)
_READ_FOR_IPV6: Final = _to_read(_IPV6_FIELDS)


def stored(key: int) -> bytes:
    """The key as the eBPF program stores it."""
    return key.to_bytes(SIZE)


def words_of(key: int) -> tuple[int, ...]:
    """The key as the words that the eBPF program reads."""
    return _WORDS.unpack(stored(key))


EXACT: Final = KeyMask((1 << 8 * SIZE) - 1)
"""The mask that matches every bit of the key."""


@lru_cache(maxsize=4096)
def mask_of(terms: Terms, eth_type: int, is_first_pass: bool, is_tunnelled: bool) -> KeyMask:
    """Convert a megaflow's mask, given as (index in `PacketFields`, bits), to a mask of the flow key.

    A field that the flow key lacks needs no match, because it is constant for one port and recirculation id. The tunnel
    fields are matched as a whole, because they determine the OpenFlow port.
    """
    fields = fields_for(eth_type)
    mask = _ALWAYS
    has_tunnel = is_first_pass
    for at, bits in terms:
        if at in fields:
            mask |= (bits & fields[at].ones) << fields[at].shift
        else:
            has_tunnel |= slot.TUN_ID <= at <= slot.TUN_GBP_FLAGS or at >= slot.TUN_METADATA0
    return KeyMask(mask | _WHOLE_TUNNEL if has_tunnel and is_tunnelled else mask)


@lru_cache(maxsize=1024)
def whole_fields(mask: KeyMask, eth_type: int) -> KeyMask:
    """Extend `mask` to cover every field that it matches partially."""
    touched = [each.bits for each in fields_for(eth_type).values() if each.of(mask.bits)]
    return KeyMask(mask.bits | sum(touched))


def flow_of(key: bytes) -> PacketFields:
    """The headers and the metadata in a stored key, without the fields that identify its tunnel."""
    return read_fields(key, _READ_FOR_IPV6 if ETH_TYPE.read(key) == ETH_IPV6 else _READ_FOR_IPV4)


def tunnel_of(key: bytes) -> TunnelKey | None:
    """The tunnel metadata in a stored key, or None if the packet did not arrive by a tunnel."""
    return _tunnel_in(key[_OUTER.start : _OUTER.end]) if _FAMILY.read(key) else None


@clearable_cache(4096)
def _tunnel_in(outer: bytes) -> TunnelKey:
    key = int.from_bytes(outer) << _OUTER.shift
    size = _OPTION_BYTES.of(key)
    header = bytes((size // 4,)) + encode_geneve(0, (), b"")[1:] + _OPTIONS.of(key).to_bytes(MAX_OPTION_BYTES)[:size]
    ends = _FAMILY.of(key), _SRC.of(key), _DST.of(key), _VNI.of(key)
    return TunnelKey(*ends, _TOS.of(key), _TTL.of(key), bool(_IS_OAM.of(key)), decode_geneve(header).options)


def metadata_of(flow: PacketFields) -> int:
    """The key bits for a flow's metadata: its mark, hash and conntrack fields."""
    fields = fields_for(flow[slot.ETH_TYPE])
    key = sum(flow[at] << fields[at].shift for at in _METADATA if flow[at] and at in fields)
    if flow[slot.CT_NW_PROTO]:
        family = 6 if fields is _IPV6_FIELDS else 4
        key |= family << _CT_FAMILY.shift
    return key


def tunnel_part(tunnel: TunnelKey) -> int | None:
    """The flow key bits for tunnel metadata. None if the Geneve options are too long for the key."""
    options = encode_geneve(0, tunnel.options, b"")[8:]
    if len(options) > MAX_OPTION_BYTES:
        return None
    padded = int.from_bytes(options.ljust(MAX_OPTION_BYTES, b"\0"))
    values = (
        tunnel.remote,
        tunnel.local,
        padded,
        tunnel.key,
        tunnel.family,
        len(options),
        tunnel.oam,
        tunnel.tos,
        tunnel.ttl,
    )
    return sum(value << each.shift for each, value in zip((*_TUNNEL, _TOS, _TTL), values, strict=True))
