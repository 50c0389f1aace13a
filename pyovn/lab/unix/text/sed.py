"""sed(1): the commands `s`, `d`, `p`, `q`, `a`, `i`, `c`, `y`, `=`, and groups of them.

A script cannot run programs or write files.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field

from pyovn.lab.unix.shell.arguments import parse
from pyovn.lab.unix.text.regex import Match, Regex, compile_regex
from pyovn.lab.unix.text.tool import Input

_ADDRESS = re.compile(r"\s*(?:(?P<line>\d{1,9})|(?P<last>\$)|/(?P<regex>(?:\\.|[^/\\])*)/)")
_FLAGS = re.compile(r"[gpIi0-9]*")

Address = int | str | Regex
"""A line's number, `$`, or a pattern."""


@dataclass(slots=True)
class Command:
    """One sed command with its addresses."""

    addresses: list[Address]
    negated: bool
    name: str
    regex: Regex | None = None
    text: str = ""
    flags: str = ""
    body: list[Command] = field(default_factory=list)
    inside: bool = False
    """Whether a range of lines has begun and not ended."""


def sed(words: list[str], given: Input) -> tuple[str, int]:
    """Edit lines; `-i` writes the files instead of printing."""
    backup = next((word[2:] for word in words if word.startswith("-i")), "")
    words = ["-i" if word.startswith("-i") else word for word in words]
    arguments = parse(words, "nEriu", "ef", {"quiet": "n", "regexp-extended": "E", "expression": "e", "in-place": "i"})
    chosen = arguments.given
    names = arguments.operands
    scripts = [*arguments.every.get("e", ()), *map(given.read, arguments.every.get("f", ()))] or [
        names.pop(0) if names else ""
    ]
    reader = _Reader("\n".join(scripts), bool(chosen.keys() & {"E", "r"}))
    commands = reader.commands()
    if "i" in chosen:
        for name, text in given.texts(names):
            given.write(name + backup, text)
            given.write(name, _edit(commands, text, quiet="n" in chosen))
        return "", 0
    return _edit(commands, given.text(names), quiet="n" in chosen), 0


class _Reader:
    def __init__(self, text: str, extended: bool) -> None:
        self.text = text
        self.extended = extended
        self.at = 0

    def commands(self) -> list[Command]:
        """The commands up to the end, or a closing brace."""
        parsed: list[Command] = []
        while True:
            while self.text[self.at : self.at + 1] and self.text[self.at] in " \t\n;":
                self.at += 1
            if self.at >= len(self.text) or self.text[self.at] == "}":
                self.at += 1
                return parsed
            parsed.append(self._command())

    def _command(self) -> Command:
        addresses: list[Address] = []
        while len(addresses) < 2 and (match := _ADDRESS.match(self.text, self.at)):
            self.at = match.end()
            if match["line"]:
                addresses.append(int(match["line"]))
            elif match["last"]:
                addresses.append("$")
            else:
                addresses.append(self._regex(match["regex"].replace("\\/", "/")))
            if not self.text.startswith(",", self.at):
                break
            self.at += 1
        while self.text[self.at : self.at + 1] in (" ", "!"):
            self.at += 1
        negated = "!" in self.text[max(self.at - 2, 0) : self.at]
        command = Command(addresses, negated, self.text[self.at : self.at + 1])
        self.at += 1
        if command.name in ("s", "y"):
            self._substitution(command)
        elif command.name == "{":
            command.body = self.commands()
        elif command.name in ("a", "i", "c"):
            end = self.text.find("\n", self.at + 2)
            end = len(self.text) if end < 0 else end
            command.text = self.text[self.at : end].removeprefix("\\").strip()
            self.at = end
        elif command.name not in ("d", "p", "q", "="):
            raise ValueError(f"{command.name or 'the end'}: not a command that the lab's sed knows")
        return command

    def _regex(self, pattern: str) -> Regex:
        return compile_regex(pattern, extended=self.extended)

    def _substitution(self, command: Command) -> None:
        mark = self.text[self.at : self.at + 1]
        parts: list[str] = []
        while len(parts) < 2:
            begin = self.at = self.at + 1
            while self.at < len(self.text) and self.text[self.at] != mark:
                self.at += 1 + (self.text[self.at] == "\\")
            if self.at >= len(self.text):
                raise ValueError(f"unterminated `{command.name}' command")
            parts.append(self.text[begin : self.at].replace(f"\\{mark}", mark))
        flags = _FLAGS.match(self.text, self.at + 1)
        assert flags is not None
        command.flags, self.at = flags[0], flags.end()
        command.text = parts[1]
        if command.name == "y" and len(parts[0]) != len(parts[1]):
            raise ValueError("strings for `y' command are different lengths")
        fold = "i" in command.flags.lower()
        command.regex = compile_regex(parts[0], extended=self.extended, fold=fold) if command.name == "s" else None
        if command.name == "y":
            command.flags = parts[0]


