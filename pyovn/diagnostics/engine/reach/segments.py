"""Keeps packets on the segment of a logical switch that their host uses."""

from __future__ import annotations

from pyovn.diagnostics.engine.reach.packets import PacketSet
from pyovn.diagnostics.engine.reach.space import Box
from pyovn.diagnostics.engine.reach.values import HOST, INPORT, Bits, cases
from pyovn.diagnostics.model.network.view import ANY_HOST, ReadNetwork
from pyovn.diagnostics.model.outside.segments import segment_at, segments_of


def on_other_segment(network: ReadNetwork, packets: PacketSet, outport: Bits, far: Bits) -> list[Box]:
    """The packets that cannot go to `outport` on host `far`, because they would enter or leave by a segment that the
    host does not use.
    """
    inport = packets.fields[INPORT]
    near = packets.fields[HOST]
    entry = segment_at(network, inport) if near == ANY_HOST and isinstance(inport, int) else None
    leaving = segment_at(network, outport) if isinstance(outport, int) else None
    if entry and leaving:
        return [] if entry is leaving else packets.boxes
    port, hosts = (leaving, near) if leaving else (entry, far)
    parts = cases(hosts, packets.boxes) if port else ()
    return [
        box for host, boxes in parts if port and port not in segments_of(network, port.datapath, host) for box in boxes
    ]
