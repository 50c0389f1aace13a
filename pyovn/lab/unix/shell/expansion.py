"""Expands the words of a shell script: variables, `$(…)`, `$((…))`, quotes, braces and file names."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from fnmatch import translate
from itertools import product

from pyovn.lab.unix.shell.arguments import unsupported
from pyovn.lab.unix.shell.arithmetic import calculate
from pyovn.lab.unix.shell.outcome import TooMuch
from pyovn.lab.unix.shell.tokens import skip, tokens
from pyovn.lab.unix.shell.variables import Variables

QUOTED, TYPED, FOUND, BREAK = "quoted", "typed", "found", "break"
"""The kinds of pieces in a word. QUOTED is literal. TYPED is unquoted text, subject to globbing. FOUND is an unquoted
expansion, also subject to field splitting. BREAK is the space between two words of `"$@"` or `"${NAME[@]}"`.
"""

HOME = "/root"
MAX_WORDS = 10_000
MAX_TRIMMED = 10_000
MAX_CHARACTERS = 1_000_000
"""The maximum length of a value, of a here-document, and of all words of a command together."""

_PLAIN = re.compile(r"[^'\"\\$`]+")
_PLAIN_WITHIN_QUOTES = re.compile(r"[^\\$`]+")
_NAME = re.compile(r"[A-Za-z_]\w*|[0-9@*#?$!-]")
_BRACED = re.compile(r"(?P<size>#?)(?P<name>[A-Za-z_]\w*(?:\[[^\]]*\])?|\d+|[@*#?$!-])(?P<rest>.*)", re.DOTALL)
_WHOLE_ARRAY = re.compile(r"(?P<what>[#!]?)(?P<name>[A-Za-z_]\w*)\[[@*]\]")
_ALL_WORDS = re.compile(r"\$@|\$\{(?:@|(?P<array>!?[A-Za-z_]\w*\[@\]))\}")
_KEYED = re.compile(r"(\[[^\]]*\])=(.*)", re.DOTALL)
_INSTEAD = re.compile(r"(:?)([-=+?])(.*)", re.DOTALL)
_SLICE = re.compile(r":\s*(-?\d+)(?::(\d+))?")
_REPLACE = re.compile(r"(//?)((?:\\.|[^/\\])+)(?:/(.*))?", re.DOTALL)
_BRACES = re.compile(r"(?<!\$)\{(?:([^{},\s'\"=]*(?:,[^{},\s'\"=]*)+)|(-?\d{1,9})\.\.(-?\d{1,9}))\}")
_OTHER_RANGE = re.compile(r"(?<!\$)\{(?:[a-zA-Z]\.\.[a-zA-Z]|-?\d+\.\.-?\d+\.\.-?\d+)\}")
_OF_BASH = (
    "BASH_REMATCH", "BASH_SOURCE", "BASHPID", "EPOCHREALTIME", "EPOCHSECONDS", "EUID", "FUNCNAME", "LINENO",
    "PIPESTATUS", "PPID", "RANDOM", "SECONDS", "UID", "-", "_",
)  # fmt: skip
"""Variables that bash sets automatically and the lab does not. Reading one is an error, so that a script does not
silently get an empty value.
"""
_CHARACTER_CLASS = re.compile(r"\[:[a-z]+:\]")
_NUMBERED_ESCAPE = re.compile(r"[xuUc1-7].*|0[0-7]")
_ONLY_INPUT = re.compile(r"\s*<\s*[^\s<]+\s*")
_OTHER_HOME = re.compile(r"~(?:root|[+-])(?=/|$)")
_SPECIAL = re.compile(r"([*?[])")
_ESCAPES = {"n": "\n", "t": "\t", "r": "\r", "0": "\0", "a": "\a", "b": "\b", "e": "\x1b", "f": "\f", "v": "\v"}


@dataclass(slots=True)
class Expansion:
    """Expands words with a shell's variables."""

    output: Callable[[str], str]
    """Runs a script and returns its output."""
    matching: Callable[[re.Pattern[str]], list[str]]
    """Returns the file names that match a glob pattern."""
    variables: Variables
    arguments: list[str] = field(default_factory=list)
    """The positional parameters, `$@`."""
    options: set[str] = field(default_factory=set)
    """The shell's options, keyed by names for `set -o`."""

    def words(self, typed: tuple[str, ...]) -> list[str]:
        """Fully expand the words of a command into its arguments."""
        expanded: list[str] = []
        for word in typed:
            for part in braces(word):
                expanded += self._word(part)
            if len(expanded) > MAX_WORDS:
                raise TooMuch(f"a command has more than {MAX_WORDS} words")
        _limited(expanded)
        return expanded

    def text(self, typed: str) -> str:
        """Expand a word without field splitting or globbing, as for the value of an assignment."""
        return _limited([text for text, _ in self._pieces(_home(typed))])

    def document(self, typed: str) -> str:
        """Expand the text of a here-document, or text within double quotes."""
        return _limited([text for text, _ in self._quoted(typed)])

    def pattern(self, typed: str) -> re.Pattern[str]:
        """Compile a word into a `case` pattern. Quoted characters match literally."""
        return compile_glob(self.glob(typed))

    def glob(self, typed: str) -> str:
        """Expand a word into a glob pattern in which the quoted characters are escaped."""
        return "".join(_SPECIAL.sub(r"[\1]", text) if kind == QUOTED else text for text, kind in self._pieces(typed))

    def assign(self, target: str, typed: str) -> None:
        """`NAME=WORD`, `NAME+=WORD`, `NAME[KEY]=WORD` or `NAME=(WORD…)`."""
        name = target.removesuffix("+")
        adds = target.endswith("+")
        if not typed.startswith("("):
            name = self.stored_name(name)
            self.variables[name] = _limited([self.variables.get(name, "") if adds else "", self.text(typed)])
            return
        elements = self.variables.elements(name) if adds else {}
        for word in (token.text for token in tokens(typed[1:-1]) if not token.operator):
            if keyed := _KEYED.fullmatch(word):
                elements[self._key(name, keyed[1][1:-1])] = self.text(keyed[2])
            elif name in self.variables.associative:
                raise unsupported("a value without a key in an associative array")
            else:
                numbered = enumerate(self.words((word,)), _end_of(elements))
                elements |= {str(number): value for number, value in numbered}
        self.variables.remove(name)
        self.variables.update({f"{name}[{key}]": value for key, value in elements.items()})

    # Arrays: each element is a variable `NAME[KEY]`.

    def stored_name(self, typed: str) -> str:
        """The key in `variables` for `NAME` or `NAME[SUBSCRIPT]`."""
        name, bracket, rest = typed.partition("[")
        return self.variables.stored_name(name, self._key(name, rest[:-1]) if bracket else "0")

    def _key(self, name: str, subscript: str) -> str:
        """Expand a subscript. That of an indexed array is arithmetic, and counts from the end if it is negative."""
        if subscript in ("@", "*"):
            raise unsupported(f"this use of {name}[{subscript}]")
        key = self.text(subscript)
        if name in self.variables.associative:
            return key
        number = calculate(key, self.variables)
        if number < 0:
            number += _end_of(self.variables.elements(name))
        if number < 0:
            raise ValueError(f"{name}: bad array subscript")
        return str(number)

    def _whole(self, array: re.Match[str]) -> list[str]:
        """Expand a whole array: its values, its keys with `!`, or its length with `#`."""
        elements = self.variables.elements(array["name"])
        return {"": list(elements.values()), "!": list(elements), "#": [str(len(elements))]}[array["what"]]

    def _word(self, typed: str) -> list[str]:
        if typed.startswith('"${') and typed.endswith('[@]}"') and (array := _WHOLE_ARRAY.fullmatch(typed[3:-2])):
            return self._whole(array)
        return self.arguments if typed in ('"$@"', '"${@}"') else self._fields(typed)

    def _fields(self, word: str) -> list[str]:
        fields: list[list[tuple[str, str]]] = []
        going_on = False
        for text, kind in self._pieces(_home(word)):
            if kind == BREAK:
                going_on = False
                continue
            parts = self.variables.split(text) if kind == FOUND else [text]
            for part, delimiter in zip(parts[::2], [*parts[1::2], ""]):
                if part or kind != FOUND or (delimiter.strip() and not going_on):
                    if not going_on:
                        fields.append([])
                    fields[-1].append((part, kind))
                    going_on = True
                going_on = going_on and not delimiter
        return [name for pieces in fields for name in self._names(pieces)]

    def _names(self, pieces: list[tuple[str, str]]) -> list[str]:
        """Apply globbing to a word: the matching file names, or the word itself if none match."""
        literal = "".join(text for text, _ in pieces)
        if "noglob" not in self.options and any(kind != QUOTED and _SPECIAL.search(text) for text, kind in pieces):
            pattern = "".join(_SPECIAL.sub(r"[\1]", text) if kind == QUOTED else text for text, kind in pieces)
            return self.matching(compile_glob(pattern)) or [literal]
        return [literal]

    def _pieces(self, text: str) -> Iterator[tuple[str, str]]:
        """Split a word into expanded pieces, each with its kind."""
        at = 0
        while at < len(text):
            plain = _PLAIN.match(text, at)
            end = plain.end() if plain else skip(text, at)
            here = text[at:end]
            if plain:
                yield here, TYPED
            elif here[0] == "'":
                yield here[1:-1], QUOTED
            elif here[0] == '"':
                yield from self._quoted(here[1:-1])
                yield "", QUOTED
            elif here[0] == "\\":
                yield here[1:].removeprefix("\n"), QUOTED
            elif here.startswith("$'"):
                yield re.sub(r"\\(0[0-7]|.)", _unescaped, here[2:-1]), QUOTED
            elif text.startswith(('$"', "$["), at):
                raise unsupported(f"{text[at : at + 2]}…")
            else:
                value, end = self._value(text, at)
                yield value, FOUND
            at = end

    def _quoted(self, text: str) -> Iterator[tuple[str, str]]:
        """The pieces of a text within double quotes."""
        at = 0
        while at < len(text):
            if every := _ALL_WORDS.match(text, at):
                array = _WHOLE_ARRAY.fullmatch(every["array"] or "")
                for number, word in enumerate(self._whole(array) if array else self.arguments):
                    if number:
                        yield " ", BREAK
                    yield word, QUOTED
                at = every.end()
                continue
            plain = _PLAIN_WITHIN_QUOTES.match(text, at)
            if plain:
                value = plain[0]
                end = plain.end()
            elif text[at] == "\\":
                end = at + 2
                value = (
                    text[at:end].removeprefix("\\").removeprefix("\n")
                    if text[at + 1 : end] in '$`"\\\n'
                    else text[at:end]
                )
            else:
                value, end = self._value(text, at)
            yield value, QUOTED
            at = end

    def _value(self, text: str, at: int) -> tuple[str, int]:
        """Expand the substitution that begins with `$` or a backquote. Returns its value and its end."""
        if text[at] == "`":
            end = skip(text, at)
            return self.output(re.sub(r"\\([$`\\])", r"\1", text[at + 1 : end - 1])).rstrip("\n"), end
        if text.startswith("$((", at) and text[skip(text, at) - 2] == ")":
            end = skip(text, at)
            return str(calculate(self.document(text[at + 3 : end - 2]), self.variables)), end
        if text.startswith("$(", at):
            end = skip(text, at)
            script = text[at + 2 : end - 1]
            if _ONLY_INPUT.fullmatch(script):
                script = f"cat {script}"
            return self.output(script).rstrip("\n"), end
        if text.startswith("${", at):
            end = skip(text, at)
            return self._braced(text[at + 2 : end - 1]), end
        name = _NAME.match(text, at + 1)
        return ("$", at + 1) if name is None else (self._variable_value(name[0]), name.end())

    def _variable_value(self, name: str) -> str:
        if name in ("*", "@"):
            return (self.variables.get("IFS", " ")[:1] if name == "*" else " ").join(self.arguments)
        value = self.variables.get(name, self.variables.get(f"{name}[0]"))
        if value is None and name.partition("[")[0] in _OF_BASH:
            raise unsupported(f"${name}")
        if value is None and "nounset" in self.options:
            raise ValueError(f"{name}: unbound variable")
        return value or ""

    def _braced(self, inner: str) -> str:
        """`${NAME}` with an operator."""
        if array := _WHOLE_ARRAY.fullmatch(inner):
            separator = self.variables.get("IFS", " ")[:1] if inner.endswith("[*]") else " "
            return separator.join(self._whole(array))
        match = _BRACED.fullmatch(inner)
        if match is None or (match["size"] and match["rest"]):
            raise ValueError(f"${{{inner}}}: bad substitution")
        name = self.stored_name(match["name"])
        rest = match["rest"]
        value = self.variables.get(name)
        if instead := _INSTEAD.fullmatch(rest):
            return self._instead(name, instead[2], instead[3], given=bool(value) if instead[1] else value is not None)
        value = self._variable_value(name)
        if match["size"]:
            return str(len(value))
        if rest.startswith(("/#", "/%")) or (rest and name in ("*", "@")):
            raise unsupported(f"${{{inner}}}")
        if part := _SLICE.fullmatch(rest):
            start = int(part[1])
            if start < -len(value):
                return ""
            return value[start:][: int(part[2]) if part[2] else None]
        if rest[:1] in ("#", "%"):
            return self._trimmed(value, rest)
        if other := _REPLACE.fullmatch(rest):
            return self._replaced(value, other[2], self.text(other[3] or ""), everywhere=other[1] == "//")
        if rest:
            raise ValueError(f"${{{inner}}}: bad substitution")
        return value

    def _instead(self, name: str, operator: str, word: str, *, given: bool) -> str:
        """Expand `${NAME-WORD}`, `${NAME+WORD}`, `${NAME=WORD}` or `${NAME?WORD}`."""
        if operator == "+":
            return self.text(word) if given else ""
        if given:
            return self.variables[name]
        text = self.text(word)
        if operator == "?":
            raise ValueError(f"{name}: {text or 'parameter not set'}")
        if operator == "=":
            self.variables[name] = text
        return text

    def _trimmed(self, value: str, rest: str) -> str:
        """Remove the shortest (`#`, `%`) or longest (`##`, `%%`) matching prefix or suffix."""
        if len(value) > MAX_TRIMMED:
            raise TooMuch(f"a pattern is matched against more than {MAX_TRIMMED} characters")
        longest = rest[1:2] == rest[0]
        pattern = self.pattern(rest[1 + longest :])
        sizes = range(len(value), -1, -1) if longest else range(len(value) + 1)
        for size in sizes:
            if rest[0] == "#" and pattern.match(value[:size]):
                return value[size:]
            if rest[0] == "%" and pattern.match(value[len(value) - size :]):
                return value[: len(value) - size]
        return value

    def _replaced(self, value: str, typed: str, text: str, *, everywhere: bool) -> str:
        wanted = self.text(typed)
        if _SPECIAL.search(typed):
            raise ValueError(f"${{…/{typed}/…}}: the lab replaces plain text only")
        return value.replace(wanted, text, -1 if everywhere else 1)


