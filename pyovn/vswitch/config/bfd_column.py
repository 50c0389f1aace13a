"""Parses an interface's `bfd` column (ovs-vswitchd.conf.db(5))."""

from __future__ import annotations

from collections.abc import Mapping
from ipaddress import AddressValueError, IPv4Address

from pyovn.core.number import whole_number
from pyovn.packet.bfd_session import MAX_MULTIPLIER
from pyovn.packet.ethernet import mac_from_text
from pyovn.schemas.vswitch_settings import BFDConfig
from pyovn.vswitch.model.bfd_monitor import DESTINATION_IP, DESTINATION_MAC, SOURCE_IP, Config


def read_config(bfd_column: Mapping[str, str]) -> Config | None:
    """Parse an interface's `bfd` column; None unless BFD is enabled. Invalid values are ignored."""
    if bfd_column.get("enable") != "true":
        return None

    def milliseconds(key: str, default: int) -> int:
        return 1000 * max(1, whole_number(bfd_column.get(key, ""), default))

    min_rx = milliseconds(BFDConfig.min_rx, 1000)
    decay = 1000 * whole_number(bfd_column.get(BFDConfig.decay_min_rx, ""), 0)
    multiplier = whole_number(bfd_column.get("mult", ""), 3)
    return Config(
        milliseconds(BFDConfig.min_tx, 100),
        min_rx,
        decay if decay >= min_rx else 0,
        multiplier if 0 < multiplier <= MAX_MULTIPLIER else 3,
        BFDConfig.cpath_down(bfd_column),
        BFDConfig.forwarding_if_rx(bfd_column),
        BFDConfig.check_tnl_key(bfd_column),
        _mac(bfd_column, BFDConfig.bfd_local_src_mac, 0),
        _mac(bfd_column, BFDConfig.bfd_local_dst_mac, DESTINATION_MAC),
        _mac(bfd_column, BFDConfig.bfd_remote_dst_mac, 0),
        _ip(bfd_column, BFDConfig.bfd_src_ip, SOURCE_IP),
        _ip(bfd_column, BFDConfig.bfd_dst_ip, DESTINATION_IP),
        bfd_column.get("oam") == "true",
    )


def _mac(column: Mapping[str, str], key: str, default: int) -> int:
    try:
        return mac_from_text(column[key]) or default
    except KeyError, ValueError:
        return default


def _ip(column: Mapping[str, str], key: str, default: int) -> int:
    try:
        return int(IPv4Address(column[key]))
    except KeyError, AddressValueError:
        return default
