"""Parses and encodes a flow's actions one statement at a time, with caches.

Most statements in a large network are either a few common keywords, or `FIELD = CONSTANT;` with a different constant
for each VM. A keyword is parsed and encoded once. An assignment is recognized by a regular expression, and only its
field is looked up. Actions that contain a block in braces are parsed as a whole.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from functools import cache
from typing import Any

from pyovn.core.caches import clearable_cache, clearable_dict
from pyovn.core.value import Value
from pyovn.logical.actions.environment import Action, EncodeEnvironment, encode_all
from pyovn.logical.actions.fields import Load
from pyovn.logical.actions.options import DHCPV4_OPTIONS, DHCPV6_OPTIONS, PublishedOptions
from pyovn.logical.actions.read import Parsed, parse_actions
from pyovn.logical.actions.reader import ActionContext, subfield_of
from pyovn.logical.expression import Expression, conjoin
from pyovn.logical.lexer import LogicalError
from pyovn.logical.match_cache import SIMPLE_LOAD, constant
from pyovn.logical.parser import FieldRef
from pyovn.logical.symbols import SYMBOLS
from pyovn.logical.tables import Pipeline
from pyovn.openflow import action as openflow

_KEPT = 1 << 12
_ALIKE_EVERYWHERE = frozenset({"pipeline", "table", "output_table", "next_table"})
"""The attributes of an environment that are the same for all flows of a logical table."""


class Statement(Value, frozen=True):
    """One statement: its text, its actions and their prerequisites."""

    needs: Expression | None
    text: str
    actions: tuple[Action, ...] = ()
    load: openflow.SetField | None = None
    """The encoded form of `FIELD = CONSTANT`, used instead of `actions`. If the constant names a `port`, its key is
    filled in later.
    """
    port: str = ""


@dataclass(slots=True)
class Statements:
    """A flow's statements, and the prerequisites (not yet annotated) that they add to its match.

    Flows with the same actions share one instance.
    """

    parts: tuple[Statement, ...]
    needs: Expression | None
    encoded: openflow.Actions | None = None
    """The cached OpenFlow actions; set only if they do not depend on the flow or its datapath."""


class _TrackingEnvironment:
    """Wraps an `EncodeEnvironment` and records whether a flow-specific attribute was read, which rules out caching."""

    def __init__(self, environment: EncodeEnvironment) -> None:
        self._environment = environment
        self.was_asked = False

    def __getattr__(self, name: str) -> Any:
        self.was_asked |= name not in _ALIKE_EVERYWHERE
        return getattr(self._environment, name)


@cache
def _target(name: str) -> tuple[FieldRef, Expression | None] | None:
    """The field `name` and its prerequisites; None unless assigning a constant to it is a plain `Load`."""
    symbol = SYMBOLS.get(name)
    try:
        parsed = parse_actions(f"{name} = 0;" if symbol is None or symbol.bits else f'{name} = "";')
    except LogicalError:
        return None
    (load,) = parsed.actions
    return (load.target, parsed.needs) if isinstance(load, Load) else None


def _load(text: str) -> Statement | None:
    """Parse a statement of the form `FIELD = CONSTANT`; None if it needs the general parser."""
    match = SIMPLE_LOAD.fullmatch(text)
    target = None if match is None else _target(match[1])
    if match is None or target is None:
        return None
    bits = target[0].bits
    needs = target[1]
    field = subfield_of(target[0])
    mask = field.mask & field.field.full
    if match[5]:
        return None if bits else Statement(needs, text, (), openflow.SetField(field.field, 0, field.mask), match[5])
    value = constant(match[2], match[3], match[4])
    if value is None or value[1] > bits:
        return None
    return Statement(needs, text, (), openflow.SetField(field.field, value[0] << field.offset & mask, mask))


@clearable_cache(_KEPT)
def _read(text: str, pipeline: Pipeline, table: int) -> Statement:
    """Parse one statement without its semicolon."""
    load = _load(text)
    if load is not None:
        return load
    parsed = parse_actions(f"{text};", ActionContext(pipeline, table).of_any_release())
    return Statement(_one(parsed.needs), text, parsed.actions)


@clearable_cache(_KEPT)
def _one(needs: Expression | None) -> Expression | None:
    """Intern prerequisites: equal ones become the same object, so that they can be compared by `id`."""
    return needs


_needs: dict[tuple[int, ...], tuple[Expression, tuple[Expression, ...]]] = clearable_dict()


def _joined(needs: tuple[Expression, ...]) -> Expression | None:
    """The conjunction of the prerequisites of several statements.

    The result is cached, so that the same inputs give the same object.
    """
    if not needs:
        return None
    key = tuple(map(id, needs))
    known = _needs.get(key)
    if known is None:
        if len(_needs) >= _KEPT:
            _needs.clear()
        known = _needs[key] = conjoin(needs), needs
    return known[0]


@clearable_cache(_KEPT)
def read_statements(text: str, pipeline: Pipeline, table: int) -> Statements:
    """Parse the actions of a flow in the given logical table. Raises LogicalError with the message for the user."""
    if "{" not in text and text.endswith(";") and "drop;" not in text:
        try:
            parts = tuple([_read(part, pipeline, table) for part in text[:-1].split("; ")])
            return Statements(parts, _joined(tuple([part.needs for part in parts if part.needs is not None])))
        except LogicalError:
            # Parse the whole text again below, so that the error message refers to all of it.
            pass
    whole = parse_whole(text, pipeline, table)
    return Statements((Statement(whole.needs, text, whole.actions),), whole.needs)


def read_with_options(text: str, pipeline: Pipeline, table: int, published: PublishedOptions) -> Statements:
    """Like `read_statements`, but also accepts the DHCP options that a newer ovn-northd has published."""
    dhcpv4, dhcpv6 = ({option.name: option for option in options} for options in published)
    context = ActionContext(
        pipeline, table, dhcpv4_options=DHCPV4_OPTIONS | dhcpv4, dhcpv6_options=DHCPV6_OPTIONS | dhcpv6
    )
    parsed = parse_actions(text, context.of_any_release())
    return Statements((Statement(_one(parsed.needs), text, parsed.actions),), _one(parsed.needs))


@clearable_cache(_KEPT)
def parse_whole(text: str, pipeline: Pipeline, table: int) -> Parsed:
    """Parse the whole text with the general parser, without splitting it into statements."""
    parsed = parse_actions(text, ActionContext(pipeline, table).of_any_release())
    return parsed._replace(needs=_one(parsed.needs))


_encoded: dict[tuple[str, Pipeline, int], openflow.Actions] = clearable_dict()


def encode_statements(
    statements: Statements,
    pipeline: Pipeline,
    table: int,
    port_key: Callable[[str], int | None],
    make: Callable[[], EncodeEnvironment],
) -> openflow.Actions:
    """The OpenFlow actions of a flow's statements.

    `make` is called to create the `EncodeEnvironment` only if a statement needs one.
    """
    if statements.encoded is not None:
        return statements.encoded
    encoded: list[openflow.Action] = []
    names_port = False
    environment: EncodeEnvironment | None = None
    for part in statements.parts:
        load = part.load
        if load is not None:
            names_port = names_port or bool(part.port)
            encoded.append(openflow.SetField(load.field, port_key(part.port) or 0, load.mask) if part.port else load)
            continue
        known = _encoded.get((part.text, pipeline, table))
        if known is None:
            environment = environment or make()
            known = _encode(part, environment)
        encoded += known
    actions = tuple(encoded)
    if environment is None and not names_port:
        statements.encoded = actions
    return actions


def _encode(part: Statement, environment: EncodeEnvironment) -> openflow.Actions:
    """Encode a statement, and cache the result if it is the same for all flows of the table."""
    witness = _TrackingEnvironment(environment)
    encoded = tuple(encode_all(part.actions, witness))  # type: ignore[arg-type]
    if not witness.was_asked:
        if len(_encoded) >= _KEPT:
            _encoded.clear()
        _encoded[part.text, environment.pipeline, environment.table] = encoded
    return encoded
