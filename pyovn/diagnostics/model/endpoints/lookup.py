"""Resolves the port names, VM names and addresses that are given to `pyovn why` to endpoints."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from pyovn.core.listing import some_of
from pyovn.diagnostics.model.clouds.cloud import Rank
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.candidates import (
    Candidate,
    cloud_addresses,
    cloud_groups,
    cloud_routers,
    named_ports,
    own_groups,
)
from pyovn.diagnostics.model.endpoints.directory import directory_of
from pyovn.diagnostics.model.network.addresses import (
    NO_UNICAST,
    PortAddress,
    addresses_in,
    allowed_by,
    is_within,
    mac_in,
    parse_address,
    text_of,
)
from pyovn.diagnostics.model.network.balancers import without_port
from pyovn.diagnostics.model.network.errors import Ambiguous, Unclear
from pyovn.diagnostics.model.network.links import distances
from pyovn.diagnostics.model.network.view import MACHINES, PAIRED, ReadNetwork
from pyovn.diagnostics.model.network.words import called, nearest
from pyovn.schemas import nb, sb
from pyovn.schemas.sb_settings import DatapathIds, PortOptions

LINK_LOCAL = PortAddress(0xA9FE0000, False, 0xFFFF0000)
ADDRESS = "address:"
"""The prefix for an address that stands for no port, even if a port has it."""


class End(NamedTuple):
    """An endpoint: a VM behind a port, or an address that no port has."""

    key: str
    """An unambiguous name for the endpoint, which `pyovn why` accepts as an argument."""
    name: str
    port: LogicalPort | None
    addresses: tuple[str, ...]
    """The VM's IP addresses, or only the address that the user has given."""
    is_guessed: bool = False
    """Whether the databases have no address for the endpoint, so that a free address is assumed."""

    def family(self, *, ipv6: bool) -> list[str]:
        return [address for address in self.addresses if (":" in address) == ipv6]

    def at(self, address: str) -> End:
        """The same VM with only this address."""
        return End(f"{self.key}@{address}", f"{self.name}@{address}", self.port, (address,))


INTERNET = End("internet", "the internet", None, ("1.1.1.1", "2606:4700:4700::1111"))
"""For single packets, the internet is represented by these two addresses."""
NEIGHBOR = End("physical", "a neighbor outside", None, ())
"""The endpoint for any machine on a physical network or in another availability zone. It has no addresses, and only the
`never` lines of `pyovn check` accept it.
"""


def find_end(network: ReadNetwork, text: str, asker: End | None = None) -> End | None:
    """Resolve a port name, VM name or address. If several tenants have the address, choose the one nearest to `asker`.

    Raises `Unclear` if the result is ambiguous.
    """
    port = network.port(text)
    if text == INTERNET.key:
        return INTERNET
    if port is not None:
        return _end_named(network, text, port)

    address = plain_address(text.removeprefix(ADDRESS))
    if any(is_within(address, prefix) for prefix in NO_UNICAST):
        raise Unclear(f"{text} is not a unicast address")
    name, _, suffix = text.rpartition("@")
    if name and (vm_address := plain_address(suffix)):
        return _find_vm_with_address(network, name, vm_address)
    if not address:
        return _find_by_name(network, text)
    if text.startswith(ADDRESS):
        return _address_end(address)
    return _find_by_address(network, text, address, asker)


def _address_end(address: str) -> End:
    """The endpoint for an address without a port."""
    return End(address, address, None, (address,))


def _find_vm_with_address(network: ReadNetwork, name: str, address: str) -> End | None:
    """Resolve `NAME@ADDRESS`."""
    end = find_end(network, name)
    if end is None:
        return None
    if end.port is None:
        return _address_end(address)
    return end.at(address)._replace(name=end.name)


def _find_by_name(network: ReadNetwork, name: str) -> End | None:
    """Resolve a name or id other than a logical port's name."""
    match = resolve(network, name)
    if match is None:
        return _load_balancer_end(network, name)
    if match.port:
        return _end_named(network, name, match.port)
    if match.address:
        return _address_end(match.address)
    return None


