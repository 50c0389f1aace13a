"""Functions of `pyovn.packet` in earlier releases."""

from __future__ import annotations

from pyovn.packet.address import format_mac


def mac_text(mac: int) -> str:
    """The same as `format_mac`, with the parameter name of earlier releases."""
    return format_mac(mac)
