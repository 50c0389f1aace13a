"""Tests the replies to rejected packets: TCP resets, SCTP aborts and ICMP errors."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pyovn.controller.pinctrl.frame import ethernet, ipv4
from pyovn.controller.pinctrl.reset import (
    ABORT,
    ACK,
    FIN,
    INIT,
    REFLECTED,
    RST,
    SCTP,
    SYN,
    refusal,
    sctp_abort,
    tcp_reset,
)
from pyovn.packet import sctp
from pyovn.packet.checksum import checksum, pseudo_header
from tests.controller.pinctrl.frames import CLIENT, SERVER, A, B, icmp4, solicit6, tcp4, udp4


@pytest.mark.parametrize(
    ("frame", "flags", "sequence", "acknowledged"),
    [
        (tcp4(SYN), RST | ACK, 0, 101),
        (tcp4(SYN | FIN, payload=b"abc"), RST | ACK, 0, 105),
        (tcp4(ACK, acknowledged=77), RST, 77, 0),
        (tcp4(0, sequence=0xFFFFFFFF, payload=b"ab"), RST | ACK, 0, 1),
    ],
)
def test_tcp_reset_has_valid_sequence_numbers_and_checksum(
    frame: bytes, flags: int, sequence: int, acknowledged: int
) -> None:
    made = tcp_reset(frame)
    assert made is not None
    segment = made[34:]
    assert (segment[13], segment[0:4]) == (flags, b"\0\x50\x03\xe8")
    assert (int.from_bytes(segment[4:8], "big"), int.from_bytes(segment[8:12], "big")) == (sequence, acknowledged)
    assert checksum(segment, pseudo_header(A, B, 6, len(segment))) == 0


def test_tcp_reset_is_not_answered_with_a_reset() -> None:
    assert tcp_reset(tcp4(RST)) is None


def sctp4(kind: int, tag: int, rest: bytes = b"") -> bytes:
    """An SCTP packet of one chunk."""
    chunk = bytes((kind, 0)) + (4 + len(rest)).to_bytes(2, "big") + rest
    return ethernet(SERVER, CLIENT, 0x0800, ipv4(A, B, SCTP, sctp.build(sctp.Sctp(1000, 80, tag, chunk))))


ABORTED = [
    # The packet, and the expected verification tag and flags of its abort.
    (sctp4(INIT, 0, bytes.fromhex("0000002a") + bytes(12)), (42, 0)),
    (sctp4(10, 77), (77, REFLECTED)),
    (sctp4(ABORT, 77), None),
    (sctp4(INIT, 0, bytes(8)), None),
    (sctp4(10, 77)[:45], None),
    (tcp4(SYN), None),
]


@pytest.mark.parametrize(("frame", "answer"), ABORTED)
def test_sctp_abort_has_the_verification_tag_that_the_rejected_packet_requires(
    frame: bytes, answer: tuple[int, int] | None
) -> None:
    made = sctp_abort(frame)
    packet = sctp.parse(made[34:]) if made is not None else None
    assert (packet and (packet.tag, packet.chunks[1])) == answer
    if made is not None and packet is not None:
        assert (packet.src, packet.dst, packet.chunks[:1], sctp.build(packet)) == (80, 1000, bytes((ABORT,)), made[34:])
        assert refusal(frame) == CLIENT + SERVER + made[12:26] + made[30:34] + made[26:30] + made[34:]


CUT = bytes.fromhex(
    "00000000002100000000001108004500002500004000ff840000c0a8010bc0a801158b40303900000000821126010100"
    "001400000001000000000001000100000001"
)
"""An INIT chunk that is longer than its IP packet says."""
NO_ERROR = bytes.fromhex(
    "00000000002100000000001186dd6000000000083afffe80000000000000020001fffe000001fe800000000000000200"
    "01fffe0000020000000000000000"
)


def test_unusual_packets_are_rejected_like_upstream() -> None:
    """The expected replies are the ones that OVN 26.03 sends."""
    aborted = refusal(CUT)
    unreachable = refusal(NO_ERROR)
    assert aborted is not None and unreachable is not None
    assert aborted.hex() == (
        "000000000011000000000021080045000024000040003f84b7e5c0a80115c0a8010b30398b400000000110fe95b606000004"
    )
    assert unreachable[:58].hex() == (
        "00000000001100000000002186dd6000000000383afffe80000000000000020001fffe000002fe800000000000000200"
        "01fffe0000010101617b"
    )


def test_reject_sends_a_reset_for_tcp_and_an_icmp_error_otherwise() -> None:
    for frame, protocol, kind in ((tcp4(SYN), 6, None), (udp4(), 1, 3), (icmp4(), 1, 1)):
        made = refusal(frame)
        assert made is not None
        assert made[:12] == CLIENT + SERVER
        assert made[23] == protocol
        assert kind is None or made[35] == kind


def changed(frame: bytes, at: int, text: str) -> bytes:
    """The frame with the bytes `text`, given in hexadecimal, written at offset `at`."""
    return frame[:at] + bytes.fromhex(text) + frame[at + len(text) // 2 :]


@pytest.mark.parametrize("frame", [tcp4(SYN), udp4(), icmp4(), sctp4(10, 77)], ids=["tcp", "udp", "icmp", "sctp"])
@pytest.mark.parametrize(
    ("at", "text"),
    [(0, "ffffffffffff"), (30, "e00000fb"), (30, "ffffffff"), (26, "00000000"), (26, "e0000001"), (20, "0010")],
    ids=["broadcast frame", "to multicast", "to broadcast", "from 0.0.0.0", "from multicast", "a later fragment"],
)
def test_multicast_broadcast_and_later_ipv4_fragments_get_no_reject_reply(frame: bytes, at: int, text: str) -> None:
    assert refusal(frame) is not None
    assert refusal(changed(frame, at, text)) is None


def test_first_fragment_gets_a_reject_reply() -> None:
    assert refusal(changed(udp4(), 20, "2000")) is not None


def test_ipv6_packet_to_multicast_or_from_the_unspecified_address_gets_no_reject_reply() -> None:
    frame = solicit6()
    assert refusal(frame) is not None
    assert refusal(changed(frame, 38, "ff02" + "00" * 13 + "01")) is None
    assert refusal(changed(frame, 22, "00" * 16)) is None


@given(st.binary(max_size=120))
def test_building_a_reject_reply_raises_no_exception_for_arbitrary_frames(frame: bytes) -> None:
    refusal(frame)
