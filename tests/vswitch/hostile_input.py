"""Damaged input from devices, and flows that take a packet through many parts of the switch."""

from __future__ import annotations

import random

from pyovn.packet.offload import HEADER_SIZE
from tests.packet.frames import FRAMES
from tests.vswitch.board import tcp, udp

LONG = [tcp("10.0.0.1", "10.0.0.2", 5, 80, 0x18) + bytes(3000), udp("10.0.0.1", "10.0.0.2", 5, 80, bytes(3000))]
TAGGED = [frame[:12] + b"\x81\0\0\5" + frame[12:] for frame in FRAMES]
HANDLING = (
    "table=0,priority=1 actions=output:2",
    "table=0,priority=10,ip actions=ct(table=1,zone=5)",
    "table=0,priority=9,ipv6 actions=ct(table=1,zone=6,nat)",
    "table=1,priority=1,ct_state=+new+trk,ip actions=ct(commit,zone=5,nat(src=192.0.2.1)),output:2",
    "table=1,priority=0 actions=dec_ttl,mod_vlan_vid:5,output:2",
    "table=0,priority=20,arp actions=move:NXM_OF_ETH_SRC[]->NXM_OF_ETH_DST[],set_field:2->arp_op,in_port",
    "table=0,priority=20,udp,tp_dst=67 actions=controller(userdata=00.01.02)",
    "table=0,priority=20,icmp6 actions=set_field:0x40->nw_tos,dec_ttl,set_field:fe80::1->ipv6_src,output:2,in_port",
    "table=0,priority=19,tcp actions=set_field:5->tcp_dst,set_field:10.0.0.3->nw_dst,resubmit(,1)",
)


def spoiled(chance: random.Random) -> bytes:
    """Random device input: a virtio-net header followed by a frame, both possibly corrupted."""
    header = bytearray(HEADER_SIZE)
    if chance.random() < 0.7:
        sizes = [chance.choice((0, 1, 8, 20, 536, 1448, 0xFFFF)).to_bytes(2, "little") for _ in range(2)]
        places = [chance.choice((0, 6, 14, 16, 34, 38, 54, 200, 0xFFFF)).to_bytes(2, "little") for _ in range(2)]
        header[:] = bytes((chance.randrange(4), chance.choice((0, 1, 3, 4, 5, 0x81, 0xFF)))) + b"".join(sizes + places)
    frame = bytearray(chance.choice(chance.choice((FRAMES, TAGGED, LONG))))
    for _ in range(chance.randrange(4)):
        frame[chance.randrange(min(len(frame), 80))] = chance.choice(
            (0, 1, 0x45, 0x60, 0x80, 0xFF, chance.randrange(256))
        )
    if chance.random() < 0.3:
        del frame[chance.randrange(len(frame) + 1) :]
    return bytes(header + frame)
