"""Encodes the OpenFlow groups and meters to which flows refer by number."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.controller.facts import Allocators
from pyovn.core.value import replace
from pyovn.openflow import ports
from pyovn.openflow.fields import FIELDS
from pyovn.openflow.message import Band, Bucket, GroupCommand, GroupMod, GroupType, MeterCommand, MeterFlag, MeterMod
from pyovn.openflow.messages.groups import BUCKET_LAST
from pyovn.query import Engine, each
from pyovn.schemas import sb

DROP = 1
MAX_BUCKETS = 256
"""The maximum number of buckets per message, because an OpenFlow message is limited to 64 KB."""


def group_mod(allocators: Allocators, number: int) -> GroupMod:
    """The message that adds a select group."""
    spec = allocators.groups.things[number]
    buckets = tuple(
        Bucket(
            bucket.actions,
            bucket.weight,
            bucket.bucket_id,
            ports.NONE if bucket.watch_port is None else bucket.watch_port,
        )
        for bucket in spec.buckets
    )
    named = {FIELDS[name] for name in spec.hash_fields.split(",") if name in FIELDS}
    fields = tuple((field, field.full) for field in sorted(named, key=lambda field: (field.slot, field.name)))
    method = "hash" if fields else "dp_hash"
    return GroupMod(
        GroupCommand.ADD, number, GroupType.SELECT, buckets, selection_method=method, selection_fields=fields
    )


def in_parts(group: GroupMod) -> Iterator[GroupMod]:
    """Split a group mod into messages of at most `MAX_BUCKETS` buckets."""
    yield replace(group, buckets=group.buckets[:MAX_BUCKETS])
    for at in range(MAX_BUCKETS, len(group.buckets), MAX_BUCKETS):
        yield GroupMod(
            GroupCommand.INSERT_BUCKET, group.group_id, group.type, group.buckets[at : at + MAX_BUCKETS], BUCKET_LAST
        )


def meter_mod(db: Engine, allocators: Allocators, number: int) -> MeterMod:
    """The message that adds a meter: a southbound Meter by name, or one that a flow defines (`__string: TEXT`)."""
    name = allocators.meters.things[number]
    if name.startswith(STRING):
        return _from_text(name.removeprefix(STRING), number)
    rows = [rows for ref in db.find(sb.Meter, "name", name) for rows in _settings_of(db, ref)] or [
        MeterSettings(name, "pktps", ())
    ]
    flags = (MeterFlag.KBPS if rows[0].unit == "kbps" else MeterFlag.PKTPS) | MeterFlag.STATS
    if any(burst for _, burst in rows[0].bands):
        flags |= MeterFlag.BURST
    return MeterMod(MeterCommand.ADD, number, flags, tuple(Band(rate, burst, DROP) for rate, burst in rows[0].bands))


class MeterSettings(NamedTuple):
    """The settings of a Meter row that an OpenFlow meter needs: the unit, and each band's rate and burst size."""

    name: str
    unit: str
    bands: tuple[tuple[int, int], ...]


def _settings_of(db: Engine, ref: str) -> Iterator[MeterSettings]:
    row = db.get(sb.Meter, ref)
    if row:
        bands = (db.get(sb.MeterBand, band) for band in row.bands)
        yield MeterSettings(row.name, row.unit, tuple((band.rate, band.burst_size) for band in bands if band))


METERS = each((sb.Meter, _settings_of))
"""The settings of all southbound meters. A change is sent to ovs-vswitchd if a flow uses the meter."""

STRING = "__string: "


def _from_text(text: str, number: int) -> MeterMod:
    """Parse `kbps burst stats bands=type=drop rate=N burst_size=N`."""
    settings = dict(part.partition("=")[::2] for part in text.replace("bands=", "").split())
    rate, burst = (int(settings.get(key, "0") or 0) for key in ("rate", "burst_size"))
    flags = (
        (MeterFlag.KBPS if "kbps" in settings else MeterFlag.PKTPS)
        | MeterFlag.STATS
        | (MeterFlag.BURST if burst else MeterFlag(0))
    )
    return MeterMod(MeterCommand.ADD, number, flags, (Band(rate, burst, DROP),))
