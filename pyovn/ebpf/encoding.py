"""Encodes operations as eBPF instructions, for little-endian machines."""

from __future__ import annotations

import struct
from functools import cache
from typing import Any, NamedTuple

from pyovn.ebpf.language import Map
from pyovn.ebpf.operations import FETCH_ADD, FRAME_POINTER, JA, JGE, MOV, Function, Label, Op, Operand, Var, allocate

INSTRUCTION = struct.Struct("<BBhI")
_LOAD = 0x61
_STORE = 0x63
_ATOMIC = 0xDB
_WIDE = 0x18
_SWAP = 0xDC
_CALL = 0x85
_EXIT = 0x95
_BY_REGISTER = 0x08
_SIZES = {4: 0x00, 2: 0x08, 1: 0x10, 8: 0x18}
_MAP_DESCRIPTOR = 1
_MAP_VALUE = 2

type Immediate = int | Label | Map[Any]


class Encoded(NamedTuple):
    """The encoded instructions of one function."""

    code: bytes
    places: list[str]
    """Each instruction's file and line."""
    relocations: dict[int, Function | Map[Any]]
    """The function or map that an instruction refers to, by instruction index. The linker and the loader fill in the
    operand.
    """


@cache
def encode(function: Function) -> Encoded:
    """Encode a function. The result is cached and shared by all programs that call the function."""
    encoder = _Encoder(function)
    places = list[str]()
    homes = encoder.homes
    encoder.shuffle({homes[var]: register for register, var in enumerate(function.parameters, 1)})
    for op in function.ops:
        result = encoder.operation(op, max(0, homes[op.out]) if op.out else 0)
        if op.out:
            encoder.copy(homes[op.out], result)
        places += [op.place] * (len(encoder.instructions) - len(places))
    code = bytearray()
    relocations = {}
    for at, (opcode, registers, offset, value) in enumerate(encoder.instructions):
        if isinstance(value, Function | Map):
            relocations[at] = value
        distance = encoder.labels[offset] - at - 1 if isinstance(offset, Label) else offset
        code += INSTRUCTION.pack(opcode, registers, distance, value & 0xFFFFFFFF if isinstance(value, int) else 0)
    return Encoded(bytes(code), places, relocations)


class _Encoder:
    def __init__(self, function: Function) -> None:
        self.instructions: list[tuple[int, int, int | Label, Immediate]] = []
        self.labels: dict[Label | None, int] = {}
        self.homes = allocate(function)
        self.maps = function.maps

    def operation(self, op: Op, out: int) -> int:
        """Emit one operation, and return the register that holds its result: `out` if possible."""
        label = op.label or 0
        match op.kind, op.ins:
            case "move", [source]:
                return self.register(source, out)
            case "alu", [left, right]:
                if isinstance(right, Var) and self.homes[right] == out:
                    out = 0
                self.binary(op.code, self.fetch(out, left), right)
            case "swap", [source]:
                self.emit(_SWAP, self.fetch(out, source), value=op.code)
            case "bound", [index]:
                self.binary(JGE, self.fetch(out, index), op.code, label)
            case "map" | "value", _:
                self.emit(_WIDE, out, _MAP_DESCRIPTOR if op.kind == "map" else _MAP_VALUE, value=self.maps[op.code])
                self.emit(0)
            case "load", [base]:
                self.emit(_LOAD | _SIZES[op.code], out, self.register(base, 0), op.offset)
            case "store", [base, source]:
                self.emit(_STORE | _SIZES[op.code], self.register(base, 0), self.register(source, 1), op.offset)
            case "label", _:
                self.labels[op.label] = len(self.instructions)
            case "jump", _:
                self.emit(JA, offset=label)
            case "branch", [left, right]:
                self.binary(op.code, self.register(left, 0), right, label)
            case "return", [result]:
                self.fetch(0, result)
                self.emit(_EXIT)
            case "call", _:
                self.arguments(op.ins)
                self.emit(_CALL, 0, bool(label), value=label or op.code)
                return 0
            case "atomic", _:
                self.arguments(op.ins)
                self.copy(0, 2)
                self.emit(_ATOMIC, 1, len(op.ins), value=op.code)
                return 2 if op.code == FETCH_ADD else 0
        return out

    def arguments(self, operands: tuple[Operand, ...]) -> None:
        self.shuffle({register: self.homes[each] for register, each in enumerate(operands, 1) if isinstance(each, Var)})
        for register, each in enumerate(operands, 1):
            if isinstance(each, int):
                self.fetch(register, each)

    def shuffle(self, sources: dict[int, int]) -> None:
        """Emit a parallel register move. Register 0 is the temporary that breaks cycles."""
        while sources := {target: source for target, source in sources.items() if target != source}:
            if free := sources.keys() - sources.values():
                self.copy(min(free), sources.pop(min(free)))
            else:
                self.copy(0, sources[min(sources)])
                sources[min(sources)] = 0

    def binary(self, opcode: int, left: int, right: Operand, offset: int | Label = 0) -> None:
        if isinstance(right, int) and -(2**31) <= right < 2**31:
            self.emit(opcode, left, 0, offset, right)
        else:
            self.emit(opcode | _BY_REGISTER, left, self.register(right, 1), offset)

    def register(self, operand: Operand, spare: int) -> int:
        return (
            self.homes[operand] if isinstance(operand, Var) and self.homes[operand] >= 0 else self.fetch(spare, operand)
        )

    def fetch(self, register: int, operand: Operand) -> int:
        if isinstance(operand, Var):
            self.copy(register, self.homes[operand])
        elif -(2**31) <= operand < 2**31:
            self.emit(MOV, register, value=operand)
        else:
            self.emit(_WIDE, register, value=operand)
            self.emit(0, value=operand >> 32)
        return register

    def copy(self, target: int, source: int) -> None:
        if target < 0:
            self.emit(_STORE | _SIZES[8], FRAME_POINTER, source, target)
        elif source < 0:
            self.emit(_LOAD | _SIZES[8], target, FRAME_POINTER, source)
        elif target != source:
            self.emit(MOV | _BY_REGISTER, target, source)

    def emit(
        self, opcode: int, target: int = 0, source: int = 0, offset: int | Label = 0, value: Immediate = 0
    ) -> None:
        self.instructions.append((opcode, target | source << 4, offset, value))
