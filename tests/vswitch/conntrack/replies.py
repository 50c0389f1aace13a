"""Builds a server's reply to a frame that has passed NAT."""

from __future__ import annotations

from pyovn.packet import slot
from pyovn.packet.flow import parse_flow
from tests.vswitch.conntrack.frames import ADDRESS, ECHO_REPLY, HEADER, icmp, tcp, udp

L3 = 14


def answer(family: int, out: bytes) -> bytes:
    """The server's reply to the frame `out`, as the server received it."""
    flow = parse_flow(out)
    payload = out[L3 + HEADER[family] :]
    size = ADDRESS[family]
    client = out[L3 + HEADER[family] - size - 1]
    server = out[L3 + HEADER[family] - 1]
    ports = flow[slot.TP_DST], flow[slot.TP_SRC]
    if flow[slot.NW_PROTO] == 17:
        return udp(family, server, client, *ports)
    if flow[slot.NW_PROTO] == 6:
        return tcp(family, server, client, ports, 0x12)
    return icmp(family, server, client, (ECHO_REPLY[family], 0), payload[4:])
