"""Seeded random conversations between clients inside and servers outside a NAT, with the faults of real networks and
endpoints.
"""

from __future__ import annotations

import random
import struct
from dataclasses import dataclass
from typing import NamedTuple

from pyovn.packet.flow import ICMP, ICMPV6, TCP, UDP
from pyovn.vswitch.datapath.ebpf.program.stages import ACK, FIN, RST, SYN, URG

CLIENTS, BACKEND, VIPS, REMOTES, GATEWAY, ROUTER = (1, 2), 10, (20, 21), (30, 31), 99, 200
"""The last bytes of the hosts' addresses. Connections to VIPS get DNAT to BACKEND, and connections to REMOTES get SNAT
to GATEWAY.
"""
CLIENT_PORTS = (5060, 40000)
SERVER_PORTS = (80, 443)
PIPELINES = 4
"""The number of pipelines, which differ in how often a packet passes `ct`; see `trackers.flows`."""
PAUSE_S = 22
"""The unit of pauses. No multiple of it is close to a timeout, so a connection cannot expire on one tracker and survive
on another.
"""
_NUMBERS = 0xFFFFFFFF
_TIMESTAMPS = bytes((1, 1, 8, 10)) + bytes(8)


class Ends(NamedTuple):
    """A connection's tuple as its client sees it. For a ping, `sport` is the identifier."""

    family: int
    protocol: int
    src: int
    dst: int
    sport: int
    dport: int


class Step(NamedTuple):
    """One packet of a script. The flags, numbers, window and options apply to TCP."""

    ends: Ends
    is_reply: bool
    flags: int = 0
    sequence: int = 0
    acknowledgment: int = 0
    window: int = 0
    size: int = 0
    options: bytes = b""
    fault: str = ""
    """"checksum", "no checksum", "length" or "fragments"; "error" and "router's error" send an ICMP error about the
    packet instead.
    """


class Script(NamedTuple):
    """A sequence of packets and pauses (in seconds), and the number of the pipeline to use."""

    steps: list[Step | int]
    pipeline: int = 0


def script_of(seed: int) -> Script:
    """A random script of up to four interleaved conversations.

    They use so few addresses and ports that their translations collide.
    """
    dice = random.Random(seed)
    family = dice.choice([4, 6])
    usual = _protocol(dice, family)
    servers = dice.choice([(BACKEND,), (BACKEND, *VIPS), REMOTES, REMOTES, (BACKEND, *VIPS, *REMOTES)])
    conversations = []
    for _ in range(dice.choice([1, 1, 2, 3, 4])):
        protocol = usual if dice.random() < 0.85 else _protocol(dice, family)
        ports = dice.choices(CLIENT_PORTS, (6, 1))[0], dice.choices(SERVER_PORTS, (6, 1))[0] * (protocol in (TCP, UDP))
        conversations.append(
            _with_faults(dice, _talk(dice, Ends(family, protocol, dice.choice(CLIENTS), dice.choice(servers), *ports)))
        )
    steps: list[Step | int] = []
    while conversations := [each for each in conversations if each]:
        steps.append(dice.choice(conversations).pop(0))
        if dice.random() < 0.06:
            steps.append(PAUSE_S * dice.choice([1, 1, 1, 2, 6, 15]))
    return Script(steps, dice.randrange(PIPELINES))


def _protocol(dice: random.Random, family: int) -> int:
    return dice.choices([TCP, UDP, ICMP if family == 4 else ICMPV6, 50], (28, 8, 3, 1))[0]


def _talk(dice: random.Random, ends: Ends) -> list[Step]:
    if ends.protocol != TCP:
        return [
            Step(ends, bool(turn) and dice.random() < 0.5, size=dice.randrange(60))
            for turn in range(dice.randrange(1, 7))
        ]
    steps: list[Step] = []
    for _ in range(dice.choice([1, 1, 2, 3])):
        # Reuse the tuple, even if the previous connection was never closed.
        some = _Connection(dice, ends).steps
        steps += some if dice.random() < 0.7 else some[: dice.randrange(1, len(some) + 1)]
    return steps


