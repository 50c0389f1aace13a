"""Tells which names, fields, values and actions a match or a flow uses, for tools that explain flows.

    >>> match = match_uses('inport == @web && ip4.src == $clients && outport == "db1"')
    >>> match.port_groups, match.address_sets, match.ports("outport")
    (('web',), ('clients',), ['db1'])
    >>> action_uses('outport = "db1"; output;').loaded("outport")
    'db1'

The text may come from a user or from any release of ovn-northd, so nothing here raises an error. The results are
cached.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import cache, cached_property
from typing import Any

from pyovn.core.caches import clearable_cache
from pyovn.core.value import Value
from pyovn.logical.actions.conntrack import CtCommit
from pyovn.logical.actions.environment import Action, EncodeEnvironment, OpenFlowActions
from pyovn.logical.actions.fields import Load
from pyovn.logical.actions.flow import Clone
from pyovn.logical.actions.nested import Nested
from pyovn.logical.actions.options import DHCPV4_OPTIONS, Option
from pyovn.logical.actions.read import parse_actions
from pyovn.logical.actions.reader import ActionContext
from pyovn.logical.constants import Constant, Format
from pyovn.logical.expression import And, Compare, Expression, Or, Resident
from pyovn.logical.lexer import Cursor, LogicalError, Token, spans, tokenize
from pyovn.logical.parser import NO_SCOPE, FieldRef, Name, Scope, parse, parse_field
from pyovn.logical.symbols import SYMBOLS

_KEPT = 1 << 12
_KEEPING_NAMES = Scope(keeps_names=True)
_OPENING = ("(", "{")
_CLOSING = (")", "}")


class MatchUses:
    """A match, whose address sets and port groups stay names.

    One that does not parse has names and fields, but no comparisons.
    """

    def __init__(self, text: str) -> None:
        self.text = text

    def _names(self, kind: str) -> tuple[str, ...]:
        if kind not in self.text:
            return ()
        return tuple(dict.fromkeys(token.name for token in tokenize(self.text) if token.kind == kind))

    @cached_property
    def port_groups(self) -> tuple[str, ...]:
        """The names after `@`, in their order."""
        return self._names("@")

    @cached_property
    def address_sets(self) -> tuple[str, ...]:
        """The names after `$`, in their order."""
        return self._names("$")

    @cached_property
    def fields(self) -> frozenset[str]:
        """The fields and predicates as they are written, such as `tcp.dst` and `ip4`."""
        return frozenset(token.name for token in tokenize(self.text) if token.kind == "id" and token.name in SYMBOLS)

    @property
    def addresses(self) -> list[Constant]:
        """The IP addresses and prefixes as they are written."""
        constants = (token.constant for token in tokenize(self.text))
        return [each for each in constants if each and each.format in (Format.IPV4, Format.IPV6)]

    @cached_property
    def expression(self) -> Expression | None:
        """None if the match does not parse."""
        try:
            return parse(self.text, _KEEPING_NAMES)
        except LogicalError:
            return None

    @cached_property
    def conditions(self) -> tuple[Expression, ...]:
        """The operands of the outermost `&&`, all of which a packet must meet."""
        if self.expression is None:
            return ()
        return self.expression.parts if isinstance(self.expression, And) else (self.expression,)

    @cached_property
    def comparisons(self) -> tuple[Compare, ...]:
        """All comparisons, also those that are only alternatives."""
        return tuple(each for each in leaves(self.conditions) if isinstance(each, Compare))

    @property
    def residents(self) -> list[str]:
        """The ports of `is_chassis_resident`, unless it is negated."""
        return [each.port for each in leaves(self.conditions) if isinstance(each, Resident) and not each.negated]

    def equalities(self, *fields: str) -> list[Compare]:
        """The comparisons of these fields by `==`."""
        return [each for each in self.comparisons if each.operator == "==" and each.symbol.name in fields]

    def numbers(self, *fields: str) -> list[int]:
        """The numbers and addresses to which these fields may be equal."""
        return [each.value for each in self.equalities(*fields) if isinstance(each.value, int)]

    def ports(self, field: str) -> list[str]:
        """The ports to which `inport` or `outport` may be equal."""
        values = [each.value for each in self.equalities(field)]
        return [value for value in values if isinstance(value, str) and not isinstance(value, Name)]

    def sets(self, field: str) -> list[str]:
        """The names of the port groups or address sets to which a field may be equal."""
        return sets_in(self.equalities(field))

    def only_port(self, field: str) -> str | None:
        """The port, if the whole match is `inport == "PORT"` or `outport == "PORT"`."""
        ports = self.ports(field)
        return ports[0] if ports and isinstance(self.expression, Compare) else None

    def requires(self, condition: str) -> bool:
        """Whether each part of a condition, such as `reg8[17] == 1`, is among the `conditions` of the match."""
        wanted = match_uses(condition).conditions
        own = set(map(_as_equality, self.conditions))
        return bool(wanted) and own.issuperset(map(_as_equality, wanted))

    def compares(self, field: str) -> bool:
        """Whether the match tests some bits of a field, such as `reg8[17]`."""
        wanted = field_named(field)
        mask = (1 << wanted.bits) - 1 << wanted.offset
        return any(each.symbol is wanted.symbol and (each.mask & mask or not each.mask) for each in self.comparisons)


@clearable_cache(_KEPT)
def match_uses(text: str) -> MatchUses:
    return MatchUses(text)


def leaves(parts: Iterable[Expression]) -> Iterator[Expression]:
    """The operands of some expressions that have no `&&` or `||` themselves."""
    for part in parts:
        if isinstance(part, And | Or):
            yield from leaves(part.parts)
        else:
            yield part


def sets_in(comparisons: Iterable[Compare]) -> list[str]:
    """The names of the port groups and address sets in some comparisons."""
    return [each.value.name for each in comparisons if isinstance(each.value, Name) and not each.value.is_template]


def _as_equality(part: Expression) -> Expression:
    """Give `BIT` and `BIT == 1` one form."""
    if (
        isinstance(part, Compare)
        and isinstance(part.value, int)
        and part.operator == "!="
        and part.mask.bit_count() == 1
    ):
        return part._replace(operator="==", value=part.value ^ part.mask)
    return part


@cache
def field_named(text: str) -> FieldRef:
    """The field for a constant of the program, such as `outport` or `reg8[16]`."""
    return parse_field(Cursor(text), NO_SCOPE)


class Unknown(Value, frozen=True):
    """An action that does not parse, such as one of a newer release."""

    keyword: str
    """Its first word."""
    text: str

    def format(self) -> str:
        return self.text

    def encode(self, environment: EncodeEnvironment) -> OpenFlowActions:
        raise LogicalError(f"Unknown action {self.text}")


class _AnyOptions(dict[str, Option]):
    """The DHCP options of any release. One that pyovn does not know may have a value of any type."""

    def get(self, name: str, default: Any = None, /) -> Option:
        return super().get(name) or Option(name, -1, "host_id")


_ANY_RELEASE = ActionContext(dhcpv4_options=_AnyOptions(DHCPV4_OPTIONS)).of_any_release()


class ActionUses:
    """The actions of a flow. Those that do not parse are `Unknown`, and `drop;` is no action."""

    def __init__(self, text: str) -> None:
        self.text = text

    @cached_property
    def actions(self) -> tuple[Action, ...]:
        return _parsed(self.text)

    def calls(self, *keywords: str) -> bool:
        """Whether one of these keywords occurs outside of strings and comments.

        The action need not parse, so this is fast.
        """
        if not any(keyword in self.text for keyword in keywords):
            return False
        return any(token.kind == "id" and token.name in keywords for token in tokenize(self.text))

    def of[A](self, kind: type[A]) -> list[A]:
        """The actions of a class that apply to the packet itself."""
        return [action for action in self.actions if isinstance(action, kind)]

    def has(self, *kinds: type) -> bool:
        """Whether an action of one of these classes applies to the packet itself."""
        return any(isinstance(action, kinds) for action in self.actions)

    def anywhere[A](self, kind: type[A]) -> list[A]:
        """Like `of`, but also those in braces, which apply to a copy, a reply or the connection."""
        return [action for action in _with_nested(self.actions) if isinstance(action, kind)]

    def loaded(self, field: str) -> Constant | str | None:
        """The last constant that is assigned to exactly this field, such as `outport` or `reg8[16]`."""
        target = field_named(field)
        values = [load.value for load in self.of(Load) if load.target == target]
        return values[-1] if values else None

    def sets(self, bit: str) -> bool:
        """Whether 1 is assigned to a bit."""
        value = self.loaded(bit)
        return isinstance(value, Constant) and value.value == 1


@clearable_cache(_KEPT)
def action_uses(text: str) -> ActionUses:
    return ActionUses(text)


def _with_nested(actions: Iterable[Action]) -> Iterator[Action]:
    for action in actions:
        yield action
        if isinstance(action, Nested | Clone | CtCommit):
            yield from _with_nested(action.actions)


def _parsed(text: str) -> tuple[Action, ...]:
    try:
        return parse_actions(text, _ANY_RELEASE).actions
    except LogicalError:
        pass
    actions: list[Action] = []
    for first, statement in _statements(text):
        try:
            actions += parse_actions(statement, _ANY_RELEASE).actions
        except LogicalError:
            actions.append(Unknown(first.text, statement))
    return tuple(actions)


def _statements(text: str) -> Iterator[tuple[Token, str]]:
    """Split actions after each semicolon outside of brackets. Yields the first token and the text of each."""
    depth = 0
    first = None
    begin = 0
    for token, start, end in spans(text):
        if first is None:
            first = token
            begin = start
        depth += (token.kind in _OPENING) - (token.kind in _CLOSING)
        if token.kind == ";" and depth <= 0:
            yield first, text[begin:end]
            first = None
    if first is not None:
        yield first, text[begin:]
