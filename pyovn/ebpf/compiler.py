"""Translates Python functions into operations; `language.py` describes the allowed subset.

An expression evaluates to a `Var` (a number), to a `Ref` (typed memory), or to any other object, which is a constant.

`_Translator` walks a function's syntax tree once. It evaluates constants in Python, inlines calls, and turns conditions
into jumps. Its operations may use any number of variables; registers are assigned when the program is linked.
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
from typing import Any, NamedTuple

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


class _Loop(NamedTuple):
    """The jump targets of a `for` statement."""

    on_continue: Label
    on_break: Label


@dataclass
class _Scope:
    """The state of one inline expansion of a function."""

    source: Any
    assignments: Counter[str]
    """How often each local name is assigned. A parameter counts as one assignment."""
    names: dict[str, Any] = field(default_factory=dict)
    loops: list[_Loop] = field(default_factory=list)
    """The enclosing loops, innermost last."""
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
    definitions = {}
    for statement in tree.body:
        nodes = statement.body if isinstance(statement, ast.ClassDef) else [statement]
        for node in nodes:
            if isinstance(node, ast.FunctionDef):
                first_line = node.decorator_list[0].lineno if node.decorator_list else node.lineno
                definitions[first_line] = node
    return definitions


@cache
def _parse(function: Any) -> tuple[list[ast.stmt], Counter[str]]:
    """A function's statements, and how often each name is assigned."""
    tree = _definitions(function.__code__.co_filename)[function.__code__.co_firstlineno]
    return tree.body, Counter([*_assigned_names(tree.body), *_signature(function).parameters])


def _assigned_names(statements: list[ast.stmt]) -> Iterator[str]:
    for node in statements:
        match node:
            case ast.Assign([ast.Name(name)]) | ast.AugAssign(ast.Name(name)) | ast.For(ast.Name(name)):
                yield name
        if isinstance(node, ast.If | ast.For):
            yield from _assigned_names(node.body + node.orelse)


_signature = cache(inspect.signature)


