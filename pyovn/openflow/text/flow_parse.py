"""Parses flows in the syntax of `ovs-ofctl`: `table=1,priority=5,tcp,tp_dst=80,actions=drop`.

The output of `dump-flows` is accepted, too: its statistics are ignored. Each result comes with the flow formats that
can express it.
"""

from __future__ import annotations

from pyovn.openflow.action import ClearActions, Clone, Meter, PushVlan, SetField, WriteActions, WriteMetadata
from pyovn.openflow.actions.check import CHECKED_SLOTS, Consistency, check_structure
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.match import ETH_IPV6, Match, from_slots
from pyovn.openflow.messages.flow_mods import FlowCommand, FlowMod
from pyovn.openflow.messages.flow_parts import ALL_GROUPS, ALL_TABLES, ANY_GROUP, FLOW_FLAGS
from pyovn.openflow.ports import parse_port, parse_table
from pyovn.openflow.text.action_text import parse_actions
from pyovn.openflow.text.flow_formats import ANY_FORMAT, FORMAT11, NXM, OXM, PLAIN, WITH_TABLES, formats_since
from pyovn.openflow.text.match_text import add_condition
from pyovn.openflow.text.memo import UNKNOWN_NAMES, Memo, NeedsNames, cached_parser
from pyovn.openflow.text.tokens import PlacedError, each_pair, integer, parse_number, require, split_pair
from pyovn.openflow.versions import OF10, OF11, OF12, OF13, OF15
from pyovn.openflow.wire.layout import ONES32
from pyovn.packet import slot

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection
    from typing import Any

    from pyovn.openflow.action import Actions
    from pyovn.openflow.fields import Field
    from pyovn.openflow.ports import Names

    Terms = tuple[tuple[int, int, int], ...]

FLOW_COMMANDS = {command.name.lower(): command for command in FlowCommand}
"""The command keywords that can start a line in a file of flows."""
_IGNORED = ("duration", "n_packets", "n_bytes", "idle_age", "hard_age", "no_readonly_table", "allow_hidden_fields")
_CHANGING = ("priority", "idle_timeout", "hard_timeout", *FLOW_FLAGS)
_SELECTING = ("out_port", "out_group")
_KEYS = {
    FlowCommand.ADD: (*_CHANGING, "importance"),
    FlowCommand.MODIFY: _CHANGING,
    FlowCommand.MODIFY_STRICT: _CHANGING,
    FlowCommand.DELETE: _SELECTING,
    FlowCommand.DELETE_STRICT: (*_SELECTING, "priority"),
}
_FLAGS_SINCE = (OF10, OF10, OF12, OF13, OF13)

_EXTENSIBLE = NXM | OXM
_MAC = 0xFFFFFFFFFFFF
_PREFIXES = {ONES32 << bits & ONES32 for bits in range(32)}
_MASKS10: dict[int, Collection[int]] = {
    **dict.fromkeys((slot.IN_PORT, slot.ETH_TYPE, slot.TP_SRC, slot.TP_DST), (0xFFFF,)),
    slot.ETH_SRC: (_MAC,),
    slot.ETH_DST: (_MAC,),
    slot.NW_SRC: _PREFIXES,
    slot.NW_DST: _PREFIXES,
    slot.NW_PROTO: (0xFF,),
    slot.NW_TOS: (0xFC,),
    slot.VLAN_TCI: (0xFFFF, 0x1FFF, 0xF000),
}
"""The masks that OpenFlow 1.0's match can express."""
_MASKED11 = (slot.ETH_SRC, slot.ETH_DST, slot.NW_SRC, slot.NW_DST, slot.METADATA)
_ACTIONS_SINCE: dict[type, int] = {PushVlan: OF11, ClearActions: OF11, WriteActions: OF11, Meter: OF13}


def match_formats(match: Match) -> int:
    """The formats that can express a match."""
    return _formats_of(match.terms)


def _formats_of(terms: Terms) -> int:
    formats = ANY_FORMAT
    is_ipv6 = any(at == slot.ETH_TYPE and value == ETH_IPV6 for at, value, _ in terms)
    for at, value, mask in terms:
        if not mask:
            continue
        if at in (slot.SKB_PRIORITY, slot.TUN_TOS, slot.TUN_TTL):
            return 0
        if (is_ipv6 and at >= slot.NW_SRC) or (
            at == slot.VLAN_TCI and not value & slot.VLAN_PRESENT and (value or mask != 0xFFFF)
        ):
            formats &= _EXTENSIBLE
        elif mask not in _MASKS10.get(at, ()):
            formats &= (
                _EXTENSIBLE | FORMAT11 if at in _MASKED11 or (at == slot.MPLS_LSE and not mask & 0x1FF) else _EXTENSIBLE
            )
    return formats


