"""Checksum and segmentation offload: frames with pending offloads survive rewriting, and are turned into correct frames
for the wire.
"""

from __future__ import annotations

import struct

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pyovn.packet import ipv4, sctp, slot, udp
from pyovn.packet.checksum import checksum, pseudo_header
from pyovn.packet.flow import parse_flow
from pyovn.packet.infer_offload import SAFE_MTU, left_open
from pyovn.packet.offload import (
    UDP_SEGMENTS,
    WHOLE,
    Offload,
    is_of,
    longest,
    read,
    whole_frames,
    write_header,
)
from pyovn.packet.packet import Packet
from tests.packet.frames import ethernet
from tests.packet.offloaded_frames import A6, B6, PROTOCOLS, A, B, packet_of, unfinished

EVERY = [(version, protocol) for version in (4, 6) for protocol in PROTOCOLS]


@pytest.mark.parametrize(("version", "protocol"), EVERY)
def test_partial_checksum_is_completed(version, protocol):
    assert whole_frames(*unfinished(version, protocol, b"hello")) == [packet_of(version, protocol, b"hello")[0]]


@pytest.mark.parametrize(("version", "protocol"), EVERY)
@pytest.mark.parametrize("length", [1, 100, 101, 1000])
def test_segmentation_gives_complete_packets_in_order_with_valid_checksums(version, protocol, length):
    payload = bytes(number % 251 for number in range(length))
    frame, offload = unfinished(version, protocol, payload, 100)
    segments = whole_frames(frame, offload)
    assert whole_frames(frame, offload, 1) == segments[:1]
    wanted = [packet_of(version, protocol, payload[at : at + 100])[0] for at in range(0, length, 100)]
    assert [len(each) for each in segments] == [len(each) for each in wanted]
    assert longest(frame, offload) == max(map(len, wanted))
    l4 = offload.start
    for number, (segment, like) in enumerate(zip(segments, wanted, strict=True)):
        # Apart from lengths, ids and sequence numbers, each segment keeps the large frame's header fields, such as TTL,
        # protocol and DF.
        before = parse_flow(like)
        after = parse_flow(segment)
        if protocol == 6:
            assert segment[l4 + 4 : l4 + 8] == (1000 + 100 * number).to_bytes(4, "big")
            assert segment[l4 + 13] == (0x18 if number == len(wanted) - 1 else 0x10)
            before[slot.TCP_FLAGS] = after[slot.TCP_FLAGS]
        assert after == before
        assert segment[-len(like[l4:]) :][20 if protocol == 6 else 8 :] == like[l4:][20 if protocol == 6 else 8 :]
        if version == 4:
            assert segment[18:22] == bytes((0, 7 + number, 0x40, 0)) and checksum(segment[14:34]) == 0
        ends = (A, B) if version == 4 else (A6, B6)
        assert checksum(segment[l4:], pseudo_header(*ends, protocol, len(segment) - l4)) == 0


ADDRESSES = {4: {slot.NW_SRC: 32, slot.NW_DST: 32}, 6: {slot.IPV6_SRC: 128, slot.IPV6_DST: 128}}
SETTABLE = {slot.ETH_SRC: 48, slot.NW_TOS: 8, slot.NW_TTL: 8, slot.TP_SRC: 16, slot.TP_DST: 16}

CHANGES = [
    (),
    ("tag",),
    ("tag", "push_vlan"),
    ("push_vlan", "push_vlan", "pop_vlan"),
    ("push_mpls",),
    ("push_vlan", "push_mpls", "push_mpls", "pop_vlan"),
    ("push_mpls", "push_mpls", "pop_mpls", "unlabel"),
]
"""Sequences of VLAN and MPLS operations to apply."""


@pytest.mark.long
@settings(max_examples=300)
@given(st.sampled_from(EVERY), st.sampled_from([0, 7, 30]), st.data())
def test_rewriting_headers_before_or_after_segmentation_gives_the_same_frames(what, size, data):
    """Changing addresses, ports, tags and labels before segmentation gives the same frames as changing them
    afterwards.
    """
    frame, offload = unfinished(*what, b"a payload of some length", size)
    early = [Packet(each) for each in whole_frames(frame, offload)]
    late = Packet(frame, offload=offload)
    fields = SETTABLE | ADDRESSES[what[0]]
    for at in data.draw(st.sets(st.sampled_from(sorted(fields)))):
        value = data.draw(st.integers(0, (1 << fields[at]) - 1))
        for packet in (*early, late):
            packet.flow[at] = value
    for change in data.draw(st.sampled_from(CHANGES)):
        for packet in (*early, late):
            if change == "tag":
                packet.flow[slot.VLAN_TCI] = slot.VLAN_PRESENT | 5
            elif change == "unlabel":
                packet.pop_mpls(0x0800 if what[0] == 4 else 0x86DD)
            else:
                getattr(packet, change)(*([0x8847] if change.endswith("mpls") else []))
    assert late.whole_frames() == [packet.frame for packet in early]
    assert late.longest == max(len(packet.frame) for packet in early)


