"""The lab's tcpdump output and filters, compared with the real tcpdump if it is installed."""

from __future__ import annotations

import difflib
import shutil
import subprocess
from collections.abc import Iterator
from ipaddress import ip_address
from pathlib import Path

import pytest

from pyovn.lab.guest.packets import Packet, build
from pyovn.lab.unix.net.tcpdump_filter import FilterError, compile_filter
from pyovn.lab.unix.net.tcpdump_text import Printer
from pyovn.packet import arp, bfd, dns, ethernet, geneve, icmp4, icmp6, igmp, pcap, tcp, udp
from pyovn.packet.ethernet import Ethernet
from tests.lab.routed import routed

OWN = 0x020000000001
OTHER = 0x020000000002
ENDS = {4: (ip_address("10.0.0.1"), ip_address("10.0.0.2")), 6: (ip_address("fd00::1"), ip_address("fd00::2"))}
ACK = tcp.ACK
SYN = tcp.SYN


def frames(version: int, proto: int, data: bytes, vlan: int | None = None, *, back: bool = False) -> list[bytes]:
    ends = ENDS[version][::-1] if back else ENDS[version]
    kind = ethernet.TYPE_IPV4 if version == 4 else ethernet.TYPE_IPV6
    return [ethernet.build(Ethernet(OTHER, OWN, kind, each, vlan)) for each in build(Packet(*ends, proto, data), 1500)]


def datagram(source: int, destination: int, data: bytes, version: int = 4, vlan: int | None = None) -> list[bytes]:
    own, other = map(int, ENDS[version])
    return frames(version, udp.PROTOCOL, udp.build(udp.Udp(source, destination, data), own, other), vlan)


def segment(
    flags: int, seq: int, ack: int, data: bytes = b"", options: str = "", *, port: int = 80, back: bool = False
) -> list[bytes]:
    ports = (port, 1000) if back else (1000, port)
    own, other = map(int, ENDS[4])
    return frames(
        4,
        tcp.PROTOCOL,
        tcp.build(tcp.Tcp(*ports, seq, ack, flags, 500, data, bytes.fromhex(options)), own, other),
        back=back,
    )


def variety() -> Iterator[bytes]:
    """Sample frames of every protocol that the lab's tcpdump decodes."""
    own, other = map(int, ENDS[4])
    for message in (
        arp.Arp(1, OWN, own, 0, other),
        arp.Arp(1, OWN, own, OTHER, other),
        arp.Arp(2, OWN, own, OTHER, other),
    ):
        yield ethernet.build(Ethernet(OTHER, OWN, ethernet.TYPE_ARP, arp.build(message)))
    quoted = datagram(5, 6, b"x" * 20)[0][14:]
    for kind, code, rest in (
        (3, 0, 0),
        (3, 1, 0),
        (3, 2, 0),
        (3, 3, 0),
        (3, 4, 1400),
        (3, 9, 0),
        (3, 10, 0),
        (3, 13, 0),
        (11, 0, 0),
        (11, 1, 0),
        (5, 1, other),
        (8, 0, 5),
        (0, 0, 5),
    ):
        yield from frames(4, 1, icmp4.build(icmp4.Icmp4(kind, code, rest, quoted)))
    quoted = datagram(5, 6, b"x" * 20, 6)[0][14:]
    ends = tuple(map(int, ENDS[6]))
    for kind, code, rest in (
        (1, 0, 0),
        (1, 1, 0),
        (1, 2, 0),
        (1, 3, 0),
        (1, 4, 0),
        (2, 0, 1400),
        (3, 0, 0),
        (3, 1, 0),
        (128, 0, 5),
        (133, 0, 0),
        (131, 0, 0),
        (132, 0, 0),
        (130, 0, 0),
    ):
        yield from frames(6, 58, icmp6.build(icmp6.Icmp6(kind, code, rest, quoted), *ends))
    joined = igmp.Igmp(0x22, 0, 0, (igmp.Record(4, 1),))
    for query in (igmp.Igmp(0x11, 100, 0), igmp.Igmp(0x16, 0, other), igmp.Igmp(0x17, 0, other), joined):
        yield from frames(4, 2, igmp.build(query))
    yield from segment(SYN, 5000, 0, options="020405b40402080a000000010000000201030307")
    yield from segment(SYN | ACK, 9000, 5001, back=True)
    yield from segment(ACK | 8, 5001, 9001, b"GET / HTTP/1.0\r\n\r\n")
    yield from segment(ACK | 1, 9001, 5019, back=True)
    yield from segment(ACK | 4, 77, 88, b"x", port=9)
    yield from datagram(999, 53, dns.build(dns.Dns(7, 0x0100, "web.example", 28)))
    answers = (
        dns.Answer(1, 5, ENDS[4][0].packed),
        dns.Answer(28, 5, ENDS[6][0].packed),
        dns.Answer(5, 5, b"\3abc\xc0\x0c"),
    )
    yield from datagram(53, 999, dns.build(dns.Dns(7, 0x8580, "web", 1, answers)))
    yield from datagram(53, 999, dns.build(dns.Dns(7, 0x8183, "nosuch", 1)))
    yield from datagram(49155, 3784, bfd.build(bfd.Bfd(3, 3, 1, 1, 1000000, 1000000, flags=32)))
    inner = datagram(1, 2, b"inside")[0]
    yield from datagram(1, 4789, bytes.fromhex("0800000000000a00") + inner)
    yield from datagram(
        1, 6081, geneve.build(geneve.Geneve(5, inner, (geneve.Option(0x102, 0x80, bytes(4)),), geneve.CRITICAL))
    )
    yield from frames(4, 47, b"\0\0\x65\x58" + inner)
    yield from datagram(1, 2, b"tagged", vlan=0x200A)
    yield from datagram(1, 2, bytes(3000))
    yield from datagram(1, 2, bytes(3000), 6)
    yield ethernet.build(Ethernet(OTHER, OWN, 0x88B5, b"hello"))