def _setting_formats(field: Field) -> int:
    """The formats that can express `set_field` for a field."""
    formats = match_formats(Match.of({field: field.full}))
    return formats | FORMAT11 if field.name == "nw_ecn" else formats


_SETTING_FORMATS = Memo(_setting_formats)


def action_formats(actions: Actions, *, instructions: bool = True) -> int:
    """The flow formats that can express `actions`.

    Before OpenFlow 1.5, a meter is an instruction, so it must come first and cannot be nested.
    """
    formats = ANY_FORMAT
    for at, action in enumerate(actions):
        if type(action) in _ACTIONS_SINCE:
            formats &= formats_since(
                OF15 if type(action) is Meter and (at or not instructions) else _ACTIONS_SINCE[type(action)]
            )
        if type(action) is SetField and not action.load:
            formats &= _SETTING_FORMATS[action.field]
        elif type(action) is WriteMetadata:
            formats &= ~PLAIN
        elif isinstance(action, Clone | WriteActions):
            formats &= action_formats(action.actions, instructions=False)
    return formats


def parse_checked_actions(text: str, names: Names, *, instructions: bool = False, offset: int = 0) -> Actions:
    """Parse actions and check their structure. `offset` is the position of `text` in its line, for error positions."""
    try:
        actions = parse_actions(text, names)
        check_structure(actions, instructions=instructions)
    except OpenFlowError as refused:
        raise PlacedError(ValueError(refused.fact), offset) from None
    except ValueError as problem:
        raise PlacedError(problem, offset + getattr(problem, "offset", 0)) from None
    return actions


def split_actions(text: str) -> tuple[str, str | None]:
    """Split a flow's text at `actions=`. The second part is None if there is no `actions=`."""
    at = text.find("action")
    while at >= 0:
        rest = text[at + len("action") :].removeprefix("s").lstrip()
        if rest.startswith("="):
            return text[:at], rest[1:]
        at = text.find("action", at + 1)
    return text, None


def parse_group_id(text: str) -> int:
    """Parse a group id: a number, `all` or `any`."""
    number = {"all": ALL_GROUPS, "any": ANY_GROUP}.get(text.lower(), integer(text))
    if number is None or number >> 32:
        raise ValueError(f"{text} is not a valid OpenFlow group")
    return number


class _FlowReader:
    """Collects the match and the settings before a flow's actions."""

    def __init__(self, command: FlowCommand, names: Names) -> None:
        self.command = command
        self.names = names
        self.formats = ANY_FORMAT
        self.slots: dict[int, tuple[int, int]] = {}
        self.settings: dict[str, Any] = {}

    def take(self, key: str, value: str) -> None:
        if add_condition(self.slots, key, value, self.names) or key in _IGNORED:
            return
        is_known = key in _KEYS[self.command] or key in ("table", "cookie")
        if is_known and key in FLOW_FLAGS:
            self.settings["flags"] = self.settings.get("flags", 0) | 1 << FLOW_FLAGS.index(key)
            self.formats &= formats_since(_FLAGS_SINCE[FLOW_FLAGS.index(key)])
            return
        if not value:
            raise ValueError(f"field {key} missing value")
        if not is_known:
            raise ValueError(f"unknown keyword {key}")
        if key == "table":
            self.settings[key] = parse_table(value, self.names)
            self.formats &= ANY_FORMAT if self.settings[key] == ALL_TABLES else WITH_TABLES
        elif key == "cookie":
            self._cookie(*value.partition("/"))
        elif key == "out_port":
            self.settings[key] = parse_port(value, self.names, "{} is not a valid OpenFlow port")
        elif key == "out_group":
            self.settings[key] = parse_group_id(value)
            self.formats &= formats_since(OF11)
        else:
            self.settings[key] = parse_number(value, 16, key)

    def _cookie(self, value: str, slash: str, mask: str) -> None:
        if slash:
            require(self.command is not FlowCommand.ADD, "flow additions cannot use a cookie mask")
            self.settings.update(cookie=parse_number(value, 64), cookie_mask=parse_number(mask, 64))
            self.formats &= ~PLAIN if self.settings["cookie_mask"] else ANY_FORMAT
            return
        require(
            self.command < FlowCommand.DELETE,
            f"cannot set cookie (to match on a cookie, specify a mask, e.g. cookie={value}/-1)",
        )
        self.settings["cookie" if self.command is FlowCommand.ADD else "new_cookie"] = parse_number(value, 64)


