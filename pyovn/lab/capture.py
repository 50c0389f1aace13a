"""Packet captures on devices: frames with their time stamps."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from pyovn.packet import pcap


class Seen(NamedTuple):
    """A captured frame with its time stamp."""

    at: float
    frame: bytes
    outwards: bool
    """True if the frame was sent on the device, False if it was received."""


Tap = Callable[[Seen], None]


@dataclass(eq=False)
class Capture:
    """Records frames until `stop` is called; `wanted` selects them."""

    taps: Sequence[list[Tap]]
    """For each captured device, its list of capture callbacks, to which this capture adds itself."""
    wanted: Callable[[bytes], bool] | None = None
    max_frames: int = 0
    """The number of frames after which the capture ends; 0 for no limit."""
    seen: list[Seen] = field(default_factory=list)
    running: bool = True
    also: Tap | None = None
    """Called with each recorded frame."""

    def __post_init__(self) -> None:
        for taps in self.taps:
            taps.append(self._take)

    def __len__(self) -> int:
        return len(self.seen)

    def __iter__(self) -> Iterator[Seen]:
        return iter(self.seen)

    def stop(self) -> None:
        if self.running:
            self.running = False
            for taps in self.taps:
                taps.remove(self._take)

    def pcap(self) -> bytes:
        """The frames as a capture file, for tcpdump or Wireshark."""
        return pcap.build(pcap.Capture(seen.at, seen.frame) for seen in self.seen)

    def _take(self, seen: Seen) -> None:
        if self.wanted is None or self.wanted(seen.frame):
            self.seen.append(seen)
            if self.also is not None:
                self.also(seen)
            if len(self.seen) == self.max_frames:
                self.stop()
