"""Tests for `ovn-nbctl --preview`.

`PYOVN_PREVIEW_SEEDS=0:100` runs more comparisons with real frames.
"""

from __future__ import annotations

import json
import os
from collections import Counter
from itertools import takewhile

import pytest

from pyovn.cli.answers import preview
from pyovn.cli.nbctl import foresight
from pyovn.diagnostics.engine.explain.survey import SurveyTerms
from pyovn.diagnostics.engine.reach.traffic import describe
from pyovn.diagnostics.tools.policy import difference
from pyovn.diagnostics.tools.policy.consequences import NOT_EXAMINED
from pyovn.diagnostics.tools.policy.matched_traffic import MatchedTraffic
from tests.diagnostics.why.forgers import OUTSIDE, SECOND, Site
from tests.diagnostics.why.small_network import rows_of, type_in

FIRST, _, END = os.environ.get("PYOVN_PREVIEW_SEEDS", "0:1").partition(":")
FRAMES, CHANGES = 15, 2
"""The number of frames per sender, and of changes per network."""
PUBLIC = "lb-add l 172.16.0.30:80 10.0.1.3:80 -- lr-lb-add r1 l"


def reachability(text):
    lines = text.partition("Reachability: ")[2].splitlines()
    assert lines[-5:] == ["Not examined:", *(f"  {limit}" for limit in NOT_EXAMINED), "Nothing was committed."]
    effects = takewhile(lambda line: not line.startswith("Rows: "), lines)
    return [" ".join(line.split()) for line in effects]


def previewed(net, commands):
    return json.loads(net.must("node1", f"ovn-nbctl --preview --json {commands}"))


@pytest.mark.parametrize(
    ("commands", "expected"),
    [
        (
            "acl-add db to-lport 9 'ip4.src == 10.0.1.2 && tcp.dst == 22' drop",
            ["lost for 1 pair", "lost vm1 → vm2 tcp/22"],
        ),
        (
            "lr-policy-add r1 5 'ip4.dst == 1.0.0.0/8' drop",
            ["lost for 3 pairs", "lost vm1, vm2, vm3 → the internet all"],
        ),
        (
            "lb-add l 10.0.9.9:80 10.0.2.2:80 -- ls-lb-add web l",
            [
                "gained for 2 pairs",
                "gained vm1, vm3 → 10.0.9.9 tcp/80",
                "Behind load balancers and other addresses:",
                "+ vm2 at 10.0.2.2:80 vm1, vm3 → 10.0.9.9 tcp/80",
            ],
        ),
        ("set Logical_Switch db external_ids:owner=me", ["no change found"]),
    ],
)
def test_preview_shows_reachability_changes_and_commits_nothing(net, ordinary_only, commands, expected):
    before = rows_of(net)
    assert reachability(net.must("node1", f"ovn-nbctl --wait=hv --preview {commands}")) == expected
    assert rows_of(net) == before


def test_preview_of_a_moved_vm_reports_no_reachability_change_but_its_new_address(net, ordinary_only):
    found = previewed(net, "lsp-del vm3 -- lsp-add db vm3 -- lsp-set-addresses vm3 '02:00:00:00:01:03 10.0.2.3'")
    assert (found["reachability"], found["verdict"]) == ([], "unknown")
    assert [each["sentence"] for each in found["dependencies"]] == [
        "its VM must use 02:00:00:00:01:03 10.0.2.3 instead of 02:00:00:00:01:03 10.0.1.3"
    ]


def test_preview_reports_changed_load_balancer_backends(net, ordinary_only):
    type_in(net, PUBLIC)
    found = previewed(net, "--may-exist lb-add l 172.16.0.30:80 10.0.2.2:5432")
    outside = [(each["change"], each["receiver"]) for each in found["behind"] if "internet" in each["line"]["senders"]]
    assert (found["verdict"], outside) == (
        "changed",
        [("lost", "vm3 at 10.0.1.3:80"), ("gained", "vm2 at 10.0.2.2:5432")],
    )


