"""The setup of `ovn-controller-vtep`, which connects a hardware VTEP to the network (ovn-controller-vtep(8))."""

from __future__ import annotations

import logging
from collections.abc import Sequence
from functools import partial

from pyovn.cli.options import Option
from pyovn.core.paths import default_ovs_db, default_sb_db
from pyovn.daemons.process import DaemonProcess
from pyovn.daemons.standby import connection, offer_cluster_reset, offer_left_out
from pyovn.logical.version import INTERNAL_VERSION
from pyovn.ovsdb.client.copy import EVERYTHING
from pyovn.ovsdb.client.replica import Replica
from pyovn.schemas import sb, vtep
from pyovn.vtep.gateway import TABLES, Gateway

OPTIONS = (
    Option("vtep-db", "required", "D", help="remotes of the VTEP's database, separated by commas", metavar="REMOTES"),
    Option("ovnsb-db", "required", "d", help="remotes of the southbound database", metavar="REMOTES"),
)

log = logging.getLogger("main")


class GatewayTask:
    """Runs the state machine of ovn-controller-vtep in each loop iteration, and logs warnings about unusable rows.

    After the `exit` command, it ends the process once the gateway's rows are removed.
    """

    def __init__(self, process: DaemonProcess, machine: Gateway, southbound: Replica) -> None:
        self._process = process
        self._machine = machine
        self._southbound = southbound
        self._logged: set[str] = set()

    def turn(self, now: float) -> bool:
        before = self._machine.transactions
        self._machine.tick(now)
        self._southbound.reconnect.probe_every(self._machine.setting("ovn-remote-probe-interval"))
        complaints = set(self._machine.complaints) if self._machine.is_active else set()
        for text in sorted(complaints - self._logged):
            log.warning("%s", text)
        self._logged = complaints
        if self._machine.has_left:
            self._process.exit()
        return self._machine.transactions != before

    def due(self) -> float:
        return self._machine.due()


def setup(process: DaemonProcess) -> Gateway:
    """Connect to both databases and start."""
    log.info("OVN internal version is : [%s]", INTERNAL_VERSION)
    replicas = {}
    for schema, option, default in ((sb, "ovnsb-db", default_sb_db), (vtep, "vtep-db", default_ovs_db)):
        remotes = process.options.last(option, default(process.env))
        replicas[schema] = process.replica(schema, remotes, tables=dict.fromkeys(TABLES[schema.__name__], EVERYTHING))
    machine = Gateway(replicas[vtep], replicas[sb])
    process.loop.add(GatewayTask(process, machine, replicas[sb]))

    def leave(_words: Sequence[str]) -> str:
        # Removing the gateway's rows needs both databases; without them, exit at once.
        if machine.is_active:
            machine.leave()
        else:
            process.exit()
        return ""

    process.commands.register("exit", leave)
    offer_left_out(process.commands, lambda: machine.left_out)
    for name, schema in (("sb", sb), ("vtep", vtep)):
        process.commands.register(f"{name}-connection-status", partial(connection, replicas[schema]))
    offer_cluster_reset(process.commands, {"sb": replicas[sb]})
    return machine
