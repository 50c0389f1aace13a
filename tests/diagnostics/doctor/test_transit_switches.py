"""`pyovn doctor` on the central node of a zone that ovn-ic joins to others. The databases are plain rows."""

import pytest

from pyovn.diagnostics.doctor import tunnels
from tests.diagnostics.doctor.test_kubernetes_node import node_with, problems

GATEWAY = {"chassis-redirect-port": "cr-r-ts"}


def binding(name, kind, datapath, chassis=(), **options):
    return {"logical_port": name, "type": kind, "datapath": datapath, "chassis": chassis or [], "options": options}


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
    node = node_with({"Port_Binding": rows}, all_chassis=[{"_uuid": "uuid1", "name": "host1", "other_config": {"is-interconn": flag}}])
    node.ports_on = lambda datapaths: [row for each in datapaths for row in rows if row["datapath"] == each]
    assert problems(tunnels.gateways, node) == expected
