"""Splits a shell script into words and operators, and reads its here-documents."""

from __future__ import annotations

import re
from dataclasses import dataclass


class Incomplete(ValueError):
    """The script ends in the middle of a command, so more lines are needed."""


@dataclass(slots=True)
class Token:
    """A word as typed, or an operator."""

    text: str
    operator: bool = False
    here: str = ""
    """The text of the here-document that this operator begins."""


_BLANK = re.compile(r"(?:[ \t\r]|\\\n)+")
_OPERATOR = re.compile(r"\d*(?:<<<|<<-|<<|>>|>&|<&|>\||<>|<|>)|&>>|&>|&&|\|\||\|&|;;|[;&|()\n]")
_PARENTHESIZED = re.compile(r"(?=\(\()|[A-Za-z_]\w*\+?=(?=\()")
"""The text before a parenthesis that is part of a word, as in `((i++))` and `names=(a b)`."""
_BEGINS_HERE = ("<<", "<<-")
_ENDS_WORD = " \t\r\n;&|<>()"


def tokens(text: str) -> list[Token]:
    """The tokens of a script. Raises `Incomplete` if the script ends inside a quote or a here-document."""
    scanned: list[Token] = []
    waiting: list[Token] = []
    at = 0
    while at < len(text):
        blank = _BLANK.match(text, at)
        if blank:
            at = blank.end()
        elif text[at] == "#":
            at = _end_of_line(text, at)
        elif opening := _PARENTHESIZED.match(text, at):
            end = skip(text, opening.end())
            scanned.append(Token(text[at:end]))
            at = end
        elif operator := _OPERATOR.match(text, at):
            at = operator.end()
            scanned.append(Token(operator[0], operator=True))
            if operator[0] == "\n":
                at = _read_here(text, at, waiting)
                waiting = []
        else:
            end = end_of_word(text, at)
            scanned.append(Token(text[at:end]))
            if len(scanned) > 1 and scanned[-2].operator and scanned[-2].text in _BEGINS_HERE:
                waiting.append(scanned[-2])
                waiting[-1].here = scanned[-1].text
            at = end
    if waiting:
        raise Incomplete(f"the here-document that ends with {waiting[0].here} is not terminated")
    return scanned


def _end_of_line(text: str, at: int) -> int:
    end = text.find("\n", at)
    return len(text) if end < 0 else end


def _read_here(text: str, at: int, waiting: list[Token]) -> int:
    """Read the bodies of the here-documents that the previous line opened.

    Returns the offset of the next command line.
    """
    for token in waiting:
        last = token.here.replace("'", "").replace('"', "").replace("\\", "")
        lines: list[str] = []
        while at < len(text):
            end = _end_of_line(text, at)
            line = text[at:end].removesuffix("\r")
            at = end + 1
            if token.text == "<<-":
                line = line.lstrip("\t")
            if line == last:
                break
            lines.append(f"{line}\n")
        else:
            raise Incomplete(f"the here-document that ends with {last} is not terminated")
        token.here = "".join(lines)
    return at


def end_of_word(text: str, at: int) -> int:
    """Where the word that begins at `at` ends."""
    while at < len(text) and text[at] not in _ENDS_WORD:
        at = skip(text, at)
    return at


def skip(text: str, at: int) -> int:
    """The end of the item at `at`: one character, a quoted string or a substitution."""
    here = text[at]
    if here == "\\":
        if at + 1 >= len(text):
            raise Incomplete("the line after the final \\ is missing")
        return at + 2
    if here == "'":
        return _find(text, "'", at + 1)
    if here == "`":
        return _until(text, at + 1, "`", "")
    if here == '"':
        return _until(text, at + 1, '"', "$`")
    if text.startswith(("$(", "$'"), at):
        return _until(text, at + 2, ")" if text[at + 1] == "(" else "'", "$`'\"(" if text[at + 1] == "(" else "")
    if text.startswith("${", at):
        return _until(text, at + 2, "}", "$`'\"")
    if here == "(":
        return _until(text, at + 1, ")", "$`'\"(")
    return at + 1


def _find(text: str, mark: str, at: int) -> int:
    end = text.find(mark, at)
    if end < 0:
        raise Incomplete(f"a quote ({mark}) is open")
    return end + 1


def _until(text: str, at: int, last: str, opens: str) -> int:
    """The end of a construct that `last` closes. The characters in `opens` begin nested constructs."""
    while at < len(text) and text[at] != last:
        at = skip(text, at) if text[at] in opens or text[at] == "\\" else at + 1
    if at >= len(text):
        raise Incomplete(f"the closing {last} is missing")
    return at + 1
