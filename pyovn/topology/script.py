"""Turns the keys of a file into commands of `ovn-nbctl`.

`switch.web = {subnet = "10.0.1.0/24", vms = ["a"]}` becomes:

    ls-add web
    lsp-add web a -- set Logical_Switch_Port a 'addresses="02:00:0a:00:01:02 10.0.1.2"'

The commands are grouped by switch, VM and router, so that the lab can start each VM as soon as its port exists.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from decimal import Decimal

from pyovn.core.mistake import Mistake
from pyovn.topology.addressing import Address, Subnet, mac_for, parse_address, parse_subnet
from pyovn.topology.balancers import balancer_steps
from pyovn.topology.dns import dns_steps, domain_of, name_servers
from pyovn.topology.file import each_of
from pyovn.topology.formats import at
from pyovn.topology.groups import group_steps
from pyovn.topology.layout import DHCPV6, SLAAC, Layout, Router, RouterPort, Switch, Vm, addresses_in
from pyovn.topology.names import check_name, is_name, unknown
from pyovn.topology.spoofing import anti_spoofing_steps
from pyovn.topology.steps import Made, Step, add_row, quoted, settings

TUNNEL_MTU = 1442
"""The MTU that Geneve over IPv4 leaves of a physical network's 1500 bytes."""
MIN_MTU = {4: 68, 6: 1280}
MAX_MTU = 65535
MAX_VLAN = 4094
LEASE_S = 3600
GATEWAY_STEP = 10
"""The difference between the priorities of a router's gateways."""
LIMIT_PRIORITY = 1000
DEFAULT_ROUTES = {4: "0.0.0.0/0", 6: "::/0"}
ADDRESS_MODES = {SLAAC: "slaac", DHCPV6: "dhcpv6_stateful"}
KILOBITS = {"k": 1, "m": 1000, "g": 1_000_000}
_RATE = re.compile(r"([0-9]{1,10}(?:\.[0-9]{1,9})?) ?([kKmMgG])(?:bit|bit/s|bps)")


def dhcp_options(switch: str, version: int) -> Made:
    return Made(f"DHCPv{version} of {switch}")


def dhcp_subnet(switch: str, subnets: Sequence[Subnet]) -> Subnet:
    subnet = next((subnet for subnet in subnets if subnet.version == 4 and subnet.num_addresses > 2), None)
    if subnet is None:
        raise Mistake(f"switch {switch}: DHCP needs an IPv4 subnet; add one such as 10.0.0.0/24")
    return subnet


def create_dhcp(subnet: Subnet, gateway: Address, **more: str) -> tuple[str, ...]:
    """The command that creates the DHCPv4 options of a subnet."""
    options = {"server_id": str(gateway), "server_mac": mac_for([gateway]), "router": str(gateway)}
    options |= {"lease_time": str(LEASE_S), **more}
    return ("create", "DHCP_Options", *settings(cidr=str(subnet), options=options))


