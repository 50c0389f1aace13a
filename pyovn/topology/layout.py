"""Connects the switches, VMs and routers of a file, and gives each port its addresses.

A port keeps the addresses that it has been assigned before. Those that the file states come next, and the remaining
ports get the lowest free ones. So with `vms = ["a", "b"]` in 10.0.0.0/24, `a` gets 10.0.0.2 and `b` 10.0.0.3. If the
list then becomes `["c", "a", "b"]`, `c` gets 10.0.0.4.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import count
from typing import NamedTuple

from pyovn.core.mistake import Mistake
from pyovn.core.number import whole_number
from pyovn.packet import address as numbers
from pyovn.packet.address_list import split_port
from pyovn.topology.addressing import (
    Address,
    Subnet,
    check_apart,
    conflict,
    mac_for,
    numbered,
    parse_address,
    parse_interface,
    parse_mac,
    parse_subnet,
    subnet_for_port,
)
from pyovn.topology.file import RouterPart, RouterPortPart, SwitchPart, Texts, Topology, VmPart, each_of
from pyovn.topology.formats import at
from pyovn.topology.names import OUTSIDE, check_name, unknown

SLAAC = "slaac"
DHCPV6 = "dhcpv6"
SLAAC_LENGTH = 64
LAST_SOURCE = 0xFFFE
"""The number of the highest address from which health checks come. IPv6 reserves the end of a subnet for anycast."""

Key = tuple[str, ...]


class Assigned(NamedTuple):
    mac: str = ""
    addresses: tuple[Address, ...] = ()


UNASSIGNED = Assigned()


class Occupant(NamedTuple):
    """A port of the database that uses an address."""

    port: str
    title: str
    is_own: bool


@dataclass
class InUse:
    """The addresses that the database has already. It is empty for a new network."""

    vms: Mapping[str, Assigned] = field(default_factory=dict)
    router_ports: Mapping[str, Assigned] = field(default_factory=dict)
    occupants: Mapping[str, Mapping[Address | str, Occupant]] = field(default_factory=dict)
    """For each switch, the users of its IP and MAC addresses."""
    check_sources: Mapping[str, Sequence[Address]] = field(default_factory=dict)
    """For each switch, the addresses from which health checks come."""
    reserved: Mapping[str, Collection[Address]] = field(default_factory=dict)
    """For each switch, the addresses that the rows of others name. A port gets one only if the file states it."""
    gateways: Mapping[str, Sequence[str]] = field(default_factory=dict)
    """For each port of a router, the gateway chassis that the file has given it, beginning with the preferred one."""


@dataclass(eq=False)
class Switch:
    name: str
    part: SwitchPart
    key: Key
    subnets: tuple[Subnet, ...]
    gateways: tuple[Address, ...]
    """The addresses of the VMs' default router."""
    vms: list[Vm] = field(default_factory=list)
    router_ports: list[RouterPort] = field(default_factory=list)
    gateway_port: RouterPort | None = None
    owners: dict[Address | str, str] = field(default_factory=dict)
    """The VM or router of the file that has each IP and MAC address."""
    occupants: Mapping[Address | str, Occupant] = field(default_factory=dict)
    """The same for the ports of the database that no key describes."""
    reserved: Collection[Address] = ()
    lowest_free: dict[tuple[Subnet, ...], int] = field(default_factory=dict)
    check_sources: dict[Subnet, Address] = field(default_factory=dict)

    @property
    def is_implied(self) -> bool:
        """Whether it exists only because a router has an `outside` address."""
        return self.key[0] == "router"

    def subnet_of(self, address: Address) -> Subnet:
        return subnet_for_port(self.name, self.subnets, address)

    def holds(self, address: Address) -> bool:
        return any(address in subnet for subnet in self.subnets)

    def gateway_in(self, subnet: Subnet) -> Address:
        stated = next((address for address in self.gateways if address in subnet), None)
        return stated or numbered(self.name, [subnet], 1)[0]

    def is_free(self, address: Address | str) -> bool:
        return address not in self.owners and address not in self.occupants and address not in self.gateways

    def can_assign(self, address: Address) -> bool:
        return self.is_free(address) and address not in self.reserved

    def claim(self, name: str, *addresses: Address | str, had: Assigned = UNASSIGNED) -> None:
        """Raise `Mistake` if another port has one of these addresses, unless the database has both already."""
        for address in addresses:
            if self.owners.setdefault(address, name) != name:
                raise conflict(address, self.owners[address], name)
            other = self.occupants.get(address)
            if other and not other.is_own and address != had.mac and address not in had.addresses:
                raise Mistake(f"{address} is in use by {other.title}; give {name} another address")

    def free_addresses(self, subnets: tuple[Subnet, ...], like: Sequence[Address]) -> tuple[Address, ...]:
        """A free address of each subnet. All have the same number, if possible that of the first address of `like`."""
        if like:
            number = int(like[0]) - int(self.subnet_of(like[0]).network_address)
            if all(0 < number < each.num_addresses - 1 and self.can_assign(each[number]) for each in subnets):
                return numbered(self.name, subnets, number)
        number = self.lowest_free.get(subnets, 2)
        while not all(map(self.can_assign, numbered(self.name, subnets, number))):
            number += 1
        self.lowest_free[subnets] = number
        return numbered(self.name, subnets, number)


