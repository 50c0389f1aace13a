"""Datapath port numbers, which are common to all bridges; OpenFlow port numbers belong to one bridge.

As in Open vSwitch, tunnels of one type with the same UDP port share a datapath port, and a number in a dummy port's name becomes its
port number.
"""

from __future__ import annotations

import re
from collections.abc import Iterable

from pyovn.vswitch.model.port import BridgePort

MAX_DP_PORTS = 0xFFFF
FIRST_OF_BRIDGES = 100
"""The first number for the local ports of dummy bridges."""


def datapath_name(port: BridgePort) -> str:
    """The datapath's name of a port."""
    if port.tunnel is None:
        return port.name
    return f"{port.kind.value}_sys" if port.kind.is_gre else f"{port.kind.value[:5]}_sys_{port.tunnel.port}"


def claim(dp_ports: dict[str, int], port: BridgePort, *, dummy: bool) -> None:
    """Assign a number to a port, unless it shares one."""
    name = datapath_name(port)
    if port.peer or name in dp_ports:
        return
    taken = set(dp_ports.values())
    wanted = _number_in(name) if dummy else 0
    dp_ports[name] = wanted if wanted and wanted not in taken else next(number for number in range(1, MAX_DP_PORTS) if number not in taken)


def _number_in(name: str) -> int:
    found = re.search(r"\d+", name)
    if found is None:
        return 0
    return int(found[0]) + (FIRST_OF_BRIDGES if name.startswith("br") else 0)


def release(dp_ports: dict[str, int], port: BridgePort, others: Iterable[BridgePort]) -> None:
    """Release a port's number if no other port has it."""
    name = datapath_name(port)
    if not any(datapath_name(other) == name for other in others if other is not port):
        dp_ports.pop(name, None)
