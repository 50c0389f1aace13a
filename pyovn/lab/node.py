"""A simulated host: Open_vSwitch database, switch, agent, guests and a shell. The host and its daemons can be stopped."""

from __future__ import annotations

from collections.abc import Callable
from ipaddress import IPv4Address, IPv4Interface
from posixpath import basename
from typing import Any

from pyovn.cli.client import Target, Unreachable
from pyovn.controller.controller import Controller
from pyovn.controller.facts import Process
from pyovn.lab.central import Central
from pyovn.lab.daemons.database_daemon import DatabaseDaemon
from pyovn.lab.daemons.ovn_controller import OvnController
from pyovn.lab.daemons.ovs_vswitchd import Vswitchd
from pyovn.lab.databases import OVSDB_PORT, Databases, LabClient
from pyovn.lab.guest.guest import Guest
from pyovn.lab.guest.resolver import hosts
from pyovn.lab.machine import Machine
from pyovn.lab.mistake import Mistake
from pyovn.lab.underlay import JUMBO, UPLINK, Underlay
from pyovn.number import whole_number
from pyovn.ovsdb.operation import Insert
from pyovn.ovsdb.store import Store
from pyovn.packet.ethernet import mac_text
from pyovn.schemas import ic_nb, ic_sb, nb, sb, vswitch
from pyovn.vswitch.effects import Datagram
from pyovn.vswitch.switch import Switch

IPV4 = 4
SOCKETS = {"ovnnb_db.sock": nb.SCHEMA, "ovnsb_db.sock": sb.SCHEMA, "ovn_ic_nb_db.sock": ic_nb.SCHEMA, "ovn_ic_sb_db.sock": ic_sb.SCHEMA}
"""The database at each socket of a central node."""
REFUSED, MISSING = "Connection refused", "No such file or directory"

Daemon = Vswitchd | OvnController | DatabaseDaemon[Any]


