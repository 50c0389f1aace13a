"""Tests of `ofproto/trace` and of the commands that dump the switch's state."""

from __future__ import annotations

import pytest

from pyovn.vswitch.commands.command import CommandRefused
from tests.vswitch.board import Board, make_board, parse_rule, udp
from tests.vswitch.traces import ask

RULES = """
    priority=5,ip,cookie=0x77 actions=load:1->NXM_NX_REG0[],ct(table=1,zone=5)
    table=1,ct_state=+new+trk,ip actions=ct(commit,zone=5),resubmit(,2)
    table=1,ct_state=+est+trk,ip actions=resubmit(,2)
    table=2,in_port=1 actions=dec_ttl,output:2
    table=2,in_port=2 actions=drop
"""


@pytest.fixture
def board() -> Board:
    made = make_board("p1", "p2")
    made.ask(*(parse_rule(line) for line in RULES.strip().splitlines()))
    return made


def test_trace_shows_every_lookup(board: Board) -> None:
    text = ask(board, "ofproto/trace", "br0", "in_port=1,udp,nw_src=10.0.0.1,nw_ttl=64")
    for line in (
        'bridge("br0")',
        " 0. ip, priority 5, cookie 0x77",
        "    ct(table=1,zone=5)",
        " 1. ct_state=+new+trk,ip, priority 32768",
        " 2. in_port=1, priority 32768",
        "    dec_ttl",
        "    output:2",
    ):
        assert line in text.splitlines()
    assert "resume conntrack with default ct_state=trk|new (use --ct-next to customize)" in text
    assert text.splitlines()[-1] == "Datapath actions: ct(commit,zone=5),set(ipv4(ttl=63)),2"


def test_ct_next_option_sets_the_conntrack_state_in_a_trace(board: Board) -> None:
    text = ask(board, "ofproto/trace", "br0", "in_port=2,udp", "--ct-next=trk,est")
    assert " 1. ct_state=+est+trk,ip, priority 32768" in text and text.splitlines()[-1] == "Datapath actions: drop"


def test_trace_has_no_side_effects(board: Board) -> None:
    ask(board, "ofproto/trace", "br0", "in_port=1,udp,nw_ttl=64")
    assert not board.switch.userspace.conntrack.by_key and not board.switch.take()
    assert "n_packets=0" in ask(board, "bridge/dump-flows", "br0")


WRONG = [
    (["br9", "in_port=1"], "br9: unknown bridge"),
    (["in_port=1"], "or the bridge name was omitted"),
    (["br0", "bogus"], "Bad openflow flow syntax: bogus"),
    (["br0", "ip,tp_dst=80"], "prerequisites not met for setting tp_dst=80"),
    (["ovs-system", "in_port=1"], "ovs-system: unknown bridge"),
    (["ovs-other", "in_port(1),eth()"], "Cannot find the datapath"),
    (["ovs-system", "in_port(77)"], "no OpenFlow port for datapath port 77"),
    (["br0", "udp", "--ct-next=nonsense"], "nonsense: unknown connection tracking state"),
]


@pytest.mark.parametrize(("arguments", "error"), WRONG)
def test_invalid_trace_arguments_get_an_error(board: Board, arguments: list[str], error: str) -> None:
    with pytest.raises(CommandRefused, match=error):
        ask(board, "ofproto/trace", *arguments)


def test_dpctl_and_dpif_commands_show_conntrack_entries_megaflows_and_ports(board: Board) -> None:
    board.send("p1", udp("10.0.0.1", "10.0.0.2", 1000, 53))
    assert "udp,orig=(src=10.0.0.1,dst=10.0.0.2,sport=1000,dport=53),reply=(src=10.0.0.2," in ask(
        board, "dpctl/dump-conntrack", "zone=5"
    )
    assert ask(board, "dpctl/dump-conntrack", "zone=6") == ""
    first = (
        "recirc_id(0),in_port(1),eth(),eth_type(0x0800),ipv4(frag=no), packets:0, bytes:0, used:never, "
        "actions:ct(zone=5),recirc(0x1)"
    )
    assert first in ask(board, "dpif/dump-flows", "br0")
    assert "recirc_id(0x1),in_port(p1),ct_state(+new+trk)," in ask(board, "dpctl/dump-flows", "--names")
    assert ask(board, "dpif/show").splitlines()[1:3] == ["  br0:", "    p1 1/1: (dummy)"]
    assert "  port 2: p2 (dummy)" in ask(board, "dpctl/show").splitlines()
    ask(board, "dpctl/flush-conntrack")
    assert ask(board, "dpctl/dump-conntrack") == ""


