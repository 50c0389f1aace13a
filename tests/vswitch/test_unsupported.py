"""Unsupported features are reported with an error message, and forwarding continues."""

from __future__ import annotations

import pytest

from pyovn.ovsdb.operation import EVERY, Insert, Named, Update
from pyovn.schemas import vswitch as db
from pyovn.vswitch.commands.command import CommandRefused
from tests.vswitch.board import Board, make_board, udp
from tests.vswitch.management import ask

TARGETS = {"targets": ("127.0.0.1:9",)}
ASKED = {
    "NetFlow": [Insert(db.NetFlow, TARGETS, "x"), Update(db.Bridge, EVERY, {"netflow": Named("x")})],
    "DPDK": [Update(db.OpenvSwitch, EVERY, {"other_config": {"dpdk-init": "true"}})],
    "CFM": [Update(db.Interface, EVERY, {"cfm_mpid": 1})],
}


def error(board: Board, name: str) -> str | None:
    return next(row.error for row in board.store.rows(db.Interface).values() if row.name == name)


@pytest.mark.parametrize("feature", ASKED)
def test_unsupported_setting_is_reported_once_in_the_database_and_the_log(
    feature: str, caplog: pytest.LogCaptureFixture
) -> None:
    board = make_board("br0", "p1", fail_mode=None)
    board.transact(*ASKED[feature])
    board.set(db.Bridge, "br0", external_ids={"another": "change"})
    assert str(error(board, "br0")).startswith(f"{feature} is not supported: ")
    assert sum(f"br0: {feature} is not supported" in line for line in caplog.messages) == 1
    assert [port for port, _ in board.send("p1", udp("10.0.0.1", "10.0.0.2", 1, 2))] == ["br0"]


def test_interface_error_is_cleared_when_the_unsupported_type_is_removed() -> None:
    board = make_board(("p1", "dpdk", {}))
    assert "DPDK is not supported" in str(error(board, "p1"))
    board.set(db.Interface, "p1", type="dummy")
    assert error(board, "p1") is None
    with pytest.raises(CommandRefused, match="CFM is not supported"):
        ask(board, "cfm/show")
