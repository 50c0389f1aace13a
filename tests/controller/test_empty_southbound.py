"""A southbound database without SB_Global was created anew, and is no order to remove the host's flows."""

import pytest

from pyovn.controller.registration import chassis_status
from pyovn.ovsdb.operation import Insert, Mutate, Mutation, Named
from pyovn.schemas import sb, vswitch
from tests.controller.host import database
from tests.controller.remote_host import Far

PRIORITY = 4321


@pytest.fixture(params=["false", "true"], ids=["conditions", "monitor-all"])
def host(request):
    far = Far()
    setting = Mutation("external_ids", "insert", {"ovn-monitor-all": request.param})
    far.near.configure(Mutate(vswitch.OpenvSwitch, [], [setting]))
    far.run()
    far.near.plug("tap1", "vm-a", 5)
    far.run()
    return far


def empty(host):
    host.replace_database(database(sb, 3))
    host.run()
    assert host.replica.connected


def has_flows_of_the_vm(host):
    return any(table == 65 and priority for table, priority, _ in host.switch.rules)


def test_flows_stay_and_the_log_and_the_status_say_why(host, caplog):
    before = host.switch.bundled
    empty(host)
    assert host.switch.bundled == before
    assert sum("has no SB_Global row" in message for message in caplog.messages) == 1
    assert "has no SB_Global row" in chassis_status(host.agent, is_connected=True)


def test_restarted_controller_leaves_the_flows_alone(host):
    empty(host)
    host.start()
    host.run()
    assert host.replica.connected and host.switch.bundled == 0


def test_host_follows_the_database_once_it_is_filled_and_never_lacks_its_flows(host):
    empty(host)
    flow = {"logical_datapath": Named("dp"), "pipeline": "ingress", "match": "1", "actions": "next;"}
    host.sb.transact(
        [
            Insert(sb.SBGlobal, {}),
            Insert(sb.DatapathBinding, {"tunnel_key": 9, "type": "logical-switch"}, uuid_name="dp"),
            Insert(sb.PortBinding, {"logical_port": "vm-a", "datapath": Named("dp"), "tunnel_key": 1}),
            Insert(sb.LogicalFlow, {**flow, "priority": PRIORITY}),
        ]
    )
    for _ in host.turns():
        assert has_flows_of_the_vm(host)
    assert PRIORITY in {priority for _, priority, _ in host.switch.rules}
    assert [port.up for port in host.sb.rows(sb.PortBinding).values()] == [True]
    assert chassis_status(host.agent, is_connected=True) == "ready"


def test_controller_can_exit(host):
    empty(host)
    host.agent.leave()
    host.run()
    assert host.agent.left