@pytest.mark.essential
@pytest.mark.parametrize(
    ("before", "commands", "change", "sender", "target", "how"),
    [
        ("", "lr-policy-add r1 10 'ip4.dst == 192.168.50.0/24' drop", "lost", "vm1", "physical", "to 192.168.50."),
        (
            "acl-add db to-lport 1 ip drop",
            "acl-add db to-lport 2 'udp.src == 53' allow",
            "gained",
            "vm1",
            "vm2",
            "from port 53",
        ),
        (
            "acl-add db to-lport 1 ip drop -- acl-add db to-lport 2 'ip4.src == 10.0.1.2' allow-related "
            "-- lsp-set-port-security vm3 '02:00:00:00:01:03 10.0.1.3'",
            "lsp-set-port-security vm3",
            "gained",
            "vm3",
            "vm2",
            "from ",
        ),
    ],
)
def test_preview_reports_reachability_changes_for_spoofed_packets(
    net, *, before, commands, change, sender, target, how
):
    type_in(net, before)
    lines = [each["line"] for each in previewed(net, commands)["reachability"] if each["change"] == f"{change} unusual"]
    assert any(sender in line["senders"] and target in line["targets"] and how in line["how"] for line in lines), lines


def test_port_security_for_a_vms_own_addresses_allows_no_new_traffic(net):
    found = previewed(net, "lsp-set-port-security vm3 '02:00:00:00:01:03 10.0.1.3'")
    assert not [each for each in found["reachability"] if each["change"] != "lost unusual"]


@pytest.mark.parametrize(
    ("commands", "said", "problem"),
    [
        (
            "lrp-del-gateway-chassis r1-outside node1 -- lrp-set-gateway-chassis r1-outside nodeX",
            "new gateway host",
            "nodeX",
        ),
        ("lsp-set-options outside-physical network_name=typo", "the physical network typo", "no host maps"),
        ("set Logical_Switch_Port outside-physical tag_request=77", "VLAN tag 77", ""),
        ("--may-exist lr-route-add r1 0.0.0.0/0 172.16.0.99", "a next hop at 172.16.0.99", ""),
        ("lsp-set-options vm1 requested-chassis=node2", "must run on node2", ""),
        ("set Logical_Router_Port r1-db networks=10.0.2.254/24", "use 10.0.2.1/24 as their gateway", ""),
        ("qos-add db to-lport 1 ip rate=1", "qos_rules is not examined", ""),
    ],
)
def test_preview_reports_changes_that_act_outside_logical_flows(net, monkeypatch, commands, said, problem):
    monkeypatch.setattr(preview, "MAX_STEPS", 1)
    found = previewed(net, commands)
    assert any(said in each["sentence"] for each in found["dependencies"]), found["dependencies"]
    assert found["verdict"] != "unchanged" and problem in " ".join(each["text"] for each in found["problems"])


def is_listed(found, sender, target):
    """Whether a preview lists a change between two VMs."""
    senders, targets = ({name, "internet"} if name == OUTSIDE else {name} for name in (sender, target))
    changes = [each for each in (*found["reachability"], *found["behind"]) if senders & {*each["line"]["senders"]}]
    return any(targets & {*each["line"]["targets"], each["receiver"].partition(" ")[0]} for each in changes)


