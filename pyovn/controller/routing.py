"""Dynamic routing (`dynamic-routing` of a logical router): exchanges routes with a routing daemon, such as FRR, through
a routing table of the kernel.

For each router with a gateway port on this chassis, the routes to announce are written to a table. Routes that the
routing daemon adds to the same table become `Learned_Route` rows.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import product
from typing import NamedTuple

from pyovn.controller.binding.links import gateway_of, peer_of, port_ref
from pyovn.controller.binding.local_datapaths import is_local
from pyovn.controller.binding.ports import is_here
from pyovn.controller.host.chassis import chassis_ref
from pyovn.controller.host.interfaces import interface_of
from pyovn.controller.host.settings import is_true, setting
from pyovn.core.number import whole_number
from pyovn.ovsdb.operation import Delete, Insert, Operation, by_uuid
from pyovn.packet.address_list import parse_host, parse_prefix
from pyovn.query import Engine, each, index, query, some
from pyovn.schemas import sb, vswitch
from pyovn.schemas.nb_settings import RouterOptions
from pyovn.schemas.sb_settings import PortOptions
from pyovn.schemas.vswitch_settings import HostIds

METRIC, LOCAL_METRIC = 1000, 100
"""The metric of announced routes, and the lower metric of routes to ports on this host, which external routers then
prefer.
"""
RESERVED = frozenset((0, 252, 253, 254, 255, 0xFFFFFFFF))
"""Tables that the host itself uses (rt_tables, linux/rtnetlink.h)."""
MAX_NAME = 15


class Route(NamedTuple):
    """A route to announce; without a next hop, a blackhole route."""

    prefix: str
    metric: int
    next_hop: str = ""


class Table(NamedTuple):
    """A routing table, and the name of the VRF device to create for it.

    The name is empty if another program creates the device.
    """

    number: int
    vrf: str
    routes: tuple[Route, ...]


class KernelRoute(NamedTuple):
    """A route that another program has added to a table, with its device."""

    prefix: str
    next_hop: str
    device: str


class KernelTable(NamedTuple):
    """Some routes of other programs in a table, stored as a fact.

    Its key is the table's number, a space, and any text that tells the parts of the table apart. The fact under the
    number alone shows that the table has been read.
    """

    routes: tuple[KernelRoute, ...]


class Speaker(NamedTuple):
    """A router port that exchanges routes on this chassis."""

    port: str
    logical_port: str
    learns: bool
    vrf: str
    keeps_vrf: bool
    listens_to: str | None
    """The interface from `dynamic-routing-port-name`, to which learned routes are limited; None for all."""


def _may_speak(row: sb.PortBinding) -> bool:
    return row.type in ("patch", "l3gateway")


def _speaker(db: Engine, ref: str) -> Iterator[tuple[str, Speaker]]:
    row = db.get(sb.PortBinding, ref)
    gateway_ref = gateway_of(db, row) if row and is_local(db, row.datapath) and peer_of(db, ref) else None
    gateway = db.get(sb.PortBinding, gateway_ref) if gateway_ref else None
    # While the gateway port is unbound, use `is_here`: it is unbound for a moment when the Chassis row is replaced, and
    # its VRF with the routing daemon's sessions must stay.
    if (
        row is None
        or gateway is None
        or not (gateway.chassis == chassis_ref(db) if gateway.chassis else is_here(db, gateway.uuid))
    ):
        return
    if RouterOptions.dynamic_routing(gateway.options):
        options = gateway.options
        vrf, keeps, name = (options.get(f"dynamic-routing-{key}") for key in ("vrf-name", "maintain-vrf", "port-name"))
        learns = not PortOptions.dynamic_routing_no_learning(row.options)
        yield row.datapath, Speaker(ref, row.logical_port, learns, vrf or "", is_true(keeps), name)


SPEAKERS = index((some(sb.PortBinding, _may_speak), _speaker))
"""The router ports that exchange routes on this chassis, keyed by datapath."""


@query
def table_number(db: Engine, datapath: str) -> int:
    """The number of a router's kernel routing table: `dynamic-routing-vrf-id`, or else the router's tunnel key."""
    row = db.get(sb.DatapathBinding, datapath)
    return (
        whole_number(row.external_ids.get(RouterOptions.dynamic_routing_vrf_id, ""), row.tunnel_key) or row.tunnel_key
        if row
        else 0
    )


@query
def device_of(db: Engine, name: str) -> str | None:
    """The network device for a `dynamic-routing-port-name`: from `dynamic-routing-port-mapping`, or else the interface
    of the logical port with this name.
    """
    mapping = setting(db, HostIds.dynamic_routing_port_mapping) or ""
    pairs = (pair.replace("=", ":").partition(":") for pair in mapping.split(","))
    named = {key.strip(): device.strip() for key, _, device in pairs}
    ref = port_ref(db, name)
    interface = interface_of(db, name) if ref and is_here(db, ref) else None
    row = db.get(vswitch.Interface, interface) if interface else None
    return named.get(name) or (row.name if row else None)


@query
def is_near(db: Engine, ref: str) -> bool:
    """Whether the port or its chassisredirect port is bound to this chassis.

    A patch port without a gateway is on every chassis.
    """
    row = db.get(sb.PortBinding, ref)
    if row is None:
        return False
    gateway_ref = gateway_of(db, row)
    gateway = db.get(sb.PortBinding, gateway_ref) if gateway_ref else None
    if row.type == "patch" and gateway is None:
        return True
    return any(port.chassis is not None and port.chassis == chassis_ref(db) for port in (row, gateway) if port)


def _announced(db: Engine, ref: str) -> Iterator[tuple[str, Route]]:
    row = db.get(sb.AdvertisedRoute, ref)
    port = db.get(sb.PortBinding, row.logical_port) if row else None
    datapath = db.get(sb.DatapathBinding, row.datapath) if row else None
    prefix = _network(row.ip_prefix) if row else ""
    if row is None or port is None or datapath is None or not prefix or not is_near(db, port.uuid):
        return
    is_short = row.tracked_port is not None and is_near(db, row.tracked_port)
    if (
        row.tracked_port is not None
        and not is_short
        and PortOptions.dynamic_routing_redistribute_local_only(port.options)
    ):
        return
    version = 6 if ":" in prefix else 4
    hop = datapath.external_ids.get(f"dynamic-routing-v{version}-prefix-nexthop", "")
    yield row.datapath, Route(prefix, LOCAL_METRIC if is_short else METRIC, _next_hop(hop, version))


def _network(text: str) -> str:
    """An IP prefix in canonical form; empty if it is invalid."""
    prefix = parse_prefix(text)
    return "" if prefix is None else prefix.network.with_length


def _next_hop(text: str, version: int) -> str:
    """The next hop for prefixes of an IP version, in canonical form; empty if it is invalid.

    An IPv4 prefix may have an IPv6 next hop, but Linux refuses the reverse.
    """
    address = parse_host(text)
    if address is None or (version == 6 and address.version == 4):
        return ""
    return str(address)


ANNOUNCED = index((sb.AdvertisedRoute, _announced))
"""Routes to announce by datapath."""


def _part(db: Engine, datapath: str) -> Iterator[tuple[int, Table]]:
    """A router's contribution to a routing table.

    Two routers may share a table, but only one of them may announce routes there.
    """
    speakers = SPEAKERS(db, datapath)
    number = table_number(db, datapath)
    vrf = next((speaker.vrf for speaker in speakers if speaker.vrf), "") or f"ovnvrf{number}"
    keeps = any(speaker.keeps_vrf for speaker in speakers) and len(vrf) <= MAX_NAME
    if speakers and number not in RESERVED:
        yield number, Table(number, vrf if keeps else "", tuple(ANNOUNCED(db, datapath)))


PARTS = index((SPEAKERS, _part))
"""The contributions of all routers, keyed by the routing table's number."""


