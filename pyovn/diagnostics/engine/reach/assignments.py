"""Logical actions that assign, move or exchange fields."""

from __future__ import annotations

from functools import cache

from pyovn.diagnostics.engine.reach.headers import TTL
from pyovn.diagnostics.engine.reach.origins import Tabulated
from pyovn.diagnostics.engine.reach.packets import PacketSet
from pyovn.diagnostics.engine.reach.space import Box
from pyovn.diagnostics.engine.reach.values import OUTPORT, WIDTHS, Bits, bits_of, having, number_at, read, write
from pyovn.diagnostics.engine.reach.walk import SetWalk, effect
from pyovn.logical.actions import fields
from pyovn.logical.actions.reader import subfield_of
from pyovn.packet import slot

_subfield = cache(subfield_of)
_MACS = (slot.ETH_SRC, slot.ETH_DST, slot.ARP_SHA, slot.ARP_THA)
_ADDRESSES = {False: (slot.NW_SRC,), True: (slot.IPV6_SRC, slot.ND_TARGET)}


def symbolic(number: int, own: Bits, boxes: list[Box]) -> Bits:
    """Return the symbolic value `own` if it equals `number` in all of these packets, and otherwise `number`.

    Tables with one flow for each port, such as `eth.dst = MAC`, split a set by receiver. If each constant is replaced
    by "the receiver's MAC address", the parts have equal fields and are merged again in the next table.
    """
    return number if isinstance(own, int) or having(own, number, -1, boxes)[1] else own


@effect(fields.Load)
def load(walk: SetWalk, packets: PacketSet, action: fields.Load) -> None:
    """`FIELD = CONSTANT;`: set a field."""
    target = _subfield(action.target)
    receiver = walk.context.receiver
    at = target.field.slot
    if isinstance(action.value, str):
        port = walk.network.port_number(action.value)
        packets.fields[at] = symbolic(port, receiver.port, packets.boxes) if at == OUTPORT and port else port
        return
    value, mask, _ = action.value
    if mask is not None:
        found = read(packets.fields, target)
        value |= found & ~mask if isinstance(found, int) else 0
    if at in _MACS:
        own = receiver.mac
    elif at in _ADDRESSES[receiver.ipv6]:
        own = receiver.ip
    else:
        own = 0
    write(packets.fields, target, symbolic(value, own, packets.boxes) if own and target.bits == WIDTHS[at] else value)


@effect(fields.Move)
def move(walk: SetWalk, packets: PacketSet, action: fields.Move) -> None:
    """`FIELD = FIELD;`: copy one field into another."""
    write(packets.fields, _subfield(action.target), read(packets.fields, _subfield(action.source)))


@effect(fields.Exchange)
def exchange(walk: SetWalk, packets: PacketSet, action: fields.Exchange) -> None:
    """`FIELD <-> FIELD;`: swap two fields."""
    left = _subfield(action.left)
    right = _subfield(action.right)
    one = read(packets.fields, left)
    other = read(packets.fields, right)
    write(packets.fields, left, other)
    write(packets.fields, right, one)


@effect(fields.Push)
def push(walk: SetWalk, packets: PacketSet, action: fields.Push) -> None:
    """`push(FIELD);`: save a field on the stack."""
    packets.stack = (*packets.stack, read(packets.fields, _subfield(action.source)))


@effect(fields.Pop)
def pop(walk: SetWalk, packets: PacketSet, action: fields.Pop) -> None:
    """`pop(FIELD);`: restore a field from the stack."""
    if packets.stack:
        write(packets.fields, _subfield(action.target), packets.stack[-1])
        packets.stack = packets.stack[:-1]


@effect(fields.DecTtl)
def dec_ttl(walk: SetWalk, packets: PacketSet, action: fields.DecTtl) -> None:
    """`ip.ttl--;`: decrement the TTL."""
    ttl = packets.fields[slot.NW_TTL]
    packets.fields[slot.NW_TTL] = max(ttl - 1, 0) if isinstance(ttl, int) else _one_less(ttl)


@cache
def _one_less(ttl: Bits) -> Bits:
    return bits_of(Tabulated(TTL, 8, {sent: max(number_at(ttl, sent) - 1, 0) for sent in range(256)}))
