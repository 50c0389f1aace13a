"""IP address management: a switch with a `subnet` or `ipv6_prefix` assigns addresses to ports with `dynamic` addresses.

An assigned address is stored in `dynamic_addresses`. It is kept while it is in the switch's pool and no other port of
the switch has it.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from pyovn.catalogue.entries import with_address
from pyovn.catalogue.fault import Fault, row_fault
from pyovn.catalogue.fix import Blank, Fix, nbctl
from pyovn.core.caches import clearable_cache
from pyovn.northd import topology
from pyovn.northd.addresses import eui64, number_of, parse_addresses, parse_mac, parse_network
from pyovn.northd.global_options import global_option
from pyovn.northd.southbound.global_rows import usable_mac_prefix
from pyovn.packet.address import format_ipv4
from pyovn.query import Engine, each, index, query, some
from pyovn.schemas.nb import LogicalRouterPort, LogicalSwitchPort, NBGlobal
from pyovn.schemas.nb_settings import GlobalOptions, SwitchConfig

PREFIX_BITS = 64
MAC_SPACE = 1 << 24
"""Number of MAC addresses with one prefix."""


class Pool(NamedTuple):
    """A switch's address pool, from `subnet`, `exclude_ips` and `ipv6_prefix` in its `other_config`."""

    subnet: str
    excluded: str
    ipv6_prefix: str


class Request(NamedTuple):
    """A port's request for dynamic addresses."""

    port: str
    """The port's uuid."""
    switch: str
    pool: Pool
    mac: str
    """The MAC address in the port's `addresses`, or empty."""
    ipv4: str
    """The IPv4 address in the port's `addresses`, or empty. An address outside the subnet only determines the MAC
    address.
    """
    ipv6: str
    prefix: str
    """The first three octets of generated MAC addresses; empty until the NB_Global row exists."""
    held: str
    """The port's `dynamic_addresses`."""
    entries: tuple[str, ...]
    """The port's `addresses`."""


@query
def pool(db: Engine, ref: str) -> Pool | None:
    """A switch's address pool; None if the switch assigns no dynamic addresses."""
    switch = topology.switch(db, ref)
    config = switch.other_config if switch else {}
    found = Pool(
        good_subnet(SwitchConfig.subnet(config)),
        SwitchConfig.exclude_ips(config),
        good_prefix(SwitchConfig.ipv6_prefix(config)),
    )
    return found if found.subnet or found.ipv6_prefix or SwitchConfig.mac_only(config) else None


def good_subnet(text: str) -> str:
    """`text` if it is an IPv4 subnet with more than one address, otherwise ""."""
    network = parse_network(text)
    return text if network and not network.is_ipv6 and not network.is_host else ""


def good_prefix(text: str) -> str:
    """A valid IPv6 prefix for EUI-64 addresses, or empty. The suffix `/64` is optional."""
    network = parse_network(text)
    return network.network if network and network.is_ipv6 and ("/" not in text or network.prefix == PREFIX_BITS) else ""


@query
def mac_prefix(db: Engine) -> str:
    """The first three octets of generated MAC addresses; empty until the NB_Global row exists."""
    for ref in db.every(NBGlobal):
        return usable_mac_prefix(ref, global_option(db, GlobalOptions.mac_prefix))
    return ""


def is_dynamic(row: LogicalSwitchPort) -> bool:
    """Whether the port may ask for a dynamic address."""
    return any("dynamic" in text for text in row.addresses)


def _request(db: Engine, ref: str) -> Iterator[Request]:
    row = db.get(LogicalSwitchPort, ref)
    switch = topology.switch_of(db, ref)
    text = next((text for text in row.addresses if "dynamic" in text.split()), None) if row else None
    offered = pool(db, switch) if switch else None
    if row is None or text is None or switch is None or offered is None or topology.is_router_port(db, row.name):
        return
    words = text.split()
    mac = parse_mac(words[0]) or ""
    networks = [network for word in words if (network := parse_network(word)) is not None]
    ipv4 = next((network.address for network in networks if not network.is_ipv6), "")
    ipv6 = next((network.address for network in networks if network.is_ipv6), "")
    prefix = mac_prefix(db)
    if prefix:
        yield Request(ref, switch, offered, mac, ipv4, ipv6, prefix, row.dynamic_addresses or "", row.addresses)


REQUESTS = each((some(LogicalSwitchPort, is_dynamic), _request))
"""The ports that ask for dynamic addresses."""


