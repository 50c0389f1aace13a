"""Megaflow dumps, and pasting their lines into other commands of pyovn and of Open vSwitch."""

from __future__ import annotations

import re
from contextlib import contextmanager, suppress
from pathlib import Path
from random import Random

import pytest

from pyovn.openflow import message as of
from pyovn.vswitch.commands.command import CommandRefused
from pyovn.vswitch.effects import Datagram
from pyovn.vswitch.text.normalize import normalize_actions
from pyovn.vswitch.tunnel.encap import encode_geneve
from tests.vswitch.board import Board, make_board, udp
from tests.vswitch.management import ask
from tests.vswitch.reference import reference

FRAME = udp("10.0.0.1", "10.0.0.2", 1, 53)
RULES = (
    "in_port=1,udp,tp_dst=53,cookie=7 actions=load:3->reg0[],ct(table=1,zone=5)",
    "table=1,ip,reg0=3,ct_state=+new+trk actions=resubmit(,2),3",
    "table=2,ip actions=dec_ttl,2",
    "in_port=2,dl_vlan=5,ip,nw_dst=10.0.0.0/8 actions=strip_vlan,mod_dl_dst:02:00:00:00:00:09,1",
    "in_port=3,mpls,mpls_label=1 actions=pop_mpls:0x800,1",
)
ARRIVALS = (
    (1, FRAME),
    (2, FRAME[:12] + b"\x81\0\0\5" + FRAME[12:]),
    (3, FRAME[:12] + b"\x88\x47\0\0\x11\x40" + FRAME[14:]),
)


@pytest.fixture
def board() -> Board:
    made = make_board("p1", "p2", "p3")
    made.add(*RULES)
    for number, frame in ARRIVALS * 2:
        made.send(f"p{number}", frame)
    return made


def first_actions(trace: list[str]) -> str:
    return next(line for line in trace if line.startswith("Datapath actions: ")).removeprefix("Datapath actions: ")


@pytest.mark.parametrize("options", [(), ("-m", "--no-names"), ("--names",)])
def test_dumped_megaflow_traces_to_its_actions(board: Board, options: tuple[str, ...]) -> None:
    lines = ask(board, "dpctl/dump-flows", *options)
    assert len(lines) == 4
    for line in lines:
        assert first_actions(ask(board, "ofproto/trace", *options[-1:], line)) == line.partition("actions:")[2]


def test_megaflow_text_is_interchangeable_with_upstream(board: Board, tmp_path: Path) -> None:
    with contextmanager(reference)(tmp_path) as other:
        other.appctl("time/stop")
        other.run("ovs-vsctl", "add-br", "br0", "--", "set", "bridge", "br0", "datapath_type=dummy", "fail_mode=secure")
        for rule in RULES:
            other.run("ovs-ofctl", "add-flow", "br0", rule)
        for name in ("p1", "p2", "p3"):
            other.run("ovs-vsctl", "add-port", "br0", name, "--", "set", "interface", name, "type=dummy")
        for number, frame in ARRIVALS:
            other.appctl("netdev-dummy/receive", f"p{number}", frame.hex())
        for options in (("--names",), ("-m",)):
            theirs = other.appctl("dpctl/dump-flows", *options).splitlines()[1:]
            assert len(theirs) == 4
            for line in theirs:
                assert (
                    first_actions(ask(board, "ofproto/trace", "--names", line))
                    == re.split("actions:|, dp-extra", line)[1]
                )
            for line in ask(board, "dpctl/dump-flows", *options):
                trace = other.appctl(
                    "ofproto/trace", "--names", line[line.index("recirc_id") : line.index(", packets:")]
                )
                assert first_actions(trace.splitlines()) == line.partition("actions:")[2]


def test_tunnel_megaflow_traces_to_its_port_and_option() -> None:
    board = make_board(
        "p1", *((f"t{host}", "geneve", {"remote_ip": f"0.0.0.{host}", "key": "flow"}) for host in (5, 6))
    )
    board.ask(of.TlvTableMod(of.TlvCommand.ADD, (of.TlvMapping(0x102, 0x80, 4, 0),)))
    board.add("in_port={t6},tun_id=3,tun_metadata0=0x10002 actions={p1}".format(**board.numbers()))
    board.switch.receive(None, Datagram(6, 1, 4, 6081, encode_geneve(3, [(0x102, 0x80, b"\0\1\0\2")], FRAME)), 0.0)
    (line,) = ask(board, "dpctl/dump-flows", "--names")
    assert (
        "tunnel(tun_id=0x3,src=0.0.0.6,dst=0.0.0.1,geneve({class=0x102,type=0x80,len=4,0x10002}),flags(+key))" in line
    )
    assert first_actions(ask(board, "ofproto/trace", "--names", line)) == "p1"
    assert ask(board, "ofproto/list-tunnels")[1] == "port 1: t6 (geneve: ::->0.0.0.6, key=flow, legacy_l2, dp port=1)"


