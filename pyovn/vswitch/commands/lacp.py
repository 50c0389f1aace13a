"""The commands `lacp/…` (ovs-vswitchd(8), BOND COMMANDS)."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.packet.address import format_mac
from pyovn.packet.lacp import PortInfo
from pyovn.vswitch.commands.command import Command, CommandRefused
from pyovn.vswitch.lacp.aggregator import Aggregator
from pyovn.vswitch.lacp.port import Receive
from pyovn.vswitch.switch import Switch

STATE_BITS = (
    "activity",
    "timeout",
    "aggregation",
    "synchronized",
    "collecting",
    "distributing",
    "defaulted",
    "expired",
)
STATUS = {
    Receive.CURRENT: "current",
    Receive.EXPIRED: "expired",
    Receive.DEFAULTED: "defaulted",
    Receive.PORT_DISABLED: "defaulted",
}


def show(switch: Switch, words: list[str], now: float) -> str:
    """`lacp/show [PORT]`: print the LACP state of a port, or of all ports."""
    return "".join(
        f"{line}\n" for name, aggregator in _asked(switch, words).items() for line in _details(name, aggregator)
    )


def _details(name: str, aggregator: Aggregator) -> Iterator[str]:
    config = aggregator.config
    keys = [port.admin.key for port in sorted(aggregator.ports.values(), key=lambda port: not port.selected)]
    status = "active" if config.is_active else "passive"
    if aggregator.is_negotiated:
        status += " negotiated"
    yield f"---- {name} ----"
    yield f"  status: {status}"
    yield f"  sys_id: {format_mac(config.system)}"
    yield f"  sys_priority: {config.system_priority}"
    yield f"  aggregation key: {keys[0] if keys else 'none'}"
    yield f"  lacp_time: {'fast' if config.is_fast else 'slow'}"
    for member, port in aggregator.ports.items():
        yield f"\nmember: {member}: {STATUS[port.receive_state]} {'attached' if port.selected else 'detached'}"
        yield f"  port_id: {port.admin.port}"
        yield f"  port_priority: {port.admin.port_priority}"
        yield f"  may_enable: {'true' if aggregator.may_enable(member) else 'false'}"
        yield from _end("actor", port.actor)
        yield from _end("partner", port.partner)


def _end(who: str, info: PortInfo) -> Iterator[str]:
    yield f"\n  {who} sys_id: {format_mac(info.system)}"
    yield f"  {who} sys_priority: {info.system_priority}"
    yield f"  {who} port_id: {info.port}"
    yield f"  {who} port_priority: {info.port_priority}"
    yield f"  {who} key: {info.key}"
    yield f"  {who} state:" + "".join(f" {word}" for bit, word in enumerate(STATE_BITS) if info.state >> bit & 1)


def show_statistics(switch: Switch, words: list[str], now: float) -> str:
    """`lacp/show-stats [PORT]`: print the LACP counters of a port, or of all ports."""
    return "".join(
        f"{line}\n" for name, aggregator in _asked(switch, words).items() for line in _statistics(name, aggregator)
    )


def _statistics(name: str, aggregator: Aggregator) -> Iterator[str]:
    yield f"---- {name} statistics ----"
    for member, port in aggregator.ports.items():
        counts = port.statistics
        yield f"\nmember: {member}:"
        yield f"  TX PDUs: {counts.tx_pdus}"
        yield f"  RX PDUs: {counts.rx_pdus}"
        yield f"  RX Bad PDUs: {counts.rx_bad_pdus}"
        yield f"  RX Marker Request PDUs: {counts.rx_markers}"
        yield f"  Link Expired: {counts.expired}"
        yield f"  Link Defaulted: {counts.defaulted}"
        yield f"  Carrier Status Changed: {counts.carrier_changes}"


def _asked(switch: Switch, words: list[str]) -> dict[str, Aggregator]:
    switch.ofproto.liveness.refresh()
    every = {name: bond.aggregator for (_, name), bond in switch.ofproto.liveness.sessions.lacp.items()}
    if words and words[0] not in every:
        raise CommandRefused("no such lacp object")
    return {name: every[name] for name in words or sorted(every)}


COMMANDS = (Command("lacp/show", "[port]", 0, 1, show), Command("lacp/show-stats", "[port]", 0, 1, show_statistics))