@dataclass(eq=False)
class Port:
    name: str
    owner: str
    """The name of its VM or router."""
    switch: Switch
    key: Key
    had: Assigned
    mac: str = ""
    addresses: list[Address] = field(default_factory=list)
    derived: tuple[Subnet, ...] = ()
    """The subnets in which the file does not state its address."""
    optional: tuple[Subnet, ...] = ()
    """The subnets in which it keeps an address that it has, but gets no new one."""

    @property
    def text(self) -> str:
        """The MAC and IP addresses, as in the column `addresses`."""
        return " ".join([self.mac, *map(str, self.addresses)])

    @property
    def label(self) -> str:
        """The same in a fixed order."""
        return " ".join([self.mac, *sorted(map(str, self.addresses))])

    @property
    def networks(self) -> list[str]:
        return [f"{address}/{self.switch.subnet_of(address).prefixlen}" for address in self.addresses]

    def address_in(self, version: int) -> Address | None:
        return next((address for address in self.addresses if address.version == version), None)

    def take(self, addresses: Iterable[Address]) -> None:
        for address in addresses:
            self.switch.subnet_of(address)
            self.switch.claim(self.owner, address, had=self.had)
            if address not in self.addresses:
                self.addresses.append(address)


@dataclass(eq=False)
class Vm(Port):
    part: VmPart = field(default_factory=VmPart)


@dataclass(eq=False)
class RouterPort(Port):
    part: RouterPortPart = field(default_factory=RouterPortPart)

    @property
    def peer(self) -> str:
        """The name of the switch's port."""
        return self.part.peer or f"{self.switch.name}-{self.owner}"


@dataclass(eq=False)
class Router:
    name: str
    part: RouterPart
    inner_ports: list[RouterPort]
    outside: RouterPort | None

    @property
    def ports(self) -> list[RouterPort]:
        return [*self.inner_ports, self.outside] if self.outside else self.inner_ports


def addresses_in(texts: Texts) -> list[Address]:
    return list(dict.fromkeys(map(parse_address, each_of(texts))))


