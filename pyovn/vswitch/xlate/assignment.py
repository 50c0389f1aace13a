"""The actions that set a field to a constant, such as `set_field` and `mod_dl_src`."""

from __future__ import annotations

from typing import Final, final

from pyovn.openflow import action as act
from pyovn.openflow.fields import Field, Need
from pyovn.packet import slot
from pyovn.vswitch.model.frozen_state import is_header
from pyovn.vswitch.xlate.context import ActionFrame, Step, Xlate, caution, loads_to_put, peek, store
from pyovn.vswitch.xlate.prerequisites import PORT_FIELDS, PORTS, has_header

_OF_IP: Final = (Need.IP, Need.IPV4, Need.IPV6)


@final
class Assignment(Step):
    """Sets some bits of a field, if the packet has that field."""

    def __init__(self, action: act.SetField) -> None:
        field = action.field
        self._name = field.name
        self._loads = loads_to_put(field, action.value, action.mask)
        self._is_header = is_header(field.slot)
        self._is_of_ip = field.need in _OF_IP
        # `mod_tp_src` and `mod_tp_dst` apply to any protocol with ports.
        is_any_port = type(action) is act.ModField and field.need in PORTS
        self._fields: tuple[Field, ...] = PORT_FIELDS if is_any_port else (field,)
        """The packet must have the header of one of these fields."""

    def run(self, xlate: Xlate, frame: ActionFrame) -> None:
        if self._is_header:
            if not any(has_header(xlate, field) for field in self._fields):
                caution(xlate, f"unmet prerequisites for {self._name}, set_field ignored")
                return
            if self._is_of_ip:
                # Match on the protocol too, because it determines which L4 checksum must be updated.
                peek(xlate, slot.NW_PROTO)
            # Forget the mirrors that have received the packet, so that the changed packet is mirrored again.
            xlate.mirrored.clear()
        for load in self._loads:
            store(xlate, load.at, load.value, load.mask)
