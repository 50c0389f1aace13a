"""Asks a switch for its ports, and for the names of its ports and tables."""

from __future__ import annotations

from pyovn.cli.ofctl.client import Refusal
from pyovn.openflow.messages.ports import PortDescReply, PortDescRequest
from pyovn.openflow.messages.switch import FeaturesReply, FeaturesRequest
from pyovn.openflow.ports import TABLE_NAMES
from pyovn.openflow.versions import OF13

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from pyovn.cli.ofctl.client import OpenFlowClient
    from pyovn.openflow.messages.ports import PortDesc


def ports_of(client: OpenFlowClient) -> Sequence[PortDesc]:
    if client.version < OF13:
        (features,) = client.ask(FeaturesRequest(), FeaturesReply)
        if features.has_all_ports(client.version):
            return features.ports
    return [port for reply in client.ask(PortDescRequest(), PortDescReply) for port in reply.ports]


def names_of(client: OpenFlowClient) -> dict[int, str]:
    """The names of ports and tables. A switch that does not report its tables has no names for them."""
    from pyovn.openflow.messages.table_features import (
        TableFeaturesReply,
        TableFeaturesRequest,
        TableStatsReply,
        TableStatsRequest,
    )

    names = {port.number: port.name for port in ports_of(client)}
    replies: Sequence[TableStatsReply | TableFeaturesReply]
    try:
        if client.version < OF13:
            replies = client.ask(TableStatsRequest(), TableStatsReply)
        else:
            replies = client.ask(TableFeaturesRequest(), TableFeaturesReply)
    except Refusal:
        return names
    return names | {TABLE_NAMES + table.table: table.name for reply in replies for table in reply.tables if table.name}
