"""JSON-RPC framing: any split of a stream gives the same messages, invalid input is refused, and the time is linear in
the input size.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from contextlib import nullcontext
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pyovn.ovsdb.protocol.jsonrpc import Framer, Notify, ProtocolError, Reply, Request, decode, encode, encode_json
from pyovn.ovsdb.protocol.undecoded import decode_long

JSON = st.recursive(
    st.none()
    | st.booleans()
    | st.integers(-(2**53), 2**53)
    | st.text(max_size=8)
    | st.sampled_from(['"', "\\", "{", "}", '\\"{', "é{"]),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.text(max_size=4), inner, max_size=3),
    max_leaves=12,
)


@pytest.mark.long
@given(
    st.lists(st.dictionaries(st.text(max_size=3), JSON, max_size=3), max_size=4),
    st.data(),
    st.sampled_from(["", " ", "\n\t "]),
)
def test_framing_is_independent_of_how_the_stream_is_split(
    objects: list[dict[str, Any]], data: st.DataObject, blank: str
) -> None:
    stream = blank.join(
        ["", *(json.dumps(each, ensure_ascii=data.draw(st.booleans())) for each in objects), ""]
    ).encode()
    cuts = sorted(data.draw(st.lists(st.integers(0, len(stream)), max_size=6)))
    framer = Framer()
    frames: list[bytes] = []
    for start, stop in zip([0, *cuts], [*cuts, len(stream)]):
        frames += framer.feed(stream[start:stop])
    assert [json.loads(frame) for frame in frames] == objects
    assert framer.pending <= len(blank)


def test_message_is_framed_byte_by_byte() -> None:
    message = rb'{"id":1,"method":"echo","params":["a\\\"}{",{"b":[]}]}'
    framer = Framer()
    frames = [frame for byte in message for frame in framer.feed(bytes([byte]))]
    assert frames == [message]


@pytest.mark.parametrize("stream", [b"nope", b"[1]", b'{"a":1}x', b"1", b'"a"'])
def test_stream_with_anything_but_objects_is_refused(stream: bytes) -> None:
    with pytest.raises(ProtocolError):
        Framer().feed(stream)


@pytest.mark.parametrize(
    ("text", "refused"), [(rb"a\u0000b", True), (rb"\\\u0000", True), (rb"\\u0000", False), (rb"\u0001", False)]
)
@pytest.mark.parametrize("read", [decode, decode_long])
def test_null_bytes_in_strings_are_refused(text: bytes, refused: bool, read: Callable[[Any], object]) -> None:
    (frame,) = Framer().take(b'{"id":1,"method":"transact","params":["' + text + b'"]}')
    with pytest.raises(ProtocolError, match="null bytes") if refused else nullcontext():
        read(frame if isinstance(frame, bytes) or read is decode else encode_json(frame))


def test_oversized_message_is_refused() -> None:
    framer = Framer(largest=100)
    framer.feed(b'{"a":"' + b"x" * 90)
    with pytest.raises(ProtocolError):
        framer.feed(b"x" * 20)


def check_linear(piece: bytes, count: int) -> None:
    """Feed a long, incomplete message in many pieces.

    There is no timing assertion: quadratic framing would make the test run for too long.
    """
    framer = Framer()
    framer.feed(b'{"a":')
    for _ in range(count):
        assert framer.feed(piece) == []


@pytest.mark.parametrize(
    "piece",
    [b'"' + b"x" * 4096, b"[" * 4096, b'{"":' * 1024, b"[]," * 1365, b'{"":0},' * 585, b"\\" * 4095, b'"",' * 1000],
)
def test_framing_time_is_linear_in_the_message_size(piece: bytes) -> None:
    check_linear(piece, 2000)


def test_message_that_is_too_deep_for_the_decoder_is_a_protocol_error():
    # Python limits the depth by the size of the stack, which has room for several hundred thousand levels.
    levels = 5_000_000
    (frame,) = Framer().feed(b'{"id":1,"result":' + b"[" * levels + b"]" * levels + b"}")
    with pytest.raises(ProtocolError, match="nesting depth"):
        decode(frame)


ROUND_TRIPS = [
    Request("echo", ["a", 1], 7),
    Request("echo", [], "seven"),
    Notify("update", [None, {"T": {}}]),
    Reply(1, {"a": None}),
    Reply([1], None, "canceled"),
]


@pytest.mark.parametrize("message", ROUND_TRIPS)
def test_json_rpc_messages_round_trip(message: Request | Notify | Reply) -> None:
    assert decode(encode(message)) == message


NO_MESSAGES = [
    b"{}",
    b'{"id":1}',
    b'{"id":1,"method":5}',
    b'{"id":1,"method":"a","params":5}',
    b'{"id":1,"method":"a","params":[],"error":"x"}',
    b'{"id":1,"method":"a","params":[\xff]}',
    b'{"id":1,"method":"a","params":["\xff"]}',
    b'{"id":1,}',
    b'{"id":1,"method":"a","params":' + b"[" * 200_000 + b"]" * 200_000 + b"}",
    b'{"a":' * 10_000 + b"1" + b"}" * 10_000,
]


@pytest.mark.parametrize("frame", NO_MESSAGES, ids=lambda frame: repr(frame[:30]))
def test_invalid_json_rpc_messages_are_refused(frame: bytes) -> None:
    with pytest.raises(ProtocolError):
        decode(frame)


@given(st.data())
def test_long_messages_fed_in_large_pieces_are_framed_whole(data: st.DataObject) -> None:
    odd = [
        {"a": [{}, {"b": '"}{'}]},
        "\\",
        '\\"',
        "{" * 50,
        {"c": {"d": {"e": {"f": {"g": {"h": {"i": 1}}}}}}},
        "x" * 3000,
    ]
    pieces = data.draw(st.lists(st.sampled_from(odd), min_size=20, max_size=60))
    stream = json.dumps({"rows": pieces}).encode() * 2
    size = data.draw(st.integers(4000, 9000))
    framer = Framer()
    frames = [frame for start in range(0, len(stream), size) for frame in framer.feed(stream[start : start + size])]
    assert [json.loads(frame) for frame in frames] == [{"rows": pieces}] * 2
