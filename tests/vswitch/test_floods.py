"""The pipeline's limits stop loops, but not floods.

Copies of a packet need no datapath `clone` if their changes can be undone.
"""

from __future__ import annotations

from pyovn.openflow import message as of
from pyovn.openflow.text.action_text import parse_actions
from pyovn.vswitch.datapath.actions import Clone
from tests.vswitch.board import bridge_operations, make_board, udp

FRAME = udp("10.0.0.1", "10.0.0.2", 1, 2)
EGRESS = [*(f"table={table} actions=resubmit(,{table + 1})" for table in range(1, 30)), "table=30 actions=2"]
DOUBLING = [f"table={table} actions=resubmit(,{table + 1}),resubmit(,{table + 1})" for table in range(40)]


def test_a_flow_floods_to_a_thousand_ports():
    board = make_board("p1", "p2")
    board.add("actions=" + ",".join(f"load:{port}->reg15,resubmit(,1)" for port in range(1000)), *EGRESS)
    assert board.send("p1", FRAME) == [("p2", FRAME)] * 1000


def test_a_group_floods_to_a_thousand_ports():
    board = make_board("p1", "p2")
    board.ask(of.GroupMod(of.GroupCommand.ADD, 1, of.GroupType.ALL, (of.Bucket(parse_actions("resubmit(,1)")),) * 1000))
    board.add("actions=group:1", *EGRESS)
    assert len(board.send("p1", FRAME)) == 1000


def test_packet_with_exponentially_many_resubmits_is_dropped():
    board = make_board("p1", "p2")
    board.add(*(f"table={table} actions=2" + f",resubmit(,{table + 1})" * 100 for table in range(10)))
    assert board.send("p1", FRAME) == []


def test_translation_limit_behind_a_patch_port_affects_only_that_bridge():
    board = make_board("p1", "p2", "p3", ("there", "patch", {"peer": "back"}))
    board.transact(
        *bridge_operations("br1", [("q1", "dummy", {}), ("back", "patch", {"peer": "there"})], fail_mode="secure")
    )
    numbers = board.numbers()
    board.add(f"in_port={numbers['p1']} actions=" + ",".join(str(numbers[name]) for name in ("p2", "there", "p3")))
    board.add(*DOUBLING, f"priority=40000 actions={numbers['q1']},resubmit(,1),{numbers['q1']}", bridge="br1")
    assert [port for port, _ in board.send("p1", FRAME)] == ["p2", "q1", "p3"]


def clones(board):
    return sum(
        isinstance(action, Clone) for megaflow in board.switch.ofproto.changes.every for action in megaflow.actions
    )


def test_header_changes_in_group_buckets_are_reverted_without_datapath_clones():
    board = make_board("p1", "p2", "p3")
    buckets = [f"mod_dl_dst:00:00:00:00:01:{number:02x},2" for number in range(20)] + [
        "mod_dl_src:00:00:00:00:00:09,2",
        "mod_vlan_vid:5,2",
    ]
    board.ask(
        of.GroupMod(of.GroupCommand.ADD, 1, of.GroupType.ALL, tuple(of.Bucket(parse_actions(each)) for each in buckets))
    )
    board.add("actions=group:1,3")
    copies = [(256 + number).to_bytes(6) + FRAME[6:] for number in range(20)]
    copies += [FRAME[:11] + b"\x09" + FRAME[12:], FRAME[:12] + b"\x81\0\0\5" + FRAME[12:], FRAME]
    assert [frame for _, frame in board.send("p1", FRAME)] == copies
    assert not clones(board)


def test_clone_after_nat_leaves_the_translated_address_on_the_original_packet():
    board = make_board("p1", "p2", "p3")
    board.add("ip actions=ct(commit,nat(dst=10.0.0.9)),clone(mod_nw_dst:10.0.0.5,2),3")
    assert [frame[33] for _, frame in board.send("p1", FRAME)] == [5, 9]
