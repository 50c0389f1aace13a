"""`pyovn doctor` on the central node of a zone that ovn-ic joins to others. The databases are plain rows."""

import pytest

from pyovn.diagnostics.tools.doctor import tunnels
from tests.diagnostics.doctor.plain_nodes import binding, node_with, problems

GATEWAY = {"chassis-redirect-port": "cr-r-ts"}
SWITCH = {"Datapath_Binding": [{"_uuid": "ts", "external_ids": {"logical-switch": "ts"}}]}


@pytest.mark.parametrize(
    ("router", "flag", "remote", "expected"),
    [
        (GATEWAY, "true", {}, []),
        (GATEWAY, "false", {}, ["host1, the gateway of r-ts, is not announced to the other availability zones"]),
        ({}, "true", {}, ["r-ts has no gateway chassis, so other availability zones cannot send to it"]),
        ({}, "false", {"requested-chassis": "far"}, []),
    ],
)
def test_router_on_a_transit_switch_needs_a_gateway_that_is_interconnected(router, flag, remote, expected):
    rows = [
        binding("ts-far", "remote", "ts", "far", **remote),
        binding("ts-r", "patch", "ts", peer="r-ts"),
        binding("r-ts", "patch", "r", peer="ts-r", **router),
        binding("cr-r-ts", "chassisredirect", "r", "uuid1"),
    ]
    node = node_with(
        SWITCH | {"Port_Binding": rows},
        all_chassis=[{"_uuid": "uuid1", "name": "host1", "other_config": {"is-interconn": flag}}],
    )
    assert problems(tunnels.gateways, node) == expected


def test_remote_port_needs_a_requested_chassis_if_the_others_on_its_switch_have_one():
    rows = [
        binding("ts-far", "remote", "ts", "far", **{"requested-chassis": "far"}),
        binding("ts-farther", "remote", "ts"),
        binding("ts-r", "patch", "ts", peer="r-ts"),
        binding("r-ts", "patch", "r", peer="ts-r"),
    ]
    node = node_with(SWITCH | {"Port_Binding": rows}, all_chassis=[])
    reason = "it has no requested-chassis, and ovn-ic has given it no gateway"
    assert problems(tunnels.gateways, node) == [
        f"ts-farther leads to another availability zone, but has no host: {reason}"
    ]


def test_transit_router_of_a_layer_2_network_needs_no_gateway():
    rows = [
        binding("far", "remote", "tr", "far"),
        binding("tr-s", "patch", "tr", peer="s-tr"),
        binding("s-tr", "patch", "s", peer="tr-s"),
    ]
    state = {"Port_Binding": rows, "Datapath_Binding": [{"_uuid": "tr", "external_ids": {"logical-router": "tr"}}]}
    assert problems(tunnels.gateways, node_with(state, all_chassis=[])) == []


@pytest.mark.parametrize(
    ("config", "is_fault"), [({}, True), ({"is-interconn": "true"}, False), ({"is-remote": "true"}, False)]
)
def test_standby_gateway_has_to_be_interconnected_too(config, is_fault):
    rows = [
        binding("ts-far", "remote", "ts", "far"),
        binding("ts-r", "patch", "ts", peer="r-ts"),
        binding("r-ts", "patch", "r", peer="ts-r", **GATEWAY),
        binding("cr-r-ts", "chassisredirect", "r", "host1") | {"ha_chassis_group": "group"},
    ]
    state = SWITCH | {
        "Port_Binding": rows,
        "HA_Chassis_Group": [{"_uuid": "group", "ha_chassis": ["first", "second"]}],
        "HA_Chassis": [{"_uuid": "first", "chassis": "host1"}, {"_uuid": "second", "chassis": "host2"}],
    }
    configs = {"host1": {"is-interconn": "true"}, "host2": config, "host3": {}}
    node = node_with(
        state, all_chassis=[{"_uuid": name, "name": name, "other_config": each} for name, each in configs.items()]
    )
    expected = "host2, a standby gateway of r-ts, is not announced to the other availability zones"
    assert problems(tunnels.gateways, node) == [expected] * is_fault
