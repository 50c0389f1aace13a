"""The kernel's meters. Each is created on first use, and deleted when no flow or recent packet uses it."""

from __future__ import annotations

import math
import struct
from collections.abc import Container
from contextlib import suppress
from dataclasses import dataclass
from itertools import count, filterfalse

from pyovn.openflow.message import MeterFlag
from pyovn.runtime.linux.netlink import attribute, attributes
from pyovn.vswitch.datapath.module import uapi
from pyovn.vswitch.datapath.module.actions import Unsupported
from pyovn.vswitch.datapath.module.encoding import u32
from pyovn.vswitch.datapath.module.families import Families, parsed
from pyovn.vswitch.datapath.module.uapi import BandAttr, MeterAttr
from pyovn.vswitch.model.meters import Bucket, MeterState

_STATS = struct.Struct("=QQ")
MIN_BURST_MS = 2
"""The kernel adds tokens for whole milliseconds, and for at most as many as the bucket holds. So it would never refill
a bucket that holds less than one. The second leaves room for the tokens that were too few for a packet.
"""
MAX_BURST = 0xFFFFFFFF // 1000
"""The kernel computes a refill in 32 bits, in thousandths of a kilobit or packet."""
MAX_RATE = MAX_BURST * 1000 // MIN_BURST_MS


@dataclass(slots=True)
class _Meter:
    number: int
    last_counts: list[tuple[int, int]]
    """The packets and bytes of the meter and of each band when they were last read."""
    is_fresh: bool = True
    """Whether an action has used the meter since the last call of `count`."""


class Meters:
    """Maps OpenFlow meters to the meters of the kernel's datapath."""

    def __init__(self, families: Families) -> None:
        self._families = families
        self._meters: dict[MeterState, _Meter] = {}
        self.taken: set[int] = set()
        """The meter ids in use, including those in flows of a previous process."""

    def id_of(self, meter: MeterState) -> int:
        """The kernel's id of a meter, which is created if necessary. Raises `Unsupported` if the kernel refuses it."""
        if meter not in self._meters:
            number = next(filterfalse(self.taken.__contains__, count()))
            bands = b"".join(map(_band, meter.drop_buckets))
            unit = b"" if meter.flags & MeterFlag.PKTPS else attribute(MeterAttr.KBPS, b"")
            try:
                self._request(
                    uapi.METER_CMD_SET,
                    number,
                    unit + attribute(MeterAttr.CLEAR, b"") + attribute(MeterAttr.BANDS, bands),
                )
            except OSError:
                raise Unsupported from None
            self._meters[meter] = _Meter(number, [(0, 0)] * (1 + len(meter.drop_buckets)))
            self.taken.add(number)
        self._meters[meter].is_fresh = True
        return self._meters[meter].number

    def count(self, used: Container[MeterState]) -> None:
        """Add the kernel's counters to the OpenFlow meters.

        Delete each kernel meter that is not in `used` and has been idle since the last call.
        """
        for meter, ours in list(self._meters.items()):
            with suppress(OSError):
                found = parsed(self._request(uapi.METER_CMD_GET, ours.number))
                bands = (dict(attributes(band))[BandAttr.STATS] for _, band in attributes(found[MeterAttr.BANDS]))
                before, ours.last_counts = (
                    ours.last_counts,
                    [_STATS.unpack(stats) for stats in (found[MeterAttr.STATS], *bands)],
                )
                counters: list[MeterState | Bucket] = [meter, *meter.drop_buckets]
                for counted, old, new in zip(counters, before, ours.last_counts):
                    counted.packets += new[0] - old[0]
                    counted.bytes += new[1] - old[1]
            if not ours.is_fresh and meter not in used:
                self.delete(self._meters.pop(meter).number)
            ours.is_fresh = False

    def delete(self, number: int) -> None:
        self.taken.discard(number)
        with suppress(OSError):
            self._request(uapi.METER_CMD_DEL, number)

    def _request(self, command: int, number: int, rest: bytes = b"") -> bytes:
        return self._families.request(self._families.meter, command, u32(MeterAttr.ID, number) + rest)

    def __bool__(self) -> bool:
        return bool(self._meters)


def _band(bucket: Bucket) -> bytes:
    """Encode a drop band, with the nearest rate and burst at which the kernel's arithmetic works."""
    rate = min(bucket.band.rate, MAX_RATE)
    min_burst = math.ceil(rate * MIN_BURST_MS / 1000)
    burst = min(max(int(bucket.capacity), min_burst), MAX_BURST)
    kind = u32(BandAttr.TYPE, uapi.METER_BAND_TYPE_DROP)
    return attribute(0, kind + u32(BandAttr.RATE, rate) + u32(BandAttr.BURST, burst))
