"""Splits matches and actions into tokens. A token keeps its original text, which error messages quote."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterator
from typing import NamedTuple

from pyovn.core.caches import clearable_cache
from pyovn.logical.constants import BadConstant, Constant, format_constant, parse_constant


class LogicalError(Exception):
    """An invalid match or action; the text is the message for the user."""


class Token(NamedTuple):
    """One lexical element.

    `kind` is the text itself for punctuation. Otherwise it is `id`, `string`, `int`, `$` (address set), `@` (port
    group), `^` (template), `error`, or "" at the end of the input. `name` is the token's value: the identifier, the
    contents of the string, the name of the set, or the error message.
    """

    kind: str
    text: str
    name: str = ""
    constant: Constant | None = None

    def __str__(self) -> str:
        return f"`{self.text}'" if self.kind else "end of input"


END = Token("", "")

_DIGITS = r"(?:[0-9a-zA-Z:]|\.(?!\.))*"
_NUMBER = rf"(?:[0-9]|::|[0-9a-fA-F]+:){_DIGITS}"
_QUAD = r"\d+\.\d+\.\d+\.\d+(?![\w.]|[0-9a-zA-Z:]*::)"
_PATTERN = re.compile(
    r"(?:\s+|//[^\n]*|/\*(?:[^*]|\*(?!/))*\*/)*+"  # white space and comments before a token, or before the end
    r'("(?:[^"\\\n]|\\.)*"?'
    rf"|(?:{_QUAD}|{_NUMBER})(?:/(?![/*]){_DIGITS})?"
    r"|[$@^]?[A-Za-z_][\w.]*"
    r"|/\*[\s\S]*|<->|==|!=|<=|>=|&&|\|\||\.\.|--"
    r"|\S|\Z)"
)

_PUNCTUATION = frozenset(
    (
        "(",
        ")",
        "{",
        "}",
        "[",
        "]",
        "==",
        "!=",
        "<",
        "<=",
        ">",
        ">=",
        "!",
        "&&",
        "||",
        "..",
        ",",
        ";",
        "=",
        "<->",
        "--",
        "-",
        ":",
    )
)
_MESSAGES = {
    "&": "`&' is only valid as part of `&&'.",
    "|": "`|' is only valid as part of `||'.",
    "/": "`/' is only valid as part of `//' or `/*'.",
    ".": "`.' is only valid as part of `..' or a number.",
    "$": "`$' must be followed by a valid identifier.",
    "@": "`@' must be followed by a valid identifier.",
    "^": "`^' must be followed by a valid identifier.",
}


def _string(text: str) -> Token:
    if len(text) < 2 or text[-1] != '"':
        return Token("error", text, "Input ends inside quoted string.")
    if "\\" not in text:
        return Token("string", text, text[1:-1])
    try:
        return Token("string", text, json.loads(text))
    except ValueError:
        escape = next((m for m in re.findall(r"\\(.)", text) if m not in '"\\/bfnrtu'), "u")
        return Token("error", text, f"bad escape \\{escape}")


def _number(text: str) -> Token:
    try:
        return Token("int", text, "", parse_constant(text))
    except BadConstant as error:
        return Token("error", text, str(error))


def _other(text: str) -> Token:
    if text.startswith("/*"):
        return Token("error", text, "`/*' without matching `*/'.")
    if text in _MESSAGES:
        return Token("error", text, _MESSAGES[text])
    if not text.isascii():
        return Token("error", text, f"Invalid byte {text.encode()[0]:#x} in input.")
    return Token("error", text, f"Invalid character `{text}' in input.")


@clearable_cache(1 << 15)
def classify(text: str) -> Token:
    """Convert the text of one token to a `Token`. Cached, because the same tokens occur in many flows."""
    if text in _PUNCTUATION:
        return Token(text, text)
    first = text[0]
    if first == '"':
        return _string(text)
    if re.match(_NUMBER, text):
        return _number(text)
    if first.isascii() and (first.isalpha() or first == "_"):
        return Token("id", text, text)
    if first in "$@^" and len(text) > 1:
        return Token(first, text, text[1:])
    return _other(text)


def tokenize(text: str) -> list[Token]:
    """All tokens of the text, `END` last. Never fails: an invalid token has kind `error`."""
    tokens = [classify(found) for found in _PATTERN.findall(text) if found]
    tokens.append(END)
    return tokens


def spans(text: str) -> Iterator[tuple[Token, int, int]]:
    """Each token with its start and end in the text."""
    for found in _PATTERN.finditer(text):
        if found[1]:
            yield classify(found[1]), *found.span(1)


def respelled(text: str, spell: Callable[[Token], str]) -> str:
    """The text with a new spelling for each token. White space and comments stay."""
    pieces: list[str] = []
    done = 0
    for token, start, end in spans(text):
        pieces += (text[done:start], spell(token))
        done = end
    return "".join(pieces) + text[done:]


class Cursor:
    """A parser's position among the tokens."""

    __slots__ = ("at", "tokens")

    def __init__(self, text: str) -> None:
        self.tokens = tokenize(text)
        self.at = 0

    @property
    def token(self) -> Token:
        return self.tokens[self.at]

    @property
    def kind(self) -> str:
        """The kind of the current token."""
        return self.tokens[self.at].kind

    def peek(self, ahead: int = 1) -> str:
        """The kind of the token that is `ahead` positions after the current one."""
        return self.tokens[min(self.at + ahead, len(self.tokens) - 1)].kind

    def take(self) -> Token:
        """Return the current token and advance."""
        token = self.tokens[self.at]
        if token.kind:
            self.at += 1
        return token

    def match(self, kind: str) -> bool:
        """Advance if the current token is of this kind."""
        if self.tokens[self.at].kind != kind:
            return False
        self.at += 1
        return True

    def match_id(self, name: str) -> bool:
        """Advance if the current token is this identifier."""
        token = self.tokens[self.at]
        if token.kind != "id" or token.name != name:
            return False
        self.at += 1
        return True

    def expect(self, kind: str) -> None:
        """Advance past a token of this kind; raise LogicalError if the current token is of another kind."""
        if not self.match(kind):
            raise self.error(f"expecting `{kind}'")

    def error(self, wanted: str = "") -> LogicalError:
        """A syntax error at the current token. `wanted`, such as "expecting string", is appended to the message."""
        token = self.tokens[self.at]
        if token.kind == "error":
            return LogicalError(token.name)
        if token.kind == "^":
            return LogicalError("Unexpanded template.")
        return LogicalError(f"Syntax error at {token} {wanted}".rstrip() + ".")


def quote(text: str) -> str:
    """Write a string as a quoted literal, with JSON escapes where needed."""
    return (
        f'"{text}"'
        if text.isprintable() and '"' not in text and "\\" not in text
        else json.dumps(text, ensure_ascii=False)
    )


STRING_LITERAL = r'"(?:[^"\\]|\\.)*"'
"""A regular expression for a result of `quote`."""


def unquote(literal: str) -> str:
    """The string that a `STRING_LITERAL` stands for; empty if it has a bad escape."""
    token = _string(literal)
    return token.name if token.kind == "string" else ""


def format_token(token: Token) -> str:
    """The token in its shortest spelling."""
    if token.kind == "error":
        return f"error({quote(token.name)})"
    if token.kind == "string":
        return quote(token.name)
    return format_constant(token.constant) if token.constant else token.text