def is_contested(db: Engine, number: int) -> bool:
    """Whether several routers would announce routes in the same kernel routing table. Then none of them does."""
    return len([part for part in PARTS(db, number) if part.routes]) > 1


def _table(db: Engine, number: int) -> Iterator[Table]:
    parts = PARTS(db, number)
    if parts and not is_contested(db, number):
        vrf = next((part.vrf for part in parts if part.vrf), "")
        routes = next((part.routes for part in parts if part.routes), ())
        yield Table(number, vrf, routes)


TABLES = each((PARTS, _table))
"""The wanted contents of the routing tables."""


class Learned(NamedTuple):
    """The columns of a Learned_Route row."""

    datapath: str
    port: str
    prefix: str
    next_hop: str


def _reader(db: Engine, datapath: str) -> Iterator[tuple[str, str]]:
    yield str(table_number(db, datapath)), datapath


_READERS = index((SPEAKERS, _reader))
"""The routers that learn from a routing table, keyed by its number."""


@query
def _learning_ports(db: Engine, datapath: str) -> tuple[tuple[str, str | None], ...]:
    """The ports of a router that learn routes, each with the device to which it is limited, if any."""
    speakers = SPEAKERS(db, datapath)
    if not any(speaker.listens_to for speaker in speakers):
        return tuple((speaker.port, None) for speaker in speakers if speaker.learns)
    devices = [
        (speaker.port, device_of(db, speaker.listens_to))
        for speaker in speakers
        if speaker.listens_to and speaker.learns
    ]
    return tuple((port, device) for port, device in devices if device is not None)


def _learned(db: Engine, key: str) -> Iterator[Learned]:
    part = db.get(KernelTable, key) or KernelTable(())
    for datapath in _READERS(db, key.partition(" ")[0]):
        for (port, device), route in product(_learning_ports(db, datapath), part.routes):
            if device in (None, route.device):
                yield Learned(datapath, port, route.prefix, route.next_hop)


LEARNED = each((KernelTable, _learned))


def _key(_: Engine, route: Learned) -> Iterator[tuple[Learned, bool]]:
    yield route, True


_WANTED = index((LEARNED, _key))


def _held(db: Engine, ref: str) -> Iterator[tuple[Learned, str]]:
    row = db.get(sb.LearnedRoute, ref)
    if row:
        yield Learned(row.datapath, row.logical_port, row.ip_prefix, row.nexthop), ref


HELD = index((sb.LearnedRoute, _held))


def _missing(db: Engine, route: Learned) -> Iterator[Learned]:
    if not HELD(db, route):
        yield route


MISSING = each((LEARNED, _missing))


def _surplus(db: Engine, route: Learned) -> Iterator[str]:
    """The Learned_Route rows of this host's ports whose routes have left the kernel's table.

    Rows of other ports belong to other hosts.
    """
    is_ours = any(speaker.port == route.port for speaker in SPEAKERS(db, route.datapath))
    is_known = db.get(KernelTable, str(table_number(db, route.datapath))) is not None
    if is_ours and is_known and not _WANTED(db, route):
        yield from HELD(db, route)


SURPLUS = each((HELD, _surplus))


def route_operations(db: Engine) -> Iterator[Operation]:
    """The operations that update the learned routes in the southbound database."""
    for ref in sorted(db.items(SURPLUS)):
        yield Delete(sb.LearnedRoute, by_uuid(ref))
    for datapath, port, prefix, hop in sorted(db.items(MISSING)):
        yield Insert(sb.LearnedRoute, {"datapath": datapath, "logical_port": port, "ip_prefix": prefix, "nexthop": hop})
