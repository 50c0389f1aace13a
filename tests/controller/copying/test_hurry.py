"""Young connections are still copied while a slow move goes on."""

from pyovn.controller.copying.hurry import HURRY_S, PACE_S, Hurry
from pyovn.controller.copying.items import NO_ZONE, Item, Kind
from pyovn.controller.copying.originals import Originals


def test_gateway_that_has_waited_in_vain_for_answers_keeps_the_pace_for_its_move():
    originals = Originals()
    hurry = Hurry(originals, lambda peer, item: None)
    hurry.follow(["gw2"], 0, is_moving=True)
    hurry.follow(["gw2"], HURRY_S, is_moving=True)
    assert hurry.is_ready and originals.hurries
    hurry.follow(["gw2"], PACE_S, is_moving=False)
    assert not originals.hurries


def test_peer_keeps_the_pace_for_longer_than_the_gateway_may_wait():
    originals = Originals()
    hurry = Hurry(originals, lambda peer, item: None)
    hurry.receive("gw1", Item(Kind.HURRY, NO_ZONE))
    hurry.follow(["gw1"], 0, is_moving=False)
    hurry.follow(["gw1"], 2 * HURRY_S, is_moving=False)
    assert originals.hurries
