"""Addresses exchanged with a routing daemon by way of the kernel.

The daemon adds the addresses behind other VTEPs to the forwarding table (FDB) of a VXLAN device and to the neighbor
table of a Linux bridge. ovn-controller adds those of local ports to the FDB of another device and to the same bridge,
for the daemon to advertise.
"""

from __future__ import annotations

from collections.abc import Iterator
from enum import StrEnum
from typing import NamedTuple

from pyovn.controller.addresses import ip_number
from pyovn.controller.binding.links import PEERED, gateway_of, peer_of
from pyovn.controller.binding.local_datapaths import datapath_key
from pyovn.controller.binding.ports import VIF, is_main
from pyovn.controller.evpn.switches import SWITCHES, config_of, switch_of
from pyovn.logical.hosts import listed
from pyovn.packet.address import format_mac, parse_mac
from pyovn.packet.address_list import canonical_ip, parse_address_lists
from pyovn.query import Engine, each, index, query
from pyovn.schemas import sb
from pyovn.schemas.nb_settings import SwitchConfig


class Family(StrEnum):
    """The kinds of kernel neighbor tables."""

    FDB = "fdb"
    IPV4 = "ipv4"
    IPV6 = "ipv6"


FLOOD = "00:00:00:00:00:00"
"""The MAC address of FDB entries for VTEPs that get a copy of every broadcast."""


class Neighbor(NamedTuple):
    """An address that a routing daemon has added to a device's table. Stored as a fact under an arbitrary key."""

    family: Family
    device: str
    mac: str
    ip: str
    """In an FDB, the address of the VTEP; otherwise, the neighbor's own address."""
    port: int = 0
    """The VTEP's UDP port; 0 for the default one."""
    vni: int | None = None
    """The VNI, if the device is used for several."""


class Address(NamedTuple):
    """An address to advertise; in an FDB, there is no IP address."""

    mac: str
    ip: str = ""


class Table(NamedTuple):
    """A neighbor table of one kernel device, with the addresses to advertise in it."""

    family: Family
    device: str
    addresses: tuple[Address, ...]


class Use(NamedTuple):
    """Whether the logical switch with `vni` learns from a kernel neighbor table, advertises to it, or both."""

    vni: int
    learns: bool
    advertises: bool


def _uses(db: Engine, vni: int) -> Iterator[tuple[tuple[Family, str], Use]]:
    config = config_of(db, vni)
    redistributed = listed(SwitchConfig.dynamic_routing_redistribute(config))
    for device in listed(SwitchConfig.dynamic_routing_vxlan_ifname(config)):
        yield (Family.FDB, device), Use(vni, True, False)
    for device in listed(SwitchConfig.dynamic_routing_advertise_ifname(config))[:1]:
        yield (Family.FDB, device), Use(vni, False, "fdb" in redistributed)
    for device in listed(SwitchConfig.dynamic_routing_bridge_ifname(config))[:1]:
        for family in (Family.IPV4, Family.IPV6):
            yield (family, device), Use(vni, True, "ip" in redistributed)


USES = index((SWITCHES, _uses))
"""Maps each kernel neighbor table, as (family, device), to the logical switches that use it."""


@query
def advertised_port(db: Engine, ref: str) -> str | None:
    """The port whose addresses this host advertises for a switch port: the port itself, or the gateway port of the
    attached router. None if another host advertises them.
    """
    row = db.get(sb.PortBinding, ref)
    if row is None:
        return None
    if row.type in PEERED:
        peer_ref = peer_of(db, ref)
        peer = db.get(sb.PortBinding, peer_ref) if peer_ref else None
        holder = gateway_of(db, peer) if peer else None
    elif row.type in ("", "virtual"):
        holder = ref
    else:
        return None
    return holder if holder and is_main(db, holder) else None


def _macs(db: Engine, vni: int) -> Iterator[tuple[tuple[int, Family], Address]]:
    """The MAC addresses of the logical switch's ports that this host advertises."""
    switch = switch_of(db, vni)
    if not switch:
        return
    for ref in db.find(sb.PortBinding, "datapath", switch):
        holder = advertised_port(db, ref)
        row = db.get(sb.PortBinding, holder) if holder else None
        if row is None:
            continue
        for parsed in parse_address_lists(row.mac):
            yield (vni, Family.FDB), Address(format_mac(parsed.mac))


def _learned_macs(db: Engine, vni: int) -> Iterator[tuple[tuple[int, Family], Address]]:
    """The MAC addresses that the logical switch has learned on VMs of this host, or on a localnet port."""
    switch = switch_of(db, vni)
    key = datapath_key(db, switch) if switch else None
    if switch is None or key is None:
        return
    for row in filter(None, (db.get(sb.FDB, ref) for ref in db.find(sb.FDB, "dp_key", key))):
        if (mac := parse_mac(row.mac)) is not None and _is_local_source(db, switch, row.port_key):
            yield (vni, Family.FDB), Address(format_mac(mac))


@query
def _is_local_source(db: Engine, switch: str, key: int) -> bool:
    """Whether the logical switch's port with this tunnel key is a VM on this host, or a localnet port."""
    ports = (db.get(sb.PortBinding, ref) for ref in db.find(sb.PortBinding, "tunnel_key", key))
    port = next((port for port in ports if port and port.datapath == switch), None)
    return port is not None and (
        port.type == "localnet" or (port.type == VIF and not port.parent_port and is_main(db, port.uuid))
    )


def _ips(db: Engine, ref: str) -> Iterator[tuple[tuple[int, Family], Address]]:
    """The IP and MAC address in an Advertised_MAC_Binding row, if this host advertises its port."""
    row = db.get(sb.AdvertisedMACBinding, ref)
    datapath = db.get(sb.DatapathBinding, row.datapath) if row else None
    mac, ip = (parse_mac(row.mac), ip_number(row.ip)) if row else (None, None)
    if row and datapath and mac is not None and ip and advertised_port(db, row.logical_port):
        vni = SwitchConfig.dynamic_routing_vni(datapath.external_ids)
        if switch_of(db, vni) == row.datapath:
            yield (vni, Family.IPV4 if ip[0] == 4 else Family.IPV6), Address(format_mac(mac), canonical_ip(row.ip))


ADVERTISED = index((SWITCHES, _macs), (SWITCHES, _learned_macs), (sb.AdvertisedMACBinding, _ips))
"""The addresses of local ports by VNI and table."""


def _table(db: Engine, key: tuple[Family, str]) -> Iterator[Table]:
    vnis = [use.vni for use in USES(db, key) if use.advertises]
    yield Table(*key, tuple(sorted({address for vni in vnis for address in ADVERTISED(db, (vni, key[0]))})))


TABLES = each((USES, _table))
"""The kernel tables to read, each with the addresses to advertise there."""
