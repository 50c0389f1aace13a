"""Lists all checks for problems."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import wraps
from typing import Any

from pyovn.catalogue.fault import Fault
from pyovn.core.value import replace
from pyovn.northd.problems import (
    addresses,
    balancers,
    dead_backends,
    dhcp,
    dynamic_routing,
    floating_ips,
    gateway_settings,
    hosts,
    idle,
    invalid_addresses,
    links,
    matches,
    neutron,
    renumbering,
    routers,
    settings,
    shadowed,
    switch_ports,
    switches,
    uplinks,
    upstream,
)
from pyovn.ovsdb.row import Table
from pyovn.query import Engine, Index, each
from pyovn.query.declared import Some

Check = Callable[[Engine, Any], Iterator[Fault]]


def _with_rows(source: Any, check: Check, *, is_warning: bool = False) -> tuple[Any, Check]:
    """Wrap a check so that each problem in the checked table gets the UUID of its row.

    `is_warning` marks all of the check's problems as harmless.
    """
    table = getattr(getattr(source, "table", source), "__table__", "")

    @wraps(check)
    def problems(db: Engine, item: Any) -> Iterator[Fault]:
        for problem in check(db, item):
            if problem.table == table:
                problem = problem.with_row(uuid=item)
            yield replace(problem, is_warning=True) if is_warning else problem

    return source, problems


_MISTAKES = (
    *switch_ports.PARTS,
    *switches.PARTS,
    *routers.PARTS,
    *dhcp.PARTS,
    *dynamic_routing.PARTS,
    *matches.PARTS,
    *settings.PARTS,
)
_UNLOGGED = (
    *shadowed.PARTS,
    *matches.SHOWN_PARTS,
    *switch_ports.SHOWN_PARTS,
    *addresses.PARTS,
    *invalid_addresses.PARTS,
    *balancers.PARTS,
    *uplinks.PARTS,
    *links.PARTS,
    *floating_ips.PARTS,
    *renumbering.PARTS,
)

_LOGGED = [_with_rows(*part) for part in _MISTAKES]
_OF_ROWS = [_with_rows(*part) for part in _UNLOGGED]
_WARNINGS = [_with_rows(*part, is_warning=True) for part in (*idle.PARTS, *upstream.PARTS)]
_OF_HOSTS = [_with_rows(*part) for part in (*hosts.PARTS, *gateway_settings.PARTS)]
_OF_NEUTRON = [_with_rows(*part) for part in neutron.PARTS]
_OF_BACKENDS = [_with_rows(*part) for part in dead_backends.PARTS]
"""In both collections: ovn-northd logs them, and `ovn-nbctl problems` gives the hosts' rows only to `SHOWN`."""

PROBLEMS = each(*_LOGGED, *_OF_BACKENDS)
"""The mistakes that ovn-northd logs. Exhausted keys and addresses are reported separately, by their allocators."""

SHOWN = each(*_OF_HOSTS, *_OF_NEUTRON, *_OF_ROWS, *_WARNINGS, *_OF_BACKENDS)
"""The problems that ovn-northd does not log. Only tools such as `ovn-nbctl problems` compute them.

They concern hosts, shadowed ACLs, ports named in policies, and rows that have no effect yet.
"""


def problems_at(db: Engine, table: type[Table], ref: str) -> Iterator[Fault]:
    """The problems that the checks find for one row.

    `pyovn why` asks for those near a path. It examines the hosts by itself, because they decide its verdict.
    It also runs Neutron's checks itself, because a port that has lost a security group explains only some losses.
    """
    for source, check in (*_LOGGED, *_OF_ROWS, *_WARNINGS):
        for item in _items(db, source, table, ref):
            yield from check(db, item)


def _items(db: Engine, source: Any, table: type[Table], ref: str) -> Iterator[Any]:
    """The items that one row gives to the source of a check: its own UUID, or its keys in an index."""
    if isinstance(source, Index):
        for inner, pairs in source.parts:
            for item in _items(db, inner, table, ref):
                yield from (key for key, _ in pairs(db, item))
    elif isinstance(source, Some):
        row = db.get(table, ref) if source.table is table else None
        if row is not None and source.test(row):
            yield ref
    elif source is table:
        yield ref
