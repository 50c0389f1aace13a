"""Functions as operations on any number of variables, and the assignment of registers to these."""

from __future__ import annotations

from collections import Counter, defaultdict
from dataclasses import dataclass, field
from typing import Any, Literal, TypeAlias

from pyovn.ebpf.language import Map

ADD, SUB, MUL, DIV, OR, AND, LSH, MOD, XOR, MOV, ARSH = 0x07, 0x17, 0x27, 0x37, 0x47, 0x57, 0x67, 0x97, 0xA7, 0xB7, 0xC7
JA, JEQ, JGE, JNE, JSGT, JSGE, JSLT, JSLE = 0x05, 0x15, 0x35, 0x55, 0x65, 0x75, 0xC5, 0xD5
ATOMIC_ADD, COMPARE_EXCHANGE = 0x00, 0xF1
# Registers 0 and 1 are kept free, for constants and for variables that live on the stack.
_CALLER_SAVED, _CALLEE_SAVED, FRAME_POINTER = [2, 3, 4, 5], [6, 7, 8, 9], 10


class Var:
    """A number or an address that is known only when the program runs."""


class Label:
    """A place to jump to."""


FRAME = Var()
Operand: TypeAlias = Var | int
Kind: TypeAlias = Literal["move", "alu", "swap", "map", "load", "store", "label", "jump", "branch", "bound", "call", "atomic", "return"]


@dataclass(slots=True)
class Op:
    """An operation."""

    kind: Kind
    out: Var | None
    ins: tuple[Operand, ...]
    code: int
    """The opcode, size, limit or helper; for a map, its position in `Function.maps`."""
    offset: int
    label: Label | None
    place: str
    """Its file and line."""
    loops: int
    """The number of loops around it."""


@dataclass(eq=False)
class Function(Label):
    """A program's first function, or a separate one."""

    name: str
    parameters: dict[Var, type] = field(default_factory=dict)
    ops: list[Op] = field(default_factory=list)
    maps: list[Map[Any]] = field(default_factory=list)
    stack: int = 0
    """The bytes that its Structs take."""


def _successors(ops: list[Op]) -> list[list[int]]:
    at = {op.label: index for index, op in enumerate(ops) if op.kind == "label"}
    return [
        ([] if op.kind in ("jump", "return") else [index + 1]) + ([at[op.label]] if op.kind in ("jump", "branch", "bound") else [])
        for index, op in enumerate(ops)
    ]


def reachable(ops: list[Op]) -> list[Op]:
    """Without code that nothing leads to, which the verifier refuses, and without jumps to the next operation."""
    successors, seen, waiting = _successors(ops), set(), [0]
    while waiting:
        if (index := waiting.pop()) not in seen:
            seen.add(index)
            waiting += successors[index]
    kept: list[Op] = []
    following: set[Label | None] = set()
    for op in (ops[index] for index in sorted(seen, reverse=True)):
        if op.kind != "jump" or op.label not in following:
            kept.append(op)
            following = following | {op.label} if op.kind == "label" else set()
    return kept[::-1]


def _live_after(ops: list[Op]) -> list[set[Var]]:
    """For each operation, the variables that may be read later."""
    edges = [(index, successor) for index, successors in enumerate(_successors(ops)) for successor in successors][::-1]
    before = [{each for each in op.ins if isinstance(each, Var)} for op in ops]
    after: list[set[Var]] = [set() for _ in ops]
    changed = True
    while changed:
        changed = False
        for index, successor in edges:
            if not before[successor] <= after[index]:
                after[index] |= before[successor]
                before[index] |= after[index] - {ops[index].out}
                changed = True
    return after


def allocate(function: Function) -> dict[Var, int]:
    """Each variable's home: a register, or if negative a place on the stack. The most used choose first."""
    rivals = defaultdict(set, {each: set(function.parameters) for each in function.parameters})
    friends: dict[Var, list[Var]] = defaultdict(list)
    uses = Counter(list(function.parameters))
    outlive_calls: set[Var] = set()
    for op, live in zip(function.ops, _live_after(function.ops)):
        for each in (op.out, *op.ins):
            if isinstance(each, Var):
                uses[each] += 4**op.loops
        if op.kind in ("call", "atomic"):
            outlive_calls |= live - {op.out}
        if op.out:
            rivals[op.out] |= live
            for other in live:
                rivals[other].add(op.out)
        if op.out and op.ins and isinstance(op.ins[0], Var):
            friends[op.out].append(op.ins[0])
            friends[op.ins[0]].append(op.out)
    homes = {FRAME: FRAME_POINTER}
    stack = range(-function.stack - 8, -4096, -8)
    for var, _ in uses.most_common():
        taken = {homes.get(rival) for rival in rivals[var]}
        liked = {homes.get(friend) for friend in friends[var]}
        allowed = _CALLEE_SAVED if var in outlive_calls else _CALLER_SAVED + _CALLEE_SAVED
        choices = sorted(allowed, key=lambda home: (home in _CALLEE_SAVED, home not in liked))
        homes.setdefault(var, next(home for group in (choices, stack) for home in group if home not in taken))
    return homes
