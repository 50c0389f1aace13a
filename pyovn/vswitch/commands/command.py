"""The types and helpers that declare an ovs-appctl command of ovs-vswitchd."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import NamedTuple

from pyovn.core.management import Structured
from pyovn.vswitch.model.bridge import Bridge
from pyovn.vswitch.switch import Switch

type Answer = Callable[[Switch, list[str], float], str | Iterator[str]]
"""Takes the switch, the arguments and the time; returns the output or raises `CommandRefused`. A long command returns
its output in parts, which may be empty. Each part is a step in the sense of `core/budget.py`.
"""


class CommandRefused(ValueError):
    """An argument is invalid or names something that does not exist."""


class Command(NamedTuple):
    """One command as `list-commands` shows it."""

    name: str
    usage: str
    min_args: int
    max_args: int
    answer: Answer


def bridge_of(switch: Switch, name: str, error: str = "no such bridge") -> Bridge:
    """The bridge called `name`. Raises `CommandRefused` with the message `error` if it does not exist."""
    bridge = switch.ofproto.bridges.get(name)
    if bridge is None:
        raise CommandRefused(error)
    return bridge


def with_json(answer: Answer, as_json: Callable[[Switch, list[str], float], object]) -> Answer:
    """Add JSON output to a command, for `ovs-appctl --format json`."""

    def both(switch: Switch, words: list[str], now: float) -> str:
        text = Structured("".join(answer(switch, words, now)))
        text.value = as_json(switch, words, now)
        return text

    return both
