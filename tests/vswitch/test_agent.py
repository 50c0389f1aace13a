"""Tests of OpenFlow sessions: flows, groups, meters and bundles as a controller sees them."""

from __future__ import annotations

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pyovn.core.value import replace
from pyovn.openflow import ports as of
from pyovn.openflow.action import Controller, Ct, DecTtl, GotoTable, Group, Meter, Note, Output, Resubmit, set_field
from pyovn.openflow.fields import FIELDS
from pyovn.openflow.message import (
    AggregateReply,
    AggregateRequest,
    Band,
    BarrierReply,
    BarrierRequest,
    Bucket,
    BundleAdd,
    BundleControl,
    BundleKind,
    CtFlushZone,
    Error,
    FlowCommand,
    FlowFlag,
    FlowMod,
    FlowRemoved,
    FlowStatsReply,
    FlowStatsRequest,
    GetConfigReply,
    GetConfigRequest,
    GroupCommand,
    GroupMod,
    GroupType,
    Message,
    MeterCommand,
    MeterFlag,
    MeterMod,
    PacketIn,
    PacketInReason,
    PacketOut,
    RemovedReason,
    Resume,
    Role,
    RoleReply,
    RoleRequest,
    SetConfig,
    SetControllerId,
    TlvCommand,
    TlvMapping,
    TlvTableMod,
)
from pyovn.openflow.text.match_text import format_match, parse_match
from pyovn.packet import slot
from pyovn.vswitch.effects import Transmit
from pyovn.vswitch.sessions.dispatch import MAX_PACKETS
from tests.vswitch.board import Board, make_board, udp

FRAME = udp("10.0.0.1", "10.0.0.2", 1000, 53)


def rule(
    match: str,
    priority: int = 100,
    table: int = 0,
    cookie: int = 0,
    command: FlowCommand = FlowCommand.ADD,
    **more: int,
) -> FlowMod:
    return FlowMod(parse_match(match), (Output(2),), command, table, priority, cookie, **more)


def rules(board: Board) -> list[str]:
    """The dumped flows, one line each, sorted by table and priority."""
    lines = []
    for reply in board.ask(FlowStatsRequest()):
        assert isinstance(reply, FlowStatsReply)
        lines += [f"{flow.table} {format_match(flow.match, flow.priority)} {len(flow.actions)}" for flow in reply.flows]
    return lines


START = [
    rule("tcp,tcp_dst=80", 30, cookie=1),
    rule("tcp", 20, cookie=2),
    rule("ip", 10, cookie=0x101),
    rule("arp", 10, 1, cookie=4),
]
EVERYTHING = ["0 priority=30,tcp,tp_dst=80 1", "0 priority=20,tcp 1", "0 priority=10,ip 1", "1 priority=10,arp 1"]
DELETE = FlowCommand.DELETE
DELETE_STRICT = FlowCommand.DELETE_STRICT
COMMANDS = [
    # Each case: a command, and the positions of the flows in START that remain after it.
    (rule("", command=DELETE, table=255), []),
    (rule("tcp", command=DELETE), [2, 3]),
    (rule("tcp", 20, command=DELETE_STRICT), [0, 2, 3]),
    (rule("tcp", 21, command=DELETE_STRICT), [0, 1, 2, 3]),
    (rule("", command=DELETE, table=1), [0, 1, 2]),
    (rule("", command=DELETE, table=255, cookie=2, cookie_mask=0xFFFFFFFFFFFFFFFF), [0, 2, 3]),
    (rule("", command=DELETE, table=255, cookie=1, cookie_mask=0xFF), [1, 3]),
    (rule("", command=DELETE, table=255, out_port=9), [0, 1, 2, 3]),
    (rule("", command=DELETE, table=255, out_port=2), []),
]


@pytest.mark.parametrize(("command", "left"), COMMANDS)
def test_flow_mod_delete_removes_the_matching_flows(command: FlowMod, left: list[int]) -> None:
    board = make_board("p1", "p2")
    assert board.ask(*START, command) == []
    assert rules(board) == [EVERYTHING[at] for at in left]


def test_flow_mod_modify_changes_actions_and_keeps_counters() -> None:
    board = make_board("p1", "p2", "p3")
    board.ask(rule("ip", 10))
    assert board.send("p1", FRAME) == [("p2", FRAME)]
    board.ask(FlowMod(parse_match("ip"), (Output(3),), FlowCommand.MODIFY))
    assert board.send("p1", FRAME) == [("p3", FRAME)]
    (reply,) = board.ask(AggregateRequest())
    assert reply == AggregateReply(2, 2 * len(FRAME), 1)


