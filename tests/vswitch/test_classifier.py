"""A classifier lookup finds the highest-priority flow, and the bits that it reports as read determine that result."""

from __future__ import annotations

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pyovn.openflow.action import Actions, Conjunction, Output
from pyovn.openflow.match import Match
from pyovn.openflow.text.match_text import parse_match
from pyovn.packet import slot
from pyovn.packet.flow import empty_flow
from pyovn.vswitch.model import classifier
from pyovn.vswitch.model.bits import unpacked
from pyovn.vswitch.model.classifier import Classifier
from pyovn.vswitch.model.rule import Rule
from tests.work import lines_run


def rule(match: str, priority: int, actions: Actions = ()) -> Rule:
    return Rule(0, parse_match(match), priority, actions)


def table(*rules: Rule) -> Classifier:
    made = Classifier()
    for each in rules:
        classifier.insert(made, each)
    return made


def find(made: Classifier, packet: str) -> tuple[Rule | None, dict[int, int]]:
    """Look up a packet given as a match. Returns the flow, and the bits that were read, keyed by field index."""
    flow = empty_flow()
    for at, value, _ in parse_match(packet).terms:
        flow[at] = value
    return look_up(made, flow)


def look_up(made: Classifier, flow: list[int]) -> tuple[Rule | None, dict[int, int]]:
    partition = classifier.partition_of(made, flow[slot.METADATA])
    found, bits = classifier.lookup(partition, flow)
    # Search often enough that the partition switches to generated code, which must give the same result.
    assert {partition.search(partition, flow) for _ in range(classifier.BUSY_SEARCHES + 1)} == {(found, bits)}
    assert partition.search.__code__.co_filename == "<search>"
    return found, dict(unpacked(bits))


CASES = [
    ("tcp,tcp_dst=80", "web"),
    ("tcp,tcp_dst=81", "tcp"),
    ("tcp,tcp_dst=80,ip_src=10.0.0.9", "host"),
    ("udp,udp_dst=80", "ip"),
    ("arp", "any"),
    ("arp,reg0=5", "reg"),
]


@pytest.mark.parametrize(("packet", "expected"), CASES)
def test_lookup_returns_the_matching_flow_with_the_highest_priority(packet: str, expected: str) -> None:
    rules = {
        "web": rule("tcp,tcp_dst=80", 30),
        "tcp": rule("tcp", 20),
        "host": rule("ip,ip_src=10.0.0.0/24", 40),
        "ip": rule("ip", 10),
        "any": rule("", 0),
        "reg": rule("reg0=5", 50),
    }
    found, _ = find(table(*rules.values()), packet)
    assert found is rules[expected]


def test_staged_lookup_reads_no_fields_after_a_failed_stage() -> None:
    # No flow has this metadata, so the lookup must not read layer 4.
    _, wildcards = find(table(rule("tcp,metadata=7,tcp_dst=80", 30)), "tcp,metadata=8,tcp_dst=80")
    assert slot.TP_DST not in wildcards
    _, wildcards = find(table(rule("tcp,metadata=7,tcp_dst=80", 30)), "tcp,metadata=7,tcp_dst=80")
    assert wildcards[slot.TP_DST] == 0xFFFF


def test_lookup_does_not_report_registers_or_in_port_as_read_bits() -> None:
    assert find(table(rule("reg0=5,in_port=1,pkt_mark=3", 1)), "reg0=5,in_port=1")[1] == {slot.PKT_MARK: 0xFFFFFFFF}


PREFIXES = [
    # Each case: the flows' addresses, the packet's address, and the length of the prefix that the lookup reads.
    (["10.0.0.1"], "192.0.2.1", 1),
    (["10.0.0.1"], "10.0.0.0", 32),
    (["10.0.0.1"], "10.0.0.1", 32),
    (["10.0.0.1", "10.0.128.1", "172.16.0.1"], "10.0.192.9", 18),
    (["10.0.0.0/8", "10.1.0.0/16", "10.1.1.0/24"], "10.1.128.1", 17),
    (["10.0.0.0/8", "0.0.0.0/0"], "64.0.0.1", 2),
    (["2001:db8::1", "2001:db8:1::/48"], "2001:db8:8000::1", 33),
    (["2001:db8::1"], "fe80::1", 1),
]


