"""Compiles the text of a match to a predicate.

Each `&&` operand is parsed once, and only when a packet has matched the earlier ones.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Mapping, Sequence
from functools import lru_cache, partial

from pyovn.catalogue.upstream import optional_groups
from pyovn.diagnostics.engine.reach.condition import ALWAYS, NEVER, Predicate, among, every, predicate_of
from pyovn.diagnostics.engine.reach.conjuncts import KEPT, conjuncts, port_group_of
from pyovn.diagnostics.engine.reach.packets import PacketSet
from pyovn.diagnostics.engine.reach.space import Box, Divided
from pyovn.diagnostics.engine.reach.values import HOST, INPORT, cases, few_numbers, within
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import JOINED
from pyovn.diagnostics.model.network.hosts import may_run_upstream
from pyovn.diagnostics.model.network.view import ANY_HOST, NO_HOST, ReadNetwork
from pyovn.logical.actions.environment import Action
from pyovn.logical.actions.read import parse_actions
from pyovn.logical.actions.reader import ActionContext
from pyovn.logical.annotate import annotate
from pyovn.logical.constants import Format, is_prefix
from pyovn.logical.lexer import LogicalError
from pyovn.logical.parser import NO_SCOPE, Scope, parse, parse_member
from pyovn.logical.sets import Range, merge
from pyovn.logical.symbols import SYMBOLS
from pyovn.logical.tables import Pipeline
from pyovn.logical.uses import match_uses
from pyovn.logical.widening import parse_error
from pyovn.packet.address import parse_ipv4
from pyovn.schemas import sb

_IN_SET = re.compile(r"ip([46])\.(src|dst) == \$([A-Za-z_][\w.]*)")
_SET = re.compile(r"([$@])([A-Za-z_][\w.]*)")
_IN_LABEL = re.compile(r"\bct_label\.(blocked|natted|skip_snat|force_snat|ecmp_reply_port)\b")
"""Matches the bits that releases up to 24.03 may keep in `ct_label`, and that later releases keep in `ct_mark`."""


@lru_cache(maxsize=KEPT)
def match_predicate(match: str) -> Predicate:
    """The predicate for a match. A match that does not parse matches nothing."""
    parts = sorted(conjuncts(_IN_LABEL.sub(r"ct_mark.\1", match)), key=_cost)
    later = list(map(_later, parts))
    if groups := optional_groups(match):
        later.append(partial(_unless_ignored, groups))
    return every(later if "$" in parts[0] or "@" in parts[0] else [_plain(parts[0]), *later[1:]])


def _unreadable(network: ReadNetwork, packets: PacketSet, boxes: list[Box]) -> Divided:
    """The predicate for a text that does not parse.

    The count lets a walk notice that, without a cost for all other flows.
    """
    network.unreadable_tests += 1
    return [], boxes


def is_unreadable(match: str) -> bool:
    """Whether a part of a match fails to parse, whatever its sets contain.

    Parts with template variables are not checked.
    """
    return any(_is_unreadable_part(part) for part in conjuncts(_IN_LABEL.sub(r"ct_mark.\1", match)) if "^" not in part)


@lru_cache(maxsize=KEPT)
def _is_unreadable_part(part: str) -> bool:
    sets: dict[str, dict[str, Sequence[str]]] = {"$": {}, "@": {}}
    for sign, name in _SET.findall(part):
        sets[sign][name] = []
    return _parsed(part, Scope(sets["$"], sets["@"])) is _unreadable


@lru_cache(maxsize=KEPT)
def readable_predicate(match: str) -> Predicate:
    """The predicate for the packets that a match may select: those that satisfy all of its parts that parse."""
    parts = [part for part in conjuncts(_IN_LABEL.sub(r"ct_mark.\1", match)) if not _is_unreadable_part(part)]
    return every([_later(part) for part in parts]) if parts else ALWAYS


def _later(part: str) -> Predicate:
    if group := port_group_of(part):
        return partial(_split_group, *group)
    return partial(_split_named if "$" in part or "@" in part else _split_plain, part)


def _cost(part: str) -> int:
    """The sort key for a match's operands.

    Registers, logical ports and ARP come first: they exclude most packets before an address set must be fetched or
    packets are split by L4 port.
    """
    if part.startswith(("reg", "flags")):
        return 0
    if part.startswith(("inport", "outport", "(arp.op")):
        return 1
    if "$" not in part:
        return 2
    return 3


def _split_plain(part: str, network: ReadNetwork, packets: PacketSet, boxes: list[Box]) -> Divided:
    return _plain(part)(network, packets, boxes)


def _split_named(part: str, network: ReadNetwork, packets: PacketSet, boxes: list[Box]) -> Divided:
    key = packets.datapath.key if "@" in part else 0
    if key and "inport" in part and packets.pipeline is Pipeline.EGRESS:
        return _on_each_host(
            packets, boxes, lambda host, some: _named(network, part, key, host)(network, packets, some)
        )
    return _named(network, part, key, ANY_HOST)(network, packets, boxes)


def _split_group(at: int, name: str, network: ReadNetwork, packets: PacketSet, boxes: list[Box]) -> Divided:
    port = packets.fields[at]
    key = packets.datapath.key
    if at == INPORT and packets.pipeline is Pipeline.EGRESS:
        return _on_each_host(packets, boxes, lambda host, some: within(port, _members(network, key, name, host), some))
    return within(port, _members(network, key, name, ANY_HOST), boxes)


def _unless_ignored(groups: list[str], network: ReadNetwork, packets: PacketSet, boxes: list[Box]) -> Divided:
    """Leave out the packets on hosts that ignore a flow with these port groups (`Difference.EMPTY_PORT_GROUP`)."""
    if not empty_groups(network, packets.datapath.key, groups):
        return boxes, []
    return _on_each_host(
        packets, boxes, lambda host, some: ([], some) if may_run_upstream(network, host) else (some, [])
    )


def match_error(network: ReadNetwork, match: str) -> str:
    """The reason why a host cannot compile a match, or an empty string."""
    uses = match_uses(match)
    rows = network.southbound.among(sb.AddressSet, "name", uses.address_sets)
    return parse_error(match, Scope({row.name: row.addresses for row in rows}, dict.fromkeys(uses.port_groups, ())))


def empty_groups(network: ReadNetwork, datapath_key: int, groups: list[str]) -> list[str]:
    """The port groups that have no member on a datapath."""
    return [name for name in groups if network.southbound.named(sb.PortGroup, f"{datapath_key}_{name}") is None]


def _on_each_host(packets: PacketSet, boxes: list[Box], divide: Callable[[int, list[Box]], Divided]) -> Divided:
    results = [divide(host, some) for host, some in cases(packets.fields[HOST], boxes)]
    return [box for inside, _ in results for box in inside], [box for _, outside in results for box in outside]


def _ports_for_host(network: ReadNetwork, group: sb.PortGroup, host: int) -> Sequence[str]:
    """The members of a port group as seen by a host's ovn-controller, which omits the VMs of other hosts.

    So `inport == @GROUP` matches no packet from a tunnel, unless it comes from a `remote` port.
    """
    names = group.ports
    if host <= NO_HOST:
        return names
    network.southbound.prefetch(sb.PortBinding, "logical_port", names)
    ports = filter(None, map(network.port, names))
    return [
        port.name
        for port in ports
        if port.kind in ("remote", JOINED) or network.host_of(port) in (ANY_HOST, NO_HOST, host)
    ]


def groups_of(
    network: ReadNetwork, packets: PacketSet, at: int, flows: Mapping[str, list[sb.LogicalFlow]]
) -> Collection[str]:
    """The port groups that may contain the packets' `inport` or `outport`; `at` is the index of that field. `flows` has
    the flows of each group.

    If the packets have many different ports, all groups are returned, and the sets that their flows need are fetched
    together.
    """
    ports = few_numbers(packets.fields[at], packets.boxes, len(flows) // 2)
    if ports is None:
        sets = _SET.findall(" ".join(flow.match for some in flows.values() for flow in some))
        network.southbound.prefetch(sb.AddressSet, "name", {name for sign, name in sets if sign == "$"})
        network.southbound.prefetch(sb.PortGroup, "name", [f"{packets.datapath.key}_{name}" for name in flows])
        return flows
    by_port = _groups_by_port(network, packets.datapath.key, tuple(flows))
    return {name: None for port in ports for name in by_port.get(port, ())}


@remembered
def _groups_by_port(network: ReadNetwork, datapath_key: int, names: tuple[str, ...]) -> dict[int, list[str]]:
    found: dict[int, list[str]] = {}
    for row in network.southbound.among(sb.PortGroup, "name", [f"{datapath_key}_{name}" for name in names]):
        for port in row.ports:
            found.setdefault(network.port_number(port), []).append(row.name.partition("_")[2])
    return found


@remembered
def _members(network: ReadNetwork, datapath_key: int, name: str, host: int) -> tuple[Range, ...]:
    """The port numbers of a group on one datapath, as seen by ovn-controller on a host."""
    rows = network.southbound.where(sb.PortGroup, "name", f"{datapath_key}_{name}")
    return merge((port, port) for row in rows for port in map(network.port_number, _ports_for_host(network, row, host)))


@lru_cache(maxsize=KEPT)
def _plain(part: str) -> Predicate:
    return _parsed(part, NO_SCOPE)


def _parsed(part: str, scope: Scope) -> Predicate:
    try:
        return predicate_of(annotate(parse(part, scope), scope))
    except LogicalError:
        return _unreadable


@remembered
def _named(network: ReadNetwork, part: str, datapath_key: int, host: int) -> Predicate:
    """The predicate for a part with address sets or port groups.

    A port group without a row for the datapath is empty there.
    """
    sets: dict[str, dict[str, Sequence[str]]] = {"$": {}, "@": {}}
    for sign, name in _SET.findall(part):
        row: sb.AddressSet | sb.PortGroup | None
        if sign == "$":
            row = network.southbound.named(sb.AddressSet, name)
        else:
            row = network.southbound.named(sb.PortGroup, f"{datapath_key}_{name}")
        if row is not None:
            sets[sign][name] = row.addresses if isinstance(row, sb.AddressSet) else _ports_for_host(network, row, host)
        elif sign == "@":
            sets[sign][name] = []
    if (simple := _IN_SET.fullmatch(part)) and (
        predicate := _in_addresses(simple[1], simple[2], tuple(sets["$"].get(simple[3], ())))
    ):
        return predicate
    predicate = _parsed(part, Scope(sets["$"], sets["@"]))
    # ovn-controller is known to ignore a flow whose address set is missing, or has a member that does not fit.
    return NEVER if predicate is _unreadable and not _is_unreadable_part(part) else predicate


@lru_cache(maxsize=256)
def _in_addresses(version: str, side: str, texts: tuple[str, ...]) -> Predicate | None:
    """A fast predicate for `ip4.src == $set`.

    None unless all members are plain addresses or prefixes of that family.
    """
    symbol = SYMBOLS[f"ip{version}.{side}"]
    found = [each for text in texts if (each := _range_of(text, version))]
    return (
        every([_plain(f"ip{version}"), among(symbol.subfield().field.slot, merge(found))])
        if len(found) == len(texts)
        else None
    )


def _range_of(text: str, version: str) -> Range | None:
    """The first and last address of a prefix. None unless it is a valid address or prefix of that IP version."""
    if version == "4" and (number := parse_ipv4(text)) is not None:
        return number, number
    member = parse_member(text)
    if member is None or member.format is not (Format.IPV4 if version == "4" else Format.IPV6):
        return None
    symbol = SYMBOLS[f"ip{version}.src"]
    mask = symbol.full if member.mask is None else member.mask
    if not is_prefix(mask, symbol.bits):
        return None
    return member.value, member.value | symbol.full & ~mask


@lru_cache(maxsize=KEPT)
def actions_of(text: str, pipeline: Pipeline, table: int) -> tuple[tuple[Action, ...], Predicate]:
    """A flow's actions and the predicate for their prerequisites. Actions that do not parse apply to no packet."""
    try:
        actions, needs = parse_actions(
            _IN_LABEL.sub(r"ct_mark.\1", text), ActionContext(pipeline, table).of_any_release()
        )
        return actions, ALWAYS if needs is None else predicate_of(annotate(needs))
    except LogicalError:
        return (), _unreadable
