"""Parses awk(1), and compiles each construct to a function that takes the running `Program`."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from pyovn.lab.text_tools.awk_values import COMPARISONS, FUNCTIONS, OPERATORS, Program, number, text, truth
from pyovn.lab.text_tools.regex import compile_regex

Value = Callable[[Program], Any]
Work = Callable[[Program], None]

_TOKEN = re.compile(
    r"(?P<blank>(?:[ \t\r]|\\\n|#[^\n"
    r']*)+)|(?P<string>"(?:\\.|[^"\\])*")|(?P<number>\d+(?:\.\d*)?|\.\d+)|(?P<name>[A-Za-z_]\w*)'
    r"|(?P<sign>\+\+|--|\|\||&&|[-+*/%^=!<>]=|!~|[-+*/%^=!<>~?:,;(){}\[\]$\n|])"
)
_REGEX = re.compile(r"/((?:\\.|\[(?:\\.|[^\]\\])*\]|[^/\\\[])*)/")
_BEFORE_DIVISION = re.compile(r"[\w)\]$.\"]")
_ESCAPES = {"n": "\n", "t": "\t", "r": "\r"}
_PLACES = ("name", "field", "item")
MAX_DEPTH = 50


@dataclass(slots=True)
class Rule:
    """`PATTERN { ACTION }`; a range has two patterns."""

    patterns: list[Value | str]
    action: Work
    inside: bool = field(default=False)


@dataclass(slots=True)
class Expression:
    """An expression and, if it can be assigned to, its target: a variable, a field or an array element."""

    value: Value
    kind: str = "value"
    name: str = ""
    index: Value | None = None


def split_tokens(source: str) -> list[tuple[str, str]]:
    """The kinds and texts of the tokens."""
    scanned: list[tuple[str, str]] = []
    at = 0
    while at < len(source):
        after_value = scanned and scanned[-1][0] != "regex" and _BEFORE_DIVISION.match(scanned[-1][1][-1:])
        regex = _REGEX.match(source, at) if not after_value else None
        match = regex or _TOKEN.match(source, at)
        if match is None:
            raise ValueError(f"syntax error at {source[at : at + 20]}")
        at = match.end()
        if regex:
            scanned.append(("regex", regex[1].replace("\\/", "/")))
        elif match.lastgroup != "blank":
            scanned.append((str(match.lastgroup), match[0]))
    return scanned


class Parser:
    """A recursive-descent parser that compiles an awk program into closures."""

    def __init__(self, source: str) -> None:
        self.rest = split_tokens(source)[::-1]
        self.depth = 0

    def _next(self) -> str:
        return self.rest[-1][1] if self.rest and self.rest[-1][0] in ("sign", "name") else ""

    def _accept(self, *signs: str) -> str:
        return self.rest.pop()[1] if self._next() in signs and self.rest else ""

    def _expect(self, sign: str) -> None:
        if not self._accept(sign):
            raise ValueError(f"syntax error: {sign} is missing before {self.rest[-1][1] if self.rest else 'the end'}")

    def _skip(self, *signs: str) -> None:
        while self._accept(*signs):
            pass

    def rules(self) -> list[Rule]:
        """All rules of the program."""
        parsed: list[Rule] = []
        self._skip("\n", ";")
        while self.rest:
            patterns: list[Value | str] = []
            if self._next() in ("BEGIN", "END"):
                patterns = [self.rest.pop()[1]]
            elif self._next() != "{":
                patterns = [self._expression().value]
                if self._accept(","):
                    patterns.append(self._expression().value)
            parsed.append(
                Rule(patterns, self._block() if self._next() == "{" else lambda run: run.print([run.field(0)]))
            )
            self._skip("\n", ";")
        return parsed

    def _block(self) -> Work:
        self._expect("{")
        works: list[Work] = []
        self._skip("\n", ";")
        while not self._accept("}"):
            works.append(self._statement())
            self._skip("\n", ";")

        def work(run: Program) -> None:
            for each in works:
                run.count()
                each(run)

        return work

    def _statement(self) -> Work:
        self.depth += 1
        if self.depth > MAX_DEPTH:
            raise ValueError("the program is nested too deeply")
        self._skip("\n")
        try:
            match self._next():
                case "{":
                    return self._block()
                case "if":
                    return self._if()
                case "while":
                    return self._while()
                case "for":
                    return self._for()
                case "print" | "printf":
                    return self._print(self.rest.pop()[1])
                case "next" | "exit" | "break" | "continue":
                    return self._leave(self.rest.pop()[1])
                case "delete":
                    self.rest.pop()
                    place = self._primary()
                    return lambda run: run.delete(place.name, place.index(run) if place.index else None)
            value = self._expression().value
            return lambda run: (value(run), None)[1]
        finally:
            self.depth -= 1

    def _leave(self, command: str) -> Work:
        status = self._expression().value if command == "exit" and self._next() not in ("", ";", "\n", "}") else None
        return lambda run: run.leave(command, int(number(status(run))) if status else 0)

    def _condition(self) -> Value:
        self._expect("(")
        value = self._expression().value
        self._expect(")")
        return value

    def _if(self) -> Work:
        self.rest.pop()
        condition = self._condition()
        body = self._statement()
        before = list(self.rest)
        self._skip("\n", ";")
        otherwise = self._statement() if self._accept("else") else None
        if otherwise is None:
            self.rest = before

        def work(run: Program) -> None:
            if truth(condition(run)):
                body(run)
            elif otherwise:
                otherwise(run)

        return work

    def _while(self) -> Work:
        self.rest.pop()
        condition = self._condition()
        body = self._statement()
        return lambda run: run.loop(lambda: truth(condition(run)), lambda: body(run))

    def _for(self) -> Work:
        self.rest.pop()
        self._expect("(")
        if len(self.rest) > 2 and self.rest[-2][1] == "in":
            name, _, array = (self.rest.pop()[1] for _ in range(3))
            self._expect(")")
            inner = self._statement()
            return lambda run: run.each(name, array, lambda: inner(run))
        first = self._simple(";")
        condition = self._expression().value if self._next() != ";" else lambda run: 1
        self._expect(";")
        then = self._simple(")")
        body = self._statement()

        def work(run: Program) -> None:
            first(run)
            run.loop(lambda: truth(condition(run)), lambda: body(run), lambda: then(run))

        return work

    def _simple(self, last: str) -> Value:
        value = self._expression().value if self._next() != last else lambda run: None
        self._expect(last)
        return value

    def _print(self, kind: str) -> Work:
        values: list[Value] = []
        while self.rest and self._next() not in (";", "\n", "}", ">", "|"):
            values.append(self._expression(redirect=True).value)
            if not self._accept(","):
                break
        if self._next() in (">", "|"):
            raise ValueError("print: the lab's awk writes to its output only")
        if len(values) == 1 and getattr(values[0], "parts", None):
            values = values[0].parts  # type: ignore[attr-defined]
        if kind == "printf":
            return lambda run: run.out(FUNCTIONS["sprintf"](run, [value(run) for value in values]))
        return lambda run: run.print([value(run) for value in values] or [run.field(0)])

    # Expressions, from the lowest precedence to the highest

    def _expression(self, *, redirect: bool = False) -> Expression:
        self.depth += 1
        if self.depth > MAX_DEPTH:
            raise ValueError("the program is nested too deeply")
        left = self._choice(redirect)
        operator = self._accept("=", "+=", "-=", "*=", "/=", "%=", "^=") if left.kind in _PLACES else ""
        if operator:
            right = self._expression(redirect=redirect).value
            change = OPERATORS.get(operator[0]) if operator != "=" else None
            left = Expression(
                lambda run, left=left: _assign(run, left, change(left.value(run), right(run)) if change else right(run))  # type: ignore[misc]
            )
        self.depth -= 1
        return left

    def _choice(self, redirect: bool) -> Expression:
        condition = self._either(redirect)
        if not self._accept("?"):
            return condition
        yes = self._expression().value
        self._expect(":")
        no = self._expression(redirect=redirect).value
        return Expression(lambda run: yes(run) if truth(condition.value(run)) else no(run))

    def _either(self, redirect: bool) -> Expression:
        left = self._both(redirect)
        while self._accept("||"):
            a = left.value
            b = self._both(redirect).value
            left = Expression(lambda run, a=a, b=b: int(truth(a(run)) or truth(b(run))))  # type: ignore[misc]
        return left

    def _both(self, redirect: bool) -> Expression:
        left = self._member(redirect)
        while self._accept("&&"):
            a = left.value
            b = self._member(redirect).value
            left = Expression(lambda run, a=a, b=b: int(truth(a(run)) and truth(b(run))))  # type: ignore[misc]
        return left

    def _member(self, redirect: bool) -> Expression:
        left = self._match(redirect)
        while self._accept("in"):
            name = self.rest.pop()[1]
            key = left.value
            left = Expression(lambda run, key=key, name=name: int(text(key(run)) in run.arrays.get(name, {})))  # type: ignore[misc]
        return left

    def _match(self, redirect: bool) -> Expression:
        left = self._comparison(redirect)
        while operator := self._accept("~", "!~"):
            constant = self.rest.pop()[1] if self.rest and self.rest[-1][0] == "regex" else None
            wanted = _constant(constant) if constant is not None else self._comparison(redirect).value
            left = _matching(left.value, wanted, negated=operator == "!~")
        return left

    def _comparison(self, redirect: bool) -> Expression:
        left = self._joined(redirect)
        signs = [sign for sign in COMPARISONS if not (redirect and sign == ">")]
        if operator := self._accept(*signs):
            a = left.value
            b = self._joined(redirect).value
            compare = COMPARISONS[operator]
            return Expression(lambda run: int(compare(a(run), b(run))))
        return left

    def _joined(self, redirect: bool) -> Expression:
        """String concatenation."""
        left = self._sum()
        while self.rest and (
            self.rest[-1][0] in ("string", "number") or self._next() in ("$", "(", "!", "-") or self._names_value()
        ):
            a = left.value
            b = self._sum().value
            left = Expression(lambda run, a=a, b=b: text(a(run)) + text(b(run)))  # type: ignore[misc]
        return left

    def _names_value(self) -> bool:
        return self.rest[-1][0] == "name" and self._next() not in ("in", "else", "while")

    def _sum(self) -> Expression:
        return self._binary(("+", "-"), lambda: self._binary(("*", "/", "%"), self._power))

    def _binary(self, signs: tuple[str, ...], inner: Callable[[], Expression]) -> Expression:
        left = inner()
        while operator := self._accept(*signs):
            a = left.value
            b = inner().value
            change = OPERATORS[operator]
            left = Expression(lambda run, a=a, b=b, change=change: change(a(run), b(run)))  # type: ignore[misc]
        return left

    def _power(self) -> Expression:
        if sign := self._accept("!", "-", "+"):
            value = self._power().value
            return Expression(
                lambda run: (
                    int(not truth(value(run))) if sign == "!" else number(value(run)) * (-1 if sign == "-" else 1)
                )
            )
        left = self._step()
        if not self._accept("^"):
            return left
        power = self._power().value
        return Expression(lambda run: OPERATORS["^"](left.value(run), power(run)))

    def _step(self) -> Expression:
        """`++x`, `x++`."""
        before = self._accept("++", "--")
        place = self._primary()
        sign = before or (self._accept("++", "--") if place.kind in _PLACES else "")
        if not sign:
            return place
        by = 1 if sign == "++" else -1
        return Expression(
            lambda run: number(_assign(run, place, number(place.value(run)) + by)) - (0 if before else by)
        )

    def _primary(self) -> Expression:
        if not self.rest:
            raise ValueError("syntax error: the program ends within an expression")
        kind, word = self.rest.pop()
        if kind == "number":
            return Expression(lambda run: float(word))
        if kind == "string":
            content = re.sub(
                r"\\(.)", lambda match: _ESCAPES.get(match[1], match[1] if match[1] in '"\\/' else match[0]), word[1:-1]
            )
            return Expression(lambda run: content)
        if kind == "regex":
            compile_regex(word)
            return Expression(lambda run: int(run.matches(word, run.field(0))))
        if word == "$":
            index = self._step().value
            return Expression(lambda run: run.field(int(number(index(run)))), "field", "", index)
        if word == "(":
            return self._parenthesis()
        if kind == "name":
            return self._name(word)
        raise ValueError(f"syntax error near {word.strip() or 'the end of a line'}")

    def _parenthesis(self) -> Expression:
        """`(a)`, or the list `(a, b)` that `print` takes."""
        values = [self._expression().value]
        while self._accept(","):
            values.append(self._expression().value)
        self._expect(")")
        if len(values) == 1:
            return Expression(values[0])

        def several(run: Program) -> str:
            return "\x1c".join(text(value(run)) for value in values)

        several.parts = values  # type: ignore[attr-defined]
        return Expression(several)

    def _name(self, name: str) -> Expression:
        if self._accept("["):
            keys = [self._expression().value]
            while self._accept(","):
                keys.append(self._expression().value)
            self._expect("]")

            def index(run: Program) -> str:
                return "\x1c".join(text(key(run)) for key in keys)

            return Expression(lambda run: run.arrays.setdefault(name, {}).get(index(run), ""), "item", name, index)
        if name in FUNCTIONS:
            return self._function(name)
        if self._next() == "(" or name in ("getline", "function", "system"):
            raise ValueError(f"{name}: not a function that the lab's awk knows")
        return Expression(lambda run: run.variables.get(name, ""), "name", name)

    def _function(self, name: str) -> Expression:
        arguments: list[Expression] = []
        if self._accept("("):
            while not self._accept(")"):
                constant = bool(self.rest) and self.rest[-1][0] == "regex"
                arguments.append(Expression(_constant(self.rest.pop()[1])) if constant else self._expression())
                self._accept(",")
        elif name != "length":
            raise ValueError(f"{name}: ( is missing")
        function = FUNCTIONS[name]
        if name in ("sub", "gsub"):
            place = (
                arguments[2] if len(arguments) > 2 else Expression(lambda run: run.field(0), "field", "", lambda run: 0)
            )
            return Expression(
                lambda run: _substitute(run, place, function(run, [a.value(run) for a in [*arguments[:2], place]]))
            )
        if name == "split":
            arguments[1] = Expression(_constant(arguments[1].name))
        return Expression(lambda run: function(run, [argument.value(run) for argument in arguments]))


def _constant(content: str) -> Value:
    return lambda run: content


def _matching(subject: Value, wanted: Value, *, negated: bool) -> Expression:
    return Expression(lambda run: int(run.matches(text(wanted(run)), text(subject(run))) != negated))


def _assign(run: Program, place: Expression, value: Any) -> Any:
    if place.kind == "name":
        run.variables[place.name] = value
    elif place.index is not None and place.kind == "item":
        run.arrays.setdefault(place.name, {})[text(place.index(run))] = value
    elif place.index is not None:
        run.set_field(int(number(place.index(run))), text(value))
    return value


def _substitute(run: Program, place: Expression, result: tuple[str, int]) -> int:
    if result[1]:
        _assign(run, place, result[0])
    return result[1]