def _read_word(command: FlowCommand, word: str) -> tuple[Terms, dict[str, Any], int]:
    """The meaning of one word before the actions: its terms, its settings and its flow formats.

    A term's mask can be 0.
    """
    reader = _FlowReader(command, UNKNOWN_NAMES)
    reader.take(*split_pair(word))
    terms = tuple([(at, value, mask) for at, (value, mask) in reader.slots.items()])
    return terms, reader.settings, reader.formats & _formats_of(terms)


def _words_of(command: FlowCommand) -> Memo:
    return Memo(lambda word: _read_word(command, word))


_WORDS = Memo(_words_of)


def _read_head_quickly(head: str, command: FlowCommand) -> tuple[Match, dict[str, Any], int] | None:
    """Like `_read_head`, but joins the cached meanings of the words.

    None if a word is invalid, has a name, matches no bits, or affects another word.
    """
    if "(" in head or '"' in head or not head.isprintable():
        return None
    known = _WORDS[command]
    formats = ANY_FORMAT
    terms: list[tuple[int, int, int]] = []
    settings: dict[str, Any] = {}
    for word in head.replace(",", " ").split():
        try:
            own_terms, own_settings, own_formats = known[word]
        except ValueError, NeedsNames:
            return None
        terms += own_terms
        formats &= own_formats
        if own_settings:
            if "flags" in own_settings and "flags" in settings:
                return None
            settings.update(own_settings)
    terms.sort()
    previous = -1
    is_ipv6 = False
    for at, value, mask in terms:
        if at == previous or not mask:
            return None
        previous = at
        is_ipv6 |= at == slot.ETH_TYPE and value == ETH_IPV6
    if is_ipv6 and previous >= slot.NW_SRC:
        formats &= _EXTENSIBLE
    return Match(tuple(terms)), settings, formats


def _read_head(head: str, command: FlowCommand, names: Names) -> tuple[Match, dict[str, Any], int]:
    """Parse the text before the actions: the match, the settings, and the flow formats that can express both."""
    reader = _FlowReader(command, names)
    each_pair(head, reader.take)
    match = from_slots(reader.slots)
    return match, reader.settings, reader.formats & match_formats(match)


@cached_parser
def _read_actions(text: str, names: Names) -> tuple[Actions, int]:
    actions = parse_checked_actions(text, names, instructions=True)
    return actions, action_formats(actions)


@cached_parser
def _read_tail(given: tuple[str, int, Terms], names: Names) -> tuple[Actions, int]:
    """Parse a flow's actions, and check them against its table and the terms of its match.

    Also returns their flow formats.
    """
    text, table, terms = given
    actions, formats = _read_actions(text, names)
    consistency = Consistency(Match(terms), table)
    checked = consistency.checked(actions)
    return checked, formats & (ANY_FORMAT if consistency.is_strict else PLAIN | NXM)


def parse_flow(text: str, command: FlowCommand = FlowCommand.ADD, names: Names = None) -> tuple[FlowMod, int]:
    """Parse a flow. Returns the `FlowMod` and the flow formats that can express it. The table is `ALL_TABLES` if the
    text has none.

    Raises a ValueError that names the invalid part. If the actions are inconsistent with the match, the error's
    `__cause__` is an `OpenFlowError`.
    """
    head, tail = split_actions(text) if command < FlowCommand.DELETE else (text, "")
    if tail is None:
        raise PlacedError(ValueError("must specify an action"), len(text))
    match, settings, formats = _read_head_quickly(head, command) or _read_head(head, command, names)
    table = settings.setdefault("table", ALL_TABLES)
    offset = len(text) - len(tail)
    try:
        actions, usable = _read_tail(
            (tail, table, tuple([term for term in match.terms if term[0] in CHECKED_SLOTS])), names
        )
        if not formats & usable:
            raise OpenFlowError(Fault.OFPBAC_MATCH_INCONSISTENT, "no flow format can express this flow")
    except PlacedError as placed:
        raise PlacedError(placed, offset + placed.offset) from None
    except OpenFlowError as problem:
        raise PlacedError(
            ValueError(f"actions are invalid with specified match ({problem.fault.name})"), offset
        ) from problem
    return FlowMod(match, actions, command, **settings), formats & usable
