"""A simulated hypervisor: Open_vSwitch database, ovs-vswitchd, ovn-controller, guests and a shell."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from functools import partial
from ipaddress import IPv4Address, IPv4Interface
from posixpath import basename
from typing import Any

from pyovn.cli.client import Target, Unreachable
from pyovn.controller.controller import Controller
from pyovn.core.mistake import Mistake
from pyovn.core.remote import Remote, RemoteError, parse_remote
from pyovn.core.transport import StreamUser
from pyovn.lab.central import Central
from pyovn.lab.daemons.bridge_session import BridgeSession
from pyovn.lab.daemons.log_file import KEPT_WARNINGS, Warned
from pyovn.lab.daemons.ovn_controller import OvnController
from pyovn.lab.daemons.ovs_vswitchd import Vswitchd
from pyovn.lab.daemons.process import LabDaemon, LabLoop
from pyovn.lab.daemons.streams import LabStream, Way
from pyovn.lab.databases import Databases, LabClient
from pyovn.lab.disk import Disk
from pyovn.lab.guest.guest import Guest
from pyovn.lab.guest.resolver import hosts
from pyovn.lab.machine import Machine
from pyovn.lab.underlay import JUMBO, UPLINK, Underlay
from pyovn.lab.world import uuid_source
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.operation import Insert
from pyovn.ovsdb.store import Store
from pyovn.schemas import vswitch
from pyovn.vswitch.effects import Datagram
from pyovn.vswitch.switch import Switch

IPV4 = 4
SYSTEM_ID = 5
"""Which of the UUIDs derived from the host's name is the system id. It must not change, because tutorials show tunnel
ports that are named after the system id.
"""
REFUSED = "Connection refused"
MISSING = "No such file or directory"
NO_ROUTE = "No route to host"


class Node(Machine):
    """A simulated hypervisor. With `central`, it also runs the OVN databases and ovn-northd."""

    def __init__(
        self, name: str, address: str, underlay: Underlay, central: Central | None = None, *, uplink: str = UPLINK
    ) -> None:
        super().__init__(name, underlay.world)
        self.address = int(IPv4Address(address))
        self.underlay = underlay
        self.central = central
        self.running = True
        self.disk = Disk()
        """The disk that holds the host's database files."""
        self.new_uuid = uuid_source(f"{name} {self.world.seed}")
        self.warnings: deque[Warned] = deque(maxlen=KEPT_WARNINGS)
        """The latest warnings and errors in the logs of the host's daemons."""
        self.started: list[LabDaemon[Any]] = []
        """Every daemon that has run on this host, in the order of their first starts."""
        self.databases = Databases(self, vswitch)
        self.ovn_controller = OvnController(self, self.databases)
        self.vswitchd = Vswitchd(self, self.devices, underlay, self.address, self.ovn_controller.ring)
        self.other_daemons: dict[str, LabDaemon[Any]] = {}
        """Daemons that only some hosts run, such as ovn-ic."""
        self.uplink = self._connect_uplink(uplink)
        self.start()
        # Set the external ids that ovs-ctl sets on a real host.
        external_ids = {"hostname": name, "rundir": "/var/run/openvswitch", "system-id": uuid_source(name, SYSTEM_ID)()}
        self.ovs.transact([Insert(vswitch.OpenvSwitch, {"external_ids": external_ids})])

    def _connect_uplink(self, name: str) -> Guest:
        """Connect the host to the underlay, with its address."""
        device = self.devices.plug(name, self.underlay.lan)
        device.mtu = JUMBO
        device.stack.routing.assign(IPv4Interface((self.address, 24)))
        self.underlay.nodes[self.address] = self
        self.underlay.uplinks.append(device)
        self.underlay.hosts.append((self.devices, self))
        return device

    @property
    def ovs(self) -> Database:
        return self.databases.named(vswitch.SCHEMA)

    @property
    def switch(self) -> Switch:
        return self.vswitchd.switch

    @property
    def agent(self) -> Controller:
        return self.ovn_controller.machine

    @property
    def taps(self) -> list[Callable[[str, bytes], None]]:
        """Callbacks for every frame that ovs-vswitchd sends to a device."""
        return self.vswitchd.taps

    @property
    def sb(self) -> Store:
        """ovn-controller's view of the southbound database."""
        return self.agent.sb.store

    @property
    def daemons(self) -> dict[str, LabDaemon[Any]]:
        """All daemons except the database servers, by name and in start order, whether running or not."""
        northd = {"ovn-northd": self.central.ovn_northd} if self.central else {}
        return {**northd, "ovs-vswitchd": self.vswitchd, "ovn-controller": self.ovn_controller, **self.other_daemons}

    def stop(self, daemon: str = "") -> None:
        """Stop the whole host, as by a power cut, or kill one of its daemons.

        Files and the guests' settings are kept.
        """
        for each in reversed(self._chosen(daemon)):
            each.stop(abruptly=not daemon)
        if not daemon:
            self._set_power(on=False)

    def start(self, daemon: str = "") -> None:
        """Start the stopped host or daemon again."""
        if not daemon:
            self.power_on()
        for each in self._chosen(daemon):
            each.start()

    def power_on(self) -> None:
        """Switch the host on, without starting its daemons."""
        self._set_power(on=True)

    def _set_power(self, *, on: bool) -> None:
        if on != self.running:
            self.running = on
            for device in self.guests.values():
                device.link.up = on

    def _chosen(self, name: str) -> list[LabDaemon[Any]]:
        if name and name not in self.daemons:
            raise Mistake(f"{name}: not a daemon of {self.name}; its daemons are {', '.join(self.daemons)}")
        return (
            [self.daemons[name]]
            if name
            else [each for each in (*self.servers, *self.daemons.values()) if each.host is self]
        )

    def dial(self, process: LabLoop, remote: Remote, name: str, user: StreamUser) -> LabStream:
        """Open a stream for one of this host's daemons.

        Over SSL, the server sees the chassis name as the certificate's name.
        """
        server, way = self._find(remote)
        stream = LabStream(process, way, name, user)
        peer = "unix" if remote.file else f"{remote.scheme}:{IPv4Address(self.address)}"
        certified = self.ovn_controller.settings.get("system-id", "") if remote.scheme == "ssl" else ""
        server.listeners[basename(remote.file) or remote.port].connect(stream, peer, certified)
        return stream

    def switch_session(self, process: LabLoop) -> BridgeSession:
        """ovn-controller's session with a bridge."""
        return BridgeSession(process, self.vswitchd)

    def announce_listener(self) -> None:
        """Make the daemons of all hosts retry their database connections at once, because a server has
        begun to listen.
        """
        for _, node in self.underlay.hosts:
            node.connect_southbound()

    def connect_southbound(self) -> None:
        """Make ovn-controller and this host's other daemons retry their database connections at once."""
        for daemon in self.daemons.values():
            if daemon.running:
                daemon.process.retry()

    def server(self, remotes: str) -> Databases | None:
        """The first reachable server in a list of `unix:FILE` or `tcp:HOST:PORT` remotes.

        Certificates are not checked.
        """
        for remote in remotes.replace(" ", "").split(","):
            with suppress(RemoteError):
                return self._find(parse_remote(remote))[0]
        return None

    def _find(self, remote: Remote) -> tuple[Databases, Way]:
        """The server that listens at a remote, and the path to it. Raises `RemoteError` if there is none."""
        way = Way(self.world, latency=self.underlay.latency)
        if remote.passive:
            raise RemoteError(REFUSED)
        if remote.file:
            server = next((each for each in self.servers if basename(remote.file) in each.listeners), None)
        elif (address := self._resolve(remote.host)).is_loopback:
            server = self.listening(remote.port)
        else:
            way = replace(way, is_open=partial(self.underlay.connects, self.address, int(address), remote.port))
            node = self.underlay.endpoint(int(address))
            if node is None or not way.is_open():
                raise RemoteError(NO_ROUTE)
            server = node.listening(remote.port)
        if server is None:
            raise RemoteError(MISSING if remote.file else REFUSED)
        return server, way

    def _resolve(self, host: str) -> IPv4Address:
        try:
            return IPv4Address(
                next(iter(hosts(self.shell.files.texts.get("/etc/hosts", ""), host)), host)
                if host[:1].isalpha()
                else host
            )
        except ValueError:
            raise RemoteError(NO_ROUTE) from None

    def reach(self, remotes: str, database: str = "") -> Databases:
        """Like `server`, but raises `Unreachable` if no server is found, or if the server does not serve `database`."""
        found = self.server(remotes)
        if found is None or (database and database not in found.server.databases):
            raise Unreachable(remotes.partition(",")[0], MISSING if remotes.startswith("unix:") else REFUSED)
        return found

    def connect(self, target: Target) -> LabClient:
        """Open a database session for a command-line tool."""
        return self.reach(target.remotes).connect(target.remotes, self.time_limit(target.timeout_s))

    def time_limit(self, timeout_s: float) -> float:
        """The shorter of a tool's `--timeout` and the limit of timeout(1); 0 if it has neither."""
        return min(filter(None, (timeout_s, self.shell.jobs.limit_s)), default=0)

    def receive_datagram(self, remote: int, local: int, port: int, payload: bytes) -> None:
        """Pass a tunnel datagram from the underlay to this node's ovs-vswitchd."""
        self.devices.see_tunneled(port, payload, outwards=False)
        self.vswitchd.receive(None, Datagram(remote, local, IPV4, port, payload))

    @property
    def servers(self) -> list[Databases]:
        """The database servers that run on this host."""
        return [*([self.central.databases] if self.central else []), self.databases]

    def listening(self, port: int) -> Databases | None:
        """The server that listens on a TCP port."""
        return next((each for each in self.servers if self.running and port in each.listeners), None)

    def tcp_ports(self) -> list[int]:
        """The TCP ports on which database servers listen."""
        return [port for each in self.servers for port in each.listeners if isinstance(port, int)]

    def inject(self, device: str, frame: bytes) -> None:
        """Pass a frame to ovs-vswitchd as if the interface `device` had received it."""
        self.vswitchd.receive(device, frame)
