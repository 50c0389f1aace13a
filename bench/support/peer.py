"""A stub OpenFlow switch that acknowledges every flow at once, so that a benchmark measures only the controller.

    python bench/peer.py SOCKET

It stores no flows, and answers only the requests of ovn-controller's start-up. On SIGUSR1 it writes the number of flows
received to a file next to its socket.
"""

from __future__ import annotations

import selectors
import signal
import socket
import sys
from pathlib import Path

from pyovn.openflow.message import (
    BundleControl,
    BundleKind,
    FeaturesReply,
    FeaturesRequest,
    GroupFeaturesReply,
    GroupFeaturesRequest,
    Hello,
    MeterFeaturesReply,
    MeterFeaturesRequest,
    TlvMapping,
    TlvTableReply,
    TlvTableRequest,
)
from pyovn.openflow.message_codec import decode, encode

VERSION = 6
HELLO = 0
ECHO = 2
VENDOR = 4
FEATURES = 5
FLOW_MOD = 14
PARTS = 18
BARRIER = 20
BUNDLE = 33
ADD = 34
PIECE = 1 << 20
ANSWERS = {
    FeaturesRequest: FeaturesReply(1),
    TlvTableRequest: TlvTableReply(mappings=(TlvMapping(0x0102, 0x80, 4, 0),)),
    GroupFeaturesRequest: GroupFeaturesReply(capabilities=7),
    MeterFeaturesRequest: MeterFeaturesReply(262144, 1 << 1, 0xF, 8, 0),
}


class Session:
    """The connection from one OpenFlow controller."""

    def __init__(self, stream: socket.socket) -> None:
        self.stream = stream
        self.rules = 0
        self._rest = b""
        stream.sendall(encode(Hello((VERSION,)), VERSION, 0))

    def read(self) -> bool:
        """Read and answer the available messages. Returns False at the end of the stream."""
        data = self.stream.recv(PIECE)
        data = self._rest + data if self._rest else data
        at = 0
        answers = []
        while len(data) - at >= 8:
            size = data[at + 2] << 8 | data[at + 3]
            if len(data) - at < size:
                break
            kind = data[at + 1]
            if kind in (ADD, FLOW_MOD):
                self.rules += 1
            else:
                answers.append(answer(kind, data[at : at + size]))
            at += size
        was = len(self._rest)
        self._rest = data[at:]
        if any(answers):
            self.stream.sendall(b"".join(answers))
        return len(data) > was


def answer(kind: int, message: bytes) -> bytes:
    """The reply to an OpenFlow message; empty for most types."""
    if kind in (ECHO, BARRIER):
        return bytes((message[0], kind + 1)) + message[2:]
    if kind not in (VENDOR, FEATURES, PARTS, BUNDLE):
        return b""
    _, xid, request = decode(message)
    if isinstance(request, BundleControl):
        return encode(BundleControl(request.bundle_id, BundleKind(request.kind + 1), request.flags), VERSION, xid)
    return encode(ANSWERS[type(request)], VERSION, xid) if type(request) in ANSWERS else b""


def serve(listener: socket.socket, sessions: list[Session]) -> None:
    """Accept controllers and answer their messages forever."""
    with selectors.DefaultSelector() as selector:
        selector.register(listener, selectors.EVENT_READ)
        while True:
            for key, _ in selector.select():
                turn(selector, key.data, listener, sessions)


def turn(
    selector: selectors.BaseSelector, session: Session | None, listener: socket.socket, sessions: list[Session]
) -> None:
    """Accept a new controller if `session` is None, or else read from that session."""
    if session is None:
        sessions.append(Session(listener.accept()[0]))
        selector.register(sessions[-1].stream, selectors.EVENT_READ, sessions[-1])
    elif not is_open(session):
        selector.unregister(session.stream)
        session.stream.close()


def is_open(session: Session) -> bool:
    """Read from a session. Returns False if the controller has disconnected."""
    try:
        return session.read()
    except ConnectionError:
        return False


def main() -> None:
    """Serve until the process is killed."""
    path = Path(sys.argv[1])
    listener = socket.socket(socket.AF_UNIX)
    listener.bind(str(path))
    listener.listen()
    sessions: list[Session] = []
    signal.signal(
        signal.SIGUSR1, lambda *_: path.with_suffix(".rules").write_text(str(sum(each.rules for each in sessions)))
    )
    serve(listener, sessions)


if __name__ == "__main__":
    main()
