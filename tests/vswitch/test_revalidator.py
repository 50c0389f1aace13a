"""Revalidation updates only the affected megaflows, idle megaflows expire, and select groups need few megaflows."""

from __future__ import annotations

from collections import Counter
from itertools import pairwise
from random import Random

import pytest

from pyovn.core.compiled import IS_COMPILED
from pyovn.core.value import replace
from pyovn.openflow import message as of
from pyovn.openflow.action import Output
from pyovn.openflow.match import Match
from pyovn.openflow.text.match_text import parse_match
from pyovn.ovsdb.operation import EVERY, Insert, Mutate, Mutation, Named, Update
from pyovn.packet.ethernet import BROADCAST
from pyovn.schemas import vswitch as db
from pyovn.vswitch.commands.flows import purge
from pyovn.vswitch.datapath import overlap, rounds
from pyovn.vswitch.datapath.overlap import may_affect
from pyovn.vswitch.datapath.revalidator import CAREFUL_SHARES, MAX_RULES, MODIFIED, REMOVED, remove
from pyovn.vswitch.datapath.rounds import MAX_ROUND_S, MIN_LIMIT, refresh
from pyovn.vswitch.effects import DeviceChanged, OpenDevice
from pyovn.vswitch.model.changes import FlowChanges
from pyovn.vswitch.model.ofproto import FEW_MEGAFLOWS
from pyovn.vswitch.model.rule import Rule
from pyovn.vswitch.xlate.hash_prefixes import choose
from pyovn.vswitch.xlate.translate import TRANSLATIONS
from tests.vswitch.board import ethernet, make_board, parse_rule, udp
from tests.work import lines_run

FRAME = udp("10.0.0.1", "10.0.0.2", 1, 2)


def megaflows(board):
    return list(board.switch.ofproto.changes.every)


def test_flow_change_revalidates_only_the_megaflows_that_depend_on_it():
    board = make_board("p1", "p2", "p3")
    board.add(
        "in_port=1 actions=resubmit(,1)", "in_port=2 actions=resubmit(,2)", "table=1 actions=2", "table=2 actions=1"
    )
    for port in ("p1", "p2"):
        board.send(port, FRAME)
    _, other = megaflows(board)
    board.add("table=1 actions=3")
    misses = board.switch.ofproto.misses
    assert board.send("p1", FRAME) == [("p3", FRAME)]
    assert board.switch.ofproto.misses == misses
    assert other in megaflows(board)


def test_flow_change_deletes_a_large_flood_megaflow_instead_of_translating_it():
    board = make_board("p1", "p2", "p3")
    board.add(
        f"in_port=1 actions={'resubmit(,1),' * MAX_RULES}2", "in_port=2 actions=resubmit(,1),1", "table=1 actions=drop"
    )
    for port in ("p1", "p2"):
        board.send(port, FRAME)
    board.add("table=1 actions=3")
    assert [megaflow.point.origin.name for megaflow in megaflows(board)] == ["p2"]
    assert len(board.send("p1", FRAME)) == MAX_RULES + 1


def test_flow_change_deletes_a_megaflow_that_has_dropped_only_one_packet():
    board = make_board("p1", "p2", "p3")
    board.add("in_port=1 actions=resubmit(,1)", "in_port=2 actions=resubmit(,1)")
    for port in ("p1", "p2", "p2"):
        board.send(port, FRAME)
    refresh(board.switch.ofproto, board.now)
    board.add("table=1 actions=3")
    assert [megaflow.point.origin.name for megaflow in megaflows(board)] == ["p2"]
    assert board.send("p1", FRAME) == [("p3", FRAME)]


def test_new_port_keeps_the_megaflows_of_other_ports():
    board = make_board("p1", "p2")
    board.add("actions=2")
    board.send("p1", FRAME)
    before = megaflows(board)
    board.transact(
        Insert(db.Interface, {"name": "p3", "type": "dummy"}, "interface"),
        Insert(db.Port, {"name": "p3", "interfaces": (Named("interface"),)}, "port"),
        Mutate(db.Bridge, EVERY, [Mutation("ports", "insert", (Named("port"),))]),
    )
    assert board.numbers()["p3"] == 3 and megaflows(board) == before


