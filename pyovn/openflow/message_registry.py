"""Encodes and decodes messages according to their declarations.

    declare(CtFlushZone, lambda m, how: f" zone_id={m.zone}", WireForm("NXT_CT_FLUSH_ZONE", "1.0+", 29, "6x zone:H"))

A declaration gives the class, a function that formats it as text, and its wire forms. A form's name is printed, and
also selects its header: `OFPT_`, `NXT_` and `ONFT_` are standard, Nicira and ONF messages; `…ST_` are their multipart
requests and replies. `PYT_` are pyovn's own.
"""

from __future__ import annotations

from struct import Struct, error

from pyovn.core.value import replace
from pyovn.openflow.error import NICIRA, ONF, Fault, OpenFlowError
from pyovn.openflow.message_values import Message, Printing
from pyovn.openflow.versions import OF10, OF15, version_range
from pyovn.openflow.wire.layout import WireLayout

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Collection
    from typing import Any, Final

    from pyovn.openflow.wire.layout import Conversion, WirePart

__all__ = [
    "FAMILIES", "FORMS", "HEAD", "MAX_SIZE", "PYOVN", "Message", "Printing", "WireForm", "declare", "decode", "encode",
    "encode_parts", "find_form", "multipart_request_type",
]  # fmt: skip

HEAD: Final = Struct(">BBHI")
MAX_SIZE: Final = 0xFFFF
LIKELY_TO_FIT: Final = 128
"""A multipart message with more entries is encoded piece by piece, without an attempt to encode it whole."""
ENTRIES_AT_ONCE: Final = 16
_TWO_WORDS: Final = Struct(">II")
_TWO_SHORTS: Final = Struct(">HH")
_VENDOR_MESSAGE: Final = 4
_VENDOR_MULTIPART: Final = 0xFFFF
PYOVN: Final = 0x027079
"""The experimenter id of pyovn's own messages. It is a locally administered OUI, which no vendor can have."""
_VENDORS: Final = {"OF": 0, "NX": NICIRA, "ON": ONF, "PY": PYOVN}

FAMILIES = (
    "session", "errors", "flow_mods", "flow_stats", "ports", "switch", "packets", "bundles", "groups", "meters",
    "controllers", "tables", "table_features", "port_stats", "queues", "monitors", "tunnel_options", "conntrack",
    "ipfix", "connection_records",
)  # fmt: skip
"""The modules of `messages`. To decode an unknown message type, they are imported in this order until one
declares it.
"""
_not_imported = list(FAMILIES)


class WireForm:
    """The encoding of a message in a range of OpenFlow versions. `WireLayout` explains the arguments `parts` and
    `conversions`.

    `when` selects the messages that use this form. `quick` is a faster encoder for high-volume messages; it must write
    the same bytes. `quick_read` is a faster decoder, which returns None for unusual messages.
    """

    layout: WireLayout
    text: Callable[[Any, Printing], str] | None

    def __init__(
        self,
        name: str,
        versions: str,
        number: int,
        /,
        *parts: str | WirePart,
        when: Callable[[Any], object] | None = None,
        quick: Callable[[Any, int, int], bytes] | None = None,
        quick_read: Callable[[bytes], Message | None] | None = None,
        **conversions: Conversion,
    ) -> None:
        self.name = name
        self.versions = version_range(versions)
        self.number = number
        self.when = when
        self.parts = parts
        self.conversions = conversions
        self.vendor = _VENDORS[name[:2]]
        self.direction = name.partition(" ")[2]
        self.quick = quick
        self.quick_read = quick_read

    def encode(self, message: Message, version: int, xid: int) -> bytes:
        if self.quick is None:
            return self.write(message, version, xid)
        return self.quick(message, version, xid)

    def write(self, message: Message, version: int, xid: int) -> bytes:
        """Encode a message with its headers."""
        kind, head = (_VENDOR_MESSAGE, _TWO_WORDS.pack(self.vendor, self.number)) if self.vendor else (self.number, b"")
        if self.direction:
            kind = multipart_request_type(version) + (self.direction == "reply")
            head = bytes(4) + head if version != OF10 else head and head + bytes(4)
            head = (
                _TWO_SHORTS.pack(_VENDOR_MULTIPART if self.vendor else self.number, getattr(message, "more", 0)) + head
            )
        body = head + self.layout.write(message, version, xid=xid)
        return HEAD.pack(version, kind, HEAD.size + len(body), xid) + body

    def read(self, data: bytes, start: int) -> Message:
        """Decode a message whose headers end at `start`."""
        message: Message
        try:
            message, end = self.layout.read(data, start, data[0], more=self.has_more(data))
        except error, IndexError:
            end = -1
        except RecursionError:
            raise OpenFlowError(Fault.OFPBAC_TOO_MANY, "message is nested too deeply") from None
        if end != len(data):
            raise OpenFlowError(
                Fault.OFPBRC_BAD_LEN, f"received {self.name} with incorrect length {len(data)}", "ofp_msgs"
            )
        return message

    def has_more(self, data: bytes) -> bool:
        """Whether `data` is part of a multipart message and has the "more" flag set."""
        return bool(self.direction and data[11] & 1)


