"""Logical switches with several localnet ports, as in Neutron's routed provider networks.

Each such port is a segment of the switch, and a host uses only the one whose physical network it maps. If the host is unknown or maps
none, packets may use every segment.
"""

from __future__ import annotations

from pyovn.diagnostics.reach.hosts import is_mapped
from pyovn.diagnostics.reach.memory import remembered
from pyovn.diagnostics.reach.network import ANY_HOST, ReadNetwork
from pyovn.diagnostics.reach.packets import PacketSet
from pyovn.diagnostics.reach.space import Box
from pyovn.diagnostics.reach.values import HOST, INPORT, Bits, cases
from pyovn.diagnostics.trace.network import LogicalPort


@remembered
def segments_of(network: ReadNetwork, switch: str, host: int) -> list[LogicalPort]:
    """The localnet ports of a switch that a host may use."""
    localnets = network.localnets(switch)
    return [port for port in localnets if len(localnets) > 1 and is_mapped(network, host, port)] or localnets


@remembered
def segment_at(network: ReadNetwork, number: int) -> LogicalPort | None:
    """The port with this number, if it is one of several localnet ports of its switch."""
    port = network.port_at(number)
    return port if port and port.kind == "localnet" and len(network.localnets(port.datapath)) > 1 else None


def on_other_segment(network: ReadNetwork, packets: PacketSet, outport: Bits, far: Bits) -> list[Box]:
    """The packets that cannot go to `outport` on host `far`, because they would enter or leave by a segment that the host does not use."""
    inport, near = packets.fields[INPORT], packets.fields[HOST]
    entry = segment_at(network, inport) if near == ANY_HOST and isinstance(inport, int) else None
    leaving = segment_at(network, outport) if isinstance(outport, int) else None
    if entry and leaving:
        return [] if entry is leaving else packets.boxes
    port, hosts = (leaving, near) if leaving else (entry, far)
    parts = cases(hosts, packets.boxes) if port else ()
    return [box for host, boxes in parts if port and port not in segments_of(network, port.datapath, host) for box in boxes]
