"""`pyovn why --probe` on the sender's host: the replies that count, and the place at which a probe is lost."""

import json
import re

import pytest

from pyovn.packet.address import parse_mac
from tests.diagnostics.probe.cloud import build, cut_one_way, filter_frames, nb, probe

LONG = pytest.mark.long


@pytest.mark.parametrize(
    ("host", "question", "first_line", "step"),
    [
        (
            "n1",
            "vm1 vm2 icmp",
            "yes: vm1 reaches vm2",
            "a ping of 1500 bytes was sent into the tunnel to n2, and got its reply",
        ),
        (
            "n1",
            "vm1 fd00:2::2 tcp/80",
            "yes: vm1 reaches fd00:2::2",
            "a TCP SYN of 1500 bytes was sent into the tunnel to n2, and got a SYN-ACK",
        ),
        (
            "n1",
            "vm1 vm4 tcp/81",
            "yes: vm1 reaches vm4, but the port tcp/81 is closed",
            "was delivered to the device of vm4, and got a reset",
        ),
        (
            "n2",
            "p2 internet icmp",
            "yes: p2 reaches the internet",
            "to 1.1.1.1 was sent out of eth1 with VLAN 100, and got its reply",
        ),
        pytest.param(
            "n1", "vm1 fd00:2::2 icmp", "yes: vm1 reaches fd00:2::2", "from fd00:1::2 to fd00:2::2", marks=LONG
        ),
        pytest.param("n1", "p1 p2 icmp", "yes: p1 reaches p2", "was sent out of eth1 with VLAN 100", marks=LONG),
        pytest.param(
            "n2", "vm3 1.1.1.1 icmp", "yes: vm3 reaches 1.1.1.1", "was sent into the tunnel to n1", marks=LONG
        ),
        pytest.param(
            "n1",
            "--size=900 vm1 vm2 icmp",
            "yes: vm1 reaches vm2, with packets of 900 bytes",
            "a ping of 900 bytes",
            marks=LONG,
        ),
    ],
)
def test_answered_probe_is_a_yes(net, host, question, first_line, step):
    status, text = probe(net, question, host)
    assert (
        (status, text.splitlines()[0]) == (0, first_line) and step in text and "guest receives any replies" in text
    ), text
    assert "scope:" not in text


def test_yes_without_a_probe_gives_the_command_that_sends_one(net):
    scope = net.must("n1", "pyovn why vm3 vm2 tcp/80").splitlines()[-1]
    assert scope == (
        "  scope:   only the configuration was examined; to send a real packet, run on n2: pyovn why --probe "
        "vm3 vm2 tcp/80"
    )


@LONG
@pytest.mark.parametrize("question", ["vm1 internet", "p1 dhcp", "vm1 10.0.2.2 tcp/80"])
def test_command_in_the_scope_line_works(net, question):
    command = net.must("n1", f"pyovn why {question}").rpartition("run on n1: ")[2].splitlines()[0]
    assert "probe:" in net.must("n1", command)


def test_tunnel_that_is_dead_in_one_direction_is_located_despite_other_traffic(net, undo):
    undo(cut_one_way(net))
    device = net.device("vm3")
    stray = net.device("vm1").stack.mac.to_bytes(6) + device.stack.mac.to_bytes(6) + b"\x88\xb5" + bytes(46)
    for number in range(60):
        net.world.after(number / 10, lambda: device.send(stray))
    status, text = probe(net, "--json vm1 vm2 tcp/80")
    answer = json.loads(text)
    assert (status, answer["sentence"][:41]) == (1, "the tunnel to 192.168.0.2 carries nothing"), text
    assert "was sent into the tunnel to n2, and got no reply" in answer["probe"]["steps"][0]
    assert (answer["probe"]["wait_on"], answer["probe"]["command"]) == (["n2"], "pyovn why --probe vm1 vm2 tcp/80")


