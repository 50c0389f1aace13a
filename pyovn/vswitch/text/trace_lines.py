"""The look-ups and actions of one pass through the pipeline, laid out as `ofproto/trace` does.

A look-up is indented only if more actions follow it, so that a long chain of tables stays at the margin.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from pyovn.openflow.action import THIS_TABLE, Action, Ct
from pyovn.openflow.text.action_text import format_action
from pyovn.openflow.text.match_text import format_match
from pyovn.vswitch.model.rule import Rule
from pyovn.vswitch.text.datapath_actions import Words
from pyovn.vswitch.xlate.context import Did, Hit, Remark, TraceEvent

INDENT = "    "


def trace_lines(bridge: str, events: Sequence[TraceEvent], words: Words) -> Iterator[str]:
    """The trace lines for the events on a bridge."""
    yield from _heading(bridge, "")
    # For each depth: the indentation, and the names of the bridge's ports.
    levels = {0: ("", words.names_on(bridge))}
    for event, is_followed, following in zip(events, _followed(events), [*events[1:], None]):
        margin, names = levels[event.depth]
        if isinstance(event, Did | Remark):
            yield from (
                margin + INDENT + line
                for line in (_action(event.action, names) if isinstance(event, Did) else [event.text])
            )
            continue
        margin, inner = margin + INDENT * is_followed, margin + INDENT * 2 * is_followed
        if isinstance(event, Hit):
            yield f"{margin}{event.table:2d}. {event.otherwise if event.rule is None else _rule(event.rule, names)}"
            yield from (
                f"{inner}{INDENT} -> conj. {format_match(part.match, part.priority, names=names)}"
                for part in event.clauses
            )
        elif event.is_bridge:
            yield from _heading(event.title, margin)
            names = words.names_on(event.title)
        else:
            yield margin + event.title
        levels[event.depth + 1] = inner, names
        if following is None or following.depth <= event.depth:
            yield f"{inner}{INDENT}drop"


def _followed(events: Sequence[TraceEvent]) -> list[bool]:
    """For each trace event, whether a later event belongs to the same action list."""
    is_followed = []
    depths = list[int]()
    for event in reversed(events):
        while depths and depths[-1] > event.depth:
            depths.pop()
        is_followed.append(depths[-1:] == [event.depth])
        depths.append(event.depth)
    return is_followed[::-1]


def _heading(bridge: str, margin: str) -> tuple[str, str, str]:
    heading = f'bridge("{bridge}")'
    return "", margin + heading, margin + "-" * len(heading)


def _action(action: Action, names: Mapping[int, str] | None) -> Iterator[str]:
    yield format_action(action, names)
    if isinstance(action, Ct):
        yield from [format_action(inner, names) for inner in action.actions] or ["drop"]
        if action.table != THIS_TABLE:
            yield (
                " -> A clone of the packet is forked to recirculate. "
                f"The forked pipeline will be resumed at table {action.table}."
            )
        yield " -> Sets the packet to an untracked state, and clears all the conntrack fields."


def _rule(rule: Rule, names: Mapping[int, str] | None) -> str:
    match = format_match(rule.match, names=names)
    return ", ".join(
        [
            *([match] if match else []),
            f"priority {rule.priority}",
            *([f"cookie {rule.cookie:#x}"] if rule.cookie else []),
        ]
    )
