"""A simulated physical Ethernet segment: a frame that one attached device sends reaches the other devices after a
delay.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from zlib import crc32

from pyovn.lab.link import Hear
from pyovn.lab.world import World

LATENCY_S = 0.000_05


@dataclass(slots=True)
class Lan:
    """A segment. `ends` has the receive callback of each attached (host, device)."""

    world: World
    ends: dict[tuple[str, str], Hear] = field(default_factory=dict)
    learned: dict[bytes, tuple[str, str]] | None = None
    """If None, the segment is a hub. Otherwise it is a learning switch, and this is its MAC table, whose entries never
    expire.
    """

    def plug(self, end: tuple[str, str], hear: Hear) -> Hear:
        """Attach a device, given as (host, device), with its receive callback `hear`.

        Returns the function with which the device sends frames.
        """
        self.ends[end] = hear
        return lambda frame: self._send(end, frame)

    def unplug(self, end: tuple[str, str]) -> None:
        """Detach a device, if it is attached."""
        self.ends.pop(end, None)

    def _send(self, sender: tuple[str, str], frame: bytes) -> None:
        only = None
        if self.learned is not None:
            self.learned[frame[6:12]] = sender
            only = None if frame[0] & 1 else self.learned.get(frame[:6])
        for end in self.ends:
            if end != sender and only in (None, end):
                self.world.after(LATENCY_S, lambda end=end: self._deliver(end, frame))  # type: ignore[misc]

    def _deliver(self, end: tuple[str, str], frame: bytes) -> None:
        hear = self.ends.get(end)
        if hear is not None:
            hear(frame)


def physical_mac(host: str, device: str) -> int:
    """The MAC address of a host's physical device: locally administered, the same in every run."""
    return 0x0200_0000_0000 | crc32(f"{host} {device}".encode())