@pytest.mark.parametrize("traffic", ["tcp/80", pytest.param("icmp", marks=LONG)])
def test_narrow_underlay_is_found_although_small_packets_pass(net, undo, traffic):
    undo(net.cable, "n2", "mtu=0")
    net.cable("n2", "mtu=1500")
    status, text = probe(net, f"vm1 vm2 {traffic}")
    assert (status, text.splitlines()[0]) == (
        1,
        "no: the path to 192.168.0.2 drops packets of 1558 bytes, which the tunnel needs",
    ), text


@LONG
def test_size_decides_between_yes_and_no(net, undo):
    undo(net.cable, "n2", "mtu=0")
    net.cable("n2", "mtu=1500")
    assert [probe(net, f"--size={size} vm1 vm2 icmp")[0] for size in (1442, 1443)] == [0, 1]


@LONG
def test_fix_for_a_narrow_device_of_this_host_works(net, undo):
    undo("n1", "ip link set ens3 mtu 9000")
    net.must("n1", "ip link set ens3 mtu 1500")
    answer = json.loads(probe(net, "--json vm1 vm2 icmp")[1])
    assert answer["sentence"] == "packets above 1442 bytes do not fit through the tunnels"
    net.must("n1", *answer["remedy"])
    assert probe(net, "vm1 vm2 icmp")[0] == 0


@LONG
def test_path_mtu_discovery_is_followed_unless_the_size_was_asked_for(net):
    nb(net, "set Logical_Router_Port r1-outside options:gateway_mtu=1300")
    status, text = probe(net, "vm1 1.1.1.1 icmp")
    assert (
        status == 0
        and "the MTU is 1300" in text
        and "a ping of 1300 bytes was sent out of eth1, and got its reply" in text
    ), text
    assert probe(net, "--size=1400 vm1 1.1.1.1 icmp")[0] == 1


def test_silent_guest_is_unknown_and_the_answer_lists_the_causes(net, undo):
    undo(net.cable, "vm2", "loss=0")
    net.cable("vm2", "loss=100%")
    status, text = probe(net, "vm1 vm2 tcp/80")
    assert status == 2 and "although the tunnel to n2 works" in text and "the guest's own firewall" in text, text
    assert "start `pyovn why --probe vm1 vm2 tcp/80` on n2" in text


@LONG
def test_local_guest_with_another_address_is_a_no(net, undo):
    undo("vm4", "ip addr add 10.0.1.4/24 dev vm4; ip route replace default via 10.0.1.1")
    net.must("vm4", "ip addr del 10.0.1.4/24 dev vm4")
    status, text = probe(net, "vm1 10.0.1.4 icmp")
    assert (status, text.splitlines()[0][:50]) == (1, "no: vm4 does not answer for its address 10.0.1.4: "), text


@LONG
def test_vlan_that_the_wire_does_not_carry_is_named(net, undo):
    undo(filter_frames(net, "n1", "eth1", lambda frame: frame[12:14] != b"\x81\x00"))
    status, text = probe(net, "p1 1.1.1.1 icmp")
    assert status == 1 and "172.16.1.1, a neighbor of p1" in text and "was sent out of eth1 with VLAN 100" in text, text


@LONG
def test_next_hop_that_the_router_has_never_learned_is_not_blamed_on_the_switch(net, undo):
    undo(filter_frames(net, "outside", "eth0", lambda frame: False))
    net.must("n1", "ovn-sbctl --all destroy MAC_Binding")
    net.sync()
    status, text = probe(net, "vm3 1.1.1.1 icmp", "n2")
    assert (status, text.splitlines()[0]) == (
        1,
        "no: the next hop 172.16.0.1 of r1-outside does not answer the router",
    ), text
    assert "pyovn doctor --probe  # on n1" in text


@LONG
def test_loss_in_this_hosts_bridge_gets_the_fix_of_its_checks(net, undo):
    undo("n1", "ovs-vsctl clear Port eth1 trunks")
    net.must("n1", "ovs-vsctl set Port eth1 trunks=0")
    answer = json.loads(probe(net, "--json p1 p2 icmp")[1])
    assert (answer["certain"], answer["remedy"]) == (True, ["ovs-vsctl add Port eth1 trunks 100"])


