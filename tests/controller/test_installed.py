"""Tests the OpenFlow session with ovs-vswitchd: bundles, refused messages, groups and meters."""

from __future__ import annotations

import pytest

from pyovn.controller.ofctrl.installed import FLOWS_A_TURN, MAX_UNCONFIRMED, OPTION, OpenFlowSession
from pyovn.controller.rule import Rule, resubmit
from pyovn.logical.tables import Table
from pyovn.openflow.action import DELETE_LEARNED, Clone, Controller, Ct, Group, Learn, Meter, WriteActions
from pyovn.openflow.connection import channel_pair
from pyovn.openflow.large_groups import MAX_BUCKETS, MAX_COUNTED_BUCKETS
from pyovn.openflow.match import Match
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
    Error,
    FlowCommand,
    FlowMod,
    FlowStats,
    FlowStatsReply,
    FlowStatsRequest,
    GroupCommand,
    GroupDesc,
    GroupDescReply,
    GroupDescRequest,
    GroupMod,
    GroupStats,
    GroupStatsReply,
    GroupStatsRequest,
    MeterCommand,
    MeterConfig,
    MeterConfigReply,
    MeterConfigRequest,
    MeterMod,
    PacketOut,
    TlvTableMod,
    TlvTableReply,
    TlvTableRequest,
)
from pyovn.openflow.versions import OF15
from tests.openflow.sessions import pump, session


class Bench:
    """An OpenFlow session in which the test acts as ovs-vswitchd."""

    def __init__(self) -> None:
        ours, self.peer = channel_pair()
        self.bands = (Band(5),)
        self.has: dict[type, list[object]] = {}
        """The replies that describe the bridge's existing flows, groups and meters, keyed by the type of request."""
        self.groups: dict[int, GroupDesc] = {}
        self.switch = OpenFlowSession(ours, lambda number: GroupMod(GroupCommand.ADD, number), self.meter)

    def meter(self, number: int) -> MeterMod:
        """The desired definition of a meter."""
        return MeterMod(MeterCommand.ADD, number, bands=self.bands)

    def step(self, *, known_options: bool = False, refuse: tuple[int, ...] = (), now: float = 0.0) -> list[object]:
        """Run one round, and return the OpenFlow messages that ovn-controller has sent.

        The bundled messages at the indexes in `refuse` get an error.
        """
        self.switch.listen(now)
        self.switch.flush(now)
        received = self.peer.take()
        added = [xid for xid, message in received if isinstance(message, BundleAdd)]
        for position in refuse:
            self.peer.send(Error(4, 9), added[position])
        for xid, message in received:
            if isinstance(message, TlvTableRequest):
                self.peer.send(TlvTableReply((OPTION,) if known_options else ()), xid)
            elif isinstance(message, BarrierRequest):
                self.peer.send(BarrierReply(), xid)
            elif isinstance(message, GroupDescRequest):
                self.peer.send(GroupDescReply((self.groups[message.group_id],)), xid)
            for reply in self.has.get(type(message), ()):
                self.peer.send(reply, xid)
        self.switch.listen(now)
        return [message.message if isinstance(message, BundleAdd) else message for _, message in received]


def rule(number: int, *actions: object) -> Rule:
    """A flow whose `metadata` match and cookie are `number`."""
    return Rule(8, 100, Match.of({"metadata": number}), actions or (resubmit(9),), number)  # type: ignore[arg-type]


def flows(messages: list[object]) -> list[tuple[FlowCommand, int]]:
    """The (command, cookie) pair of each flow mod in `messages`."""
    return [(message.command, message.cookie) for message in messages if isinstance(message, FlowMod)]


def synced(*rules: Rule) -> Bench:
    """A session that has completed its first update with these flows."""
    bench = Bench()
    bench.switch.want(rules, ())
    bench.step()
    bench.step()
    assert bench.switch.connected
    return bench


def test_tlv_mapping_is_sent_once() -> None:
    bench = Bench()
    bench.step()
    assert any(isinstance(message, TlvTableMod) for message in bench.step())
    again = Bench()
    again.step(known_options=True)
    assert not any(isinstance(message, TlvTableMod) for message in again.step())


def test_first_update_replaces_all_flows_and_later_ones_send_differences() -> None:
    bench = Bench()
    bench.switch.want([rule(1), rule(2)], ())
    bench.step()
    assert flows(bench.step()) == [(FlowCommand.DELETE, 0), (FlowCommand.ADD, 1), (FlowCommand.ADD, 2)]
    bench.switch.want([rule(3)], [rule(1)])
    assert flows(bench.step()) == [(FlowCommand.DELETE_STRICT, 0), (FlowCommand.ADD, 3)]
    assert bench.step() == []