def test_only_idle_megaflows_expire():
    board = make_board("p1", "p2")
    board.add("in_port=1 actions=2", "in_port=2 actions=1")
    board.send("p2", FRAME)
    for board.now in range(15):
        board.send("p1", FRAME)
        board.settle()
    assert [megaflow.point.origin.name for megaflow in megaflows(board)] == ["p1"]
    board.now = 30
    board.settle()
    assert not megaflows(board) and not board.switch.ofproto.changes.dependents


def test_packets_are_still_forwarded_when_the_megaflow_limit_is_reached():
    board = make_board("p1", "p2")
    board.transact(Update(db.OpenvSwitch, EVERY, {"other_config": {"flow-limit": "3"}}))
    board.add("udp actions=move:udp_src->reg0[0..15],2")
    assert all(board.send("p1", udp("10.0.0.1", "10.0.0.2", port, 2)) for port in range(1, 20))
    assert len(megaflows(board)) == 3


def test_a_select_group_needs_few_megaflows():
    board = make_board("p1", "p2", "p3", "p4")
    board.ask(
        of.GroupMod(
            of.GroupCommand.ADD, 7, of.GroupType.SELECT, tuple(of.Bucket((Output(port),), 100) for port in (2, 3, 4))
        )
    )
    board.add("actions=group:7")
    assert {board.send("p1", udp("10.0.0.1", "10.0.0.2", port, 53))[0][0] for port in range(1, 1000)} == {
        "p2",
        "p3",
        "p4",
    }
    assert len(megaflows(board)) <= 1 + 16


@pytest.mark.parametrize("weights", [(1, 1), (1, 1, 1), (100,) * 7, (1, 2, 3), (1, 100), (1,) * 64])
def test_dp_hash_values_are_divided_by_weight_and_the_returned_mask_determines_the_bucket(weights):
    chosen = [choose(weights, value) for value in range(1 << 14)]
    assert all(choose(weights, value & mask) == (bucket, mask) for value, (bucket, mask) in enumerate(chosen))
    shares = Counter(bucket for bucket, _ in chosen)
    assert [shares[at] / len(chosen) for at in range(len(weights))] == pytest.approx(
        [each / sum(weights) for each in weights], rel=0.15
    )


def test_pkt_mark_and_written_tunnel_fields_outlast_a_recirculation():
    board = make_board("p1", "p2")
    board.add(
        "udp actions=set_field:5->pkt_mark,set_field:9->tun_id,ct(table=1)", "table=1,pkt_mark=5,tun_id=9 actions=2"
    )
    assert board.send("p1", FRAME) == [("p2", FRAME)]


def test_many_link_changes_revalidate_a_flood_megaflow_only_once():
    board = make_board("p1", "p2")
    board.add("actions=normal")
    board.send("p1", FRAME)
    before = MODIFIED.count + REMOVED.count
    for is_up in (False, True) * 10:
        board.switch.receive("p2", DeviceChanged(2, 1500, 7, is_up, is_up), board.now)
    assert board.send("p1", FRAME) == [("p2", FRAME)]
    assert MODIFIED.count + REMOVED.count - before == 1


def board_with_megaflows(count):
    """A switch with `count` megaflows, one for each UDP source port, that forward from p1 to p2."""
    board = make_board("p1", "p2", "p3")
    board.add(
        "in_port=1 actions=load:1->reg14,load:7->metadata,resubmit(,1)",
        "table=1,metadata=7,udp actions=move:udp_src->reg0[0..15],2",
    )
    for port in range(count):
        board.send("p1", udp("10.0.0.1", "10.0.0.2", port, 2))
    assert len(megaflows(board)) == count
    board.steps_per_share(100)
    return board


