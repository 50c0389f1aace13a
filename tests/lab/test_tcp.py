"""The guests' TCP: a client and a server in simulated time, on a wire that may lose segments."""

from __future__ import annotations

from dataclasses import dataclass, field

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from pyovn.core.machine import NEVER
from pyovn.lab.guest.connections import Connections, answering
from pyovn.lab.guest.packets import address
from pyovn.lab.guest.tcp import Ends, State, TcpSocket
from pyovn.packet.tcp import ACK, RST, SYN, Tcp

CLIENT = address("10.0.0.1")
SERVER = address("fd00::2")
PORT = 80
MTU = 1500


def serve(said: bytes) -> bytes | None:
    """Reply with the request three times, once it ends with a full stop."""
    return said * 3 if said.endswith(b".") else None


@dataclass
class Wire:
    """A client and a server. `lost` says for each of the next segments whether it is dropped."""

    client: Connections = field(default_factory=Connections)
    server: Connections = field(default_factory=lambda: Connections({PORT: answering(serve)}))
    lost: list[bool] = field(default_factory=list)
    now: float = 0.0

    def run(self, connection: TcpSocket, seconds: float = 300.0) -> None:
        """Let time pass until the connection is over."""
        end = self.now + seconds
        while not connection.over and self.now < end:
            if not (self._carry(self.client, self.server) | self._carry(self.server, self.client)):
                due = min(self.client.due(), self.server.due())
                if due == NEVER:
                    return
                self.now = max(self.now, due)
                self.client.tick(self.now)
                self.server.tick(self.now)

    def _carry(self, sender: Connections, receiver: Connections) -> bool:
        taken = sender.take()
        for ends, segment in taken:
            if self.lost and self.lost.pop(0):
                continue
            answer = receiver.receive(
                Ends(ends.remote, ends.remote_port, ends.local, ends.local_port), segment, MTU, self.now
            )
            if answer is not None:
                sender.receive(ends, answer, MTU, self.now)
        return bool(taken)


def ask(wire: Wire, data: bytes, port: int = PORT) -> TcpSocket:
    """Connect, send `data`, and run until the reply has arrived or the connection has failed."""
    connection = wire.client.open((CLIENT, SERVER, port), MTU, wire.now)
    connection.send(data, wire.now)
    wire.run(connection)
    return connection


@pytest.mark.parametrize("size", [1, 1400, 1401, 100_000])
def test_tcp_carries_a_request_and_its_reply_of_any_size(size: int) -> None:
    data = b"x" * (size - 1) + b"."
    connection = ask(Wire(), data)
    assert connection.received == data * 3 and connection.peer_done


@given(st.lists(st.booleans(), max_size=12))
@example([True] * 5 + [False] + [True] * 5)
def test_lost_segments_are_retransmitted(lost: list[bool]) -> None:
    connection = ask(Wire(lost=lost), b"hello.")
    assert connection.state is State.LOST or connection.received == b"hello." * 3


def test_closed_port_refuses_the_connection() -> None:
    assert ask(Wire(), b"hello.", port=81).state is State.REFUSED


def test_connection_to_a_silent_peer_times_out() -> None:
    assert ask(Wire(lost=[True] * 100), b"hello.").state is State.LOST


def test_closed_connection_leaves_no_state() -> None:
    wire = Wire()
    connection = ask(wire, b"hello.")
    connection.close(wire.now)
    wire.run(connection)
    for side in (wire.client, wire.server):
        side.tick(wire.now)
    assert connection.state is State.CLOSED
    assert not wire.client.by_ends and not wire.server.by_ends


@pytest.mark.parametrize("flags", [ACK, SYN | ACK, RST])
def test_segment_without_a_connection_creates_none_and_is_reset_unless_it_is_a_reset(flags: int) -> None:
    server = Connections({PORT: answering(serve)})
    answer = server.receive(Ends(SERVER, PORT, CLIENT, 5), Tcp(5, PORT, 7, 9, flags, 100), MTU, 0.0)
    assert not server.by_ends
    assert (answer is None) is bool(flags & RST)
