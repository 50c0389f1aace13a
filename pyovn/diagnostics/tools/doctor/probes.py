"""The checks of `--probe`. They send a few packets, only to this host's tunnel peers and to the next hops of its
routers and VMs.

Each imports its code when it runs, because `pyovn why` loads the list of checks too, and must start quickly.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.fault import Fault
from pyovn.diagnostics.tools.doctor.node import Node


def tunnel_traffic(node: Node) -> Iterator[Fault]:
    """Check that each tunnel carries packets in both directions.

    The probe is a ping from a local VM to its router, which the other host answers. The VM receives the replies.
    """
    from pyovn.diagnostics.tools.doctor import tunnel_probes

    return tunnel_probes.tunnel_traffic(node)


def path_mtus(node: Node) -> Iterator[Fault]:
    """Check that the tunnels carry the largest packets of the host's VMs."""
    from pyovn.diagnostics.tools.doctor import tunnel_probes

    return tunnel_probes.path_mtus(node)


def next_hops(node: Node) -> Iterator[Fault]:
    """Check that the next hops of this host's routers, and the gateways that DHCP names for its VMs on physical
    networks, answer ARP or ND from the router's or VM's own MAC address, and that the routers have learned the right
    one.
    """
    from pyovn.diagnostics.tools.doctor import next_hop_probes

    return next_hop_probes.next_hops(node)
