"""A fix is a command whose words may be blanks or guesses. `why`, `problems` and `doctor` all print fixes by the rules
of this module:

- A guess is printed with its reason (`guesses_of`).
- A fix that joins tenants or networks has no guess. Its guessed words become blanks, and its comment names the likely
  values.
- A fix is not printed if no value can work for one of its blanks (`offered`).
- A fix is one line, whatever its names contain.

A fix is a value, and only `line_of` and `labelled` make text of it: an f-string raises `TypeError`. Its words are
strings. Join a blank or a guess to other text with `+`, because an f-string loses its kind.
"""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from typing import Any, NamedTuple

from pyovn.core.listing import some_of
from pyovn.core.printable import printable
from pyovn.core.value import Value

NBCTL = "ovn-nbctl"
_PLAIN_ATOM = re.compile(r"[\w.-]+")
_PLAIN_SETTING = re.compile(r"[\w.,:-]+")
_CONTROL = re.compile(r"[\x00-\x1f\x7f-\x9f\u2028\u2029]")
"""The characters that can end a line or control a terminal."""


class Word(str):
    """A text of which some parts are blanks or guesses."""

    parts: tuple[str, ...]

    def __add__(self, other: str) -> str:
        return joined("", (self, other))

    def __radd__(self, other: str) -> str:
        return joined("", (other, self))


class Blank(Word):
    """A placeholder for a value that only the user knows, such as `MAC`.

    `choices` has all values that can work, if they are known.
    """

    choices: tuple[str, ...] | None

    def __new__(cls, name: str, choices: Collection[str] | None = None) -> Blank:
        blank = super().__new__(cls, name)
        blank.choices = None if choices is None else tuple(sorted(choices))
        return blank


class Guess(Word):
    """A value that no row states.

    `blank` is its placeholder, and `reason` completes the sentence "VALUE is a guess: …".
    """

    blank: str
    reason: str

    def __new__(cls, value: str, blank: str, reason: str) -> Guess:
        guess = super().__new__(cls, value)
        guess.blank = blank
        guess.reason = reason
        return guess


class Variable(str):
    """A word that the shell expands, such as `$EDITOR`. It is printed without quotes."""


def _parts(text: str) -> tuple[str, ...]:
    return text.parts if type(text) is Word else (text,)


def joined(separator: str, texts: Iterable[str]) -> str:
    """Like `separator.join(texts)`, but blanks and guesses keep their kind."""
    parts: list[str] = []
    for number, text in enumerate(texts):
        if number and separator:
            parts.append(separator)
        parts += _parts(text)
    line = "".join(parts)
    if not any(isinstance(part, Word) for part in parts):
        return line
    word = Word(line)
    word.parts = tuple(parts)
    return word


def with_blanks(text: str, *names: str) -> str:
    """A text in which these placeholders are blanks."""
    pieces = re.split(rf"\b({'|'.join(map(re.escape, names))})\b", text)
    return joined("", (Blank(piece) if piece in names else piece for piece in pieces))


def _rewritten(text: str, rewrite: Callable[[str], str]) -> str:
    """Apply a function to each part of a text that is not a blank."""
    parts: list[str] = []
    for part in _parts(text):
        if isinstance(part, Blank):
            parts.append(part)
        elif isinstance(part, Guess):
            parts.append(Guess(rewrite(part), part.blank, part.reason))
        else:
            parts.append(rewrite(part))
    return joined("", parts)


def _in_quotes(text: str) -> str:
    escaped = _rewritten(text, lambda part: json.dumps(part, ensure_ascii=False)[1:-1])
    return joined("", ('"', escaped, '"'))


def atom(text: str) -> str:
    """Quote a string as a value for `set` and `add`."""
    return text if _PLAIN_ATOM.fullmatch(text) else _in_quotes(text)


def address_atom(text: str) -> str:
    """Like `atom`, but a blank gets quotes too. A column's value needs them if it has a colon, as a MAC or IPv6 address
    has.
    """
    return _in_quotes(text) if blanks_of([text]) else atom(text)


class Need(Value, frozen=True):
    """A change that would let the traffic pass."""


class Rebind(Need, frozen=True):
    """Request the host that has the port's interface."""

    port: str
    host: str


class Rewrite(Need, frozen=True):
    """Let a cloud write a row again, because the row contradicts the cloud's own data."""

    method: str
    """The action that makes the cloud do so."""


class Details(NamedTuple):
    """All that a fix has besides its words."""

    host: str = ""
    """The machine on which to run the command: its name, or a description if there are several or it is not known.
    Empty for the machine on which the tool runs. A `Guess` if the name rests on a host's own statement.
    """
    is_host_implied: bool = False
    """Whether the text around the command tells its host, so that its comment need not."""
    advice: str = ""
    """A comment for the end of the line."""
    notes: tuple[str, ...] = ()
    guess: str = ""
    """The reason why the whole command is a guess, although each of its words is known."""
    joins: bool = False
    """Whether the command links switches, routers or physical networks."""
    need: Need | None = None
    """The command's purpose, for a cloud that has its own commands."""
    is_northbound: bool = False
    """Whether the command, or the alternative in its advice, changes the northbound database. A cloud may revert such a
    change.
    """
    change: tuple[str, ...] | None = None
    """The arguments of `ovn-nbctl` that have the same effect, if they differ from the command's own."""
    shell: str = ""
    """Further text for the shell that follows the words, such as a pipe."""
    then: tuple[Fix, ...] = ()
    """Further commands for the same machine, each of which runs if the one before it has succeeded."""


