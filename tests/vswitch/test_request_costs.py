"""The work of requests and dumps follows what they ask for, and not what else the switch has."""

from __future__ import annotations

import pytest

from pyovn.core.compiled import IS_COMPILED
from pyovn.openflow import message as of
from pyovn.openflow.action import Output
from pyovn.vswitch import switch
from tests.vswitch.board import Board, make_board, udp
from tests.vswitch.management import ask
from tests.work import lines_run

FRAME = udp("10.0.0.1", "10.0.0.2", 1000, 53)

counts_lines = pytest.mark.skipif(IS_COMPILED, reason="compiled code has no lines to count")


def with_groups_and_meters(count: int) -> Board:
    board = make_board("p1", "p2")
    for number in range(1, count + 1):
        group = of.GroupMod(of.GroupCommand.ADD, number, buckets=(of.Bucket((Output(2),)),))
        meter = of.MeterMod(of.MeterCommand.ADD, number, of.MeterFlag.PKTPS, (of.Band(1000),))
        assert board.ask(group, meter) == []
    return board


@counts_lines
@pytest.mark.parametrize("request_", [of.GroupDescRequest(1), of.GroupStatsRequest(1), of.MeterStatsRequest(1)])
def test_request_for_one_entry_does_not_visit_the_others(request_: of.Message) -> None:
    def work(count: int) -> int:
        board = with_groups_and_meters(count)
        return lines_run(lambda: board.ask(request_))

    assert work(200) == work(2)


@counts_lines
def test_dump_of_megaflows_visits_the_meters_once() -> None:
    def work(meters: int) -> int:
        board = with_groups_and_meters(meters)
        board.add(f"ip actions=meter:{meters},move:ip_dst->reg0,2")
        for host in range(50):
            board.send("p1", udp("10.0.0.1", f"10.0.1.{host}", 1000, 53))
        lines = ask(board, "dpctl/dump-flows")
        assert sum(f"actions:meter({meters - 1})," in line for line in lines) == 50
        return lines_run(lambda: ask(board, "dpctl/dump-flows"))

    assert work(202) - work(2) < 5 * 200


def test_packets_and_flows_cause_no_status_report(monkeypatch: pytest.MonkeyPatch) -> None:
    board = make_board("p1", "p2")
    board.ask(of.BarrierRequest())
    reports: list[object] = []
    monkeypatch.setattr(switch, "report", lambda *arguments, **options: reports.append(arguments) or [])

    board.ask(of.PacketOut(FRAME, (Output(2),)), of.FlowMod(), of.BarrierRequest())
    assert reports == []

    board.ask(of.RoleRequest(of.Role.MASTER, 1))
    assert len(reports) == 1
