"""Keeps packets on the segment of a logical switch that their host uses.

A switch may have several localnet ports, such as one for each rack. A host in rack 1 maps only the first, so it neither
receives the frames that enter by the second, nor sends any there.
"""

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
    localnet = leaving or entry
    if localnet is None:
        return []
    hosts = near if leaving else far
    excluded: list[Box] = []
    for host, boxes in cases(hosts, packets.boxes):
        if localnet not in segments_of(network, localnet.datapath, host):
            excluded += boxes
    return excluded
