"""Reports the backends that `avoid_dead_hosts` has taken out of use."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from pyovn.catalogue.fault import Fault, row_fault
from pyovn.catalogue.upstream import has_upstream_northd
from pyovn.northd.backend_health import avoided_backends
from pyovn.northd.global_options import is_on
from pyovn.northd.load_balancers import balancer
from pyovn.northd.problems.balancers import CHECKED, TABLE
from pyovn.query import Engine, projection
from pyovn.schemas.nb import NBGlobal
from pyovn.schemas.nb_settings import GlobalOptions


def on_dead_hosts(db: Engine, ref: str, port: int | None = None) -> Iterator[Fault]:
    """Reports each such backend of a load balancer, or only of its VIPs with the L4 port `port`.

    It is only a warning, because the VIP has other backends.
    """
    found = balancer(db, ref) if is_on(db, GlobalOptions.avoid_dead_hosts) else None
    if found is None or _has_upstream_northd(db):
        return
    for vip in found.vips:
        if port not in (None, vip.seen.port):
            continue
        for probe, host in avoided_backends(db, found, vip).items():
            fact = f"the backend {probe.backend} of {vip.key} is out of use, because its host {host} is dead"
            yield row_fault(TABLE, found.name, fact, is_warning=True)


@projection
def _has_upstream_northd(db: Engine) -> bool:
    """Whether upstream's ovn-northd is active, which ignores the option."""
    roots = filter(None, (db.get(NBGlobal, ref) for ref in db.every(NBGlobal)))
    return any(map(has_upstream_northd, roots))


PARTS: tuple[tuple[Any, Callable[[Engine, Any], Iterator[Fault]]], ...] = ((CHECKED, on_dead_hosts),)
"""The checks of this module, each with the table or collection whose items it checks."""
