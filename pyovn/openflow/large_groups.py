"""Handles groups that do not fit into one OpenFlow message, such as that of a VIP with 1,000 backends."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from pyovn.core.value import replace
from pyovn.openflow.messages.groups import BUCKET_LAST, GroupCommand, GroupDescRequest, GroupMod, GroupStats

MAX_BUCKETS = 400
"""This many of OVN's largest buckets fit into a message."""


def in_parts(group: GroupMod) -> Iterator[GroupMod]:
    """Split a group mod into messages of at most `MAX_BUCKETS` buckets."""
    yield replace(group, buckets=group.buckets[:MAX_BUCKETS])
    for at in range(MAX_BUCKETS, len(group.buckets), MAX_BUCKETS):
        buckets = group.buckets[at : at + MAX_BUCKETS]
        yield GroupMod(GroupCommand.INSERT_BUCKET, group.group_id, group.type, buckets, BUCKET_LAST)


def safe_description_requests(groups: Iterable[GroupStats]) -> list[GroupDescRequest]:
    """The requests for those groups whose descriptions fit into a message.

    Upstream's ovs-vswitchd aborts if it has to describe a larger one.
    """
    return [GroupDescRequest(group.group_id) for group in groups if len(group.buckets) <= MAX_BUCKETS]
