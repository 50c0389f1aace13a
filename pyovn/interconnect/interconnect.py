"""The state machine of `ovn-ic`.

It edits one availability zone's two databases and the two IC databases that all zones share.
"""

from __future__ import annotations

import logging

from pyovn.interconnect.advertised import SUPPRESSED
from pyovn.interconnect.contents import EDITS, PROGRESS, TABLES
from pyovn.interconnect.zone import REGISTERED, Registered, my_zone, zone_name
from pyovn.ovsdb.store import Store
from pyovn.query.edits.editor import Editor, Fed
from pyovn.schemas import ic_nb, ic_sb, nb, sb

log = logging.getLogger("ovn_ic")

LOCK = "ovn_ic"
"""The name of the southbound database lock. The `ovn-ic` that holds it is the zone's active instance."""


class Interconnect(Editor):
    """Connects the availability zone of `nb_store` and `sb_store` to the other zones that use the same IC databases."""

    def __init__(self, nb_store: Store, sb_store: Store, ic_nb_store: Store, ic_sb_store: Store) -> None:
        self.nb = nb_store
        self.sb = sb_store
        self.ic_nb = ic_nb_store
        self.ic_sb = ic_sb_store
        stores = {
            nb.__name__: nb_store,
            sb.__name__: sb_store,
            ic_nb.__name__: ic_nb_store,
            ic_sb.__name__: ic_sb_store,
        }
        super().__init__(stores, TABLES, EDITS, PROGRESS, log=log)

    @property
    def complaints(self) -> list[str]:
        """Log messages about a name that another zone has, and about duplicate route advertisements that were
        suppressed.
        """
        row = self.db.get(ic_sb.AvailabilityZone, my_zone(self.db) or "")
        name = zone_name(self.db)
        taken = (
            [f"NB_Global has the name of the availability zone {name}, so this one stays {row.name}"]
            if row and row.name != name
            else []
        )
        return [*taken, *sorted(self.db.items(SUPPRESSED))]

    def remember(self) -> None:
        """Remember this zone's Availability_Zone row, so that it is still recognized after the zone is renamed."""
        zone = my_zone(self.db)
        registered = self.db.get(Registered, REGISTERED)
        if zone is not None and (registered is None or registered.zone != zone):
            self.db.feed([Fed(Registered, REGISTERED, registered, Registered(REGISTERED, zone))])
        elif (
            registered is not None
            and not zone_name(self.db)
            and self.db.get(ic_sb.AvailabilityZone, registered.zone) is None
        ):
            self.db.feed([Fed(Registered, REGISTERED, registered, None)])
