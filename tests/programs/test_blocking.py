"""The blocking JSON-RPC client, against a peer that sends partial replies, notifications, or nothing."""

from __future__ import annotations

import json
import socket
import ssl
from unittest.mock import Mock

import pytest

from pyovn.command_io.blocking import BlockingClient, CallError, ConnectError, connect


def ends() -> tuple[BlockingClient, socket.socket]:
    near, far = socket.socketpair()
    return BlockingClient(near), far


ANSWER: dict[str, object] = {"id": 0, "result": {"text": '}"{', "more": [{}, "é"]}, "error": None}
UPDATE: dict[str, object] = {"id": None, "method": "update2", "params": ["m", {}]}
ECHO: dict[str, object] = {"id": "echo", "method": "echo", "params": [1]}


def written(*messages: object) -> bytes:
    return b"\n".join(json.dumps(message, ensure_ascii=False).encode() for message in messages)


@pytest.mark.parametrize("messages", [[ANSWER], [UPDATE, ANSWER], [ECHO, ANSWER], [UPDATE, ECHO, ANSWER]])
def test_call_returns_its_reply_even_if_notifications_and_echoes_precede_it(messages: list[dict[str, object]]) -> None:
    client, peer = ends()
    peer.sendall(written(*messages))
    assert client.call("x", []) == ANSWER["result"]
    client.wait(0)
    assert [method for method, _ in client.notifications] == ["update2"] * messages.count(UPDATE)
    heard = peer.recv(10_000)
    assert (b'"id":"echo","result":[1]' in heard) == (ECHO in messages)


def test_long_reply_is_received_completely() -> None:
    client, peer = ends()
    peer.setblocking(False)
    data = written({**ANSWER, "result": ["x" * 100] * 1000})
    sent = peer.send(data)
    assert sent == len(data)
    assert client.call("x", []) == ["x" * 100] * 1000


@pytest.mark.parametrize("then", [TimeoutError, b""], ids=["silence", "the end"])
def test_reply_split_at_object_boundaries_is_reassembled(then):
    pieces = [b'{"id":0,"error":null,"result":[{"a":{}', b"}", b"]}", then]
    assert BlockingClient(Mock(**{"recv.side_effect": pieces})).call("x", []) == [{"a": {}}]


@pytest.mark.parametrize("sending", [None, BrokenPipeError(32, "Broken pipe")])
def test_tls_alert_is_reported_as_the_failure_reason(sending):
    alert = ssl.SSLError(1, "")
    alert.reason = "SSLV3_ALERT_CERTIFICATE_EXPIRED"
    with pytest.raises(ConnectError, match="Protocol error: sslv3 alert certificate expired"):
        BlockingClient(Mock(**{"recv.side_effect": alert, "sendall.side_effect": sending})).call("x", [])


def test_call_raises_on_an_error_reply_and_on_a_disconnect() -> None:
    client, peer = ends()
    peer.sendall(written({"id": 0, "result": None, "error": {"error": "x"}}))
    with pytest.raises(CallError) as caught:
        client.call("x", [])
    assert caught.value.error == {"error": "x"}
    peer.close()
    with pytest.raises(ConnectError):
        client.call("x", [])


def test_notifications_before_a_reply_are_kept() -> None:
    client, peer = ends()
    peer.sendall(written(ANSWER, UPDATE))
    client.call("x", [])
    client.wait(5)
    assert client.notifications == [("update2", ["m", {}])]


def test_wait_for_notifications_returns_when_its_timeout_expires() -> None:
    client, _peer = ends()
    client.wait(0.001)
    assert client.notifications == []


UNREACHABLE = [
    ("unix:/nonexistent", "No such file or directory"),
    ("tcp:127.0.0.1:1", "Connection refused"),
    ("tcp:127.0.0.1:99999", "Address family not supported by protocol"),
    ("foo:bar", "Address family not supported by protocol"),
    ("", "Address family not supported by protocol"),
    ("unix:/nonexistent,tcp:127.0.0.1:1", "Connection refused"),
]


@pytest.mark.parametrize(("remote", "reason"), UNREACHABLE)
def test_connect_error_has_the_system_error_text(remote: str, reason: str) -> None:
    with pytest.raises(ConnectError) as caught:
        connect(remote)
    assert str(caught.value) == reason
