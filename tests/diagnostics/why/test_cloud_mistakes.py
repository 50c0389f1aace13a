"""Tests that the answers follow real packets after mistakes that are typical of clouds, and that `ovn-nbctl --check`
refuses them.
"""

from __future__ import annotations

import pytest

from tests.diagnostics.why.layouts import ROUTED, ROUTES, SERVER, dhcp, port
from tests.diagnostics.why.small_network import type_in
from tests.diagnostics.why.verdicts import gate

pytestmark = pytest.mark.ci_only

BALANCER = "lb-add shop 10.0.1.100:80 10.0.2.2:80 -- ls-lb-add web shop"
NEIGHBOR_AT_VIP = port("twin", "02:00:00:00:01:09 10.0.1.100", switch="web")
TENANT_AT_VIP = f"ls-add tenant -- {port('twin', '02:00:00:00:09:09 10.0.1.100', switch='tenant')}"
ROUTED_BALANCER = f"{BALANCER} -- lr-lb-add r1 shop"
PROVIDER_VM = port("public", "02:00:00:00:03:09 172.16.0.9", switch="outside")
LEARNED = (
    "node1# ovn-sbctl create MAC_Binding logical_port=r1-outside ip=172.16.0.9 'mac=\"02:00:00:00:09:09\"' "
    "datapath=$(ovn-sbctl get Port_Binding r1-outside datapath)"
)
"""A sign that a machine outside has the address. Without one, the answers about it are *unknown*."""


def connects(net, address):
    return net.sh("node1", f"ip netns exec vm1 nc -z -w 2 {address} 80").status == 0


def check(net, line):
    return net.sh("node1", f"echo {line} | pyovn check -")


def test_vip_is_not_mistaken_for_another_tenants_vm(net):
    type_in(net, f"{ROUTED_BALANCER} -- {TENANT_AT_VIP}")
    assert connects(net, "10.0.1.100") and net.must("node1", "pyovn why vm1 10.0.1.100 tcp/80").startswith("yes")
    for word, status in (("must", 0), ("never", 1)):
        assert check(net, f"{word} vm1 10.0.1.100 tcp/80").status == status
        assert check(net, f"{word} vm1 address:10.0.1.100 tcp/80").status == status
    type_in(net, port("peer", "02:00:00:00:09:08 10.0.1.8", switch="tenant"))
    for senders in ("vm1,peer", "internet"):
        ambiguous = check(net, f"must {senders} 10.0.1.100 tcp/80")
        assert ambiguous.status == 2 and "twin" in ambiguous.out and "address:10.0.1.100" in ambiguous.out


def test_never_line_covers_both_the_vip_and_the_vm_with_an_address(net):
    type_in(
        net, f"{TENANT_AT_VIP} -- {port('peer', '02:00:00:00:09:08 10.0.1.8', switch='tenant')} -- {ROUTED_BALANCER}"
    )
    assert check(net, "never peer 10.0.1.100").status == check(net, "never vm1 10.0.1.100").status == 1
    assert check(net, "never internet 10.0.1.100").status == 0


def test_placeholder_port_of_a_vip_is_accepted_and_the_vip_stays_protected(net):
    line = "must web 10.0.2.100 tcp/80"
    placeholder = port("vip", "02:00:00:00:02:09 10.0.2.100")
    type_in(
        net, "lb-add shop 10.0.2.100:80 10.0.2.2:80 -- ls-lb-add web shop -- ls-lb-add db shop -- lr-lb-add r1 shop"
    )
    committed = gate(net, line, f"--wait=hv {placeholder} -- lsp-set-enabled vip disabled")
    assert committed.status == 0, committed.err
    assert connects(net, "10.0.2.100") and check(net, line).status == 0
    assert net.must("node1", "pyovn why web 10.0.2.100 tcp/80").startswith("yes")
    assert gate(net, line, "acl-add db to-lport 1000 tcp drop").status == 1


