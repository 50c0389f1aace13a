"""The changes that a cause can ask for, independent of the commands that make them. Routers are given by name."""

from __future__ import annotations

from pyovn.catalogue.fix import Need as Need
from pyovn.catalogue.fix import Rebind as Rebind
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.schemas import nb


class Allow(Need, frozen=True):
    """Allow a packet that an ACL has dropped between two ports of a switch."""

    acl: nb.ACL
    """A row without a uuid if no ACL has dropped the packet."""
    inport: LogicalPort | None
    outport: LogicalPort | None
    version: int
    source: str
    destination: str
    """Either address may be the placeholder `CIDR`."""
    protocol: str
    """`tcp`, `udp`, `sctp`, `icmp` or a number."""
    number: int
    """The server's L4 port; 0 if the protocol has none."""
    is_reply: bool

    @property
    def traffic(self) -> str:
        """The match for the protocol and the destination port."""
        if self.number:
            return f"{self.protocol}.dst == {self.number}"
        return f"icmp{self.version}" if self.protocol == "icmp" else f"ip.proto == {self.protocol}"


class EnablePort(Need, frozen=True):
    port: LogicalPort


class EnableRouter(Need, frozen=True):
    router: str


class EnableDhcp(Need, frozen=True):
    port: LogicalPort
    address: str


class AllowAddress(Need, frozen=True):
    """Let port security accept another address."""

    port: LogicalPort
    address: str


class PlugLocalPort(Need, frozen=True):
    """Give a port of type localport an interface on a host."""

    host: str


class Connect(Need, frozen=True):
    """Connect the subnet of a port's address to the router of `peer`."""

    port: LogicalPort
    address: str
    peer: LogicalPort | None


class RemoveRoute(Need, frozen=True):
    router: str
    route: nb.LogicalRouterStaticRoute


class Masquerade(Need, frozen=True):
    """Translate private sources to the address that a router has on the switch `uplink`."""

    router: str
    uplink: str
    external: str


class Publish(Need, frozen=True):
    """Make an L4 port of a private address reachable from outside. `external` is an address that seems to be free."""

    router: str
    port: LogicalPort
    address: str
    external: str
    protocol: str
    number: int


class Listen(Need, frozen=True):
    """Serve another L4 port on the address of a load balancer, with the same port of its backends."""

    balancer: nb.LoadBalancer
    address: str
    protocol: str
    number: int


class AddBackend(Need, frozen=True):
    """Give a load balancer a backend."""
