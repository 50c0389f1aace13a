"""Tests that a host acknowledges `nb_cfg` without recomputing anything, and still notices whatever else happens
meanwhile.
"""

import pytest

from pyovn.ovsdb.operation import Mutate, Mutation, Update
from pyovn.schemas import sb, vswitch
from tests.controller.remote_host import Far, binding_of, commit, flow, guarded, has_flow, new_set

RAISE = Update(sb.SBGlobal, [], {"nb_cfg": 8})


@pytest.fixture
def far():
    made = Far()
    made.run(6)
    made.near.plug("tap1", "vm-a", 5)
    made.run()
    return made


def reported(far):
    (bridge,) = far.near.ovs.rows(vswitch.Bridge).values()
    return far.acknowledged, bridge.external_ids.get("ovn-nb-cfg")


def test_nb_cfg_alone_runs_no_query_and_no_service(far):
    ran = []
    far.agent.db.on_run = lambda function, _: ran.append(function)
    far.agent.pinctrl.tick = ran.append
    commit(far, RAISE)
    far.run(4)
    assert (reported(far), ran) == ((8, "8"), [])


def test_nb_cfg_waits_for_the_flows_of_its_transaction(far):
    commit(far, RAISE, *new_set(far, 1))
    assert {(far.acknowledged, guarded(far)) for _ in far.turns()} == {(7, 0), (7, 1), (8, 1)}


def test_change_that_arrives_during_an_acknowledgment_is_applied(far):
    commit(far, RAISE)
    far.run(1)
    commit(far, flow(binding_of(far, "vm-a").datapath, 88), Update(sb.PortBinding, [], {"chassis": None}))
    far.run(5)
    assert has_flow(far, 88) and binding_of(far, "vm-a").chassis and reported(far) == (8, "8")


def test_acknowledgment_that_is_lost_with_the_connection_is_sent_again(far):
    commit(far, RAISE)
    far.run(1)
    far.agent.tick(far.wire.now)
    far.replica.take()
    far.wire.cut()
    far.run(30)
    assert reported(far) == (8, "8")


def test_acknowledgments_that_another_client_overwrites_are_restored(far):
    commit(far, Update(sb.ChassisPrivate, [], {"nb_cfg": 1}))
    far.near.configure(Mutate(vswitch.Bridge, [], [Mutation("external_ids", "delete", ("ovn-nb-cfg",))]))
    far.run(4)
    assert reported(far) == (7, "7")
