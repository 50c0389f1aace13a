"""Messages that describe ports, configure them and report their changes."""

from __future__ import annotations

from pyovn.core.value import IntEnum, IntFlag, Value
from pyovn.openflow import ports
from pyovn.openflow.error import Fault
from pyovn.openflow.message_registry import Message, WireForm, declare
from pyovn.openflow.ports import format_port
from pyovn.openflow.text.message_text import format_bits
from pyovn.openflow.versions import OF10
from pyovn.openflow.wire.layout import PropertyList, WireLayout, entries, nested, one_of, only

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from pyovn.openflow.message_registry import Printing
    from pyovn.openflow.wire.layout import Conversion

_CONFIG = ("PORT_DOWN", "NO_STP", "NO_RECV", "NO_RECV_STP", "NO_FLOOD", "NO_FWD", "NO_PACKET_IN")
_SPEEDS_MBPS = {
    "10MB-HD": 10, "10MB-FD": 10, "100MB-HD": 100, "100MB-FD": 100, "1GB-HD": 1000, "1GB-FD": 1000, "10GB-FD": 10_000,
    "40GB-FD": 40_000, "100GB-FD": 100_000, "1TB-FD": 1_000_000,
}  # fmt: skip
_FEATURES = (*_SPEEDS_MBPS, "OTHER", "COPPER", "FIBER", "AUTO_NEG", "AUTO_PAUSE", "AUTO_PAUSE_ASYM")


class PortConfig(IntFlag):
    DOWN = 1 << 0
    NO_STP = 1 << 1
    NO_RECV = 1 << 2
    NO_RECV_STP = 1 << 3
    NO_FLOOD = 1 << 4
    NO_FWD = 1 << 5
    NO_PACKET_IN = 1 << 6


class PortState(IntFlag):
    LINK_DOWN = 1 << 0
    BLOCKED = 1 << 1
    LIVE = 1 << 2


class PortDesc(Value, frozen=True):
    """The description of a port.

    `current`, `advertised`, `supported` and `peer` are feature bitmaps as in OpenFlow 1.1.
    """

    number: int
    name: str
    hw_addr: int = 0
    config: int = 0
    state: int = 0
    current: int = 0
    advertised: int = 0
    supported: int = 0
    peer: int = 0
    current_speed_kbps: int = 0
    max_speed_kbps: int = 0


class PortReason(IntEnum):
    ADD = 0
    DELETE = 1
    MODIFY = 2


class PortStatus(Message, frozen=True):
    """Notifies a controller that a port was added, deleted or modified."""

    reason: PortReason
    port: PortDesc


class PortMod(Message, frozen=True):
    """Set the `PortConfig` bits in `mask` to their values in `config`."""

    number: int
    hw_addr: int
    config: int
    mask: int
    advertise: int = 0


class PortDescRequest(Message, frozen=True):
    """A request for ports' descriptions."""

    port: int = ports.NONE


class PortDescReply(Message, frozen=True):
    ports: tuple[PortDesc, ...] = ()
    more: bool = False


_FEATURES10: Conversion = (lambda bits: bits & 0x7F | (bits & 0xF80) << 4, lambda bits: bits & 0x7F | bits >> 4 & 0xF80)
"""Converts port feature bits between OpenFlow 1.0 and later versions, which inserted four bits after 10GB-FD."""
_CONFIG11 = only(0x65)
_STATE11 = only(0x7)
_FOUR = "current:I advertised:I supported:I peer:I"
_ETHERNET = f"{_FOUR} current_speed_kbps:I max_speed_kbps:I"
PORT10 = WireLayout(
    PortDesc,
    f"number:H hw_addr:mac name:16s config:I state:I {_FOUR}",
    state=only(0x301),
    current=_FEATURES10,
    advertised=_FEATURES10,
    supported=_FEATURES10,
    peer=_FEATURES10,
)
PORT11 = WireLayout(
    PortDesc, f"number:port 4x hw_addr:mac 2x name:16s config:I state:I {_ETHERNET}", config=_CONFIG11, state=_STATE11
)
_PORT14 = WireLayout(
    PortDesc,
    "number:port length:H 2x hw_addr:mac 2x name:16s config:I state:I",
    PropertyList({0: f"4x {_ETHERNET}"}),
    config=_CONFIG11,
    state=_STATE11,
)
_LAYOUTS = {"1.0": PORT10, "1.1-1.3": PORT11, "1.4+": _PORT14}


