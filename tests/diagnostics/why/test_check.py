"""Tests for `pyovn check`."""

from __future__ import annotations

import json
import shlex

import pytest

from pyovn.commands.check import WatchedNetwork
from pyovn.diagnostics.engine.reach.traffic import describe
from pyovn.diagnostics.tools.policy.expectations import NOT_EXAMINED, TRUSTED, check, parse_expectations
from pyovn.lab import load
from pyovn.ovsdb.row import replace
from pyovn.programs.this_host import ThisHost
from pyovn.schemas import sb
from tests.diagnostics.reach.networks import read, servers
from tests.diagnostics.why.small_network import type_in

EXPECTED = "# The shop\nmust web db tcp/5432\nnever internet any  # nothing is public\nmust vm1 vm3\n"


def run(net, text, options=""):
    return net.sh("node1", f"printf %s {shlex.quote(text)} > expected; pyovn check {options} expected")


def test_met_expectations_exit_with_0(net):
    outcome = run(net, EXPECTED)
    assert outcome.status == 0 and outcome.out.splitlines() == [
        "LINE  RESULT   EXPECTATION",
        "   2  ok       must web db tcp/5432",
        "   3  ok       never internet any",
        "   4  ok       must vm1 vm3",
        "3 of 3 hold",
        "Not examined:",
        *(f"  {limit}" for limit in NOT_EXAMINED),
    ]


def test_failed_expectation_lists_the_endpoint_pairs_and_the_row_that_causes_the_failure(net):
    type_in(net, "acl-add db to-lport 5 'ip4.src == 10.0.1.3' drop -- lr-nat-add r1 dnat_and_snat 172.16.0.5 10.0.2.2")
    outcome = run(net, EXPECTED, "--json")
    missing, exposed, fine = json.loads(outcome.out)["results"]
    assert (outcome.status, missing["result"], exposed["result"], fine["result"]) == (1, "failed", "failed", "ok")
    assert [line["senders"] for line in missing["against"]] == [["vm3"]] and missing["example"]["row"]["table"] == "ACL"
    assert [line["targets"] for line in exposed["against"]] == [["vm2@172.16.0.5"]] and exposed["example"]["reached"]


def test_never_expectation_fails_or_is_unclear_if_it_holds_only_by_accident(net):
    type_in(
        net, "lr-nat-del r1 -- lsp-add db vm4 -- lsp-set-addresses vm4 '02:00:00:00:02:04 10.0.2.4' -- pg-add nobody"
    )
    outcome = run(net, "never vm1 internet\nnever vm1 vm4\nnever vm1 vm5\nnever vm1 nobody\nnever r1-db vm1", "--json")
    assert (
        outcome.status == 2
        and [each["result"] for each in json.loads(outcome.out)["results"]] == ["failed"] * 2 + ["unclear"] * 3
    )


BY_VM3 = """lr-policy-add r1 100 'ip4.src == 10.0.1.2 && ip4.dst == 10.0.2.2 && {}' reroute 10.0.1.3"""
BACK_BY_VM3 = "lr-policy-add r1 100 'ip4.src == 10.0.2.2 && ip4.dst == 10.0.1.2' reroute 10.0.1.3"
SECURED = "lsp-set-port-security vm1 '02:00:00:00:01:02 10.0.1.2'"
DROP = "acl-add db to-lport 1 ip drop"


