"""Each fault of the catalogue is known to every tool that can see it, and answers fit the daemons that run."""

import json

import pytest

from pyovn.catalogue.acls import only_local_senders
from pyovn.catalogue.fix import guesses_of, line_of
from pyovn.catalogue.hosts import Host, unmapped
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.report import examine
from pyovn.schemas import nb
from tests.diagnostics.doctor.lab_system import LabSystem
from tests.diagnostics.faulty_labs import EMPTY_GROUP, SET, TRAPS, faults, lab_with, pings, problems
from tests.diagnostics.why.small_network import type_in

pytestmark = pytest.mark.ci_only

VXLAN = f"node1# {SET}ovn-encap-type=vxlan\nnode2# {SET}ovn-encap-type=vxlan\n"
LARGE_KEYS = "--wait=hv set NB_Global . options:vxlan_mode=false\n"
RENAMED = "lsp-set-options vm2 requested-chassis=node2.example -- lsp-set-options vm3 requested-chassis=node2.example"
FAULTS = {
    "tunnel type": (f"node2# {SET}ovn-encap-type=vxlan", "vm1 vm3", "node2", "ovn-encap-type=geneve"),
    "transport zone": (
        f"node2# {SET}ovn-transport-zones=edge",
        "vm1 vm3",
        "node2",
        "they have no transport zone in common",
    ),
    "address family": (
        f"node2# {SET}ovn-encap-ip=fd00::2",
        "vm1 vm3",
        "node1",
        "their endpoints are of different address families",
    ),
    "loopback endpoint": (f"node2# {SET}ovn-encap-ip=127.0.0.1", "vm1 vm3", "node2", "loopback address"),
    "key of a port": (
        f"{LARGE_KEYS}{VXLAN}lsp-set-options vm3 requested-tnl-key=3000",
        "vm1 vm3",
        "node2",
        "vm3 has the tunnel key 3000",
    ),
    "key of a redirect port": (
        (
            f"{LARGE_KEYS}{VXLAN}node1# ovn-appctl -t ovn-northd pause "
            "&& ovn-sbctl set Port_Binding cr-r1-outside tunnel_key=3000"
        ),
        "vm3 internet",
        "node1",
        "cr-r1-outside has the tunnel key 3000",
    ),
    "bridge mapping": (
        f"node1# {SET}ovn-bridge-mappings=x:br-ex",
        "vm1 internet",
        "node1",
        "no bridge mapping for the physical network physnet1",
    ),
    "missing bridge": (
        f"node1# {SET}ovn-bridge-mappings=physnet1:gone",
        "vm1 internet",
        "node1",
        "ovs-vsctl add-br gone",
    ),
    "gateway without a host": (
        "lrp-del-gateway-chassis r1-outside node1 -- lrp-set-gateway-chassis r1-outside gw7",
        "vm1 internet",
        "node1",
        "lrp-set-gateway-chassis r1-outside",
    ),
    "changed hostname": (
        RENAMED,
        "vm1 vm3",
        "node2",
        "the hostname of node2.example has changed to node2, which disconnects 2 ports with the old name in "
        "requested-chassis",
    ),
}


@pytest.mark.parametrize("name", FAULTS)
def test_why_problems_and_doctor_all_name_a_fault(name):
    commands, question, host, words = FAULTS[name]
    lab = lab_with(commands)
    for where, tool in (
        ("node1", f"pyovn why --no-preview {question}"),
        ("node1", "ovn-nbctl --fail-on-error problems"),
        (host, "pyovn doctor"),
    ):
        done = lab.sh(where, tool)
        assert done.status == 1 and words in done.out, (tool, done)


@pytest.mark.parametrize("name", ["tunnel type", "transport zone"])
def test_observe_gives_the_same_reason_as_why_for_a_missing_tunnel(name):
    lab = lab_with(FAULTS[name][0])
    lab.must("node1", "pyovn observe &")
    assert not pings(lab, "10.0.1.3")
    sentence = json.loads(lab.sh("node1", "pyovn why --json vm1 vm3").out)["sentence"]
    assert sentence.startswith("no tunnel between") and sentence in lab.sh("node1", "fg").out


def test_changed_hostname_is_one_fault_whose_fix_works():
    lab = lab_with(RENAMED)
    (fault,) = faults(lab, "node2")
    (problem,) = problems(lab)
    assert fault["fix"] == problem["fix"] and not pings(lab, "10.0.1.3")
    type_in(lab, f"node2# {fault['fix']}")
    assert pings(lab, "10.0.1.3") and faults(lab, "node2") == problems(lab) == []


