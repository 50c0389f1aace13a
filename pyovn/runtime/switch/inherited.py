"""The kernel entries of a previous process. They keep its connections going until the bridges have flows again, but nothing ties them to
these flows, so they must go as soon as there are any."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable

from pyovn.runtime.linux.ipsec import IN, OUT, Flow
from pyovn.runtime.switch.ebpf_maps import INDEX
from pyovn.vswitch.fastpath.entries import ENTRY, KEY, read_tunnels

MAX_WAIT_S = 15.0
"""How long they wait for flows at most."""
PORTION = 2500
"""How many go at a time, because the next packet of each passes the daemon."""


class Inherited:
    """The keys of those entries that are left."""

    def __init__(self, now: float) -> None:
        self.keys: list[bytes] = []
        self.devices: set[int] = set()
        """The devices between which they forward."""
        self._by_tunnel: defaultdict[Flow, list[bytes]] = defaultdict(list)
        self._wait_until = now + MAX_WAIT_S
        self._were_empty: set[str] = set()

    def add(self, key: bytes, entry: bytes) -> None:
        """Note an entry of the kernel's map."""
        self.keys.append(key)
        self.devices.update(INDEX.unpack_from(key, KEY.device), INDEX.unpack_from(entry, ENTRY.device))
        for direction, (ends, port) in zip((IN, OUT), read_tunnels(key, entry)):
            if port:
                self._by_tunnel[Flow(direction, ends, port)].append(key)

    def take_due(self, empty: set[str], now: float) -> list[bytes]:
        """The keys to delete now. `empty` are the bridges without flows that the entries may pass. Some of these may never get any, so
        the wait ends when the first one does."""
        if not empty or not empty >= self._were_empty:
            self._wait_until = now
        self._were_empty = empty
        if now < self._wait_until:
            return []
        due, self.keys = self.keys[:PORTION], self.keys[PORTION:]
        if not self.keys:
            self._by_tunnel.clear()
        return due

    def take_tunnels(self, meant: Callable[[Flow], bool]) -> list[bytes]:
        """The keys of the entries that send or receive by some tunnels, to delete at once."""
        return [key for flow in list(filter(meant, self._by_tunnel)) for key in self._by_tunnel.pop(flow)]
