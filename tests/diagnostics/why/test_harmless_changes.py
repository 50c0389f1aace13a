"""Tests that `ovn-nbctl --check` tells harmless changes of DHCP options and port options from those that may cut off a
VM.
"""

from __future__ import annotations

import pytest

from tests.diagnostics.why.layouts import ROUTED, ROUTES, SERVER, dhcp
from tests.diagnostics.why.small_network import type_in
from tests.diagnostics.why.verdicts import gate

IPV6 = "lsp-set-addresses vm1 '02:00:00:00:01:02 10.0.1.2 fd00::2'"
ADDRESSES = "lsp-set-addresses vm1 '02:00:00:00:01:02 {}'".format
ACTIVATION = "set Logical_Switch_Port vm1 options:activation-strategy=rarp"
ADVERTISE = "set Logical_Router_Port r1-web ipv6_ra_configs:address_mode=slaac"
ROW = "DHCP_Options $(ovn-nbctl dhcp-options-list)"


def many_routes(count):
    return ROUTES(", ".join(["10.0.1.1", *(f"172.30.{number}.0/24,10.0.1.3" for number in range(count))]))


CASES = {
    "first options": ("", dhcp(ROUTED), 0),
    "first options as Neutron writes them": ("", dhcp(f"{ROUTED} options:mtu=1442 {ROUTES('10.0.1.1')}"), 0),
    "first DHCPv6 options": (IPV6, dhcp("options:server_id=02:00:00:00:01:01", "fd00::/64", 6), 0),
    "first options without a router": ("", dhcp(SERVER), 1),
    "first options with a wrong router": ("", dhcp(f"{SERVER} options:router=10.0.1.9"), 1),
    "first options with a wrong default route": ("", dhcp(f"{ROUTED} {ROUTES('10.0.1.9')}"), 1),
    "first options with a wrong prefix length": ("", dhcp(ROUTED, "10.0.0.0/16"), 1),
    "first options with a netmask": ("", dhcp(f"{ROUTED} options:netmask=255.0.0.0"), 1),
    "first options with a TTL": ("", dhcp(f"{ROUTED} options:default_ttl=1"), 1),
    "another DNS server and lease time": (
        dhcp(ROUTED),
        f"set {ROW} options:dns_server=10.0.1.3 options:lease_time=600",
        0,
    ),
    "an equivalent row": (dhcp(ROUTED), dhcp(f"{ROUTED} options:dns_server=10.0.1.3"), 0),
    "a row with another router": (dhcp(ROUTED), dhcp(f"{SERVER} options:router=10.0.1.9"), 1),
    "another router": (dhcp(ROUTED), f"set {ROW} options:router=10.0.1.9", 1),
    "a route to an unrelated prefix": (dhcp(ROUTED), f"set {ROW} {ROUTES('10.0.1.1, 172.30.0.0/24,10.0.1.3')}", 0),
    "a route that takes the traffic": (dhcp(ROUTED), f"set {ROW} {ROUTES('10.0.1.1, 10.0.2.0/24,10.0.1.77')}", 1),
    "a route to a public prefix": (dhcp(ROUTED), f"set {ROW} {ROUTES('10.0.1.1, 8.0.0.0/8,10.0.1.3')}", 1),
    "routes that fill the option": (dhcp(ROUTED), f"set {ROW} {many_routes(30)}", 0),
    "routes that overflow the option": (dhcp(ROUTED), f"set {ROW} {many_routes(31)}", 1),
    "a route without a next hop": (dhcp(ROUTED), f"set {ROW} {ROUTES('10.0.1.1, 10.50.0.0/24,0.0.0.0')}", 1),
    "a search domain with too long a label": (
        dhcp(ROUTED),
        f"""set {ROW} 'options:domain_search_list="\\"{"a" * 64}.org\\""'""",
        1,
    ),
    "a route removed": (dhcp(f"{ROUTED} {ROUTES('10.0.1.1')}"), f"remove {ROW} options classless_static_route", 1),
    "another MTU": (dhcp(ROUTED), f"set {ROW} options:mtu=9000", 1),
    "no lease time": (dhcp(ROUTED), f"remove {ROW} options lease_time", 1),
    "an invalid value": (dhcp(ROUTED), f"set {ROW} options:dns_server=nonsense", 1),
    "options removed": (dhcp(ROUTED), "clear Logical_Switch_Port vm1 dhcpv4_options", 1),
    "an address after the offered one": (dhcp(ROUTED), ADDRESSES("10.0.1.2 10.0.1.77"), 0),
    "an address before the offered one": (dhcp(ROUTED), ADDRESSES("10.0.1.77 10.0.1.2"), 1),
    "a first address outside the subnet": (dhcp(ROUTED), ADDRESSES("10.0.7.77 10.0.1.2"), 0),
    "a first address without DHCP": ("", ADDRESSES("10.0.1.77 10.0.1.2"), 0),
    "a second entry for the MAC address": (dhcp(ROUTED), f"{ADDRESSES('10.0.1.2')} '02:00:00:00:01:02 10.0.1.77'", 1),
    "an address before the one that DHCPv6 offers": (
        f"{IPV6} {dhcp('options:server_id=02:00:00:00:01:01', 'fd00::/64', 6)}",
        ADDRESSES("10.0.1.2 fd00::77 fd00::2"),
        1,
    ),
    "options deleted": (dhcp(ROUTED), f"destroy {ROW}", 1),
    "first router advertisements": ("", ADVERTISE, 0),
    "a search domain in router advertisements": (
        ADVERTISE,
        "set Logical_Router_Port r1-web ipv6_ra_configs:dnssl=example.org",
        0,
    ),
    "another address mode": (ADVERTISE, ADVERTISE.replace("slaac", "dhcpv6_stateful"), 1),
    "router advertisements removed": (ADVERTISE, "clear Logical_Router_Port r1-web ipv6_ra_configs", 1),
    "activation strategy": ("lsp-set-options vm1 requested-chassis=node1", ACTIVATION, 0),
    "activation strategy during a migration": ("lsp-set-options vm1 requested-chassis=node1,node2", ACTIVATION, 1),
    "start of a migration": (
        "lsp-set-options vm1 requested-chassis=node1",
        "lsp-set-options vm1 requested-chassis=node1,node2",
        0,
    ),
    "migration in reverse order": (
        "lsp-set-options vm1 requested-chassis=node1",
        "lsp-set-options vm1 requested-chassis=node2,node1",
        1,
    ),
    "its own host requested": ("", "lsp-set-options vm1 requested-chassis=node1", 0),
    "another host requested": ("", "lsp-set-options vm1 requested-chassis=node2", 1),
    "host name, multicast and rate": (
        "",
        "lsp-set-options vm1 hostname=shop mcast_flood_reports=true qos_min_rate=1000000",
        0,
    ),
    "interface version": ("", "lsp-set-options vm1 iface-id-ver=2", 1),
}


