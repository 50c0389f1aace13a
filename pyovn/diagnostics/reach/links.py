"""The graph of links between switches and routers."""

from __future__ import annotations

from pyovn.diagnostics.reach.memory import remembered
from pyovn.diagnostics.reach.network import ReadNetwork
from pyovn.schemas.sb_settings import PortOptions


@remembered
def links(network: ReadNetwork) -> dict[str, set[str]]:
    """Maps each datapath to its directly linked datapaths."""
    rows = network.southbound.among("Port_Binding", "type", ("patch", "l3gateway"), columns="logical_port datapath options")
    datapath_of = {row["logical_port"]: row["datapath"] for row in rows}
    linked: dict[str, set[str]] = {}
    for row in (row for row in rows if PortOptions.peer(row["options"]) in datapath_of):
        linked.setdefault(row["datapath"], set()).add(datapath_of[PortOptions.peer(row["options"])])
    return linked


def distances(network: ReadNetwork, datapath: str) -> dict[str, int]:
    """The number of links from a datapath to each datapath that it is connected to."""
    distance, queue, linked = {datapath: 0}, [datapath], links(network)
    for current in queue:
        new = [other for other in linked.get(current, ()) if other not in distance]
        distance |= dict.fromkeys(new, distance[current] + 1)
        queue += new
    return distance
