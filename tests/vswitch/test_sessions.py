"""Controller requests and asynchronous messages: monitors, table limits, table misses, bundles, queues and ports."""

from __future__ import annotations

from typing import Any

import pytest

from pyovn.core.value import replace
from pyovn.openflow import message as of
from pyovn.openflow.channel import LocalChannel, channel_pair
from pyovn.openflow.error import Fault
from pyovn.openflow.text.action_text import parse_actions
from pyovn.openflow.text.match_text import parse_match
from pyovn.openflow.versions import OF10, OF12, OF13, OF14
from pyovn.ovsdb.operation import EVERY, Insert, Named, Update
from pyovn.schemas import vswitch as db
from pyovn.vswitch.effects import Transmit
from tests.vswitch.board import Board, make_board, parse_rule, tcp, udp

FRAME = udp("10.0.0.1", "10.0.0.2", 1, 2)
ADDED = of.FlowEvent.ADDED
MODIFIED = of.FlowEvent.MODIFIED
DELETED = of.FlowEvent.DELETED


@pytest.fixture
def board() -> Board:
    return make_board("p1", "p2")


def listener(board: Board, *messages: of.Message, version: int = OF14) -> LocalChannel:
    """Another controller, which has sent these messages and read the replies."""
    ours, theirs = channel_pair()
    ours.version = version
    board.switch.attach("br0", ours, service=False)
    for message in messages:
        theirs.send(message)
    assert not any(isinstance(message, of.Error) for message in received(board, theirs))
    return theirs


def received(board: Board, channel: LocalChannel) -> list[Any]:
    board.settle()
    return [message for _, message in channel.take()]


def events(board: Board, channel: LocalChannel) -> list[tuple[of.FlowEvent, int]]:
    return [(update.event, update.cookie) for reply in received(board, channel) for update in reply.updates]


def command(kind: of.FlowCommand, text: str) -> of.FlowMod:
    return replace(parse_rule(text), command=kind)


def flows(board: Board) -> dict[int, of.FlowStats]:
    """The bridge's flows, by cookie."""
    return {flow.cookie: flow for flow in board.ask(of.FlowStatsRequest())[0].flows}


def commit(board: Board, *messages: Any) -> list[of.Message]:
    return board.ask(
        *(of.BundleAdd(1, message) for message in messages), of.BundleControl(1, of.BundleKind.COMMIT_REQUEST)
    )


def limit(board: Board, **columns: object) -> None:
    board.transact(Insert(db.FlowTable, columns, "t"), Update(db.Bridge, EVERY, {"flow_tables": {0: Named("t")}}))


def test_flow_monitor_reports_only_the_flow_changes_within_its_match(board: Board) -> None:
    monitor = listener(board, of.FlowMonitorRequest((of.FlowMonitor(1, match=parse_match("ip")),)))
    board.add("cookie=1,udp,hard_timeout=5 actions=1", "cookie=2,arp actions=1")
    board.ask(command(of.FlowCommand.MODIFY, "actions=2"), command(of.FlowCommand.MODIFY, "actions=2"))
    commit(board, parse_rule("cookie=3,tcp actions=1"), parse_rule("actions=group:9"))
    board.now += 5
    assert events(board, monitor) == [(ADDED, 1), (MODIFIED, 1), (DELETED, 1)]
    assert board.ask(of.FlowMonitorCancel(1)) == [of.Error.of(Fault.OFPMOFC_UNKNOWN_MONITOR)]


def test_slow_flow_monitor_gets_merged_updates(board: Board) -> None:
    board.add("cookie=1,arp actions=1")
    monitor = listener(board, of.FlowMonitorRequest((of.FlowMonitor(1),)))
    session = board.switch.agent.sessions[-1]
    session.is_slow = lambda: True
    assert events(board, monitor) == [(of.FlowEvent.PAUSED, 0)]
    board.add("cookie=2,udp actions=1")
    board.ask(
        of.FlowMod(command=of.FlowCommand.DELETE),
        parse_rule("cookie=3,tcp actions=1"),
        command(of.FlowCommand.MODIFY, "actions=2"),
    )
    session.is_slow = lambda: False
    assert events(board, monitor) == [(DELETED, 1), (ADDED, 3), (of.FlowEvent.RESUMED, 0)]


def test_full_table_refuses_a_flow_or_evicts_one_from_its_largest_eviction_group(board: Board) -> None:
    limit(board, flow_limit=3)
    board.add("cookie=1,in_port=1,idle_timeout=5 actions=", "cookie=2,in_port=2,ip,idle_timeout=20 actions=")
    board.add("cookie=3,in_port=2,arp,idle_timeout=10 actions=")
    assert board.ask(parse_rule("cookie=4 actions=")) == [of.Error.of(Fault.OFPFMFC_TABLE_FULL)]
    limit(board, flow_limit=3, overflow_policy="evict", groups=("NXM_OF_IN_PORT[]",))
    board.add("cookie=4 actions=")
    assert flows(board).keys() == {1, 2, 4}
    limit(board, flow_limit=0, overflow_policy="evict")
    assert flows(board).keys() == {4}


