"""Compares the frame of an upcall with its flow key.

The kernel makes the key first, and then finishes the frame's checksum and segmentation as the sender has asked. So a
sender can have a port overwritten by a checksum, and the frame then has other headers than its key.
"""

from __future__ import annotations

from pyovn.packet import slot
from pyovn.packet.flow import IGMP, PacketFields
from pyovn.packet.offload import UNREPEATED_FLAGS, is_data_segment

_IN_KEY = slice(slot.ETH_SRC, slot.ND_RESERVED)
"""The header fields that the kernel's key has."""


def same_headers(of_key: PacketFields, of_frame: PacketFields) -> bool:
    """Whether the fields of a key describe a frame, or the ordinary long frame from which it was cut."""
    if of_key[_IN_KEY] == of_frame[_IN_KEY]:
        return True

    expected = of_frame.copy()
    if of_frame[slot.NW_PROTO] == IGMP:
        # The kernel does not read IGMP's type and code.
        expected[slot.TP_SRC] = 0
        expected[slot.TP_DST] = 0
    if is_data_segment(of_key[slot.TCP_FLAGS]):
        expected[slot.TCP_FLAGS] |= of_key[slot.TCP_FLAGS] & UNREPEATED_FLAGS
    return of_key[_IN_KEY] == expected[_IN_KEY]