@pytest.mark.ci_only
@pytest.mark.parametrize(
    ("change", "line", "result"),
    [
        (f"{BY_VM3.format('ip')} -- {SECURED}", "never vm1 vm2", "unclear"),
        (BY_VM3.format("ip"), "never vm1 vm2", "failed"),
        (BY_VM3.format("ip"), "must vm1 vm2", "unclear"),
        (BY_VM3.format("ip"), "never web vm2", "failed"),
        (f"{BY_VM3.format('udp.dst == 53')} -- {DROP}", "never any,-db db", "unclear"),
        (f"{BY_VM3.format('udp')} -- {DROP}", "never vm1 vm2 tcp", "ok"),
        (f"{BY_VM3.format('ip')} -- {DROP}", "must web vm2", "failed"),
        (BACK_BY_VM3, "must vm1 vm2", "unclear"),
        (BACK_BY_VM3, "never vm1 vm2", "failed"),
        ("", "never vm1 10.0.2.22", "unclear"),
        (DROP, "never 10.0.1.33 vm2", "unclear"),
        ("", "never vm1 10.0.2.1 tcp", "ok"),
        (DROP, "never 172.16.0.99 vm2", "ok"),
        ("acl-add web from-lport 1 ip drop", "never vm1 8.8.8.8", "ok"),
        (f"lb-add lb 10.0.2.99:80 10.0.2.2:80 -- lr-lb-add r1 lb -- {DROP}", "never vm1 10.0.2.99 tcp", "ok"),
    ],
)
def test_expectation_is_reported_as_ok_failed_or_unclear_with_its_exit_status(net, change, line, result):
    type_in(net, change)
    outcome = run(net, line, "--json")
    (found,) = json.loads(outcome.out)["results"]
    assert (found["result"], outcome.status) == (result, ["ok", "failed", "unclear"].index(result)), found
    assert bool(found["not_examined"]) == (result == "ok") and bool(found["error"]) == (result == "unclear")


SHUT = """acl-add db to-lport 1 'outport == "vm2" && ip' drop -- acl-add db to-lport 2"""


@pytest.mark.parametrize(
    ("change", "line", "shown", "if_behaved"),
    [
        (f"{SHUT} 'udp.src == 53' allow", "vm1 vm2", "udp/1 from port 53", "ok"),
        (f"{SHUT} ip.is_frag allow", "vm1 vm2", "icmp in fragments", "ok"),
        (f"{SHUT} 'ip4.src == 10.0.1.2' allow", "vm3 vm2", "icmp from 10.0.1.2", "ok"),
        ("acl-add db to-lport 1 'tcp.dst == 22' drop", "vm1 vm2 tcp/22", "tcp/22 in fragments", "ok"),
        ("acl-add web from-lport 1 'ip4.dst == 1.0.0.0/8' drop", "vm1 internet", "icmp to 2.0.0.0", "failed"),
        (
            "lb-add lb 172.16.0.6:2222 10.0.2.2:22 -- lr-lb-add r1 lb",
            "internet vm2 tcp/22",
            "tcp/2222 from 1.1.1.1, to 172.16.0.6",
            "failed",
        ),
        ("", "any,-web,-db db", "icmp from 172.16.0.254", "ok"),
        ("", "vm2 64.0.0.0/2", "icmp to 64.0.0.0", "failed"),
    ],
)
def test_never_expectation_fails_for_spoofed_or_unusual_packets(net, change, line, shown, if_behaved):
    type_in(net, change)
    (found,), (trusting,) = (
        json.loads(run(net, f"never {line}", f"--json {option}").out)["results"] for option in ("", "--well-behaved")
    )
    assert (found["result"], found["example"]["traffic"], trusting["result"]) == ("failed", shown, if_behaved)
    assert found["example"]["packet"] and (TRUSTED in trusting["not_examined"]) == (if_behaved == "ok")


def test_expectations_that_involve_a_lagging_host_are_unclear(net):
    type_in(net, "acl-add db to-lport 1 udp drop")
    network = read(net)
    for row in network.southbound.where(sb.ChassisPrivate, columns="name nb_cfg"):
        network.southbound.take([(sb.ChassisPrivate, row, replace(row, nb_cfg=row.nb_cfg - (row.name == "node2")))])
    found = [
        check(network, each, True)
        for each in parse_expectations("", "must vm1 vm2\nnever vm1 vm2 udp\nmust vm1 internet")
    ]
    assert [each.result for each in found] == ["unclear", "unclear", "ok"] and found[0].error.startswith(
        "node2 has not applied"
    )


