"""The commands `fdb/…`: the MAC addresses that bridges have learned, and static ones."""

from __future__ import annotations

from pyovn.openflow import ports
from pyovn.openflow.text.value_text import parse_mac
from pyovn.packet.address import format_mac
from pyovn.vswitch.commands.command import Command, CommandRefused, bridge_of, with_json
from pyovn.vswitch.model import mac_learning
from pyovn.vswitch.model.bridge import macs_of
from pyovn.vswitch.model.changes import MAC_LEARNED, invalidate
from pyovn.vswitch.model.mac_learning import Counts
from pyovn.vswitch.switch import Switch


def show_fdb(switch: Switch, words: list[str], now: float) -> str:
    """`fdb/show BRIDGE`: print the bridge's MAC learning table."""
    lines = [" port  VLAN  MAC                Age"]
    for (vlan, address), learned in bridge_of(switch, words[0]).macs.learned.items():
        port = "LOCAL" if learned.port == ports.LOCAL else str(learned.port)
        age = "static" if learned.is_static else f"{int(now - learned.seen_at):3d}"
        lines.append(f"{port:>5}  {vlan:4d}  {format_mac(address)}  {age}")
    return "\n".join(lines) + "\n"


def fdb_as_json(switch: Switch, words: list[str], now: float) -> object:
    """`fdb/show BRIDGE` with `--format json`."""
    return [
        {
            "port": learned.port,
            "vlan": vlan,
            "mac": format_mac(address),
            **({"static": True} if learned.is_static else {"age": int(now - learned.seen_at)}),
        }
        for (vlan, address), learned in bridge_of(switch, words[0]).macs.learned.items()
    ]


def flush_fdb(switch: Switch, words: list[str], now: float) -> str:
    """`fdb/flush [BRIDGE]`: deletes learned addresses, but not static ones."""
    for bridge in [bridge_of(switch, words[0])] if words else list(switch.ofproto.bridges.values()):
        mac_learning.flush(bridge.macs)
        invalidate(switch.ofproto.changes, macs_of(bridge), MAC_LEARNED)
    return "table successfully flushed"


def _address(vlan: str, mac: str) -> tuple[int, int]:
    if not vlan.isdecimal():
        raise CommandRefused("bad vlan")
    try:
        return int(vlan), parse_mac(mac)
    except ValueError:
        raise CommandRefused("bad MAC address") from None


def add_address(switch: Switch, words: list[str], now: float) -> str:
    """`fdb/add BRIDGE PORT VLAN MAC`: add a static entry to the MAC learning table."""
    bridge = bridge_of(switch, words[0])
    key = _address(words[2], words[3])
    port = next((port for port in bridge.ports.values() if words[1] in (port.name, str(port.number))), None)
    if port is None:
        raise CommandRefused("no such port")
    old = bridge.macs.learned.get(key)
    mac_learning.add_static(bridge.macs, key, port.number, now)
    invalidate(switch.ofproto.changes, macs_of(bridge), MAC_LEARNED)
    if old is None or (old.is_static and old.port == port.number):
        return ""
    return f"Overriding already existing {'static' if old.is_static else 'dynamic'} entry on {old.port}\n"


def remove_address(switch: Switch, words: list[str], now: float) -> str:
    """`fdb/del BRIDGE VLAN MAC`: delete a static entry from the MAC learning table."""
    bridge = bridge_of(switch, words[0])
    key = _address(words[1], words[2])
    found = bridge.macs.learned.get(key)
    if found is None or not found.is_static:
        raise CommandRefused("could not find static mac entry")
    mac_learning.forget(bridge.macs, key)
    invalidate(switch.ofproto.changes, macs_of(bridge), MAC_LEARNED)
    return ""


def show_statistics(switch: Switch, words: list[str], now: float) -> str:
    """`fdb/stats-show BRIDGE`: print the counters of the MAC learning table."""
    macs = bridge_of(switch, words[0]).macs
    lines = [
        f'Statistics for bridge "{words[0]}":',
        f"  Current/maximum MAC entries in the table: {len(macs.learned)}/{macs.limit}",
    ]
    lines.append(
        f"  Current static MAC entries in the table : {sum(learned.is_static for learned in macs.learned.values())}"
    )
    counts = (("learned", macs.counts.learned), ("expired", macs.counts.expired), ("evicted", macs.counts.evicted))
    lines += (f"  Total number of {name} MAC entries     : {count}" for name, count in counts)
    return "\n".join([*lines, f"  Total number of port moved MAC entries  : {macs.counts.moved}"]) + "\n"


def clear_statistics(switch: Switch, words: list[str], now: float) -> str:
    """`fdb/stats-clear [BRIDGE]`: reset the counters of the MAC learning table."""
    for bridge in [bridge_of(switch, words[0])] if words else list(switch.ofproto.bridges.values()):
        bridge.macs.counts = Counts()
    return "statistics successfully cleared"


COMMANDS = (
    Command("fdb/show", "bridge", 1, 1, with_json(show_fdb, fdb_as_json)),
    Command("fdb/flush", "[bridge]", 0, 1, flush_fdb),
    Command("fdb/add", "bridge port vlan mac", 4, 4, add_address),
    Command("fdb/del", "bridge vlan mac", 3, 3, remove_address),
    Command("fdb/stats-show", "bridge", 1, 1, show_statistics),
    Command("fdb/stats-clear", "[bridge]", 0, 1, clear_statistics),
)