def test_check_refuses_every_change_while_a_name_is_ambiguous(net):
    type_in(net, f"ls-add tenant -- {port('twin', '02:00:00:00:09:09 10.0.2.2', switch='tenant')}")
    refused = gate(net, "must vm1 10.0.2.2", "acl-add db to-lport 1000 ip drop")
    assert refused.status == 1 and "twin" in refused.err
    assert gate(net, "must vm1 10.0.2.2", "lsp-del twin").status == 0
    assert gate(net, "must vm1 later", "acl-add db to-lport 1000 ip drop").status == 0


@pytest.mark.parametrize(
    ("address", "commands"),
    [
        ("10.0.2.2", "lb-add shop 10.0.2.2:80 10.0.1.3:80 -- ls-lb-add web shop -- lr-lb-add r1 shop"),
        ("172.16.0.9", PROVIDER_VM),
    ],
    ids=["a VIP takes a VM's address", "a port takes an external address"],
)
def test_check_refuses_a_change_that_gives_an_address_another_meaning(net, address, commands):
    type_in(net, LEARNED)
    assert check(net, f"must vm1 {address} tcp/80").status == 0
    assert gate(net, f"must vm1 {address} tcp/80", commands).status == 1


def test_vm_is_not_mistaken_for_another_tenants_vip(net):
    type_in(net, "ls-add tenant -- lb-add shop 10.0.2.2:80 10.0.2.3:80 -- ls-lb-add tenant shop")
    assert net.must("node1", "pyovn why vm1 10.0.2.2 tcp/80").startswith(
        "yes: the configuration lets vm1 reach 10.0.2.2"
    )
    assert check(net, "must 10.0.2.2 vm1").status == check(net, "must web 10.0.2.2").status == 0


@pytest.mark.parametrize("target", ["10.0.1.100", "address:10.0.1.100"])
def test_check_refuses_a_port_that_takes_a_vip(net, target):
    type_in(net, ROUTED_BALANCER)
    assert connects(net, "10.0.1.100")
    assert gate(net, f"must vm1 {target} tcp/80", NEIGHBOR_AT_VIP).status == 1
    type_in(net, NEIGHBOR_AT_VIP)
    assert not connects(net, "10.0.1.100") and net.sh("node1", f"pyovn why --no-hosts vm1 {target} tcp/80").status != 0


def test_machine_outside_cannot_pass_acls_with_the_mac_address_of_health_checks(net):
    type_in(net, f"{PROVIDER_VM} -- acl-add outside to-lport 1000 'outport == \"public\" && ip' drop")
    assert check(net, "never internet public").status == 0
    assert check(net, "never physical public").status == 0


def test_check_refuses_a_port_that_takes_the_gateway_of_a_provider_network(net):
    options = dhcp(f"{SERVER} options:router=198.51.100.1", "198.51.100.0/24").replace("vm1", "public")
    network = (
        "ls-add vlan -- lsp-add-localnet-port vlan vlan-physical physnet1 "
        "-- set Logical_Switch_Port vlan-physical tag_request=7"
    )
    type_in(net, f"{network} -- {port('public', '02:00:00:00:04:09 198.51.100.9', switch='vlan')} {options}")
    assert net.must("node1", "pyovn why --no-hosts internet public").startswith("yes")
    thief = port("thief", "02:00:00:00:04:01 198.51.100.1", switch="vlan")
    refused = gate(net, "must internet public", thief)
    assert refused.status == 1 and "thief" in refused.err
    type_in(net, thief)
    answer = net.sh("node1", "pyovn why --no-hosts internet public")
    assert answer.status == 2 and "thief" in answer.out


@pytest.mark.parametrize(
    "options", [f"{SERVER} options:router=10.0.1.9", f"{ROUTED} {ROUTES('10.0.1.9')}"], ids=["router", "route"]
)
def test_routed_traffic_is_unknown_if_dhcp_names_a_missing_router(net, options):
    type_in(net, dhcp(options))
    for pair in ("vm1 vm2", "vm2 vm1"):
        answer = net.sh("node1", f"pyovn why {pair}")
        assert answer.status == 2 and "10.0.1.9" in answer.out
    assert check(net, "must web db").status == 2
    assert check(net, "must vm1 vm3").status == check(net, "must vm3 vm2").status == 0


