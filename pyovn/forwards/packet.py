"""Functions of `pyovn.packet` in earlier releases."""

from __future__ import annotations

from pyovn.packet.address import format_mac


def mac_text(mac: int) -> str:
    """`format_mac`, whose parameter has another name."""
    return format_mac(mac)
