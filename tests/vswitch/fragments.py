"""Builds valid and malformed IP fragments, and reassembles them."""

from __future__ import annotations

from struct import pack

from pyovn.packet.checksum import checksum
from pyovn.packet.fragmentation import reassemble
from pyovn.packet.packet import Packet
from pyovn.vswitch.conntrack.fragments import _read_fragment
from tests.vswitch.board import ethernet, udp

A = "10.0.0.1"
B = "10.0.0.2"
LONG = udp(A, B, 1000, 53, bytes(range(200)))
STATEFUL = (
    "ip,ct_state=-trk actions=ct(table=1,zone=5)",
    "table=1,ip,ct_state=+new actions=ct(commit,zone=5),output:2",
    "table=1,ip,ct_state=+inv actions=output:3",
    "ipv6,ct_state=-trk actions=ct(table=1,zone=5)",
    "table=1,ipv6,ct_state=+new actions=ct(commit,zone=5),output:2",
    "table=1,ipv6,ct_state=+inv actions=output:3",
)


def fragment(frame: bytes, start: int, end: int | None, *, ident: int = 7) -> bytes:
    """The IPv4 fragment with the payload bytes from `start` (a multiple of 8) to `end`.

    None makes it the last fragment.
    """
    part = frame[34 + start : None if end is None else 34 + end]
    more = 0 if end is None else 0x2000
    header = bytearray(frame[14:34])
    header[2:4] = (20 + len(part)).to_bytes(2, "big")
    header[4:8] = ident.to_bytes(2, "big") + (more | start // 8).to_bytes(2, "big")
    return frame[:14] + bytes(header) + part


FRAGMENT = 44
UDP = 17
HOSTS = bytes.fromhex("fc00" + "00" * 13 + "01" + "fc00" + "00" * 13 + "02")
DATAGRAM_6 = pack(">HHHH", 1000, 53, 208, checksum(HOSTS, UDP + 208 + 1000 + 53 + 208)) + bytes(200)


def whole(frames: list[bytes]) -> bytes | None:
    """Reassemble fragments into one frame."""
    return reassemble(sorted(map(Packet, set(frames)), key=lambda packet: _read_fragment(packet, 0)[1].start))


MORE = True
FINAL = False
ONE = (0, 64, MORE)
TWO = (64, 128, MORE)
THREE = (128, 208, FINAL)
MALFORMED = {
    "empty": ([ONE, (64, 64, MORE), TWO, THREE], {6}),
    "empty and last": ([ONE, (208, 208, FINAL), TWO, THREE], {6}),
    "odd length": ([(0, 67, MORE), TWO, THREE], {4}),
    "odd length, then correct": ([ONE, (64, 131, MORE), TWO, THREE], {4}),
    "shorter than 8 bytes": ([ONE, (64, 67, MORE), TWO, THREE], set()),
    "oversized": ([ONE, (65528, 65600, FINAL), TWO, THREE], {6}),
    "oversized, before the others": ([(65528, 65600, MORE), ONE, TWO, THREE], {6}),
    "second last fragment": ([THREE, (64, 128, FINAL), ONE, TWO], {6}),
    "last fragment inside the data": ([ONE, TWO, (8, 16, FINAL), THREE], {6}),
    "beyond the last fragment": ([THREE, (208, 216, MORE), ONE, TWO], {6}),
    "duplicate that is marked as the last": ([(128, 208, MORE), THREE, ONE, TWO], {4, 6}),
    "duplicate of the last that is not marked": ([THREE, (128, 208, MORE), ONE, TWO], {4, 6}),
}
"""Sequences of fragments as (start, end, more), each with the IP versions for which an nftables router delivers the
datagram.
"""


def any_fragment(family: int, start: int, end: int, more: bool, *, ident: int = 7) -> bytes:
    """Any fragment, even a malformed one, of a UDP datagram of 208 bytes."""
    data = (LONG[34:] if family == 4 else DATAGRAM_6)[start:end].ljust(end - start, b"!")
    if family == 6:
        header = (
            pack(">IHBB", 6 << 28, 8 + len(data), FRAGMENT, 64) + HOSTS + pack(">BBHI", UDP, 0, start | more, ident)
        )
        return ethernet(2, 4, 0x86DD, header + data)
    header = LONG[14:16] + pack(">3H", 20 + len(data), ident, more << 13 | start // 8) + LONG[22:24]
    return LONG[:14] + header + checksum(header + LONG[26:34]).to_bytes(2) + LONG[26:34] + data