@pytest.mark.parametrize(
    ("proxied", "status"), [("0a:58:a9:fe:01:01 169.254.1.1 fe80::1", 0), ("169.254.0.0/16", 0), ("169.254.1.2", 2)]
)
def test_dhcp_may_name_a_router_for_which_an_arp_proxy_answers(net, proxied, status):
    proxy = f"""set Logical_Switch_Port web-r1 'options:arp_proxy="{proxied}"'"""
    type_in(net, f"{proxy} {dhcp(f'{SERVER} options:router=169.254.1.1')}")
    route = "ip netns exec vm1 ip route"
    net.must("node1", f"{route} add 169.254.1.1 dev vm1 && {route} add 10.0.2.2 via 169.254.1.1")
    try:
        assert connects(net, "10.0.2.2") == (status == 0)
    finally:
        net.must("node1", f"{route} del 10.0.2.2 && {route} del 169.254.1.1")
    assert net.sh("node1", "pyovn why vm1 vm2").status == check(net, "must web db").status == status


@pytest.mark.parametrize("line", ["must vm1 vm2", "must web vm2", "must vm2 10.0.9.9 tcp/80"])
def test_check_refuses_an_acl_that_drops_dhcp_requests(net, line):
    type_in(net, f"{dhcp(ROUTED)} -- lb-add shop 10.0.9.9:80 10.0.1.2:80 -- ls-lb-add db shop")
    assert gate(net, line, "acl-add web from-lport 1000 'udp.dst == 53' drop").status == 0
    refused = gate(net, line, "acl-add web from-lport 1000 udp drop")
    assert refused.status == 1 and "vm1, which would get no DHCP reply" in refused.err
    assert gate(net, "must vm3 vm2", "acl-add web from-lport 1000 udp drop").status == 0
    assert "vm1 gets no DHCP reply" in net.must("node1", "pyovn why vm1 vm2")


def test_check_refuses_a_floating_ip_on_a_host_without_the_physical_network(net):
    floating = "lr-nat-add r1 dnat_and_snat 172.16.0.9 10.0.2.2 vm2 02:00:00:00:03:09"
    key = "ovn-bridge-mappings"
    type_in(net, f"node2# ovs-vsctl remove Open_vSwitch . external_ids {key}")
    refused = gate(net, "must vm2 internet", floating)
    assert refused.status == 1 and "node2 has no bridge mapping" in refused.err
    type_in(net, f"node2# ovs-vsctl set Open_vSwitch . external_ids:{key}=physnet1:br-ex")
    assert gate(net, "must vm2 internet", floating).status == 0


def test_check_refuses_an_unbound_backend_but_not_an_unbound_member_of_a_group(net):
    type_in(net, ROUTED_BALANCER)
    assert gate(net, "must vm1 db", port("new", "02:00:00:00:02:09 10.0.2.9")).status == 0
    refused = gate(net, "must vm1 10.0.1.100 tcp/80", "--may-exist lb-add shop 10.0.1.100:80 10.0.2.9:80")
    assert refused.status == 1 and "new is not bound" in refused.err


def test_check_accepts_the_first_requested_host_of_an_unbound_port(net):
    type_in(net, port("new", "02:00:00:00:02:09 10.0.2.9"))
    assert gate(net, "must vm1 db", "lsp-set-options new requested-chassis=nowhere").status == 1
    assert gate(net, "must vm1 db", "lsp-set-options new requested-chassis=node2").status == 0
    assert gate(net, "must vm1 db", "lsp-set-options new requested-chassis=node1").status == 1


