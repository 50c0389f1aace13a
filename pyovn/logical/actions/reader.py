"""The state of the action parser, and helpers for syntax that many actions share."""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType

from pyovn.core.value import Value, replace
from pyovn.logical.actions.options import DHCPV4_OPTIONS, DHCPV6_OPTIONS, Option
from pyovn.logical.annotate import field_needs
from pyovn.logical.constants import Constant, Format
from pyovn.logical.expression import Expression
from pyovn.logical.lexer import Cursor, LogicalError
from pyovn.logical.parser import NO_SCOPE, FieldRef, Scope, bit_range, parse, parse_field
from pyovn.logical.tables import EGRESS_LENGTH, INGRESS_LENGTH, LONGEST, Pipeline
from pyovn.openflow.fields import Subfield, whole


class ActionContext(Value, frozen=True):
    """The table and pipeline of the actions, and the names they may use."""

    pipeline: Pipeline = Pipeline.INGRESS
    table: int = 0
    """The logical table of the flow."""
    scope: Scope = NO_SCOPE
    dhcpv4_options: Mapping[str, Option] = MappingProxyType(DHCPV4_OPTIONS)
    dhcpv6_options: Mapping[str, Option] = MappingProxyType(DHCPV6_OPTIONS)
    ingress_length: int = INGRESS_LENGTH
    egress_length: int = EGRESS_LENGTH

    def length(self, pipeline: Pipeline) -> int:
        """The number of logical tables in a pipeline."""
        return self.ingress_length if pipeline is Pipeline.INGRESS else self.egress_length

    def of_any_release(self) -> ActionContext:
        """The context for a flow in a database, whose ovn-northd may have longer pipelines."""
        return replace(self, ingress_length=LONGEST, egress_length=LONGEST)


COMMITTED = ("ct_mark", "ct_label")
"""The fields that `ct_commit` stores in the conntrack entry."""


class Reader:
    """A cursor over the tokens of actions, collecting the actions' prerequisites."""

    __slots__ = ("committing", "cursor", "depth", "needs", "place")

    def __init__(self, text: str, place: ActionContext) -> None:
        self.cursor = Cursor(text)
        self.place = place
        self.needs: list[Expression] = []
        self.depth = 0
        self.committing = False
        """Whether the parser is inside `ct_commit { … }`. Only `ct_mark` and `ct_label` can be written there, and only
        there.
        """

    def need(self, text: str) -> None:
        """Add a prerequisite."""
        self.needs.append(parse(text, self.place.scope))

    def field(self) -> FieldRef:
        """Parse a field or some of its bits. The caller adds its prerequisites with `use` or `check`."""
        return parse_field(self.cursor, self.place.scope)

    def use(self, ref: FieldRef) -> None:
        """Add a field's prerequisites."""
        needs = field_needs(ref.symbol, self.place.scope)
        if needs is not None:
            self.needs.append(needs)

    def sized_field(self, bits: int, *, written: bool = False) -> FieldRef:
        """Parse a field of exactly this width, 0 for a string."""
        ref = self.field()
        self.check(ref, bits, written=written)
        return ref

    def check(self, ref: FieldRef, bits: int, *, written: bool = False) -> None:
        """Check that a field is `bits` wide (0 for a string) and, if `written`, modifiable. Add its prerequisites."""
        name = ref.symbol.name
        if bits and not ref.bits:
            raise LogicalError(f"Cannot use string field {name} where numeric field is required.")
        if not bits and ref.bits:
            raise LogicalError(f"Cannot use numeric field {name} where string field is required.")
        if ref.bits != bits:
            raise LogicalError(
                f"Cannot use {ref.bits}-bit field {name}{bit_range(ref.offset, ref.bits)} where {bits}-bit "
                "field is required."
            )
        if written:
            self.check_modifiable(ref)
        self.use(ref)

    def check_modifiable(self, ref: FieldRef) -> None:
        """Raise if the field cannot be written."""
        symbol = ref.symbol
        check_readable(ref)
        if not (symbol.base.name in COMMITTED if self.committing else symbol.modifiable):
            raise LogicalError(f"Field {symbol.name} is not modifiable.")

    def result(self, ref: FieldRef, bits: int = 1) -> FieldRef:
        """Check the field left of `=`, which the action writes."""
        self.check(ref, bits, written=True)
        return ref

    def continues(self, keyword: str) -> None:
        """Raise LogicalError in the last table of the pipeline, because the action `keyword` continues in the next
        table.
        """
        if self.place.table + 1 >= self.place.length(self.place.pipeline):
            raise LogicalError(f'"{keyword}" action not allowed in last table.')

    def open_close(self, name: str) -> None:
        """Parse `NAME()`."""
        self.cursor.at += 1
        self.cursor.expect("(")
        if not self.cursor.match(")"):
            raise LogicalError(f"{name} doesn't take any parameters")

    def string(self, wanted: str = "string") -> str:
        """Parse a string constant."""
        token = self.cursor.token
        if token.kind != "string":
            raise self.cursor.error(f"expecting {wanted}")
        self.cursor.at += 1
        return token.name

    def number(self, wanted: str = "integer") -> int:
        """Parse a decimal or hexadecimal number without a mask."""
        found = self.plain_number()
        if found is None:
            raise self.cursor.error(f"expecting {wanted}")
        return found

    def plain_number(self) -> int | None:
        """Parse a number if there is one, else return None."""
        constant = self.cursor.token.constant
        if constant is None or constant.mask is not None or constant.format not in (Format.DECIMAL, Format.HEX):
            return None
        self.cursor.at += 1
        return constant.value

    def address(self, *formats: Format) -> Constant | None:
        """Parse an address in one of the formats, without a mask; return None if there is none."""
        constant = self.cursor.token.constant
        if constant is None or constant.mask is not None or constant.format not in formats:
            return None
        self.cursor.at += 1
        return constant


def check_readable(ref: FieldRef) -> None:
    """Raise if the symbol is a predicate."""
    if ref.symbol.predicate:
        raise LogicalError(f"Predicate symbol {ref.symbol.name} used where lvalue required.")


def subfield_of(ref: FieldRef) -> Subfield:
    """The OpenFlow subfield that holds the bits of a logical field."""
    base = ref.symbol.base
    assert base.source is not None, f"{base.name} is no OpenFlow field"
    return Subfield(base.source, ref.symbol.offset + ref.offset, ref.bits or base.source.bits)


def format_ref(ref: FieldRef) -> str:
    """The field's name, followed by a bit range if `ref` covers only part of the field."""
    if not ref.bits or ref.bits == ref.symbol.bits:
        return ref.symbol.name
    return f"{ref.symbol.name}[{ref.offset}]" if ref.bits == 1 else ref.symbol.name + bit_range(ref.offset, ref.bits)


INPORT = whole("reg14")
OUTPORT = whole("reg15")
