"""Tests of the management commands. The expected output is that of Open vSwitch 3.7."""

from __future__ import annotations

import pytest

from pyovn.core.coverage import counter
from pyovn.ovsdb.operation import EVERY, Insert, Mutate, Mutation, Named, Update
from pyovn.schemas import vswitch as db
from pyovn.vswitch.commands import refused
from pyovn.vswitch.commands.command import CommandRefused
from pyovn.vswitch.commands.contents import COMMANDS
from tests.vswitch.board import Board, icmp, make_board, parse_rule, tcp, udp
from tests.vswitch.management import ANSWERS, ask


@pytest.fixture
def board() -> Board:
    made = make_board("p1", "p2")
    made.ask(
        parse_rule("ip actions=ct(commit,zone=5,exec(load:7->NXM_NX_CT_MARK[])),NORMAL"),
        parse_rule("priority=1 actions=NORMAL"),
    )
    made.send("p1", udp("10.0.0.1", "10.0.0.2", 1000, 53))
    made.send("p1", tcp("10.0.0.1", "10.0.0.2", 1000, 80, 2))
    made.send("p1", tcp("10.0.0.1", "10.0.0.2", 1001, 80, 2))
    return made


def test_dump_conntrack_and_ct_stats_show_print_the_connections(board: Board) -> None:
    ends = "orig=(src=10.0.0.1,dst=10.0.0.2,sport=1000,dport=80),reply=(src=10.0.0.2,dst=10.0.0.1,sport=80,dport=1000)"
    assert f"tcp,{ends},zone=5,mark=7,protoinfo=(state=SYN_SENT)" in ask(board, "dpctl/dump-conntrack")
    board.now += 4.5
    states = "protoinfo=(state_orig=SYN_SENT,state_reply=SYN_SENT)"
    assert f"tcp,{ends},zone=5,status=CONFIRMED,timeout=115,mark=7,{states}" in ask(
        board, "dpctl/dump-conntrack", "-m", "-s"
    )
    assert ask(board, "dpctl/ct-stats-show") == ["Connections Stats:", "    Total: 3", "  TCP: 2", "  UDP: 1"]


def test_a_connection_is_assured_after_its_handshake() -> None:
    board = make_board("p1", "p2")
    board.ask(parse_rule("ip actions=ct(commit,nat(dst=10.0.0.3)),NORMAL"))
    request = ("10.0.0.1", "10.0.0.2", 1000, 80)
    answer = ("10.0.0.3", "10.0.0.1", 80, 1000)
    steps = ("p1", tcp(*request, 2), "CONFIRMED"), ("p2", tcp(*answer, 18), "SEEN_REPLY|CONFIRMED")
    for port, frame, status in (*steps, ("p1", tcp(*request, 16), "SEEN_REPLY|ASSURED|CONFIRMED")):
        board.send(port, frame)
        (line,) = ask(board, "dpctl/dump-conntrack", "-m")
        assert f",status={status}|DST_NAT," in line


FLUSHES = [
    ((), 0),
    (("zone=5",), 0),
    (("zone=6",), 3),
    (("mark=7/7",), 0),
    (("mark=8",), 3),
    (("labels=1",), 3),
    (("ct_nw_proto=6",), 1),
    (("zone=5", "ct_nw_src=10.0.0.1,ct_nw_dst=10.0.0.2,ct_nw_proto=6,ct_tp_src=1000,ct_tp_dst=80"), 2),
    (("zone=5", "ct_nw_src=10.0.0.2,ct_nw_dst=10.0.0.1,ct_nw_proto=6,ct_tp_src=80,ct_tp_dst=1000"), 2),
    (("zone=5", "ct_nw_src=10.0.0.2,ct_nw_dst=10.0.0.1,ct_nw_proto=6,ct_tp_src=80"), 3),
    (("ct_tp_dst=53", "ct_tp_dst=1000"), 2),
    (("", "ct_nw_src=10.0.0.9"), 3),
    (("ovs-system", "ct_ipv6_src=::1"), 3),
]


@pytest.mark.parametrize(("words", "left"), FLUSHES)
def test_only_matching_connections_are_flushed(board: Board, words: tuple[str, ...], left: int) -> None:
    ask(board, "dpctl/flush-conntrack", *words)
    assert ask(board, "dpctl/ct-get-nconns") == [str(left)]


def test_flush_by_port_keeps_icmp_connections(board: Board) -> None:
    board.send("p1", icmp("10.0.0.1", "10.0.0.2", 8))
    ask(board, "dpctl/flush-conntrack", "ct_tp_dst=53")
    assert ask(board, "dpctl/ct-stats-show")[2:] == ["  TCP: 2", "  ICMP: 1"]


