"""The part of the eBPF program that checks a frame's headers and makes its key. Unsuitable frames jump to "miss"."""

from __future__ import annotations

import sys

from pyovn.packet.flow import TCP, UDP
from pyovn.vswitch.conntrack.tcp import ACK
from pyovn.vswitch.fastpath.assembler import R1, R2, R3, R4, R6, R7, R8, R10, Assembler
from pyovn.vswitch.fastpath.entries import (
    KEY,
)
from pyovn.vswitch.fastpath.headers import FLAGS
from pyovn.vswitch.fastpath.skb import (
    FLAGS_AT,
    HEADER_LENGTH,
    KEY_AT,
    PULL,
    SKB,
    V4,
    Envelope,
    Family,
    frame_bounds,
    need,
    wire16,
)


def begin(code: Assembler, outer: int) -> None:
    """Clear the key, and make the headers readable (74 bytes for IPv6 and TCP, after those of a tunnel)."""
    code.do(R6, "=", R1)
    _linear_headers(code, 74 + outer)
    for at in range(0, KEY.size, 8):
        code.store_const(8, R10, KEY_AT + at, 0)


def tunnel_key(code: Assembler, envelope: Envelope) -> None:
    """The outer headers, or a jump to "other tunnel". Advances R7 to the inner frame."""
    family, header = envelope.family, envelope.family.transport + 8
    need(code, header + 4)
    code.load(R1, 2, R7, 12)
    code.jump("other tunnel", R1, "!=", wire16(family.eth_type))
    code.load(R1, 1, R7, family.protocol)
    code.jump("miss", R1, "!=", UDP)
    code.load(R1, 4, R7, header)
    code.jump("other tunnel", R1, "!=", int.from_bytes(envelope.start, sys.byteorder))
    # With a tag, the datagram is for another device of the host.
    code.load(R1, 4, R6, SKB["vlan_present"])
    code.jump("miss", R1, "!=", 0)
    need(code, envelope.size)
    (_plain_ipv4 if family is V4 else _plain_ipv6)(code, KEY.outer_tos)
    code.load(R1, 2, R7, family.transport + 2)
    code.store(2, R10, KEY_AT + KEY.udp_port, R1)
    _to_key(code, KEY.ends, family.addresses, family.address_bytes)
    _to_key(code, KEY.header, header, envelope.size - header)
    code.const(R7, "+=", envelope.size)


def _linear_headers(code: Assembler, size: int) -> None:
    """Pull `size` bytes into the buffer's linear part, unless it is a GSO buffer.

    That has its headers there already, and a pull would move payload. The kernel segments some GSO buffers along their fragment list
    (SCTP, `rx-gro-list`), and panics if the list has shifted.
    """
    frame_bounds(code)
    code.load(R2, 4, R6, SKB["gso_size"])
    code.jump("linear", R2, "!=", 0)
    code.do(R2, "=", R8)
    code.do(R2, "-=", R7)
    code.jump("linear", R2, ">=", size)
    code.load(R3, 4, R6, SKB["length"])
    code.jump_reg("linear", R2, ">=", R3)
    code.const(R2, "=", size)
    code.jump_reg("pull", R2, "<=", R3)
    code.do(R2, "=", R3)
    code.label("pull")
    code.do(R1, "=", R6)
    code.call(PULL)
    frame_bounds(code)
    code.label("linear")


def _to_key(code: Assembler, field: int, frame_offset: int, size: int) -> None:
    """Copy from the frame to the key, four bytes at a time."""
    for at in range(0, size, 4):
        code.load(R1, 4, R7, frame_offset + at)
        code.store(4, R10, KEY_AT + field + at, R1)


def link_key(code: Assembler) -> None:
    """Input device, MAC addresses, tag and Ethernet type."""
    need(code, 42)
    code.load(R1, 4, R6, SKB["device"])
    code.store(4, R10, KEY_AT + KEY.device, R1)
    _to_key(code, KEY.macs, 0, 12)
    code.load(R1, 4, R6, SKB["vlan_present"])
    code.jump("untagged", R1, "==", 0)
    code.load(R1, 4, R6, SKB["vlan_proto"])
    code.jump("miss", R1, "!=", wire16(0x8100))
    code.load(R1, 4, R6, SKB["vlan_tci"])
    code.const(R1, "|=", 0x1000)
    code.store(2, R10, KEY_AT + KEY.vlan, R1)
    code.label("untagged")
    code.load(R3, 2, R7, 12)
    code.store(2, R10, KEY_AT + KEY.eth_type, R3)


