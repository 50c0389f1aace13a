"""The types of the model.

Their field names are the keys of its file. Addresses have been validated, and are in canonical form.
"""

from __future__ import annotations

from typing import Literal

from msgspec import Struct


class Entry(Struct, frozen=True, forbid_unknown_fields=True):
    pass


class JoinedNetworks(Entry, frozen=True):
    """The physical networks that form one L2 segment."""

    networks: tuple[str, ...]
    complete: bool = False
    """Whether the entries for routers and machines list all that is on it, on any VLAN."""


class Interface(Entry, frozen=True):
    address: str
    """With its prefix length."""
    network: str
    vlan: int = 0
    mac: str = ""
    """If it is given, the routers' MAC bindings are compared with it."""


class Route(Entry, frozen=True):
    prefix: str
    via: str


class Router(Entry, frozen=True):
    """A physical router. Its default route leads to the internet."""

    name: str
    interfaces: tuple[Interface, ...]
    routes: tuple[Route, ...] = ()
    nat: bool = False
    """Whether it translates the private addresses behind its routes for the internet."""
    complete: bool = False
    """Whether it has no other interface or route that leads to the logical network."""


class Machine(Entry, frozen=True):
    """A machine that has no logical port. It is on a physical segment, or behind the `port` of a VTEP gateway."""

    address: str
    network: str = ""
    vlan: int = 0
    port: str = ""
    gateway: str = ""


class Guest(Entry, frozen=True):
    """The configuration inside a VM, as far as the databases do not show it."""

    port: str
    addresses: tuple[str, ...] = ()
    routes: tuple[Route, ...] = ()
    listens: tuple[int, ...] = ()
    complete: bool = False
    """Whether it has no other addresses, and forwards no packets."""


class Zone(Entry, frozen=True):
    """Another availability zone, which is behind a port of type `remote`."""

    port: str
    prefixes: tuple[str, ...] = ()
    symmetric: bool = False
    """Whether it sends each reply back through the port by which the request came."""


class GatewayBridge(Entry, frozen=True):
    """The provider bridge of a Kubernetes node, which divides the node's addresses between the node and its gateway
    router.
    """

    router_port: str
    management_port: str
    masquerade_subnets: tuple[str, ...]
    mode: Literal["shared", "local"] = "shared"


class Outside(Entry, frozen=True):
    segment: tuple[JoinedNetworks, ...] = ()
    router: tuple[Router, ...] = ()
    machine: tuple[Machine, ...] = ()
    guest: tuple[Guest, ...] = ()
    zone: tuple[Zone, ...] = ()
    gateway_bridge: tuple[GatewayBridge, ...] = ()


DEFAULTS = Outside()
"""The model without any entry of the user."""
