"""Tests for ports of one switch that have the same IP or MAC address."""

from __future__ import annotations

import pytest

from tests.diagnostics.why.layouts import PORT, port
from tests.diagnostics.why.small_network import in_lab, rows_of, type_in
from tests.diagnostics.why.verdicts import gate, statuses

pytestmark = pytest.mark.ci_only


SAME_IP = "02:00:00:00:02:09 10.0.2.2"
SAME_MAC = "02:00:00:00:02:02 10.0.2.9"
UNKNOWN = f"add {PORT} vm3 addresses unknown -- add {PORT} NEW addresses unknown"
SECOND_ROUTER = "lr-add r2 -- lrp-add r2 r2-outside {} -- lsp-add-router-port outside NEW r2-outside"
CONFLICTS = {
    "receiver's IP": (port("NEW", SAME_IP), "vm1 vm2", "vm2", "10.0.2.2"),
    "receiver's MAC": (port("NEW", SAME_MAC), "vm1 vm2", "vm2", "02:00:00:00:02:02"),
    "sender's IP": (port("NEW", SAME_IP), "vm2 internet", "vm2", "10.0.2.2"),
    "neighbor's IP": (port("NEW", "02:00:00:00:01:09 10.0.1.3", switch="web"), "vm1 vm3", "vm3", "10.0.1.3"),
    "second entry": (
        f"{port('NEW', '02:00:00:00:02:08')} -- add {PORT} NEW addresses '\"{SAME_MAC}\"'",
        "vm1 vm2",
        "vm2",
        ":02:02",
    ),
    "no ARP responder": (
        f"{port('NEW', '02:00:00:00:01:09 10.0.1.3', switch='web')} -- {UNKNOWN}",
        "vm1 vm3",
        "vm3",
        "10.0.1.3",
    ),
    "gateway's IP": (port("NEW", "02:00:00:00:02:09 10.0.2.1"), "vm1 vm2", "db-r1", "10.0.2.1"),
    "gateway's MAC": (port("NEW", "02:00:00:00:02:01 10.0.2.9"), "vm2 vm1", "db-r1", "02:00:00:00:02:01"),
    "uplink's MAC": (
        port("NEW", "02:00:00:00:03:01 172.16.0.9", switch="outside"),
        "vm1 internet",
        "outside-r1",
        ":03:01",
    ),
    "router's MAC": (SECOND_ROUTER.format("02:00:00:00:03:01 172.16.0.9/24"), "vm1 internet", "outside-r1", ":03:01"),
    # A switch drops the frames for a disabled port's MAC address, and still answers ARP for its IP address.
    "disabled with the MAC": (port("NEW", SAME_MAC, "enabled=false"), "vm1 vm2", "vm2", "02:00:00:00:02:02"),
    "disabled with the IP": (
        port("NEW", "02:00:00:00:01:09 10.0.1.3", "enabled=false", "web"),
        "vm1 vm3",
        "vm3",
        "10.0.1.3",
    ),
}


@pytest.mark.parametrize("name", ["a-twin", "z-twin"])
@pytest.mark.parametrize("conflict", CONFLICTS.values(), ids=CONFLICTS)
def test_traffic_that_uses_a_duplicate_address_is_unknown(net, name, conflict):
    commands, pair, owner, address = conflict
    commands = commands.replace("NEW", name)
    before = rows_of(net)
    refused = gate(net, f"must {pair}", commands)
    assert refused.status == 1 and rows_of(net) == before
    type_in(net, commands)
    why, must = (
        net.sh("node1", line) for line in (f"pyovn why --no-preview {pair}", f"echo must {pair} | pyovn check -")
    )
    table = net.sh("node1", "pyovn why --from {} --to {} icmp".format(*pair.split()))
    assert (why.status, must.status, table.status) == (2, 2, 2)
    for text in (refused.err, why.out.splitlines()[0], must.out):
        assert name in text and owner in text and address in text, text


