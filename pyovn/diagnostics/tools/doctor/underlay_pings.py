"""Pings between the hosts' own addresses.

They tell an absent host from a blocked tunnel, and test the MTU of a tunnel that has no router to answer a probe.
"""

from __future__ import annotations

from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.system import CannotCheck

SMALL_PING = 100
_PING = ("ping", "-n", "-c", "1", "-W", "0.5", "-M", "do")


def lost_pings(node: Node, sizes: dict[str, int], unsent: dict[str, str]) -> list[str]:
    """Ping all addresses at once, each with a packet of its size, and return those that the packet did not reach or
    that did not answer.

    If a ping cannot be sent, its address is added to `unsent` instead, with the error.
    """
    commands = [(*_PING, "-s", str(size - (48 if ":" in address else 28)), address) for address, size in sizes.items()]
    try:
        ends = dict(zip(sizes, node.system.run_together(commands), strict=True))
    except CannotCheck as error:
        unsent.update(dict.fromkeys(sizes, str(error)))
        return []
    for address, (status, message) in ends.items():
        # "Message too long" counts as a loss: the kernel has learned that the path's MTU is smaller.
        if status and (status != 1 or message) and "too long" not in message:
            unsent[address] = message or "ping failed"
    return [address for address, end in ends.items() if end.status and address not in unsent]
