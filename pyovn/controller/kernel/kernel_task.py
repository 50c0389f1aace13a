"""A task that keeps kernel tables in sync with ovn-controller, and reports the entries that routing daemons and other
programs add.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from typing import Any, Protocol

from pyovn.controller.controller import Controller
from pyovn.core.machine import NEVER
from pyovn.query import Each
from pyovn.runtime.io.loop import Loop


class Tables[WantedTable](Protocol):
    """One kind of kernel table, routes or neighbors, that `KernelTask` keeps in sync."""

    def fileno(self) -> int:
        """The file descriptor that becomes readable when the tables change."""

    def follow(self, wanted: Collection[WantedTable]) -> Mapping[Any, object] | None:
        """Write the wanted entries.

        Returns the changed facts about other programs' entries, if any; a deleted fact is None.
        """

    def close(self) -> None:
        """Stop monitoring, and leave the kernel's entries unchanged."""


class KernelTask[W]:
    """Synchronizes one kind of kernel table, routes or neighbors.

    `make` opens the tables when they are first needed. Other programs' entries are passed to ovn-controller as facts of
    the type `fact`.
    """

    def __init__(
        self, loop: Loop, agent: Controller, wanted: Each[W], fact: type, make: Callable[[], Tables[W]]
    ) -> None:
        self._loop = loop
        self._agent = agent
        self._wanted = wanted
        self._fact = fact
        self._make = make
        self._tables: Tables[W] | None = None
        self._revision = -1

    def turn(self, now: float) -> bool:
        if self._agent.is_catching_up or (self._tables is None and self._revision == self._agent.db.revision):
            return False
        self._revision = self._agent.db.revision
        wanted = () if self._agent.left else self._agent.db.items(self._wanted)
        if self._tables is None:
            if not wanted:
                return False
            self._tables = self._make()
            self._loop.watch_read(self._tables.fileno(), lambda: None)
        facts = self._tables.follow(wanted) or {}
        for name, fact in facts.items():
            self._agent.know(self._fact, str(name), fact)
        return bool(facts)

    def due(self) -> float:
        return NEVER

    def close(self) -> None:
        """Remove ovn-controller's entries if the host leaves the network; keep them on a restart."""
        if self._tables is not None:
            self.turn(0.0)
            self._loop.forget(self._tables.fileno())
            self._tables.close()