def _fastest(features: int) -> int:
    return max((speed for bit, speed in enumerate(_SPEEDS_MBPS.values()) if features >> bit & 1), default=0)


def _port(port: PortDesc, version: int) -> Iterator[str]:
    name = port.name[: next((at for at, letter in enumerate(port.name) if not letter.isprintable()), None)]
    state = format_bits(port.state & ~0x300, ("LINK_DOWN", "BLOCKED", "LIVE"))
    if spanning_tree := ("", "STP_LEARN", "STP_FORWARD", "STP_BLOCK")[port.state >> 8 & 3]:
        state = spanning_tree if state == "0" else f"{spanning_tree} {state}"
    yield f" {format_port(port.number)}({name}): addr:{port.hw_addr.to_bytes(6).hex(':')}\n"
    yield f"     config:     {format_bits(port.config, _CONFIG)}\n     state:      {state}\n"
    for kind in ("current", "advertised", "supported", "peer"):
        if features := getattr(port, kind):
            yield f"     {kind + ':':12}{format_bits(features, _FEATURES)}\n"
    now = port.current_speed_kbps // 1000
    maximum = port.max_speed_kbps // 1000
    if version == OF10:
        now = _fastest(port.current)
        maximum = _fastest(port.supported)
    yield f"     speed: {now} Mbps now, {maximum} Mbps max\n"


def format_ports(found: Iterable[PortDesc], version: int) -> str:
    """Format port descriptions, sorted by port number."""
    return "".join(line for port in sorted(found, key=lambda port: port.number) for line in _port(port, version))


def _mod(m: PortMod, how: Printing) -> str:
    return (
        f" port: {format_port(m.number, how.names)}: addr:{m.hw_addr.to_bytes(6).hex(':')}\n"
        f"     config: {format_bits(m.config & m.mask, _CONFIG)}\n     mask:   {format_bits(m.mask, _CONFIG)}\n"
        f"     advertise: {format_bits(m.advertise, _FEATURES) if m.advertise else 'UNCHANGED'}"
    )


_REASON = one_of(PortReason, Fault.NXBRC_BAD_REASON)
_MOD11 = "number:port 4x hw_addr:mac 2x config:I mask:I"
declare(
    PortStatus,
    lambda m, how: f" {m.reason.name[:3]}:{format_ports([m.port], how.version)}",
    *(
        WireForm("OFPT_PORT_STATUS", versions, 12, "reason:B 7x", nested("port", port), reason=_REASON)
        for versions, port in _LAYOUTS.items()
    ),
)
declare(
    PortMod,
    _mod,
    WireForm("OFPT_PORT_MOD", "1.0", 15, "number:H hw_addr:mac config:I mask:I advertise:I 4x", advertise=_FEATURES10),
    WireForm("OFPT_PORT_MOD", "1.1-1.3", 16, f"{_MOD11} advertise:I 4x", mask=_CONFIG11),
    WireForm("OFPT_PORT_MOD", "1.4+", 16, _MOD11, PropertyList({0: "advertise:I"}, {"advertise": 0}), mask=_CONFIG11),
)
declare(
    PortDescRequest,
    lambda m, how: f" port={format_port(m.port, how.names)}",
    WireForm("OFPST_PORT_DESC request", "1.0-1.4", 13),
    WireForm("OFPST_PORT_DESC request", "1.5", 13, "port:port 4x"),
)
declare(
    PortDescReply,
    lambda m, how: "\n" + format_ports(m.ports, how.version),
    *(WireForm("OFPST_PORT_DESC reply", versions, 13, entries("ports", port)) for versions, port in _LAYOUTS.items()),
)
