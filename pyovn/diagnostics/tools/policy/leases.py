"""Decides whether a change of DHCP options leaves the VMs with the addresses and routes that the analysis assumes."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from pyovn.diagnostics.model.network.addresses import PRIVATE, PortAddress, addresses_in, is_within, parse_address
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.model.outside.leases import ON_LINK, ROUTES, default_routes, routing_tables
from pyovn.diagnostics.model.outside.routers import physical_routers
from pyovn.logical.actions.dhcp import DHCPV4_ENCODERS, MAX_OPTION, PutDhcpOptions
from pyovn.logical.actions.read import parse_actions
from pyovn.logical.lexer import LogicalError
from pyovn.northd.problems.dhcp import OWN, is_served
from pyovn.northd.registers import DHCP_RESULT
from pyovn.schemas import nb

_OVERRIDES = ("offerip", "ia_addr", "default_ttl", "tcp_ttl", "ethernet_encap")
"""Rare options that replace the VM's address or change its headers."""
_ESSENTIAL = ("server_id", "server_mac", "router", "netmask", "mtu", "dhcpv6_stateless", *_OVERRIDES)
"""The options that decide which server renews a lease, and how the VM sends its packets."""
_LINK_LOCAL = "169.254.0.0/16"


def is_equivalent(old: nb.DHCPOptions, new: nb.DHCPOptions) -> bool:
    """Whether VMs that have a lease from `old` keep their addresses and routes with `new`."""
    is_alike = old.cidr == new.cidr and all(old.options.get(key) == new.options.get(key) for key in _ESSENTIAL)
    changed = () if ":" in new.cidr else new.options.items() - old.options.items()
    return is_served(new) and is_alike and _keeps_routes(old.options, new.options) and _fit(changed)


def _fit(options: Iterable[tuple[str, str]]) -> bool:
    """Whether the values fit into one DHCPv4 option each.

    Upstream's ovn-controller sends a malformed reply for a longer one.
    """
    values = ["offerip = 0.0.0.0", *(f"{name} = {value}" for name, value in options if name not in OWN)]
    try:
        actions, _ = parse_actions(f"{DHCP_RESULT} = put_dhcp_opts({', '.join(values)});")
        settings = (each for action in actions if isinstance(action, PutDhcpOptions) for each in action.settings)
        return all(len(DHCPV4_ENCODERS[each.option.kind](each)) <= MAX_OPTION for each in settings)
    except LogicalError:
        return False


def _keeps_routes(old: Mapping[str, str], new: Mapping[str, str]) -> bool:
    """Whether the routes stay the same, or all clients only gain routes whose effect the analysis shows."""
    if all(old.get(key) == new.get(key) for key in ROUTES):
        return True
    after = set(routing_tables(new)[0])
    is_for_all = ROUTES[0] in new and all(set(table) == after for table in routing_tables(new))
    tables = map(set, routing_tables(old))
    return is_for_all and all(before <= after and all(map(_is_followed, after - before)) for before in tables)


def _is_followed(route: tuple[str, str]) -> bool:
    """Whether a route has a private prefix and a next hop.

    Without one, the analysis assumes that any machine outside is on the link.
    """
    prefix, hop = map(parse_address, route)
    if prefix is None or hop is None or hop.ip == ON_LINK:
        return False
    return any(each.covers(prefix) and each.mask <= prefix.mask for each in PRIVATE)


def offers(port: nb.LogicalSwitchPort, row: nb.DHCPOptions) -> set[PortAddress]:
    """The addresses that DHCP options offer to a port: of each entry of its addresses, the first one in
    their subnet.
    """
    entries = (addresses_in((entry,)) for entry in (*port.addresses, port.dynamic_addresses or ""))
    firsts = (next((each for each in entry if is_within(str(each), row.cidr)), None) for entry in entries)
    return set() if row.options.get("dhcpv6_stateless") == "true" else set(filter(None, firsts))


def fits_switch(network: ReadNetwork, name: str, row: nb.DHCPOptions) -> bool:
    """Whether DHCP options give a port the subnet and the router that its switch has.

    Any subnet fits a switch without routers.
    """
    port = network.port(name)
    subnet = parse_address(row.cidr)
    if port is None or subnet is None or not is_served(row) or not row.options.keys().isdisjoint(_OVERRIDES):
        return False
    if subnet.ipv6:
        # DHCPv6 gives neither a prefix length nor routes.
        return True
    if not _fit(row.options.items()):
        return False
    own = [address for _, address in network.routers(port.datapath) if not address.ipv6]
    beside = [each for each in own if each.covers(subnet) and each.mask == subnet.mask]
    netmask = parse_address(row.options.get("netmask", ""))
    if netmask and netmask.ip != subnet.mask:
        return False
    return not own or (bool(beside) and _leads_to(row, physical_routers(network, port.datapath) or beside))


def _leads_to(row: nb.DHCPOptions, routers: list[PortAddress]) -> bool:
    """Whether DHCP options have a default route, and all routes use these routers, except those to the metadata
    service.
    """
    default = default_routes(row.options)
    tables = routing_tables(row.options)
    hops = {
        hop
        for table in (default, *tables)
        for prefix, hop in table
        if not is_within(prefix.partition("/")[0], _LINK_LOCAL)
    }
    return all("0.0.0.0/0" in dict(table) for table in tables) and hops <= set(map(str, routers))
