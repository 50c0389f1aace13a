"""Queues and flows for the tests of traffic shaping."""

from __future__ import annotations

import socket

from pyovn.openflow.message import BarrierReply, BarrierRequest, Error, Hello
from pyovn.openflow.message_codec import decode, encode
from tests.vswitch.board import parse_rule
from tests.waiting import PATIENCE_S


def add_rules(veths, *rules):
    """Add OpenFlow flows to br0, and assert that the switch reports no error."""
    with socket.socket(socket.AF_UNIX) as session:
        session.settimeout(PATIENCE_S)
        session.connect(f"{veths.folder}/a/br0.mgmt")
        messages = (Hello((6,)), *map(parse_rule, rules), BarrierRequest())
        session.sendall(b"".join(encode(message, 6, number) for number, message in enumerate(messages)))
        pending = b""
        replies = []
        while not any(isinstance(message, BarrierReply) for message in replies):
            pending += session.recv(65536)
            while len(pending) >= 8 and len(pending) >= int.from_bytes(pending[2:4], "big"):
                size = int.from_bytes(pending[2:4], "big")
                replies.append(decode(pending[:size])[2])
                pending = pending[size:]
    assert not [message for message in replies if isinstance(message, Error)]


QOS = (
    "--id=@qos create qos type=linux-htb other-config:max-rate=100000000 queues=1=@slow,2=@fast -- "
    "--id=@slow create queue other-config:min-rate=10000000 other-config:max-rate=10000000 -- "
    "--id=@fast create queue other-config:min-rate=60000000"
)
