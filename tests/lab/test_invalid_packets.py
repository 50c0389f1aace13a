"""A gateway chassis drops the replies that conntrack cannot translate, instead of sending their private address."""

from __future__ import annotations

import pytest

from pyovn.lab import Network, load

TOPOLOGY = """
hosts = ["compute", "gw"]
switch.web.subnet = "10.0.1.0/24"
vm.vm1 = {switch = "web", host = "compute", address = "10.0.1.2"}
router.r1 = {switches = ["web"], outside = "172.16.0.10/24", gateway = "gw"}
"""
FLOATING_IP = "lr-nat-add r1 dnat_and_snat 172.16.0.20 10.0.1.2"
PORT_FORWARD = "lb-add web 172.16.0.20:80 10.0.1.2:80 -- lr-lb-add r1 web"
EXEMPTED = (
    "create Address_Set name=near addresses=172.16.0.1 -- lr-nat-add r1 snat 172.16.0.11 10.0.1.0/28",
    "--is-exempted lr-nat-update-ext-ip r1 snat 10.0.1.0/28 near",
)
PING = "ping -c 1 -W 2"
CONNECT = "nc -z -w 1"


def network_with(*commands: str) -> Network:
    net = load(TOPOLOGY)
    for command in commands:
        net.must("compute", f"ovn-nbctl {command}")
    net.vms["vm1"].serve(80)
    net.must("outside", "ip route replace 10.0.1.0/24 via 172.16.0.10")
    net.sync()
    return net


def private_replies(net: Network, request: str) -> int:
    """How many packets leave with the VM's address, if the gateway forgets the request before the reply comes."""
    net.must("outside", request)
    net.wait(1)
    net.cable("vm1", "delay=200ms")
    with net.capture("outside", "ip4.src == 10.0.1.2") as replies:
        net.world.after(0.1, lambda: net.must("gw", "ovs-appctl dpctl/flush-conntrack"))
        net.sh("outside", request)
    return len(replies)


@pytest.mark.parametrize(
    ("rule", "request_line"),
    [
        (FLOATING_IP, f"{PING} 172.16.0.20"),
        (FLOATING_IP, f"{CONNECT} 172.16.0.20 80"),
        (PORT_FORWARD, f"{CONNECT} 172.16.0.20 80"),
    ],
)
def test_reply_to_a_forgotten_request_is_dropped(rule, request_line):
    assert private_replies(network_with(rule), request_line) == 0


def test_reply_to_an_exempted_address_needs_no_connection():
    assert private_replies(network_with(*EXEMPTED), f"{CONNECT} 10.0.1.2 80") > 0


@pytest.mark.parametrize("address", ["172.16.0.10", "10.0.1.1", "10.0.1.2"])
def test_pings_that_need_no_translation_are_answered_with_snat_for_all_sources(address):
    net = network_with(FLOATING_IP, "lr-nat-add r1 snat 172.16.0.10 0.0.0.0/0")
    assert net.sh("outside", f"{PING} {address}").status == 0


def test_why_explains_the_lost_reply_of_a_ping_that_has_bypassed_the_gateway():
    net = network_with(FLOATING_IP)
    net.switch("office", "10.0.9.0/24")
    net.vm("client", "office", host="compute")
    net.router("r2", "office")
    for command in (
        "lrp-add r1 r1-r2 0a:00:00:00:01:01 10.0.5.1/24 peer=r2-r1",
        "lrp-add r2 r2-r1 0a:00:00:00:02:01 10.0.5.2/24 peer=r1-r2",
        "lrp-add r2 r2-outside 0a:00:00:00:02:02 172.16.0.12/24",
        "lsp-add-router-port outside outside-r2 r2-outside -- lrp-set-gateway-chassis r2-outside gw",
        "lr-route-add r2 10.0.1.0/24 10.0.5.1 -- lr-route-add r1 10.0.9.0/24 172.16.0.12",
    ):
        net.must("compute", f"ovn-nbctl {command}")
    net.sync()
    assert net.sh("client", f"{PING} 10.0.1.2").status == 1
    answer = net.sh("compute", "pyovn why client vm1 icmp")
    assert (answer.status, "router r1 has not seen the request" in answer.out) == (1, True)
