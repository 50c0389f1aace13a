"""Tells a VTEP which host has each VM's MAC address, through Ucast_Macs_Remote and Mcast_Macs_Remote (vtep(5))."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.packet.address import format_mac
from pyovn.packet.address_list import parse_address_lists
from pyovn.query import Engine, index, query
from pyovn.query.edits.values import Edit, New, Remove, differing, new
from pyovn.schemas import sb, vtep
from pyovn.schemas.sb_settings import PortOptions
from pyovn.vtep.bindings import datapath, is_vtep
from pyovn.vtep.chassis import encaps

UNKNOWN = "unknown-dst"
"""The `MAC` value in the VTEP schema that matches all addresses without a row of their own."""

MacKey = tuple[str, str]
"""(Datapath_Binding UUID, MAC address)."""


@query
def vxlan_address(db: Engine, chassis: str) -> str:
    """The IP address of a chassis's VXLAN encapsulation; "" if it has none."""
    return next((address for kind, address, _ in encaps(db, chassis) if kind == "vxlan"), "")


@query
def port_named(db: Engine, name: str) -> sb.PortBinding | None:
    found = db.find(sb.PortBinding, "logical_port", name)
    return db.get(sb.PortBinding, found[0]) if found else None


def _network(db: Engine, row: sb.PortBinding) -> str | None:
    """The UUID of the datapath on which a port's MAC addresses are reachable.

    For a chassis-redirect port, that is the switch attached to its router port.
    """
    if row.type != "chassisredirect":
        return row.datapath
    port = port_named(db, PortOptions.distributed_port(row.options))
    peer = port_named(db, PortOptions.peer(port.options)) if port else None
    return peer.datapath if peer else None


def hosted(db: Engine, ref: str) -> Iterator[tuple[MacKey, tuple[str, str]]]:
    """Yields ((datapath, MAC address), (port name, host's VXLAN address)) for each MAC address of a bound port, and for
    `UNKNOWN`.
    """
    row = db.get(sb.PortBinding, ref)
    if row is None or row.chassis is None or is_vtep(row):
        return
    address = vxlan_address(db, row.chassis)
    network = _network(db, row)
    if address and network:
        yield (network, UNKNOWN), (row.logical_port, address)
        for mac in {format_mac(parsed.mac) for parsed in parse_address_lists(row.mac)}:
            yield (network, mac), (row.logical_port, address)


HOSTED = index((sb.PortBinding, hosted))
"""The (port name, host's VXLAN address) of the bound ports, by (datapath UUID, MAC address)."""