UNRELATED = [
    "in_port=3 actions=drop",
    "table=1,metadata=8 actions=drop",
    "table=1,metadata=7,reg14=2 actions=drop",
    "table=1,metadata=7,arp actions=drop",
    "table=1,metadata=7,udp,udp_src=60000 actions=drop",
    "table=2 actions=drop",
]


@pytest.mark.parametrize("flow", UNRELATED)
def test_adding_an_unrelated_flow_retranslates_no_megaflow(flow):
    board = board_with_megaflows(100)
    before = megaflows(board)
    translations = TRANSLATIONS.count
    board.add(flow)
    assert megaflows(board) == before and TRANSLATIONS.count == translations


OUTRANKED = [
    "table=1,priority=1 actions=3",
    "table=1,priority=32767,metadata=7,udp actions=3",
    "table=1,priority=5,metadata=7,ip actions=conjunction(1,1/2)",
]


@pytest.mark.parametrize("flow", OUTRANKED)
def test_outranked_flow_retranslates_no_megaflow_when_it_is_added_or_deleted(flow):
    board = board_with_megaflows(20)
    before = megaflows(board)
    translations = TRANSLATIONS.count
    added = parse_rule(flow)
    assert board.ask(added) == board.ask(replace(added, command=of.FlowCommand.DELETE_STRICT, actions=())) == []
    assert megaflows(board) == before and TRANSLATIONS.count == translations


def test_outranked_flow_applies_once_the_higher_one_is_deleted():
    board = make_board("p1", "p2", "p3")
    higher = parse_rule("priority=9,udp actions=2")
    board.ask(higher)
    board.send("p1", FRAME)
    board.add("priority=1,udp actions=3")
    board.ask(replace(higher, command=of.FlowCommand.DELETE_STRICT, actions=()))
    assert board.send("p1", FRAME) == [("p3", FRAME)]


TWICE = "actions=load:1->reg0,resubmit(,1),load:2->reg0,resubmit(,1)"
CONJUNCTION = (
    "actions=resubmit(,1)",
    "table=1,priority=100,conj_id=1 actions=2",
    "table=1,priority=3,udp actions=conjunction(1,1/2)",
    "table=1,priority=3,in_port=1 actions=conjunction(1,2/2)",
)


@pytest.mark.parametrize(
    ("flows", "ports"),
    [
        ((TWICE, "table=1,priority=100,reg0=1 actions=2"), ["p2", "p3"]),
        ((TWICE, "table=1,priority=100,reg0=1 actions=2", "table=1,priority=2,reg0=2 actions=2"), ["p2", "p3"]),
        (CONJUNCTION, ["p3"]),
    ],
    ids=["another lookup missed", "another lookup found less", "the clauses have a lower priority"],
)
def test_flow_below_one_that_was_found_is_not_always_outranked(flows, ports):
    board = make_board("p1", "p2", "p3")
    board.add(*flows)
    assert {name for name, _ in board.send("p1", FRAME)} == {"p2"}
    board.add("table=1,priority=5 actions=3")
    assert [name for name, _ in board.send("p1", FRAME)] == ports


def test_flow_that_is_not_outranked_is_noticed_beside_a_wider_one_that_is():
    board = board_with_megaflows(3)
    flows = ("table=1,priority=1,metadata=7 actions=drop", "table=1,priority=40000,metadata=7,reg14=1 actions=3")
    board.ask(*(of.BundleAdd(1, parse_rule(flow)) for flow in flows), of.BundleControl(1, of.BundleKind.COMMIT_REQUEST))
    assert {megaflow.actions[0].port.name for megaflow in megaflows(board)} == {"p3"}


def test_megaflow_with_an_unchanged_translation_stays_in_its_indexes():
    board = board_with_megaflows(3)
    changes = board.switch.ofproto.changes
    (route,) = changes.routes.values()
    board.send("p2", FRAME)
    before = megaflows(board)
    translations = TRANSLATIONS.count
    # The megaflows cannot rule out this flow, because reg14 was 0 before table 0 wrote it.
    board.add("table=1,priority=40000,metadata=7,reg14=0 actions=drop")
    assert TRANSLATIONS.count == translations + 3
    assert megaflows(board) == before and changes.routes[route.partitions] is route


