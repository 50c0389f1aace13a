"""`pyovn doctor` on a node of ovn-kubernetes that is an availability zone by itself. The databases are plain rows."""

from unittest.mock import Mock

import pytest

from pyovn.diagnostics.tools.doctor import next_hops, physical, ports, tunnels
from pyovn.diagnostics.tools.doctor.listeners import southbound_listeners
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from tests.diagnostics.doctor.central_node import unbound
from tests.diagnostics.doctor.plain_nodes import DEVICE, node_with, problems


def test_remote_port_without_its_chassis_is_reported_and_needs_no_listener():
    state = unbound("remote", requested_chassis="far")
    assert problems(southbound_listeners, node_with(state, is_host=False)) == []
    node = node_with(
        {"Port_Binding": [row | {"chassis": [], "datapath": "transit"} for row in state["Port_Binding"]]}, is_host=False
    )
    assert problems(tunnels.gateways, node) == [
        "port1 leads to another availability zone, but has no host: the southbound database has no remote chassis far"
    ]


@pytest.mark.parametrize(
    ("flag", "ends", "is_fault"), [("false", [], True), ("true", [], False), ("false", ["192.0.2.7"], False)]
)
def test_zone_without_a_tunnel_or_gateway_to_the_others_is_reported(flag, ends, is_fault):
    hosts = [("host1", "192.0.2.1", {"is-interconn": flag}), ("far", "192.0.2.7", {"is-remote": "true"})]
    node = node_with(
        {},
        all_chassis=[
            {"_uuid": name, "name": name, "ips": {ip}, "types": {"geneve"}, "other_config": config}
            for name, ip, config in hosts
        ],
        bridges={
            "br-int": [{"type": "geneve", "options": {"remote_ip": ip}, "error": [], "bfd_status": {}} for ip in ends]
        },
        settings={"system-id": "host1", "ovn-encap-ip": "192.0.2.1", "ovn-encap-type": "geneve"},
        devices={"eth0": DEVICE},
    )
    assert problems(tunnels.endpoint, node) == ["there is no tunnel to the other availability zones"] * is_fault


@pytest.mark.parametrize(
    ("devices", "is_fault"),
    [
        ({"mp0": DEVICE | {"flags": []}}, True),
        ({"mp0": DEVICE}, False),
        ({"mp0": {"flags": [], "addr_info": []}}, False),
        ({}, False),
    ],
)
def test_internal_port_is_reported_if_its_device_has_an_address_and_is_down(devices, is_fault):
    row = {"name": "mp0", "type": "internal", "error": [], "link_state": "down", "external_ids": {"iface-id": "k8s"}}
    node = node_with({}, bridges={"br-int": [row]}, settings={}, devices=devices)
    assert problems(ports.devices, node) == ["the device mp0 of k8s is down"] * is_fault


@pytest.mark.parametrize("is_static", [False, True])
def test_only_a_next_hop_without_a_static_mac_binding_has_to_answer(is_static):
    state = {
        "Logical_Flow": [{"logical_datapath": ["uuid", "router"], "actions": 'reg0 = 169.254.0.4; outport = "rtoe";'}],
        "Static_MAC_Binding": [{"logical_port": "rtoe", "ip": "169.254.0.4"}] * is_static,
    }
    node = node_with(
        state,
        is_host=False,
        gateway_ports=[({"datapath": "router", "logical_port": "rtoe", "mac": []}, [{"datapath": "switch"}])],
    )
    found = [hop.title for hop in next_hops.of_router(node, *node.gateway_ports[0])]
    assert found == ([] if is_static else ["the next hop 169.254.0.4 of rtoe"])


@pytest.mark.parametrize(
    ("flows", "mac", "is_fault"),
    [(1, "02:00:00:00:00:01", True), (9, "02:00:00:00:00:01", False), (1, "02:00:00:00:00:02", False)],
)
def test_bridge_that_shares_its_mac_address_with_a_gateway_router_needs_its_own_flows(flows, mac, is_fault):
    router = {"logical_port": "rtoe", "type": "l3gateway", "mac": f"{mac} 192.0.2.1/24"}
    node = node_with(
        {},
        settings={"ovn-bridge-mappings": "physnet:breth0"},
        bridges={"breth0": []},
        devices={"breth0": {"address": "02:00:00:00:00:01"}},
        gateway_ports=[(router, [{"options": {"network_name": "physnet"}}])],
    )
    node.system.run = lambda *words: f"flow_count={flows}"
    assert (
        problems(physical.flows, node)
        == ["the bridge breth0 lacks the flows that divide packets between the host and rtoe"] * is_fault
    )


@pytest.mark.parametrize(
    ("device", "flags", "link", "expected"),
    [
        ("eth0", ["UP"], "up", []),
        ("eth0", [], "up", ["the device of the tunnel endpoint 192.0.2.1 is down"]),
        ("eth0", ["UP", "NO-CARRIER"], "up", ["the device of the tunnel endpoint 192.0.2.1 is down"]),
        ("br-phy", ["UP"], "up", []),
        ("br-phy", ["UP"], "down", ["the uplink of the bridge br-phy is down"]),
    ],
)
def test_underlay_link_that_is_down_is_reported_although_the_databases_are_local(device, flags, link, expected):
    uplink = {"name": "eth1", "type": "", "options": {}, "error": [], "link_state": link}
    bridges = {"br-int": [{"name": "far", "type": "geneve", "options": {"remote_ip": "192.0.2.7"}}], "br-phy": [uplink]}
    node = node_with(
        {}, settings={"ovn-encap-ip": "192.0.2.1"}, bridges=bridges, devices={device: DEVICE | {"flags": flags}}
    )
    assert problems(physical.uplinks, node) == expected


@pytest.mark.parametrize("has_own_route", [False, True])
def test_tunnel_peer_without_a_route_is_reported_unless_the_switch_has_one(has_own_route):
    tunnel = {"type": "geneve", "options": {"remote_ip": "198.51.100.7"}, "error": [], "bfd_status": {}}
    node = node_with(
        {"ovs/route/lookup 198.51.100.7": "dev br-phy"} if has_own_route else {},
        all_chassis=[
            {"_uuid": "host1", "name": "host1", "ips": {"192.0.2.1"}, "types": {"geneve"}, "other_config": {}}
        ],
        bridges={"br-int": [tunnel]},
        settings={"system-id": "host1", "ovn-encap-ip": "192.0.2.1", "ovn-encap-type": "geneve"},
        devices={"eth0": DEVICE},
    )
    node.system.ask = lambda daemon, *words: node.system.read(" ".join(words))
    node.system.run = Mock(side_effect=CannotCheck("ip: RTNETLINK answers: Network is unreachable"))
    assert problems(tunnels.endpoint, node) == (
        [] if has_own_route else ["there is no route to the tunnel peer 198.51.100.7"]
    )