@pytest.mark.long
def test_unknown_verdict_is_shown_by_check_by_the_why_table_and_by_the_lab_ping(net):
    type_in(net, f"{BY_VM3.format('ip')} -- {DROP}")
    assert run(net, "never vm1 vm2").out.splitlines()[1:3] == [
        "   1  UNCLEAR  never vm1 vm2",
        "        unknown  vm1  → vm2  all",
    ]
    table = net.sh("node1", "pyovn why web db")
    assert (table.status, table.out.splitlines()[:4]) == (
        2,
        [
            "unknown: whether traffic passes from web to db",
            "",
            "  unknown  vm1  → vm2  all",
            "  blocked  vm3  → vm2  all",
        ],
    )
    lab = load(
        '[switch.a]\nsubnet = "10.0.1.0/24"\nvms = ["vm1", "vm3"]\n[switch.b]\nsubnet = "10.0.2.0/24"\nvms = ["vm2"]'
    )
    lab.router("r1", *lab.switches.values())
    lab.must("node1", f"ovn-nbctl {BY_VM3.format('ip')}")
    assert lab.vms["vm1"].ping(lab.vms["vm2"]).why.startswith("unknown: it goes to vm3")


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("# nothing", "expected contains no expectations"),
        ("must a b\nallow a b", "expected:2: a line is"),
        ("must 'a b", "expected:1: No closing"),
        ("never a b tpc/22", "expected:1: tpc/22: traffic is written as"),
    ],
)
def test_invalid_expectations_file_gets_a_one_line_error(net, text, message):
    outcome = run(net, text)
    assert (outcome.status, outcome.out, outcome.err.count("\n")) == (2, "", 1) and outcome.err.startswith(
        f"pyovn check: {message}"
    )


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("end", ["\n", "\r\n", "\r"])
def test_file_encodings_and_line_endings_are_recognized(tmp_path, encoding, end):
    (tmp_path / "saved").write_bytes(f"must\xa0vm#1\tbüro # it's so{end}{end}never 'a #b' c#2".encode(encoding))
    found = parse_expectations("", ThisHost().read(str(tmp_path / "saved")))
    assert [(each.line, each.source, each.destination) for each in found] == [(1, "vm#1", "büro"), (3, "a #b", "c#2")]


def test_only_expectations_affected_by_a_change_are_checked_again(net):
    type_in(net, "acl-add db to-lport 1 'tcp.dst == 1' drop")
    network = WatchedNetwork(*servers(net))
    expectations = parse_expectations("", "must web db tcp/5432\nmust vm1 vm3")

    def after(commands):
        type_in(net, commands)
        network.follow(0)
        return [check(network, each, True) for each in expectations]

    first = after("")
    steps = network.steps
    assert (
        after("acl-add db to-lport 2 'tcp.dst == 22' drop -- lr-route-add r1 10.7.0.0/16 10.0.2.7 -- ls-add other")
        == first
    )
    assert after("create Address_Set name=banned -- acl-add db to-lport 3 'ip4.src == $banned' drop") == first
    assert network.steps == steps
    last = after("add Address_Set banned addresses 10.0.1.3")
    assert last[0].result == "failed" and last[1] is first[1]


def test_node_port_on_the_snat_address_does_not_fail_a_must_expectation(net):
    type_in(net, "lrp-del-gateway-chassis r1-outside node1 -- set Logical_Router r1 options:chassis=node1")
    line = "must vm1 internet tcp/80"
    node_port = "lb-add {0} 172.16.0.1:{1} 10.0.2.2:80 tcp -- lr-lb-add r1 {0}".format
    assert run(net, line).status == 0
    net.must("node1", f"ovn-nbctl --wait=hv --check=expected {node_port('low', 30080)}")
    outcome = run(net, line)
    assert outcome.status == 0 and "for `must`, connections from source ports" in outcome.out
    # Linux can choose this source port, and then the reply is lost.
    type_in(net, node_port("high", 40000))
    outcome = run(net, line)
    assert outcome.status == 1 and "40000)" in outcome.out


