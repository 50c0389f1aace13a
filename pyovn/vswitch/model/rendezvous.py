"""Weighted rendezvous hashing: when one of several paths is added or removed, only its own packets move."""

from __future__ import annotations

from hashlib import blake2b
from math import log


def score(packet_hash: int, path: int | str, weight: int = 1) -> float:
    """A packet takes the path with the highest score."""
    # The draws of the paths must be independent. Those of a CRC are not: one of three paths would get half of all packets.
    draw = int.from_bytes(blake2b(f"{packet_hash} {path}".encode(), digest_size=6).digest())
    return log((draw + 1) / 2**48) / weight
