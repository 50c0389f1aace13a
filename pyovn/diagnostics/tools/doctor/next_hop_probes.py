"""Probes the next hops of this host's routers and VMs on physical networks."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from itertools import islice

from pyovn.catalogue.fault import Fault
from pyovn.diagnostics.tools.doctor import next_hops as hops
from pyovn.diagnostics.tools.doctor.findings import (
    from_probe,
)
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.physical import mapped_bridges, network_of
from pyovn.diagnostics.tools.doctor.probe_host import NodeProbeHost
from pyovn.diagnostics.tools.doctor.system import THIS_HOST, CannotCheck
from pyovn.diagnostics.tools.probe.host import Uplink
from pyovn.diagnostics.tools.probe.link import Link, probe_link
from pyovn.diagnostics.tools.probe.session import Session
from pyovn.schemas import sb

MAX_ROUTERS, MAX_GATEWAYS = 8, 8
"""The numbers of gateway ports whose next hops are probed, and of DHCP's gateways."""


def next_hops(node: Node) -> Iterator[Fault]:
    wanted: list[hops.NextHop] = []
    for port, localnets in node.gateway_ports[:MAX_ROUTERS]:
        wanted += hops.of_router(node, port, localnets)
    # One more than the limit shows whether any are left out.
    gateways = list(islice(hops.of_vms(node), MAX_GATEWAYS + 1))
    host = NodeProbeHost(node, THIS_HOST)
    unreachable = set()
    obstacles = []
    for hop in (*wanted, *gateways[:MAX_GATEWAYS]):
        try:
            uplink = _uplink(node, host, hop.localnets)
        except CannotCheck as error:
            obstacles.append(error)
            continue
        if (uplink.title, hop.address) in unreachable:
            continue
        link = Link(uplink, hop.address, hop.title, hop.port, hop.sender, host.learned_mac(hop.port, str(hop.address)))
        with closing(Session(host)) as session:
            result = probe_link(session, link)
        if result.fault:
            yield from_probe(result.fault, port=hop.port if result.is_of_port else "")
        elif not result.works:
            obstacles.append(CannotCheck(f"{hop.port} has no address from which this host may ask for {hop.address}"))
        if result.fault and not result.is_of_port:
            unreachable.add((uplink.title, hop.address))
    if obstacles:
        raise obstacles[0]
    if len(node.gateway_ports) > MAX_ROUTERS:
        raise CannotCheck(f"only {MAX_ROUTERS} of this host's {len(node.gateway_ports)} gateway ports were probed")
    if len(gateways) > MAX_GATEWAYS:
        raise CannotCheck(f"only {MAX_GATEWAYS} of the gateways that DHCP names were probed")


def _uplink(node: Node, host: NodeProbeHost, localnets: list[sb.PortBinding]) -> Uplink:
    """The connection by which frames from these localnet ports leave this host."""
    for localnet in localnets:
        if mapped_bridges(node).get(network_of(localnet)) not in node.bridges:
            continue
        uplink = host.uplink(localnet.logical_port)
        if uplink and uplink.devices and uplink.is_watched:
            return uplink
    networks = sorted(set(map(network_of, localnets)))
    own = [network for network in networks if network in mapped_bridges(node)]
    raise CannotCheck(f"the physical network {' or '.join(own or networks)} has no working uplink device")