class Fix:
    """A command that would repair a fault. One without words has only advice."""

    __slots__ = ("details", "words")

    def __init__(self, words: Iterable[object], **settings: Any) -> None:
        details = Details(**settings)
        texts = tuple(word if isinstance(word, str) else str(word) for word in words)
        if not details.host.isprintable():
            details = details._replace(host=_rewritten(details.host, printable))
        if details.joins:
            texts, details = _without_guesses(texts, details)
        self.words: tuple[str, ...] = texts
        """The program and its arguments."""
        self.details: Details = details

    def _identity(self) -> tuple[object, ...]:
        details = self.details
        return self.words, details.host, details.advice, details.shell, details.then

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Fix) and self._identity() == other._identity()

    def __hash__(self) -> int:
        return hash(self._identity())

    def __repr__(self) -> str:
        return f"Fix({line_of(self)!r})"

    def __str__(self) -> str:
        raise TypeError(f"{self!r} would lose its blanks and guesses as a string; print it with line_of or labelled")

    @property
    def steps(self) -> tuple[Fix, ...]:
        """This command alone, and those that follow it."""
        return (self.but(then=()), *self.details.then) if self.details.then else (self,)

    def but(self, **settings: Any) -> Fix:
        """The same command with other details."""
        return Fix(self.words, **self.details._asdict() | settings)

    def rewritten(self, rewrite: Callable[[str], str]) -> Fix:
        """The same command, with a function applied to the text of each word."""
        change = self.details.change
        if change is not None:
            change = tuple(_rewritten(word, rewrite) for word in change)
        words = (_rewritten(word, rewrite) for word in self.words)
        then = tuple(step.rewritten(rewrite) for step in self.details.then)
        changed = {"change": change, "advice": rewrite(self.details.advice), "then": then}
        return Fix(words, **self.details._asdict() | changed)

    @property
    def program(self) -> str:
        return self.words[0] if self.words else ""

    @property
    def is_nbctl(self) -> bool:
        return self.program == NBCTL

    @property
    def change(self) -> tuple[str, ...] | None:
        """The arguments of `ovn-nbctl` that have the effect of this command.

        None if there are none, or if they are not known.
        """
        if self.details.change is None and self.is_nbctl and self.details.is_northbound:
            return self.words[1:]
        return self.details.change

    @property
    def is_testable(self) -> bool:
        """Whether the command's effect can be tried on a copy of the northbound database."""
        return self.change is not None and not blanks_of(self.change)


def _marked_parts(texts: Iterable[Fix | str]) -> Iterator[Word]:
    for text in texts:
        if isinstance(text, Fix):
            yield from _marked_parts((*text.words, *text.details.then))
        elif type(text) is Word:
            yield from _marked_parts(text.parts)
        elif isinstance(text, Word):
            yield text


def _without_guesses(words: Sequence[str], details: Details) -> tuple[tuple[str, ...], Details]:
    """Replace each guess by its blank, and name it in the advice instead."""
    hints = [f"{part.blank} may be {part}: {part.reason}" for part in _marked_parts(words) if isinstance(part, Guess)]
    advice = "; ".join(filter(None, dict.fromkeys([*hints, details.advice])))
    blanked = []
    for word in words:
        parts = (Blank(part.blank) if isinstance(part, Guess) else part for part in _parts(word))
        blanked.append(joined("", parts))
    return tuple(blanked), details._replace(advice=advice)


def comments_of(fix: Fix) -> Iterator[str]:
    """The host of a fix, the values of its blanks, and its advice."""
    if fix.details.host and not fix.details.is_host_implied:
        yield f"on {fix.details.host}"
    choices = {str(part): part.choices for part in _marked_parts([fix]) if isinstance(part, Blank) and part.choices}
    for name, values in choices.items():
        yield f"{name} is one of {some_of(values)}" if len(values) > 1 else f"{name} can only be {values[0]}"
    yield from (step.details.advice for step in fix.steps if step.details.advice)


def _for_shell(word: str) -> str:
    if isinstance(word, Variable):
        return word
    if not _CONTROL.search(word):
        return shlex.quote(word)
    # The result has no further quote, so it is one word also for a shell that lacks $'…'.
    escaped = (char if char.isprintable() and char not in "'\\" else _in_octal(char) for char in word)
    return f"$'{''.join(escaped)}'"


def _in_octal(char: str) -> str:
    return "".join(f"\\{byte:03o}" for byte in char.encode(errors="replace"))


