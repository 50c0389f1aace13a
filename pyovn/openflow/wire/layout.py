"""Declares a wire structure once, for both reading and writing.

    WireLayout(MeterConfig, "length:H flags:H meter_id:I", entries("bands", BAND))

A string lists fixed-size members as `name:code`, with the codes of `struct` or of `CODES`, and padding as `4x`. A name
is either an attribute of the class or an auxiliary value for other parts; `length` is the size of the whole structure.
Parts are read from first to last but written from last to first, so a variable part can read its size from an earlier
member, and set that member when writing.
"""

from __future__ import annotations

from struct import Struct, error

from pyovn.core.compiler_hints import mypyc_attr
from pyovn.openflow import ports
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.wire.properties import encode_property, read_properties

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping
    from typing import Any, Final

    from pyovn.core.value import Value

    Members = dict[str, Any]
    """The members of a structure by name."""
    Conversion = tuple[Callable[[Any], Any], Callable[[Any], Any]]
    """A pair of functions that convert a wire value to an attribute, and back."""

ONES32: Final = 0xFFFFFFFF
ONES64: Final = 0xFFFFFFFFFFFFFFFF


def narrow(port: int, fault: Fault = Fault.OFPBRC_BAD_PORT) -> int:
    """Convert a 32-bit port number to 16 bits. Raises `OpenFlowError` with `fault` if it is out of range."""
    try:
        return ports.from_wide(port)
    except ValueError as problem:
        raise OpenFlowError(fault, str(problem)) from None


def optional(absent: int) -> Conversion:
    """The conversion for an optional number, where the wire value `absent` means None."""
    return lambda number: None if number == absent else number, lambda value: absent if value is None else value


def one_of(kind: Callable[[int], Any], fault: Fault, offset: int = 0) -> Conversion:
    """The conversion between a wire value and the enumeration `kind`, whose members equal the wire value plus `offset`.

    An unknown wire value raises `OpenFlowError` with `fault`.
    """

    def read(number: int) -> Any:
        # With the result type `int`, compiled code would return a plain integer.
        try:
            return kind(number + offset)
        except ValueError as problem:
            raise OpenFlowError(fault, str(problem)) from None

    return read, lambda member: member - offset


def only(bits: int) -> Conversion:
    """The conversion for flags, which keeps only the bits that a version defines."""
    return bits.__and__, bits.__and__


def _integer(size: int) -> tuple[str, Conversion]:
    return f"{size}s", (int.from_bytes, lambda value: value.to_bytes(size))


CODES: Final[dict[str, tuple[str, Conversion]]] = {
    "port": ("I", (narrow, ports.to_wide)),
    "mac": _integer(6),
    "u128": _integer(16),
    "buffer": ("I", optional(ONES32)),
}


def _member(code: str) -> tuple[str, Conversion | None]:
    """Translate a member's type code to a `struct` format and a conversion.

    `16s` is a null-terminated string, and `4I` is a tuple.
    """
    if len(code) == 1 or code in CODES:
        return CODES.get(code, (code, None))
    inner = Struct(">" + code)
    if code[-1] == "s":
        return code, (
            lambda data: data.partition(b"\0")[0].decode(errors="replace"),
            lambda text: text.encode()[: inner.size - 1],
        )
    return f"{inner.size}s", (inner.unpack, lambda values: inner.pack(*values))


@mypyc_attr(allow_interpreted_subclasses=True)
class WirePart:
    """One part of a wire structure, which reads and writes some members."""

    name = ""
    """The name of its first member. Set it in the constructor: compiled code does not see a subclass's class
    attribute.
    """

    def read(self, data: bytes, at: int, version: int, members: Members) -> int:
        """Decode the part that begins at offset `at` into `members`. Returns the offset of its end."""
        raise NotImplementedError

    def write(self, members: Members, version: int) -> bytes:
        """Encode this part from `members`."""
        raise NotImplementedError


