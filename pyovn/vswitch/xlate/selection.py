"""Groups and other actions that choose one of several paths by a packet's hash."""

from __future__ import annotations

from collections.abc import Sequence

from pyovn.openflow import ports
from pyovn.openflow.action import Bundle
from pyovn.openflow.message import ANY_GROUP, Bucket, GroupMod, GroupType, PacketInReason
from pyovn.vswitch.model.action_set import in_order
from pyovn.vswitch.model.bridge import Bridge, group_of, ports_of
from pyovn.vswitch.model.rendezvous import score
from pyovn.vswitch.xlate.context import MOST_DEPTH, MOST_RESUBMITS, Branch, Excess, Frame, Walk, caution, depend, exceed, on_a_copy, remark
from pyovn.vswitch.xlate.hashing import connection_hash, fields_hash, named_hash
from pyovn.vswitch.xlate.pipeline import run_apart


def run_group(walk: Walk, group_id: int, frame: Frame) -> None:
    """Run the buckets that the group's type selects, each on a copy of the packet."""
    depend(walk, group_of(walk.bridge, group_id))
    group = walk.bridge.groups.get(group_id)
    if group is None:
        caution(walk, f"no such group {group_id}")
        return
    walk.resubmits += 1
    if frame.depth >= MOST_DEPTH or walk.resubmits > MOST_RESUBMITS:
        exceed(walk, Excess.DEPTH if frame.depth >= MOST_DEPTH else Excess.RESUBMITS)
        return
    walk.tallies.append(group.tally)
    buckets = _chosen(walk, group.config)
    if group.config.type in (GroupType.SELECT, GroupType.FAST_FAILOVER):
        remark(walk, f"using bucket {buckets[0].bucket_id}" if buckets else "no live bucket")
    for bucket in buckets:
        walk.tallies.append(group.buckets[bucket.bucket_id])
        if walk.events is not None:
            walk.events.append(Branch(frame.explain_depth, f"bucket {bucket.bucket_id}"))
        depths = frame.depth + 1, frame.explain_depth + 1
        with on_a_copy(walk):
            run_apart(walk, Frame(in_order(bucket.actions), 0, frame.table, frame.cookie, *depths, PacketInReason.GROUP))


def _chosen(walk: Walk, group: GroupMod) -> Sequence[Bucket]:
    if group.type is GroupType.ALL:
        return group.buckets
    depend(walk, ports_of(walk.bridge))
    live = [bucket for bucket in group.buckets if _is_live(walk, bucket, set())]
    if group.type is GroupType.SELECT:
        return _selected(walk, group, live)
    return live[:1] if group.type is GroupType.FAST_FAILOVER else group.buckets[:1]


def _is_live(walk: Walk, bucket: Bucket, seen: set[int]) -> bool:
    """A bucket is live if its watched port is, or a bucket of its watched group, or if it watches nothing."""
    if bucket.watch_port != ports.NONE and _is_up(walk.bridge, bucket.watch_port):
        return True
    if bucket.watch_group == ANY_GROUP:
        return bucket.watch_port in (ports.NONE, ports.CONTROLLER)
    depend(walk, group_of(walk.bridge, bucket.watch_group))
    watched = walk.bridge.groups.get(bucket.watch_group)
    if watched is None or bucket.watch_group in seen or len(seen) >= MOST_DEPTH:
        return False
    seen.add(bucket.watch_group)
    return any(_is_live(walk, other, seen) for other in watched.config.buckets)


def _selected(walk: Walk, group: GroupMod, live: list[Bucket]) -> Sequence[Bucket]:
    weighted = [bucket for bucket in live if bucket.weight > 0]
    if not weighted:
        return ()
    seed = group.selection_param
    basis = fields_hash(walk, group.selection_fields, seed) if group.selection_fields else connection_hash(walk, seed)
    return [max(weighted, key=lambda bucket: score(basis, bucket.bucket_id or 0, bucket.weight))]


def live_member(walk: Walk, action: Bundle) -> int:
    """The port chosen by a `bundle` action; NONE if no member is live."""
    depend(walk, ports_of(walk.bridge))
    live = [number for number in action.members if _is_up(walk.bridge, number)]
    if not live:
        return ports.NONE
    if action.algorithm == "active_backup":
        return live[0]
    basis = named_hash(walk, action.fields, action.basis)
    return max(live, key=lambda number: score(basis, number))


def _is_up(bridge: Bridge, number: int) -> bool:
    return number in bridge.ports and bridge.ports[number].is_live
