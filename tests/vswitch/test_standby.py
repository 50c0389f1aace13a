"""`bfd/standby`, in simulated time: a gateway claims to be down, but keeps watching its peers."""

import pytest

from pyovn.packet import bfd
from pyovn.schemas import vswitch as db
from pyovn.vswitch.commands.command import CommandRefused
from pyovn.vswitch.commands.monitors import standby
from pyovn.vswitch.model.liveness import GREETING_S
from tests.vswitch.bfd_pair import ENABLED, Pair, configure


def gateways(*, is_ovn=True):
    pair = Pair()
    for board in pair.ends if is_ovn else ():
        board.set(db.Port, "g1", external_ids={"ovn-chassis-id": "other@192.0.2.1"})
        board.add("actions=drop")
        configure(board, {**ENABLED, "mult": "3"})
    return pair


def ask(pair, *words):
    answer = standby(pair.ends[0].switch, list(words), pair.now).strip()
    pair.run(0)
    return answer


def states(pair):
    return [(pair.status(number)["state"], pair.status(number)["forwarding"]) for number in (0, 1)]


@pytest.mark.parametrize("up_before_s", [0, 5])
def test_both_controllers_see_no_session_but_the_gateway_keeps_forwarding(up_before_s):
    pair = gateways()
    pair.run(up_before_s)
    assert ask(pair, "60", "g1") == "on standby for at most 60 s"
    pair.run(3)
    for _ in range(56):
        pair.run(1)
        assert states(pair) == [("down", "true"), ("init", "false")]
    assert pair.status(0)["diagnostic"] == pair.status(1)["remote_diagnostic"] == "Administratively Down"


def test_time_limit_brings_both_ends_up_at_once():
    pair = gateways()
    ask(pair, "60", "g1")
    pair.run(30)
    assert ask(pair, "100") == "on standby for at most 100 s"
    pair.run(99.9)
    assert ask(pair) == "on standby for at most 1 s"
    pair.run(0.11)
    assert ask(pair) == "not on standby"
    assert [pair.ends[number].switch.ofproto.liveness.ports["g1"].monitor.state.announced[0] for number in (0, 1)] == [
        bfd.UP
    ] * 2
    pair.run(1)
    assert states(pair) == [("up", "true")] * 2


@pytest.mark.parametrize(("cut_at_s", "limit_s"), [(0, GREETING_S + 1), (20, 3.2)])
def test_standby_ends_when_the_other_gateway_fails(cut_at_s, limit_s):
    pair = gateways()
    ask(pair, "60", "g1")
    pair.run(cut_at_s)
    pair.cut = True
    pair.run(limit_s)
    assert ask(pair) == "not on standby"


def test_a_time_limit_alone_does_not_begin_standby_and_zero_ends_it():
    pair = gateways()
    assert ask(pair, "60") == "not on standby"
    ask(pair, "60", "g1")
    assert ask(pair, "0") == "not on standby"


def test_sessions_that_are_not_ovns_stay_up():
    pair = gateways(is_ovn=False)
    ask(pair, "60", "g1")
    pair.run(10)
    assert states(pair) == [("up", "true")] * 2


@pytest.mark.parametrize("words", [("soon", "g1"), ("-1", "g1"), ("3601", "g1"), ("60", "p1")])
def test_bad_arguments_change_nothing(words):
    pair = gateways()
    with pytest.raises(CommandRefused):
        ask(pair, *words)
    assert ask(pair) == "not on standby"
