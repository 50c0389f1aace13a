"""Finds the groups, meters and tunnel options that a flow refers to.

They must exist before the switch accepts the flow.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache

from pyovn.core.value import Value
from pyovn.openflow.action import Action, Actions, Clone, Ct, SetField, WriteActions
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.fields import Field, Subfield
from pyovn.openflow.match import Match
from pyovn.packet import slot

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from pyovn.openflow.messages.tunnel_options import TlvMapping

MANY_ACTIONS = 16
"""A longer list usually has only `conjunction` or `output` actions, whose types show that they use no field."""


def nested(actions: Iterable[Action]) -> Iterator[Action]:
    """Yield each action, followed by the actions nested in it."""
    for action in actions:
        yield action
        if isinstance(action, WriteActions | Clone | Ct):
            yield from nested(action.actions)


def options_of(match: Match, actions: Actions) -> list[tuple[int, int]]:
    """For each use of a tunnel option in a flow: the option's index, and the minimum number of bits that it
    must have.
    """
    options = [(at - slot.TUN_METADATA0, 0) for at, _, _ in match.terms if at >= slot.TUN_METADATA0]
    if actions:
        options += [(at - slot.TUN_METADATA0, bits) for at, bits in _named(actions)]
    return options


def _named(actions: Sequence[Any]) -> Iterator[tuple[int, int]]:
    if len(actions) > MANY_ACTIONS and not any(map(_operands, set(map(type, actions)))):
        return
    for action in actions:
        if type(action) is SetField:
            if action.field.slot >= slot.TUN_METADATA0:
                yield action.field.slot, action.value.bit_length()
            continue
        for name in _operands(action.__class__):
            operand = getattr(action, name)
            if isinstance(operand, tuple):
                yield from _named(operand)
            elif isinstance(operand, Subfield) and operand.field.slot >= slot.TUN_METADATA0:
                yield operand.field.slot, operand.offset + operand.bits
            elif isinstance(operand, Field) and operand.slot >= slot.TUN_METADATA0:
                yield operand.slot, 0


@cache
def _operands(kind: type[Value]) -> tuple[str, ...]:
    return tuple(
        {"field", "source", "target", "zone", "result", "actions", "specs"}.intersection(kind.__struct_fields__)
    )


def check_option(mappings: Mapping[int, TlvMapping], index: int, bits: int) -> None:
    """Raise `OpenFlowError` if `tun_metadata<index>` is not mapped to an option, or the option is shorter
    than `bits`.
    """
    if index not in mappings:
        raise OpenFlowError(Fault.NXFMFC_INVALID_TLV_FIELD, f"tun_metadata{index} has no option")
    if bits > 8 * mappings[index].length:
        raise OpenFlowError(
            Fault.OFPBAC_BAD_SET_LEN,
            f"tun_metadata{index} has only {mappings[index].length} bytes, but {bits} bits are used",
        )
