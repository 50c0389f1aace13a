"""Keeps the positions of the tunnel key allocators in the northbound database.

A host whose ovn-controller is down still forwards with old tunnel keys. So from the first chassis on, keys are assigned
in a cycle, and a key returns only when the allocator has gone through the whole cycle. The positions are in
`external_ids`, which upstream's ovn-northd ignores: in NB_Global for datapaths, and in each switch and router for its
ports. There they outlive the southbound database.

Each switch and router also has its own key there. A lost southbound database is filled with these keys again, because
new ones could be the old keys of other networks.
"""

from __future__ import annotations

from typing import NamedTuple

from pyovn.core.number import whole_number
from pyovn.northd.allotted import DatapathKey, PortKey
from pyovn.northd.bindings import owner_of
from pyovn.northd.keys import MAX_DATAPATH_KEY, Position
from pyovn.northd.southbound.datapaths import KeyRequest
from pyovn.northd.southbound.global_rows import shares_tunnel_ids
from pyovn.query import Engine
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import GlobalIds, SwitchIds
from pyovn.schemas.sb_settings import GlobalOptions

DATAPATHS = ""
"""The scope of the datapaths' keys. The scope of a port's key is the uuid of its switch or router."""

Holder = nb.NBGlobal | nb.LogicalSwitch | nb.LogicalRouter


class Reached(NamedTuple):
    """An internal row with the position that the northbound database must have for a scope."""

    position: Position
    resting: tuple[int, ...] = ()
    """The keys of deleted datapaths that lie shortly ahead of the position."""


def holder_of(db: Engine, scope: str) -> Holder | None:
    """The northbound row that stores a scope's position."""
    if scope == DATAPATHS:
        return next((db.get(nb.NBGlobal, ref) for ref in db.every(nb.NBGlobal)), None)
    return db.get(nb.LogicalSwitch, scope) or db.get(nb.LogicalRouter, scope)


def position_ids(db: Engine, scope: str) -> dict[str, str]:
    """The `external_ids` that store a scope's position. An empty value removes its key."""
    reached = db.get(Reached, scope)
    if reached is None:
        return {}
    laps, key = reached.position
    ids: dict[str, str] = {GlobalIds.ovn_last_tunnel_key: f"{key}/{laps}" if laps else str(key)}
    if scope == DATAPATHS:
        ids[GlobalIds.ovn_resting_keys] = ",".join(map(str, reached.resting))
    if scope == DATAPATHS and db.every(sb.Encap):
        ids[GlobalIds.ovn_vxlan_keys] = "true" if shares_tunnel_ids(db) else ""
    return ids


def datapath_ids(db: Engine, ref: str) -> dict[str, str]:
    """The `external_ids` of a switch or router that store its own key, and the position of its ports' keys."""
    own = db.get(DatapathKey, ref)
    if own is None:
        # The key of a disabled router goes to another datapath in the end.
        return {SwitchIds.ovn_tunnel_key: ""}
    ids = position_ids(db, ref)
    return ids | {SwitchIds.ovn_tunnel_key: str(own.key)} if ids else {}


def stored_position(db: Engine, scope: str) -> Position | None:
    """The later of the position in the northbound database and the one that this process remembers; None if there is
    neither.
    """
    holder = holder_of(db, scope)
    reached = db.get(Reached, scope)
    found = [reached.position] if reached else []
    if holder is not None and GlobalIds.ovn_last_tunnel_key in holder.external_ids:
        key, _, laps = holder.external_ids[GlobalIds.ovn_last_tunnel_key].partition("/")
        found.append(Position(whole_number(laps), whole_number(key)))
    return max(found, default=None)


def stored_resting_keys(db: Engine) -> set[int]:
    """The resting keys that belong to the `stored_position` of the datapaths."""
    top = holder_of(db, DATAPATHS)
    words = GlobalIds.ovn_resting_keys(top.external_ids).split(",") if top else []
    keys = {whole_number(word) for word in words}
    remembered = db.get(Reached, DATAPATHS)
    if remembered is not None and remembered.position == stored_position(db, DATAPATHS):
        keys.update(remembered.resting)
    return keys - {0}


def had_vxlan(db: Engine) -> bool:
    """Whether new keys should fit VXLAN.

    After the loss of the southbound database, they are assigned before any chassis has returned.
    """
    top = holder_of(db, DATAPATHS)
    return top is not None and GlobalIds.ovn_vxlan_keys(top.external_ids)


def retired_key(db: Engine) -> int:
    """The highest key of a deleted datapath according to SB_Global, which is newer than a restored
    northbound database.
    """
    rows = [db.get(sb.SBGlobal, ref) for ref in db.every(sb.SBGlobal)]
    return max((GlobalOptions.retired_tunid(row.options) for row in rows if row), default=0)


def bound_keys(db: Engine) -> dict[str, set[int]]:
    """The keys in the southbound database by scope, including those whose owners were deleted while no ovn-northd was
    active.
    """
    keys: dict[str, set[int]] = {DATAPATHS: set()}
    scopes: dict[str, str] = {}
    for ref in db.every(sb.DatapathBinding):
        if datapath := db.get(sb.DatapathBinding, ref):
            keys[DATAPATHS].add(datapath.tunnel_key)
            scopes[ref] = owner_of(datapath)
    for ref in db.every(sb.PortBinding):
        if (port := db.get(sb.PortBinding, ref)) and (scope := scopes.get(port.datapath)):
            keys.setdefault(scope, set()).add(port.tunnel_key)
    return keys


def former_key(db: Engine, request: KeyRequest, bound: dict[str, set[int]]) -> int | None:
    """The key that an owner had before the southbound database lost it, unless another row has that key now."""
    key = _remembered_key(db, request) or _stored_key(db, request)
    return key if key and key not in bound.get(request.scope, ()) else None


def _remembered_key(db: Engine, request: KeyRequest) -> int:
    former = db.get(DatapathKey if request.scope == DATAPATHS else PortKey, request.owner)
    return former.key if former is not None and former.scope == request.scope else 0


def _stored_key(db: Engine, request: KeyRequest) -> int:
    holder = holder_of(db, request.owner) if request.scope == DATAPATHS else None
    key = whole_number(SwitchIds.ovn_tunnel_key(holder.external_ids)) if holder else 0
    return key if key <= MAX_DATAPATH_KEY else 0
