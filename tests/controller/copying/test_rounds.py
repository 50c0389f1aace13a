"""Young connections are still copied while a slow move goes on."""

import pytest

from pyovn.controller.copying.hurry import HURRY_S, PACE_S, REPEAT_S, Hurry, Move
from pyovn.controller.copying.items import NO_ZONE, Item, Kind
from pyovn.controller.copying.originals import Originals
from pyovn.controller.copying.table import Polled
from pyovn.packet.connection_record import Events, TableUsage


class Gateway:
    """A gateway with an empty table and the peer gw2."""

    def __init__(self):
        self.originals = Originals()
        self.sent = []
        self.hurry = Hurry(self.originals, lambda peer, item: self.sent.append(item), lambda now: None)

    def follow(self, move, now):
        """Take a step, read the table, and take the next step."""
        self.hurry.follow(move, ["gw2"], now, is_prepared=True)
        self.originals.note_poll(Polled(Events(), has_more=False, usage=TableUsage()), now)
        self.hurry.follow(move, ["gw2"], now, is_prepared=True)

    def questions(self):
        return [item for item in self.sent if item.kind is Kind.HURRY]

    def hear_answer(self, question):
        self.hurry.receive("gw2", Item(Kind.CAUGHT_UP, NO_ZONE, number=question.number))


@pytest.mark.parametrize("move", [Move.YIELD, Move.RETURN])
def test_gateway_that_has_waited_in_vain_for_answers_keeps_the_pace_for_its_move(move):
    gateway = Gateway()
    gateway.follow(move, 0)
    assert gateway.hurry.ready_for is None
    gateway.follow(move, HURRY_S)
    assert gateway.hurry.ready_for is move

    gateway.follow(None, 2 * HURRY_S)
    assert gateway.originals.hurries
    gateway.follow(None, PACE_S)
    assert not gateway.originals.hurries


def test_peer_keeps_the_pace_for_longer_than_the_gateway_may_wait():
    peer = Gateway()
    peer.hurry.receive("gw2", Item(Kind.HURRY, NO_ZONE, number=7))
    peer.follow(None, 0)
    assert peer.sent == [Item(Kind.CAUGHT_UP, NO_ZONE, number=7)]
    peer.follow(None, 2 * HURRY_S)
    assert peer.originals.hurries


def test_move_that_is_delayed_needs_the_answer_of_a_new_round():
    gateway = Gateway()
    gateway.follow(Move.YIELD, 0)
    gateway.hear_answer(gateway.questions()[0])
    gateway.follow(Move.YIELD, 1)
    assert gateway.hurry.ready_for is Move.YIELD

    gateway.follow(Move.YIELD, REPEAT_S)
    first, second = gateway.questions()
    gateway.hear_answer(first)
    gateway.follow(Move.YIELD, REPEAT_S + 1)
    assert gateway.hurry.ready_for is None
    gateway.hear_answer(second)
    gateway.follow(Move.YIELD, REPEAT_S + 2)
    assert gateway.hurry.ready_for is Move.YIELD
