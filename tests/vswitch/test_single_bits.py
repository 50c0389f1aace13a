"""A megaflow must be correct for every packet that it matches.

Tested with random flow tables and single-bit changes to packets.
"""

from __future__ import annotations

from operator import attrgetter
from random import Random

import pytest

from pyovn.openflow.match import from_slots
from pyovn.openflow.message import FlowMod
from pyovn.packet.flow import PacketFields
from pyovn.packet.packet import Packet
from pyovn.vswitch.datapath.recirc import RecircPoint
from pyovn.vswitch.model.bits import WIDTHS
from pyovn.vswitch.model.ofproto import Ofproto
from pyovn.vswitch.xlate.translate import translate
from tests.vswitch.board import Board, make_board
from tests.vswitch.random_fields import (
    CARRIED,
    GROUPS,
    LAST_TABLE,
    LONG_ENOUGH,
    arriving,
    is_of,
    neighbors,
    random_actions,
    random_match,
)

RULES = 16
SEEDS = 4


def random_board(random: Random, flow: PacketFields) -> Board:
    """A switch with random flows that match on this packet's fields."""
    board = make_board("p1", "p2", "p3")
    packet = from_slots(is_of(flow))
    board.ask(*GROUPS)
    for number in range(RULES):
        table = number % (LAST_TABLE + 1)
        actions = sum((random_actions(random, table, packet) for _ in range(random.randint(1, 4))), ())
        board.ask(FlowMod(random_match(random, flow), actions, table=table, priority=random.randint(1, 9)))
    return board


RESULT = attrgetter("actions", "learning", "rules")


def check(random: Random, ofproto: Ofproto, point: RecircPoint, frame: bytes, carried: PacketFields) -> int:
    """Flip single bits of the packet.

    Check that each variant that still matches the packet's megaflow translates to the same result, and return how many
    matched.
    """
    flow = arriving(point, frame, carried)
    count = 0
    megaflow, _ = translate(ofproto, point, flow)
    read = megaflow.mask
    for other_frame, other_carried in neighbors(random, frame, carried):
        other = arriving(point, other_frame, other_carried)
        if all((flow[at] ^ other[at]) & mask == 0 for at, mask in read):
            fresh, _ = translate(ofproto, point, other)
            assert RESULT(fresh) == RESULT(megaflow), f"{frame.hex()} {other_frame.hex()}"
            count += 1
    return count


@pytest.mark.sampled(step=2)
@pytest.mark.parametrize("seed", range(SEEDS))
def test_flipping_a_wildcarded_bit_never_changes_the_translation_of_a_packet(seed: int) -> None:
    random = Random(seed)
    count = 0
    for frame in random.sample(LONG_ENOUGH, 12):
        carried = [random.getrandbits(992) & width if random.random() < 0.5 else 0 for width in WIDTHS]
        flow = Packet(frame).flow
        for at in CARRIED:
            flow[at] = carried[at]
        board = random_board(random, flow)
        ofproto = board.switch.ofproto
        for _ in range(3):
            # Each pass may discover new recirculation points.
            for point in (ofproto.ingress_ports["p1"].point, *ofproto.recirc_points.values())[:8]:
                count += check(random, ofproto, point, frame, carried)
    assert count > 1000
