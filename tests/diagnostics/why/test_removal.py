"""The parts of rows that `pyovn why` tries to remove. It must never take a protection away, or join networks."""

from types import SimpleNamespace

import pytest

from pyovn.diagnostics.engine.explain import removal
from pyovn.northd.pipeline import Stage
from pyovn.schemas import nb


@pytest.mark.parametrize(
    ("stage", "row", "column"),
    [
        (Stage.LR_IN_IP_ROUTING, nb.LogicalRouterStaticRoute("r", nexthop="10.0.0.1"), "static_routes"),
        (Stage.LR_IN_IP_ROUTING, nb.LogicalRouterStaticRoute("r", nexthop="discard"), None),
        (Stage.LR_IN_IP_ROUTING, None, None),
        (Stage.LR_IN_POLICY, nb.LogicalRouterPolicy("p", action="reroute"), "policies"),
        (Stage.LR_IN_POLICY, nb.LogicalRouterPolicy("p", action="drop"), None),
        (Stage.LR_IN_POLICY, nb.LogicalRouterPolicy("p", action="jump"), None),
        (Stage.LR_OUT_SNAT, nb.NAT("n", type="snat"), "nat"),
        (Stage.LS_IN_ACL_EVAL, nb.ACL("a", action="drop"), None),
    ],
)
def test_rule_that_a_packet_has_matched_is_removed_unless_it_drops(stage, row, column):
    question = SimpleNamespace(of_router=lambda *_: row)
    assert removal._matched_rule(question, SimpleNamespace(stage=stage)) == (column and (row, column))


@pytest.mark.parametrize(
    ("row", "commands"),
    [
        (nb.LogicalRouterPort("u", name="p", networks=("10.0.0.1/24",)), []),
        (
            nb.LogicalSwitchPort("u", name="p", addresses=("router", "unknown")),
            ["remove Logical_Switch_Port p addresses router", "remove Logical_Switch_Port p addresses unknown"],
        ),
        (nb.LogicalSwitchPort("u", name="p", port_security=("a", "b")), []),
        (
            nb.LogicalSwitchPort(
                "u", name="p", options={"router-port": "a", "network_name": "b", "requested-chassis": "c"}
            ),
            [],
        ),
        (
            nb.LogicalRouterPort("u", name="p", options={"route_table": "a", "unknown": "b", "gateway_mtu": "9"}),
            ["remove Logical_Router_Port p options gateway_mtu"],
        ),
        (nb.LogicalSwitch("u", name="s", other_config={"mcast_snoop": "true", "vlan-passthru": "true"}), []),
        (nb.NAT("u", type="snat", match="udp"), ["clear NAT u match"]),
        (nb.LogicalRouterStaticRoute("u", output_port="p"), ["clear Logical_Router_Static_Route u output_port"]),
    ],
)
def test_parts_of_a_row_that_may_be_removed(row, commands):
    parts = [*removal._members(row), *removal._keys(row), *removal._columns(row)]
    assert [" ".join(part.fix.change) for part in parts] == commands
