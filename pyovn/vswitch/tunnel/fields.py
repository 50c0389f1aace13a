"""Writes the outer headers of a received tunnel packet to its fields."""

from __future__ import annotations

from collections.abc import Mapping

from pyovn.openflow.message import TlvMapping
from pyovn.packet import slot
from pyovn.packet.flow import PacketFields
from pyovn.vswitch.datapath.key_fields import big_endian
from pyovn.vswitch.datapath.packet import TunnelKey


def write_fields(flow: PacketFields, tunnel: TunnelKey) -> None:
    """Write everything but the options."""
    flow[slot.TUN_ID] = tunnel.key
    if tunnel.family == 4:
        flow[slot.TUN_SRC] = tunnel.remote
        flow[slot.TUN_DST] = tunnel.local
    else:
        flow[slot.TUN_IPV6_SRC] = tunnel.remote
        flow[slot.TUN_IPV6_DST] = tunnel.local
    flow[slot.TUN_FLAGS] = 1 if tunnel.oam else 0
    flow[slot.TUN_TOS] = tunnel.tos
    flow[slot.TUN_TTL] = tunnel.ttl


def write_options(
    flow: PacketFields, options: tuple[tuple[int, int, bytes], ...], mappings: Mapping[int, TlvMapping]
) -> bool:
    """Write Geneve options to a packet's `tun_metadata` fields. `mappings` is `Bridge.tlv`.

    Returns False if a critical option is unknown (RFC 8926, 3.5).
    """
    for option_class, option_type, data in options:
        mapping = _mapping_of(option_class, option_type, mappings)
        if mapping is None:
            if option_type & 0x80:
                return False
        elif mapping.length == len(data):
            flow[slot.TUN_METADATA0 + mapping.index] = big_endian(data, 0, len(data))
    return True


def _mapping_of(option_class: int, option_type: int, mappings: Mapping[int, TlvMapping]) -> TlvMapping | None:
    for mapping in mappings.values():
        if mapping.option_class == option_class and mapping.option_type == option_type:
            return mapping
    return None