def test_a_reply_tuple_of_zeros_does_not_limit_an_icmp_flush(board: Board) -> None:
    board.send("p1", icmp("10.0.0.1", "10.0.0.2", 8))
    ask(board, "dpctl/flush-conntrack", "ct_nw_proto=1,icmp_type=8", "icmp_id=0,icmp_type=0,icmp_code=0")
    assert ask(board, "dpctl/ct-get-nconns") == ["3"]


WRONG = [
    ("dpctl/flush-conntrack", ("bogus=1",), "invalid conntrack tuple field: bogus"),
    ("dpctl/flush-conntrack", ("ct_nw_src=10.0.0.1,ct_ipv6_dst=::1",), "the L3 protocol does not match ::1"),
    ("dpctl/flush-conntrack", ("zone=x",), "failed to parse zone"),
    ("dpctl/flush-conntrack", ("ct_nw_src",), "field ct_nw_src missing value"),
    ("dpctl/flush-conntrack", ("ct_nw_src=x",), "failed to parse field ct_nw_src"),
    ("dpctl/ct-set-limits", ("zone=0",), "failed to parse zone limit"),
    ("dpctl/ct-set-maxconns", ("many",), "maxconns missing or malformed"),
    ("dpctl/dump-flows", ("ovs-other",), "datapath not found"),
    ("fdb/add", ("br0", "p9", "0", "50:54:00:00:01:01"), "no such port"),
    ("fdb/add", ("br0", "p1", "0", "50:54"), "bad MAC address"),
    ("fdb/del", ("br0", "0", "50:54:00:00:01:02"), "could not find static mac entry"),
    ("dpif/set-dp-features", ("br0", "nonsense", "true"), "Unexpected support field"),
    ("ovs/route/show", (), "kernel"),
    ("mdb/show", ("br0",), "multicast snooping is disabled"),
]


@pytest.mark.parametrize(("name", "words", "problem"), WRONG)
def test_invalid_arguments_get_an_error_and_change_nothing(
    board: Board, name: str, words: tuple[str, ...], problem: str
) -> None:
    with pytest.raises(CommandRefused, match=problem):
        ask(board, name, *words)
    assert ask(board, "dpctl/ct-get-nconns") == ["3"]


def test_zone_limit_blocks_new_connections_until_it_is_deleted(board: Board) -> None:
    ask(board, "dpctl/ct-set-limits", "default=10", "zone=5,limit=3", "zone=1,limit=15")
    assert ask(board, "dpctl/ct-get-limits") == [
        "default limit=10",
        "zone=1,limit=15,count=0",
        "zone=5,limit=3,count=3",
    ]
    board.send("p1", udp("10.0.0.1", "10.0.0.2", 1001, 53))
    assert ask(board, "dpctl/ct-get-nconns") == ["3"]
    ask(board, "dpctl/ct-del-limits", "zone=")
    assert ask(board, "dpctl/ct-get-limits", "zone=,") == ask(board, "dpctl/ct-get-limits")
    ask(board, "dpctl/ct-del-limits", "zone=5")
    board.send("p1", udp("10.0.0.1", "10.0.0.2", 1002, 53))
    assert ask(board, "dpctl/ct-get-nconns") == ["4"]


def test_database_sets_timeouts_and_zone_limits(board: Board) -> None:
    rows = [
        Insert(db.CTTimeoutPolicy, {"timeouts": {"udp_first": 1, "tcp_syn_sent": 7}}, "policy"),
        Insert(db.CTZone, {"timeout_policy": Named("policy"), "limit": 5}, "zone"),
        Insert(db.Datapath, {"datapath_version": "1", "ct_zones": {5: Named("zone")}}, "datapath"),
        Update(db.OpenvSwitch, EVERY, {"datapaths": {"system": Named("datapath")}}),
    ]
    board.transact(*rows)
    for port in range(1002, 1009):
        board.send("p1", udp("10.0.0.1", "10.0.0.2", port, 53))
    assert ask(board, "dpctl/ct-get-limits") == ["default limit=0", "zone=5,limit=5,count=5"]
    lines = ask(board, "dpctl/dump-conntrack", "-s")
    assert sorted(line.partition("timeout=")[2].partition(",")[0] for line in lines) == ["1", "1", "120", "120", "30"]
    board.transact(Mutate(db.Datapath, EVERY, [Mutation("ct_zones", "delete", (5,))]))
    assert ask(board, "dpctl/ct-get-limits") == ["default limit=0"]


