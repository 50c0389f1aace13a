"""Actions on fields: assign, copy, exchange, push, pop, decrement the TTL, and fields that only
ovn-controller can set.
"""

from __future__ import annotations

from pyovn.core.value import Value
from pyovn.logical.actions.environment import EncodeEnvironment, OpenFlowActions
from pyovn.logical.actions.reader import Reader, check_readable, format_ref, subfield_of
from pyovn.logical.actions.userdata import Opcode, controller
from pyovn.logical.constants import Constant, format_constant
from pyovn.logical.lexer import LogicalError, quote
from pyovn.logical.parser import ConstantSet, FieldRef, check_type, parse_constants
from pyovn.openflow import action as openflow
from pyovn.openflow.fields import Subfield, whole


class Load(Value, frozen=True):
    """`FIELD = CONSTANT;`: set a field."""

    target: FieldRef
    value: Constant | str

    def format(self) -> str:
        value = quote(self.value) if isinstance(self.value, str) else format_constant(self.value)
        return f"{format_ref(self.target)} = {value};"

    def encode(self, environment: EncodeEnvironment) -> OpenFlowActions:
        """`set_field`. The name of a port that does not exist is encoded as tunnel key 0."""
        target = subfield_of(self.target)
        if isinstance(self.value, str):
            return [openflow.SetField(target.field, environment.port_key(self.value) or 0, target.mask)]
        mask = target.mask if self.value.mask is None else self.value.mask << target.offset & target.mask
        mask &= target.field.full
        return [openflow.SetField(target.field, self.value.value << target.offset & mask, mask)]


class Move(Value, frozen=True):
    """`FIELD = FIELD;`: copy a field."""

    target: FieldRef
    source: FieldRef

    def format(self) -> str:
        return f"{format_ref(self.target)} = {format_ref(self.source)};"

    def encode(self, environment: EncodeEnvironment) -> OpenFlowActions:
        return [openflow.Move(subfield_of(self.source), subfield_of(self.target))]


class Exchange(Value, frozen=True):
    """`FIELD <-> FIELD;`: exchange two fields."""

    left: FieldRef
    right: FieldRef

    def format(self) -> str:
        return f"{format_ref(self.left)} <-> {format_ref(self.right)};"

    def encode(self, environment: EncodeEnvironment) -> OpenFlowActions:
        """Swap the fields by way of the stack."""
        left = subfield_of(self.left)
        right = subfield_of(self.right)
        return [openflow.Push(right), openflow.Push(left), openflow.Pop(right), openflow.Pop(left)]


class Push(Value, frozen=True):
    """`push(FIELD);`: push a field on the stack."""

    source: FieldRef

    def format(self) -> str:
        return f"push({format_ref(self.source)});"

    def encode(self, environment: EncodeEnvironment) -> OpenFlowActions:
        return [openflow.Push(subfield_of(self.source))]


class Pop(Value, frozen=True):
    """`pop(FIELD);`: pop a field from the stack."""

    target: FieldRef

    def format(self) -> str:
        return f"pop({format_ref(self.target)});"

    def encode(self, environment: EncodeEnvironment) -> OpenFlowActions:
        return [openflow.Pop(subfield_of(self.target))]


class DecTtl(Value, frozen=True):
    """`ip.ttl--;`: decrement the TTL and drop the packet if it expires."""

    def format(self) -> str:
        return "ip.ttl--;"

    def encode(self, environment: EncodeEnvironment) -> OpenFlowActions:
        """`dec_ttl` without a packet-in on expiry, because earlier logical tables have already handled expired TTLs."""
        return [openflow.DecTtl(controllers=())]


NOTE_KINDS = {"icmp4.frag_mtu": 0, "icmp6.frag_mtu": 1}
"""The fields whose values reach ovn-controller in `note` actions, each with its number in the note."""
INNER_SOURCE = "icmp4.inner_ip4.src"


