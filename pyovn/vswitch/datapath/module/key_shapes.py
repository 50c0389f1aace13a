"""Reads and masks the kernel's flow keys without walking their attributes.

A key has about twenty attributes, but a host's keys come in few *shapes*: the same attributes at the same offsets. Each
shape is analysed once. After that, a key is read and masked word by word, and its mask comes from a cache.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import lru_cache
from hashlib import blake2b
from typing import Final, final

from pyovn.core.binary import BytesWriter, read_u32_le, write_u32_le
from pyovn.packet import slot
from pyovn.packet.flow import ETH_NONE, LABELS, TAGS
from pyovn.runtime.linux.netlink import attribute_spans, attributes
from pyovn.vswitch.datapath.key_fields import KeyField, read_fields
from pyovn.vswitch.datapath.module.encoding import IS_LITTLE_ENDIAN, read_u32
from pyovn.vswitch.datapath.module.keys import (
    FRAGMENTS,
    LAYOUTS,
    is_matchable,
    mask_for,
    options_mask,
    parse_tunnel,
)
from pyovn.vswitch.datapath.module.uapi import Key, Tunnel
from pyovn.vswitch.datapath.packet import TunnelKey

MAX_SHAPES = 64
"""The maximum number of cached key layouts per key length. VMs choose the headers of their packets, so the cache must
be bounded.
"""
_HEADER = 4
_UFID_DIGEST_SIZE: Final = 12
_TAG_PRESENT = slot.VLAN_PRESENT >> 8


@final
class ParsedKey:
    """The packet fields and metadata of a kernel flow key.

    If it has more VLAN tags than `vlan_limit`, the next tag's type is the Ethernet type.
    """

    def __init__(self, key: bytes, vlan_limit: int) -> None:
        shape = self.shape = shape_of(key, vlan_limit)
        flow = self.flow = read_fields(key, shape.fields)
        if not shape.has_eth_type:
            flow[slot.ETH_TYPE] = ETH_NONE
        if flow[slot.NW_FRAG]:
            flow[slot.NW_FRAG] = FRAGMENTS[flow[slot.NW_FRAG]]
        self.in_port: int = read_u32(key, shape.in_port_at) if shape.in_port_at else 0
        self.recirc_id: int = read_u32(key, shape.recirc_id_at) if shape.recirc_id_at else 0
        self.tunnel: TunnelKey | None = (
            parse_tunnel(key[shape.tunnel_start : shape.tunnel_end]) if shape.tunnel_end else None
        )


@final
class _KeyBits:
    """Some bits of the keys of one shape. They are given as the offset and the mask of each run of bytes."""

    def __init__(self, runs: list[tuple[int, bytes]]) -> None:
        end = max([start + len(bits) for start, bits in runs], default=0)
        mask = bytearray(end + 3 & ~3)
        for start, bits in runs:
            mask[start : start + len(bits)] = bits
        self._mask = bytes(mask)
        self._offsets = [at for at in range(0, len(mask), 4) if read_u32_le(self._mask, at)]
        """The words that have any of the bits. Netlink aligns attributes to words of four bytes."""

    def of(self, key: bytes) -> bytes:
        """These words of a key, without their other bits."""
        words = BytesWriter()
        for at in self._offsets:
            write_u32_le(words, read_u32_le(key, at) & read_u32_le(self._mask, at))
        return words.getvalue()


@final
class KernelMask:
    """A mask for the flow keys that have one layout of attributes (`KeyShape`).

    `matched` has the offset and the mask of each run of matched bytes.
    """

    def __init__(self, attributes: bytes, matched: list[tuple[int, bytes]]) -> None:
        self.attributes = attributes
        self._matched = _KeyBits(matched)
        self._hash_of_mask = blake2b(blake2b(attributes, digest_size=16).digest(), digest_size=_UFID_DIGEST_SIZE)

    def digest(self, key: bytes) -> bytes:
        """A digest of the mask and the masked key.

        It is the same for all packets of a flow, even if they differ in attributes that the mask lacks.
        """
        hashed = self._hash_of_mask.copy()
        hashed.update(self._matched.of(key))
        return hashed.digest()


@final
class KeyShape:
    """The offsets of the fields in all keys that have the attributes of `example`."""

    def __init__(self, example: bytes, vlan_limit: int) -> None:
        self.example = example
        self.vlan_limit = vlan_limit
        self.tag_types = _tag_types(example)
        """The Ethernet types of the VLAN tags, outermost first."""
        self.structure_bits = _KeyBits(list(_structure(example, 0, len(example))))
        self.structure = self.structure_bits.of(example)
        self.fields = list(_fields(example, 0, len(example), TAGS[:vlan_limit]))
        self.has_eth_type = any(field.at == slot.ETH_TYPE for field in self.fields)
        spans = {kind: (start, end) for kind, start, end in attribute_spans(example, 0, len(example))}
        self.in_port_at, _ = spans.get(Key.IN_PORT, (0, 0))
        self.recirc_id_at, _ = spans.get(Key.RECIRC_ID, (0, 0))
        self.tunnel_start, self.tunnel_end = spans.get(Key.TUNNEL, (0, 0))


_shapes: dict[tuple[int, int], list[KeyShape]] = {}


def shape_of(key: bytes, vlan_limit: int) -> KeyShape:
    """The layout of a flow key's attributes, from the cache if possible."""
    known = _shapes.setdefault((len(key), vlan_limit), [])
    for shape in known:
        if shape.structure_bits.of(key) == shape.structure:
            return shape
    known[MAX_SHAPES - 1 :] = []
    known.append(KeyShape(key, vlan_limit))
    return known[-1]


