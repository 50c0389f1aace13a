"""Static_MAC_Binding, and ECMP_Nexthop for connections with symmetric replies."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.allotted import DatapathKey, PortKey
from pyovn.northd.global_options import is_on
from pyovn.northd.router.static_routes import static_route
from pyovn.northd.southbound.datapaths import datapath
from pyovn.northd.southbound.wanted import Key, Wanted, wanted
from pyovn.northd.topology import router_port, router_port_named
from pyovn.query import Engine, query
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import GlobalOptions


def static_mac_binding(db: Engine, ref: str) -> Iterator[Wanted]:
    """The southbound copy of a Static_MAC_Binding row, if its router port exists."""
    row = db.get(nb.StaticMACBinding, ref)
    named = router_port_named(db, row.logical_port) if row else None
    port = router_port(db, named) if named else None
    if row is not None and port is not None and db.get(DatapathKey, port.router) is not None:
        yield wanted(
            sb.StaticMACBinding,
            ref,
            logical_port=row.logical_port,
            ip=row.ip,
            mac=row.mac,
            override_dynamic_mac=row.override_dynamic_mac,
            datapath=datapath(port.router),
        )


def next_hop(db: Engine, ref: str) -> Iterator[Wanted]:
    """The ECMP_Nexthop row of a route with `ecmp_symmetric_reply`.

    Chassis flush its connections when the next hop's MAC changes.
    """
    usable = static_route(db, ref)
    if usable is None or not usable.symmetric or usable.port is None or usable.next_hop is None:
        return
    if is_on(db, GlobalOptions.ecmp_nexthop_monitor_enable) and db.get(PortKey, usable.port.name) is not None:
        yield wanted(
            sb.ECMPNexthop,
            (usable.port.name, usable.next_hop),
            nexthop=usable.next_hop,
            port=Key(sb.PortBinding, usable.port.name),
            datapath=datapath(usable.port.router),
            mac=learned_mac(db, usable.port.name, usable.next_hop),
        )


@query
def learned_mac(db: Engine, port: str, address: str) -> str:
    """The MAC address that a router port has learned for an address."""
    found = (db.get(sb.MACBinding, ref) for ref in db.find(sb.MACBinding, "ip", address))
    return next((row.mac for row in found if row is not None and row.logical_port == port), "")
