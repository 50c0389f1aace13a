"""The mistakes in a load balancer's `ip_port_mappings` that keep traffic from a backend, or from its neighbors."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from ipaddress import IPv4Interface, IPv6Interface
from typing import NamedTuple

from pyovn.catalogue.fault import Fault, Row, fault_of
from pyovn.catalogue.fix import Blank, Fix, Guess, atom, joined, nbctl
from pyovn.catalogue.kinds import Kind
from pyovn.packet.address_objects import as_address


class Backend(NamedTuple):
    """A backend of a VIP that has a health check."""

    balancer: Row
    record: str
    """The load balancer, as ovn-nbctl accepts it."""
    address: str
    port: str = ""
    """The name of its switch port, if that is known."""
    routers: Sequence[IPv4Interface | IPv6Interface] = ()
    """The addresses of the routers on that port's switch."""
    owner_of: Callable[[str], str] = lambda _: ""
    """The name of the port on that switch that has an address; empty if none has."""


def unmapped_backend(backend: Backend) -> Fault:
    """The fault of a backend without an entry."""
    sentence = (
        f"the backend {backend.address} gets no traffic, because its VIP has a health check and ip_port_mappings has "
        "no entry for it"
    )
    return fault_of(Kind.UNMAPPED_BACKEND, sentence, backend.balancer, _mapping_fix(backend))


def mapped_to_other_port(backend: Backend, named: str) -> Fault:
    """The fault of a backend whose entry names a port that does not have its address."""
    sentence = f"ip_port_mappings has {named} for the backend {backend.address}, whose port is {backend.port}"
    return fault_of(Kind.UNMAPPED_BACKEND, sentence, backend.balancer, _mapping_fix(backend))


def unusable_source(backend: Backend, source: str, rival: str) -> Fault | None:
    """The fault if the probes' `source` is not free.

    `rival` is a port that needs this address, and loses it to the ARP responder.
    """
    reason = unanswerable(source, [backend.address], backend.routers)
    if not reason and not rival:
        return None
    reason = reason or f"the address of {rival}, which its neighbors then cannot reach"
    sentence = f"the health checks of {backend.address} come from {source}, which is {reason}"
    return fault_of(Kind.PROBE_SOURCE, sentence, backend.balancer, _mapping_fix(backend))


def unanswerable(source: str, own: Collection[str], routers: Sequence[IPv4Interface | IPv6Interface]) -> str:
    """The reason why a backend with the addresses `own` cannot answer probes from `source`; empty if it can."""
    if source in own:
        return "its own address"
    address = as_address(source)
    subnets = [router.network for router in routers if router.version == address.version == 4]
    covering = [subnet for subnet in subnets if address in subnet]
    if subnets and not covering:
        return "outside the subnet"
    is_broadcast = any(subnet.num_addresses > 2 and address == subnet.broadcast_address for subnet in covering)
    return "the subnet's broadcast address" if is_broadcast else ""


def _mapping_fix(backend: Backend) -> Fix:
    key = backend.address
    source = _free_address(backend)
    if ":" in key:
        key = f"[{key}]"
        source = "[" + source + "]"
    mapping = joined(":", [backend.port or Blank("PORT"), source])
    return nbctl("set", "Load_Balancer", backend.record, f"ip_port_mappings:{atom(key)}=" + atom(mapping))


def _free_address(backend: Backend) -> str:
    """The highest address of the backend's subnet that no port has, or a placeholder."""
    own = as_address(backend.address)
    for subnet in (router.network for router in backend.routers if own in router.network):
        taken = {own, *(router.ip for router in backend.routers)}
        for offset in range(subnet.num_addresses - 2, 0, -1):
            if subnet[offset] not in taken and not backend.owner_of(str(subnet[offset])):
                return Guess(str(subnet[offset]), "IP", "no port has this address, but a machine may use it")
    return Blank("IP")
