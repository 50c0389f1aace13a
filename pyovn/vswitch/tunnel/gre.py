"""GRE (RFC 2784, RFC 2890) and ERSPAN, which adds a header between GRE and a mirrored frame."""

from __future__ import annotations

import logging
from collections.abc import Mapping
from typing import NamedTuple

from pyovn.packet.checksum import checksum
from pyovn.packet.malformed import Malformed
from pyovn.schemas.vswitch_settings import InterfaceOptions

log = logging.getLogger("netdev_vport")

TRANSPARENT_ETHERNET = 0x6558
ERSPAN = {1: 0x88BE, 2: 0x22EB}
"""The GRE protocol types of ERSPAN versions (types II and III)."""
_SUMMED = 0x8000
_KEYED = 0x2000
_NUMBERED = 0x1000
MAX_SESSION = 0x3FF
"""The largest ERSPAN session id (ten bits)."""


class GreConfig(NamedTuple):
    """The header configuration of a tunnel port (`Interface.options`)."""

    keyed: bool = False
    numbered: bool = False
    """Whether packets have sequence numbers."""
    summed: bool = False
    version: int = 0
    """The ERSPAN version; 0: plain GRE."""
    mark: int = 0
    """The ERSPAN index, for example of the mirrored port."""
    direction: int = 0
    hardware: int = 0


class Carried(NamedTuple):
    """The contents of a GRE packet: its key or ERSPAN session id, the inner frame, and the ERSPAN version (0 for plain
    GRE).
    """

    key: int
    frame: bytes
    version: int


def gre_config(kind: str, options: Mapping[str, str]) -> GreConfig:
    """Parse the GRE and ERSPAN options of an interface of type `kind`. Values out of range are logged and ignored.

    OpenFlow flows cannot set the ERSPAN fields here, so an ERSPAN option with the value `flow` is 0.
    """
    if "erspan" not in kind:
        keyed = InterfaceOptions.key in options or InterfaceOptions.out_key in options
        return GreConfig(keyed, InterfaceOptions.seq(options), InterfaceOptions.csum(options))
    return GreConfig(
        version=_option(options, InterfaceOptions.erspan_ver, 10, range(1, 3), 1),
        mark=_option(options, InterfaceOptions.erspan_idx, 16, range(1 << 20), 0),
        direction=_option(options, InterfaceOptions.erspan_dir, 10, range(2), 0),
        hardware=_option(options, InterfaceOptions.erspan_hwid, 16, range(1 << 6), 0),
    )


def _option(options: Mapping[str, str], key: str, base: int, allowed: range, default: int) -> int:
    text = options.get(key)
    try:
        number = default if text is None or (text == "flow" and not default) else int(text, base)
    except ValueError:
        number = -1
    if number in allowed:
        return number
    log.warning("invalid %s: %s", key, text)
    return default


def encode(config: GreConfig, key: int, frame: bytes, number: int, now: float) -> bytes | None:
    """Encapsulate a frame in GRE, with sequence number `number`.

    Returns None if the key is too large for an ERSPAN session id.
    """
    if config.version:
        if key > MAX_SESSION:
            return None
        return _head(_NUMBERED, ERSPAN[config.version]) + number.to_bytes(4, "big") + _span(config, key, now) + frame
    flags = _SUMMED * config.summed | _KEYED * config.keyed | _NUMBERED * config.numbered
    rest = (
        (key.to_bytes(4, "big") if config.keyed else b"")
        + (number.to_bytes(4, "big") if config.numbered else b"")
        + frame
    )
    head = _head(flags, TRANSPARENT_ETHERNET)
    return (
        head + checksum(head + bytes(4) + rest).to_bytes(2, "big") + bytes(2) + rest if config.summed else head + rest
    )


def _head(flags: int, protocol: int) -> bytes:
    return flags.to_bytes(2, "big") + protocol.to_bytes(2, "big")


def _span(config: GreConfig, session: int, now: float) -> bytes:
    """The ERSPAN header; version 2 has a time stamp in units of 100 µs."""
    head = (config.version << 28 | session).to_bytes(4, "big")
    if config.version == 1:
        return head + config.mark.to_bytes(4, "big")
    clock = int(now * 10_000) & 0xFFFFFFFF
    return head + clock.to_bytes(4, "big") + (config.hardware << 4 | config.direction << 3).to_bytes(4, "big")


def decode(payload: bytes) -> Carried:
    """Parse a GRE packet.

    Raises `Malformed` if it is truncated, has a wrong checksum, or is neither Ethernet nor ERSPAN.
    """
    if len(payload) < 4:
        raise Malformed("GRE", "the packet is too short for a header")
    flags = int.from_bytes(payload[:2], "big")
    protocol = int.from_bytes(payload[2:4], "big")
    if flags & ~(_SUMMED | _KEYED | _NUMBERED):
        raise Malformed("GRE", f"flags 0x{flags:04x} are unknown")
    if flags & _SUMMED and checksum(payload):
        raise Malformed("GRE", "wrong checksum")
    at = 8 if flags & _SUMMED else 4
    key = int.from_bytes(payload[at : at + 4], "big") if flags & _KEYED else 0
    at += 4 * bool(flags & _KEYED) + 4 * bool(flags & _NUMBERED)
    if protocol == TRANSPARENT_ETHERNET:
        return Carried(key, payload[at:], 0)
    version = payload[at] >> 4 if at < len(payload) else 0
    if ERSPAN.get(version) != protocol:
        raise Malformed("GRE", f"protocol type 0x{protocol:04x} is unsupported, or does not match the ERSPAN version")
    end = at + (8 if version == 1 else 12)
    return Carried(int.from_bytes(payload[at + 2 : at + 4], "big") & MAX_SESSION, payload[end:], version)
