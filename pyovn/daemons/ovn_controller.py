"""The setup of `ovn-controller`, which connects the southbound database, the host's database and the integration bridge
(ovn-controller(8)).
"""

from __future__ import annotations

import logging
from dataclasses import replace as with_fields

from pyovn.cli.options import Option
from pyovn.controller import ref_chassis, stopwatches
from pyovn.controller.commands import register
from pyovn.controller.controller import Controller
from pyovn.controller.facts import CERTIFICATES, IPSEC_MONITOR, Expiring, IpsecMonitor
from pyovn.controller.facts import Process as Facts
from pyovn.controller.host.settings import bridge_name, integration_bridge, is_on, setting
from pyovn.controller.injection import injected
from pyovn.controller.lflow.logical_flows import unusable_flows
from pyovn.controller.network import is_encrypted
from pyovn.core.machine import NEVER
from pyovn.core.management import UNUSABLE_FLOWS, CommandError
from pyovn.core.tls_settings import TlsSettings
from pyovn.daemons.expiry import ExpiryWatch
from pyovn.daemons.flow_comparison import FlowComparer
from pyovn.daemons.packet_descriptions import PacketDescriber
from pyovn.daemons.process import DaemonProcess, SwitchSession
from pyovn.daemons.standby import offer_cluster_reset, offer_left_out
from pyovn.logical.lexer import LogicalError
from pyovn.logical.version import INTERNAL_VERSION
from pyovn.ovsdb.client.copy import Interest
from pyovn.ovsdb.client.replica import Replica
from pyovn.ovsdb.row import tables_of
from pyovn.packet.address import format_mac
from pyovn.query import Engine
from pyovn.schemas import sb, vswitch
from pyovn.schemas.vswitch_settings import HostIds

OPTIONS = (
    Option(
        "chassis",
        "required",
        "n",
        help="the chassis name, overriding system-id-override and external_ids:system-id",
        metavar="NAME",
    ),
)
LOOK_AGAIN_S = 5.0
BURST = 10_000
"""After this many OpenFlow messages, free memory is returned to the system."""
MOVING = frozenset({"statistics", "rstp_statistics", "rstp_status", "duplex"})
"""Columns of the Open_vSwitch database that ovn-controller does not monitor, because they change often and it does not
need them.
"""

log = logging.getLogger("main")


class Agent:
    """The task that runs the ovn-controller state machine in each loop iteration, and applies its
    connection settings.
    """

    def __init__(self, process: DaemonProcess, machine: Controller, southbound: Replica, switch: SwitchSession) -> None:
        self.machine = machine
        self._process = process
        self._southbound = southbound
        self._switch = switch
        self.bridge_remote = ""
        """The OpenFlow remote of the integration bridge."""
        self._given = process.network.tls.settings
        """The TLS options of the command line."""
        self._tls_version = 0
        self._look_again_at = 0.0
        self._monitor_at = 0.0
        self._revision = -1
        """The revision of the rows whose settings have been applied."""
        self._sent_at_trim = 0
        self.expiry = ExpiryWatch(process)

    def turn(self, now: float) -> bool:
        requests_before = self.machine.activity_count
        others_before = self._other_activity()
        if now >= self._monitor_at:
            self._monitor_at = now + LOOK_AGAIN_S
            self.machine.know(IpsecMonitor, IPSEC_MONITOR, IpsecMonitor(self._process.is_running("ovs-monitor-ipsec")))
            self.machine.know(Expiring, CERTIFICATES, Expiring(lines) if (lines := self.expiry.lines()) else None)
        self.machine.tick(now)
        if self.machine.is_catching_up:
            return True
        if self._revision != self.machine.db.revision:
            self._revision = self.machine.db.revision
            self._follow_settings()
        self._follow_identity(now)
        self._trim_after_burst()
        if self.machine.left:
            self._process.exit()
        if self._other_activity() != others_before:
            return True
        if self.machine.activity_count == requests_before:
            return False
        links = self._process.replica_links
        if self.machine.is_resting and min(link.due() for link in links) > now:
            # Send the acknowledgments of `nb_cfg` now, which saves an iteration of the loop.
            return any(link.turn(now) for link in links)
        return True

    def _other_activity(self) -> tuple[object, ...]:
        """A value that changes when tasks other than the open database sessions get work."""
        return self.machine.switch.sent, self._southbound.reconnect.remotes, self.bridge_remote

    def due(self) -> float:
        watched = self._monitor_at if not self.machine.is_catching_up and is_encrypted(self.machine.db) else NEVER
        return min(self.machine.due(), self._look_again_at, watched)

    def _trim_after_burst(self) -> None:
        sent = self.machine.switch.sent
        if sent - self._sent_at_trim >= BURST and self.machine.has_installed_flows:
            self._sent_at_trim = sent
            self._process.trim()

    def _follow_settings(self) -> None:
        db = self.machine.db
        tls = self._process.network.tls
        tls.settings = identity(db, self._given, tls.settings)
        self._southbound.set_remotes(self._process.remotes(setting(db, HostIds.ovn_remote) or ""))
        self._southbound.reconnect.probe_every(setting(db, HostIds.ovn_remote_probe_interval) or "")
        # ovs-vswitchd runs on this host, so send no OpenFlow inactivity probes unless they are configured.
        self._switch.probe_every(setting(db, HostIds.ovn_bridge_remote_probe_interval) or "0")
        self._follow_bridge()

    def _follow_identity(self, now: float) -> None:
        """If the certificate changes or is deleted, reconnect to the southbound database."""
        tls = self._process.network.tls
        if not tls.settings.certificate and self._look_again_at == NEVER:
            return
        tls.withdraw_deleted(now)
        self._look_again_at = now + LOOK_AGAIN_S if tls.settings.files else NEVER
        if self._tls_version != tls.version:
            if self._tls_version and any(remote.startswith("ssl:") for remote in self._southbound.reconnect.remotes):
                self._southbound.force_reconnect()
            self._tls_version = tls.version

    def _follow_bridge(self) -> None:
        """Point the OpenFlow session at the integration bridge.

        The bridge's management socket is named after the bridge, and exists once it has a datapath id. A restart of the
        host's database erases that id for a moment, so an existing session does not need it.
        """
        db = self.machine.db
        ref = integration_bridge(db)
        bridge = db.get(vswitch.Bridge, ref) if ref else None
        before = self.bridge_remote
        self.bridge_remote = ""
        if bridge is not None and not is_on(db, HostIds.ovs_ctl_restores_flows):
            remote = (
                setting(db, HostIds.ovn_bridge_remote) or f"unix:{self._process.network.rundir}/{bridge_name(db)}.mgmt"
            )
            if bridge.datapath_id or (remote == before and self.machine.switch.channel.connected):
                self.bridge_remote = remote
        if self.bridge_remote not in ("", before):
            logging.getLogger("ofctrl").info('connecting to switch: "%s"', self.bridge_remote)
        self._switch.set_remotes((self.bridge_remote,) if self.bridge_remote else ())


