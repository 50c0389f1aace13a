"""Finds the UDP connections whose backend has left their VIP, so that they can be flushed.

A UDP client that keeps its source port would otherwise stay with such a backend. ovn-kubernetes deletes these
connections itself, but only from Linux's table, which the other datapaths do not use.

Tenants can use the same addresses, so a backend counts separately on each logical datapath. It does not matter which
load balancer has it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from pyovn.controller.binding.local_datapaths import datapath_name
from pyovn.controller.facts import zone_number
from pyovn.controller.host.settings import integration_bridge
from pyovn.controller.lflow.variables import expand_variables
from pyovn.controller.physical.hairpin import (
    NATTED,
    PROTOCOLS,
    VipBackend,
    balanced_datapaths,
    parse_address,
    udp_backend_of,
)
from pyovn.openflow.message import CtFlush, CtTuple, FlowStats
from pyovn.query import Engine, each, index
from pyovn.schemas import sb, vswitch


class UdpBackend(NamedTuple):
    """A backend of a VIP, and the local datapaths on which one load balancer sends UDP to it."""

    pair: VipBackend
    datapaths: frozenset[str]


def has_own_conntrack(db: Engine) -> bool:
    """Whether the switch has its own connection table. Only the kernel module uses Linux's."""
    bridge = db.get(vswitch.Bridge, integration_bridge(db) or "")
    return bridge is not None and bridge.datapath_version == "<built-in>"


def _pairs(db: Engine, row: sb.LoadBalancer) -> Iterator[VipBackend]:
    for text, members in row.vips.items():
        vip = parse_address(expand_variables(db, text))
        # A VIP without a port carries every protocol.
        if vip is None or (vip.port and row.protocol != "udp"):
            continue
        for backend in map(parse_address, expand_variables(db, members).split(",")):
            if backend and backend.version == vip.version and bool(backend.port) == bool(vip.port):
                yield VipBackend(vip.version, vip.number, backend.number, vip.port, backend.port)


def _of_balancer(db: Engine, ref: str) -> list[UdpBackend]:
    row = db.get(sb.LoadBalancer, ref)
    pairs = list(_pairs(db, row)) if row else []
    datapaths = frozenset(balanced_datapaths(db, ref) if pairs else ())
    return [UdpBackend(pair, datapaths) for pair in pairs if datapaths]


UDP_BACKENDS = each((sb.LoadBalancer, _of_balancer))
"""The UDP backends of this host. Pass those that it loses to `flushes`."""


def _by_addresses(db: Engine, ref: str) -> Iterator[tuple[tuple[int, int, int], UdpBackend]]:
    return ((backend.pair[:3], backend) for backend in _of_balancer(db, ref))


_BY_ADDRESSES = index((sb.LoadBalancer, _by_addresses))
"""The UDP backends, keyed by IP version, VIP and backend address."""


def former_backends(outdated: Iterable[FlowStats]) -> list[UdpBackend]:
    """The backends that may have left while ovn-controller was stopped.

    `outdated` are the flows that it has found in the switch and no longer wants. Each backend has a hairpin flow, so no
    list of backends needs to be stored. These flows name no datapath.
    """
    return [UdpBackend(pair, frozenset()) for pair in map(udp_backend_of, outdated) if pair]


def flushes(db: Engine, lost: UdpBackend) -> list[CtFlush]:
    """The flush requests for a lost backend.

    They spare the datapaths on which a load balancer still has that backend for that VIP.
    """
    pair = lost.pair
    kept = [other.datapaths for other in _BY_ADDRESSES(db, pair[:3]) if _share_connections(pair, other.pair)]
    if not kept:
        # One request for all zones is much cheaper than one for each port.
        return [_flush(pair, None)]
    return [
        _flush(pair, zone) for datapath in sorted(lost.datapaths.difference(*kept)) for zone in _zones(db, datapath)
    ]


def _share_connections(lost: VipBackend, kept: VipBackend) -> bool:
    """Whether flushing the connections of `lost` could delete one of `kept`, which has the same addresses."""
    if not lost.vip_port:
        return True
    return lost == kept if kept.vip_port else lost.vip_port == lost.backend_port


def _zones(db: Engine, datapath: str) -> list[int]:
    """The conntrack zones in which a datapath balances load.

    A router uses its DNAT zone, and a switch those of its ports.
    """
    ports = (db.get(sb.PortBinding, ref) for ref in db.find(sb.PortBinding, "datapath", datapath))
    names = [f"{datapath_name(db, datapath)}_dnat", *(port.logical_port for port in ports if port)]
    return sorted(zone for name in names if (zone := zone_number(db, name)) is not None)


def _flush(pair: VipBackend, zone: int | None) -> CtFlush:
    original = CtTuple(dst=pair.vip, dst_port=pair.vip_port or None)
    reply = CtTuple(src=pair.backend, src_port=pair.backend_port or None)
    return CtFlush(pair.version, PROTOCOLS["udp"], zone, original, reply, mark=(NATTED, NATTED))
