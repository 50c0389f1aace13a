"""Finds the addresses that the rows of others name, so that no new port of a file gets one.

If a floating IP was made by hand for a VM that is gone, it must not lead to the next VM. But tenants may have the same
subnets. So a row counts for a switch only if it applies in the network that routers connect with that switch.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

from pyovn.topology.addressing import Address
from pyovn.topology.file import Topology
from pyovn.topology.mentions import mentioned_addresses
from pyovn.topology.owners import Owner, Owners
from pyovn.topology.rows import GROUP, PORT, ROUTER, ROUTER_PORT, SWITCH, Row, Snapshot


def reserved_addresses(database: Snapshot, owners: Owners, me: Owner, topology: Topology) -> dict[str, set[Address]]:
    """The addresses for each switch of the file."""
    links = _links(database)
    places: dict[tuple[str, str], list[Row]] = defaultdict(list)
    for row in (*database.of(SWITCH), *database.of(ROUTER)):
        places[row.table, row.name].append(row)
    starts = {name: list(places[SWITCH, name]) for name in topology.switches}
    for name, router in topology.routers.items():
        for switch in starts.keys() & router.switches:
            starts[switch] += places[ROUTER, name]

    def named_by(rows: list[Row]) -> set[Address]:
        return {address for row in rows if owners[row] != me for address in mentioned_addresses(row)}

    networks = {name: _connected(database, links, rows) for name, rows in starts.items()}
    named_at = {place: named_by(_rows_at(database, place)) for place in set[Row]().union(*networks.values())}
    everywhere = named_by(database.of("Address_Set"))
    return {name: everywhere.union(*(named_at[place] for place in network)) for name, network in networks.items()}


def _links(database: Snapshot) -> dict[Row, list[Row]]:
    """The neighbors of each switch and router."""
    router_ports = {row.name: row for row in database.of(ROUTER_PORT)}
    links: dict[Row, list[Row]] = defaultdict(list)
    for port in (*database.of(PORT), *router_ports.values()):
        peer = router_ports.get(port.map("options").get("router-port") or port["peer"])
        if peer is None:
            continue
        for one in database.holders(peer):
            for other in database.holders(port):
                links[one].append(other)
                links[other].append(one)
    return links


def _connected(database: Snapshot, links: dict[Row, list[Row]], starts: list[Row]) -> set[Row]:
    """The switches and routers that can be reached from these, without crossing a further provider network."""
    found = set(starts)
    waiting = list(starts)
    while waiting:
        for neighbor in set(links[waiting.pop()]) - found:
            found.add(neighbor)
            if neighbor.table == ROUTER or not database.localnet_ports(neighbor):
                waiting.append(neighbor)
    return found


def _rows_at(database: Snapshot, place: Row) -> list[Row]:
    """A switch or router, and all rows that apply there."""
    found = {place}
    waiting = [place]
    while waiting:
        for row in set(_parts_of(database, waiting.pop())) - found:
            found.add(row)
            waiting.append(row)
    return list(found)


def _parts_of(database: Snapshot, row: Row) -> Iterator[Row]:
    if row.table == GROUP:
        yield from database.targets(row, "acls")
        return
    yield from (target for _, target in database.references(row))
    yield from (user for user, _ in database.referrers(row) if user.table == GROUP)
