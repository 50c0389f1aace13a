"""Translates Python functions into operations; `language.py` describes the allowed subset.

An expression evaluates to a `Var` (a number), to a `Ref` (typed memory), or to any other object, which is a constant.
"""

from __future__ import annotations

import ast
import ctypes
import inspect
import linecache
import operator
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace
from functools import cache
from typing import Any

from pyovn.ebpf import language
from pyovn.ebpf import operations as o
from pyovn.ebpf.language import HELPERS, SEPARATE, Array, Atomic, Context, Hash, Map
from pyovn.ebpf.linking import Image, link
from pyovn.ebpf.operations import FRAME, Function, Kind, Label, Op, Operand, Var

_ARITHMETIC: dict[type, tuple[int, Callable[[int, int], int]]] = {
    ast.Add: (o.ADD, operator.add), ast.Sub: (o.SUB, operator.sub), ast.Mult: (o.MUL, operator.mul),
    ast.FloorDiv: (o.DIV, operator.floordiv), ast.Mod: (o.MOD, operator.mod),
    ast.BitOr: (o.OR, operator.or_), ast.BitAnd: (o.AND, operator.and_), ast.BitXor: (o.XOR, operator.xor),
    ast.LShift: (o.LSH, operator.lshift), ast.RShift: (o.ARSH, operator.rshift),
}  # fmt: skip
_COMPARISONS: dict[type, tuple[int, int, Callable[[int, int], bool]]] = {
    ast.Eq: (o.JEQ, o.JNE, operator.eq),
    ast.NotEq: (o.JNE, o.JEQ, operator.ne),
    ast.Lt: (o.JSLT, o.JSGE, operator.lt),
    ast.GtE: (o.JSGE, o.JSLT, operator.ge),
    ast.Gt: (o.JSGT, o.JSLE, operator.gt),
    ast.LtE: (o.JSLE, o.JSGT, operator.le),
}
"""For each comparison operator: the jump opcodes for true and for false, and the Python function."""
_BIG_ENDIAN = ctypes.c_uint16.__ctype_be__, ctypes.c_uint32.__ctype_be__
_ATOMICS: dict[object, int] = {
    Atomic.add: o.ATOMIC_ADD,
    Atomic.fetch_add: o.FETCH_ADD,
    Atomic.compare_exchange: o.COMPARE_EXCHANGE,
}


class CompileError(Exception):
    """The source is outside the supported subset. The message begins with the file and line."""


@dataclass(frozen=True)
class Ref:
    """A reference to memory of the ctypes type `kind`, at `offset` bytes from the address in `base`."""

    kind: Any
    base: Var
    offset: int = 0

    @property
    def is_number(self) -> bool:
        return not issubclass(self.kind, ctypes.Structure | ctypes.Array)

    def pieces(self) -> list[Ref]:
        """Split the memory into the largest integers that its alignment allows, for copying, comparing and clearing."""
        step = ctypes.alignment(self.kind)
        kind = {1: ctypes.c_uint8, 2: ctypes.c_uint16, 4: ctypes.c_uint32, 8: ctypes.c_int64}[step]
        return [Ref(kind, self.base, self.offset + at) for at in range(0, ctypes.sizeof(self.kind), step)]


@dataclass
class _Scope:
    """The state of one inline expansion of a function."""

    source: Any
    assignments: Counter[str]
    names: dict[str, Any] = field(default_factory=dict)
    loops: list[tuple[Label, Label]] = field(default_factory=list)
    """The targets of `continue` and `break` for each enclosing loop, innermost last."""
    end: Label = field(default_factory=Label)
    result: Var | Ref | None = None


def compile_program(main: Callable[[Any], int], on_failure: int) -> Image:
    """Compile a function that takes a `Context`.

    The compiled program returns `on_failure` where CPython would raise IndexError.
    """
    return link(_translate(main, on_failure))


@cache
def _translate(source: Any, on_failure: int) -> Function:
    return _Translator(source, on_failure).function


