"""Containers' logical ports in the northbound database.

A port is made in two steps, because port security needs the addresses that the compiler assigns. Only the second gives it the
`iface-id-ver` of its interface. So no agent binds it before, and an interface that is `ovn-installed` has port security.
"""

from __future__ import annotations

from ipaddress import IPv4Interface, IPv4Network, IPv6Interface, IPv6Network, ip_interface

from pyovn.containers.bridge import NETWORK, SECURED, attachment_in, ids_of
from pyovn.containers.database import as_map, change_ports, having, insert, inserted, named, select, wait_for_row
from pyovn.containers.errors import IN_USE, INVALID_CONFIG, TRY_AGAIN_LATER, CniError
from pyovn.containers.request import Attachment, Wishes
from pyovn.core.value import Value
from pyovn.ovsdb.data.plain import elements, plain
from pyovn.packet.address_list import split_words

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from pyovn.containers.database import Database

PORTS = "Logical_Switch_Port"
CHASSIS, NAME = "cni-chassis", "cni-name"
"""Further external ids of a logical port."""
IPV6_PREFIX_BITS = 64


class Switch(Value, frozen=True):
    """A logical switch that assigns addresses."""

    name: str
    ports: frozenset[str]
    subnets: tuple[IPv4Network | IPv6Network, ...]
    """One of a family, IPv4 first."""
    routers: tuple[str, ...]
    """The addresses of the routers on it."""
    has_ipsec: bool
    """Whether tunnels are encrypted."""

    def gateway(self, version: int) -> str:
        """The address of a router in the subnet of this IP version; empty if there is none."""
        found = (router for router in self.routers for subnet in self.subnets if subnet.version == version and is_in(router, subnet))
        return next(found, "")


class Lease(Value, frozen=True):
    """The addresses of a port."""

    mac: str
    addresses: tuple[IPv4Interface | IPv6Interface, ...]

    @property
    def text(self) -> str:
        """The value of `addresses` and `port_security`."""
        return " ".join((self.mac, *(str(address.ip) for address in self.addresses)))


def find_switch(database: Database, name: str) -> Switch:
    """The switch of this name, with its routers."""
    switches, to_routers, top = database.transact(
        select("Logical_Switch", "_uuid ports other_config", named(name)),
        select(PORTS, "_uuid options", ["type", "==", "router"]),
        select("NB_Global", "ipsec"),
    )
    if len(switches) != 1:
        raise CniError(INVALID_CONFIG, f"{len(switches) or 'no'} logical switches are named {name}")
    subnets = tuple(_subnets(plain(switches[0]["other_config"])))
    if not subnets:
        raise CniError(INVALID_CONFIG, f"logical switch {name} has neither a valid other_config:subnet nor an ipv6_prefix")
    ports = frozenset(elements(switches[0]["ports"]))
    peers = sorted(plain(row["options"]).get("router-port", "") for row in to_routers if row["_uuid"][1] in ports)
    found = database.transact(*(select("Logical_Router_Port", "networks", named(peer)) for peer in peers))
    networks = (_interface(text) for rows in found for row in rows for text in elements(row["networks"]))
    return Switch(name, ports, subnets, tuple(str(each.ip) for each in networks if each), any(row["ipsec"] for row in top))


def _subnets(config: Mapping[str, str]) -> Iterator[IPv4Network | IPv6Network]:
    subnet, prefix = config.get("subnet", ""), config.get("ipv6_prefix", "")
    ipv4, ipv6 = _interface(subnet), _interface(prefix if "/" in prefix else f"{prefix}/{IPV6_PREFIX_BITS}")
    if ipv4 and ipv4.version == 4 and ipv4.network.num_addresses > 1:
        yield ipv4.network
    if ipv6 and ipv6.version == 6 and ipv6.network.prefixlen == IPV6_PREFIX_BITS:
        yield ipv6.network


def _interface(text: str) -> IPv4Interface | IPv6Interface | None:
    """An address that somebody has written into the database; None if it is none."""
    try:
        return ip_interface(text)
    except ValueError:
        return None


def is_in(text: str, subnet: IPv4Network | IPv6Network) -> bool:
    """Whether a text is an address in a subnet."""
    found = _interface(text)
    return found is not None and found.ip in subnet


