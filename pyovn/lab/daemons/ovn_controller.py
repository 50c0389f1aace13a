"""ovn-controller on a simulated host: its sessions with the bridge and the southbound database that the host's database names."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from pyovn.controller.controller import Controller
from pyovn.controller.facts import Process
from pyovn.lab.daemons.channel import RungChannel
from pyovn.lab.daemons.ovs_vswitchd import Vswitchd
from pyovn.lab.daemons.remote_store import RemoteStore
from pyovn.lab.databases import Databases
from pyovn.openflow.connection import channel_pair
from pyovn.openflow.message import Message
from pyovn.openflow.message_registry import encode
from pyovn.openflow.versions import OF15
from pyovn.schemas import vswitch

PROBE_S = 5.0
"""The interval at which connections are checked and retried. Two failed checks end a connection."""
SOUTHBOUND = "OVN_Southbound"

Find = Callable[[str], Databases | None]
"""The server at `unix:FILE` or `tcp:ADDRESS:PORT`, as seen from the host."""


class OvnController:
    """The agent. It starts with the host, and does nothing until `ovn-remote` is configured."""

    def __init__(self, process: Process, vswitchd: Vswitchd, find: Find) -> None:
        self.process, self.vswitchd, self.world = process, vswitchd, vswitchd.world
        self._find = find
        self.snoopers: dict[object, tuple[str, Callable[[bytes], None]]] = {}
        """The receivers of `ovs-ofctl snoop`, each with its bridge; they get copies of the OpenFlow session with that bridge."""
        self.running = False

    def start(self) -> None:
        """Start the daemon."""
        self.sb = RemoteStore()
        databases = self.vswitchd.databases
        database = self._database = databases.named(vswitch.SCHEMA)
        self._connected_to = ""
        self._missed = 0
        self._spoken_to = ""
        """The bridge of the latest session."""
        self._agent_end, self._switch_end = channel_pair()
        self._agent_end.close()
        store = databases.local(database, self.ring)
        channel = RungChannel(self._agent_end, lambda: self.vswitchd.ring(), self._copy)
        self.machine = Controller(self.sb, store, channel, self.process, lambda: int(self.world.now * 1000))
        self._ring: Callable[[], None] | None = None
        self._close = partial(databases.release, store)
        self.running = True

    def stop(self) -> None:
        """End the daemon, as if killed: its flows and rows stay."""
        if self.running:
            self.running = False
            self.world.leave(self.machine)
            self._agent_end.close()
            self.sb.break_off()
            self._close()

    def leave(self) -> None:
        """Remove the host from the network, and end."""
        if self.running and self.sb.check():
            self.machine.leave()
            self.ring()
            self.world.run_until(lambda: self.machine.left, self.world.now + 2 * PROBE_S)
        self.stop()

    def ring(self) -> None:
        """Wake the machine, if it runs."""
        if self.running and self._ring is not None:
            self._ring()

    def follow(self) -> None:
        """Connect to the configured bridge and database, if they exist."""
        if not self.running:
            return
        self.connect_southbound()
        bridge = self._settings().get("ovn-bridge", "br-int")
        if bridge != self._spoken_to or not self.vswitchd.running:
            self._agent_end.close()
        if self.vswitchd.running and not self._agent_end.connected and bridge in self.vswitchd.switch.ofproto.bridges:
            self._spoken_to = bridge
            self._agent_end.join(self._switch_end)
            self.vswitchd.switch.attach(bridge, RungChannel(self._switch_end, self.ring, self._copy))
            self.ring()

    def _copy(self, message: Message, xid: int) -> None:
        for bridge, hear in self.snoopers.values():
            if bridge == self._spoken_to:
                hear(encode(message, OF15, xid))

    def bridge_closed(self, bridge: str) -> None:
        """A bridge is gone."""
        if self.running and bridge == self._spoken_to:
            self._agent_end.close()

    def connect_southbound(self) -> None:
        """Connect to `ovn-remote`; if the server does not listen yet or cannot be reached, later."""
        remote = self._settings().get("ovn-remote", "")
        if not self.running or not (remote or self._connected_to) or (remote == self._connected_to and self.sb.check()):
            return
        if self._ring is None:
            self._ring = self.world.join(self.machine, lambda effects: None)
            self.world.after(PROBE_S, partial(self._probe, self.machine))
        if remote != self._connected_to:
            self.sb.break_off()
            self._connected_to = ""
        server = self._find(remote)
        if server is not None and SOUTHBOUND in server.server.databases:
            local = server.local(server.server.databases[SOUTHBOUND].database, self.ring)
            self.sb.connect(local, lambda: self._find(remote) is server, partial(server.release, local))
            self._connected_to, self._missed = remote, 0
            self.ring()

    def _probe(self, machine: Controller) -> None:
        """Check the connection; after two failed checks it counts as lost."""
        if machine is not self.machine or not self.running:
            return
        if self.sb.connected and not self.sb.check():
            self._missed += 1
            if self._missed == 2:
                self.sb.give_up()
                self.ring()
        self.connect_southbound()
        self.world.after(PROBE_S, partial(self._probe, machine))

    def _settings(self) -> dict[str, str]:
        rows = self._database.tables["Open_vSwitch"].rows.values()
        return next((row.external_ids for row in rows if isinstance(row, vswitch.OpenvSwitch)), {})
