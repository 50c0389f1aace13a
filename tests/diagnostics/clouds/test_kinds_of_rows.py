"""The adapters on less common rows, which are built here as the clouds' sources write them."""

import json
import shlex

import pytest

from tests.diagnostics.clouds.northbound import Northbound, ids, port


def two_pods(role):
    """Two pods on the default network, and on a user-defined one."""
    commands = []
    for number, pod in enumerate(("web", "db"), 3):
        commands.append(port("node1", f"shop_{pod}", f"10.244.0.{number}", namespace="shop", pod="true"))
        commands.append(
            port(
                "blue",
                f"shop.blue_shop_{pod}",
                f"192.168.0.{number}",
                namespace="shop",
                pod="true",
                k8s_nad="shop/blue",
            )
        )
    return Northbound(
        *commands, f"set Logical_Switch blue {ids(k8s_network='blue', **({'k8s_role': role} if role else {}))}"
    )


@pytest.mark.parametrize(
    ("role", "said"), [("primary", "switch blue"), ("secondary", "switch node1"), ("", "shop/web fits 2 ports")]
)
def test_name_of_a_pod_means_its_port_on_the_primary_network(role, said):
    assert said in two_pods(role).why("shop/web db")


def test_dead_next_hop_is_not_blamed_on_the_routers_port_for_another_subnet():
    northbound = Northbound(
        port("front", "vm", "10.0.0.5"),
        "lr-add r -- lrp-add r v4 02:00:00:00:00:01 10.0.0.1/24 -- lrp-add r v6 02:00:00:00:00:02 2001:db8::1/64",
        "lsp-add-router-port front to-v4 v4 -- lsp-add-router-port front to-v6 v6 "
        "-- lr-route-add r 198.51.100.0/24 10.0.0.253",
    )
    text = northbound.why("vm 198.51.100.1 tcp/22")
    assert text.startswith("no: ") and "Logical_Router_Static_Route" in text and "v6" not in text, text


def test_ambiguous_address_lists_the_names_in_dns():
    northbound = Northbound()
    for switch, name in (("red", "frontend"), ("blue", "backend")):
        northbound.add(port(switch, f"id-of-{switch}", "10.0.0.5", neutron_revision_number=1))
        northbound.add(f"-- --id=@d create DNS records:{name}=10.0.0.5 -- add Logical_Switch {switch} dns_records @d")
    assert "name one of them: backend, frontend" in northbound.why("10.0.0.5 internet")


def acl(group, direction, priority, match, action="drop", **marks):
    columns = (
        f"direction={direction} priority={priority} action={action} {shlex.quote(f'match={json.dumps(match)}')} "
        f"{ids(**marks)}"
    )
    return f"-- --id=@a create ACL {columns} -- add Port_Group {group} acls @a"


def assert_advice(text, *phrases):
    """The answer has no command, but it has the cause, the row and the needed change."""
    assert text.startswith("no: ") and "  row: " in text and "  change: " in text and "  fix: " not in text, text
    assert [phrase for phrase in phrases if phrase not in text] == [], text


def closed_pod(role):
    owner = {"k8s_owner__controller": "blue-network-controller"}
    return two_pods(role).add(
        "pg-add a1 shop.blue_shop_db -- pg-add a2 shop.blue_shop_db",
        f"set Port_Group a2 {ids(k8s_owner__type='NetworkPolicy', k8s_name='shop:closed')}",
        acl(
            "a1", "to-lport", 1000, "outport == @a1 && ip", k8s_owner__type="NetpolNamespace", k8s_name="shop", **owner
        ),
    )


@pytest.mark.parametrize("role", ["secondary", ""])
def test_no_network_policy_is_printed_unless_the_network_is_primary(role):
    assert_advice(
        closed_pod(role).why("192.168.0.3 192.168.0.4 tcp/5432"), "shop/closed", "in a MultiNetworkPolicy for shop/blue"
    )


