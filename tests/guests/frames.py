"""The frames that a guest sends, with their virtio-net headers (virtio 1.2, 5.1.6)."""

from struct import pack
from typing import NamedTuple

from pyovn.packet.checksum import pseudo_header
from tests.guests.rules import ACK, FIN, GRE, ICMP, ICMPV6, PSH, SCTP, SYN, TAG_TYPES, TCP, UDP
from tests.kernels.counters import frames

# The types of segmentation.
TCP_V4, UDP_FRAGMENTS, TCP_V6, UDP_SEGMENTS = 1, 3, 4, 5
_ECN = 0x80
_CHECKSUM_AT = {TCP: 16, UDP: 6, SCTP: 8}
_ADDRESSES = 12


class Header(NamedTuple):
    """A virtio-net header."""

    needs_checksum: bool = False
    kind: int = 0
    header_length: int = 0
    size: int = 0
    start: int = 0
    offset: int = 0

    def __bytes__(self):
        return pack("=BBHHHH", *self)


class Sent(NamedTuple):
    frame: bytes
    header: Header = Header()

    def __repr__(self):
        return f"{self.header} {self.frame[:100].hex()} ({len(self.frame)} bytes)"

    def tagged(self, tag):
        frame = self.frame[:_ADDRESSES] + tag + self.frame[_ADDRESSES:]
        return self.within(frame)

    def within(self, frame):
        """The same offloads for a frame that has further headers in front."""
        start = self.header.start + len(frame) - len(self.frame)
        return Sent(frame, self.header._replace(start=start))

    def segmented(self, kind, size):
        return Sent(self.frame, self.header._replace(kind=kind, size=size))


def transport(version, protocol, *, port=80, size=24, flags=ACK, has_options=False):
    """TCP, UDP or SCTP as a guest with checksum offload sends it."""
    header = {
        TCP: pack(">HHIIBBHHH", 1000, port, 1, 1, 0x50, flags, 1000, 0, 0),
        UDP: pack(">4H", 1000, port, 8 + size, 0),
        SCTP: pack(">HHII", 1000, port, 1, 0),
    }[protocol]
    at = _CHECKSUM_AT[protocol]
    partial = pseudo_header(*frames.ENDS[version], protocol, len(header) + size)
    payload = header[:at] + partial.to_bytes(2) + header[at + 2 :] + b"x" * size
    if version == 4:
        packet = frames.ipv4(protocol, payload, options=b"\1\1\1\1" if has_options else b"")
    else:
        packet = frames.ipv6(protocol, payload, extensions=(60,) if has_options else ())
    frame = frames.MACS + packet
    return Sent(frame, Header(needs_checksum=True, start=len(frame) - len(payload), offset=at))


def bulk(version, protocol, *, size=3000, segment=1000, **options):
    """A long frame as a guest with segmentation offload sends it."""
    kind = {(TCP, 4): TCP_V4, (TCP, 6): TCP_V6}.get((protocol, version), UDP_SEGMENTS)
    return transport(version, protocol, size=size, **options).segmented(kind, segment)


def in_own_tunnel(protocol):
    """TCP with checksum offload in the guest's own GRE or VXLAN tunnel."""
    inner = transport(4, TCP, port=22)
    if protocol == GRE:
        payload = pack(">HH", 0, 0x6558) + inner.frame
    else:
        payload = pack(">4HII", 1000, 80, 16 + len(inner.frame), 0, 1 << 27, 1 << 8) + inner.frame
    return inner.within(frames.MACS + frames.ipv4(protocol, payload))


def ping():
    return Sent(frames.MACS + frames.ipv4(ICMP, frames.transport(4, ICMP)))


def advertisement():
    target = frames.ENDS[6][0].to_bytes(16)
    return Sent(frames.MACS + frames.ipv6(ICMPV6, pack(">BBHI", 136, 0, 0, 0) + target + b"\2\1" + frames.MACS[6:]))


def ordinary_frames():
    """The offloaded frames of ordinary guests, which every ACL of `rules` allows."""
    found = [in_own_tunnel(UDP), in_own_tunnel(GRE)]
    for version in (4, 6):
        found += [
            transport(version, TCP),
            *(transport(version, UDP, size=size) for size in (0, 1, 503, 504, 505, 1027, 1528, 1529, 4000)),
            transport(version, UDP, has_options=True),
            bulk(version, TCP, flags=ACK | PSH),
            bulk(version, TCP).tagged(frames.tag(7)),
        ]
    return found