def test_unbound_port_is_taken_to_be_on_the_gateway_chassis_of_its_switch(net):
    new = port("new", "02:00:00:00:02:09 10.0.2.9")
    type_in(net, "lrp-set-gateway-chassis r1-db node2\nacl-add web to-lport 1000 'ip4.src == 10.0.2.2 && tcp' drop")
    assert gate(net, "never db vm1 tcp/80", f"--well-behaved {new}").status == 1
    committed = gate(net, "must vm1 db", f"--wait=hv {new}")
    assert committed.status == 0, committed.err
    assert net.must("node1", "pyovn why --no-hosts new vm1").startswith("yes")
    assert net.sh("node1", "pyovn why new vm1").out.startswith("no: new is not bound")


@pytest.mark.parametrize(("responder", "status"), [("reachable", 1), ("none", 0)])
def test_check_refuses_a_vip_that_is_another_routers_address(net, responder, status):
    switch = (
        "ls-add uplink -- lsp-add-localnet-port uplink uplink-physical physnet1 "
        "-- lsp-add-router-port uplink uplink-r2 r2-uplink"
    )
    type_in(
        net,
        "lr-add r2 -- set Logical_Router r2 options:chassis=node2 "
        f"-- lrp-add r2 r2-uplink 02:00:00:00:05:01 172.16.0.2/24 -- {switch}",
    )
    balancer = (
        f"lb-add shop 172.16.0.1:443 10.0.2.2:80 -- set Load_Balancer shop options:neighbor_responder={responder}"
    )
    outcome = gate(net, "must vm1 internet", f"{balancer} -- lr-lb-add r2 shop")
    assert outcome.status == status, outcome.err
    assert gate(net, "must vm1 internet", "lb-add own 172.16.0.1:444 10.0.2.2:80 -- lr-lb-add r1 own").status == 0


def test_gateway_port_may_have_a_mac_address_that_people_often_choose(net):
    type_in(
        net,
        """set Logical_Router_Port r1-outside 'mac="0a:00:00:00:00:01"' """
        """-- lr-nat-add r1 dnat_and_snat 172.16.0.9 10.0.1.2""",
    )
    assert net.sh("outside", "nc -z -w 2 172.16.0.9 80").status == 0
    assert net.must("node1", "pyovn why internet vm1 tcp/80").startswith("yes")


@pytest.mark.parametrize(
    ("address", "setup", "commands"),
    [
        ("10.96.0.9", "lb-add shop 10.96.0.9:80 10.0.2.2:80 -- ls-lb-add web shop", "lb-del shop"),
        (
            "172.16.0.9",
            f"lb-add shop 172.16.0.9:80 10.0.2.2:80 -- ls-lb-add web shop\n{LEARNED}",
            "lb-del shop 172.16.0.9:80",
        ),
        (
            "172.16.0.9",
            f"lr-nat-add r1 dnat_and_snat 172.16.0.9 10.0.2.2\n{LEARNED}",
            "lr-nat-del r1 dnat_and_snat 172.16.0.9",
        ),
        ("10.0.1.100", ROUTED_BALANCER, "--may-exist lb-add shop 10.0.1.100:80 10.0.22.2:80"),
    ],
    ids=["private VIP deleted", "external VIP deleted", "floating IP deleted", "mistyped backend"],
)
def test_check_refuses_a_change_that_leaves_the_traffic_of_a_vip_or_floating_ip_to_the_default_route(
    net, address, setup, commands
):
    type_in(net, setup)
    assert connects(net, address)
    refused = gate(net, f"must vm1 {address} tcp/80", commands)
    assert refused.status == 1 and "behind outside-physical" in refused.err
    type_in(net, commands)
    assert not connects(net, address)


def test_check_accepts_the_vip_of_a_line_and_keeps_a_backend_outside(net):
    line = "must vm1 10.96.0.9 tcp/80"
    assert gate(net, line, "--wait=sb lb-add shop 10.96.0.9:80 10.0.2.2:80 -- ls-lb-add web shop").status == 0
    type_in(net, "--may-exist lb-add shop 10.96.0.9:80 172.16.0.254:80")
    assert gate(net, line, "--may-exist lb-add shop 10.96.0.9:80 172.16.0.254:80,10.0.2.2:80").status == 0