@pytest.mark.parametrize(
    "mistake",
    [
        "lsp-set-options vm1 requested-chassis=node2",
        "lsp-set-options vm1 iface-id-ver=2",
        """node1# ovs-vsctl set Interface vm1 'external_ids={attached-mac="02:00:00:00:01:02"}'""",
    ],
)
def test_why_and_doctor_give_one_sentence_and_one_working_fix_for_a_port(mistake):
    lab = lab_with(mistake)
    (fault,) = faults(lab, "node1")
    answer = json.loads(lab.sh("node1", "pyovn why --no-preview --json vm1 vm3").out)
    assert (answer["sentence"], answer["remedy"]) == (fault["problem"], [fault["fix"]]) and not pings(lab, "10.0.1.3")
    type_in(lab, f"node1# {fault['fix']}")
    assert pings(lab, "10.0.1.3")


@pytest.mark.parametrize("entry", ["02:00:00:00:01:03 10.0.1.2", "02:00:00:00:01:02 10.0.1.3"], ids=["IP", "MAC"])
def test_why_and_problems_give_one_sentence_and_fix_for_a_duplicate_address(entry):
    lab = lab_with(f"""set Logical_Switch_Port vm3 'addresses="{entry}"'""")
    (problem,) = problems(lab)
    answer = json.loads(lab.sh("node1", "pyovn why --no-preview --json vm2 vm1").out)
    assert problem["text"].endswith(answer["sentence"]) and [problem["fix"]] == answer["remedy"]


def test_clouds_replace_a_fix_because_of_its_type_and_not_its_text():
    owned = "external_ids:neutron\\\\:revision_number=1"
    lab = lab_with(
        f"set Logical_Switch_Port vm1 {owned} options:requested-chassis=node2\n"
        f"""set Logical_Switch_Port vm3 {owned} 'options:iface-id-ver="ovn-nbctl 2"'"""
    )
    moved, versioned = (problem["fix"] for problem in problems(lab))
    assert moved.startswith("openstack port set --host node1 vm1") and versioned.startswith("ovs-vsctl set Interface")


def test_interrupted_restart_is_one_fault():
    lab = lab_with(
        f"node2# {SET}ovs-ctl-restores-flows=true other_config:flow-restore-wait=true && ovs-ofctl del-flows br-int"
    )
    assert [fault["fix"] for fault in faults(lab, "node2")] == ["ovs-ctl start --system-id=node2"]


def test_doctor_finds_deleted_flows_and_its_fix_restores_them():
    lab = lab_with("node2# ovs-ofctl del-flows br-int table=65")
    (fault,) = faults(lab, "node2")
    assert "lacks" in fault["problem"] and "table=65" in fault["evidence"] and not pings(lab, "10.0.1.3")
    type_in(lab, f"node2# {fault['fix']}")
    assert pings(lab, "10.0.1.3") and faults(lab, "node2") == []


@pytest.mark.parametrize(("meanwhile", "count"), [("lsp-add web new", 0), ("sync", 1)])
def test_device_whose_port_is_just_being_created_is_no_fault(meanwhile, count):
    lab = lab_with("node2# ovs-vsctl add-port br-int new -- set Interface new type=internal external_ids:iface-id=new")
    system = LabSystem(lab)
    system.sleep = lambda seconds: type_in(lab, meanwhile)
    assert sum(len(result.findings) for result in examine(Node(system, {}, {}), probe=False)) == count


def test_floating_ip_that_is_also_the_snat_address_is_undefined_for_all_vms():
    rule = (
        """type=dnat_and_snat external_ip=172.16.0.1 logical_ip=10.0.2.2 logical_port=vm2 """
        """'external_mac="02:00:00:00:aa:01"'"""
    )
    lab = lab_with(f"--id=@n create NAT {rule} -- add Logical_Router r1 nat @n")
    sentence = "router r1 and the floating IP 172.16.0.1 of vm2 both have the address 172.16.0.1"
    for vm in ("vm1", "vm2", "vm3"):
        for command in (
            f"pyovn why --no-preview {vm} 172.16.0.254",
            f"echo must {vm} 172.16.0.254 icmp | pyovn check -",
        ):
            done = lab.sh("node1", command)
            assert done.status == 2 and sentence in done.out, (command, done)
    (problem,) = problems(lab)
    assert sentence in problem["text"] and problem["row"] == "dnat_and_snat 172.16.0.1 10.0.2.2"
    lab.must("node1", "pyovn why vm1 vm2")