ERRORS = [
    (rule("ip", flags=FlowFlag.CHECK_OVERLAP, priority=20), Error(5, 3)),
    (rule("ip", table=254), Error(1, 5)),
    (rule("ip", table=255), Error(5, 2)),
    (FlowMod(actions=(Group(9),)), Error(2, 9)),
    *((FlowMod(table=5, actions=(GotoTable(table),)), Error(3, 2)) for table in (0, 5, 254)),
    (GroupMod(GroupCommand.MODIFY, 9), Error(6, 8)),
    (GroupMod(GroupCommand.ADD, 1, GroupType.INDIRECT), Error(6, 1)),
    (MeterMod(MeterCommand.MODIFY, 9), Error(12, 3)),
    (BundleControl(9, BundleKind.COMMIT_REQUEST), Error(17, 2)),
]


@pytest.mark.parametrize(("message", "error"), ERRORS)
def test_refused_openflow_request_leaves_the_flow_tables_unchanged(message: Message, error: Error) -> None:
    board = make_board("p1", "p2")
    board.ask(*START)
    assert board.ask(message) == [error]
    assert rules(board) == EVERYTHING


def bundle(*messages: FlowMod | GroupMod) -> list[Message]:
    return [
        BundleControl(1, BundleKind.OPEN_REQUEST),
        *(BundleAdd(1, message) for message in messages),
        BundleControl(1, BundleKind.CLOSE_REQUEST),
        BundleControl(1, BundleKind.COMMIT_REQUEST),
    ]


STEPS: list[FlowMod | GroupMod] = [
    rule("udp", 7),
    rule("tcp", 20),
    rule("", command=DELETE, table=255),
    rule("ip", 10, command=DELETE_STRICT),
    FlowMod(parse_match("tcp"), (Output(1), Note(b"x")), FlowCommand.MODIFY),
    GroupMod(GroupCommand.ADD, 5, buckets=(Bucket((Output(1),)),)),
    GroupMod(GroupCommand.DELETE, 3),
    FlowMod(parse_match("tcp"), (Group(3),), priority=20),
]
WRONG = FlowMod(actions=(Group(99),))


def check_rollback(steps: list[FlowMod | GroupMod], at: int) -> None:
    """Check that a bundle changes nothing if a failing message is inserted at position `at`."""
    board = make_board("p1", "p2")
    board.ask(
        *START, GroupMod(GroupCommand.ADD, 3, buckets=(Bucket((Output(1),)),)), FlowMod(actions=(Group(3),), table=2)
    )
    before = rules(board)
    groups = set(board.switch.ofproto.bridges["br0"].groups)
    answers = board.ask(*bundle(*steps[:at], WRONG, *steps[at:]))
    assert any(isinstance(answer, Error) and (answer.type, answer.code) == (17, 13) for answer in answers)
    assert rules(board) == before and set(board.switch.ofproto.bridges["br0"].groups) == groups


@pytest.mark.parametrize("at", range(len(STEPS) + 1))
def test_bundle_is_rolled_back_whichever_message_fails(at: int) -> None:
    check_rollback(STEPS, at)
    check_rollback(STEPS[::-1], at)


@settings(max_examples=60, deadline=None)
@given(st.lists(st.sampled_from(STEPS), max_size=6), st.data())
def test_random_bundle_that_fails_is_rolled_back_completely(
    steps: list[FlowMod | GroupMod], data: st.DataObject
) -> None:
    check_rollback(steps, data.draw(st.integers(0, len(steps))))


def test_bundle_takes_effect_atomically() -> None:
    board = make_board("p1", "p2")
    board.ask(*bundle(rule("ip", 10))[:-1])
    assert rules(board) == [] and board.send("p1", FRAME) == []
    board.ask(BundleControl(1, BundleKind.COMMIT_REQUEST))
    assert board.send("p1", FRAME) == [("p2", FRAME)]


def test_expired_flows_send_flow_removed() -> None:
    board = make_board("p1", "p2")
    board.ask(
        SetConfig(0, 128),
        rule("ip", 10, idle_timeout=10, flags=FlowFlag.SEND_FLOW_REM),
        rule("arp", 5, hard_timeout=20),
    )
    board.now = 8.0
    board.send("p1", FRAME)
    board.now = 15.0
    assert len(rules(board)) == 2
    board.now = 18.5
    (removed,) = board.ask()
    assert isinstance(removed, FlowRemoved)
    assert (removed.reason, removed.packets, removed.duration_s) == (RemovedReason.IDLE_TIMEOUT, 1, 18)
    board.now = 20.0
    assert rules(board) == []


