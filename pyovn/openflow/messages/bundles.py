"""Bundles: messages that take effect together. OpenFlow 1.3 has them as an extension."""

from __future__ import annotations

from struct import Struct

from pyovn.core.value import IntEnum, IntFlag
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.message_registry import HEAD, Message, WireForm, declare, encode, find_form
from pyovn.openflow.messages.flow_mods import FLOW_MOD_TYPE, FlowMod, decode_usual_flow_mod, encode_flow_mod
from pyovn.openflow.messages.groups import GroupMod
from pyovn.openflow.messages.packets import PacketOut
from pyovn.openflow.messages.ports import PortMod
from pyovn.openflow.text.message_text import format_bits, format_bytes
from pyovn.openflow.text.value_text import hexadecimal
from pyovn.openflow.wire.layout import PropertyList, WirePart, one_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.openflow.message_registry import Printing
    from pyovn.openflow.wire.layout import Members

_FLAGS = ("atomic", "ordered")
_ADD_HEAD = Struct(">BBHII2xH")


class BundleKind(IntEnum):
    """The type of a bundle control message. A reply's number is that of its request plus one."""

    OPEN_REQUEST = 0
    OPEN_REPLY = 1
    CLOSE_REQUEST = 2
    CLOSE_REPLY = 3
    COMMIT_REQUEST = 4
    COMMIT_REPLY = 5
    DISCARD_REQUEST = 6
    DISCARD_REPLY = 7


class BundleFlag(IntFlag):
    ATOMIC = 1
    ORDERED = 2


class BundleControl(Message, frozen=True):
    """Open, close, commit or discard a bundle."""

    bundle_id: int
    kind: BundleKind
    flags: int = BundleFlag.ATOMIC | BundleFlag.ORDERED


class BundleAdd(Message, frozen=True, gc=False):
    """Add a message to a bundle, to be executed at commit."""

    bundle_id: int
    message: FlowMod | GroupMod | PortMod | PacketOut
    flags: int = BundleFlag.ATOMIC | BundleFlag.ORDERED


class InnerMessage(WirePart):
    """Encodes a complete message nested in the message named `outer`.

    The inner message is sent with the outer message's transaction id. With `same_xid`, decoding rejects an inner
    message that has a different id.
    """

    def __init__(self, allowed: tuple[type, ...], outer: str, *, same_xid: bool) -> None:
        self._allowed = allowed
        self._outer = outer
        self._same_xid = same_xid

    def read(self, data: bytes, at: int, version: int, members: Members) -> int:
        size = int.from_bytes(data[at + 2 : at + 4])
        inner = data[at : at + size]
        if not HEAD.size <= size == len(inner):
            raise OpenFlowError(
                Fault.OFPBFC_MSG_BAD_LEN, f"bad inner message length {size}, with {len(data) - at} bytes left"
            )
        if inner[0] != version:
            raise OpenFlowError(
                Fault.OFPBFC_BAD_VERSION, f"inner message has version {inner[0]}, but the outer message has {version}"
            )
        if self._same_xid and inner[4:8] != data[4:8]:
            raise OpenFlowError(Fault.OFPBFC_MSG_BAD_XID, "the inner and outer messages have different transaction ids")
        form, start = find_form(inner)
        if form.layout.kind not in self._allowed:
            raise OpenFlowError(
                Fault.OFPBFC_MSG_UNSUP, f"{form.name} message not allowed inside {self._outer}", "ofp_bundle"
            )
        members["message"] = form.read(inner, start)
        return len(data)

    def write(self, members: Members, version: int) -> bytes:
        return encode(members["message"], version, members["xid"])


def _encode_add(m: BundleAdd, version: int, xid: int) -> bytes:
    inner = encode_flow_mod(m.message, version, xid) if type(m.message) is FlowMod else encode(m.message, version, xid)
    return _ADD_HEAD.pack(version, 34, _ADD_HEAD.size + len(inner), xid, m.bundle_id, m.flags) + inner


def _decode_added_flow_mod(data: bytes) -> BundleAdd | None:
    if len(data) < _ADD_HEAD.size + HEAD.size:
        return None
    version, _, size, xid, bundle_id, flags = _ADD_HEAD.unpack_from(data)
    if HEAD.unpack_from(data, _ADD_HEAD.size) != (version, FLOW_MOD_TYPE, size - _ADD_HEAD.size, xid):
        return None
    message = decode_usual_flow_mod(data[_ADD_HEAD.size :])
    return None if message is None else BundleAdd(bundle_id, message, flags)


def _add(m: BundleAdd, how: Printing) -> str:
    inner = how.data[find_form(how.data)[1] + 8 :]
    text = format_bytes(inner[: HEAD.unpack_from(inner)[2]], how)
    return f"\n bundle_id={hexadecimal(m.bundle_id)} flags={format_bits(m.flags, _FLAGS)}\n{text}"


_CONTROL = ("bundle_id:I kind:H flags:H", PropertyList({}))
_KIND = one_of(BundleKind, Fault.OFPBFC_BAD_TYPE)
declare(
    BundleControl,
    lambda m, how: f"\n bundle_id={hexadecimal(m.bundle_id)} type={m.kind.name} flags={format_bits(m.flags, _FLAGS)}",
    WireForm("ONFT_BUNDLE_CONTROL", "1.3", 2300, *_CONTROL, kind=_KIND),
    WireForm("OFPT_BUNDLE_CONTROL", "1.4+", 33, *_CONTROL, kind=_KIND),
)
_ADD = (
    "bundle_id:I 2x flags:H",
    InnerMessage((FlowMod, GroupMod, PortMod, PacketOut), "OFPT14_BUNDLE_ADD_MESSAGE", same_xid=True),
)
declare(
    BundleAdd,
    _add,
    WireForm("ONFT_BUNDLE_ADD_MESSAGE", "1.3", 2301, *_ADD),
    WireForm("OFPT_BUNDLE_ADD_MESSAGE", "1.4+", 34, *_ADD, quick=_encode_add, quick_read=_decode_added_flow_mod),
)
