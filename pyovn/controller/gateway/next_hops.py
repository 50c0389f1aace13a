"""The next hops that a gateway probes: those in `ovn-uplink-probe`, and those of its routers' default routes."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import NamedTuple

from pyovn.controller.binding.duties import LOCALNETS, duty_of, network_of
from pyovn.controller.binding.links import gateway_of, peer_of, port_ref
from pyovn.controller.host.settings import is_in_use, is_on, setting
from pyovn.logical.hosts import listed
from pyovn.logical.lexer import STRING_LITERAL, unquote
from pyovn.packet.address_list import IpAddress, is_unicast, parse_host
from pyovn.query import Engine, index, query, some
from pyovn.schemas import sb
from pyovn.schemas.vswitch_settings import HostIds

MAX_NEXT_HOPS = 16
"""The number of next hops that are probed. A gateway's status, which lists them, must fit into one frame."""

_ROUTE = re.compile(rf"\b(?:xx)?reg0 = ([0-9a-f.:]+);.* outport = ({STRING_LITERAL});")
"""The next hop and the router port in the actions of a route. The southbound database has no other trace of it."""


class NextHop(NamedTuple):
    network: str
    address: IpAddress


def parse_next_hop(entry: str) -> NextHop | None:
    """Parse `NETWORK:ADDRESS`; None if it is invalid."""
    network, _, text = entry.partition(":")
    address = parse_host(text)
    if not network or address is None or not is_unicast(text):
        return None
    return NextHop(network, address)


@query
def named_next_hops(db: Engine) -> tuple[NextHop, ...]:
    """The valid entries of `ovn-uplink-probe`."""
    entries = listed(setting(db, HostIds.ovn_uplink_probe))[:MAX_NEXT_HOPS]
    return tuple(dict.fromkeys(filter(None, map(parse_next_hop, entries))))


def _is_default_route(row: sb.LogicalFlow) -> bool:
    return row.match.endswith(("dst == 0.0.0.0/0", "dst == ::/0"))


def _default_next_hop(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    """The next hop of a default route as `NETWORK:ADDRESS`, if this host shares its gateway port with another."""
    flow = db.get(sb.LogicalFlow, ref) if is_in_use(db) else None
    route = _ROUTE.search(flow.actions) if flow else None
    if route is None:
        return
    address, port_name = route.groups()
    port = db.get(sb.PortBinding, port_ref(db, unquote(port_name)) or "")
    side = db.get(sb.PortBinding, peer_of(db, port.uuid) or "") if port else None
    if port is None or side is None or duty_of(db, gateway_of(db, port) or "") is None:
        return
    for localnet in LOCALNETS(db, side.datapath):
        yield "", f"{network_of(db, localnet)}:{address}"


_DEFAULT_NEXT_HOPS = index((some(sb.LogicalFlow, _is_default_route), _default_next_hop))


@query
def next_hops(db: Engine) -> tuple[NextHop, ...]:
    """The named next hops, and then the default ones of the physical networks for which none is named."""
    named = named_next_hops(db)
    if not is_on(db, HostIds.ovn_uplink_failover):
        return named
    networks = {next_hop.network for next_hop in named}
    defaults = filter(None, map(parse_next_hop, _DEFAULT_NEXT_HOPS(db, "")))
    others = [next_hop for next_hop in defaults if next_hop.network not in networks]
    return (*named, *others)[:MAX_NEXT_HOPS]
