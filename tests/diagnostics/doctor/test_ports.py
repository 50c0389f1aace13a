"""`pyovn doctor` on a simulated host whose ports are bound, but carry nothing, and with probes that cannot run."""

import json
import os

import pytest

from pyovn.command_io.local_system import LocalSystem
from pyovn.diagnostics.tools.doctor import port_config, ports, tunnel_probes
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.probes import path_mtus
from pyovn.diagnostics.tools.doctor.report import result_of
from pyovn.diagnostics.tools.doctor.system import CannotCheck, Device, Exit
from pyovn.lab.ovn_tools.node_system import NodeSystem
from pyovn.packet.address import parse_mac
from tests.diagnostics.doctor.lab_system import DEVICES, LabSystem, run
from tests.diagnostics.doctor.plain_nodes import node_with
from tests.diagnostics.why.small_network import in_lab

RIGHT = "02:00:00:00:01:03"
WRONG = "02:00:00:00:01:77"
IP = "10.0.1.3"
ANSWERED = Exit(0, "")
LOST = Exit(1, "")
REFUSED = Exit(2, "ping: socket: Operation not permitted")


@pytest.fixture(scope="module")
def lab():
    return in_lab()


def faults(lab):
    return [fault for check in json.loads(run(LabSystem(lab), "--json")[1])["checks"] for fault in check["faults"]]


@pytest.mark.parametrize(
    ("bridge", "prefix", "flag", "is_fault"),
    [
        ("br-int", "vm3", "forward", True),
        ("br-int", "vm3", "receive", True),
        ("br-int", "ovn-", "forward", True),
        ("br-ex", "eth1", "receive", True),
        ("br-ex", "eth1", "flood", False),
        ("br-int", "br-int", "forward", False),
    ],
)
def test_openflow_port_that_drops_its_packets_is_reported(lab, bridge, prefix, flag, is_fault):
    name = next(
        name
        for name in (*lab.must("node2", f"ovs-vsctl list-ifaces {bridge}").split(), bridge)
        if name.startswith(prefix)
    )
    lab.must("node2", f"ovs-ofctl mod-port {bridge} {name} no-{flag}")
    try:
        found = faults(lab)
        assert [name in fault["problem"] and f"no-{flag}" in fault["evidence"] for fault in found] == [True] * is_fault
        assert [fault["port"] for fault in found] == [name * (name == "vm3")] * is_fault
        lab.must("node2", "".join(fault["fix"] for fault in found) or "true")
        assert run(LabSystem(lab))[0] == 0
    finally:
        lab.must("node2", f"ovs-ofctl mod-port {bridge} {name} {flag}")


def test_blocked_uplink_is_no_fault_beside_a_working_one(lab):
    lab.must("node2", "ovs-vsctl add-port br-ex spare -- set Interface spare type=patch options:peer=other")
    try:
        lab.must(
            "node2", "ovs-vsctl add-br br-x -- add-port br-x other -- set Interface other type=patch options:peer=spare"
        )
        lab.must("node2", "ovs-ofctl mod-port br-ex spare no-forward")
        assert faults(lab) == []
    finally:
        lab.must("node2", "ovs-vsctl del-port spare -- --if-exists del-br br-x")


@pytest.mark.parametrize(
    ("members", "link", "is_fault"), [(["eth1", "eth2"], "up", True), (["eth1"], "down", True), (["eth1"], "up", False)]
)
def test_blocked_uplink_is_a_fault_in_a_bond_or_beside_a_dead_one(members, link, is_fault):
    common = {"type": "", "options": {}, "external_ids": {}, "port": {"interfaces": members}}
    uplinks = [
        common | {"name": "eth1", "ofport": 1, "link_state": "up"},
        common | {"name": "eth2", "ofport": 2, "link_state": link},
    ]
    node = node_with({}, bridges={"br-ex": uplinks}, settings={})
    assert ("eth1" in [row.name for row in port_config._needed(node, "br-ex", {1})]) == is_fault


def inside(mac, *ips):
    return Device(1400, parse_mac(mac), frozenset(ips))


MACS = {
    "attached-mac": ({"attached": WRONG}, True),
    "attached-mac in capitals": ({"attached": "02:00:00:00:01:AB", "mac": "02:00:00:00:01:ab"}, False),
    "invalid attached-mac": ({"attached": "none"}, False),
    "tap device with an address of its own": ({"attached": RIGHT}, False),
    "container": ({"end": inside(WRONG, IP)}, True),
    "container with a right attached-mac": ({"attached": RIGHT, "end": inside(WRONG, IP)}, True),
    "container with an outdated attached-mac": ({"attached": WRONG, "end": inside(RIGHT)}, False),
    "bridge or nested VM behind the veth pair": ({"end": inside(WRONG, "fe80::1")}, False),
    "internal port": ({"own": WRONG}, True),
    "healthy internal port": ({"own": RIGHT}, False),
    "second address": ({"attached": WRONG, "mac": [f"{RIGHT} {IP}", WRONG]}, False),
    "allowed address pair": ({"attached": WRONG, "port_security": [f"{RIGHT} {IP}", f"{WRONG} 10.0.1.9"]}, False),
    "unknown": ({"attached": WRONG, "mac": [f"{RIGHT} {IP}", "unknown"]}, False),
    "dynamic": ({"attached": WRONG, "mac": "dynamic"}, False),
    "no addresses": ({"attached": WRONG, "mac": []}, False),
    "localport": ({"attached": WRONG, "type": "localport"}, False),
}


