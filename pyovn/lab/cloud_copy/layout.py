"""Reads from a cloud's databases which datapaths, hosts and ports some traffic needs."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import suppress

from pyovn.lab.guest.packets import Address
from pyovn.lab.switches import parse_entry, rows_of
from pyovn.ovsdb.engine.database import Database
from pyovn.packet.address_objects import as_address, as_interface
from pyovn.schemas import nb, sb

MACHINE_TYPES = ("", "virtual", "external")
GATEWAY_TYPES = ("chassisredirect", "l3gateway", "l2gateway", "external")


def endpoint_of(text: str) -> tuple[Address, int] | None:
    """Parse a VIP or backend: an address with an optional port, which is 0 if it is absent."""
    for host, port in ((text, "0"), text.rpartition(":")[::2]):
        with suppress(ValueError):
            return as_address(host.strip().strip("[]")), int(port)
    return None


def offline_backends(southbound: Database) -> set[tuple[str, str, int]]:
    """The port, the protocol and the port number of each backend that a health check takes for dead."""
    monitors = rows_of(southbound, sb.ServiceMonitor).values()
    return {(each.logical_port, each.protocol or "tcp", each.port) for each in monitors if each.status == "offline"}


class Layout:
    """The links and addresses of a cloud at one moment.

    A *tenant* is a set of datapaths that are linked to each other, up to and including the switches that lead to
    physical networks.
    """

    def __init__(self, northbound: Database, southbound: Database) -> None:
        self._northbound = northbound
        self._southbound = southbound
        self.ports = {row.logical_port: row for row in rows_of(southbound, sb.PortBinding).values()}
        self._ports_on: dict[str, list[sb.PortBinding]] = defaultdict(list)
        self._holders: dict[Address, list[sb.PortBinding]] = defaultdict(list)
        dynamic = {row.name: row.dynamic_addresses for row in rows_of(northbound, nb.LogicalSwitchPort).values()}
        for port in self.ports.values():
            self._ports_on[port.datapath].append(port)
            for entry in (*port.mac, dynamic.get(port.logical_port) or ""):
                for address in parse_entry(entry)[1]:
                    self._holders[address].append(port)
        self._provider_switches = {port.datapath for port in self.ports.values() if port.type == "localnet"}

    def ports_on(self, datapaths: Iterable[str]) -> Iterator[sb.PortBinding]:
        for datapath in sorted(datapaths):
            yield from self._ports_on[datapath]

    def tenant_of(self, datapaths: Iterable[str]) -> set[str]:
        found = set(datapaths)
        pending = list(found - self._provider_switches)
        while pending:
            for port in self._ports_on[pending.pop()]:
                peer = self.ports.get(port.options.get("peer", ""))
                if peer is None or peer.datapath in found:
                    continue
                found.add(peer.datapath)
                if peer.datapath not in self._provider_switches:
                    pending.append(peer.datapath)
        return found

    def routers_at(self, switch: str, addresses: Iterable[Address]) -> set[str]:
        """The datapaths of the routers that have one of these addresses on a switch."""
        routers: set[str] = set()
        for address in addresses:
            for port in self._holders[address]:
                peer = self.ports.get(port.options.get("peer", ""))
                if peer is not None and peer.datapath == switch:
                    routers.add(port.datapath)
        return routers

    def entrances_of(self, datapaths: Iterable[str]) -> list[Address]:
        """The addresses that the routers of some datapaths' tenants have on the switches that lead to physical
        networks.
        """
        addresses: list[Address] = []
        for port in self.ports_on(self.tenant_of(datapaths) - self._provider_switches):
            peer = self.ports.get(port.options.get("peer", ""))
            if peer is not None and peer.datapath in self._provider_switches:
                addresses += (address for entry in port.mac for address in parse_entry(entry)[1])
        return addresses

    def sources_for(self, address: Address, tenant: set[str]) -> list[Address]:
        """The source addresses with which packets from an address may leave a tenant: those of its NAT rules, or else
        its own.
        """
        rules = rows_of(self._northbound, nb.NAT)
        routers = rows_of(self._northbound, nb.LogicalRouter).values()
        own_rules = [rules[uuid] for router in routers if self._datapath_of(router) in tenant for uuid in router.nat]
        sources = []
        for rule in own_rules:
            with suppress(ValueError):
                if rule.type != "dnat" and address in as_interface(rule.logical_ip).network:
                    sources.append(as_interface(rule.external_ip).ip)
        return sources or [address]

    def gateways_of(self, datapaths: Iterable[str]) -> list[str]:
        """The UUIDs of the chassis that serve, or stand by for, the gateway ports of some datapaths.

        One of the hosts that send to each group is included, because a gateway without a live BFD session takes itself
        for isolated.
        """
        groups = rows_of(self._southbound, sb.HAChassisGroup)
        members = rows_of(self._southbound, sb.HAChassis)
        chassis: list[str | None] = []
        for port in self.ports_on(datapaths):
            if port.type in GATEWAY_TYPES:
                chassis.append(port.chassis)
                if port.ha_chassis_group:
                    group = groups[port.ha_chassis_group]
                    gateways = [members[member].chassis for member in group.ha_chassis]
                    chassis += gateways
                    if len(gateways) > 1:
                        chassis += [sender for sender in group.ref_chassis if sender not in gateways][:1]
        return [uuid for uuid in dict.fromkeys(chassis) if uuid]

    def is_known(self, address: Address) -> bool:
        """Whether a port, a NAT rule or a load balancer has an address."""
        return bool(self._holders[address]) or any(self._translations(address))

    def receivers(self, address: Address, tenant: set[str]) -> tuple[set[str], list[sb.PortBinding]]:
        """The routers and the machines' ports that get the packets which a sender in `tenant` sends to an address."""
        routers = set()
        ports = self._reachable_holders(address, tenant)
        translations = list(self._translations(address))
        for router, inner_addresses in [each for each in translations if each[0] in tenant] or translations:
            behind = self.tenant_of([router]) if router else tenant
            routers.add(router)
            for inner in inner_addresses:
                ports += (port for port in self._holders[inner] if port.datapath in behind)
        routers |= {port.datapath for port in ports if "peer" in port.options}
        return routers - {""}, [port for port in ports if port.type in MACHINE_TYPES]

    def _reachable_holders(self, address: Address, tenant: set[str]) -> list[sb.PortBinding]:
        """The ports with an address.

        Tenants use the same private addresses, so those in the sender's tenant come first.
        """
        holders = self._holders[address]
        if own := [port for port in holders if port.datapath in tenant]:
            return own
        tenants = {frozenset(self.tenant_of([port.datapath])) for port in holders}
        return list(holders) if len(tenants) == 1 else []

    def _translations(self, address: Address) -> Iterator[tuple[str, list[Address]]]:
        """The NAT rules and load balancers for an address: each with its router's datapath, or "" on a switch, and its
        inner addresses.
        """
        backends: dict[str, list[Address]] = defaultdict(list)
        for balancer in rows_of(self._northbound, nb.LoadBalancer).values():
            for vip, members in balancer.vips.items():
                if (endpoint := endpoint_of(vip)) and endpoint[0] == address:
                    backends[balancer.uuid] += (
                        found[0] for member in members.split(",") if (found := endpoint_of(member))
                    )
        if backends:
            yield "", [inner for addresses in backends.values() for inner in addresses]

        rules = rows_of(self._northbound, nb.NAT)
        groups = rows_of(self._northbound, nb.LoadBalancerGroup)
        for router in rows_of(self._northbound, nb.LogicalRouter).values():
            matching = [rules[uuid] for uuid in router.nat if endpoint_of(rules[uuid].external_ip) == (address, 0)]
            inner = [found[0] for rule in matching if rule.type != "snat" and (found := endpoint_of(rule.logical_ip))]
            balancers = {
                *router.load_balancer,
                *(uuid for group in router.load_balancer_group for uuid in groups[group].load_balancer),
            }
            for uuid in sorted(balancers & backends.keys()):
                inner += backends[uuid]
            if (matching or inner) and (datapath := self._datapath_of(router)):
                yield datapath, inner

    def _datapath_of(self, router: nb.LogicalRouter) -> str:
        ports = rows_of(self._northbound, nb.LogicalRouterPort)
        bindings = (self.ports.get(ports[uuid].name) for uuid in router.ports)
        return next((binding.datapath for binding in bindings if binding is not None), "")

    def served_ports(self, addresses: Iterable[Address]) -> set[tuple[str, int]]:
        """The protocols and port numbers on which load balancers expect a VM to listen."""
        own = set(addresses)
        served = set()
        for balancer in rows_of(self._northbound, nb.LoadBalancer).values():
            for member in ",".join(balancer.vips.values()).split(","):
                if (endpoint := endpoint_of(member)) and endpoint[0] in own and endpoint[1]:
                    served.add((balancer.protocol or "tcp", endpoint[1]))
        return served

    def monitored_ports(self) -> set[str]:
        return {monitor.logical_port for monitor in rows_of(self._southbound, sb.ServiceMonitor).values()}