def test_vacancy_down_and_vacancy_up_events_alternate(board: Board) -> None:
    limit(board, flow_limit=4)
    controller = listener(
        board, of.SetAsync(of.AsyncConfig(table_status=(0x18, 0))), of.TableMod(0, config=8, vacancy=(30, 80, 0))
    )
    board.add(*(f"in_port={number} actions=" for number in range(1, 5)))
    board.ask(of.FlowMod(command=of.FlowCommand.DELETE))
    assert [(each.reason.name, each.table.vacancy[2]) for each in received(board, controller)] == [
        ("VACANCY_DOWN", 25),
        ("VACANCY_UP", 100),
    ]


def test_table_name_in_the_database_takes_precedence(board: Board) -> None:
    rename = of.TableFeaturesRequest((of.TableFeatures(0, "mine"),))
    assert board.ask(rename)[0].tables[0].name == "mine"
    limit(board, name="main")
    assert board.ask(rename) == [of.Error.of(Fault.OFPTFFC_EPERM)]
    assert board.ask(of.TableStatsRequest())[0].tables[0].name == "main"


@pytest.mark.parametrize(
    ("version", "rule", "reasons"),
    [
        (OF10, "arp actions=", ["NO_MATCH"]),
        (OF13, "arp actions=", []),
        (OF12, "actions=goto_table:1", ["NO_MATCH"]),
        (OF12, "actions=resubmit(,1)", []),
        (OF10, "priority=0 actions=output:CONTROLLER", ["ACTION"]),
        (OF13, "priority=0 actions=output:CONTROLLER", ["NO_MATCH"]),
        (OF13, "actions=write_actions(output:CONTROLLER)", ["ACTION"]),
        (OF14, "actions=write_actions(output:CONTROLLER)", ["ACTION_SET"]),
    ],
)
def test_packet_in_reason_depends_on_the_openflow_version(
    board: Board, version: int, rule: str, reasons: list[str]
) -> None:
    board.add(rule)
    board.send("p1", FRAME)
    controller = listener(board, version=version)
    board.send("p1", FRAME)
    assert [of.PacketInReason(message.reason).name for message in received(board, controller)] == reasons


def test_table_miss_with_continue_goes_to_the_next_table_and_is_counted(board: Board) -> None:
    board.ask(of.TableMod(0, of.TableMiss.CONTINUE), parse_rule("table=1 actions=2"))
    assert [board.send("p1", FRAME) for _ in range(3)] == [[("p2", FRAME)]] * 3
    assert [(table.lookups, table.matched) for table in board.ask(of.TableStatsRequest())[0].tables[:2]] == [
        (3, 0),
        (3, 3),
    ]


def test_group_counts_packets_per_bucket_and_group_mod_is_forwarded_to_other_controllers(board: Board) -> None:
    controller = listener(board, of.SetAsync(of.AsyncConfig(request_forward=(3, 0))))
    buckets = (of.Bucket(parse_actions("9"), watch_port=9), of.Bucket(parse_actions("2"), watch_port=2))
    group = of.GroupMod(of.GroupCommand.ADD, 1, of.GroupType.FAST_FAILOVER, buckets)
    board.ask(group, parse_rule("actions=group:1"))
    board.send("p1", FRAME)
    (told,) = board.ask(of.GroupStatsRequest())[0].groups
    assert (told.references, told.packets, told.buckets) == (1, 1, ((0, 0), (1, len(FRAME))))
    assert received(board, controller) == [of.RequestForward(group)]


def test_packet_out_in_a_bundle_sees_earlier_flow_mods(board: Board) -> None:
    steps = (
        parse_rule("actions=2"),
        of.PacketOut(FRAME, parse_actions("table")),
        of.FlowMod(command=of.FlowCommand.DELETE),
    )
    board.other_effects.clear()
    commit(board, *steps, parse_rule("actions=group:9"))
    assert board.other_effects == []
    commit(board, *steps)
    assert board.other_effects == [Transmit("p2", FRAME)] and not flows(board)


def test_an_idle_bundle_is_discarded(board: Board) -> None:
    board.ask(of.BundleAdd(1, parse_rule("actions=2")))
    board.now += 9
    assert received(board, board.channel()) == []
    board.now += 1
    assert received(board, board.channel()) == [of.Error.of(Fault.OFPBFC_TIMEOUT)]
    assert commit(board) == [of.Error.of(Fault.OFPBFC_BAD_ID)]


