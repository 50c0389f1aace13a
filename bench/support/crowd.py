"""Light southbound clients, which replay the requests of a real ovn-controller (`fleet_recording.py`) over TLS and
discard the rows.

They connect, probe, time out, back off and resume their monitors as ovn-controller does with its default settings. They
do not parse JSON: both servers begin every message with its id, and end a successful reply with its error.
"""

from __future__ import annotations

import json
import re
import selectors
import socket
import ssl
import threading
import time
from collections import Counter, deque
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import islice
from typing import Any, NamedTuple

from pyovn.ovsdb.engine.history import NO_TRANSACTION
from pyovn.ovsdb.protocol.reconnect import Action, Reconnect, State

START = b'{"id":'
SUCCESS = b'"error":null}'
NO_EXTENSION = b'"error":"unknown method"'
"""The answer of upstream's server to a request that only pyovn's has. The host then goes on without it."""
UPDATE = re.compile(rb'\{"id":null,"method":"update3","params":\[\["monid",([^\]]*?)(?:,\d+)?\],"([0-9a-f-]{36})"')
ROWS = re.compile(rb'\{"id":(\d+),"result":\[(true|false),"([0-9a-f-]{36})"')
PROBE = b'{"id":"echo","method":"echo","params":[]}'
PROBE_REPLY = b'{"id":"echo","result":[],"error":null}'
TIMER_S = 0.1
READS_A_TURN = 64
HANDSHAKES_A_TURN = 4
"""Real hosts have a processor each. Here, one client's handshake must not make the others miss the server's probes."""
RECEIVE_BUFFER = 256 * 1024
"""Real hosts read at once. Here, the kernel would hold many MB for each client, and the server's probe would wait
behind them.
"""
WOULD_BLOCK = (ssl.SSLWantReadError, ssl.SSLWantWriteError, BlockingIOError)


class Asked(NamedTuple):
    """An encoded request. `monitor` names the monitor that a `monitor_cond_since` starts, and is empty otherwise."""

    text: bytes
    ident: bytes
    monitor: bytes


def asked(request: dict[str, Any], text: bytes) -> Asked:
    """`text` is the encoding of `request` for some host."""
    is_monitor = request["method"] == "monitor_cond_since"
    monitor = json.dumps(request["params"][1][1:], separators=(",", ":"))[1:-1] if is_monitor else ""
    return Asked(text, str(request["id"]).encode(), monitor.encode())


@dataclass(eq=False)
class Client:
    """One host. It replays `first` until it has been synchronized once, and `again` from then on."""

    context: ssl.SSLContext
    reconnect: Reconnect
    first: Sequence[Sequence[Asked]]
    again: Sequence[Sequence[Asked]]
    sock: ssl.SSLSocket | None = None
    steps: deque[Sequence[Asked]] = field(default_factory=deque)
    awaited: int = 0
    is_synchronized: bool = False
    is_downloading: bool = False
    unsent: bytes = b""
    tail: bytes = b""
    monitors: dict[bytes, bytes] = field(default_factory=dict)
    """The monitor for each request id."""
    known: dict[bytes, bytes] = field(default_factory=dict)
    """The last transaction id of each monitor."""


