"""Parses an expression that describes one packet, for traces and tests."""

from __future__ import annotations

from collections.abc import Callable

from pyovn.logical.annotate import annotate
from pyovn.logical.expression import And, Compare, Expression, Or, Truth, format_expression
from pyovn.logical.lexer import LogicalError
from pyovn.logical.parser import Scope, parse
from pyovn.openflow.fields import read, write
from pyovn.packet import slot
from pyovn.packet.flow import PacketFields, empty_flow

CONTRADICTORY = "Constraints are contradictory."


class _Known:
    """A packet under construction: its bits, and which of them are known."""

    __slots__ = ("flow", "mask", "port_key")

    def __init__(self, port_key: Callable[[str], int | None]) -> None:
        self.flow = empty_flow()
        self.mask = empty_flow()
        self.port_key = port_key

    def settle(self, compare: Compare) -> bool | None:
        """Whether the comparison matches the known bits; None if they do not decide it yet."""
        symbol, operator, value, mask = compare
        source = symbol.source
        assert source is not None, f"{symbol.name} is no field"
        if isinstance(value, str):
            value = self.port_key(value) or 0
            mask = source.full
        mask &= source.full  # Open vSwitch keeps only the low 8 bits of an ARP opcode.
        if operator not in ("==", "!="):
            return None
        settled = read(self.mask, source) & mask
        if (read(self.flow, source) ^ value) & settled:
            return operator == "!="
        return operator == "==" if settled == mask else None

    def assume(self, compare: Compare) -> bool:
        """Set the bits that make an undecided comparison true.

        Returns False if the comparison does not determine them.
        """
        symbol, operator, value, mask = compare
        source = symbol.source
        assert source is not None
        if isinstance(value, str):
            value = self.port_key(value) or 0
            mask = source.full
        mask &= source.full  # Open vSwitch keeps only the low 8 bits of an ARP opcode.
        if operator == "!=" and mask & mask - 1 == 0:
            value ^= mask
        elif operator != "==":
            return False
        present = self.flow[slot.VLAN_TCI], self.mask[slot.VLAN_TCI]
        write(self.flow, source, read(self.flow, source) & ~mask | value)
        write(self.mask, source, read(self.mask, source) | mask)
        if source.slot == slot.VLAN_TCI and source.bits < 16:
            self.flow[slot.VLAN_TCI] |= present[0]
        return True


def _status(expression: Expression, known: _Known) -> bool | None:
    """Whether the expression matches the known bits; None if they do not decide it yet."""
    if isinstance(expression, Compare):
        return known.settle(expression)
    if isinstance(expression, And | Or):
        decisive = isinstance(expression, Or)
        results = [_status(part, known) for part in expression.parts]
        if decisive in results:
            return decisive
        if None in results:
            return None
        return not decisive
    return expression.value if isinstance(expression, Truth) else True


def _demand(expression: Expression, known: _Known) -> bool:
    """Set the packet bits that the expression requires.

    Returns whether any bit was set; raises LogicalError on a contradiction.
    """
    status = _status(expression, known)
    if status is False:
        raise LogicalError(CONTRADICTORY)
    if status:
        return False
    if isinstance(expression, Compare):
        return known.assume(expression)
    assert isinstance(expression, And | Or)
    if isinstance(expression, And):
        progress = [_demand(part, known) for part in expression.parts]
        return any(progress)
    possible = [part for part in expression.parts if _status(part, known) is not False]
    return len(possible) == 1 and _demand(possible[0], known)


def parse_microflow(text: str, scope: Scope, port_key: Callable[[str], int | None]) -> PacketFields:
    """The packet that the text describes; unspecified fields are zero.

    Raises LogicalError if the text is contradictory, or ambiguous like `ip`, which may be IPv4 or IPv6.
    """
    expression = annotate(parse(text, scope), scope)
    known = _Known(port_key)
    while _demand(expression, known):
        pass
    if not _status(expression, known):
        raise LogicalError(f"Constraints are ambiguous: {format_expression(expression)}.")
    return known.flow