def test_flow_change_updates_all_affected_megaflows_in_place_without_upcalls():
    board = board_with_megaflows(500)
    board.add("table=1,priority=40000,metadata=7,reg14=1 actions=3")
    misses = board.switch.ofproto.misses
    assert {board.send("p1", udp("10.0.0.1", "10.0.0.2", port, 2))[0][0] for port in range(500)} == {"p3"}
    assert board.switch.ofproto.misses == misses


def test_barrier_reply_waits_for_revalidation_only_in_the_session_that_changed_flows():
    board = board_with_megaflows(500)
    channel = board.channel()
    other = board.switch.open_channel("br0")
    board.settle()
    channel.send(parse_rule("table=1,priority=40000,metadata=7 actions=drop"))
    channel.send(of.BarrierRequest())
    board.switch.tick(board.now)
    other.send(of.BarrierRequest())
    board.switch.tick(board.now)
    assert of.BarrierReply() in [message for _, message in other.take()]
    assert any(megaflow.actions for megaflow in megaflows(board))
    assert not any(board.send("p1", udp("10.0.0.1", "10.0.0.2", port, 2)) for port in range(490, 500))
    while not channel.take():
        board.switch.tick(board.now)
    assert not any(megaflow.actions for megaflow in megaflows(board))


def test_bundle_commit_reply_waits_for_revalidation():
    board = board_with_megaflows(500)
    channel = board.channel()
    channel.send(of.BundleAdd(1, parse_rule("table=1,priority=40000,metadata=7 actions=drop")))
    channel.send(of.BundleControl(1, of.BundleKind.COMMIT_REQUEST), 77)
    while not (replies := channel.take()):
        board.switch.tick(board.now)
    assert replies == [(77, of.BundleControl(1, of.BundleKind.COMMIT_REPLY, 0))]
    assert not any(megaflow.actions for megaflow in megaflows(board))


def test_queued_bundles_share_sweeps_and_are_confirmed_in_order():
    def ticks_for(count):
        board = board_with_megaflows(500)
        channel = board.channel()
        wanted = []
        for number in range(count):
            channel.send(of.BundleAdd(number, parse_rule(f"table=1,priority={40000 + number},metadata=7 actions=drop")))
            commit = channel.send(of.BundleControl(number, of.BundleKind.COMMIT_REQUEST))
            wanted += [commit, channel.send(of.BarrierRequest())]
        wanted.append(channel.send(of.AggregateRequest()))

        answered = []
        ticks = 0
        while len(answered) < len(wanted):
            board.switch.tick(board.now)
            ticks += 1
            answered += [xid for xid, _ in channel.take()]
            assert not answered or not any(megaflow.actions for megaflow in megaflows(board))
        assert answered == wanted
        return ticks

    assert ticks_for(50) < 5 * ticks_for(1)


def test_revalidation_that_takes_long_keeps_all_megaflows():
    board = board_with_megaflows(500)
    board.channel().send(parse_rule("table=1,priority=40000,metadata=7 actions=3"))
    board.switch.tick(board.now)
    board.switch.ofproto.rounds.max_idle_s = 100
    board.now += 60
    board.settle()
    assert len(megaflows(board)) == 500
    assert {megaflow.actions[0].port.name for megaflow in megaflows(board)} == {"p3"}


def test_sweep_deletes_most_megaflows_of_broadcasts_instead_of_translating_them():
    board = make_board("p1", "p2", "p3")
    board.add("actions=move:eth_src[0..15]->reg0[0..15],2")
    frames = [ethernet(2 * neighbor, BROADCAST, 0x806, bytes(28)) for neighbor in range(100)]
    for frame in frames * 2:
        board.send("p1", frame)
    board.steps_per_share(10)

    translations = TRANSLATIONS.count
    board.add("actions=move:eth_src[0..15]->reg0[0..15],3")
    assert TRANSLATIONS.count - translations <= 10
    assert all(board.send("p1", frame) == [("p3", frame)] for frame in frames)


