"""Groups and other actions that choose one of several paths by a packet's hash."""

from __future__ import annotations

from collections.abc import Sequence

from pyovn.openflow import ports
from pyovn.openflow.action import Bundle, Group
from pyovn.openflow.fields import FIELDS
from pyovn.openflow.message import ANY_GROUP, Bucket, GroupMod, GroupType, PacketInReason
from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV4, ETH_IPV6
from pyovn.vswitch.datapath.actions import Choice, Recirc
from pyovn.vswitch.datapath.ebpf.program.choice import MAX_FIELDS
from pyovn.vswitch.datapath.ebpf.program.conntrack import NEW
from pyovn.vswitch.model.action_set import in_order
from pyovn.vswitch.model.bridge import group_of, port_of
from pyovn.vswitch.model.frozen_state import Todo
from pyovn.vswitch.model.rendezvous import score
from pyovn.vswitch.xlate.context import (
    MAX_DEPTH,
    ActionFrame,
    Branch,
    Excess,
    OnCopy,
    Xlate,
    allow_copies,
    caution,
    consult,
    depend,
    exceed,
    frozen,
    peek,
    point_for,
    remark,
)
from pyovn.vswitch.xlate.hash_prefixes import choose
from pyovn.vswitch.xlate.hashing import connection_hash, fields_hash, named_hash
from pyovn.vswitch.xlate.pipeline import run_apart
from pyovn.vswitch.xlate.prerequisites import has_header

DP_HASH = "dp_hash"
"""The `fields` value of the internal `bundle` action that selects a bond member by `dp_hash`. Controllers cannot use
it.
"""
MAX_DRAWS = 256
"""The largest select group in which the datapath chooses the bucket. It computes one digest per bucket."""
_DATAPATH_NAMES = (
    "eth_src eth_dst ip_src ip_dst ipv6_src ipv6_dst nw_proto tcp_src tcp_dst udp_src udp_dst sctp_src sctp_dst"
)
_DATAPATH_FIELDS = frozenset(FIELDS[name].name for name in _DATAPATH_NAMES.split())


def run_group(xlate: Xlate, group_id: int, frame: ActionFrame) -> None:
    """Run the buckets that the group's type selects, each on a copy of the packet."""
    depend(xlate, group_of(xlate.bridge, group_id))
    group = xlate.bridge.groups.get(group_id)
    if group is None:
        caution(xlate, f"no such group {group_id}")
        return
    xlate.budget -= 1
    if frame.depth >= MAX_DEPTH or xlate.budget < 0:
        exceed(xlate, Excess.DEPTH if frame.depth >= MAX_DEPTH else Excess.RESUBMITS)
        return
    choice = _datapath_choice(xlate, group.config)
    if choice is not None or _needs_hash(xlate, group.config):
        # Only the group is deferred to the next pass. The actions after it continue here.
        todo = Todo((Group(group_id),), frame.table, frame.cookie, frame.depth, frame.reason)
        then = point_for(xlate, frozen(xlate, (todo,))._replace(action_set=(), hashed=True))
        xlate.actions.append(
            Recirc(then, None if choice else group.config.selection_param + frame.depth & 0xFFFFFFFF, choice)
        )
        remark(xlate, "recirculating to select a bucket by dp_hash")
        return
    xlate.tallies.append(group.tally)
    buckets = _chosen(xlate, group.config)
    if group.config.type in (GroupType.SELECT, GroupType.FAST_FAILOVER):
        remark(xlate, f"using bucket {buckets[0].bucket_id}" if buckets else "no live bucket")
    allow_copies(xlate, group, len(buckets))
    for bucket in buckets:
        xlate.tallies.append(group.buckets[bucket.bucket_id])
        if xlate.events is not None:
            xlate.events.append(Branch(frame.explain_depth, f"bucket {bucket.bucket_id}"))
        inner = ActionFrame(
            in_order(bucket.actions), frame.table, frame.cookie, frame.depth + 1, reason=PacketInReason.GROUP
        )
        inner.explain_depth = frame.explain_depth + 1
        with OnCopy(xlate):
            run_apart(xlate, inner)


def _by_dp_hash(group: GroupMod) -> bool:
    return group.type is GroupType.SELECT and group.selection_method != "hash" and not group.selection_fields


def _needs_hash(xlate: Xlate, group: GroupMod) -> bool:
    return _by_dp_hash(group) and len(group.buckets) > 1 and not xlate.hashed