@pytest.mark.long
@pytest.mark.parametrize("seed", range(int(FIRST), int(END)))
def test_frames_change_only_where_the_preview_predicts(seed, record_property):
    """After "no change found", no new frame arrives, and no frame with its sender's own addresses is lost."""
    site = Site(seed)
    counts = Counter()
    random = site.random
    frames = [(sender, site.random_packet(sender)) for sender in sorted(site.guests) for _ in range(FRAMES)]
    after = [site.receivers(*each) for each in frames]
    for number in range(CHANGES):
        name = random.choice(sorted(site.lab.vms))
        own = " ".join([site.macs[name], *site.addresses[name], *[SECOND] * (name == "b1")])
        others = (
            f"lsp-set-port-security {name}",
            f"lsp-set-port-security {name} '{own}'",
            f"pg-set-ports g {name}",
            f"acl-del {name[0]}",
        )
        commands = random.choice([site.random_rule(2 + number), site.random_rule(50 + number), random.choice(others)])
        found = previewed(site.lab, commands)
        site.change(commands)
        before, after = after, [site.receivers(*each) for each in frames]
        counts[found["verdict"]] += 1
        for (sender, packet), old, new in zip(frames, before, after):
            for target in new ^ old if site.is_genuine(sender, packet) else new - old:
                assert found["left_out"] or is_listed(found, sender, target), (
                    sender,
                    target,
                    packet,
                    old,
                    new,
                    site.commands,
                )
                counts["frames that differ"] += 1
    record_property("counts", dict(counts))
    assert any(after)


@pytest.mark.long
@pytest.mark.parametrize(
    ("commands", "protocols"),
    [
        ("acl-add db to-lport 9 'ip4 && tcp.dst == {22, 80}' drop", "tcp/22,80"),
        (
            "acl-add db to-lport 9 'udp.src < 2000' drop -- lr-policy-add r1 9 '(tcp && ip4.src == 10.0.1.2)' drop",
            "all",
        ),
        (
            "acl-add db to-lport 9 'udp.src < 2000' drop -- acl-add db to-lport 8 '(tcp && ip4.src == 10.0.1.2)' drop",
            "tcp udp",
        ),
        ("acl-add db to-lport 9 'tcp.dst == 22 || icmp' drop", "all"),
        ("acl-add db to-lport 9 '!(tcp.dst == 22)' drop", "tcp"),
        ("acl-add db to-lport 9 'tcp.dst >= 23' drop", "tcp"),
        ("acl-add db to-lport 9 tcp allow-related", "all"),
        ("lb-add l 10.0.9.9:80 10.0.2.2:80 -- ls-lb-add web l", "all"),
    ],
)
def test_preview_follows_only_the_protocols_that_the_changed_flows_require(net, monkeypatch, commands, protocols):
    type_in(net, "acl-add db to-lport 1 'udp.dst == 1' drop")
    followed = set()
    monkeypatch.setattr(
        difference,
        "SurveyTerms",
        lambda traffic, **terms: followed.add(describe(traffic)) or SurveyTerms(traffic, **terms),
    )
    found = previewed(net, commands)
    assert followed == {protocols}
    monkeypatch.setattr(MatchedTraffic, "add", lambda self, match="": setattr(self, "is_all", True))
    assert found == previewed(net, commands)


def test_preview_lists_changed_rows_and_logical_flows(net, ordinary_only):
    output = net.must("node1", "ovn-nbctl --preview lsp-set-enabled vm2 disabled")
    assert "\nRows: 1\n  ~ Logical_Switch_Port vm2  enabled=false (was [])\n" in output
    output = net.must("node1", "ovn-nbctl --preview lr-policy-add r1 7 udp drop")
    assert "Logical flows: 1 gained, 0 lost\n  + router r1: lr_in_policy 7  udp  ⇒ drop;\n" in output


def test_address_set_change_alters_reachability_but_no_logical_flow(net, ordinary_only):
    type_in(net, "create Address_Set name=banned -- acl-add db to-lport 3 'ip4.src == $banned && udp.dst == 53' drop")
    output = net.must("node1", "ovn-nbctl --preview add Address_Set banned addresses 10.0.1.3")
    assert "0 gained, 0 lost" in output and reachability(output)[1:] == ["lost vm3 → vm2 udp/53"]


def test_preview_reports_new_problems_no_op_commands_and_constraint_violations(net, ordinary_only):
    assert "New problems: 1\n" in net.must("node1", "ovn-nbctl --preview acl-add db to-lport 3 'tcp.dts == 22' allow")
    assert net.must("node1", "ovn-nbctl --preview --may-exist ls-add db") == "Nothing would change.\n"
    refused = net.sh("node1", "ovn-nbctl --preview set Logical_Switch_Port vm1 name=vm2")
    assert (refused.status, refused.out) == (1, "") and "constraint violation" in refused.err


