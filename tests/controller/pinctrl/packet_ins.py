"""Builds the packet-in messages that ovn-controller's dispatcher gets."""

from __future__ import annotations

from pyovn.openflow.match import Match
from pyovn.openflow.message import PacketIn

METADATA = Match.of({"metadata": 3, "reg14": 1, "reg15": 1, "reg0": 0x0A000001})
OFFER = bytes.fromhex("0001de10000000630a00000b36040a000001")


def packet(
    opcode: int, frame: bytes, payload: bytes = b"", continuation: bytes = b"", metadata: Match = METADATA
) -> PacketIn:
    """A packet-in whose userdata has this opcode and payload."""
    return PacketIn(
        frame, metadata=metadata, userdata=opcode.to_bytes(4, "big") + bytes(4) + payload, continuation=continuation
    )