@pytest.mark.parametrize("name", MACS)
def test_mac_address_is_a_fault_only_if_the_switch_cannot_deliver_to_it(name):
    case, is_fault = MACS[name]
    binding = {"logical_port": "vm", "type": "", "mac": f"{RIGHT} {IP}", "port_security": [], "chassis": "here"} | case
    ids = {"iface-id": "vm", "attached-mac": case.get("attached", "")}
    interface = {
        "name": "dev",
        "type": "internal" * ("own" in case),
        "error": [],
        "link_state": "up",
        "external_ids": ids,
    }
    device = {
        "flags": ["UP"],
        "address": case.get("own", "fe:00:00:00:01:03"),
        "addr_info": [{"local": IP}] * ("own" in case),
    }
    devices = {"dev": device | ({"link_netnsid": 0} if "end" in case else {})}
    node = node_with({"Port_Binding": [binding]}, bridges={"br-int": [interface]}, settings={}, devices=devices)
    node.system.other_end = lambda device: case["end"]
    assert [each.sentence for each in ports.devices(node)] == [
        f"vm has the MAC address {RIGHT}, but its VM has {WRONG}"
    ] * is_fault


@pytest.mark.parametrize(("kind", "senders"), [("internal", ["vm"]), ("", [])])
def test_port_whose_link_is_reported_down_sends_probes_only_if_it_is_internal(kind, senders):
    binding = {"logical_port": "vm", "type": "", "chassis": "here", "datapath": "web"}
    interface = {"name": "dev", "type": kind, "error": [], "link_state": "down", "external_ids": {"iface-id": "vm"}}
    node = node_with({"Port_Binding": [binding]}, bridges={"br-int": [interface]}, localnets={})
    node.bound_ports = node.bindings("chassis", ["here"])
    assert tunnel_probes._senders(node) == senders


def test_fix_for_a_wrong_mac_address_also_changes_the_port_security():
    lab = in_lab()
    lab.must(
        "node1", f"ovn-nbctl --wait=hv lsp-set-addresses vm3 '{WRONG} {IP}' -- lsp-set-port-security vm3 '{WRONG} {IP}'"
    )
    lab.must("node2", f"""ovs-vsctl set Interface vm3 'external_ids:attached-mac="{RIGHT}"'""")
    (fault,) = faults(lab)
    lab.must("node1", fault["fix"])
    lab.wait(1)
    assert faults(lab) == [] and lab.must("node1", "ovn-nbctl lsp-get-port-security vm3") == f"{RIGHT} {IP}\n"


def test_wrong_openflow_versions_are_not_blamed_on_ovn_controller():
    lab = in_lab()
    lab.must("node2", "ovs-ofctl del-flows br-int && ovs-vsctl set Bridge br-int protocols=OpenFlow13")
    lab.must("node2", "ovn-appctl -t ovn-controller debug/pause")
    lab.must("node1", "ovn-nbctl --wait=sb lsp-add web new")
    lab.must("node2", "ovs-vsctl add-port br-int new -- set Interface new type=internal external_ids:iface-id=new")
    text = run(LabSystem(lab))[1]
    assert "ovn-controller cannot connect to br-int" in text and "restart_controller" not in text, text


def test_probes_do_not_pass_without_the_southbound_database(lab):
    status, text = run(LabSystem(lab), "--probe", "--sb=unix:/ovnsb_db.sock")
    assert status == 2 and "path MTUs, tunnel probes, next hops: unix:" in text, text
    assert "No fault found" not in text and text.splitlines()[-1].startswith("Incomplete: "), text


@pytest.mark.parametrize(
    ("route", "state", "is_fault"),
    [
        ({}, "FAILED", True),
        ({}, "INCOMPLETE", True),
        ({}, "REACHABLE", False),
        ({"gateway": "192.168.0.9"}, "FAILED", False),
    ],
)
def test_peer_that_ignores_pings_is_a_fault_only_if_it_does_not_answer_arp_either(lab, route, state, is_fault):
    system = LabSystem(lab)
    system.replies["ip -j route get 192.168.0.1"] = json.dumps([{"dev": "ens3"} | route])
    system.replies["ip -j neighbor show to 192.168.0.1 dev ens3"] = json.dumps([{"state": [state]}])
    system.replies |= {f"ping -n -c 1 -W 0.5 -M do -s {size} 192.168.0.1": LOST for size in (1530, 72)}
    result = result_of("path MTUs", path_mtus, Node(system, {}, {}))
    assert (len(result.findings), bool(result.not_checked)) == (is_fault, not is_fault)


