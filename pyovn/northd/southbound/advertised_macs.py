"""Advertised_MAC_Binding: addresses that a switch in an Ethernet VPN advertises."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.addresses import Addresses
from pyovn.northd.allotted import PortKey
from pyovn.northd.southbound.datapaths import datapath
from pyovn.northd.southbound.wanted import Key, Wanted, wanted
from pyovn.northd.switch.evpn import SWITCHES, announces_addresses
from pyovn.northd.topology import SwitchPort, router_port, switch_port
from pyovn.query import Engine, each
from pyovn.schemas import nb, sb


def _announced(db: Engine, ref: str) -> Iterator[str]:
    if announces_addresses(db, ref) and (row := db.get(nb.LogicalSwitch, ref)):
        yield from row.ports


ANNOUNCED = each((SWITCHES, _announced))
"""Switch ports whose addresses are advertised, by uuid."""


def advertised_mac_binding(db: Engine, ref: str) -> Iterator[Wanted]:
    """The Advertised_MAC_Binding rows of a port."""
    port = switch_port(db, ref)
    if port is None or not db.get(PortKey, port.name):
        return
    addresses = _addresses_of(db, port)
    if addresses is None:
        return
    for network in addresses.ipv4 + addresses.ipv6:
        if not network.address.startswith("fe80:"):
            yield wanted(
                sb.AdvertisedMACBinding,
                (port.name, network.address, addresses.mac),
                datapath=datapath(port.switch),
                logical_port=Key(sb.PortBinding, port.name),
                ip=network.address,
                mac=addresses.mac,
            )


def _addresses_of(db: Engine, port: SwitchPort) -> Addresses | None:
    """The addresses to advertise for a switch port: those of its peer router port, or the first entry in a VM port's
    `addresses`.
    """
    peer = router_port(db, port.peer) if port.peer else None
    if peer is not None:
        return Addresses(peer.mac, peer.ipv4, peer.ipv6)
    return port.addresses[0] if port.is_vif and port.addresses else None
