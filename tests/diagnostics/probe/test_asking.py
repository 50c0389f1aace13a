"""A probe asks the switch and the sender what happens, and the first line has the result."""

import pytest

from tests.diagnostics.probe.cloud import build, nb, probe

LONG = pytest.mark.long


def first_line(net, words, host="n1"):
    return net.sh(host, f"pyovn why {words}").out.splitlines()[0]


@pytest.mark.parametrize(
    ("bridge", "match", "actions", "loss"),
    [
        ("br-ex", "icmp,nw_dst=1.1.1.1", "output:77", "drops the probe: its flow `icmp,nw_dst=1.1.1.1, priority 200`"),
        ("br-ex", "icmp,nw_src=1.1.1.1", "ct(table=9)", "drops the reply to the probe: no flow of its table 9"),
        pytest.param("br-int", "icmp,nw_dst=1.1.1.1", "drop", "in table 0 passes it to no port", marks=LONG),
    ],
)
def test_bridge_and_flow_that_lose_the_probe_are_named(net, undo, *, bridge, match, actions, loss):
    net.must("vm1", "ping -c 1 1.1.1.1")
    net.must("n1", f"ovs-ofctl add-flow {bridge} 'priority=200,{match},actions={actions}'")
    undo("n1", f"ovs-ofctl --strict del-flows {bridge} priority=200,{match}")
    status, text = probe(net, "vm1 1.1.1.1")
    assert status == 1, text
    assert text.startswith(f"no: the bridge {bridge} of n1")
    assert loss in text.splitlines()[0]


def test_logical_flow_that_drops_after_a_stale_acl_is_named(net, undo):
    nb(net, "acl-add web from-lport 500 'icmp4 && ip4.dst == 10.0.1.4' drop")
    flows = net.must("n1", "ovs-ofctl -O OpenFlow15 --no-stats dump-flows br-int")
    stale = next(line for line in flows.splitlines() if "priority=1500" in line and "reg0=0x200/0x200" in line)
    nb(net, "acl-del web from-lport 500 'icmp4 && ip4.dst == 10.0.1.4'")
    net.must("n1", f"ovs-ofctl -O OpenFlow15 add-flow br-int '{stale.strip()}'")
    undo("n1", f"ovs-ofctl -O OpenFlow15 del-flows br-int {stale.split(',')[0].strip()}/-1")
    status, text = probe(net, "vm1 10.0.1.4")
    assert status == 1, text
    assert "in the stage ls_in_acl_action of switch web" in text


@LONG
def test_affinity_to_an_offline_backend_is_named_with_the_real_path():
    net = build()
    mappings = """ip_port_mappings='{10.0.1.3="vm3:10.0.1.250",10.0.1.4="vm4:10.0.1.250"}'"""
    quick = "options:interval=1 options:failure_count=1 options:success_count=1 options:timeout=1"
    nb(net, "lb-add shop 10.0.9.1:80 10.0.1.3:80,10.0.1.4:80 -- ls-lb-add web shop")
    nb(net, f"set Load_Balancer shop options:affinity_timeout=600 {mappings}")
    check = f"""--id=@h create Load_Balancer_Health_Check 'vip="10.0.9.1:80"' {quick}"""
    nb(net, f"-- {check} -- add Load_Balancer shop health_check @h")
    net.wait(5)
    net.must("vm1", "curl 10.0.9.1")
    backend = "vm3" if "0xa000103" in net.must("n1", "ovs-ofctl dump-flows br-int table=78") else "vm4"
    net.must(backend, f"ip addr flush dev {backend}")
    net.wait(8)
    assert net.sh("vm1", "curl -m 2 10.0.9.1").status

    status, text = probe(net, "vm1 10.0.9.1 tcp/80")
    assert status == 1, text
    assert text.startswith(f"no: the affinity of load balancer shop keeps the sender on the backend {backend}"), text
    assert f"→ {backend} on " in text


