"""The eBPF program that carries shortcuts out in the kernel, at the ingress of every port's device.

A frame is looked up by everything that its headers say (`KEY`); an entry (`ENTRY`) says what comes out. What has no entry, or needs
thought (a connection's first packet, fragments, options, malformed headers), goes to the uplink, a TAP device that the switch
reads, with an outer 802.1ad tag whose 16 bits are the port's number. So nothing that comes in by a port reaches the host's own stack.
"""

from __future__ import annotations

from typing import NamedTuple

from pyovn.vswitch.conntrack.tcp import ACK, FIN, RST, Phase, progress
from pyovn.vswitch.fastpath.assembler import R0, R1, R2, R3, R4, R5, R6, R9, R10, Assembler
from pyovn.vswitch.fastpath.entries import (
    COUNTERS,
    ENTRY,
    MAX_PASSES,
    STATES,
    USAGE_WORDS,
    Layout,
)
from pyovn.vswitch.fastpath.keying import begin, link_key, network_key, tunnel_key
from pyovn.vswitch.fastpath.sending import check_wrapping, rewrite, send
from pyovn.vswitch.fastpath.skb import (
    COARSE_TIME,
    DEVICE_AT,
    ENVELOPES,
    FLAGS_AT,
    HEADER_LENGTH,
    KEY_AT,
    LOOKUP,
    REDIRECT,
    SKB,
    V4,
    V6,
    VLAN_PUSH,
    Envelope,
    Family,
    wire16,
)

PORT = Layout(number="I", budget="I", window="Q", misses="Q", dropped="Q")
"""The record of a port in the kernel's map: its number on the uplink, its budget of frames there per time window, and counters."""

WINDOW_NS = 20_000_000
"""The length of the time window."""

_DROP, _NEXT = 2, -1


class Descriptors(NamedTuple):
    """The maps of the programs."""

    flows: int
    ports: int
    records: int
    usage: int
    states: int


def build(maps: Descriptors, uplink: int) -> bytes:
    """The program for ports; `uplink` is a device index. It does not read the records of connections, but keeps them alive."""
    code = Assembler()
    code.map(R2, maps.records)
    begin(code, 0)
    _carry(code, maps, None)
    _miss(code, maps.ports, uplink)
    return code.assemble()


def build_arrival(maps: Descriptors) -> bytes:
    """The program for a host device where tunnels arrive. Packets without an entry continue to the host, where the switch has a socket."""
    code = Assembler()
    begin(code, max(envelope.size for envelope in ENVELOPES))
    for envelope in ENVELOPES:
        with code.scope():
            tunnel_key(code, envelope)
            _carry(code, maps, envelope)
            code.label("other tunnel")
    code.label("miss")
    code.const(R0, "=", _NEXT)
    code.exit()
    code.label("lost")
    code.const(R0, "=", _DROP)
    code.exit()
    return code.assemble()


def _carry(code: Assembler, maps: Descriptors, arrival: Envelope | None) -> None:
    """Look up the frame, and apply its entry. Everything that excludes the fast path is checked before anything is changed."""
    outer = 0 if arrival is None else arrival.size
    link_key(code)
    for family in (V4, V6):
        network_key(code, family, outer)
        _lookup(code, maps.flows)
        _fits(code, family, outer)
        if arrival is None:
            check_wrapping(code, family)
        rewrite(code, family)
    code.jump("miss")
    code.label("written")
    _note_segment(code, maps.states)
    _count(code, maps.usage, outer)
    send(code, arrival)


def _lookup(code: Assembler, flows: int) -> None:
    """R9 = the entry, if it carries segments with the frame's flags."""
    code.map(R1, flows)
    code.do(R2, "=", R10)
    code.const(R2, "+=", KEY_AT)
    code.call(LOOKUP)
    code.jump("miss", R0, "==", 0)
    code.do(R9, "=", R0)
    code.load(R1, 4, R9, ENTRY.segments)
    code.load(R2, 8, R10, FLAGS_AT)
    code.do(R1, ">>=", R2)
    code.const(R1, "&=", 1)
    code.jump("miss", R1, "==", 0)


def _note_segment(code: Assembler, states: int) -> None:
    """Advance the entry's TCP connections like `tcp.advance`. R5 has the phase that the segment gives its sender, for both ends."""
    code.load(R1, 8, R10, FLAGS_AT)
    for flag, phase in ((RST, Phase.RESET), (FIN, Phase.FIN_SENT), (ACK, Phase.SYN_SENT)):
        code.const(R5, "=", _both(phase))
        code.jump("phase", R1, "&", flag)
    code.label("phase")
    for at in range(ENTRY.passes, ENTRY.passes + 4 * MAX_PASSES, 4):
        code.load(R1, 4, R9, at)
        code.jump("noted", R1, "==", 0)
        with code.scope():
            _advance(code, states)
    code.label("noted")


