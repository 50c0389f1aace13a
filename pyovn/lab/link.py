"""Simulated cables with reproducible faults: loss, delay, rate limit and MTU."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from hashlib import blake2b

from pyovn.core.mistake import Mistake
from pyovn.lab.world import World

QUEUE_BYTES = 1_500_000
"""The queue size of a rate-limited cable, in each direction; further frames are dropped."""

Hear = Callable[[bytes], None]


@dataclass(slots=True, eq=False)
class Link:
    """The cable of a device; without faults, frames arrive at once.

    All settings apply to each direction and may change at any time.
    """

    world: World
    name: str
    """The cable's name. Together with the simulation's seed, it determines which frames are lost."""
    up: bool = True
    """Whether the cable is plugged in."""
    loss: float = 0.0
    """The share of frames that are lost, from 0 to 1."""
    delay: float = 0.0
    """The one-way delay in seconds."""
    jitter: float = 0.0
    """The maximum additional delay, in seconds; frames may be reordered."""
    rate: float = 0.0
    """Bits per second; 0 for no limit."""
    mtu: int = 0
    """The MTU of the cable in bytes, excluding the Ethernet header; 0 for no limit."""
    dropped: int = 0
    """How many frames were lost, for whatever reason."""
    _free: dict[bool, float] = field(default_factory=lambda: {False: 0.0, True: 0.0})
    """The time at which the transmit queue is empty, for each direction."""
    _drawn: int = 0

    def carry(self, size: int, arrive: Callable[[], None], *, outwards: bool) -> None:
        """Carry a frame of `size` bytes; `arrive` is called when it arrives, if it does."""
        if not self.up or (self.mtu and size > self.mtu + 14) or (self.loss and self._draw() < self.loss):
            self.dropped += 1
            return
        if not (self.delay or self.jitter or self.rate):
            arrive()
            return
        now = begin = self.world.now
        if self.rate:
            begin = max(now, self._free[outwards])
            if (begin - now) * self.rate > QUEUE_BYTES * 8:
                self.dropped += 1
                return
            begin = self._free[outwards] = begin + size * 8 / self.rate
        self.world.at(begin + self.delay + (self.jitter and self.jitter * self._draw()), arrive)

    def _draw(self) -> float:
        """A reproducible pseudo-random number from 0 to 1."""
        self._drawn += 1
        digest = blake2b(f"{self.world.seed} {self.name} {self._drawn}".encode(), digest_size=7).digest()
        return int.from_bytes(digest, "big") / (1 << 56)


UNITS = {
    "loss": {"%": 0.01, "": 1.0},
    "delay": {"ms": 0.001, "s": 1.0},
    "jitter": {"ms": 0.001, "s": 1.0},
    "rate": {"kbit": 1e3, "mbit": 1e6, "gbit": 1e9},
    "mtu": {"": 1.0},
}
"""The settings of a cable, with the units that each accepts."""


def change(link: Link, words: Sequence[str]) -> Link:
    """Apply settings such as loss=5%, delay=20ms or down to a cable.

    If one is invalid, raise `Mistake` and change nothing.
    """
    for name, value in [_setting(word) for word in words]:
        setattr(link, name, value)
    return link


def _setting(word: str) -> tuple[str, float | bool]:
    if word in ("up", "down"):
        return "up", word == "up"
    name, _, text = word.partition("=")
    if text == "0" and name in UNITS:
        return name, 0
    found = re.fullmatch(r"(\d+(?:\.\d+)?)([a-z%]*)", text.lower())
    unit = UNITS.get(name, {}).get(found[2]) if found else None
    if found is None or unit is None or (name == "loss" and float(found[1]) * unit > 1):
        raise Mistake(
            f"{word}: not a valid cable setting; use loss=5%, delay=20ms, jitter=5ms, rate=10mbit, mtu=1400, up or down"
        )
    return name, int(found[1]) if name == "mtu" else float(found[1]) * unit


def describe(link: Link) -> str:
    """The state of a cable, in the syntax of `change`."""
    parts = (
        "up" if link.up else "down",
        f"loss={link.loss * 100:g}%" if link.loss else "",
        f"delay={link.delay * 1000:g}ms" if link.delay else "",
        f"jitter={link.jitter * 1000:g}ms" if link.jitter else "",
        f"rate={link.rate / 1e6:g}mbit" if link.rate else "",
        f"mtu={link.mtu}" if link.mtu else "",
    )
    return " ".join(filter(None, parts))
