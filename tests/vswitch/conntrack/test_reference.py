"""What the reference says of the same packets: states, and how long a connection may then be silent."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from random import Random

import pytest

from pyovn.vswitch.conntrack.tcp import valid_flags
from tests.vswitch.board import Board, make_board, parse_rule
from tests.vswitch.conntrack.frames import tcp, udp
from tests.vswitch.reference import Reference, read_pcap, reference

FIN, SYN, RST, PUSH, ACK = 1, 2, 4, 8, 16
TOLD = "move:NXM_NX_CT_STATE[0..15]->NXM_OF_ETH_DST[0..15]"
RULES = [
    rule
    for family in ("ip", "ipv6")
    for rule in (
        f"{family},ct_state=-trk actions=ct(table=1,zone=5)",
        f"table=1,priority=2,{family},ct_state=+new actions={TOLD},ct(commit,zone=5),output:2",
        f"table=1,priority=1,{family} actions={TOLD},output:2",
    )
]
FIRST = (SYN, SYN, SYN, ACK)
LATER = (SYN | ACK, ACK, ACK, PUSH | ACK, FIN | ACK, RST | ACK, RST, 0, FIN, SYN | FIN, SYN)
SERVER = 80
COUNT, STEPS = 30, 8
"""Connections at a time, and packets of each."""


@dataclass
class Beside:
    """Both switches with the same rules."""

    theirs: Reference
    ours: Board
    seen: int = 0

    def send(self, frames: list[bytes]) -> tuple[dict[int, int], dict[int, int]]:
        """What each says of packets of different connections, by the client's port."""
        self.theirs.appctl("netdev-dummy/receive", "p1", *(frame.hex() for frame in frames))
        self.theirs.appctl("revalidator/wait")
        capture = read_pcap(self.theirs.folder / "p2.pcap")
        new, self.seen = capture[self.seen :], len(capture)
        return told(new), told([out for frame in frames for _, out in self.ours.send("p1", frame)])

    def silences(self) -> tuple[dict[int, int], dict[int, int]]:
        """For how many seconds each connection may be silent from here, by the client's port."""
        listed = self.theirs.appctl("dpctl/dump-conntrack", "-s")
        theirs = re.findall(r"sport=(\d+),dport=(\d+).*?timeout=(\d+)", listed)
        ours = self.ours.switch.userspace.conntrack.by_key.values()
        return (
            {max(int(sport), int(dport)): int(timeout) for sport, dport, timeout in theirs},
            {max(each.key.sport, each.key.dport): round(each.expires - self.ours.now) for each in ours},
        )


def told(frames: list[bytes]) -> dict[int, int]:
    """The state that a frame tells in its destination address."""
    found = {}
    for frame in frames:
        l4 = 34 if frame[12:14] == b"\x08\0" else 54
        found[max(int.from_bytes(frame[at : at + 2], "big") for at in (l4, l4 + 2))] = int.from_bytes(frame[4:6], "big")
    return found


@pytest.fixture(scope="module")
def beside(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Beside]:
    for theirs in reference(tmp_path_factory.mktemp("conntrack")):
        words = ["add-br", "br0", "--", "set", "bridge", "br0", "datapath_type=dummy", "fail_mode=secure"]
        for number in (1, 2):
            port = f"p{number}"
            words += ["--", "add-port", "br0", port, "--", "set", "interface", port, "type=dummy", f"ofport_request={number}"]
            words += [f"options:tx_pcap={theirs.folder}/{port}.pcap"]
        theirs.run("ovs-vsctl", *words)
        for rule in RULES:
            theirs.run("ovs-ofctl", "-OOpenFlow15", "add-flow", "br0", rule)
        theirs.appctl("time/stop")
        ours = make_board("p1", "p2")
        assert ours.ask(*map(parse_rule, RULES)) == []
        ours.switch.userspace.conntrack.checks_sequence = True
        yield Beside(theirs, ours)


@dataclass
class Talk:
    """A connection whose ends say anything, with sequence numbers that fit."""

    family: int
    port: int
    random: Random
    ends: tuple[list[int], list[int]]
    """What each has sent so far, and has been heard of it."""
    history: str = ""

    def next(self) -> bytes:
        """Its next packet."""
        begins = not self.history
        reply = not begins and self.random.random() < 0.5
        flags = self.random.choice(FIRST if begins else LATER if self.history.startswith(f" to:{SYN:#x}") else LATER[:-1])
        own, other = self.ends[::-1] if reply else self.ends
        if flags & ACK:
            other[1] = other[0]
        size = 10 if flags & PUSH else 0
        ports, hosts = ((SERVER, self.port), (2, 1)) if reply else ((self.port, SERVER), (1, 2))
        frame = tcp(self.family, *hosts, ports, flags, seq=own[0], ack=other[0] if flags & ACK else 0, size=size)
        if valid_flags(flags):
            own[0] += size + bool(flags & (SYN | FIN))
        self.history += f" {'reply' if reply else 'to'}:{flags:#x}"
        return frame


@pytest.mark.parametrize("seed", range(4))
def test_a_tcp_connection(beside: Beside, seed: int) -> None:
    random = Random(seed)
    talks = [Talk(random.choice((4, 6)), 2000 + seed * COUNT + at, random, ([1000, 1000], [5000, 5000])) for at in range(COUNT)]
    for _ in range(STEPS):
        for theirs, ours in (beside.send([talk.next() for talk in talks]), beside.silences()):
            both = {talk.history: (theirs.get(talk.port), ours.get(talk.port)) for talk in talks}
            assert not {said: pair for said, pair in both.items() if pair[0] != pair[1]}


@pytest.mark.parametrize("family", [4, 6])
def test_protocols_without_states(beside: Beside, family: int) -> None:
    port = 1000 + family
    there, back = udp(family, 1, 2, port, 53), udp(family, 2, 1, 53, port)
    for frame in (there, there, back, there, back):
        for theirs, ours in (beside.send([frame]), beside.silences()):
            assert theirs[port] == ours[port]
