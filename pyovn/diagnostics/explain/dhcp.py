"""Finds VMs that get no reply from DHCP."""

from __future__ import annotations

from collections.abc import Iterable

from pyovn.diagnostics.network.addresses import PortAddress, mac_in
from pyovn.diagnostics.network.view import ReadNetwork
from pyovn.diagnostics.outside.leases import with_options
from pyovn.diagnostics.reach.exchange import unanswered_dhcp
from pyovn.diagnostics.reach.parties import PartyMember
from pyovn.diagnostics.trace.network import LogicalPort


def without_lease(network: ReadNetwork, ports: Iterable[LogicalPort]) -> set[str]:
    """The names of the ports that have DHCPv4 options, but get no reply to a DHCP discovery, for example because of an ACL."""
    by_switch: dict[str, list[PartyMember]] = {}
    for port, _ in with_options(network, ports):
        by_switch.setdefault(port.datapath, []).append(PartyMember(port, PortAddress(0, False, -1, mac_in(port.addresses))))
    return {each.port.name for some in by_switch.values() for each in unanswered_dhcp(network, some) if each.port}