def _limited(texts: list[str]) -> str:
    """Concatenate the texts; raise if they exceed `MAX_CHARACTERS`."""
    if sum(map(len, texts)) > MAX_CHARACTERS:
        raise TooMuch(f"its words have more than {MAX_CHARACTERS} characters")
    return "".join(texts)


def compile_glob(pattern: str) -> re.Pattern[str]:
    if named := _CHARACTER_CLASS.search(pattern):
        raise unsupported(f"the character class {named[0]}")
    return re.compile(translate(re.sub(r"(?<!\[)\[\^", "[!", pattern)))


def _unescaped(escape: re.Match[str]) -> str:
    """The character for a backslash and its letter in `$'…'`."""
    if _NUMBERED_ESCAPE.fullmatch(escape[1]):
        raise unsupported(f"the escape {escape[0]} in $'…'")
    return _ESCAPES.get(escape[1], escape[1])


def _end_of(elements: dict[str, str]) -> int:
    """The number after the last key of an indexed array."""
    return max(map(int, elements), default=-1) + 1


def _home(word: str) -> str:
    if other := _OTHER_HOME.match(word):
        raise unsupported(other[0])
    return HOME + word[1:] if word == "~" or word.startswith("~/") else word


def braces(word: str) -> list[str]:
    """Brace expansion of `{a,b}` and `{1..3}`. A list with `=` is an OVSDB map, and is not expanded."""
    parts = [[word[begin:end]] for begin, end in _between(word)]
    if "=" in word:
        return [word]
    if any(mark in word for mark in "'\"\\"):
        if _BRACES.search(_unquoted_text(word)):
            raise unsupported(f"braces beside quotes: {word}")
        return [word]
    if _BRACES.search(_BRACES.sub("", word)):
        raise unsupported(f"nested braces: {word}")
    if other := _OTHER_RANGE.search(word):
        raise unsupported(f"the range {other[0]}")
    choices = [_choices(match) for match in _BRACES.finditer(word)]
    count = 1
    for some in choices:
        count *= len(some)
    if count > MAX_WORDS:
        raise TooMuch(f"{word} stands for more than {MAX_WORDS} words")
    woven = [part for pair in zip(parts, [*choices, [""]]) for part in pair]
    return ["".join(some) for some in product(*woven)]


def _unquoted_text(word: str) -> str:
    """A word with a space in place of each quoted string and substitution."""
    text = ""
    at = 0
    while at < len(word):
        end = skip(word, at)
        text += word[at] if end == at + 1 else " "
        at = end
    return text


def _between(word: str) -> Iterator[tuple[int, int]]:
    """The (start, end) offsets of the text before, between and after the brace expressions."""
    at = 0
    for match in _BRACES.finditer(word):
        yield at, match.start()
        at = match.end()
    yield at, len(word)


def _choices(match: re.Match[str]) -> list[str]:
    if match[1] is not None:
        return match[1].split(",")
    first = int(match[2])
    last = int(match[3])
    if abs(last - first) > MAX_WORDS:
        raise TooMuch(f"{match[0]} stands for more than {MAX_WORDS} words")
    width = max((len(end) for end in (match[2], match[3]) if re.match(r"-?0\d", end)), default=0)
    return [
        str(number).zfill(width)
        for number in range(first, last + (1 if last >= first else -1), 1 if last >= first else -1)
    ]
