"""The intermediate representation (operations on any number of variables), with liveness analysis and register
allocation.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, field
from itertools import chain
from typing import Any, Literal

from pyovn.ebpf.language import Map

ADD = 0x07
SUB = 0x17
MUL = 0x27
DIV = 0x37
OR = 0x47
AND = 0x57
LSH = 0x67
MOD = 0x97
XOR = 0xA7
MOV = 0xB7
ARSH = 0xC7
JA = 0x05
JEQ = 0x15
JGE = 0x35
JNE = 0x55
JSGT = 0x65
JSGE = 0x75
JSLT = 0xC5
JSLE = 0xD5
ATOMIC_ADD = 0x00
FETCH_ADD = 0x01
COMPARE_EXCHANGE = 0xF1
# Registers 0 and 1 are kept free, for constants and for variables that live on the stack.
_CALLER_SAVED = [2, 3, 4, 5]
_CALLEE_SAVED = [6, 7, 8, 9]
FRAME_POINTER = 10


class Var:
    """A number or an address that is known only when the program runs."""


class Label:
    """A jump target."""


FRAME = Var()
type Operand = Var | int
type Kind = Literal[
    "move",
    "alu",
    "swap",
    "map",
    "value",
    "load",
    "store",
    "label",
    "jump",
    "branch",
    "bound",
    "call",
    "atomic",
    "return",
]
"""The kinds of operation. "value" yields the address of the element of a one-element array, which needs no
map lookup.
"""


@dataclass(slots=True)
class Op:
    kind: Kind
    out: Var | None
    ins: tuple[Operand, ...]
    code: int
    """The opcode, size, limit or helper number, depending on `kind`. For the kinds "map" and "value", the index in
    `Function.maps`.
    """
    offset: int
    label: Label | None
    place: str
    """The source file and line of the operation."""
    loops: int
    """The loop nesting depth of the operation."""


@dataclass(eq=False)
class Function(Label):
    """The main function of a program, or a `@separate` function."""

    name: str
    parameters: dict[Var, type] = field(default_factory=dict)
    ops: list[Op] = field(default_factory=list)
    maps: list[Map[Any]] = field(default_factory=list)
    stack: int = 0
    """The stack space of the function's Structs, in bytes."""


def _successors(ops: list[Op]) -> list[list[int]]:
    at = {op.label: index for index, op in enumerate(ops) if op.kind == "label"}
    return [
        ([] if op.kind in ("jump", "return") else [index + 1])
        + ([at[op.label]] if op.kind in ("jump", "branch", "bound") else [])
        for index, op in enumerate(ops)
    ]


def reachable(ops: list[Op]) -> list[Op]:
    """Remove unreachable operations, which the verifier rejects, and jumps to the next operation."""
    successors = _successors(ops)
    seen = set()
    waiting = [0]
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


def _live_after(ops: list[Op], bits: dict[Var, int]) -> list[int]:
    """For each operation, the bit mask of the variables that may be read after it."""
    edges = [(index, successor) for index, successors in enumerate(_successors(ops)) for successor in successors][::-1]
    before = [0] * len(ops)
    after = [0] * len(ops)
    for index, op in enumerate(ops):
        for each in op.ins:
            before[index] |= bits[each] if isinstance(each, Var) else 0
    kept = [~bits[op.out] if op.out else -1 for op in ops]
    changed = True
    while changed:
        changed = False
        for index, successor in edges:
            if before[successor] & ~after[index]:
                after[index] |= before[successor]
                before[index] |= after[index] & kept[index]
                changed = True
    return after


def allocate(function: Function) -> dict[Var, int]:
    """Assign each variable a register, or a stack slot (a negative number).

    The most used variables get registers first. Sets of variables are bit masks.
    """
    uses = dict.fromkeys(function.parameters, 1)
    for op in function.ops:
        for candidate in (op.out, *op.ins):
            if isinstance(candidate, Var):
                uses[candidate] = uses.get(candidate, 0) + 4**op.loops
    bits = {var: 1 << position for position, var in enumerate(uses)}
    conflicts = defaultdict(int, dict.fromkeys(function.parameters, (1 << len(function.parameters)) - 1))
    related: dict[Var, list[Var]] = defaultdict(list)
    outlive_calls = 0
    for op, live in zip(function.ops, _live_after(function.ops, bits)):
        if op.out:
            conflicts[op.out] |= live
        if op.out and op.kind in ("call", "atomic"):
            outlive_calls |= live & ~bits[op.out]
        if op.out and op.ins and isinstance(op.ins[0], Var):
            related[op.out].append(op.ins[0])
            related[op.ins[0]].append(op.out)
    homes = {FRAME: FRAME_POINTER}
    stack = range(-function.stack - 8, -4096, -8)
    residents = defaultdict[int, int](int)
    home_conflicts = defaultdict[int, int](int)
    for var in sorted(uses.keys() - {FRAME}, key=lambda var: (-uses[var], bits[var])):
        preferred = [homes[friend] for friend in related[var] if friend in homes]
        groups = (_CALLEE_SAVED,) if bits[var] & outlive_calls else (_CALLER_SAVED, _CALLEE_SAVED)
        choices = chain((home for group in groups for home in (*preferred, *group) if home in group), stack)
        home = homes[var] = next(
            candidate
            for candidate in choices
            if not (residents[candidate] & conflicts[var] or home_conflicts[candidate] & bits[var])
        )
        residents[home] |= bits[var]
        home_conflicts[home] |= conflicts[var]
    return homes
