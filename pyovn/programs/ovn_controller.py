"""`ovn-controller`: the host's agent as a daemon between two databases and a switch (ovn-controller(8))."""

from __future__ import annotations

import logging
import os
from collections.abc import Sequence
from dataclasses import replace as with_fields

from pyovn.cli.options import Option
from pyovn.cli.standby import offer_cluster_reset, offer_left_out
from pyovn.controller import routing
from pyovn.controller.commands import register
from pyovn.controller.controller import Controller
from pyovn.controller.evpn import neighbors
from pyovn.controller.facts import IPSEC_MONITOR, IpsecMonitor
from pyovn.controller.facts import Process as Facts
from pyovn.controller.host import bridge_name, integration_bridge, setting
from pyovn.controller.injection import injected
from pyovn.controller.network import is_encrypted
from pyovn.logical.lexer import LogicalError
from pyovn.logical.version import INTERNAL_VERSION
from pyovn.machine import NEVER
from pyovn.management import CommandError
from pyovn.openflow.connection import Connection
from pyovn.openflow.message import OF15
from pyovn.ovsdb.copy import Interest
from pyovn.ovsdb.reconnect import Reconnect
from pyovn.ovsdb.replica import Replica
from pyovn.query import Engine
from pyovn.runtime.controller.kernel_task import KernelTask
from pyovn.runtime.controller.neighbor_tables import NeighborTables
from pyovn.runtime.controller.route_tables import RouteTables
from pyovn.runtime.daemon.collector import Collector
from pyovn.runtime.daemon.privileges import CAP_NET_ADMIN
from pyovn.runtime.daemon.program import Process, Program, run_program
from pyovn.runtime.io.link import remotes_of
from pyovn.runtime.io.loop import wall_s
from pyovn.runtime.io.tls import TlsSettings
from pyovn.schemas import sb, vswitch
from pyovn.schemas.vswitch_settings import HostIds

OPTIONS = (
    Option("chassis", "required", "n", help="the chassis' name, instead of the file system-id-override or external_ids:system-id"),
)
SWITCH_BACKOFF_S = 1.0
LOOK_AGAIN_S = 5.0
MOVING = frozenset({"statistics", "rstp_statistics", "rstp_status", "duplex"})
"""Columns of the host's database that change often and are not needed here."""
KEPT = (CAP_NET_ADMIN,)
"""With `--user`, the agent still writes the kernel's routes and neighbors."""

log = logging.getLogger("main")


class Agent:
    """A task that runs the agent after each wait, and applies connection settings."""

    def __init__(self, process: Process, machine: Controller, southbound: Replica, switch: Connection) -> None:
        self.machine = machine
        self._process = process
        self._southbound = southbound
        self._switch = switch
        self._bridge_remote = ""
        """The OpenFlow remote of the integration bridge."""
        self._given = process.network.tls.settings
        """The TLS options of the command line."""
        self._tls_version = 0
        self._look_again_at = 0.0
        self._monitor_at = 0.0

    def turn(self, now: float) -> bool:
        """See `Task`."""
        before = self.machine.spoken, self._southbound.reconnect.remotes, self._bridge_remote
        if now >= self._monitor_at:
            self._monitor_at = now + LOOK_AGAIN_S
            self.machine.know(IpsecMonitor, IPSEC_MONITOR, IpsecMonitor(self._runs("ovs-monitor-ipsec")))
        self.machine.tick(now)
        self._follow_identity(now)
        self._southbound.set_remotes(list(remotes_of(setting(self.machine.db, HostIds.ovn_remote) or "")))
        self._southbound.reconnect.probe_every(setting(self.machine.db, HostIds.ovn_remote_probe_interval) or "")
        # The switch is on this host, so there are no inactivity probes unless they are set.
        self._switch.probe_every(setting(self.machine.db, HostIds.ovn_bridge_remote_probe_interval) or "0")
        self._follow_bridge()
        if self.machine.left:
            self._process.exit()
        return before != (self.machine.spoken, self._southbound.reconnect.remotes, self._bridge_remote)

    def due(self) -> float:
        """See `Task`."""
        watched = self._monitor_at if is_encrypted(self.machine.db) else NEVER
        return min(self.machine.due(), self._look_again_at, watched)

    def _runs(self, name: str) -> bool:
        """Whether another daemon runs on this host."""
        try:
            with open(f"{self._process.network.rundir}/{name}.pid", encoding="ascii") as file:
                os.kill(int(file.read()), 0)
        except PermissionError:
            return True
        except (OSError, ValueError):
            return False
        return True

    def _follow_identity(self, now: float) -> None:
        """Apply the TLS settings. If the certificate changes or is deleted, reconnect to the southbound database."""
        tls = self._process.network.tls
        tls.settings = identity(self.machine.db, self._given, tls.settings)
        self._look_again_at = now + LOOK_AGAIN_S if tls.settings.files else NEVER
        if self._tls_version != tls.version:
            if self._tls_version and any(remote.startswith("ssl:") for remote in self._southbound.reconnect.remotes):
                self._southbound.force_reconnect()
            self._tls_version = tls.version

    def _follow_bridge(self) -> None:
        """Follow the integration bridge: its management socket is named after it, and exists once it has a datapath."""
        db = self.machine.db
        ref = integration_bridge(db)
        bridge = db.get(vswitch.Bridge, ref) if ref else None
        before, self._bridge_remote = self._bridge_remote, ""
        if bridge is not None and bridge.datapath_id:
            self._bridge_remote = setting(db, HostIds.ovn_bridge_remote) or f"unix:{self._process.network.rundir}/{bridge_name(db)}.mgmt"
        if self._bridge_remote not in ("", before):
            logging.getLogger("ofctrl").info('connecting to switch: "%s"', self._bridge_remote)
        self._switch.set_remotes((self._bridge_remote,) if self._bridge_remote else ())