def test_flow_added_and_removed_between_two_updates_is_never_sent() -> None:
    bench = synced(rule(1))
    bench.switch.want([rule(2)], ())
    bench.switch.want((), [rule(2)])
    assert bench.step() == []


def test_flow_update_is_confirmed_by_its_barrier_reply() -> None:
    bench = synced(rule(1))
    assert bench.switch.confirmed == bench.switch.mark()


def test_refused_flow_is_skipped_and_the_rest_is_resent() -> None:
    bench = Bench()
    bench.switch.want([rule(1), rule(2)], ())
    bench.step()
    bench.step(refuse=(2,))
    assert flows(bench.step()) == [(FlowCommand.DELETE, 0), (FlowCommand.ADD, 2)]


def test_groups_are_added_before_and_deleted_after_their_flows() -> None:
    bench = synced(rule(1))
    bench.switch.want([rule(2, Group(5)), rule(3, Group(5))], ())
    messages = bench.step()
    assert [type(message) for message in messages if isinstance(message, (FlowMod, GroupMod))] == [
        GroupMod,
        FlowMod,
        FlowMod,
    ]
    bench.switch.want((), [rule(2, Group(5))])
    assert not any(isinstance(message, GroupMod) for message in bench.step())
    bench.switch.want((), [rule(3, Group(5))])
    assert isinstance([message for message in bench.step() if isinstance(message, (FlowMod, GroupMod))][-1], GroupMod)


@pytest.mark.parametrize(
    "action",
    [
        Controller(meter_id=4),
        Meter(4),
        Clone((Meter(4),)),
        Ct(actions=(Controller(meter_id=4),)),
        WriteActions((Meter(4),)),
    ],
)
def test_meters_are_added_before_and_deleted_after_the_bundle(action):
    bench = synced(rule(1))
    bench.switch.want([rule(2, action)], ())
    assert bench.step()[0] == bench.meter(4)
    bench.switch.want((), [rule(2, action)])
    assert any(isinstance(message, MeterMod) and message.command is MeterCommand.DELETE for message in bench.step())


def test_deleted_meter_is_removed_although_flows_refer_to_it():
    bench = synced(rule(1, Controller(meter_id=4)))
    commands = []
    for bench.bands in ((), (), (Band(7),), (Band(8),)):
        bench.switch.update_meters([4])
        commands += [message.command for message in bench.step() if isinstance(message, MeterMod)]
    assert commands == [MeterCommand.DELETE, MeterCommand.ADD, MeterCommand.MODIFY]


def test_flow_refused_by_the_switch_is_sent_again_when_its_actions_change():
    bench = Bench()
    bench.switch.want([rule(1), rule(2)], ())
    bench.step()
    bench.step(refuse=(2,))
    bench.step()
    bench.switch.want([rule(1, resubmit(10))], [rule(1)])
    assert flows(bench.step()) == [(FlowCommand.ADD, 1)]


def test_openflow_error_for_a_packet_out_causes_no_flow_to_be_resent():
    bench = synced(rule(1))
    bench.peer.send(Error(4, 9), bench.switch.channel.send(PacketOut(b"", ())))
    assert [message for message in bench.step() if not isinstance(message, PacketOut)] == []


def test_error_that_arrives_after_a_later_bundle_skips_only_the_refused_flows():
    bench = synced(rule(1))
    bench.switch.want([rule(2), rule(3), rule(4, Group(5))], ())
    bench.switch.flush(0.0)
    update = bench.switch.mark()
    bench.switch.want([rule(5, Group(5))], ())
    # Flows 2 and 3 are invalid. Flow 5 fails only because its group was in their bundle.
    bench.step(refuse=(1, 2, 4))
    assert bench.switch.confirmed < update
    assert flows(bench.step()) == [
        (FlowCommand.DELETE, 0),
        (FlowCommand.ADD, 1),
        (FlowCommand.ADD, 4),
        (FlowCommand.ADD, 5),
    ]
    assert bench.switch.confirmed >= update


def test_learned_flows_are_deleted_when_the_learn_action_changes():
    old, new = (
        [rule(number, Learn(69, (), priority, cookie=9, flags=DELETE_LEARNED)) for number in (1, 2)]
        for priority in (7, 8)
    )
    bench = synced(*old)
    bench.switch.want(new, old)
    assert flows(bench.step()) == [(FlowCommand.DELETE, 9), (FlowCommand.ADD, 1), (FlowCommand.ADD, 2)]
    bench.switch.want([rule(1, *new[0].actions, resubmit(9))], new[:1])
    assert flows(bench.step()) == [(FlowCommand.ADD, 1)]


