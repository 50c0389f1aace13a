"""Containers' logical ports in the northbound database.

A port is created in two steps, because port security needs the addresses that ovn-northd assigns. Only the second step
sets port security and gives the port the `iface-id-ver` of its interface. So ovn-controller cannot bind the port
earlier, and an interface that is `ovn-installed` always has port security.

The second step also claims the addresses: it records them in the port's external ids, in a transaction that fails if
another port of the logical switch has recorded one of them. So two containers never get the same address, even if their
ADD commands run concurrently on different hosts.
"""

from __future__ import annotations

from ipaddress import IPv4Interface, IPv4Network, IPv6Interface, IPv6Network

from pyovn.cli import operations as ops
from pyovn.cli.containers import dns
from pyovn.cli.containers.bridge import NETWORK, SECURED, attachment_in, ids_of
from pyovn.cli.containers.database import (
    as_map,
    change_ports,
    having,
    insert,
    inserted,
    named,
    select,
    wait_for_none,
    wait_for_row,
    with_uuid,
    without_port,
)
from pyovn.cli.containers.errors import IN_USE, INVALID_CONFIG, TRY_AGAIN_LATER, CniError, ConditionUnmet
from pyovn.cli.containers.request import AddParameters, Attachment
from pyovn.core.value import Value, replace
from pyovn.ovsdb.data.plain import elements, plain
from pyovn.packet.address import format_mac, parse_mac
from pyovn.packet.address_list import split_words
from pyovn.packet.address_objects import as_interface, as_network

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Mapping, Sequence

    from pyovn.cli.containers.database import Database, Json

PORTS = "Logical_Switch_Port"
CHASSIS, NAME = "cni-chassis", "cni-name"
"""The external ids of a logical port that name its chassis and its container."""
TITLE = "neutron:port_name"
"""The only external id that `ovn-nbctl show`, `ovn-trace` and other tools of OVN print as a port's name."""
IS_UP: list[object] = ["up", "==", True]
IS_DOWN: list[object] = ["up", "!=", True]
IPV6_PREFIX_BITS = 64
NORTHD_HINT = "`ovn-ctl status_northd` on the central node shows details"


class Switch(Value, frozen=True):
    """A logical switch that assigns addresses."""

    name: str
    ports: frozenset[str]
    subnets: tuple[IPv4Network | IPv6Network, ...]
    """At most one subnet per IP version, IPv4 first."""
    routers: tuple[str, ...]
    """The IP addresses of the router ports attached to the logical switch."""
    router_macs: tuple[str, ...]
    """Their Ethernet addresses."""
    has_ipsec: bool
    """Whether tunnels are encrypted."""

    @property
    def gateways(self) -> dict[int, str]:
        """The address of the first router in each subnet, by IP version."""
        return {
            subnet.version: router
            for subnet in self.subnets
            for router in reversed(self.routers)
            if is_in(router, subnet)
        }


class Lease(Value, frozen=True):
    """The addresses of a port."""

    mac: str
    addresses: tuple[IPv4Interface | IPv6Interface, ...]

    @property
    def text(self) -> str:
        """The value of `addresses` and `port_security`."""
        return " ".join((self.mac, *(str(address.ip) for address in self.addresses)))

    def claims(self, switch: str) -> dict[str, str]:
        """The external ids that reserve these addresses on logical switch `switch`. The address is part of the key,
        because ovsdb-server indexes map keys.
        """
        return {f"cni-address-{address}": switch for address in self.text.split()}