def _find_by_address(network: ReadNetwork, text: str, address: str, asker: End | None) -> End:
    """Resolve an address to the VM that has it, if there is one. `text` is the user's spelling of the address."""
    ports = owners(network, address)
    if not ports:
        return _address_end(address)

    if len(ports) > 1 and asker and asker.port:
        distance = distances(network, asker.port.datapath)
        unreachable = len(distance)
        shortest = min(distance.get(port.datapath, unreachable) for port in ports)
        ports = [port for port in ports if distance.get(port.datapath, unreachable) == shortest]
    if len(ports) > 1:
        names = _distinct_names(network, text, ports)
        raise Ambiguous(f"{text} is the address of {len(ports)} ports; name one of them: {some_of(names)}")

    end = end_of(network, ports[0])
    return End(end.key, address, end.port, (address,))


def _load_balancer_end(network: ReadNetwork, name: str) -> End | None:
    """The address of the load balancer with this name. Every other kind of name takes precedence."""
    addresses = set[str]()
    for row in directory_of(network).find(nb.LoadBalancer, name):
        assert isinstance(row, nb.LoadBalancer)
        addresses.update(filter(None, map(without_port, row.vips)))
    if not name or not addresses:
        return None
    if len(addresses) > 1:
        raise Ambiguous(f"the load balancer {name} has several addresses; name one: {some_of(sorted(addresses))}")
    return _address_end(addresses.pop())


def _end_named(network: ReadNetwork, text: str, port: LogicalPort) -> End:
    if port.kind == "localnet":
        raise Unclear(f"{text} leads to a physical network; name an address there, or internet")
    return end_of(network, port)


@remembered
def candidates(network: ReadNetwork, text: str) -> list[Candidate]:
    """The objects of the highest rank that a name or id may mean, the ports first. A list of names means none."""
    if text.startswith(("@", "switch:")):
        matches = list(own_groups(network, text))
    elif text and "," not in text:
        searches = named_ports, own_groups, cloud_groups, cloud_routers, cloud_addresses
        matches = [match for search in searches for match in search(network, text)]
    else:
        return []

    highest = max((match.rank for match in matches), default=Rank.NAME)
    best = {match.word: match for match in matches if match.rank == highest}
    port_names = [match.port.name for match in best.values() if match.port]
    main_ports = directory_of(network).main_ports(port_names)
    return [match for match in best.values() if not match.port or match.port.name in main_ports]


def resolve(network: ReadNetwork, text: str) -> Candidate | None:
    """The object that a name or id means.

    Ids outrank the names that tenants choose. Raises `Ambiguous` for any other collision.
    """
    matches = candidates(network, text)
    if len(matches) < 2:
        return matches[0] if matches else None
    ports = _distinct_names(network, text, [match.port for match in matches if match.port])
    if others := [match.word for match in matches if not match.port]:
        raise Ambiguous(f"{text} is ambiguous; name one of these: {some_of([*ports, *others])}")
    raise Ambiguous(f"{text} fits {len(ports)} ports; name one of them: {some_of(ports)}")


def _distinct_names(network: ReadNetwork, text: str, ports: list[LogicalPort]) -> list[str]:
    """The names that `pyovn graph` shows for the ports that `text` fits.

    Each has the port's address, unless that is `text`.
    """
    names = []
    for port in ports:
        name = directory_of(network).shown_for(nb.LogicalSwitchPort, port.name)
        addresses = ips_of(port)
        names.append(f"{name} ({addresses[0]})" if addresses and not plain_address(text) else name)
    return names


def end_of(network: ReadNetwork, port: LogicalPort) -> End:
    """The endpoint for a port."""
    if port.kind in (*PAIRED, "chassisredirect"):
        # The name of a router port means the router itself, so use the router's addresses.
        router_port = port
        if not network.datapath(port.datapath).is_router:
            router_port = network.peer(port) or port
        return End(port.name, port.name, None, ips_of(router_port))

    addresses = guest_addresses(network, port) or tuple(map(str, allowed_by(port.security)))
    vm_port = _virtual_parent(network, port) or port
    if addresses:
        return End(port.name, called(port), vm_port, addresses)
    return End(port.name, called(port), vm_port, (free_address(network, port),), is_guessed=True)


def _virtual_parent(network: ReadNetwork, port: LogicalPort) -> LogicalPort | None:
    """The port of the VM that has claimed a virtual port."""
    if port.kind != "virtual":
        return None
    row = network.southbound.one(sb.PortBinding, "logical_port", port.name)
    return network.port(row.virtual_parent or "") if row else None


