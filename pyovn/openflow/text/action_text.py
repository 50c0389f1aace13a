"""Prints and parses actions in the syntax of `ovs-ofctl`: `load:0x1->NXM_NX_REG15[],resubmit(,9)`.

The modules of `syntax` declare both directions for each action. They are imported when they are needed.
"""

from __future__ import annotations

from pyovn.core.value import Value, replace
from pyovn.openflow import ports
from pyovn.openflow.action import Action, Output
from pyovn.openflow.actions.registry import registered
from pyovn.openflow.ports import parse_port
from pyovn.openflow.text.memo import cached_parser
from pyovn.openflow.text.tokens import PlacedError, parse_number, require, split_list, split_pair

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator
    from typing import Any

    from pyovn.openflow.action import Actions
    from pyovn.openflow.ports import Names

    ActionPrinter = Callable[[Any, Names], str]
    ActionParser = Callable[[str, Names], Action]
    """A function that parses an action from its argument: the text in parentheses or after the colon."""

PACKET_IN_REASONS = ("no_match", "action", "invalid_ttl", "action_set", "group", "packet_out")
MAX_NESTED = 99
_REFUSED = {
    "drop": '"drop" must not be accompanied by any other action or instruction',
    "apply_actions": "apply_actions is the default instruction",
    "dec_nsh_ttl": "dec_nsh_ttl is not supported: OVN does not use it",
}
_PRINTERS: dict[type, ActionPrinter] = {}
_PARSERS: dict[str, ActionParser] = {}
_not_imported = [
    "syntax.forwarding",
    "syntax.fields",
    "syntax.tracking",
    "syntax.learning",
    "syntax.hashing",
    "nicira.encap",
]


def syntax(kind: type, show: ActionPrinter, **parsers: ActionParser) -> None:
    """Register the printer of an action class, and a parser for each of its keywords."""
    _PRINTERS[kind] = show
    _PARSERS.update(parsers)


def bare_word(kind: type, word: str) -> None:
    """Declare an action without arguments."""
    syntax(kind, lambda action, names: word, **{word: lambda text, names: kind()})


def with_number(kind: type, word: str, parse: Callable[[str], int] = parse_number, form: str = "d") -> None:
    """Declare an action that is written `word:number`."""

    def show(action: Value, names: Names) -> str:
        return f"{word}:{getattr(action, action.__struct_fields__[0]):{form}}"

    syntax(kind, show, **{word: lambda text, names: kind(parse(text))})


class Keyword:
    """An action argument `word=value` that sets `attribute`.

    Without `parse`, it is a bare flag that sets `bit` in the attribute.
    """

    def __init__(
        self,
        word: str,
        attribute: str,
        parse: Callable[[str, Names], object] | None = None,
        show: Callable[[Any, Names], str] | None = None,
        bit: Any = True,
    ) -> None:
        self.word = word
        self.attribute = attribute
        self.parse = parse
        self.show = show
        self.bit = bit
        """An integer, or True for an attribute that is a Boolean."""


def numeric(word: str, bits: int, attribute: str = "") -> Keyword:
    """Declare an argument whose value is a number of at most `bits` bits."""
    return Keyword(word, attribute or word, lambda text, names: parse_number(text, bits, word if bits < 32 else ""))


class Keywords:
    """The keyword arguments of an action, in printing order.

    `usual` is an instance of the action with the default values; arguments with those values are not printed.
    """

    def __init__(self, usual: Value, error: str, *keywords: Keyword, always: int = 0) -> None:
        self._usual = usual
        self._error = error
        self._always = always
        self.by_word = {keyword.word: keyword for keyword in keywords}

    def parts(self, action: Value, names: Names) -> Iterator[str]:
        """Format the arguments. The first `always` arguments are printed even if they have their default values."""
        for at, (word, keyword) in enumerate(self.by_word.items()):
            value = getattr(action, keyword.attribute)
            if keyword.parse is None and value & keyword.bit:
                yield word
            elif keyword.parse and (at < self._always or value != getattr(self._usual, keyword.attribute)):
                yield f"{word}={keyword.show(value, names) if keyword.show else value}"

    def parse(self, given: Iterable[tuple[str, str]], names: Names) -> Any:
        """Build the action from (keyword, value) pairs. Omitted arguments keep their defaults."""
        values: dict[str, Any] = {}
        for word, text in given:
            if word not in self.by_word:
                raise ValueError(self._error.format(word))
            keyword = self.by_word[word]
            values[keyword.attribute] = (
                keyword.parse(text, names) if keyword.parse else values.get(keyword.attribute, False) | keyword.bit
            )
        return replace(self._usual, **values) if values else self._usual


def format_actions(actions: Actions, names: Names = None) -> str:
    """Format an action list as it appears after `actions=`. An empty list is `drop`."""
    return ",".join([format_action(action, names) for action in actions]) or "drop"


def format_action(action: Action, names: Names = None) -> str:
    show = _PRINTERS.get(type(action)) or registered(_PRINTERS, type(action), _not_imported)
    assert show, action
    return show(action, names)


def parse_actions(text: str, names: Names = None) -> Actions:
    """Parse an action list; `drop` means no actions. Raises ValueError, which names the invalid part."""
    depth = 0
    for piece in text.split("(")[1:]:
        require(depth < MAX_NESTED, "Action nested too deeply")
        depth += 1 - piece.count(")")
    if depth:
        raise ValueError(f"{text}: unbalanced parentheses")
    if text.strip(", \t\r\n").lower() == "drop":
        return ()
    actions = []
    for offset, part in split_list(text):
        try:
            actions.append(_parse_action(part, names))
        except ValueError as problem:
            raise PlacedError(problem, offset) from None
    return tuple(actions)


@cached_parser
def _parse_action(text: str, names: Names) -> Action:
    word, argument = split_pair(text)
    is_port = word.isdecimal() or (word.upper() in ports.RESERVED and word.lower() != "controller")
    if parser := None if is_port else registered(_PARSERS, word.lower(), _not_imported):
        return parser(argument, names)
    if word.lower() in _REFUSED:
        raise ValueError(_REFUSED[word.lower()])
    return Output(parse_port(word, names, "unknown action {}"))