@pytest.mark.parametrize(
    "words",
    [
        "ct-set-limits zone=6,limit=1 zone=5,limit=1",
        "ct-set-limits default=1",
        "ct-del-limits zone=7,5",
        "ct-del-limits default",
    ],
)
def test_dpctl_cannot_change_a_limit_that_the_database_sets(board, words):
    board.transact(
        Insert(db.CTZone, {"limit": 5}, "zone"),
        Insert(
            db.Datapath,
            {"datapath_version": "1", "ct_zones": {5: Named("zone")}, "ct_zone_default_limit": 9},
            "datapath",
        ),
        Update(db.OpenvSwitch, EVERY, {"datapaths": {"system": Named("datapath")}}),
    )
    ask(board, "dpctl/ct-set-limits", "zone=7,limit=2")
    with pytest.raises(CommandRefused, match="the database sets"):
        ask(board, *f"dpctl/{words}".split())
    assert ask(board, "dpctl/ct-get-limits") == ["default limit=9", "zone=5,limit=5,count=3", "zone=7,limit=2,count=0"]


def test_static_mac_addresses_survive_aging_and_flush(board: Board) -> None:
    ask(board, "fdb/add", "br0", "p2", "0", "02:00:00:00:00:04")
    assert "    2     0  02:00:00:00:00:04  static" in ask(board, "fdb/show", "br0")
    assert [name for name, _ in board.send("p1", udp("10.0.0.1", "10.0.0.2", 1, 1))] == ["p2"]
    board.now += 1000
    board.settle()
    ask(board, "fdb/flush", "br0")
    assert len(ask(board, "fdb/show", "br0")) == 2
    assert "  Total number of learned MAC entries     : 1" in ask(board, "fdb/stats-show", "br0")


def test_dump_flows_prints_the_vlan_tag_of_a_megaflow(board: Board) -> None:
    frame = udp("10.0.0.1", "10.0.0.2", 1000, 53)
    board.send("p1", frame[:12] + b"\x81\x00\x00\x07" + frame[12:])
    known = "recirc_id(0),in_port(1),eth(src=00:00:00:00:00:02,dst=00:00:00:00:00:04),eth_type(0x8100),vlan(vid=7),"
    assert any(
        line.startswith(f"{known}encap(eth_type(0x0800),ipv4(frag=no)), ") for line in ask(board, "dpctl/dump-flows")
    )


def test_fdb_show_supports_json(board: Board) -> None:
    assert ANSWERS["fdb/show"].answer(board.switch, ["br0"], 7.0).value == [
        {"port": 1, "vlan": 0, "mac": "00:00:00:00:00:02", "age": 7}
    ]


def test_coverage_counters_count_reconfigurations_openflow_messages_and_translations() -> None:
    names = ("bridge_reconfigure", "ofproto_recv_openflow", "xlate_actions")
    before = [counter(name).count for name in names]
    board = make_board("p1", "p2")
    board.add("actions=2")
    board.send("p1", udp("10.0.0.1", "10.0.0.2", 1, 2))
    configured, received, translated = (counter(name).count - old for name, old in zip(names, before))
    assert configured > 0 and (received, translated) == (2, 1)


WITH_DATAPATH = [
    "dump-conntrack", "flush-conntrack", "flush-conntrack zone=5", "ct-stats-show", "ct-get-maxconns",
    "ct-set-maxconns 10", "ct-get-nconns", "ct-get-sweep-interval", "ct-set-sweep-interval 100", "ct-get-tcp-seq-chk",
    "ct-enable-tcp-seq-chk", "ct-disable-tcp-seq-chk", "ct-get-limits", "ct-set-limits default=1",
    "ct-del-limits default", "ipf-get-status -m", "ipf-set-enabled v4", "ipf-set-disabled v4",
    "ipf-set-min-frag v4 400", "ipf-set-max-nfrags 3", "dump-flows", "del-flows", "show", "get-flow UFID",
    "del-flow UFID",
]  # fmt: skip


@pytest.mark.parametrize("line", WITH_DATAPATH)
def test_dpctl_commands_accept_only_a_datapath_that_exists(board: Board, line: str) -> None:
    ufid = ask(board, "dpctl/dump-flows", "-m")[0].split(",")[0]
    name, *words = line.replace("UFID", ufid).split()
    with pytest.raises(CommandRefused, match=r"datapath not found|no-such-datapath|invalid zone|zone limit"):
        ask(board, f"dpctl/{name}", "no-such-datapath", *words)
    ask(board, f"dpctl/{name}", "system@ovs-system", *words)


def test_every_dpctl_command_with_a_datapath_argument_is_tested() -> None:
    assert {
        each.name
        for each in COMMANDS
        if "[dp" in each.usage and each.name.startswith("dpctl/") and each not in refused.COMMANDS
    } == {f"dpctl/{line.split()[0]}" for line in WITH_DATAPATH}
