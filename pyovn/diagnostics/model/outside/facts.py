"""The statements about the outside on which a result rests, and the names of those that the model lacks."""

from __future__ import annotations

from enum import Enum, auto
from typing import NamedTuple

from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import INTERNET, guest_addresses
from pyovn.diagnostics.model.network.addresses import address_of, is_within
from pyovn.diagnostics.model.network.outside_model import Router
from pyovn.diagnostics.model.network.view import MACHINES, ReadNetwork
from pyovn.diagnostics.model.outside.routers import (
    PhysicalRoute,
    best_routes,
    external_gateways,
    knows_all_routes,
    stated_machines,
    stated_routers,
)
from pyovn.diagnostics.model.outside.segments import Segment, ports_of_machine, segment_name


class FactKind(Enum):
    MACHINE = auto()
    ROUTE = auto()
    ZONE_ROUTE = auto()
    GUEST_ROUTE = auto()
    PHYSICAL_ROUTE = auto()
    LISTENER = auto()
    RUNNING = auto()
    STATIC_ADDRESS = auto()
    ADVERTISEMENTS = auto()
    ARP_REPLY = auto()
    PLAIN_ADDRESS = auto()
    SEGMENT = auto()
    FAMILY = auto()
    VM_ADDRESS = auto()


class Fact(NamedTuple):
    """A statement that must be true for some traffic to pass."""

    kind: FactKind
    subject: object
    """The addresses or other values that tell two facts of a kind apart. The sentence may also have names that a change
    replaces.
    """
    sentence: str
    """The statement as a noun phrase."""
    is_known: bool = False
    """Whether the databases or the user's entries state it. Otherwise it is an assumption."""
    is_implied: bool = False
    """Whether the question already presumes it, as it does that its target exists."""
    segment: Segment | None = None
    """The segment onto which a physical router sends the packets."""

    @property
    def key(self) -> tuple[FactKind, object]:
        return self.kind, self.subject

    def is_about_vm(self, port: LogicalPort) -> bool:
        """Whether it says that the VM on this port has an address, or forwards to it."""
        return self.kind is FactKind.MACHINE and isinstance(self.subject, tuple) and self.subject[1] == port.name


def machine_behind(network: ReadNetwork, address: str, port: LogicalPort, *, is_implied: bool = False) -> Fact:
    if port.kind in MACHINES:
        sentence = f"that {port.name} has the address {address}, or forwards to it"
        return Fact(FactKind.MACHINE, (address, port.name), sentence, address in guest_addresses(network, port))
    machine = stated_machines(network).get(address)
    is_known = address in INTERNET.addresses or (machine is not None and port in ports_of_machine(network, machine))
    if stated_routers(network, port.datapath):
        is_known |= address in map(str, external_gateways(network, port.datapath))
    for zone in network.outside.zone:
        if zone.port == port.name:
            is_known |= any(is_within(address, prefix) for prefix in zone.prefixes)
    where = network.segment(port) if port.kind == "localnet" else port.name
    return Fact(
        FactKind.MACHINE,
        (address, where),
        f"a machine with the address {address} behind {port.name}",
        is_known,
        is_implied,
    )


def route_inward(network: ReadNetwork, destination: str, via: str, port: LogicalPort) -> Fact:
    """That the machines behind a port send the packets for a destination to an OVN router."""
    if port.kind == "remote":
        sentence = f"a route to {destination} in another availability zone"
        return Fact(FactKind.ZONE_ROUTE, destination, sentence, replies_symmetrically(network, port), is_implied=True)
    routes = (route for router in stated_routers(network, port.datapath) for route in router.routes)
    is_known = any(route.via == via and is_within(destination, route.prefix) for route in routes)
    return Fact(FactKind.ROUTE, (destination, via), f"a route to {destination} via {via} outside", is_known)


def physical_route(router: Router, route: PhysicalRoute, *, is_known: bool) -> Fact:
    subject = (
        f"route to {route.prefix.with_length} via {route.via}" if route.via else f"interface {route.source.with_length}"
    )
    key = route.source, route.prefix, route.via
    return Fact(
        FactKind.PHYSICAL_ROUTE,
        key,
        f"the {subject} of the physical router {router.name}",
        is_known,
        segment=route.segment,
    )


def missing_routes(network: ReadNetwork, port: LogicalPort) -> str:
    """The missing fact if packets leave by a port to a physical network; empty if the model has all routes
    from there.
    """
    if knows_all_routes(network, port.datapath):
        return ""
    return (
        f"a complete [[router]] for each physical router from {segment_name(network.segment(port)) or port.name} to "
        "the provider networks"
    )


def missing_place(network: ReadNetwork, address: str) -> str:
    return "" if address in stated_machines(network) else f"the [[machine]] or [[guest]] that has {address}"


def missing_guest(network: ReadNetwork, port: LogicalPort) -> str:
    guest = network.guests.get(port.name)
    return (
        "" if guest and guest.complete else f"all addresses of the [[guest]] {port.name}, and that it forwards nothing"
    )


def replies_symmetrically(network: ReadNetwork, port: LogicalPort) -> bool:
    return any(zone.port == port.name and zone.symmetric for zone in network.outside.zone)


def lacks_route(network: ReadNetwork, router: Router, address: str) -> str:
    """A sentence that names the last physical router on the path from `router` to an address."""
    last, _ = next(best_routes(network, router, address_of(address)))
    return f"the physical router {last.name} has no route that leads to {address}"
