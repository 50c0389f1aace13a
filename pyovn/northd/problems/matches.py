"""Checks the `match` column of northbound rows for syntax errors, and for missing address sets, groups and ports."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from difflib import get_close_matches
from typing import Any, NamedTuple

from pyovn.catalogue.fault import Fault, row_fault
from pyovn.catalogue.fix import Blank, Fix, Guess, address_atom, nbctl
from pyovn.catalogue.upstream import optional_groups
from pyovn.core.caches import clearable_cache
from pyovn.logical.expression import JOINTS, Compare
from pyovn.logical.lexer import LogicalError, spans
from pyovn.logical.parser import Scope, parse
from pyovn.logical.symbols import SYMBOLS
from pyovn.logical.uses import match_uses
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

FAMILY = re.compile(r"_ip[46]$")
"""The suffix of the address sets that are generated for a port group."""


class _Anything(Mapping[str, tuple[str, ...]]):
    """Address sets or port groups in which every name exists and is empty.

    So parsing never fails on a name. Missing names are checked separately.
    """

    def __getitem__(self, name: str) -> tuple[str, ...]:
        return ()

    def __iter__(self) -> Iterator[str]:
        return iter(())

    def __len__(self) -> int:
        return 0

    def get(self, name: str, default: Any = None) -> tuple[str, ...]:
        return ()


SCOPE = Scope(_Anything(), _Anything())


class _ParsedMatch(NamedTuple):
    """The result of parsing a match without the database."""

    fault: str
    """The parse error; empty if the match is valid."""
    ports: tuple[tuple[str, str], ...] = ()
    """The (field, port name) pairs for each comparison of `inport` or `outport` in the match."""


@clearable_cache(1 << 12)
def read(match: str) -> _ParsedMatch:
    """Parse a match, and collect the ports that it names."""
    try:
        expression = parse(match, SCOPE)
    except LogicalError as error:
        return _ParsedMatch(str(error))

    ports = []
    stack = [expression]
    while stack:
        part = stack.pop()
        if isinstance(part, JOINTS):
            stack += reversed(part.parts)
        elif isinstance(part, Compare) and isinstance(part.value, str) and part.symbol.name in ("inport", "outport"):
            ports.append((part.symbol.name, part.value))
    return _ParsedMatch("", tuple(dict.fromkeys(ports)))


def _problems(db: Engine, table: type[Table], ref: str, match: str, name: str = "") -> Iterator[Fault]:
    """The mistakes in a row's match."""
    yield from _faults(db, table, ref, match, name)
    yield from _missing_ports(db, table, ref, match, name)


def _faults(db: Engine, table: type[Table], ref: str, match: str, name: str = "") -> Iterator[Fault]:
    """A match's syntax error, or else the address sets and port groups that it names and that do not exist."""
    parsed = read(match)
    kind = table.__table__
    if parsed.fault:
        fact = f'match "{match}" does not parse: {parsed.fault} It has no effect until it is corrected'
        remedy = nbctl("set", kind, ref, "match=" + address_atom(_correct_spelling(match)))
        yield row_fault(kind, name or ref, fact, remedy, unknown=f'the match "{match}"', column="match")
        return

    def missing(reference: str, effect: str, remedy: Fix) -> Fault:
        return row_fault(
            kind, name or ref, f'match "{match}" names {reference}, which does not exist; {effect}', remedy
        )

    uses = match_uses(match)
    for address_set in uses.address_sets:
        if not _exists(db, "$", address_set):
            remedy = nbctl("create", "Address_Set", f"name={address_set}")
            yield missing(f"${address_set}", "it has no effect", remedy)
    for group in uses.port_groups:
        if not _exists(db, "@", group):
            effect = "it has no effect"
            if optional_groups(match):
                effect = "the group counts as empty, and upstream's ovn-controller ignores the whole match"
            yield missing(f"@{group}", effect, nbctl("pg-add", group))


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


def _exists(db: Engine, kind: str, name: str) -> bool:
    """Whether an address set (`kind` is "$") or a port group ("@") has this name."""
    if kind == "$" and db.find(AddressSet, "name", name):
        return True
    group = FAMILY.sub("", name) if kind == "$" else name
    # These names are reserved for the sets that ovn-northd generates.
    return bool(db.find(PortGroup, "name", group)) or name.startswith(("rtr_lb_", "svc_monitor", "lrp_"))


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
    yield from _problems(db, ACL, ref, row.match, row.name or "")
    if row.direction == "from-lport" and any(field == "outport" for field, _ in read(row.match).ports):
        fact = f'match "{row.match}" compares outport, which is set only for to-lport ACLs; it never matches'
        yield row_fault("ACL", row.name or ref, fact, nbctl("set", "ACL", ref, "direction=to-lport"))


def qos(db: Engine, ref: str) -> Iterator[Fault]:
    """Check a QoS rule's match."""
    if row := db.get(QoS, ref):
        yield from _problems(db, QoS, ref, row.match)


def policy(db: Engine, ref: str) -> Iterator[Fault]:
    """Check a routing policy's match."""
    if row := db.get(LogicalRouterPolicy, ref):
        yield from _faults(db, LogicalRouterPolicy, ref, row.match)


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
        yield from _problems(db, NAT, ref, row.match)


def mirror_rule(db: Engine, ref: str) -> Iterator[Fault]:
    """Check a mirror rule's match."""
    if row := db.get(MirrorRule, ref):
        yield from _problems(db, MirrorRule, ref, row.match)


PARTS: tuple[tuple[Any, Callable[[Engine, Any], Iterator[Fault]]], ...] = (
    (ACL, acl),
    (QoS, qos),
    (NAT, translation),
    (LogicalRouterPolicy, policy),
    (MirrorRule, mirror_rule),
)
"""The checks of this module, each with the table or collection whose items it checks."""
SHOWN_PARTS = ((LogicalRouterPolicy, policy_ports),)
