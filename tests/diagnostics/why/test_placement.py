"""A sender outside is placed by its address, and bridged physical networks are one segment."""

from __future__ import annotations

import pytest

from tests.diagnostics.why.small_network import type_in

SECOND_UPLINK = """
ls-add second -- lsp-add-localnet-port second second-physical physnet2 -- lrp-add r1 r1-second 02:00:00:00:04:01 198.51.100.1/24
lsp-add-router-port second second-r1 r1-second -- lrp-del-gateway-chassis r1-outside node1 -- set Logical_Router r1 options:chassis=node1
lb-add lb 192.0.2.80:80 10.0.2.2:80 -- lr-lb-add r1 lb
"""  # noqa: E501
TWO_NETWORKS = """
ls-add left -- lsp-add-localnet-port left left-wire physnet3 -- lsp-add left a -- lsp-set-addresses a '02:00:00:00:05:01 10.0.5.1'
ls-add right -- lsp-add-localnet-port right right-wire physnet4 -- lsp-add right b -- lsp-set-addresses b '02:00:00:00:05:02 10.0.5.2'
"""  # noqa: E501
ROUTER = """[[router]]
name = "core"
interfaces = [{ address = "10.0.5.254/24", network = "physnet3" }]
complete = true
"""


def status(net, line):
    return net.sh("node1", line).status


@pytest.mark.parametrize("sender", ["internet", "1.1.1.1", "8.8.8.8"])
def test_public_address_is_on_the_internet_and_has_no_route_to_a_private_one(net, sender):
    assert net.sh("node1", f"pyovn why --no-preview {sender} vm1").out.startswith(
        "no: vm1 has only the address 10.0.1.2"
    )
    assert status(net, f"echo must {sender} vm1 | pyovn check -") == 1
    assert status(net, f"echo never {sender} vm1 | pyovn check -") == 0
    type_in(net, "lr-nat-add r1 dnat_and_snat 172.16.0.9 10.0.1.2")
    assert status(net, f"pyovn why {sender} vm1") == status(net, f"pyovn why {sender} 10.0.1.2") == 0


@pytest.mark.parametrize(("sender", "switch"), [("172.16.0.77", "outside"), ("198.51.100.77", "second")])
def test_machine_enters_by_the_uplink_that_has_its_subnet(net, sender, switch):
    type_in(net, SECOND_UPLINK)
    outcome = net.sh("node1", f"pyovn why --no-hosts {sender} 192.0.2.80 tcp/80")
    assert outcome.status == 0 and f"switch {switch} → router r1" in outcome.out, outcome.out
    assert status(net, f"echo must 172.16.0.77,{sender} 192.0.2.80 tcp/80 | pyovn check --no-hosts -") == 0


def test_bridged_networks_are_one_segment(net):
    type_in(net, TWO_NETWORKS)
    net.must("node1", f"echo '{ROUTER}' >apart.toml; cp apart.toml bridged.toml")
    net.must("node1", """printf '[[segment]]\\nnetworks = ["physnet3", "physnet4"]\\n' >>bridged.toml""")
    assert status(net, "pyovn why --no-hosts --outside=apart.toml a b") != 0
    options = "--no-hosts --outside=bridged.toml"
    lines = f"pyovn why {options} a b", *(f"echo {kind} a b | pyovn check {options} -" for kind in ("must", "never"))
    assert [status(net, line) for line in lines] == [0, 0, 1]


def test_machine_is_beside_the_stated_router_of_its_subnet_whatever_its_target(net):
    type_in(
        net,
        "lr-nat-add r1 dnat_and_snat 172.16.0.9 10.0.1.2 -- ls-add far -- lsp-add-localnet-port far far-wire physnet3",
    )
    near = ROUTER.replace("core", "near").replace("10.0.5.254", "172.16.0.254").replace("physnet3", "physnet1")
    net.must("node1", f"echo '{ROUTER}{near}' >apart.toml")
    assert status(net, "pyovn why --no-hosts --outside=apart.toml 172.16.0.77 172.16.0.9") == 0
    assert status(net, "pyovn why --no-hosts --outside=apart.toml 10.0.5.77 172.16.0.9") == 1


def test_prefix_of_one_address_means_that_address(net):
    type_in(net, "lr-nat-add r1 dnat_and_snat 172.16.0.9 10.0.1.2")
    assert (
        status(net, "pyovn why 172.16.0.77/32 172.16.0.9/32 icmp")
        == status(net, "pyovn why 172.16.0.77 172.16.0.9 icmp")
        == 0
    )


def test_no_physical_router_is_assumed_at_the_address_of_a_disabled_router(net):
    options = (
        "options:router=10.0.2.1 options:server_id=10.0.2.1 options:lease_time=3600 "
        "options:server_mac='\"02:00:00:00:00:99\"'"
    )
    type_in(
        net, f"--id=@d create DHCP_Options cidr=10.0.2.0/24 {options} -- set Logical_Switch_Port vm2 dhcpv4_options=@d"
    )
    type_in(net, "lsp-add-localnet-port db vlan physnet1 -- set Logical_Switch_Port vlan tag_request=11")
    type_in(net, "set Logical_Router r1 enabled=false")
    assert net.sh("node1", "pyovn why --no-preview vm2 internet").out.startswith("no: router r1 is disabled")
    assert status(net, "pyovn why --no-preview internet vm2") == 1