class FixedPart(WirePart):
    """A sequence of fixed-size members, declared as a string such as `flags:H 2x meter_id:I`."""

    def __init__(self, text: str, conversions: Mapping[str, Conversion]) -> None:
        codes = ">"
        self._names: list[str] = []
        self._conversions: list[tuple[str, Callable[[Any], Any], Callable[[Any], Any]]] = []
        for word in text.split():
            name, _, code = word.rpartition(":")
            if name:
                code, conversion = _member(code)
                self._names.append(name)
                if conversion := conversions.get(name, conversion):
                    self._conversions.append((name, conversion[0], conversion[1]))
            codes += code
        packer = Struct(codes)
        self._pack = packer.pack
        self._unpack = packer.unpack_from
        self.size = packer.size
        self.name = self._names[0] if self._names else ""

    def read(self, data: bytes, at: int, version: int, members: Members) -> int:
        for name, value in zip(self._names, self._unpack(data, at)):
            members[name] = value
        for name, convert, _ in self._conversions:
            members[name] = convert(members[name])
        return at + self.size

    def write(self, members: Members, version: int) -> bytes:
        for name, _, convert in self._conversions:
            members[name] = convert(members[name])
        members["length"] += self.size
        return self._pack(*[members[name] for name in self._names])


class CodedPart(WirePart):
    """A member of a wire structure with its own encoder and decoder.

    It occupies the remaining bytes, or `size` bytes; `size` is a number, or the name of the member that holds the size.
    """

    def __init__(
        self,
        name: str,
        decode: Callable[[bytes, int], Any],
        encode: Callable[[Any, int], bytes],
        size: str | int = "",
        *,
        padded: bool = False,
    ) -> None:
        self.name = name
        self._decode = decode
        self._encode = encode
        self._size = size
        self._is_padded = padded

    def read(self, data: bytes, at: int, version: int, members: Members) -> int:
        if isinstance(self._size, int):
            size = self._size
        elif self._size:
            size = members[self._size]
        else:
            size = len(data) - at
        end = at + size
        if self._is_padded:
            end += -size % 8
        if end > len(data):
            raise OpenFlowError(
                Fault.OFPBRC_BAD_LEN, f"{self.name} is truncated: length {size}, with {len(data) - at} bytes left"
            )
        members[self.name] = self._decode(data[at : at + size], version)
        return end

    def write(self, members: Members, version: int) -> bytes:
        data = self._encode(members[self.name], version)
        if isinstance(self._size, str):
            members[self._size] = len(data)
        return data + bytes(-len(data) % 8) if self._is_padded else data


class _Rest(WirePart):
    """A member that has the remaining bytes as they are, such as a packet's data."""

    def __init__(self, name: str) -> None:
        self.name = name

    def read(self, data: bytes, at: int, version: int, members: Members) -> int:
        members[self.name] = data[at:]
        return len(data)

    def write(self, members: Members, version: int) -> bytes:
        data: bytes = members[self.name]
        return data


def raw(name: str, size: str = "", *, padded: bool = False) -> WirePart:
    """A member of uninterpreted bytes."""
    if not size and not padded:
        return _Rest(name)
    return CodedPart(name, lambda data, version: data, lambda data, version: data, size, padded=padded)


def rows(name: str, codes: str) -> CodedPart:
    """A member that holds the remaining bytes as tuples of numbers."""
    row = Struct(">" + codes)
    return CodedPart(
        name, lambda data, _: tuple(row.iter_unpack(data)), lambda found, _: b"".join(row.pack(*each) for each in found)
    )


class Derived(WirePart):
    """A `WirePart` that occupies no bytes, and only checks or computes members.

    Its `read` hook runs after the preceding parts have been read. Its `write` hook runs before those parts are written.
    """

    def __init__(
        self,
        read: Callable[[Members, int], object] | None = None,
        write: Callable[[Members, int], object] | None = None,
    ) -> None:
        self._read = read
        self._write = write

    def read(self, data: bytes, at: int, version: int, members: Members) -> int:
        if self._read is not None:
            self._read(members, version)
        return at

    def write(self, members: Members, version: int) -> bytes:
        if self._write is not None:
            self._write(members, version)
        return b""


def implied(**values: object) -> Derived:
    """Declare members that are not on the wire in this layout. Decoding gives them these `values`."""
    return Derived(lambda members, version: members.update(values))


