"""The commands `observe/read` and `observe/stop`, through which `pyovn observe` gets its samples."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable
from functools import partial
from typing import Any

from pyovn.packet import slot
from pyovn.packet.address import format_ipv4, format_ipv6, format_mac
from pyovn.packet.flow import ETH_ARP, ETH_IPV4, ETH_IPV6, ICMP, ICMPV6, dissect, empty_flow
from pyovn.vswitch.commands.command import Command, CommandRefused
from pyovn.vswitch.conntrack.key import Key, key_of, quoted
from pyovn.vswitch.datapath.actions import Ending, Observed
from pyovn.vswitch.datapath.interface import Connections
from pyovn.vswitch.model.changes import invalidate_all
from pyovn.vswitch.sampling.observers import LEASE_S, MAX_OBSERVERS, Observer
from pyovn.vswitch.switch import Switch


def read(switch: Switch, words: list[str], now: float) -> str:
    """`observe/read NAME`: print, as JSON, the packet events since the last call by the observer NAME.

    The first call starts the sampling.
    """
    ofproto = switch.ofproto
    observers = switch.ofproto.observers
    connections = switch.ofproto.datapath.connections
    is_first = words[0] not in observers.by_name
    if is_first and len(observers.by_name) >= MAX_OBSERVERS:
        raise CommandRefused(f"too many observers: ovs-vswitchd already has its maximum of {MAX_OBSERVERS}")
    default, limits = connections.limits(())
    has_limits = bool(default) or any(each.limit for each in limits)
    if not observers.by_name or has_limits != observers.has_zone_limits:
        observers.has_zone_limits = has_limits
        invalidate_all(ofproto.changes, removes=True)
    left_out = observers.left_out
    last = observers.by_name.get(words[0], Observer(now, left_out))
    observers.by_name[words[0]] = Observer(now + LEASE_S, left_out)
    full = _full_zones(connections, {zone for _, observed, _ in last.waiting for zone in observed.zones})
    timed_events = (
        (at, _event(observed, frame, full, partial(connections.has, now=now))) for at, observed, frame in last.waiting
    )
    epoch_s = ofproto.read_epoch_s()
    events = [{"time": epoch_s + at, **event} for at, event in timed_events if event]
    return (
        json.dumps({"began": is_first, "events": events, "left_out": left_out - last.left_out_before + last.overflow})
        + "\n"
    )


def stop(switch: Switch, words: list[str], now: float) -> str:
    """`observe/stop NAME`: end the named observation of packets."""
    switch.ofproto.observers.forget(words[0], switch.ofproto.changes)
    return ""


def _full_zones(connections: Connections, zones: Iterable[int]) -> dict[int, int]:
    """The connection limit of each zone in `zones` that has reached its limit, keyed by zone."""
    asked = sorted(zones)
    return {zone: limit for zone, limit, count in connections.limits(asked)[1] if 0 < limit <= count} if asked else {}


def _event(
    observed: Observed, frame: bytes, full: dict[int, int], is_tracked: Callable[[Key], bool]
) -> dict[str, Any] | None:
    flow = empty_flow()
    layers = dissect(frame, flow)
    key = key_of(flow, frame, layers, 0)
    event: dict[str, Any] = {
        "fate": observed.fate.value,
        "in_port": observed.in_port,
        "out_port": observed.out_port,
        "trail": observed.trail,
    }
    event |= {
        "eth_src": format_mac(flow[slot.ETH_SRC]),
        "eth_dst": format_mac(flow[slot.ETH_DST]),
        "eth_type": flow[slot.ETH_TYPE],
    }
    if flow[slot.ETH_TYPE] == ETH_IPV6:
        event |= _ends(
            Key(
                0,
                6,
                flow[slot.NW_PROTO],
                flow[slot.IPV6_SRC],
                flow[slot.IPV6_DST],
                flow[slot.TP_SRC],
                flow[slot.TP_DST],
            )
        )
    elif flow[slot.ETH_TYPE] in (ETH_IPV4, ETH_ARP):
        event |= _ends(
            Key(0, 4, flow[slot.NW_PROTO], flow[slot.NW_SRC], flow[slot.NW_DST], flow[slot.TP_SRC], flow[slot.TP_DST])
        )
    event["icmp_id"] = key.sport if key is not None and key.protocol in (ICMP, ICMPV6) else 0
    for zone in observed.zones:
        if key is not None and zone in full and not is_tracked(key._replace(zone=zone)):
            return event | {"fate": "zone-full", "zone": zone, "limit": full[zone]}
    if observed.fate is not Ending.TOO_BIG:
        return None if observed.fate is Ending.GOES_ON else event
    if (inner := quoted(flow, frame, layers, 0)) is None:
        return None
    lost = inner.key._replace(sport=inner.key.dport, dport=0) if inner.key.protocol in (ICMP, ICMPV6) else inner.key
    mtu = int.from_bytes(frame[layers.l4 + (6 if lost.family == 4 else 4) : layers.l4 + 8], "big")
    return event | _ends(lost) | {"in_port": observed.out_port, "out_port": "", "mtu": mtu, "reporter": event["src"]}


def _ends(key: Key) -> dict[str, Any]:
    """The address, protocol and port fields of an event. For ICMP, the ports hold the type and code."""
    text = format_ipv4 if key.family == 4 else format_ipv6
    return {
        "src": text(key.src),
        "dst": text(key.dst),
        "protocol": key.protocol,
        "src_port": key.sport,
        "dst_port": key.dport,
    }


COMMANDS = (Command("observe/read", "name", 1, 1, read), Command("observe/stop", "name", 1, 1, stop))