class _Translator:
    """Translates a Python function into the operations of one `Function`."""

    def __init__(self, source: Any, on_failure: int) -> None:
        self.function = Function(source.__name__)
        self.scope = _Scope(source, Counter())
        self.place = source.__name__
        """The file and line of the current statement."""
        self.loop_depth = 0
        """The number of enclosing loops, including those around an inlined call."""
        self.stack = 0
        """The bytes of stack in use. Restoring an earlier value frees the temporary Structs."""
        self.failure = Label()
        """The target of failed bounds checks and null checks."""
        self.changing: set[Var] = set()
        """The variables that back Python names which are reassigned later."""
        self.limits: dict[Var, int] = {}
        """The exclusive upper bound of each loop counter."""

        parameters = inspect.signature(source, eval_str=True).parameters.values()
        arguments = [self.parameter(parameter.annotation) for parameter in parameters]
        result = self.expand(source, arguments, {})
        self.emit("return", 0 if result is None else self.number(result))
        self.emit("label", label=self.failure)
        self.emit("return", on_failure)
        self.function.ops = o.reachable(self.function.ops)

    def parameter(self, kind: type) -> Var | Ref:
        """Declare a parameter. The verifier demands a null check for each pointer except the context."""
        var = Var()
        self.function.parameters[var] = kind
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
        self.function.ops.append(Op(kind, out, ins, code, offset, label, self.place, self.loop_depth))

    def compute(self, kind: Kind, *ins: Operand, code: int = 0, offset: int = 0, label: Label | None = None) -> Var:
        """Emit an operation whose result goes to a new variable."""
        out = Var()
        self.emit(kind, *ins, out=out, code=code, offset=offset, label=label)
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
                self.if_statement(test, body, otherwise)
            case ast.For(ast.Name(name), ast.Call(ast.Name("range"), [count]), body, []):
                self.loop(name, self.value(count), body)
            case ast.Continue():
                self.emit("jump", label=scope.loops[-1].on_continue)
            case ast.Break():
                self.emit("jump", label=scope.loops[-1].on_break)
            case ast.Return(result_node):
                if result_node:
                    scope.result = self.assign(scope.result, self.value(result_node))
                self.emit("jump", label=scope.end)
            case _:
                raise self.error(f"this statement cannot be compiled to eBPF: {ast.unparse(node).splitlines()[0]}")

    def if_statement(self, test: ast.expr, body: list[ast.stmt], otherwise: list[ast.stmt]) -> None:
        on_false = Label()
        end = Label()
        stack = self.stack
        self.branch(test, False, on_false)
        self.stack = stack

        self.block(body)
        if otherwise:
            self.emit("jump", label=end)

        self.emit("label", label=on_false)
        self.block(otherwise)
        self.emit("label", label=end)

    def loop(self, name: str, count: object, body: list[ast.stmt]) -> None:
        """Translate `for name in range(count)`."""
        if not isinstance(count, int) or count < 1:
            raise self.error("a loop needs a positive constant as its limit; leave it earlier with `break`")

        counter = self.compute("move", 0)
        top = Label()
        loop = _Loop(on_continue=Label(), on_break=Label())
        self.limits[counter] = count
        self.scope.loops.append(loop)
        self.loop_depth += 1

        self.emit("label", label=top)
        self.bind(name, counter)
        self.block(body)

        self.emit("label", label=loop.on_continue)
        self.emit("branch", counter, count - 1, code=o.JSGE, label=loop.on_break)
        self.emit("alu", counter, 1, out=counter, code=o.ADD)
        self.emit("jump", label=top)

        self.loop_depth -= 1
        self.scope.loops.pop()
        self.emit("label", label=loop.on_break)

    def bind(self, name: str, value: Any) -> None:
        """Bind a Python name to a value.

        A name with a single assignment becomes an alias of the value. The value is copied if the name or the value can
        change later.
        """
        scope = self.scope
        is_reassigned = scope.assignments[name] > 1
        if is_reassigned or _var_of(value) in self.changing:
            value = self.assign(scope.names.get(name), value)

        var = _var_of(value)
        if (is_reassigned or scope.loops) and var and var is not FRAME:
            self.changing.add(var)
        scope.names[name] = value

    def assign(self, target: Var | Ref | None, value: Any) -> Var | Ref:
        """Copy a number or a reference into `target`, or into a new variable if `target` is None."""
        if target is None:
            target = Ref(value.kind, Var()) if isinstance(value, Ref) else Var()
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
                # One true operand decides an `or`, and one false operand an `and`. The others are then skipped.
                decisive = isinstance(op, ast.Or)
                end = Label()
                shortcut = label if decisive == when else end
                for operand in firsts:
                    self.branch(operand, decisive, shortcut)
                self.branch(last, when, label)
                self.emit("label", label=end)
            case ast.Compare(left, [ast.Is() | ast.IsNot() as test], [ast.Constant(None)]):
                pointer = self.operand(self.memory(self.value(left)))
                jumps_if_null = when == isinstance(test, ast.Is)
                self.compare(ast.Eq, pointer, 0, jumps_if_null, label)
            case ast.Compare(left, [test], [right]) if type(test) in _COMPARISONS:
                self.compare(type(test), self.value(left), self.value(right), when, label)
            case ast.Compare(
                ast.Name() | ast.Attribute() as left, [ast.In() | ast.NotIn() as test], [ast.Tuple(choices)]
            ):
                is_in = ast.BoolOp(ast.Or(), [ast.Compare(left, [ast.Eq()], [operand]) for operand in choices])
                self.branch(is_in, when == isinstance(test, ast.In), label)
            case ast.Compare(left, [first, second], [ast.Name() | ast.Attribute() as middle, right]):
                left_half = ast.Compare(left, [first], [middle])
                right_half = ast.Compare(middle, [second], [right])
                self.branch(ast.BoolOp(ast.And(), [left_half, right_half]), when, label)
            case ast.Compare():
                raise self.error(f"this comparison cannot be compiled to eBPF: {ast.unparse(node)}")
            case _:
                self.compare(ast.NotEq, self.value(node), 0, when, label)

    def compare(self, test: type, left: Any, right: Any, when: bool, label: Label) -> None:
        """Jump to `label` if the comparison of two values evaluates to `when`."""
        if isinstance(left, Ref) and test in (ast.Eq, ast.NotEq):
            left = self.difference(left, self.memory(right, left.kind))
            right = 0

        jump_if_true, jump_if_false, evaluate = _COMPARISONS[test]
        if isinstance(left, int) and isinstance(right, int):
            if evaluate(left, right) == when:
                self.emit("jump", label=label)
        else:
            code = jump_if_true if when else jump_if_false
            self.emit("branch", self.number(left), self.number(right), code=code, label=label)

    def difference(self, left: Ref, right: Ref) -> Operand:
        """A number that is zero only if two Structs are equal."""
        result: Operand = 0
        for one, other in zip(left.pieces(), right.pieces()):
            bits = self.arithmetic(ast.BitXor, self.load(one), self.load(other))
            result = self.arithmetic(ast.BitOr, result, bits)
        return result

    # Expressions

    def value(self, node: ast.expr) -> Any:
        """Emit the operations that evaluate an expression, and return its result."""
        match node:
            case ast.Constant(constant):
                return constant
            case ast.Name(name):
                return self.look_up(name)
            case ast.Attribute() | ast.Subscript():
                return self.load(self.locate(node))
            case ast.BinOp(left, op, right):
                return self.arithmetic(type(op), self.value(left), self.value(right))
            case ast.UnaryOp(ast.Invert(), inner):
                return self.arithmetic(ast.BitXor, self.value(inner), -1)
            case ast.UnaryOp(ast.USub(), inner):
                return self.arithmetic(ast.Mult, self.value(inner), -1)
            case ast.IfExp(test, if_true, if_false):
                return self.conditional(test, if_true, if_false)
            case ast.Call(callee, positional, keywords):
                function, arguments = self.callee(callee)
                arguments += [self.value(argument) for argument in positional]
                named = {str(keyword.arg): self.value(keyword.value) for keyword in keywords}
                return self.call(function, arguments, named)
            case _ if self.is_boolean(node):
                return self.conditional(node, ast.Constant(1), ast.Constant(0))
        raise self.error(f"this expression cannot be compiled to eBPF: {ast.unparse(node)}")

    def look_up(self, name: str) -> Any:
        """The value of a local, global or built-in name."""
        is_local = name in self.scope.assignments
        names = self.scope.names if is_local else self.scope.source.__globals__
        if name in names:
            return names[name]
        if name in _BUILTINS:
            return _BUILTINS[name]
        raise self.error(f"the name {name} is not defined in an eBPF program")

    def conditional(self, test: ast.expr, if_true: ast.expr, if_false: ast.expr) -> Var | Ref:
        """Translate a conditional expression. Both branches write the same variable."""
        on_false = Label()
        end = Label()
        self.branch(test, False, on_false)
        result = self.assign(None, self.value(if_true))
        self.emit("jump", label=end)

        self.emit("label", label=on_false)
        self.assign(result, self.value(if_false))
        self.emit("label", label=end)
        return result

    def is_boolean(self, node: ast.expr) -> bool:
        """Whether the expression evaluates to a `bool` in CPython; `a or b` on numbers does not."""
        match node:
            case ast.BoolOp(_, values):
                return all(map(self.is_boolean, values))
            case ast.Call(callee):
                function, _ = self.callee(callee)
                return _signature(function).return_annotation in (bool, "bool")
            case ast.Compare() | ast.UnaryOp(ast.Not()):
                return True
        return False

    def arithmetic(self, op: type, left: Any, right: Any) -> Operand:
        """Apply a binary operator. Constants are folded, and a multiplication by a power of two becomes a shift."""
        if op not in _ARITHMETIC:
            raise self.error(f"eBPF has no operator {op.__name__}")
        code, evaluate = _ARITHMETIC[op]
        if isinstance(left, int) and isinstance(right, int):
            return evaluate(left, right)
        if code == o.MUL and isinstance(right, int) and right > 0 and right.bit_count() == 1:
            return self.compute("alu", self.number(left), right.bit_length() - 1, code=o.LSH)
        return self.compute("alu", self.number(left), self.number(right), code=code)

    def number(self, value: Any) -> Operand:
        """Return `value`, which must be a number."""
        if not isinstance(value, Var | int):
            raise self.error("this expression must be a number")
        return value

    def operand(self, value: Any) -> Operand:
        """The form of a value that fits a register: a number, or the address of a map or of memory."""
        if isinstance(value, Map):
            self.function.maps.append(value)
            return self.compute("map", code=len(self.function.maps) - 1)
        if isinstance(value, Ref):
            return self.arithmetic(ast.Add, value.base, value.offset) if value.offset else value.base
        return self.number(value)

    # Memory

    def memory(self, value: Any, kind: type | None = None) -> Ref:
        """Return `value`, which must refer to memory, and to the type `kind` if that is given."""
        if not isinstance(value, Ref) or kind not in (None, value.kind):
            raise self.error(f"this expression must be a {kind.__name__ if kind else 'Struct or field'}")
        return value

    def locate(self, node: ast.expr) -> Any:
        """The memory or constant that an attribute or subscript names, without loading it."""
        match node:
            case ast.Attribute(owner, name):
                return self.member(self.value(owner), name)
            case ast.Subscript(owner, index):
                return self.element(self.value(owner), self.number(self.value(index)))
        raise self.error(f"cannot assign to {ast.unparse(node)}")

    def member(self, owner: Any, name: str) -> Any:
        if not isinstance(owner, Ref):
            return getattr(owner, name)
        kind = dict(owner.kind._fields_).get(name)
        if kind is None:
            raise self.error(f"{owner.kind.__name__} has no field {name}")
        return Ref(kind, owner.base, owner.offset + getattr(owner.kind, name).offset)

    def element(self, owner: Any, index: Operand) -> Ref:
        """An element of an array map, or of an array in a Struct."""
        if type(owner) is Array and owner.length == 1 and index == 0:
            # The only value of a map has a fixed address, and needs no lookup.
            self.function.maps.append(owner)
            return Ref(owner.value, self.compute("value", code=len(self.function.maps) - 1))

        if isinstance(owner, Array):
            stack = self.stack
            key = self.reserve(ctypes.c_uint32)
            self.store(key, index)
            pointer = self.compute("call", self.operand(owner), self.operand(key), code=HELPERS[Hash.get])
            self.stack = stack
            self.emit("branch", pointer, 0, code=o.JEQ, label=self.failure)
            return Ref(owner.value, pointer)

        kind = self.memory(owner).kind._type_
        length = owner.kind._length_
        if isinstance(index, int) and 0 <= index < length:
            return Ref(kind, owner.base, owner.offset + index * ctypes.sizeof(kind))
        distance = self.arithmetic(ast.Mult, self.below(index, length), ctypes.sizeof(kind))
        return Ref(kind, self.compute("alu", distance, owner.base, code=o.ADD), owner.offset)

    def below(self, number: Operand, limit: int) -> Var:
        """Check an index against its limit, unless it is a loop counter that cannot reach the limit."""
        if isinstance(number, Var) and number in self.limits and self.limits[number] <= limit:
            return number
        return self.compute("bound", number, code=limit, label=self.failure)

    def reserve(self, kind: Any) -> Ref:
        """Allocate memory on the stack, aligned to eight bytes."""
        self.stack += (ctypes.sizeof(kind) + 7) & ~7
        self.function.stack = max(self.function.stack, self.stack)
        return Ref(kind, FRAME, -self.stack)

    def on_stack(self, value: Any) -> Any:
        """Copy a Struct to the stack, unless it is there.

        Linux 6.1 rejects an argument of a `@separate` function as a map's key or value.
        """
        if not isinstance(value, Ref) or value.base is FRAME:
            return value
        copy = self.reserve(value.kind)
        self.store(copy, value)
        return copy

    def load(self, where: Any) -> Any:
        """Read a number from memory. A Struct stays a reference, and a constant stays itself."""
        if not isinstance(where, Ref) or not where.is_number:
            return where
        number = self.compute("load", where.base, code=ctypes.sizeof(where.kind), offset=where.offset)
        return self.convert_byte_order(where, number)

    def store(self, where: Any, value: Any) -> None:
        """Write a number to memory, or copy memory of the same type piece by piece."""
        if self.memory(where).is_number and getattr(value, "kind", None) is not where.kind:
            number = self.convert_byte_order(where, self.number(self.load(value)))
            self.emit("store", where.base, number, code=ctypes.sizeof(where.kind), offset=where.offset)
        else:
            for target, source in zip(where.pieces(), self.memory(value, where.kind).pieces()):
                self.store(target, self.load(source))

    def convert_byte_order(self, where: Ref, number: Operand) -> Operand:
        """Swap the bytes of a number if its field is in network byte order."""
        if where.kind not in _BIG_ENDIAN:
            return number
        return self.compute("swap", number, code=8 * ctypes.sizeof(where.kind))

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
        if isinstance(owner, Ref):
            return getattr(owner.kind, node.attr), [owner]
        if isinstance(owner, Map):
            return getattr(type(owner), node.attr), [owner]
        return getattr(owner, node.attr), []

    def call(self, function: Any, arguments: list[Any], keywords: dict[str, Any]) -> Any:
        """Call a Struct's class, an intrinsic, a Python function, an atomic operation or a helper of the kernel."""
        if isinstance(function, type) and issubclass(function, ctypes.Structure):
            return self.construct(function, arguments, keywords)
        if function in _INTRINSICS:
            return _INTRINSICS[function](self, *arguments)
        if function not in HELPERS and function not in _ATOMICS and function not in SEPARATE:
            return self.expand(function, arguments, keywords)

        # The remaining kinds take their arguments in registers.
        if arguments and isinstance(arguments[0], Hash):
            arguments = [self.on_stack(argument) for argument in arguments]
        operands = [self.operand(argument) for argument in _bind_arguments(function, arguments, keywords).values()]
        if len(operands) > 5:
            raise self.error("a BPF subprogram (@separate) takes at most five arguments")
        if function in _ATOMICS:
            return self.compute("atomic", *operands, code=_ATOMICS[function])
        if function in HELPERS:
            result = self.compute("call", *operands, code=HELPERS[function])
            return Ref(arguments[0].value, result) if function is Hash.get else result
        return self.compute("call", *operands, label=_translate(function, 0))

    def construct(self, kind: Any, arguments: list[Any], keywords: dict[str, Any]) -> Ref:
        """Create a Struct on the stack. The fields without an argument are zero."""
        struct = self.clear(self.reserve(kind))
        names = [name for name, *_ in kind._fields_]
        for name, value in (*zip(names, arguments), *keywords.items()):
            self.store(self.member(struct, name), value)
        return struct

    def expand(self, function: Any, arguments: list[Any], keywords: dict[str, Any]) -> Var | Ref | None:
        """Inline a call, and return its result."""
        if not inspect.isfunction(function):
            raise self.error(f"{function} cannot be called from an eBPF program")
        body, assignments = _parse(function)
        outer = self.scope
        place = self.place
        stack = self.stack

        scope = self.scope = _Scope(function, assignments)
        for name, value in _bind_arguments(function, arguments, keywords).items():
            if assignments[name] > 1:
                # The function assigns to this parameter, which must not change the caller's variable.
                value = self.assign(None, value)
                if var := _var_of(value):
                    self.changing.add(var)
            scope.names[name] = value
        self.block(body)
        self.emit("label", label=scope.end)

        self.scope = outer
        self.place = place
        # A returned Struct may be on the function's part of the stack.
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


def _bind_arguments(function: Any, arguments: list[Any], keywords: dict[str, Any]) -> dict[str, Any]:
    bound = _signature(function).bind(*arguments, **keywords)
    bound.apply_defaults()
    return bound.arguments


def _var_of(value: object) -> Var | None:
    """The variable that holds a number or a reference's address; None for a constant."""
    if isinstance(value, Ref):
        return value.base
    return value if isinstance(value, Var) else None
