"""Which switches and routers are linked to each other."""

from __future__ import annotations

from pyovn.reach.memory import remembered
from pyovn.reach.network import ReadNetwork
from pyovn.schemas.sb_settings import PortOptions


@remembered
def links(network: ReadNetwork) -> dict[str, set[str]]:
    """The datapaths that each one is linked to."""
    rows = network.southbound.among("Port_Binding", "type", ("patch", "l3gateway"), columns="logical_port datapath options")
    homes = {row["logical_port"]: row["datapath"] for row in rows}
    found: dict[str, set[str]] = {}
    for row in (row for row in rows if PortOptions.peer(row["options"]) in homes):
        found.setdefault(row["datapath"], set()).add(homes[PortOptions.peer(row["options"])])
    return found


def distances(network: ReadNetwork, datapath: str) -> dict[str, int]:
    """How many links away each datapath is that is connected to this one."""
    found, queue, linked = {datapath: 0}, [datapath], links(network)
    for each in queue:
        new = [other for other in linked.get(each, ()) if other not in found]
        found |= dict.fromkeys(new, found[each] + 1)
        queue += new
    return found
