"""The debug log of JSON-RPC messages."""

from __future__ import annotations

import logging

import pytest

from pyovn.ovsdb.protocol.jsonrpc import Message, Notify, Reply, Request
from pyovn.ovsdb.protocol.traffic import received, sent
from tests.ovsdb.wires import Client, empty_database, new_server

CASES: list[tuple[Message, str]] = [
    (Request("transact", ["db", {"op": "abort"}], 3), 'request, method="transact", params=["db",{"op":"abort"}], id=3'),
    (Notify("update", [None, {}]), 'notification, method="update", params=[null,{}]'),
    (Reply("echo", []), 'reply, result=[], id="echo"'),
    (Reply(4, None, "unknown method"), 'error, error="unknown method", id=4'),
]


@pytest.mark.parametrize(("message", "shown"), CASES)
def test_messages_are_formatted_for_the_log(message: Message, shown: str, caplog: pytest.LogCaptureFixture) -> None:
    with caplog.at_level(logging.DEBUG, "jsonrpc"):
        sent("unix:x", message)
        received("unix:x", message)
    assert caplog.messages == [f"unix:x: send {shown}", f"unix:x: received {shown}"]


def test_messages_are_not_logged_by_default(caplog: pytest.LogCaptureFixture) -> None:
    with caplog.at_level(logging.INFO, "jsonrpc"):
        sent("unix:x", Notify("update", []))
    assert not caplog.messages


def test_server_logs_requests_replies_and_updates(caplog: pytest.LogCaptureFixture) -> None:
    client = Client(new_server(empty_database()), 1)
    with caplog.at_level(logging.DEBUG, "jsonrpc"):
        client.call("monitor_cond", "OVN_Northbound", "m", {"Address_Set": [{"columns": ["name"]}]}, ident=1)
        client.call(
            "transact", "OVN_Northbound", {"op": "insert", "table": "Address_Set", "row": {"name": "needle"}}, ident=2
        )
    assert [message.split("=")[0] for message in caplog.messages] == [
        "unix#1: received request, method",
        "unix#1: send reply, result",
        "unix#1: received request, method",
        "unix#1: send notification, method",
        "unix#1: send reply, result",
    ]
    assert ["needle" in message for message in caplog.messages] == [False, False, True, True, False]