def test_resume_continues_a_paused_packet_at_its_place_in_the_pipeline() -> None:
    board = make_board("p1", "p2")
    punt = Controller(userdata=b"\0\0\0\2", pause=True)
    board.ask(
        SetConfig(0, 0xFFFF),
        FlowMod(actions=(set_field("reg0", 7), Resubmit(table=1), Output(2)), priority=1),
        FlowMod(actions=(punt, Resubmit(table=2)), table=1, cookie=0xABC),
        FlowMod(parse_match("reg0=8"), (set_field("eth_dst", 9),), table=2),
    )
    assert board.send("p1", FRAME) == []
    (message,) = board.ask()
    assert isinstance(message, PacketIn)
    assert (message.data, message.cookie, message.table, message.userdata) == (FRAME, 0xABC, 1, b"\0\0\0\2")
    assert {(at, value) for at, value, _ in message.metadata.terms} == {(slot.IN_PORT, 1), (slot.REG0, 7)}
    board.channel().send(Resume(replace(message, metadata=parse_match("reg0=8,in_port=1"))))
    board.switch.tick(board.now)
    assert [(e.interface, e.frame[:6].hex()) for e in board.switch.take()] == [("p2", "000000000009")]  # type: ignore[union-attr]


def test_resume_with_an_unknown_continuation_is_refused() -> None:
    board = make_board("p1")
    assert board.ask(Resume(PacketIn(FRAME, continuation=bytes(8)))) == [Error(35, 0, b"", 0x2320)]


def test_packet_in_follows_each_sessions_configuration() -> None:
    board = make_board("p1")
    channels = {name: board.switch.open_channel("br0") for name in ("silent", "default", "third")}
    channels["default"].send(SetConfig(0, 128))
    for message in (SetConfig(0, 128), SetControllerId(3)):
        channels["third"].send(message)
    board.ask(FlowMod(actions=(Controller(controller_id=3), Controller(controller_id=0, max_len=20))))
    board.send("p1", FRAME)
    received = {
        name: [m.data for _, m in channel.take() if isinstance(m, PacketIn)] for name, channel in channels.items()
    }
    assert received == {"silent": [], "default": [FRAME[:20]], "third": [FRAME]}


def test_invalid_ttl_packets_go_to_sessions_that_enable_them() -> None:
    board = make_board("p1")
    board.ask(FlowMod(actions=(DecTtl(), Output(2))))
    channel = board.switch.open_channel("br0")
    for flags, expected in ((0, []), (4, [PacketInReason.INVALID_TTL]), (0, [])):
        for message in (SetConfig(flags, 128), GetConfigRequest()):
            channel.send(message)
        board.ask()
        board.send("p1", udp("10.0.0.1", "10.0.0.2", 1000, 53, ttl=1))
        board.ask()
        config, *punts = [message for _, message in channel.take()]
        assert config == GetConfigReply(flags, 128)
        assert [punt.reason for punt in punts if isinstance(punt, PacketIn)] == expected


def test_packet_out_creates_no_megaflow() -> None:
    board = make_board("p1", "p2")
    board.channel().send(PacketOut(FRAME, (set_field("eth_dst", 5), Output(2)), of.CONTROLLER))
    board.switch.tick(0.0)
    (sent,) = board.switch.take()
    assert sent.interface == "p2" and sent.frame[:6] == bytes(5) + b"\5"  # type: ignore[union-attr]
    assert board.switch.ofproto.hits == board.switch.ofproto.misses == 0


def test_packet_outs_are_sent_in_order_and_in_batches() -> None:
    board = make_board("p1", "p2")
    channel = board.channel()
    for number in range(3 * MAX_PACKETS):
        channel.send(PacketOut(FRAME, (set_field("eth_dst", number), Output(2)), of.CONTROLLER))
    channel.send(BarrierRequest())
    sent: list[int] = []
    for _ in range(3):
        assert board.switch.due() <= 0.0 or not sent
        board.switch.tick(0.0)
        part = [
            int.from_bytes(effect.frame[:6], "big") for effect in board.switch.take() if isinstance(effect, Transmit)
        ]
        assert len(part) == MAX_PACKETS
        sent += part
    board.switch.tick(0.0)
    assert sent == list(range(3 * MAX_PACKETS))
    assert [type(message) for _, message in channel.take()] == [BarrierReply]


