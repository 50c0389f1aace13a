"""Encodes the OpenFlow groups and meters to which flows refer by number."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.controller.facts import Allocators
from pyovn.openflow import ports
from pyovn.openflow.fields import FIELDS
from pyovn.openflow.message import Band, Bucket, GroupCommand, GroupMod, GroupType, MeterCommand, MeterFlag, MeterMod
from pyovn.query import Engine, each
from pyovn.schemas import sb

DROP = 1


def largest_group(allocators: Allocators) -> int:
    """The number of buckets in the largest group."""
    return max((len(spec.buckets) for spec in allocators.groups.things.values()), default=0)


def group_mod(allocators: Allocators, number: int) -> GroupMod:
    """The message that adds a select group."""
    spec = allocators.groups.things[number]
    buckets = []
    for bucket in spec.buckets:
        watch_port = ports.NONE if bucket.watch_port is None else bucket.watch_port
        buckets.append(Bucket(bucket.actions, bucket.weight, bucket.bucket_id, watch_port))

    hash_fields = {FIELDS[name] for name in spec.hash_fields.split(",") if name in FIELDS}
    fields = tuple((field, field.full) for field in sorted(hash_fields, key=lambda field: (field.slot, field.name)))
    method = "hash" if fields else "dp_hash"
    return GroupMod(
        GroupCommand.ADD, number, GroupType.SELECT, tuple(buckets), selection_method=method, selection_fields=fields
    )


def meter_mod(db: Engine, allocators: Allocators, number: int) -> MeterMod:
    """The message that adds a meter: a southbound Meter by name, or one that a flow defines (`__string: TEXT`)."""
    name = allocators.meters.things[number]
    if name.startswith(STRING):
        settings = _parse_settings(name)
    else:
        rows = [row for ref in db.find(sb.Meter, "name", name) for row in _settings_of(db, ref)]
        settings = rows[0] if rows else MeterSettings(name, "pktps", ())

    unit = MeterFlag.KBPS if settings.unit == "kbps" else MeterFlag.PKTPS
    flags = unit | MeterFlag.STATS
    if any(burst for _, burst in settings.bands):
        flags |= MeterFlag.BURST
    bands = tuple(Band(rate, burst, DROP) for rate, burst in settings.bands)
    return MeterMod(MeterCommand.ADD, number, flags, bands)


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


def _parse_settings(name: str) -> MeterSettings:
    """Parse `__string: kbps burst stats bands=type=drop rate=N burst_size=N`."""
    values = {}
    for word in name.removeprefix(STRING).replace("bands=", "").split():
        key, _, value = word.partition("=")
        values[key] = value
    unit = "kbps" if "kbps" in values else "pktps"
    rate = int(values.get("rate") or 0)
    burst = int(values.get("burst_size") or 0)
    return MeterSettings(name, unit, ((rate, burst),))
