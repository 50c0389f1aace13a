"""The local logical switches that belong to an Ethernet VPN, and this host's tunnel addresses for them."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.controller.addresses import ip_number
from pyovn.controller.binding.local_datapaths import is_local
from pyovn.controller.host.settings import setting
from pyovn.controller.lflow.names import is_switch
from pyovn.core.number import whole_number
from pyovn.logical.hosts import listed
from pyovn.query import Engine, index, query, some
from pyovn.schemas import sb
from pyovn.schemas.nb_settings import SwitchConfig
from pyovn.schemas.vswitch_settings import HostIds


def _has_vni(row: sb.DatapathBinding) -> bool:
    return SwitchConfig.dynamic_routing_vni in row.external_ids


def _by_vni(db: Engine, ref: str) -> Iterator[tuple[int, str]]:
    row = db.get(sb.DatapathBinding, ref)
    vni = SwitchConfig.dynamic_routing_vni(row.external_ids) if row else -1
    if vni >= 0 and is_local(db, ref) and is_switch(db, ref):
        yield vni, ref


SWITCHES = index((some(sb.DatapathBinding, _has_vni), _by_vni))
"""The local logical switches by VNI. If several have the same VNI, only the first one is connected to the
Ethernet VPN.
"""


@query
def switch_of(db: Engine, vni: int) -> str | None:
    """The local logical switch that has this VNI, or None."""
    return next(iter(SWITCHES(db, vni)), None)


@query
def config_of(db: Engine, vni: int) -> dict[str, str]:
    """The external_ids of the logical switch that has this VNI."""
    ref = switch_of(db, vni)
    row = db.get(sb.DatapathBinding, ref) if ref else None
    return row.external_ids if row else {}


class LocalAddress(NamedTuple):
    """A tunnel address of this host in an Ethernet VPN. An address without a VNI is the default for all VNIs."""

    vni: int | None
    version: int
    number: int


def parse_local_address(text: str) -> LocalAddress | None:
    """Parse an element of `ovn-evpn-local-ip`, `[VNI-]IP`; None if it is invalid."""
    vni, dash, ip = text.rpartition("-")
    address = ip_number(ip)
    number = whole_number(vni, -1)
    if address is None or (dash and not 0 <= number < 1 << 24):
        return None
    return LocalAddress(number if dash else None, *address)


@query
def local_address(db: Engine, vni: int, version: int) -> int | None:
    """This host's tunnel address for a VNI, as a number; None if it has none of this IP version."""
    found = [parse_local_address(text) for text in listed(setting(db, HostIds.ovn_evpn_local_ip))]
    fits = [address for address in found if address and address.version == version and address.vni in (vni, None)]
    return min(fits, key=lambda address: address.vni is None).number if fits else None