def _advance(code: Assembler, states: int) -> None:
    """Update `Conntrack.states` for the pass in R1."""
    # R4 = the mask of the sender's byte, R0 = the address of the states, R1 = their bits.
    code.do(R2, "=", R1)
    code.const(R2, "&=", 1)
    code.const(R2, "<<=", 3)
    code.const(R4, "=", 0xFF)
    code.do(R4, "<<=", R2)
    code.const(R1, ">>=", 1)
    _element(code, states, STATES, 8)
    code.load(R1, 4, R0, 0)
    code.load(R2, 4, R0, 4)
    code.do(R1, "|=", R2)
    # The sender gets its phase; a reset is for both ends.
    code.do(R3, "=", R4)
    code.const(R3, "|=", _both(Phase.RESET))
    code.do(R3, "&=", R5)
    # The receiver's SYN and FIN are acknowledged, which is the next phase for both.
    code.const(R4, "^=", 0xFFFF)
    code.const(R4, "&=", _both(Phase.SYN_SENT) | _both(Phase.FIN_SENT))
    code.do(R4, "&=", R1)
    code.const(R4, "<<=", 1)
    code.do(R3, "|=", R4)
    code.do(R3, "|=", R1)
    code.jump_reg("unchanged", R3, "==", R1)
    code.atomic(4, R0, 0, "|=", src=R3)
    code.label("unchanged")


def _both(phase: Phase) -> int:
    return progress(phase, phase).bits


def _element(code: Assembler, array: int, count: int, size: int) -> None:
    """R0 = the address of element R1 in shared memory; `count` and `size` are powers of two."""
    code.const(R1, "&=", count - 1)
    code.const(R1, "<<=", size.bit_length() - 1)
    code.memory(R0, array)
    code.do(R0, "+=", R1)


def _count(code: Assembler, usage: int, outer: int) -> None:
    """Update the entry's counters. Packets come last, because the daemon reads everything else when they have changed."""
    code.call(COARSE_TIME)
    code.do(R2, "=", R0)
    code.load(R1, 4, R9, ENTRY.number)
    _element(code, usage, COUNTERS, 8 * USAGE_WORDS)
    code.store(8, R0, 16, R2)
    code.load(R1, 4, R6, SKB["length"])
    code.const(R1, "-=", outer)
    code.atomic(8, R0, 8, "+=", src=R1)
    code.const(R1, "=", 1)
    code.atomic(8, R0, 0, "+=", src=R1)


def _fits(code: Assembler, family: Family, outer: int) -> None:
    """To the uplink if the frame, or each segment of a long one, is longer than the entry allows."""
    name = family.name
    code.load(R2, 2, R9, ENTRY.longest)
    code.jump(f"fits {name}", R2, "==", 0)
    code.load(R1, 4, R6, SKB["length"])
    code.const(R1, "-=", outer)
    code.jump_reg(f"fits {name}", R1, "<=", R2)
    code.load(R1, 4, R6, SKB["gso_size"])
    code.jump("miss", R1, "==", 0)
    code.load(R3, 8, R10, HEADER_LENGTH)
    code.do(R1, "+=", R3)
    code.const(R1, "+=", family.transport)
    code.jump_reg("miss", R1, ">", R2)
    code.label(f"fits {name}")


def _miss(code: Assembler, ports: int, uplink: int) -> None:
    """To the uplink, if the port has not exceeded its budget there: a flood from one VM leaves others their share."""
    code.label("miss")
    code.load(R1, 4, R6, SKB["device"])
    code.store(4, R10, DEVICE_AT, R1)
    code.map(R1, ports)
    code.do(R2, "=", R10)
    code.const(R2, "+=", DEVICE_AT)
    code.call(LOOKUP)
    code.jump("lost", R0, "==", 0)
    code.do(R9, "=", R0)
    code.call(COARSE_TIME)
    code.load(R1, 8, R9, PORT.window)
    code.const(R1, "+=", WINDOW_NS)
    code.jump_reg("same window", R1, ">", R0)
    code.store(8, R9, PORT.window, R0)
    code.store_const(8, R9, PORT.misses, 0)
    code.label("same window")
    code.const(R1, "=", 1)
    code.atomic(8, R9, PORT.misses, "+=", src=R1)
    code.load(R1, 8, R9, PORT.misses)
    code.load(R2, 4, R9, PORT.budget)
    code.jump_reg("flood", R1, ">", R2)
    code.do(R1, "=", R6)
    code.const(R2, "=", wire16(0x88A8))
    code.load(R3, 4, R9, PORT.number)
    code.call(VLAN_PUSH)
    code.jump("lost", R0, "!=", 0)
    code.const(R1, "=", uplink)
    code.const(R2, "=", 0)
    code.call(REDIRECT)
    code.exit()
    code.label("flood")
    code.const(R1, "=", 1)
    code.atomic(8, R9, PORT.dropped, "+=", src=R1)
    code.label("lost")
    code.const(R0, "=", _DROP)
    code.exit()
