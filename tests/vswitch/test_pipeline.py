"""VLAN tags, MPLS labels, fragments, patch ports and limits in the pipeline, checked by output frames and by traces."""

from __future__ import annotations

import pytest

from pyovn.openflow import message as of
from pyovn.ovsdb.operation import EVERY, Insert, Named, Update
from pyovn.packet.offload import UDP_SEGMENTS, Offload, whole_frames
from pyovn.packet.sctp import crc32c
from pyovn.schemas import vswitch as db
from pyovn.vswitch.effects import OffloadedFrame
from tests.vswitch.board import Board, bridge_operations, ethernet, ipv4, make_board, udp
from tests.vswitch.management import ask

FRAME = udp("10.0.0.1", "10.0.0.2", 1, 2)
ROUTED = udp("10.0.0.1", "10.0.0.2", 1, 2, ttl=63)


def tagged(tags: str, frame: bytes = FRAME) -> bytes:
    return frame[:12] + bytes.fromhex(tags) + frame[12:]


def labeled(labels: str, frame: bytes = FRAME) -> bytes:
    return frame[:12] + bytes.fromhex(f"8847{labels}") + frame[14:]


@pytest.fixture
def board() -> Board:
    made = make_board("p1", "p2", "p3", ("x", "patch", {"peer": "y"}))
    made.transact(*bridge_operations("br1", [("y", "patch", {"peer": "x"})], fail_mode="secure"))
    made.transact(Update(db.OpenvSwitch, EVERY, {"other_config": {"vlan-limit": "0"}}))
    for number, name in enumerate(("p1", "p2", "p3", "x"), 1):
        made.set(db.Interface, name, ofport_request=number)
    return made


PUSHED = "push_mpls(label=0,tc=0,ttl=64,bos=1,eth_type=0x8847)"
NO_ADDRESSES = "src=00:00:00:00:00:00,dst=00:00:00:00:00:00"
CASES = [
    (
        "ip actions=push_vlan:0x88a8,dec_ttl,2",
        tagged("81000005"),
        [tagged("88a8000081000005", ROUTED)],
        "set(ipv4(ttl=63)),push_vlan(tpid=0x88a8,vid=0,pcp=0),2",
    ),
    (
        "ip,dl_vlan=7 actions=pop_vlan,mod_vlan_vid:6,2",
        tagged("88a8000781000005"),
        [tagged("81000006")],
        "pop_vlan,pop_vlan,push_vlan(vid=6,pcp=0),2",
    ),
    (
        "ip actions=clone(push_mpls:0x8847,2),2",
        FRAME,
        [labeled("00000140"), FRAME],
        f"{PUSHED},2,pop_mpls(eth_type=0x800),2",
    ),
    (
        "mpls actions=pop_mpls:0x8847,dec_mpls_ttl,2",
        labeled("0000104000002109"),
        [labeled("00002108")],
        "pop_mpls(eth_type=0x8847),set(mpls(label=2,tc=0,ttl=8,bos=1)),2",
    ),
    (
        "mpls actions=pop_mpls:0x800,2,dec_ttl,2",
        labeled("00001140"),
        [FRAME, ROUTED],
        "pop_mpls(eth_type=0x800),2,recirc(0x1)",
    ),
    (
        "actions=encap(mpls),set_field:7->mpls_label,encap(ethernet),2",
        FRAME,
        [bytes(12) + bytes.fromhex("884700007140") + FRAME],
        f"add{PUSHED[4:]},push_eth({NO_ADDRESSES}),set(mpls(label=7,tc=0,ttl=64,bos=1)),2",
    ),
    (
        "mpls actions=decap(),decap(packet_type(ns=0,type=0)),2",
        labeled("00007140")[:18] + FRAME,
        [FRAME],
        f"set(eth({NO_ADDRESSES})),pop_eth,pop_mpls(eth_type=0x6558),2",
    ),
    ("actions=decap(),decap(packet_type(ns=0,type=0)),2", FRAME, [], "drop"),
    ("actions=write_actions(2),goto_table:1;table=1 actions=debug_recirc", FRAME, [FRAME], "recirc(0x1)"),
    ("actions=debug_recirc,2", FRAME, [FRAME], "recirc(0x1)"),
    ("actions=enqueue:2:7,2", FRAME, [FRAME, FRAME], "set(skb_priority(0x7)),2,set(skb_priority(0)),2"),
    ("actions=load:0x10002->reg0[],output:reg0[]", FRAME, [], "drop"),
    (
        "actset_output=unset actions=write_actions(2),goto_table:1;table=1,actset_output=2 actions=2",
        FRAME,
        [FRAME, FRAME],
        "2,2",
    ),
]


