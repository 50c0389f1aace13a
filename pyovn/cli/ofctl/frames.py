"""The commands of ovs-ofctl that compose and parse frames and capture files."""

from __future__ import annotations

from pyovn.cli.client import CommandError
from pyovn.cli.ofctl.decoding import digits_of, format_time, take_messages
from pyovn.openflow import ports
from pyovn.openflow.match import ETH_IPV4, normalized
from pyovn.openflow.text.frame_text import format_frame
from pyovn.openflow.text.match_text import format_flow, parse_match
from pyovn.openflow.text.tokens import parse_hex, parse_number, require
from pyovn.openflow.wire.layout import ONES32
from pyovn.packet import pcap, slot
from pyovn.packet.address import format_ipv4, format_ipv6
from pyovn.packet.compose import compose
from pyovn.packet.flow import dissect, empty_flow, parse_flow
from pyovn.packet.malformed import Malformed

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.cli.ofctl.call import OfctlCall

_OPENFLOW_PORTS = (6633, 6653)
_TCP = 6
_SYN = 2
_IPV4_CHECKSUM = 10


def compose_packet(call: OfctlCall) -> None:
    """`compose-packet FLOW [PAYLOAD]`: print a frame with these fields, and with this payload in hexadecimal."""
    require(not ("bare" in call.options and "pcap" in call.options), "--bare and --pcap are mutually exclusive")
    match = parse_match(call.words[0])
    flow = empty_flow()
    for field, (_, mask) in match.items():
        require(
            mask == field.full or field.slot in (slot.VLAN_TCI, slot.NW_FRAG),
            f"{field.name}: a field of a packet cannot have a mask",
        )
        require(normalized(match).get(field)[1], f"{call.words[0]}: prerequisites not met for setting {field.name}")
    for at, value, _ in match.terms:
        flow[at] = value
    frame = compose(flow, *(parse_hex(text, f"{text}: trailing garbage in packet data") for text in call.words[1:]))
    if "bad-csum" in call.options:
        frame = _spoiled(frame)
    if "pcap" in call.options:
        require(
            not call.world.is_terminal, "not writing pcap data to stdout; redirect to a file or pipe to tcpdump instead"
        )
        call.out(pcap.build([pcap.Capture(call.world.now(), frame)]).decode("ascii", "surrogateescape"))
    else:
        call.out(frame.hex() if "bare" in call.options else digits_of(frame))


def _spoiled(frame: bytes) -> bytes:
    """The frame with a wrong IPv4 header checksum, for --bad-csum."""
    flow = empty_flow()
    layers = dissect(frame, flow, 2)
    require(flow[slot.ETH_TYPE] == ETH_IPV4, "--bad-csum applies only to IPv4 packets")
    at = layers.l3 + _IPV4_CHECKSUM
    return frame[:at] + bytes([frame[at] ^ 1]) + frame[at + 1 :]


def parse_packet(call: OfctlCall) -> None:
    """`parse-packet`: print the fields of the frame on the standard input."""
    call.out(format_frame(call.world.read("-")) + "\n")


def _captures(call: OfctlCall, name: str) -> list[pcap.Capture]:
    try:
        return pcap.parse(call.world.read(name))
    except Malformed as error:
        raise CommandError(f"{name}: {error}") from None


def parse_pcap(call: OfctlCall) -> None:
    """`parse-pcap FILE...`: print the fields of the frames in capture files."""
    for name in call.words:
        for capture in _captures(call, name):
            call.out(format_flow(parse_flow(capture.frame, ports.NONE, 2)) + "\n")


def ofp_parse_pcap(call: OfctlCall) -> None:
    """`ofp-parse-pcap FILE [PORT...]`: print the OpenFlow messages in a capture of TCP connections."""
    wanted = {parse_number(word, 16, "port") for word in call.words[1:]} or set(_OPENFLOW_PORTS)
    streams: dict[str, tuple[int, bytearray]] = {}
    gap = ""
    for seconds, frame in _captures(call, call.words[0]):
        flow = empty_flow()
        layers = dissect(frame, flow, 2)
        if (
            flow[slot.NW_PROTO] != _TCP
            or not wanted & {flow[slot.TP_SRC], flow[slot.TP_DST]}
            or layers.end - layers.l4 < 20
        ):
            continue
        show, first = (format_ipv4, slot.NW_SRC) if flow[slot.ETH_TYPE] == ETH_IPV4 else (format_ipv6, slot.IPV6_SRC)
        ends = f"{show(flow[first])}.{flow[slot.TP_SRC]} > {show(flow[first + 1])}.{flow[slot.TP_DST]}"
        for data in take_messages(_continued(streams, ends, frame[layers.l4 : layers.end])):
            stamp = format_time(seconds).partition(" ")[2] + " " if "timestamp" in call.options else ""
            call.out(f"{gap}{stamp}{ends}:\n{call.format(data, 1)}")
            gap = "\n"


def _continued(streams: dict[str, tuple[int, bytearray]], ends: str, segment: bytes) -> bytearray:
    """Reassemble TCP: append a segment's new data to the unread bytes of its direction (`ends`), and return those
    bytes. A segment that leaves a gap is ignored.
    """
    is_first = bool(segment[13] & _SYN)
    number = int.from_bytes(segment[4:8]) + is_first
    payload = segment[(segment[12] >> 4) * 4 :]
    expected, stream = (number, bytearray()) if is_first or ends not in streams else streams[ends]
    new = payload[expected - number & ONES32 :]
    stream += new
    streams[ends] = (expected + len(new), stream)
    return stream
