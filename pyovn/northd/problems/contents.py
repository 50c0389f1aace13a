"""Lists all checks for problems."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import wraps
from typing import Any

from pyovn.northd.flow import Problem
from pyovn.northd.problems import (
    addresses,
    balancers,
    dhcp,
    dynamic_routing,
    hosts,
    idle,
    matches,
    routers,
    settings,
    shadowed,
    switch_ports,
    switches,
    uplinks,
    upstream,
)
from pyovn.query import Engine, each

Check = Callable[[Engine, Any], Iterator[Problem]]


def _with_rows(source: Any, check: Check, *, is_idle: bool = False) -> tuple[Any, Check]:
    """Wrap a check so that each problem in the checked table gets the UUID of its row. `is_idle` marks all of the check's problems as
    harmless.
    """
    table = getattr(getattr(source, "table", source), "__table__", "")

    @wraps(check)
    def problems(db: Engine, item: Any) -> Iterator[Problem]:
        for problem in check(db, item):
            yield problem._replace(uuid=item if problem.table == table else problem.uuid, is_idle=is_idle or problem.is_idle)

    return source, problems


_MISTAKES = (*switch_ports.PARTS, *switches.PARTS, *routers.PARTS, *dhcp.PARTS, *dynamic_routing.PARTS, *matches.PARTS, *settings.PARTS)
_UNLOGGED = (
    *hosts.PARTS,
    *shadowed.PARTS,
    *matches.SHOWN_PARTS,
    *switch_ports.SHOWN_PARTS,
    *addresses.PARTS,
    *balancers.PARTS,
    *uplinks.PARTS,
)

PROBLEMS = each(*(_with_rows(*part) for part in _MISTAKES))
"""The mistakes that ovn-northd logs. Exhausted keys and addresses are reported separately, by their allocators."""

SHOWN = each(*(_with_rows(*part) for part in _UNLOGGED), *(_with_rows(*part, is_idle=True) for part in (*idle.PARTS, *upstream.PARTS)))
"""The problems that ovn-northd does not log. Only tools such as `ovn-nbctl problems` compute them.

They concern hosts, shadowed ACLs, ports named in policies, and rows that have no effect yet.
"""
