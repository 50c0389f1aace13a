"""Weighted rendezvous hashing: when one of several paths is added or removed, only the packets of that path move."""

from __future__ import annotations

from hashlib import blake2b
from math import log


def score(packet_hash: int, path: int | str, weight: int = 1) -> float:
    """The score of a path for a packet's hash. The packet takes the path with the highest score."""
    # Use BLAKE2b, because the paths' values must be independent. With a CRC, one of three paths would get half of all
    # packets.
    draw = int.from_bytes(blake2b(f"{packet_hash} {path}".encode(), digest_size=6).digest())
    return log((draw + 1) / 2**48) / weight
