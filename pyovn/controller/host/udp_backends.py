"""Finds the backends that have left every UDP load balancer on this host, so that their connections can be flushed.

A UDP client that keeps its source port would otherwise stay with such a backend. ovn-kubernetes deletes these connections itself, but
only from Linux's table, which the other datapaths do not use.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from pyovn.controller.host.settings import integration_bridge
from pyovn.controller.lflow.variables import expanded
from pyovn.controller.physical.hairpin import NATTED, PROTOCOLS, is_balanced_here, parse_address, udp_backend_of
from pyovn.controller.rule import RuleKey
from pyovn.openflow.message import CtFlush, CtTuple
from pyovn.query import Engine, each, some
from pyovn.schemas import sb, vswitch


def has_own_conntrack(db: Engine) -> bool:
    """Whether the switch has its own connection table. Only the kernel module uses Linux's."""
    bridge = db.get(vswitch.Bridge, integration_bridge(db) or "")
    return bridge is not None and bridge.datapath_version == "<built-in>"


def _connections(version: int, address: int, port: int) -> CtFlush:
    """The flush request for the load-balanced connections of a backend. Direct connections to it lack the mark, and stay."""
    return CtFlush(version, PROTOCOLS["udp"], reply=CtTuple(src=address, src_port=port), mark=(NATTED, NATTED))


def _of_balancer(db: Engine, ref: str) -> Iterator[CtFlush]:
    row = db.get(sb.LoadBalancer, ref)
    if row is None or not is_balanced_here(db, row):
        return
    for members in row.vips.values():
        for backend in map(parse_address, expanded(db, members).split(",")):
            if backend and backend.port:
                yield _connections(backend.version, backend.number, backend.port)


UDP_BACKENDS = each((some(sb.LoadBalancer, lambda row: row.protocol == "udp"), _of_balancer))
"""A flush request for each backend of a UDP load balancer. It is sent when the last load balancer loses that backend."""


def former_backends(db: Engine, obsolete: Iterable[RuleKey]) -> set[CtFlush]:
    """The flush requests for the backends that left while ovn-controller was stopped. `obsolete` are the flows that it has found in the
    switch and no longer wants. Each backend has a hairpin flow, so no list of backends needs to be stored.
    """
    found = {_connections(*backend) for backend in map(udp_backend_of, obsolete) if backend}
    return found.difference(db.items(UDP_BACKENDS)) if found else found