def test_sender_without_its_address_gets_no_yes(net, undo):
    undo("vm4", "ip addr add 10.0.1.4/24 dev vm4; ip route replace default via 10.0.1.1")
    net.must("vm4", "ip addr del 10.0.1.4/24 dev vm4")
    status, text = probe(net, "vm4 10.0.1.2")
    assert status == 2
    assert text.startswith("unknown: vm4 does not answer for its address 10.0.1.4")


def test_yes_names_the_untested_parts_of_the_sender(net):
    assert "vm1 answers for its address; only --capture tests its routes" in probe(net, "vm1 vm4")[1]


def test_far_target_is_not_taken_for_a_neighbor_if_the_gateway_is_unknown(net):
    nb(net, "clear Logical_Switch_Port p1 dhcpv4_options -- clear Logical_Switch_Port p2 dhcpv4_options")
    status, text = probe(net, "p1 198.51.100.1")
    assert status == 2, text
    assert "missing: the gateway of p1: a [[guest]] with routes" in text

    nb(net, "lb-add shop 10.96.0.10:80 172.16.1.12:80 -- ls-lb-add vlan shop")
    assert "own subnet" not in first_line(net, "p1 10.96.0.10 tcp/80")


def test_yes_without_a_packet_speaks_only_of_the_configuration(net):
    assert first_line(net, "vm1 vm2") == "yes: the configuration lets vm1 reach vm2"


@pytest.mark.parametrize(
    ("change", "machine"),
    [
        ("lr-route-add r1 9.9.9.0/24 10.0.2.2", "vm2"),
        ("lr-policy-add r1 100 'ip4.dst == 9.9.9.9' reroute 172.16.0.7", "172.16.0.7"),
    ],
)
def test_yes_names_the_machine_that_would_have_to_forward_and_history_has_the_change(net, change, machine):
    nb(net, change)
    assert first_line(net, "vm1 9.9.9.9").endswith(f"vm1 reach 9.9.9.9, if {machine} passes the packets on")
    assert change.split()[0] in net.must("n1", "pyovn why --history vm1 9.9.9.9").partition("cause:")[2]


@pytest.mark.parametrize(
    "change",
    [
        "lr-nat-add r1 dnat_and_snat 172.16.0.21 10.0.1.2",
        "lb-add shop 172.16.0.21:80 10.0.1.2:80 -- lr-lb-add r1 shop",
    ],
)
@pytest.mark.parametrize("sender", ["172.16.0.1", "172.16.0.7", "198.51.100.1"])
def test_yes_for_an_unknown_sender_does_not_ask_the_receiver_to_forward(net, change, sender):
    nb(net, change)
    assert first_line(net, f"{sender} 172.16.0.21 tcp/80") == f"yes: the configuration lets {sender} reach 172.16.0.21"


def test_size_from_outside_is_compared_with_the_mtu_of_the_receiver(net):
    nb(net, "lr-nat-add r1 dnat_and_snat 172.16.0.21 10.0.1.2")
    options = net.must("n1", "ovn-nbctl get Logical_Switch_Port vm1 dhcpv4_options").strip()
    nb(net, f"set DHCP_Options {options} options:mtu=1400")
    assert first_line(net, "--size=1500 internet 172.16.0.21").startswith("no: packets of 1500 bytes do not fit")


@LONG
def test_missing_ovn_remote_is_the_first_line_of_why_and_a_fault_of_doctor():
    net = build()
    net.must("n2", "ovs-vsctl remove Open_vSwitch . external_ids ovn-remote")
    net.must("n1", "ovn-sbctl chassis-del n2")
    cause = "ovn-controller has no southbound database, because ovn-remote is not set"
    databases = "--nb=tcp:192.168.0.1:6641 --sb=tcp:192.168.0.1:6642"
    assert first_line(net, f"{databases} vm2 vm1", "n2").endswith(f": on n2, {cause}")
    done = net.sh("n2", "pyovn doctor")
    assert (done.status, done.out.splitlines()[0]) == (1, f"fault: {cause}")
