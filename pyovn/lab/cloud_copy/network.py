"""The network of a cloud's copy, in which hosts, tenants and VMs start when a command first needs them."""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Callable, Iterable, Iterator, Sequence, Set
from contextlib import contextmanager, suppress
from functools import partial
from ipaddress import IPv4Address

from pyovn.catalogue.hosts import runs_pyovn
from pyovn.core.arguments import text_of
from pyovn.core.mistake import Failed, Mistake
from pyovn.diagnostics.model.database.fetch import fetch_in
from pyovn.diagnostics.model.endpoints.directory import directory_of
from pyovn.diagnostics.model.endpoints.lookup import resolve
from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.diagnostics.model.network.outside_model import Outside
from pyovn.diagnostics.model.network.view import ReadNetwork, bridge_mappings, segment_of
from pyovn.lab.cloud import binding, interfaces_of, listed
from pyovn.lab.cloud_copy.disturbing import HOST_TOOLS, may_cut_off_databases, may_disturb
from pyovn.lab.cloud_copy.guests import entries_of, give_lease, is_first_lease_valid
from pyovn.lab.cloud_copy.hiding import HidingReplica
from pyovn.lab.cloud_copy.layout import MACHINE_TYPES, Layout, offline_backends
from pyovn.lab.cloud_copy.physical import INTERNET_NAME, PhysicalNetworks
from pyovn.lab.compute import REQUESTED_CHASSIS
from pyovn.lab.guest.packets import Address
from pyovn.lab.link import Link
from pyovn.lab.names import device_name, is_name
from pyovn.lab.network import Network
from pyovn.lab.node import Node
from pyovn.lab.saved.file import SavedGuest
from pyovn.lab.site import locked
from pyovn.lab.switches import LabSwitch, addresses_of, parse_entry, rows_of, rows_with
from pyovn.lab.underlay import UPLINK
from pyovn.lab.unix.shell import Outcome, Program
from pyovn.lab.vm import Vm
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.engine.database import Committed
from pyovn.ovsdb.operation import Update, by_uuid
from pyovn.packet.address_objects import as_address, as_interface
from pyovn.schemas import nb, sb, vswitch
from pyovn.schemas.sb_settings import ChassisConfig
from pyovn.topology.addressing import Subnet, mac_for

CENTRAL_ADDRESS = IPv4Address("198.18.0.1")
"""The central node's address on the underlay. Hosts without an IPv4 tunnel address get the following ones."""
SOUTHBOUND_PORT = 16642
"""The port to which the hosts connect. The cloud's own Connection rows may demand certificates or roles."""
ECHOED_SETTINGS = (
    ChassisConfig.ovn_bridge_mappings,
    ChassisConfig.ovn_chassis_mac_mappings,
    ChassisConfig.ovn_cms_options,
)

_PLACEHOLDER = re.compile("idle[0-9a-f]{10}")
_MAYBE_ADDRESS = re.compile(r"\d+\.\d+\.\d+\.\d+|[0-9a-fA-F]*:[0-9a-fA-F:]*:[0-9a-fA-F]*")

HEALTH_CHECK_S = 60
"""The longest wait for the health checks of a backend that has just started, in simulated time."""


def _gateway_settings(chassis: sb.Chassis) -> dict[str, str]:
    """A copy's gateways yield only where the real ones do. Upstream's ovn-controller never does."""
    stated = chassis.other_config if runs_pyovn(chassis) else {}
    flags = (ChassisConfig.ovn_uplink_failover, ChassisConfig.ovn_copy_connections)
    settings: dict[str, str] = {key: stated.get(key, "false") for key in flags}
    settings[ChassisConfig.ovn_uplink_probe] = ChassisConfig.ovn_uplink_probe(stated)
    return settings


