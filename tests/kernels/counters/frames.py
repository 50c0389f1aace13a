"""Builds frames from their parts. A part begins with its Ethernet type, so a frame is `MACS + tag(7) + ipv4(…)`."""

import re
from struct import pack

from pyovn.packet.checksum import checksum, pseudo_header
from pyovn.packet.flow import ETH_VLAN, ICMP, ICMPV6, TCP, UDP

MACS = bytes.fromhex("020000000002 020000000001")
ENDS = {4: (0x0A000001, 0x0A000002), 6: (0xFD << 120 | 1, 0xFD << 120 | 2)}
LLC = pack(">H", 46) + b"\xfe\xfe\x03" + bytes(43)
"""IS-IS, which has no Ethernet type."""
PVST = pack(">H", 50) + bytes.fromhex("aaaa03 00000c 010b") + bytes(42)
ARP = bytes.fromhex("0806 0001 0800 0604 0001 020000000001 0a000001 000000000000 0a000002")
GRE = 47


def tag(tci, tag_type=ETH_VLAN):
    return pack(">HH", tag_type, tci)


def labels(numbers, packet):
    """An MPLS label stack in front of another part."""
    entries = [number << 12 | 64 for number in numbers]
    entries[-1] |= 0x100
    return pack(f">H{len(entries)}I", 0x8847, *entries) + packet[2:]


def transport(version, protocol, port=1000, size=24):
    """A datagram, a SYN or an echo request, with `size` bytes of data and a correct checksum."""
    header, at = {
        UDP: (pack(">4H", port, 80, 8 + size, 0), 6),
        TCP: (pack(">HHIIBBHHH", port, 80, 1, 0, 0x50, 2, 1000, 0, 0), 16),
        ICMP: (pack(">BBHHH", 8, 0, 0, port, 1), 2),
        ICMPV6: (pack(">BBHHH", 128, 0, 0, port, 1), 2),
    }[protocol]
    body = header + b"x" * size
    partial = 0 if protocol == ICMP else pseudo_header(*ENDS[version], protocol, len(body))
    return body[:at] + (checksum(body, partial) or 0xFFFF).to_bytes(2) + body[at + 2 :]


def ipv4(protocol, payload, *, options=b"", fragment=0, tos=0, ends=ENDS[4]):
    size = 20 + len(options)
    header = pack(">BBHHHBBHII", 0x40 | size // 4, tos, size + len(payload), 7, fragment, 64, protocol, 0, *ends)
    header += options
    return b"\x08\0" + header[:10] + checksum(header).to_bytes(2) + header[12:] + payload


def ipv6(protocol, payload, *, extensions=(), fragment=None, tos=0):
    """`extensions` has the protocol numbers of option headers, and `fragment` the offset with the flags."""
    if fragment is not None:
        payload = pack(">BxHI", protocol, fragment, 7) + payload
        protocol = 44
    for extension in reversed(extensions):
        payload = pack(">BxBB4x", protocol, 1, 4) + payload
        protocol = extension
    addresses = b"".join(end.to_bytes(16) for end in ENDS[6])
    return pack(">HIHBB", 0x86DD, 6 << 28 | tos << 20, len(payload), protocol, 64) + addresses + payload


def udp(port=1000, size=24):
    return ipv4(UDP, transport(4, UDP, port, size))


def fragments(version, protocol, payload, size):
    """The parts of a packet whose payload is cut into pieces of `size` bytes."""
    for at in range(0, len(payload), size):
        has_more = at + size < len(payload)
        if version == 4:
            yield ipv4(protocol, payload[at : at + size], fragment=has_more << 13 | at // 8)
        else:
            yield ipv6(protocol, payload[at : at + size], fragment=at | has_more)


def tunnelled(kind, frame, key=5, option=None):
    """A frame as the remote end of a tunnel sends it. `option` is the value of OVN's Geneve option."""
    if kind == "gre":
        protocol = GRE
        payload = pack(">HHI", 0x2000, 0x6558, key) + frame
    else:
        if kind == "vxlan":
            header = pack(">II", 1 << 27, key << 8)
        elif option is None:
            header = pack(">2xHI", 0x6558, key << 8)
        else:
            header = pack(">BBHIHBBI", 2, 0x40, 0x6558, key << 8, 0x102, 0x80, 1, option)
        protocol = UDP
        port = 4789 if kind == "vxlan" else 6081
        payload = pack(">4H", 50000, port, 8 + len(header) + len(frame), 0) + header + frame
    return bytes.fromhex("020000009901 020000009902") + ipv4(protocol, payload, ends=(0xC0000202, 0xC0000201))


def without_random_fields(frame):
    """Clear a tunnel packet's IP identification and UDP source port, and the checksums that cover them."""
    cleared = bytearray(frame)
    for at in (18, 24, 34, 40) if frame[23] == UDP else (18, 24):
        cleared[at : at + 2] = bytes(2)
    return bytes(cleared)


def without_fragment_id(frame):
    """Clear the identification of an IPv6 fragment, which is chosen at random after reassembly."""
    found = re.search(rb"\x2c.(?:\xfd\0{14}.){2}.{4}(.{1,4})", frame[:200], re.DOTALL)
    return frame[: found.start(1)] + bytes(len(found[1])) + frame[found.end(1) :] if found else frame