def is_one_vm(network: ReadNetwork, one: End, other: End) -> bool:
    """Whether two endpoints are addresses of the same VM, one of them through a virtual port.

    Their traffic does not leave the VM.
    """
    return (
        one.port is not None
        and one.port is other.port
        and one.key != other.key
        and all(network.port(end.key) for end in (one, other))
    )


def check_sender(network: ReadNetwork, end: End) -> None:
    """Raise `Unclear` if the endpoint is a router port, or an address that a host shares with a router."""
    if end.port is not None or end.key == INTERNET.key:
        return
    if network.port(end.key):
        raise Unclear(f"{end.name} is a router port, which does not open connections; name a VM")
    if any(is_shared_with_host(network, address) for address in end.addresses):
        fact = (
            f"{end.name} is an address of a gateway router and its host, and the databases do not show "
            "the host's routes"
        )
        raise Unclear(f"{fact}; name the host's management port, or another address on its physical network")


def check_compiled(network: ReadNetwork, ends: Iterable[End]) -> None:
    """Raise `Unclear` if the southbound database is empty although the northbound one is not.

    An endpoint with a port disproves that.
    """
    if any(end.port for end in ends) or network.switches():
        return
    if network.northbound.where(nb.LogicalSwitch, columns=""):
        raise Unclear("the southbound database has no switches; is ovn-northd running?")


def is_shared_with_host(network: ReadNetwork, address: str) -> bool:
    """Whether a gateway router has this address on a physical network, and uses its host's conntrack zone.

    It needs that zone to share the address with the host, as in ovn-kubernetes.
    """
    return any(_uses_zone_of_host(network, port) for port in _gateway_router_ports(network, address))


def _gateway_router_ports(network: ReadNetwork, address: str) -> list[LogicalPort]:
    """The ports of gateway routers that have an address on a physical network."""
    sides = ((port, network.peer(port)) for port in _holders(network, address) if port.kind == "l3gateway")
    return [port for port, side in sides if side and network.localnets(side.datapath)]


def _uses_zone_of_host(network: ReadNetwork, port: LogicalPort) -> bool:
    row = network.southbound.row(sb.DatapathBinding, port.datapath)
    return row is not None and DatapathIds.snat_ct_zone(row.external_ids) == 0


@remembered
def gateways_of_one_host(network: ReadNetwork, address: str) -> list[LogicalPort]:
    """The ports of the gateway routers that have this address, if all have the same host and MAC address; otherwise
    empty.

    A node of ovn-kubernetes has one for each user-defined network, and its provider bridge decides which gets a packet.
    The router that shares the address with the host comes first.
    """
    ports = _gateway_router_ports(network, address)
    if len({(PortOptions.l3gateway_chassis(port.options), mac_in(port.addresses)) for port in ports}) > 1:
        return []
    return sorted(ports, key=lambda port: not _uses_zone_of_host(network, port))


def ips_of(port: LogicalPort) -> tuple[str, ...]:
    return tuple(map(str, addresses_in(port.addresses)))


def guest_addresses(network: ReadNetwork, port: LogicalPort) -> tuple[str, ...]:
    """The IP addresses that the databases and the user give to a port's VM."""
    guest = network.guests.get(port.name)
    return tuple(dict.fromkeys(ips_of(port) + guest.addresses)) if guest else ips_of(port)


def free_address(network: ReadNetwork, port: LogicalPort) -> str:
    """An address to assume for a port that has none.

    The switch's VMs without an address get the free addresses from the top of the router's subnet, in the order of
    their tunnel keys. So the address differs for each port.
    """
    routers = [address for _, address in network.routers(port.datapath)]
    ports = network.ports(port.datapath)
    taken = {address.ip for other in ports for address in addresses_in(other.addresses)}
    taken.update(address.ip for address in routers)

    vms_without_address = [other for other in ports if other.kind in MACHINES and not addresses_in(other.addresses)]
    position = sum(other.key <= port.key for other in vms_without_address)

    subnet = routers[0] if routers else LINK_LOCAL
    lowest_mask_bit = subnet.mask & -subnet.mask
    subnet_size = lowest_mask_bit or 1 << 32
    ip = subnet.ip | (subnet_size - 1)
    for _ in range(max(position, 1)):
        ip = next((free for free in range(ip - 1, 0, -1) if free not in taken), ip)
    return text_of(ip, ipv6=subnet.ipv6)


