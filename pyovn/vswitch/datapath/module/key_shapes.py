"""Reads and masks the kernel's flow keys without walking their attributes.

A key has about twenty attributes, but a host's keys come in few *shapes*: the same attributes at the same offsets. Each
shape is analysed once. After that, reading a key takes two calls of `struct`, and its mask comes from a cache.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import lru_cache
from hashlib import blake2b
from operator import itemgetter
from struct import Struct
from typing import Any, Literal, final

from pyovn.packet import slot
from pyovn.packet.flow import ETH_NONE, LABELS, TAGS, PacketFields, empty_flow
from pyovn.runtime.linux.netlink import attribute_spans, attributes
from pyovn.vswitch.datapath.interface import TunnelKey
from pyovn.vswitch.datapath.module.keys import (
    FRAGMENTS,
    LAYOUTS,
    NATIVE,
    is_matchable,
    mask_for,
    options_mask,
    parse_tunnel,
)
from pyovn.vswitch.datapath.module.uapi import Key, Tunnel

MAX_SHAPES = 64
"""The maximum number of cached key layouts per key length. VMs choose the headers of their packets, so the cache must
be bounded.
"""
_HEADER = 4
_CODES = {1: "B", 2: "H", 4: "I"}
_TAG_PRESENT = slot.VLAN_PRESENT >> 8


@final
class ParsedKey:
    """The packet fields and metadata of a kernel flow key.

    If it has more VLAN tags than `vlan_limit`, the next tag's type is the Ethernet type.
    """

    def __init__(self, key: bytes, vlan_limit: int) -> None:
        shape = self.shape = shape_of(key, vlan_limit)
        flow = self.flow = empty_flow()
        flow[slot.ETH_TYPE] = ETH_NONE
        for reader in shape.readers:
            reader.read(key, flow)
        flow[slot.NW_FRAG] = FRAGMENTS[flow[slot.NW_FRAG]]
        self.in_port = flow[slot.IN_PORT]
        self.recirc_id = flow[slot.RECIRC_ID]
        flow[slot.IN_PORT] = flow[slot.RECIRC_ID] = 0
        self.tunnel: TunnelKey | None = (
            parse_tunnel(key[shape.tunnel_start : shape.tunnel_end]) if shape.tunnel_end else None
        )


@final
class _Reader:
    """Reads the fields of a key that have one byte order.

    They are given as (index in `PacketFields`, first byte, end).
    """

    def __init__(self, fields: list[tuple[int, int, int]], order: str) -> None:
        codes = "<" if order == "little" else ">"
        before = 0
        self._slots: list[int] = []
        for at, start, end in sorted(fields, key=itemgetter(1)):
            codes += f"{start - before}x{_CODES.get(end - start, f'{end - start}s')}"
            before = end
            self._slots.append(at)
        self._unpack = Struct(codes).unpack_from
        self._order: Any = order

    def read(self, key: bytes, flow: PacketFields) -> None:
        values: tuple[Any, ...] = self._unpack(key)
        for place in range(len(values)):
            value = values[place]
            flow[self._slots[place]] = int.from_bytes(value, self._order) if isinstance(value, bytes) else value


@final
class KernelMask:
    """A mask for the flow keys that have one layout of attributes (`KeyShape`).

    `matched` has the offset and the mask of each run of matched bytes.
    """

    def __init__(self, attributes: bytes, matched: list[tuple[int, bytes]]) -> None:
        self.attributes = attributes
        codes = "="
        end = 0
        for start, bits in matched:
            codes = f"{codes}{start - end}x{len(bits)}s"
            end = start + len(bits)
        self._unpack = Struct(codes).unpack_from
        self._bits = int.from_bytes(b"".join([bits for _, bits in matched]))
        self._size = sum([len(bits) for _, bits in matched])
        self._prefix = blake2b(attributes, digest_size=16).digest()

    def apply(self, key: bytes) -> bytes:
        """The masked key, which is the same for all packets of a flow, even if they differ in attributes that the mask
        lacks. It begins with a digest of the mask.
        """
        return self._prefix + (int.from_bytes(b"".join(self._unpack(key))) & self._bits).to_bytes(self._size)


@final
class KeyShape:
    """The offsets of the fields in all keys that have the attributes of `example`."""

    def __init__(self, example: bytes, vlan_limit: int) -> None:
        self.example = example
        self.vlan_limit = vlan_limit
        self.tag_types = _tag_types(example)
        """The Ethernet types of the VLAN tags, outermost first."""
        structure = bytearray(len(example))
        for start, bits in _structure(example, 0, len(example)):
            structure[start : start + len(bits)] = bits
        self.structure_bits = int.from_bytes(structure)
        self.structure = int.from_bytes(example) & self.structure_bits
        spans = {kind: (start, end) for kind, start, end in attribute_spans(example, 0, len(example))}
        by_order: dict[str, list[tuple[int, int, int]]] = {"big": [], NATIVE: []}
        for at, place, order in _fields(example, 0, len(example), TAGS[:vlan_limit]):
            by_order[order].append((at, place.start, place.stop))
        for kind, at in ((Key.IN_PORT, slot.IN_PORT), (Key.RECIRC_ID, slot.RECIRC_ID)):
            if kind in spans:
                by_order[NATIVE].append((at, spans[kind][0], spans[kind][1]))
        self.readers = [_Reader(fields, order) for order, fields in by_order.items()]
        self.tunnel_start, self.tunnel_end = spans.get(Key.TUNNEL, (0, 0))


_shapes: dict[tuple[int, int], list[KeyShape]] = {}


def shape_of(key: bytes, vlan_limit: int) -> KeyShape:
    """The layout of a flow key's attributes, from the cache if possible."""
    number = int.from_bytes(key)
    known = _shapes.setdefault((len(key), vlan_limit), [])
    for shape in known:
        if number & shape.structure_bits == shape.structure:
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


def _fields(
    key: bytes, first: int, last: int, tags: tuple[int, ...]
) -> Iterator[tuple[int, slice, Literal["big", "little"]]]:
    spans = {kind: (start, end) for kind, start, end in attribute_spans(key, first, last)}
    for kind, (start, end) in spans.items():
        if (layout := LAYOUTS.get(kind)) is not None:
            yield from (
                (at, slice(start + low, start + high), NATIVE if layout.is_native else "big")
                for at, low, high in layout.fields
            )
        elif kind == Key.MPLS:
            yield from ((at, slice(label, label + 4), "big") for at, label in zip(LABELS, range(start, end, 4)))
    if tags and Key.VLAN in spans and key[spans[Key.VLAN][0]] & _TAG_PRESENT:
        yield tags[0], slice(*spans[Key.VLAN]), "big"
        yield from _fields(key, *spans[Key.ENCAP], tags[1:])
    elif Key.ETHERTYPE in spans:
        yield slot.ETH_TYPE, slice(*spans[Key.ETHERTYPE]), "big"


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