@dataclass
class _Endpoint:
    next: int
    window: int
    scale: int | None
    selects: bool
    has_timestamps: bool


class _Connection:
    """The segments of one TCP connection."""

    def __init__(self, dice: random.Random, ends: Ends) -> None:
        self._dice = dice
        self._ends = ends
        self.steps = []
        self._peers = [self._endpoint(), self._endpoint()]
        openings = {
            self._open: 14,
            self._open_at_once: 1,
            self._open_from_outside: 1,
            self._meet_old_connection: 1,
            self._pick_up: 2,
        }
        if dice.random() < 0.08:
            self._refuse()
            return
        dice.choices(list(openings), list(openings.values()))[0]()
        events = {
            self._transfer: 10,
            self._lose_peer: 2,
            self._close_window: 1,
            self._select: 1,
            self._stray: 4,
            self._keep_alive: 1,
        }
        for event in dice.choices(list(events), list(events.values()), k=dice.randrange(5)):
            event(dice.randrange(2))
        dice.choice([self._close, self._close, self._close_at_once, self._reset])(dice.randrange(2))

    def _endpoint(self) -> _Endpoint:
        dice = self._dice
        first = dice.choice(
            [dice.getrandbits(32), dice.getrandbits(32), _NUMBERS - dice.randrange(2000), dice.randrange(1, 9000)]
        )
        return _Endpoint(
            first,
            dice.choice([500, 1400, 29200, 65535]),
            dice.choice([None, 0, 2, 7, 15]),
            *dice.choices([False, True], k=2),
        )

    def _send(self, side: int, flags: int, size: int = 0, *, times: int = 1, **changes: int | bytes) -> None:
        """Append a segment from one side.

        With `changes` it is an irregular segment, and does not advance the sequence number.
        """
        sender = self._peers[side]
        receiver = self._peers[1 - side]
        options = _TIMESTAMPS * sender.has_timestamps
        if flags & SYN:
            options += bytes((1, 1, 4, 2)) * sender.selects + (
                b"" if sender.scale is None else bytes((1, 3, 3, sender.scale))
            )
        step = Step(
            self._ends, bool(side), flags, sender.next, receiver.next * bool(flags & ACK), sender.window, size, options
        )
        step = step._replace(**changes)
        self.steps += [
            step._replace(sequence=step.sequence & _NUMBERS, acknowledgment=step.acknowledgment & _NUMBERS)
        ] * times
        if not changes:
            sender.next = sender.next + size + bool(flags & (SYN | FIN)) & _NUMBERS

    def _open(self, side: int = 0) -> None:
        self._send(side, SYN, self._dice.choice([0] * 9 + [100]), times=self._dice.choice([1, 1, 1, 2, 3]))
        self._send(1 - side, SYN | ACK)
        self._send(side, ACK)

    def _open_from_outside(self) -> None:
        self._open(1)

    def _open_at_once(self) -> None:
        for side in (0, 1):
            self._send(side, SYN)
        for side in self._dice.sample((0, 1), 2):
            self._send(side, SYN | ACK, sequence=self._peers[side].next - 1)
        self._send(self._dice.randrange(2), ACK)

    def _meet_old_connection(self) -> None:
        """The server answers the SYN from an old half-open connection, which the client resets (RFC 9293, 3.5.1)."""
        client = self._peers[0]
        old = self._dice.getrandbits(32)
        self._send(0, SYN, sequence=client.next)
        self._send(1, ACK, acknowledgment=old)
        self._send(0, RST, sequence=old)
        self._open()

    def _pick_up(self) -> None:
        self._transfer(self._dice.randrange(2))

    def _refuse(self) -> None:
        self._send(0, SYN, times=self._dice.choice([1, 2]))
        self._send(1, RST | ACK, sequence=0)

    def _transfer(self, side: int) -> None:
        for _ in range(self._dice.randrange(1, 4)):
            self._send(side, ACK | self._dice.choice([0, 8, 8, URG]), self._dice.choice([1, 99, 400, 1200]))
        self._send(1 - side, ACK)

    def _lose_peer(self, side: int) -> None:
        self._send(side, ACK, 300, times=self._dice.randrange(1, 7))

    def _close_window(self, side: int) -> None:
        self._send(side, ACK, window=0)
        self._send(1 - side, ACK, 1, sequence=self._peers[1 - side].next)
        self._send(side, ACK, window=0, times=self._dice.randrange(1, 6))
        self._send(side, ACK)

    def _select(self, side: int) -> None:
        """Lose the first of two segments, and recover with a selective acknowledgment."""
        start = self._peers[side].next
        self._send(side, ACK, 200)
        self._send(side, ACK, 200)
        edges = (start + each & _NUMBERS for each in (200, self._dice.choice([400, 400, 90_000])))
        self._send(1 - side, ACK, acknowledgment=start, options=struct.pack(">4B2I", 1, 1, 5, 10, *edges))
        self._send(side, ACK, 200, sequence=start)
        self._send(1 - side, ACK)

    def _keep_alive(self, side: int) -> None:
        self._send(side, ACK, sequence=self._peers[side].next - 1)
        self._send(1 - side, ACK)

    def _stray(self, side: int) -> None:
        """Send a segment with unexpected flags or numbers, as from an earlier connection or a blind attacker."""
        dice = self._dice
        flags = dice.choice(
            [ACK, ACK, RST, RST, RST | ACK, FIN | ACK, SYN, SYN, SYN | ACK, FIN, SYN | FIN, 0, RST | URG]
        )
        distances = [0, 0, 0, 1, -1, 450, -450, 2000, -2000, 70_000, -70_000, 10_000_000, dice.getrandbits(32)]
        sequence, acknowledgment = (self._peers[each].next + dice.choice(distances) for each in (side, 1 - side))
        self._send(
            side, flags, dice.choice([0, 0, 50]), sequence=sequence, acknowledgment=acknowledgment * bool(flags & ACK)
        )
        if dice.random() < 0.5:
            self._send(1 - side, ACK)

    def _close(self, side: int) -> None:
        self._send(side, FIN | ACK, self._dice.choice([0, 0, 30]))
        if self._dice.random() < 0.6:
            self._send(1 - side, ACK)
        for event in (self._transfer, self._stray):
            if self._dice.random() < 0.25:
                event(1 - side)
        self._send(1 - side, FIN | ACK)
        if self._dice.random() < 0.2:
            self._stray(side)
        self._send(side, ACK)

    def _close_at_once(self, side: int) -> None:
        self._send(side, FIN | ACK)
        self._send(1 - side, FIN | ACK, acknowledgment=self._peers[side].next - 1)
        self._peers[1 - side].next += 1
        self._send(side, ACK)
        self._send(1 - side, ACK)

    def _reset(self, side: int) -> None:
        if self._dice.random() < 0.3:
            self._send(side, ACK, 100)
        self._send(side, self._dice.choice([RST, RST | ACK]))


def _with_faults(dice: random.Random, steps: list[Step]) -> list[Step]:
    """Randomly inject loss, duplicates, reordering, corruption, fragmentation and ICMP errors into a conversation."""
    rate = dice.choice([0, 0.05, 0.15, 0.3])
    arrived = []
    for step in steps:
        faults = [
            "loss",
            "loss",
            "duplicate",
            "late duplicate",
            "reordering",
            "checksum",
            "fragments",
            "error",
            "router's error",
        ]
        fault = (
            dice.choice(faults + ["length", "no checksum"] * (step.ends.protocol == UDP))
            if dice.random() < rate
            else ""
        )
        if fault in ("", "duplicate"):
            arrived += [step] * (1 + bool(fault))
        elif fault == "late duplicate":
            arrived += [step, dice.choice([step, *arrived])]
        elif fault == "reordering":
            arrived.insert(max(len(arrived) - dice.randrange(1, 3), 0), step)
        elif fault in ("fragments", "no checksum"):
            arrived.append(
                step._replace(fault=fault, size=step.size if step.ends.protocol == TCP else dice.randrange(30, 4000))
            )
        elif fault != "loss":
            arrived += dice.sample([step, step._replace(fault=fault)], 2)
    return arrived
