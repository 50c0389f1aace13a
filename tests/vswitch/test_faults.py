"""Malformed packets must not create megaflows that also match valid packets, match fields that they lack, or multiply
masks.
"""

from __future__ import annotations

import random
from ipaddress import IPv4Address
from struct import pack

import pytest

from pyovn.packet import slot
from pyovn.packet.flow import parse_flow
from pyovn.vswitch.conntrack.entry import Conntrack
from pyovn.vswitch.datapath.revalidator import purge
from tests.packet.frames import FRAMES, UDP, ethernet, ipv4, ipv6
from tests.vswitch.board import Board, make_board, parse_rule, udp
from tests.vswitch.hostile_input import HANDLING

FRAME_HEADER = 14
TOTAL_LENGTH = 16
SECRET = pack(">HHHH", 5000, 80, 8, 0)


def with_length(frame: bytes, total: int) -> bytes:
    """The frame with its IPv4 total length field set to `total`."""
    return frame[:TOTAL_LENGTH] + total.to_bytes(2, "big") + frame[TOTAL_LENGTH + 2 :]


def stack(labels: int) -> bytes:
    """A frame with a UDP packet under this many MPLS labels."""
    entries = b"".join((label << 12 | (label == labels - 1) << 8 | 64).to_bytes(4, "big") for label in range(labels))
    return ethernet(0x8847, entries + ipv4(17, UDP)[FRAME_HEADER:])


def neighbor(kind: int, option: bytes) -> bytes:
    """A frame with an IPv6 neighbor discovery message of this type, with one option."""
    return ipv6(58, bytes((kind, 0, 0, 0, 0, 0, 0, 0)) + bytes(15) + b"\5" + option)


VARIED = [
    *(ipv4(protocol, UDP) for protocol in range(256)),
    *(ipv6(protocol, UDP) for protocol in range(256)),
    *(with_length(ipv4(17, UDP), total) for total in (0, 1, 19, 20, 21, 27, 28, 29, 100, 0xFFFF)),
    *(ipv4(17, UDP)[:14] + bytes([0x40 | words]) + ipv4(17, UDP)[15:] for words in range(16)),
    *(ipv4(17, UDP) + bytes(size) for size in (1, 18, 255, 256, 257, 1000)),
    *(frame[:length] for frame in FRAMES for length in range(FRAME_HEADER, len(frame))),
    *map(stack, (1, 2, 3, 4, 7, 100)),
    *(
        neighbor(kind, bytes([option, size]) + bytes(6))
        for kind in (135, 136)
        for option in (1, 2, 3)
        for size in (0, 1, 2, 32, 255)
    ),
    *FRAMES,
]


def handling() -> Board:
    board = make_board("p1", "p2")
    assert board.ask(*map(parse_rule, HANDLING)) == []
    return board


@pytest.mark.long
@pytest.mark.parametrize("seed", range(2))
def test_cached_megaflows_give_the_same_result_as_a_fresh_translation(seed: int) -> None:
    """After any sequence of packets, the cached megaflows must give the same result as a fresh translation."""
    warm = handling()
    cold = handling()
    frames = random.Random(seed).sample(VARIED * 2, 2 * len(VARIED))
    for frame in frames:
        # Reset conntrack, so that connections from earlier packets do not affect the result.
        for board in (warm, cold):
            board.switch.userspace.conntrack = Conntrack()
        purge(cold.switch.ofproto)
        assert warm.send("p1", frame) == cold.send("p1", frame), frame.hex()


LIES = {
    "a total length of zero": with_length(ipv4(17, SECRET), 0),
    "a total length below the header size": with_length(ipv4(17, SECRET), 19),
    "a total length beyond the frame": with_length(ipv4(17, SECRET), 29),
    "a header length below the minimum": ipv4(17, SECRET)[:14] + b"\x44" + ipv4(17, SECRET)[15:],
    "a header longer than the packet": ipv4(17, SECRET)[:14] + b"\x4f" + ipv4(17, SECRET)[15:],
    "no room for ports": with_length(ipv4(17, SECRET), 22),
    "a fragment": ipv4(17, SECRET, fragment=3),
    "ports cut off": ipv4(17, SECRET)[:36],
}