def test_preview_reports_when_its_analysis_reaches_the_step_limit(net, ordinary_only, monkeypatch):
    monkeypatch.setattr(preview, "MAX_STEPS", 1)
    assert "nearest to the change were checked" in net.must("node1", "ovn-nbctl --preview lr-route-del r1")
    assert previewed(net, "acl-add db to-lport 9 udp allow")["verdict"] == "unknown"
    assert reachability(net.must("node1", "ovn-nbctl --preview=all lr-route-del r1"))[0] == "lost for 3 pairs"


EXPECTED = "must web db tcp/5432\\nmust vm1 internet\\nnever internet any\\nnever web db udp\\n"
"""Expectations for the small network. The last line fails even before any change."""


@pytest.mark.essential
@pytest.mark.parametrize(
    ("commands", "said"),
    [
        ("acl-add db to-lport 9 'tcp.dst == 22' drop", ""),
        ("acl-add db to-lport 9 'udp.dst == 53' drop", ""),
        ("lsp-set-options vm2 requested-chassis=node1", "1  UNCLEAR"),
        ("acl-add db to-lport 9 tcp drop", "1  FAILED"),
        ("lrp-set-gateway-chassis r1-outside node2 99", "2  UNCLEAR"),
        ("--may-exist lr-route-add r1 0.0.0.0/0 172.16.0.99", "a machine with the address 172.16.0.99"),
        (PUBLIC, "3  FAILED"),
        ("lsp-add web vm4 -- lsp-set-addresses vm4 '02:00:00:00:01:04 10.0.1.4'", "4  FAILED"),
    ],
)
def test_nbctl_check_commits_only_changes_that_break_no_expectation(net, commands, said):
    before = rows_of(net)
    outcome = net.sh("node1", f"printf '{EXPECTED}' > expected; ovn-nbctl --check=expected {commands}")
    assert (outcome.status, outcome.out, rows_of(net) == before) == (bool(said), "", bool(said)), outcome.err
    assert said in outcome.err and outcome.err.endswith(
        "1 line of expected would newly fail; nothing was committed\n"
    ) == bool(said)


NAMED = "set Logical_Switch_Port vm1 'external_ids:\"neutron:port_name\"=shop'"
ANY_ADDRESS = "lsp-del vm1\nlsp-add outside vm1 -- lsp-set-addresses vm1 '02:00:00:00:01:02 172.16.0.9' unknown"
DUAL = (
    "lsp-set-addresses vm1 '02:00:00:00:01:02 10.0.1.2 fd00::2' "
    "-- lsp-set-addresses vm3 '02:00:00:00:01:03 10.0.1.3 fd00::3'"
)
FLOATING = (
    "--id=@n create NAT type=dnat_and_snat external_ip=172.16.0.7 logical_ip=10.0.1.2 -- set Logical_Router r1 nat=@n"
)
BALANCED = "lb-add lb 10.0.9.9:443 10.0.2.2:80 -- ls-lb-add web lb"
GROUP = (
    "clear Logical_Router_Port r1-outside gateway_chassis -- --id=@c create HA_Chassis chassis_name=node1 priority=5 "
    "-- --id=@g create HA_Chassis_Group name=g ha_chassis=@c -- set Logical_Router_Port r1-outside ha_chassis_group=@g"
)


