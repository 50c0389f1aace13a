"""Groups of endpoints: `any`, a switch, a port group, a subnet, or a list of these."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import (
    INTERNET,
    NEIGHBOR,
    End,
    candidates,
    check_compiled,
    end_of,
    find_end,
    resolve,
    unknown_name,
)
from pyovn.diagnostics.model.endpoints.translations import (
    as_target,
    balanced,
    external_addresses,
    meanings,
    only_reserves_address,
)
from pyovn.diagnostics.model.network.addresses import is_within, parse_address
from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.diagnostics.model.network.view import MACHINES, ReadNetwork
from pyovn.schemas import nb, sb

type EndSet = frozenset[End]
type EndGroup = dict[str, EndSet]
"""Endpoints grouped by the datapath of their ports. Endpoints without a port have the key `OUTSIDE`."""
OUTSIDE = ""


def grouped(ends: Iterable[End]) -> EndGroup:
    """Group endpoints by datapath. Several entries for one VM are merged."""
    by_datapath: dict[str, dict[str, End]] = {}
    for end in ends:
        beside = by_datapath.setdefault(end.port.datapath if end.port else OUTSIDE, {})
        known = beside.setdefault(end.key, end)
        if known is not end:
            beside[end.key] = known._replace(addresses=tuple(dict.fromkeys(known.addresses + end.addresses)))
    return {datapath: frozenset(some.values()) for datapath, some in by_datapath.items()}


def ends_in(group: EndGroup) -> EndSet:
    return frozenset().union(*group.values())


@remembered
def machines_on(network: ReadNetwork, switch: str) -> EndSet:
    """The endpoints of a switch's VMs."""
    return frozenset(_vms_among(network, (port for port in network.ports(switch) if port.kind in MACHINES)))


def _vms_among(network: ReadNetwork, ports: Iterable[LogicalPort]) -> Iterator[End]:
    """The endpoints of some ports, without those that only reserve an address."""
    return (end_of(network, port) for port in ports if not only_reserves_address(network, port))


@remembered
def everybody(network: ReadNetwork) -> EndGroup:
    """All VMs, and the internet."""
    network.southbound.prefetch(sb.PortBinding, "datapath", [each.uuid for each in network.switches()])
    found = {each.uuid: ends for each in network.switches() if (ends := machines_on(network, each.uuid))}
    return found | {OUTSIDE: frozenset([INTERNET])}


def single_end(network: ReadNetwork, text: str, sender: End | None = None) -> End | None:
    """The endpoint that `text` names, or None if it names a group. With a `sender`, the name is its destination.

    A port's own name takes precedence. See `resolve` for the other names.
    """
    if (
        text == "any"
        or text.startswith(("@", "switch:"))
        or (parse_address(text) and "/" in text and not network.port(text))
    ):
        return None
    end = find_end(network, text, sender)
    return as_target(network, text, end, [sender]) if end and sender else end


def is_name(network: ReadNetwork, text: str) -> bool:
    """Whether a port, a VM or a group has this name."""
    return bool(network.port(text) or candidates(network, text))


def _has_own_name(network: ReadNetwork, text: str) -> bool:
    """Whether the column `name` of a port, a switch or a port group has this text.

    A cloud lets no tenant choose it freely.
    """
    return bool(network.port(text) or network.northbound.named(nb.PortGroup, text)) or any(
        each.name == text for each in network.switches()
    )


@remembered
def find_groups(network: ReadNetwork, source: str, destination: str, wide: bool = False) -> tuple[EndGroup, EndGroup]:
    """Resolve the senders and their targets. Raises `Unclear`."""
    senders = find_group(network, source, wide)
    targets = find_group(network, destination, wide, ends_in(senders))
    check_compiled(network, (end for group in (senders, targets) for ends in group.values() for end in ends))
    if len({end.key for group in (senders, targets) for ends in group.values() for end in ends}) == 1:
        raise Unclear("the source and the destination are the same")
    return senders, targets


def find_group(network: ReadNetwork, text: str, wide: bool = False, senders: EndSet = frozenset()) -> EndGroup:
    """Resolve a comma-separated list of names. A name that begins with `-` is excluded. Raises `Unclear`.

    With `wide`, an endpoint may be a range of external addresses, and a destination address stands for all of its
    `meanings`, and a destination subnet includes its NAT addresses and VIPs. With `senders`, the names are their
    destinations.
    """
    words = [text] if network.port(text) else text.split(",")
    group: EndGroup = {}
    for word in words:
        if word.startswith("-") and len(words) > 1:
            excluded = _named(network, word[1:], wide=wide, senders=senders if wide else frozenset())
            for datapath, ends in excluded.items():
                keys = {end.key for end in ends}
                if INTERNET in ends:
                    keys.add(NEIGHBOR.key)
                group[datapath] = frozenset(end for end in group.get(datapath, ()) if end.key not in keys)
        else:
            for datapath, ends in _named(network, word, wide=wide, senders=senders).items():
                group[datapath] = grouped([*group[datapath], *ends])[datapath] if datapath in group else ends
    if not any(group.values()):
        raise Unclear(f"there is no VM in {text}")
    return {datapath: ends for datapath, ends in group.items() if ends}


def _named(network: ReadNetwork, word: str, *, wide: bool, senders: EndSet = frozenset()) -> EndGroup:
    if word == "any":
        return everybody(network) | ({OUTSIDE: frozenset([INTERNET, NEIGHBOR])} if wide else {})
    if wide and word == NEIGHBOR.key and not _has_own_name(network, word):
        return grouped([NEIGHBOR])
    if "/" in word and parse_address(word):
        return grouped(_in_subnet(network, word, wide=wide, is_target=bool(senders)))
    end = single_end(network, word)
    if end is not None and senders:
        return grouped(meanings(network, word, end) if wide else [as_target(network, word, end, senders)])
    if end is not None:
        return grouped([end])
    if (found := resolve(network, word)) is None:
        raise unknown_name(network, word)
    return grouped(machines_on(network, found.switch) if found.switch else _vms_among(network, found.members))


def _in_subnet(network: ReadNetwork, subnet: str, *, wide: bool, is_target: bool) -> list[End]:
    found = []
    for end in ends_in(everybody(network)):
        addresses = tuple(each for each in end.addresses if is_within(each, subnet))
        if addresses and (end.port or not wide):
            found.append(end._replace(addresses=addresses))
    address, _, length = subnet.partition("/")
    is_one_address = length == ("128" if ":" in address else "32")
    if is_one_address and not found and not wide and (single := single_end(network, address)):
        return [single]
    if wide and not found:
        found.append(End(subnet, subnet, None, ()))
    if wide and is_target:
        for address in (*external_addresses(network), *balanced(network)):
            if is_within(address, subnet):
                found.append(End(address, address, None, (address,)))
    return found
