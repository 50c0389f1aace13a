"""Messages that set up and maintain a session."""

from __future__ import annotations

from pyovn.openflow.error import OpenFlowError
from pyovn.openflow.message_registry import Message, WireForm, declare
from pyovn.openflow.text.message_text import hex_dump
from pyovn.openflow.versions import VERSIONS
from pyovn.openflow.wire.layout import Derived, raw
from pyovn.openflow.wire.properties import encode_property, read_properties

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.openflow.message_registry import Printing
    from pyovn.openflow.wire.layout import Members

_BITMAP = 1


class Hello(Message, frozen=True):
    """The OpenFlow versions that the sender supports.

    `is_understood` is False if the message also had unknown or malformed elements.
    """

    versions: tuple[int, ...] = VERSIONS
    is_understood: bool = True


class EchoRequest(Message, frozen=True):
    data: bytes = b""


class EchoReply(Message, frozen=True):
    """The reply to an `EchoRequest`, which repeats its data."""

    data: bytes = b""


class BarrierRequest(Message, frozen=True):
    """Asks the switch to reply once it has processed all earlier messages."""


class BarrierReply(Message, frozen=True):
    """The reply to a `BarrierRequest`: all messages before the request have been processed."""


class SetFlowFormat(Message, frozen=True):
    """Select the match format of an OpenFlow 1.0 session: 0 for the standard format, 2 for NXM."""

    format: int


class FlowModTableId(Message, frozen=True):
    """Enable or disable the OpenFlow 1.0 extension that puts a table number in the upper byte of a
    flow_mod's command.
    """

    enabled: bool


class FlowAge(Message, frozen=True):
    """Asks whether the switch supports Nicira's extension for the idle and hard ages of flows.

    A switch without it replies with an error.
    """


def _read_hello(members: Members, version: int) -> None:
    # Without a bitmap, a peer supports its version and all earlier ones (OpenFlow 1.3.1, 6.3.1).
    members["versions"] = tuple(range(1, min(version, 31) + 1))
    try:
        for kind, payload in read_properties(members["elements"]):
            bitmap = int.from_bytes(payload[:4]) if kind == _BITMAP and not len(payload) % 4 else 0
            listed = tuple(number for number in range(1, 32) if bitmap >> number & 1)
            members.update({"versions": listed} if listed else {"is_understood": False})
    except OpenFlowError:
        members["is_understood"] = False


def _write_hello(members: Members, version: int) -> None:
    bitmap = sum(1 << number for number in members["versions"])
    members["elements"] = b"" if bitmap == (2 << version) - 2 else encode_property(_BITMAP, bitmap.to_bytes(4))


def _hello(m: Hello, how: Printing) -> str:
    text = "\n version bitmap: " + ", ".join(f"{version:#04x}" for version in m.versions)
    return text if m.is_understood else f"{text}\n unknown data in hello:\n{hex_dump(how.data)}"


def _echo(m: EchoRequest | EchoReply, how: Printing) -> str:
    return f" {len(m.data)} bytes of payload\n{hex_dump(m.data) if how.verbosity > 1 else ''}"


declare(Hello, _hello, WireForm("OFPT_HELLO", "1.0+", 0, raw("elements"), Derived(_read_hello, _write_hello)))
declare(EchoRequest, _echo, WireForm("OFPT_ECHO_REQUEST", "1.0+", 2, raw("data")))
declare(EchoReply, _echo, WireForm("OFPT_ECHO_REPLY", "1.0+", 3, raw("data")))
declare(BarrierRequest, None, WireForm("OFPT_BARRIER_REQUEST", "1.0", 18), WireForm("OFPT_BARRIER_REQUEST", "1.1+", 20))
declare(BarrierReply, None, WireForm("OFPT_BARRIER_REPLY", "1.0", 19), WireForm("OFPT_BARRIER_REPLY", "1.1+", 21))
declare(
    SetFlowFormat,
    lambda m, how: " format=" + {0: "openflow10", 2: "nxm"}.get(m.format, "(unknown)"),
    WireForm("NXT_SET_FLOW_FORMAT", "1.0", 12, "format:I"),
)
declare(
    FlowModTableId,
    lambda m, how: " enable" if m.enabled else " disable",
    WireForm("NXT_FLOW_MOD_TABLE_ID", "1.0+", 15, "enabled:? 7x"),
)
declare(FlowAge, None, WireForm("NXT_FLOW_AGE", "1.0+", 18))
