"""`pyovn doctor --probe`, and the checks that read the host's own network."""

import pytest

from pyovn.packet.address import parse_mac
from tests.diagnostics.probe.cloud import checks, cut_one_way, faults, filter_frames, nb, probe

LONG = pytest.mark.long


def problems(net, host="n1", option="--probe"):
    return [fault["problem"] for fault in faults(net, host, option)]


@pytest.mark.parametrize("host", ["n2", pytest.param("n1", marks=LONG)])
def test_healthy_host_passes_with_stateful_acls(net, host):
    assert {check["status"] for check in checks(net, host).values()} == {"passed"}


def test_acl_that_keeps_vms_from_their_router_is_not_taken_for_a_firewall(net):
    nb(net, "acl-add web to-lport 1005 'icmp && outport == \"web-r1\"' drop")
    found = checks(net)["tunnel probes"]
    assert (found["status"], found["faults"]) == ("not checked", []) and "may ping its router" in found["not_checked"]


@LONG
def test_tunnel_is_tested_although_the_vms_may_send_no_pings(net):
    nb(net, "acl-add web from-lport 1005 'icmp && inport == @web_vms' drop")
    nb(net, "acl-add web from-lport 1006 'icmp4 && inport == @web_vms' drop")
    assert checks(net)["tunnel probes"]["status"] == "passed"


def test_tunnel_that_is_dead_in_one_direction_is_a_fault_despite_other_traffic(net, undo):
    undo(cut_one_way(net))
    device = net.device("vm3")
    stray = net.device("vm1").stack.mac.to_bytes(6) + device.stack.mac.to_bytes(6) + b"\x88\xb5" + bytes(46)
    for number in range(60):
        net.world.after(number / 10, lambda: device.send(stray))
    (fault,) = faults(net)
    assert (fault["problem"][:41], fault["peer"]) == ("the tunnel to 192.168.0.2 carries nothing", "192.168.0.2")


@LONG
def test_narrow_path_is_found_with_the_tunnels_own_packets(net, undo):
    undo(net.cable, "n2", "mtu=0")
    net.cable("n2", "mtu=1500")
    assert problems(net) == ["the path to 192.168.0.2 drops packets of 1558 bytes, which the tunnel needs"]


def test_gateway_that_dhcp_names_on_a_provider_vlan_is_probed(net, undo):
    undo(filter_frames(net, "n2", "eth1", lambda frame: frame[12:14] != b"\x81\x00"))
    (fault,) = faults(net, "n2")
    assert (
        fault["problem"] == "the gateway 172.16.1.1 that DHCP names for p2 does not answer in VLAN 100"
        and "VLAN 100" in fault["evidence"]
    )


@LONG
def test_hypervisor_that_passes_only_the_cards_mac_address_is_named(net, undo):
    card = parse_mac(net.host("n1").devices.find("eth1").mac).to_bytes(6)
    undo(filter_frames(net, "n1", "eth1", lambda frame: frame[6:12] == card))
    assert [
        problem.rpartition(" of ")[2] for problem in problems(net) if "does not accept the MAC address" in problem
    ] == [
        "r1-outside",
        "p1",
    ]


def test_fix_moves_an_address_that_was_left_on_an_uplink(net, undo):
    undo("n2", "ip addr flush dev eth1; ip addr flush dev br-ex; ip link set br-ex down")
    net.must("n2", "ip addr add 172.16.0.5/24 dev eth1")
    (fault,) = faults(net, "n2", "")
    assert fault["problem"].startswith("the address 172.16.0.5/24 is on eth1, which is an uplink of the bridge br-ex")
    net.must("n2", fault["fix"])
    assert net.sh("outside", "ping -c 1 -W 1 172.16.0.5").status == 0


@LONG
def test_host_that_is_the_next_hop_has_to_forward(net, undo):
    undo("n1", "ip addr flush dev br-ex; ip link set br-ex down; sysctl -w net.ipv4.ip_forward=0")
    net.must("n1", "ip addr add 172.16.0.254/24 dev br-ex; ip link set br-ex up")
    nb(net, "lr-route-del r1 -- lr-route-add r1 0.0.0.0/0 172.16.0.254")
    (fault,) = faults(net, "n1", "")
    assert fault["problem"] == "this host is the next hop 172.16.0.254, but does not forward packets"
    assert net.sh("n1", "pyovn why vm1 1.1.1.1").status == 2
    status, text = probe(net, "vm1 1.1.1.1 icmp")
    assert status == 1 and "n1 is the next hop 172.16.0.254" in text and "handed to n1 itself by br-ex" in text, text
    net.must("n1", fault["fix"])
    assert problems(net, option="") == []


@LONG
def test_narrow_device_of_a_localport_is_a_fault_and_that_of_a_vm_a_note(net, undo):
    nb(net, "lsp-add web narrow -- lsp-set-addresses narrow '02:00:00:00:00:98 10.0.1.98'")
    undo("n1", "ovs-vsctl del-port narrow")
    net.must(
        "n1", "ovs-vsctl add-port br-int narrow -- set Interface narrow type=internal external_ids:iface-id=narrow"
    )
    net.must("n1", "ovs-vsctl set Interface narrow mtu_request=1400")
    net.sync()
    found = checks(net, option="")["MTUs"]
    assert (found["faults"], len(found["notes"])) == ([], 1)
    nb(net, "lsp-set-type narrow localport")
    (fault,) = checks(net, option="")["MTUs"]["faults"]
    assert fault["problem"] == "packets above 1400 bytes do not fit through the device of narrow"
    net.must("n1", fault["fix"])
    assert checks(net, option="")["MTUs"]["faults"] == []
