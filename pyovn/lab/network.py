"""A network of nodes in one process: the lab's main class."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from math import isfinite
from pathlib import Path
from typing import TYPE_CHECKING

from pyovn.core.arguments import seconds_of
from pyovn.core.mistake import Mistake, Refused
from pyovn.lab.catching_up import CatchingUp, obstacle_of
from pyovn.lab.central import Central
from pyovn.lab.compute import Compute
from pyovn.lab.frames import CapturedFrames
from pyovn.lab.guest import Guest
from pyovn.lab.guest.routing import FROM_LAB
from pyovn.lab.lan import Lan
from pyovn.lab.link import Link, change
from pyovn.lab.machine import Machine
from pyovn.lab.node import Node
from pyovn.lab.ovn_tools.programs import ovn_tools
from pyovn.lab.site import locked
from pyovn.lab.switches import LabSwitch, rows_of, rows_with
from pyovn.lab.underlay import UPLINK, Underlay
from pyovn.lab.unix.shell import Outcome
from pyovn.lab.vm import Vm
from pyovn.lab.vm_state import check_movable, discard, forget_connections, hand_over
from pyovn.lab.world import LATEST_S, World
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.row import Table
from pyovn.schemas import nb, sb

if TYPE_CHECKING:
    from pyovn.lab.real.lab_sockets import Sockets

TUTORIALS = Path(__file__).with_name("tutorials")
ELECTION_S = 6.0
"""The time in which BFD sessions come up, and a gateway port reaches its preferred host."""


class Network(Compute):
    """A simulated network: nodes connected by an underlay, which share one simulated clock."""

    _route_settings = f" proto {FROM_LAB}"

    def __init__(self, *, seed: int = 0) -> None:
        super().__init__()
        self.world = World(seed=seed)
        self.underlay = Underlay(self.world)
        self.nodes: dict[str, Node] = {}
        self.machines: dict[str, Machine] = {}
        """Machines outside the overlay."""
        self.lans: dict[str, Lan] = {}
        self._catching_up = CatchingUp(self.world)
        self._clock_offset_s = 0.0

    @property
    def now(self) -> float:
        """The simulated seconds since the network was created."""
        return self.world.now

    @property
    def time_of_day(self) -> float:
        """The Unix time of the hosts' wall clocks, unless `date` has set one of them.

        Assigning to it moves all these clocks by the same amount, as NTP does. Timers are not affected.
        """
        return self.now + self._clock_offset_s

    @time_of_day.setter
    def time_of_day(self, seconds: float) -> None:
        seconds = seconds_of(seconds)
        if not (seconds >= 0 and seconds - self.now <= LATEST_S):
            raise Mistake(f"time_of_day must be a Unix time from 0 to {LATEST_S:.0f}, not {seconds}")
        with self.lock:
            step_s = seconds - self.time_of_day
            self._clock_offset_s += step_s
            for machine in (*self.nodes.values(), *self.machines.values()):
                machine.shell.clock_offset_s += step_s

    def node(
        self, name: str, address: str, *, central: bool = False, shared: bool = False, uplink: str = UPLINK
    ) -> Node:
        """Add a node.

        With `central`, it runs the OVN databases and ovn-northd of its availability zone. With `shared`, a central node
        also serves the interconnection databases. `uplink` names the underlay device, which gets `address`.
        """
        node = self.nodes[name] = Node(name, address, self.underlay, uplink=uplink)
        node.shell.clock_offset_s = self._clock_offset_s
        if central:
            node.central = Central(node, shared=shared)
        self.addresses[name] = address
        node.shell.programs |= ovn_tools(node)
        for other in self.nodes.values():
            for here, there in dict.fromkeys([(node, other), (other, node)]):
                here.shell.files.write("/etc/hosts", f"{self.addresses[there.name]} {there.name}\n", append=True)
        return node

    def machine(self, name: str) -> Machine:
        """Add a machine outside the overlay."""
        machine = self.machines[name] = Machine(name, self.world)
        machine.shell.clock_offset_s = self._clock_offset_s
        return machine

    def lan(self, name: str, *ends: tuple[str, str]) -> Lan:
        """Add a physical network that connects devices, each given as (host, device)."""
        lan = self.lans[name] = Lan(self.world)
        for host, device in ends:
            self.host(host).plug(device, lan)
        return lan

    def host(self, name: str) -> Node | Machine:
        """A node or machine by its name."""
        return self.nodes.get(name) or self.machines[name]

    def sh(self, host: str, line: str) -> Outcome:
        """Run a command line on a host, or in a VM."""
        if host not in self.nodes:
            machine = self.find(host)
            if machine.host in self.stopped:
                return Outcome(err=f"host {machine.host} is off\n", status=1)
            if not machine.is_running:
                return Outcome(err=f"{machine.name} is stopped\n", status=1)
            host = machine.name
            self.prepare(host, line)
        host, line = self.where(host, line)
        if host in self.nodes and not self.nodes[host].running:
            return Outcome(err=f"host {host} is off\n", status=1)
        with self.lock:
            return self.host(host).shell.run(line)

    def read_file(self, host: str, path: str) -> bytes:
        """The contents of a file on a host. Raises `FileError` if the file does not exist."""
        return self.host(host).shell.files.read_bytes(path)

    def wait(self, seconds: float) -> None:
        """Advance simulated time. Between calls to the network, simulated time stands still."""
        if not isfinite(seconds_of(seconds)):
            raise Mistake(f"a wait of {seconds} seconds would never end")
        with self.lock:
            self.world.run(seconds)

    @locked
    def catch_up(self) -> None:
        """Wait until the hosts that can answer have applied the latest change. This writes no row."""
        with self._waiting():
            self._catching_up.wait(self.nodes.values())

    @contextmanager
    def _waiting(self) -> Iterator[None]:
        """Add the duration of the block to `waited_s`, once even if such blocks are nested."""
        began = self.now
        waited_s = self.waited_s
        try:
            yield
        finally:
            self.waited_s = waited_s + self.now - began

    @locked
    def sync(self) -> bool:
        """Increment `nb_cfg`, and wait for the hosts that can answer. Returns whether every host has confirmed it."""
        self.catch_up()
        central = self.nodes[self.hosts()[0]].central
        if central is None or not central.databases.is_responsive:
            return False
        rows = rows_of(central.nb, nb.NBGlobal)
        goal = max((row.nb_cfg for row in rows.values()), default=0) + 1
        if self.sh(self.hosts()[0], f"ovn-nbctl set NB_Global . nb_cfg={goal}").status:
            return False
        self.catch_up()
        return all(min(row.sb_cfg, row.hv_cfg) >= goal for row in rows.values())

    def hosts(self) -> Sequence[str]:
        """The nodes' names, the central one first."""
        return sorted(self.nodes, key=lambda name: self.nodes[name].central is None)

    def shells(self) -> Sequence[str]:
        """The names of all hosts and physical machines."""
        return [*self.hosts(), *self.machines]

    @locked
    def _stop_host(self, host: str, daemon: str) -> None:
        self.check_host(host)
        node = self.nodes[host]
        node.stop(daemon)
        self._note_stopped()
        if not daemon:
            for vm in self.vms_on(host):
                forget_connections(node, vm.namespace)

    @locked
    def _start_host(self, host: str, daemon: str) -> None:
        self.check_host(host)
        node = self.nodes[host]
        node.start(daemon)
        self._note_stopped()
        if not daemon:
            # On a host that was off when its lab was resumed, no commit has ended ovn-controller's wait yet.
            node.ovn_controller.release()
            # ovn-controller would claim or release ports by the interfaces that the host had before.
            was_frozen = node.ovn_controller.process.loop.is_frozen
            node.ovn_controller.freeze()
            self._update_interfaces(host)
            node.ovn_controller.freeze(frozen=was_frozen)

    def _note_stopped(self) -> None:
        self.stopped = {name for name, node in self.nodes.items() if not node.running}

    def obstacle_on(self, host: str) -> str:
        return obstacle_of(self.nodes[host]) if host in self.nodes else ""

    def host_setting(self, host: str, key: str) -> str:
        self.check_host(host)
        return self.nodes[host].ovn_controller.settings.get(key, "")

    def _discard(self, host: str, namespace: str) -> None:
        discard(self.nodes[host], namespace)
        super()._discard(host, namespace)

    def _check_movable(self, vms: Sequence[Vm]) -> None:
        check_movable(self.nodes[vms[0].host], vms)

    def _hand_over(self, vms: Sequence[Vm]) -> None:
        hand_over(vms, self.nodes[vms[0].host], self.nodes[vms[0].target])

    def device(self, name: str) -> Guest:
        """The device of a VM or a physical machine, or that of a node in the underlay."""
        machine = self.find(name)
        if name in self.nodes:
            return self.nodes[name].uplink
        self.check_running(machine)
        devices = self.host(machine.host).devices
        for device in (devices.find(machine.device, machine.namespace), *devices.within(machine.namespace)):
            if device is not None:
                return device
        raise Mistake(f"{name} no longer has a network device" if name in self.vms else f"{name} has no network device")

    def _physical(self, name: str) -> Vm:
        machine = super()._physical(name)
        devices = [self.nodes[name].uplink] if name in self.nodes else self.machines[name].devices.within("")
        # A machine on a VLAN has its addresses on a device above its card.
        devices.sort(key=lambda device: bool(device.vlans))
        if devices:
            machine.device = devices[0].name
            machine.mac = devices[0].mac
            own = (interface.ip for device in devices for interface in device.stack.routing.addresses)
            machine.addresses = tuple(address for address in own if not address.is_link_local) or machine.addresses
        return machine

    def _obtain_lease(self, vm: Vm) -> None:
        with self._waiting():
            super()._obtain_lease(vm)
        # A relayed DHCP server may give an address that the port does not list.
        client = vm.guest.stack.leases.v4
        leased = client.address if client else None
        if leased is not None and leased.ip not in vm.addresses:
            vm.addresses = (leased.ip, *vm.addresses)

    def _central(self) -> Central:
        central = self.nodes[self.hosts()[0]].central if self.nodes else None
        if central is None:
            raise Refused("the network has no central node yet; add one with node(NAME, ADDRESS, central=True)")
        return central

    def northbound(self) -> Database:
        return self._central().nb

    def _has_northbound(self) -> bool:
        return any(node.central is not None for node in self.nodes.values())

    def southbound(self) -> Database:
        """The present southbound database, which must only be read."""
        return self._central().sb

    def settle(self) -> None:
        """Wait until hosts that have just started have their flows, and their gateways are elected."""
        self.sync()
        self.await_elections()

    def await_elections(self) -> None:
        """Wait until BFD has found the gateways that work, if any router has several."""
        if any(len(group.ha_chassis) > 1 for group in rows_of(self.southbound(), sb.HAChassisGroup).values()):
            self.wait(ELECTION_S)
            self.sync()

    def serving_hosts(self, router: str) -> list[str]:
        northbound = self.northbound()
        southbound = self.southbound()
        named = rows_with(northbound, nb.LogicalRouter, "name", router)
        row = named[0] if named else rows_of(northbound, nb.LogicalRouter)[router]
        names = [rows_of(northbound, nb.LogicalRouterPort)[uuid].name for uuid in row.ports]
        hosts = set()
        for name in (*names, *(f"cr-{name}" for name in names)):
            for binding in rows_with(southbound, sb.PortBinding, "logical_port", name):
                if chassis := rows_of(southbound, sb.Chassis).get(binding.chassis or ""):
                    hosts.add(self.host_of_chassis(chassis.name))
        return sorted(hosts.difference(self.stopped))

    def host_of_chassis(self, chassis: str) -> str:
        for name, node in self.nodes.items():
            settings = node.ovn_controller.settings
            if chassis in (settings.get("system-id"), settings.get("hostname")):
                return name
        return chassis

    def cable(self, name: str, *settings: str) -> Link:
        """The cable of a node, physical machine or VM.

        `settings` such as `loss=5%` or `down` are applied to it first.
        """
        return change(self.device(name).link, settings)

    def capture(self, name: str, match: str = "1") -> CapturedFrames:
        """Start capturing on the device of a node, physical machine or VM.

        Only frames that satisfy the OVN match are recorded.
        """
        return CapturedFrames(self.device(name), match)

    def rows[T: Table](self, table: type[T]) -> list[T]:
        """The rows of a table of `pyovn.schemas`, in the databases of the central node."""
        with self.lock:
            databases = [
                served.database
                for each in self.nodes[self.hosts()[0]].servers
                for served in each.server.databases.values()
            ]
            found = (database.tables[table.__table__] for database in databases if table.__table__ in database.tables)
            return [row for data in found for row in data.rows.values() if isinstance(row, table)]

    def sockets(self, directory: str | Path | None = None, *, tcp: bool = False) -> AbstractContextManager[Sockets]:
        """A context manager that opens real sockets, through which any program reaches the databases, bridges and
        daemons.

        `directory` must be new or empty, and is a temporary one by default. With `tcp`, the databases also listen on
        free ports of the loopback address. While a client is connected, simulated time passes as fast as real time.
        """
        from pyovn.lab.real.lab_sockets import open_sockets

        return open_sockets(self, directory, tcp=tcp)

    def share_databases(self, host: str) -> None:
        """Make the central node's databases available on `host` as if they were local."""
        self.nodes[host].central = self.nodes[self.hosts()[0]].central

    def guest(self, node: str, name: str, mac: str, address: str, *, port: str) -> Guest:
        """Start a VM with a device, a namespace and an address of the caller's choice, on a port that need not exist
        yet. Returns its device; `vms[name]` has the VM.
        """
        self.add_namespace(node, name)
        self.plug(node, name, mac, [address], port=port)
        guest = self.nodes[node].devices.within(name)[0]
        if name not in self.shells():
            switch = self.switch_with(port) if self._has_northbound() else LabSwitch(self.northbound, "")
            given = guest.stack.routing.addresses
            addresses = tuple(each.ip for each in given if not each.ip.is_link_local and not each.ip.is_unspecified)
            self.vms[name] = Vm(
                self, name, node, switch, guest.mac, addresses, port=port, device=name, is_routed_by_lab=False
            )
            self.vms[name].interfaces = (address,)
        return guest