@dataclass(slots=True)
class _Line:
    text: str
    number: int
    last: bool
    before: list[str] = field(default_factory=list)
    after: list[str] = field(default_factory=list)
    deleted: bool = False
    over: bool = False


def _edit(commands: list[Command], text: str, *, quiet: bool) -> str:
    lines = text.splitlines()
    result: list[str] = []
    for number, content in enumerate(lines, 1):
        line = _Line(content, number, number == len(lines))
        _run(commands, line)
        result += [*line.before, *([] if line.deleted or quiet else [line.text]), *line.after]
        if line.over:
            break
    return "".join(f"{line}\n" for line in result)


def _run(commands: list[Command], line: _Line) -> None:
    for command in commands:
        if _selected(command, line) != command.negated:
            _do(command, line)
        if line.deleted or line.over:
            return


def _selected(command: Command, line: _Line) -> bool:
    """Whether the command's addresses select this line."""
    if len(command.addresses) < 2:
        return all(_at(address, line) for address in command.addresses)
    first, last = command.addresses
    if command.inside:
        command.inside = not _at(last, line) and not (isinstance(last, int) and line.number > last)
        return True
    if _at(first, line):
        command.inside = not (isinstance(last, int) and line.number >= last)
        return True
    return False


def _at(address: Address, line: _Line) -> bool:
    if isinstance(address, int):
        return line.number == address
    return line.last if isinstance(address, str) else address.search(line.text) is not None


def _do(command: Command, line: _Line) -> None:
    match command.name:
        case "s":
            assert command.regex is not None
            which = int("".join(filter(str.isdecimal, command.flags))[:6] or 1)
            line.text, count = replaced(
                command.regex, command.text, line.text, first=which, everywhere="g" in command.flags
            )
            if count and "p" in command.flags:
                line.before.append(line.text)
        case "y":
            line.text = line.text.translate(str.maketrans(command.flags, command.text))
        case "{":
            _run(command.body, line)
        case "p":
            line.before.append(line.text)
        case "=":
            line.before.append(str(line.number))
        case "d":
            line.deleted = True
        case "q":
            line.over = True
        case "a":
            line.after.append(command.text)
        case "i":
            line.before.append(command.text)
        case "c":
            line.before.append(command.text)
            line.deleted = True


def replaced(regex: Regex, by: str, text: str, *, first: int = 1, everywhere: bool = False) -> tuple[str, int]:
    r"""Replace the matches from number `first` on.

    Returns the text and the number of replacements. `&` and `\\1` insert matched text.
    """
    result: list[str] = []
    at = seen = count = 0
    while at <= len(text) and (hit := regex.search(text, at)):
        seen += 1
        if seen >= first:
            result += [text[at : hit.start()], _filled(by, hit)]
            count += 1
        else:
            result.append(text[at : hit.end()])
        at = hit.end()
        if hit.end() == hit.start():
            result.append(text[at : at + 1])
            at += 1
        if count and not everywhere:
            break
    return "".join(result) + text[at:], count


def _filled(by: str, found: Match) -> str:
    def part(mark: re.Match[str]) -> str:
        character = mark[1] or "0"
        return (
            found.group(int(character)) if character.isdecimal() else {"n": "\n", "t": "\t"}.get(character, character)
        )

    return re.sub(r"\\(.)|&", part, by)
