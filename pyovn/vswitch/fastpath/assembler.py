"""eBPF from plain Python: instructions one after the other, jumps to labels.

code = Assembler()
code.load(R2, 4, R1, 0)                  # r2 = skb->len
code.jump("short", R2, "<", 64)
code.const(R0, "=", 1)
code.exit()
code.label("short")
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field, replace

R0, R1, R2, R3, R4, R5, R6, R7, R8, R9, R10 = range(11)

_SIZES = {4: 0x00, 2: 0x08, 1: 0x10, 8: 0x18}
_ALU = {"+=": 0x00, "-=": 0x10, "*=": 0x20, "/=": 0x30, "|=": 0x40, "&=": 0x50, "<<=": 0x60, ">>=": 0x70, "%=": 0x90, "^=": 0xA0, "=": 0xB0}
_JUMPS = {"==": 0x10, ">": 0x20, ">=": 0x30, "&": 0x40, "!=": 0x50, "<": 0xA0, "<=": 0xB0}


@dataclass(frozen=True)
class _Instruction:
    opcode: int
    dst: int = 0
    src: int = 0
    offset: int = 0
    value: int = 0
    target: str = ""

    def encode(self, offset: int) -> bytes:
        return struct.pack("<BBhI", self.opcode, self.dst | self.src << 4, offset, self.value & 0xFFFFFFFF)


@dataclass
class Assembler:
    """Instructions one after the other. `do` and `jump_reg` take a second register, `const` and `jump` a constant."""

    _code: list[_Instruction] = field(default_factory=list)
    _labels: dict[str, int] = field(default_factory=dict)

    def label(self, name: str) -> None:
        """Define a label at this position."""
        if name in self._labels:
            raise ValueError(f"label {name} is there twice")
        self._labels[name] = len(self._code)

    @contextmanager
    def scope(self) -> Iterator[None]:
        """Labels that are defined in the block are known only there, so that its code can be repeated."""
        start, outside = len(self._code), self._labels
        self._labels = {}
        yield
        for at, each in enumerate(self._code[start:], start):
            if each.target in self._labels:
                self._code[at] = replace(each, offset=self._offset(at, each), target="")
        self._labels = outside

    def do(self, dst: int, operator: str, register: int) -> None:
        """dst (operator)= register, in 64 bits."""
        self._emit(0x07 | 0x08 | _ALU[operator], dst, register)

    def const(self, dst: int, operator: str, value: int) -> None:
        """dst (operator)= constant of 32 bits, sign-extended to 64."""
        self._emit(0x07 | _ALU[operator], dst, value=value)

    def wide(self, dst: int, value: int) -> None:
        """dst = a 64-bit constant."""
        self._emit(0x18, dst, value=value)
        self._emit(0x00, value=value >> 32)

    def load(self, dst: int, size: int, base: int, offset: int) -> None:
        """dst = the `size` bytes at base + offset."""
        self._emit(0x61 | _SIZES[size], dst, base, offset)

    def store(self, size: int, base: int, offset: int, src: int) -> None:
        """The `size` bytes at base + offset = src."""
        self._emit(0x63 | _SIZES[size], base, src, offset)

    def store_const(self, size: int, base: int, offset: int, value: int) -> None:
        """The `size` bytes at base + offset = a constant."""
        self._emit(0x62 | _SIZES[size], base, offset=offset, value=value)

    def atomic(self, size: int, base: int, offset: int, operator: str, *, src: int) -> None:
        """The bytes at base + offset (operator)= src, atomically."""
        self._emit(0xC3 | _SIZES[size], base, src, offset, value=_ALU[operator])

    def swap(self, dst: int, bits: int) -> None:
        """Convert between network and host byte order."""
        self._emit(0xDC, dst, value=bits)

    def jump(self, target: str, dst: int | None = None, test: str = "", value: int = 0) -> None:
        """Jump to a label, always or if (dst test constant) holds."""
        if dst is None:
            self._emit(0x05, target=target)
        else:
            self._emit(0x05 | _JUMPS[test], dst, value=value, target=target)

    def jump_reg(self, target: str, dst: int, test: str, register: int) -> None:
        """Jump to a label if (dst test register) holds."""
        self._emit(0x0D | _JUMPS[test], dst, register, target=target)

    def map(self, dst: int, descriptor: int) -> None:
        """dst = a map, in the form that helpers expect."""
        self._emit(0x18, dst, 1, value=descriptor)
        self._emit(0x00)

    def memory(self, dst: int, descriptor: int) -> None:
        """dst = the address of the only value of an array map."""
        self._emit(0x18, dst, 2, value=descriptor)
        self._emit(0x00)

    def call(self, helper: int) -> None:
        """Call a kernel helper by number: arguments in R1 to R5, which are clobbered, and the result in R0."""
        self._emit(0x85, value=helper)

    def exit(self) -> None:
        """End the program with result R0."""
        self._emit(0x95)

    def assemble(self) -> bytes:
        """The encoded program."""
        return b"".join(each.encode(self._offset(at, each)) for at, each in enumerate(self._code))

    def _offset(self, at: int, instruction: _Instruction) -> int:
        return self._labels[instruction.target] - at - 1 if instruction.target else instruction.offset

    def _emit(self, opcode: int, dst: int = 0, src: int = 0, offset: int = 0, *, value: int = 0, target: str = "") -> None:
        self._code.append(_Instruction(opcode, dst, src, offset, value, target))
