"""Tests of finding ACLs that higher-priority ACLs shadow."""

from __future__ import annotations

from itertools import product
from random import Random
from types import SimpleNamespace

import pytest

from pyovn.logical.annotate import annotate
from pyovn.logical.cover import boxes_of, has_gap, uncovered
from pyovn.logical.parser import parse
from pyovn.northd.problems.finder import Finder
from pyovn.ovsdb.client.local import Local
from tests.diagnostics.picture.networks import ROUTED, Databases
from tests.northd.remedies import remedy_of

GROUPS = "ovn-nbctl pg-add g vm1 vm3 -- create Address_Set name=few addresses=10.0.0.0/25,10.0.0.128/25"


def shadowed(*acls):
    network = Databases(f"{ROUTED}{GROUPS} -- {' -- '.join(acls)}")
    return network, [each for each in Finder(network.nb).find() if "shadowed" in each.sentence]


@pytest.mark.parametrize(
    ("others", "is_shadowed"),
    [
        (["acl-add web to-lport 9 ip allow"], True),
        (["acl-add web to-lport 9 'tcp.dst < 1024' allow-related"], True),
        (["acl-add web to-lport 9 'ip4.src == $few' allow"], True),
        (["acl-add g to-lport 9 'outport == @g && ip4' allow"], True),
        (
            [
                "acl-add web to-lport 9 'ip4.src == 10.0.0.0/25' allow",
                "acl-add web to-lport 8 'ip4.src != 10.0.0.0/26' allow",
            ],
            True,
        ),
        (["acl-add web to-lport 9 ip pass"], True),
        (["--tier=1 acl-add web to-lport 9 ip allow"], False),
        (["acl-add web to-lport 9 'ip4.src == 10.0.0.0/25' allow"], False),
        (["acl-add web to-lport 9 'ip4.src == $g_ip4' allow"], False),
        (["acl-add web to-lport 9 'tcp.flags == 2/2' allow"], False),
        (["acl-add web to-lport 9 'tcp.dts == 22' allow"], False),
        (["acl-add web to-lport 5 ip allow"], False),
        (["acl-add web from-lport 9 ip allow"], False),
        (["acl-add db to-lport 9 ip allow"], False),
    ],
)
def test_shadowed_drop_is_reported(others, is_shadowed):
    network, found = shadowed(
        """acl-add web to-lport 5 'outport == "vm1" && ip4.src == 10.0.0.0/24 && tcp.dst == 22' drop""", *others
    )
    assert [each.is_warning for each in found] == [False] * is_shadowed
    for problem in found:
        network.run(remedy_of(problem))
    assert not [each for each in Finder(Local(network.nb.database)).find() if "shadowed" in each.sentence]


def test_port_group_acl_is_reported_only_if_shadowed_on_all_its_switches():
    acls = "acl-add g to-lport 5 'outport == @g && udp' drop", """acl-add web to-lport 9 'outport == "vm1"' allow"""
    assert shadowed(*acls)[1] == []
    (problem,) = shadowed(*acls, "acl-add db to-lport 7 udp allow")[1]
    assert problem.sentence.startswith(
        'to-lport 5 drop "outport == @g && udp" has no effect: it is shadowed by ACL to-lport'
    )
    assert remedy_of(problem).endswith(" priority=10")


def test_shadowing_considers_tiers_and_is_harmless_if_both_acls_deny():
    assert shadowed("--tier=1 acl-add web to-lport 9 udp drop", "acl-add web to-lport 1 ip pass")[1] == []
    (problem,) = shadowed("--tier=1 acl-add web to-lport 9 udp drop", "acl-add web to-lport 1 ip allow")[1]
    assert remedy_of(problem).endswith(" tier=0 priority=2")
    (problem,) = shadowed("acl-add web to-lport 1 udp drop", "acl-add web to-lport 2 ip reject")[1]
    assert problem.is_warning and not problem.remedy


def test_acl_is_shadowed_exactly_when_others_cover_all_its_packets():
    random = Random(1)

    def match(depth):
        if depth and random.random() < 0.7:
            return f"({match(depth - 1)} {random.choice(('and', 'or'))} {match(depth - 1)})"
        return f"tcp.{random.choice(('src', 'dst'))} {random.choice(('==', '!=', '<', '>='))} {random.randrange(1, 4)}"

    for matches in ([match(2) for _ in range(3)] for _ in range(200)):
        own, *others = (boxes_of(annotate(parse(each.replace("and", "&&").replace("or", "||")))) for each in matches)
        packets = [{"tcp": SimpleNamespace(src=one, dst=other)} for one, other in product(range(5), repeat=2)]
        is_left = any(eval(f"{matches[0]} and not ({matches[1]} or {matches[2]})", packet) for packet in packets)
        assert bool(uncovered(own, others[0] + others[1])) == is_left, matches
        assert is_left or not has_gap(own, others[0] + others[1]), matches


def test_shadowed_default_deny_rule_gets_no_advice_to_raise_its_priority():
    (problem,) = shadowed(
        *(f"acl-add g from-lport {rule}" for rule in ("1 'inport == @g && ip' drop", "2 'inport == @g && ip' allow"))
    )[1]
    assert problem.is_warning and not problem.remedy