def test_trace_indents_a_lookup_if_more_actions_follow_it(board: Board) -> None:
    lines = ask(board, "ofproto/trace", "br0", "in_port=1,udp,tp_dst=53,nw_ttl=9")
    assert lines[-9:-4] == [
        "    resubmit(,2)",
        "     2. ip, priority 32768",
        "            dec_ttl",
        "            output:2",
        "    output:3",
    ]


def test_a_trace_shows_nat_and_conjunctions(board: Board) -> None:
    board.add("table=3,tcp actions=conjunction(1,1/2)", "table=3,ip,nw_dst=1.1.1.1 actions=conjunction(1,2/2)")
    board.add("table=3,conj_id=1 actions=2")
    lines = ask(board, "ofproto/trace-packet-out", "br0", "tcp", "ct(commit,nat(dst=1.1.1.1:80),table=3)")
    assert {
        " Modified flow: nw_src=0.0.0.0,tp_src=0,nw_dst=1.1.1.1,tp_dst=80",
        "     -> conj. tcp",
        "Datapath actions: 2",
    } <= set(lines)


def test_a_trace_names_the_ports_of_conjunctions(board: Board) -> None:
    board.add(
        "table=3,in_port=1 actions=conjunction(1,1/2)",
        "table=3,ip actions=conjunction(1,2/2)",
        "table=3,conj_id=1 actions=2",
    )
    assert "     -> conj. in_port=p1" in ask(
        board, "ofproto/trace-packet-out", "--names", "br0", "in_port=1,ip", "resubmit(,3)"
    )


def test_dump_flows_shows_updated_actions_and_omits_idle_megaflows(board: Board) -> None:
    board.add("in_port=3,mpls,mpls_label=1 actions=pop_mpls:0x800,2")
    (line,) = ask(board, "dpctl/dump-flows", "filter=in_port=p3")
    assert line.endswith("packets:1, bytes:51, used:0.000s, actions:pop_mpls(eth_type=0x800),2")
    board.now += 11
    assert ask(board, "dpctl/dump-flows") == []


def test_megaflow_is_found_by_its_ufid(board: Board) -> None:
    ufid = ask(board, "dpctl/dump-flows", "-m")[0].partition(",")[0]
    assert ask(board, "dpctl/get-flow", ufid) == ask(board, "dpctl/dump-flows")[:1]
    assert ask(board, "ofproto/detrace", ufid)[0].startswith("cookie=0x7, duration=0s, table=0, n_packets=2,")
    ask(board, "dpctl/del-flow", ufid)
    with pytest.raises(CommandRefused, match="no megaflow"):
        ask(board, "dpctl/get-flow", ufid)


def test_disable_megaflows_makes_datapath_flows_match_every_field(board: Board) -> None:
    ask(board, "upcall/disable-megaflows")
    board.send("p2", FRAME)
    assert (
        "ipv4(src=10.0.0.1,dst=10.0.0.2,proto=17,tos=0,ttl=64,frag=no),udp(src=1,dst=53)"
        in ask(board, "dpctl/dump-flows")[0]
    )


def test_normalize_actions_gives_equivalent_action_lists_the_same_text() -> None:
    lists = ("2,a,push_vlan(vid=1,pcp=0),4", "push_vlan(vid=1,pcp=0),4,pop_vlan,3,2")
    forms = [normalize_actions("in_port(1)", text, {"a": 3}) for text in lists]
    assert forms == ["input flow: in_port(1)\nno vlan: no mpls: 2,3\nvlan(vid=1,pcp=0): no mpls: 4\n"] * 2


def test_tracing_a_dumped_megaflow_restores_the_tunnel_key_set_before_recirculation(board: Board) -> None:
    board.add("in_port=2,udp actions=set_tunnel:6,ct(table=4)", "table=4,tun_id=6 actions=3")
    board.send("p2", FRAME)
    assert first_actions(ask(board, "ofproto/trace", ask(board, "dpctl/dump-flows")[-1])) == "3"


def test_corrupted_dump_line_is_either_traced_or_refused(board: Board) -> None:
    chance = Random(1)
    lines = ask(board, "dpctl/dump-flows", "-m")
    traced = 0
    endings = (
        ",ipv4(proto=1),tcp(src=999)",
        ",eth_type(0x86dd),ipv6(proto=58),udp(dst=999)",
        ",tunnel(geneve({class=1,type=1,len=0}))",
    )
    for _ in range(300):
        words = re.split(r"(\w+)", chance.choice(lines).partition(", packets")[0] + chance.choice(endings))
        words[chance.randrange(len(words))] = chance.choice(("", "(", "0", "-1", "255", "0x8100", "9" * 30, *words))
        with suppress(CommandRefused):
            traced += bool(ask(board, "ofproto/trace", "".join(words), "--generate"))
    assert 10 < traced < 290