@pytest.mark.parametrize(("backend", "status"), [("10.0.1.3", 0), ("10.0.1.9", 1)], ids=["running", "not started"])
def test_check_without_the_southbound_database_says_so_and_refuses_a_backend_that_is_down(net, backend, status):
    type_in(net, "lsp-add web new -- lsp-set-addresses new '02:00:00:00:01:09 10.0.1.9'")
    type_in(net, "lb-add service 10.96.0.1:80 10.0.1.2:80 -- ls-lb-add db service")
    change = f"--may-exist lb-add service 10.96.0.1:80 10.0.1.2:80,{backend}:80"
    done = net.sh(
        "node1",
        f"echo must vm2 10.96.0.1 tcp/80 > expected && OVN_SB_DB=unix:/missing ovn-nbctl --check=expected {change}",
    )
    assert done.status == status, done
    assert (
        "new, whose port is not up" if status else "the southbound database (OVN_SB_DB) is unreachable"
    ) in done.out + done.err


@pytest.mark.parametrize("command", ["echo must 10.0.1.2 vm1 | pyovn check -", "pyovn why web,-vm3 vm1"])
def test_question_from_a_vm_to_itself_is_refused_under_any_name(net, command):
    done = net.sh("node1", command)
    assert done.status == 2 and "are the same" in done.out + done.err


def test_unknown_traffic_within_a_group_leaves_no_failure_from_a_vm_to_itself(net):
    type_in(net, "acl-add web to-lport 5 ip drop -- acl-add web to-lport 5 'ip4.src == 10.0.1.2' allow")
    type_in(net, "acl-add web to-lport 6 'ip4.src == 10.0.1.3' allow")
    assert net.sh("node1", "echo must web web | pyovn check -").status == 2


@pytest.mark.parametrize("traffic", ["tcp/22, udp/53,123", "tcp/22,udp/53, 123", "tcp/22 , udp/53 udp/123"])
def test_kinds_of_traffic_can_be_separated_by_commas(traffic):
    written, plain = parse_expectations("rules", f"never a b {traffic}\nnever a b tcp/22 udp/53,123")
    assert describe(written.traffic) == describe(plain.traffic)


ONLY_UNSPECIFIED = "acl-add web to-lport 1 'ip4.src != 0.0.0.0' drop -- acl-add web to-lport 2 ip6 drop"


def test_secured_vm_reaches_its_neighbor_from_the_unspecified_address_only_with_dhcp(net):
    type_in(net, f"{SECURED} -- {ONLY_UNSPECIFIED}")
    assert run(net, "never vm1 vm3 tcp udp/68").status == 0
    outcome = run(net, "never vm1 vm3 udp/67")
    assert outcome.status == 1 and "from 0.0.0.0" in outcome.out, outcome.out


def test_work_for_secured_senders_on_the_switch_of_the_targets_is_proportional_to_their_number(net):
    (expectation,) = parse_expectations("", "never any vm2 tcp/22")

    def work_with(numbers):
        addresses = {f"p{n}": f"'02:00:00:00:09:{n:02x} 10.0.2.{n}'" for n in numbers}
        ports = (
            f"lsp-add db {p} -- lsp-set-addresses {p} {a} -- lsp-set-port-security {p} {a}"
            for p, a in addresses.items()
        )
        type_in(net, " -- ".join(ports))
        network = read(net)
        assert check(network, expectation, False).result == "ok"
        return network.steps

    type_in(net, DROP)
    few, some, many = (work_with(range(first, first + 20)) for first in (10, 30, 50))
    assert many - some <= 1.1 * (some - few)