@pytest.mark.parametrize(("addresses", "packet", "length"), PREFIXES)
def test_lookup_unwildcards_only_the_address_prefix_that_decides_the_match(
    addresses: list[str], packet: str, length: int
) -> None:
    head, at, width = ("ipv6,ipv6_dst", slot.IPV6_DST, 128) if ":" in packet else ("ip,ip_dst", slot.NW_DST, 32)
    made = table(*(rule(f"{head}={each}", int(each.partition("/")[2] or width)) for each in addresses))
    assert find(made, f"{head}={packet}")[1][at] == (1 << width) - (1 << width - length)


def test_lookup_skips_subtables_that_have_only_flows_for_other_metadata() -> None:
    made = table(
        *(rule(f"ip,metadata={network},ip_dst=10.0.0.0/{network}", 1) for network in range(8, 33)), rule("arp", 2)
    )
    flow = empty_flow()
    flow[slot.METADATA] = 9
    look_up(made, flow)
    assert len(classifier.partition_of(made, flow[slot.METADATA]).order) == 2


CONJUNCTIVE = [
    # Each case: a packet, and the name of the flow that it must match.
    ("tcp,ip_src=10.0.0.1,tcp_dst=80", "both"),
    ("tcp,ip_src=10.0.0.2,tcp_dst=443", "both"),
    ("tcp,ip_src=10.0.0.3,tcp_dst=80", "else"),
    ("tcp,ip_src=10.0.0.1,tcp_dst=22", "else"),
]


@pytest.mark.parametrize(("packet", "expected"), CONJUNCTIVE)
def test_conjunction_matches_only_if_every_clause_matches(packet: str, expected: str) -> None:
    first = (Conjunction(7, 1, 2),)
    second = (Conjunction(7, 2, 2),)
    rules = {"both": rule("conj_id=7,ip", 100, (Output(1),)), "else": rule("ip", 1)}
    clauses = [
        rule("ip,ip_src=10.0.0.1", 100, first),
        rule("ip,ip_src=10.0.0.2", 100, first),
        rule("tcp,tcp_dst=80", 100, second),
        rule("tcp,tcp_dst=443", 100, second),
    ]
    found, _ = find(table(*rules.values(), *clauses), packet)
    assert found is rules[expected]


def test_higher_priority_flow_beats_a_conjunction() -> None:
    hard = rule("tcp", 200)
    clauses = [
        rule("ip,ip_src=10.0.0.1", 100, (Conjunction(7, 1, 2),)),
        rule("tcp,tcp_dst=80", 100, (Conjunction(7, 2, 2),)),
    ]
    found, _ = find(table(hard, rule("conj_id=7,ip", 100), *clauses), "tcp,ip_src=10.0.0.1,tcp_dst=80")
    assert found is hard


WITHIN = [("", 4), ("ip", 3), ("tcp", 2), ("tcp,tcp_dst=80", 1), ("udp", 0), ("ip,ip_src=10.0.0.1", 0)]


@pytest.mark.parametrize(("match", "count"), WITHIN)
def test_loose_match_selects_flows_that_are_at_least_as_specific(match: str, count: int) -> None:
    made = table(rule("tcp,tcp_dst=80", 1), rule("tcp", 1), rule("ip", 1), rule("arp", 1))
    assert sum(map(len, classifier.within(made, parse_match(match)))) == count


