"""Packets per second through an in-process OpenFlow switch, for megaflow hits and misses, in a pipeline similar to
br-int's.
"""

from __future__ import annotations

import gc
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))

from pyovn.openflow.action import Ct, DecTtl, Output, Resubmit, set_field
from pyovn.openflow.match import Match
from pyovn.openflow.message import FlowMod
from pyovn.vswitch.datapath.ebpf.program.stages import ACK, FIN, SYN
from tests.vswitch.board import Board, make_board, tcp, udp

TABLES = range(1, 30)
NEIGHBORS = 50
"""The number of other ports' flows in every table, so that look-ups are not trivial."""

FRAMES = 40_000
CONNECTIONS = 4_000


def pipeline(board: Board, *, tracked: bool) -> None:
    """Install the flows: table 0 sets registers by port, 29 tables match metadata and resubmit, the last rewrites and
    outputs.
    """
    rules = []
    for number, way_out in ((1, 2), (2, 1)):
        start = (set_field("metadata", 1), set_field("reg14", number), set_field("reg15", way_out), Resubmit(table=1))
        rules.append(FlowMod(Match.of({"in_port": number}), start))
    for table in TABLES:
        through = Ct(zone=5, table=table + 1) if tracked and table == 8 else Resubmit(table=table + 1)
        rules.append(FlowMod(Match.of({"metadata": 1}), (through,), table=table, priority=1))
        for other in range(NEIGHBORS):
            match = Match.of({"metadata": 1, "reg14": 100 + other, "eth_type": 0x0800, "ip_dst": 0x0B000000 + other})
            rules.append(FlowMod(match, (Resubmit(table=table + 1),), table=table, priority=50))
    if tracked:
        new = Match.of({"metadata": 1, "ct_state": (0x21, 0x21), "eth_type": 0x0800})
        rules.append(FlowMod(new, (Ct(commit=True, zone=5), Resubmit(table=10)), table=9, priority=60))
    for way_out in (1, 2):
        last = (DecTtl(), set_field("eth_src", 0x0200000000AA), set_field("eth_dst", 0x0200000000BB), Output(way_out))
        rules.append(FlowMod(Match.of({"metadata": 1, "reg15": way_out}), last, table=30))
    board.ask(*rules)


def measure(board: Board, frames: list[bytes]) -> float:
    """Frames per second of CPU time. The output is collected every 64 frames, as the daemon does."""
    receive = board.switch.receive
    take = board.switch.take
    started = time.process_time()
    for start in range(0, len(frames), 64):
        for frame in frames[start : start + 64]:
            receive("p1", frame, 1.0)
        take()
    return len(frames) / (time.process_time() - started)


def connect(board: Board, count: int) -> float:
    """TCP connections per second of processor time: each is opened, used for a byte each way, and closed."""
    ends = {1: ("10.0.0.1", "10.1.0.1"), 2: ("10.1.0.1", "10.0.0.1")}
    exchange = (
        (1, SYN),
        (2, SYN | ACK),
        (1, ACK),
        (1, ACK),
        (2, ACK),
        (2, ACK),
        (2, FIN | ACK),
        (1, ACK),
        (1, FIN | ACK),
        (2, ACK),
    )
    packets = [
        (f"p{side}", tcp(*ends[side], *((client, 80) if side == 1 else (80, client)), flags))
        for client in range(1024, 1024 + count)
        for side, flags in exchange
    ]
    receive = board.switch.receive
    take = board.switch.take
    started = time.process_time()
    for port, frame in packets:
        receive(port, frame, 1.0)
        take()
    return count / (time.process_time() - started)


def main() -> None:
    flows = [udp(f"10.0.{n >> 8}.{n & 255}", "10.1.0.1", 1000 + n, 53, bytes(64)) for n in range(256)]
    for tracked in (False, True):
        board = make_board("p1", "p2")
        pipeline(board, tracked=tracked)
        gc.collect()
        gc.freeze()
        name = "tracked" if tracked else "plain"
        misses = measure(board, flows[:1])
        hits = measure(board, [flows[n % 256] for n in range(FRAMES)])
        first_us = 1e6 / misses
        tables = len(TABLES) + 2
        print(
            f"vswitch {name}: {hits:,.0f} packets/s from the cache; "
            f"the first packet took {first_us:,.0f} us through {tables} tables"
        )
    connect(board, 10)
    print(f"vswitch tracked: {connect(board, CONNECTIONS):,.0f} new TCP connections/s")


if __name__ == "__main__":
    main()
