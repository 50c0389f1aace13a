"""Builds the physical networks, routers and machines of a cloud's copy from the model of the outside."""

from __future__ import annotations

from collections.abc import Sequence

from pyovn.diagnostics.model.endpoints.lookup import INTERNET
from pyovn.diagnostics.model.network.outside_model import Interface, Outside, Router
from pyovn.lab.guest.packets import Address
from pyovn.lab.lan import Lan
from pyovn.lab.names import is_name
from pyovn.lab.network import Network
from pyovn.lab.switches import USUAL_LENGTH, rows_of
from pyovn.packet.address_objects import as_address, as_interface
from pyovn.schemas import sb
from pyovn.topology.names import OUTSIDE

INTERNET_NAME = INTERNET.key
"""The machine that stands for the internet, and the network between it and the physical routers."""
FORWARDING = "net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1"


class PhysicalNetworks:
    def __init__(self, network: Network, outside: Outside) -> None:
        self._network = network
        self._outside = outside
        self._assumed_routes: dict[Address, Address] = {}

    def lan(self, physical_network: str) -> Lan:
        """The segment of a physical network. Networks that are bridged to each other share one."""
        name = next(
            (each.networks[0] for each in self._outside.segment if physical_network in each.networks), physical_network
        )
        return self._network.lans.get(name) or self._network.lan(name)

    def gateway_for(self, address: Address) -> Address | None:
        """The address of the physical router in the subnet of an address."""
        interface = self._interface_towards(address)
        return None if interface is None else as_interface(interface.address).ip

    def _interface_towards(self, address: Address) -> Interface | None:
        for router in self._outside.router:
            for interface in router.interfaces:
                if address in as_interface(interface.address).network:
                    return interface
        return None

    def build(self) -> None:
        """Add the routers, the machines and the internet."""
        if self._outside.router:
            self._add_internet()
        for number, router in enumerate(self._outside.router, 1):
            self._add_router(router, number)
        for machine in self._outside.machine:
            if machine.network:
                address = as_interface(machine.address).ip
                gateway = as_address(machine.gateway) if machine.gateway else self.gateway_for(address)
                gateways = [gateway] if gateway else []
                self.add_machine(
                    f"machine-{address}", (machine.network, machine.vlan), [self._with_length(address)], gateways
                )

    def _with_length(self, address: Address) -> str:
        interface = self._interface_towards(address)
        if interface is not None:
            return f"{address}/{as_interface(interface.address).network.prefixlen}"
        subnets = (
            subnet for switch in self._network.switches.values() for subnet in switch.subnets if address in subnet
        )
        return f"{address}/{next((subnet.prefixlen for subnet in subnets), USUAL_LENGTH[address.version])}"

    def _add_internet(self) -> None:
        self._network.machine(INTERNET_NAME)
        addresses = [f"{address}/{USUAL_LENGTH[as_address(address).version]}" for address in INTERNET.addresses]
        self._add_device(INTERNET_NAME, (INTERNET_NAME, 0), addresses)

    def add_to_internet(self, address: Address) -> None:
        """Let the internet answer at a further address."""
        if INTERNET_NAME in self._network.machines:
            self._network.machines[INTERNET_NAME].guests["eth0"].stack.routing.local.add(address)

    def assume_route(self, address: Address, next_hops: Sequence[Address]) -> Address | None:
        """Route an address to one of the cloud's routers, unless the model knows better. Returns the next hop of a new
        route.

        The databases do not show the routes of physical routers, so `pyovn why` makes the same assumption.
        """
        if self._interface_towards(address) is not None:
            return None
        for number, router in enumerate(self._outside.router, 1):
            subnets = [as_interface(interface.address).network for interface in router.interfaces]
            via = next(
                (hop for hop in next_hops if hop.version == address.version and any(hop in each for each in subnets)),
                None,
            )
            is_routed = any(
                route.prefix != "default" and address in as_interface(route.prefix).network for route in router.routes
            )
            if via is None or router.complete or is_routed or self._assumed_routes.get(address) == via:
                continue
            self._assumed_routes[address] = via
            prefix = f"{address}/{address.max_prefixlen}"
            self._run(self._name_of(router, number), f"ip route replace {prefix} via {via}")
            self._run(INTERNET_NAME, f"ip route replace {prefix} via {_on_internet(number)[address.version]}")
            return via
        return None

    def _name_of(self, router: Router, number: int) -> str:
        is_taken = self._network.has(router.name) and router.name not in self._network.machines
        if is_name(router.name) and not is_taken and router.name != INTERNET_NAME:
            return router.name
        return OUTSIDE if number == 1 else f"{OUTSIDE}{number}"

    def _add_router(self, router: Router, number: int) -> None:
        name = self._name_of(router, number)
        self._network.machine(name)
        self._run(name, f"sysctl -w {FORWARDING}")
        segments = dict.fromkeys((interface.network, interface.vlan) for interface in router.interfaces)
        for segment in segments:
            interfaces = [
                interface for interface in router.interfaces if (interface.network, interface.vlan) == segment
            ]
            mac = next((interface.mac for interface in interfaces if interface.mac), "")
            self._add_device(name, segment, [interface.address for interface in interfaces], mac)

        own = _on_internet(number)
        self._add_device(
            name, (INTERNET_NAME, 0), [f"{address}/{USUAL_LENGTH[version]}" for version, address in own.items()]
        )
        for address in INTERNET.addresses:
            self._run(name, f"ip route replace default via {address}")
        for route in router.routes:
            self._run(name, f"ip route replace {route.prefix} via {route.via}")
        behind = [as_interface(interface.address).network for interface in router.interfaces]
        behind += (as_interface(route.prefix).network for route in router.routes if route.prefix != "default")
        for subnet in behind:
            if subnet.prefixlen:
                self._run(INTERNET_NAME, f"ip route replace {subnet} via {own[subnet.version]}")

    def add_machine(
        self, name: str, segment: tuple[str, int], addresses: Sequence[str], gateways: Sequence[Address], mac: str = ""
    ) -> None:
        self._network.machine(name)
        self._add_device(name, segment, addresses, mac)
        for gateway in gateways:
            self._run(name, f"ip route replace default via {gateway}")

    def _add_device(self, name: str, segment: tuple[str, int], addresses: Sequence[str], mac: str = "") -> None:
        physical_network, vlan = segment
        machine = self._network.machines[name]
        device = f"eth{len(machine.devices.cards)}"
        card = machine.plug(device, self.lan(physical_network))
        if mac := mac or self._learned_mac(addresses):
            card.mac = mac
        if vlan:
            self._run(name, f"ip link add link {device} name {device}.{vlan} up type vlan id {vlan}")
            device = f"{device}.{vlan}"
        for address in addresses:
            self._run(name, f"ip addr add {address} dev {device}" + (" nodad" if ":" in address else ""))

    def _learned_mac(self, addresses: Sequence[str]) -> str:
        """The MAC address that the cloud's routers have learned for a machine, and to which they will go on sending."""
        ips = {str(as_interface(address).ip) for address in addresses}
        bindings = [row for row in rows_of(self._network.southbound(), sb.MACBinding).values() if row.ip in ips]
        return max(bindings, key=lambda row: row.timestamp).mac if bindings else ""

    def _run(self, name: str, line: str) -> None:
        """Run a command of the model's translation.

        One that fails, such as a route without a reachable next hop, has no effect.
        """
        self._network.machines[name].shell.run(line)


def _on_internet(number: int) -> dict[int, Address]:
    """The addresses that a physical router has towards the internet, by IP version."""
    return {address.version: address + number for address in map(as_address, INTERNET.addresses)}