def identity(db: Engine, given: TlsSettings, current: TlsSettings) -> TlsSettings:
    """The TLS settings from the host's database (`ovs-vsctl set-ssl`), else those of the command line, else the current
    ones.
    """
    for row in (db.get(vswitch.SSL, ref) for ref in db.every(vswitch.SSL)):
        if row is not None:
            ca_cert, bootstrap = ("", row.ca_cert) if row.bootstrap_ca_cert else (row.ca_cert, "")
            files = {
                "private_key": row.private_key,
                "certificate": row.certificate,
                "ca_cert": ca_cert,
                "bootstrap_ca_cert": bootstrap,
            }
            return with_fields(given, **files)
    return given if given.files else current


def southbound_interests() -> dict[type, Interest]:
    """Upstream's ovsdb-server gives clients with the same columns one monitor, and crashes if a condition adds `_uuid`
    to a monitor that is in use. So every host names `_uuid` from the start, and leaves out an unused column in order to
    share its monitor only with hosts.

    The flows' `external_ids` are left out too. No flow depends on them, and an upgrade of ovn-northd rewrites them all.
    """
    wanted: dict[type, Interest] = dict.fromkeys(tables_of(sb).values(), Interest())
    wanted |= dict.fromkeys((sb.DatapathBinding, sb.PortBinding), Interest(by_uuid=True))
    flow_columns = tuple(name for name in sb.LogicalFlow.__columns__ if name != "external_ids")
    wanted[sb.LogicalFlow] = Interest(columns=flow_columns)
    return wanted | {sb.RBACRole: Interest(columns=("name",))} | ref_chassis.INTERESTS


def interests() -> dict[type, Interest]:
    """The tables and columns of the host's database that ovn-controller monitors."""
    tables = (
        vswitch.OpenvSwitch, vswitch.Bridge, vswitch.Port, vswitch.Interface, vswitch.Mirror, vswitch.QoS,
        vswitch.Queue, vswitch.FlowTable, vswitch.Datapath, vswitch.CTZone, vswitch.FlowSampleCollectorSet, vswitch.SSL,
    )  # fmt: skip
    return {
        table: Interest(columns=tuple(name for name in table.__columns__ if name not in MOVING)) for table in tables
    }


def setup(process: DaemonProcess) -> Controller:
    """Connect to the host's database, which has the addresses of the southbound database and the bridge."""
    log.info("OVN internal version is : [%s]", INTERNAL_VERSION)
    local = process.options.operands[0] if process.options.operands else f"unix:{process.network.rundir}/db.sock"
    switchdb = process.replica(vswitch, local, tables=interests(), probe_interval_s=0)
    southbound = process.replica(sb, "", tables=southbound_interests())
    switch = process.switch_session()
    name = process.options.last("chassis", "") or overriding_name(process)
    world = process.world
    facts = Facts(name, process.hostname, world.now_ms(), _local_mac(world.new_uuid()))
    machine = Controller(southbound, switchdb, switch.channel, facts, world.now_ms)
    agent = Agent(process, machine, southbound, switch)
    process.add_timed("flow-generation", agent, *stopwatches.ALL)
    process.loop.add(agent.expiry)
    register(process.commands, machine, lambda: southbound.connected, process.exit)
    offer_cluster_reset(process.commands, {"sb": southbound})
    offer_left_out(process.commands, lambda: (*machine.sb.left_out, *machine.ovs.left_out))
    process.commands.register(
        "inject-pkt", lambda words: _inject(machine, words[0]), min_args=1, max_args=1, usage="MICROFLOW"
    )
    process.commands.register(UNUSABLE_FLOWS, lambda _: "".join(f"{line}\n" for line in unusable_flows(machine.db)))
    PacketDescriber(process, machine).register()
    FlowComparer(process, machine.switch, lambda: agent.bridge_remote).register()
    return machine


def overriding_name(process: DaemonProcess) -> str:
    """The chassis name in the file `system-id-override`; empty without one."""
    try:
        return process.read_text(f"{process.paths.sysconfdir}/system-id-override").partition("\n")[0].strip()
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


def _local_mac(uuid: str) -> str:
    """A locally administered unicast MAC address, made from the last 48 bits of a random uuid."""
    return format_mac(int(uuid[-12:], 16) & 0xFCFF_FFFF_FFFF | 0x0200_0000_0000)
