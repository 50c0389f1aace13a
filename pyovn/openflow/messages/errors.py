"""OpenFlow's error message."""

from __future__ import annotations

from struct import Struct

from pyovn.core.value import replace
from pyovn.openflow.error import Fault
from pyovn.openflow.message_registry import Message, WireForm, declare
from pyovn.openflow.text.message_text import format_bytes, hex_dump
from pyovn.openflow.versions import OF12
from pyovn.openflow.wire.error_numbers import latest_numbers, numbers_in
from pyovn.openflow.wire.layout import Derived, raw

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.openflow.message_registry import Printing
    from pyovn.openflow.wire.layout import Members

_VENDOR, _OLD_VENDOR = 0xFFFF, 0xB0C2
"""The error types that mark an experimenter's error: the standard type since OpenFlow 1.2, and Nicira's type for
earlier versions.
"""
_OLD_HEAD = Struct(">IHH")
_WORD = Struct(">I")


class Error(Message, frozen=True):
    """An error reply.

    `data` quotes the start of the failed request. (`type`, `code`, `experimenter`) is the value of a `Fault`.
    """

    type: int
    code: int
    data: bytes = b""
    experimenter: int = 0

    @staticmethod
    def of(fault: Fault, data: bytes = b"") -> Error:
        kind, code, experimenter = fault.value
        return Error(kind, code, data, experimenter)

    @property
    def name(self) -> str:
        """The name of the `Fault`, or a description with the numbers if the error is unknown."""
        try:
            return Fault((self.type, self.code, self.experimenter)).name
        except ValueError:
            return f"unknown error (vendor {self.experimenter:#x}, type {self.type}, code {self.code})"


def _read(members: Members, version: int) -> None:
    kind = members["type"]
    code = members["code"]
    data = members["data"]
    experimenter = 0
    if kind == _OLD_VENDOR:
        experimenter, kind, code = _OLD_HEAD.unpack_from(data)
        data = data[_OLD_HEAD.size :]
    elif kind == _VENDOR:
        experimenter, kind, code, data = _WORD.unpack_from(data)[0], code, 0, data[_WORD.size :]
    members["type"], members["code"], members["experimenter"] = latest_numbers((kind, code, experimenter), version)
    members["data"] = data


def _write(members: Members, version: int) -> None:
    numbers = numbers_in((members["type"], members["code"], members["experimenter"]), version)
    kind, code, experimenter = (
        numbers or numbers_in(Fault.NXBRC_UNENCODABLE_ERROR.value, version) or Fault.OFPBRC_EPERM.value
    )
    if not experimenter:
        members.update(type=kind, code=code)
    elif version < OF12:
        members.update(type=_OLD_VENDOR, code=0, data=_OLD_HEAD.pack(experimenter, kind, code) + members["data"])
    else:
        members.update(type=_VENDOR, code=kind, data=_WORD.pack(experimenter) + members["data"])


def _text(m: Error, how: Printing) -> str:
    if m.name.startswith("OFPHFC"):
        return f" {m.name}\n" + "".join(
            chr(byte) if 32 <= byte < 127 and byte not in b'\\"' else f"\\{byte:03o}" for byte in m.data
        )
    # If the quoted request is itself an error message, print it in hexadecimal instead of decoding it: errors are never
    # sent in reply to errors.
    return (
        f" {m.name}\n"
        f"{hex_dump(m.data) if m.data[1:2] == how.data[1:2] else format_bytes(m.data, replace(how, verbosity=1))}"
    )


declare(Error, _text, WireForm("OFPT_ERROR", "1.0+", 1, "type:H code:H", raw("data"), Derived(_read, _write)))
