"""Runs a script of packets on a reference connection tracker (the oracle) and on other trackers, and compares them
after each packet.
"""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from itertools import count
from operator import itemgetter
from typing import NamedTuple
from zlib import crc32

from pyovn.packet.flow import TCP, UDP
from pyovn.vswitch.conntrack.key import Key
from pyovn.vswitch.datapath.ebpf.program.conntrack import INVALID
from pyovn.vswitch.datapath.interface import Status
from tests.conntrack_oracle.packets import Parsed, packets_of
from tests.conntrack_oracle.scripts import CLIENT_PORTS, SERVER_PORTS, Ends, Script, Step
from tests.conntrack_oracle.trackers import Tracker

_STATES = "new", "est", "rel", "rpl", "inv"
_STATUS = Status.SEEN_REPLY | Status.ASSURED
_SLACK_S = 4
"""The tolerance for comparing timeouts. Linux reports them in whole seconds, so each pause adds a rounding error."""
_ATTEMPTS = 3
_identifications = count(1)


class Seen(NamedTuple):
    """A tracker's result for one step: the packet's `ct_state`, the forwarded packet, and all connections with their
    timeouts.
    """

    state: str
    packet: Parsed | None
    connections: list[tuple[object, ...]]
    timeouts: list[int]


def _ends_of(key: Key) -> Ends:
    return Ends(
        key.family, key.protocol, key.src & 0xFF, key.dst & 0xFF, key.sport, key.dport * (key.protocol in (TCP, UDP))
    )


def _play(tracker: Tracker, script: Script) -> Iterator[Seen]:
    """Run a script on a tracker, and yield the result of each step.

    A port that NAT chose at random is replaced by a negative number derived from its connection, so that trackers can
    be compared.
    """
    chosen: dict[tuple[int, int], int] = {}
    outside: dict[Ends, Ends] = {}

    def named(ends: Ends) -> Ends:
        sport, dport = (chosen.get((ends.protocol, port), port) for port in ends[4:])
        return ends._replace(sport=sport, dport=dport if ends.protocol in (TCP, UDP) else 0)

    def comparable(packet: Parsed | None) -> Parsed | None:
        if packet is None:
            return None
        return (
            packet._replace(quote=comparable(packet.quote))
            if packet.quote
            else packet._replace(ends=named(packet.ends))
        )

    tracker.begin(script)
    for step in script.steps:
        state = 0
        packet = None
        if isinstance(step, Step):
            is_from_outside, packets = packets_of(
                step, outside.get(step.ends, step.ends), next(_identifications) & 0xFFFF
            )
            state, packet = tracker.forward(is_from_outside, packets) or (0, None)
            if packet and not (is_from_outside or packet.quote or state & INVALID):
                outside[step.ends] = packet.ends
        else:
            tracker.pause(step)
        connections = [(_ends_of(each.original), _ends_of(each.reply), each) for each in tracker.connections()]
        for original, reply, _ in sorted(connections, key=itemgetter(0), reverse=True):
            for port in {*reply[4 : 5 + (reply.protocol in (TCP, UDP))]} - {
                original.sport,
                original.dport or original.sport,
                *CLIENT_PORTS,
                *SERVER_PORTS,
            }:
                chosen[reply.protocol, port] = -crc32(repr(original[:4]).encode()) % -1000
        rows = sorted(
            (named(one), named(other), each.tcp_states[:1], each.status & _STATUS, each.timeout_s)
            for one, other, each in connections
        )
        words = "+".join(name for bit, name in enumerate(_STATES) if state >> bit & 1)
        yield Seen(words, comparable(packet), [row[:-1] for row in rows], [int(row[-1]) for row in rows])


def difference(script: Script, oracle: Tracker, others: Sequence[Tracker]) -> tuple[Tracker, int, str] | None:
    """Find a tracker that differs from the oracle. Returns that tracker with the step number and both results, or None.

    A difference counts only if it is reproducible, because there are two causes of chance: a random NAT port may
    already be in use, and a two-second stall of the machine turns UDP connections into streams.
    """
    mismatch = None
    for _ in range(_ATTEMPTS):
        if (mismatch := _first_difference(script, oracle, others)) is None:
            break
    return mismatch


def _first_difference(script: Script, oracle: Tracker, others: Sequence[Tracker]) -> tuple[Tracker, int, str] | None:
    began = time.monotonic()
    for number, (expected, *results) in enumerate(zip(*(_play(each, script) for each in (oracle, *others)))):
        slack = _SLACK_S + time.monotonic() - began
        for tracker, got in zip(others, results):
            if got[:3] != expected[:3] or any(
                abs(one - other) > slack for one, other in zip(got.timeouts, expected.timeouts)
            ):
                names = [
                    name for name in Seen._fields if name == "state" or getattr(got, name) != getattr(expected, name)
                ]
                shown = (
                    (each.name, name, getattr(seen, name))
                    for name in names
                    for each, seen in ((oracle, expected), (tracker, got))
                )
                return tracker, number, "\n".join(f"{who:>9} {name}: {value}" for who, name, value in shown)
    return None


def last_result(tracker: Tracker, script: Script) -> Seen:
    """A tracker's result for the last step of a script."""
    return list(_play(tracker, script))[-1]


def shrunk(script: Script, oracle: Tracker, tracker: Tracker) -> Script:
    """Minimize a script: drop steps for as long as the tracker still differs from the oracle."""
    size = len(script.steps) // 2 or 1
    while size:
        before = len(script.steps)
        at = 0
        while at < len(script.steps):
            shorter = script._replace(steps=script.steps[:at] + script.steps[at + size :])
            if found := difference(shorter, oracle, [tracker]):
                script = shorter._replace(steps=shorter.steps[: found[1] + 1])
            else:
                at += size
        size = size // 2 if size > 1 or len(script.steps) == before else 1
    return script


def report(script: Script, oracle: Tracker, others: Sequence[Tracker]) -> str:
    """An empty string if all trackers agree; otherwise a minimal script, and the difference at its last step."""
    if (found := difference(script, oracle, others)) is None:
        return ""
    script = shrunk(script._replace(steps=script.steps[: found[1] + 1]), oracle, found[0])
    steps = "".join(f"    {each!r},\n" for each in script.steps)
    return f"Script([\n{steps}], {script.pipeline})\n{(difference(script, oracle, [found[0]]) or found)[2]}"