KEY = (
    "in_port(1),eth(src=02:00:00:00:00:02,dst=02:00:00:00:00:04),eth_type(0x0800),ipv4(src=10.0.0.1,proto=17,ttl=64),"
    "udp(src=1,dst=2)"
)


def test_trace_accepts_a_flow_key_in_datapath_syntax(board: Board) -> None:
    """The expected output is that of Open vSwitch 3.7."""
    board.ask(
        parse_rule(
            "table=0,priority=9,in_port=1,udp actions=dec_ttl,set_field:1.2.3.4->ip_src,output:2,"
            "mod_vlan_vid:7,output:2"
        ),
        parse_rule("table=0,priority=9,in_port=2 actions=set_field:02:00:00:00:00:09->eth_dst,output:1"),
    )
    lines = ask(board, "ofproto/trace", "ovs-system", KEY).splitlines()
    assert lines[-2] == "Megaflow: recirc_id=0,eth,udp,in_port=1,nw_src=10.0.0.1,nw_ttl=64,nw_frag=no"
    assert lines[-1] == "Datapath actions: set(ipv4(src=1.2.3.4,ttl=63)),2,push_vlan(vid=7,pcp=0),2"
    named = ask(board, "ofproto/trace", "--names", KEY).splitlines()
    assert named[-1].endswith("p2") and "    output:p2" in named
    assert (
        ask(board, "ofproto/trace", "br0", "in_port=2").splitlines()[-1]
        == "Datapath actions: set(eth(dst=02:00:00:00:00:09)),1"
    )


def test_trace_learns_the_source_mac_only_with_the_generate_option(board: Board) -> None:
    board.ask(parse_rule("table=0,priority=9,in_port=1 actions=NORMAL"))
    ask(board, "ofproto/trace", "br0", "in_port=1,dl_src=02:00:00:00:00:02")
    assert len(ask(board, "fdb/show", "br0").splitlines()) == 1
    ask(board, "ofproto/trace", "br0", "in_port=1,dl_src=02:00:00:00:00:02", "-generate")
    assert ask(board, "fdb/show", "br0").splitlines()[1].split() == ["1", "0", "02:00:00:00:00:02", "0"]


@pytest.mark.parametrize(("length", "source"), [(20, "02:00:00:00:00:01"), (1000, "02:00:00:00:00:02")])
def test_traced_frame_has_side_effects_after_recirculation(length: int, source: str) -> None:
    board = make_board("p1", "p2")
    board.add(
        "ip actions=ct(table=1)",
        f"table=1 actions=check_pkt_larger({length})->NXM_NX_REG0[0],resubmit(,2)",
        "table=2,reg0=1 actions=mod_dl_src:02:00:00:00:00:01,NORMAL",
        "table=2,reg0=0 actions=mod_dl_src:02:00:00:00:00:02,NORMAL",
    )
    ask(board, "ofproto/trace", "br0", "in_port=1", udp("10.0.0.1", "10.0.0.2", 1, 2).hex())
    assert [line.split()[2] for line in ask(board, "fdb/show", "br0").splitlines()[1:]] == [source]


def test_traced_megaflow_matches_ecn_for_tunnels_and_omits_an_absent_vlan_tag() -> None:
    board = make_board("p1", ("t", "geneve", {"remote_ip": "192.0.2.2"}))
    board.ask(parse_rule("priority=9,vlan_tci=0x1000/0x1000 actions=drop"), parse_rule("priority=8 actions=output:1"))
    lines = ask(board, "ofproto/trace", "br0", "in_port=2,udp").splitlines()
    assert lines[-2] == "Megaflow: recirc_id=0,eth,ip,in_port=2,nw_ecn=0,nw_frag=no"


def test_memory_show_counts_sessions_ports_and_flows(board: Board) -> None:
    assert ask(board, "memory/show") == "ofconns:1 ports:2 rules:5"