def test_policy_that_blocks_one_of_two_backends_does_not_become_the_sentence_of_a_yes():
    cloud = closed_pod("primary").add(port("blue", "shop.blue_shop_cache", "192.168.0.5", namespace="shop", pod="true"))
    cloud.add("lb-add lb 10.96.0.5:80 192.168.0.4:80,192.168.0.5:80 -- ls-lb-add blue lb")
    cloud.add("lr-add r -- lrp-add r rb 02:00:00:00:00:01 192.168.0.1/24 -- lsp-add-router-port blue br rb")
    text = cloud.why("shop/web 10.96.0.5 tcp/80")
    assert (
        text.startswith("yes: the configuration lets shop/web reach 10.96.0.5")
        and ", but only sometimes\n" in text
        and "kubectl apply" in text
    ), text


def test_network_policy_is_printed_for_a_primary_user_defined_network():
    assert '"kind":"NetworkPolicy"' in closed_pod("primary").why("shop/web shop/db tcp/5432")


def uuid(number):
    return f"{number:08}-0000-4000-8000-000000000000"


ROUTER = f"neutron-{uuid(1)}"
GROUP = f"pg_{uuid(2).replace('-', '_')}"


def neutron(gateways=0):
    """Two networks with one VM each, behind a router with this number of external gateways."""
    northbound = Northbound(f"lr-add {ROUTER}")
    for at in (1, 2):
        switch = f"neutron-{uuid(10 + at)}"
        northbound.add(
            port(
                switch, uuid(20 + at), f"10.0.{at}.5", neutron_port_name=f"vm{at}", neutron_device_owner="compute:nova"
            )
        )
        northbound.add(
            f"lrp-add {ROUTER} lrp-{at} 02:00:00:00:00:0{at} 10.0.{at}.1/24 "
            f"-- lsp-add-router-port {switch} link{at} lrp-{at}"
        )
    for at in range(3, 3 + gateways):
        switch = f"neutron-{uuid(10 + at)}"
        northbound.add(
            f"ls-add {switch} -- lsp-add-localnet-port {switch} provnet-{at} physnet{at}",
            f"lrp-add {ROUTER} lrp-{at} 02:00:00:00:00:0{at} 203.0.{at}.2/24 "
            f"-- lsp-add-router-port {switch} link{at} lrp-{at}",
            f"lrp-set-gateway-chassis lrp-{at} h1 -- set Logical_Router_Port lrp-{at} {ids(neutron_is_ext_gw='True')}",
        )
    return northbound.add(f"lr-route-add {ROUTER} 0.0.0.0/0 203.0.3.1") if gateways else northbound


def test_firewall_group_is_not_taken_for_a_security_group():
    northbound = neutron().add(
        f"pg-add {GROUP} link1 -- set Port_Group {GROUP} {ids(neutron_firewall_group_id=uuid(2))}",
        acl(GROUP, "to-lport", 1001, f"outport == @{GROUP} && ip4", neutron_firewall_rule_id="default_rule"),
    )
    text = northbound.why("vm1 vm2 tcp/22")
    assert_advice(text, f"firewall rule default_rule of firewall group {uuid(2)}", "policy of that firewall group")
    assert "security group" not in text


def test_acl_that_neutron_has_not_made_gets_no_security_group_rule():
    northbound = neutron().add(
        f"pg-add {GROUP} {uuid(22)}", acl(GROUP, "to-lport", 1001, f"outport == @{GROUP} && ip4")
    )
    assert_advice(northbound.why("vm1 vm2 tcp/22"), "add a rule to pg_")


def test_snat_is_enabled_by_a_command_only_with_one_gateway():
    assert "openstack router set --enable-snat" in neutron(gateways=1).why("--no-preview vm1 internet")
    assert_advice(neutron(gateways=2).why("vm1 internet"), "SNAT is disabled", "name all its external gateways")


