"""Large changes are spread over several main loop iterations, but packets see each change atomically."""

from __future__ import annotations

from random import Random

import pytest

from pyovn.core.value import replace
from pyovn.openflow import message as of
from pyovn.openflow.action import Output
from pyovn.openflow.message import BundleKind, FlowCommand, FlowMod
from pyovn.ovsdb.operation import EVERY, Insert, Mutate, Mutation, Named, Update, by_uuid
from pyovn.schemas import vswitch as db
from pyovn.vswitch.datapath.revalidator import purge
from pyovn.vswitch.effects import CloseDevice, DeviceOpened, OpenBridge, OpenDevice, Transmit
from pyovn.vswitch.model import classifier
from tests.vswitch.board import bridge_operations, make_board, parse_rule, udp
from tests.work import calls_of

DELETE_ALL = FlowMod(command=FlowCommand.DELETE, table=of.ALL_TABLES)
PORTS = range(1, 31)


@pytest.fixture
def board():
    """A switch with thirty flows from a to b, limited to ten steps per iteration."""
    made = make_board("a", "b", "c")
    made.add(*flows("output:2"))
    made.steps_per_share(10)
    return made


def flows(actions):
    return [f"udp,udp_dst={port} actions={actions}" for port in PORTS]


def commit(board, *messages):
    adds = (of.BundleAdd(1, message) for message in messages)
    for message in (
        of.BundleControl(1, BundleKind.OPEN_REQUEST),
        *adds,
        of.BundleControl(1, BundleKind.COMMIT_REQUEST),
    ):
        board.channel().send(message)


def turns(board):
    """Run the switch until it is idle, yielding after each iteration."""
    board.switch.tick(board.now)
    while board.switch.due() <= board.now:
        yield
        board.switch.tick(board.now)
    yield


def until_committing(board):
    next(None for _ in turns(board) if board.switch.agent.request)


def exits(board):
    """The names of the ports through which the thirty flows' packets leave, with `-` for a drop."""
    return "".join(sorted({port for number in PORTS for port, _ in board.send("a", datagram(number)) or [("-", b"")]}))


def datagram(port):
    return udp("10.0.0.1", "10.0.0.2", 9, port)


def dumped(replies):
    return [flow for reply in replies if isinstance(reply, of.FlowStatsReply) for flow in reply.flows]


TO_C = [parse_rule(text) for text in flows("output:3")]
GROUP = of.GroupMod(of.GroupCommand.ADD, 1, of.GroupType.ALL, (of.Bucket((Output(3),)),))
CHANGES = {
    "replacing": TO_C,
    "deleting and adding": [DELETE_ALL, *TO_C],
    "modifying twice": [FlowMod(command=FlowCommand.MODIFY, actions=actions) for actions in ((), (Output(3),))],
    "replacing twice": [*map(parse_rule, flows("drop")), *TO_C],
    "with a new group": [GROUP, *map(parse_rule, flows("group:1"))],
}


@pytest.mark.parametrize("is_cached", [False, True])
@pytest.mark.parametrize("change", CHANGES)
def test_packets_see_a_long_bundle_all_at_once(board, change, is_cached):
    commit(board, *CHANGES[change])
    seen = []
    for _ in turns(board):
        if not is_cached:
            purge(board.switch.ofproto)
        seen.append(exits(board))
    assert seen == sorted(seen) and set(seen) == {"b", "c"} and seen.count("b") > 3
    counted = seen.count("c") if change == "deleting and adding" else len(seen)
    assert [flow.packets for flow in dumped(board.ask(of.FlowStatsRequest()))] == [counted] * len(PORTS)


@pytest.mark.parametrize("change", CHANGES)
def test_packets_never_see_a_long_bundle_that_fails(board, change):
    before = dumped(board.ask(of.FlowStatsRequest()))
    commit(board, *CHANGES[change], parse_rule("actions=group:9"))
    for _ in turns(board):
        purge(board.switch.ofproto)
        assert exits(board) == "b"
    bridge = board.switch.ofproto.bridges["br0"]
    assert not bridge.groups and len(bridge.by_cookie[0]) == bridge.tables[0].count == len(PORTS)
    after = dumped(board.ask(of.FlowStatsRequest()))
    assert [(flow.match, flow.actions) for flow in after] == [(flow.match, flow.actions) for flow in before]


