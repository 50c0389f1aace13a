"""Checks the `match` column of northbound rows for syntax errors, and for missing address sets, groups and ports."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from difflib import get_close_matches
from typing import Any, NamedTuple

from pyovn.catalogue.fault import Fault, row_fault
from pyovn.catalogue.fix import Blank, Fix, Guess, address_atom, nbctl
from pyovn.core.caches import clearable_cache
from pyovn.core.listing import some_of
from pyovn.logical.constants import format_constant
from pyovn.logical.lexer import spans
from pyovn.logical.parser import is_valid_member, parse_member
from pyovn.logical.symbols import SYMBOLS
from pyovn.logical.templates import template_names
from pyovn.logical.uses import match_uses
from pyovn.logical.widening import error_without_templates, syntax_error, widen
from pyovn.northd.rule_matches import (
    NOTHING,
    Rule,
    RuleMatch,
    SetFault,
    drops,
    negated_invalid_set,
    rule_match,
    set_faults,
)
from pyovn.ovsdb.row import Table
from pyovn.query import Engine
from pyovn.schemas.nb import (
    ACL,
    NAT,
    AddressSet,
    LogicalRouterPolicy,
    LogicalRouterPort,
    LogicalSwitchPort,
    MirrorRule,
    PortGroup,
    QoS,
)

_UNDER_UPSTREAM = "under upstream's ovn-northd, the rule may have no effect"


class _ParsedMatch(NamedTuple):
    """The result of parsing a match without the database."""

    fault: str
    """The parse error; empty if the match is valid."""
    ports: tuple[tuple[str, str], ...] = ()
    """The (field, port name) pairs for each comparison of `inport` or `outport` in the match."""


@clearable_cache(1 << 12)
def read(match: str) -> _ParsedMatch:
    """Parse a match, and collect the ports that it names."""
    if match_uses(match).expression is None:
        return _ParsedMatch(_first_error(match))

    ports = [(field, port) for field in ("inport", "outport") for port in match_uses(match).ports(field)]
    return _ParsedMatch("", tuple(dict.fromkeys(ports)))


def _first_error(match: str) -> str:
    """The error of a match that does not parse as a whole. Conditions with template variables count as valid."""
    if not template_names(match):
        return syntax_error(match)
    return next((each.error for each in widen(match, error_without_templates).invalid), "")


def _problems(db: Engine, row: Rule | NAT, name: str = "") -> Iterator[Fault]:
    """The mistakes in a row's match."""
    yield from _faults(db, row, name)
    yield from _missing_ports(db, type(row), row.uuid, row.match, name)


def _faults(db: Engine, row: Rule | NAT, name: str = "") -> Iterator[Fault]:
    """A match's syntax error, or else its faulty address sets and port groups. Each says what the rule does now."""
    kind = row.__table__
    match = row.match
    if isinstance(row, NAT):
        compiled = RuleMatch(match, match, set_faults=tuple(filter(None, set_faults(db, match))))
    else:
        groups = db.referrers(PortGroup, "acls", row.uuid) if isinstance(row, ACL) else ()
        compiled = rule_match(db, row, min(groups, default=None))

    error = read(match).fault or next((each.error for each in compiled.invalid), "")
    if error:
        effect = "It has no effect until it is corrected"
        if compiled.is_rewritten:
            effect = f'Until it is corrected, it drops all that matches "{compiled.text}"; {_UNDER_UPSTREAM}'
        fact = f'match "{match}" does not parse: {error} {effect}'
        remedy = nbctl("set", kind, row.uuid, "match=" + address_atom(_correct_spelling(match)))
        yield row_fault(kind, name or row.uuid, fact, remedy, unknown=f'the match "{match}"', column="match")
        return

    if compiled.text == NOTHING and (negated := negated_invalid_set(db, match)):
        fact = f'match "{match}" negates {negated}, which has an invalid member; it has no effect'
        yield row_fault(kind, name or row.uuid, fact, column="match")
    for fault in dict.fromkeys(compiled.set_faults):
        fact = f'match "{match}" {_cause(fault)}; {_effect(fault, compiled, is_dropping=drops(row))}'
        yield row_fault(kind, name or row.uuid, fact, _creation(fault), column="match" if compiled.is_rewritten else "")


def _cause(fault: SetFault) -> str:
    if fault.misfit is None:
        return f"names {fault.name}, which does not exist"
    field = fault.comparison.symbol.name
    return f"compares {field} with {fault.name}, whose member {format_constant(fault.misfit)} does not fit that field"


def _effect(fault: SetFault, compiled: RuleMatch, *, is_dropping: bool) -> str:
    if not compiled.is_rewritten or compiled.text == NOTHING:
        return "it has no effect"
    if fault.misfit is not None:
        effect = "the rule applies to the members that fit"
    elif fault.is_negated and is_dropping:
        effect = "that counts as empty, so the rule exempts no address from being dropped"
    else:
        effect = "that counts as empty"
    return f"{effect}; {_UNDER_UPSTREAM}"


