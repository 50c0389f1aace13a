"""`ip link`: devices and their state, as text or JSON."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.lab.guest.guest import Guest
from pyovn.lab.unix.net.ip_link_change import add_link, link_settings, set_link
from pyovn.lab.unix.net.ip_view import SHOW, Record, View
from pyovn.lab.unix.shell.arguments import unsupported


def link(view: View, command: str, words: list[str], loopbacks: dict[str, list[str]], known: set[str]) -> str:
    """Run `ip link COMMAND WORDS…`.

    The keys of `loopbacks` are the namespaces whose `lo` is up, and `known` has the names of all namespaces.
    """
    if command == "add":
        add_link(view, words, known)
        return ""
    name, values = link_settings(words)
    if (command in SHOW or name == "lo") and (others := values.keys() - {"dev", "up", "down"}):
        raise unsupported(f"{min(others)} {'as a filter' if command in SHOW else 'for lo'}")
    if command in SHOW:
        records = [loopback(up=view.namespace in loopbacks)] if name in ("", "lo") else []
        if name != "lo":
            records += [device(guest) for guest in view.guests(name) if "up" not in values or guest.up]
        return shown(view, records)
    if command == "del":
        view.devices.remove(view.device(name))
    elif name != "lo":
        set_link(view, view.device(name), values, known)
    elif "up" in values:
        loopbacks.setdefault(view.namespace, [])
    elif "down" in values:
        loopbacks.pop(view.namespace, None)
    return ""


def loopback(*, up: bool) -> Record:
    """The `ip -j link` record of `lo`, which every namespace has."""
    flags = ["LOOPBACK", "UP", "LOWER_UP"] if up else ["LOOPBACK"]
    return {
        "ifindex": 1,
        "ifname": "lo",
        "flags": flags,
        "mtu": 65536,
        "qdisc": "noqueue" if up else "noop",
        "operstate": "UNKNOWN" if up else "DOWN",
        "group": "default",
        "txqlen": 1000,
        "link_type": "loopback",
        "address": "00:00:00:00:00:00",
        "broadcast": "00:00:00:00:00:00",
    }


def device(guest: Guest) -> Record:
    """The `ip -j link` record of a device."""
    connected = guest.up and guest.link.up
    flags = ["BROADCAST", "MULTICAST"]
    state = "DOWN"
    queue = "noop"
    if guest.up:
        flags.append("UP")
        queue = "noqueue" if guest.is_virtual or guest.peer else "fq_codel"
    if connected:
        flags.append("LOWER_UP")
        state = "UNKNOWN" if guest.is_virtual else "UP"
    elif guest.up:
        flags.insert(0, "NO-CARRIER")
    return {
        "ifindex": guest.index,
        **({"link": guest.peer.name} if guest.peer else {}),
        "ifname": guest.name,
        "flags": flags,
        "mtu": guest.mtu,
        "qdisc": queue,
        "operstate": state,
        "group": "default",
        "txqlen": 1000,
        "link_type": "ether",
        "address": guest.mac,
        "broadcast": "ff:ff:ff:ff:ff:ff",
        "stats64": {"rx": guest.received.record(), "tx": guest.sent.record()},
    }


def shown(view: View, records: list[Record]) -> str:
    """The devices as text or JSON."""
    brief = "brief" in view.flags
    stats = "stats" in view.flags
    names = ("link", "ifname", "operstate", "address", "flags")
    short = [{name: each[name] for name in names if name in each} for each in records]
    whole = [{name: value for name, value in each.items() if stats or name != "stats64"} for each in records]
    lines = [brief_line(each, f"{each['address']} <{','.join(each['flags'])}> ") for each in records] if brief else []
    between = "\\" if "one" in view.flags else "\n"
    return view.printed(
        short if brief else whole, lines if brief else (between.join(_text(each, stats=stats)) for each in records)
    )


def _text(record: Record, *, stats: bool) -> Iterator[str]:
    yield title(record, " mode DEFAULT")
    yield hardware(record)
    if stats:
        for side, words in (("RX", "missed   mcast"), ("TX", "carrier collsns")):
            counted = record.get("stats64", {}).get(side.lower(), {"bytes": 0, "packets": 0})
            yield f"    {side}:  bytes packets errors dropped {words:>15}           "
            yield f"    {counted['bytes']:>10} {counted['packets']:>7}      0       0       0       0"


def title(record: Record, mode: str = "") -> str:
    """The first line of a device in the output of `ip link` and `ip address`."""
    return (
        f"{record['ifindex']}: {_name(record)}: <{','.join(record['flags'])}> mtu {record['mtu']} qdisc "
        f"{record['qdisc']} state {record['operstate']}{mode} group default qlen {record['txqlen']}"
    )


def hardware(record: Record) -> str:
    """A device's line with its MAC address."""
    return f"    link/{record['link_type']} {record['address']} brd {record['broadcast']}"


def brief_line(record: Record, rest: str) -> str:
    """A device's line in the `ip -brief` format."""
    return f"{_name(record):<16} {record['operstate']:<14} {rest}"


def _name(record: Record) -> str:
    return f"{record['ifname']}@{record['link']}" if "link" in record else str(record["ifname"])
