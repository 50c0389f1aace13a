"""Seeded fuzz tests of BPDUs: any frame is either rejected or parsed to a valid value, and none crashes or stalls a
bridge.

`PYOVN_FUZZ_CASES=100000` runs more cases.
"""

import os
import random
from contextlib import suppress

import pytest

from pyovn.packet import bpdu
from pyovn.packet.bpdu import Bpdu, PriorityVector, Times
from pyovn.packet.malformed import Malformed
from tests.vswitch.fabric import Fabric
from tests.vswitch.spanning_trees import PROTOCOLS, add_bridge, frame

CASES = int(os.environ.get("PYOVN_FUZZ_CASES", "1000"))
ADDRESSES = 12
LENGTH = slice(12, 14)
HEADER = 14
VALID = [
    bpdu.build(Bpdu(kind, 0x3C, PriorityVector(1, 4, 2, 0x8001), Times(1)), 2)
    for kind in (bpdu.CONFIGURATION, bpdu.RST, bpdu.TCN)
]
PIECES = (b"\0", b"\0\0", b"\xff\xff", b"\xff" * 8, b"\x80", b"\2", b"\3", b"\x81\0", b"\5\xdc", b"\6\0")


def damaged(dice):
    """A BPDU with up to four parts overwritten, which may be cut or padded. It keeps its addresses."""
    data = bytearray(dice.choice(VALID))
    for _ in range(dice.randrange(5)):
        at = dice.randrange(ADDRESSES, len(data))
        piece = dice.choice((dice.randbytes(dice.randrange(4)), dice.choice(PIECES)))
        data[at : at + len(piece)] = piece
    return bytes(
        dice.choice((data, data, data[: dice.randrange(len(data))], data + dice.randbytes(dice.randrange(9000))))
    )


def test_damaged_frame_is_either_refused_or_parsed_to_a_valid_bpdu():
    dice = random.Random(1)
    accepted = []
    for _ in range(5 * CASES):
        with suppress(Malformed):
            accepted.append(bpdu.parse(damaged(dice)))
    assert CASES < len(accepted) < 4 * CASES
    assert {found.type for found in accepted} == {bpdu.CONFIGURATION, bpdu.RST, bpdu.TCN}
    assert all(bpdu.parse(bpdu.build(found, 2)) == found for found in accepted)


@pytest.mark.parametrize("valid", VALID, ids=("configuration", "rst", "tcn"))
def test_bytes_beyond_the_length_field_are_ignored(valid):
    length = int.from_bytes(valid[LENGTH])
    assert bpdu.parse(valid[: HEADER + length] + b"\xff" * 65000) == bpdu.parse(valid)
    for size in range(length):
        for short in (valid[: HEADER + size], valid[:ADDRESSES] + size.to_bytes(2) + valid[HEADER:]):
            with pytest.raises(Malformed):
                bpdu.parse(short)


@pytest.mark.parametrize("size", [bpdu.MAX_LENGTH + 1, 0x0800, 0xFFFF])
def test_bpdu_with_an_oversized_length_field_is_refused(size):
    with pytest.raises(Malformed):
        bpdu.parse((VALID[0][:ADDRESSES] + size.to_bytes(2) + VALID[0][HEADER:]).ljust(HEADER + size, b"\0"))


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_a_bridge_forwards_again_after_damaged_bpdus(protocol, caplog):
    dice = random.Random(2)
    fabric = Fabric()
    add_bridge(fabric, "A", protocol, "a", "b")
    for _ in range(CASES // 2):
        fabric.send(dice.choice("ab"), damaged(dice))
        fabric.wait(dice.choice((0, 0, 0.1, 1)))
    members = fabric.board.switch.applied.bridges["A"].tree_members.values()
    assert all(member.rx_count and member.error_count for member in members)
    # A BPDU can set each timer to 256 seconds. Wait for its max age, and then for two forward delays.
    fabric.wait(3 * 256)
    assert fabric.send("a", frame(2)) == ["b"]
    assert [record for record in caplog.records if record.exc_info] == []
