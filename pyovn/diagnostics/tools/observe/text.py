"""Formats packets as text or JSON lines. Packets of one batch with the same description share a line."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Iterator

from msgspec import to_builtins

from pyovn.core.printable import printable
from pyovn.diagnostics.engine.reach.traffic import NAMES
from pyovn.diagnostics.tools.observe.event import Described, End, Sampled
from pyovn.packet.flow import ETH_ARP, ETH_IPV4, ETH_IPV6, ICMP, ICMPV6


def lines(
    packets: Iterable[tuple[Sampled, Described]], clock: Callable[[float], str], *, as_json: bool
) -> Iterator[str]:
    """One line for each group of similar packets. `clock` formats a timestamp as the time of day."""
    alike: dict[tuple[Described, str], list[Sampled]] = {}
    for packet, described in packets:
        alike.setdefault((described, _traffic(packet)), []).append(packet)
    for (described, traffic), some in alike.items():
        verdict = "dropped" if described.is_dropped else "new"
        if as_json:
            ends = {"from": described.sender, "to": described.receiver, "traffic": traffic}
            yield json.dumps(
                to_builtins(
                    {"time": some[0].time, **ends, "verdict": verdict, "cause": described.cause, "count": len(some)}
                )
            )
        else:
            unit = "packets" if described.is_dropped else "connections"
            count = f"    {len(some)} {unit}" if len(some) > 1 else ""
            ends_text = f"{_called(described.sender)} → {_called(described.receiver)}"
            yield printable(f"{clock(some[0].time)}  {ends_text}  {traffic}  {verdict}  {described.cause.text}{count}")


def left_out(count: int, now: float, clock: Callable[[float], str], *, as_json: bool) -> str:
    """The line that reports the number of packets that were not sampled."""
    if as_json:
        return json.dumps({"time": now, "left_out": count})
    return f"{clock(now)}  {count} more packets were not shown because of the rate limit"


def _called(end: End) -> str:
    return next(iter(end.names), end.port or end.address)


def _traffic(packet: Sampled) -> str:
    if packet.eth_type not in (ETH_IPV4, ETH_IPV6):
        return "arp" if packet.eth_type == ETH_ARP else f"eth/{packet.eth_type:#06x}"
    if packet.protocol in NAMES:
        return f"{NAMES[packet.protocol]}/{packet.dst_port}"
    return "icmp" if packet.protocol in (ICMP, ICMPV6) else f"ip/{packet.protocol}"