VIRTUAL = port(
    "vip", "02:00:00:00:02:09 10.0.2.9", "type=virtual options:virtual-ip=10.0.2.9 options:virtual-parents=vm2"
)
PAIR = "lsp-set-port-security vm2 '02:00:00:00:02:02 10.0.2.2 10.0.2.9'"
HARMLESS = {
    "virtual port": f"{VIRTUAL} -- {PAIR}",
    "parent lists the virtual address": (
        f"""{VIRTUAL} -- set {PORT} vm2 'addresses="02:00:00:00:02:02 10.0.2.2 10.0.2.9"'"""
    ),
    "allowed address pair": (
        f"{port('twin', '02:00:00:00:02:09 10.0.2.9')} -- lsp-set-port-security twin '{SAME_IP} 10.0.2.9'"
    ),
    "disabled port behind a router": port("twin", SAME_IP, "enabled=false"),
    "another switch": port("twin", "02:00:00:00:02:02 10.0.2.2", switch="web"),
    "other ports": f"{port('one', '02:00:00:00:02:08 10.0.2.9')} -- {port('other', '02:00:00:00:02:08 10.0.2.9')}",
}


@pytest.mark.parametrize("commands", HARMLESS.values(), ids=HARMLESS)
def test_harmless_sharing_is_committed(net, commands):
    outcome = gate(net, "must vm1 vm2", f"--wait=hv {commands}")
    assert outcome.status == 0, outcome.err
    assert net.must("node1", "pyovn why vm1 vm2").startswith("yes") and net.must(
        "node1", "ip netns exec vm1 ping -c 2 -W 1 10.0.2.2"
    )


@pytest.fixture
def lab():
    """A lab in which vm2 holds the address of a virtual port, and the router has learned that."""
    lab = in_lab()
    type_in(lab, f"{VIRTUAL} -- {PAIR}")
    lab.must("node1", "ovn-nbctl --wait=hv sync")
    lab.must("node2", "ip netns exec vm2 ip address add 10.0.2.9/24 dev vm2")
    lab.must("node1", "ip netns exec vm1 ping -c 3 -W 1 10.0.2.9")
    return lab


def test_mac_binding_is_not_stale_while_its_virtual_port_is_unbound(lab):
    lab.must("node1", "ovn-sbctl clear Port_Binding vip chassis virtual_parent && ovn-nbctl --wait=hv sync")
    assert lab.must("node1", "ovn-sbctl find MAC_Binding ip=10.0.2.9")
    assert lab.sh("node1", "pyovn why vm1 10.0.2.9").out.startswith("unknown: vip is a virtual port")


def test_check_refuses_another_virtual_ip(lab):
    assert gate(lab, "must vm1 10.0.2.9", f"set {PORT} vip options:virtual-ip=10.0.2.10").status == 1


def test_traffic_between_a_virtual_address_and_the_vm_that_holds_it_is_left_out(lab):
    assert "are both" in lab.sh("node1", "pyovn why vm2 10.0.2.9").err
    for line in ("must vm1,vm2 10.0.2.9", "must vip vm1,vm2"):
        assert lab.sh("node1", f"echo {line} | pyovn check -").status == 0
        assert gate(lab, line, "--dry-run acl-add db to-lport 1 udp drop").status == 0
        assert gate(lab, line, "--dry-run acl-add db to-lport 1 icmp drop").status == 1


FLOATING_MAC = "02:00:00:00:03:21"
GATEWAY_MAC = "02:00:00:00:03:01"
FLOATING_IP = f"lr-nat-add r1 dnat_and_snat 172.16.0.21 10.0.1.2 vm1 {FLOATING_MAC}"
SECOND_SWITCH = "ls-add second -- lsp-add-localnet-port second second-physical physnet1"


def gateway(mac, switch):
    return (
        f"lr-add r2 -- lrp-add r2 r2-outside {mac} 172.16.0.9/24 -- lsp-add-router-port {switch} to-r2 r2-outside -- "
        "lrp-set-gateway-chassis r2-outside node2"
    )


CONTESTED = {
    "two floating IPs": (
        f"lr-nat-add r1 dnat_and_snat 172.16.0.22 10.0.2.2 vm2 {FLOATING_MAC}",
        "internet vm1",
        "172.16.0.22",
    ),
    "floating IP and gateway": (gateway(FLOATING_MAC, "outside"), "vm1 internet", "router r2"),
    "own gateway": (f"lr-nat-add r1 dnat_and_snat 172.16.0.22 10.0.2.2 vm2 {GATEWAY_MAC}", "vm3 internet", "router r1"),
    "gateways on two switches": (f"{SECOND_SWITCH} -- {gateway(GATEWAY_MAC, 'second')}", "vm3 internet", "router r2"),
}


