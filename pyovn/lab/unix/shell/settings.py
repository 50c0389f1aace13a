"""The builtins that change the shell's variables, arguments and options."""

from __future__ import annotations

import re

from pyovn.lab.unix.shell.arguments import leading, unsupported
from pyovn.lab.unix.shell.interpreter import Builtin, Interpreter
from pyovn.lab.unix.shell.streams import Streams

_ASSIGNMENT = re.compile(r"([A-Za-z_]\w*)(?:=(.*))?", re.DOTALL)
OPTIONS = {"e": "errexit", "f": "noglob", "u": "nounset", "x": "xtrace"}
SIGNALS = ("HUP", "INT", "QUIT", "TERM", "1", "2", "3", "15")
"""Signals that a simulated shell never receives, so their traps never run."""


def declarer(flags: str, implied: str = "") -> Builtin:
    """Create `declare`, `export`, `local` or `readonly`.

    `flags` has the option letters that it accepts, and `implied` the options that are always on. As for `declare`, `x`
    exports, `r` makes read-only, and `g` is global.
    """

    def program(shell: Interpreter, words: list[str], streams: Streams) -> int:
        options = leading(words, flags)
        if not options.operands:
            raise unsupported("listing variables")
        if "local" in implied.split() and not shell.frames:
            streams.err.append("sh: local: can only be used in a function\n")
            return 1
        for word in options.operands:
            _declare(shell, word, {*options.every, *implied.split()})
        return 0

    return program


def _declare(shell: Interpreter, word: str, flags: set[str]) -> None:
    match = _ASSIGNMENT.fullmatch(word)
    if match is None:
        raise ValueError(f"{word}: not a valid identifier")
    name, value = match.groups()
    if shell.frames and "g" not in flags and name not in shell.frames[-1]:
        shell.frames[-1][name] = shell.variables.remove(name)
    if "A" in flags:
        shell.variables.associative.add(name)
    if value is not None:
        shell.variables[name] = value
    if "x" in flags:
        shell.exported.add(name)
    if "r" in flags:
        shell.variables.readonly.add(name)


def unset(shell: Interpreter, words: list[str], streams: Streams) -> int:
    """`unset [-f|-v] NAME…`: remove variables or functions."""
    options = leading(words, "fv")
    for name in options.operands:
        if "[" in name:
            name = shell.expansion.stored_name(name)
        elif "f" not in options:
            shell.variables.associative.discard(name)
        if "f" not in options and shell.variables.remove(name):
            shell.exported.discard(name)
        elif "v" not in options:
            shell.functions.pop(name, None)
    return 0


def read(shell: Interpreter, words: list[str], streams: Streams) -> int:
    """`read`: read a line into variables; the last variable gets the rest of the line.

    The input is never a terminal, so `-p`, `-s` and `-t` have no effect.
    """
    options = leading(words, "rs", "apt")
    variables = shell.variables
    line = streams.stdin.pop(0) if streams.stdin else ""
    if "\\" in line and "r" not in options:
        raise unsupported("a backslash in the input without -r")
    names = options.operands
    text = line.removesuffix("\n")
    fields = variables.split(text.strip(variables.blanks))[::2]
    fields = fields if fields[-1] else fields[:-1]
    if "a" in options:
        variables.remove(options.given["a"])
        variables.update({f"{options.given['a']}[{number}]": field for number, field in enumerate(fields)})
    elif not names:
        variables["REPLY"] = text
    elif len(fields) > len(names):
        text = text.strip(variables.blanks)
        fields = variables.split(text, len(names) - 1)[::2] if names[1:] else [text]
    for name, field in zip(names, [*fields, *[""] * len(names)]):
        variables[name] = field
    return int(not line.endswith("\n"))


def take_options(words: list[str], chosen: set[str], others: str = "") -> list[str]:
    """Apply leading options such as `-eu`, `+x` and `-o pipefail` to `chosen`, the set of active option names.

    Returns the remaining words. The option letters in `others` are accepted too, and are stored as letters.
    """
    rest = list(words)
    while rest and re.fullmatch(r"[-+][a-zA-Z]+", rest[0]):
        sign, *letters = list(rest.pop(0))
        for letter in letters:
            name = rest.pop(0) if letter == "o" and rest else OPTIONS.get(letter, letter)
            if name not in (*OPTIONS.values(), "pipefail", *others):
                option = letter if name == letter else f"{letter} {name}"
                raise unsupported(f"the option {sign}{option}")
            if sign == "-":
                chosen.add(name)
            else:
                chosen.discard(name)
    if rest and rest[0].startswith("--") and rest[0] != "--":
        raise unsupported(f"the option {rest[0]}")
    return rest


def set_options(shell: Interpreter, words: list[str], streams: Streams) -> int:
    """`set`: change shell options, and then the positional parameters."""
    if not words:
        raise unsupported("listing variables")
    if rest := take_options(words, shell.expansion.options):
        shell.set_arguments(rest[rest[0] == "--" :])
    return 0


def trap(shell: Interpreter, words: list[str], streams: Streams) -> int:
    """`trap COMMANDS EXIT`: run the commands when the shell exits."""
    operands = leading(words, "").operands
    if not operands:
        raise unsupported("listing traps")
    action, *conditions = operands if operands[1:] else ["-", *operands]
    for condition in (each.upper().removeprefix("SIG") for each in conditions):
        if condition in ("EXIT", "0"):
            shell.at_exit = "" if action == "-" else action
        elif condition not in SIGNALS:
            raise unsupported(f"the condition {condition}")
    return 0


SETTINGS: dict[str, Builtin] = {
    "declare": declarer("aAgrx"),
    "export": declarer("", "g x"),
    "local": declarer("aArx", "local"),
    "read": read,
    "readonly": declarer("aA", "g r"),
    "set": set_options,
    "trap": trap,
    "unset": unset,
}
