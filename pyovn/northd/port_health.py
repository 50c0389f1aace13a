"""Health checks of switch ports: the port's chassis probes the VM."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.topology import SwitchPort
from pyovn.packet.address_list import canonical_ip
from pyovn.query import Engine
from pyovn.schemas.nb import LogicalSwitchPortHealthCheck


def checks(db: Engine, port: SwitchPort) -> Iterator[LogicalSwitchPortHealthCheck]:
    """The health checks of a switch port that probe one of the port's own addresses."""
    for ref in port.health_checks:
        row = db.get(LogicalSwitchPortHealthCheck, ref)
        if row is not None and any(
            canonical_ip(row.address) == network.address for own in port.addresses for network in own.ipv4 + own.ipv6
        ):
            yield row