def plain_address(text: str) -> str:
    """An IP address in canonical form. Empty if the text is not an address."""
    return "" if "/" in text else str(parse_address(text) or "")


def sending_port(network: ReadNetwork, port: LogicalPort) -> LogicalPort:
    """The port by which the packets of a port's machine enter OVN.

    The machine of an `external` port is on the physical network.
    """
    return next(iter(network.localnets(port.datapath)), port) if port.kind == "external" else port


def owners(network: ReadNetwork, address: str) -> list[LogicalPort]:
    """The VM ports that have an IP address."""
    return [port for port in _holders(network, address) if port.kind in MACHINES]


def _holders(network: ReadNetwork, address: str) -> list[LogicalPort]:
    """The ports of any type that have an IP address."""
    rows, texts = _address_texts(network)
    # Filter cheaply by the last hexadecimal group first: an IPv6 address has several spellings, but all of them contain
    # that group.
    digits = address.rpartition(":")[2]
    near = [row for row, text in zip(rows, texts) if digits in text]
    names = {row.logical_port for row in near if address in map(str, addresses_in(row.mac))}
    names |= {guest.port for guest in network.outside.guest if address in guest.addresses}
    if "dynamic" in "".join(texts):
        assigned = network.northbound.where(nb.LogicalSwitchPort, columns="name dynamic_addresses")
        names |= {row.name for row in assigned if address in (row.dynamic_addresses or "").split()}
    return [port for name in sorted(names) if (port := network.port(name))]


@remembered
def _address_texts(network: ReadNetwork) -> tuple[list[sb.PortBinding], list[str]]:
    """All port bindings, and the addresses of each as one string in lower case."""
    rows = network.southbound.where(sb.PortBinding, columns="logical_port mac")
    return rows, ["".join(row.mac).lower() for row in rows]


def unknown_name(network: ReadNetwork, text: str) -> Unclear:
    """The error for a name that matches nothing, with suggestions."""
    rows = [row for row in network.northbound.where(nb.LogicalSwitchPort, columns="name type") if row.type != "router"]
    if any(row.name == text for row in rows):
        return Unclear(
            f"{text} is not in the southbound database; is ovn-northd running? `pyovn problems` shows whether it "
            "skipped the port"
        )
    if in_zones := sorted(row.name for row in rows if row.type in MACHINES and row.name.startswith(f"{text}.")):
        return Unclear(f"there is no port, VM or address {text}; did you mean {' or '.join(in_zones[:3])}?")

    if router := network.northbound.named(nb.LogicalRouter, text):
        ports = network.northbound.among(nb.LogicalRouterPort, "_uuid", router.ports)
        return Unclear(f"{text} is a router; name one of its ports: {some_of(sorted(row.name for row in ports))}")
    if directory_of(network).find(nb.LogicalRouter, text):
        return Unclear(f"{text} is a router, and has no VMs on a private network")

    groups = [row.name for row in network.northbound.where(nb.PortGroup, columns="name")]
    switches = [called(switch) for switch in network.switches()]
    if text in (*groups, *switches):
        kind = "port group" if text in groups else "switch"
        return Unclear(
            f"{text} is a {kind}; name one of its VMs, or ask about all of them with `pyovn why --from` and `--to`"
        )

    names = {*(row.name for row in rows), *directory_of(network).suggestions(), *groups, *switches, INTERNET.key}
    similar = nearest(text, names | network.names_elsewhere(), 0.6)
    advice = f"did you mean {' or '.join(similar)}?" if similar else "`pyovn graph` shows the names"
    if any(row.type == "remote" for row in rows):
        hint = "If it is in another availability zone or on another Kubernetes node, add the databases there with --nb"
        advice = _add_sentence(advice, hint)
    if "@" in text or not similar:
        advice = _add_sentence(advice, "If the port was deleted or renamed, ask on the host of its VM")
    return Unclear(f"there is no port, VM or address {text}; {advice}")


def _add_sentence(text: str, sentence: str) -> str:
    separator = " " if text.endswith("?") else ". "
    return text + separator + sentence