def find_switch(database: Database, name: str) -> Switch:
    """Read a logical switch with its subnets and router addresses. Raises `CniError` unless exactly one has this name
    and it has a subnet.
    """
    switches, to_routers, nb_global = database.transact(
        select("Logical_Switch", "_uuid ports other_config", named(name)),
        select(PORTS, "_uuid options", ["type", "==", "router"]),
        select("NB_Global", "ipsec"),
    )
    if len(switches) != 1:
        raise CniError(INVALID_CONFIG, f"{len(switches) or 'no'} logical switches are named {name}")
    subnets = tuple(_subnets(plain(switches[0]["other_config"])))
    if not subnets:
        raise CniError(
            INVALID_CONFIG, f"logical switch {name} has neither a valid other_config:subnet nor an ipv6_prefix"
        )
    ports = frozenset(elements(switches[0]["ports"]))
    peers = sorted(plain(row["options"]).get("router-port", "") for row in to_routers if row["_uuid"][1] in ports)
    router_ports = database.transact(*(select("Logical_Router_Port", "mac networks", named(peer)) for peer in peers))
    networks = (_interface(text) for rows in router_ports for row in rows for text in elements(row["networks"]))
    macs = tuple(_canonical(row["mac"]) for rows in router_ports for row in rows)
    return Switch(
        name,
        ports,
        subnets,
        tuple(str(each.ip) for each in networks if each),
        macs,
        any(row["ipsec"] for row in nb_global),
    )


def switch_of(database: Database, port: str) -> Switch:
    """The logical switch that contains the named port."""
    uuids = [row["_uuid"] for row in database.rows(PORTS, "_uuid", named(port))]
    names = [
        row["name"] for uuid in uuids for row in database.rows("Logical_Switch", "name", ["ports", "includes", uuid])
    ]
    return find_switch(database, next(iter(names), ""))


def disabled_gateways(database: Database, switch: Switch) -> set[str]:
    """The addresses of a logical switch's routers whose router, router port or switch port is disabled."""
    is_disabled: list[object] = ["enabled", "==", False]
    addresses: set[str] = set()
    for port in database.rows(PORTS, "_uuid options enabled", ["type", "==", "router"]):
        if port["_uuid"][1] not in switch.ports:
            continue
        for peer in database.rows(
            "Logical_Router_Port", "_uuid networks enabled", named(plain(port["options"]).get("router-port", ""))
        ):
            routers = database.rows("Logical_Router", "_uuid", ["ports", "includes", peer["_uuid"]], is_disabled)
            if routers or False in (*elements(port["enabled"]), *elements(peer["enabled"])):
                addresses.update(map(_canonical, elements(peer["networks"])))
    return addresses


def _subnets(config: Mapping[str, str]) -> Iterator[IPv4Network | IPv6Network]:
    subnet = config.get("subnet", "")
    prefix = config.get("ipv6_prefix", "")
    ipv4 = _interface(subnet)
    ipv6 = _interface(prefix if "/" in prefix else f"{prefix}/{IPV6_PREFIX_BITS}")
    if ipv4 and ipv4.version == 4 and ipv4.network.num_addresses > 1:
        yield ipv4.network
    if ipv6 and ipv6.version == 6 and ipv6.network.prefixlen == IPV6_PREFIX_BITS:
        yield ipv6.network


def _interface(text: str) -> IPv4Interface | IPv6Interface | None:
    """Parse an address from the database; None if it is invalid."""
    try:
        return as_interface(text)
    except ValueError:
        return None


def _canonical(word: str) -> str:
    """An Ethernet or IP address from the database in its standard spelling; any other word is returned unchanged."""
    if (mac := parse_mac(word, long_groups=True)) is not None:
        return format_mac(mac)
    return str(found.ip) if (found := _interface(word)) else word


def is_in(text: str, subnet: IPv4Network | IPv6Network) -> bool:
    """Whether a text is an address in a subnet."""
    found = _interface(text)
    return found is not None and found.ip in subnet


def taken(database: Database, switch: Switch, but: str = "") -> set[str]:
    """The Ethernet and IP addresses in use on a logical switch, except those of the port named `but`."""
    conditions = ((with_uuid(["uuid", port]), ["name", "!=", but]) for port in switch.ports)
    found = database.transact(*(select(PORTS, "addresses dynamic_addresses", *where) for where in conditions))
    entries = (
        split_words(text.lower())
        for rows in found
        for row in rows
        for value in row.values()
        for text in elements(value)
    )
    # Skip entries with `dynamic`: they request an address and do not own one yet.
    words = (word for entry in entries if "dynamic" not in entry for word in entry)
    return {*switch.routers, *switch.router_macs, *map(_canonical, words)}


