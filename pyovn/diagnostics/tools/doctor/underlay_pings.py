"""Pings between the hosts' own addresses.

They tell an absent host from a blocked tunnel, and test the MTU of a tunnel that has no router to answer a probe.
"""

from __future__ import annotations

from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.system import CannotCheck

SMALL_PING = 100
_PING = ("ping", "-n", "-c", "1", "-W", "0.5", "-M", "do")


_IPV4_HEADERS = 28
_IPV6_HEADERS = 48
"""The bytes of the IP and ICMP headers, which the size of `ping -s` leaves out."""
_NO_REPLY = 1
"""The exit status of `ping`."""


def lost_pings(node: Node, sizes: dict[str, int], unsent: dict[str, str]) -> list[str]:
    """Ping all addresses at once, each with a packet of its size, and return those that the packet did not reach or
    that did not answer.

    If a ping cannot be sent, its address is added to `unsent` instead, with the error.
    """
    commands = []
    for address, size in sizes.items():
        headers = _IPV6_HEADERS if ":" in address else _IPV4_HEADERS
        commands.append((*_PING, "-s", str(size - headers), address))
    try:
        ends = dict(zip(sizes, node.system.run_together(commands), strict=True))
    except CannotCheck as error:
        unsent.update(dict.fromkeys(sizes, str(error)))
        return []
    for address, (status, message) in ends.items():
        is_unanswered = status == _NO_REPLY and not message
        # "Message too long" counts as a loss: the kernel has learned that the path's MTU is smaller.
        is_lost = is_unanswered or "too long" in message
        if status and not is_lost:
            unsent[address] = message or "ping failed"
    return [address for address, end in ends.items() if end.status and address not in unsent]
