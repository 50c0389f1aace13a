"""GNU long and short options, one at a time, for all programs."""

from __future__ import annotations

from pyovn.cli.client import CommandError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Container, Mapping, Sequence

    Known = Mapping[str, bool | None]
    """Options by name, and whether each takes a value; None means an optional value after `=`."""

SHORT = {
    "h": "help", "V": "version", "t": "timeout", "u": "unixctl", "v": "verbose", "p": "private-key", "c": "certificate",
    "C": "ca-cert", "f": "format", "d": "data",
}  # fmt: skip
"""The short options that most programs share, and their long names."""


def next_option(
    known: Known, argv: list[str], at: int, short: Mapping[str, str] = SHORT, additions: Container[str] = ()
) -> tuple[str, str | bool, int]:
    """Parse the option at index `at`; returns its full name, its value (True for a flag), and the next index. An
    abbreviation matches one of `additions` only if it matches no other option, so that added options never make an
    abbreviation ambiguous.
    """
    given = argv[at]
    if not given.startswith("--"):
        return _short_option(known, argv, at, short)
    word, equals, value = given[2:].partition("=")
    name = _whole_name(known, word, given, additions)
    valued = known[name]
    if valued is True and not equals:
        if at + 1 == len(argv):
            raise WrongOption("needs", name, given)
        return name, argv[at + 1], at + 2
    if valued is False and equals:
        raise WrongOption("takes none", name, given)
    return name, value if equals else True, at + 1


def _short_option(known: Known, argv: list[str], at: int, short: Mapping[str, str]) -> tuple[str, str | bool, int]:
    """Parse a short option: -tSECS or -t SECS. Flags may be combined (-hV)."""
    letter = argv[at][1]
    rest = argv[at][2:]
    name = short.get(letter, "")
    if name not in known:
        raise WrongOption("unknown", letter, "")
    if known[name] is None:
        return name, rest or True, at + 1
    if known[name] is False:
        if rest:
            argv[at] = "-" + rest
        return name, True, at if rest else at + 1
    if rest:
        return name, rest, at + 1
    if at + 1 == len(argv):
        raise WrongOption("needs", letter, "")
    return name, argv[at + 1], at + 2


def _whole_name(known: Known, word: str, given: str, additions: Container[str]) -> str:
    """The full name of an option or unambiguous prefix."""
    candidates = [word] if word in known else [name for name in known if name.startswith(word)]
    candidates = [name for name in candidates if name not in additions] or candidates
    if not candidates:
        raise WrongOption("unknown", word, given)
    if len(candidates) > 1:
        raise WrongOption("ambiguous", word, given, candidates)
    return candidates[0]


class OptionError(CommandError, ValueError):
    """An invalid command line; the text goes to stderr after the program's name."""


class WrongOption(OptionError):
    """An unknown or misused option; `given` is empty for a single letter."""

    def __init__(self, fault: str, name: str, given: str, likely: list[str] | None = None) -> None:
        self.fault = fault
        self.name = name
        self.given = given
        self.likely = likely or []
        super().__init__(self.wording(getopt=True))

    def wording(self, *, getopt: bool) -> str:
        """The error message, worded like getopt's or like that of the ctl programs that have a daemon mode."""
        given = self.given or self.name
        if self.fault == "needs":
            if getopt and not self.given:
                return f"option requires an argument -- '{self.name}'"
            return f"option '{'--' + self.name if self.given else '-' + self.name}' requires an argument"
        if self.fault == "takes none":
            return f"option '{'--' + self.name if getopt else given}' doesn't allow an argument"
        if self.fault == "ambiguous" and getopt:
            likely = " ".join(f"'--{name}'" for name in self.likely)
            return f"option '{given}' is ambiguous; possibilities: {likely}"
        return f"invalid option -- '{self.name}'" if getopt and not self.given else f"unrecognized option '{given}'"


def getopt(
    known: Known, short: Mapping[str, str], arguments: Sequence[str], *, stop_at_operand: bool = False
) -> tuple[list[tuple[str, str]], list[str]]:
    """Parse a command line into (option, value) pairs in order, and operands. Flags have the value "". Options may
    follow operands.
    """
    argv = list(arguments)
    at = 0
    given = []
    operands = []
    while at < len(argv) and argv[at] != "--":
        if argv[at].startswith("-") and argv[at] != "-":
            name, value, at = next_option(known, argv, at, short)
            given.append((name, "" if value is True else str(value)))
        elif stop_at_operand:
            return given, argv[at:]
        else:
            operands.append(argv[at])
            at += 1
    return given, operands + argv[at + 1 :]