def test_sctp_offload_uses_crc32c():
    right = sctp.build(sctp.Sctp(7, 8, 9, b"chunks"))
    frame = ethernet(0x0800, ipv4.build(ipv4.Ipv4(A, B, 132, right[:8] + bytes(4) + right[12:])))
    assert whole_frames(frame, Offload(34, 8)) == [frame[:34] + right]


def test_offload_is_accepted_only_if_it_fits_the_transport_header():
    frame, offload = unfinished(4, 6, b"hello")
    assert is_of(offload, frame, 6, 34)
    # Refuse an offload whose checksum offset lies in the IP header: completing it would overwrite an IP address after
    # the pipeline has matched on it.
    assert not is_of(Offload(14, 16), frame, 6, 34)
    assert not is_of(offload._replace(kind=UDP_SEGMENTS, size=2), frame, 6, 34)


@pytest.mark.parametrize(("version", "protocol"), EVERY)
def test_virtio_header_describes_the_offloads(version, protocol):
    frame, offload = unfinished(version, protocol, b"hello there", 5)
    header = write_header(frame, offload)
    assert read(header, frame) == (frame, offload)
    assert read(WHOLE, frame) == (frame, None)
    # A frame that a NIC coalesced has a complete checksum. `read` must convert it to the partial checksum that a sender
    # produces.
    summed = packet_of(version, protocol, b"hello there")[0]
    assert read(b"\0" + header[1:6] + bytes(4), summed) == (frame, offload)


@settings(max_examples=500)
@given(st.binary(max_size=90), st.sampled_from(["", "0800", "86dd", "8100", "8847"]), st.data())
def test_invalid_offload_header_raises_no_exception(rest, eth_type, data):
    small = st.integers(0, 100)
    header = struct.pack(
        "=BBHHHH", data.draw(st.integers(0, 3)), data.draw(st.integers(0, 6)), 0, *(data.draw(small) for _ in range(3))
    )
    frame, offload = read(header, bytes(12) + bytes.fromhex(eth_type) + rest)
    if offload is not None:
        assert all(whole_frames(frame, offload)) and longest(frame, offload) <= len(frame)


@pytest.mark.parametrize(("version", "protocol"), EVERY)
def test_partial_checksum_is_recognized_without_a_virtio_header(version, protocol):
    frame, offload = unfinished(version, protocol, b"hello")
    assert left_open(frame) == left_open(frame + bytes(9)) == offload
    assert left_open(frame[:12] + b"\x81\x00\x00\x07" + frame[12:]) == offload._replace(start=offload.start + 4)
    assert not any(left_open(frame[:length]) for length in range(len(frame)))
    finished, _ = packet_of(version, protocol, b"hello")
    assert left_open(finished) is None
    assert left_open(finished.replace(b"hello", b"jello")) is None


@pytest.mark.parametrize(("version", "protocol"), EVERY)
def test_complete_checksum_that_is_mistaken_for_partial_stays_valid(version, protocol):
    frame, offload = unfinished(version, protocol, bytes(2))
    at = offload.start + offload.offset
    frame, _ = packet_of(version, protocol, checksum(frame[offload.start :] + frame[at : at + 2]).to_bytes(2))
    assert left_open(frame) == offload
    assert whole_frames(frame, offload) == [frame]


@pytest.mark.parametrize("version", [4, 6])
def test_segmentation_of_long_frames_is_inferred_without_a_virtio_header(version):
    frame, _ = unfinished(version, 6, bytes(9000), 1400)
    assert longest(frame, left_open(frame)) == 14 + SAFE_MTU
    frame, offload = unfinished(version, 17, bytes(9000), 1400)
    assert left_open(frame, 1400) == offload


@pytest.mark.parametrize(("version", "protocol"), EVERY)
@pytest.mark.parametrize("tunnel", ["udp4", "udp6", "gre", "ipip"])
def test_frame_in_a_vms_own_tunnel_is_segmented_with_its_outer_headers(version, protocol, tunnel):
    def wrapped(inner, number):
        if tunnel == "udp6":
            return packet_of(6, 17, bytes(8) + inner)[0]
        kind, body = {
            "udp4": (17, udp.build(udp.Udp(68, 67, bytes(8) + inner), A, B)),
            "gre": (47, struct.pack(">HHH2x", 0x8000, 0x6558, checksum(b"\x80\x00\x65\x58" + inner)) + inner),
            "ipip": (4, inner[14:]),
        }[tunnel]
        return ethernet(0x0800, ipv4.build(ipv4.Ipv4(A, B, kind, body, ident=7 + number)))

    inner, offload = unfinished(version, protocol, bytes(range(251)), 100)
    frame = wrapped(inner, 0)
    cut = whole_frames(frame, offload._replace(start=offload.start + len(frame) - len(inner)))
    assert cut == [wrapped(segment, number) for number, segment in enumerate(whole_frames(inner, offload))]
