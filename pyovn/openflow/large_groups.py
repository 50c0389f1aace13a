"""Handles groups that do not fit into one OpenFlow message, such as that of a VIP with 1,000 backends.

pyovn's switch describes such a group in several entries with the same id. Upstream's aborts if it has to describe it,
and also if it has to send the statistics of a group with more than `MAX_COUNTED_BUCKETS`.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from pyovn.core.value import replace
from pyovn.openflow.messages.groups import BUCKET_LAST, GroupCommand, GroupDesc, GroupDescRequest, GroupMod, GroupStats

MAX_BUCKETS = 400
"""This many of OVN's largest buckets fit into a message."""
MAX_COUNTED_BUCKETS = 4000
"""The counters of this many buckets fit into a message."""
MANUFACTURER = "pyovn"
"""The name by which pyovn's switch makes itself known in `DescReply`."""


def in_parts(group: GroupMod) -> Iterator[GroupMod]:
    """Split a group mod into messages of at most `MAX_BUCKETS` buckets."""
    yield replace(group, buckets=group.buckets[:MAX_BUCKETS])
    for at in range(MAX_BUCKETS, len(group.buckets), MAX_BUCKETS):
        buckets = group.buckets[at : at + MAX_BUCKETS]
        yield GroupMod(GroupCommand.INSERT_BUCKET, group.group_id, group.type, buckets, BUCKET_LAST)


def safe_description_requests(groups: Iterable[GroupStats]) -> list[GroupDescRequest]:
    """The requests for those groups whose descriptions fit into a message."""
    return [GroupDescRequest(group.group_id) for group in groups if len(group.buckets) <= MAX_BUCKETS]


def joined[Entry: (GroupDesc, GroupStats)](entries: Iterable[Entry]) -> list[Entry]:
    """One entry for each group, with the buckets of all its entries."""
    groups: dict[int, Entry] = {}
    for entry in entries:
        earlier = groups.get(entry.group_id)
        groups[entry.group_id] = replace(earlier, buckets=earlier.buckets + entry.buckets) if earlier else entry
    return list(groups.values())