def test_deleting_many_flows_spans_several_iterations(board):
    board.channel().send(DELETE_ALL)
    seen = [exits(board) for _ in turns(board)]
    assert seen == sorted(seen, reverse=True) and set(seen) == {"b", "-"} and seen.count("b") > 1


@pytest.mark.parametrize("delay", range(14))
def test_dump_never_shows_a_partial_commit(board, delay):
    reader = board.switch.open_channel("br0")
    commit(board, DELETE_ALL, *TO_C)
    for _ in range(delay):
        board.switch.tick(board.now)
    reader.send(of.FlowStatsRequest())
    board.settle()
    actions = [flow.actions for flow in dumped(message for _, message in reader.take())]
    assert len(actions) == len(PORTS) and len(set(actions)) == 1


def test_resumed_packets_and_packet_outs_of_other_sessions_are_sent_during_a_commit(board):
    board.ask(of.SetConfig(miss_send_len=0xFFFF), parse_rule("udp,udp_dst=67 actions=controller(pause),output:3"))
    commit(board, *TO_C)
    until_committing(board)
    board.send("a", datagram(67))
    (paused,) = (message for _, message in board.channel().take() if isinstance(message, of.PacketIn))
    board.channel().send(of.Resume(paused))
    board.switch.open_channel("br0").send(of.PacketOut(datagram(1), actions=(Output(2),)))
    board.switch.tick(board.now)
    assert sorted(effect.interface for effect in board.switch.take() if isinstance(effect, Transmit)) == ["b", "c"]
    assert exits(board) == "b"


def test_learn_action_adds_flows_during_a_commit_unless_the_commit_changes_the_same_flow(board):
    learn = "learn(table=1,eth_type=0x800,ip_proto=17,udp_dst,output:in_port)"
    board.add(f"priority=40000,udp,in_port=3 actions={learn}")
    commit(board, parse_rule("table=1,udp,udp_dst=1 actions=drop"), *TO_C)
    until_committing(board)
    for port in (1, 2):
        board.send("c", datagram(port))
    assert [rule.actions for rule in classifier.every_rule(board.switch.ofproto.bridges["br0"].tables[1])] == [
        (Output(3),)
    ]
    assert sorted(len(flow.actions) for flow in dumped(board.ask(of.FlowStatsRequest(table=1)))) == [0, 1]


def test_requests_of_a_disconnected_peer_run_before_those_of_a_new_peer(board):
    commit(board, *TO_C)
    board.switch.tick(board.now)
    board.switch.detach(board.switch.agent.sessions[0])
    board.channels.clear()
    assert {flow.actions for flow in dumped(board.ask(of.FlowStatsRequest()))} == {(Output(3),)}


def test_flow_timeouts_and_database_changes_wait_for_a_bundle_commit(board):
    board.add("priority=0,hard_timeout=1 actions=drop")
    commit(board, parse_rule("priority=0 actions=drop"), *TO_C)
    until_committing(board)
    board.now = 2.0
    board.store.transact([Update(db.OpenvSwitch, EVERY, {"next_cfg": 9})])
    board.switch.tick(board.now)
    assert cur_cfg(board) == 1
    assert len(dumped(board.ask(of.FlowStatsRequest()))) == len(PORTS) + 1 and cur_cfg(board) == 9


def random_command(random):
    flow = parse_rule(
        f"table={random.randrange(2)},priority={random.randrange(2)},udp,udp_dst={random.randrange(4)} actions=drop"
    )
    command = random.choice([*FlowCommand, FlowCommand.ADD, FlowCommand.ADD])
    return replace(flow, command=command, actions=(Output(random.randrange(1, 4)),), cookie=random.randrange(3))


@pytest.mark.parametrize("seed", range(20))
def test_bundle_gives_the_same_tables_as_its_commands_sent_one_by_one(board, seed):
    random = Random(seed)
    other = make_board("a", "b", "c")
    other.add(*flows("output:2"))
    for _ in range(3):
        commands = [random_command(random) for _ in range(25)]
        commit(board, *commands)
        other.ask(*commands)
        ours, theirs = (each.ask(of.FlowStatsRequest(), of.TableStatsRequest()) for each in (board, other))
        assert set(dumped(ours)) == set(dumped(theirs))
        assert [table.active for table in ours[-1].tables] == [table.active for table in theirs[-1].tables]


# Ports


def cur_cfg(board):
    return next(iter(board.store.rows(db.OpenvSwitch).values())).cur_cfg