FORMS: Final[dict[type, tuple[WireForm, ...]]] = {}
_by_header: Final[dict[tuple[str, int, int], list[WireForm]]] = {}
_by_version: Final[dict[tuple[type, int], list[WireForm]]] = {}
"""A cache of the forms that a class has in a version."""
_quick_readers: Final[dict[tuple[int, int], Callable[[bytes], Message | None]]] = {}
"""The `quick_read` of each form that has one, by version and message type."""


def declare(kind: type[Message], text: Callable[[Any, Printing], str] | None, *forms: WireForm) -> None:
    """Declare a message with the text that is printed after its header, and its wire forms.

    The first form that fits is sent.
    """
    FORMS[kind] = forms
    for form in forms:
        form.layout = WireLayout(kind, *form.parts, **form.conversions)
        form.text = text
        _by_header.setdefault((form.direction, form.vendor, form.number), []).append(form)
        if form.quick_read is not None:
            _quick_readers.update({(version, form.number): form.quick_read for version in form.versions})


def encode(message: Message, version: int, xid: int, prefer: Collection[str] = ()) -> bytes:
    """The bytes of a message, if possible in a form whose name is in `prefer`.

    OpenFlowError if the version cannot express it.
    """
    try:
        return _choose(message, version, prefer).encode(message, version, xid)
    except (error, OverflowError) as problem:
        raise OpenFlowError(
            Fault.OFPBRC_BAD_LEN, f"{type(message).__name__} does not fit into a message: {problem}"
        ) from None


def _choose(message: Message, version: int, prefer: Collection[str]) -> WireForm:
    forms = _by_version.get((type(message), version)) or _forms_in(type(message), version)
    if len(forms) == 1 or forms[0].quick is not None:
        return forms[0]
    for form in forms:
        if form.name in prefer:
            return form
    return next(form for form in forms if form.when is None or form.when(message))


def _forms_in(kind: type, version: int) -> list[WireForm]:
    forms = [form for form in FORMS[kind] if min(version, OF15) in form.versions]
    if not forms:
        raise OpenFlowError(Fault.OFPBRC_BAD_TYPE, f"OpenFlow 1.{version - 1} has no {FORMS[kind][-1].name}")
    _by_version[kind, version] = forms
    return forms


def encode_parts(message: Message, version: int, xid: int, prefer: Collection[str] = ()) -> list[bytes]:
    """Encode a message as one or more buffers.

    A multipart message that exceeds the size limit is split; for that, its entries must be the first attribute of its
    class.
    """
    is_multipart = hasattr(message, "more")
    entries: Any = getattr(message, message.__struct_fields__[0]) if is_multipart else ()
    if not isinstance(entries, tuple) or len(entries) <= LIKELY_TO_FIT:
        try:
            return [encode(message, version, xid, prefer)]
        except OpenFlowError as problem:
            if not is_multipart or problem.fault is not Fault.OFPBRC_BAD_LEN:
                raise

    parts = _Parts(message, version, xid, prefer)
    for first in range(0, len(entries), ENTRIES_AT_ONCE):
        parts.add(entries[first : first + ENTRIES_AT_ONCE])
    return parts.finish()


