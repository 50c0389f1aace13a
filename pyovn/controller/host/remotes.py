"""Lets `ovn-remote` follow the members of a cluster, unless the operator has set it.

The cluster publishes its members. The host stores them twice, as `ovn-remote` and as `ovn-learned-remote`, so any later
difference between the two is the operator's.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from pyovn.controller.host.chassis import set_keys
from pyovn.ovsdb.operation import Operation
from pyovn.query import Engine, query
from pyovn.schemas import sb, vswitch
from pyovn.schemas.sb_settings import GlobalIds
from pyovn.schemas.vswitch_settings import HostIds


@query
def published_remotes(db: Engine) -> str:
    rows = filter(None, (db.get(sb.SBGlobal, ref) for ref in db.every(sb.SBGlobal)))
    return next((GlobalIds.ovn_remotes(row.external_ids) for row in rows), "")


def learned_remotes(db: Engine, switch: vswitch.OpenvSwitch) -> Iterator[Operation]:
    """The operation that stores the cluster's members, if they have changed."""
    published = published_remotes(db)
    ids = switch.external_ids
    if published and published != HostIds.ovn_learned_remote(ids) and _follows(ids, published):
        wanted: dict[str, str] = dict.fromkeys((HostIds.ovn_remote, HostIds.ovn_learned_remote), published)
        yield set_keys(vswitch.OpenvSwitch, switch.uuid, "external_ids", ids, wanted)


def _follows(ids: Mapping[str, str], published: str) -> bool:
    remote = HostIds.ovn_remote(ids)
    if learned := HostIds.ovn_learned_remote(ids):
        return remote == learned
    # The host has the remotes of its invitation.
    return set(remote.split(",")) <= set(published.split(","))
