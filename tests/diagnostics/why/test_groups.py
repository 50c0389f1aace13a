"""Tests for `pyovn why` with groups of endpoints, and for all traffic."""

from __future__ import annotations

import json
import shlex

import pytest

from tests.diagnostics.why.small_network import type_in

ONLY_VM1 = (
    "acl-add db to-lport 1001 'ip4.src == 10.0.1.2 && tcp.dst == 5432' allow-related -- "
    "acl-add db to-lport 1000 'outport == \"vm2\" && ip' drop"
)


def table(net, words, kind="passes"):
    result = json.loads(net.sh("node1", f"pyovn why --json {words}").out)
    return [(" ".join(line["senders"]), " ".join(line["targets"]), line["traffic"]) for line in result[kind]]


@pytest.mark.long
def test_reachable_pairs_are_listed_and_a_blocked_one_is_explained(net):
    type_in(net, ONLY_VM1)
    assert net.must("node1", "pyovn why --from any --to db tcp/5432").splitlines()[:6] == [
        "yes: the configuration lets tcp/5432 pass from 1 of 3 endpoints in any to db",
        "",
        "  passes   vm1                → vm2  tcp/5432",
        "  blocked  the internet, vm3  → vm2  tcp/5432",
        "",
        'vm3 → vm2, tcp/5432: ACL to-lport 1000 of switch db drops it: outport == "vm2" && ip',
    ]
    assert net.sh("node1", "pyovn why --to db udp").status == 1
    assert "  passes:  tcp/5432\n" in net.sh("node1", "pyovn why vm1 vm2").out


def test_ovn_trace_accepts_the_example_packet(net):
    type_in(net, ONLY_VM1)
    packet = net.must("node1", "pyovn why --packets web db").splitlines()[3]
    assert 'output("vm2")' in net.must("node1", f"ovn-trace --minimal --ct=new {shlex.quote(packet)}")


@pytest.mark.parametrize(
    ("words", "senders"),
    [
        ("web", "vm1 vm3"),
        ("switch:web", "vm1 vm3"),
        ("front", "vm3"),
        ("@front", "vm3"),
        ("any,-front", "vm1"),
        ("10.0.1.3/32", "vm3"),
        ("10.0.1.2,vm3", "vm1 vm3"),
    ],
)
def test_switch_port_group_and_subnet_names_select_groups_of_endpoints(net, words, senders):
    type_in(net, "pg-add front vm3")
    assert table(net, f"{words} db") == [(senders, "vm2", "all")]


def test_nat_addresses_and_vips_are_resolved_to_their_vms(net):
    type_in(
        net,
        "lr-nat-add r1 dnat_and_snat 172.16.0.5 10.0.1.2 -- lb-add pool 172.16.0.6:443 10.0.2.2:80 "
        "-- lr-lb-add r1 pool",
    )
    assert table(net, "internet any") == [
        ("internet", "vm1@172.16.0.5", "all"),
        ("internet", "vm2@172.16.0.6", "tcp/443"),
    ]


def test_vip_with_a_missing_backend_is_reported_as_only_sometimes_reachable(net):
    type_in(net, "lb-add pool 10.0.9.9:80 10.0.2.2:80,10.0.2.99:80 -- ls-lb-add web pool")
    assert table(net, "web 10.0.9.9", "sometimes") == [("vm1 vm3", "10.0.9.9", "tcp/80")] and not table(
        net, "web 10.0.9.9"
    )
    single = net.sh("node1", "pyovn why vm1 10.0.9.9 tcp/80")
    assert single.status == 1 and "not always: no port has the address 10.0.2.99" in single.out
    assert single.out.startswith("yes: the configuration lets vm1 reach 10.0.9.9, but only sometimes\n")
    assert "it passes only sometimes" in net.sh("node1", "echo must vm1 10.0.9.9 tcp/80 | pyovn check -").out


def test_template_load_balancer_is_expanded_for_each_chassis(net):
    type_in(net, "--template lb-add pool ^vip:80 ^backends tcp ipv4 -- ls-lb-add web pool")
    type_in(
        net, "create Chassis_Template_Var chassis=node1 variables:vip=10.0.2.9 'variables:backends=\"10.0.2.2:80\"'"
    )
    assert table(net, "web 10.0.2.9") == [("vm1", "10.0.2.9", "tcp/80")]


def test_traffic_without_a_return_path_is_listed_as_one_way(net):
    type_in(net, "lr-nat-del r1")
    assert table(net, "db internet", "one_way") == [("vm2", "internet", "all")]


