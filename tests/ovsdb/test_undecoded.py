"""Lazy decoding of long messages gives the same messages and errors as decoding them at once."""

from __future__ import annotations

import pytest

from pyovn.ovsdb.protocol.jsonrpc import ProtocolError, Reply, Request, decode, encode
from pyovn.ovsdb.protocol.undecoded import Undecoded, decode_long

FRAMES = [
    b'{"id":1,"method":"transact","params":["db",{"op":"comment","comment":"a"},{"op":"abort"}]}',
    b'{"params":["db"],"id":["a",2],"method":"transact"}',
    b'{"id":1,"method":"transact","params":[]}',
    b'{"id":1,"method":"transact","params":["db"],"result":null,"error":null}',
    '{"id":1,"method":"transact","params":["db",{"op":"comment","comment":"ä"}]}'.encode(),
    b'{"id":1,"method":"transact","params":null}',
    b'{"id":null,"method":"transact","params":["db"]}',
    b'{"id":1,"method":"monitor","params":["db",null,{}]}',
    b'{"id":1,"result":[{}],"error":null}',
    b'{"id":1,"result":{"a":[]},"error":null}',
    b'{"id":1,"result":null,"error":["no"]}',
]

REFUSED = [
    b'{"id":1,"method":"transact","params":["db"],"result":[]}',
    b'{"id":1,"method":"transact","params":["db",{"a":tru}]}',
    b'{"id":1,"method":"transact","params":["db","\xff"]}',
    b'{"id":1,"method":"transact","params":{}}',
    b'{"id":1,"method":"transact","params":[' + b"[" * 1_000_000 + b"]" * 1_000_000 + b"]}",
]


@pytest.mark.parametrize("frame", FRAMES)
def test_lazy_decoding_gives_the_same_message(frame: bytes) -> None:
    message = decode_long(frame)
    wanted = decode(frame)
    assert type(message) is type(wanted)
    if isinstance(message, Request) and isinstance(wanted, Request):
        assert (message.method, message.id, [*message.params]) == (wanted.method, wanted.id, wanted.params)
    elif isinstance(message, Reply) and isinstance(message.result, Undecoded):
        assert wanted == message._replace(result=[*message.result])
        assert encode(message) == encode(wanted)
    else:
        assert message == wanted


@pytest.mark.parametrize("frame", REFUSED)
def test_lazy_decoding_gives_the_same_error(frame: bytes) -> None:
    with pytest.raises(ProtocolError) as refusal:
        decode_long(frame)
    with pytest.raises(ProtocolError) as wanted:
        decode(frame)
    assert str(refusal.value) == str(wanted.value)


def test_lazily_decoded_request_parameters_can_be_indexed_and_sliced() -> None:
    message = decode_long(FRAMES[0])
    assert isinstance(message, Request) and isinstance(message.params, Undecoded)
    operations = message.params[1:]
    assert (message.params[0], len(operations), operations[0], [*operations][1]) == (
        "db",
        2,
        {"op": "comment", "comment": "a"},
        {"op": "abort"},
    )
