"""Messages that configure and query the TLV table, which maps Geneve options to the fields `tun_metadata0` to
`tun_metadata63`.
"""

from __future__ import annotations

from struct import Struct

from pyovn.core.value import IntEnum, Value
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.message_registry import Message, WireForm, declare
from pyovn.openflow.text.value_text import hexadecimal
from pyovn.openflow.wire.layout import CodedPart, Derived, one_of
from pyovn.packet import slot

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable

    from pyovn.openflow.message_registry import Printing
    from pyovn.openflow.wire.layout import Members


class TlvCommand(IntEnum):
    ADD = 0
    DELETE = 1
    CLEAR = 2


class TlvMapping(Value, frozen=True):
    """Maps a Geneve option of `length` bytes to `tun_metadata<index>`."""

    option_class: int
    option_type: int
    length: int
    index: int


class TlvTableMod(Message, frozen=True):
    """Add or delete mappings of tunnel options."""

    command: TlvCommand
    mappings: tuple[TlvMapping, ...] = ()


class TlvTableRequest(Message, frozen=True):
    """A request for the mappings from Geneve options to `tun_metadata` fields."""


class TlvTableReply(Message, frozen=True):
    """The current Geneve option mappings, and the switch's limits on their total bytes (`max_space`) and number
    (`max_fields`).
    """

    mappings: tuple[TlvMapping, ...] = ()
    max_space: int = 256
    max_fields: int = 64


def _check(members: Members, version: int) -> None:
    for mapping in members["mappings"]:
        if mapping.index >= slot.TUN_OPTIONS:
            raise OpenFlowError(Fault.NXTTMFC_BAD_FIELD_IDX, f"there is no field tun_metadata{mapping.index}")
        if members["command"] is TlvCommand.ADD and (mapping.length % 4 or not 0 < mapping.length <= 124):
            raise OpenFlowError(
                Fault.NXTTMFC_BAD_OPT_LEN, f"option length {mapping.length} is not a multiple of 4 from 4 to 124"
            )


def _table(mappings: Iterable[TlvMapping]) -> str:
    return " mapping table:\n  class  type  length  match field\n ------  ----  ------  --------------" + "".join(
        f"\n {hexadecimal(m.option_class):>6}  {hexadecimal(m.option_type):>4}  {m.length:6}  tun_metadata{m.index}"
        for m in mappings
    )


def _reply(m: TlvTableReply, how: Printing) -> str:
    used = sum(mapping.length for mapping in m.mappings)
    return (
        f"\n max option space={m.max_space} max fields={m.max_fields}\n allocated option space={used}\n\n"
        f"{_table(m.mappings)}"
    )


_MAPPING = Struct(">HBBH2x")
_MAPPINGS = CodedPart(
    "mappings",
    lambda data, _: tuple(TlvMapping(*row) for row in _MAPPING.iter_unpack(data)),
    lambda mappings, _: b"".join(_MAPPING.pack(m.option_class, m.option_type, m.length, m.index) for m in mappings),
)
_COMMAND = one_of(TlvCommand, Fault.NXTTMFC_BAD_COMMAND)
declare(
    TlvTableMod,
    lambda m, how: "\n CLEAR" if m.command is TlvCommand.CLEAR else f"\n {m.command.name[:3]}{_table(m.mappings)}",
    WireForm("NXT_TLV_TABLE_MOD", "1.0+", 24, "command:H 6x", _MAPPINGS, Derived(_check), command=_COMMAND),
)
declare(TlvTableRequest, None, WireForm("NXT_TLV_TABLE_REQUEST", "1.0+", 25))
declare(TlvTableReply, _reply, WireForm("NXT_TLV_TABLE_REPLY", "1.0+", 26, "max_space:I max_fields:H 10x", _MAPPINGS))
