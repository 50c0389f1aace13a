"""Links functions into a program that the kernel can load."""

from __future__ import annotations

import struct
from collections.abc import Callable
from dataclasses import dataclass
from itertools import accumulate
from typing import Any

from pyovn.ebpf.encoding import INSTRUCTION, encode
from pyovn.ebpf.language import Context, Map, Struct, sizeof
from pyovn.ebpf.operations import Function

_IMMEDIATE = struct.Struct("<i")


@dataclass(frozen=True)
class Image:
    """A compiled program."""

    name: str
    code: bytes
    maps: dict[int, Map[Any]]
    """The map that each instruction refers to, by instruction index. `relocated` fills in the file descriptors."""
    btf: bytes
    """The signatures of the functions, in BPF Type Format (BTF)."""
    functions: bytes
    """Each function's first instruction and signature (struct bpf_func_info)."""
    places: list[str]
    """Each instruction's file and line."""

    def relocated(self, descriptor_of: Callable[[Map[Any]], int]) -> bytes:
        """The code with the file descriptors of its maps filled in."""
        code = bytearray(self.code)
        for at, declared in self.maps.items():
            _set_immediate(code, at, descriptor_of(declared))
        return bytes(code)


def link(main: Function) -> Image:
    """Link a function and all functions that it calls into one program."""
    functions = [main]
    for function in functions:
        targets = dict.fromkeys(encode(function).relocations.values())
        functions += [each for each in targets if isinstance(each, Function) and each not in functions]
    starts = dict(zip(functions, accumulate((len(encode(each).places) for each in functions), initial=0)))
    code = bytearray().join(encode(each).code for each in functions)
    maps = {}
    signatures = _Signatures()
    for function, start in starts.items():
        for at, target in encode(function).relocations.items():
            if isinstance(target, Map):
                maps[start + at] = target
            else:
                _set_immediate(code, start + at, starts[target] - start - at - 1)
    table = b"".join(struct.pack("<II", start, signatures.function(function)) for function, start in starts.items())
    return Image(
        main.name,
        bytes(code),
        maps,
        signatures.encode(),
        table,
        [place for each in functions for place in encode(each).places],
    )


def _set_immediate(code: bytearray, at: int, value: int) -> None:
    _IMMEDIATE.pack_into(code, (at + 1) * INSTRUCTION.size - _IMMEDIATE.size, value)


class _Signatures:
    """Builds the minimal BTF that lets the verifier check each function separately.

    A Struct is described only by its size.
    """

    INTEGER = 1
    POINTER = 2
    STRUCT = 4
    FUNCTION = 12
    PROTOTYPE = 13
    GLOBAL = 1

    def __init__(self) -> None:
        self.names = b"\0"
        self.types: list[bytes] = []
        self.integer = self.add("long", self.INTEGER, 0, 8, 1 << 24 | 64)

    def name(self, text: str) -> int:
        self.names += text.encode() + b"\0"
        return len(self.names) - len(text) - 1 if text else 0

    def add(self, name: str, kind: int, count: int, *rest: int) -> int:
        self.types.append(struct.pack(f"<{2 + len(rest)}I", self.name(name), kind << 24 | count, *rest))
        return len(self.types)

    def parameter(self, kind: type) -> int:
        if not issubclass(kind, Struct):
            return self.integer
        name = kind.kernel_name if issubclass(kind, Context) else kind.__name__
        return self.add("", self.POINTER, 0, self.add(name, self.STRUCT, 0, sizeof(kind)))

    def function(self, function: Function) -> int:
        parameters = [
            number for kind in function.parameters.values() for number in (self.name("x"), self.parameter(kind))
        ]
        prototype = self.add("", self.PROTOTYPE, len(function.parameters), self.integer, *parameters)
        return self.add(function.name, self.FUNCTION, self.GLOBAL, prototype)

    def encode(self) -> bytes:
        types = b"".join(self.types)
        return struct.pack("<HBB5I", 0xEB9F, 1, 0, 24, 0, len(types), len(types), len(self.names)) + types + self.names
