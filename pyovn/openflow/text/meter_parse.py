"""Parses meters in the syntax of `ovs-ofctl`: `meter=1,kbps,bands=type=drop,rate=1000`."""

from __future__ import annotations

from pyovn.core.value import replace
from pyovn.openflow.messages.meters import (
    BAND_TYPES,
    METER_FLAGS,
    METER_NAMES,
    REMARK_BAND,
    Band,
    MeterCommand,
    MeterFlag,
    MeterMod,
)
from pyovn.openflow.text.tokens import pairs, parse_number, require

_BAND_KEYS = {"rate": ("rate", 32), "burst_size": ("burst", 32), "prec_level": ("prec_level", 8)}
_LAST_METER = 0xFFFF0000


def parse_meter(text: str, command: MeterCommand = MeterCommand.ADD) -> MeterMod:
    """Parse a meter. The default unit is kbps. Raises ValueError, which names the invalid part."""
    is_whole = command is not MeterCommand.DELETE
    head, _, rest = text.partition("band") if is_whole else (text, "", "")
    require("=" in rest or not is_whole, "must specify bands")
    meter_id = flags = 0
    for key, value in pairs(head):
        if is_whole and key in METER_FLAGS:
            flags |= 1 << METER_FLAGS.index(key)
            continue
        require(value, f"field {key} missing value")
        require(key == "meter", f"unknown keyword {key}")
        meter_id = next((number for number, name in METER_NAMES.items() if name == value), 0) or parse_number(value)
        require(0 < meter_id <= _LAST_METER or value.isalpha(), "invalid value for meter")
    require(meter_id, "must specify 'meter'")
    if not is_whole:
        return MeterMod(command, meter_id, 0)
    return MeterMod(
        command,
        meter_id,
        flags if flags & MeterFlag.PKTPS else flags | MeterFlag.KBPS,
        _bands(rest.partition("=")[2], flags),
    )


def _bands(text: str, flags: int) -> tuple[Band, ...]:
    bands: list[Band] = []
    for key, value in pairs(text):
        require(value, f"field {key} missing value")
        if key == "type":
            require(value in BAND_TYPES, f"field type unknown value {value}")
            bands.append(Band(0, kind=BAND_TYPES.index(value)))
            continue
        require(bands, "band must start with the 'type' keyword")
        require(key in _BAND_KEYS, f"unknown keyword {key}")
        attribute, bits = _BAND_KEYS[key]
        bands[-1] = replace(bands[-1], **{attribute: parse_number(value, bits)})
    require(bands, "meter must have bands")
    for band in bands:
        require(band.prec_level or band.kind != REMARK_BAND, "'dscp_remark' band must have 'prec_level'")
        require(not band.prec_level or band.kind == REMARK_BAND, "Only 'dscp_remark' band may have 'prec_level'")
        require(band.rate, "band must have 'rate'")
        require(band.burst or not flags & MeterFlag.BURST, "band must have 'burst_size' when 'burst' flag is set")
        require(not band.burst or flags & MeterFlag.BURST, "band may have 'burst_size' only when 'burst' flag is set")
    return tuple(bands)
