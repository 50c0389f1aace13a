"""The rows that have names, and the facts from which a cloud derives a readable one."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import NamedTuple

from pyovn.schemas import nb

type NamedRow = nb.LogicalSwitch | nb.LogicalRouter | nb.LogicalSwitchPort | nb.LogicalRouterPort | nb.LoadBalancer
QUALIFIER = "~"
"""Separates a name that is not unique from a part of its row's id."""


def _no_label(name: str) -> str:
    return ""


class Surroundings(NamedTuple):
    """The facts about a row that are stored in other rows. Each is empty if it is not known."""

    dns_name: str = ""
    """The name of a port's address in DNS, without the domain."""
    network: str = ""
    """The readable name of a port's switch."""
    label: Callable[[str], str] = _no_label
    """Gives the readable name of the switch or router that has a given `name` column."""


class PlacedPort(NamedTuple):
    """A switch port's name and `external_ids`, and the `external_ids` of its switch."""

    name: str
    ids: Mapping[str, str]
    switch_ids: Mapping[str, str]
