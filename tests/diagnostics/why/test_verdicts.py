"""Tests for networks that look wrong but work, and for questions that the databases cannot decide."""

from __future__ import annotations

import pytest

from pyovn.diagnostics.engine.explain.answer import answer
from pyovn.diagnostics.model.database.fetch import typed
from tests.diagnostics.reach.networks import servers
from tests.diagnostics.why.mistakes import GET, PING, PING_IN, PING_OUT
from tests.diagnostics.why.rare_mistakes import BALANCER
from tests.diagnostics.why.small_network import type_in
from tests.diagnostics.why.verdicts import works

FLOATING = "lr-nat-add r1 dnat_and_snat 172.16.0.2 10.0.1.3"
DYNAMIC = "set Logical_Switch db other_config:subnet=10.0.2.0/24 -- lsp-set-addresses vm2 '02:00:00:00:02:02 dynamic'"
PROVIDERS = "lsp-add-localnet-port web web-physical physnet1 -- lsp-add-localnet-port db db-physical physnet1"

WORKING = {
    "dynamic address": (DYNAMIC, "10.0.2.2 vm1", PING),
    "port security at a router": ("lsp-set-port-security db-r1 '02:00:00:00:02:01 10.0.2.1'", "vm1 vm2", PING),
    "distributed floating address": (f"{FLOATING} vm3 02:00:00:00:09:09", "172.16.0.254 vm3", PING_IN),
    "NAT beside a VIP": (
        f"{FLOATING} -- lb-add lb1 172.16.0.2:80 10.0.2.2:80 -- lr-lb-add r1 lb1",
        "internet 172.16.0.2",
        PING_IN,
    ),
    "affinity": (f"{BALANCER} -- set Load_Balancer lb1 options:affinity_timeout=60", "vm1 10.0.9.9 tcp/80", GET),
    "ACL for a VIP's port": (
        "lb-add lb1 10.0.9.9:81 10.0.2.2:80 -- ls-lb-add web lb1 -- set NB_Global . options:acl_ct_translation=true -- "
        "acl-add web from-lport 5 'tcp.dst == 81' allow-related -- acl-add web from-lport 4 'ip4.src == 10.0.1.2' drop",
        "vm1 10.0.9.9 tcp/81",
        GET.replace(":80", ":81"),
    ),
    "bridged redirect": (
        "node2# ovs-vsctl set Open_vSwitch . external_ids:ovn-chassis-mac-mappings=physnet1:1e:00:00:00:00:02\n"
        "lrp-set-redirect-type r1-outside bridged",
        "vm2 internet",
        "node2# ip netns exec vm2 ping -c 2 -W 1 1.1.1.1",
    ),
    "joined switches": (
        "ls-add leaf -- lsp-del vm2 -- lsp-add leaf vm2 -- lsp-set-addresses vm2 '02:00:00:00:02:02 10.0.2.2' -- "
        "lsp-add db down -- lsp-add leaf up -- lsp-set-type down switch peer=up -- lsp-set-type up switch peer=down",
        "vm1 vm2",
        PING,
    ),
    "routed public address": (
        (
            "lr-nat-del r1 -- lr-nat-add r1 snat 198.51.100.1 10.0.0.0/16\n"
            "outside# ip route add 198.51.100.1 via 172.16.0.1"
        ),
        "vm1 internet",
        PING_OUT,
    ),
    "two switches on one physical network": (
        (
            f"{PROVIDERS} -- lsp-del vm3 -- lsp-add db vm3 -- lsp-set-addresses vm3 '02:00:00:00:01:03 10.0.1.3' "
            "-- lsp-del db-r1"
        ),
        "vm1 vm3",
        "node1# ip netns exec vm1 ping -c 2 -W 1 10.0.1.3",
    ),
}


@pytest.mark.parametrize(("commands", "question", "proof"), WORKING.values(), ids=WORKING)
def test_working_traffic_in_an_unusual_configuration_is_reported_as_passing(net, commands, question, proof):
    type_in(net, commands)
    assert net.must("node1", f"pyovn why {question} && echo must {question} | pyovn check -").startswith("yes: ")
    assert works(net, proof)


