"""`ip route`: the routes of a namespace, and the lookup of an address."""

from __future__ import annotations

from ipaddress import ip_network
from typing import Any

from pyovn.core.machine import NEVER
from pyovn.lab.guest.guest import Guest
from pyovn.lab.guest.packets import Address, address
from pyovn.lab.guest.routing import CONNECTED_METRIC, EVERYWHERE, FROM_LAB, Network, Route
from pyovn.lab.unix.net.ip_view import INCOMPLETE, SHOW, IpError, Record, View, settings
from pyovn.lab.unix.shell.arguments import unsupported

ROUTER_METRIC = 1024
"""The metric that is shown for an IPv6 route that was added without a metric."""
VALUES = {
    **dict.fromkeys((*SHOW, "flush"), ("dev", "table")),
    "get": ("from",),
    "del": ("via", "dev", "metric", "table"),
    **dict.fromkeys(("add", "append", "change", "replace"), ("via", "dev", "metric", "proto", "src", "scope", "table")),
}
"""The keywords that each subcommand accepts with a value."""
UNNAMED = ("boot", "dhcp", FROM_LAB)
"""Routes with these origins are printed without `proto`."""


def route(view: View, command: str, words: list[str]) -> str:
    """Run `ip route COMMAND WORDS…`."""
    alone, values = settings(words, VALUES[command], flags=("onlink",))
    if values.get("table", "main") not in ("main", "all"):
        raise IpError(
            "RTNETLINK answers: Operation not supported", 2, absent="the lab's kernel has only the routing table main"
        )
    if command in SHOW:
        return _show(view, alone[0] if alone else "", values.get("dev", ""))
    if command == "get":
        return _get(view, alone, _address(values["from"]) if "from" in values else None)
    if command == "flush":
        _flush(view, "".join(alone), values.get("dev", ""))
        return ""
    via = _address(values["via"]) if "via" in values else None
    if not alone:
        raise IpError(INCOMPLETE, 255)
    network = _network(alone[0], via.version if via else view.family or 4)
    if command == "del":
        _delete(view, network, via, values)
    else:
        _add(view, Route(network, via, values.get("proto", "boot"), int(values.get("metric", 0))), values, command)
    return ""


def _network(text: str, version: int) -> Network:
    try:
        return EVERYWHERE[version] if text == "default" else ip_network(text)
    except ValueError as error:
        if "host bits" in str(error):
            raise IpError("Error: Invalid prefix for given prefix length.", 2) from None
        raise IpError(f'Error: any valid prefix is expected rather than "{text}".') from None


def _address(text: str) -> Address:
    try:
        return address(text)
    except ValueError:
        raise IpError(f'Error: any valid address is expected rather than "{text}".') from None


def _add(view: View, new: Route, values: dict[str, str], command: str) -> None:
    name = values.get("dev", "")
    guests = view.guests(name)
    if new.via is None:
        if not name:
            raise IpError(
                "Error: Device for nexthop is not specified." if guests else "RTNETLINK answers: No such device", 2
            )
        guest = guests[0]
    else:
        candidates = [
            each
            for each in guests
            if "onlink" in values or ((way := each.stack.way(new.via)) and way.route.via is None)
        ]
        if not candidates:
            raise IpError("Error: Nexthop has invalid gateway.", 2)
        guest = candidates[0]
    if not guest.up:
        raise IpError(
            "Error: Device for nexthop is not up." if name else "RTNETLINK answers: Network is unreachable", 2
        )
    if (
        "src" in values
        and [values["src"]] != [str(own.ip) for own in guest.addresses if own.version == new.network.version][:1]
    ):
        raise unsupported("a source other than the device's first address")
    if values.get("scope") not in (None, "link" if new.via is None else "global"):
        raise unsupported(f"scope {values['scope']} for this route")
    if command == "add":
        _make_room(view, new)
    guest.stack.routing.add(new)


def _make_room(view: View, new: Route) -> None:
    """Remove the lab's route with the same network and metric. Any other such route is an error."""
    routings = [guest.stack.routing for guest in view.guests()]
    held = [each for routing in routings for each in routing.added]
    rivals = [each for each in held if (each.network, each.metric) == (new.network, new.metric)]
    if any(each.origin != FROM_LAB for each in rivals):
        raise IpError("RTNETLINK answers: File exists", 2)
    for routing in routings:
        routing.added = [each for each in routing.added if each not in rivals]


def _flush(view: View, wanted: str, name: str) -> None:
    for stack in (guest.stack for guest in view.guests(name)):
        if wanted == "cache":
            stack.paths.clear()
            continue
        network = _network(wanted, view.family or 4) if wanted not in ("", "all") else None
        chosen = [
            each
            for each in stack.routing.added
            if view.family in (0, each.network.version) and network in (None, each.network)
        ]
        stack.routing.added = [each for each in stack.routing.added if each not in chosen]


