"""The commands `mdb/…`: the multicast groups and routers that bridges have learned."""

from __future__ import annotations

from ipaddress import ip_address

from pyovn.openflow import ports
from pyovn.vswitch.commands.command import Command, CommandRefused, bridge_of
from pyovn.vswitch.model.ofproto import forget_all_groups
from pyovn.vswitch.model.snooping import ROUTERS
from pyovn.vswitch.switch import Switch

_DISABLED = "multicast snooping is disabled"


def show_groups(switch: Switch, words: list[str], now: float) -> str:
    """`mdb/show BRIDGE`."""
    snooping = bridge_of(switch, words[0]).snooping
    if snooping is None:
        raise CommandRefused(_DISABLED)
    lines = [" port  VLAN  protocol  GROUP                Age"]
    for ((vlan, address), port), seen in (*snooping.listeners.seen.items(), *snooping.routers.seen.items()):
        number = "LOCAL" if port.number == ports.LOCAL else port.number
        group = "querier     " if address == ROUTERS else f"{ip_address(address)} "
        lines.append(f"{number:>5}  {vlan:4d}  {seen.version or 'UNKNOWN':8}  {group}        {int(now - seen.at):3d}")
    return "\n".join(lines) + "\n"


def flush_groups(switch: Switch, words: list[str], now: float) -> str:
    """`mdb/flush [BRIDGE]`."""
    for bridge in [bridge_of(switch, words[0])] if words else switch.ofproto.bridges.values():
        if bridge.snooping is not None:
            forget_all_groups(switch.ofproto, bridge)
        elif words:
            raise CommandRefused(_DISABLED)
    return "table successfully flushed"


COMMANDS = (
    Command("mdb/show", "bridge", 1, 1, show_groups),
    Command("mdb/flush", "[bridge]", 0, 1, flush_groups),
)
