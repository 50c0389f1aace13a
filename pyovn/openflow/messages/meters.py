"""Meters (OpenFlow 1.3 and later)."""

from __future__ import annotations

from pyovn.core.value import IntEnum, IntFlag, Value
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.message_registry import Message, WireForm, declare
from pyovn.openflow.text.message_text import format_bits, format_duration
from pyovn.openflow.wire.layout import Derived, WireLayout, entries, one_of, rows

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.openflow.message_registry import Printing
    from pyovn.openflow.wire.layout import Members

ALL_METERS = 0xFFFFFFFF
METER_NAMES = {0xFFFFFFFD: "slowpath", 0xFFFFFFFE: "controller", ALL_METERS: "all"}
METER_FLAGS = ("kbps", "pktps", "burst", "stats")
BAND_TYPES = ("", "drop", "dscp_remark")
DROP_BAND = 1
REMARK_BAND = 2


class MeterCommand(IntEnum):
    ADD = 0
    MODIFY = 1
    DELETE = 2


class MeterFlag(IntFlag):
    """Flags of a meter, including its unit."""

    KBPS = 1
    PKTPS = 2
    BURST = 4
    STATS = 8


class Band(Value, frozen=True):
    """A band of a meter.

    Packets above `rate` are dropped (`kind` 1) or get a higher DSCP drop precedence (`kind` 2).
    """

    rate: int
    burst: int = 0
    kind: int = 1
    prec_level: int = 0


class MeterMod(Message, frozen=True):
    """Add, modify or delete a meter."""

    command: MeterCommand
    meter_id: int
    flags: int = MeterFlag.KBPS
    bands: tuple[Band, ...] = ()


class MeterConfigRequest(Message, frozen=True):
    """A request for the flags and bands of one meter or of all meters."""

    meter_id: int = 0xFFFFFFFF


class MeterConfig(Value, frozen=True):
    meter_id: int
    flags: int
    bands: tuple[Band, ...] = ()


class MeterConfigReply(Message, frozen=True):
    meters: tuple[MeterConfig, ...] = ()
    more: bool = False


class MeterStatsRequest(Message, frozen=True):
    """A request for meters' statistics."""

    meter_id: int = 0xFFFFFFFF


class MeterStats(Value, frozen=True):
    """The statistics of a meter. `bands` has (packets, bytes) for each band."""

    meter_id: int
    flows: int = 0
    packets: int = 0
    bytes: int = 0
    duration_s: int = 0
    duration_ns: int = 0
    bands: tuple[tuple[int, int], ...] = ()


class MeterStatsReply(Message, frozen=True):
    meters: tuple[MeterStats, ...] = ()
    more: bool = False


class MeterFeaturesRequest(Message, frozen=True):
    """A request for the switch's meter limits and band types."""


class MeterFeaturesReply(Message, frozen=True):
    """The switch's meter limits.

    `band_types` and `capabilities` are bitmaps of the supported band types and `MeterFlag`s.
    """

    max_meters: int = 0
    band_types: int = 0
    capabilities: int = 0
    max_bands: int = 0
    max_color: int = 0


def _check_band(members: Members, version: int) -> None:
    if members["kind"] not in (DROP_BAND, REMARK_BAND):
        raise OpenFlowError(Fault.OFPMMFC_BAD_BAND, f"unknown meter band type {members['kind']}")


def _check_unit(members: Members, version: int) -> None:
    if (
        members["flags"] & MeterFlag.KBPS
        and members["flags"] & MeterFlag.PKTPS
        and members["command"] is not MeterCommand.DELETE
    ):
        raise OpenFlowError(Fault.OFPMMFC_BAD_FLAGS, "a meter cannot have both the kbps and the pktps flag")


def _id(meter_id: int) -> str:
    return METER_NAMES.get(meter_id, str(meter_id))


def _meter(meter: MeterConfig | MeterMod) -> str:
    flags = format_bits(meter.flags, METER_FLAGS).replace("0x", "flags:0x") + " " if meter.flags else ""
    text = f"meter={_id(meter.meter_id)} {flags}bands=\n"
    for band in meter.bands:
        burst = f" burst_size={band.burst}" if meter.flags & MeterFlag.BURST else ""
        level = f" prec_level={band.prec_level}" if band.kind == REMARK_BAND else ""
        text += f"type={BAND_TYPES[band.kind]} rate={band.rate}{burst}{level}\n"
    return text


def format_meter_mod(m: MeterMod, how: Printing) -> str:
    """Format the body of a meter modification."""
    return f" {m.command.name[:3]} {_meter(m)}"


def _stats(s: MeterStats) -> str:
    text = f"\nmeter:{_id(s.meter_id)} flow_count:{s.flows} packet_in_count:{s.packets} byte_in_count:{s.bytes} "
    text += f"duration:{format_duration(s.duration_s, s.duration_ns)} bands:\n"
    return text + "".join(
        f"{n}: packet_count:{packets} byte_count:{size}\n" for n, (packets, size) in enumerate(s.bands)
    )


def _features(m: MeterFeaturesReply, how: Printing) -> str:
    return (
        f"\nmax_meter:{m.max_meters} max_bands:{m.max_bands} max_color:{m.max_color}\n"
        f"band_types: {format_bits(m.band_types, BAND_TYPES)}\ncapabilities: {format_bits(m.capabilities, METER_FLAGS)}"
    )


_BANDS = entries("bands", WireLayout(Band, "kind:H length:H rate:I burst:I prec_level:B 3x", Derived(_check_band)))
_COMMAND = one_of(MeterCommand, Fault.OFPMMFC_BAD_COMMAND)
_STATS = WireLayout(
    MeterStats, "meter_id:I length:H 6x flows:I packets:Q bytes:Q duration_s:I duration_ns:I", rows("bands", "QQ")
)
declare(
    MeterMod,
    format_meter_mod,
    WireForm(
        "OFPT_METER_MOD", "1.3+", 29, "command:H flags:H meter_id:I", Derived(_check_unit), _BANDS, command=_COMMAND
    ),
)
declare(
    MeterStatsRequest,
    lambda m, how: f" meter={_id(m.meter_id)}",
    WireForm("OFPST_METER request", "1.3+", 9, "meter_id:I 4x"),
)
declare(
    MeterStatsReply,
    lambda m, how: "".join(map(_stats, m.meters)),
    WireForm("OFPST_METER reply", "1.3+", 9, entries("meters", _STATS)),
)
declare(
    MeterConfigRequest,
    lambda m, how: f" meter={_id(m.meter_id)}",
    WireForm("OFPST_METER_CONFIG request", "1.3+", 10, "meter_id:I 4x"),
)
declare(
    MeterConfigReply,
    lambda m, how: "".join(f"\n{_meter(meter)}" for meter in m.meters),
    WireForm(
        "OFPST_METER_CONFIG reply",
        "1.3+",
        10,
        entries("meters", WireLayout(MeterConfig, "length:H flags:H meter_id:I", _BANDS)),
    ),
)
declare(MeterFeaturesRequest, None, WireForm("OFPST_METER_FEATURES request", "1.3+", 11))
declare(
    MeterFeaturesReply,
    _features,
    WireForm(
        "OFPST_METER_FEATURES reply", "1.3+", 11, "max_meters:I band_types:I capabilities:I max_bands:B max_color:B 2x"
    ),
)