def network_key(code: Assembler, family: Family, outer: int) -> None:
    """The IP header; R2 becomes the length of its payload, which must be complete."""
    code.load(R3, 2, R7, 12)
    code.jump(f"not {family.name}", R3, "!=", wire16(family.eth_type))
    need(code, family.transport + 8)
    (_plain_ipv4 if family is V4 else _plain_ipv6)(code, KEY.tos)
    code.load(R1, 1, R7, family.hops)
    code.store(1, R10, KEY_AT + KEY.ttl, R1)
    _to_key(code, KEY.endpoints, family.addresses, family.address_bytes)
    code.load(R2, 2, R7, family.length)
    code.swap(R2, 16)
    if family is V4:
        code.jump("miss", R2, "<", 28)
        code.const(R2, "-=", 20)
    code.jump("miss", R2, "<", 8)
    code.load(R1, 4, R6, SKB["length"])
    code.const(R1, "-=", family.transport + outer)
    code.jump_reg("miss", R2, ">", R1)
    # What follows the packet is padding, or further datagrams that the kernel has joined with this one.
    code.jump_reg(f"single {family.name}", R2, "==", R1)
    code.load(R1, 4, R6, SKB["gso_size"])
    code.jump("miss", R1, "!=", 0)
    code.label(f"single {family.name}")
    code.load(R4, 1, R7, family.protocol)
    code.store(1, R10, KEY_AT + KEY.protocol, R4)
    if outer:
        # A decapsulated frame stays marked as a tunnel's, and the kernel could not split it into the VM's datagrams.
        code.jump(f"divisible {family.name}", R4, "!=", UDP)
        code.load(R1, 4, R6, SKB["gso_size"])
        code.jump("miss", R1, "!=", 0)
        code.label(f"divisible {family.name}")
    _transport_key(code, family)


def _plain_ipv4(code: Assembler, tos: int) -> None:
    """Check that there are no options and that it is not a fragment."""
    code.load(R1, 1, R7, 14)
    code.jump("miss", R1, "!=", 0x45)
    code.load(R1, 2, R7, 14 + 6)
    code.jump("miss", R1, "&", wire16(0x3FFF))
    code.load(R1, 1, R7, 14 + 1)
    code.store(1, R10, KEY_AT + tos, R1)


def _plain_ipv6(code: Assembler, tos: int) -> None:
    code.load(R1, 2, R7, 14)
    code.swap(R1, 16)
    code.do(R3, "=", R1)
    code.const(R3, ">>=", 12)
    code.jump("miss", R3, "!=", 6)
    code.const(R1, ">>=", 4)
    code.const(R1, "&=", 0xFF)
    code.store(1, R10, KEY_AT + tos, R1)


def _transport_key(code: Assembler, family: Family) -> None:
    """Ports, or type, code and identifier of a ping. R3 becomes the header's length; R2 is the available length."""
    name, at, ports = family.name, family.transport, KEY.endpoints + family.address_bytes
    code.store_const(8, R10, FLAGS_AT, ACK)
    code.const(R3, "=", 8)
    code.jump(f"tcp {name}", R4, "==", TCP)
    code.jump(f"ports {name}", R4, "==", UDP)
    code.jump("miss", R4, "!=", family.icmp)
    code.load(R1, 2, R7, at)
    for echo in family.echoes:
        code.jump(f"ping {name}", R1, "==", wire16(echo << 8))
    code.jump("miss")
    code.label(f"ping {name}")
    code.store(2, R10, KEY_AT + ports, R1)
    code.load(R1, 2, R7, at + 4)
    code.store(2, R10, KEY_AT + ports + 2, R1)
    code.jump(f"key {name}")
    code.label(f"tcp {name}")
    need(code, at + 20)
    code.load(R1, 1, R7, at + 13)
    code.const(R1, "&=", FLAGS)
    code.store(8, R10, FLAGS_AT, R1)
    code.load(R3, 1, R7, at + 12)
    code.const(R3, ">>=", 2)
    code.const(R3, "&=", 0x3C)
    code.jump("miss", R3, "<", 20)
    code.jump_reg("miss", R3, ">", R2)
    code.label(f"ports {name}")
    _to_key(code, ports, at, 4)
    code.label(f"key {name}")
    code.store(8, R10, HEADER_LENGTH, R3)
