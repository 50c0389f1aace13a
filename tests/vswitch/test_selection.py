"""Select groups and the `bundle` and `multipath` actions spread connections evenly."""

from __future__ import annotations

from collections import Counter

import pytest

from pyovn.openflow import message as of
from pyovn.openflow.action import Output
from pyovn.vswitch.model.rendezvous import score
from tests.vswitch.board import ipv6, make_board, udp


@pytest.mark.parametrize("weights", [(1, 1, 1), (1,) * 5, (100,) * 7, (1, 2, 3)])
def test_path_selection_follows_the_weights_and_removing_a_path_moves_only_its_connections(
    weights: tuple[int, ...],
) -> None:
    def chosen(paths: int) -> list[int]:
        return [max(range(paths), key=lambda path: score(number, path, weights[path])) for number in range(2000)]

    last = len(weights) - 1
    before = chosen(last + 1)
    after = chosen(last)
    assert [before.count(path) / 2000 for path in range(last + 1)] == pytest.approx(
        [each / sum(weights) for each in weights], abs=0.03
    )
    assert all(old in (new, last) for old, new in zip(before, after))


@pytest.mark.parametrize(
    "action", ["group:7", *(f"bundle({name},0,hrw,ofport,members:2,3,4)" for name in ("symmetric_l4", "nw_src"))]
)
def test_select_group_and_bundle_action_spread_traffic_evenly_over_three_ports(action: str) -> None:
    board = make_board("p1", "p2", "p3", "p4")
    board.ask(
        of.GroupMod(
            of.GroupCommand.ADD, 7, of.GroupType.SELECT, tuple(of.Bucket((Output(port),), 100) for port in (2, 3, 4))
        )
    )
    board.add(f"actions={action}")
    counts = Counter(board.send("p1", ipv6(f"fd00::{host}", "fd01::1", 59, b""))[0][0] for host in range(450))
    assert list(counts.values()) == pytest.approx([150] * 3, abs=30)


def test_the_fragments_of_a_datagram_take_one_path() -> None:
    board = make_board("p1", "p2", "p3")
    board.add("actions=bundle(symmetric_l4,0,hrw,ofport,members:2,3)")
    frames = [udp("10.0.0.1", "10.0.0.2", port, 53) for port in range(20)]
    fragments = [frame[:20] + offset + frame[22:] for frame in frames for offset in (b"\x20\0", b"\0\2")]
    assert len({board.send("p1", fragment)[0][0] for fragment in fragments}) == 1


def test_multipath_numbers_its_links_from_zero() -> None:
    board = make_board("p1", "p2", "p3")
    board.add(
        "actions=multipath(symmetric_l4,0,modulo_n,2,0,reg0),resubmit(,1)",
        "table=1,reg0=0 actions=2",
        "table=1,reg0=1 actions=3",
    )
    ways = [name for port in range(40) for name, _ in board.send("p1", udp("10.0.0.1", "10.0.0.2", port, 53))]
    assert (len(ways), set(ways)) == (40, {"p2", "p3"})