def test_long_sweep_deletes_the_megaflows_of_single_packets_and_keeps_the_busy_ones():
    board = board_with_megaflows(2000)
    busy_ports = range(0, 2000, 100)
    for port in busy_ports:
        board.send("p1", udp("10.0.0.1", "10.0.0.2", port, 2))
    refresh(board.switch.ofproto, board.now)
    board.steps_per_share(10)

    translations = TRANSLATIONS.count
    board.add("table=1,priority=40000,metadata=7,udp actions=move:udp_src->reg0[0..15],3")
    assert TRANSLATIONS.count - translations <= CAREFUL_SHARES * 10 + len(busy_ports)

    misses = board.switch.ofproto.misses
    for port in busy_ports:
        frame = udp("10.0.0.1", "10.0.0.2", port, 2)
        assert board.send("p1", frame) == [("p3", frame)]
    assert board.switch.ofproto.misses == misses


@pytest.mark.parametrize("name", ["p1", "p2"])
def test_megaflows_of_a_deleted_port_are_removed_in_slices_before_another_port_is_opened(name):
    board = board_with_megaflows(2000)
    port = next(row.uuid for row in board.store.rows(db.Port).values() if row.name == name)
    operations = [
        Insert(db.Interface, {"name": "p4"}, "interface"),
        Insert(db.Port, {"name": "p4", "interfaces": (Named("interface"),)}, "port"),
        Mutate(db.Bridge, EVERY, [Mutation("ports", "delete", (port,)), Mutation("ports", "insert", (Named("port"),))]),
    ]
    assert board.store.transact(operations).error is None
    counts = [2000]
    while not any(isinstance(effect, OpenDevice) for effect in board.switch.take()):
        board.switch.tick(board.now)
        counts.append(len(megaflows(board)))
    assert counts[-1] == 0
    assert max(before - after for before, after in pairwise(counts)) <= 400


def test_megaflows_pending_deletion_do_not_output_to_a_deleted_port():
    board = board_with_megaflows(2000)
    port = next(row.uuid for row in board.store.rows(db.Port).values() if row.name == "p2")
    assert board.store.transact([Mutate(db.Bridge, EVERY, [Mutation("ports", "delete", (port,))])]).error is None
    while "p2" in board.switch.ofproto.by_device:
        board.switch.tick(board.now)
    board.switch.take()
    board.switch.receive("p1", udp("10.0.0.1", "10.0.0.2", 1999, 2), board.now)
    assert len(megaflows(board)) > 1000
    assert not board.switch.take()


def test_purge_deletes_megaflows_in_batches():
    board = board_with_megaflows(2000)
    assert len(list(purge(board.switch, [], board.now))) >= 9
    assert not megaflows(board)


def test_one_port_cannot_use_up_the_flow_limit():
    board = make_board("p1", "p2", "p3")
    board.transact(Update(db.OpenvSwitch, EVERY, {"other_config": {"flow-limit": "100"}}))
    board.add("udp actions=move:udp_src->reg0[0..15],3")
    for name, packets in (("p1", 200), ("p2", 10)):
        for port in range(packets):
            board.send(name, udp("10.0.0.1", "10.0.0.2", port, 2))
    assert Counter(megaflow.origin.name for megaflow in megaflows(board)) == {"p1": 80, "p2": 10}


def test_a_port_that_fills_the_table_does_not_shorten_the_idle_time_of_others():
    board = make_board("p1", "p2", "p3")
    board.transact(Update(db.OpenvSwitch, EVERY, {"other_config": {"flow-limit": "100"}}))
    board.add("udp actions=move:udp_src->reg0[0..15],3")
    for name, packets in (("p2", 10), ("p1", 200)):
        for port in range(packets):
            board.send(name, udp("10.0.0.1", "10.0.0.2", port, 2))
    board.now += 3
    board.settle()
    assert Counter(megaflow.origin.name for megaflow in megaflows(board)) == {"p2": 10}