def test_unbound_port_is_unreachable_unless_hosts_are_ignored(net):
    type_in(net, "lsp-add db vm4 -- lsp-set-addresses vm4 '02:00:00:00:02:04 10.0.2.4'")
    assert "not bound to a host: vm4;" in net.must("node1", "pyovn why vm1 db")
    assert [table(net, f"{option} vm1 db")[0][1] for option in ("", "--no-hosts")] == ["vm2", "vm2 vm4"]


@pytest.mark.parametrize(
    ("commands", "words", "message"),
    [
        ("pg-add web vm1", "web db", "web is ambiguous; name one of these: switch:web, @web"),
        ("", "wbe db", "there is no port, VM or address wbe; did you mean web?"),
        ("", "outside db", "there is no VM in outside"),
        ("", "vm1 10.0.1.2", "the source and the destination are both vm1"),
        (
            "lsp-set-addresses vm1 '02:00:00:00:01:02 10.0.1.2 fd00::2'",
            "vm1 fd00::2",
            "the source and the destination are both vm1",
        ),
        (
            (
                "lsp-set-addresses vm2 '02:00:00:00:02:02 10.0.1.2' "
                "-- set Logical_Switch_Port vm2 'external_ids:\"neutron:port_name\"=shop'"
            ),
            "internet 10.0.1.2",
            "10.0.1.2 is the address of 2 ports; name one of them: vm1, shop",
        ),
        (
            "lsp-set-options vm1 hostname=www -- lsp-set-options vm3 hostname=www",
            "www vm2",
            "www fits 2 ports; name one of them: vm1 (10.0.1.2), vm3 (10.0.1.3)",
        ),
        (
            "lsp-set-addresses vm2 '02:00:00:00:02:02 10.0.1.2'",
            "internet 10.0.1.2",
            "10.0.1.2 is the address of 2 ports; name one of them: vm1, vm2",
        ),
    ],
)
def test_ambiguous_or_unknown_endpoint_name_gets_an_error(net, commands, words, message):
    type_in(net, commands)
    outcome = net.sh("node1", f"pyovn why {words}")
    assert (outcome.status, outcome.out, outcome.err) == (2, "", f"pyovn why: {message}\n")


@pytest.mark.long
def test_names_are_shell_quoted_in_the_suggested_fix(net):
    name = "x\x1b[2J; $(y) \u202e"
    net.nbctl("lsp-add", "db", name, "--", "lsp-set-addresses", name, "02:00:00:00:02:04 10.0.2.4")
    net.nbctl("lsp-set-enabled", name, "disabled")
    net.sync()
    quoted = shlex.quote(name)
    for line in (
        "pyovn why vm1 10.0.2.4",
        "pyovn why web db",
        f"pyovn why vm1 z{quoted}",
        "echo must web db | pyovn check -",
    ):
        outcome = net.sh("node1", f"{line}; ovn-nbctl --preview lsp-del {quoted}" if "check" in line else line)
        assert "\\x1b[2J" in outcome.out + outcome.err and (outcome.out + outcome.err).replace("\n", "").isprintable()
    (remedy,) = json.loads(net.sh("node1", "pyovn why --json vm1 10.0.2.4").out)["remedy"]
    assert remedy == r"ovn-nbctl lsp-set-enabled $'x\033[2J; $(y) \342\200\256' enabled"


def test_switches_with_the_same_name_are_counted(net):
    for n in (3, 4):
        commands = [f"""ls-add s{n} -- set Logical_Switch s{n} 'external_ids:"neutron:network_name"=private'"""]
        commands += [
            f"lrp-add r1 r1-s{n} 02:00:00:00:1{n}:01 10.0.{n}.1/24 -- lsp-add-router-port s{n} s{n}-r1 r1-s{n}"
        ]
        commands += [
            f"lsp-add s{n} p{n}{vm} -- lsp-set-addresses p{n}{vm} '02:00:00:00:1{n}:0{vm} 10.0.{n}.{vm}'"
            for vm in "234"
        ]
        type_in(net, " -- ".join(commands))
    assert "2 switches named private  → vm2" in net.must("node1", "pyovn why --no-hosts --from s3,s4 --to vm2 icmp")


def test_pod_is_shown_by_its_name_and_cannot_take_the_name_of_a_namespace(net, ordinary_only):
    type_in(net, "set Logical_Switch_Port vm2 external_ids:namespace=shop external_ids:pod=true")
    assert "shop/vm2" in net.sh("node1", "ovn-nbctl --preview acl-add db to-lport 5 tcp drop").out
    assert "shop/vm2" in net.sh("node1", "echo never vm1 shop tcp/80 | pyovn check -").out
    type_in(
        net, "lsp-add web lab_shop -- set Logical_Switch_Port lab_shop external_ids:namespace=lab external_ids:pod=true"
    )
    assert "shop is ambiguous; name one of these: lab/shop, namespace/shop" in net.sh("node1", "pyovn why vm1 shop").err
