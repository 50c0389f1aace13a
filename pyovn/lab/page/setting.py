"""Builds the hosts, addresses and network cards that a page mentions."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import IPv4Address, IPv4Network
from shlex import quote

from pyovn.cli.version import OVS_VERSION
from pyovn.lab.page.inventory import Inventory
from pyovn.lab.site import LabSite

USUAL = IPv4Network("192.168.209.0/24")
LAN = "outside"


def build_setting(cast: Inventory, site: LabSite) -> None:
    """Build a page's hosts.

    The databases run on the host whose address the page uses in `ovn-remote`, even if the page runs `ovn-nbctl` on
    another host.
    """
    free = _free_addresses(cast)
    nodes = {cast.central: cast.hosts[cast.central] or _remote(cast) or next(free)}
    nodes |= {
        name: address or next(free)
        for name, address in cast.hosts.items()
        if name not in (*cast.machines, cast.central)
    }
    server = next((name for name, address in nodes.items() if address in cast.remotes), cast.central)
    for name in dict.fromkeys([server, *nodes]):
        site.node(name, nodes[name], central=name == server, uplink=cast.uplink)
    for name, address in nodes.items():
        hostname = quote(cast.full_names.get(name, name))
        site.must(name, f"ovs-vsctl set open_vswitch . ovs_version={OVS_VERSION} external_ids:hostname={hostname}")
        if name != server and not cast.has_zones and (name == cast.central or address in cast.remotes):
            site.share_databases(name)
        for network in sorted({*map(_around, (*nodes.values(), *cast.remotes))} - {_around(address)}):
            site.must(name, f"ip route add {network} dev {quote(cast.uplink)}")
        for tap in cast.taps:
            site.lan(f"{name} {tap}", (name, tap))
    for address in cast.remotes:
        if address not in nodes.values():
            site.must(server, f"ip address add {address}/32 dev lo")
    _add_outside(site, cast)


def _around(address: str) -> IPv4Network:
    return IPv4Network((address, 24), strict=False)


def _remote(cast: Inventory) -> str:
    """The first `ovn-remote` address of the page that belongs to none of its hosts, or ""."""
    return next((address for address in cast.remotes if address not in cast.hosts.values()), "")


def _free_addresses(cast: Inventory) -> Iterator[str]:
    """Unused addresses for the hosts that have no address on the page, from the /24 of the first known address."""
    known = [IPv4Address(address) for address in (*cast.remotes, *cast.hosts.values()) if address]
    network = IPv4Network((known[0], 24), strict=False) if known else USUAL
    return (
        str(address) for address in list(network.hosts())[100:] + list(network.hosts())[:100] if address not in known
    )


def _add_outside(site: LabSite, cast: Inventory) -> None:
    """Add the external machines, and connect them and the hosts' extra network cards to one LAN."""
    ends = [(name, card) for name in site.hosts() for card in cast.cards]
    for name in sorted(cast.machines):
        site.machine(name)
        ends.append((name, "eth0"))
    site.lan(LAN, *ends)
    for name in sorted(cast.machines):
        if address := cast.hosts[name]:
            site.must(name, f"ip addr add {address}/{cast.network_of(address).prefixlen} dev eth0")
