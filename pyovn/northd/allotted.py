"""Values that `ovn-northd` assigns: tunnel keys, dynamic addresses, numbers in registers. Queries read them as rows."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Numbered:
    """A number that is unique within its scope; `uuid` names its owner."""

    uuid: str
    key: int
    scope: str = ""


class DatapathKey(Numbered):
    """The tunnel key of a switch or router, keyed by uuid."""

    __slots__ = ()


class RetiredKeys(Numbered):
    """The highest tunnel key of a datapath that was deleted while chassis existed. There is at most one such row."""

    __slots__ = ()


class PortKey(Numbered):
    """The tunnel key of a port within its switch or router, by name: chassis-redirect ports have no northbound row."""

    __slots__ = ()


class ContainerTag(Numbered):
    """The VLAN tag that separates a nested container's traffic from that of its VM, by the uuid of its
    Logical_Switch_Port.
    """

    __slots__ = ()


class WithdrawnTag(Numbered):
    """A value in `tag` that came from a `tag_request` which a client has cleared, by the uuid of the
    Logical_Switch_Port.
    """

    __slots__ = ()


class Queue(Numbered):
    """The egress queue number of a port with a bandwidth limit, keyed by port name."""

    __slots__ = ()


class SessionPort(Numbered):
    """The UDP source port of a BFD session, as an index from 1 into the port range.

    Keyed by router port and remote address.
    """

    __slots__ = ()


class GroupKey(Numbered):
    """The tunnel key of a multicast group learned by IGMP or MLD, as an offset into the range of such keys.

    Keyed by datapath UUID and group name.
    """

    __slots__ = ()


class AclNumber(Numbered):
    """The number of an ACL with `persist-established`, keyed by uuid."""

    __slots__ = ()


class RouteTable(Numbered):
    """The number that identifies a route table in a register, keyed by the table's name."""

    __slots__ = ()


class RoutingNumber(Numbered):
    """The register value that identifies an ECMP policy or route, a route group, or a policy chain.

    Policies and routes are keyed by UUID. Groups and chains are keyed by the router's UUID and the destination or the
    chain's name.
    """

    __slots__ = ()


@dataclass(frozen=True, slots=True)
class LeftOut:
    """Marks a switch or router for which no tunnel key was left. It is treated as if it did not exist."""

    uuid: str


@dataclass(frozen=True, slots=True)
class DynamicAddresses:
    """Addresses assigned to a switch port with `dynamic` addresses: "MAC [IP…]"."""

    uuid: str
    """The uuid of the Logical_Switch_Port."""
    text: str


@dataclass(frozen=True, slots=True)
class Report:
    """The status that `ovn-northd` publishes in NB_Global; there is one such row."""

    uuid: str = ""
    mistakes: int = 0
    """The number of configuration errors in northbound rows."""
    left_out: tuple[str, ...] = ()
    """A line for each row that a database has refused."""