def _structure(key: bytes, first: int, last: int) -> Iterator[tuple[int, bytes]]:
    """The offsets and masks of the bits that define a shape: the headers of attributes and of Geneve options, and the
    type and the tag-present bit of each VLAN tag.
    """
    is_tagged = Key.VLAN in dict(attributes(key[first:last]))
    for kind, start, end in attribute_spans(key, first, last):
        yield start - _HEADER, b"\xff" * _HEADER
        if kind == Key.VLAN:
            yield start, bytes((_TAG_PRESENT,))
        elif kind == Key.ETHERTYPE and is_tagged:
            yield start, b"\xff" * (end - start)
        elif kind == Key.ENCAP:
            yield from _structure(key, start, end)
        elif kind == Key.TUNNEL:
            for part, part_start, part_end in attribute_spans(key, start, end):
                yield part_start - _HEADER, b"\xff" * _HEADER
                if part == Tunnel.GENEVE_OPTS:
                    yield part_start, options_mask(key[part_start:part_end], with_values=False)


def _tag_types(key: bytes) -> tuple[int, ...]:
    found = dict(attributes(key))
    if Key.ENCAP not in found:
        return ()
    return int.from_bytes(found[Key.ETHERTYPE]), *_tag_types(found[Key.ENCAP])


def _fields(key: bytes, first: int, last: int, tags: tuple[int, ...]) -> Iterator[KeyField]:
    spans = {kind: (start, end) for kind, start, end in attribute_spans(key, first, last)}
    for kind, (start, end) in spans.items():
        if (layout := LAYOUTS.get(kind)) is not None:
            for at, low, high in layout.fields:
                yield KeyField(at, start + low, high - low, layout.is_native and IS_LITTLE_ENDIAN)
        elif kind == Key.MPLS:
            for at, label in zip(LABELS, range(start, end, 4)):
                yield KeyField(at, label, 4)
    if tags and Key.VLAN in spans and key[spans[Key.VLAN][0]] & _TAG_PRESENT:
        yield KeyField(tags[0], spans[Key.VLAN][0], 2)
        yield from _fields(key, *spans[Key.ENCAP], tags[1:])
    elif Key.ETHERTYPE in spans:
        yield KeyField(slot.ETH_TYPE, spans[Key.ETHERTYPE][0], 2)


@lru_cache(maxsize=4096)
def kernel_mask(shape: KeyShape, bits: tuple[tuple[int, int], ...], is_first_pass: bool) -> KernelMask | None:
    """The kernel mask for a megaflow's (field index, bits) pairs.

    None if the kernel cannot match these bits in keys with this layout.
    """
    wanted = dict(bits)
    if not is_matchable(shape.example, wanted):
        return None
    mask = mask_for(shape.example, wanted, shape.vlan_limit, is_first_pass=is_first_pass)
    return KernelMask(
        mask, list(_masked_attributes(shape.example, 0, len(shape.example), mask, (Key.ENCAP, Key.TUNNEL)))
    )


def _masked_attributes(
    key: bytes, first: int, last: int, mask: bytes, nested: tuple[int, ...]
) -> Iterator[tuple[int, bytes]]:
    """The offset and mask of the matched bytes of each attribute.

    In a tunnel, they include the header, because its attributes are optional, and a flag is only a header.
    """
    masks = dict(attributes(mask))
    for kind, start, end in attribute_spans(key, first, last):
        if kind in masks and kind in nested:
            yield from _masked_attributes(key, start, end, masks[kind], nested if kind == Key.ENCAP else ())
        elif kind in masks and not nested:
            yield start - _HEADER, b"\xff" * _HEADER + masks[kind]
        elif kind in masks and any(masks[kind]):
            bits = masks[kind].lstrip(b"\0")
            yield start + len(masks[kind]) - len(bits), bits.rstrip(b"\0")
