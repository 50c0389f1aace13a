"""Explains packet loss due to a distributed floating IP behind a router port with `reside-on-redirect-chassis`.

The gateway chassis routes the packets of that port's VMs, and only the VM's own host would translate them.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.evidence import Evidence, Row
from pyovn.diagnostics.database.ports import LogicalPort
from pyovn.diagnostics.endpoints.translations import FloatingIp, distributed_addresses
from pyovn.diagnostics.explain.question import Question
from pyovn.diagnostics.network.links import has_gateway
from pyovn.diagnostics.network.view import ANY_HOST, ReadNetwork
from pyovn.diagnostics.network.words import nbctl
from pyovn.diagnostics.reach.mac_hosts import host_of_router_port
from pyovn.diagnostics.reach.values import INPORT, OUTPORT
from pyovn.packet import slot

_ADDRESSES = slot.NW_SRC, slot.NW_DST, slot.IPV6_SRC, slot.IPV6_DST


def centralized_floating_ips(question: Question) -> Iterator[Evidence]:
    """The causes for such floating IPs on a path, unless a switch has dropped the packet."""
    network, last = question.network, question.legs[-1] if question.legs else None
    if last is None or not last.tables or not (last.arrived or last.tables[-1].datapath.is_router):
        return
    tables = [table for leg in question.legs for table in leg.tables if table.datapath.is_router]
    ports = (network.port_at(table.packet[at]) for table in tables for at in (INPORT, OUTPORT))
    seen = {table.packet[at] for table in tables for at in _ADDRESSES}
    for router in dict.fromkeys(port.datapath for port in ports if port and has_gateway(port)):
        used = (each for each in distributed_addresses(network, router) if each.inner.ip in seen or each.outer.ip in seen)
        for floating in used:
            for port in _ports_elsewhere(network, router, floating):
                fact = f"{port.name} has reside-on-redirect-chassis, so the distributed floating IP {floating.outer}"
                decided = Row("NAT", f"dnat_and_snat {floating.outer}", "external_mac", floating.uuid)
                remedy = nbctl("clear", "NAT", floating.uuid, "external_mac")
                yield Evidence(f"{fact} works only for a VM on the gateway chassis", decided, (remedy,))


def _ports_elsewhere(network: ReadNetwork, router: str, floating: FloatingIp) -> list[LogicalPort]:
    """The ports of a router that accept the frames of a floating IP's VM only on another host."""
    vm = network.port(floating.port)
    if vm is None or not network.localnets(vm.datapath):
        return []
    ports = dict.fromkeys(port for port, _ in network.routers(vm.datapath) if port.datapath == router and not has_gateway(port))
    return [port for port in ports if host_of_router_port(network, port) not in (ANY_HOST, network.host_of(vm))]
