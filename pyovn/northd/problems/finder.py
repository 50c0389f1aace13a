"""Finds problems without compiling flows, for programs that only display them."""

from __future__ import annotations

from collections.abc import Iterable

from pyovn.catalogue.fault import Fault
from pyovn.core.value import replace
from pyovn.northd.problems.contents import PROBLEMS, SHOWN
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.store import Store
from pyovn.query import Engine
from pyovn.schemas import sb

SB_TABLES = (
    sb.Chassis,
    sb.ChassisPrivate,
    sb.DatapathBinding,
    sb.Encap,
    sb.PortBinding,
    sb.SBGlobal,
    sb.ServiceMonitor,
)
"""The southbound tables that describe the hosts, their health checks, the tunnel keys and the release of ovn-northd."""


def ordered(problems: Iterable[Fault]) -> list[Fault]:
    """Mistakes sorted by row, followed by the rows that have no effect yet."""
    return sorted(problems, key=lambda problem: (problem.is_warning, problem))


def in_release(problems: Iterable[Fault], newer_release: str) -> list[Fault]:
    """In the database of a newer release, a key or value that pyovn does not know may be valid, and so is only a
    warning.
    """
    found = []
    for problem in problems:
        if newer_release and problem.unknown:
            fact = f"pyovn does not understand {problem.unknown}, which may be valid in {newer_release}"
            problem = replace(problem, sentence=fact, remedy=(), is_warning=True)
        found.append(problem)
    return found


def _all_problems(db: Engine) -> Iterable[Fault]:
    return dict.fromkeys((*db.items(PROBLEMS), *db.items(SHOWN)))


def shown(changes: Iterable[Change]) -> list[Fault]:
    """The problems that ovn-northd does not log (`SHOWN`), for databases that contain the rows in `changes`."""
    db = Engine()
    db.feed(changes)
    return ordered(db.items(SHOWN))


def problems_of(changes: Iterable[Change], newer_release: str) -> list[Fault]:
    """Like `Finder.find`, for databases that contain the rows in `changes`."""
    db = Engine()
    db.feed(changes)
    return in_release(_all_problems(db), newer_release)


class Finder:
    """Incrementally finds the problems in the databases of `stores`."""

    def __init__(self, *stores: Store) -> None:
        self._stores = stores
        self._db = Engine()

    def read_changes(self) -> bool:
        """Read the databases' changes; returns whether there were any."""
        changes = [change for store in self._stores for change in store.take_changes()]
        self._db.feed(changes)
        return bool(changes)

    def find(self, newer_release: str = "") -> list[Fault]:
        """All current problems; rows that have no effect yet come last. See `in_release` for the argument."""
        self.read_changes()
        return ordered(in_release(_all_problems(self._db), newer_release))
