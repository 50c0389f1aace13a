"""Builds, filters and inspects frames for tests, using OVN's match language (ovn-sb(5))."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from ipaddress import IPv4Address, IPv6Address
from typing import Self

from pyovn.core.mistake import Mistake
from pyovn.lab.capture import Capture, Seen
from pyovn.lab.guest import packets
from pyovn.lab.guest.device import Device
from pyovn.lab.unix.net.tcpdump_text import Printer
from pyovn.logical.annotate import annotate
from pyovn.logical.evaluate import evaluate
from pyovn.logical.lexer import LogicalError
from pyovn.logical.microflow import parse_microflow
from pyovn.logical.parser import NO_SCOPE, parse
from pyovn.logical.symbols import SYMBOLS
from pyovn.openflow.fields import read, write
from pyovn.packet import ethernet, tcp, udp
from pyovn.packet.address import format_mac
from pyovn.packet.compose import compose
from pyovn.packet.flow import parse_flow

IPV4_FIELDS = ("ip4.src", "ip4.dst", "arp.spa", "arp.tpa")
ICMP_HEADER = 8


def matcher(match: str) -> Callable[[bytes], bool]:
    """Compile a match into a predicate on frames. Raises `Mistake` if the match is invalid."""
    try:
        expression = annotate(parse(match, NO_SCOPE), NO_SCOPE)
    except LogicalError as error:
        raise Mistake(f"{match}: {error}") from None
    return lambda frame: evaluate(expression, parse_flow(frame), lambda port: None)


def composed(match: str, defaults: Mapping[str, int], payload: bytes) -> bytes:
    """Build the frame that a match describes. `defaults` supplies the fields that the match does not set."""
    try:
        flow = parse_microflow(match, NO_SCOPE, lambda port: None)
    except LogicalError as error:
        raise Mistake(f"{match}: {error}") from None
    for name, value in defaults.items():
        if name not in match and matcher(SYMBOLS[name].needs or "1")(compose(flow)):
            write(flow, SYMBOLS[name].subfield().field, value)
    return compose(flow, payload)


@dataclass(frozen=True, slots=True)
class CapturedFrame:
    """A frame that passed a device. `frame["ip4.src"]` is a field; `str(frame)` is the line that tcpdump prints."""

    at: float
    data: bytes
    outwards: bool
    """True if the frame was sent on the device, False if it was received."""

    def __repr__(self) -> str:
        return Printer().frame(self.data)

    def __getitem__(self, name: str) -> int | str:
        """A field's value: text for an address, otherwise a number. Raises KeyError if the frame has no such field."""
        symbol = SYMBOLS[name]
        if symbol.source is None or not self.matches(symbol.needs or "1"):
            raise KeyError(name)
        value = (read(parse_flow(self.data), symbol.source) & symbol.subfield().mask) >> symbol.offset
        if name in IPV4_FIELDS:
            return str(IPv4Address(value))
        if symbol.bits == 48:
            return format_mac(value)
        if symbol.bits == 128:
            return str(IPv6Address(value))
        return value

    def matches(self, match: str) -> bool:
        """Whether the frame satisfies an OVN match such as `tcp.dst == 80`."""
        return matcher(match)(self.data)

    @property
    def payload(self) -> bytes:
        """The payload of TCP, UDP or ICMP. In other frames, the payload of IP or Ethernet."""
        frame = ethernet.parse(self.data)
        if frame.type not in (ethernet.TYPE_IPV4, ethernet.TYPE_IPV6):
            return frame.payload
        packet = packets.parse(frame.type, frame.payload)
        if packet.part is None and packet.proto in (tcp.PROTOCOL, udp.PROTOCOL):
            return (tcp.parse(packet.payload) if packet.proto == tcp.PROTOCOL else udp.parse(packet.payload)).payload
        return packet.payload[
            ICMP_HEADER if packet.part is None and packet.proto in (packets.ICMP, packets.ICMP6) else 0 :
        ]


class CapturedFrames(list[CapturedFrame]):
    """A list that grows while frames pass a device, until `stop` or the end of its `with` block."""

    def __init__(self, device: Device, match: str) -> None:
        super().__init__()
        self._capture = Capture([device.taps], matcher(match), also=self._add)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.stop()

    def stop(self) -> None:
        self._capture.stop()

    def pcap(self) -> bytes:
        """The frames as a file for tcpdump or Wireshark."""
        return self._capture.pcap()

    def _add(self, seen: Seen) -> None:
        self.append(CapturedFrame(*seen))