@pytest.mark.ci_only
@pytest.mark.parametrize(("setup", "commands", "status"), CASES.values(), ids=CASES)
def test_change_of_a_port_is_refused_only_if_it_may_cut_off_the_vm(net, setup, commands, status):
    type_in(net, setup)
    outcome = gate(net, "must vm1 vm2", commands)
    assert (outcome.status, "would newly fail" in outcome.err) == (status, bool(status)), outcome.err


def test_answer_is_unknown_if_classless_routes_lack_the_default_route(net):
    type_in(net, dhcp(f"""{ROUTED} 'options:classless_static_route="{{169.254.169.254/32,10.0.1.9}}"'"""))
    routed, direct = (net.sh("node1", f"pyovn why --no-preview vm1 {target}") for target in ("vm2", "vm3"))
    assert (routed.status, direct.status) == (2, 0) and "without a default route" in routed.out


LEARN = "set Logical_Switch_Port outside-physical options:localnet_learn_fdb={}".format


@pytest.mark.parametrize(
    ("setup", "value", "status"),
    [
        ("", "true", 0),
        (LEARN("true"), "false", 0),
        ("lsp-add outside vnf -- lsp-set-addresses vnf unknown", "true", 1),
    ],
)
def test_learning_on_a_localnet_port_is_accepted_if_it_alone_gets_unknown_destinations(net, setup, value, status):
    type_in(net, setup)
    outcome = gate(net, "must vm1 internet", LEARN(value))
    assert (outcome.status, "localnet_learn_fdb" in outcome.err) == (status, True), outcome.err
    type_in(net, "")
    assert net.sh("node1", "ip netns exec vm1 ping -c 2 -W 1 1.1.1.1").status == 0


def test_check_refuses_a_dhcp_route_that_takes_the_replies(net):
    type_in(net, dhcp(ROUTED))
    assert gate(net, "must vm2 vm1", f"set {ROW} {ROUTES('10.0.1.1, 10.0.2.0/24,10.0.1.77')}").status == 1
