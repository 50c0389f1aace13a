"""Requests about the table that maps Geneve options to the fields `tun_metadata0` and following."""

from __future__ import annotations

from pyovn.core.budget import Steps
from pyovn.openflow import message as of
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.match import Match
from pyovn.openflow.references import options_of
from pyovn.vswitch.model.changes import invalidate_all
from pyovn.vswitch.sessions.session import Call, Handlers
from pyovn.vswitch.tables.flow_mods import select

MAX_BYTES = 256
"""The maximum total length of the mapped Geneve options."""


def _change(call: Call, message: of.TlvTableMod) -> Steps:
    call.refuse_secondary()
    bridge = call.bridge
    table = {} if message.command is of.TlvCommand.CLEAR else bridge.tlv.copy()
    for mapping in message.mappings:
        if message.command is of.TlvCommand.ADD:
            _add(table, mapping)
        else:
            table.pop(mapping.index, None)
    removed = bridge.tlv.keys() - table.keys()
    if removed:
        for rules in select(bridge, Match(), of.ALL_TABLES):
            if any(index in removed for rule in rules for index, _ in options_of(rule.match, rule.actions)):
                raise OpenFlowError(
                    Fault.NXTTMFC_INVALID_TLV_DEL, "the Geneve option cannot be unmapped, because a flow uses it"
                )
            yield
    bridge.tlv = dict(sorted(table.items()))
    invalidate_all(call.ofproto.changes, removes=True)


def _add(table: dict[int, of.TlvMapping], new: of.TlvMapping) -> None:
    if new.index in table:
        raise OpenFlowError(
            Fault.NXTTMFC_ALREADY_MAPPED, f"tun_metadata{new.index} is already mapped to a Geneve option"
        )
    if any((old.option_class, old.option_type) == (new.option_class, new.option_type) for old in table.values()):
        raise OpenFlowError(Fault.NXTTMFC_DUP_ENTRY, "the Geneve option is already mapped to a tun_metadata field")
    table[new.index] = new
    if sum(mapping.length for mapping in table.values()) > MAX_BYTES:
        raise OpenFlowError(Fault.NXTTMFC_TABLE_FULL, f"the mapped Geneve options would exceed {MAX_BYTES} bytes")


HANDLERS: Handlers = {
    of.TlvTableMod: _change,
    of.TlvTableRequest: lambda call, message: of.TlvTableReply(tuple(call.bridge.tlv.values())),
}