@pytest.mark.parametrize(("commands", "pair", "owner"), CONTESTED.values(), ids=CONTESTED)
def test_mac_address_with_two_owners_on_a_physical_network_is_refused(net, commands, pair, owner):
    type_in(net, FLOATING_IP)
    refused = gate(net, f"must {pair}", commands)
    assert refused.status == 1 and owner in refused.err and "both have the MAC address" in refused.err, refused.err
    type_in(net, commands)
    assert (net.sh("node1", f"pyovn why --no-preview {pair}").status, net.sh("node1", "pyovn why vm1 vm2").status) == (
        2,
        0,
    )


UNCONTESTED = {
    "same VM": f"lr-nat-add r1 dnat_and_snat 172.16.0.22 10.0.1.9 vm1 {FLOATING_MAC}",
    "VM's own address": "lr-nat-add r1 dnat_and_snat 172.16.0.22 10.0.2.2 vm2 02:00:00:00:02:02",
    "subport": f"lr-nat-add r1 dnat_and_snat 172.16.0.22 10.0.2.9 inner {FLOATING_MAC}",
    "disabled gateway": f"{SECOND_SWITCH} -- {gateway(FLOATING_MAC, 'second')} -- lrp-set-enabled r2-outside disabled",
    "another VLAN": f"{SECOND_SWITCH} -- set {PORT} second-physical tag_request=7 -- {gateway(FLOATING_MAC, 'second')}",
}


@pytest.mark.parametrize("commands", UNCONTESTED.values(), ids=UNCONTESTED)
def test_mac_address_that_only_one_host_uses_on_a_physical_network_is_committed(net, commands):
    type_in(net, f"{FLOATING_IP} -- lsp-add db inner vm1 5 -- lsp-set-addresses inner '02:00:00:00:02:09 10.0.2.9'")
    outcome = gate(net, "must vm1,vm2 internet", commands)
    assert outcome.status == 0, outcome.err
    assert "both have" not in net.sh("node1", "ovn-nbctl problems").out


@pytest.mark.parametrize(("chassis", "status"), [("node2", 2), ("removed", 0)])
def test_gateway_router_contests_a_mac_address_only_on_a_registered_host(net, chassis, status):
    router = (
        f"{SECOND_ROUTER.format(f'{GATEWAY_MAC} 172.16.0.9/24')} -- set Logical_Router r2 options:chassis={chassis}"
    )
    type_in(net, f"{SECOND_SWITCH} -- {router.replace('outside NEW', 'second to-r2')}")
    assert net.sh("node1", "pyovn why vm1 internet").status == status


def test_problems_lists_an_external_mac_of_two_vms(net):
    type_in(net, f"{FLOATING_IP} -- {CONTESTED['two floating IPs'][0]}")
    assert (
        f"172.16.0.21 of vm1 and the floating IP 172.16.0.22 of vm2 both have the MAC address {FLOATING_MAC}"
        in net.sh("node1", "ovn-nbctl problems").out
    )


def test_migrating_port_is_no_duplicate_of_itself():
    net = in_lab()
    type_in(net, "lsp-set-options vm2 requested-chassis=node2,node1")
    type_in(
        net,
        "node1# ovs-vsctl add-port br-int arriving -- set Interface arriving type=internal external_ids:iface-id=vm2",
    )
    assert net.must("node1", "ovn-sbctl --bare --columns=additional_chassis find Port_Binding logical_port=vm2").strip()
    assert net.must("node1", "pyovn why vm1 vm2").startswith("yes") and net.must(
        "node1", "echo must vm1 vm2 | pyovn check -"
    )


