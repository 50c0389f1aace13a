"""The lab's memory of switches and routers. It is outside their rows, which the tested software may overwrite."""

from __future__ import annotations

from collections.abc import Callable
from weakref import WeakValueDictionary

from pyovn.lab.switches import LabSwitch, rows_with
from pyovn.ovsdb.engine.database import Database
from pyovn.schemas import nb


class Registry:
    """Has one object for each switch, and knows which switches and routers the lab has built."""

    def __init__(self, northbound: Callable[[], Database]) -> None:
        self._northbound = northbound
        self.own_switches: dict[str, LabSwitch] = {}
        """The switches that the lab has built, by UUID."""
        self.own_routers: set[str] = set()
        """The names of the routers that the lab has built."""
        self._other_switches: WeakValueDictionary[str, LabSwitch] = WeakValueDictionary()

    def switch_of(self, row: nb.LogicalSwitch) -> LabSwitch:
        switch = self.own_switches.get(row.uuid) or self._other_switches.get(row.uuid)
        if switch is None:
            switch = self._other_switches[row.uuid] = LabSwitch(self._northbound, "", row.uuid)
        # The row may have been renamed.
        switch.name = row.name or row.uuid
        return switch

    def is_own(self, name: str) -> bool:
        """Whether the lab has built a switch or router that has this name now."""
        northbound = self._northbound()
        if name in self.own_routers and rows_with(northbound, nb.LogicalRouter, "name", name):
            return True
        return any(row.uuid in self.own_switches for row in rows_with(northbound, nb.LogicalSwitch, "name", name))
