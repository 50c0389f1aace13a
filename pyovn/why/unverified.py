"""Features that forward packets outside the logical flows, and whose model has not been compared with real packets.

An answer whose path uses one of them is *unknown*.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.reach.values import INPORT, OUTPORT
from pyovn.schemas.nb_settings import SwitchConfig, SwitchPortOptions
from pyovn.why.question import Question
from pyovn.why.words import called

_GATEWAYS = {"vtep": "a VTEP gateway", "l2gateway": "an L2 gateway"}


def unverified_features(question: Question) -> Iterator[str]:
    """A sentence for each such feature on the path of the packet or its reply."""
    network, tables = question.network, [table for leg in question.legs for table in leg.tables]
    numbers = dict.fromkeys(table.packet[at] for table in tables for at in (INPORT, OUTPORT))
    for port in filter(None, map(network.port_at, numbers)):
        if feature := "a network function" if SwitchPortOptions.is_nf(port.options) else _GATEWAYS.get(port.kind):
            yield f"the path depends on {port.name}, the port of {feature}, which is not analyzed"
    switches = {table.datapath.northbound: table.datapath for table in tables if not table.datapath.is_router and table.datapath.northbound}
    for row in network.northbound.among("Logical_Switch", "_uuid", list(switches), columns="other_config"):
        if SwitchConfig.dynamic_routing_vni in row["other_config"]:
            yield f"switch {called(switches[row['_uuid']])} uses EVPN, whose remote addresses are in no database"
