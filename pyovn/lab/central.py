"""The central services of a simulated network: northbound and southbound databases, ovn-northd, and optionally the interconnection
databases.
"""

from __future__ import annotations

from pyovn.daemons import ovn_northd
from pyovn.lab.daemons.process import Host, LabDaemon
from pyovn.lab.databases import Databases
from pyovn.northd.northd import Northd
from pyovn.ovsdb.engine.database import Database
from pyovn.schemas import ic_nb, ic_sb, nb, sb


class Central:
    """The northbound and southbound databases on one server, and ovn-northd. `shared` adds the interconnection databases."""

    def __init__(self, host: Host, *, shared: bool = False) -> None:
        self.databases = Databases(host, nb, sb)
        if shared:
            self.share()
        self.ovn_northd = LabDaemon(host, "ovn-northd", ovn_northd.setup, ovn_northd.OPTIONS)
        self.databases.start()
        self.ovn_northd.start()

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