def test_megaflow_limit_falls_after_slow_revalidator_rounds_and_rises_after_fast_ones(monkeypatch):
    board = board_with_megaflows(3)
    ofproto = board.switch.ofproto
    monkeypatch.setattr(ofproto.datapath, "dump", lambda now: iter((None,) * 150))

    def limit_after_a_round(seconds):
        board.now = rounds.request(ofproto, board.now) and ofproto.rounds.at
        rounds.tick(ofproto, board.now)
        board.now += seconds
        while ofproto.rounds.steps is not None:
            rounds.tick(ofproto, board.now)
        return ofproto.rounds.limit

    assert [limit_after_a_round(2 * MAX_ROUND_S) for _ in range(6)] == [
        100_000,
        50_000,
        25_000,
        12_500,
        MIN_LIMIT,
        MIN_LIMIT,
    ]
    assert [limit_after_a_round(0) for _ in range(20)][-1] == 200_000


def test_megaflows_of_a_learn_action_respect_its_flow_limit():
    board = make_board("p1", "p2")
    board.add(
        "udp actions=learn(table=2,limit=3,result_dst=reg0[0],eth_type=0x800,ip_src),resubmit(,1)",
        "table=1,reg0=1 actions=2",
    )
    for host in (*range(10), *range(10)):
        board.send("p1", udp(f"10.0.0.{host}", "10.0.1.2", 1, 2))
    refresh(board.switch.ofproto, board.now)
    assert sum(bool(megaflow.actions) for megaflow in megaflows(board)) == 3
    board.ask(of.FlowMod(command=of.FlowCommand.DELETE, table=2))
    assert not any(megaflow.actions for megaflow in megaflows(board))


def test_many_expiring_flows_cause_only_a_few_revalidator_rounds(monkeypatch):
    board = board_with_megaflows(2 * FEW_MEGAFLOWS)
    datapath = board.switch.ofproto.datapath
    dumps = []
    monkeypatch.setattr(datapath, "dump", lambda now: dumps.append(now) or iter(()))
    for step in range(400):
        board.now = step / 100
        board.add(*[f"table=5,reg0={step},hard_timeout=1 actions=drop"] * (step < 200))
    assert not board.switch.ofproto.bridges["br0"].tables[5].count
    assert len(dumps) < 10


def test_flow_counters_are_exact_with_many_megaflows():
    board = board_with_megaflows(2 * FEW_MEGAFLOWS)
    for _ in range(5):
        board.send("p1", FRAME)
    (reply,) = board.ask(of.FlowStatsRequest(table=1))
    assert [flow.packets for flow in reply.flows] == [2 * FEW_MEGAFLOWS + 5]


def changes_in(table, matches):
    changed = FlowChanges()
    for match in matches:
        changed.add(table, Rule(1, match, 0x8000, ()))
    return changed


def is_affected_once_indexed(changed, megaflow):
    while overlap.prepare(changed, megaflow):
        pass
    return may_affect(changed, megaflow)


@pytest.mark.parametrize("seed", range(5))
def test_index_of_changed_flows_agrees_with_checking_each_flow(seed):
    random = Random(seed)
    board = make_board("p1", "p2")
    board.add(
        "udp actions=load:1->reg14,move:udp_src[0..1]->reg0[0..1],move:ip_dst->reg1,resubmit(,1)", "table=1 actions=2"
    )
    board.send("p1", FRAME)
    (megaflow,) = megaflows(board)
    table = megaflow.partitions[-1].table
    outcomes = set()
    choices = (
        ("reg14=1", "reg14=2", "reg14=3"),
        ("udp_src=1", "udp_src=2", "udp_src=5"),
        ("ip_dst=10.0.0.2", "ip_dst=10.0.0.3", "ip_dst=11.0.0.0/8"),
    )

    def random_match() -> Match:
        return parse_match(",".join(["udp", *(random.choice(each) for each in choices if random.random() < 0.8)]))

    for _ in range(100):
        matches = [random_match() for _ in range(random.randint(2, 6))]
        expected = any(may_affect(changes_in(table, [match]), megaflow) for match in matches)
        assert may_affect(changes_in(table, matches), megaflow) == expected
        outcomes.add(expected)
    assert outcomes == {False, True}