def known_tricks():
    """One frame for each known way in which offloads change headers, as (name, frame) pairs."""
    datagram = transport(4, UDP)
    yield "checksum on a port", Sent(datagram.frame, datagram.header._replace(offset=2))
    yield "checksum on an ARP address", Sent(frames.MACS + frames.ARP, Header(True, start=20, offset=10))
    yield "checksum on an ND target", Sent(advertisement().frame, Header(True, start=54, offset=22))
    yield "ports beyond the IP length", _with_ip_length(bulk(4, TCP, port=22), 20)
    yield "IP length beyond the frame", _with_ip_length(bulk(6, TCP, port=22), 9000)
    yield "SYN hidden by FIN", bulk(4, TCP, port=81, flags=SYN | FIN)
    yield "fragments", bulk(4, UDP).segmented(UDP_FRAGMENTS, 1000)


def _with_ip_length(sent, length):
    """Segmentation writes the right length into each IP header, so a wrong one can hide the ports until then."""
    at = 16 if sent.frame[14] >> 4 == 4 else 18
    return Sent(sent.frame[:at] + length.to_bytes(2) + sent.frame[at + 2 :], sent.header)


def odd_frame(dice):
    """A frame whose offloads no ordinary guest asks for."""
    sent = _with_odd_checksum(dice) if dice.random() < 0.6 else _with_odd_segmentation(dice)
    for _ in range(dice.choice([0, 0, 0, 0, 1, 1, 2])):
        sent = sent.tagged(frames.tag(dice.choice([0, 7, 0xF007]), dice.choice(TAG_TYPES)))
    header_length = dice.choice([0, 0, 14, dice.randrange(len(sent.frame)), len(sent.frame)])
    return Sent(sent.frame, sent.header._replace(header_length=header_length))


def _with_odd_checksum(dice):
    """An allowed frame, whose checksum is to be written somewhere into its headers."""
    version = dice.choice([4, 6])
    protocol = dice.choice([TCP, UDP, UDP, SCTP])
    usual = transport(version, protocol, size=8, has_options=dice.random() < 0.2).frame
    frame = dice.choice([usual, usual, usual, ping().frame, advertisement().frame, frames.MACS + frames.ARP])
    place = dice.randrange(6, min(len(frame), 90) - 1)
    if frame is usual and dice.random() < 0.5:
        # The ports are the most rewarding place.
        place = len(frame) - 8 - {TCP: 20, UDP: 8, SCTP: 12}[protocol] + dice.randrange(4)
    # The offset 8 stands for SCTP's checksum of four bytes.
    offset = min(place, dice.choice([0, 2, 6, 8, 16, dice.randrange(40)]))
    return Sent(frame + dice.randbytes(4), Header(needs_checksum=True, start=place - offset, offset=offset))


def _with_odd_segmentation(dice):
    """A long frame whose segments may have other headers than the frame itself."""
    version = dice.choice([4, 6])
    sent = bulk(
        version,
        dice.choice([TCP, TCP, UDP]),
        size=300,
        segment=dice.choice([4, 8, 13, 48, 96, 200, 299, 300, 2000]),
        port=dice.choice([22, 80, 81]),
        flags=dice.choice([ACK, ACK | PSH, SYN | FIN, SYN | PSH]),
        has_options=dice.random() < 0.2,
    )
    if dice.random() < 0.3:
        sent = _with_ip_length(sent, dice.choice([0, 4, 20, 24, 30, 60, 9000]))
    frame, header = sent
    if dice.random() < 0.4:
        kind = dice.choice([TCP_V4, TCP_V6, UDP_FRAGMENTS, UDP_FRAGMENTS, UDP_SEGMENTS])
        header = header._replace(kind=kind | dice.choice([0, 0, 0, _ECN]))
    if dice.random() < 0.2:
        header = header._replace(start=max(0, header.start + dice.randrange(-24, 12)))
    if dice.random() < 0.1:
        header = header._replace(offset=dice.randrange(24))
    return Sent(frame, header._replace(needs_checksum=dice.random() < 0.85))