@pytest.mark.parametrize(("match", "count"), [("ip,ip_dst=10.0.0.0/24", 256), ("tcp,ip_dst=10.0.1.7", 1), ("udp", 0)])
def test_loose_match_selects_by_value_among_flows_with_more_masks(match, count):
    made = table(*(rule(f"tcp,tcp_dst=80,ip_dst=10.0.{n // 256}.{n % 256}", 1) for n in range(300)))
    assert sum(map(len, classifier.within(made, parse_match(match)))) == count


def test_loose_match_with_the_masks_of_its_flows_costs_the_same_in_any_table():
    def cost(flows):
        made = table(*(rule(f"ip,ip_dst=10.0.0.{n}", 1) for n in range(flows)))
        wanted = parse_match("ip,ip_dst=10.0.0.7")
        found = []
        lines = lines_run(lambda: found.extend(classifier.within(made, wanted)))
        assert [each.match for some in found for each in some] == [wanted]
        return lines, len(found)

    assert cost(200) == cost(20)


OVERLAPS = [
    ("ip,ip_src=10.0.0.1", 1, 3),
    ("ip,ip_src=10.0.0.1", 2, 0),
    ("tcp,tcp_dst=81", 1, 1),
    ("tcp,tcp_dst=81,ip_dst=10.0.0.0/8", 1, 1),
    ("tcp,tcp_dst=81,ip_dst=10.0.2.7", 1, 0),
    ("arp", 1, 0),
]


@pytest.mark.parametrize(("match", "priority", "count"), OVERLAPS)
def test_overlapping_flows_have_the_same_priority_and_share_a_packet(match: str, priority: int, count: int) -> None:
    made = table(rule("tcp,tcp_dst=80", 1), rule("udp", 1), rule("udp", 3), rule("ip,ip_dst=10.0.1.0/24", 1))
    assert sum(map(len, classifier.overlapping(made, parse_match(match), priority))) == count


def test_loose_match_returns_the_many_flows_of_one_key_in_short_lists() -> None:
    made = table(*(rule("tcp", priority) for priority in range(100)))
    for match in ("tcp", "ip"):
        assert [len(some) for some in classifier.within(made, parse_match(match))] == [32, 32, 32, 4]


SLOTS = (slot.METADATA, slot.ETH_DST, slot.NW_SRC, slot.TP_DST)
TERMS = st.lists(st.tuples(st.sampled_from(SLOTS), st.integers(0, 3), st.sampled_from([1, 2, 3])), max_size=3)


@st.composite
def matches(draw: st.DrawFn) -> Match:
    asked = {at: (value & mask, mask) for at, value, mask in draw(TERMS)}
    return Match(tuple((at, *asked[at]) for at in sorted(asked)))


@settings(max_examples=150, deadline=None)
@given(
    st.lists(st.tuples(matches(), st.integers(0, 3)), max_size=12),
    st.lists(st.integers(0, 3), min_size=4, max_size=4),
    st.data(),
)
def test_lookup_equals_a_linear_scan(entries: list[tuple[Match, int]], values: list[int], data: st.DataObject) -> None:
    unique = {(match, priority): Rule(0, match, priority, ()) for match, priority in entries}
    flow_table = table(*unique.values())
    for gone in data.draw(st.lists(st.sampled_from(sorted(unique, key=repr)), unique=True)) if unique else []:
        classifier.remove(flow_table, unique.pop(gone))
    flow = empty_flow()
    for at, value in zip(SLOTS, values):
        flow[at] = value
    found, read = look_up(flow_table, flow)
    best = max((r.priority for r in unique.values() if r.match.matches(flow)), default=None)
    assert (found.priority if found else None) == best and (found is None or found.match.matches(flow))
    # A packet that agrees in all bits that were read must get the same result.
    other = flow.copy()
    for at in SLOTS[1:]:
        other[at] = flow[at] & read.get(at, 0) | data.draw(st.integers(0, 3)) & ~read.get(at, 0)
    again, _ = look_up(flow_table, other)
    assert (again.priority if again else None) == best
