"""Parses awk(1), and compiles each construct to a function that takes the running `Program`.

There is no syntax tree. A method of `Parser` consumes the tokens of one construct, and returns a closure that calls
the closures of the construct's parts.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum, auto
from typing import Any, NamedTuple

from pyovn.lab.unix.text.awk_values import COMPARISONS, FUNCTIONS, OPERATORS, Program, number, text, truth
from pyovn.lab.unix.text.regex import compile_regex

Value = Callable[[Program], Any]
Statement = Callable[[Program], object]
"""A compiled statement. Its result is ignored, so a `Value` is a statement too."""

_TOKEN = re.compile(
    r"(?P<blank>(?:[ \t\r]|\\\n|#[^\n]*)+)"
    r'|(?P<string>"(?:\\.|[^"\\])*")'
    r"|(?P<number>\d+(?:\.\d*)?|\.\d+)"
    r"|(?P<name>[A-Za-z_]\w*)"
    r"|(?P<sign>\+\+|--|\|\||&&|[-+*/%^=!<>]=|!~|[-+*/%^=!<>~?:,;(){}\[\]$\n|])"
)
_REGEX = re.compile(r"/((?:\\.|\[(?:\\.|[^\]\\])*\]|[^/\\\[])*)/")
_BEFORE_DIVISION = re.compile(r"[\w)\]$.\"]")
_ESCAPES = {"n": "\n", "t": "\t", "r": "\r", '"': '"', "\\": "\\", "/": "/"}
_SUBSEP = "\x1c"
"""Joins the subscripts of `array[a, b]`."""
MAX_DEPTH = 50


class Token(NamedTuple):
    kind: str
    """The name of a group of `_TOKEN`, or "regex"."""
    text: str


class Target(Enum):
    """The kinds of expression that can be assigned to."""

    VARIABLE = auto()
    FIELD = auto()
    ELEMENT = auto()


@dataclass(slots=True)
class Rule:
    """`PATTERN { ACTION }`; a range has two patterns."""

    patterns: list[Value | str]
    action: Statement
    inside: bool = False
    """Whether the range has begun, and not ended yet."""


@dataclass(slots=True)
class Expression:
    """An expression and, if it can be assigned to, its target: a variable, a field or an array element."""

    value: Value
    target: Target | None = None
    name: str = ""
    """The name of the variable or array."""
    index: Value | None = None
    """The number of the field, or the subscript of the element."""


@dataclass(slots=True)
class _ValueList:
    """Values separated by commas. `print` takes them singly; elsewhere they form one subscript."""

    values: list[Value]

    def __call__(self, run: Program) -> str:
        return _SUBSEP.join(text(value(run)) for value in self.values)


def split_tokens(source: str) -> list[Token]:
    tokens: list[Token] = []
    at = 0
    while at < len(source):
        # A slash is a division after an operand, and starts a regular expression elsewhere.
        is_after_operand = tokens and _ends_operand(tokens[-1])
        regex = None if is_after_operand else _REGEX.match(source, at)
        match = regex or _TOKEN.match(source, at)
        if match is None:
            raise ValueError(f"syntax error at {source[at : at + 20]}")

        at = match.end()
        if regex:
            tokens.append(Token("regex", regex[1].replace("\\/", "/")))
        elif match.lastgroup != "blank":
            tokens.append(Token(str(match.lastgroup), match[0]))
    return tokens


def _ends_operand(token: Token) -> bool:
    return token.kind != "regex" and _BEFORE_DIVISION.match(token.text[-1]) is not None


class Parser:
    """A recursive-descent parser that compiles an awk program into closures."""

    def __init__(self, source: str) -> None:
        self.tokens = split_tokens(source)[::-1]
        """The remaining tokens, with the next one last."""
        self.depth = 0

    def _peek_kind(self) -> str:
        return self.tokens[-1].kind if self.tokens else ""

    def _peek(self) -> str:
        """The next token if it is an operator, punctuation or a name; otherwise an empty string."""
        return self.tokens[-1].text if self._peek_kind() in ("sign", "name") else ""

    def _take(self) -> str:
        """Consume the next token, and return its text."""
        return self.tokens.pop().text

    def _accept(self, *signs: str) -> str:
        """Consume and return the next token if it is one of these; otherwise return an empty string."""
        return self._take() if self._peek() in signs else ""

    def _expect(self, sign: str) -> None:
        if not self._accept(sign):
            following = self.tokens[-1].text if self.tokens else "the end"
            raise ValueError(f"syntax error: {sign} is missing before {following}")

    def _skip(self, *signs: str) -> None:
        while self._accept(*signs):
            pass

    def rules(self) -> list[Rule]:
        """All rules of the program."""
        rules: list[Rule] = []
        self._skip("\n", ";")
        while self.tokens:
            patterns: list[Value | str] = []
            if self._peek() in ("BEGIN", "END"):
                patterns = [self._take()]
            elif self._peek() != "{":
                patterns = [self._expression().value]
                if self._accept(","):
                    patterns.append(self._expression().value)
            action = self._block() if self._peek() == "{" else _print_record
            rules.append(Rule(patterns, action))
            self._skip("\n", ";")
        return rules

    def _block(self) -> Statement:
        self._expect("{")
        statements: list[Statement] = []
        self._skip("\n", ";")
        while not self._accept("}"):
            statements.append(self._statement())
            self._skip("\n", ";")

        def execute(run: Program) -> None:
            for statement in statements:
                run.count()
                statement(run)

        return execute

    def _statement(self) -> Statement:
        self.depth += 1
        if self.depth > MAX_DEPTH:
            raise ValueError("the program is nested too deeply")
        self._skip("\n")
        try:
            match self._peek():
                case "{":
                    return self._block()
                case "if":
                    return self._if()
                case "while":
                    return self._while()
                case "for":
                    return self._for()
                case "print" | "printf":
                    return self._print(self._take())
                case "next" | "exit" | "break" | "continue":
                    return self._jump(self._take())
                case "delete":
                    self.tokens.pop()
                    place = self._primary()
                    return lambda run: run.delete(place.name, place.index(run) if place.index else None)
            return self._expression().value
        finally:
            self.depth -= 1

    def _jump(self, command: str) -> Statement:
        """The rest of `next`, `exit`, `break` or `continue`."""
        if command != "exit" or self._peek() in ("", ";", "\n", "}"):
            return lambda run: run.leave(command, 0)
        status = self._expression().value
        return lambda run: run.leave(command, int(number(status(run))))

    def _condition(self) -> Value:
        self._expect("(")
        value = self._expression().value
        self._expect(")")
        return value

    def _if(self) -> Statement:
        self.tokens.pop()
        condition = self._condition()
        body = self._statement()

        # Look for `else` behind the separators, and put them back if there is none.
        before = list(self.tokens)
        self._skip("\n", ";")
        otherwise = self._statement() if self._accept("else") else None
        if otherwise is None:
            self.tokens = before

        def execute(run: Program) -> None:
            if truth(condition(run)):
                body(run)
            elif otherwise:
                otherwise(run)

        return execute

    def _while(self) -> Statement:
        self.tokens.pop()
        condition = self._condition()
        body = self._statement()
        return lambda run: run.loop(lambda: truth(condition(run)), lambda: body(run))

    def _for(self) -> Statement:
        self.tokens.pop()
        self._expect("(")
        if len(self.tokens) > 2 and self.tokens[-2].text == "in":
            name = self._take()
            self._take()
            array = self._take()
            self._expect(")")
            inner = self._statement()
            return lambda run: run.each(name, array, lambda: inner(run))

        initialize = self._for_clause(";")
        condition = self._for_clause(";")
        update = self._for_clause(")")
        body = self._statement()

        def execute(run: Program) -> None:
            initialize(run)
            run.loop(lambda: truth(condition(run)), lambda: body(run), lambda: update(run))

        return execute

    def _for_clause(self, terminator: str) -> Value:
        """One of the three clauses of `for`, with its terminator. An empty clause is true."""
        value = _constant(1) if self._peek() == terminator else self._expression().value
        self._expect(terminator)
        return value

    def _print(self, kind: str) -> Statement:
        values: list[Value] = []
        while self.tokens and self._peek() not in (";", "\n", "}", ">", "|"):
            values.append(self._expression(redirect=True).value)
            if not self._accept(","):
                break
        if self._peek() in (">", "|"):
            raise ValueError("print: the lab's awk writes to its output only")

        if len(values) == 1 and isinstance(values[0], _ValueList):
            values = values[0].values
        if kind == "printf":
            return lambda run: run.out(FUNCTIONS["sprintf"](run, [value(run) for value in values]))
        return lambda run: run.print([value(run) for value in values] or [run.field(0)])

    # Expressions, from the lowest precedence to the highest

    def _expression(self, *, redirect: bool = False) -> Expression:
        """An expression, which may be an assignment. With `redirect`, `>` ends it instead of comparing."""
        self.depth += 1
        if self.depth > MAX_DEPTH:
            raise ValueError("the program is nested too deeply")

        left = self._conditional(redirect)
        if left.target and (operator := self._accept("=", "+=", "-=", "*=", "/=", "%=", "^=")):
            right = self._expression(redirect=redirect)
            if operator != "=":
                right = _operation(OPERATORS[operator[0]], left, right)
            left = _assignment(left, right)
        self.depth -= 1
        return left

    def _conditional(self, redirect: bool) -> Expression:
        condition = self._or(redirect)
        if not self._accept("?"):
            return condition
        yes = self._expression().value
        self._expect(":")
        no = self._expression(redirect=redirect).value
        return Expression(lambda run: yes(run) if truth(condition.value(run)) else no(run))

    def _or(self, redirect: bool) -> Expression:
        left = self._and(redirect)
        while self._accept("||"):
            left = _logical_or(left, self._and(redirect))
        return left

    def _and(self, redirect: bool) -> Expression:
        left = self._in(redirect)
        while self._accept("&&"):
            left = _logical_and(left, self._in(redirect))
        return left

    def _in(self, redirect: bool) -> Expression:
        left = self._match(redirect)
        while self._accept("in"):
            left = _membership_test(left, self._take())
        return left

    def _match(self, redirect: bool) -> Expression:
        left = self._comparison(redirect)
        while operator := self._accept("~", "!~"):
            if self._peek_kind() == "regex":
                pattern = _constant(self._take())
            else:
                pattern = self._comparison(redirect).value
            left = _regex_test(left.value, pattern, negated=operator == "!~")
        return left

    def _comparison(self, redirect: bool) -> Expression:
        left = self._concatenation()
        signs = [sign for sign in COMPARISONS if not (redirect and sign == ">")]
        operator = self._accept(*signs)
        if not operator:
            return left
        right = self._concatenation()
        compare = COMPARISONS[operator]
        return Expression(lambda run: int(compare(left.value(run), right.value(run))))

    def _concatenation(self) -> Expression:
        left = self._sum()
        while self._is_before_operand():
            left = _concatenate(left, self._sum())
        return left

    def _is_before_operand(self) -> bool:
        kind = self._peek_kind()
        if kind == "name":
            return self._peek() not in ("in", "else", "while")
        return kind in ("string", "number") or self._peek() in ("$", "(", "!", "-")

    def _sum(self) -> Expression:
        left = self._product()
        while operator := self._accept("+", "-"):
            left = _operation(OPERATORS[operator], left, self._product())
        return left

    def _product(self) -> Expression:
        left = self._power()
        while operator := self._accept("*", "/", "%"):
            left = _operation(OPERATORS[operator], left, self._power())
        return left

    def _power(self) -> Expression:
        """A unary operator or `^`. Both group from the right."""
        if sign := self._accept("!", "-", "+"):
            operand = self._power().value
            if sign == "!":
                return Expression(lambda run: int(not truth(operand(run))))
            factor = -1 if sign == "-" else 1
            return Expression(lambda run: number(operand(run)) * factor)

        base = self._increment()
        if not self._accept("^"):
            return base
        return _operation(OPERATORS["^"], base, self._power())

    def _increment(self) -> Expression:
        """`++x`, `x++`, `--x` or `x--`."""
        operator = self._accept("++", "--")
        is_prefix = bool(operator)
        operand = self._primary()
        if not is_prefix and operand.target:
            operator = self._accept("++", "--")
        if not operator:
            return operand
        change = 1 if operator == "++" else -1

        def increment(run: Program) -> float:
            new_value = number(operand.value(run)) + change
            _assign(run, operand, new_value)
            return new_value if is_prefix else new_value - change

        return Expression(increment)

    def _primary(self) -> Expression:
        if not self.tokens:
            raise ValueError("syntax error: the program ends within an expression")
        kind, word = self.tokens.pop()
        if kind == "number":
            return Expression(_constant(float(word)))
        if kind == "string":
            content = re.sub(r"\\(.)", lambda escape: _ESCAPES.get(escape[1], escape[0]), word[1:-1])
            return Expression(_constant(content))
        if kind == "regex":
            compile_regex(word)  # Report an invalid expression before the program runs.
            return Expression(lambda run: int(run.matches(word, run.field(0))))
        if word == "$":
            return _field(self._increment().value)
        if word == "(":
            return self._parenthesis()
        if kind == "name":
            return self._name(word)
        raise ValueError(f"syntax error near {word.strip() or 'the end of a line'}")

    def _expression_list(self, terminator: str) -> list[Value]:
        values = [self._expression().value]
        while self._accept(","):
            values.append(self._expression().value)
        self._expect(terminator)
        return values

    def _parenthesis(self) -> Expression:
        """`(a)`, or the list `(a, b)` that `print` takes."""
        values = self._expression_list(")")
        if len(values) == 1:
            return Expression(values[0])
        return Expression(_ValueList(values))

    def _name(self, name: str) -> Expression:
        """An array element, a function call or a variable."""
        if self._accept("["):
            subscript = _ValueList(self._expression_list("]"))
            return _element(name, subscript)
        if name in FUNCTIONS:
            return self._function(name)
        if self._peek() == "(" or name in ("getline", "function", "system"):
            raise ValueError(f"{name}: not a function that the lab's awk knows")
        return Expression(lambda run: run.variables.get(name, ""), Target.VARIABLE, name)

    def _function(self, name: str) -> Expression:
        arguments: list[Expression] = []
        if self._accept("("):
            while not self._accept(")"):
                if self._peek_kind() == "regex":
                    arguments.append(Expression(_constant(self._take())))
                else:
                    arguments.append(self._expression())
                self._accept(",")
        elif name != "length":
            raise ValueError(f"{name}: ( is missing")

        if name in ("sub", "gsub"):
            return _substitution(name, arguments)
        if name == "split":
            # The function gets the array's name instead of a value.
            arguments[1] = Expression(_constant(arguments[1].name))
        function = FUNCTIONS[name]
        return Expression(lambda run: function(run, [argument.value(run) for argument in arguments]))


def _print_record(run: Program) -> None:
    """The action of a rule that has only a pattern."""
    run.print([run.field(0)])


def _constant(value: str | float) -> Value:
    return lambda run: value


def _field(index: Value) -> Expression:
    return Expression(lambda run: run.field(int(number(index(run)))), Target.FIELD, index=index)


def _element(name: str, subscript: Value) -> Expression:
    def read(run: Program) -> Any:
        array = run.arrays.setdefault(name, {})
        return array.get(subscript(run), "")

    return Expression(read, Target.ELEMENT, name, subscript)


def _operation(operator: Callable[[Any, Any], Any], left: Expression, right: Expression) -> Expression:
    return Expression(lambda run: operator(left.value(run), right.value(run)))


def _concatenate(left: Expression, right: Expression) -> Expression:
    return Expression(lambda run: text(left.value(run)) + text(right.value(run)))


def _logical_or(left: Expression, right: Expression) -> Expression:
    return Expression(lambda run: int(truth(left.value(run)) or truth(right.value(run))))


def _logical_and(left: Expression, right: Expression) -> Expression:
    return Expression(lambda run: int(truth(left.value(run)) and truth(right.value(run))))


def _membership_test(key: Expression, array: str) -> Expression:
    return Expression(lambda run: int(text(key.value(run)) in run.arrays.get(array, {})))


def _regex_test(subject: Value, pattern: Value, *, negated: bool) -> Expression:
    def test(run: Program) -> int:
        is_match = run.matches(text(pattern(run)), text(subject(run)))
        return int(is_match != negated)

    return Expression(test)


def _assignment(left: Expression, right: Expression) -> Expression:
    return Expression(lambda run: _assign(run, left, right.value(run)))


def _substitution(name: str, arguments: list[Expression]) -> Expression:
    """`sub` or `gsub`, which changes its third argument or `$0`, and returns the number of replacements."""
    subject = arguments[2] if len(arguments) > 2 else _field(_constant(0))

    def substitute(run: Program) -> Any:
        values = [argument.value(run) for argument in (*arguments[:2], subject)]
        result, replacements = FUNCTIONS[name](run, values)
        if replacements:
            _assign(run, subject, result)
        return replacements

    return Expression(substitute)


def _assign(run: Program, place: Expression, value: Any) -> Any:
    """Store a value in a variable, an array element or a field, and return it."""
    if place.target is Target.VARIABLE:
        run.variables[place.name] = value
    elif place.index is not None and place.target is Target.ELEMENT:
        array = run.arrays.setdefault(place.name, {})
        array[text(place.index(run))] = value
    elif place.index is not None:
        field_number = int(number(place.index(run)))
        run.set_field(field_number, text(value))
    return value