def line_of(fix: Fix) -> str:
    """A fix for the shell, with its host, the values of its blanks and its advice as a comment.

    The caller prints its guesses too. `labelled` has them in the same line.
    """
    commands = commands_of(fix)
    comment = printable("; ".join(comments_of(fix)))
    return f"{commands}  # {comment}".lstrip() if comment else commands


def commands_of(fix: Fix) -> str:
    """A fix for the shell, without its comment."""
    return " && ".join(" ".join(map(_for_shell, step.words)) + step.details.shell for step in fix.steps)


def parse_line(line: str) -> Fix:
    """The fix in a line that a trusted daemon of this machine has sent. Its whole comment becomes advice."""
    text, _, advice = line.partition("  # ")
    try:
        words = shlex.split(text)
    except ValueError:
        return only_advice(line)
    return Fix(words, advice=advice, is_northbound=words[:1] == [NBCTL])


def labelled(fix: Fix | None) -> str:
    """A fix for an output that has only one line for it: with its guesses as a comment, or empty if it may not be
    printed.
    """
    if fix is None or not offered([fix]):
        return ""
    return "  # ".join([line_of(fix), *guesses_of([fix])])


def blanks_of(texts: Iterable[Fix | str]) -> tuple[str, ...]:
    """The placeholders in some fixes or words."""
    return tuple(dict.fromkeys(str(part) for part in _marked_parts(texts) if isinstance(part, Blank)))


def guesses_of(fixes: Collection[Fix]) -> tuple[str, ...]:
    """A sentence for each guess on which some fixes, or the choice of their machines, rest."""
    machines = [fix.details.host for fix in fixes]
    sentences = [*_guesses_in_commands(fixes), *_guessed_values(machines)]
    return tuple(dict.fromkeys(map(printable, sentences)))


def _guesses_in_commands(fixes: Collection[Fix]) -> list[str]:
    whole_commands = [step.details.guess for fix in fixes for step in fix.steps if step.details.guess]
    return [*whole_commands, *_guessed_values(fixes)]


def _guessed_values(texts: Iterable[Fix | str]) -> list[str]:
    return [f"{part} is a guess: {part.reason}" for part in _marked_parts(texts) if isinstance(part, Guess)]


def notes_of(fixes: Iterable[Fix]) -> list[str]:
    """The notes of some fixes, without repetitions."""
    return list(dict.fromkeys(note for fix in fixes for note in fix.details.notes))


def offered(fixes: Sequence[Fix]) -> tuple[Fix, ...]:
    """The commands of a fix if it may be printed, and otherwise none."""
    has_hopeless_blank = any(isinstance(part, Blank) and part.choices == () for part in _marked_parts(fixes))
    joins_by_guess = any(fix.details.joins and fix.details.guess for fix in fixes)
    return () if has_hopeless_blank or joins_by_guess else tuple(fixes)


def is_testable(fixes: Sequence[Fix]) -> bool:
    """Whether there are commands, and all can be tried on a copy of the databases."""
    return bool(fixes) and all(fix.is_testable for fix in fixes)


def is_certain(fixes: Sequence[Fix]) -> bool:
    """Whether there are commands, and none needs a value from the user or rests on a guess.

    A cloud's command may still have a blank that its note explains, and the machine may be a guess.
    """
    has_blanks = any(blanks_of([fix]) and not fix.is_testable for fix in fixes)
    return bool(fixes) and not has_blanks and not _guesses_in_commands(fixes)


def northbound_changes(fixes: Iterable[Fix]) -> list[Fix]:
    """Those of some fixes that change the northbound database, directly or through a cloud."""
    return [fix for fix in fixes if fix.details.is_northbound]


def as_seen_on(host: str, fix: Fix) -> Fix:
    """A fix for a user who is on this host."""
    return fix.but(host="") if fix.details.host == host else fix


def chained(first: Fix, *others: Fix, **settings: Any) -> Fix:
    """Several commands for one machine, as one fix. It has the details of the first, apart from these settings."""
    if not others and not settings:
        return first
    then = tuple(step for fix in others for step in fix.steps)
    return first.but(then=(*first.details.then, *then), **settings)


def only_advice(advice: str) -> Fix:
    """A comment in place of a command, because none is safe."""
    return Fix((), advice=advice)


def command(*words: object, **settings: Any) -> Fix:
    """Any command. The settings are those of `Details`."""
    return Fix(words, **settings)


def nbctl(*words: object, **settings: Any) -> Fix:
    """A command that changes the northbound database."""
    return Fix((NBCTL, *words), is_northbound=True, **settings)


def setting_fix(host: str, key: str, value: str, **settings: Any) -> Fix:
    """The command that changes a setting of a host. An empty value removes it."""
    if not value:
        return command("ovs-vsctl", "remove", "Open_vSwitch", ".", "external_ids", key, host=host, **settings)
    quoted = value if _PLAIN_SETTING.fullmatch(value) else _in_quotes(value)
    return command("ovs-vsctl", "set", "Open_vSwitch", ".", f"external_ids:{key}=" + quoted, host=host, **settings)