class Node(Machine):
    """A host; also the central node if `central` is given."""

    def __init__(self, name: str, address: str, underlay: Underlay, central: Central | None = None, *, uplink: str = UPLINK) -> None:
        super().__init__(name, underlay.world)
        self.address = int(IPv4Address(address))
        self.underlay = underlay
        self.central = central
        self.running = True
        self.uplink = self._connect_uplink(uplink)
        self.databases = Databases(self.world, name)
        self.ovs = self.databases.add(vswitch)
        # As the system's start script does.
        external_ids = {"hostname": name, "rundir": "/var/run/openvswitch", "system-id": self.databases.new_uuid()}
        self.ovs.transact([Insert(vswitch.OpenvSwitch, {"external_ids": external_ids})])
        self.vswitchd = Vswitchd(self.devices, self.databases, underlay, self.address, self._bridge_changed)
        process = Process("", name, 0, mac_text(0x0200_0000_0000 | self.address))
        self.ovn_controller = OvnController(process, self.vswitchd, self.server)
        self.other_daemons: dict[str, DatabaseDaemon[Any]] = {}
        """Daemons that only some hosts run, such as ovn-ic."""
        self.vswitchd.start()
        self.ovn_controller.start()
        self.ovs.listeners.append(lambda committed: self.ovn_controller.follow())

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
    def switch(self) -> Switch:
        """The switch."""
        return self.vswitchd.switch

    @property
    def agent(self) -> Controller:
        """The agent."""
        return self.ovn_controller.machine

    @property
    def taps(self) -> list[Callable[[str, bytes], None]]:
        """Functions that see every frame the switch sends to a device."""
        return self.vswitchd.taps

    @property
    def sb(self) -> Store:
        """The agent's view of the southbound database."""
        return self.ovn_controller.sb

    def agent_bell(self) -> None:
        """Wake the agent after a change from outside."""
        self.ovn_controller.ring()

    def switch_bell(self) -> None:
        """Wake the switch after a change from outside."""
        self.vswitchd.ring()

    # Stopping and starting

    @property
    def daemons(self) -> dict[str, Daemon]:
        """The daemons by name, running or not, in the order in which they start."""
        northd = {"ovn-northd": self.central.ovn_northd} if self.central else {}
        return {**northd, "ovs-vswitchd": self.vswitchd, "ovn-controller": self.ovn_controller, **self.other_daemons}

    def stop(self, daemon: str = "") -> None:
        """Stop the whole host, as by a power cut, or kill one of its daemons. What is stored stays, and so do the guests' settings."""
        for each in reversed(self._chosen(daemon)):
            each.stop()
        self.ovn_controller.follow()
        if not daemon:
            self._set_power(on=False)

    def start(self, daemon: str = "") -> None:
        """Start what `stop` has stopped."""
        if not daemon:
            self._set_power(on=True)
        for each in self._chosen(daemon):
            if not each.running:
                each.start()
        self.ovn_controller.follow()

    def _set_power(self, *, on: bool) -> None:
        if on != self.running:
            self.running = on
            for device in self.guests.values():
                device.link.up = on

    def _chosen(self, name: str) -> list[Daemon]:
        if name and name not in self.daemons:
            raise Mistake(f"{name}: not a daemon of {self.name}; there are {', '.join(self.daemons)}")
        return [daemon for key, daemon in self.daemons.items() if name in ("", key)]

    # Connections

    def _bridge_changed(self, bridge: str, is_open: bool) -> None:
        if is_open:
            self.ovn_controller.follow()
        else:
            self.ovn_controller.bridge_closed(bridge)

    def connect_southbound(self) -> None:
        """Let the agent retry its connection after a server started to listen."""
        self.ovn_controller.connect_southbound()

    def server(self, remotes: str) -> Databases | None:
        """The first reachable server in a list of `unix:FILE` or `tcp:HOST:PORT` remotes. Certificates are not checked."""
        return next(filter(None, map(self._server, remotes.replace(" ", "").split(","))), None)

    def _server(self, remote: str) -> Databases | None:
        kind, _, rest = remote.partition(":")
        if kind == "unix":
            if basename(rest) == "db.sock":
                return self.databases
            return next((each for each in self.servers if SOCKETS.get(basename(rest)) in each.server.databases), None)
        host, _, port = rest.partition(":")
        try:
            found = IPv4Address(next(iter(hosts(self.shell.files.texts.get("/etc/hosts", ""), host)), host) if host[:1].isalpha() else host)
        except ValueError:
            return None
        if kind not in ("tcp", "ssl"):
            return None
        number = whole_number(port, OVSDB_PORT)
        return self.listening(number) if found.is_loopback else self.underlay.server(self.address, int(found), number)

    def reach(self, remotes: str, database: str = "") -> Databases:
        """Like `server`, but the server must have the database, if one is named; `Unreachable` if there is none."""
        found = self.server(remotes)
        if found is None or (database and database not in found.server.databases):
            raise Unreachable(remotes.partition(",")[0], MISSING if remotes.startswith("unix:") else REFUSED)
        return found

    def connect(self, target: Target) -> LabClient:
        """Open a session for a command line."""
        return self.reach(target.remotes).connect(target.remotes)

    def receive_datagram(self, remote: int, local: int, port: int, payload: bytes) -> None:
        """Receive a datagram for this node's switch."""
        self.devices.see_tunneled(port, payload, outwards=False)
        self.vswitchd.receive(None, Datagram(remote, local, IPV4, port, payload))

    @property
    def servers(self) -> list[Databases]:
        """The database servers here."""
        return [*([self.central.databases] if self.central else []), self.databases]

    def listening(self, port: int) -> Databases | None:
        """The server that listens on a TCP port."""
        return next((each for each in self.servers if self.running and port in each.tcp_ports()), None)

    def tcp_ports(self) -> list[int]:
        """Where databases listen."""
        return [port for each in self.servers for port in each.tcp_ports()]

    def inject(self, device: str, frame: bytes) -> None:
        """Send a frame to the switch as if it came from behind a device."""
        self.vswitchd.receive(device, frame)
