"""Tests the connection tracker with sequences of packets and the `ct_state` expected for each."""

from __future__ import annotations

from typing import NamedTuple

import pytest

from pyovn.packet import slot
from pyovn.packet.packet import Packet
from pyovn.vswitch.conntrack import entry
from pyovn.vswitch.conntrack import table as ct
from pyovn.vswitch.conntrack.entry import CommitError, Conntrack
from pyovn.vswitch.conntrack.table import DNAT, ESTABLISHED, INVALID, NEW, RELATED, REPLY, SNAT, TRACKED
from pyovn.vswitch.datapath.actions import Ct, Nat
from pyovn.vswitch.datapath.ebpf.program.stages import timeouts_of
from tests.vswitch.board import address, icmp, ipv4, udp
from tests.vswitch.conntrack import frames

A = "10.0.0.1"
B = "10.0.0.2"
C = "192.0.2.9"
FIN = 1
SYN = 2
RST = 4
ACK = 16
BITS = {
    "new": NEW,
    "est": ESTABLISHED,
    "rel": RELATED,
    "rpl": REPLY,
    "inv": INVALID,
    "trk": TRACKED,
    "snat": SNAT,
    "dnat": DNAT,
}


class Step(NamedTuple):
    """A packet, its expected `ct_state`, its arrival time, and whether to commit it."""

    frame: bytes
    state: str
    at: float = 0.0
    commit: bool = True


def names(state: int) -> str:
    """The names of the flags in a `ct_state`, without `trk`."""
    assert state & TRACKED
    return " ".join(name for name, bit in BITS.items() if state & bit and name != "trk")


OUT = udp(A, B, 1000, 53)
BACK = udp(B, A, 53, 1000)
TUNNEL = ipv4(A, B, 47, bytes(12))
TUNNEL_BACK = ipv4(B, A, 47, bytes(4))
PING = icmp(A, B, 8)
PONG = icmp(B, A, 0)


def segment(flags: int, size: int = 0) -> bytes:
    """A TCP segment from the client. Both ends use the initial sequence number 1."""
    return frames.tcp(4, 1, 2, (1000, 80), flags, seq=1 if flags & SYN else 2, ack=2, size=size)


def answer(flags: int, seq: int = 2) -> bytes:
    return frames.tcp(4, 2, 1, (80, 1000), flags, seq=1 if flags & SYN else seq, ack=2)