def test_filter_of_mac_addresses_is_told_from_a_dead_next_hop(net, undo):
    card = parse_mac(net.host("n1").devices.find("eth1").mac).to_bytes(6)
    undo(filter_frames(net, "n1", "eth1", lambda frame: frame[6:12] == card))
    status, text = probe(net, "vm1 1.1.1.1 icmp")
    assert status == 1 and "does not accept the MAC address 02:00:ac:10:00:0a of r1-outside" in text, text


@LONG
def test_fix_for_a_stale_mac_binding_works(net):
    assert probe(net, "vm1 1.1.1.1 icmp")[0] == 0
    row = net.must("n1", "ovn-sbctl --bare --columns=_uuid find MAC_Binding ip=172.16.0.1").strip()
    net.must("n1", f"""ovn-sbctl set MAC_Binding {row} 'mac="02:00:00:00:de:ad"'""")
    net.sync()
    answer = json.loads(probe(net, "--json vm1 1.1.1.1 icmp")[1])
    assert "is stale: it has 02:00:00:00:de:ad" in answer["sentence"]
    net.must("n1", *answer["remedy"])
    net.sync()
    assert probe(net, "vm1 1.1.1.1 icmp")[0] == 0


@LONG
def test_loss_behind_the_next_hop_is_unknown(net):
    status, text = probe(net, "vm1 198.51.100.7 icmp")
    assert status == 2 and "the probe gets to the next hop 172.16.0.1, and no reply returns" in text, text


@LONG
def test_flow_that_drops_the_probe_blames_this_switch(net, undo):
    undo("n1", "ovs-ofctl --strict del-flows br-int priority=65000,tcp,tp_dst=80")
    net.must("n1", "ovs-ofctl add-flow br-int priority=65000,tcp,tp_dst=80,actions=drop")
    status, text = probe(net, "vm1 vm2 tcp/80")
    assert (status, text.splitlines()[0]) == (
        1,
        "no: the bridge br-int of n1 drops the probe: its flow `tcp,tp_dst=80, priority 65000` in table 0 passes it to "
        "no port",
    ), text


@pytest.mark.parametrize(
    ("traffic", "reply"), [("tcp/80", "a reset"), pytest.param("icmp", "an ICMP error", marks=LONG)]
)
def test_reply_of_a_rejecting_acl_is_no_yes(net, traffic, reply):
    nb(net, "acl-add db to-lport 99 'outport == \"vm2\" && ip' reject")
    status, text = probe(net, f"--no-preview vm1 vm2 {traffic}")
    assert status == 1 and "rejects" in text.splitlines()[0] and f"got {reply}" in text, text


@LONG
def test_reset_from_an_outdated_host_is_no_yes(net, undo):
    nb(net, "acl-add db to-lport 99 'outport == \"vm2\" && ip' reject")
    undo("n2", "ovn-appctl -t ovn-controller debug/resume")
    net.must("n2", "ovn-appctl -t ovn-controller debug/pause")
    net.sh("n1", "ovn-nbctl --wait=hv --timeout=20 acl-del db to-lport 99 'outport == \"vm2\" && ip'")
    assert probe(net, "vm1 vm2 tcp/80")[0] != 0


@LONG
def test_icmp_error_from_outside_is_a_no(net, undo):
    undo("outside", "sysctl -w net.ipv4.ip_forward=0")
    net.must("outside", "sysctl -w net.ipv4.ip_forward=1")
    status, text = probe(net, "vm1 198.51.100.7 tcp/80")
    assert status == 1 and "gets an ICMP error from 172.16.0.1: network unreachable" in text, text


