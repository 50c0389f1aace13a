"""Tests of `other_config:enable-statistics`, which fills `Open_vSwitch.statistics`."""

import re
from contextlib import closing

from pyovn.ovsdb.operation import EVERY, Update
from pyovn.runtime.io.loop import Loop
from pyovn.runtime.io.worker import Worker
from pyovn.schemas.vswitch import OpenvSwitch
from pyovn.vswitch.host.host_statistics import host_statistics
from pyovn.vswitch.host.netdev_status import INTERVAL_S, Survey
from tests.vswitch.board import make_board


def test_memory_statistic_lists_total_used_cached_and_swap(tmp_path):
    file = tmp_path / "meminfo"
    assert "memory" not in host_statistics(file)
    file.write_text(
        "MemTotal: 100 kB\nMemFree: 30 kB\nBuffers: 1 kB\nCached: 4 kB\nSwapTotal: 9 kB\nSwapFree: 7 kB\n"
        "HugePages_Free: 0\n"
    )
    assert host_statistics(file)["memory"] == "100,70,5,9,2"


def test_statistics_column_is_filled_only_while_enable_statistics_is_true():
    board = make_board()

    def statistics(config):
        board.transact(Update(OpenvSwitch, EVERY, {"other_config": config}))
        board.now += INTERVAL_S
        worker.turn(board.now)
        board.settle()
        (row,) = board.store.rows(OpenvSwitch).values()
        return row.statistics

    with (
        closing(Loop()) as loop,
        closing(Worker(loop, bool, has_thread=False)) as worker,
        closing(Survey(board.switch, worker)) as survey,
    ):
        loop.clock = lambda: board.now
        survey.start()
        assert statistics({}) == {}
        found = statistics({"enable-statistics": "true"})
        assert (
            int(found["cpu"]) > 0
            and re.fullmatch(r"(\d+\.\d\d,?){3}", found["load_average"])
            and found["memory"].count(",") == 4
        )
        assert statistics({"enable-statistics": "false"}) == {}