def is_full(database: Database, switch: Switch) -> bool:
    """Whether all IPv4 addresses that ovn-northd could assign are in use. ovn-northd reserves the first address for a
    router.
    """
    subnet = switch.subnets[0]
    return subnet.version == 4 and {str(subnet[1])}.union(taken(database, switch)).issuperset(map(str, subnet.hosts()))


def check_wishes(database: Database, switch: Switch, wishes: AddParameters, port: str) -> None:
    """Raise `CniError` if a requested address is not valid on the logical switch, or belongs to another port."""
    for address in wishes.addresses:
        subnet = next((subnet for subnet in switch.subnets if address in subnet), None)
        if subnet is None:
            raise CniError(INVALID_CONFIG, f"{address} is not in a subnet of logical switch {switch.name}")
        if address == subnet.network_address or (address.version == 4 and address == subnet.broadcast_address):
            raise CniError(IN_USE, f"{address} is the network or broadcast address of {subnet}")
    wanted = set(filter(None, (wishes.mac, *map(str, wishes.addresses))))
    if wanted and (used := wanted & taken(database, switch, port)):
        raise CniError(IN_USE, f"another port of logical switch {switch.name} has {min(used)}")


def add_port(database: Database, attachment: Attachment, chassis: str, wishes: AddParameters) -> None:
    """Create a logical port with dynamic addresses, which cannot be bound until `secure_port` is called. The port's
    `addresses` can name the requested Ethernet address or the requested IP addresses, but not both; the IP addresses
    take precedence.
    """
    addresses = (
        f"{wishes.mac} dynamic"
        if wishes.mac and not wishes.addresses
        else " ".join(("dynamic", *map(str, wishes.addresses)))
    )
    ids = {
        **ids_of(attachment),
        CHASSIS: chassis,
        **({NAME: wishes.name, TITLE: wishes.name} if wishes.name else {}),
    }
    options = {"iface-id-ver": "unsecured"}
    row = {
        "name": attachment.port(chassis),
        "addresses": addresses,
        "options": as_map(options),
        "external_ids": as_map(ids),
    }
    database.transact(
        insert(PORTS, row), change_ports("Logical_Switch", "insert", inserted(PORTS), named(wishes.switch))
    )


def await_lease(
    database: Database, port: str, switch: Switch, wishes: AddParameters, timeout_s: int
) -> tuple[list[str], Lease]:
    """Wait until ovn-northd has assigned addresses to a port. Returns the port's uuid and its addresses; requested
    addresses take precedence over assigned ones.
    """
    try:
        _, (row,) = database.transact(
            wait_for_row(PORTS, port, ["dynamic_addresses", "!=", ["set", []]], timeout_s),
            select(PORTS, "_uuid dynamic_addresses", named(port)),
            if_late=f"ovn-northd has assigned no address in {timeout_s} s; {NORTHD_HINT}",
        )
    except ConditionUnmet:
        # Leave a request that `await_northd` sees on every host until ovn-northd works again.
        database.transact(ops.mutate("NB_Global", [], ["nb_cfg", "+=", 1]))
        raise
    mac, *assigned = row["dynamic_addresses"].split()
    requested = [str(address) for address in wishes.addresses]
    if denied := tuple(address for address in wishes.addresses if str(address) not in assigned):
        # ovn-northd did not assign a requested address. Fail if another port has just taken it; an address reserved by
        # `exclude_ips` may be used.
        check_wishes(database, find_switch(database, switch.name), replace(wishes, mac="", addresses=denied), port)
    addresses = []
    for subnet in switch.subnets:
        address = next((text for text in (*requested, *assigned) if is_in(text, subnet)), "")
        if not address:
            raise CniError(TRY_AGAIN_LATER, f"no address of {subnet} is free on logical switch {switch.name}")
        addresses.append(as_interface(f"{address}/{subnet.prefixlen}"))
    return row["_uuid"], Lease(wishes.mac or mac, tuple(addresses))


def await_northd(database: Database, timeout_s: int) -> None:
    """Wait until ovn-northd has confirmed the present `nb_cfg`; raises `ConditionUnmet` on timeout.

    This does not increment `nb_cfg`, because runtimes call STATUS every few seconds, and every host would have to
    confirm each call.
    """
    for row in database.rows("NB_Global", "nb_cfg"):
        late = f"ovn-northd has not processed the northbound database in {timeout_s} s; {NORTHD_HINT}"
        database.transact(wait_for_none("NB_Global", timeout_s, ["sb_cfg", "<", row["nb_cfg"]]), if_late=late)


