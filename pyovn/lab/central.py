"""The central services of a simulated network: northbound and southbound databases, ovn-northd, and optionally the
interconnection databases.
"""

from __future__ import annotations

from collections import deque

from pyovn.daemons import ovn_northd
from pyovn.lab.daemons.process import Host, LabDaemon
from pyovn.lab.databases import Databases
from pyovn.northd.northd import Northd
from pyovn.ovsdb.change import Change, changed_columns
from pyovn.ovsdb.engine.database import Committed, Database
from pyovn.schemas import ic_nb, ic_sb, nb, sb

KEPT_TRANSACTIONS = 10
BOOKKEEPING = frozenset(
    ("nb_cfg", "sb_cfg", "hv_cfg", "nb_cfg_timestamp", "sb_cfg_timestamp", "hv_cfg_timestamp", "status")
)
"""The northbound columns that change whenever somebody waits for the hosts, or stays connected."""


class Central:
    """The northbound and southbound databases on one server, and ovn-northd.

    `shared` adds the interconnection databases.
    """

    def __init__(self, host: Host, *, shared: bool = False) -> None:
        self.databases = Databases(host, nb, sb)
        self.databases.log_path = "/var/log/ovn/ovsdb-server.log"
        self.recent: deque[tuple[int, Committed]] = deque(maxlen=KEPT_TRANSACTIONS)
        """The latest northbound transactions, each with its time of day in milliseconds."""
        self.databases.watchers.append(self._remember)
        if shared:
            self.share()
        self.ovn_northd = LabDaemon(host, "ovn-northd", ovn_northd.setup, ovn_northd.OPTIONS)
        self.databases.start()
        self.ovn_northd.start()

    def _remember(self, committed: Committed) -> None:
        if not committed.changes or committed.changes[0].table.__module__ != nb.__name__:
            return
        changes = [change for change in committed.changes if not _is_bookkeeping(change)]
        if changes:
            self.recent.append((self.databases.host.wall_ms(), committed._replace(changes=changes)))

    @property
    def nb(self) -> Database:
        return self.databases.named(nb.SCHEMA)

    @property
    def sb(self) -> Database:
        return self.databases.named(sb.SCHEMA)

    @property
    def northd(self) -> Northd:
        return self.ovn_northd.machine

    def share(self) -> None:
        """Serve the interconnection databases, too."""
        self.databases.add(ic_nb)
        self.databases.add(ic_sb)


def _is_bookkeeping(change: Change) -> bool:
    return BOOKKEEPING.issuperset(changed_columns(change))
