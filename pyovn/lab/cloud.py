"""Logical switches, routers and VMs. They are created with the command lines that an administrator would type, so
simulated and real hosts get the same configuration.

Switches, routers and ports are looked up in the northbound database, so the builders also work on the rows of any other
program.
"""

from __future__ import annotations

import json
import re
import shlex
from abc import abstractmethod
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from itertools import count

from pyovn.core.arguments import text_of, wrong_type
from pyovn.core.listing import some_of
from pyovn.core.mistake import Failed, Mistake, Refused
from pyovn.diagnostics.model.clouds.known import label
from pyovn.lab.guest.guest import Guest
from pyovn.lab.guest.packets import Address
from pyovn.lab.guest.routing import EVERYWHERE
from pyovn.lab.link import describe
from pyovn.lab.names import SHORT_NAME, check_name, device_name
from pyovn.lab.registry import Registry
from pyovn.lab.site import LabSite, locked
from pyovn.lab.switches import (
    LabSwitch,
    addresses_of,
    owners_of_port,
    prefix_lengths_of,
    rows_of,
    rows_with,
)
from pyovn.lab.underlay import UPLINK
from pyovn.lab.vm import Vm
from pyovn.lab.vm_command import parse_vm_command
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.row import Table
from pyovn.schemas import nb
from pyovn.topology.addressing import (
    Subnet,
    check_apart,
    mac_for,
    parse_address,
    parse_interface,
    parse_mac,
    parse_subnet,
)
from pyovn.topology.names import MAX_LISTED, OUTSIDE
from pyovn.topology.script import create_dhcp, dhcp_subnet

VM_PORT_TYPES = ("", "localport")


def listed(names: Iterable[str]) -> str:
    """Names for an error message."""
    every = list(names)
    rest = f" and {len(every) - MAX_LISTED} more" if len(every) > MAX_LISTED else ""
    return ", ".join(every[:MAX_LISTED]) + rest


def binding(device: str, port: str, *settings: str) -> str:
    """The command line that adds a device with these column settings to the integration bridge, as a logical port."""
    iface_id = f"external_ids:iface-id={json.dumps(port, ensure_ascii=False)}"
    return shlex.join(
        ["ovs-vsctl", "add-port", "br-int", device, "--", "set", "interface", device, *settings, iface_id]
    )


def interfaces_of(port: nb.LogicalSwitchPort, switch: LabSwitch) -> list[str]:
    """The addresses of a port, with their prefix lengths."""
    stated = prefix_lengths_of(port)
    return [f"{each}/{stated.get(each, switch.subnet_of(each).prefixlen)}" for each in addresses_of(port)[1]]