def _creation(fault: SetFault) -> Fix | None:
    """The command that creates a missing set."""
    if fault.misfit is not None:
        return None
    if fault.name.startswith("@"):
        return nbctl("pg-add", fault.name.name)
    return nbctl("create", "Address_Set", f"name={fault.name.name}")


def _correct_spelling(match: str) -> str:
    """A match with its one misspelled field corrected, or else a placeholder."""
    words = [(token.name, start, end) for token, start, end in spans(match) if token.kind == "id"]
    unknown = [(name, start, end) for name, start, end in words if name not in SYMBOLS]
    if len(unknown) == 1:
        name, start, end = unknown[0]
        for field in get_close_matches(name, SYMBOLS, n=3, cutoff=0.6):
            if not read(match[:start] + field + match[end:]).fault:
                guess = Guess(field, "FIELD", f"it is the field whose name is closest to {name}")
                return match[:start] + guess + match[end:]
    return Blank("MATCH")


def _missing_ports(db: Engine, table: type[Table], ref: str, match: str, name: str = "") -> Iterator[Fault]:
    kind = table.__table__
    for _, port in read(match).ports:
        if port and not _is_port(db, port):
            fact = f'match "{match}" names the port "{port}", which does not exist'
            yield row_fault(kind, name or ref, fact, nbctl("set", kind, ref, "match=" + address_atom(Blank("MATCH"))))


def _is_port(db: Engine, name: str) -> bool:
    """Whether a port has this name.

    `cr-NAME` is the chassis-redirect port of NAME, and `^NAME` is a template variable.
    """
    if "^" in name:
        return True
    names = {name, name.removeprefix("cr-")}
    return any(db.find(table, "name", port) for table in (LogicalSwitchPort, LogicalRouterPort) for port in names)


def acl(db: Engine, ref: str) -> Iterator[Fault]:
    """Check an ACL's match. A `from-lport` ACL cannot test `outport`, which is not set before the L2 lookup."""
    row = db.get(ACL, ref)
    if row is None:
        return
    yield from _problems(db, row, row.name or "")
    if row.direction == "from-lport" and any(field == "outport" for field, _ in read(row.match).ports):
        fact = f'match "{row.match}" compares outport, which is set only for to-lport ACLs; it never matches'
        yield row_fault("ACL", row.name or ref, fact, nbctl("set", "ACL", ref, "direction=to-lport"))


def qos(db: Engine, ref: str) -> Iterator[Fault]:
    """Check a QoS rule's match."""
    if row := db.get(QoS, ref):
        yield from _problems(db, row)


def policy(db: Engine, ref: str) -> Iterator[Fault]:
    """Check a routing policy's match."""
    if row := db.get(LogicalRouterPolicy, ref):
        yield from _faults(db, row)


def policy_ports(db: Engine, ref: str) -> Iterator[Fault]:
    """Check that the ports in a routing policy's match exist.

    LXD and Incus create the ports after the policy, so ovn-northd does not log this problem.
    """
    if row := db.get(LogicalRouterPolicy, ref):
        yield from _missing_ports(db, LogicalRouterPolicy, ref, row.match)


def translation(db: Engine, ref: str) -> Iterator[Fault]:
    """Check the optional match of a NAT rule."""
    row = db.get(NAT, ref)
    if row and row.match:
        yield from _problems(db, row)


def mirror_rule(db: Engine, ref: str) -> Iterator[Fault]:
    """Check a mirror rule's match."""
    if row := db.get(MirrorRule, ref):
        yield from _problems(db, row)


def address_set(db: Engine, ref: str) -> Iterator[Fault]:
    """Check that the members of an address set are addresses or numbers."""
    row = db.get(AddressSet, ref)
    invalid = [f'"{text}"' for text in row.addresses if parse_member(text) is None] if row else []
    if row and invalid:
        yield row_fault(
            "Address_Set", row.name, f"addresses has invalid members, which match nothing: {some_of(invalid)}"
        )
    partial = [f'"{text}"' for text in row.addresses if parse_member(text) and not is_valid_member(text)] if row else []
    if row and partial:
        fact = f"addresses has members of which only the first address counts: {some_of(partial)}"
        yield row_fault("Address_Set", row.name, fact)


PARTS: tuple[tuple[Any, Callable[[Engine, Any], Iterator[Fault]]], ...] = (
    (ACL, acl),
    (QoS, qos),
    (NAT, translation),
    (LogicalRouterPolicy, policy),
    (MirrorRule, mirror_rule),
)
"""The checks of this module, each with the table or collection whose items it checks."""
SHOWN_PARTS = ((LogicalRouterPolicy, policy_ports), (AddressSet, address_set))
