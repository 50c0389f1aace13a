"""Divides the values of `dp_hash` among the buckets of a select group, so that few megaflows cover all connections.

A bucket's share is a binary fraction, and each of its one bits is a block of values with a common prefix: one megaflow.
So three equal buckets get 85, 85 and 86 of 256 values by 12 megaflows, and two buckets need two.
"""

from __future__ import annotations

from bisect import bisect_right
from functools import lru_cache
from itertools import accumulate

MAX_BLOCKS, MAX_EXTRA_BITS = 16, 6
"""The buckets' shares get up to `MAX_EXTRA_BITS` extra bits of precision, as long as that needs no more prefixes than
`MAX_BLOCKS`, or than the least precise division needs.
"""


def choose(weights: tuple[int, ...], dp_hash: int) -> tuple[int, int]:
    """The index of a hash's bucket, and the bits of the hash that decide it."""
    full, starts, blocks = _blocks(weights)
    size, bucket = blocks[bisect_right(starts, dp_hash & full) - 1]
    return bucket, full & -size


@lru_cache(maxsize=4096)
def _blocks(weights: tuple[int, ...]) -> tuple[int, list[int], list[tuple[int, int]]]:
    """Divide the hash values into blocks. Returns the mask of the bits used, each block's start, and its (size,
    bucket).

    The largest blocks come first, so that each is aligned to its size.
    """
    min_bits = (-(-sum(weights) // min(weights)) - 1).bit_length()
    choices = [_divide(weights, 1 << bits) for bits in range(min_bits, min_bits + MAX_EXTRA_BITS + 1)]
    limit = max(MAX_BLOCKS, len(choices[0]))
    blocks = [choice for choice in choices if len(choice) <= limit][-1]
    starts = [0, *accumulate(size for size, _ in blocks)]
    return starts.pop() - 1, starts, blocks


def _divide(weights: tuple[int, ...], values: int) -> list[tuple[int, int]]:
    """Share `values` hash values among the weights by the largest remainder method, as power-of-two (size, bucket)
    blocks.
    """
    total = sum(weights)
    parts = [divmod(weight * values, total) for weight in weights]
    shares = [whole for whole, _ in parts]
    for bucket in sorted(range(len(parts)), key=lambda at: -parts[at][1])[: values - sum(shares)]:
        shares[bucket] += 1
    blocks = (
        (1 << bit, bucket)
        for bucket, share in enumerate(shares)
        for bit in range(share.bit_length())
        if share >> bit & 1
    )
    return sorted(blocks, key=lambda block: -block[0])
