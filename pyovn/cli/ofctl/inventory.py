"""Checks a file's flows before any is sent, to find those that the switch would refuse because it lacks a group, meter
or tunnel option.
"""

from __future__ import annotations

from functools import cached_property

from pyovn.cli.ofctl.call import OfctlCall
from pyovn.cli.ofctl.client import Refusal
from pyovn.openflow.action import Actions, Group, Meter
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.message_registry import Message
from pyovn.openflow.messages.flow_mods import FlowMod
from pyovn.openflow.references import check_option, nested, options_of
from pyovn.openflow.text.flow_formats import ANY_FORMAT, formats_since
from pyovn.openflow.text.tokens import PlacedError
from pyovn.openflow.versions import OF13

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any


class SwitchInventory:
    """The groups, meters and tunnel options of an OpenFlow switch, by number. Each kind is requested when a flow first
    uses it. If the switch refuses the request, that kind is not checked.
    """

    def __init__(self, call: OfctlCall) -> None:
        self._call = call
        self._passed: dict[int, Actions] = {}
        """The actions that have passed the check, by `id`. Many flows share their actions."""

    def check(self, flow: FlowMod, line: str) -> None:
        """Raise a `PlacedError` if the flow on this line uses a group, meter or tunnel option that the switch lacks."""
        actions = () if id(flow.actions) in self._passed else flow.actions
        for action in nested(actions):
            if type(action) is Group and self._groups is not None and action.group_id not in self._groups:
                raise _missing(
                    line, "group", OpenFlowError(Fault.OFPBAC_BAD_OUT_GROUP, f"group {action.group_id} does not exist")
                )
            if type(action) is Meter and self._meters is not None and action.meter_id not in self._meters:
                raise _missing(
                    line, "meter", OpenFlowError(Fault.OFPMMFC_INVALID_METER, f"meter {action.meter_id} does not exist")
                )
        for index, bits in options_of(flow.match, actions):
            try:
                if self._options is not None:
                    check_option(self._options, index, bits)
            except OpenFlowError as problem:
                raise _missing(line, f"tun_metadata{index}", problem) from None
        self._passed[id(flow.actions)] = flow.actions

    @cached_property
    def _groups(self) -> dict[int, Any] | None:
        from pyovn.openflow.messages.groups import GroupStatsReply, GroupStatsRequest

        return self._ask(GroupStatsRequest(), GroupStatsReply, "group_id")

    @cached_property
    def _meters(self) -> dict[int, Any] | None:
        from pyovn.openflow.messages.meters import MeterConfigReply, MeterConfigRequest

        return self._ask(MeterConfigRequest(), MeterConfigReply, "meter_id", formats_since(OF13))

    @cached_property
    def _options(self) -> dict[int, Any] | None:
        from pyovn.openflow.messages.tunnel_options import TlvTableReply, TlvTableRequest

        return self._ask(TlvTableRequest(), TlvTableReply, "index")

    def _ask(
        self, request: Message, reply: type[Message], key: str, formats: int = ANY_FORMAT
    ) -> dict[int, Any] | None:
        """The entries of a reply, keyed by attribute `key`."""
        try:
            parts = self._call.connect(formats).ask(request, reply)
        except Refusal:
            return None
        return {getattr(entry, key): entry for part in parts for entry in getattr(part, part.__struct_fields__[0])}


def _missing(line: str, word: str, problem: OpenFlowError) -> PlacedError:
    return PlacedError(ValueError(f"{problem.fact} ({problem.fault.name})"), max(line.lower().find(word), 0))