def test_check_accepts_a_node_port_in_one_of_two_families(net):
    type_in(
        net,
        """
        add Logical_Router_Port r1-web networks '"fd00:1::1/64"' -- add Logical_Router_Port r1-outside networks '"2001:db8::1/64"'
        lsp-set-addresses vm1 '02:00:00:00:01:02 10.0.1.2 fd00:1::2' -- lr-route-add r1 ::/0 2001:db8::fe
        lr-nat-add r1 snat 2001:db8::1 fd00:1::/64
        lrp-del-gateway-chassis r1-outside node1 -- set Logical_Router r1 options:chassis=node1
        """.strip(),  # noqa: E501
    )
    for vip, backend in (("172.16.0.1", "10.0.1.2"), ("[2001:db8::1]", "[fd00:1::2]")):
        for number, status in ((30080, 0), (40000, 1)):
            commands = f"--dry-run lb-add node '{vip}:{number}' '{backend}:80' -- lr-lb-add r1 node"
            assert gate(net, "must vm1 internet tcp/443", commands).status == status


@pytest.mark.parametrize(
    "commands",
    ["lr-nat-add r1 dnat_and_snat 172.16.0.9 10.0.1.2", "lb-add shop 172.16.0.9:80 10.0.1.2:80 -- lr-lb-add r1 shop"],
)
def test_address_of_a_running_vm_on_a_provider_network_is_contested_if_a_router_gets_it(net, commands):
    type_in(net, PROVIDER_VM)
    type_in(
        net,
        "node2# ovs-vsctl add-port br-int public -- set Interface public type=internal external_ids:iface-id=public",
    )
    try:
        refused = gate(net, "must internet public tcp/22", commands)
        assert refused.status == 1 and "public and router r1 both have the address 172.16.0.9" in refused.err
        assert gate(net, "must internet public tcp/22", commands.replace("0.9", "0.10")).status == 0
        type_in(net, commands.replace("shop", "other").replace("1.2", "1.3"))
        assert net.sh("node1", "pyovn why internet public tcp/22").status == 2
        assert check(net, "must vm2 internet").status == 0
    finally:
        type_in(net, "node2# ovs-vsctl del-port public")


def test_two_subports_with_one_parent_and_tag_are_unknown(net):
    type_in(net, "lsp-add db first vm1 100 -- lsp-set-addresses first '02:00:00:00:02:09 10.0.2.9'")
    assert gate(net, "must vm2 first", "lsp-add web other vm1 101 -- lsp-add db elsewhere vm3 100").status == 0
    refused = gate(net, "must vm2 first", "lsp-add web second vm1 100")
    assert refused.status == 1 and "second" in refused.err
    type_in(net, "lsp-add web second vm1 100")
    assert net.sh("node1", "pyovn why vm2 first").status == 2
    assert check(net, "must vm2 vm1").status == 0


def test_vm_sends_from_an_address_that_a_route_leads_to_it(net):
    type_in(net, "lr-route-add r1 198.51.100.8/29 10.0.1.2")
    net.must("node1", "ip netns exec vm1 ip addr add 198.51.100.9/32 dev vm1")
    try:
        for target, address in (("vm2", "10.0.2.2"), ("vm3", "10.0.1.3")):
            net.must("node1", f"ip netns exec vm1 ping -c 2 -I 198.51.100.9 {address}")
            assert check(net, f"must vm1@198.51.100.9 {target}").status == 0
        assert net.must("node1", "pyovn why vm1@198.51.100.9 internet").startswith("yes")
        assert gate(net, "must vm1@198.51.100.9 vm2", "lr-route-del r1 198.51.100.8/29").status == 1
    finally:
        net.must("node1", "ip netns exec vm1 ip addr del 198.51.100.9/32 dev vm1")