def test_peers_are_not_blamed_while_the_local_switch_is_down(lab):
    replies = {
        "version": CannotCheck("ovs-vswitchd is not running"),
        "ip -j neighbor show to 192.168.0.1 dev ens3": '[{"state": ["FAILED"]}]',
    }
    assert ping_results(lab, LOST, LOST, **replies) == ([], "ovs-vswitchd is not running")


def ping_results(lab, large, small, **replies):
    system = LabSystem(lab)
    system.replies |= {
        f"ping -n -c 1 -W 0.5 -M do -s {size} 192.168.0.1": reply for size, reply in ((1530, large), (72, small))
    }
    system.replies |= replies
    result = result_of("path MTUs", path_mtus, Node(system, {}, {}))
    return [finding.sentence for finding in result.findings], result.not_checked


@pytest.mark.parametrize(
    ("large", "small", "is_fault", "is_unsent"),
    [
        (LOST, ANSWERED, True, False),
        (Exit(1, "ping: local error: message too long, mtu=1400"), ANSWERED, True, False),
        ([LOST, ANSWERED], ANSWERED, False, False),
        (REFUSED, REFUSED, False, True),
        (REFUSED._replace(status=1), ANSWERED, False, True),
        (LOST, REFUSED, False, True),
    ],
)
def test_only_a_large_ping_that_was_sent_and_lost_twice_is_a_fault(lab, large, small, is_fault, is_unsent):
    problems, not_checked = ping_results(lab, large, small)
    assert problems == ["the path to 192.168.0.1 drops packets of 1558 bytes, which the tunnel needs"] * is_fault
    assert not_checked == f"cannot send pings to 192.168.0.1: {REFUSED.error}" * is_unsent


def test_lost_large_ping_is_no_fault_if_the_vms_may_not_need_its_size(lab):
    pairs = [
        {"ifname": name, "mtu": 1500, "flags": ["UP"], "addr_info": [], "link_netnsid": 0} for name in ("vm2", "vm3")
    ]
    replies = {
        "ip -j address": json.dumps([*DEVICES, *pairs]),
        "peer of vm2": "1400",
        "peer of vm3": CannotCheck("unreadable"),
    }
    assert ping_results(lab, LOST, ANSWERED, **replies) == ([], "unreadable")


def test_silent_peers_are_pinged_together():
    lab = in_lab()
    lab.must(
        "node1", "ovn-sbctl " + " -- ".join(f"chassis-add old{at} geneve 192.168.0.{at}" for at in (101, 102, 103))
    )
    lab.wait(1)
    system = LabSystem(lab)
    batches = []
    system.replies |= {
        f"ip -j route get 192.168.0.{at}": '[{"dev": "ens3", "gateway": "192.168.0.9"}]' for at in (101, 102, 103)
    }
    system.run_together = lambda commands: (
        batches.append(len(commands)) or [LOST if "0.10" in c[-1] else ANSWERED for c in commands]
    )
    assert result_of("path MTUs", path_mtus, Node(system, {}, {})).not_checked.startswith(
        "no reply to pings from 192.168.0.101"
    )
    assert [count for count in batches if count] == [4, 3]


def test_programs_that_wait_for_each_other_can_run_together(tmp_path):
    os.mkfifo(pipe := tmp_path / "pipe")
    commands = [("sh", "-c", f"cat {pipe} >&2; exit 3"), ("sh", "-c", f"echo hello > {pipe}")]
    assert LocalSystem(30).run_together(commands) == [Exit(3, "hello"), Exit(0, "")]
    with pytest.raises(CannotCheck, match="No such file"):
        LocalSystem(30).run_together([(str(tmp_path / "missing"),)])


def test_simulated_host_runs_several_pings(lab):
    commands = [("ping", "-n", "-c", "1", "-W", "0.5", "-M", "do", "-s", "72", f"192.168.0.{at}") for at in (1, 99)]
    assert NodeSystem(lab.nodes["node2"]).run_together(commands) == [ANSWERED, LOST]


def test_port_is_not_shown_as_down_if_its_device_cannot_be_set_down():
    lab = in_lab()
    lab.must("node2", "ovs-vsctl add-br b -- add-port b moved -- set Interface moved type=internal")
    lab.must("node2", "ip netns add far && ip link set moved netns far && ip netns exec far ip link set moved up")
    lab.must("node2", "ovs-ofctl mod-port b moved down")
    assert "config:     0" in lab.must("node2", "ovs-ofctl dump-ports-desc b").partition("(moved)")[2].splitlines()[1]
    assert lab.must("node2", "ovs-vsctl get Interface moved error") == "[]\n"


def test_route_to_each_peer_is_looked_up_once(lab):
    system = LabSystem(lab)
    system.replies |= {"ip -j address": json.dumps(DEVICES), "ip -j route get 192.168.0.1": ['[{"dev": "ens3"}]'] * 2}
    assert run(system)[0] == 0 and len(system.replies["ip -j route get 192.168.0.1"]) == 1
