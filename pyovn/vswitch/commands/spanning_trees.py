"""The commands `stp/…` and `rstp/…` (ovs-vswitchd(8), GENERAL COMMANDS)."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from pyovn.packet.address import format_mac
from pyovn.packet.bpdu import Times
from pyovn.vswitch.commands.command import Command, CommandRefused
from pyovn.vswitch.spanning_tree.tree import SpanningTree, State, word_for
from pyovn.vswitch.switch import Switch

UNKNOWN = {"STP": "no such stp object", "RSTP": "No such RSTP object"}


def show(protocol: str, switch: Switch, words: list[str], now: float) -> str:
    """`stp/show [BRIDGE]` and `rstp/show [BRIDGE]`."""
    return "".join(
        f"{line}\n" for name, tree in _asked(protocol, switch, words).items() for line in _details(protocol, name, tree)
    )


def _details(protocol: str, name: str, tree: SpanningTree) -> Iterator[str]:
    yield f"---- {name} ----\nRoot ID:"
    yield from _bridge(protocol, tree.root_priority.root, tree.root_times)
    if tree.root_port is None:
        yield "  This bridge is the root"
    else:
        yield f"  root-port       {tree.root_port}\n  root-path-cost  {tree.root_priority.cost}"
    yield "\nBridge ID:"
    yield from _bridge(protocol, tree.settings.bridge_id, tree.settings.times)
    width, number_mask = (5, 0xFF) if protocol == "STP" else (8, 0xFFF)
    yield f"\n  Interface  Role       State      {'Cost':{width}} Pri.Nbr "
    yield f"  ---------- ---------- ---------- {'-' * width} -------"
    for member, port in sorted(tree.ports.items(), key=lambda item: item[1].settings.port_id & number_mask):
        if port.state is not State.DISABLED:
            role = word_for(protocol, tree.role(member))
            state = word_for(protocol, port.state)
            number = port.settings.port_id & number_mask
            yield (
                f"  {member:10.10} {role:10} {state:10} {port.settings.path_cost:<{width}} "
                f"{port.settings.port_id - number >> 8}.{number}"
            )
    yield ""


def _bridge(protocol: str, identifier: int, times: Times) -> Iterator[str]:
    padding = "  " if protocol == "RSTP" else ""
    yield f"  stp-priority  {padding}{identifier >> 48}"
    yield f"  stp-system-id   {format_mac(identifier & 0xFFFF_FFFF_FFFF)}"
    yield f"  stp-hello-time  {times.hello_time:.0f}s"
    yield f"  stp-max-age     {times.max_age:.0f}s"
    yield f"  stp-fwd-delay   {times.forward_delay:.0f}s"


def change_topology(protocol: str, switch: Switch, words: list[str], now: float) -> str:
    """`stp/tcn [BRIDGE]` and `rstp/tcn [BRIDGE]`."""
    for tree in _asked(protocol, switch, words).values():
        tree.change_topology(now)
    switch.applied.links_at = 0.0
    return "OK"


def _asked(protocol: str, switch: Switch, words: list[str]) -> dict[str, SpanningTree]:
    every = {
        name: state.tree
        for name, state in switch.applied.bridges.items()
        if state.tree and state.bridge.spanning_tree == protocol
    }
    if words and words[0] not in every:
        raise CommandRefused(UNKNOWN[protocol])
    return {name: every[name] for name in words or sorted(every)}


COMMANDS = tuple(
    Command(f"{protocol.lower()}/{word}", "[bridge]", 0, 1, partial(answer, protocol))
    for protocol in UNKNOWN
    for word, answer in (("show", show), ("tcn", change_topology))
)
