"""The settings that let a gateway yield."""

from __future__ import annotations

from typing import NamedTuple

from pyovn.controller.host.settings import setting
from pyovn.logical.hosts import listed
from pyovn.packet.address_list import IpAddress, is_unicast, parse_host
from pyovn.query import Engine, query
from pyovn.schemas.vswitch_settings import HostIds

MAX_NEXT_HOPS = 16
"""The number of entries of `ovn-uplink-probe` that count. A gateway's status, which lists them, must fit into one
frame.
"""


class NextHop(NamedTuple):
    """An entry of `ovn-uplink-probe`."""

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
def next_hops(db: Engine) -> tuple[NextHop, ...]:
    """The valid entries of `ovn-uplink-probe`."""
    found = []
    for entry in listed(setting(db, HostIds.ovn_uplink_probe))[:MAX_NEXT_HOPS]:
        next_hop = parse_next_hop(entry)
        if next_hop is not None and next_hop not in found:
            found.append(next_hop)
    return tuple(found)
