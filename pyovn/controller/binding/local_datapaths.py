"""The local datapaths: those with a port on this host, and all that packets can reach from them through routers."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import chain

from pyovn.controller.binding.links import LINKS, peer_of, port_ref
from pyovn.controller.binding.ports import VIF, is_seed, serves
from pyovn.controller.facts import Process, is_copied
from pyovn.controller.host.interfaces import INTERFACES
from pyovn.logical.hosts import gateway_between
from pyovn.query import Engine, index, query, some
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import DatapathIds, PortOptions


def _seed(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    row = db.get(sb.PortBinding, ref)
    if row and is_seed(db, ref):
        yield "here", row.datapath


def _plugged_seed(db: Engine, name: str) -> Iterator[tuple[str, str]]:
    for ref in db.find(sb.PortBinding, "logical_port", name):
        yield from _seed(db, ref)


def _needs_no_interface(row: sb.PortBinding) -> bool:
    return row.type not in (VIF, "patch") or bool(row.parent_port)


SEEDS = index((INTERFACES, _plugged_seed), (some(sb.PortBinding, _needs_no_interface), _seed))
"""The datapaths with a port on this host, all under the index key "here"."""


@query
def leads_on(db: Engine, ref: str) -> bool:
    """Whether the datapath of this port's peer must be local when the port's own datapath is local."""
    row = db.get(sb.PortBinding, ref)
    peer_ref = peer_of(db, ref)
    peer = db.get(sb.PortBinding, peer_ref) if peer_ref else None
    if row is None or peer is None:
        return False
    # A gateway router is bound to one chassis. Other chassis reach it through a tunnel, so they do not need the peer
    # datapath.
    if row.type == "l3gateway":
        return is_seed(db, ref)
    if peer.type != "patch":
        return False

    name = gateway_between(row, peer)
    if not name:
        return True
    gateway = db.get(sb.PortBinding, port_ref(db, name) or "")
    if gateway is None:
        return False
    is_inward = PortOptions.chassis_redirect_port(peer.options)
    # Only the gateway chassis sends packets from the external network into the router. With `always-redirect`, all
    # outgoing packets go to the gateway chassis, so no other host needs the external network.
    if is_inward or PortOptions.always_redirect(gateway.options):
        return serves(db, gateway.uuid)
    return True


@query
def neighbors(db: Engine, datapath: str) -> tuple[str, ...]:
    """The linked datapaths that must be local whenever `datapath` is local."""
    peers = (db.get(sb.PortBinding, peer_of(db, ref) or "") for ref in LINKS(db, datapath) if leads_on(db, ref))
    return tuple(peer.datapath for peer in peers if peer)


def local_levels(db: Engine) -> Iterator[list[str]]:
    """The local datapaths in breadth-first order: those with a port on this host, then their neighbors, and so on."""
    reached: set[str] = set()
    candidates: Iterable[str] = SEEDS(db, "here")
    while level := [datapath for datapath in candidates if datapath not in reached and is_copied(db, datapath)]:
        yield level
        reached.update(level)
        candidates = dict.fromkeys(neighbor for datapath in level for neighbor in neighbors(db, datapath))


@query
def local_datapaths(db: Engine) -> frozenset[str]:
    """The datapaths for which this host needs flows."""
    return frozenset(chain.from_iterable(local_levels(db)))


def _local(db: Engine, _: str) -> list[tuple[str, bool]]:
    return [(datapath, True) for datapath in sorted(local_datapaths(db))]


LOCAL = index((Process, _local))
"""The local datapaths as an index, so that a new datapath does not invalidate queries about others."""


def _listed(_: Engine, datapath: str) -> Iterator[tuple[str, str]]:
    yield "", datapath


_LISTED = index((LOCAL, _listed))
SMALL_GROUP = 8


@query
def _local_set(db: Engine) -> frozenset[str]:
    """The same set as `local_datapaths`, but read from the index `LOCAL`.

    If the links between datapaths change and the set stays the same, the queries that depend on this one are not
    revalidated.
    """
    return frozenset(_LISTED(db, ""))


@query
def local_members(db: Engine, group: str) -> tuple[str, ...]:
    """The datapaths of a datapath group that are local to this host."""
    row = db.get(sb.LogicalDPGroup, group)
    if row is None:
        return ()
    # A small group depends on each member. A large one depends on the whole set, which takes only one read.
    if len(row.datapaths) <= SMALL_GROUP:
        return tuple(datapath for datapath in row.datapaths if is_local(db, datapath))
    return tuple(filter(_local_set(db).__contains__, row.datapaths))


def is_local(db: Engine, datapath: str) -> bool:
    return bool(LOCAL(db, datapath))


@query
def datapath_key(db: Engine, datapath: str) -> int | None:
    row = db.get(sb.DatapathBinding, datapath)
    return row.tunnel_key if row else None


@query
def datapath_name(db: Engine, datapath: str) -> str:
    """The datapath's name, or its UUID if it has no name."""
    row = db.get(sb.DatapathBinding, datapath)
    name = row.external_ids.get(DatapathIds.name) if row else None
    return name or str(datapath)