HANDSHAKE = [Step(segment(SYN), "new"), Step(answer(SYN | ACK), "est rpl"), Step(segment(ACK), "est")]
SEQUENCES: dict[str, list[Step]] = {
    "udp": [Step(OUT, "new"), Step(OUT, "new"), Step(BACK, "est rpl"), Step(OUT, "est"), Step(BACK, "est rpl")],
    "no connection is stored without a commit": [Step(OUT, "new", commit=False), Step(BACK, "new", commit=False)],
    "an unanswered connection ends": [Step(OUT, "new"), Step(BACK, "new", at=30.0)],
    "each packet renews an answered connection": [
        Step(OUT, "new"),
        Step(BACK, "est rpl", at=1.0),
        Step(OUT, "est", at=30.0),
        Step(OUT, "est", at=149.0),
        Step(OUT, "new", at=269.0),
    ],
    "a single UDP query and answer keep the short timeout": [
        Step(OUT, "new"),
        Step(BACK, "est rpl", at=1.0),
        Step(BACK, "new", at=31.0),
    ],
    "other protocols last ten minutes": [
        Step(TUNNEL, "new"),
        Step(TUNNEL_BACK, "est rpl", at=599.0),
        Step(TUNNEL, "new", at=1199.0),
    ],
    "ping": [Step(PING, "new"), Step(PONG, "est rpl"), Step(PING, "est")],
    "an echo reply starts no connection": [Step(PONG, "inv")],
    "tcp": [
        Step(segment(SYN), "new"),
        Step(answer(SYN | ACK), "est rpl"),
        Step(segment(ACK), "est"),
        Step(answer(ACK), "est rpl"),
        Step(segment(FIN | ACK), "est"),
        Step(answer(FIN | ACK), "est rpl"),
        Step(segment(ACK), "est"),
    ],
    "an established TCP connection lasts five days": [
        Step(segment(SYN), "new"),
        Step(answer(SYN | ACK), "est rpl"),
        Step(segment(ACK), "est"),
        Step(answer(ACK), "est rpl", at=431000.0),
    ],
    "a tuple is reused after a close": [
        Step(segment(SYN), "new"),
        Step(answer(SYN | ACK), "est rpl"),
        Step(segment(FIN | ACK), "est"),
        Step(answer(FIN | ACK), "est rpl"),
        Step(segment(ACK), "est"),
        Step(segment(SYN), "new"),
    ],
    "a refused connection ends at once": [
        Step(segment(SYN), "new"),
        Step(answer(RST | ACK), "est rpl"),
        Step(answer(RST | ACK), "inv"),
    ],
    "a TCP connection is picked up in midstream": [Step(segment(ACK), "new"), Step(answer(ACK), "est rpl")],
    "a retransmitted SYN": [Step(segment(SYN), "new"), Step(segment(SYN), "new"), Step(segment(ACK), "inv")],
    "simultaneous open": [Step(segment(SYN), "new"), Step(answer(SYN), "est rpl"), Step(segment(SYN | ACK), "est")],
    "a SYN-ACK without a SYN": [Step(answer(SYN | ACK), "inv")],
    "impossible flags": [Step(segment(SYN | FIN), "inv"), Step(segment(0), "inv")],
    "a protocol without ports": [
        Step(TUNNEL, "new"),
        Step(ipv4(B, A, 50, b""), "new"),
        Step(TUNNEL_BACK, "est rpl"),
        Step(TUNNEL, "est"),
    ],
    "not IP": [Step(b"\2" * 12 + b"\x08\x06" + bytes(28), "inv")],
    "port 0": [Step(udp(A, B, 0, 53), "new")],
    "a reset with an inexact number does not end the connection": [
        *HANDSHAKE,
        Step(answer(RST, seq=999), "est rpl"),
        Step(answer(ACK), "est rpl", at=200.0),
        Step(segment(ACK), "est", at=450.0),
    ],
    "a reset with the right number ends the connection": [
        *HANDSHAKE,
        Step(answer(RST), "est rpl"),
        Step(segment(ACK), "new", at=10.0),
    ],
    "a reset with an old number is invalid": [*HANDSHAKE, Step(answer(RST, seq=1), "inv")],
    "a handshake after a half close": [
        *HANDSHAKE,
        Step(segment(FIN | ACK), "est"),
        Step(answer(ACK), "est rpl"),
        Step(segment(SYN), "est"),
        *HANDSHAKE[1:],
        Step(answer(ACK), "est rpl", at=9000.0),
    ],
    "the server's side cannot open the connection again": [*HANDSHAKE, Step(answer(SYN), "inv")],
    "unacknowledged data expire after five minutes": [
        *HANDSHAKE,
        Step(segment(ACK, size=9), "est"),
        Step(answer(ACK), "new", at=300.0),
    ],
    "a repeated SYN does not renew its connection": [
        Step(segment(SYN), "new"),
        Step(segment(SYN), "new", at=100.0),
        Step(answer(SYN | ACK), "inv", at=120.0),
    ],
    "a reset with a wrong checksum changes nothing": [
        *HANDSHAKE,
        Step(answer(RST)[:-1] + b"\1", "inv"),
        Step(segment(ACK), "est", at=9000.0),
    ],
}


@pytest.mark.parametrize("name", SEQUENCES)
def test_packets_get_the_expected_ct_state(name: str) -> None:
    tracker = Conntrack()
    for number, step in enumerate(SEQUENCES[name]):
        packet = Packet(step.frame)
        ct.track(tracker, packet, Ct(5, step.commit), step.at)
        assert names(packet.flow[slot.CT_STATE]) == step.state, f"packet {number}"


def number(text: str) -> int:
    return int.from_bytes(address(text), "big")


def ends(packet: Packet) -> tuple[str, int, str, int]:
    """The source address and port and the destination address and port in a packet's frame."""
    flow = Packet(packet.frame).flow
    source, target = (".".join(str(byte) for byte in flow[at].to_bytes(4, "big")) for at in (slot.NW_SRC, slot.NW_DST))
    return source, flow[slot.TP_SRC], target, flow[slot.TP_DST]


def pass_through(tracker: Conntrack, frame: bytes, want: Nat | None, *, commit: bool = True) -> Packet:
    packet = Packet(frame)
    ct.track(tracker, packet, Ct(5, commit, nat=want), 0.0)
    return packet


