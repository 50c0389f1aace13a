"""The commands `mdb/…`. Bridges do not implement multicast snooping, so there are no groups to show or flush."""

from __future__ import annotations

from pyovn.vswitch.commands.command import Command, CommandRefused, bridge_of
from pyovn.vswitch.switch import Switch


def show_groups(switch: Switch, words: list[str], now: float) -> str:
    """`mdb/show BRIDGE` and `mdb/flush [BRIDGE]`."""
    if words:
        bridge_of(switch, words[0])
        raise CommandRefused("multicast snooping is disabled")
    return "table successfully flushed"


COMMANDS = (
    Command("mdb/show", "bridge", 1, 1, show_groups),
    Command("mdb/flush", "[bridge]", 0, 1, show_groups),
)
