"""The names of `directory.py` for the ports, datapaths and endpoints of an analysis.

The directory reads all ports, so it is only asked about rows that a cloud has made or named.
"""

from __future__ import annotations

from collections.abc import Iterable

from pyovn.diagnostics.model.clouds.known import owner_of
from pyovn.diagnostics.model.database.ports import Datapath, LogicalPort
from pyovn.diagnostics.model.endpoints.directory import directory_of
from pyovn.diagnostics.model.endpoints.lookup import End
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.model.network.words import called
from pyovn.schemas import nb, sb


def has_cloud_port(network: ReadNetwork, names: Iterable[str]) -> bool:
    """Whether a cloud has made one of these ports."""
    rows = network.southbound.among(sb.PortBinding, "logical_port", sorted(set(names)))
    return any(owner_of(row.logical_port, row.external_ids) for row in rows)


def shown_port(network: ReadNetwork, port: LogicalPort) -> str:
    if not port.friendly and not has_cloud_port(network, [port.name]):
        return port.name
    return directory_of(network).shown_for(nb.LogicalSwitchPort, port.name)


def shown_datapath(network: ReadNetwork, datapath: Datapath) -> str:
    table = nb.LogicalRouter if datapath.is_router else nb.LogicalSwitch
    directory = directory_of(network)
    if datapath.northbound not in directory.rows(table):
        return called(datapath)
    return directory.shown(table, datapath.northbound)


def shown_end(network: ReadNetwork, end: End) -> str:
    """An endpoint that was given by an address keeps that as its name."""
    name, _, address = end.key.rpartition("@")
    if (port := network.port(end.key)) and end.name == called(port):
        return shown_port(network, port)
    if (port := network.port(name)) is None:
        return end.name
    if end.name == f"{called(port)}@{address}":
        return f"{shown_port(network, port)}@{address}"
    return shown_port(network, port) if end.name == called(port) else end.name
