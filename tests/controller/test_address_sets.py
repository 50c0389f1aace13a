"""Tests that flows with address sets match the right packets, and that adding a member costs the same in a set of any
size.
"""

from __future__ import annotations

import random
from ipaddress import ip_address, ip_network
from itertools import product

import pytest

from pyovn.controller.ofctrl.desired import Desired, contents_of, update
from pyovn.controller.rules import take_rules
from pyovn.openflow.action import Conjunction
from pyovn.openflow.match import Match
from pyovn.schemas import sb
from tests.controller.rows import feed, host, uuid
from tests.work import lines_run

PRIORITY = 1234
ADDRESSES = ("10.0.0.1", "10.0.0.2", "10.0.1.1", "224.0.0.1", "245.165.0.0", "245.165.0.1", "245.165.0.2")
MEMBERS = (*ADDRESSES, "10.0.0.0/24", "10.0.0.1/32", "0.0.0.0/0", "nonsense")
MATCHES = {
    "ip4.src == $a": lambda a, b, src, dst: src in a,
    "ip4.src != $a": lambda a, b, src, dst: src not in a,
    "!(ip4.src == $a) && ip4.dst == $b": lambda a, b, src, dst: src not in a and dst in b,
    "ip4.src == {$a, $b, 10.0.0.2}": lambda a, b, src, dst: src in a | b | {"10.0.0.2"},
    "ip4.src == {$a, 240.0.0.0/4}": lambda a, b, src, dst: src in a or src.startswith("245"),
    "ip4.src == {$a, 245.165.0.1}": lambda a, b, src, dst: src in a | {"245.165.0.1"},
    "ip4.src == $a && ip4.dst == $a": lambda a, b, src, dst: src in a and dst in a,
    "ip4.src == $a && ip4.src == $b": lambda a, b, src, dst: src in a & b,
    "ip4.src == $a && ip4.src_mcast": lambda a, b, src, dst: src in a & {"224.0.0.1"},
    "ip4.src == $a && ip4.dst == $b && tcp.dst == {80, 443}": lambda a, b, src, dst: src in a and dst in b,
    "(ip4.src == $a || ip4.dst == $b) && tcp.dst == {80, 443} && tcp.src == {1, 7}": lambda a, b, src, dst: (
        src in a or dst in b
    ),
    "(ip4.src == $a || udp) && ip4.dst == $b": lambda a, b, src, dst: src in a and dst in b,
}


def network(match, grouped=False):
    db = host()
    feed(db, sb.DatapathBinding, uuid(1), tunnel_key=7)
    feed(db, sb.LogicalDPGroup, uuid(2), datapaths=(uuid(1),))
    feed(
        db,
        sb.PortBinding,
        uuid(3),
        logical_port="p",
        type="l3gateway",
        datapath=uuid(1),
        options={"l3gateway-chassis": "hv1"},
    )
    where = {"logical_dp_group": uuid(2)} if grouped else {"logical_datapath": uuid(1)}
    feed(db, sb.LogicalFlow, uuid(4), pipeline="ingress", priority=PRIORITY, match=match, actions="next;", **where)
    return db


def give(db, name, members):
    feed(db, sb.AddressSet, uuid(ord(name)), name=name, addresses=tuple(sorted(members)))


def selects(flows, packet):
    """Whether a bridge with these OpenFlow flows would match the packet, directly or through a complete conjunction."""
    slots = {at: value for at, value, _ in Match.of(packet).terms}
    met = {
        action
        for terms, actions in flows
        if all(slots.get(at, 0) & mask == value for at, value, mask in terms)
        for action in actions
    }
    parts = [action for action in met if isinstance(action, Conjunction)]
    whole = {part.conj_id for part in parts if sum(other.conj_id == part.conj_id for other in parts) == part.clauses}
    return len(parts) < len(met) or (
        "conj_id" not in packet and any(selects(flows, packet | {"conj_id": each}) for each in whole)
    )


@pytest.mark.parametrize("grouped", [False, True])
@pytest.mark.parametrize("match", MATCHES)
def test_openflow_flows_match_exactly_the_current_members_of_their_address_sets(match, grouped):
    db = network(match, grouped)
    desired = Desired()
    draw = random.Random(f"{match}{grouped}")
    for _ in range(6):
        sets = []
        for name in "ab":
            members = draw.sample(MEMBERS, draw.randint(0, 5))
            give(db, name, members)
            sets.append(
                {
                    ip
                    for ip in ADDRESSES
                    if any(ip_address(ip) in ip_network(each) for each in members if each != "nonsense")
                }
            )
        update(desired, *take_rules(db))
        flows = [
            (key.match.terms, content.actions) for key, content in contents_of(desired) if key.priority == PRIORITY
        ]
        for src, dst in product(ADDRESSES, repeat=2):
            packet = {"metadata": 7, "eth_type": 0x800, "ip_proto": 6, "tcp_src": 1, "tcp_dst": 80}
            packet |= {"ip_src": int(ip_address(src)), "ip_dst": int(ip_address(dst))}
            assert selects(flows, packet) == MATCHES[match](*sets, src, dst), (sets, src, dst)


def test_flows_are_removed_when_their_address_set_changes_from_ipv4_to_ipv6():
    db = network("ip4.src == $a")
    give(db, "a", ADDRESSES)
    flows = {rule for rule in take_rules(db).gained if rule.priority == PRIORITY}
    give(db, "a", ("fd00::1", "fd00::2", "fd00::/64"))
    gained, lost = take_rules(db)
    assert (gained, set(lost), len(flows)) == ((), flows, len(ADDRESSES))


@pytest.mark.parametrize(
    ("field", "form"), [("ip4.src", "10.0.0.{}"), ("ip6.dst", "fd00::{}/128"), ("eth.src", "02:00:00:00:00:{:02x}")]
)
def test_new_address_set_member_adds_one_flow_without_recompiling_the_set(field, form):
    db = network(f"{field} == $a && reg0 == {{80, 443}}")
    give(db, "a", map(form.format, range(200)))
    take_rules(db)
    give(db, "a", map(form.format, range(201)))
    changes = []
    assert lines_run(lambda: changes.extend(take_rules(db))) < 10 * 200
    assert [len(rules) for rules in changes] == [1, 0]