class Layout:
    """The constructor raises `TopologyFileError`."""

    def __init__(self, topology: Topology, in_use: InUse | None = None) -> None:
        self.topology = topology
        self._lines = topology.lines
        self.in_use = in_use or InUse()
        self.switches = {name: self._switch(name, part) for name, part in topology.switches.items()}
        self.vms = self._vms()
        self.routers = {name: self._router(name, part) for name, part in topology.routers.items()}
        self._router_ports = [port for router in self.routers.values() for port in router.ports]
        self._check_port_names()
        self._assign_addresses()

    def find_switch(self, name: str) -> Switch:
        if name not in self.switches:
            raise unknown("switch", name, self.switches, "switches")
        return self.switches[name]

    def find_vm(self, name: str) -> Vm:
        if name not in self.vms:
            raise unknown("VM", name, self.vms)
        return self.vms[name]

    def routers_of(self, switch: Switch) -> list[Router]:
        """The routers that have the switch among their `switches`."""
        ports = switch.router_ports
        return [self.routers[port.owner] for port in ports if port is not self.routers[port.owner].outside]

    def check_source(self, switch: Switch, subnet: Subnet) -> Address:
        """The address from which health checks come. It is at the end of the subnet, far from those of the VMs."""
        if subnet not in switch.check_sources:
            highest = min(subnet.num_addresses - 2, LAST_SOURCE)
            candidates = (subnet[number] for number in range(highest, 0, -1))
            source = next(filter(switch.can_assign, candidates), None)
            if source is None:
                raise Mistake(f"switch {switch.name}: {subnet} has no address left from which the checks could come")
            switch.check_sources[subnet] = source
        return switch.check_sources[subnet]

    # The parts

    def _switch(self, name: str, part: SwitchPart) -> Switch:
        with at(self._lines, "switch", name):
            check_name(name)
        with at(self._lines, "switch", name, "subnet"):
            subnets = tuple(dict.fromkeys(map(parse_subnet, each_of(part.subnet))))
        with at(self._lines, "switch", name, "ipv6"):
            _check_ipv6(part, subnets)
        with at(self._lines, "switch", name, "router"):
            return _new_switch(name, part, ("switch", name), subnets)

    def _vms(self) -> dict[str, Vm]:
        parts = self.topology.vms
        listed = [(name, on, ("switch", on, "vms")) for on, switch in self.switches.items() for name in switch.part.vms]
        listed += [(name, part.switch, ("vm", name, "switch")) for name, part in parts.items()]
        vms: dict[str, Vm] = {}
        for name, on, path in listed:
            with at(self._lines, *path):
                if name not in vms:
                    vms[name] = self._vm(name, on, ("vm", name) if name in parts else path)
                elif on not in ("", first := vms[name].switch.name):
                    raise Mistake(f"VM {name} is on switch {first} already; a VM has one port, so choose another name")
        return vms

    def _vm(self, name: str, switch_name: str, key: Key) -> Vm:
        check_name(name)
        if not switch_name:
            raise Mistake(f'VM {name} is on no switch; add switch = "NAME"')
        switch = self.find_switch(switch_name)
        part = self.topology.vms.get(name) or VmPart()
        vm = Vm(name, name, switch, key, self.in_use.vms.get(name, UNASSIGNED), part=part)
        if part.address == "":
            vm.derived = switch.subnets
        elif part.address:
            with at(self._lines, *key, "address"):
                stated = [switch.subnet_of(address) for address in addresses_in(part.address)]
            if switch.part.ipv6:
                vm.derived = tuple(each for each in switch.subnets if each.version == 6 and each not in stated)
            if isinstance(part.address, str):
                vm.optional = tuple(each for each in switch.subnets if each.version != stated[0].version)
        switch.vms.append(vm)
        return vm

    def _router(self, name: str, part: RouterPart) -> Router:
        with at(self._lines, "router", name):
            check_name(name)
            switches = [self.find_switch(each) for each in part.switches]
            for switch in switches:
                if not switch.subnets:
                    raise Mistake(
                        f"switch {switch.name} has no subnet, so router {name} has no address there; give it one"
                    )
            if each_of(part.outside):
                switches.append(self._outside_of(name, part))
            check_apart(name, [(switch.name, switch.subnets) for switch in switches])
        connected = [switch.name for switch in switches]
        for stated in part.port:
            with at(self._lines, "router", name, "port", stated):
                if stated not in connected:
                    raise unknown("connected switch", stated, connected, f"switches of router {name}")
        ports = [self._router_port(name, part, switch) for switch in switches]
        return Router(name, part, ports[: len(part.switches)], ports[-1] if each_of(part.outside) else None)

    def _router_port(self, router: str, router_part: RouterPart, switch: Switch) -> RouterPort:
        part = router_part.port.get(switch.name) or RouterPortPart()
        key = ("router", router, "port", switch.name) if switch.name in router_part.port else ("router", router)
        name = part.name or f"{router}-{switch.name}"
        port = RouterPort(name, router, switch, key, self.in_use.router_ports.get(name, UNASSIGNED), part=part)
        is_outside = switch.name not in router_part.switches
        with at(self._lines, *key):
            check_name(port.name)
            check_name(port.peer)
            if is_outside and part.address:
                raise Mistake(f"the key outside gives the addresses of router {router} on {switch.name}")
        if not is_outside and not part.address:
            port.derived = switch.subnets
        switch.router_ports.append(port)
        return port

    def _outside_of(self, router: str, part: RouterPart) -> Switch:
        """The provider network that has a router's first `outside` address, or else the switch `outside`."""
        texts = each_of(part.outside)
        first = parse_address(texts[0].partition("/")[0])
        providers = [switch for switch in self.switches.values() if switch.part.physical]
        fitting = [switch for switch in providers if switch.holds(first)]
        fitting = [switch for switch in fitting if switch.name in part.port] or fitting
        if len(fitting) > 1:
            raise Mistake(f"{first} fits several provider networks; choose one by port.{fitting[0].name} = {{}}")
        if fitting:
            return fitting[0]
        if providers or OUTSIDE in self.switches:
            subnets = ", ".join(str(subnet) for switch in providers for subnet in switch.subnets) or "none"
            raise Mistake(f"{first} is not in a subnet of a switch that has the key physical; those are {subnets}")
        subnets_outside = tuple(dict.fromkeys(parse_interface(text)[1] for text in texts))
        switch = _new_switch(OUTSIDE, SwitchPart(physical=OUTSIDE), ("router", router, "outside"), subnets_outside)
        self.switches[OUTSIDE] = switch
        return switch

    def _check_port_names(self) -> None:
        taken = set(self.vms)
        for port in self._router_ports:
            with at(self._lines, *port.key):
                for key, name in (("name", port.name), ("peer", port.peer)):
                    if name in taken:
                        raise Mistake(
                            f"two ports have the name {name}; choose another by port.{port.switch.name}.{key}"
                        )
                    taken.add(name)

    # The addresses

    def _assign_addresses(self) -> None:
        described = {*self.vms, *(port.peer for port in self._router_ports)}
        for switch in self.switches.values():
            occupants = self.in_use.occupants.get(switch.name, {})
            switch.occupants = {address: each for address, each in occupants.items() if each.port not in described}
            switch.reserved = self.in_use.reserved.get(switch.name, ())
            self._choose_gateway(switch)
        ports = [*self.vms.values(), *self._router_ports]
        for port in ports:
            _keep_addresses(port)
        for vm in self.vms.values():
            self._take_stated(vm, vm.part.address, vm.part.mac)
        for router in self.routers.values():
            self._take_addresses_of(router)
        self._reserve_further_addresses()
        for number, port in enumerate(ports):
            with at(self._lines, *port.key):
                _complete(port, number)

    def _choose_gateway(self, switch: Switch) -> None:
        """Choose the router that is the VMs' gateway. It stays the same if the file gets further routers."""
        ports = switch.router_ports
        if switch.part.physical or not ports:
            return
        stated = {}
        for port in ports:
            with at(self._lines, *port.key, "address"):
                stated[port] = addresses_in(port.part.address)
        gateways = set(switch.gateways)
        candidates = [port for port in ports if gateways.intersection(stated[port])]
        candidates += [port for port in ports if port.derived and gateways.intersection(port.had.addresses)]
        candidates += [port for port in ports if port.derived]
        if candidates:
            switch.gateway_port = candidates[0]
        elif not switch.part.router:
            switch.gateway_port = ports[0]
        if switch.gateway_port is not None:
            switch.gateway_port.derived = ()
            switch.gateways = tuple(stated[switch.gateway_port]) or switch.gateways

    def _take_stated(self, port: Port, addresses: Texts, mac: str) -> None:
        if addresses:
            with at(self._lines, *port.key, "address"):
                kept, port.addresses = port.addresses, []
                port.take([*addresses_in(addresses), *kept])
        if mac:
            with at(self._lines, *port.key, "mac"):
                port.mac = parse_mac(mac)
                port.switch.claim(port.owner, port.mac, had=port.had)

    def _take_addresses_of(self, router: Router) -> None:
        for port in router.ports:
            self._take_stated(port, port.part.address, port.part.mac)
            if port is port.switch.gateway_port and not port.part.address:
                with at(self._lines, *port.key):
                    port.take(map(port.switch.gateway_in, port.switch.subnets))
        if router.outside is None:
            return
        switch = router.outside.switch
        with at(self._lines, "router", router.name, "outside"):
            for text in each_of(router.part.outside):
                address = parse_address(text.partition("/")[0])
                subnet = switch.subnet_of(address)
                if "/" in text and not switch.is_implied and parse_subnet(text, strict=False) != subnet:
                    raise Mistake(f"switch {switch.name} has the subnet {subnet}; write {address}/{subnet.prefixlen}")
                if address in switch.gateways:
                    raise Mistake(
                        f"{address} is the address of the external machine; give router {router.name} another one"
                    )
                router.outside.take([address])

    def _reserve_further_addresses(self) -> None:
        """Keep new ports away from the addresses of floating IPs, load balancers and health checks."""
        for vm in self.vms.values():
            if vm.part.floating_ip:
                with at(self._lines, *vm.key, "floating_ip"):
                    for address in addresses_in(vm.part.floating_ip):
                        outside = self.router_for(vm, address).outside
                        assert outside is not None
                        _claim_virtual(outside.switch, f"the floating IP of {vm.name}", address)
        for name, balancer in self.topology.balancers.items():
            with at(self._lines, "balancer", name, "address"):
                for address, _ in map(parse_endpoint, each_of(balancer.address)):
                    for switch in self.switches.values():
                        if switch.holds(address) and switch.owners.get(address) not in self.routers:
                            _claim_virtual(switch, "a load balancer", address)
        if not any(balancer.check for balancer in self.topology.balancers.values()):
            return
        for switch in self.switches.values():
            for source in self.in_use.check_sources.get(switch.name, ()):
                subnet = next((subnet for subnet in switch.subnets if source in subnet), None)
                if subnet and subnet not in switch.check_sources and switch.is_free(source):
                    switch.check_sources[subnet] = source
                    switch.claim("the health checks", source)

    def router_for(self, vm: Vm, floating_ip: Address) -> Router:
        """The router that translates a floating IP."""
        version = floating_ip.version
        routers = self.routers_of(vm.switch)
        outer = [(router, router.outside) for router in routers if router.outside]
        fitting = [router for router, port in outer if port.switch.holds(floating_ip)]
        fitting += [router for router, port in outer if port.address_in(version)]
        if not fitting:
            raise Mistake(f"a floating IP needs a router on {vm.switch.name} that has an outside IPv{version} address")
        return fitting[0]


