"""The caches of the flow parser change no result: they hold neither names, nor positions, nor anything of another
flow's match.
"""

from __future__ import annotations

import random

import pytest

from pyovn.openflow.action import Output
from pyovn.openflow.messages.flow_mods import FlowCommand
from pyovn.openflow.ports import TABLE_NAMES
from pyovn.openflow.text import flow_parse
from pyovn.openflow.text.flow_parse import parse_flow

WORDS = """
ip ipv6 tcp udp6 icmp6 arp eth dl_type=0x86dd nw_proto=6 nw_dst=10.0.0.0/8 nw_src=1.2.3.4/255.0.255.0 ipv6_dst=::1 tp_dst=80 tp_src=0/0
reg0=1 reg0=0/0 reg0=* reg0[0..3]=5 xxreg0=0x1/0x1 reg3=2 metadata=1 in_port=1 in_port=eth0 dl_vlan=0xffff dl_vlan=5 dl_vlan_pcp=2
nw_tos=4 nw_ecn=1 tun_ttl=3 packet_type=(1,0x800) table=1 table=255 priority=5 priority=x cookie=1 cookie=2/3 send_flow_rem reset_counts
importance=2 out_port=1 out_group=2 duration=1.5s nonsense
"""  # noqa: E501


def outcome(text, command=FlowCommand.ADD, names=None):
    try:
        return parse_flow(text, command, names)
    except ValueError as error:
        return str(error), error.offset


@pytest.mark.parametrize("command", FlowCommand)
def test_cached_words_give_the_same_flow_as_reading_them_in_order(command, monkeypatch):
    chance = random.Random(command)
    tail = " actions=drop" * (command < FlowCommand.DELETE)
    lines = [
        chance.choice([",", " ", ", ", "\t"]).join(chance.sample(WORDS.split(), chance.randrange(6))) + tail
        for _ in range(2000)
    ]
    found = [outcome(line, command, {7: "eth0"}) for line in lines]
    monkeypatch.setattr(flow_parse, "_read_head_quickly", lambda head, command: None)
    assert found == [outcome(line, command, {7: "eth0"}) for line in lines]


def test_names_are_looked_up_for_each_switch():
    line = "ip,in_port=eth0,actions=clone(output:eth0),ct(table=next)"
    for number in (1, 2):
        flow, _ = parse_flow(line, names={number: "eth0", TABLE_NAMES + number: "next"})
        assert (flow.match.terms[0][1], flow.actions[0].actions, flow.actions[1].table) == (
            number,
            (Output(number),),
            number,
        )
    assert outcome(line) == ("eth0: invalid or unknown port for in_port", 3)


@pytest.mark.parametrize(
    ("good", "bad", "actions"),
    [
        ("ip", "ipv6", "ct(nat(dst=10.0.0.1))"),
        ("table=1", "table=2", "goto_table:2"),
        ("tcp", "tcp,nw_frag=later", "set_field:1->tcp_dst"),
        ("ip,ct_state=+trk", "ip,ct_state=+inv", "ct(commit)"),
        ("icmp6,icmp_type=135", "icmp6,icmp_type=1", "set_field:::1->nd_target"),
    ],
)
def test_same_actions_are_checked_against_each_match(good, bad, actions):
    parse_flow(f"{good},actions={actions}")
    assert outcome(f"{bad},actions={actions}")[0].startswith("actions are invalid with specified match")


@pytest.mark.parametrize("head", ["", "ip,", "priority=1,ip,"])
def test_error_in_the_actions_has_its_position_in_the_line(head):
    assert outcome(f"{head}actions=1,nonsense") == ("unknown action nonsense", len(head) + 10)