class _Parts:
    """Fills the parts of a multipart message with its entries."""

    def __init__(self, message: Message, version: int, xid: int, prefer: Collection[str]) -> None:
        self._message = message
        self._version = version
        self._xid = xid
        self._prefer = prefer
        self._head = self._encode((), more=True)
        self._parts = [bytearray(self._head)]

    def _encode(self, entries: tuple[Any, ...], **flags: bool) -> bytes:
        name = self._message.__struct_fields__[0]
        part = replace(self._message, **{name: entries}, **flags)
        return encode(part, self._version, self._xid, self._prefer)

    def add(self, entries: tuple[Any, ...]) -> None:
        try:
            body = self._encode(entries)[len(self._head) :]
        except OpenFlowError as problem:
            if problem.fault is not Fault.OFPBRC_BAD_LEN:
                raise
            self._add_smaller(entries)
            return
        if len(self._parts[-1]) + len(body) <= MAX_SIZE:
            self._parts[-1] += body
        elif len(entries) > 1:
            self._add_smaller(entries)
        else:
            self._parts.append(bytearray(self._head + body))

    def _add_smaller(self, entries: tuple[Any, ...]) -> None:
        if len(entries) > 1:
            for entry in entries:
                self.add((entry,))
            return
        (entry,) = entries
        if half := len(getattr(entry, "buckets", ())) // 2:
            # A large group becomes several entries with the same id.
            self.add((replace(entry, buckets=entry.buckets[:half]),))
            self.add((replace(entry, buckets=entry.buckets[half:]),))
            return

        import logging

        # A single entry is too large. That happens only to a flow that is dumped in a version with longer actions. Skip
        # it, so that the other flows are still sent.
        logging.getLogger("ofp_flow").warning(
            "Flow exceeded the maximum flow statistics reply size and was excluded from the response set"
        )

    def finish(self) -> list[bytes]:
        """The parts. The last one has the message's own `more` flag."""
        self._parts[-1][: len(self._head)] = self._encode(())
        for part in self._parts:
            part[2:4] = len(part).to_bytes(2)
        return list(map(bytes, self._parts))


def multipart_request_type(version: int) -> int:
    """The message type of multipart requests. The type of replies is one higher."""
    return 16 if version == OF10 else 18


def _header(data: bytes) -> tuple[tuple[str, int, int], int]:
    """Direction, vendor and number of a message, and the size of its headers."""
    version = data[0]
    kind = data[1]
    if kind == _VENDOR_MESSAGE:
        vendor, number = _TWO_WORDS.unpack_from(data, 8)
        return ("", vendor or -1, number), 16
    if not 0 <= kind - multipart_request_type(version) <= 1:
        return ("", 0, kind), 8
    direction = "reply" if kind & 1 else "request"
    number = _TWO_SHORTS.unpack_from(data, 8)[0]
    size = 12 if version == OF10 else 16
    if number != _VENDOR_MULTIPART:
        return (direction, 0, number), size
    vendor, number = _TWO_WORDS.unpack_from(data, size)
    return (direction, vendor or -1, number), 24


def find_form(data: bytes) -> tuple[WireForm, int]:
    """Identify a message from its headers.

    Returns its wire form and the size of the headers. `data` must have at least 8 bytes.
    """
    try:
        key, size = _header(data)
    except error:
        raise OpenFlowError(
            Fault.OFPBRC_BAD_LEN, f"message of {len(data)} bytes is too short for its headers"
        ) from None
    # Hello, error and echo are the same in all versions, so decode those of a future version as OpenFlow 1.5.
    version = min(data[0], OF15) if data[1] < _VENDOR_MESSAGE else data[0]
    while True:
        for form in _by_header.get(key, ()):
            if version in form.versions:
                return form, size
        if not _not_imported:
            raise _unknown(data, *key)
        __import__(f"pyovn.openflow.messages.{_not_imported.pop(0)}")


def _unknown(data: bytes, direction: str, vendor: int, number: int) -> OpenFlowError:
    fault, details = (Fault.OFPBRC_BAD_STAT, f", stat {number}") if direction else (Fault.OFPBRC_BAD_TYPE, "")
    if vendor:
        fault = Fault.OFPBRC_BAD_SUBTYPE if vendor in (NICIRA, ONF) else Fault.OFPBRC_BAD_VENDOR
        details = f", vendor {max(vendor, 0):#x}, subtype {number}"
    return OpenFlowError(fault, f"unknown OpenFlow message (version {data[0]}, type {data[1]}{details})", "ofp_msgs")


def decode(data: bytes) -> tuple[int, int, Message]:
    """Decode a whole message: version, transaction id, message.

    Raises nothing but OpenFlowError, whatever the bytes.
    """
    if len(data) < HEAD.size:
        raise OpenFlowError(Fault.OFPBRC_BAD_LEN, f"message of {len(data)} bytes is shorter than the 8-byte header")
    version, kind, size, xid = HEAD.unpack_from(data)
    if size != len(data):
        raise OpenFlowError(
            Fault.OFPBRC_BAD_LEN, f"bad length: the header says {size} bytes, but the message has {len(data)}"
        )
    quick_read = _quick_readers.get((version, kind))
    if quick_read is not None and (message := quick_read(data)) is not None:
        return version, xid, message
    form, start = find_form(data)
    return version, xid, form.read(data, start)
