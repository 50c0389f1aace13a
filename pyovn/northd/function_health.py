"""Selects the active member of a network function group: the current member while it is healthy, or else another
healthy member.

The health check sends ICMP echo requests into one port of a network function and expects them at the other port. Unlike
a load balancer's backend, a network function with a health check counts as healthy only after a successful probe.
"""

from __future__ import annotations

from typing import NamedTuple

from pyovn.northd.backend_health import ONLINE, Probed, status
from pyovn.northd.global_options import global_option
from pyovn.packet.address_list import parse_host
from pyovn.query import Engine, query
from pyovn.schemas.nb import LogicalSwitchPort, NetworkFunction, NetworkFunctionGroup
from pyovn.schemas.nb_settings import GlobalOptions

FAIL_OPEN = "fail-open"
FAIL_CLOSE = "fail-close"


class ProbeAddresses(NamedTuple):
    """The source and destination IP addresses of the probes that are sent through network functions."""

    source: str
    destination: str


@query
def probe_addresses(db: Engine) -> ProbeAddresses | None:
    """The `svc_monitor_ip` and `svc_monitor_ip_dst` options; None if either is missing or invalid, which disables
    probing.
    """
    found = ProbeAddresses(
        global_option(db, GlobalOptions.svc_monitor_ip), global_option(db, GlobalOptions.svc_monitor_ip_dst)
    )
    return found if all(map(parse_host, found)) else None


def port_name(db: Engine, ref: str) -> str:
    """The name of the Logical_Switch_Port with UUID `ref`; "" if it does not exist."""
    row = db.get(LogicalSwitchPort, ref)
    return row.name if row else ""


def probed_function(db: Engine, row: NetworkFunction) -> Probed | None:
    """The key of a network function's Service_Monitor row; None if probing is disabled."""
    addresses = probe_addresses(db)
    return Probed(port_name(db, row.outport), addresses.destination, 0, "icmp") if addresses else None


@query
def is_healthy(db: Engine, ref: str) -> bool:
    """Whether a network function passes its health check, or has none."""
    row = db.get(NetworkFunction, ref)
    if row is None or row.health_check is None:
        return row is not None
    probed = probed_function(db, row)
    return probed is not None and status(db, probed) == ONLINE


@query
def active(db: Engine, group: str) -> str | None:
    """The UUID of the group's active network function; None if no member is healthy."""
    row = db.get(NetworkFunctionGroup, group)
    if row is None:
        return None
    working = [member for member in row.network_function if is_healthy(db, member)]
    if row.network_function_active in working:
        return row.network_function_active
    return working[0] if working else None


def fallback(row: NetworkFunctionGroup) -> str:
    """The group's behavior if no member is healthy: packets bypass it, or are dropped."""
    return row.fallback or FAIL_CLOSE
