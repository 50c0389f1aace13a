"""Checks of ACLs that depend on the current members of address sets and port groups. ovn-northd does not log their
results; only `ovn-nbctl problems` and the network map show them.

An ACL is shadowed if, on every switch where it applies, earlier ACLs match all of its packets. That check skips the
rows of a cloud management system (CMS), because a CMS overrides one policy by another on purpose.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from itertools import product
from typing import Any

from pyovn.catalogue.acls import only_local_senders, paired_groups, sender_groups
from pyovn.catalogue.fault import Fault, row_fault
from pyovn.catalogue.fix import nbctl
from pyovn.catalogue.upstream import Difference, optional_groups, runs_upstream
from pyovn.core.value import replace
from pyovn.logical.annotate import annotate
from pyovn.logical.cover import Box, TooComplex, boxes_of, has_gap, uncovered
from pyovn.logical.lexer import LogicalError
from pyovn.logical.parser import Scope, parse
from pyovn.logical.uses import match_uses
from pyovn.northd.named_sets import has_address_set, members
from pyovn.northd.port_groups import GROUPS_ON_SWITCHES
from pyovn.northd.problems.hosts import all_hosts, bindings_with
from pyovn.northd.switch.acl import REFUSING
from pyovn.northd.switch.acl_policy import phase_of
from pyovn.northd.topology import switches_with
from pyovn.query import Engine, index, query, some
from pyovn.schemas.nb import ACL, LogicalSwitch, PortGroup

MAX_PRIORITY = 32767
MAX_NAMED = 3


def _both_ways(db: Engine, pair: tuple[str, str]) -> Iterator[tuple[str, str]]:
    yield from (pair, pair[::-1])


_BESIDE = index((GROUPS_ON_SWITCHES, _both_ways))
"""A two-way index: the switches of each port group, and the port groups of each switch."""


def _ports(db: Engine, name: str, switch: str) -> tuple[str, ...] | None:
    groups = db.find(PortGroup, "name", name)
    return GROUPS_ON_SWITCHES(db, (groups[0], switch)) if groups else None


@query
def _packets(db: Engine, match: str, switch: str) -> list[Box]:
    """The packets that a match selects on a switch; none if the match is invalid."""
    uses = match_uses(match)
    sets = {name: members(db, name) for name in uses.address_sets if has_address_set(db, name)}
    groups = {name: _ports(db, name, switch) or () for name in uses.port_groups}
    try:
        return boxes_of(annotate(parse(match, Scope(sets, groups))))
    except LogicalError, TooComplex:
        return []


@query
def _acls_on(db: Engine, switch: str) -> list[ACL]:
    """The ACLs of a switch and of its port groups, in the order in which they are tried."""
    holders = [db.get(LogicalSwitch, switch), *(db.get(PortGroup, group) for group in _BESIDE(db, switch))]
    rows = filter(None, (db.get(ACL, ref) for ref in {ref for holder in holders if holder for ref in holder.acls}))
    return sorted(rows, key=lambda row: (row.tier, -row.priority, row.uuid))


def _precedes(rival: ACL, row: ACL) -> bool:
    """Whether the ACL `rival` is evaluated before the ACL `row` and stops the packets that it matches.

    A `pass` ACL does not stop them for later tiers.
    """
    is_earlier = (
        rival.priority > row.priority if rival.tier == row.tier else rival.tier < row.tier and rival.action != "pass"
    )
    return is_earlier and phase_of(rival) == phase_of(row)


def _shadows(db: Engine, row: ACL, switch: str) -> list[ACL] | None:
    """The earlier ACLs that together match all packets of the ACL `row` on a switch; None if some packets still reach
    `row`.
    """
    left = _packets(db, row.match, switch)
    shadowing = []
    earlier = [each for each in _acls_on(db, switch) if _precedes(each, row)] if left else []
    rivals = [
        (each, _packets(db, each.match, switch if match_uses(each.match).port_groups else "")) for each in earlier
    ]
    if has_gap(left, (box for _, boxes in rivals for box in boxes)):
        return None
    for rival, boxes in rivals:
        rest = uncovered(left, boxes)
        if rest is not left:
            shadowing.append(rival)
        left = rest
    return None if left else shadowing


def _verdict(row: ACL) -> str:
    return "drop" if row.action in REFUSING else row.action.partition("-")[0]


def _switches_of(db: Engine, ref: str) -> list[str]:
    """The switches on which an ACL applies."""
    groups = db.referrers(PortGroup, "acls", ref)
    return sorted({*switches_with(db, "acls", ref), *(switch for group in groups for switch in _BESIDE(db, group))})


def empty_groups(db: Engine, ref: str) -> Iterator[Fault]:
    """Warn of an ACL that selects packets on a switch although a port group in its match has no member there."""
    row = db.get(ACL, ref)
    if row is None:
        return
    for name in optional_groups(row.match):
        lacking = (
            switch
            for switch in _switches_of(db, ref)
            if _ports(db, name, switch) == () and _packets(db, row.match, switch)
        )
        switch = db.get(LogicalSwitch, next(lacking, ""))
        if switch is not None:
            fact = (
                f'match "{row.match}" names @{name}, which has no member on switch {switch.name or switch.uuid}; '
                f"{Difference.EMPTY_PORT_GROUP.sentence}, so give each port group its own ACL if a host runs it"
            )
            fails_open = row.action in REFUSING and any(map(runs_upstream, all_hosts(db).values()))
            yield row_fault("ACL", row.name or ref, fact, is_warning=not fails_open)


def remote_senders(db: Engine, ref: str) -> Iterator[Fault]:
    """Warn of a `to-lport` ACL with a port group of senders, if a sender and a receiver are on different hosts.

    The receivers of an ACL that refuses packets are all VMs of the switch, unless it names them.
    """
    row = db.get(ACL, ref)
    if row is None:
        return
    senders, receivers = paired_groups(row)
    for group, switch in product(senders, _switches_of(db, ref)):
        near = _places(db, group, switch)
        if receivers:
            is_affected = any(
                one != other for name in receivers for one, other in product(near, _places(db, name, switch))
            )
        else:
            is_affected = row.action in REFUSING and any(_is_on_several_hosts(db, datapath) for datapath, _ in near)
        if is_affected:
            yield replace(only_local_senders(row, group), is_warning=True).with_row(name=row.name or ref)
            return


@query
def _places(db: Engine, group: str, switch: str) -> set[tuple[str, str]]:
    """The datapath and the chassis of each bound VM that a port group has on a switch."""
    bindings = (row for port in _ports(db, group, switch) or () for row in bindings_with(db, "logical_port", port))
    return {(row.datapath, row.chassis) for row in bindings if row.chassis and not row.type}


@query
def _is_on_several_hosts(db: Engine, datapath: str) -> bool:
    return len({row.chassis for row in bindings_with(db, "datapath", datapath) if row.chassis and not row.type}) > 1


def acl(db: Engine, ref: str) -> Iterator[Fault]:
    """Report a shadowed ACL.

    If the earlier ACLs all have its verdict, or it is a default rule, the ACL is reported as redundant (`is_warning`)
    rather than as a mistake.
    """
    row = db.get(ACL, ref)
    groups = db.referrers(PortGroup, "acls", ref)
    # Skip Neutron's default drop group, and the copies of its ACLs for logging. They have no `external_ids` for the
    # filter of CMS rows.
    if (
        row is None
        or (row.name or "").startswith("neutron-")
        or set(groups).intersection(db.find(PortGroup, "name", "neutron_pg_drop"))
    ):
        return
    rivals: dict[str, ACL] = {}
    for switch in _switches_of(db, ref):
        try:
            found = _shadows(db, row, switch)
        except TooComplex:
            found = None
        if found is None:
            return
        rivals |= {each.uuid: each for each in found}
    if rivals:
        yield _problem(row, list(rivals.values()))


def _is_default_deny(row: ACL) -> bool:
    """Whether an ACL drops all IP traffic of its ports.

    It is meant to come last, whatever the other ACLs allow at present.
    """
    uses = match_uses(row.match)
    selects_ports = uses.ports("inport") or uses.ports("outport") or uses.residents
    return _verdict(row) == "drop" and uses.fields <= {"inport", "outport", "ip", "ip4", "ip6"} and not selects_ports


def _problem(row: ACL, rivals: list[ACL]) -> Fault:
    named = [f"ACL {each.direction} {each.priority} {each.action}: {each.match}" for each in rivals]
    others = ", ".join(named[:MAX_NAMED]) + (f", and {len(named) - MAX_NAMED} more" if len(named) > MAX_NAMED else "")
    fact = f'{row.direction} {row.priority} {row.action} "{row.match}" has no effect: it is shadowed by {others}'
    opposed = [] if _is_default_deny(row) else [each for each in rivals if _verdict(each) != _verdict(row)]
    first = min(opposed or rivals, key=lambda each: (each.tier, -each.priority))
    tier = [f"tier={first.tier}"] if first.tier != row.tier else []
    remedy = (
        nbctl("set", "ACL", row.uuid, *tier, f"priority={first.priority + 1}")
        if opposed and first.priority < MAX_PRIORITY
        else None
    )
    return row_fault("ACL", row.name or row.uuid, fact, remedy, is_warning=not opposed)


PARTS: tuple[tuple[Any, Callable[[Engine, Any], Iterator[Fault]]], ...] = (
    (some(ACL, lambda row: not row.external_ids), acl),
    (some(ACL, lambda row: bool(optional_groups(row.match))), empty_groups),
    (some(ACL, lambda row: bool(sender_groups(row))), remote_senders),
)
"""The checks of this module, each with the table or collection whose items it checks."""