def test_many_devices_are_opened_and_closed_a_few_at_a_time():
    board = make_board()
    names = [f"p{number:03}" for number in range(150)]
    board.store.transact(bridge_operations("br1", [(name, "system", {}) for name in names]))
    effects = []
    for _ in turns(board):
        effects += (new := board.switch.take())
        devices = [effect for effect in new if isinstance(effect, OpenDevice)]
        assert len(devices) <= 3
        assert cur_cfg(board) == 1 or None not in board.numbers().values()
        for device in devices:
            board.switch.receive(device.interface, DeviceOpened(2, 1500, 7), board.now)
    board.settle()
    assert cur_cfg(board) == 2 and board.numbers() == {name: number for number, name in enumerate(names, 1)}
    assert [type(effect) for effect in effects if isinstance(effect, OpenDevice | OpenBridge)] == [OpenDevice] * 150 + [
        OpenBridge
    ]
    board.store.transact([Update(db.Bridge, EVERY, {"ports": ()})])
    closed = [sum(isinstance(effect, CloseDevice) for effect in board.switch.take()) for _ in turns(board)]
    assert sum(closed) == 150 and max(closed) <= 3


def test_large_bond_starts_with_the_member_in_bond_active_slave():
    board = make_board()
    names = "vwxyz"
    members = tuple(map(Named, names))
    last = f"02:00:00:00:00:{ord('z'):02x}"
    bond = Insert(db.Port, {"name": "bond", "interfaces": members, "bond_active_slave": last}, "p")
    rows = (Insert(db.Interface, {"name": name}, name) for name in names)
    board.transact(*rows, bond, Mutate(db.Bridge, EVERY, [Mutation("ports", "insert", (Named("p"),))]))
    assert board.switch.ofproto.bonds.every["bond"].active.name == "z"


def test_interface_shared_by_two_ports_stays_when_one_port_is_deleted():
    board = make_board("a")
    (first,) = board.store.rows(db.Port).values()
    second = Insert(db.Port, {"name": "twin", "interfaces": first.interfaces}, "p")
    board.transact(second, Mutate(db.Bridge, EVERY, [Mutation("ports", "insert", (Named("p"),))]))
    board.transact(Update(db.Bridge, EVERY, {"ports": (first.uuid,)}))
    assert list(board.switch.ofproto.by_device) == ["a"]


def test_overwritten_status_column_is_written_again():
    board = make_board("a")
    (row,) = board.store.rows(db.Interface).values()
    board.transact(Update(db.Interface, by_uuid(row.uuid), {"ofport": 77}))
    assert board.numbers() == {"a": 1}


def test_cost_of_adding_a_port_is_independent_of_the_port_count():
    def calls(ports):
        board = make_board(*(f"p{number}" for number in range(ports)))
        rows = (
            Insert(db.Interface, {"name": "new"}, "i"),
            Insert(db.Port, {"name": "new", "interfaces": (Named("i"),)}, "p"),
        )
        board.store.transact([*rows, Mutate(db.Bridge, EVERY, [Mutation("ports", "insert", (Named("p"),))])])
        return calls_of(board.settle)

    assert calls(300) < 1.2 * calls(30)


def test_cost_of_one_bfd_timer_is_independent_of_the_session_count():
    def calls(tunnels):
        board = make_board(
            *((f"t{number}", "geneve", {"remote_ip": f"192.0.2.{number + 1}"}) for number in range(tunnels))
        )
        for row in list(board.store.rows(db.Interface).values()):
            board.now += 0.001
            board.transact(Update(db.Interface, by_uuid(row.uuid), {"bfd": {"enable": "true"}}))
        board.now = board.switch.ofproto.liveness.at
        return calls_of(board.settle)

    assert calls(40) < 1.2 * calls(4)


def test_busy_sessions_take_turns_with_a_later_one(board):
    busy = [board.switch.open_channel("br0") for _ in range(2)]
    late = board.switch.open_channel("br0")
    for channel in busy:
        for _ in range(20):
            channel.send(of.FlowStatsRequest())
    late.send(of.BundleAdd(1, DELETE_ALL))
    late.send(of.BundleControl(1, BundleKind.COMMIT_REQUEST))
    next(None for _ in turns(board) if late.take())
    dumps = [message for channel in busy for _, message in channel.take() if message.flows and not message.more]
    assert len(dumps) < 10
