"""The set of senders, or the set of targets, of an analysis (a `Party`).

All its endpoints are analyzed at once, so its addresses are symbolic values.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

from pyovn.core.value import Value
from pyovn.diagnostics.engine.reach.origins import Tabulated
from pyovn.diagnostics.engine.reach.values import Bits, bits_of
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import End
from pyovn.diagnostics.model.network.addresses import (
    UNKNOWN_MAC,
    PortAddress,
    addresses_in,
    allowed_by,
    mac_in,
    parse_address,
)
from pyovn.diagnostics.model.network.view import ANY_HOST, MACHINES, ReadNetwork
from pyovn.logical.port_security import entries_in_effect
from pyovn.packet.address import link_local


class PartyMember(Value, frozen=True):
    """An endpoint with one of its addresses, or an address without a known port."""

    port: LogicalPort | None
    """The endpoint's port; None for a target whose location is unknown."""
    address: PortAddress
    is_internet: bool = False
    """Whether the endpoint is on the internet, which has no routes to private addresses."""
    is_virtual: bool = False
    """Whether the address belongs to a router, a NAT rule or a load balancer, and therefore to no external host."""


class Party:
    """A set of senders or of targets of one address family.

    `members` is keyed by each endpoint's element in the `SENDER` or `TARGET` dimension.
    """

    def __init__(self, network: ReadNetwork, dimension: int, members: Mapping[int, PartyMember]) -> None:
        self.dimension = dimension
        self.members = members
        self.ipv6 = next(iter(members.values())).address.ipv6
        self.port = self._bits(32, lambda each: network.port_number(each.port.name) if each.port else 0)
        self.host = self._bits(32, lambda each: network.host_of(each.port) if each.port else ANY_HOST)
        self.mac = self._bits(48, lambda each: each.address.mac)
        self.ip = self._bits(128 if self.ipv6 else 32, lambda each: each.address.ip)
        self.everybody = self._those(lambda each: True)
        self.portless = self._those(lambda each: each.port is None)
        self.internet = self._those(lambda each: each.is_internet)
        self.external = self._those(lambda each: each.port is not None and each.port.kind == "external")
        self.virtual = self._those(lambda each: each.is_virtual)
        self.entitled = self._those(_is_entitled)
        """The set of members whose port security is known to allow their own addresses, so that it need not be
        evaluated.
        """

    def _bits(self, bits: int, of: Callable[[PartyMember], int]) -> Bits:
        values = {element: of(member) for element, member in self.members.items()}
        distinct = set(values.values())
        return distinct.pop() if len(distinct) == 1 else bits_of(Tabulated(self.dimension, bits, values))

    def _those(self, test: Callable[[PartyMember], bool]) -> int:
        return sum(1 << element for element, member in self.members.items() if test(member))


@remembered
def on_segments(network: ReadNetwork, party: Party) -> dict[LogicalPort, int]:
    """Maps each localnet port to the bit set of those members of `party` that are VMs on the port's logical switch."""
    found: dict[LogicalPort, int] = {}
    for element, member in party.members.items():
        if member.port and member.port.kind in MACHINES:
            for localnet in network.localnets(member.port.datapath):
                found[localnet] = found.get(localnet, 0) | 1 << element
    return found


def _is_entitled(member: PartyMember) -> bool:
    security = member.port.security if member.port else ()
    listed = allowed_by(security)
    own = member.address
    is_listed = own in listed or (
        own.ip == link_local(own.mac) and any(each.ipv6 and each.mac == own.mac for each in listed)
    )
    return is_listed or not entries_in_effect(security)


def member_of(
    end: End, address: str, port: LogicalPort | None, *, is_internet: bool = False, is_virtual: bool = False
) -> PartyMember:
    """Convert an endpoint with one of its addresses to a member of a `Party`."""
    asked = parse_address(address, mac_in((*end.port.addresses, *end.port.security)) if end.port else UNKNOWN_MAC)
    assert asked is not None, address
    own = next((each for each in addresses_in(end.port.addresses) if each.ip == asked.ip), asked) if end.port else asked
    return PartyMember(port, own, is_internet, is_virtual)