def taken(database: Database, switch: Switch) -> set[str]:
    """The Ethernet and IP addresses on a switch."""
    found = database.transact(*(select(PORTS, "addresses dynamic_addresses", ["_uuid", "==", ["uuid", port]]) for port in switch.ports))
    words = (
        word for rows in found for row in rows for value in row.values() for text in elements(value) for word in split_words(text.lower())
    )
    return {*switch.routers, *(str(each.ip) if (each := _interface(word)) else word for word in words)}


def is_full(database: Database, switch: Switch) -> bool:
    """Whether ports have all IPv4 addresses that the compiler could assign. It keeps the first for a router."""
    subnet = switch.subnets[0]
    return subnet.version == 4 and {str(subnet[1])}.union(taken(database, switch)).issuperset(map(str, subnet.hosts()))


def check_wishes(database: Database, switch: Switch, wishes: Wishes) -> None:
    """Refuse addresses that are not the switch's, or not free."""
    for address in wishes.addresses:
        if not any(address in subnet for subnet in switch.subnets):
            raise CniError(INVALID_CONFIG, f"{address} is not in a subnet of logical switch {switch.name}")
    wanted = set(filter(None, (wishes.mac, *map(str, wishes.addresses))))
    if wanted and (used := wanted & taken(database, switch)):
        raise CniError(IN_USE, f"another port of logical switch {switch.name} has {min(used)}")


def add_port(database: Database, attachment: Attachment, chassis: str, wishes: Wishes) -> None:
    """The first step: a port that asks for addresses. The compiler takes either an Ethernet address or IP addresses as given."""
    addresses = f"{wishes.mac} dynamic" if wishes.mac and not wishes.addresses else " ".join(("dynamic", *map(str, wishes.addresses)))
    ids = {**ids_of(attachment), CHASSIS: chassis, **({NAME: wishes.name} if wishes.name else {})}
    options = {"iface-id-ver": "unsecured"}
    row = {"name": attachment.port(chassis), "addresses": addresses, "options": as_map(options), "external_ids": as_map(ids)}
    database.transact(insert(PORTS, row), change_ports("Logical_Switch", "insert", inserted(PORTS), named(wishes.switch)))


def await_lease(database: Database, port: str, switch: Switch, wishes: Wishes, timeout_s: int) -> Lease:
    """The addresses that the compiler assigns."""
    _, (row,) = database.transact(
        wait_for_row(PORTS, port, ["dynamic_addresses", "!=", ["set", []]], timeout_s),
        select(PORTS, "dynamic_addresses", named(port)),
        if_late=f"ovn-northd has assigned no address in {timeout_s} s; `ovn-ctl status_northd` on the central node shows details",
    )
    mac, *assigned = row["dynamic_addresses"].split()
    addresses = []
    for subnet in switch.subnets:
        address = next((text for text in assigned if is_in(text, subnet)), "")
        if not address:
            raise CniError(TRY_AGAIN_LATER, f"no address of {subnet} is free on logical switch {switch.name}")
        addresses.append(ip_interface(f"{address}/{subnet.prefixlen}"))
    if refused := set(wishes.addresses) - {address.ip for address in addresses}:
        raise CniError(IN_USE, f"{refused.pop()} is not free on logical switch {switch.name}")
    return Lease(wishes.mac or mac, tuple(addresses))


def secure_port(database: Database, port: str, lease: Lease) -> None:
    """The second step. The addresses become static, because a container cannot follow if dynamic ones change."""
    row = {"addresses": lease.text, "port_security": lease.text, "options": as_map({"iface-id-ver": SECURED})}
    database.transact({"op": "update", "table": PORTS, "where": [named(port)], "row": row})


def addresses_of(database: Database, port: str) -> set[str]:
    """The Ethernet and IP addresses of a port; none if there is no such port."""
    return {
        word for row in database.rows(PORTS, "addresses", named(port)) for text in elements(row["addresses"]) for word in split_words(text)
    }


def delete_port(database: Database, port: str) -> None:
    """Delete a port, if it exists."""
    for row in database.rows(PORTS, "_uuid", named(port)):
        database.transact(change_ports("Logical_Switch", "delete", row["_uuid"], ["ports", "includes", row["_uuid"]]))


def attachments(database: Database, network: str, chassis: str) -> set[Attachment]:
    """Those of a host in a network that have a logical port."""
    return set(map(attachment_in, database.rows(PORTS, "external_ids", having({NETWORK: network, CHASSIS: chassis}))))
