"""How `ovn-northd` logs the problems of the northbound database."""

from __future__ import annotations

import logging
from collections.abc import Iterable

from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import labelled
from pyovn.core.machine import NEVER

GRACE_S = 5.0
"""A cloud system often completes a row in a later transaction, so a problem is not worth a warning before it has lasted
this long.
"""

log = logging.getLogger("ovn_northd")


class ProblemLog:
    """Logs each problem as information when it appears, and as a warning, with its fix, if it lasts."""

    def __init__(self) -> None:
        self._warn_at: dict[Fault, float] = {}
        """The new problems, oldest first."""
        self._warned: set[Fault] = set()

    def update(self, problems: Iterable[Fault], now: float) -> None:
        present = dict.fromkeys(problems)
        self._warned.intersection_update(present)
        self._warn_at = {problem: time for problem, time in self._warn_at.items() if problem in present}
        for problem in present:
            if problem not in self._warned and problem not in self._warn_at:
                log.info("%s", problem.text)
                self._warn_at[problem] = now + GRACE_S

    def warn(self, now: float) -> None:
        if self.due() > now:
            return
        is_first = not self._warned
        for problem in [problem for problem, time in self._warn_at.items() if time <= now]:
            log.warning("%s", "; ".join(filter(None, [problem.text, labelled(problem.fix)])))
            del self._warn_at[problem]
            self._warned.add(problem)
        if is_first:
            log.warning("`ovn-nbctl problems` lists these errors with commands that fix them")

    def due(self) -> float:
        return next(iter(self._warn_at.values()), NEVER)