class PropertyList(WirePart):
    """Encodes the remaining bytes of a structure as properties (type, length, value). `parts` is keyed by property
    type.

    A property is not written if its first member has the value in `absent`. Unknown properties are skipped. If `strict`
    is set, they are errors instead, and `strict` is the list's name in the error message.
    """

    def __init__(
        self, parts: Mapping[int, str | WirePart], absent: Mapping[str, object] | None = None, strict: str = ""
    ) -> None:
        self._parts = {kind: FixedPart(part, {}) if isinstance(part, str) else part for kind, part in parts.items()}
        self._absent = dict(absent or {})
        self._sizes = {kind: part.size for kind, part in self._parts.items() if isinstance(part, FixedPart)}
        self._writers = [(kind, part, self._absent.get(part.name, ...)) for kind, part in self._parts.items()]
        self._strict = strict

    def read(self, data: bytes, at: int, version: int, members: Members) -> int:
        members.update(self._absent)
        for kind, payload in read_properties(data[at:]):
            part = self._parts.get(kind)
            if kind in self._sizes and self._sizes[kind] != len(payload):
                raise OpenFlowError(
                    Fault.OFPBPC_BAD_LEN, f"property {kind} has {len(payload)} bytes instead of {self._sizes[kind]}"
                )
            if part is not None:
                part.read(payload, 0, version, members)
            elif self._strict:
                raise OpenFlowError(Fault.OFPBPC_BAD_TYPE, f"unknown {self._strict} property type {kind}", "ofp_prop")
        return len(data)

    def write(self, members: Members, version: int) -> bytes:
        return b"".join(
            [
                encode_property(kind, part.write(members, version))
                for kind, part, absent in self._writers
                if members[part.name] != absent
            ]
        )


@mypyc_attr(allow_interpreted_subclasses=True)
class WireLayout:
    """The wire structure of a class. It is compiled on first use, because a command-line tool needs few layouts."""

    def __init__(self, value_class: type[Value], *parts: str | WirePart, **conversions: Conversion) -> None:
        self.kind = value_class
        self._fields: tuple[str, ...] = value_class.__struct_fields__
        self._declared = parts
        self._conversions = conversions
        self._parts: list[WirePart] = []

    def _analysed(self) -> list[WirePart]:
        self._parts = [FixedPart(part, self._conversions) if isinstance(part, str) else part for part in self._declared]
        return self._parts

    def read(self, data: bytes, start: int, version: int, **members: Any) -> tuple[Any, int]:
        """Decode the value at `start`, and return it with its end offset.

        Raises `struct.error` if the data is too short.
        """
        at = start
        end = 0
        for part in self._parts or self._analysed():
            at = part.read(data, at, version, members)
            if "length" in members:
                end = start + members.pop("length")
                if not at <= end <= len(data):
                    raise error(
                        f"bad length {end - start} for {self.kind.__name__}, with {len(data) - start} bytes left"
                    )
                data = data[start:end]
                at = at - start
        return self.kind(**{name: members[name] for name in self._fields if name in members}), end or at

    def write(self, value: Value, version: int, **members: Any) -> bytes:
        """Encode `value`. `members` supplies values that are not its attributes, such as `xid`."""
        for name in self._fields:
            members[name] = getattr(value, name)
        data = b""
        for part in reversed(self._parts or self._analysed()):
            members["length"] = len(data)
            data = part.write(members, version) + data
        return data

    def read_all(self, data: bytes, version: int) -> tuple[Any, ...]:
        """Decode consecutive values."""
        values = []
        at = 0
        while at < len(data):
            value, at = self.read(data, at, version)
            values.append(value)
        return tuple(values)

    def write_all(self, values: Iterable[Value], version: int) -> bytes:
        """The inverse of `read_all`."""
        return b"".join([self.write(value, version) for value in values])


def entries(name: str, layout: WireLayout) -> CodedPart:
    """A member that holds the remaining bytes as a tuple of structures."""
    return CodedPart(name, layout.read_all, layout.write_all)


def nested(name: str, layout: WireLayout) -> CodedPart:
    """A member that holds the remaining bytes as one structure."""
    return CodedPart(name, lambda data, version: layout.read(data, 0, version)[0], layout.write)