@pytest.mark.parametrize(("rules", "frame", "sent", "actions"), CASES, ids=[case[0] for case in CASES])
def test_pipeline_actions_produce_the_expected_frames_and_datapath_actions(
    board: Board, rules: str, frame: bytes, sent: list[bytes], actions: str
) -> None:
    board.add(*rules.split(";"))
    assert ask(board, "ofproto/trace", "br0", "in_port=1", frame.hex())[-1] == f"Datapath actions: {actions}"
    assert [board.send("p1", frame) for _ in range(3)] == [[("p2", each) for each in sent]] * 3


def test_an_expired_ttl_ends_only_the_actions_of_its_flow(board: Board) -> None:
    board.add("ip actions=resubmit(,1),3", "table=1,ip actions=dec_ttl,2")
    assert [port for port, _ in board.send("p1", udp("10.0.0.1", "10.0.0.2", 1, 2, ttl=1))] == ["p3"]


@pytest.mark.parametrize(("mode", "ports"), [(0, ["p3"]), (1, []), (3, ["p2"])])
def test_first_fragment_is_handled_according_to_the_openflow_frag_mode(
    board: Board, mode: int, ports: list[str]
) -> None:
    board.add("udp,tp_dst=2 actions=2", "priority=1 actions=3")
    assert board.ask(of.SetConfig(mode, 0), of.GetConfigRequest()) == [of.GetConfigReply(mode, 0)]
    assert [port for port, _ in board.send("p1", FRAME[:20] + b"\x20" + FRAME[21:])] == ports


def test_learn_result_dst_reports_whether_the_limit_is_reached(board: Board) -> None:
    board.add(
        "actions=learn(table=2,limit=1,result_dst=reg0[0],NXM_OF_ETH_SRC[]),resubmit(,1)", "table=1,reg0=1 actions=2"
    )
    frames = [ethernet(source, 8, 0x1234, b"") for source in (2, 4, 2)]
    assert [len(board.send("p1", frame)) for frame in frames] == [1, 0, 1]
    board.ask(of.FlowMod(command=of.FlowCommand.DELETE, table=2))
    assert [len(board.send("p1", frame)) for frame in frames[1:]] == [1, 0]


def test_normal_handles_provider_tags_priority_tags_and_protected_ports(board: Board) -> None:
    board.add("actions=NORMAL")
    board.set(db.Port, "p1", vlan_mode="dot1q-tunnel", tag=9, cvlans=(5,), protected=True)
    board.set(db.Port, "p3", tag=9, other_config={"priority-tags": "if-nonzero"}, protected=True)
    assert board.send("p1", tagged("81000005")) == [("p2", tagged("88a8000981000005"))]
    assert board.send("p1", tagged("8100e005")) == [("p2", tagged("88a800098100e005"))]
    assert board.send("p1", tagged("81000006")) == []
    assert board.send("p2", tagged("88a8000981000005")) == [("p1", tagged("81000005"))]
    assert board.send("p2", tagged("81002009")) == [("p3", tagged("81002000"))]
    board.set(db.Port, "p3", vlan_mode="native-tagged")
    assert board.send("p2", FRAME) == []
    assert board.send("p1", tagged("81000005")) == [("p2", tagged("88a8000981000005"))]


