"""Finds the protocols and L4 ports of the connections whose packets can match changed flows.

Like the limits of `scope.py`, the result may admit too much, but never too little.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.diagnostics.engine.reach.match_terms import DESTINATION_PORT, Term, has_transport
from pyovn.diagnostics.engine.reach.space import Box, numbers
from pyovn.diagnostics.engine.reach.traffic import ALL, ANY_PORT, CLIENT_PORTS, with_ports
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.network.addresses import PROTOCOLS
from pyovn.diagnostics.model.network.balancers import vips_of
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.logical.actions.learned import parse_endpoint
from pyovn.schemas import nb

EVERY_PORT = -1


class MatchedTraffic:
    """Collects the conditions that changed flows have for the protocol and the destination port."""

    def __init__(self, networks: tuple[ReadNetwork, ReadNetwork]) -> None:
        self._networks = networks
        self._ports: dict[int, int] = {}
        """The destination ports of each protocol, as the flows see them."""
        self.is_all = False

    def add(self, term: Term) -> None:
        """Add the packets that can meet a term of a match."""
        if not has_transport(term):
            self.is_all = True
            return
        ports = EVERY_PORT
        if DESTINATION_PORT in term and not self._port_range_types() - {"snat"}:
            ports = numbers(term[DESTINATION_PORT].ranges())
        for protocol in filter(term["ip.proto"].has, PROTOCOLS.values()):
            self._ports[protocol] = self._ports.get(protocol, 0) | ports

    @property
    def limits_ports(self) -> bool:
        """Whether `requests` and `replies` are smaller than `protocols`."""
        return not self.is_all and EVERY_PORT not in self._ports.values()

    def protocols(self) -> tuple[Box, ...]:
        """All traffic of the protocols that can match."""
        return (
            ALL if self.is_all else tuple(with_ports(number) for number in PROTOCOLS.values() if number in self._ports)
        )

    def requests(self) -> tuple[Box, ...]:
        """The connections whose requests can match, before or after a load balancer."""
        return tuple(
            with_ports(number, ports)
            for number, own in self._ports.items()
            if (ports := self._leading_to(own) & ANY_PORT)
        )

    def replies(self) -> tuple[Box, ...]:
        """The connections whose replies can match, because their clients have these ports."""
        if self._port_range_types():
            # A reply may be addressed to the port that SNAT has given to its client.
            return self.protocols()
        return tuple(
            with_ports(number, sources=own & CLIENT_PORTS) for number, own in self._ports.items() if own & CLIENT_PORTS
        )

    def forged_ports(self) -> int:
        """The destination ports to which forged packets must be sent."""
        ports = 0
        for own in self._ports.values():
            ports |= own
        # Flows see the port 0 in all fragments.
        return self._leading_to(ports) if self.limits_ports and not ports & 1 else EVERY_PORT

    def _port_range_types(self) -> set[str]:
        return {kind for network in self._networks for kind in _types_with_port_ranges(network)}

    def _leading_to(self, ports: int) -> int:
        """These ports, and all that load balancers translate to them in any number of steps."""
        pairs = {pair for network in self._networks for pair in _translated_ports(network)}
        while more := {outer for outer, inner in pairs if ports >> inner & 1 and not ports >> outer & 1}:
            ports |= numbers((port, port) for port in more)
        return ports


@remembered
def _types_with_port_ranges(network: ReadNetwork) -> set[str]:
    """The types of the NAT rules that change L4 ports. Of a request, `snat` changes only the source port."""
    return {
        row.type
        for row in network.northbound.where(nb.NAT, columns="type external_port_range")
        if row.external_port_range
    }


def _translated_ports(network: ReadNetwork) -> Iterator[tuple[int, int]]:
    """The L4 port of each VIP, with that of each of its backends."""
    for balancer in network.northbound.where(nb.LoadBalancer):
        for text, backends in vips_of(network, balancer):
            if vip := parse_endpoint(text.strip()):
                servers = filter(None, (parse_endpoint(each.strip()) for each in backends.split(",")))
                yield from ((vip.port, server.port) for server in servers)
