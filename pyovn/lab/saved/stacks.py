"""Saves and restores the network stack of one device: its addresses, routes, neighbors and leases."""

from __future__ import annotations

from ipaddress import IPv4Address, IPv4Interface, IPv6Address, IPv6Interface, ip_address, ip_interface, ip_network

from pyovn.core.machine import NEVER
from pyovn.lab.guest.dhcp4 import Lease, State
from pyovn.lab.guest.guest import Guest
from pyovn.lab.guest.neighbors import Neighbor
from pyovn.lab.guest.routing import Lifetime, Route
from pyovn.lab.guest.stack import Stack
from pyovn.lab.saved.file import SavedClients, SavedDevice, SavedLease, SavedRoute
from pyovn.packet.address import format_mac
from pyovn.packet.ethernet import mac_from_text

SEEKING = (State.SELECTING, State.REQUESTING)


def describe_stack(device: Guest, saved: SavedDevice) -> None:
    routing = device.stack.routing
    saved.addresses = [str(interface) for interface in routing.addresses]
    saved.lifetimes = {
        str(interface): (_finite(lifetime.valid), _finite(lifetime.preferred))
        for interface, lifetime in routing.lifetimes.items()
    }
    saved.routes = [
        SavedRoute(str(route.network), str(route.via or ""), route.metric, route.origin, _finite(route.until))
        for route in routing.added
    ]
    saved.neighbors = {
        str(address): format_mac(neighbor.mac)
        for address, neighbor in device.stack.neighbors.known.items()
        if neighbor.permanent and neighbor.mac is not None
    }
    saved.name_servers = [str(address) for address in device.name_servers]
    saved.clients = _describe_clients(device.stack)


def _describe_clients(stack: Stack) -> SavedClients:
    saved = SavedClients(
        seeks_router=stack.autoconf.due < NEVER,
        is_managed=stack.autoconf.managed,
        advertised_name_servers=[str(address) for address in stack.autoconf.name_servers],
        advertised_mtu=stack.autoconf.mtu,
    )
    if client := stack.leases.v4:
        saved.seeks_lease = client.state in SEEKING
        saved.lease = _describe_lease(client.lease, client.due()) if client.lease else None
    if client6 := stack.leases.v6:
        saved.seeks_address6 = client6.state in SEEKING
        saved.address6 = str(client6.address or "")
        saved.name_servers6 = [str(address) for address in client6.name_servers]
    return saved


def _describe_lease(lease: Lease, renewal: float) -> SavedLease:
    saved = SavedLease(str(lease.interface), str(lease.server), lease.seconds, lease.until, _finite(renewal))
    saved.router = str(lease.router or "")
    saved.name_servers = [str(address) for address in lease.name_servers]
    saved.mtu = lease.mtu
    saved.options = dict(lease.options)
    return saved


def restore_stack(device: Guest, saved: SavedDevice) -> None:
    """Configure a device that has its MAC address and its state already. Raises `ValueError`."""
    routing = device.stack.routing
    if saved.clients is not None:
        _restore_clients(device, saved.clients)
        device.up = saved.up
        routing.clear()
    for address in saved.addresses:
        ends = saved.lifetimes.get(address)
        routing.assign(ip_interface(address), Lifetime(*map(_or_never, ends)) if ends else None)
    for route in saved.routes:
        via = ip_address(route.via) if route.via else None
        routing.add(Route(ip_network(route.network), via, route.origin, route.metric, _or_never(route.until)))
    for address, mac in saved.neighbors.items():
        device.stack.neighbors.known[ip_address(address)] = Neighbor(mac_from_text(mac), permanent=True)
    device.name_servers = tuple(map(ip_address, saved.name_servers))


def _restore_clients(device: Guest, saved: SavedClients) -> None:
    if saved.lease or saved.seeks_lease:
        device.start_dhcp()
    if saved.lease:
        device.stack.leases.resume(_lease_of(saved.lease), _or_never(saved.lease.renewal))
    if saved.address6:
        device.start_dhcp6().resume(IPv6Interface(saved.address6), tuple(map(IPv6Address, saved.name_servers6)))
    elif saved.seeks_address6:
        device.start_dhcp6()
    autoconf = device.stack.autoconf
    autoconf.managed = saved.is_managed
    autoconf.name_servers = tuple(map(IPv6Address, saved.advertised_name_servers))
    autoconf.mtu = saved.advertised_mtu
    if not saved.seeks_router:
        autoconf.stop()


def _lease_of(saved: SavedLease) -> Lease:
    router = IPv4Address(saved.router) if saved.router else None
    name_servers = tuple(map(IPv4Address, saved.name_servers))
    interface = IPv4Interface(saved.interface)
    server = IPv4Address(saved.server)
    return Lease(interface, router, server, saved.seconds, saved.until, name_servers, saved.mtu, saved.options)


def _finite(time: float) -> float | None:
    return time if time < NEVER else None


def _or_never(time: float | None) -> float:
    return NEVER if time is None else time