def _datapath_choice(xlate: Xlate, group: GroupMod) -> Choice | None:
    """The `Choice` that lets the datapath select the bucket for a connection's first packet; None if translation must
    choose.

    Without it, each new connection would cause a miss. For the later packets of a connection, a megaflow of their own
    is cheaper. A trace always lets translation choose.
    """
    if not (group.type is GroupType.SELECT and group.selection_fields and xlate.ofproto.datapath.chooses_buckets):
        return None
    if (
        xlate.hashed
        or xlate.events is not None
        or len(group.buckets) > MAX_DRAWS
        or len(group.selection_fields) > MAX_FIELDS
    ):
        return None
    consult(xlate, slot.CT_STATE, NEW)
    if (
        not xlate.flow[slot.CT_STATE] & NEW
        or xlate.flow[slot.ETH_TYPE] not in (ETH_IPV4, ETH_IPV6)
        or peek(xlate, slot.NW_FRAG)
    ):
        return None
    fields = [(field, bits) for field, bits in group.selection_fields if has_header(xlate, field)]
    if not all(field.name in _DATAPATH_FIELDS and bits == field.full for field, bits in fields):
        return None
    live = [bucket for bucket in group.buckets if bucket.weight > 0 and _is_live(xlate, bucket, set())]
    if len(live) < 2 or any(bucket.weight != live[0].weight for bucket in live):
        return None
    return Choice(
        group.selection_param, tuple(field.slot for field, _ in fields), tuple(bucket.bucket_id or 0 for bucket in live)
    )


def _chosen(xlate: Xlate, group: GroupMod) -> Sequence[Bucket]:
    if group.type is GroupType.ALL:
        return group.buckets
    live = [bucket for bucket in group.buckets if _is_live(xlate, bucket, set())]
    if group.type is GroupType.SELECT:
        return _selected(xlate, group, live)
    return live[:1] if group.type is GroupType.FAST_FAILOVER else group.buckets[:1]


def _is_live(xlate: Xlate, bucket: Bucket, seen: set[int]) -> bool:
    """Whether a bucket is live: its watched port is live, its watched group has a live bucket, or it
    watches nothing.
    """
    if bucket.watch_port != ports.NONE and _is_up(xlate, bucket.watch_port):
        return True
    if bucket.watch_group == ANY_GROUP:
        return bucket.watch_port in (ports.NONE, ports.CONTROLLER)
    depend(xlate, group_of(xlate.bridge, bucket.watch_group))
    watched = xlate.bridge.groups.get(bucket.watch_group)
    if watched is None or bucket.watch_group in seen or len(seen) >= MAX_DEPTH:
        return False
    seen.add(bucket.watch_group)
    return any(_is_live(xlate, other, seen) for other in watched.config.buckets)


def _selected(xlate: Xlate, group: GroupMod, live: list[Bucket]) -> Sequence[Bucket]:
    weighted = [bucket for bucket in live if bucket.weight > 0]
    was_hashed, xlate.hashed = xlate.hashed, False
    if len(weighted) < 2:
        return weighted
    if _by_dp_hash(group):
        chosen, mask = choose(tuple(bucket.weight for bucket in weighted), xlate.flow[slot.DP_HASH])
        consult(xlate, slot.DP_HASH, mask)
        return [weighted[chosen]]
    if was_hashed and (drawn := [bucket for bucket in weighted if bucket.bucket_id == peek(xlate, slot.DP_HASH) - 1]):
        return drawn
    seed = group.selection_param
    basis = fields_hash(xlate, group.selection_fields, seed) if group.selection_fields else connection_hash(xlate, seed)
    return [max(weighted, key=lambda bucket: score(basis, bucket.bucket_id or 0, bucket.weight))]


def live_member(xlate: Xlate, action: Bundle) -> int:
    """The port chosen by a `bundle` action; NONE if no member is live."""
    if action.algorithm == "active_backup":
        for number in action.members:
            if _is_up(xlate, number):
                return number
        return ports.NONE
    live = [number for number in action.members if _is_up(xlate, number)]
    if not live:
        return ports.NONE
    if action.fields == DP_HASH:
        chosen, mask = choose((1,) * len(live), xlate.flow[slot.DP_HASH])
        consult(xlate, slot.DP_HASH, mask)
        return live[chosen]
    basis = named_hash(xlate, action.fields, action.basis)
    return max(live, key=lambda number: score(basis, number))


def _is_up(xlate: Xlate, number: int) -> bool:
    depend(xlate, port_of(xlate.bridge, number))
    return number in xlate.bridge.ports and xlate.bridge.ports[number].is_live
