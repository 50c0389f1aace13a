"""The setup of `ovn-ic`: the interconnection daemon of an availability zone, between the zone's two databases and the
two that all zones share (ovn-ic(8)).
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Mapping, Sequence
from types import ModuleType

from pyovn.cli.options import Option
from pyovn.core.paths import default_ic_nb_db, default_ic_sb_db, default_nb_db, default_sb_db
from pyovn.daemons.process import DaemonProcess
from pyovn.daemons.standby import follow_lock, offer_left_out, offer_standby
from pyovn.interconnect.contents import TABLES
from pyovn.interconnect.interconnect import LOCK, Interconnect
from pyovn.interconnect.zone import probe_interval
from pyovn.ovsdb.client.copy import EVERYTHING
from pyovn.ovsdb.client.replica import Replica
from pyovn.schemas import ic_nb, ic_sb, nb, sb

OPTIONS = (
    Option(
        "ovnnb-db",
        "required",
        "D",
        help="remotes of the zone's northbound database, separated by commas",
        metavar="REMOTES",
    ),
    Option("ovnsb-db", "required", "d", help="remotes of the zone's southbound database", metavar="REMOTES"),
    Option("ic-nb-db", "required", "I", help="remotes of the interconnection's northbound database", metavar="REMOTES"),
    Option("ic-sb-db", "required", "i", help="remotes of the interconnection's southbound database", metavar="REMOTES"),
)

GlobalTable = type[nb.NBGlobal] | type[ic_nb.ICNBGlobal]

log = logging.getLogger("ovn_ic")


LOOP = "ovn-ic-loop"
"""The name of the stopwatch for one iteration."""


class InterconnectTask:
    """Runs the ovn-ic state machine in each loop iteration, logs status changes, and applies the probe interval.

    `replicas` maps NB_Global and IC_NB_Global, which each hold a probe interval, to the northbound and southbound
    connections that use it.
    """

    def __init__(self, machine: Interconnect, replicas: Mapping[GlobalTable, Sequence[Replica]]) -> None:
        self._machine = machine
        self._replicas = replicas
        self._was_active = False
        self._logged: set[str] = set()

    def turn(self, now: float) -> bool:
        machine = self._machine
        before = self._machine.transactions
        asks = follow_lock(machine, LOCK, self._replicas[nb.NBGlobal][1], (machine.nb, machine.ic_nb, machine.ic_sb))
        self._machine.tick(now)
        self._follow_settings()
        self._log_changes()
        return self._machine.transactions != before or asks

    def due(self) -> float:
        return self._machine.due()

    def _follow_settings(self) -> None:
        for table, replicas in self._replicas.items():
            for replica in replicas:
                replica.reconnect.probe_every(probe_interval(self._machine.db, table))

    def _log_changes(self) -> None:
        if self._machine.is_active is not self._was_active:
            self._was_active = self._machine.is_active
            words = ("acquired", "active") if self._was_active else ("lost", "on standby")
            log.info("ovn-ic lock %s. This ovn-ic instance is now %s.", *words)
        complaints = self._machine.complaints if self._was_active else []
        for text in complaints:
            if text not in self._logged:
                log.warning("%s", text)
        self._logged = set(complaints)


def setup(process: DaemonProcess) -> Interconnect:
    """Connect to the four databases and start."""

    def replica(
        schema: ModuleType, option: str, default: Callable[[Mapping[str, str]], str], lock: str | None = None
    ) -> Replica:
        remotes = process.options.last(option, default(process.env))
        tables = dict.fromkeys(TABLES[schema.__name__], EVERYTHING)
        return process.replica(schema, remotes, tables=tables, leader_only=True, lock=lock)

    northbound = replica(nb, "ovnnb-db", default_nb_db)
    southbound = replica(sb, "ovnsb-db", default_sb_db, LOCK)
    shared = replica(ic_nb, "ic-nb-db", default_ic_nb_db), replica(ic_sb, "ic-sb-db", default_ic_sb_db)
    machine = Interconnect(northbound, southbound, *shared)
    process.add_timed(
        LOOP, InterconnectTask(machine, {nb.NBGlobal: (northbound, southbound), ic_nb.ICNBGlobal: shared})
    )
    register(process, machine, southbound.want_lock)
    return machine


def register(process: DaemonProcess, machine: Interconnect, want_lock: Callable[[str | None], None]) -> None:
    """Register the daemon's own commands; `want_lock` requests the southbound database's lock, or (None)
    releases it.
    """
    stores = {"nb": machine.nb, "sb": machine.sb, "ic-nb": machine.ic_nb, "ic-sb": machine.ic_sb}
    offer_standby(process.commands, machine, LOCK, want_lock, stores)
    offer_left_out(process.commands, lambda: machine.left_out)
