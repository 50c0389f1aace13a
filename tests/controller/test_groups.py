"""Tests the OpenFlow messages that define groups and meters."""

from __future__ import annotations

import pytest

from pyovn.controller.facts import Allocators
from pyovn.controller.lflow.groups import group_mod, meter_mod
from pyovn.controller.lflow.numbers import number_of
from pyovn.controller.rule import resubmit
from pyovn.logical.actions.environment import Bucket, GroupSpec
from pyovn.openflow.large_groups import in_parts
from pyovn.openflow.message import OF15, GroupCommand, MeterFlag
from pyovn.openflow.message_codec import decode, encode
from pyovn.schemas import sb
from tests.controller.rows import feed, host, uuid


def test_same_meter_name_gets_the_same_id() -> None:
    allocators = Allocators()
    assert [number_of(allocators.meters, name) for name in ("a", "b", "a")] == [1, 2, 1]
    assert allocators.meters.things == {1: "a", 2: "b"}


@pytest.mark.parametrize(
    ("hash_fields", "method", "terms"), [("", "dp_hash", 0), ("ip_src,tcp_dst,udp_dst,sctp_dst", "hash", 4)]
)
def test_select_group_has_the_expected_buckets(hash_fields: str, method: str, terms: int) -> None:
    allocators = Allocators()
    spec = GroupSpec((Bucket((resubmit(9),), 50, 3),), hash_fields)
    made = group_mod(allocators, number_of(allocators.groups, spec))
    assert (made.selection_method, len(made.selection_fields)) == (method, terms)
    assert [(bucket.actions, bucket.weight, bucket.bucket_id) for bucket in made.buckets] == [((resubmit(9),), 50, 3)]


def test_meter_gets_the_unit_and_bands_of_its_southbound_row() -> None:
    db = host()
    allocators = Allocators()
    feed(db, sb.MeterBand, uuid(0x31), rate=100, burst_size=20, action="drop")
    feed(db, sb.Meter, uuid(0x30), name="acl", unit="pktps", bands=(uuid(0x31),))
    made = meter_mod(db, allocators, number_of(allocators.meters, "acl"))
    assert made.flags == MeterFlag.PKTPS | MeterFlag.BURST | MeterFlag.STATS
    assert [(band.rate, band.burst) for band in made.bands] == [(100, 20)]


def test_meter_gets_the_rate_and_burst_of_a_set_meter_action() -> None:
    db = host()
    allocators = Allocators()
    made = meter_mod(
        db, allocators, number_of(allocators.meters, "__string: kbps burst stats bands=type=drop rate=7 burst_size=3")
    )
    assert made.flags == MeterFlag.KBPS | MeterFlag.BURST | MeterFlag.STATS
    assert [(band.rate, band.burst) for band in made.bands] == [(7, 3)]


def test_large_group_is_sent_as_an_add_followed_by_insert_bucket_messages() -> None:
    allocators = Allocators()
    buckets = tuple(Bucket(bucket_id=number, weight=100, actions=(resubmit(9),) * 8) for number in range(1000))
    group = group_mod(allocators, number_of(allocators.groups, GroupSpec(buckets=buckets, hash_fields="")))
    parts = [decode(encode(part, OF15, 1))[2] for part in in_parts(group)]
    assert [part.command for part in parts] == [
        GroupCommand.ADD,
        GroupCommand.INSERT_BUCKET,
        GroupCommand.INSERT_BUCKET,
    ]
    assert [bucket.bucket_id for part in parts for bucket in part.buckets] == list(range(1000))