def secure_port(
    database: Database, uuid: list[str], switch: Switch, lease: Lease, more: Sequence[Json], *, forwards: bool
) -> None:
    """Claim a port's addresses, set its port security and let it be bound, in one transaction with the operations in
    `more`. Raises `ConditionUnmet` if another port has claimed one of the addresses.

    The addresses become static, because a container would not notice a change of dynamic ones. With `forwards`, the
    port may send from any IP address.
    """
    row = {
        "addresses": lease.text,
        "port_security": lease.mac if forwards else lease.text,
        "options": as_map({"iface-id-ver": SECURED}),
    }
    claims = lease.claims(switch.name)
    database.transact(
        *(wait_for_none(PORTS, 0, having({key: value})) for key, value in claims.items()),
        ops.update(PORTS, [with_uuid(uuid)], row),
        ops.mutate(PORTS, [with_uuid(uuid)], ["external_ids", "insert", as_map(claims)]),
        *more,
    )


def addresses_of(database: Database, port: str, *where: list[object]) -> set[str]:
    """The Ethernet and IP addresses of a port; none if there is no such port that meets the conditions."""
    rows = database.rows(PORTS, "addresses", named(port), *where)
    return {word for row in rows for text in elements(row["addresses"]) for word in split_words(text)}


def blocked_addresses(database: Database, port: str, mac: str, addresses: Collection[str]) -> list[str]:
    """The addresses from which port security does not let a port send: its Ethernet address, or else some of its IP
    addresses.
    """
    # Imported here, because only CHECK needs it.
    from pyovn.logical.port_security import enforced

    texts = [
        text for row in database.rows(PORTS, "port_security", named(port)) for text in elements(row["port_security"])
    ]
    entries = [split_words(text.lower()) for text in enforced(texts) if text.strip()]
    allowed = [[each for word in entry if (each := _interface(word))] for entry in entries if mac in entry]
    if entries and not allowed:
        return [mac]
    if not entries or [] in allowed:
        return []
    # An address with a prefix length allows its whole subnet only if its host part is zero.
    subnets = [
        each.network if each.ip == each.network.network_address else as_network(str(each.ip))
        for entry in allowed
        for each in entry
    ]
    return sorted(address for address in addresses if not any(is_in(address, subnet) for subnet in subnets))


def delete_port(database: Database, port: str) -> None:
    """Delete a port and its DNS records, if they exist."""
    rows, _ = database.transact(select(PORTS, "_uuid", named(port)), dns.delete({dns.PORT: port}))
    delete_ports(database, [row["_uuid"] for row in rows])


def delete_ports(database: Database, uuids: Collection[list[str]]) -> None:
    """Delete the ports with these uuids and their DNS records, if they still exist."""
    if uuids:
        database.transact(
            *(
                each
                for uuid in uuids
                for each in (without_port("Logical_Switch", uuid), dns.delete({dns.UUID: uuid[1]}))
            )
        )


def ports_of(database: Database, chassis: str, state: list[object]) -> dict[Attachment, list[str]]:
    """The attachments of a host whose logical port is in a state, `IS_UP` or `IS_DOWN`, each with the port's uuid."""
    return {
        attachment_in(row): row["_uuid"]
        for row in database.rows(PORTS, "_uuid external_ids", state, having({CHASSIS: chassis}))
    }


def await_release(database: Database, uuids: Collection[list[str]], timeout_s: int) -> None:
    """Wait until none of these logical ports is up; raises `ConditionUnmet` on timeout."""
    database.transact(*(wait_for_none(PORTS, timeout_s, with_uuid(uuid), IS_UP) for uuid in uuids))


def attachments(database: Database, network: str, chassis: str) -> set[Attachment]:
    """The attachments of a host and network that have a logical port."""
    return set(map(attachment_in, database.rows(PORTS, "external_ids", having({NETWORK: network, CHASSIS: chassis}))))