TRANSLATIONS = [
    # Each case: the NAT action, the translated request, the reply, the translated reply, and the reply's ct_state.
    (Nat("src", number(C)), (C, 1000, B, 53), udp(B, C, 53, 1000), (B, 53, A, 1000), "est rpl dnat"),
    (Nat("src", number(C), 0, 4000, 4010), (C, 4000, B, 53), udp(B, C, 53, 4000), (B, 53, A, 1000), "est rpl dnat"),
    (Nat("dst", number(C)), (A, 1000, C, 53), udp(C, A, 53, 1000), (B, 53, A, 1000), "est rpl snat"),
    (Nat("dst", number(C), 0, 5353), (A, 1000, C, 5353), udp(C, A, 5353, 1000), (B, 53, A, 1000), "est rpl snat"),
    (Nat("src"), (A, 1000, B, 53), udp(B, A, 53, 1000), (B, 53, A, 1000), "est rpl"),
]


@pytest.mark.parametrize(("want", "out", "reply", "back", "state"), TRANSLATIONS)
def test_nat_translates_both_directions(
    want: Nat, out: tuple[str, int, str, int], reply: bytes, back: tuple[str, int, str, int], state: str
) -> None:
    tracker = Conntrack()
    assert ends(pass_through(tracker, OUT, want)) == out
    returned = pass_through(tracker, reply, Nat(""))
    assert ends(returned) == back
    assert names(returned.flow[slot.CT_STATE]) == state
    # The ct original tuple holds the values from before NAT.
    assert returned.flow[slot.CT_NW_SRC] == number(A) and returned.flow[slot.CT_TP_DST] == 53


@pytest.mark.parametrize("want", [Nat("src", number(C)), Nat("dst", number(C)), Nat("src", number(C), 0, 4000, 4010)])
def test_nat_of_a_protocol_without_ports_changes_only_addresses(want: Nat) -> None:
    tracker = Conntrack()
    out = pass_through(tracker, TUNNEL, want).frame
    there = (C, B) if want.kind == "src" else (A, C)
    assert out == ipv4(*there, 47, bytes(12))
    assert pass_through(tracker, ipv4(*there[::-1], 47, bytes(4)), Nat("")).frame == TUNNEL_BACK
    # Without ports, a second client cannot share the source address, because the replies would be ambiguous.
    other = ipv4("10.0.0.7", B, 47, bytes(12))
    if want.kind == "src":
        with pytest.raises(CommitError):
            pass_through(tracker, other, want)
    else:
        assert names(pass_through(tracker, other, want).flow[slot.CT_STATE]) == "new dnat"
    error = icmp("10.9.9.9", there[0], 3, 4, bytes(4) + out[14:42])
    assert names(pass_through(tracker, error, None, commit=False).flow[slot.CT_STATE]) == "rel rpl"


def test_snat_gives_two_clients_with_the_same_port_different_ports() -> None:
    tracker = Conntrack()
    first = ends(pass_through(tracker, udp(A, B, 1000, 53), Nat("src", number(C))))
    second = ends(pass_through(tracker, udp("10.0.0.7", B, 1000, 53), Nat("src", number(C))))
    assert first == (C, 1000, B, 53)
    assert second[0] == C and second[1] != 1000
    assert ends(pass_through(tracker, udp(B, C, 53, second[1]), Nat(""))) == (B, 53, "10.0.0.7", 1000)


def test_icmp_error_is_related_to_the_quoted_connection() -> None:
    tracker = Conntrack()
    sent = pass_through(tracker, OUT, Nat("src", number(C)))
    error = icmp("10.9.9.9", C, 3, 3, bytes(4) + sent.frame[14:42])
    packet = pass_through(tracker, error, Nat(""), commit=False)
    assert names(packet.flow[slot.CT_STATE]) == "rel rpl dnat"
    frame = packet.frame
    assert frame[30:34] == address(A)
    assert frame[42 + 12 : 42 + 16] == address(A) and frame[42 + 20 : 42 + 22] == (1000).to_bytes(2, "big")
    stranger = icmp("10.9.9.9", C, 3, 3, bytes(4) + udp(C, B, 9, 9)[14:42])
    assert names(pass_through(tracker, stranger, None, commit=False).flow[slot.CT_STATE]) == "inv"


def test_masked_writes_to_mark_and_label_persist_for_later_packets() -> None:
    tracker = Conntrack()
    for how in (Ct(5, True, mark=(0xFF, 0xFF)), Ct(5, True, mark=(0, 0x0F), label=(1 << 100, 1 << 100))):
        ct.track(tracker, Packet(OUT), how, 0.0)
    packet = Packet(BACK)
    ct.track(tracker, packet, Ct(5), 0.0)
    assert (packet.flow[slot.CT_MARK], packet.flow[slot.CT_LABEL]) == (0xF0, 1 << 100)


