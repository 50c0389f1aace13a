"""The desired OpenFlow flows by key (table, priority, match).

If several rows want different flows for one key, they are combined if possible. Otherwise the first one stays.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator

from msgspec import Struct, field

from pyovn.controller.rule import Rule, RuleKey
from pyovn.core.value import Value
from pyovn.openflow.action import Action, Actions, Conjunction


class Content(Value, frozen=True, gc=False):
    """The actions and cookie of an OpenFlow flow, without its key (table, priority, match)."""

    actions: Actions
    cookie: int


Held = Rule | dict[Rule, int]
"""The desired flow for a key. If several flows are desired, a dict that maps each one to the number of rows that want
it.
"""


class Desired(Struct):
    """All desired flows, and the keys that changed since the last call of `take_changed`, with their old content."""

    rules: dict[RuleKey, Held] = field(default_factory=dict)
    changed: dict[RuleKey, Content | None] | None = field(default_factory=dict)
    """The old content of each changed key. None while changes need not be tracked, because all flows will be sent
    again.
    """
    shared: dict[RuleKey, dict[Rule, int]] = field(default_factory=dict)
    """The flows of each key (table, priority, match) that has, or had, several flows with different actions that cannot
    be combined.
    """
    reshared: dict[RuleKey, None] = field(default_factory=dict)
    """The keys of `shared` that have gained a flow or lost their last one. `Collisions.resolve` clears this."""
    touched: set[RuleKey] | None = None
    """Once a `Comparison` has set this, it collects the keys that `take_changed` returns, until all flows
    are replaced.
    """


def update(desired: Desired, gained: Iterable[Rule], lost: Iterable[Rule]) -> None:
    """Add the `gained` flows to `desired` and remove the `lost` ones, recording the old content of each changed key."""
    rules = desired.rules
    changed = desired.changed
    for rule in lost:
        key = RuleKey(rule.table, rule.priority, rule.match)
        held = rules[key]
        if changed is not None and key not in changed:
            changed[key] = _content(held)
        if isinstance(held, Rule):
            del rules[key]
        elif held[rule] > 1:
            held[rule] -= 1
        else:
            del held[rule]
            if not held:
                del rules[key]
                _unshare(desired, key)
    for rule in gained:
        key = RuleKey(rule.table, rule.priority, rule.match)
        known = rules.get(key)
        if changed is not None and key not in changed:
            changed[key] = _content(known) if known else None
        if known is None:
            rules[key] = rule
            continue
        if isinstance(known, Rule):
            known = rules[key] = {known: 1}
        if not _is_part(rule) and any(other.actions != rule.actions for other in known):
            desired.shared[key] = known
            desired.reshared[key] = None
        known[rule] = known.get(rule, 0) + 1


def _unshare(desired: Desired, place: RuleKey) -> None:
    if desired.shared.pop(place, None) is not None:
        desired.reshared[place] = None


def put_last(desired: Desired, places: Iterable[RuleKey], is_worse: Callable[[Rule], bool]) -> None:
    """At each flow key in `places`, give the lowest preference to the colliding flows for which `is_worse` is true."""
    for place in places:
        held = desired.shared[place]
        for rule in list(filter(is_worse, held)) if len(held) > 1 else ():
            if desired.changed is not None:
                desired.changed.setdefault(place, _content(held))
            held[rule] = held.pop(rule)


def _is_part(rule: Rule) -> bool:
    return bool(rule.actions) and isinstance(rule.actions[0], Conjunction)


def take_changed(desired: Desired) -> dict[RuleKey, Content | None]:
    """The keys that changed since the last call, with their old content."""
    changed = desired.changed or {}
    desired.changed = {}
    if desired.touched is not None:
        desired.touched.update(changed)
    return changed


def every_flow(desired: Desired) -> Iterator[Rule]:
    """Every desired flow, including flows that collide with another one."""
    for held in desired.rules.values():
        yield from (held,) if isinstance(held, Rule) else held


def content_of(desired: Desired, place: RuleKey) -> Content | None:
    """The desired content for a key, if any."""
    held = desired.rules.get(place)
    return _content(held) if held else None


def contents_of(desired: Desired) -> Iterator[tuple[RuleKey, Content]]:
    """Every key with its desired content."""
    return zip(desired.rules, map(_content, desired.rules.values()))


def _content(held: Held) -> Content:
    return Content(held.actions, held.cookie) if isinstance(held, Rule) else combine(held)


def combine(rules: Iterable[Rule]) -> Content:
    """Combine the flows for one key.

    Parts of conjunctive matches are merged, and a flow with other actions takes precedence over them.
    """
    held = list(rules)
    parts: set[Conjunction] = {action for rule in held for action in rule.actions if isinstance(action, Conjunction)}
    whole = [rule for rule in held if not _is_part(rule)]
    if whole:
        # The first flow wins, so that a new port with the address of a running VM does not take the address away from
        # it.
        return Content(whole[0].actions, whole[0].cookie)
    return Content(tuple(sorted(parts, key=_clause)), min(rule.cookie for rule in held))


def _clause(part: Action) -> tuple[int, int]:
    assert isinstance(part, Conjunction)
    return part.conj_id, part.clause
