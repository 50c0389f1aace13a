"""Finds the chassis to which a host sends packets directly, and not through another host.

ovn-controller has no rule for this: it makes a tunnel to every chassis that it can, whether packets need it or not.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.diagnostics.catalogue.hosts import Host, runs_controller
from pyovn.diagnostics.doctor.node import Node
from pyovn.diagnostics.network.fetch import present
from pyovn.logical.hosts import share_zone
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import PortOptions

DISTRIBUTED_HOPS = 2
"""The links from a transit switch to a distributed router, and from there to the switch of a VM."""


class Peer(NamedTuple):
    """A chassis, and a port of this host whose packets need the tunnel to it."""

    chassis: Host
    port: str


def needed_peers(node: Node, candidates: list[Host]) -> list[Peer]:
    """The `candidates` that have a VM on a tunneled switch of a local VM, or a remote port that a local port reaches. Remote chassis in
    other transport zones are apart on purpose.
    """
    if not candidates:
        return []
    in_zone = {host.uuid for host in candidates if share_zone(node.chassis.transport_zones, host.transport_zones)}
    ports = [row for row in node.bindings("type", ["remote"]) if row.chassis in in_zone and row.datapath not in node.localnets]
    # With ovn-ic, a distributed router on a transit switch needs a gateway chassis instead, which the central node's check reports.
    placed_by_cms = [row for row in ports if PortOptions.requested_chassis(row.options)]
    senders = dict([*_senders(node, placed_by_cms, DISTRIBUTED_HOPS), *_senders(node, ports, 0)])
    if any(map(runs_controller, candidates)):
        vms = {row.datapath: row.logical_port for row in node.bound_ports if not row.type and row.datapath not in node.localnets}
        for row in node.ports_on(vms):
            if row.chassis and not row.type:
                senders[row.chassis] = vms[row.datapath]
    return [Peer(host, senders[host.uuid]) for host in sorted(candidates, key=lambda host: host.name) if host.uuid in senders]


def _senders(node: Node, ports: list[sb.PortBinding], hops: int) -> Iterator[tuple[str, str]]:
    """The chassis UUIDs of those remote `ports` that a local port reaches without passing another host, each with that local port.

    The search goes backward from the remote ports, over at most `hops` links that every host has.
    """
    local: dict[str, str] = {row.datapath: row.logical_port for row in node.bound_ports}
    bound = {row.logical_port for row in node.bound_ports}
    behind: dict[str, set[str]] = {}
    for row in ports:
        behind.setdefault(row.datapath, set()).update(present(row.chassis))
    for left in range(hops, -1, -1):
        yield from ((uuid, local[datapath]) for datapath in sorted(behind.keys() & local) for uuid in behind[datapath])
        if hops and not left:
            # Do not read the ports of the VMs' switches, which can be many.
            return
        sides = [row for row in node.ports_on(behind.keys() - local) if row.type == "patch"]
        peers = {row.logical_port: row for row in node.bindings("logical_port", (PortOptions.peer(row.options) for row in sides))}
        further: dict[str, set[str]] = {}
        for side, peer in ((side, peer) for side in sides if (peer := peers.get(PortOptions.peer(side.options)))):
            redirects = {PortOptions.chassis_redirect_port(row.options) for row in (side, peer)} - {""}
            yield from ((uuid, port) for port in redirects & bound for uuid in behind[side.datapath])
            if not redirects:
                further.setdefault(peer.datapath, set()).update(behind[side.datapath])
        behind = further
