"""The state machine of `ovn-controller-vtep`, which works on a VTEP's database and the southbound database."""

from __future__ import annotations

import logging
from collections.abc import Collection, Iterator

from pyovn.logical.version import INTERNAL_VERSION, MATCHING_VERSIONS
from pyovn.ovsdb.store import Store
from pyovn.query import each, some
from pyovn.query.edits.editor import Editor, Fed
from pyovn.query.edits.values import Edit, Put, Remove
from pyovn.schemas import sb, vtep
from pyovn.schemas.sb_settings import GlobalOptions
from pyovn.schemas.vswitch_settings import HostIds
from pyovn.vtep import bindings, chassis, remotes
from pyovn.vtep.chassis import Seen, chassis_named

log = logging.getLogger("gateway")

VTEP_PORTS = some(sb.PortBinding, bindings.is_vtep)

EDITS = each(
    (vtep.PhysicalSwitch, chassis.chassis),
    (Seen, chassis.leftover),
    (VTEP_PORTS, bindings.binding),
    (vtep.PhysicalSwitch, bindings.release),
    (vtep.LogicalSwitch, bindings.tunnel_key),
    (remotes.HOSTED, remotes.unicast),
    (vtep.UcastMacsRemote, remotes.stale_unicast),
    (vtep.LogicalSwitch, remotes.flooded),
    (vtep.McastMacsRemote, remotes.stale_flooded),
)

CONFLICTS = each((VTEP_PORTS, bindings.conflict), (remotes.HOSTED, remotes.duplicate))
"""Log messages about ports that are ignored because they conflict with other ports."""

TABLES: dict[str, tuple[type, ...]] = {
    sb.__name__: (sb.SBGlobal, sb.Chassis, sb.Encap, sb.DatapathBinding, sb.PortBinding),
    vtep.__name__: (
        vtep.Global,
        vtep.PhysicalSwitch,
        vtep.PhysicalPort,
        vtep.LogicalSwitch,
        vtep.UcastMacsRemote,
        vtep.McastMacsRemote,
        vtep.PhysicalLocator,
        vtep.PhysicalLocatorSet,
    ),
}


class Gateway(Editor):
    """Connects the VTEP of `vtep_store` to the network of `sb_store`."""

    def __init__(self, vtep_store: Store, sb_store: Store) -> None:
        super().__init__({sb.__name__: sb_store, vtep.__name__: vtep_store}, TABLES, EDITS, log=log)
        self.is_leaving = False
        self.has_left = False

    def setting(self, key: str) -> str:
        """The value of a key in the VTEP database's `Global.other_config`; "" if it is not set."""
        rows = [self.db.get(vtep.Global, ref) for ref in self.db.every(vtep.Global)]
        return next((row.other_config.get(key, "") for row in rows if row), "")

    @property
    def complaints(self) -> list[str]:
        """Log messages about a version mismatch or, if there is none, about conflicting ports."""
        mismatch = self._mismatch()
        return [mismatch] if mismatch else sorted(self.db.items(CONFLICTS))

    def _mismatch(self) -> str:
        """A log message if `ovn-match-northd-version` is set and ovn-northd has another version, which blocks all
        writes; otherwise "".
        """
        if self.setting(HostIds.ovn_match_northd_version) != "true":
            return ""
        rows = [self.db.get(sb.SBGlobal, ref) for ref in self.db.every(sb.SBGlobal)]
        version = next((GlobalOptions.northd_internal_version(row.options) for row in rows if row), "")
        if version in MATCHING_VERSIONS:
            return ""
        return f"controller-vtep version - {INTERNAL_VERSION} mismatch with northd version - {version}"

    def leave(self) -> None:
        """Start removing the rows and bindings that this daemon has written. `has_left` is set when they are gone."""
        self.is_leaving = self._has_changes = True

    def remember(self) -> None:
        """Remember the names of physical switches with a chassis, so that the chassis can be removed when its switch is
        deleted.
        """
        present = {
            row.name
            for row in (self.db.get(vtep.PhysicalSwitch, ref) for ref in self.db.every(vtep.PhysicalSwitch))
            if row
        }
        for name in present | set(self.db.every(Seen)):
            has_chassis = chassis_named(self.db, name) is not None
            is_known = self.db.get(Seen, name) is not None
            if has_chassis and not is_known and name in present:
                self.db.feed([Fed(Seen, name, None, Seen(name))])
            elif is_known and not has_chassis:
                if name in present and not self.is_leaving:
                    log.warning(
                        "Chassis for VTEP physical switch (%s) disappears, maybe deleted by ovn-sbctl, adding it back",
                        name,
                    )
                self.db.feed([Fed(Seen, name, Seen(name), None)])

    def missing(self) -> Collection[Edit]:
        """The edits to write: none while the versions differ, and only the cleanup after `leave`."""
        if not self.is_leaving:
            return () if self._mismatch() else super().missing()
        edits = list(self._farewell())
        self.has_left = not edits
        return edits

    def _farewell(self) -> Iterator[Edit]:
        for switch in (self.db.get(vtep.PhysicalSwitch, ref) for ref in self.db.every(vtep.PhysicalSwitch)):
            found = chassis_named(self.db, switch.name) if switch else None
            if found:
                yield from (
                    Put(sb.PortBinding, port, "chassis", None)
                    for port in self.db.find(sb.PortBinding, "chassis", found)
                )
                yield Remove(sb.Chassis, found)
        for row in (self.db.get(vtep.LogicalSwitch, ref) for ref in self.db.every(vtep.LogicalSwitch)):
            if row and row.tunnel_key is not None:
                yield Put(vtep.LogicalSwitch, row.uuid, "tunnel_key", None)
        for table in (vtep.UcastMacsRemote, vtep.McastMacsRemote):
            yield from (Remove(table, ref) for ref in self.db.every(table))