@pytest.mark.parametrize("what", LIES)
def test_truncated_packets_match_no_transport_ports(what: str) -> None:
    board = make_board("p1", "p2")
    board.ask(parse_rule("udp,tp_dst=80 actions=output:2"))
    assert board.send("p1", ipv4(17, SECRET)) != []
    assert board.send("p1", LIES[what]) == []


@pytest.mark.parametrize("labels", [1, 2, 3, 4, 100])
def test_only_three_mpls_labels_are_parsed(labels: int) -> None:
    frame = stack(labels)
    flow = parse_flow(frame)
    read = [flow[at] >> 12 for at in (slot.MPLS_LSE, slot.MPLS_LSE1, slot.MPLS_LSE2)]
    assert read == [label if label < labels else 0 for label in range(3)]
    board = make_board("p1", "p2")
    board.ask(parse_rule("mpls actions=set_field:9->mpls_label,output:2"))
    ((_, out),) = board.send("p1", frame)
    assert out[18:] == frame[18:]


@pytest.mark.parametrize("size", [0, 2, 31, 255])
def test_nd_option_with_a_wrong_length_is_ignored(size: int) -> None:
    flow = parse_flow(neighbor(135, bytes([1, size]) + bytes((0, 1, 2, 3, 4, 5))))
    assert flow[slot.ARP_SHA] == 0


def test_control_protocol_frames_have_no_effect_on_a_plain_bridge() -> None:
    """LLDP, STP, BFD and tunnel frames are forwarded like any others on a port that runs none of these protocols."""
    board = make_board("p1", "p2")
    board.ask(parse_rule("actions=output:2"))
    frames = [
        ethernet(0x88CC, bytes(range(60))),
        ethernet(100, b"\x42\x42\3" + bytes(50)),
        ipv4(17, pack(">HHHH", 49152, 3784, 8 + 24, 0) + bytes.fromhex("20c00318") + bytes(20)),
        ipv4(17, pack(">HHHH", 1, 6081, 8, 0)),
        ipv4(17, pack(">HHHH", 1, 4789, 8, 0)),
    ]
    before = board.numbers()
    for frame in frames:
        assert board.send("p1", frame) == [("p2", frame)]
    assert board.settle() == [] and board.numbers() == before


def ladder() -> list[str]:
    """Flows whose prefixes each differ from one address or port in a different bit, to provoke as many masks as
    possible.
    """
    address = 0x0A000001
    port = 80
    addresses = (str(IPv4Address(address ^ 1 << 31 - bit)) for bit in range(32))
    rules = [f"priority={100 + bit},udp,nw_src={text}/{bit + 1} actions=output:2" for bit, text in enumerate(addresses)]
    for bit in range(16):
        rules.append(
            f"priority={200 + bit},udp,tp_dst={port ^ 1 << 15 - bit}/{0xFFFF << 15 - bit & 0xFFFF:#x} actions=drop"
        )
    return [*rules, "priority=1,actions=output:2"]


def test_adversarial_packets_create_only_a_bounded_number_of_megaflow_masks() -> None:
    """Each distinct mask costs one lookup per packet, so their number must stay small."""
    board = make_board("p1", "p2")
    assert board.ask(*map(parse_rule, ladder())) == []
    chance = random.Random(1)
    for _ in range(3000):
        source = str(IPv4Address(0x0A000001 ^ 1 << chance.randrange(32)))
        board.send("p1", udp(source, "10.0.0.2", 1000, 80 ^ 1 << chance.randrange(16) or 1))
    sets = [len(megaflow.point.cache.groups) for megaflow in board.switch.ofproto.changes.every]
    assert max(sets) <= 8