class Script:
    """The commands for all keys of a file. The constructor raises `TopologyFileError`.

    `tunnel_mtu` is the MTU that is announced on a switch without the key `mtu`, unless it is a provider network. With
    0, none is. `real_chassis` says whether gateways get the chassis names in `host.NAME.chassis`.
    """

    def __init__(self, layout: Layout, *, tunnel_mtu: int, real_chassis: bool) -> None:
        self.layout = layout
        self._lines = layout.topology.lines
        self._tunnel_mtu = tunnel_mtu
        self._hosts = layout.topology.host_parts if real_chassis else {}
        self.switches = {name: list(self._switch(switch)) for name, switch in layout.switches.items()}
        self.vms = {name: self._vm(vm) for name, vm in layout.vms.items()}
        self.routers = {name: list(self._router(router)) for name, router in layout.routers.items()}
        self.services = [step for vm in layout.vms.values() for step in self._services_of(vm)]
        self.services += (
            *group_steps(layout),
            *anti_spoofing_steps(layout),
            *balancer_steps(layout),
            *dns_steps(layout),
        )

    def __iter__(self) -> Iterator[Step]:
        for steps in (*self.switches.values(), self.vms.values(), *self.routers.values(), self.services):
            yield from steps

    # Switches

    def _switch(self, switch: Switch) -> Iterator[Step]:
        part = switch.part
        self._check_switch(switch)
        if part.dhcp:
            with at(self._lines, *switch.key, "dhcp"):
                words = self._dhcpv4(switch)
            yield Step((*switch.key, "dhcp"), words, dhcp_options(switch.name, 4))
        if part.ipv6 == DHCPV6:
            yield Step((*switch.key, "ipv6"), self._dhcpv6(switch), dhcp_options(switch.name, 6))
        words = ("ls-add", switch.name)
        if part.physical:
            port = part.localnet or f"{switch.name}-wire"
            words += ("--", "lsp-add-localnet-port", switch.name, port, part.physical)
            if part.vlan:
                words += ("--", "set", "Logical_Switch_Port", port, f"tag_request={part.vlan}")
        yield Step(switch.key, words)

    def _check_switch(self, switch: Switch) -> None:
        part = switch.part
        for key, name in (("physical", part.physical), ("localnet", part.localnet)):
            if name:
                with at(self._lines, *switch.key, key):
                    check_name(name)
        with at(self._lines, *switch.key, "localnet" if part.vlan is None else "vlan"):
            if not part.physical and (part.vlan is not None or part.localnet):
                raise Mistake('only a provider network can have this key; add physical = "NAME"')
            if part.vlan is not None and not 1 <= part.vlan <= MAX_VLAN:
                raise Mistake(f"a VLAN has a number from 1 to {MAX_VLAN}; leave the key out for untagged traffic")
        with at(self._lines, *switch.key, "mtu"):
            lowest = max((MIN_MTU[subnet.version] for subnet in switch.subnets), default=MIN_MTU[4])
            if part.mtu and not lowest <= part.mtu <= MAX_MTU:
                raise Mistake(f"the MTU must be from {lowest} to {MAX_MTU}, or 0 to announce none")
        with at(self._lines, *switch.key, "ipv6"):
            if part.ipv6 and not part.physical and switch.gateway_port is None:
                raise Mistake(
                    f"{part.ipv6} needs the advertisements of a router; add {switch.name} to a router's switches"
                )

    def _mtu(self, switch: Switch) -> dict[str, str]:
        mtu = switch.part.mtu
        if mtu is None and not switch.part.physical:
            mtu = self._tunnel_mtu
        return {"mtu": str(mtu)} if mtu else {}

    def _dhcpv4(self, switch: Switch) -> tuple[str, ...]:
        subnet = dhcp_subnet(switch.name, switch.subnets)
        options = self._mtu(switch) | self._dns_options(switch, 4, "domain_name")
        port = switch.gateway_port
        if port is not None and port.mac != mac_for(port.addresses):
            options["server_mac"] = port.mac
        return create_dhcp(subnet, switch.gateway_in(subnet), **options)

    def _dhcpv6(self, switch: Switch) -> tuple[str, ...]:
        subnet = next(subnet for subnet in switch.subnets if subnet.version == 6)
        server = switch.gateway_port.mac if switch.gateway_port else mac_for(switch.gateways)
        options = {"server_id": server} | self._dns_options(switch, 6, "domain_search")
        return ("create", "DHCP_Options", *settings(cidr=str(subnet), options=options))

    def _dns_options(self, switch: Switch, version: int, domain_option: str) -> dict[str, str]:
        options = {}
        if servers := name_servers(self.layout, switch, version):
            options["dns_server"] = servers[0] if len(servers) == 1 else "{" + ", ".join(servers) + "}"
        if domain := domain_of(self.layout, switch):
            options[domain_option] = quoted(domain)
        return options

    # VMs

    def _vm(self, vm: Vm) -> Step:
        switch = vm.switch
        columns = settings(addresses=vm.text)
        if switch.part.port_security if vm.part.port_security is None else vm.part.port_security:
            if not vm.addresses:
                with at(self._lines, *vm.key):
                    raise Mistake(
                        f"{vm.name} has no IP address, so port security would let it use any; "
                        f"give it one, or add vm.{vm.name}.port_security = false"
                    )
            columns += settings(port_security=vm.text)
        words = ("lsp-add", switch.name, vm.name, "--", "set", "Logical_Switch_Port", vm.name, *columns)
        for version, is_offered in ((4, switch.part.dhcp), (6, switch.part.ipv6 == DHCPV6)):
            if is_offered and vm.address_in(version):
                words += ("--", f"lsp-set-dhcpv{version}-options", vm.name, dhcp_options(switch.name, version))
        return Step(vm.key, words)

    def _services_of(self, vm: Vm) -> Iterator[Step]:
        for floating_ip in addresses_in(vm.part.floating_ip):
            key = (*vm.key, "floating_ip")
            with at(self._lines, *key):
                own = vm.address_in(floating_ip.version)
                if own is None:
                    raise Mistake(
                        f"{vm.name} has no IPv{floating_ip.version} address to which {floating_ip} could lead"
                    )
            holder = ("Logical_Router", self.layout.router_for(vm, floating_ip).name, "nat")
            yield Step(
                key, add_row(holder, "NAT", type="dnat_and_snat", external_ip=str(floating_ip), logical_ip=str(own))
            )
        for name, rate, direction, field in (
            ("limit_in", vm.part.limit_in, "to-lport", "outport"),
            ("limit_out", vm.part.limit_out, "from-lport", "inport"),
        ):
            if rate:
                with at(self._lines, *vm.key, name):
                    bandwidth = {"rate": _kilobits(rate)}
                holder = ("Logical_Switch", vm.switch.name, "qos_rules")
                match = f'{field} == "{vm.name}"'
                words = add_row(
                    holder, "QoS", direction=direction, priority=LIMIT_PRIORITY, match=match, bandwidth=bandwidth
                )
                yield Step((*vm.key, name), words)

    # Routers

    def _router(self, router: Router) -> Iterator[Step]:
        """One step for the router, one for each of its ports, and then the others."""
        key = ("router", router.name)
        yield Step(key, ("lr-add", router.name))
        for port in router.ports:
            words = ("lrp-add", router.name, port.name, port.mac, *port.networks)
            words += ("--", "lsp-add-router-port", port.switch.name, port.peer, port.name)
            yield Step(key, words + self._advertisements(port))
        with at(self._lines, *key, "gateway"):
            gateways = self._gateways(router)
        with at(self._lines, *key, "snat"):
            translations = _translations(router)
        if router.outside is not None:
            for chassis, priority in gateways.items():
                yield Step((*key, "gateway"), ("lrp-set-gateway-chassis", router.outside.name, chassis, str(priority)))
        yield from self._routes(router)
        for address, subnet in translations:
            yield Step((*key, "snat"), ("lr-nat-add", router.name, "snat", str(address), str(subnet)))

    def _advertisements(self, port: RouterPort) -> tuple[str, ...]:
        switch = port.switch
        if not switch.part.ipv6 or port is not switch.gateway_port:
            return ()
        with at(self._lines, *port.key, "address"):
            if port.address_in(6) is None:
                raise Mistake(f"router {port.owner} needs an IPv6 address on {switch.name} for its advertisements")
        options = {"address_mode": ADDRESS_MODES[switch.part.ipv6], "send_periodic": "true", **self._mtu(switch)}
        if servers := name_servers(self.layout, switch, 6):
            options["rdnss"] = servers[0]
        if domain := domain_of(self.layout, switch):
            options["dnssl"] = domain
        return ("--", "set", "Logical_Router_Port", port.name, *settings(ipv6_ra_configs=options))

    def _gateways(self, router: Router) -> dict[str, int]:
        """The priority of each gateway chassis."""
        stated = router.part.gateway
        chassis = {name: host.chassis for name, host in self._hosts.items() if host.chassis}
        if isinstance(stated, dict):
            priorities = stated
        elif isinstance(stated, list):
            priorities = {host: GATEWAY_STEP * (len(stated) - place) for place, host in enumerate(stated)}
            if len(priorities) < len(stated):
                raise Mistake("a gateway is listed twice; keep one of them")
        else:
            priorities = dict.fromkeys([stated] if stated else self._default_gateway(router, chassis), 0)
        for host in priorities:
            if "hosts" in self.layout.topology.content and host not in self.layout.topology.hosts:
                raise unknown("host", host, self.layout.topology.hosts)
            check_name(host)
        return {chassis.get(host, host): priority for host, priority in priorities.items()}

    def _default_gateway(self, router: Router, chassis: dict[str, str]) -> list[str]:
        """The host that is the router's gateway already, or else the last one."""
        hosts = self.layout.topology.hosts
        present = self.layout.in_use.gateways.get(router.outside.name, ()) if router.outside else ()
        kept = [host for name in present for host in hosts if name in (host, chassis.get(host))]
        return kept[:1] or hosts[-1:]

    def _routes(self, router: Router) -> Iterator[Step]:
        stated = set()
        for prefix, next_hops in router.part.routes.items():
            key = ("router", router.name, "routes", prefix)
            with at(self._lines, *key):
                subnet = parse_subnet(prefix)
                hops = [self._next_hop(router, subnet, text) for text in each_of(next_hops)]
            stated.add(str(subnet))
            options = ("--ecmp",) if len(hops) > 1 else ()
            for hop in hops:
                yield Step(key, (*options, "lr-route-add", router.name, str(subnet), *hop))
        if router.outside is None:
            return
        switch = router.outside.switch
        for version, prefix in DEFAULT_ROUTES.items():
            own = router.outside.address_in(version)
            if own is not None and prefix not in stated:
                with at(self._lines, "router", router.name, "outside"):
                    gateway = switch.gateway_in(switch.subnet_of(own))
                yield Step(("router", router.name, "outside"), ("lr-route-add", router.name, prefix, str(gateway)))

    def _next_hop(self, router: Router, prefix: Subnet, text: str) -> list[str]:
        """The arguments of `lr-route-add` for a next hop, which may be the name of a VM or router."""
        if text == "discard":
            return [text]
        if not is_name(text):
            address = parse_address(text)
            if address.version == 6 and address.is_link_local and router.outside is not None:
                return [str(address), router.outside.name]
            if not any(port.switch.holds(address) for port in router.ports):
                raise Mistake(
                    f"{address} is not in a subnet of router {router.name}; choose a neighbor as the next hop"
                )
            return [str(address)]
        ports = (port for own in router.ports for port in (*own.switch.vms, *own.switch.router_ports))
        neighbors = {port.owner: port for port in ports if port.owner != router.name}
        if text not in neighbors:
            raise unknown("neighbor", text, neighbors, f"neighbors of router {router.name}")
        found = neighbors[text].address_in(prefix.version)
        if found is None:
            raise Mistake(f"{text} has no IPv{prefix.version} address; give it one")
        return [str(found)]


def _translations(router: Router) -> list[tuple[Address, Subnet]]:
    """The outside address and the subnet of each SNAT rule."""
    stated = router.part.snat
    if isinstance(stated, bool):
        if not stated or router.outside is None:
            return []
        own = router.outside.addresses[0]
        subnets = [subnet for port in router.inner_ports for subnet in port.switch.subnets]
        return [(own, subnet) for subnet in subnets if subnet.version == own.version]
    translations = []
    for subnet in map(parse_subnet, each_of(stated)):
        address = router.outside.address_in(subnet.version) if router.outside else None
        if address is None:
            raise Mistake(f"SNAT for {subnet} needs an IPv{subnet.version} address in the key outside")
        translations.append((address, subnet))
    return translations


def _kilobits(rate: str) -> int:
    found = _RATE.fullmatch(rate)
    kilobits = int(Decimal(found[1]) * KILOBITS[found[2].lower()]) if found else 0
    if not 0 < kilobits < 2**32:
        raise Mistake(f'"{rate}" is not a rate such as "500 kbit/s", "10 Mbit/s" or "1 Gbit/s"')
    return kilobits