@pytest.mark.parametrize("is_marked", [False, True])
def test_route_is_removed_by_a_command_only_if_neutron_has_marked_it(is_marked):
    marks = ids(neutron_is_static_route="true") * is_marked
    route = f"-- --id=@r create Logical_Router_Static_Route ip_prefix=10.0.2.5/32 nexthop=10.0.1.77 {marks}"
    text = neutron().add(f"{route} -- add Logical_Router {ROUTER} static_routes @r").why("--no-preview vm1 vm2")
    assert ("openstack router remove route" in text, "change:  remove the route to 10.0.2.5/32" in text) == (
        is_marked,
        not is_marked,
    ), text


def test_port_that_neutron_has_not_made_gets_no_command_of_neutron():
    northbound = neutron().add(port(f"neutron-{uuid(11)}", "own", "10.0.1.6"), "lsp-set-enabled own disabled")
    assert_advice(northbound.why("vm1 own"), "set port own to enabled")


def test_advice_keeps_the_row_and_the_needed_change():
    northbound = neutron(gateways=1).add(
        f"lb-add dns 10.0.3.10:53 10.0.2.5:5353 udp -- lr-lb-add {ROUTER} dns -- ls-lb-add neutron-{uuid(12)} dns"
    )
    assert_advice(
        northbound.why("vm1 10.0.3.10 udp/53"),
        "column load_balancer",
        f"attach load balancer dns to network neutron-{uuid(11)}",
        "in Neutron",
    )


def test_rule_that_allows_outranks_a_drop_in_a_reversed_group_of_incus():
    group = "incus_acl7_ingress_reversed"
    switch = "incus-net2-ls-int"
    northbound = Northbound(*(port(switch, f"incus-net2-instance-{uuid(at)}-eth0", f"10.1.0.{at}") for at in (2, 3)))
    northbound.add(
        f"pg-add {group} incus-net2-instance-{uuid(3)}-eth0", acl(group, "to-lport", 300, f"outport == @{group} && tcp")
    )
    assert_advice(northbound.why("10.1.0.2 10.1.0.3 tcp/22"), "add an ingress rule with action=allow to network ACL #7")


@pytest.mark.parametrize(
    ("key", "value", "title"),
    [
        ("vendor", "kube-ovn", "Kube-OVN"),
        ("ovirt_device_id", "1", "oVirt"),
        ("example.org/id", "1", "example.org"),
        ("note", "mine", ""),
    ],
)
def test_any_cloud_that_marks_its_rows_gets_advice(key, value, title):
    marks = {key: value}
    northbound = Northbound(
        port("net", "web", "10.16.0.3", **marks), port("net", "db", "10.16.0.4", **marks), "pg-add closed db"
    )
    text = northbound.add(acl("closed", "to-lport", 2000, "outport == @closed && ip", **marks)).why(
        "--no-preview web db tcp/5432"
    )
    if title:
        assert_advice(
            text,
            "ACL to-lport 2000 of port group closed",
            f"correct this in {title} (a change made only in OVN may be reverted",
            "add a rule to closed",
        )
    else:
        assert "fix:     ovn-nbctl acl-add closed" in text


@pytest.mark.parametrize("question", ["web db", "internet 203.0.113.5"])
def test_unmarked_acl_of_a_port_belongs_to_its_cloud_whoever_sends(question):
    northbound = Northbound(
        port("front", "web", "10.0.0.4", neutron_revision_number=1),
        port("front", "db", "10.0.0.5", neutron_revision_number=1),
        "lr-add r -- lrp-add r inner 02:00:00:00:00:01 10.0.0.1/24 -- lsp-add-router-port front to-inner inner",
        "ls-add public -- lsp-add-localnet-port public uplink physnet",
        "lrp-add r outer 02:00:00:00:00:02 203.0.113.2/24 -- lsp-add-router-port public to-outer outer",
        "lrp-set-gateway-chassis outer gw -- lr-route-add r 0.0.0.0/0 203.0.113.1",
        "lr-nat-add r dnat_and_snat 203.0.113.5 10.0.0.5",
        "acl-add front to-lport 1000 'outport == \"db\" && ip' drop",
    )
    text = northbound.why(f"{question} tcp/22")
    assert text.startswith("no: ACL") and "owner:   Neutron" in text and "ovn-nbctl" not in text, text