def parse_endpoint(text: str) -> tuple[Address, int]:
    """The address and the port in `IP`, `IP:PORT` or `[IP]:PORT`. The port is 0 if there is none."""
    address, port = split_port(text)
    return parse_address(address), parse_port(port) if port else 0


def parse_port(text: str) -> int:
    number = whole_number(text, 0)
    if not 0 < number <= 0xFFFF:
        raise Mistake(f'"{text}" is not a port from 1 to 65535')
    return number


def _new_switch(name: str, part: SwitchPart, key: Key, subnets: tuple[Subnet, ...]) -> Switch:
    stated = {subnet_for_port(name, subnets, address): address for address in addresses_in(part.router)}
    gateways = [stated.get(subnet) or subnet[1] for subnet in subnets if subnet in stated or subnet.num_addresses > 2]
    return Switch(name, part, key, subnets, tuple(gateways))


def _check_ipv6(part: SwitchPart, subnets: Sequence[Subnet]) -> None:
    lengths = {subnet.prefixlen for subnet in subnets if subnet.version == 6}
    if part.ipv6 not in ("", SLAAC, DHCPV6):
        raise Mistake(f'"{part.ipv6}" is not a way to give out IPv6 addresses; write "{SLAAC}" or "{DHCPV6}"')
    if part.ipv6 and not lengths:
        raise Mistake(f"{part.ipv6} needs an IPv6 subnet; add one such as fd00:1::/64")
    if part.ipv6 == SLAAC and lengths != {SLAAC_LENGTH}:
        raise Mistake(f'SLAAC works only in a /64; change the subnet, or write "{DHCPV6}"')


