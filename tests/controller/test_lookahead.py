"""Tests the number of round trips to the southbound server that a host needs for a new network, and the rows that it
receives.
"""

from unittest.mock import Mock, patch

import pytest

from pyovn.controller.needs import MANY
from pyovn.controller.ofctrl.desired import every_flow
from pyovn.ovsdb.operation import Delete, Insert, Mutate, Mutation, Named, by_uuid
from pyovn.ovsdb.serving import request
from pyovn.schemas import nb, sb
from tests.controller.remote_host import (
    Far,
    Remote,
    all_rules,
    binding_of,
    commit,
    has_flow,
    new_router,
    omniscient,
    without_extension,
)
from tests.northd.stores import Pair


def router_link(name, number, **columns):
    network = f"10.{number >> 8}.{number & 255}.1/24"
    yield Insert(
        nb.LogicalRouterPort,
        {"name": f"r{name}", "mac": "02:00:00:00:00:01", "networks": (network,), **columns},
        f"r{name}",
    )
    side = {"name": f"s{name}", "type": "router", "addresses": ("router",), "options": {"router-port": f"r{name}"}}
    yield Insert(nb.LogicalSwitchPort, side, f"s{name}")


def tenant(number, gateway="elsewhere"):
    """The operations for two switches with a VM each, their security group, and a router with a gateway on the provider
    network.
    """
    names = f"a{number}", f"b{number}"
    for offset, name in enumerate(names):
        yield from router_link(name, 3 * number + offset)
        yield Insert(
            nb.LogicalSwitchPort,
            {"name": name, "addresses": (f"02:00:00:00:01:01 10.0.{3 * number + offset}.2",)},
            name,
        )
        yield Insert(nb.LogicalSwitch, {"name": name, "ports": (Named(name), Named(f"s{name}"))})
    match = f"outport == @g{number} && ip4.src == $g{number}_ip4"
    yield Insert(nb.ACL, {"direction": "to-lport", "priority": 1, "match": match, "action": "allow-related"}, "acl")
    yield Insert(nb.PortGroup, {"name": f"g{number}", "ports": tuple(map(Named, names)), "acls": (Named("acl"),)})
    yield Insert(nb.GatewayChassis, {"name": f"c{number}", "chassis_name": gateway}, "c")
    yield from router_link(f"x{number}", 3 * number + 2, gateway_chassis=(Named("c"),))
    ports = tuple(Named(f"r{name}") for name in (*names, f"x{number}"))
    yield Insert(nb.LogicalRouter, {"ports": ports, "options": {"dynamic_neigh_routers": "true"}})
    yield Mutate(nb.LogicalSwitch, by_uuid(PROVIDER), [Mutation("ports", "insert", (Named(f"sx{number}"),))])


PROVIDER = "00000000-0000-4000-8000-00000000ffff"


def cloud(tenants):
    pair = Pair()
    localnet = Insert(
        nb.LogicalSwitchPort, {"name": "ln", "type": "localnet", "options": {"network_name": "phys"}}, "ln"
    )
    pair.commit_nb(localnet, Insert(nb.LogicalSwitch, {"ports": (Named("ln"),)}, uuid=PROVIDER))
    for number in range(tenants):
        pair.commit_nb(*tenant(number))
    host = Remote(pair.sb_database)
    host.run()
    return pair, host


def round_trips(host):
    """Count the round trips until the host has computed the flows that it would have with all rows."""
    desired = host.agent.switch.desired
    seen = []
    for _ in host.turns(14):
        while host.agent.due() <= host.wire.now:
            host.agent.tick(host.wire.now)
            host.switch.run()
        seen.append((host.agent.conditions.met, len(desired.rules)))
    assert set(every_flow(desired)) == all_rules(omniscient(host))
    return next(count for count, (has_rows, flows) in enumerate(seen) if has_rows and flows > seen[0][1])


@pytest.mark.parametrize("tenants", [2, MANY + 2])
def test_first_port_of_a_network_takes_three_round_trips(tenants):
    _, host = cloud(tenants)
    host.near.plug("tap", "a0", 5)
    assert round_trips(host) <= 3


@pytest.mark.parametrize("tenants", [2, MANY + 2])
def test_gateway_loads_a_new_router_in_three_round_trips(tenants):
    pair, host = cloud(tenants)
    pair.commit_nb(*tenant(tenants, "hv1"))
    host.wire.run(0.1)
    assert round_trips(host) <= 3


def test_port_that_is_created_after_its_interface_takes_three_round_trips():
    pair, host = cloud(1)
    host.near.plug("tap", "a1", 5)
    host.run()
    pair.commit_nb(*tenant(1))
    host.wire.run(0.1)
    assert round_trips(host) <= 3


@pytest.mark.long
def test_rows_that_a_host_receives_do_not_grow_with_other_tenants():
    def received(tenants):
        _, host = cloud(tenants)
        texts = []
        receive = host.replica.receive
        host.replica.receive = lambda port, data, now: (texts.append(data), receive(port, data, now))
        host.near.plug("tap", "a0", 5)
        host.run()
        return [b"".join(texts).count(column) for column in (b'"logical_port"', b'"match"', b'"datapaths"')]

    assert received(MANY + 2) == received(2 * MANY)


@pytest.mark.parametrize("reply", [None, 7, {"Port_Binding": {"x": {"datapath": 1}}}, {"Unknown": {"x": {}}}])
def test_host_gets_its_flows_from_a_server_without_a_usable_lookahead(monkeypatch, reply):
    monkeypatch.setitem(request.METHODS, "look_ahead", reply and (lambda *_: reply))
    _, host = cloud(2)
    host.near.plug("tap", "a0", 5)
    assert round_trips(host) <= 9 and host.replica.epoch == 1


@pytest.mark.parametrize("tenants", [2, MANY + 2])
def test_first_port_of_a_network_takes_three_changes_of_conditions_on_a_server_without_the_extension(tenants):
    with without_extension():
        _, host = cloud(tenants)
        host.near.plug("tap", "b1", 4)
        host.run()
        change = Mock(wraps=request.METHODS["monitor_cond_change"])
        with patch.dict(request.METHODS, monitor_cond_change=change):
            host.near.plug("tap2", "a0", 5)
            round_trips(host)
    assert change.call_count <= 3


@pytest.mark.parametrize("turns", range(1, 8))
def test_host_gets_its_flows_if_the_connection_ends_during_a_search_by_selects(turns):
    with without_extension():
        far = Far()
        commit(far, *new_router(far, 9))
        far.run()
        far.near.plug("tap0", "vm-b", 4)
        far.run()
        far.near.plug("tap", "vm-a", 5)
        far.run(turns)
        far.wire.cut()
        far.run(40)
    assert has_flow(far, 1) and has_flow(far, 5) and far.agent.conditions.met


@pytest.mark.parametrize("turns", [1, 2, 3])
def test_router_that_is_detached_after_the_lookahead_does_not_stay_local(turns):
    far = Far()
    commit(far, *new_router(far, 9))
    far.run()
    far.near.plug("tap", "vm-a", 5)
    far.run(turns)
    commit(far, *(Delete(sb.PortBinding, by_uuid(binding_of(far, name).uuid)) for name in ("a9", "r9")))
    far.run()
    assert (has_flow(far, 1), far.copied, far.agent.conditions.met) == (True, {1}, True)