@pytest.mark.essential
@pytest.mark.parametrize(
    ("setup", "line", "commands", "said"),
    [
        (
            "",
            "vm1 internet",
            "static-mac-binding-add r1-outside 172.16.0.254 02:00:00:00:be:ef",
            "MAC address 02:00:00:00:be:ef",
        ),
        ("", "vm1 vm2", "static-mac-binding-add r1-outside 172.16.0.254 02:00:00:00:be:ef", ""),
        (NAMED, "shop vm2", "set Logical_Switch_Port vm1 name=other", "the iface-id other instead of vm1"),
        ("", "vm1 vm2", "set Logical_Switch_Port web-r1 name=other", ""),
        (ANY_ADDRESS, "vm3 internet", "set Logical_Switch_Port outside-physical tag_request=7", "VLAN tag 7"),
        ("", "vm1 internet", "lr-nat-add r1 snat 8.0.0.1 10.0.1.0/24", "would need a route to 8.0.0.1"),
        ("", "vm2 internet", "lr-nat-add r1 snat 8.0.0.1 10.0.1.0/24", ""),
        ("", "vm1 internet", "lr-nat-add r1 snat 172.16.0.7 10.0.1.0/24", ""),
        (
            FLOATING,
            "internet vm1",
            "set NAT $(ovn-nbctl get Logical_Router r1 nat | tr -d '[]') external_ip=8.0.0.1",
            "would need a route to 8.0.0.1",
        ),
        (
            BALANCED,
            "vm1 10.0.9.9 tcp/443",
            "--may-exist lb-add lb 10.0.9.9:443 10.0.2.2:81",
            "vm2 to listen on port 81",
        ),
        (BALANCED, "vm1 10.0.9.9 tcp/443", "--may-exist lb-add lb 10.0.9.9:443 10.0.2.2:80,10.0.1.3:80", ""),
        (DUAL, "vm1 vm3", "acl-add web to-lport 9 ip4 drop", "lose its path by IPv4"),
        ("", "vm1 vm3", f"{DUAL} -- acl-add web to-lport 9 ip6 drop", ""),
        (
            "lrp-set-gateway-chassis r1-outside node1 5",
            "vm1 internet",
            "lrp-set-gateway-chassis r1-outside node2 4",
            "",
        ),
        (
            "lrp-set-gateway-chassis r1-outside node1 5",
            "vm1 internet",
            "lrp-set-gateway-chassis r1-outside node2 5",
            "new gateway host",
        ),
        (GROUP, "vm1 internet", "ha-chassis-group-add-chassis g node2 4", ""),
    ],
)
def test_nbctl_check_refuses_a_new_external_dependency_only_on_the_path_of_a_must_expectation(
    net, setup, line, commands, said
):
    type_in(net, setup)
    net.must("node1", f"echo must {line} > expected; pyovn check --no-hosts expected")
    outcome = net.sh("node1", f"ovn-nbctl --check=expected {commands}")
    assert outcome.status == bool(said) and said in outcome.err, outcome.err


@pytest.mark.parametrize(
    ("meanwhile", "status", "repeats"),
    [
        ("acl-add db to-lport 1 tcp drop", 1, 1),
        ("ls-add other", 0, 1),
        ("set Logical_Switch db external_ids:revision=2", 0, 0),
    ],
)
def test_nbctl_check_runs_again_after_a_concurrent_commit(net, monkeypatch, meanwhile, status, repeats):
    type_in(net, "pg-add g vm2 -- acl-add g to-lport 2 tcp allow")
    others = [meanwhile]
    guards = foresight.unchanged
    monkeypatch.setattr(
        foresight,
        "unchanged",
        lambda tables: (others and net.must("node1", f"ovn-nbctl {others.pop()}")) or guards(tables),
    )
    done = net.sh("node1", "echo must vm1 vm2 tcp/80 | ovn-nbctl --check=- pg-del g")
    assert (done.status, done.err.count("checking again")) == (status, repeats)
    assert bool(net.must("node1", "ovn-nbctl list Port_Group")) == bool(status) and not others


def test_invalid_nbctl_check_option_commits_nothing(net):
    for words, said in (
        ("--check=none", "none: open"),
        ("--check=-", "contains no expectations"),
        ("--json", "goes with"),
        ("--check=", "needs"),
    ):
        outcome = net.sh("node1", f"true | ovn-nbctl {words} ls-add other")
        assert (outcome.status, said in outcome.err, outcome.err.count("\n")) == (1, True, 1), outcome.err
    assert "other" not in net.must("node1", "ovn-nbctl ls-list")
