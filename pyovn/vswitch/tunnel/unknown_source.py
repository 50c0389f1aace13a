"""Counts and logs the tunnel packets that no port accepts.

Their source address reveals a NAT between hosts, or a wrong endpoint.
"""

from __future__ import annotations

import logging

from pyovn.core.coverage import counter
from pyovn.packet.address import format_ipv4, format_ipv6
from pyovn.vswitch.model.ofproto import Ofproto

UNKNOWN_SOURCE = counter("tunnel_unknown_source")
WARNING_INTERVAL_S = 10.0

log = logging.getLogger("tunnel")


def count_unknown_source(ofproto: Ofproto, family: int, remote: int, now: float) -> None:
    """Count a packet from the address `remote` if no tunnel leads there, and warn at a limited rate."""
    if remote in ofproto.tunnels or 0 in ofproto.tunnels:
        return
    UNKNOWN_SOURCE.count += 1
    if now < ofproto.warn_of_tunnel_at:
        return
    ofproto.warn_of_tunnel_at = now + WARNING_INTERVAL_S
    source = format_ipv6(remote) if family == 6 else format_ipv4(remote)
    log.warning("receive tunnel port not found: no tunnel has the remote_ip %s, so its packets are dropped", source)