@pytest.mark.parametrize(
    ("commands", "question", "status", "said"),
    [
        (
            "lb-add lb1 172.16.0.1:80 10.0.2.2:80 -- lr-lb-add r1 lb1",
            "internet vm2 tcp/80",
            0,
            "reach vm2@172.16.0.1\n",
        ),
        (
            "lr-route-add r1 1.1.1.1 10.0.1.3",
            "vm1 internet",
            0,
            "that vm3 has the address 1.1.1.1, or forwards to it\n",
        ),
        ("lr-nat-del r1", "vm1 172.16.0.254", 0, "a route to 10.0.1.2 via 172.16.0.1 outside\n"),
        ("lsp-set-addresses vm2 '02:00:00:00:02:02 10.0.7.2 10.0.2.2'", "vm1 vm2", 1, "vm1 reaches vm2@10.0.2.2\n"),
        (
            "lsp-set-addresses vm2 02:00:00:00:02:02",
            "vm1 10.0.2.2",
            2,
            "unknown: the databases have no IP address for vm2",
        ),
        ("lr-route-add r1 10.0.2.2 10.0.1.3", "vm1 vm2", 2, "unknown: it goes to vm3, which would have to forward it"),
        (
            f"{PROVIDERS} -- set Logical_Switch_Port db-physical tag_request=6 -- lsp-del web-r1",
            "vm1 vm2",
            2,
            "unknown: it leaves by",
        ),
    ],
)
def test_why_states_the_assumptions_of_its_verdict(net, commands, question, status, said):
    type_in(net, commands)
    outcome = net.sh("node1", f"pyovn why {question}")
    assert outcome.status == status and said in outcome.out, outcome


@pytest.mark.parametrize(
    "commands",
    [
        "acl-add web from-lport 5 icmp4 drop",
        "lr-policy-add r1 5 icmp4 drop",
        "lr-route-add r1 1.1.1.0/24 10.0.2.77",
        "lr-nat-add r1 snat 172.17.0.1 10.0.1.0/24",
    ],
)
def test_responsible_northbound_row_is_found_despite_a_stale_stage_hint(net, commands):
    type_in(net, commands)
    northbound, southbound = (server.fetch for server in servers(net))

    def stale(*asked):
        found = southbound(*asked)
        for ids in (row.get("external_ids", {}) for rows in found for row in rows):
            ids |= {"stage-hint": "00000000"} if "stage-hint" in ids else {}
        return found

    expected = answer(typed(northbound), typed(southbound), "vm1", "internet")
    assert expected.row.uuid and answer(typed(northbound), typed(stale), "vm1", "internet") == expected


def test_problems_lists_ports_without_addresses(net):
    type_in(net, "lsp-set-addresses vm2 dynamic -- lsp-set-addresses outside-physical")
    remedies = net.must("node1", "ovn-nbctl problems").splitlines()[1::2]
    type_in(net, "\n".join(f"node1# {each.replace('SUBNET', '10.0.2.0/24')}" for each in remedies))
    assert len(remedies) == 2 and not net.must("node1", "ovn-nbctl problems")


OTHER_TENANT = "ls-add blue -- lsp-add blue twin -- lsp-set-addresses twin '02:00:00:00:09:02 10.0.2.2'"


@pytest.mark.parametrize(
    ("commands", "question", "said"),
    [
        (OTHER_TENANT, "vm1 10.0.2.2", "switch db → vm2"),
        ("--ecmp lr-route-add r1 0.0.0.0/0 172.16.0.253", "vm1 internet", "172.16.0.253"),
        ("lsp-set-port-security vm2 '02:00:00:00:02:02 10.0.2.2'", "vm1 vm2@10.0.2.50", "no: port_security of vm2"),
    ],
)
def test_why_output_names_the_rows_that_determine_the_path(net, commands, question, said):
    type_in(net, commands)
    assert said in net.sh("node1", f"pyovn why {question}").out


def test_verdict_for_an_untracked_reply_is_unknown_on_the_userspace_datapath(net):
    """Linux finds a client's ACK invalid if it has not seen the SYN-ACK, but the conntrack of upstream's userspace
    datapath accepts it.
    """
    type_in(net, "acl-add db to-lport 1 tcp allow-related -- acl-add db from-lport 1 tcp allow-stateless")
    outcome = net.sh("node1", "pyovn why vm1 vm2 tcp/80")
    assert outcome.status == 1 and "as invalid from the second packet on" in outcome.out
    type_in(net, "node2# ovs-vsctl set Bridge br-int datapath_type=netdev")
    outcome = net.sh("node1", "pyovn why vm1 vm2 tcp/80")
    assert outcome.status == 2 and "userspace datapath" in outcome.out