def _static(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    """Yields (switch, address) for the static MAC and IPv4 addresses of a switch port and of its peer router port."""
    switch = topology.switch_of(db, ref)
    row = db.get(LogicalSwitchPort, ref) if switch and pool(db, switch) else None
    if row is None or switch is None:
        return
    port = topology.switch_port(db, ref) if row.type == "router" else None
    peer = topology.router_port(db, port.peer) if port and port.peer else None
    for found in (peer, *map(parse_addresses, row.addresses)):
        if found is not None:
            yield from ((switch, address) for address in (found.mac, *(network.address for network in found.ipv4)))


STATIC = index((LogicalSwitchPort, _static))
"""Static addresses, by the switch's uuid."""


def _static_mac(db: Engine, ref: str) -> Iterator[str]:
    row = db.get(LogicalSwitchPort, ref)
    for found in map(parse_addresses, row.addresses if row else ()):
        if found is not None:
            yield found.mac


def _router_mac(db: Engine, ref: str) -> Iterator[str]:
    port = topology.router_port(db, ref)
    if port is not None:
        yield port.mac


STATIC_MACS = each((LogicalSwitchPort, _static_mac), (LogicalRouterPort, _router_mac))
"""The static MAC addresses of all switch and router ports. Generated MAC addresses avoid them."""


@dataclass(slots=True)
class Lease:
    """The addresses assigned to a port so far; a missing one is empty."""

    request: Request
    ipv4: str = ""
    mac: str = ""
    """The generated MAC address."""

    @property
    def wish(self) -> str:
        """The port's requested IPv4 address if it is in the switch's pool, or else empty."""
        return self.request.ipv4 if _is_offered(self.request.pool, self.request.ipv4) else ""

    @property
    def held(self) -> tuple[str, str]:
        """The MAC and the IPv4 address in `dynamic_addresses`."""
        addresses = parse_addresses(self.request.held)
        if addresses is None:
            return "", ""
        ipv4 = addresses.ipv4[0].address if addresses.ipv4 else ""
        return addresses.mac, ipv4

    @property
    def text(self) -> str:
        """The value for `dynamic_addresses`."""
        request = self.request
        mac = request.mac or self.mac
        ipv6 = request.ipv6 or (eui64(request.pool.ipv6_prefix, mac) if request.pool.ipv6_prefix else "")
        return " ".join(filter(None, (mac, self.ipv4, ipv6)))


@dataclass(slots=True)
class Allotter:
    """The address allocator.

    Existing assignments take precedence, then requested addresses; the remaining ports get free addresses.
    """

    leases: dict[str, Lease] = field(default_factory=dict)
    """The current leases, by port UUID."""
    addresses: dict[tuple[str, str], Lease] = field(default_factory=dict)
    """The leases that hold an IPv4 address, by (switch UUID, address)."""
    macs: dict[str, Lease] = field(default_factory=dict)
    waiting: dict[str, Lease] = field(default_factory=dict)
    """The leases, by port UUID, that got no IPv4 address or not the requested one. They are retried when addresses are
    freed.
    """
    problems: dict[str, Fault] = field(default_factory=dict)
    static: Collection[tuple[str, str]] | None = None
    """The (switch, address) pairs of `STATIC`. None until a port asks for a dynamic address, since most networks have
    no such port.
    """

    def allot(self, db: Engine) -> dict[str, str | None]:
        """Apply changes of requests and static addresses.

        Returns the new `dynamic_addresses`, or None, for each affected port.
        """
        gained, lost = db.take(REQUESTS)
        if not gained and self.static is None:
            return {}
        static, freed = db.take(STATIC)
        self.static = db.items(STATIC)
        for request in lost:
            self._release(self.leases[request.port])
        switches = {request.switch for request in lost} | {switch for switch, _ in freed}
        again = [lease for lease in self.waiting.values() if lease.request.switch in switches] if switches else []
        displaced = [lease for pair in static for lease in self._holders(*pair)]
        if displaced:
            again += self.waiting.values()
        requests = {lease.request for lease in (*again, *displaced)}
        for request in requests:
            self._release(self.leases[request.port])
        leases = [
            Lease(request)
            for request in sorted((*gained, *requests), key=lambda request: (not request.ipv4, request.port))
        ]
        if leases:
            self._give_ipv4(leases)
            self._give_macs(leases, db.items(STATIC_MACS))
            self.leases.update((lease.request.port, lease) for lease in leases)
        return {
            **dict.fromkeys(request.port for request in lost),
            **{lease.request.port: lease.text for lease in leases},
        }

    def _holders(self, switch: str, address: str) -> Iterator[Lease]:
        for lease in (self.addresses.get((switch, address)), self.macs.get(address)):
            if lease is not None and lease.request.switch == switch:
                yield lease

    def _release(self, lease: Lease) -> None:
        port = lease.request.port
        del self.leases[port]
        self.problems.pop(port, None)
        self.waiting.pop(port, None)
        self.addresses.pop((lease.request.switch, lease.ipv4), None)
        self.macs.pop(lease.mac, None)

    def _is_free(self, lease: Lease, address: str) -> bool:
        where = lease.request.switch, address
        return (
            where not in self.addresses
            and where not in (self.static or ())
            and _is_offered(lease.request.pool, address)
        )

    def _take(self, lease: Lease, address: str) -> None:
        if self._is_free(lease, address):
            lease.ipv4 = address
            self.addresses[lease.request.switch, address] = lease

    def _give_ipv4(self, leases: list[Lease]) -> None:
        self._keep_or_move(leases)
        free: dict[str, Iterator[str]] = {}
        for lease in leases:
            request = lease.request
            if not lease.ipv4:
                candidates = free.setdefault(request.switch, _candidates(request.pool))
                self._take(lease, next((address for address in candidates if self._is_free(lease, address)), ""))
            if request.pool.subnet and not lease.ipv4:
                remedy = nbctl("set", "Logical_Switch", request.switch, "other_config:subnet=" + Blank("LARGER_SUBNET"))
                self._wait(lease, f"no address of {request.pool.subnet} is free", remedy)
            elif lease.wish not in ("", lease.ipv4):
                remedy = nbctl(
                    "lsp-set-addresses", request.port, *with_address(request.entries, "", instead_of=lease.wish)
                )
                self._wait(lease, f"addresses: another port has {lease.wish}; {lease.ipv4} is used instead", remedy)

    def _keep_or_move(self, leases: list[Lease]) -> None:
        """Keep current IPv4 addresses, and move a port to its requested address unless another port keeps it.

        Two ports can swap.
        """
        moving: dict[tuple[str, str], Lease] = {}
        for lease in leases:
            if lease.wish not in ("", lease.held[1]):
                moving.setdefault((lease.request.switch, lease.wish), lease)
        staying = [lease for lease in leases if moving.get((lease.request.switch, lease.wish)) is not lease]
        while True:
            for lease in staying:
                self._take(lease, lease.held[1])
            staying = [
                moving.pop(where) for where, lease in tuple(moving.items()) if not self._is_free(lease, lease.wish)
            ]
            if not staying:
                break
        for lease in moving.values():
            self._take(lease, lease.wish)

    def _wait(self, lease: Lease, fact: str, remedy: Fix) -> None:
        self.waiting[lease.request.port] = lease
        self.problems[lease.request.port] = row_fault("Logical_Switch_Port", lease.request.port, fact, remedy)

    def _give_macs(self, leases: list[Lease], static_macs: Collection[str]) -> None:
        """Assign MAC addresses.

        A port keeps its MAC address if that has the current prefix; a new one is derived from the port's IPv4 address.
        """
        leases = [lease for lease in leases if not lease.request.mac]
        for lease in leases:
            mac = lease.held[0]
            request = lease.request
            if (
                mac.startswith(f"{request.prefix}:")
                and mac not in self.macs
                and (request.switch, mac) not in (self.static or ())
            ):
                lease.mac = mac
                self.macs[mac] = lease
        for lease in leases:
            if not lease.mac:
                candidates = _macs(lease.request.prefix, number_of(lease.request.ipv4 or lease.ipv4 or "0.0.0.0"))
                lease.mac = next(mac for mac in candidates if mac not in self.macs and mac not in static_macs)
                self.macs[lease.mac] = lease


def _macs(prefix: str, start: int) -> Iterator[str]:
    for step in range(MAC_SPACE - 1):
        suffix = ((start & (MAC_SPACE - 1)) + step) % (MAC_SPACE - 1) + 1
        yield f"{prefix}:{suffix >> 16:02x}:{suffix >> 8 & 255:02x}:{suffix & 255:02x}"


def _excluded(text: str) -> Iterator[tuple[int, int]]:
    """The (first, last) address of each range in `exclude_ips`, up to the first invalid range.

    Ranges are separated by spaces or commas.
    """
    for word in re.sub(r"\s*\.\.\s*", "..", text).replace(",", " ").split():
        first, _, last = word.partition("..")
        low = parse_network(first)
        high = parse_network(last or first)
        if not (low and high) or low.is_ipv6 or high.is_ipv6:
            return
        yield number_of(low.address), number_of(high.address)


@clearable_cache(1024)
def _offered(pool: Pool) -> tuple[range, ...]:
    """The ranges of assignable addresses, in ascending order. The subnet's first address is reserved for its router."""
    network = parse_network(pool.subnet)
    if network is None:
        return ()
    start = number_of(network.network) + 2
    end = number_of(network.broadcast)
    found = []
    for first, last in sorted(_excluded(pool.excluded)):
        if first <= last:
            found.append(range(start, min(first, end)))
            start = max(start, last + 1)
    return (*found, range(start, end))


def _is_offered(pool: Pool, address: str) -> bool:
    return bool(address) and any(number_of(address) in numbers for numbers in _offered(pool))


def _candidates(pool: Pool) -> Iterator[str]:
    return (format_ipv4(number) for numbers in _offered(pool) for number in numbers)
