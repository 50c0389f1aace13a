"""Finds the addresses on physical networks for which a change makes a second router answer ARP."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.diagnostics.checks.contested import routers_by_address
from pyovn.diagnostics.explain.survey import Reachability
from pyovn.diagnostics.network.addresses import is_within, parse_address, text_of
from pyovn.diagnostics.network.endpoints import gateways_of_one_host
from pyovn.diagnostics.network.prefixes import subnets
from pyovn.diagnostics.network.view import ReadNetwork
from pyovn.diagnostics.outside.segments import physical_ports
from pyovn.diagnostics.policy.preview import Preview
from pyovn.diagnostics.reach.values import cases
from pyovn.northd.vip_sets import VIP_SETS
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import SwitchPortOptions


class Claims:
    """The addresses that a change gives to routers on physical networks."""

    def __init__(self, preview: Preview, before: ReadNetwork, after: ReadNetwork) -> None:
        self._shared = _newly_shared(before, after) if _claims_addresses(preview) else set()
        self._proxied = list(_newly_proxied(after, preview))

    def conflicts(self, parts: list[Reachability]) -> Iterator[str]:
        """A sentence for each destination or next hop of some traffic for which a further router would answer."""
        addresses = set(_resolved(parts)) if self._shared or self._proxied else set()
        yield from (f"several routers would have the address {address}" for address in sorted(self._shared.intersection(addresses)))
        for port, prefix in self._proxied:
            covered = (address for address in sorted(addresses) if is_within(address, prefix))
            yield from (f"the arp_proxy of {port} would answer for {address} on a physical network" for address in covered)


def _resolved(parts: list[Reachability]) -> Iterator[str]:
    for sending in (sending for part in parts for passage in part.passages for sending in passage.sendings):
        for arrival in sending.arrivals:
            for address in (sending.packets.destination, *(hop for hop, _ in arrival.assumed)):
                yield from (text_of(number, ipv6=arrival.ipv6) for number, _ in cases(address, arrival.boxes))


def is_on_link(network: ReadNetwork, text: str) -> bool:
    """Whether an address is in the subnet of a physical network, where external routers find it without a route."""
    address = parse_address(text)
    own = [each for switch in physical_ports(network) for _, each in network.routers(switch)]
    return address is not None and subnets(own, ipv6=address.ipv6).has(address.ip)


def _claims_addresses(preview: Preview) -> bool:
    """Whether a change may give a router a new address."""
    has_vips = any(isinstance(each.new, sb.AddressSet) and each.new.name.startswith(VIP_SETS) for each in preview.southbound)
    return has_vips or any(each.new and each.table in (nb.NAT, nb.LogicalRouterPort) for each in preview.northbound)


def _newly_shared(before: ReadNetwork, after: ReadNetwork) -> set[str]:
    """The addresses on physical networks that a further router gets although another one has them. Either may then answer ARP."""
    old, new = routers_by_address(before), routers_by_address(after)
    shared = (address for address, routers in new.items() if len(routers) > max(len(old.get(address, ())), 1))
    return {each for each in shared if is_on_link(after, each) and len(gateways_of_one_host(after, each)) < len(new[each])}


def _newly_proxied(network: ReadNetwork, preview: Preview) -> Iterator[tuple[str, str]]:
    """The ports on physical networks that get further words in their `arp_proxy`, each with such a word."""
    for change in preview.northbound:
        added = _proxied(change.new) - _proxied(change.old)
        port = network.port(change.new.name) if added and isinstance(change.new, nb.LogicalSwitchPort) else None
        if port and network.localnets(port.datapath):
            yield from ((port.name, word) for word in sorted(added))


def _proxied(row: object) -> set[str]:
    return set(SwitchPortOptions.arp_proxy(row.options).split()) if isinstance(row, nb.LogicalSwitchPort) else set()