def restarted(had, wanted, groups=(), meters=(), **odd):
    """A new session that wants the flows `wanted`, on a bridge that already has the flows `had`.

    The next `step` reads the bridge's flows.
    """
    bench = Bench()
    dumped = [FlowStats(each.match, each.actions, each.table, each.priority, each.cookie, **odd) for each in had]
    bench.has = {
        AggregateRequest: [AggregateReply(0, 0, len(had))],
        FlowStatsRequest: [FlowStatsReply(tuple(dumped[:1]), more=True), FlowStatsReply(tuple(dumped[1:]))],
        GroupStatsRequest: [GroupStatsReply(tuple(map(statistics_of, groups)))],
        MeterConfigRequest: [MeterConfigReply(tuple(MeterConfig(number, 0) for number in meters))],
    }
    bench.groups = {group.group_id: group for group in groups}
    bench.switch.want(wanted, ())
    bench.step()
    return bench


def statistics_of(group):
    return GroupStats(group.group_id, buckets=((0, 0),) * len(group.buckets))


def first_update(bench):
    """Answer the requests of a restarted session, and return all messages up to its first barrier."""
    messages = []
    for _ in range(3):
        messages += bench.step()
    assert bench.switch.connected
    return messages


def test_large_group_is_written_again_without_asking_for_its_description():
    large = GroupDesc(5, 0, tuple(Bucket((), bucket_id=number) for number in range(MAX_BUCKETS + 1)))
    rules = [rule(1, Group(5)), rule(2, Group(6))]
    messages = first_update(restarted(rules, rules, [large, GroupDesc(6, GroupMod(GroupCommand.ADD, 6).type)]))
    assert [each.group_id for each in messages if isinstance(each, GroupDescRequest)] == [6]
    assert [each.group_id for each in messages if isinstance(each, GroupMod)] == [5]


def test_upstreams_switch_is_not_asked_for_the_statistics_of_a_huge_group():
    rules = [rule(1, Group(5))]
    bench = restarted(rules, rules)
    bench.switch.largest_group = lambda: MAX_COUNTED_BUCKETS + 1
    messages = first_update(bench)
    assert GroupStatsRequest() not in messages
    assert (FlowCommand.ADD, 1) in flows(messages)


def test_learned_flows_stay_only_while_their_learn_action_is_unchanged():
    table = Table.CHECK_LB_AFFINITY

    def learning(cookie, timeout_s=60):
        return rule(cookie, Learn(table, (), idle_timeout=timeout_s, cookie=cookie, flags=DELETE_LEARNED))

    learned = [Rule(table, 32768, Match.of({"metadata": 10 + cookie}), (), cookie) for cookie in (1, 2, 3)]
    bench = restarted([*learned, learning(1), learning(2), learning(3)], [learning(1), learning(2, 90)])
    deleted = [each.match for each in first_update(bench) if isinstance(each, FlowMod) and each.table == table]
    assert deleted == [learned[1].match, learned[2].match]


def test_changes_collect_while_the_switch_is_behind():
    bench = synced()
    for number in range(1, 101):
        bench.switch.want([rule(number)], ())
        bench.switch.flush(0.0)
    update = bench.switch.mark()
    assert bench.step().count(BarrierRequest()) == MAX_UNCONFIRMED
    assert bench.switch.confirmed < update
    assert len(flows(bench.step())) == 100 - MAX_UNCONFIRMED
    assert bench.switch.confirmed == update


def test_promised_update_is_confirmed_although_its_changes_cancel_out():
    bench = synced()
    for number in range(1, MAX_UNCONFIRMED + 2):
        bench.switch.want([rule(number)], ())
        bench.switch.flush(0.0)
    update = bench.switch.mark()
    bench.switch.want((), [rule(MAX_UNCONFIRMED + 1)])
    bench.step()
    assert (bench.step(), bench.switch.confirmed) == ([BarrierRequest()], update)


def test_no_flows_are_sent_to_a_bridge_that_already_has_them_all():
    rules = [rule(1), rule(2, Group(5))]
    bench = restarted(rules, rules, [GroupDesc(5, GroupMod(GroupCommand.ADD, 5).type)])
    bench.step()
    bench.step()
    update = bench.switch.mark()
    assert bench.switch.confirmed < update
    assert (bench.step(), bench.switch.confirmed, bench.switch.connected) == ([BarrierRequest()], update, True)
    bench.switch.want((), rules)
    assert GroupMod(GroupCommand.DELETE, 5) in bench.step()