@pytest.mark.skipif(shutil.which("tcpdump") is None, reason="needs tcpdump")
@pytest.mark.parametrize("flags", [[], ["-e"]])
def test_output_equals_that_of_tcpdump(tmp_path: Path, flags: list[str]) -> None:
    net, client, server = routed()
    captured = [client.capture(), net.nodes["node1"].uplink.capture()]
    for address in ("10.0.2.1", "fd00:2::1", "10.0.1.77"):
        client.ping(address, size=1600)
        client.trace(address, timeout=1)
    server.serve_tcp(80, lambda said: b"HTTP/1.0 200 OK\r\n\r\nhi" if said else None)
    client.tcp_connect("fd00:2::1", 80, b"GET / HTTP/1.0\r\n\r\n")
    client.dhcp6()
    seen = [*variety(), *(each.frame for capture in captured for each in capture)]
    file = tmp_path / "seen.pcap"
    file.write_bytes(pcap.build(pcap.Capture(0.0, frame) for frame in seen))
    real = subprocess.run(
        ["tcpdump", "-ntr", file, *flags], capture_output=True, text=True, check=True, timeout=60
    ).stdout.splitlines()
    printer = Printer(link="-e" in flags)
    ours = [line for frame in seen for line in printer.frame(frame).splitlines()]
    assert not [line for line in difflib.unified_diff(real, ours, n=0, lineterm="") if not line.startswith("@@")]


@pytest.mark.parametrize(
    ("text", "count"),
    [
        ("arp", 3), ("icmp", 13), ("icmp6 and not ip", 13), ("tcp port 80", 4), ("port http or domain", 7),
        ("src port 80", 2), ("udp and (port 53 or 6081)", 4), ("host 10.0.0.1 and tcp", 5),
        ("dst net fd00::/16 and udp", 3), ("ether src 02:00:00:00:00:01", 53),
        ("tcp[tcpflags] & tcp-syn != 0", 2), ("tcp[13] == 18", 1), ("icmp[icmptype] = icmp-echo", 1), ("vlan 10", 1),
        ("greater 1000", 4), ("!ip && !ip6", 4), ("src or dst port 3784", 1), ("portrange 1-52", 5), ("net 10.0", 36),
        ("", 53), ("arp or udp and port 53", 3), ("udp and port 53 or arp", 6), ("arp or icmp and tcp or vlan 10", 1),
    ],
)  # fmt: skip
def test_filters_select_the_same_frames_as_tcpdump(text: str, count: int) -> None:
    """The counts are the real tcpdump's, plus the tagged frame: on Linux, a capture sees frames with their VLAN tags
    removed.
    """
    wanted = compile_filter(text.split())
    assert sum(map(wanted, variety())) == count


@pytest.mark.parametrize("text", ["host", "foo", "(arp", "arp )", "port x", "tcp[0] ~ 3", "host 10.0.0.1.1", "(" * 100])
def test_invalid_filter_raises_a_one_line_filter_error(text: str) -> None:
    with pytest.raises(FilterError, match=r"^can't parse filter expression: .*$"):
        compile_filter([text])