def attachment(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    """Yields (datapath UUID, logical switch UUID) for a VTEP's logical switch that has a tunnel key."""
    row = db.get(vtep.LogicalSwitch, ref)
    network = datapath(db, row.name) if row and row.tunnel_key else None
    if network:
        yield network, ref


ATTACHED = index((vtep.LogicalSwitch, attachment))
"""The UUIDs of the VTEP's logical switches, by the UUID of the OVN datapath that they are connected to."""


@query
def locator(db: Engine, address: str) -> str | New:
    """The UUID of the Physical_Locator for a host's address, or a `New` that inserts it."""
    found = db.find(vtep.PhysicalLocator, "dst_ip", address)
    columns = (("encapsulation_type", "vxlan_over_ipv4"), ("dst_ip", address))
    return found[0] if found else New(vtep.PhysicalLocator, columns, shared=True)


@query
def address_of(db: Engine, ref: str) -> str:
    """The `dst_ip` of a Physical_Locator; "" if the row does not exist."""
    row = db.get(vtep.PhysicalLocator, ref)
    return row.dst_ip if row else ""


def _existing(db: Engine, table: type[vtep.UcastMacsRemote | vtep.McastMacsRemote], mac: str, switch: str) -> list[str]:
    rows = [db.get(table, ref) for ref in db.find(table, "MAC", mac)]
    return [row.uuid for row in rows if row and row.logical_switch == switch]


def unicast(db: Engine, key: MacKey) -> Iterator[Edit]:
    """Adds the missing Ucast_Macs_Remote rows for a MAC address, one for each VTEP logical switch on its network."""
    network, mac = key
    hosts = HOSTED(db, key)
    if not hosts or mac == UNKNOWN:
        return
    for switch in ATTACHED(db, network):
        if not _existing(db, vtep.UcastMacsRemote, mac, switch):
            yield new(vtep.UcastMacsRemote, MAC=mac, logical_switch=switch, locator=locator(db, hosts[0][1]))


@query
def hosts_of(db: Engine, switch: str, mac: str) -> tuple[tuple[str, str], ...]:
    """The (port name, host address) of each port with this MAC address on the network of a VTEP's logical switch."""
    row = db.get(vtep.LogicalSwitch, switch)
    network = datapath(db, row.name) if row and row.tunnel_key else None
    return HOSTED(db, (network, mac)) if network else ()


def stale_unicast(db: Engine, ref: str) -> Iterator[Edit]:
    """Corrects the locator of a Ucast_Macs_Remote row, or removes the row if it is stale or a duplicate."""
    row = db.get(vtep.UcastMacsRemote, ref)
    if row is None:
        return
    hosts = hosts_of(db, row.logical_switch, row.MAC)
    if not hosts or _existing(db, vtep.UcastMacsRemote, row.MAC, row.logical_switch)[0] != ref:
        yield Remove(vtep.UcastMacsRemote, ref)
    elif address_of(db, row.locator) != hosts[0][1]:
        yield from differing(row, locator=locator(db, hosts[0][1]))


def _locators(db: Engine, switch: str) -> tuple[str, ...]:
    """The VXLAN addresses of all hosts that have a port on the OVN network of a VTEP logical switch."""
    return tuple(sorted({address for _, address in hosts_of(db, switch, UNKNOWN)}))


def _locator_set(db: Engine, addresses: tuple[str, ...]) -> New:
    return New(vtep.PhysicalLocatorSet, (("locators", tuple(locator(db, address) for address in addresses)),))


def flooded(db: Engine, switch: str) -> Iterator[Edit]:
    """Adds the `unknown-dst` row, which floods BUM traffic to all hosts."""
    addresses = _locators(db, switch)
    if addresses and not _existing(db, vtep.McastMacsRemote, UNKNOWN, switch):
        yield new(vtep.McastMacsRemote, MAC=UNKNOWN, logical_switch=switch, locator_set=_locator_set(db, addresses))


def stale_flooded(db: Engine, ref: str) -> Iterator[Edit]:
    """Corrects or removes a row of Mcast_Macs_Remote."""
    row = db.get(vtep.McastMacsRemote, ref)
    if row is None:
        return
    addresses = _locators(db, row.logical_switch)
    present = db.get(vtep.PhysicalLocatorSet, row.locator_set)
    if (
        not addresses
        or row.MAC != UNKNOWN
        or _existing(db, vtep.McastMacsRemote, UNKNOWN, row.logical_switch)[0] != ref
    ):
        yield Remove(vtep.McastMacsRemote, ref)
    elif present is None or tuple(sorted(address_of(db, each) for each in present.locators)) != addresses:
        yield from differing(row, locator_set=_locator_set(db, addresses))


def duplicate(db: Engine, key: MacKey) -> Iterator[str]:
    """Yields a log message for each port that has the same MAC address as an earlier port on its logical switch."""
    network, mac = key
    ports = [port for port, _ in HOSTED(db, key)]
    if mac == UNKNOWN or not ATTACHED(db, network):
        return
    for port in ports[1:]:
        yield (
            f"MAC address ({mac}) has already been known to be on logical port ({ports[0]}) in the same logical "
            f"datapath, so just ignore this logical port ({port})"
        )