def identity(db: Engine, given: TlsSettings, current: TlsSettings) -> TlsSettings:
    """The TLS settings from the host's database (`ovs-vsctl set-ssl`), else those of the command line, else the current ones."""
    for row in (db.get(vswitch.SSL, ref) for ref in db.every(vswitch.SSL)):
        if row is not None:
            ca_cert, bootstrap = ("", row.ca_cert) if row.bootstrap_ca_cert else (row.ca_cert, "")
            files = {"private_key": row.private_key, "certificate": row.certificate, "ca_cert": ca_cert, "bootstrap_ca_cert": bootstrap}
            return with_fields(given, **files)
    return given if given.files else current


def interests() -> dict[type, Interest]:
    """The tables and columns of the host's database that the agent needs."""
    tables = (
        vswitch.OpenvSwitch, vswitch.Bridge, vswitch.Port, vswitch.Interface, vswitch.Mirror, vswitch.QoS, vswitch.Queue,
        vswitch.FlowTable, vswitch.Datapath, vswitch.CTZone, vswitch.FlowSampleCollectorSet, vswitch.SSL,
    )  # fmt: skip
    return {table: Interest(columns=tuple(name for name in table.__columns__ if name not in MOVING)) for table in tables}


def setup(process: Process) -> None:
    """Connect to the host's database, which has the addresses of the southbound database and the bridge."""
    log.info("OVN internal version is : [%s]", INTERNAL_VERSION)
    local = process.options.operands[0] if process.options.operands else f"unix:{process.network.rundir}/db.sock"
    switchdb = Replica(vswitch, [local], tables=interests(), probe_interval_s=0)
    southbound = Replica(sb, [])
    switch = Connection(Reconnect((), probe_interval_s=0.0, max_backoff_s=SWITCH_BACKOFF_S), (OF15,))
    name = process.options.last("chassis", "") or overriding_name(process.paths.sysconfdir)
    facts = Facts(name, os.uname().nodename, wall_ms(), random_mac())
    machine = Controller(southbound, switchdb, switch.channel, facts, wall_ms)
    for linked in (switchdb, southbound, switch):
        process.link(linked)
    process.loop.add(Agent(process, machine, southbound, switch))
    kernel_tasks = (
        KernelTask(process.loop, machine, routing.TABLES, routing.KernelTable, RouteTables),
        KernelTask(process.loop, machine, neighbors.TABLES, neighbors.Neighbor, NeighborTables),
    )
    for task in kernel_tasks:
        process.loop.add(task)
        process.at_exit.append(task.close)
    register(process.commands, machine, lambda: southbound.connected, process.exit)
    offer_cluster_reset(process.commands, {"sb": southbound})
    offer_left_out(process.commands, lambda: (*machine.sb.left_out, *machine.ovs.left_out))
    process.loop.add(Collector())
    process.commands.register("inject-pkt", lambda words: _inject(machine, words[0]), least=1, most=1, usage="MICROFLOW")


def overriding_name(sysconfdir: str) -> str:
    """The chassis name in the file `system-id-override`; empty without one."""
    try:
        with open(f"{sysconfdir}/system-id-override", encoding="utf-8", errors="replace") as file:
            return file.readline().strip()
    except OSError:
        return ""


def _inject(machine: Controller, microflow: str) -> str:
    if not machine.switch.connected:
        raise CommandError("OpenFlow channel not ready.")
    try:
        machine.switch.send(injected(machine.db, microflow))
    except LogicalError as error:
        raise CommandError(str(error)) from None
    return ""


def wall_ms() -> int:
    """The time of day in milliseconds."""
    return int(wall_s() * 1000)


def random_mac() -> str:
    """A random unicast MAC address, marked as locally administered."""
    octets = bytearray(os.urandom(6))
    octets[0] = octets[0] & 0xFC | 0x02
    return ":".join(f"{octet:02x}" for octet in octets)


PROGRAM = Program("ovn-controller", "the local agent of Open Virtual Network", setup, OPTIONS, "[OVS-DATABASE]", 1, capabilities=KEPT)


def main(argv: Sequence[str] | None = None) -> int:
    """Run the daemon; its exit status."""
    return run_program(PROGRAM, argv)


if __name__ == "__main__":
    raise SystemExit(main())
