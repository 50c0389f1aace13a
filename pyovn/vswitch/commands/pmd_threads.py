"""The `dpif-netdev/pmd-…` commands.

This ovs-vswitchd has no PMD threads, so they answer like Open vSwitch's userspace datapath without DPDK.
"""

from __future__ import annotations

from functools import partial
from itertools import pairwise

from pyovn.core.number import whole_number
from pyovn.vswitch.commands.command import Command, CommandRefused
from pyovn.vswitch.commands.datapaths import datapaths
from pyovn.vswitch.switch import Switch

MAX_S, STEP_S = 60, 5
"""The maximum period of `pmd-rxq-show`, and the step to which a requested period is rounded up, in seconds."""


def _without_threads(heading: str, switch: Switch, words: list[str], now: float) -> str:
    """Print only the heading, or nothing if the arguments select one thread."""
    if not datapaths(switch):
        raise CommandRefused("please specify an existing datapath")
    asked_s = whole_number(dict(pairwise(words)).get("-secs", "")) or MAX_S
    return "" if "-pmd" in words else heading.format(min(asked_s + -asked_s % STEP_S, MAX_S))


COMMANDS = tuple(
    Command(f"dpif-netdev/{name}", f"{usage} (there are no PMD threads)", 0, most, partial(_without_threads, heading))
    for name, usage, most, heading in (
        ("pmd-rxq-show", "[-pmd core] [-secs secs] [dp]", 5, "Displaying last {} seconds pmd usage %\n"),
        ("pmd-perf-show", "[-nh] [-it iter-history-len] [-ms ms-history-len] [-pmd core] [dp]", 8, ""),
        ("pmd-sleep-show", "[dp]", 1, "Default max sleep:    0 us\n"),
    )
)
