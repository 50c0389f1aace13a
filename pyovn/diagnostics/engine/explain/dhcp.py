"""Finds VMs that get no reply from DHCP."""

from __future__ import annotations

from collections.abc import Iterable

from pyovn.diagnostics.engine.explain.question import PacketKind
from pyovn.diagnostics.engine.reach.exchange import sent_on_link
from pyovn.diagnostics.engine.reach.parties import PartyMember
from pyovn.diagnostics.engine.reach.space import SENDER, spread
from pyovn.diagnostics.engine.reach.values import OUTPORT, equal
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.network.addresses import PortAddress, mac_in
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.model.outside.leases import with_options
from pyovn.packet import slot
from pyovn.packet.flow import UDP

DHCP_REQUESTS = {
    False: (PortAddress(0xFFFFFFFF, False, -1, 0xFFFFFFFFFFFF), PacketKind(UDP, 68, 67)),
    True: (PortAddress(0xFF02 << 112 | 0x10002, True, -1, 0x333300010002), PacketKind(UDP, 546, 547)),
}
"""The destination and the ports of a client's first message, for IPv4 (False) and IPv6 (True)."""


def without_lease(network: ReadNetwork, ports: Iterable[LogicalPort]) -> set[str]:
    """The names of the ports that have DHCPv4 options, but get no reply to a DHCP discovery, for example because of an
    ACL.
    """
    by_switch: dict[str, list[PartyMember]] = {}
    for port, _ in with_options(network, ports):
        by_switch.setdefault(port.datapath, []).append(
            PartyMember(port, PortAddress(0, False, -1, mac_in(port.addresses)))
        )
    server, kind = DHCP_REQUESTS[False]
    names = set[str]()
    for clients in by_switch.values():
        walk = sent_on_link(network, clients, server, kind.box(ipv6=False))
        sender = walk.context.sender
        offers = (last for last in walk.delivered if last.fields[slot.TP_DST] == kind.source_port)
        answered = spread(
            [box for last in offers for box in equal(last.fields[OUTPORT], sender.port, last.boxes)[0]], SENDER
        )
        names.update(
            client.port.name for at, client in sender.members.items() if client.port and not answered >> at & 1
        )
    return names
