"""Compares a VM's MAC address with those of its logical port, for `pyovn why` and `pyovn doctor`."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from pyovn.diagnostics.network.addresses import macs_in
from pyovn.diagnostics.network.words import nbctl
from pyovn.packet.address import format_mac, parse_mac


def mac_mismatch(port: str, addresses: tuple[str, ...], security: Sequence[str], mac: int | None) -> tuple[str, str] | None:
    """A sentence and the command that changes the port, if `mac` is in neither its `addresses` nor its `port_security`."""
    # An entry without a MAC address, such as `unknown` or `dynamic`, may stand for any.
    if not mac or not addresses or not all(macs_in((entry,)) for entry in addresses):
        return None
    if mac in (*macs_in(addresses), *(parse_mac(word) for entry in security for word in entry.split())):
        return None
    old, new = macs_in(addresses)[0], format_mac(mac)
    also = ("--", "lsp-set-port-security", port, *_with_mac(security, old, new)) if security else ()
    fix = nbctl("lsp-set-addresses", port, *_with_mac(addresses, old, new), *also)
    return f"{port} has the MAC address {format_mac(old)}, but its VM has {new}", fix


def _with_mac(entries: Iterable[str], old: int, new: str) -> list[str]:
    return [" ".join(new if parse_mac(word) == old else word for word in entry.split()) for entry in entries]