@pytest.mark.parametrize("actions", ["2,3", "FLOOD", "ALL", "NORMAL"])
@pytest.mark.parametrize(("first", "second"), [("p1", "p2"), ("p2", "p1")])
def test_no_action_forwards_between_protected_ports(board: Board, actions: str, first: str, second: str) -> None:
    board.add(f"actions={actions}")
    board.set(db.Port, first, protected=True)
    for is_protected in (False, True, False):
        board.set(db.Port, second, protected=is_protected)
        assert [port for port, _ in board.send("p1", FRAME)] == (["p3"] if is_protected else ["p2", "p3"])


def test_packet_is_mirrored_again_if_it_is_modified_between_two_outputs(board: Board) -> None:
    (watcher,) = (row.uuid for row in board.store.rows(db.Port).values() if row.name == "p3")
    mirror = Insert(db.Mirror, {"select_all": True, "output_port": watcher}, "m")
    board.transact(mirror, Update(db.Bridge, EVERY, {"mirrors": (Named("m"),)}))
    board.add("ip actions=2,dec_ttl,2")
    assert [frame for port, frame in board.send("p1", FRAME) if port == "p3"] == [FRAME, ROUTED]


def test_patch_ports_count_packets_and_carry_bfd(board: Board) -> None:
    board.add("actions=4")
    board.send("p1", FRAME)
    assert board.ask(of.PortStatsRequest(4))[0].ports[0].tx_bytes == len(FRAME)
    # Run a BFD session through br0, between y and the port z of a third bridge.
    board.transact(*bridge_operations("br2", [("z", "patch", {"peer": "p3"})]))
    board.set(db.Interface, "p3", type="patch", options={"peer": "z"})
    board.add("actions=3,4")
    for name in "yz":
        board.set(db.Interface, name, bfd={"enable": "true"})
    for _ in range(4):
        board.now += 1
        board.settle()
    assert ask(board, "bfd/show").count("  Forwarding: true") == 2


def test_packet_in_a_resubmit_loop_is_dropped_and_logged_once(board: Board, caplog: pytest.LogCaptureFixture) -> None:
    board.add("actions=3,resubmit(,0)")
    assert board.send("p1", FRAME) == board.send("p2", FRAME) == []
    warning, trace = caplog.messages
    assert warning.startswith("over max translation depth 64 on bridge br0 while processing udp,in_port=1,")
    assert trace.endswith("Datapath actions: drop\nTranslation failed (Recursion too deep), packet is dropped.\n")


@pytest.mark.parametrize("damage", [0, 1])
def test_swapping_sctp_ports_preserves_checksum_validity(board: Board, damage: int) -> None:
    def sctp(ports: bytes) -> bytes:
        return ipv4(
            "10.0.0.1", "10.0.0.2", 132, ports + bytes(4) + (crc32c(ports + bytes(8)) ^ damage).to_bytes(4, "little")
        )

    board.add("sctp actions=set_field:2->sctp_src,set_field:1->sctp_dst,2")
    assert board.send("p1", sctp(b"\0\1\0\2")) == [("p2", sctp(b"\0\2\0\1"))]


def test_all_bridges_flush_the_mac_addresses_of_a_deleted_port(board: Board) -> None:
    for bridge in ("br0", "br1"):
        board.add("actions=NORMAL", bridge=bridge)
    board.send("p1", FRAME)
    assert len(ask(board, "fdb/show", "br1")) == 2
    board.set(db.Interface, "p1", type="dpdk")
    assert len(ask(board, "fdb/show", "br1")) == 1


def test_gso_frame_is_segmented_with_its_mpls_label(board: Board) -> None:
    board.add("actions=encap(mpls),encap(ethernet),2")
    frame = udp("10.0.0.1", "10.0.0.2", 1, 2, bytes(2500))
    offload = Offload(34, 6, UDP_SEGMENTS, 1000)
    board.switch.receive("p1", OffloadedFrame(frame, offload), 0.0)
    assert [effect.frame[18:] for effect in board.switch.take()] == whole_frames(frame, offload)