def test_only_the_differences_are_sent_to_a_bridge_with_other_flows():
    had = [rule(1), rule(2, Group(6), Meter(8)), rule(3, resubmit(10)), rule(5, Group(5), Meter(7))]
    bench = restarted(had, [rule(1), rule(3), rule(4), had[3]], [GroupDesc(number, 3) for number in (5, 6)], (7, 8))
    messages = first_update(bench)
    assert flows(messages) == [(FlowCommand.DELETE_STRICT, 0), (FlowCommand.ADD, 3), (FlowCommand.ADD, 4)]
    groups = [(each.command, each.group_id) for each in messages if isinstance(each, GroupMod)]
    assert groups == [(GroupCommand.ADD_OR_MODIFY, 5), (GroupCommand.DELETE, 6)]
    meters = [(each.command, each.meter_id) for each in messages if isinstance(each, MeterMod)]
    assert meters == [(MeterCommand.MODIFY, 7), (MeterCommand.DELETE, 8)]


def test_installed_flow_with_a_timeout_is_sent_again_without_it():
    bench = restarted([rule(1)], [rule(1)], hard_timeout=5)
    bench.step()
    assert flows(bench.step()) == [(FlowCommand.ADD, 1)]


@pytest.mark.parametrize("is_refused", [True, False])
def test_all_flows_are_replaced_if_the_installed_flows_cannot_be_read(is_refused):
    bench = restarted([rule(1), rule(2)], [rule(1)])
    bench.has[FlowStatsRequest] = [Error(1, 2)] if is_refused else []
    bench.step()
    bench.switch.channel.skipped += not is_refused
    assert flows(bench.step()) == [(FlowCommand.DELETE, 0), (FlowCommand.ADD, 1)]


def test_many_flows_are_sent_as_one_bundle_over_several_iterations():
    bench = synced(rule(0, Group(5)))
    bench.switch.want([*map(rule, range(1, 2 * FLOWS_A_TURN + 1)), rule(1 << 20, Group(5))], [rule(0, Group(5))])
    turns = [bench.step()]
    update = bench.switch.mark()
    while bench.switch.is_busy:
        assert bench.switch.confirmed < update and bench.switch.connected
        turns.append(bench.step())
    assert [len(flows(messages)) for messages in turns] == [FLOWS_A_TURN, FLOWS_A_TURN, 2]
    others = [
        getattr(each, "kind", each)
        for messages in turns
        for each in messages
        if isinstance(each, BundleControl | GroupMod)
    ]
    assert (others, bench.switch.confirmed) == (
        [BundleKind.OPEN_REQUEST, BundleKind.CLOSE_REQUEST, BundleKind.COMMIT_REQUEST],
        update,
    )


def test_a_bundle_that_is_refused_while_it_is_sent_is_not_confirmed():
    bench = synced(rule(0))
    bench.switch.want(map(rule, range(1, FLOWS_A_TURN + 2)), ())
    bench.step(refuse=(0,))
    update = bench.switch.mark()
    bench.step()
    assert bench.switch.confirmed < update
    sent = [*flows(bench.step()), *flows(bench.step())]
    assert (len(sent), (FlowCommand.ADD, 1) in sent, bench.switch.confirmed) == (FLOWS_A_TURN + 2, False, update)


@pytest.mark.parametrize(("actions", "expected"), [(1, [1, 2, 3]), (5000, [1, 3])])
def test_flows_cross_a_stream_once_each_unless_one_is_too_long(monkeypatch, actions, expected):
    skipped = []
    far, near = session((OF15,), (OF15,))
    monkeypatch.setattr("pyovn.controller.ofctrl.installed.log_skipped", lambda what, _: skipped.append(what))
    switch = OpenFlowSession(near.channel, None, None)
    switch.want(
        [Rule(0, priority, Match(), (resubmit(1),) * (actions if priority == 2 else 1)) for priority in (1, 2, 3)], []
    )
    far.channel.send(TlvTableReply(mappings=(OPTION,)))
    pump(far, near)
    switch.listen(0.0)
    switch.flush(0.0)
    pump(far, near)
    received = far.channel.take()
    flows = [
        each.message for _, each in received if isinstance(each, BundleAdd) and each.message.command is FlowCommand.ADD
    ]
    assert ([flow.priority for flow in flows], len(skipped)) == (expected, 3 - len(expected))
    assert len(dict(received)) == len(received), "each message has its own transaction id"
