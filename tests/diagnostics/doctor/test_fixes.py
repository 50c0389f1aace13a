"""`pyovn doctor` and `pyovn why` on trunks, full conntrack zones, small MTUs and refused certificates, with fixes that work."""

import json

import pytest

from pyovn.diagnostics.doctor import daemons, mtus, ports
from pyovn.diagnostics.doctor.system import CannotCheck
from pyovn.lab import load
from tests.diagnostics.doctor.test_kubernetes_node import node_with
from tests.diagnostics.why.test_across_hosts import TENANTS, change


@pytest.fixture
def lab():
    made = load(TENANTS)
    change(made, "lsp-add red sub a 11 -- lsp-set-addresses sub '02:00:00:00:00:11 10.0.1.11'")
    return made


def findings(lab, check):
    checks = json.loads(lab.sh("node1", "pyovn doctor --json").out)["checks"]
    return [fault for each in checks if each["name"] == check for fault in each["faults"]]


def test_fault_of_a_parent_port_makes_the_answer_for_its_subport_unknown(lab):
    lab.must("node1", "pyovn why sub c")
    lab.must("node1", "ovs-ofctl mod-port br-int a no-forward")
    for question in ("sub c", "c sub"):
        done = lab.sh("node1", f"pyovn why {question}")
        assert done.status == 2 and "on node1," in done.out


@pytest.mark.parametrize(("parent", "requested", "is_fault"), [("vm", "host2", True), ("vm", "host1", False), ("far", "host2", False)])
def test_unbound_subport_that_requests_another_host_than_its_parent_is_reported(parent, requested, is_fault):
    row = {"logical_port": "sub", "type": "", "chassis": ["set", []], "parent_port": parent, "options": {"requested-chassis": requested}}
    node = node_with(
        {"Port_Binding": [row]},
        settings={},
        bridges={},
        chassis={"name": "host1", "hostname": "host1.example"},
        bound_ports=[{"logical_port": "vm", "additional_chassis": []}],
    )
    fix = "ovn-nbctl set Logical_Switch_Port sub options:requested-chassis=host1"
    assert [finding.fix for finding in ports.bindings(node)] == [fix] * is_fault


def test_full_zone_of_a_router_is_fixed_in_the_northbound_database(lab):
    change(lab, "set Logical_Router r1 options:ct-zone-limit=2")
    for _ in range(4):
        lab.sh("a", "ping -c 1 -W 1 172.16.0.1")
    assert {fault["fix"] for fault in findings(lab, "conntrack")} == {"ovn-nbctl set Logical_Router r1 options:ct-zone-limit=4"}


def interface(name, mtu, kind="", tag=(), link="up"):
    row = {"name": name, "type": kind, "mtu": mtu, "options": {}, "external_ids": {"iface-id": name}, "link_state": link}
    return row | {"port": {"tag": tag or [], "trunks": [], "vlan_mode": []}}


@pytest.mark.parametrize(("uplink", "fixes"), [(1500, ["ip link set eth1 mtu 9000"]), (9000, []), ([], [])])
def test_uplink_with_a_smaller_mtu_than_a_vm_on_its_network_is_reported(uplink, fixes):
    unused = [interface("br-ex", 1400, "internal"), interface("other", 1400, tag=30), interface("spare", 1400, link="down")]
    node = node_with(
        {"Logical_Flow": []},
        settings={"ovn-bridge-mappings": "physnet:br-ex"},
        bridges={"br-int": [interface("vm", 9000)], "br-ex": [*unused, interface("eth1", uplink)]},
        bound_ports=[{"logical_port": "vm", "datapath": "vlan"}],
        localnets={"vlan": [{"logical_port": "wire", "tag": 101, "options": {"network_name": "physnet"}}]},
        devices={},
    )
    assert [finding.fix.partition("  #")[0] for finding in mtus.mtus(node)] == fixes


def test_fix_for_a_tunnel_endpoint_on_a_bridge_names_the_uplink(monkeypatch):
    tunnel = interface("ovn-1", [], "geneve") | {"options": {"remote_ip": "192.0.2.2"}, "external_ids": {}}
    node = node_with(
        {"Logical_Flow": []},
        settings={},
        bridges={"br-int": [interface("vm", 1400), tunnel], "br-phy": [interface("br-phy", 1400, "internal"), interface("eth0", 1400)]},
        bound_ports=[{"logical_port": "vm", "datapath": "web"}],
        localnets={},
        devices={},
    )
    monkeypatch.setattr(mtus, "underlay_device", lambda *_: {"ifname": "br-phy", "mtu": 1400})
    assert [finding.fix.partition("  #")[0] for finding in mtus.mtus(node)] == ["ip link set eth0 mtu 1458"]


@pytest.mark.parametrize(("error", "start"), [("tlsv1 alert unknown ca", "cp NEW_CERTIFICATE"), ("Connection refused", "ovs-vsctl set")])
def test_fix_for_a_refused_connection_depends_on_the_error(error, start):
    def refuse(*_):
        raise CannotCheck(error)

    state = {"connection-status": "not connected", "debug/status": "running"}
    node = node_with(state, settings={"system-id": "host1", "ovn-remote": "ssl:192.0.2.9:6642"}, has_northbound_server=False)
    node.system.command_line = lambda daemon: ["ovn-controller", "--certificate=/host.pem"]
    node.system.sleep, node.system.database = lambda seconds: None, refuse
    assert next(daemons.controller(node)).fix.startswith(start)