def board_with_routes(count):
    """A switch with `count` megaflows that all pass table 0, and then each another partition of table 2."""
    board = make_board("p1", "p2")
    board.add("priority=0 actions=resubmit(,1)")
    for port in range(1, count + 1):
        board.add(
            f"table=1,udp,udp_dst={port} actions=load:{port}->metadata,resubmit(,2)",
            f"table=2,metadata={port} actions=2",
        )
    for port in range(1, count + 1):
        board.send("p1", udp("10.0.0.1", "10.0.0.2", 9, port))
    return board


def commit_filters(board, count):
    rules = (
        parse_rule(f"udp,nw_dst=198.18.{number >> 8}.{number & 255},udp_dst=60000 actions=drop")
        for number in range(count)
    )
    board.ask(*(of.BundleAdd(1, rule) for rule in rules), of.BundleControl(1, of.BundleKind.COMMIT_REQUEST))


@pytest.mark.skipif(IS_COMPILED, reason="compiled code does not call the replaced function")
def test_changed_flows_are_indexed_once_for_all_routes(monkeypatch):
    board = board_with_routes(50)
    indexed = []
    terms_of = overlap._terms_of
    monkeypatch.setattr(overlap, "_terms_of", lambda rule: indexed.append(rule) or terms_of(rule))
    commit_filters(board, 500)
    assert len(indexed) == 500


def test_many_unrelated_flows_on_many_routes_cause_no_translation():
    board = board_with_routes(50)
    before = megaflows(board)
    translations = TRANSLATIONS.count
    commit_filters(board, 500)
    assert megaflows(board) == before and TRANSLATIONS.count == translations


def test_routes_without_megaflows_do_not_pile_up():
    board = board_with_routes(50)
    changes = board.switch.ofproto.changes
    kept, *others = megaflows(board)
    remove(board.switch.ofproto, others)
    assert {len(routes.listed) for table in changes.routes_by_table.values() for routes in table.values()} <= {1, 2}
    board.add("table=2,priority=40000,metadata=1 actions=drop")
    assert board.send("p1", udp("10.0.0.1", "10.0.0.2", 9, 1)) == []
    assert kept not in megaflows(board)
    remove(board.switch.ofproto, megaflows(board))
    assert not changes.routes_by_table


def test_cost_of_checking_a_megaflow_does_not_grow_with_the_flows_learned_on_one_port():
    def work(flows):
        board = make_board("p1", "p2")
        board.add(
            "actions=set_field:1->reg14,resubmit(,1)",
            "table=1,priority=1 actions=2",
            "table=1,reg14=1,dl_src=0:0:0:0:ff:ff actions=drop",
        )
        board.send("p1", FRAME)
        (megaflow,) = megaflows(board)
        learned = [parse_match(f"reg14=1,dl_src=02:01:00:00:00:{at:02x}") for at in range(flows)]
        changed = changes_in(megaflow.partitions[-1].table, learned)
        assert not is_affected_once_indexed(changed, megaflow)
        assert is_affected_once_indexed(
            changes_in(megaflow.partitions[-1].table, [*learned, parse_match("reg14=1")]), megaflow
        )
        return lines_run(lambda: may_affect(changed, megaflow))

    assert work(200) <= work(2)


def test_table_miss_and_lookup_counters_are_updated_together():
    board = make_board("p1", "p2")
    board.add("actions=resubmit(,1),2")
    for board.now in range(3):
        board.send("p1", FRAME)
        board.settle()
        table = board.switch.ofproto.bridges["br0"].tables[1]
        assert table.misses == table.lookups
    assert board.ask(of.TableStatsRequest())[0].tables[1].lookups == table.misses == 3