def test_modify_keeps_cookie_and_counters_by_default(board: Board) -> None:
    change = command(of.FlowCommand.MODIFY, "actions=2")
    board.ask(replace(change, may_add=True, new_cookie=5))
    board.send("p1", FRAME)
    board.now += 3
    board.ask(replace(change, cookie=6))
    assert (flows(board)[5].packets, flows(board)[5].duration_s, flows(board)[5].hard_s) == (1, 3, 0)
    board.ask(replace(change, new_cookie=7, flags=of.FlowFlag.RESET_COUNTS))
    assert flows(board)[7].packets == 0


def test_learned_flows_are_deleted_with_their_last_learn_action(board: Board) -> None:
    learner = "cookie=1 actions=learn(table=1,delete_learned,cookie=9,NXM_OF_ETH_SRC[])"
    board.add(learner)
    board.send("p1", FRAME)
    commit(board, of.FlowMod(command=of.FlowCommand.DELETE), parse_rule(learner))
    assert flows(board).keys() == {1, 9}
    board.ask(command(of.FlowCommand.MODIFY, "actions=2"))
    assert flows(board).keys() == {1}


def test_fin_timeout_ends_a_flow_early(board: Board) -> None:
    board.add("tcp actions=fin_timeout(hard_timeout=5),2")
    for flags, left in ((0x10, 1), (0x10, 1), (0x11, 0)):
        board.send("p1", tcp("10.0.0.1", "10.0.0.2", 1, 2, flags))
        board.now += 6
        assert len(flows(board)) == left


def test_tunnel_option_in_use_cannot_be_unmapped(board: Board) -> None:
    board.ask(of.TlvTableMod(of.TlvCommand.ADD, (of.TlvMapping(1, 1, 4, 0),)))
    board.add("actions=clone(move:tun_metadata0[0..31]->reg0[])")
    assert board.ask(of.TlvTableMod(of.TlvCommand.CLEAR)) == [of.Error.of(Fault.NXTTMFC_INVALID_TLV_DEL)]
    assert board.ask(of.FlowMod(command=of.FlowCommand.DELETE), of.TlvTableMod(of.TlvCommand.CLEAR)) == []


def test_invalid_queue_requests_get_errors(board: Board) -> None:
    assert [(queue.port, queue.queue_id) for queue in board.ask(of.QueueStatsRequest())[0].queues] == [(1, 0), (2, 0)]
    faults = [of.Error.of(Fault.OFPQOFC_BAD_PORT), of.Error.of(Fault.OFPQOFC_BAD_QUEUE)]
    assert board.ask(of.QueueConfigRequest(9), of.QueueStatsRequest(1, 5)) == faults


def test_ofport_request_takes_the_number_from_a_port_that_did_not_request_it(board: Board) -> None:
    controller = listener(board, version=OF10)
    board.set(db.Interface, "p2", ofport_request=1)
    assert board.numbers() == {"p2": 1, "p1": 3}
    told = [(status.reason.name, status.port.number) for status in received(board, controller)]
    assert told == [("DELETE", 1), ("DELETE", 2), ("ADD", 1), ("ADD", 3)]
    board.set(db.Interface, "p1", ofport_request=1)
    assert board.numbers() == {"p2": 1, "p1": 3}


def test_flow_mods_of_a_session_are_summarized_in_one_log_line(board: Board, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("INFO", "connmgr")
    board.ask(parse_rule("ip actions="), parse_rule("arp actions="), of.FlowMod(command=of.FlowCommand.DELETE))
    board.now += 10
    board.settle()
    assert caplog.messages == ["br0<->local: 3 flow_mods in the last 10 s (2 adds, 1 deletes)"]


def test_long_dump_is_a_snapshot_and_does_not_block_other_sessions(board: Board) -> None:
    board.ask(*(of.FlowMod(priority=number) for number in range(2000)))
    reader = listener(board)
    reader.send(of.FlowStatsRequest())
    reader.send(of.BarrierRequest())
    board.switch.tick(board.now)
    assert board.switch.due() == 0
    board.ask(of.FlowMod(command=of.FlowCommand.DELETE))
    board.settle()
    *parts, last = received(board, reader)
    assert [flow.priority for part in parts for flow in part.flows] == list(range(2000))[::-1]
    assert ([part.more for part in parts], last) == ([True] * 19 + [False], of.BarrierReply())


@pytest.mark.parametrize("request_", [of.GroupDescRequest(), of.GroupStatsRequest()])
def test_long_dump_of_groups_is_a_snapshot_and_does_not_block_other_sessions(board: Board, request_) -> None:
    board.ask(*(of.GroupMod(of.GroupCommand.ADD, number) for number in range(1000)))
    reader = listener(board)
    reader.send(request_)
    board.switch.ofproto.budget.share_ns = 0
    board.switch.tick(board.now)
    assert board.switch.due() == 0
    board.ask(of.GroupMod(of.GroupCommand.DELETE, of.ALL_GROUPS))
    board.settle()
    parts = received(board, reader)
    assert [group.group_id for part in parts for group in part.groups] == list(range(1000))
    assert [part.more for part in parts] == [True] * 4 + [False]