def _claim_virtual(switch: Switch, name: str, address: Address) -> None:
    if address in switch.gateways and switch.part.physical:
        raise Mistake(f"{address} is the address of the router of {switch.name}; choose another")
    switch.claim(name, address)


def _by_slaac(port: Port) -> list[Subnet]:
    """The subnets in which a VM forms its address from its MAC address."""
    if not isinstance(port, Vm) or port.switch.part.ipv6 != SLAAC or port.part.address == []:
        return []
    return [subnet for subnet in port.switch.subnets if subnet.version == 6]


def _keep_addresses(port: Port) -> None:
    """Give a port those of its earlier addresses that are still valid."""
    switch = port.switch
    assert isinstance(port, Vm | RouterPort)
    if port.had.mac and not port.part.mac and port.had.mac not in switch.owners:
        port.mac = port.had.mac
        switch.claim(port.owner, port.mac, had=port.had)
    for subnet in dict.fromkeys((*port.derived, *port.optional)):
        address = _kept_in(port, subnet)
        if address is not None and subnet not in _by_slaac(port):
            port.take([address])


def _kept_in(port: Port, subnet: Subnet) -> Address | None:
    for address in port.had.addresses:
        is_usable = address in subnet and address not in (subnet.network_address, subnet.broadcast_address)
        is_gateway_now = isinstance(port, RouterPort) and address in port.switch.gateways
        if is_usable and not is_gateway_now and address not in port.switch.owners:
            return address
    return None