def test_connection_in_one_zone_is_not_visible_in_another() -> None:
    tracker = Conntrack()
    ct.track(tracker, Packet(OUT), Ct(5, True), 0.0)
    packet = Packet(BACK)
    ct.track(tracker, packet, Ct(6), 0.0)
    assert names(packet.flow[slot.CT_STATE]) == "new"


def test_ct_force_commit_reverses_the_direction_of_a_connection() -> None:
    tracker = Conntrack()
    ct.track(tracker, Packet(OUT), Ct(5, True), 0.0)
    for frame, how, state in ((BACK, Ct(5, True, force=True), "new"), (OUT, Ct(5), "est rpl")):
        packet = Packet(frame)
        ct.track(tracker, packet, how, 0.0)
        assert names(packet.flow[slot.CT_STATE]) == state


def test_a_packet_that_passes_a_zone_twice_is_tracked_once() -> None:
    tracker = Conntrack()
    snat = Nat("src", number(C))
    pass_through(tracker, segment(SYN), snat)
    reset = Packet(frames.tcp(4, 1, 2, (1000, 80), RST, seq=2))
    for how in (Ct(5), Ct(5, True, nat=snat), Ct(5, nat=Nat(""))):
        ct.track(tracker, reset, how, 0.0)
    assert (names(reset.flow[slot.CT_STATE]), ends(reset)) == ("new snat", (C, 1000, B, 80))


@pytest.mark.parametrize(
    "want", [Nat("src", number(C)), Nat("src", number(C), 0, 4000, 5000), Nat("src", number(C), number(C) + 99)]
)
def test_snat_gives_a_source_the_same_translation_for_all_destinations(want: Nat) -> None:
    tracker = Conntrack()
    pass_through(tracker, udp("10.0.0.7", B, 1000, 53), want)
    assert (
        len({ends(pass_through(tracker, udp(A, f"10.0.0.{host}", 1000, 53), want))[:2] for host in range(2, 20)}) == 1
    )
    entry.flush(tracker, lambda connection: True)
    assert not tracker.by_source and not tracker.unassured and not tracker.clients


@pytest.mark.parametrize("key", ["udp_single", "udp_first"])
def test_timeout_policy_sets_the_timeout_of_unreplied_udp_connections(key: str) -> None:
    tracker = Conntrack(policies={5: timeouts_of({key: 600})})
    pass_through(tracker, OUT, None)
    assert [each.expires for each in entry.connections(tracker)] == [600]


def test_zone_limit_is_enforced() -> None:
    tracker = Conntrack(limits={5: 2})
    for port in (1, 2):
        ct.track(tracker, Packet(udp(A, B, port, 53)), Ct(5, True), 0.0)
    with pytest.raises(CommitError):
        ct.track(tracker, Packet(udp(A, B, 3, 53)), Ct(5, True), 0.0)
    assert entry.flush(tracker, lambda connection: connection.original.sport == 1) == 1
    assert tracker.zone_counts == {5: 1}


def test_idle_connections_expire() -> None:
    tracker = Conntrack()
    ct.track(tracker, Packet(OUT), Ct(5, True), 0.0)
    entry.tick(tracker, 10.0)
    assert len(list(entry.connections(tracker))) == 1
    entry.tick(tracker, 70.0)
    assert not tracker.by_key and tracker.sweep_at == float("inf")


def test_expired_connections_are_removed_in_batches_over_several_ticks(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(entry, "SWEPT_AT_ONCE", 4)
    tracker = Conntrack()
    left = []
    for port in range(10):
        ct.track(tracker, Packet(udp(A, B, 1000 + port, 53)), Ct(port % 3, True), 0.0)
    while tracker.sweep_at <= 70.0:
        entry.tick(tracker, 70.0)
        left.append(sum(tracker.zone_counts.values()))
    assert left == [6, 2, 0]


@pytest.mark.parametrize("frame", [OUT, segment(SYN), PING, icmp(C, A, 3, 3, bytes(4) + OUT[14:42])])
def test_conntrack_raises_no_exception_for_truncated_packets(frame: bytes) -> None:
    tracker = Conntrack()
    ct.track(tracker, Packet(OUT), Ct(5, True, nat=Nat("src", number(C))), 0.0)
    for end in range(14, len(frame)):
        packet = Packet(frame[:end])
        ct.track(tracker, packet, Ct(5, True, nat=Nat("")), 0.0)
        assert packet.flow[slot.CT_STATE] & TRACKED