@LONG
def test_dead_backend_of_a_load_balancer_is_no_yes(net, undo):
    nb(net, "lb-add lb 10.0.9.9:80 10.0.1.4:80,10.0.2.2:80 -- ls-lb-add web lb")
    assert probe(net, "vm1 10.0.9.9 tcp/80")[0] == 0
    undo(cut_one_way(net))
    status, text = probe(net, "vm1 10.0.9.9 tcp/80")
    assert status == 2 and "only some connections work: the tunnel to 192.168.0.2 carries nothing" in text, text


@LONG
def test_backend_that_loses_large_packets_is_no_yes():
    # The source ports choose the backends, and follow the clock, so the test has a cloud of its own.
    net = build()
    nb(net, "lb-add lb 10.0.9.9:80 10.0.1.4:80,10.0.2.2:80 -- ls-lb-add web lb")
    net.cable("n2", "mtu=1500")
    for _ in range(6):
        status, text = probe(net, "vm1 10.0.9.9 tcp/80")
        assert status == 2 and "only some connections work: the path to 192.168.0.2 drops packets" in text, text


@LONG
def test_yes_says_whether_large_replies_were_tested(net):
    assert "so large replies pass too" in probe(net, "vm1 vm2 tcp/80")[1]
    nb(net, "acl-add web from-lport 2000 icmp4 drop")
    status, text = probe(net, "vm1 vm2 tcp/80")
    assert status == 0 and "large replies of the target were not tested" in text, text


@LONG
@pytest.mark.parametrize("direction", ["from-lport", "to-lport"])
def test_burst_below_one_packet_is_not_blamed_on_the_tunnel(net, direction):
    nb(net, f"qos-add web {direction} 100 'ip4.dst == 10.0.1.3' rate=8 burst=8")
    status, text = probe(net, "vm1 10.0.1.3 icmp")
    assert status == 1 and "drops all packets of" in text and "bandwidth:burst=" in text, text
    assert "ip link set" not in text, text
    answer = json.loads(net.sh("n1", "pyovn why --json --size=1400 vm1 10.0.1.3 icmp").out)
    assert not answer["reached"] and answer["stop"] == {**answer["stop"], "direction": "request", "hop": 1}


@LONG
def test_rate_limit_that_other_traffic_fills_is_named(net):
    nb(net, "qos-add web from-lport 100 'ip4.dst == 10.0.1.3' rate=1 burst=16")
    net.sh("vm1", "ping -c 3 -i 0.01 -W 0.01 -s 1300 10.0.1.3")
    status, text = probe(net, "vm1 10.0.1.3 icmp")
    assert status == 2 and "rate limit 1 kbit/s has dropped" in text.splitlines()[0], text


@LONG
def test_policing_of_either_end_is_blamed_if_its_burst_is_below_one_packet(net, undo):
    undo("n1", "ovs-vsctl set Interface vm4 ingress_policing_rate=0 -- set Interface vm1 ingress_policing_rate=0")
    net.must("n1", "ovs-vsctl set Interface vm1 ingress_policing_rate=1 ingress_policing_burst=8")
    assert probe(net, "vm1 vm4 icmp")[1].startswith("no: the ingress policing of vm1 ")
    net.must("n1", "ovs-vsctl set Interface vm1 ingress_policing_burst=800")
    status, text = probe(net, "vm1 vm4 icmp")
    assert status == 0 and "the ingress policing of vm1 with the rate limit 1 kbit/s" in text, text
    net.must("n1", "ovs-vsctl set Interface vm4 ingress_policing_rate=1 ingress_policing_burst=8")
    status, text = probe(net, "vm1 vm4 icmp")
    assert text.startswith("no: the ingress policing of vm4 with the rate limit 1 kbit/s drops all packets of"), text


@LONG
def test_rate_limit_with_room_hides_no_narrow_tunnel(net, undo):
    undo(net.cable, "n2", "mtu=0")
    nb(net, "qos-add web from-lport 100 'inport == \"vm1\"' rate=100000")
    assert "rate limit 100000 kbit/s" in probe(net, "vm1 vm2 icmp")[1]
    net.cable("n2", "mtu=1500")
    status, text = probe(net, "vm1 vm2 icmp")
    assert status == 1 and "drops packets" in text and "QoS" not in text.splitlines()[0], text