def _complete(port: Port, number: int) -> None:
    """Assign the addresses that a port still lacks. `number` is its position in the file."""
    switch = port.switch
    by_slaac = _by_slaac(port)
    lacking = [subnet for subnet in port.derived if not any(address in subnet for address in port.addresses)]
    if numbered_subnets := tuple(subnet for subnet in lacking if subnet not in by_slaac):
        port.take(switch.free_addresses(numbered_subnets, port.addresses))
    if port.derived == switch.subnets or port.optional:
        port.addresses.sort(key=lambda address: switch.subnets.index(switch.subnet_of(address)))
    if not port.mac:
        first = numbers.parse_mac(mac_for(port.addresses, number))
        assert first is not None
        free = filter(switch.is_free, map(numbers.format_mac, count(first, 1 << 32)))
        port.mac = next(mac for mac in free if not any(each in switch.reserved for each in _formed(mac, by_slaac)))
        switch.claim(port.owner, port.mac)
    if by_slaac:
        port.take(_formed(port.mac, by_slaac))


def _formed(mac: str, subnets: Sequence[Subnet]) -> list[Address]:
    """The addresses that SLAAC forms from a MAC address."""
    interface_id = numbers.link_local(numbers.parse_mac(mac) or 0) % 2**SLAAC_LENGTH
    return [subnet[interface_id] for subnet in subnets]
