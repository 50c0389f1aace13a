"""The settings that let a gateway yield."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.controller.host.settings import is_gateway, may_yield, setting
from pyovn.logical.hosts import listed
from pyovn.packet.address_list import IpAddress, is_unicast, parse_host
from pyovn.query import Engine, index, query, some
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import ChassisConfig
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


def _announcing(_: Engine, ref: str) -> Iterator[tuple[str, bool]]:
    yield "", True


_ANNOUNCED = index((some(sb.Chassis, lambda row: ChassisConfig.may_yield in row.other_config), _announcing))


@query
def is_in_use(db: Engine) -> bool:
    """Whether this host may yield, or is a gateway while another may. Otherwise this package does nothing."""
    return may_yield(db) or (is_gateway(db) and bool(_ANNOUNCED(db, "")))
