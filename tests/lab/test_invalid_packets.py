"""A packet that conntrack cannot translate does not leave a gateway chassis with its private address."""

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
SNAT_ALL = "lr-nat-add r1 snat 172.16.0.10 0.0.0.0/0"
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


def forgotten(net: Network, request: str) -> tuple[int, int]:
    """Let the gateway forget a request before its reply comes.

    Returns the request's exit status, and how many packets leave with the VM's private address.
    """
    net.must("outside", request)
    net.wait(1)
    net.cable("vm1", "delay=200ms")
    with net.capture("outside", "ip4.src == 10.0.1.2") as private:
        net.world.after(0.1, lambda: net.must("gw", "ovs-appctl dpctl/flush-conntrack"))
        status = net.sh("outside", request).status
    return status, len(private)


@pytest.mark.parametrize("request_line", [f"{PING} 172.16.0.20", f"{CONNECT} 172.16.0.20 80"])
@pytest.mark.parametrize("rules", [(FLOATING_IP,), (FLOATING_IP, *EXEMPTED), (f"--stateless {FLOATING_IP}", SNAT_ALL)])
def test_reply_to_a_forgotten_request_leaves_with_the_floating_ip(rules, request_line):
    assert forgotten(network_with(*rules), request_line) == (0, 0)


@pytest.mark.parametrize("rules", [(PORT_FORWARD,), (PORT_FORWARD, "lr-nat-del r1 snat", SNAT_ALL)])
def test_reply_to_a_forgotten_request_is_dropped_behind_a_shared_address(rules):
    assert forgotten(network_with(*rules), f"{CONNECT} 172.16.0.20 80") == (1, 0)


def test_reply_to_an_exempted_address_needs_no_connection():
    status, private = forgotten(network_with(*EXEMPTED), f"{CONNECT} 10.0.1.2 80")
    assert (status, private > 0) == (0, True)


def test_icmp_error_of_a_forwarding_vm_leaves_with_the_floating_ip():
    net = network_with(FLOATING_IP, "lr-route-add r1 10.0.50.0/24 10.0.1.2")
    net.must("vm1", "sysctl net.ipv4.ip_forward=1")
    net.must("outside", "ip route replace 10.0.50.0/24 via 172.16.0.10")
    assert "From 172.16.0.20 " in net.sh("outside", f"{PING} -t 2 10.0.50.2").out


def test_invalid_packet_does_not_leave_through_a_disabled_port():
    net = network_with(FLOATING_IP)
    net.must("outside", f"{PING} 10.0.1.2")
    net.cable("vm1", "delay=1000ms")
    with net.capture("outside", "icmp4.type == 0") as replies:
        net.sh("outside", "ping -c 1 -W 0.2 10.0.1.2")
        net.nbctl("--wait=hv", "lrp-set-enabled", "r1-outside", "disabled")
        net.must("gw", "ovs-appctl dpctl/flush-conntrack")
        net.wait(3)
    assert len(replies) == 0


@pytest.mark.parametrize("rules", [(), (SNAT_ALL,)])
@pytest.mark.parametrize("vip", ["172.16.0.20", "10.0.1.99"])
def test_load_balancer_without_backends_refuses_connections(vip, rules):
    net = network_with(*rules, f"--reject lb-add empty {vip}:80 '' -- lr-lb-add r1 empty")
    assert "refused" in net.sh("outside", f"{CONNECT} -v {vip} 80").err


@pytest.mark.parametrize("address", ["172.16.0.10", "10.0.1.1", "10.0.1.2"])
def test_pings_that_need_no_translation_are_answered_with_snat_for_all_sources(address):
    net = network_with(FLOATING_IP, SNAT_ALL)
    assert net.sh("outside", f"{PING} {address}").status == 0


def test_why_explains_the_translated_reply_of_a_ping_that_has_bypassed_the_gateway():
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
    assert "from 172.16.0.20:" in net.sh("client", f"{PING} 10.0.1.2").out
    answer = net.sh("compute", "pyovn why client vm1 icmp")
    assert (answer.status, "the reply comes from 172.16.0.20" in answer.out) == (1, True)