class CloudCopy(Network):
    """A `Network` whose southbound database has more hosts and bound ports than have started.

    Call `begin` once the central node runs.
    """

    def __init__(self, outside: Outside, *, seed: int = 0) -> None:
        super().__init__(seed=seed)
        self.outside = outside
        self._notes: list[str] = []
        self.progress: Callable[[str], None] = lambda text: None
        self.dormant_hosts: dict[str, str] = {}
        """The UUID of the Chassis row of each host that has not started."""
        self.dormant_datapaths: set[str] = set()
        self._known_groups: tuple[int, set[str]] = (0, set())
        """The result of `_dormant_groups`, with the number of dormant datapaths for which it holds."""
        self._physical_networks = PhysicalNetworks(self, outside)
        self._port_names: dict[str, str] = {}
        """The name of the VM of each of the cloud's ports."""
        self._ports_by_name: dict[str, str] = {}
        self.dead_backends: set[tuple[str, str, int]] = set()
        """The backends that were offline when the copy was made. Their VMs start without these servers."""
        self.homes: dict[str, str] = {}
        """For each port whose VM has not started, the VM's host."""
        self.first_settings: dict[str, SavedGuest] = {}
        """For each port whose VM has not booted, the VM's settings at the time when the copy was made."""
        self._have_ports_changed = True
        self._read: ReadNetwork | None = None
        self._is_at_work = False

    def node(
        self, name: str, address: str, *, central: bool = False, shared: bool = False, uplink: str = UPLINK
    ) -> Node:
        node = super().node(name, address, central=central, shared=shared, uplink=uplink)
        if node.central is not None:
            node.central.databases.words.append(f"--remote=ptcp:{SOUTHBOUND_PORT}")
            node.central.databases.watchers.append(self._on_commit)
        else:
            # The tools on a host need both databases, and this port serves both.
            remote = f"tcp:{CENTRAL_ADDRESS}:{SOUTHBOUND_PORT}"
            node.shell.run(f"export OVN_NB_DB={remote} OVN_SB_DB={remote}")
        for tool in HOST_TOOLS:
            node.shell.programs[tool] = self._starting_dependents(name, tool, node.shell.programs[tool])
        node.ovn_controller.make_replica = partial(HidingReplica, self.dormant_datapaths, self._dormant_groups)
        node.ovn_controller.stop()
        node.ovn_controller.start()
        return node

    def adopt(self, outside: Outside) -> None:
        """Replace the model of the outside, before `begin`."""
        self.outside = outside
        self._physical_networks = PhysicalNetworks(self, outside)

    def settle(self) -> None:
        # While a saved copy is loading, its dormant hosts must be known before anybody waits for them.
        if self._read is None:
            self._find_dormant_hosts()
        super().settle()

    def read_placement(self) -> None:
        """Learn from the southbound database where the cloud's VMs are, and which backends are dead."""
        self._find_dormant_hosts()
        self.dead_backends = offline_backends(self.southbound())
        started = {vm.port for vm in self.vms.values()}
        for name, port in self._layout().ports.items():
            if port.type == "" and name not in started and self.is_host(host := self.host_of_port(port)):
                self.homes[name] = host

    def begin(self) -> None:
        """Learn the cloud's hosts and names from the databases, and build its physical networks unless they
        were saved.
        """
        self._find_dormant_hosts()
        self._read = self.read_databases()
        ports = [port.logical_port for port in self._layout().ports.values() if port.type in MACHINE_TYPES]
        directory = directory_of(self._read)
        taken = {*self.nodes, *self.dormant_hosts}
        for port in ports:
            shown = directory.shown_for(nb.LogicalSwitchPort, port)
            name = port if shown in taken else shown
            self._port_names[port] = name if is_name(name) else port
            self._ports_by_name |= {port: port, name: port}
        if not self.machines:
            self._physical_networks.build()
        for row in rows_of(self.northbound(), nb.LogicalSwitchPort).values():
            if row.name in self.homes and row.name not in self.first_settings:
                self.first_settings[row.name] = self._settings_of(row)
        layout = self._layout()
        for vm in self.running_vms():
            self._serve_as_backend(layout, vm)

    def read_databases(self) -> ReadNetwork:
        """The diagnostics' view of the copy's databases."""
        stores = Local(self.northbound()), Local(self.southbound())
        for store in stores:
            store.close()
        return ReadNetwork(*map(fetch_in, stores), outside=self.outside)

    def _find_dormant_hosts(self) -> None:
        started = {node.ovn_controller.settings.get("system-id") for node in self.nodes.values()}
        self.dormant_hosts.clear()
        for chassis in sorted(
            rows_of(self.southbound(), sb.Chassis).values(), key=lambda row: (row.hostname, row.name)
        ):
            is_foreign = ChassisConfig.is_remote(chassis.other_config) or ChassisConfig.is_vtep(chassis.other_config)
            if not is_foreign and chassis.name not in started:
                is_usable = is_name(chassis.hostname) and chassis.hostname not in (*self.nodes, *self.dormant_hosts)
                self.dormant_hosts[chassis.hostname if is_usable else chassis.name] = chassis.uuid
        self._acknowledge()

    def _dormant_groups(self) -> set[str]:
        """The HA chassis groups whose ports all belong to tenants that have not started."""
        count, groups = self._known_groups
        if count != len(self.dormant_datapaths):
            ports = [port for port in rows_of(self.southbound(), sb.PortBinding).values() if port.ha_chassis_group]
            groups = {port.ha_chassis_group or "" for port in ports}
            groups -= {port.ha_chassis_group for port in ports if port.datapath not in self.dormant_datapaths}
            self._known_groups = len(self.dormant_datapaths), groups
        return groups

    def _layout(self) -> Layout:
        return Layout(self.northbound(), self.southbound())

    # Standing in for the hosts that have not started

    def _on_commit(self, committed: Committed) -> None:
        if self.dormant_hosts and any(change.table is sb.SBGlobal for change in committed.changes):
            self.world.after(0, self._acknowledge)
        if any(map(_changes_requested_chassis, committed.changes)):
            self._have_ports_changed = True

    def _acknowledge(self) -> None:
        """Report the present `nb_cfg` for the dormant hosts, so that `--wait=hv` ends."""
        central = self.nodes[self.hosts()[0]].central
        assert central is not None
        if not central.databases.running:
            return
        dormant = set(self.dormant_hosts.values())
        nb_cfg = max((row.nb_cfg for row in rows_of(central.sb, sb.SBGlobal).values()), default=0)
        behind = [
            row
            for row in rows_of(central.sb, sb.ChassisPrivate).values()
            if row.chassis in dormant and row.nb_cfg != nb_cfg
        ]
        if behind:
            report = {"nb_cfg": nb_cfg, "nb_cfg_timestamp": int(self.time_of_day * 1000)}
            central.sb.transact([Update(sb.ChassisPrivate, by_uuid(row.uuid), report) for row in behind])
            central.databases.ring()

    # Names

    def names(self) -> list[str]:
        return list(dict.fromkeys([*super().names(), *self.dormant_hosts, *self._port_names.values()]))

    @locked
    def has(self, name: str) -> bool:
        try:
            return super().has(name) or name in self.dormant_hosts or bool(self._port_named(name))
        except Mistake:
            return True

    def _port_named(self, name: str) -> str:
        """The cloud's port that a name means; empty if there is none. Raises `Mistake` if the name is ambiguous."""
        if name in self._ports_by_name or self._read is None or not is_name(name):
            return self._ports_by_name.get(name, "")
        try:
            found = resolve(self._read, name)
        except Unclear as error:
            raise Mistake(str(error)) from None
        return found.port.name if found and found.port and found.port.name in self._port_names else ""

    @locked
    def find(self, name: str) -> Vm:
        if name in self.dormant_hosts:
            self.check_host(name)
        elif not super().has(name) and (port := self._port_named(name)):
            return self._machine_of(port)
        return super().find(name)

    @locked
    def check_host(self, name: str) -> None:
        if text_of(name, "the name of a host") in self.dormant_hosts:
            self._start(hosts=[name])
        elif name not in self.addresses:
            raise Mistake(f"there is no host {name}; the hosts are {listed([*self.hosts(), *self.dormant_hosts])}")

    def is_host(self, name: str) -> bool:
        return super().is_host(name) or name in self.dormant_hosts

    def hosts_for_vms(self) -> Sequence[str]:
        return [*self.hosts()[1:], *self.dormant_hosts] or self.hosts()

    def host_of_chassis(self, chassis: str) -> str:
        rows = rows_of(self.southbound(), sb.Chassis)
        for name, uuid in self.dormant_hosts.items():
            if uuid in rows and chassis in (rows[uuid].name, rows[uuid].hostname):
                return name
        return super().host_of_chassis(chassis)

    def host_of_port(self, port: sb.PortBinding) -> str:
        """The host to which a port is bound; empty if it is not bound."""
        chassis = rows_of(self.southbound(), sb.Chassis).get(port.chassis or "")
        return self.host_of_chassis(chassis.name) if chassis else ""

    @locked
    def dormant_vms(self) -> list[tuple[str, str, LabSwitch]]:
        self._follow_ports()
        names = [name for name in self._layout().ports if name in self.homes]
        return [(self._port_names.get(name, name), self.homes[name], self.switch_with(name)) for name in names]

    @locked
    def unbound_vms(self) -> list[str]:
        ports = self._layout().ports
        started = {vm.port for vm in self.vms.values()}
        deleted = [name for name in self.homes if name not in ports]
        homeless = [name for name, port in ports.items() if port.type == "" and name not in self.homes]
        return [
            self._port_names[name] for name in (*deleted, *homeless) if name in self._port_names and name not in started
        ]

    def take_notes(self) -> list[str]:
        notes = self._notes
        self._notes = []
        return notes

    def word_for_why(self, name: str) -> str:
        """Start a named VM, because the gateways that have started report the other hosts as dead.

        `pyovn why` knows the cloud's names.
        """
        with suppress(Mistake):
            word = super().word_for_why(name)
            if name == INTERNET_NAME or self._port_named(name):
                return name
            return word
        return name

    # Starting on demand

    @contextmanager
    def _at_work(self) -> Iterator[None]:
        """Within the block, command lines are the lab's own, and start nothing."""
        was_at_work = self._is_at_work
        self._is_at_work = True
        try:
            yield
        finally:
            self._is_at_work = was_at_work

    @locked
    def prepare(self, sender: str, text: str) -> None:
        if self._is_at_work:
            return
        self._start_readdressed()
        addresses = []
        for word in _MAYBE_ADDRESS.findall(text):
            with suppress(ValueError):
                addresses.append(as_address(word))
        layout = self._layout()
        vm = self.vms.get(sender)
        tenant = layout.tenant_of(self._datapaths_of(layout, vm.port, vm.switch)) if vm else set()
        self._start(datapaths=tenant)
        for address in dict.fromkeys(addresses):
            routers, ports = layout.receivers(address, tenant)
            self._start(datapaths=routers)
            for port in ports:
                # A port that has no machine in the cloud has none here either.
                with suppress(Mistake):
                    self._machine_of(port.logical_port)
            reached = routers | {port.datapath for port in ports}
            if reached and not reached & tenant and address in layout.sources_for(address, layout.tenant_of(reached)):
                self._assume_route(address, layout.entrances_of(reached))
            if layout.is_known(address):
                continue
            if address.is_global:
                self._physical_networks.add_to_internet(address)
            if vm is not None:
                self._assume_routes_back(
                    layout, tenant, [own for own in vm.addresses if own.version == address.version]
                )

    def _start_readdressed(self) -> None:
        """Start the VMs whose addresses their ports no longer show, because no packet could ask for them."""
        for row in list(rows_of(self.northbound(), nb.LogicalSwitchPort).values()):
            settings = self.first_settings.get(row.name)
            if settings is not None and settings.entries != entries_of(row):
                with suppress(Mistake):
                    self._machine_of(row.name)

    def _assume_routes_back(self, layout: Layout, tenant: set[str], senders: Iterable[Address]) -> None:
        for sender in senders:
            for source in layout.sources_for(sender, tenant):
                self._assume_route(source, layout.entrances_of(tenant))

    def _assume_route(self, address: Address, next_hops: Sequence[Address]) -> None:
        if via := self._physical_networks.assume_route(address, next_hops):
            self._notes.append(
                f"the copy assumes that the physical router routes {address} via {via}; --outside can state its routes"
            )

    def _datapaths_of(self, layout: Layout, port: str, switch: LabSwitch) -> set[str]:
        """The datapaths of a port's switch, and of the routers that are its gateways."""
        if port not in layout.ports:
            return set()
        datapath = layout.ports[port].datapath
        gateways = (self.gateway_in(switch, subnet) for subnet in switch.subnets)
        return {datapath, *layout.routers_at(datapath, filter(None, gateways))}

    def gateway_in(self, switch: LabSwitch, subnet: Subnet) -> Address | None:
        physical = self._physical_networks.gateway_for(subnet[0]) if switch.physical_network else None
        return physical or super().gateway_in(switch, subnet)

    def _machine_of(self, name: str) -> Vm:
        """The machine that has one of the cloud's ports. It starts if it has not yet."""
        for vm in self.vms.values():
            if vm.port == name:
                return vm
        self._follow_ports()
        layout = self._layout()
        port = layout.ports.get(name)
        shown = self._port_names.get(name, name)
        if port is None:
            raise Mistake(f"the port of {shown} has been deleted")
        if port.type == "virtual":
            if not port.virtual_parent:
                raise Mistake(f"{shown} is a virtual port, and no VM has its address")
            return self._machine_of(port.virtual_parent)
        if port.type == "external":
            return self._external_machine(layout, port, shown)
        host = self.homes.get(name, "")
        if not self.is_host(host):
            raise Mistake(
                f"{shown} is not bound to a host of this cloud; `vm NAME port={name}` starts a VM on its port"
            )
        vm_name = shown if is_name(shown) else device_name(name)
        if port.parent_port:
            host = self._machine_of(port.parent_port).host
        vm = self._vm_before_boot(vm_name, name, host)
        # A VM cannot start while its host is off. Until then it has addresses, but is not among the `vms`.
        if host not in self.stopped:
            with self._waiting():
                self._start_vm(layout, vm)
        return vm

    def _vm_before_boot(self, name: str, port: str, host: str) -> Vm:
        settings = self.first_settings.get(port) or self._settings_of(self.find_port(port))
        addresses = tuple(as_interface(interface).ip for interface in settings.interfaces)
        mac = settings.mac or mac_for(addresses, len(self.vms))
        vm = Vm(self, name, host, self.switch_with(port), mac, addresses, port, device_name(name))
        vm.uses_dhcp = settings.dhcp is not None
        vm.interfaces = tuple(settings.interfaces)
        return vm

    def _settings_of(self, port: nb.LogicalSwitchPort) -> SavedGuest:
        switch = self.switch_with(port.name)
        mac, addresses = addresses_of(port)
        gateways = [str(gateway) for gateway in self._gateways_for(switch, addresses)]
        dhcp = rows_of(self.northbound(), nb.DHCPOptions).get(port.dhcpv4_options or "")
        return SavedGuest(entries_of(port), mac, interfaces_of(port, switch), gateways, dhcp.options if dhcp else None)

    def _outdated_settings(self, vm: Vm) -> SavedGuest | None:
        """The first settings of a VM that is booting, if the rows have changed since."""
        settings = self.first_settings.get(vm.port)
        return None if settings == self._settings_of(self.find_port(vm.port)) else settings

    def _vm_on_port(
        self, name: str, port: nb.LogicalSwitchPort, *, host: str, address: str, mac: str, image: str
    ) -> Vm:
        """A VM that the user starts on one of the cloud's ports has that port's present settings."""
        if port.name in self._port_names:
            self.first_settings[port.name] = self._settings_of(port)
        return super()._vm_on_port(name, port, host=host, address=address, mac=mac, image=image)

    def _power_off(self, vm: Vm) -> None:
        """A VM that was waiting for its host no longer starts on demand."""
        super()._power_off(vm)
        self.homes.pop(vm.port, None)
        self.first_settings.pop(vm.port, None)
        self.vms[vm.name] = vm

    def _discard(self, host: str, namespace: str) -> None:
        with self._at_work():
            super()._discard(host, namespace)

    @locked
    def prepare_migration(self, vm: Vm | str, host: str) -> None:
        with self._at_work():
            super().prepare_migration(vm, host)

    def _residents_of(self, host: str) -> list[Vm]:
        self._follow_ports()
        ports = self._layout().ports
        machines = [self._machine_of(port) for port, home in list(self.homes.items()) if home == host and port in ports]
        return list(dict.fromkeys([*super()._residents_of(host), *machines]))

    def _nested_in(self, parent: Vm) -> list[Vm]:
        names = [name for name, port in self._layout().ports.items() if port.parent_port == parent.port]
        machines = [self._machine_of(name) for name in names if name in self.homes]
        return list(dict.fromkeys([*super()._nested_in(parent), *machines]))

    # Faults

    def _stop_host(self, host: str, daemon: str) -> None:
        self.check_host(host)
        if daemon in ("ovn-controller", "ovs-vswitchd") or (not daemon and host == self.hosts()[0]):
            self._start_dependents_of(host, needs_databases=not daemon)
        super()._stop_host(host, daemon)

    def cable(self, name: str, *settings: str) -> Link:
        if self.is_host(name) and any(setting.startswith(("down", "loss=")) for setting in settings):
            self.check_host(name)
            self._start_dependents_of(name, needs_databases=name == self.hosts()[0])
        return super().cable(name, *settings)

    def _starting_dependents(self, host: str, tool: str, program: Program) -> Program:
        """Wrap a program of a host's shell, so that the host's VMs start before the program disturbs it."""

        def run(words: list[str], namespace: str, stdin: str) -> Outcome:
            has_begun = self._read is not None
            if has_begun and not self._is_at_work and not namespace and may_disturb(tool, words):
                needs_databases = host == self.hosts()[0] and may_cut_off_databases(tool, words)
                self._start_dependents_of(host, needs_databases=needs_databases)
            return program(words, namespace, stdin)

        return run

    def _start_dependents_of(self, host: str, *, needs_databases: bool) -> None:
        """Before a fault, start the VMs and tenants that go on running during it, but could not start during it.

        Those are a host's own, or with `needs_databases` those of all hosts.
        """
        self._follow_ports()
        layout = self._layout()
        chassis = rows_with(self.southbound(), sb.Chassis, "name", self.host_setting(host, "system-id"))
        uuids = {row.uuid for row in chassis}
        served = [each for each in self.dormant_datapaths if not uuids.isdisjoint(layout.gateways_of([each]))]
        self._start(datapaths=served)
        for port, home in list(self.homes.items()):
            if needs_databases or home == host:
                with suppress(Mistake):
                    self._machine_of(port)

    def _start_vm(self, layout: Layout, vm: Vm) -> None:
        virtual = [each for each in layout.ports.values() if each.type == "virtual" and each.virtual_parent == vm.port]
        further = [address for each in virtual for entry in each.mac for address in parse_entry(entry)[1]]
        stated = next((guest for guest in self.outside.guest if guest.port == vm.port), None)
        if stated:
            further += map(as_address, stated.addresses)
        self._check_machine_name(vm.name)
        self.check_host(vm.host)
        self._boot(vm, vm.interfaces, "")
        for address in further:
            self.must(vm.host, f"ip -n {vm.namespace} addr add {address}/{address.max_prefixlen} dev {vm.device}")
        if stated:
            for route in stated.routes:
                self.sh(vm.host, f"ip -n {vm.namespace} route replace {route.prefix} via {route.via}")

    def _external_machine(self, layout: Layout, port: sb.PortBinding, name: str) -> Vm:
        """The machine of an `external` port, such as one with SR-IOV. It is on the physical network of its switch."""
        if name not in self.machines:
            switch = self.switch_with(port.logical_port)
            localnet = next((each for each in layout.ports_on([port.datapath]) if each.type == "localnet"), None)
            if localnet is None:
                raise Mistake(f"{name} is an external port, and its switch has no physical network")
            self._start(datapaths=self._datapaths_of(layout, port.logical_port, switch))
            mac, addresses = addresses_of(self.find_port(port.logical_port))
            subnets = [switch.subnet_of(address) for address in addresses]
            interfaces = [f"{address}/{subnet.prefixlen}" for address, subnet in zip(addresses, subnets)]
            gateways = [gateway for subnet in subnets if (gateway := self.gateway_in(switch, subnet))]
            self._physical_networks.add_machine(name, segment_of(localnet), interfaces, gateways, mac)
        machine = super().find(name)
        machine.port = port.logical_port
        machine.switch = self.switch_with(port.logical_port)
        return machine

    def _boot(self, vm: Vm, interfaces: Sequence[str], image: str) -> Vm:
        self.progress(f"VM {vm.name}")
        self.sync()
        layout = self._layout()
        self._start(hosts=[vm.host], datapaths=self._datapaths_of(layout, vm.port, vm.switch), but_port=vm.port)
        with self._at_work():
            super()._boot(vm, interfaces, image)
        self.first_settings.pop(vm.port, None)
        self._serve_as_backend(layout, vm)
        self._await_health_checks(vm)
        self.progress("")
        return vm

    def _configure(self, host: str, name: str, mac: str, addresses: Sequence[str]) -> None:
        """Remove a port's placeholder only after its device is plugged, so that the port stays bound."""
        super()._configure(host, name, mac, addresses)
        for row in rows_with(self.nodes[host].ovs, vswitch.Interface, "name", name):
            if self.homes.pop(row.external_ids.get("iface-id", ""), None):
                self._update_placeholders()

    def _serve_as_backend(self, layout: Layout, vm: Vm) -> None:
        for protocol, number in self._backends_of(layout, vm):
            with suppress(Mistake):
                vm.serve(number, udp=protocol == "udp", http=True)

    def _backends_of(self, layout: Layout, vm: Vm) -> list[tuple[str, int]]:
        served = sorted(layout.served_ports(vm.addresses))
        return [
            (protocol, number) for protocol, number in served if (vm.port, protocol, number) not in self.dead_backends
        ]

    def backend_servers(self) -> set[tuple[str, str]]:
        """The servers that `begin` starts again, each as the name of its VM and a port such as `tcp/80`."""
        layout = self._layout()
        return {
            (vm.name, f"{protocol}/{number}")
            for vm in self.running_vms()
            for protocol, number in self._backends_of(layout, vm)
        }

    def _await_health_checks(self, vm: Vm) -> None:
        """Let the health checks find a backend again, which they may have missed while its host was starting."""
        for _ in range(HEALTH_CHECK_S):
            missed = offline_backends(self.southbound()) - self.dead_backends
            if all(port != vm.port for port, _, _ in missed):
                return
            self.wait(1)

    def _obtain_lease(self, vm: Vm) -> None:
        """A VM that runs in the cloud has a lease, whatever DHCP would answer now. One that reboots has to ask."""
        settings = self.first_settings.get(vm.port)
        if settings is not None and self._outdated_settings(vm) and is_first_lease_valid(settings, self.now):
            give_lease(vm.guest, settings)
            return
        try:
            super()._obtain_lease(vm)
        except Failed:
            if settings is None:
                raise
            self._notes.append(
                f"{vm.name} gets no answer from DHCP, so it has its port's addresses; see `why {vm.name} dhcp`"
            )
            give_lease(vm.guest, settings)

    def _default_gateways(self, vm: Vm) -> list[Address]:
        if vm.port in self.first_settings and (settings := self._outdated_settings(vm)):
            return [as_address(gateway) for gateway in settings.gateways]
        return super()._default_gateways(vm)

    def _start(self, *, hosts: Iterable[str] = (), datapaths: Iterable[str] = (), but_port: str = "") -> None:
        """Start some hosts, and the tenants of some datapaths with their gateways."""
        layout = self._layout()
        new_datapaths = layout.tenant_of(datapaths) & self.dormant_datapaths
        gateways = set(layout.gateways_of(new_datapaths))
        wanted = set(hosts)
        new_hosts = [name for name, uuid in self.dormant_hosts.items() if name in wanted or uuid in gateways]
        if not new_hosts and not new_datapaths:
            return

        try:
            with self._at_work():
                self._bring_up(new_hosts, new_datapaths, but_port)
        finally:
            self.progress("")

    def _bring_up(self, new_hosts: Sequence[str], new_datapaths: Set[str], but_port: str) -> None:
        for name in new_hosts:
            self.progress(f"host {name}")
            self._add_host(name)
        self._update_placeholders(starting=new_datapaths)
        self.dormant_datapaths -= new_datapaths
        for name in new_hosts:
            self.must(
                name,
                f"ovs-vsctl set open_vswitch . external_ids:ovn-remote=tcp:{CENTRAL_ADDRESS}:{SOUTHBOUND_PORT}",
            )
        for node in self.nodes.values():
            node.ovn_controller.ring()
        self.progress("flows")
        with self._waiting():
            self.settle()
            self._start_monitored(but_port)

    def _start_monitored(self, but_port: str = "") -> None:
        """Start the VMs that their hosts' health checks would otherwise take for dead."""
        layout = self._layout()
        for name in sorted(layout.monitored_ports() - {but_port}):
            port = layout.ports.get(name)
            if port and port.datapath not in self.dormant_datapaths and self.homes.get(name) in self.nodes:
                with suppress(Mistake):
                    self._machine_of(name)

    # Standing in for the VMs that have not started

    @locked
    def catch_up(self) -> None:
        self._follow_ports()
        super().catch_up()

    def _follow_ports(self) -> None:
        """Move the VMs that have not started to the hosts that their ports request."""
        if not self._have_ports_changed or self._read is None:
            return
        self._have_ports_changed = False
        for port in rows_of(self.northbound(), nb.LogicalSwitchPort).values():
            if port.name in self.homes and port.options.get(REQUESTED_CHASSIS):
                requested = self.requested_hosts(port)
                if requested and self.homes[port.name] not in requested and self.is_host(requested[0]):
                    self.homes[port.name] = requested[0]
        self._update_placeholders()

    def _update_interfaces(self, host: str) -> None:
        super()._update_interfaces(host)
        self._update_placeholders()

    def _start_host(self, host: str, daemon: str) -> None:
        super()._start_host(host, daemon)
        self._start_monitored()

    def _update_placeholders(self, starting: Set[str] = frozenset()) -> None:
        """Give each port of the started tenants an interface while its VM has not started, so that it stays bound.

        `starting` has further datapaths. A host that is off is updated when it starts.
        """
        wanted: dict[str, dict[str, sb.PortBinding]] = {name: {} for name in self.nodes}
        for name, port in self._layout().ports.items():
            is_started = port.datapath in starting or port.datapath not in self.dormant_datapaths
            if is_started and not port.parent_port and self.homes.get(name) in wanted:
                wanted[self.homes[name]][_placeholder(name)] = port
        for host, node in self.nodes.items():
            if node.databases.is_responsive:
                with self._at_work():
                    _set_placeholders(node, wanted[host])

    def _add_host(self, name: str) -> None:
        """Add a host with the settings that its Chassis row shows. It does not connect yet."""
        southbound = self.southbound()
        chassis = rows_of(southbound, sb.Chassis).get(self.dormant_hosts.pop(name))
        if chassis is None:
            raise Mistake(f"the chassis of {name} has been deleted")
        encaps = [rows_of(southbound, sb.Encap)[uuid] for uuid in chassis.encaps]
        address = self._tunnel_address(encaps)
        node = self.node(name, address)
        settings: dict[str, str] = {key: chassis.other_config.get(key, "") for key in ECHOED_SETTINGS}
        settings |= _gateway_settings(chassis)
        settings |= {
            "system-id": chassis.name,
            "hostname": chassis.hostname,
            "ovn-encap-type": ",".join(sorted({encap.type for encap in encaps})),
            "ovn-encap-ip": address,
            "ovn-transport-zones": ",".join(chassis.transport_zones),
            "ovn-is-interconn": chassis.other_config.get(ChassisConfig.is_interconn, ""),
        }
        columns = [f"external_ids:{key}={json.dumps(value)}" for key, value in settings.items() if value]
        self.must(name, shlex.join(["ovs-vsctl", "set", "open_vswitch", ".", *columns]))
        self.must(name, "ovs-vsctl add-br br-int -- set bridge br-int fail-mode=secure")
        networks_of_bridges = {bridge: network for network, bridge in reversed(bridge_mappings(chassis).items())}
        for number, (bridge, network) in enumerate(networks_of_bridges.items(), 1):
            node.plug(f"eth{number}", self._physical_networks.lan(self._cabled_network(network, chassis)))
            node.shell.call(["ovs-vsctl", "add-br", bridge, "--", "add-port", bridge, f"eth{number}"])

    def _cabled_network(self, mapped: str, chassis: sb.Chassis) -> str:
        """The physical network to which a host's bridge leads, given the name in its mapping.

        If no port uses that name, and the host lacks exactly one network, the name is taken for a typo. The cable then
        has no effect until the user corrects the mapping.
        """
        used = {segment_of(port)[0] for port in self._layout().ports.values() if port.type == "localnet"}
        lacking = used - bridge_mappings(chassis).keys()
        return lacking.pop() if mapped not in used and len(lacking) == 1 else mapped

    def _tunnel_address(self, encaps: Sequence[sb.Encap]) -> str:
        """The host's IPv4 tunnel address, or a new one, because the lab's underlay has no IPv6."""
        for encap in sorted(encaps, key=lambda each: each.ip):
            with suppress(ValueError):
                if str(IPv4Address(encap.ip)) not in self.addresses.values():
                    return encap.ip
        return str(CENTRAL_ADDRESS + len(self.nodes))


def _changes_requested_chassis(change: Change) -> bool:
    if not isinstance(change.old, nb.LogicalSwitchPort) or not isinstance(change.new, nb.LogicalSwitchPort):
        return False
    return change.old.options.get(REQUESTED_CHASSIS) != change.new.options.get(REQUESTED_CHASSIS)


def _placeholder(port: str) -> str:
    return device_name(f"/{port}").replace("vm-", "idle")


def _set_placeholders(node: Node, wanted: dict[str, sb.PortBinding]) -> None:
    """Make these the placeholders of a host, each given by its name."""
    present = {row.name for row in rows_of(node.ovs, vswitch.Interface).values() if _PLACEHOLDER.fullmatch(row.name)}
    words = []
    for name in sorted(present - wanted.keys()):
        words += ["--", "del-port", name]
    for name, port in wanted.items():
        if name not in present:
            version = port.options.get("iface-id-ver")
            settings = [f"external_ids:iface-id-ver={json.dumps(version)}"] if version else []
            words += ["--", *shlex.split(binding(name, port.logical_port, "type=internal", *settings))[1:]]
    if words:
        node.shell.call(["ovs-vsctl", *([] if node.vswitchd.is_responsive else ["--no-wait"]), *words])