@pytest.mark.parametrize(
    ("upstream", "status", "severity"), [("", 1, "warning"), ("node2", 1, "error"), ("node1", 0, "error")]
)
def test_acl_with_an_empty_port_group_is_ignored_only_on_upstreams_hosts(upstream, status, severity):
    lab = lab_with(EMPTY_GROUP)
    if upstream:
        lab.must(upstream, "ovn-appctl -t ovn-controller debug/pause")
        lab.must("node1", f"ovn-sbctl remove Chassis {upstream} other_config is-pyovn")
    answer = json.loads(lab.sh("node1", "pyovn why --no-preview --pipeline --json vm1 vm3").out)
    assert answer["reached"] == (answer["pipeline"][-1] == "the connection works") == (status == 0), answer
    assert any("port group nobody is empty here" in note for note in answer["notes"]) == (status == 0)
    assert lab.sh("node1", "echo never vm1 vm3 icmp | pyovn check --well-behaved -").status == 1 - status
    assert [problem["severity"] for problem in problems(lab)] == [severity]


@pytest.mark.parametrize(
    ("switch", "vm", "more", "is_listed"),
    [("web", "vm1", "", True), ("db", "vm2", "", False), ("web", "vm1", "|| outport == @guests", False)],
)
def test_drop_by_the_inport_of_a_sender_on_another_host_is_listed(switch, vm, more, is_listed):
    lab = lab_with(
        f"pg-add guests {vm} -- acl-add {switch} to-lport 9 '(inport == @guests {more}) && icmp4.type == 8' drop"
    )
    assert pings(lab, "10.0.1.3")
    assert ["only senders on the receiver's host" in problem["text"] for problem in problems(lab)] == [True] * is_listed


@pytest.mark.parametrize(
    "match",
    [
        "inport == @guests && outport == @servers",
        "(inport == @guests || outport == @others)",
        'inport == {"vm2", @guests}',
        'inport == {"vm2" @guests}',
    ],
)
def test_drop_by_the_inport_of_a_remote_sender_is_listed_once_and_its_fix_drops_the_packets(match):
    groups = "pg-add guests vm1 -- pg-add servers vm3 -- pg-add others vm1"
    lab = lab_with(f"{groups} -- acl-add web to-lport 9 '{match} && icmp4.type == 8' drop")
    (problem,) = problems(lab)
    assert pings(lab, "10.0.1.3")
    lab.must("node1", problem["fix"])
    assert lab.sync()
    assert not pings(lab, "10.0.1.3") and problems(lab) == []


def test_traps_of_upstreams_northd_are_listed_only_if_it_runs():
    lab = lab_with(TRAPS)
    assert problems(lab) == []
    lab.must(
        "node1",
        "ovn-appctl -t ovn-northd pause && ovn-nbctl set NB_Global . "
        "options:northd_internal_version=24.03.2-20.33.0-72.6",
    )
    proxy, rule = problems(lab)
    assert "every host answer" in proxy["text"] and "may see a conflict" in rule["text"]


def test_fix_for_a_segment_without_a_network_does_not_bridge_two_segments():
    """A host that maps two networks of one switch forwards between them, and two such hosts make a loop."""

    def host(name, mappings):
        return Host(name, name, name, {"ovn-bridge-mappings": mappings}, (), frozenset(), frozenset())

    hosts = [host("hv1", "public:br-ex,rack1:br-rack"), host("hv2", "public:br-ex,rack2:br-rack")]
    fault = unmapped(hosts[0], {"": "wire1", "rack2": "wire2"}, hosts, stated="public")
    fix = line_of(fault.fix)
    assert "wire1 options:network_name=NETWORK" in fix
    assert "rack1" in fix
    assert "public" not in fix


@pytest.mark.parametrize(("action", "is_guess"), [("allow", False), ("drop", True), ("reject", True)])
def test_fix_that_lets_an_acl_block_more_senders_is_a_guess(action, is_guess):
    acl = nb.ACL("acl", direction="to-lport", priority=1, match="inport == @apps && ip", action=action)
    assert bool(guesses_of(only_local_senders(acl, "apps").remedy)) is is_guess
