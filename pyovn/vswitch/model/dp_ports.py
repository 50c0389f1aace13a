"""Datapath port numbers, which are common to all bridges; OpenFlow port numbers belong to one bridge.

As in Open vSwitch, tunnels of one type with the same UDP port share a datapath port, and a number in a dummy port's
name becomes its port number.
"""

from __future__ import annotations

import re
from collections import Counter
from functools import lru_cache
from itertools import count, filterfalse

from pyovn.core.coverage import counter
from pyovn.vswitch.model.port import BridgePort, Kind

ADDED = counter("dpif_port_add")
DELETED = counter("dpif_port_del")

FIRST_OF_BRIDGES = 100
"""The first number for the local ports of dummy bridges."""


def datapath_name(port: BridgePort) -> str:
    """The datapath's name of a port."""
    return port.name if port.tunnel is None else _tunnel_name(port.kind, port.tunnel.port)


@lru_cache(maxsize=256)
def _tunnel_name(kind: Kind, udp_port: int) -> str:
    return f"{kind.value}_sys" if kind.is_gre else f"{kind.value[:5]}_sys_{udp_port}"


class DatapathPorts:
    """The numbers of datapath ports."""

    def __init__(self) -> None:
        self.numbers: dict[str, int] = {}
        """The port numbers, keyed by datapath port name."""
        self._users: Counter[str] = Counter()

    def claim(self, port: BridgePort, *, dummy: bool) -> None:
        """Assign a datapath number to a port, unless it shares a datapath port that already has one."""
        if port.kind is Kind.PATCH:
            return
        name = datapath_name(port)
        self._users[name] += 1
        if name not in self.numbers:
            ADDED.count += 1
            taken = set(self.numbers.values())
            wanted = _number_in(name) if dummy else 0
            self.numbers[name] = (
                wanted if wanted and wanted not in taken else next(filterfalse(taken.__contains__, count(1)))
            )

    def release(self, port: BridgePort) -> None:
        """Release a port's datapath number, unless another tunnel port still shares it."""
        if port.kind is Kind.PATCH:
            return
        name = datapath_name(port)
        self._users[name] -= 1
        if not self._users[name]:
            DELETED.count += 1
            del self._users[name], self.numbers[name]


def _number_in(name: str) -> int:
    found = re.search(r"\d+", name)
    if found is None:
        return 0
    return int(found[0]) + (FIRST_OF_BRIDGES if name.startswith("br") else 0)
