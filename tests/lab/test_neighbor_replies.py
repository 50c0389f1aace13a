"""Which host or router answers ARP and ND for proxied addresses and for NAT addresses."""

from __future__ import annotations

from ipaddress import ip_address

import pytest

from tests.lab.provider import listen, provider_network, settle

ROUTER_MACS = (bytes.fromhex("020000000101"), bytes.fromhex("020000000201"))
GATEWAY_ROUTER = "clear logical_router_port r1-up gateway_chassis -- set logical_router r1 options:chassis=node1"


def request(mac, source, target):
    """A broadcast ARP request, or a multicast neighbor solicitation."""
    sender = bytes.fromhex(mac.replace(":", ""))
    asker = ip_address(source).packed
    asked = ip_address(target).packed
    if len(asked) == 4:
        return b"\xff" * 6 + sender + bytes.fromhex("0806 0001 0800 0604 0001") + sender + asker + bytes(6) + asked
    group = ip_address("ff02::1:ff00:0").packed[:13] + asked[13:]
    body = bytes(4) + asked + (b"\x01\x01" + sender if any(asker) else b"")
    length = 4 + len(body)
    checksum = -(int.from_bytes(asker + group + body) + length + 58 + 0x8700) % 0xFFFF
    header = bytes.fromhex("86dd 60000000") + length.to_bytes(2) + b"\x3a\xff" + asker + group
    return b"\x33\x33" + group[12:] + sender + header + b"\x87\0" + checksum.to_bytes(2) + body


def is_reply_of_router(frame):
    is_arp_reply = frame[12:14] == b"\x08\x06" and frame[21] == 2
    is_advertisement = frame[12:14] == b"\x86\xdd" and frame[20] == 58 and frame[54] == 136
    return frame[6:12] in ROUTER_MACS and (is_arp_reply or is_advertisement)


def answering_hosts(net, source, target):
    """The hosts that answer a request from the physical network."""
    heard = {node: listen(net, node, "ens9", is_reply_of_router) for node in net.nodes}
    outside = net.machines["out"].guests["eth0"]
    outside.send(request(outside.mac, source, target))
    net.wait(1)
    return [node for node, frames in heard.items() if frames]


def is_answered_by_router(net, vm, mac, source, target):
    """Whether the router answers a request of a VM on node2."""
    heard = listen(net, "node2", vm, is_reply_of_router)
    net.nodes["node2"].inject(vm, request(mac, source, target))
    net.wait(1)
    return bool(heard)


@pytest.mark.parametrize("gateway", ["port", "router"])
def test_only_the_gateway_answers_the_physical_network_for_an_arp_proxy(gateway):
    net = provider_network()
    if gateway == "router":
        net.must("node1", f"ovn-nbctl {GATEWAY_ROUTER}")
    net.must("node1", """ovn-nbctl set Logical_Switch_Port up-r1 'options:arp_proxy="10.0.0.0/24 fd00::/64"'""")
    net.must("node1", "ovn-nbctl lsp-add up near -- lsp-set-addresses near '02:00:00:00:00:09 192.0.2.9'")
    net.guest("node2", "near", "02:00:00:00:00:09", "192.0.2.9/24", port="near")
    settle(net)
    for source, target in (("192.0.2.1", "10.0.0.2"), ("2001:db8:1::1", "fd00::2")):
        assert answering_hosts(net, source, target) == ["node1"]
    assert is_answered_by_router(net, "near", "02:00:00:00:00:09", "192.0.2.9", "10.0.0.2")


@pytest.mark.parametrize("gateway", ["port", "router"])
@pytest.mark.parametrize(
    ("address", "nobody", "outside"), [("10.0.0.2", "0.0.0.0", "192.0.2.1"), ("fd00::2", "::", "2001:db8:1::1")]
)
def test_router_does_not_claim_the_address_of_a_vm_that_nat_maps_to_itself(address, nobody, outside, gateway):
    net = provider_network()
    if gateway == "router":
        net.must("node1", f"ovn-nbctl {GATEWAY_ROUTER}")
    net.must("node1", f"ovn-nbctl --stateless lr-nat-add r1 dnat_and_snat {address} {address}")
    settle(net)
    for source in (nobody, address):
        assert not is_answered_by_router(net, "vm2", "02:00:00:00:00:02", source, address)
    assert answering_hosts(net, outside, address) == ["node1"]
    if gateway == "port" and nobody == "0.0.0.0":
        assert answering_hosts(net, nobody, address) == ["node1"]


def test_several_answers_for_a_new_neighbor_leave_the_last_and_cause_no_refusal():
    net = provider_network()
    outside = net.machines["out"].guests["eth0"]
    for number in range(1, 6):
        outside.send(request(f"02:00:00:00:07:0{number}", "192.0.2.77", "192.0.2.10"))
    net.wait(2)
    learned = net.must("node1", "ovn-sbctl --bare --columns=mac find MAC_Binding ip=192.0.2.77")
    assert learned.strip() == "02:00:00:00:07:05"
    assert "commit failed" not in net.must("node1", "cat /var/log/ovn/ovn-controller.log")