@cache
def _definitions(path: str) -> dict[int, ast.FunctionDef]:
    """A file's functions and methods, keyed by first line."""
    tree = ast.parse("".join(linecache.getlines(path)))
    nodes = [each for node in tree.body for each in (node.body if isinstance(node, ast.ClassDef) else [node])]
    functions = (node for node in nodes if isinstance(node, ast.FunctionDef))
    return {node.decorator_list[0].lineno if node.decorator_list else node.lineno: node for node in functions}


@cache
def _parse(function: Any) -> tuple[list[ast.stmt], Counter[str]]:
    """A function's statements, and how often each name is assigned."""
    tree = _definitions(function.__code__.co_filename)[function.__code__.co_firstlineno]
    return tree.body, Counter([*_assigned(tree.body), *_signature(function).parameters])


def _assigned(statements: list[ast.stmt]) -> Iterator[str]:
    for node in statements:
        match node:
            case ast.Assign([ast.Name(name)]) | ast.AugAssign(ast.Name(name)) | ast.For(ast.Name(name)):
                yield name
        if isinstance(node, ast.If | ast.For):
            yield from _assigned(node.body + node.orelse)


_signature = cache(inspect.signature)


class _Translator:
    """Translates a Python function into the operations of one `Function`."""

    def __init__(self, source: Any, on_failure: int) -> None:
        self.function = Function(source.__name__)
        self.scope = _Scope(source, Counter())
        self.place = source.__name__
        self.loops = 0
        self.stack = 0
        self.failure = Label()
        self.changing: set[Var] = set()
        """The variables that back Python names which are reassigned later."""
        self.limits: dict[Var, int] = {}
        """The exclusive upper bound of each loop counter."""
        arguments = [
            self.parameter(each.annotation) for each in inspect.signature(source, eval_str=True).parameters.values()
        ]
        result = self.expand(source, arguments, {})
        self.emit("return", 0 if result is None else self.number(result))
        self.emit("label", label=self.failure)
        self.emit("return", on_failure)
        self.function.ops = o.reachable(self.function.ops)

    def parameter(self, kind: type) -> Var | Ref:
        self.function.parameters[var := Var()] = kind
        if issubclass(kind, int):
            return var
        if not issubclass(kind, Context):
            self.emit("branch", var, 0, code=o.JEQ, label=self.failure)
        return Ref(kind, var)

    def error(self, text: str) -> CompileError:
        return CompileError(f"{self.place}: {text}")

    def emit(
        self,
        kind: Kind,
        *ins: Operand,
        out: Var | None = None,
        code: int = 0,
        offset: int = 0,
        label: Label | None = None,
    ) -> None:
        self.function.ops.append(Op(kind, out, ins, code, offset, label, self.place, self.loops))

    def compute(self, kind: Kind, *ins: Operand, code: int = 0, offset: int = 0, label: Label | None = None) -> Var:
        self.emit(kind, *ins, out=(out := Var()), code=code, offset=offset, label=label)
        return out

    # Statements

    def block(self, statements: list[ast.stmt]) -> None:
        file = self.scope.source.__code__.co_filename.rpartition("/")[2]
        for node in statements:
            self.place = f"{file}:{node.lineno}"
            self.statement(node)

    def statement(self, node: ast.stmt) -> None:
        scope = self.scope
        stack = self.stack
        match node:
            case ast.Expr(value):
                self.value(value)
                self.stack = stack
            case ast.Assign([ast.Name(name)], value):
                self.bind(name, self.value(value))
            case ast.Assign([target], value):
                result = self.locate(value) if isinstance(value, ast.Attribute) else self.value(value)
                self.store(self.locate(target), result)
                self.stack = stack
            case ast.AugAssign(ast.Name(name) as target, op, value):
                self.bind(name, self.arithmetic(type(op), self.value(target), self.value(value)))
            case ast.AugAssign(target, op, value):
                where = self.locate(target)
                self.store(where, self.arithmetic(type(op), self.load(where), self.value(value)))
            case ast.If(test, body, otherwise):
                self.branch(test, False, other := Label())
                self.stack = stack
                self.block(body)
                end = Label()
                if otherwise:
                    self.emit("jump", label=end)
                self.emit("label", label=other)
                self.block(otherwise)
                self.emit("label", label=end)
            case ast.For(ast.Name(name), ast.Call(ast.Name("range"), [count]), body, []):
                self.loop(name, self.value(count), body)
            case ast.Continue() | ast.Break():
                self.emit("jump", label=scope.loops[-1][isinstance(node, ast.Break)])
            case ast.Return(result_node):
                if result_node:
                    scope.result = self.assign(scope.result, self.value(result_node))
                self.emit("jump", label=scope.end)
            case _:
                raise self.error(f"this statement cannot be compiled to eBPF: {ast.unparse(node).splitlines()[0]}")

    def loop(self, name: str, count: object, body: list[ast.stmt]) -> None:
        if not isinstance(count, int) or count < 1:
            raise self.error("a loop needs a positive constant as its limit; leave it earlier with `break`")
        counter = self.compute("move", 0)
        top = Label()
        onward = Label()
        end = Label()
        self.limits[counter] = count
        self.scope.loops.append((onward, end))
        self.loops += 1
        self.emit("label", label=top)
        self.bind(name, counter)
        self.block(body)
        self.emit("label", label=onward)
        self.emit("branch", counter, count - 1, code=o.JSGE, label=end)
        self.emit("alu", counter, 1, out=counter, code=o.ADD)
        self.emit("jump", label=top)
        self.loops -= 1
        self.scope.loops.pop()
        self.emit("label", label=end)

    def bind(self, name: str, value: Any) -> None:
        """Bind a Python name to a value.

        A name with a single assignment becomes an alias of the value. The value is copied if the name or the value can
        change later.
        """
        scope = self.scope
        again = self.scope.assignments[name] > 1
        if again or _var_of(value) in self.changing:
            value = self.assign(scope.names.get(name), value)
        if (again or scope.loops) and (var := _var_of(value)) and var is not FRAME:
            self.changing.add(var)
        scope.names[name] = value

    def assign(self, target: Var | Ref | None, value: Any) -> Var | Ref:
        """Copy a number or a reference into `target`, or into a new variable if `target` is None."""
        target = target or (Ref(value.kind, Var()) if isinstance(value, Ref) else Var())
        if getattr(target, "kind", int) is not getattr(value, "kind", int):
            raise self.error("a variable or return value must have the same type in all its assignments")
        self.emit("move", self.operand(value), out=_var_of(target))
        return target

    # Conditions

    def branch(self, node: ast.expr, when: bool, label: Label) -> None:
        """Jump to `label` if the condition evaluates to `when`."""
        match node:
            case ast.UnaryOp(ast.Not(), inner):
                self.branch(inner, not when, label)
            case ast.BoolOp(op, [*firsts, last]):
                decisive = isinstance(op, ast.Or)
                end = Label()
                for operand in firsts:
                    self.branch(operand, decisive, label if decisive == when else end)
                self.branch(last, when, label)
                self.emit("label", label=end)
            case ast.Compare(left, [ast.Is() | ast.IsNot() as test], [ast.Constant(None)]):
                self.compare(
                    ast.Eq, self.operand(self.memory(self.value(left))), 0, when == isinstance(test, ast.Is), label
                )
            case ast.Compare(left, [test], [right]) if type(test) in _COMPARISONS:
                self.compare(type(test), self.value(left), self.value(right), when, label)
            case ast.Compare(
                ast.Name() | ast.Attribute() as left, [ast.In() | ast.NotIn() as test], [ast.Tuple(choices)]
            ):
                is_in = ast.BoolOp(ast.Or(), [ast.Compare(left, [ast.Eq()], [operand]) for operand in choices])
                self.branch(is_in, when == isinstance(test, ast.In), label)
            case ast.Compare(left, [first, second], [ast.Name() | ast.Attribute() as middle, right]):
                both = ast.BoolOp(
                    ast.And(), [ast.Compare(left, [first], [middle]), ast.Compare(middle, [second], [right])]
                )
                self.branch(both, when, label)
            case ast.Compare():
                raise self.error(f"this comparison cannot be compiled to eBPF: {ast.unparse(node)}")
            case _:
                self.compare(ast.NotEq, self.value(node), 0, when, label)

    def compare(self, test: type, left: Any, right: Any, when: bool, label: Label) -> None:
        if isinstance(left, Ref) and test in (ast.Eq, ast.NotEq):
            pairs = zip(left.pieces(), self.memory(right, left.kind).pieces())
            left = 0
            right = 0
            for one, other in pairs:
                left = self.arithmetic(ast.BitOr, left, self.arithmetic(ast.BitXor, self.load(one), self.load(other)))
        holds, fails, python = _COMPARISONS[test]
        if not (isinstance(left, int) and isinstance(right, int)):
            self.emit("branch", self.number(left), self.number(right), code=holds if when else fails, label=label)
        elif python(left, right) == when:
            self.emit("jump", label=label)

    # Expressions

    def value(self, node: ast.expr) -> Any:
        match node:
            case ast.Constant(constant):
                return constant
            case ast.Name(name):
                names = self.scope.names if name in self.scope.assignments else self.scope.source.__globals__
                if name not in names and name not in _BUILTINS:
                    raise self.error(f"the name {name} is not defined in an eBPF program")
                return names[name] if name in names else _BUILTINS[name]
            case ast.Attribute() | ast.Subscript():
                return self.load(self.locate(node))
            case ast.BinOp(left, op, right):
                return self.arithmetic(type(op), self.value(left), self.value(right))
            case ast.UnaryOp(ast.Invert() | ast.USub() as sign, inner):
                return self.arithmetic(ast.BitXor if isinstance(sign, ast.Invert) else ast.Mult, self.value(inner), -1)
            case ast.IfExp(test, yes, no):
                self.branch(test, False, other := Label())
                result = self.assign(None, self.value(yes))
                self.emit("jump", label=(end := Label()))
                self.emit("label", label=other)
                self.assign(result, self.value(no))
                self.emit("label", label=end)
                return result
            case ast.Call(callee, positional, keywords):
                function, own = self.callee(callee)
                arguments = own + [self.value(each) for each in positional]
                return self.call(function, arguments, {str(each.arg): self.value(each.value) for each in keywords})
            case _ if self.is_truth(node):
                return self.value(ast.IfExp(node, ast.Constant(1), ast.Constant(0)))
        raise self.error(f"this expression cannot be compiled to eBPF: {ast.unparse(node)}")

    def is_truth(self, node: ast.expr) -> bool:
        """Whether the expression evaluates to a `bool` in CPython; `a or b` on numbers does not."""
        match node:
            case ast.BoolOp(_, values):
                return all(map(self.is_truth, values))
            case ast.Call(callee):
                return _signature(self.callee(callee)[0]).return_annotation in (bool, "bool")
        return isinstance(node, ast.Compare) or (isinstance(node, ast.UnaryOp) and isinstance(node.op, ast.Not))

    def arithmetic(self, op: type, left: Any, right: Any) -> Operand:
        if op not in _ARITHMETIC:
            raise self.error(f"eBPF has no operator {op.__name__}")
        code, python = _ARITHMETIC[op]
        if isinstance(left, int) and isinstance(right, int):
            return python(left, right)
        if code == o.MUL and isinstance(right, int) and right > 0 and right.bit_count() == 1:
            return self.compute("alu", self.number(left), right.bit_length() - 1, code=o.LSH)
        return self.compute("alu", self.number(left), self.number(right), code=code)

    def number(self, value: Any) -> Operand:
        if not isinstance(value, Var | int):
            raise self.error("this expression must be a number")
        return value

    def operand(self, value: Any) -> Operand:
        if isinstance(value, Map):
            self.function.maps.append(value)
            return self.compute("map", code=len(self.function.maps) - 1)
        if isinstance(value, Ref):
            return self.arithmetic(ast.Add, value.base, value.offset) if value.offset else value.base
        return self.number(value)

    # Memory

    def memory(self, value: Any, kind: type | None = None) -> Ref:
        if not isinstance(value, Ref) or kind not in (None, value.kind):
            raise self.error(f"this expression must be a {kind.__name__ if kind else 'Struct or field'}")
        return value

    def locate(self, node: ast.expr) -> Any:
        match node:
            case ast.Attribute(owner, name):
                return self.member(self.value(owner), name)
            case ast.Subscript(owner, index):
                return self.element(self.value(owner), self.number(self.value(index)))
        raise self.error(f"cannot assign to {ast.unparse(node)}")

    def member(self, owner: Any, name: str) -> Any:
        if not isinstance(owner, Ref):
            return getattr(owner, name)
        if (kind := dict(owner.kind._fields_).get(name)) is None:
            raise self.error(f"{owner.kind.__name__} has no field {name}")
        return Ref(kind, owner.base, owner.offset + getattr(owner.kind, name).offset)

    def element(self, owner: Any, index: Operand) -> Ref:
        if type(owner) is Array and owner.length == 1 and index == 0:
            self.function.maps.append(owner)
            return Ref(owner.value, self.compute("value", code=len(self.function.maps) - 1))
        if isinstance(owner, Array):
            self.store(key := self.reserve(ctypes.c_uint32), index)
            found = self.compute("call", self.operand(owner), self.operand(key), code=HELPERS[Hash.get])
            self.stack -= 8
            self.emit("branch", found, 0, code=o.JEQ, label=self.failure)
            return Ref(owner.value, found)
        kind = self.memory(owner).kind._type_
        length = owner.kind._length_
        if isinstance(index, int) and 0 <= index < length:
            return Ref(kind, owner.base, owner.offset + index * ctypes.sizeof(kind))
        distance = self.arithmetic(ast.Mult, self.below(index, length), ctypes.sizeof(kind))
        return Ref(kind, self.compute("alu", distance, owner.base, code=o.ADD), owner.offset)

    def below(self, number: Operand, limit: int) -> Var:
        if isinstance(number, Var) and number in self.limits and self.limits[number] <= limit:
            return number
        return self.compute("bound", number, code=limit, label=self.failure)

    def reserve(self, kind: Any) -> Ref:
        self.stack += ctypes.sizeof(kind) + 7 & ~7
        self.function.stack = max(self.function.stack, self.stack)
        return Ref(kind, FRAME, -self.stack)

    def on_stack(self, value: Any) -> Any:
        """Copy a Struct to the stack, because Linux 6.1 rejects an argument of a `@separate` function as a map's key or
        value.
        """
        if not isinstance(value, Ref) or value.base is FRAME:
            return value
        self.store(copy := self.reserve(value.kind), value)
        return copy

    def load(self, where: Any) -> Any:
        if not isinstance(where, Ref) or not where.is_number:
            return where
        return self.in_order(
            where, self.compute("load", where.base, code=ctypes.sizeof(where.kind), offset=where.offset)
        )

    def store(self, where: Any, value: Any) -> None:
        if self.memory(where).is_number and getattr(value, "kind", None) is not where.kind:
            number = self.in_order(where, self.number(self.load(value)))
            self.emit("store", where.base, number, code=ctypes.sizeof(where.kind), offset=where.offset)
        else:
            for target, source in zip(where.pieces(), self.memory(value, where.kind).pieces()):
                self.store(target, self.load(source))

    def in_order(self, where: Ref, number: Operand) -> Operand:
        return self.compute("swap", number, code=8 * ctypes.sizeof(where.kind)) if where.kind in _BIG_ENDIAN else number

    def clear(self, where: Ref) -> Ref:
        zero = self.compute("move", 0)
        for piece in where.pieces():
            self.emit("store", piece.base, zero, code=ctypes.sizeof(piece.kind), offset=piece.offset)
        return where

    # Calls

    def callee(self, node: ast.expr) -> tuple[Any, list[Any]]:
        """The function being called, and its `self` argument if it is a method of a Struct or a map."""
        if not isinstance(node, ast.Attribute):
            return self.value(node), []
        owner = self.value(node.value)
        if isinstance(owner, Ref | Map):
            return getattr(owner.kind if isinstance(owner, Ref) else type(owner), node.attr), [owner]
        return getattr(owner, node.attr), []

    def call(self, function: Any, arguments: list[Any], keywords: dict[str, Any]) -> Any:
        if isinstance(function, type) and issubclass(function, ctypes.Structure):
            made = self.clear(self.reserve(function))
            for name, value in (*zip((each[0] for each in function._fields_), arguments), *keywords.items()):
                self.store(self.member(made, name), value)
            return made
        if function in _INTRINSICS:
            return _INTRINSICS[function](self, *arguments)
        if function not in HELPERS and function not in _ATOMICS and function not in SEPARATE:
            return self.expand(function, arguments, keywords)
        if arguments and isinstance(arguments[0], Hash):
            arguments = [self.on_stack(each) for each in arguments]
        operands = [self.operand(each) for each in _bound(function, arguments, keywords).values()]
        if len(operands) > 5:
            raise self.error("a BPF subprogram (@separate) takes at most five arguments")
        if function in _ATOMICS:
            return self.compute("atomic", *operands, code=_ATOMICS[function])
        if function in HELPERS:
            result = self.compute("call", *operands, code=HELPERS[function])
            return Ref(arguments[0].value, result) if function is Hash.get else result
        return self.compute("call", *operands, label=_translate(function, 0))

    def expand(self, function: Any, arguments: list[Any], keywords: dict[str, Any]) -> Var | Ref | None:
        if not inspect.isfunction(function):
            raise self.error(f"{function} cannot be called from an eBPF program")
        body, assignments = _parse(function)
        outer = self.scope
        place = self.place
        stack = self.stack
        scope = self.scope = _Scope(function, assignments)
        for name, value in _bound(function, arguments, keywords).items():
            scope.names[name] = self.assign(None, value) if assignments[name] > 1 else value
            if assignments[name] > 1 and (var := _var_of(scope.names[name])):
                self.changing.add(var)
        self.block(body)
        self.emit("label", label=scope.end)
        self.scope = outer
        self.place = place
        if not isinstance(scope.result, Ref):
            self.stack = stack
        return scope.result


_INTRINSICS: dict[object, Callable[..., Any]] = {
    language.sizeof: lambda _, memory: ctypes.sizeof(memory.kind if isinstance(memory, Ref) else memory),
    language.swap16: lambda translator, number: translator.compute("swap", translator.number(number), code=16),
    language.wrap: lambda _, number: language.wrap(number) if isinstance(number, int) else number,
    language.below: lambda translator, number, limit: translator.below(translator.number(number), limit),
    language.view: lambda translator, memory, kind: replace(translator.memory(memory), kind=kind),
    language.clear: lambda translator, memory: translator.clear(translator.memory(memory)),
}


def _min(one: int, other: int) -> int:
    return one if one < other else other


def _max(one: int, other: int) -> int:
    return one if one > other else other


_BUILTINS = {"min": _min, "max": _max}


def _bound(function: Any, arguments: list[Any], keywords: dict[str, Any]) -> dict[str, Any]:
    bound = _signature(function).bind(*arguments, **keywords)
    bound.apply_defaults()
    return bound.arguments


def _var_of(value: object) -> Var | None:
    return value.base if isinstance(value, Ref) else value if isinstance(value, Var) else None
