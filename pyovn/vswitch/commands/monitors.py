"""The commands `bfd/…`: BFD sessions of interfaces."""

from __future__ import annotations

from pyovn.vswitch.commands.command import Command, CommandRefused
from pyovn.vswitch.model import liveness
from pyovn.vswitch.model.bfd_monitor import Monitor
from pyovn.vswitch.switch import Switch


def show_bfd(switch: Switch, words: list[str], now: float) -> str:
    """`bfd/show [INTERFACE]`: print the BFD state of an interface, or of all interfaces."""
    monitors = {port.name: monitor for port, monitor in switch.ofproto.liveness.monitors.items()}
    if words:
        return liveness.show(_monitor(switch, words[0]), now)
    return "".join(f"---- {name} ----\n{liveness.show(monitors[name], now)}" for name in sorted(monitors))


def set_forwarding(switch: Switch, words: list[str], now: float) -> str:
    """`bfd/set-forwarding [INTERFACE] normal|false|true`: override BFD's forwarding state, or end the override."""
    overrides = {"true": True, "false": False, "normal": None}
    word = words[-1].lower()
    if word not in overrides:
        raise CommandRefused("unknown fault string")
    for monitor in [_monitor(switch, words[0])] if len(words) > 1 else list(switch.ofproto.liveness.monitors.values()):
        monitor.override = overrides[word]
        monitor.note(now)
    return "OK"


def _monitor(switch: Switch, interface: str) -> Monitor:
    ingress = switch.ofproto.ingress_ports.get(interface)
    monitor = ingress.port.monitor if ingress else None
    if monitor is None:
        raise CommandRefused("no such bfd object")
    return monitor


COMMANDS = (
    Command("bfd/show", "[interface]", 0, 1, show_bfd),
    Command("bfd/set-forwarding", "[interface] normal|false|true", 1, 2, set_forwarding),
)