def test_duplicate_ipv6_address_is_refused_although_ipv4_works(net):
    type_in(
        net,
        "lsp-set-addresses vm1 '02:00:00:00:01:02 10.0.1.2 fd00::2' "
        "-- lsp-set-addresses vm3 '02:00:00:00:01:03 10.0.1.3 fd00::3'",
    )
    assert (
        "both have the address fd00::3"
        in gate(net, "must vm1 vm3", port("twin", "02:00:00:00:01:09 FD00:0::3", switch="web")).err
    )


def test_existing_duplicate_blocks_only_a_further_one(net):
    type_in(net, port("twin", SAME_IP))
    assert gate(net, "must vm1 vm2", "ls-add other").status == 0
    assert gate(net, "must vm1 vm2", port("third", "02:00:00:00:01:09 10.0.1.2", switch="web")).status == 1
    assert gate(net, "must vm1 vm2", "lsp-del twin").status == 0


@pytest.mark.parametrize("option", ["", "--well-behaved"])
@pytest.mark.parametrize("addresses", [SAME_IP, SAME_MAC])
@pytest.mark.parametrize("name", ["a-twin", "z-twin"])
@pytest.mark.parametrize("is_twin_open", [False, True])
def test_never_line_does_not_hold_if_either_port_may_get_the_packet(net, is_twin_open, name, addresses, option):
    opened, closed = (name, "vm2") if is_twin_open else ("vm2", name)
    type_in(net, f"""{port(name, addresses)} -- acl-add db to-lport 1 'outport == "{closed}" && ip' drop""")
    assert net.sh("node1", f"echo never vm1 {opened} | pyovn check {option} -").status


@pytest.mark.parametrize("pair", ["10.0.1.200", "10.0.1.192/28"])
def test_answer_is_unknown_for_an_address_that_only_port_security_has(net, pair):
    type_in(
        net,
        "lb-add service 10.96.0.1:80 10.0.1.200:80 -- ls-lb-add db service -- lr-route-add r1 10.77.0.0/24 10.0.1.200",
    )
    questions = "vm1 10.0.1.200", "vm2 10.0.1.200", "vm2 10.96.0.1 tcp/80", "vm2 10.77.0.9"
    assert [statuses(net, each) for each in questions] == [{1}] * len(questions)
    type_in(net, f"lsp-set-port-security vm3 '02:00:00:00:01:03 10.0.1.3 {pair}'")
    assert [statuses(net, each) for each in questions] == [{2}] * len(questions)
    assert "write vm3@10.0.1.200" in net.sh("node1", "pyovn why vm1 10.0.1.200").out
    assert (statuses(net, "vm1 vm3@10.0.1.200"), statuses(net, "vm1 10.0.1.77")) == ({0}, {1})


def test_answer_is_unknown_for_an_address_that_only_the_port_security_of_a_provider_vm_has(net):
    for name, addresses in (("near", "02:00:00:00:03:09 172.16.0.9"), ("standby", "02:00:00:00:03:08 172.16.0.8")):
        type_in(
            net, f"{port(name, addresses, switch='outside')} -- lsp-set-port-security {name} '{addresses} 172.16.0.200'"
        )
    for target, status in (("172.16.0.200", 2), ("near@172.16.0.200", 0), ("172.16.0.254", 0), ("near", 0)):
        assert statuses(net, f"vm1 {target}", "--no-hosts") == {status}, target
    for target, status in (("172.16.0.200", 2), ("172.16.0.192/28", 2), ("near@172.16.0.200", 1), ("172.16.0.201", 0)):
        assert net.sh("node1", f"echo never internet {target} tcp/80 | pyovn check -").status == status, target


@pytest.mark.parametrize(
    ("commands", "status"),
    [
        ("lsp-set-port-security vm3 '02:00:00:00:01:03 10.0.1.3'", 1),
        ("lsp-set-enabled vm1 disabled", 1),
        ("lsp-del vm2", 0),
    ],
    ids=["pair removed", "sender disabled", "unrelated"],
)
def test_check_refuses_a_change_that_makes_an_unclear_line_for_an_address_pair_fail(net, commands, status):
    type_in(net, "lsp-set-port-security vm3 '02:00:00:00:01:03 10.0.1.3 10.0.1.200'")
    assert gate(net, "must vm1 10.0.1.200", f"--dry-run {commands}").status == status
