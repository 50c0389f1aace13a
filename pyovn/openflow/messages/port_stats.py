"""The request and reply for port statistics."""

from __future__ import annotations

from struct import Struct

from pyovn.core.value import Value
from pyovn.openflow import ports
from pyovn.openflow.message_registry import Message, WireForm, declare
from pyovn.openflow.ports import format_port
from pyovn.openflow.text.message_text import format_counters, format_duration
from pyovn.openflow.versions import OF13
from pyovn.openflow.wire.layout import ONES32, ONES64, PropertyList, WireLayout, WirePart, entries

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from pyovn.openflow.message_registry import Printing
    from pyovn.openflow.wire.layout import Members

_RFC2819, _CUSTOM = bytes.fromhex("0000aa01 00000001"), bytes.fromhex("0000aa01 00000002")
"""The experimenter id and type of Intel's two port statistics properties."""
_SIZES = ("1_to_64", "65_to_127", "128_to_255", "256_to_511", "512_to_1023", "1024_to_1522", "1523_to_max")
_RFC2819_NAMES = (
    *(f"{side} {size}_packets" for side in ("rx", "tx") for size in _SIZES),
    "tx multicast_packets",
    "rx broadcast_packets",
    "tx broadcast_packets",
    "rx undersized_errors",
    "rx oversize_errors",
    "rx rx_fragmented_errors",
    "rx rx_jabber_errors",
)
_RFC2819_COUNTERS = Struct(">12x21Q")
_COUNTER = Struct(">Q")


POLICED = "ovs_rx_qos_drops"
"""The custom counter for the drops of ingress policing. Open vSwitch has it only for DPDK's ports."""


class PortStatsRequest(Message, frozen=True):
    """A request for the statistics of one port, or of all ports if `port` is `ports.NONE`."""

    port: int = ports.NONE


class PortStats(Value, frozen=True):
    port: int
    rx_packets: int = 0
    tx_packets: int = 0
    rx_bytes: int = 0
    tx_bytes: int = 0
    rx_dropped: int = 0
    tx_dropped: int = 0
    rx_errors: int = 0
    tx_errors: int = 0
    duration_s: int = 0
    duration_ns: int = 0
    rx_frame_errors: int = 0
    rx_over_errors: int = 0
    rx_crc_errors: int = 0
    collisions: int = 0
    custom: tuple[tuple[str, int], ...] = ()
    """The driver-specific counters, as (name, value). Sent from OpenFlow 1.4 on."""
    rfc2819: tuple[int, ...] = ()
    """The RFC 2819 counters by packet size and kind. They are decoded, but never sent."""


class PortStatsReply(Message, frozen=True):
    ports: tuple[PortStats, ...] = ()
    more: bool = False


class _IntelCounters(WirePart):
    def __init__(self) -> None:
        self.name = "custom"

    def read(self, data: bytes, at: int, version: int, members: Members) -> int:
        if data.startswith(_RFC2819):
            members["rfc2819"] = _RFC2819_COUNTERS.unpack(data)
        elif data.startswith(_CUSTOM):
            at = 12
            for _ in range(int.from_bytes(data[10:12])):
                end = at + 1 + data[at]
                members["custom"] += ((data[at + 1 : end].decode(errors="replace"), *_COUNTER.unpack_from(data, end)),)
                at = end + _COUNTER.size
        return len(data)

    def write(self, members: Members, version: int) -> bytes:
        counters = [
            bytes([len(name.encode())]) + name.encode() + _COUNTER.pack(count) for name, count in members["custom"]
        ]
        return _CUSTOM + len(counters).to_bytes(4) + b"".join(counters)


def _lines(s: PortStats, how: Printing) -> Iterator[str]:
    received = format_counters(pkts=s.rx_packets, bytes=s.rx_bytes, drop=s.rx_dropped, errs=s.rx_errors)
    errors = format_counters(frame=s.rx_frame_errors, over=s.rx_over_errors, crc=s.rx_crc_errors)
    padding = " " if s.port < 10 else ""
    yield f"  port {padding}{format_port(s.port, how.names)}: rx {received}, {errors}"
    yield "tx " + format_counters(
        pkts=s.tx_packets, bytes=s.tx_bytes, drop=s.tx_dropped, errs=s.tx_errors, coll=s.collisions
    )
    if how.version >= OF13 and s.duration_s != ONES32:
        yield f"duration={format_duration(s.duration_s, s.duration_ns)}"
    for side in ("rx", "tx"):
        if known := [
            f"{name[3:]}={count}, "
            for name, count in zip(_RFC2819_NAMES, s.rfc2819)
            if name[:2] == side and count != ONES64
        ]:
            yield f"{side} rfc2819 {''.join(known)}"
    if s.custom:
        yield "CUSTOM Statistics"
    for at in range(0, len(s.custom), 3):
        yield " " * 11 + " ".join(f"{name}={count}," for name, count in s.custom[at : at + 3])


def _reply(m: PortStatsReply, how: Printing) -> str:
    return f" {len(m.ports)} ports\n" + "\n".join(
        f"\n{'':11}".join(_lines(stats, how)) for stats in m.ports if how.verbosity
    )


_COUNTERS = "rx_packets:Q tx_packets:Q rx_bytes:Q tx_bytes:Q rx_dropped:Q tx_dropped:Q rx_errors:Q tx_errors:Q"
_ETHERNET = "rx_frame_errors:Q rx_over_errors:Q rx_crc_errors:Q collisions:Q"
_PROPERTIES = PropertyList({0: f"4x {_ETHERNET}", 0xFFFF: _IntelCounters()}, {"custom": ()})
_LAYOUTS = {
    "1.0": WireLayout(PortStats, "port:H 6x", _COUNTERS, _ETHERNET),
    "1.1-1.2": WireLayout(PortStats, "port:port 4x", _COUNTERS, _ETHERNET),
    "1.3": WireLayout(PortStats, "port:port 4x", _COUNTERS, _ETHERNET, "duration_s:I duration_ns:I"),
    "1.4+": WireLayout(PortStats, "length:H 2x port:port duration_s:I duration_ns:I", _COUNTERS, _PROPERTIES),
}
declare(
    PortStatsRequest,
    lambda m, how: f" port_no={format_port(m.port, how.names)}",
    WireForm("OFPST_PORT request", "1.0", 4, "port:H 6x"),
    WireForm("OFPST_PORT request", "1.1+", 4, "port:port 4x"),
)
declare(
    PortStatsReply,
    _reply,
    *(WireForm("OFPST_PORT reply", versions, 4, entries("ports", each)) for versions, each in _LAYOUTS.items()),
)
