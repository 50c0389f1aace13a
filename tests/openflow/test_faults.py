"""Corrupts every length and enumeration of every message, and checks that decoding raises only `OpenFlowError` and
leaks no memory.
"""

from __future__ import annotations

import gc
import random

import pytest

from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.message_codec import decode, encode
from tests.openflow.sample_messages import CASES

LENGTHS = (0, 1, 7, 8, 0x7FFF, 0xFFFF)
BYTES = (0, 1, 2, 3, 4, 8, 0x10, 0x7F, 0x80, 0xFE, 0xFF)


def encoded() -> list[bytes]:
    """One encoded sample of each message type in each version."""
    samples: dict[tuple[type, int], bytes] = {}
    for message, version in CASES:
        data = encode(message, version, 7)
        if len(data) < 1000:
            samples.setdefault((type(message), version), data)
    return list(samples.values())


ENCODED = encoded()


def check(data: bytes) -> None:
    """Check that the bytes either decode or raise `OpenFlowError`."""
    try:
        decode(data)
    except OpenFlowError as error:
        assert error.fault in Fault


@pytest.mark.parametrize("part", range(4))
def test_wrong_length_fields_raise_only_openflow_errors(part: int) -> None:
    """Treat every aligned 16-bit word as a length, and replace it by extreme and off-by-one values."""
    for data in ENCODED[part::4]:
        for at in range(8, len(data) - 1, 2):
            value = int.from_bytes(data[at : at + 2], "big")
            for wrong in (*LENGTHS, max(value - 1, 0), min(value + 1, 0xFFFF)):
                check(data[:at] + wrong.to_bytes(2, "big") + data[at + 2 :])


@pytest.mark.parametrize("part", range(4))
def test_undefined_enum_values_raise_only_openflow_errors(part: int) -> None:
    """Treat every byte as an enumeration, and replace it by values that are likely to be undefined."""
    for data in ENCODED[part::4]:
        for at in range(len(data)):
            for value in BYTES:
                check(data[:at] + bytes([value]) + data[at + 1 :])


def test_malformed_messages_leak_no_objects() -> None:
    """Decoding 20,000 more corrupt messages must not increase the number of live objects."""
    chance = random.Random(1)

    def some(count: int) -> int:
        for _ in range(count):
            data = bytearray(chance.choice(ENCODED))
            for _ in range(3):
                data[chance.randrange(8, max(len(data), 9)) % len(data)] = chance.randrange(256)
            check(bytes(data))
        gc.collect()
        return len(gc.get_objects())

    before = some(2000)
    assert some(20_000) < before + 500