def test_meter_drops_excess_packets() -> None:
    board = make_board("p1", "p2")
    board.ask(
        MeterMod(MeterCommand.ADD, 1, MeterFlag.PKTPS | MeterFlag.BURST, (Band(2, 3),)),
        FlowMod(actions=(Meter(1), Output(2))),
    )
    assert [len(board.send("p1", FRAME)) for _ in range(5)] == [1, 1, 1, 0, 0]
    board.now = 1.0
    assert [len(board.send("p1", FRAME)) for _ in range(4)] == [1, 1, 0, 0]


def test_select_group_is_stable_per_connection_and_follows_weights() -> None:
    board = make_board("p1", "p2", "p3")
    buckets = (Bucket((Output(2),), weight=100), Bucket((Output(3),), weight=300))
    board.ask(
        GroupMod(GroupCommand.ADD, 7, GroupType.SELECT, buckets, selection_method="dp_hash"),
        FlowMod(actions=(Group(7),)),
    )
    chosen = [board.send("p1", udp("10.0.0.1", "10.0.0.2", port, 53))[0][0] for port in range(1, 401)]
    assert chosen == [board.send("p1", udp("10.0.0.1", "10.0.0.2", port, 53))[0][0] for port in range(1, 401)]
    assert 60 < chosen.count("p2") < 140


@pytest.mark.parametrize(("names", "ways"), [("tcp_src,udp_src,sctp_src", 2), ("tcp_src", 1), ("ip_dst", 1)])
def test_select_group_hashes_only_the_l4_ports_of_the_packets_own_protocol(names, ways):
    board = make_board("p1", "p2", "p3")
    fields = tuple((FIELDS[name], FIELDS[name].full) for name in names.split(","))
    buckets = (Bucket((Output(2),), weight=1), Bucket((Output(3),), weight=1))
    made = GroupMod(GroupCommand.ADD, 7, GroupType.SELECT, buckets, selection_method="hash", selection_fields=fields)
    board.ask(made, FlowMod(actions=(Group(7),)))
    assert len({board.send("p1", udp("10.0.0.1", "10.0.0.2", port, 53))[0][0] for port in range(1, 40)}) == ways


def test_deleting_a_group_deletes_the_flows_that_refer_to_it() -> None:
    board = make_board("p1", "p2")
    board.ask(GroupMod(GroupCommand.ADD, 7, buckets=(Bucket((Output(2),)),)), FlowMod(actions=(Group(7),)), rule("arp"))
    assert board.send("p1", FRAME) == [("p2", FRAME)]
    board.ask(GroupMod(GroupCommand.DELETE, 7))
    assert len(rules(board)) == 1 and board.send("p1", FRAME) == []


def test_tun_metadata_field_is_sent_as_a_geneve_option() -> None:
    board = make_board("p1", "p2", ("g1", "geneve", {"remote_ip": "192.0.2.2", "key": "flow"}))
    board.ask(TlvTableMod(TlvCommand.ADD, (TlvMapping(0x102, 0x80, 4, 0),)))
    number = board.numbers()["g1"]
    assert number is not None
    board.ask(FlowMod(actions=(set_field("tun_id", 5), set_field("tun_metadata0", 0x10002), Output(number))))
    (datagram,) = board.send_for_udp("p1", FRAME)
    assert datagram.payload[:16].hex() == "0240655800000500" + "0102800100010002" and datagram.remote == 0xC0000202


def test_stale_role_request_and_flow_mod_from_a_secondary_controller_are_refused() -> None:
    board = make_board("p1", "p2")
    other = board.switch.open_channel("br0")
    assert board.ask(RoleRequest(Role.MASTER, 5)) == [RoleReply(Role.MASTER, 5)]
    other.send(RoleRequest(Role.SLAVE, 4))
    other.send(RoleRequest(Role.SLAVE, 6))
    other.send(rule("ip"))
    board.settle()
    assert [message for _, message in other.take()] == [Error(11, 0), RoleReply(Role.SLAVE, 6), Error(1, 10)]


def test_ct_flush_zone_deletes_only_the_connections_of_that_zone() -> None:
    board = make_board("p1", "p2")
    board.ask(FlowMod(actions=(Ct(commit=True, zone=5), Ct(commit=True, zone=6))))
    board.send("p1", FRAME)
    assert board.switch.userspace.conntrack.zone_counts == {5: 1, 6: 1}
    board.ask(CtFlushZone(5))
    assert board.switch.userspace.conntrack.zone_counts == {6: 1}


def test_tlv_option_can_be_mapped_only_once() -> None:
    board = make_board("p1")
    add = TlvTableMod(TlvCommand.ADD, (TlvMapping(0x102, 0x80, 4, 0),))
    assert board.ask(add) == []
    assert board.ask(add) == [Error(20, 0, b"", 0x2320)]
