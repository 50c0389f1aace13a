"""tc(8): a device's queueing discipline, which delays, drops or limits packets (tc-netem(8), tc-tbf(8))."""

from __future__ import annotations

import re

from pyovn.lab.guest.guest import Guest
from pyovn.lab.link import Link
from pyovn.lab.unix.net.command import Call
from pyovn.lab.unix.shell import Outcome
from pyovn.lab.unix.shell.arguments import ToolError, leading, unsupported

TIMES = {"": 1e-6, "us": 1e-6, "ms": 1e-3, "s": 1.0}
RATES = {"": 1.0, "bit": 1.0, "kbit": 1e3, "mbit": 1e6, "gbit": 1e9, "bps": 8.0, "kbps": 8e3, "mbps": 8e6}
SCALES = ((9, "G"), (6, "M"), (3, "K"), (0, ""))
USAGE = (
    "Usage: tc qdisc { add | change | replace | del | show } dev DEVICE root netem [delay TIME [JITTER]] [loss "
    "PERCENT] [rate RATE]"
)


def tc(call: Call) -> Outcome:
    """`tc qdisc …`: show or change a device's queueing discipline."""
    words = leading(call.words, "").operands
    if others := {"ingress", "clsact", "parent"}.intersection(words):
        raise unsupported(f"{min(others)}, because it has only a root qdisc")
    if words[:1] != ["qdisc"]:
        raise ToolError(f'Object "{words[0]}" is unknown here; the lab has qdisc' if words else USAGE)
    command = words[1] if words[1:] else "show"
    name = words[words.index("dev") + 1] if "dev" in words[:-1] else ""
    devices = [guest for guest in call.devices if name in ("", guest.name)]
    if not devices:
        raise ToolError(f'Cannot find device "{name}"')
    if command in ("show", "list", "ls"):
        return Outcome("".join(_text(guest) for guest in devices))
    if not name:
        raise ToolError(USAGE)
    if command == "del":
        if devices[0].queue is None:
            raise ToolError("Error: Cannot delete qdisc with handle of zero.", 2)
        devices[0].queue = None
        return Outcome()
    if command == "add" and devices[0].queue is not None:
        raise ToolError("Error: Exclusivity flag on, cannot modify.", 2)
    kind = next((word for word in words if word in ("netem", "tbf")), "")
    if command not in ("add", "change", "replace") or not kind:
        raise ToolError(USAGE)
    devices[0].queue = _queue(devices[0], kind, words[words.index(kind) + 1 :])
    return Outcome()


def _queue(guest: Guest, kind: str, words: list[str]) -> Link:
    """Build a queue from qdisc parameters. tbf's burst, buffer, latency and limit are accepted but ignored."""
    queue = Link(guest.world, f"{guest.link.name} queue")
    rest = list(words)
    while rest:
        word = rest.pop(0)
        value = rest.pop(0) if rest else ""
        if word == "delay":
            queue.delay = _quantity(value, TIMES)
            if rest and rest[0][:1].isdecimal():
                queue.jitter = _quantity(rest.pop(0), TIMES)
        elif word == "loss":
            value = rest.pop(0) if value == "random" and rest else value
            queue.loss = _quantity(value.removesuffix("%"), {"": 0.01})
        elif word == "rate":
            queue.rate = _quantity(value, RATES)
        elif kind != "tbf" or word not in ("burst", "latency", "limit", "buffer"):
            raise ToolError(f'What is "{word}"? The lab knows delay, loss and rate')
    return queue


def _quantity(text: str, units: dict[str, float]) -> float:
    match = re.fullmatch(r"(\d+(?:\.\d+)?)([a-z]*)", text.lower())
    if match is None or match[2] not in units:
        raise ToolError(f'Illegal value "{text}"')
    return float(match[1]) * units[match[2]]


def _text(guest: Guest) -> str:
    queue = guest.queue
    if queue is None:
        return f"qdisc noqueue 0: dev {guest.name} root refcnt 2 \n"
    parts = [
        f"delay {queue.delay * 1000:g}ms" if queue.delay else "",
        f" {queue.jitter * 1000:g}ms" if queue.jitter else "",
    ]
    rate = next((f" rate {queue.rate / 10**power:g}{unit}bit" for power, unit in SCALES if queue.rate >= 10**power), "")
    parts += [f" loss {queue.loss * 100:g}%" if queue.loss else "", rate]
    return f"qdisc netem 8001: dev {guest.name} root refcnt 2 limit 1000 {''.join(parts).strip()}\n"
