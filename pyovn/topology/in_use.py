"""Finds the addresses that a database has in use, so that a file's ports keep theirs and get nobody else's."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from pyovn.core.caches import text_cache
from pyovn.packet.address import format_mac
from pyovn.packet.address_list import parse_address_list, parse_ip, split_port
from pyovn.topology.addressing import Address, address_of
from pyovn.topology.layout import UNASSIGNED, Assigned, InUse, Occupant
from pyovn.topology.owners import ASSIGNED, Owner, Owners
from pyovn.topology.rows import BALANCER, IDS, PORT, ROUTER_PORT, SWITCH, Row, Snapshot
from pyovn.topology.titles import title


@text_cache(65536)
def assigned_in(entry: str) -> Assigned:
    """Parse `MAC [IP…]`."""
    parsed = parse_address_list(entry)
    return Assigned(format_mac(parsed.mac), tuple(map(address_of, parsed.ips))) if parsed else UNASSIGNED


def networks_of(router_port: Row) -> list[str]:
    """The addresses of a router's port with their prefix lengths, beginning with those of IPv4."""
    return sorted(router_port["networks"] or (), key=lambda text: ":" in text)


def entries_of(port: Row) -> list[Assigned]:
    """The addresses of a switch's or router's port, beginning with those that ovn-northd has chosen."""
    if port.table == ROUTER_PORT:
        return [assigned_in(" ".join([port["mac"] or "", *networks_of(port)]))]
    dynamic = port.wire["dynamic_addresses"]
    texts = [dynamic if isinstance(dynamic, str) else "", *(port["addresses"] or ())]
    return [entry for entry in map(assigned_in, filter(None, texts)) if entry.mac]


def addresses_in_use(database: Snapshot, owners: Owners, file: str) -> InUse:
    me = Owner(file=file)
    router_ports = {row.name: row for row in database.of(ROUTER_PORT)}
    occupants: dict[str, dict[Address | str, Occupant]] = {}
    # If several switches have one name, the file's own comes last, and counts.
    for switch in sorted(database.of(SWITCH), key=lambda row: owners[row] == me):
        used = occupants[switch.name] = {}
        for port in sorted(database.targets(switch, "ports"), key=lambda row: owners[row] != me):
            peer = router_ports.get(port.map("options").get("router-port", "")) if port["type"] == "router" else None
            routers = database.holders(peer) if peer else []
            occupant = Occupant(port.name, title(database, routers[0] if routers else port), owners[port] == me)
            for entry in entries_of(peer or port):
                used.update(dict.fromkeys((entry.mac, *entry.addresses), occupant))
            for router in routers:
                used.update(dict.fromkeys(_virtual_addresses(database, router), occupant))
    return InUse(
        {row.name: _assigned_to(row) for row in database.of(PORT)},
        {name: _assigned_to(row) for name, row in router_ports.items()},
        occupants,
        _check_sources(database, sorted(database.of(BALANCER), key=lambda row: owners[row] != me)),
        gateways={name: _gateways(database, owners, me, row) for name, row in router_ports.items()},
    )


def _gateways(database: Snapshot, owners: Owners, me: Owner, port: Row) -> list[str]:
    """A row's name wins over its `chassis_name`, so that a change by hand shows as a difference."""
    own = [row for row in database.targets(port, "gateway_chassis") if owners[row] == me]
    own.sort(key=lambda row: -(row["priority"] or 0))
    return [row.name.removeprefix(f"{port.name}-") for row in own]


def _assigned_to(port: Row) -> Assigned:
    """The label wins over the columns, so that a change by hand shows as a difference."""
    if ASSIGNED in port.map(IDS):
        return assigned_in(port.map(IDS)[ASSIGNED])
    return next(iter(entries_of(port)), UNASSIGNED)


def _parsed(texts: Iterable[str]) -> Iterator[Address]:
    return (address_of(ip) for ip in map(parse_ip, texts) if ip is not None)


def _virtual_addresses(database: Snapshot, router: Row) -> Iterator[Address]:
    """The addresses of a router's NAT rules and load balancers."""
    yield from _parsed(rule["external_ip"] or "" for rule in database.targets(router, "nat"))
    for balancer in database.targets(router, "load_balancer"):
        yield from _parsed(split_port(vip)[0] for vip in balancer.map("vips"))


def _check_sources(database: Snapshot, balancers: list[Row]) -> dict[str, list[Address]]:
    ports = {row.name: row for row in database.of(PORT)}
    sources: dict[str, list[Address]] = {}
    for mapping in (each for balancer in balancers for each in balancer.map("ip_port_mappings").values()):
        name, _, source = mapping.partition(":")
        if name in ports:
            for switch in database.holders(ports[name]):
                sources.setdefault(switch.name, []).extend(_parsed([split_port(source)[0]]))
    return sources