class Cloud(LabSite):
    """A `LabSite` that can create logical switches, routers and VMs."""

    bridge_settings = ""
    """Column settings that ovs-vsctl applies to every new bridge."""
    _route_settings = ""
    """Further text for the `ip route` command that gives a VM its default route."""

    def __init__(self) -> None:
        super().__init__()
        self.registry = Registry(self.northbound)
        self.vms: dict[str, Vm] = {}
        self._physical_routers: dict[str, Address] = {}

    @abstractmethod
    def northbound(self) -> Database:
        """The present northbound database, which must only be read."""

    @abstractmethod
    def obstacle_on(self, host: str) -> str:
        """Why a host cannot bind a port now; empty if it can."""

    def _has_northbound(self) -> bool:
        """False while a network that is built node by node has no central node."""
        return True

    # Looking things up

    @property
    @locked
    def switches(self) -> dict[str, LabSwitch]:
        """The logical switches by name."""
        if not self._has_northbound():
            return {}
        return {
            row.name or row.uuid: self.registry.switch_of(row)
            for row in rows_of(self.northbound(), nb.LogicalSwitch).values()
        }

    @property
    @locked
    def routers(self) -> dict[str, str]:
        """For each logical router, the name of its preferred gateway host, or "" if it has none."""
        if not self._has_northbound():
            return {}
        return {
            row.name or row.uuid: self._gateway_of(row) for row in rows_of(self.northbound(), nb.LogicalRouter).values()
        }

    def serving_hosts(self, router: str) -> list[str]:
        """The hosts that are a router's gateways now. Only a simulated network knows more than the preferred one."""
        return list(filter(None, [self.routers[router]]))

    def _gateway_of(self, router: nb.LogicalRouter) -> str:
        northbound = self.northbound()
        candidates: list[nb.GatewayChassis | nb.HAChassis] = []
        for port in (rows_of(northbound, nb.LogicalRouterPort)[uuid] for uuid in router.ports):
            candidates += (rows_of(northbound, nb.GatewayChassis)[uuid] for uuid in port.gateway_chassis)
            if group := rows_of(northbound, nb.HAChassisGroup).get(port.ha_chassis_group or ""):
                candidates += (rows_of(northbound, nb.HAChassis)[uuid] for uuid in group.ha_chassis)
        if not candidates:
            return self.host_of_chassis(router.options.get("chassis", ""))
        return self.host_of_chassis(max(candidates, key=lambda row: row.priority).chassis_name)

    def host_of_chassis(self, chassis: str) -> str:
        """The lab's name for the host that has this chassis name or host name."""
        return chassis

    @locked
    def find_switch(self, switch: LabSwitch | str) -> LabSwitch:
        """Look up a switch by its name, its UUID or its cloud's name for it; a `LabSwitch` is accepted too."""
        if not isinstance(switch, str) and not hasattr(switch, "uuid"):
            raise wrong_type(switch, "a switch or its name")
        name = switch if isinstance(switch, str) else switch.uuid or switch.name
        northbound = self.northbound()
        every = rows_of(northbound, nb.LogicalSwitch)
        rows = [every[name]] if name in every else rows_with(northbound, nb.LogicalSwitch, "name", name)
        rows = rows or [row for row in every.values() if label(nb.LogicalSwitch, row.external_ids) == name]
        if len(rows) > 1:
            raise Refused(
                f"{len(rows)} switches have the name {name}; "
                f"name one by its UUID: {some_of([row.uuid for row in rows])}"
            )
        if not rows:
            shown = switch if isinstance(switch, str) else switch.name
            raise Refused(f"there is no switch {shown}; the switches are {listed(self.switches) or 'none yet'}")
        return self.registry.switch_of(rows[0])

    @locked
    def find_port(self, name: str) -> nb.LogicalSwitchPort:
        """Look up a logical switch port by its name."""
        northbound = self.northbound()
        for port in rows_with(northbound, nb.LogicalSwitchPort, "name", name):
            return port
        names = [port.name for port in rows_of(northbound, nb.LogicalSwitchPort).values() if port.type in VM_PORT_TYPES]
        raise Mistake(f"there is no port {name}; the ports are {listed(names) or 'none yet'}")

    @locked
    def switch_with(self, port: str) -> LabSwitch:
        """The switch that has a port. If there is no such port, the result is a switch without a row."""
        northbound = self.northbound()
        for row in rows_with(northbound, nb.LogicalSwitchPort, "name", port):
            for switch in owners_of_port(northbound, nb.LogicalSwitch, row.uuid):
                return self.registry.switch_of(switch)
        return LabSwitch(self.northbound, "")

    def names(self) -> list[str]:
        """The names of all hosts, physical machines and VMs."""
        return [*self.shells(), *self.vms]

    def has(self, name: str) -> bool:
        """Whether `find` knows a name."""
        return name in self.vms or name in self.shells()

    def find(self, name: str) -> Vm:
        """A VM, a physical machine or a host by its name. All have the methods of a VM."""
        if name in self.vms:
            return self.vms[name]
        if name not in self.shells():
            raise Mistake(f"there is no host or VM {name}; the hosts and VMs are {listed(self.names())}")
        return self._physical(name)

    def _physical(self, name: str) -> Vm:
        """A host with its underlay device, or a physical machine with its first device."""
        no_switch = LabSwitch(self.northbound, "")
        if name in self.addresses:
            return Vm(self, name, name, no_switch, "", (parse_address(self.addresses[name]),), device=UPLINK)
        switch = self.switches.get(name) if name == OUTSIDE else None
        addresses = () if switch is None else switch.numbered(1)
        if name in self._physical_routers:
            addresses = (self._physical_routers[name],)
        return Vm(self, name, name, no_switch, "", addresses, device="eth0")

    def device(self, name: str) -> Guest:
        """The simulated device of a VM or physical machine, or a node's device on the underlay network."""
        raise Mistake(f"{name} is not simulated; run the system's tools there")

    def where(self, name: str, line: str) -> tuple[str, str]:
        """Translate a command line for a host or VM into the host to run it on, and the command line to run there."""
        vm = self.vms.get(name)
        if vm is None:
            return name, line
        self.check_running(vm)
        return vm.host, f"ip netns exec {shlex.quote(vm.namespace)} sh -c {shlex.quote(line)}"

    def check_running(self, vm: Vm) -> None:
        if not vm.is_running:
            raise Refused(f"{vm.name} is stopped; start it first")

    def prepare(self, sender: str, text: str) -> None:
        """Start the hosts and VMs that a command needs, where they start on demand.

        `text` has the addresses that it sends to.
        """

    def dormant_vms(self) -> list[tuple[str, str, LabSwitch]]:
        """The name, host and switch of each VM that starts on demand, and has not yet."""
        return []

    def unbound_vms(self) -> list[str]:
        """The names of a cloud's VMs that cannot start on demand, because their ports have no host or are deleted."""
        return []

    def take_notes(self) -> list[str]:
        """Remove and return the sentences about things that have started on demand, but differently than expected."""
        return []

    def shown_name(self, name: str) -> str:
        """The name that a cloud's user has given to a switch or router, or else its own."""
        for switch in rows_with(self.northbound(), nb.LogicalSwitch, "name", name):
            return label(nb.LogicalSwitch, switch.external_ids) or name
        for router in rows_with(self.northbound(), nb.LogicalRouter, "name", name):
            return label(nb.LogicalRouter, router.external_ids) or name
        return name

    def word_for_why(self, name: str) -> str:
        """The word by which `pyovn why` knows a machine: the port of a VM, or the address of a physical machine."""
        if not self.has(name) or self.is_host(name):
            return name
        machine = self.find(name)
        return machine.port or machine.address or name

    @locked
    def why_not(self, source: str, destination: str, traffic: str = "icmp") -> str:
        """Explain why traffic from a VM to a VM or an address is blocked: a stopped host, a faulty cable, or the answer
        of `pyovn why`. Returns "" if no reason is found.
        """
        ends = [self.find(source)]
        if self.has(destination):
            ends.append(self.find(destination))
        else:
            ends += (vm for vm in self.vms.values() if destination in map(str, vm.addresses))
        hosts = sorted({vm.host for vm in ends})
        for host in self.stopped.intersection(hosts):
            return f"host {host} is off"
        for vm in ends:
            if not vm.is_running:
                return f"{vm.name} is stopped"
        switch = ends[0].switch
        if switch.covers(destination) and destination not in re.split(r'[\s"/]', self.nbctl("show")):
            if parse_address(destination) not in switch.owners:
                return f"no port of switch {switch.name} has the address {destination}"
        cable_names = [vm.name for vm in ends] + (hosts if len(hosts) > 1 else [])
        cables = {name: self.cable(name) for name in cable_names}
        reasons = [
            f"the cable of {name} is {describe(cable)}" for name, cable in cables.items() if not cable.up or cable.loss
        ]
        question = ["pyovn", "why", "--json", self.word_for_why(source), self.word_for_why(destination), traffic]
        asked = self.sh(self.hosts()[0], shlex.join(question))
        if asked.status and asked.out:
            answer = json.loads(asked.out)
            reasons.append(answer["sentence"] if answer["certain"] else f"unknown: {answer['sentence']}")
        return "; ".join(reasons)

    def check_new_name(self, name: str, table: type[Table], remedy: str = "choose another name") -> None:
        """Raise `Mistake` unless a new switch, router or port of the lab can have this name.

        The lab's own things share one set of names. Another program's row conflicts only within its table, as in OVN.
        """
        check_name(name)
        is_own_vm = name in self.vms and self.vms[name].is_routed_by_lab
        if is_own_vm or name in self.addresses or self.registry.is_own(name):
            raise Mistake(f"{name} exists already; choose another name")
        if rows_with(self.northbound(), table, "name", name):
            raise Refused(f"{name} exists already; {remedy}")

    def _check_machine_name(self, name: str) -> None:
        check_name(name)
        if name in self.vms or name in self.shells():
            raise Mistake(f"{name} exists already; choose another name")

    def is_host(self, name: str) -> bool:
        return name in self.addresses

    def check_host(self, name: str) -> None:
        """Raise `Mistake` unless the node exists."""
        if text_of(name, "the name of a host") not in self.addresses:
            raise Mistake(f"there is no host {name}; the hosts are {listed(self.hosts())}")

    # Building

    @locked
    def switch(self, name: str, *subnets: str, dhcp: bool = False) -> LabSwitch:
        """Add a logical switch.

        Routers and VMs get addresses from its subnets. With `dhcp`, VMs obtain their IPv4 addresses by DHCP.
        """
        self.check_new_name(name, nb.LogicalSwitch)
        planned = tuple(map(parse_subnet, subnets))
        options = ""
        if dhcp:
            subnet = dhcp_subnet(name, planned)
            options = self.nbctl(*create_dhcp(subnet, subnet[1]))
        self.nbctl("ls-add", name)
        switch = self.note_switch(name, planned)
        switch.dhcp = options
        return switch

    def note_switch(self, name: str, subnets: tuple[Subnet, ...]) -> LabSwitch:
        """Remember that the lab has just created a switch for these subnets."""
        switch = LabSwitch(self.northbound, name, self.find_switch(name).uuid, subnets)
        self.registry.own_switches[switch.uuid] = switch
        return switch

    def acl(
        self, switch: LabSwitch | str, match: str, action: str, *, priority: int = 1000, direction: str = "to-lport"
    ) -> None:
        """Add an ACL to a switch."""
        self.nbctl("acl-add", self.find_switch(switch).name, direction, str(priority), match, action)

    def load_balancer(self, switch: LabSwitch | str, address: str, port: int, *backends: Vm) -> None:
        """Add a TCP load balancer to a switch.

        Connections to `address` and `port` go to the same port of the backend VMs.
        """
        version = parse_address(address).version
        name = self.find_switch(switch).name
        own = (each for vm in backends for each in vm.addresses if each.version == version)
        vip, *ends = (f"[{each}]:{port}" if version == 6 else f"{each}:{port}" for each in (address, *own))
        self.nbctl("lb-add", f"{name}-{vip}", vip, ",".join(ends), "--", "ls-lb-add", name, f"{name}-{vip}")

    @locked
    def vm(
        self,
        name: str,
        switch: LabSwitch | str = "",
        *,
        host: str = "",
        address: str = "",
        mac: str = "",
        image: str = "",
        port: str = "",
    ) -> Vm:
        """Start a VM, either on a new port of `switch` that has the VM's name, or on the existing `port`.

        A new port gets `address`, by default the next free address of each subnet. On an existing port, the VM takes
        its addresses from the port or by DHCP, unless `address` is given. `host` defaults to the port's requested
        chassis, or else to the host with the fewest VMs among those that work and reach the switch's physical network.
        With an `image`, a real network starts a container.
        """
        if port:
            return self._vm_on_port(
                name, self._port_for_vm(port, switch), host=host, address=address, mac=mac, image=image
            )
        if not switch:
            raise Mistake(f"VM {name} needs a switch, or an existing port")
        logical_switch = self.find_switch(switch)
        host = self.host_for_new_vm(name, logical_switch, host)
        # A VM keeps its addresses when its port is deleted.
        in_use = [each for vm in self.vms.values() if vm.switch == logical_switch for each in vm.addresses]
        addresses = (parse_address(address),) if address else logical_switch.free_addresses(in_use)
        logical_switch.with_length(addresses)
        mac = parse_mac(mac) if mac else mac_for(addresses, len(self.vms))
        logical_switch.check_free(name, *addresses, mac)

        dhcp = logical_switch.dhcp
        commands = ["lsp-add", logical_switch.uuid if self._is_ambiguous(logical_switch) else logical_switch.name, name]
        commands += ["--", "lsp-set-addresses", name, " ".join([mac, *map(str, addresses)])]
        if dhcp:
            commands += ["--", "lsp-set-dhcpv4-options", name, dhcp]
        self.nbctl(*commands)
        return self.boot_on_own_port(name, logical_switch, host, image=image)

    @locked
    def host_for_new_vm(self, name: str, switch: LabSwitch, host: str) -> str:
        """Check the name of a VM that will get a new port, and choose its host. `host` is the user's choice, if any."""
        self.check_new_name(name, nb.LogicalSwitchPort, f"choose another name, or start the VM on it with port={name}")
        host = self._choose_host(host, switch)
        if name in self.vms and self.vms[name].host == host:
            raise Refused(f"{name} exists already on {host}; choose another name")
        return host

    @locked
    def boot_on_own_port(self, name: str, switch: LabSwitch, host: str, *, image: str) -> Vm:
        """Start a VM on the port that the lab has just created for it."""
        port = self.find_port(name)
        mac, addresses = addresses_of(port)
        uses_dhcp = port.dhcpv4_options is not None
        vm = Vm(self, name, host, switch, mac, addresses, port=name, device=device_name(name), uses_dhcp=uses_dhcp)
        vm.owns_port = True
        return self._boot(vm, switch.with_length(addresses), image)

    def run_vm_command(self, words: Sequence[str]) -> Vm:
        """Carry out the command `vm WORD…`."""
        request = parse_vm_command(words)
        return self.vm(
            request.name, request.switch, host=request.host, address=request.address, mac=request.mac, port=request.port
        )

    def _is_ambiguous(self, switch: LabSwitch) -> bool:
        return len(rows_with(self.northbound(), nb.LogicalSwitch, "name", switch.name)) != 1

    def _loads(self) -> Counter[str]:
        """The number of VMs on each host."""
        loads = Counter(vm.host for vm in self.vms.values())
        loads.update(host for _, host, _ in self.dormant_vms())
        return loads

    def _best_host(self, switch: LabSwitch, candidates: Iterable[str], loads: Counter[str]) -> str:
        """The working candidate with the fewest VMs that has the switch's physical network; empty if there is none."""
        network = switch.physical_network
        for host in sorted(candidates, key=loads.__getitem__):
            if self.obstacle_on(host):
                continue
            if not network or network in self.bridge_mappings(host):
                return host
        return ""

    def _choose_host(self, host: str, switch: LabSwitch) -> str:
        """The host for a VM that starts. `host` is the user's choice, if any."""
        if not host:
            loads = self._loads()
            host = self._best_host(switch, self.hosts_for_vms(), loads)
            # A VM may start before its network works.
            host = host or min(self.hosts_for_vms(), key=lambda name: (name in self.stopped, loads[name]))
        self.check_host(host)
        if host in self.stopped:
            raise Refused(f"host {host} is off; start it, or choose another")
        return host

    def hosts_for_vms(self) -> Sequence[str]:
        """The hosts among which new VMs are spread."""
        return self.hosts()

    def _port_for_vm(self, name: str, switch: LabSwitch | str) -> nb.LogicalSwitchPort:
        # Wait for ovn-northd, which may have yet to assign the port's addresses.
        self.sync()
        port = self.find_port(name)
        if port.type not in VM_PORT_TYPES:
            raise Mistake(f"port {name} has the type {port.type}; a VM needs a port without a type")
        if switch and self.find_switch(switch) != self.switch_with(name):
            raise Mistake(f"port {name} is on switch {self.switch_with(name).name}; leave the switch out")
        for other in self.vms.values():
            if other.port == name and port.type != "localport":
                raise Mistake(f"port {name} has the VM {other.name} already")
        return port

    def _vm_on_port(
        self, name: str, port: nb.LogicalSwitchPort, *, host: str, address: str, mac: str, image: str
    ) -> Vm:
        self._check_machine_name(name)
        switch = self.switch_with(port.name)
        own_mac, addresses = addresses_of(port)
        interfaces = interfaces_of(port, switch)
        if address:
            addresses = (parse_address(address.partition("/")[0]),)
            subnet = parse_subnet(address, strict=False) if "/" in address else switch.subnet_of(addresses[0])
            interfaces = [f"{addresses[0]}/{subnet.prefixlen}"]
        mac = parse_mac(mac) if mac else own_mac or mac_for(addresses, len(self.vms))
        uses_dhcp = port.dhcpv4_options is not None and not address
        host = self._host_for(port, host)
        vm = Vm(self, name, host, switch, mac, addresses, port=port.name, device=device_name(name), uses_dhcp=uses_dhcp)
        return self._boot(vm, interfaces, image)

    def _host_for(self, port: nb.LogicalSwitchPort, host: str) -> str:
        """The host for the VM of an existing port. `host` is the user's choice, if any."""
        if port.parent_name:
            parent = self._parent_of(port)
            if host not in ("", parent.host):
                raise Mistake(
                    f"port {port.name} is nested in the VM {parent.name}, which is on {parent.host}; leave the host out"
                )
            return parent.host
        switch = self.switch_with(port.name)
        requested = self.requested_hosts(port)
        if not requested:
            return self._choose_host(host, switch)
        host = host or requested[0]
        if host not in requested or not self.is_host(host):
            remedy = (
                f"set its options:requested-chassis to one of {listed(self.hosts_for_vms())}, and start the VM there"
            )
            raise Mistake(f"port {port.name} can be bound only on {' or '.join(requested)}; {remedy}")
        return self._choose_host(host, switch)

    def requested_hosts(self, port: nb.LogicalSwitchPort) -> list[str]:
        """The hosts that a port's `requested-chassis` names. During a migration, the second one is the target."""
        return [self.host_of_chassis(name) for name in port.options.get("requested-chassis", "").split(",") if name]

    def _parent_of(self, port: nb.LogicalSwitchPort) -> Vm:
        for vm in self.vms.values():
            if vm.port == port.parent_name and vm.is_running:
                return vm
        raise Mistake(f"port {port.name} is nested in port {port.parent_name}; start a VM on that port first")

    def _boot(self, vm: Vm, interfaces: Sequence[str], image: str) -> Vm:
        """Create a VM's namespace and device, and configure its addresses and routes.

        DHCP replaces the IPv4 `interfaces`.
        """
        static = [interface for interface in interfaces if ":" in interface or not vm.uses_dhcp]
        lines = self._device_for(vm, self.find_port(vm.port))
        self.add_namespace(vm.host, vm.namespace, image)
        for line in lines:
            self.must(vm.host, line)
        self._configure(vm.host, vm.device, vm.mac, static)
        vm.interfaces = tuple(interfaces)
        vm.image = image
        vm.is_running = True
        self.vms[vm.name] = vm
        if vm._cable:
            self.cable(vm.name, *vm._cable)
            vm._cable = ()
        if vm.uses_dhcp:
            self._obtain_lease(vm)
        self._route(vm)
        return vm

    def _device_for(self, vm: Vm, port: nb.LogicalSwitchPort) -> list[str]:
        """The command lines that create a VM's device. That of a nested port is a VLAN on the device of its parent."""
        if port.parent_name:
            parent = self._parent_of(port)
            if not port.tag:
                raise Mistake(f"port {port.name} is nested in port {port.parent_name}, but has no tag")
            within = f"ip -n {shlex.quote(parent.namespace)} link"
            adding = f"{within} add link {shlex.quote(parent.device)} name {vm.device} type vlan id {port.tag}"
            return [adding, f"{within} set dev {vm.device} netns {vm.namespace}"]
        lines = [*self.new_device(vm.device, port.name)]
        if version := port.options.get("iface-id-ver"):
            lines.append(
                shlex.join(
                    ["ovs-vsctl", "set", "interface", vm.device, f"external_ids:iface-id-ver={json.dumps(version)}"]
                )
            )
        return lines

    def _obtain_lease(self, vm: Vm) -> None:
        self.sync()
        if self.sh(vm.host, f"ip netns exec {vm.namespace} dhclient {vm.device}").status:
            reason = self.sh(self.hosts()[0], shlex.join(["pyovn", "why", vm.port, "dhcp"])).out.partition("\n")[0]
            raise Failed(f"{vm.name} has started, but DHCP has given it no address; `pyovn why` says: {reason}")

    def add_namespace(self, host: str, name: str, image: str = "") -> None:
        self.must(host, f"ip netns add {shlex.quote(name)}")

    def plug(self, host: str, name: str, mac: str, addresses: Sequence[str], *, port: str) -> None:
        """Create the device `name` in the namespace `name`, configure it, and bind it to the logical port `port`."""
        for line in self.new_device(name, port):
            self.must(host, line)
        self._configure(host, name, mac, addresses)

    def _configure(self, host: str, name: str, mac: str, addresses: Sequence[str]) -> None:
        settings = [["link", "set", "dev", "lo", "up"], ["link", "set", "dev", name, "address", mac, "up"]]
        for address in addresses:
            flags = ["nodad"] if ":" in address else []
            settings.append(["addr", "add", address, "dev", name, *flags])
        for words in settings:
            self.must(host, shlex.join(["ip", "-n", name, *words]))

    def new_device(self, name: str, port: str) -> Sequence[str]:
        """The command lines that create a VM's device and bind it to a logical port."""
        return binding(name, port, "type=internal"), shlex.join(["ip", "link", "set", "dev", name, "netns", name])

    def _route(self, vm: Vm) -> None:
        """Give the VM default routes through its switch's router, unless DHCP does."""
        for gateway in self._default_gateways(vm):
            if gateway.version == 6 or not vm.uses_dhcp:
                self.must(vm.host, f"ip -n {vm.namespace} route replace default via {gateway}{self._route_settings}")

    def _default_gateways(self, vm: Vm) -> list[Address]:
        return self._gateways_for(vm.switch, vm.addresses)

    def _gateways_for(self, switch: LabSwitch, addresses: Iterable[Address]) -> list[Address]:
        """For each IP version, the gateway of the first address that has one."""
        gateways: dict[int, Address] = {}
        for address in addresses:
            if gateway := self.gateway_in(switch, switch.subnet_of(address)):
                gateways.setdefault(address.version, gateway)
        return [gateways[version] for version in sorted(gateways)]

    def gateway_in(self, switch: LabSwitch, subnet: Subnet) -> Address | None:
        """The default gateway for the VMs in a subnet of a switch."""
        for gateway in switch.planned_gateways:
            if gateway in subnet and (switch.physical_network or gateway in switch.owners):
                return gateway
        return switch.gateway_in(subnet)

    @locked
    def router(self, name: str, *switches: LabSwitch | str, outside: str = "", gateway: str = "") -> None:
        """Add a router between switches.

        With an `outside` address, such as 172.16.0.10/24, the router also connects to the physical network `outside`
        through the host `gateway`, with SNAT. An external machine there has the network's first address.
        """
        self.check_new_name(name, nb.LogicalRouter)
        connected = [self.find_switch(switch) for switch in switches]
        beyond = [self._outside(name, outside)] if outside else []
        self.check_host(gateway or self.hosts()[0])
        for switch in connected:
            if not switch.subnets:
                raise Mistake(f"switch {switch.name} has no subnet, so router {name} has no address there; give it one")
        check_apart(name, [(switch.name, switch.subnets) for switch in (*connected, *beyond)])
        self.nbctl("lr-add", name)
        self.registry.own_routers.add(name)
        for switch in connected:
            self._connect(name, switch, switch.numbered(1) if self._awaits_gateway(switch) else switch.free_addresses())
        for physical in beyond:
            self._leave(
                name, connected, physical, parse_address(outside.partition("/")[0]), gateway or self.hosts()[-1]
            )

    def _awaits_gateway(self, switch: LabSwitch) -> bool:
        """Whether the lab's next router becomes the gateway of a switch.

        The lab's own switches keep their first addresses for it, even if another program has added a router.
        """
        if not switch.gateways:
            return True
        is_own = switch.uuid in self.registry.own_switches and switch.name != OUTSIDE
        return is_own and switch.owners.keys().isdisjoint(switch.numbered(1))

    def _connect(self, router: str, switch: LabSwitch, addresses: tuple[Address, ...]) -> None:
        """Connect a switch to a router. The first router of a switch becomes the gateway of its VMs."""
        port = f"{router}-{switch.name}"
        mac = mac_for(addresses)
        switch.check_free(router, *addresses, mac)
        is_first = self._awaits_gateway(switch)
        self.nbctl(
            "lrp-add",
            router,
            port,
            mac,
            *switch.with_length(addresses),
            "--",
            "lsp-add-router-port",
            switch.name,
            f"{switch.name}-{router}",
            port,
        )
        if is_first:
            self.route_vms_of(switch)

    def route_vms_of(self, switch: LabSwitch) -> None:
        """Give the VMs of a switch their default routes, once it has a router."""
        for vm in self.vms.values():
            if vm.switch == switch and vm.is_routed_by_lab and vm.is_running:
                self._route(vm)

    def _outside(self, router: str, address: str) -> LabSwitch:
        """The logical switch for the physical network `outside`: the existing one, or a new `LabSwitch` that is not in
        the northbound yet.
        """
        switch = self.switches.get(OUTSIDE) or LabSwitch(
            self.northbound, OUTSIDE, planned=(parse_subnet(address, strict=False),)
        )
        own = parse_address(text_of(address, "an address").partition("/")[0])
        if own in (*switch.numbered(1), *self._physical_routers.values()):
            raise Mistake(f"{own} is the address of the external machine; give router {router} another one")
        return switch

    def _leave(
        self, router: str, switches: Sequence[LabSwitch], physical: LabSwitch, own: Address, gateway: str
    ) -> None:
        """Connect a router to the physical network, with a gateway chassis, a default route and SNAT for
        its switches.
        """
        if not physical.uuid:
            if OUTSIDE not in self.shells():
                self.connect_outside(physical.with_length(physical.numbered(1))[0])
            self.nbctl("ls-add", OUTSIDE, "--", "lsp-add-localnet-port", OUTSIDE, f"{OUTSIDE}-wire", OUTSIDE)
            physical = self.note_switch(OUTSIDE, physical.planned)
        self._connect(router, physical, (own,))
        self.nbctl("lrp-set-gateway-chassis", f"{router}-{OUTSIDE}", gateway)
        self.nbctl("lr-route-add", router, str(EVERYWHERE[own.version]), str(physical.numbered(1)[0]))
        for subnet in (subnet for switch in switches for subnet in switch.subnets if subnet.version == own.version):
            self.nbctl("lr-nat-add", router, "snat", str(own), str(subnet))

    def connect_outside(self, address: str) -> None:
        """Connect every node to the physical network `outside` through a bridge br-ex, and add an external machine with
        `address` to that network.
        """
        self._add_physical_network(OUTSIDE, (), address)

    def physical_network(self, name: str, *hosts: str, router: str = "", machine: bool = False) -> None:
        """Add a physical network, to which a `localnet` port can refer by this name.

        The hosts, by default all, get a NIC on it and a bridge that they map to the name. With a `router` address such
        as 172.24.4.1/24, a machine that has the network's name and this address is connected too. With
        `machine`, it is connected even without an address.
        """
        if not SHORT_NAME.fullmatch(text_of(name, "a name")):
            raise Mistake(f'"{name}" cannot be a name here; use up to 13 letters, digits, "-" and "_"')
        for host in hosts:
            self.check_host(host)
        if text_of(router, "an address"):
            address, _ = parse_interface(router)
            if outside := self.switches.get(OUTSIDE):
                outside.check_free(name, address)
        self._add_physical_network(name, hosts, router, has_machine=machine or bool(router))

    def add_physical_router(self, network: str, addresses: Sequence[str], vlan: int) -> None:
        """Give the machine of a physical network these addresses with prefix lengths, in a VLAN unless that is 0."""
        device = f"eth0.{vlan}" if vlan else "eth0"
        if vlan:
            self.must(network, f"ip link add link eth0 name {device} type vlan id {vlan} && ip link set {device} up")
        for address in addresses:
            self._physical_routers.setdefault(network, parse_address(address.partition("/")[0]))
            self.must(network, f"ip addr add {address} dev {device}{' nodad' if ':' in address else ''}")

    def _add_physical_network(self, name: str, hosts: Sequence[str], router: str, *, has_machine: bool = True) -> None:
        mappings = {host: self.bridge_mappings(host) for host in hosts or self.addresses}
        if any(name in mapped for mapped in mappings.values()) or (has_machine and self.has(name)):
            raise Mistake(f"{name} exists already; choose another name")
        numbers = {
            host: next(number for number in count(1) if _provider_bridge(number) not in mapped.values())
            for host, mapped in mappings.items()
        }
        ends = [(host, f"eth{number}") for host, number in numbers.items()]
        if router:
            parse_subnet(router, strict=False)
            self._physical_routers[name] = parse_address(router.partition("/")[0])
        if has_machine:
            self.machine(name)
            ends.insert(0, (name, "eth0"))
        self.lan(name, *ends)
        if router:
            self.must(name, f"ip addr add {router} dev eth0")
        for host, number in numbers.items():
            bridge = _provider_bridge(number)
            settings = self.bridge_settings and f" -- set bridge {bridge} {self.bridge_settings}"
            self.must(host, f"ovs-vsctl add-br {bridge}{settings} -- add-port {bridge} eth{number}")
            pairs = (mappings[host] | {name: bridge}).items()
            self.configure_host(host, {"ovn-bridge-mappings": ",".join(map(":".join, pairs))})

    def configure_host(self, host: str, external_ids: Mapping[str, str]) -> None:
        """Set keys in the `external_ids` of a host's switch, from which ovn-controller reads its settings."""
        self.check_host(host)
        if not isinstance(external_ids, Mapping):
            raise wrong_type(external_ids, "a dictionary of settings")
        columns = [f"external_ids:{_quoted(key)}={_quoted(value)}" for key, value in external_ids.items()]
        if columns:
            self.must(host, shlex.join(["ovs-vsctl", "set", "open_vswitch", ".", *columns]))

    def host_setting(self, host: str, key: str) -> str:
        """A value of the `external_ids` of a host's switch; empty if it is not set."""
        text = self.must(host, f"ovs-vsctl --if-exists get open_vswitch . external_ids:{key}").strip()
        return str(json.loads(text)) if text.startswith('"') else text

    def bridge_mappings(self, host: str) -> dict[str, str]:
        """The bridge of each physical network that a host reaches."""
        pairs = (pair.partition(":") for pair in self.host_setting(host, "ovn-bridge-mappings").split(","))
        return {network: bridge for network, _, bridge in pairs if bridge}


def _provider_bridge(number: int) -> str:
    return "br-ex" if number == 1 else f"br-ex{number}"


def _quoted(text: str) -> str:
    """A key or value in the syntax of `ovs-vsctl`."""
    text = text_of(text, "each key and value")
    return text if re.fullmatch(r"[\w.-]+", text, re.ASCII) else json.dumps(text, ensure_ascii=False)
