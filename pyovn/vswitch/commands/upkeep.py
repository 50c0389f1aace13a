"""The commands `upcall/…`, `revalidator/…`, `memory/show` and `bridge/reconnect`."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from pyovn.vswitch.commands.command import Command, bridge_of
from pyovn.vswitch.commands.datapaths import datapaths, megaflows_by_datapath
from pyovn.vswitch.commands.flows import purge
from pyovn.vswitch.config.addresses import reconnect_controllers
from pyovn.vswitch.datapath import revalidator
from pyovn.vswitch.datapath.rounds import refresh_in_steps
from pyovn.vswitch.effects import DisconnectClients
from pyovn.vswitch.switch import Switch


def revalidate(switch: Switch, words: list[str], now: float) -> Iterator[str]:
    """`revalidator/wait`: brings all megaflows up to date now."""
    ofproto = switch.ofproto
    yield from ("" for _ in refresh_in_steps(ofproto, now))
    version = ofproto.changes.version
    while ofproto.changes.revalidated < version:
        revalidator.advance(ofproto)
        yield ""


def show_upcalls(switch: Switch, words: list[str], now: float) -> Iterator[str]:
    """`upcall/show`: print the megaflow count of each datapath, and the revalidator statistics, which all datapaths
    share.
    """
    held = yield from megaflows_by_datapath(switch.ofproto, now)
    rounds = switch.ofproto.rounds
    yield "".join(
        f"{name}:\n  flows         : (current {held[name]}) (avg {rounds.average}) (max {max(rounds.most, held[name])})"
        f" (limit {rounds.limit})\n  dump duration : {round(1000 * rounds.duration_s)}ms\n  ufid enabled : true\n\n"
        for name in datapaths(switch)
    )


def show_memory(switch: Switch, words: list[str], now: float) -> str:
    """`memory/show`: print the numbers of OpenFlow sessions, ports and flows."""
    bridges = switch.ofproto.bridges.values()
    rules = sum(table.count for bridge in bridges for table in bridge.tables.values())
    return f"ofconns:{len(switch.agent.sessions)} ports:{sum(len(bridge.ports) for bridge in bridges)} rules:{rules}"


def set_wildcards(enabled: bool, switch: Switch, words: list[str], now: float) -> Iterator[str]:
    """`upcall/enable-megaflows` and `upcall/disable-megaflows`: without wildcards, dumps show every field of every
    packet.
    """
    switch.ofproto.has_wildcards = enabled
    yield from purge(switch, words, now)
    yield f"megaflows {'enabled' if enabled else 'disabled'}"


def reconnect(switch: Switch, words: list[str], now: float) -> str:
    """`bridge/reconnect [BRIDGE]`: close all OpenFlow sessions, and reconnect to the configured controllers."""
    names = [bridge_of(switch, words[0], "Unknown bridge").name] if words else list(switch.applied.bridges)
    for name in names:
        reconnect_controllers(switch.applied, switch.applied.bridges[name])
        switch.ofproto.effects.append(DisconnectClients(name))
    return ""


COMMANDS = (
    Command("revalidator/wait", "", 0, 0, revalidate),
    Command("memory/show", "", 0, 0, show_memory),
    Command("upcall/show", "", 0, 0, show_upcalls),
    Command("upcall/enable-megaflows", "", 0, 0, partial(set_wildcards, True)),
    Command("upcall/disable-megaflows", "", 0, 0, partial(set_wildcards, False)),
    Command("bridge/reconnect", "[bridge]", 0, 1, reconnect),
)
