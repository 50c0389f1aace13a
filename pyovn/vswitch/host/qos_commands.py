"""The commands `qos/…`: queues of ports with the kernel's statistics (ovs-vswitchd(8))."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from pyovn.core.management import CommandError, Commands, Later
from pyovn.runtime.io.worker import Worker, in_worker
from pyovn.runtime.linux.internal import near_end
from pyovn.vswitch.host.shaping import Class, Usage, queues_of
from pyovn.vswitch.model.qos import HTB, TYPES
from pyovn.vswitch.switch import Switch


def offer_qos(commands: Commands, switch: Switch, worker: Worker) -> None:
    """Register the commands `qos/show` and `qos/show-types`."""

    def device_of(name: str) -> str:
        if not any(port.name == name for bridge in switch.ofproto.bridges.values() for port in bridge.ports.values()):
            raise CommandError("no such interface")
        return name

    def show(words: list[str]) -> Later:
        later = Later()
        worker.submit(partial(_answer, device_of(words[0]), later))
        return later

    def show_types(words: list[str]) -> str:
        device_of(words[0])
        return "".join(f"QoS type: {kind}\n" for kind in TYPES)

    commands.register("qos/show", show, usage="interface", min_args=1, max_args=1)
    commands.register("qos/show-types", show_types, usage="interface", min_args=1, max_args=1)


async def _answer(name: str, later: Later) -> None:
    try:
        later.text = await in_worker(_queues_text, name)
    except Exception as error:
        later.finish(str(error))
    else:
        later.finish()


def _queues_text(name: str) -> str:
    found = queues_of(name) or queues_of(near_end(name))
    if found is None:
        return f"QoS not configured on {name}\n"
    max_rate, queues = found
    shown = "".join(f"\n{line}" for number, queue in queues.items() for line in _queue(number, *queue))
    return f"QoS: {name} {HTB}\nmax-rate: {max_rate * 8}\n{shown}\n"


def _queue(number: int, limits: Class, usage: Usage) -> Iterator[str]:
    yield f"Queue {number}:" if number else "Default:"
    yield f"  burst: {limits.burst * 8}"
    if limits.max_rate != limits.min_rate:
        yield f"  max-rate: {limits.max_rate * 8}"
    yield f"  min-rate: {limits.min_rate * 8}"
    if limits.priority:
        yield f"  priority: {limits.priority}"
    yield f"  tx_packets: {usage.packets}"
    yield f"  tx_bytes: {usage.bytes}"
    yield f"  tx_errors: {usage.drops}"
    yield ""