class Crowd:
    """Runs clients in a thread.

    `counts` has the bytes received, the downloads and resumptions, and the reasons for lost connections.
    """

    def __init__(self) -> None:
        self.clients: list[Client] = []
        self.counts: Counter[str] = Counter()
        self._calls: deque[Callable[[], object]] = deque()
        self._dialing: dict[Client, None] = {}
        self._selector = selectors.DefaultSelector()
        self._is_over = False
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    @property
    def behind(self) -> int:
        """The number of clients that lack rows or replies."""
        assert self._thread.is_alive()
        return len(self._calls) + sum(not client.is_synchronized or client.awaited > 0 for client in self.clients)

    def add(self, client: Client) -> None:
        self._calls.append(lambda: self.clients.append(client))

    def write(self, client: Client, database: str, operations: list[dict[str, Any]]) -> None:
        """Send a transaction from a client, if it is connected."""
        request = json.dumps({"id": "write", "method": "transact", "params": [database, *operations]}).encode()
        self._calls.append(lambda: client.is_synchronized and self._ask(client, [request]))

    def cut(self) -> None:
        self._calls.append(lambda: [self._lose(client, "cut") for client in self.clients if client.sock])

    def close(self) -> None:
        self._is_over = True
        self._thread.join()
        for client in self.clients:
            self._close(client)
        self._selector.close()

    def _run(self) -> None:
        timers_at = 0.0
        while not self._is_over:
            while self._calls:
                self._calls[0]()
                self._calls.popleft()
            ready = [key.data for key, _ in self._selector.select(0 if self._dialing else TIMER_S / 10)]
            connecting = sorted(
                (each for each in ready if not each.reconnect.connected), key=lambda each: each.reconnect.since
            )
            for client in (*(each for each in ready if each.reconnect.connected), *connecting[:HANDSHAKES_A_TURN]):
                self._serve(client)
            for client in list(islice(self._dialing, max(0, HANDSHAKES_A_TURN - len(connecting)))):
                del self._dialing[client]
                self._expire(client)
            if time.monotonic() >= timers_at:
                timers_at = time.monotonic() + TIMER_S
                self._run_timers()

    def _run_timers(self) -> None:
        now = time.monotonic()
        for client in [each for each in self.clients if each.reconnect.due() <= now]:
            if client.reconnect.state is State.BACKOFF:
                self._dialing[client] = None
            else:
                self._expire(client)

    def _expire(self, client: Client) -> None:
        if client.sock and client.reconnect.due() <= time.monotonic():
            # This thread serves all clients, so the answer may be waiting unread.
            self._serve(client)
        was_connected = client.reconnect.connected
        action = client.reconnect.run(time.monotonic())
        if action is Action.CONNECT:
            self._dial(client)
        elif action is Action.PROBE:
            self._ask(client, [PROBE])
        elif action is Action.DISCONNECT:
            self.counts["probe timeout" if was_connected else "connect timeout"] += 1
            self._close(client)

    def _dial(self, client: Client) -> None:
        """On loopback, `connect` succeeds or fails at once, unless the server's queue is full."""
        _, host, port = client.reconnect.remote.split(":")
        try:
            sock = socket.create_connection((host, int(port)), TIMER_S / 10)
        except OSError:
            self.counts["refused"] += 1
            client.reconnect.closed(time.monotonic())
            return
        sock.setblocking(False)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, RECEIVE_BUFFER)
        with suppress(OSError):
            client.sock = client.context.wrap_socket(sock, do_handshake_on_connect=False)
            self._selector.register(client.sock, selectors.EVENT_READ, client)
            self._serve(client)

    def _serve(self, client: Client) -> None:
        if client.sock is None:
            return
        try:
            if client.reconnect.state is State.CONNECTING:
                self._shake_hands(client)
            else:
                self._flush(client)
                self._read(client)
        except WOULD_BLOCK:
            pass
        except OSError:
            self._lose(client, "closed" if client.reconnect.connected else "refused")

    def _shake_hands(self, client: Client) -> None:
        assert client.sock is not None
        client.sock.do_handshake()
        client.reconnect.opened(time.monotonic())
        client.steps = deque(client.first)
        self._step(client)

    def _read(self, client: Client) -> None:
        parts = [client.tail]
        try:
            while client.sock and len(parts) <= READS_A_TURN:
                parts.append(client.sock.recv(1 << 14))
                if not parts[-1]:
                    raise ConnectionResetError
        finally:
            if len(parts) > 1:
                self._take(client, b"".join(parts))

    def _take(self, client: Client, data: bytes) -> None:
        client.reconnect.activity(time.monotonic())
        self.counts["bytes"] += len(data) - len(client.tail)
        end = data.rfind(b"}") + 1
        client.tail = data[end:]
        start = data.find(START, 0, end)
        while start >= 0:
            self._note(client, data[start : start + 200])
            start = data.find(START, start + 1, end)
        errors = data.count(b'"error":', 0, end)
        successes = errors and data.count(SUCCESS, 0, end) + data.count(NO_EXTENSION, 0, end)
        client.awaited -= successes
        if errors > successes:
            self._lose(client, "error")
        elif not client.awaited and not client.is_synchronized:
            self._step(client)

    def _note(self, client: Client, head: bytes) -> None:
        if found := UPDATE.match(head):
            client.known[found[1]] = found[2]
        elif (found := ROWS.match(head)) and found[1] in client.monitors:
            monitor = client.monitors[found[1]]
            client.known[monitor] = found[3]
            client.is_downloading |= found[2] == b"false" and b"," not in monitor
            if b"," not in monitor:
                self.counts["resumed" if found[2] == b"true" else "downloaded"] += 1
        elif head.startswith(b'{"id":"echo","method"'):
            client.unsent += PROBE_REPLY
            self._flush(client)

    def _step(self, client: Client) -> None:
        if not client.steps:
            client.is_synchronized = True
            client.is_downloading = False
            client.first = client.again
            return
        texts = []
        for text, ident, monitor in client.steps.popleft():
            if monitor:
                client.monitors[ident] = monitor
                before, _, after = text.rpartition(NO_TRANSACTION.encode())
                text = before + client.known.get(monitor, NO_TRANSACTION.encode()) + after
            texts.append(text)
        self._ask(client, texts)

    def _ask(self, client: Client, requests: list[bytes]) -> None:
        client.awaited += len(requests)
        client.unsent += b"".join(requests)
        self._flush(client)

    def _flush(self, client: Client) -> None:
        if not client.unsent or client.sock is None:
            return
        try:
            while client.unsent:
                client.unsent = client.unsent[client.sock.send(client.unsent) :]
        except WOULD_BLOCK:
            pass
        except OSError:
            client.unsent = b""
        self._selector.modify(
            client.sock, selectors.EVENT_READ | (selectors.EVENT_WRITE if client.unsent else 0), client
        )

    def _lose(self, client: Client, reason: str) -> None:
        if client.sock is not None:
            self.counts[reason] += 1
            client.reconnect.closed(time.monotonic())
            self._close(client)

    def _close(self, client: Client) -> None:
        if client.sock is not None:
            self._selector.unregister(client.sock)
            client.sock.close()
        if client.is_downloading:
            client.known.clear()
            client.is_downloading = False
        client.sock = None
        client.awaited = 0
        client.is_synchronized = False
        client.unsent = b""
        client.tail = b""
