"""Finds the traffic through router ports whose settings make the logical flows an unreliable guide."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.fault import Fate, Fault, Row, doubt
from pyovn.core.listing import some_of
from pyovn.core.number import whole_number
from pyovn.diagnostics.engine.reach.exchange import Journey
from pyovn.diagnostics.engine.reach.mac_hosts import host_of_router_port
from pyovn.diagnostics.engine.reach.steps import marked_ports
from pyovn.diagnostics.engine.reach.values import INPORT, OUTPORT
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.network.links import has_gateway
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.schemas import nb
from pyovn.schemas.nb_settings import RouterPortOptions, SwitchPortOptions

SMALL_PACKET = 104
"""The size of an IPv6 ping. The engine assumes that packets fit through every port."""


def doubtful_router_ports(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    for narrow, fact, boxes in marked_ports(network, journey, _tiny_mtu):
        yield doubt(fact, boxes, fate=Fate.PERHAPS_LOST, row=Row("Logical_Router_Port", narrow.name, "options"))
    for shared, fact, boxes in marked_ports(network, journey, _in_several_routers):
        yield doubt(fact, boxes, fate=Fate.PERHAPS_LOST, row=Row("Logical_Router_Port", shared.name, "name"))
    for step in journey.steps:
        side = network.port_at(step.fields[OUTPORT]) if network.localnet_at(step.fields[INPORT]) else None
        if side and (port := network.peer(side)) and _lacks_gateway(network, side, port):
            fact = f"{port.name} has no gateway chassis, although {side.name} has options:nat-addresses"
            fact += (
                "; any number of hosts take its frames from the physical network, whose switches may send them to a "
                "former gateway"
            )
            yield doubt(
                fact, step.boxes, fate=Fate.PERHAPS_LOST, row=Row("Logical_Router_Port", port.name, "gateway_chassis")
            )


def _router_port_row(network: ReadNetwork, port: LogicalPort) -> nb.LogicalRouterPort | None:
    if not network.datapath(port.datapath).is_router:
        return None
    return network.northbound.named(nb.LogicalRouterPort, port.name)


def _tiny_mtu(network: ReadNetwork, port: LogicalPort) -> str | None:
    row = _router_port_row(network, port)
    if row is None:
        return None
    # ovn-northd also applies a value below the setting's range.
    mtu = whole_number(row.options.get(RouterPortOptions.gateway_mtu, ""))
    if not 0 < mtu < SMALL_PACKET:
        return None
    return f"{port.name} has gateway_mtu={mtu}, which even a ping may exceed"


def _in_several_routers(network: ReadNetwork, port: LogicalPort) -> str | None:
    row = _router_port_row(network, port)
    if row is None:
        return None
    routers = network.northbound.where(nb.LogicalRouter, "ports", row.uuid, columns="name")
    if len(routers) < 2:
        return None
    names = some_of(sorted(router.name for router in routers))
    return f"{port.name} is in the routers {names}, and it is undefined which of them gets it"


def _lacks_gateway(network: ReadNetwork, side: LogicalPort, port: LogicalPort) -> bool:
    """Whether a router port is on all hosts, although its switch should announce it from one."""
    if (
        has_gateway(port)
        or not network.datapath(port.datapath).is_router
        or host_of_router_port(network, port) != network.host_of(port)
    ):
        return False
    row = network.northbound.named(nb.LogicalSwitchPort, side.name)
    return row is not None and bool(SwitchPortOptions.nat_addresses(row.options))
