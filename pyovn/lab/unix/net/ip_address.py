"""`ip address`: the addresses of devices."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import IPv4Interface, ip_interface
from typing import Any

from pyovn.core.machine import NEVER
from pyovn.lab.guest.guest import Guest
from pyovn.lab.guest.routing import Interface
from pyovn.lab.unix.net import ip_link
from pyovn.lab.unix.net.ip_view import FAMILIES, INCOMPLETE, SHOW, IpError, Record, View, settings
from pyovn.lab.unix.shell.arguments import unsupported

FOR_EVER = 0xFFFFFFFF


def address(view: View, command: str, words: list[str], loopbacks: dict[str, list[str]]) -> str:
    """Run `ip address COMMAND WORDS…`.

    For each namespace whose `lo` is up, `loopbacks` has the addresses of `lo` other than 127.0.0.1 and ::1.
    """
    if command in (*SHOW, "flush"):
        alone, values = settings(words, ("dev", "scope"), flags=("up",) if command in SHOW else ())
        name = values.get("dev") or "".join(alone)
        scope = values.get("scope", "")
        if command in SHOW:
            return _show(view, name, loopbacks, scope, only_up="up" in values)
        for guest in view.guests(name):
            for interface in [
                each for each in guest.addresses if view.family in (0, each.version) and scope in ("", _scope(each))
            ]:
                guest.stack.routing.withdraw(interface)
        return ""
    # The lab accepts only the subnet's last address for `brd`. It ignores `nodad`, because it has no duplicate address
    # detection.
    alone, values = settings(words, ("dev", "brd", "broadcast", "scope"), flags=("nodad",))
    name = values.get("dev", "")
    if not alone or not name:
        raise IpError('Not enough information: "dev" argument is required.' if alone else INCOMPLETE, 255)
    interface = _interface(alone[0])
    usual = {
        "scope": [_scope(interface)],
        **{key: ["+", str(interface.network.broadcast_address)] for key in ("brd", "broadcast")},
    }
    for key in (key for key, fitting in usual.items() if values.get(key, fitting[0]) not in fitting):
        raise unsupported(f"{key} {values[key]} for {interface}")
    if name == "lo":
        others = [text for text in loopbacks.get(view.namespace, ()) if text != str(interface)]
        loopbacks[view.namespace] = (
            others if command == "del" or interface.ip.is_loopback else [*others, str(interface)]
        )
        for guest in view.guests():
            guest.stack.routing.local = {ip_interface(text).ip for text in loopbacks[view.namespace]}
        return ""
    _change(view.device(name), command, interface)
    return ""


def _scope(interface: Interface) -> str:
    return "link" if interface.ip.is_link_local else "global"


def _interface(text: str) -> Interface:
    try:
        return ip_interface(text)
    except ValueError:
        raise IpError(f'Error: any valid prefix is expected rather than "{text}".') from None


def _change(guest: Guest, command: str, interface: Interface) -> None:
    family = "ipv4" if isinstance(interface, IPv4Interface) else "ipv6"
    if command == "del":
        if interface not in guest.addresses:
            raise IpError(f"Error: {family}: Address not found.", 2)
        guest.stack.routing.withdraw(interface)
    elif interface in guest.addresses and command == "add":
        raise IpError(f"Error: {family}: Address already assigned.", 2)
    else:
        guest.stack.routing.assign(interface)


def _show(view: View, name: str, loopbacks: dict[str, list[str]], scope: str, *, only_up: bool) -> str:
    records: list[Record] = []
    if name in ("", "lo"):
        records.append({**ip_link.loopback(up=view.namespace in loopbacks), "addr_info": _loopback(view, loopbacks)})
    if name != "lo":
        for guest in view.guests(name):
            if guest.up or not only_up:
                addresses = sorted(guest.addresses, key=lambda interface: interface.version)
                own = [_own(guest, each, view.now) for each in addresses if view.family in (0, each.version)]
                records.append({**ip_link.device(guest), "addr_info": own})
    records = [
        {**each, "addr_info": [own for own in each["addr_info"] if scope in ("", own["scope"])]} for each in records
    ]
    return _shown(view, [each for each in records if each["addr_info"] or not (view.family or scope)])


def _loopback(view: View, loopbacks: dict[str, list[str]]) -> list[Record]:
    """The addresses of `lo`."""
    if view.namespace not in loopbacks:
        return []
    own = [(ip_interface(text), "host") for text in ("127.0.0.1/8", "::1/128")]
    own += [(ip_interface(text), "global") for text in loopbacks[view.namespace]]
    return [_record(interface, "lo", scope) for interface, scope in own if view.family in (0, interface.version)]


def _own(guest: Guest, interface: Interface, now: float) -> Record:
    record = _record(interface, guest.name, _scope(interface))
    lifetime = guest.stack.routing.lifetimes.get(interface)
    if lifetime is None:
        return record
    flags = {"mngtmpaddr": True} if interface.version == 6 and interface.network.prefixlen == 64 else {}
    ends = {"valid_life_time": lifetime.valid, "preferred_life_time": lifetime.preferred}
    return {
        **record,
        "dynamic": True,
        **flags,
        **{name: FOR_EVER if end == NEVER else max(int(end - now), 0) for name, end in ends.items()},
    }


def _record(interface: Interface, label: str, scope: str) -> dict[str, Any]:
    named = {"label": label} if interface.version == 4 else {}
    return {
        "family": FAMILIES[interface.version],
        "local": str(interface.ip),
        "prefixlen": interface.network.prefixlen,
        "scope": scope,
        **named,
        "valid_life_time": FOR_EVER,
        "preferred_life_time": FOR_EVER,
    }


def _shown(view: View, records: list[Record]) -> str:
    if "brief" in view.flags:
        short = [
            {name: each[name] for name in ("link", "ifname", "operstate", "addr_info") if name in each}
            for each in records
        ]
        lines = (
            ip_link.brief_line(each, "".join(f"{own['local']}/{own['prefixlen']} " for own in each["addr_info"]))
            for each in records
        )
        return view.printed(short, lines)
    whole = [{name: value for name, value in each.items() if name != "stats64"} for each in records]
    if "one" in view.flags:
        return view.printed(whole, (line for each in records for line in _one_line(each)))
    return view.printed(whole, (line for each in records for line in _text(each, view.family)))


def _text(record: Record, family: int) -> Iterator[str]:
    yield ip_link.title(record)
    if not family:
        yield ip_link.hardware(record)
    for own in record["addr_info"]:
        yield f"    {_address(own)}"
        yield f"       {_lifetimes(own)}"


def _one_line(record: Record) -> Iterator[str]:
    for own in record["addr_info"]:
        yield f"{record['ifindex']}: {record['ifname']}    {_address(own)}\\       {_lifetimes(own)}"


def _address(own: Record) -> str:
    dynamic = " dynamic" if "dynamic" in own else ""
    made = " mngtmpaddr" if "mngtmpaddr" in own else ""
    label = own.get("label", "")
    return f"{own['family']} {own['local']}/{own['prefixlen']} scope {own['scope']}{dynamic}{made} {label}"


def _lifetimes(own: Record) -> str:
    names = "valid_life_time", "preferred_life_time"
    valid, preferred = ("forever" if own[name] == FOR_EVER else f"{own[name]}sec" for name in names)
    return f"valid_lft {valid} preferred_lft {preferred}"
