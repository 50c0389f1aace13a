"""The commands `bfd/…`: BFD sessions of interfaces."""

from __future__ import annotations

from math import ceil

from pyovn.core.management import NOT_ON_STANDBY, STANDBY
from pyovn.core.number import whole_number
from pyovn.vswitch.commands.command import Command, CommandRefused
from pyovn.vswitch.model import liveness
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.switch import Switch

MAX_STANDBY_S = 3600
MAX_GATEWAYS = 1000


def show_bfd(switch: Switch, words: list[str], now: float) -> str:
    """`bfd/show [INTERFACE]`: print the BFD state of an interface, or of all interfaces."""
    switch.ofproto.liveness.refresh()
    if words:
        return _shown(_port(switch, words[0]), now)
    return "".join(
        f"---- {name} ----\n{_shown(port, now)}" for name, port in sorted(switch.ofproto.liveness.ports.items())
    )


def _shown(port: BridgePort, now: float) -> str:
    assert port.monitor is not None
    return liveness.show(port.monitor, now)


def set_forwarding(switch: Switch, words: list[str], now: float) -> str:
    """`bfd/set-forwarding [INTERFACE] normal|false|true`: override BFD's forwarding state, or end the override."""
    overrides = {"true": True, "false": False, "normal": None}
    word = words[-1].lower()
    if word not in overrides:
        raise CommandRefused("unknown fault string")
    for port in [_port(switch, words[0])] if len(words) > 1 else list(switch.ofproto.liveness.ports.values()):
        liveness.set_override(switch.ofproto.liveness, port, overrides[word], now)
    return "OK"


def standby(switch: Switch, words: list[str], now: float) -> str:
    """`bfd/standby [SECONDS [INTERFACE...]]`: begin standby, or without interfaces change its time limit.

    Prints the time that is left.
    """
    monitors = switch.ofproto.liveness
    if words:
        if (seconds := whole_number(words[0], -1)) not in range(MAX_STANDBY_S + 1):
            raise CommandRefused(f"{words[0]}: not a number of seconds from 0 to {MAX_STANDBY_S}")
        peers = [_port(switch, name).name for name in words[1:]]
        if peers and seconds:
            liveness.begin_standby(monitors, peers, seconds, now)
        elif monitors.standby is not None and seconds:
            monitors.standby.until = now + seconds
        elif monitors.standby is not None:
            liveness.end_standby(monitors, f"by {STANDBY}", now)
    if monitors.standby is None:
        return f"{NOT_ON_STANDBY}\n"
    return f"on standby for at most {ceil(monitors.standby.until - now)} s\n"


def _port(switch: Switch, interface: str) -> BridgePort:
    if interface not in switch.ofproto.liveness.ports:
        raise CommandRefused("no such bfd object")
    return switch.ofproto.liveness.ports[interface]


COMMANDS = (
    Command("bfd/show", "[interface]", 0, 1, show_bfd),
    Command("bfd/set-forwarding", "[interface] normal|false|true", 1, 2, set_forwarding),
    Command(STANDBY, "[seconds [interface...]]", 0, 1 + MAX_GATEWAYS, standby),
)
