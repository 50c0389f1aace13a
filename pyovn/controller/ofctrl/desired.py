"""The desired OpenFlow flows by key (table, priority, match).

A switch has only one flow for each key, but the queries produce flows independently, and several may want the same key.
This module keeps all of them, and decides which content the switch gets:

- Equal flows are counted, so the flow stays until its last user is gone.
- The parts of conjunctive matches are merged into one flow with all their `conjunction` actions.
- An ordinary flow wins over such parts. Of several, the first one wins, and the rest wait behind it.

For example, vm1 has the address 10.0.0.2, and a new port vm2 gets it too. Both want the flow that answers ARP for it,
each with its own MAC address. vm1's flow stays, so the mistake does not cut off a running VM. When vm1 is deleted,
vm2's flow takes its place, although no query of vm2 has run.

Invariant: `changed` has the content that each key had at the last `take_changed`, however often it has changed since.
So a flow that is removed and added again between two updates causes no message.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator
from operator import attrgetter

from msgspec import Struct, field

from pyovn.controller.rule import Rule, RuleKey
from pyovn.core.caches import clearable_cache
from pyovn.core.value import Value
from pyovn.openflow.action import Actions, Conjunction

_ACTIONS = attrgetter("actions")
_COOKIE = attrgetter("cookie")
_CONJUNCTION_ORDER = attrgetter("conj_id", "clause")


class Content(Value, frozen=True, gc=False):
    """The actions and cookie of an OpenFlow flow, without its key (table, priority, match)."""

    actions: Actions
    cookie: int


class Wanted(dict[Rule, int]):
    """Several desired flows for one key, each with the number of rows that want it.

    Hundreds of ACLs may share the flow for an address. So the merged content is kept, and a further part is added to it
    without a look at the others.
    """

    __slots__ = ("merged", "unmerged")

    def __init__(self, first: Rule) -> None:
        self[first] = 1
        self.merged: Content | None = None
        """The content without the flows in `unmerged`. None if it is unknown, or if a flow is an ordinary one."""
        self.unmerged: list[Rule] | None = None

    def add(self, rule: Rule) -> None:
        count = self.get(rule, 0)
        self[rule] = count + 1
        if self.merged is not None and not count:
            self.unmerged = self.unmerged or []
            self.unmerged.append(rule)

    def remove(self, rule: Rule) -> None:
        if self[rule] > 1:
            self[rule] -= 1
            return
        del self[rule]
        self.merged = None
        self.unmerged = None

    def content(self) -> Content:
        """Parts of conjunctive matches are merged, and a flow with other actions takes precedence over them."""
        # The first flow wins, so that a new port does not take its address away from a running VM.
        winner = next(iter(self))
        if not _is_conjunctive(winner.actions):
            return Content(winner.actions, winner.cookie)

        if self.merged is None:
            self.merged = _merged(self)
        elif self.unmerged is not None:
            self.merged = _merged([self.merged, *self.unmerged])
            self.unmerged = None
        if self.merged is not None:
            return self.merged
        winner = next(rule for rule in self if not _is_conjunctive(rule.actions))
        return Content(winner.actions, winner.cookie)


Entry = Rule | Wanted


class Desired(Struct):
    """All desired flows, and the keys that changed since the last call of `take_changed`, with their old content."""

    rules: dict[RuleKey, Entry] = field(default_factory=dict)
    changed: dict[RuleKey, Content | None] | None = field(default_factory=dict)
    """The old content of each changed key. None while changes need not be tracked, because all flows will be sent
    again.
    """
    shared: dict[RuleKey, Wanted] = field(default_factory=dict)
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
        entry = rules[key]
        if changed is not None and key not in changed:
            changed[key] = _content(entry)
        if isinstance(entry, Rule):
            del rules[key]
        else:
            entry.remove(rule)
            if not entry:
                del rules[key]
                _unshare(desired, key)

    for rule in gained:
        key = RuleKey(rule.table, rule.priority, rule.match)
        existing = rules.get(key)
        if changed is not None and key not in changed:
            changed[key] = _content(existing) if existing else None
        if existing is None:
            rules[key] = rule
            continue

        if isinstance(existing, Rule):
            existing = Wanted(existing)
            rules[key] = existing
        if not _is_conjunctive(rule.actions) and any(other.actions != rule.actions for other in existing):
            desired.shared[key] = existing
            desired.reshared[key] = None
        existing.add(rule)


def _unshare(desired: Desired, key: RuleKey) -> None:
    if desired.shared.pop(key, None) is not None:
        desired.reshared[key] = None


def put_last(desired: Desired, keys: Iterable[RuleKey], is_worse: Callable[[Rule], bool]) -> None:
    """At each flow key in `keys`, give the lowest preference to the colliding flows for which `is_worse` is true."""
    for key in keys:
        entry = desired.shared[key]
        if len(entry) < 2:
            continue
        for rule in list(filter(is_worse, entry)):
            if desired.changed is not None:
                desired.changed.setdefault(key, _content(entry))
            entry[rule] = entry.pop(rule)


def _is_conjunctive(actions: Actions) -> bool:
    return bool(actions) and isinstance(actions[0], Conjunction)


def take_changed(desired: Desired) -> dict[RuleKey, Content | None]:
    """The keys that changed since the last call, with their old content."""
    changed = desired.changed or {}
    desired.changed = {}
    if desired.touched is not None:
        desired.touched.update(changed)
    return changed


def every_flow(desired: Desired) -> Iterator[Rule]:
    """Every desired flow, including flows that collide with another one."""
    for entry in desired.rules.values():
        if isinstance(entry, Rule):
            yield entry
        else:
            yield from entry


def content_of(desired: Desired, key: RuleKey) -> Content | None:
    """The desired content for a key, if any."""
    entry = desired.rules.get(key)
    return _content(entry) if entry else None


def contents_of(desired: Desired) -> Iterator[tuple[RuleKey, Content]]:
    """Every key with its desired content."""
    return zip(desired.rules, map(_content, desired.rules.values()))


def _content(entry: Entry) -> Content:
    return Content(entry.actions, entry.cookie) if isinstance(entry, Rule) else entry.content()


def _merged(parts: Collection[Rule | Content]) -> Content | None:
    """One flow with the actions of several parts of conjunctive matches. None if one of them is an ordinary flow."""
    actions = _conjunctions(tuple(map(_ACTIONS, parts)))
    return None if actions is None else Content(actions, min(map(_COOKIE, parts)))


@clearable_cache(16)
def _conjunctions(action_lists: tuple[Actions, ...]) -> Actions | None:
    """The `conjunction` actions of several flows, in a fixed order.

    The flows for the addresses of a set are shared by the same ACLs. With the cache, they get the same tuple, which is
    sorted and encoded only once.
    """
    if not all(map(_is_conjunctive, action_lists)):
        return None
    conjunctions = {action for actions in action_lists for action in actions if isinstance(action, Conjunction)}
    return tuple(sorted(conjunctions, key=_CONJUNCTION_ORDER))
