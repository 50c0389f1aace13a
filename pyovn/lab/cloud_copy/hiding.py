"""Keeps the ports of tenants that have not started from a host's ovn-controller.

The controller then neither computes their flows nor releases their bindings, so the southbound database keeps the
cloud's placement.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence, Set
from types import ModuleType
from typing import Any

from pyovn.ovsdb.change import Change
from pyovn.ovsdb.client.replica import Replica
from pyovn.schemas import sb


class HidingReplica(Replica):
    """A replica that reports a Port_Binding only once its datapath has left `dormant`, a set that only shrinks.

    An HA_Chassis_Group appears once it is not among the `dormant_groups`. A gateway would otherwise wait for the
    group's ports before it starts BFD.
    """

    def __init__(
        self,
        dormant: Set[str],
        dormant_groups: Callable[[], Set[str]],
        schema: ModuleType,
        remotes: Sequence[str],
        **how: Any,
    ) -> None:
        super().__init__(schema, remotes, **how)
        self._dormant = dormant
        self._dormant_groups = dormant_groups
        self._dormant_count = len(dormant)
        self._hidden: dict[str, sb.PortBinding | sb.HAChassisGroup] = {}

    def take_changes(self) -> list[Change]:
        received = super().take_changes()
        if not received and len(self._dormant) == self._dormant_count:
            return []
        self._dormant_count = len(self._dormant)

        changes = [change for change in received if not self._hide(change)]
        dormant_groups = self._dormant_groups()
        for uuid, row in list(self._hidden.items()):
            is_dormant = row.datapath in self._dormant if isinstance(row, sb.PortBinding) else uuid in dormant_groups
            if not is_dormant:
                changes.append(Change(type(row), uuid, None, self._hidden.pop(uuid)))
        return changes

    def _hide(self, change: Change) -> bool:
        """Hold back a change if it concerns a port or group that the controller has not seen."""
        if change.table not in (sb.PortBinding, sb.HAChassisGroup):
            return False
        if change.old is not None and change.uuid not in self._hidden:
            return False
        if isinstance(change.new, sb.PortBinding | sb.HAChassisGroup):
            self._hidden[change.uuid] = change.new
        else:
            del self._hidden[change.uuid]
        return True