def _delete(view: View, network: Network, via: Address | None, values: dict[str, str]) -> None:
    for guest in view.guests(values.get("dev", "")):
        for each in guest.stack.routing.added:
            if each.network == network and via in (None, each.via) and values.get("metric") in (None, str(each.metric)):
                guest.stack.routing.added.remove(each)
                return
    raise IpError("RTNETLINK answers: No such process", 2)


def _show(view: View, wanted: str, name: str) -> str:
    version = view.family or 4
    routes = [(guest, each) for guest in view.guests(name) for each in guest.stack.routing.routes(version) if guest.up]
    # Sort the default route last for IPv6, as `ip -6 route` does.
    routes.sort(
        key=lambda pair: (
            version == 6 and pair[1].network == EVERYWHERE[6],
            int(pair[1].network.network_address),
            pair[1].metric,
        )
    )
    if wanted:
        network = _network(wanted, version)
        routes = [(guest, each) for guest, each in routes if each.network == network]
    records = [_record(guest, each, view.now) for guest, each in routes]
    return view.printed(records, map(_text, records))


def _record(guest: Guest, route: Route, now: float) -> Record:
    version = route.network.version
    network = route.network
    whole = str(network.network_address) if network.prefixlen == network.max_prefixlen else str(network)
    record: dict[str, Any] = {"dst": "default" if network == EVERYWHERE[version] else whole}
    if route.via is not None:
        record["gateway"] = str(route.via)
    record["dev"] = guest.name
    if route.origin not in UNNAMED:
        record["protocol"] = route.origin
    if version == 4 and route.via is None:
        record["scope"] = "link"
    if version == 4 and route.origin == "kernel":
        record["prefsrc"] = next(str(own.ip) for own in guest.addresses if own.network == network)
    if version == 6 or route.metric:
        record["metric"] = route.metric or (CONNECTED_METRIC if route.origin == "kernel" else ROUTER_METRIC)
    record["flags"] = []
    if version == 4:
        return record
    return {**record, **({"expires": int(route.until - now)} if route.until < NEVER else {}), "pref": "medium"}


def _text(record: Record) -> str:
    words = {
        "gateway": "via",
        "dev": "dev",
        "protocol": "proto",
        "scope": "scope",
        "prefsrc": "src",
        "metric": "metric",
    }
    text = " ".join([record["dst"], *(f"{word} {record[name]}" for name, word in words.items() if name in record)])
    expires = f" expires {record['expires']}sec" if "expires" in record else ""
    return f"{text}{expires} pref {record['pref']}" if "pref" in record else f"{text} "


def _get(view: View, alone: list[str], source: Address | None) -> str:
    destination = _address(alone[0]) if alone else None
    if destination is None:
        raise IpError("need at least a destination address", 1)
    guest = view.devices.towards(destination, view.namespace)
    if guest is None:
        raise IpError("RTNETLINK answers: Network is unreachable", 2)
    record = _way(guest, destination, view.now)
    if source is not None:
        if source.version != destination.version or not any(
            each.stack.routing.is_own(source) for each in view.guests()
        ):
            raise unsupported("a source that is no address of this machine")
        # Linux reports the address that it would have chosen only for IPv6.
        record = {key: value for key, value in record.items() if key != "prefsrc" or source.version == 6} | {
            "from": str(source)
        }
    return view.printed([record], [_way_text(record)])


def _way(guest: Guest, destination: Address, now: float) -> Record:
    way = guest.stack.way(destination)
    if way is None or guest.stack.source(destination) == destination:
        own = {"type": "local", "dst": str(destination), "dev": "lo", "prefsrc": str(destination)}
        return {**own, "flags": [], "uid": 0, "cache": ["local"]}
    hop = {"gateway": str(way.hop)} if way.hop != destination else {}
    record = {
        "dst": str(destination),
        **hop,
        "dev": guest.name,
        "prefsrc": str(way.source),
        "flags": [],
        "uid": 0,
        "cache": [],
    }
    mtu, until = guest.stack.paths.get(destination, (0, 0.0))
    return {**record, "expires": int(until - now), "metrics": [{"mtu": mtu}]} if now < until else record


def _way_text(record: Record) -> str:
    words = {"from": "from", "gateway": "via", "dev": "dev", "prefsrc": "src", "uid": "uid"}
    first = [f"local {record['dst']}" if "type" in record else record["dst"]]
    first += [f"{word} {record[name]}" for name, word in words.items() if name in record]
    path = f"expires {record['expires']}sec mtu {record['metrics'][0]['mtu']} " if "metrics" in record else ""
    return f"{' '.join(first)} \n    cache {'<local> ' if record['cache'] else path}"
