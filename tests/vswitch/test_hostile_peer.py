"""A hostile or broken controller gets error replies, and ovs-vswitchd keeps running."""

from __future__ import annotations

from collections.abc import Sequence
from struct import pack

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from pyovn.core.machine import Opened
from pyovn.openflow.connection import Connection
from pyovn.openflow.error import OpenFlowError
from pyovn.openflow.message import OF10, Error
from pyovn.openflow.message_codec import VERSIONS, decode, encode
from pyovn.vswitch.effects import Datagram
from pyovn.vswitch.tunnel.encap import encode_geneve
from tests.openflow.sample_messages import CASES
from tests.packet.frames import FRAMES
from tests.vswitch.board import Board, make_board, parse_rule
from tests.vswitch.hostile_input import HANDLING


def session(version: int) -> tuple[Board, Connection]:
    """A switch, and an OpenFlow connection to it as its management socket would create."""
    board = make_board("p1", "p2")
    connection = Connection.accepted((version,))
    connection.receive(None, Opened("peer"), 0.0)
    connection.receive(None, pack(">BBHI", version, 0, 8, 1), 0.0)
    board.switch.attach("br0", connection.channel)
    board.settle()
    connection.take()
    return board, connection


def answers(board: Board, connection: Connection, data: bytes) -> Sequence[object]:
    """Send raw bytes to the switch, and return its replies."""
    connection.receive(None, data, 0.0)
    for _ in range(2):
        board.settle()
        connection.tick(0.0)
    return connection.take()


UNSPEAKABLE = {
    "a bundle in OpenFlow 1.0": "01040018000000074f4e4600000008fc0000000500000003",
    "a get-async request in OpenFlow 1.0": "011a000800000007",
}


@pytest.mark.parametrize("what", UNSPEAKABLE)
def test_invalid_openflow_request_gets_an_error_reply(what: str) -> None:
    board, connection = session(OF10)
    (answer,) = answers(board, connection, bytes.fromhex(UNSPEAKABLE[what]))
    assert isinstance(answer, bytes)
    _, xid, message = decode(answer)
    assert (xid, type(message)) == (7, Error)


ENCODED = []
for _message, _version in CASES:
    try:
        ENCODED.append(bytearray(encode(_message, _version, 7)))
    except OpenFlowError:
        continue


CHANGES = st.lists(st.tuples(st.integers(1, 4000), st.integers(0, 255)), max_size=4)


@given(
    st.sampled_from(VERSIONS),
    st.lists(st.tuples(st.sampled_from(ENCODED), CHANGES, st.booleans()), max_size=8),
)
@settings(max_examples=150, deadline=None, suppress_health_check=list(HealthCheck))
def test_no_openflow_message_crashes_the_switch(
    version: int, sent: list[tuple[bytearray, list[tuple[int, int]], bool]]
) -> None:
    board, connection = session(version)
    for original, changes, keep_length in sent:
        data = bytearray(original)
        data[0] = version
        for at, value in changes:
            data[at % len(data)] = value
        if keep_length:
            data[2:4] = len(data).to_bytes(2, "big")
        answers(board, connection, bytes(data))
    assert board.numbers() == {"p1": 1, "p2": 2}


def test_truncated_frame_is_forwarded_or_dropped() -> None:
    board = make_board("p1", "p2", ("g1", "geneve", {"remote_ip": "flow", "key": "flow"}))
    assert board.ask(*(parse_rule(rule) for rule in HANDLING)) == []
    for frame in FRAMES:
        for length in range(len(frame) + 1):
            board.send("p1", frame[:length])
            arrived = encode_geneve(5, [(0x102, 0x80, bytes(4))], frame[:length])
            board.switch.receive(None, Datagram(0xC0000202, 1, 4, 6081, arrived), 0.0)
            board.switch.take()


def test_truncated_or_corrupt_geneve_headers_do_not_crash_the_switch() -> None:
    board = make_board("p1", ("g1", "geneve", {"remote_ip": "flow", "key": "flow"}))
    datagram = encode_geneve(5, [(0x102, 0x80, bytes(4)), (0x103, 1, bytes(8))], FRAMES[0])
    lies = [datagram[:at] + bytes([value]) + datagram[at + 1 :] for at in (0, 11) for value in range(256)]
    for payload in [*lies, *(datagram[:length] for length in range(len(datagram) + 1))]:
        board.switch.receive(None, Datagram(0xC0000202, 1, 4, 6081, payload), 0.0)
        board.switch.take()
    assert board.ask(parse_rule("actions=drop")) == []