@LONG
def test_host_without_the_northbound_database_still_tells_an_acl_from_a_tunnel(net):
    status, text = probe(net, "vm3 vm1 tcp/22", "n2")
    assert (status, text.splitlines()[0]) == (1, "no: an ACL or the port security of switch web refuses the request"), (
        text
    )


@LONG
def test_nested_port_sends_with_its_tag(net, undo):
    nb(net, "lsp-add web inner vm1 7 -- lsp-set-addresses inner '02:00:00:00:00:77 10.0.1.77'")
    _, text = probe(net, "inner vm2 icmp")
    assert "a ping from 10.0.1.77 to 10.0.2.2 was sent into the tunnel to n2, and got its reply" in text
    assert text.startswith("unknown: inner does not answer for its address")

    undo("vm1", "ip link del inner")
    net.must("vm1", "ip link add link vm1 name inner address 02:00:00:00:00:77 type vlan id 7")
    net.must("vm1", "ip link set inner up && ip addr add 10.0.1.77/32 dev inner")
    status, text = probe(net, "inner vm2 icmp")
    assert status == 0, text


@LONG
def test_vxlan_tunnel_is_tested_alone(net, undo):
    for host in net.hosts():
        undo(host, "ovs-vsctl set Open_vSwitch . external_ids:ovn-encap-type=geneve; sleep 1")
        net.must(host, "ovs-vsctl set Open_vSwitch . external_ids:ovn-encap-type=vxlan; sleep 1")
    status, text = probe(net, "vm1 vm3 tcp/80")
    assert status == 0 and "was sent into the tunnel to n2" in text and "the tunnel alone works" in text, text


@LONG
def test_static_mac_binding_of_a_replaced_next_hop_is_named(net):
    nb(net, "static-mac-binding-add r1-outside 172.16.0.1 02:00:00:00:de:ad")
    row = net.must("n1", "ovn-nbctl --bare --columns=_uuid list Static_MAC_Binding").strip()
    nb(net, f"set Static_MAC_Binding {row} override_dynamic_mac=true")
    status, text = probe(net, "vm1 1.1.1.1 icmp")
    assert status == 1, text
    # If an earlier test has made the router learn the real address, the databases name the row too, and have a fix.
    assert re.match(r"no: (the|a) static MAC binding .*of r1-outside has 02:00:00:00:de:ad", text), text


@LONG
def test_answered_probe_of_a_routed_network_without_nat_is_a_yes(net, undo):
    nb(net, "lr-nat-del r1")
    undo("outside", "ip route del 10.0.1.0/24")
    net.must("outside", "ip route add 10.0.1.0/24 via 172.16.0.10")
    assert probe(net, "vm1 1.1.1.1 icmp")[0] == 0


@LONG
@pytest.mark.xfail(reason="the answer names the drop by conntrack, but not the ACL that bypasses it", strict=True)
def test_stateless_acl_behind_an_invalid_reply_is_named(net):
    nb(net, "acl-add web from-lport 30 'ip4.dst == 10.0.1.1' allow-stateless")
    assert "stateless" in probe(net, "vm1 10.0.1.1 icmp")[1]


@LONG
@pytest.mark.xfail(reason="no other guest is asked for an address that the port's own guest has given up", strict=True)
def test_guest_that_has_taken_over_an_address_is_named(net, undo):
    nb(net, f"lsp-set-addresses vm4 '{net.device('vm4').mac} 10.0.1.4 10.0.1.100' -- lsp-set-port-security vm4")
    undo("vm3", "ip addr del 10.0.1.100/32 dev vm3")
    net.must("vm3", "ip addr add 10.0.1.100/32 dev vm3")
    assert "vm3" in probe(net, "vm1 10.0.1.100 icmp")[1]