class OvnFieldLoad(Value, frozen=True):
    """`icmp4.frag_mtu = N;` and the like: a field that only ovn-controller can set."""

    target: FieldRef
    value: Constant

    def format(self) -> str:
        return f"{format_ref(self.target)} = {format_constant(self.value)};"

    def encode(self, environment: EncodeEnvironment) -> OpenFlowActions:
        """An MTU becomes a `note` with "ovn", the field's number and the value.

        The inner source address becomes a pausing packet-in.
        """
        if self.target.symbol.name == INNER_SOURCE:
            return [
                controller(Opcode.PUT_ICMP4_INNER_IP4_SRC, environment, self.value.value.to_bytes(4, "big"), pause=True)
            ]
        size = self.target.bits // 8
        kind = NOTE_KINDS[self.target.symbol.name]
        return [openflow.Note(b"ovn\0" + kind.to_bytes(2, "big") + bytes(2) + self.value.value.to_bytes(size, "big"))]


def encode_arguments(*arguments: tuple[Subfield, str]) -> tuple[OpenFlowActions, OpenFlowActions]:
    """Pass arguments to another OpenFlow table or to ovn-controller. Each argument is (source field, name of the
    register that must hold it).

    Returns the actions that fill the registers and the actions that restore them. Values are copied through the stack,
    because sources and registers may overlap.
    """
    moves = [(source, whole(register)) for source, register in arguments if source != whole(register)]
    setup: OpenFlowActions = [openflow.Push(register) for _, register in moves]
    setup += [openflow.Push(source) for source, _ in reversed(moves)]
    setup += [openflow.Pop(register) for _, register in moves]
    return setup, [openflow.Pop(register) for _, register in reversed(moves)]


def _same_kind(reader: Reader, target: FieldRef, source: FieldRef, exchange: bool) -> None:
    """Raise LogicalError unless the two fields have the same type and width."""
    verb = "exchange" if exchange else "assign"
    if bool(target.bits) != bool(source.bits):
        kinds = [f"{'integer' if ref.bits else 'string'} field ({ref.symbol.name})" for ref in (target, source)]
        detail = f"{kinds[0]} with {kinds[1]}" if exchange else f"{kinds[1]} to {kinds[0]}"
        raise LogicalError(f"Can't {verb} {detail}.")
    if not target.bits:
        if subfield_of(target).bits != subfield_of(source).bits:
            noun = "exchange" if exchange else "assignment"
            raise LogicalError(
                f"String fields {target.symbol.name} and {source.symbol.name} are incompatible for {noun}."
            )
    elif target.bits != source.bits:
        if exchange:
            raise LogicalError(f"Can't exchange {target.bits}-bit field with {source.bits}-bit field.")
        raise LogicalError(f"Can't assign {source.bits}-bit value to {target.bits}-bit destination.")


def read_move(reader: Reader, target: FieldRef) -> Move:
    """Parse `FIELD`, after `FIELD =`."""
    source = reader.field()
    reader.check_modifiable(target)
    check_readable(source)
    _same_kind(reader, target, source, exchange=False)
    reader.use(target)
    reader.use(source)
    return Move(target, source)


def read_exchange(reader: Reader, left: FieldRef) -> Exchange:
    """Parse `FIELD`, after `FIELD <->`."""
    right = reader.field()
    reader.check_modifiable(left)
    reader.check_modifiable(right)
    _same_kind(reader, left, right, exchange=True)
    reader.use(left)
    reader.use(right)
    return Exchange(left, right)


def read_load(reader: Reader, target: FieldRef) -> Load | OvnFieldLoad:
    """Parse `CONSTANT`, after `FIELD =`."""
    if reader.cursor.kind == "{":
        raise reader.cursor.error("expecting constant")
    constants = parse_constants(reader.cursor, reader.place.scope)
    reader.check_modifiable(target)
    check_type(target.symbol, ConstantSet(constants.values, constants.is_string, False))
    reader.use(target)
    value = constants.values[0]
    if target.symbol.name in (*NOTE_KINDS, INNER_SOURCE):
        assert isinstance(value, Constant)
        return OvnFieldLoad(target, value)
    return Load(target, value)


def read_push(reader: Reader) -> Push:
    """Parse `push(FIELD)`."""
    reader.cursor.at += 1
    reader.cursor.expect("(")
    ref = reader.field()
    check_readable(ref)
    reader.use(ref)
    reader.cursor.expect(")")
    return Push(ref)


def read_pop(reader: Reader) -> Pop:
    """Parse `pop(FIELD)`."""
    reader.cursor.at += 1
    reader.cursor.expect("(")
    ref = reader.field()
    reader.check_modifiable(ref)
    reader.use(ref)
    reader.cursor.expect(")")
    return Pop(ref)
