"""Real Unix sockets for the databases of a simulated network, so that OVSDB clients such as a CMS driver can connect."""

from __future__ import annotations

import contextlib
import selectors
import socket
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pyovn.core.transport import ByteStream
from pyovn.lab.databases import Databases, Session
from pyovn.lab.network import Network
from pyovn.runtime.io.unixsocket import bind_unix

STEP_S = 0.01
"""The interval in seconds at which simulated time catches up with the real clock while a client is connected."""
READ_SIZE = 256 * 1024


@dataclass(frozen=True, slots=True)
class Sockets:
    """The remotes of a simulated network's databases, in the syntax of options such as `--db`."""

    northbound: str
    southbound: str
    hosts: dict[str, str]
    """The remote of each host's Open_vSwitch database, by host name."""


class Client(Session):
    """A real client's connection. `waiting` holds the server's data that the socket has not accepted yet."""

    def __init__(self, sock: socket.socket, databases: Databases) -> None:
        super().__init__(databases, "unix")
        self.sock = sock
        self.waiting = b""

    def arrived(self, stream: ByteStream, data: bytes) -> None:
        self.waiting += data


@contextlib.contextmanager
def serving(network: Network, folder: Path) -> Iterator[Sockets]:
    """Serve the network's databases on Unix sockets in `folder` during the block. A separate thread handles the sockets."""
    (central,) = (node.central for node in network.nodes.values() if node.central is not None)
    servers = {"ovnnb_db.sock": central.databases, "ovnsb_db.sock": central.databases}
    servers |= {f"{name}.sock": node.databases for name, node in network.nodes.items()}
    sockets = LabSockets(network, {str(folder / name): databases for name, databases in servers.items()})
    thread = threading.Thread(target=sockets.run, name="lab sockets", daemon=True)
    thread.start()
    northbound, southbound, *hosts = (f"unix:{folder / name}" for name in servers)
    try:
        yield Sockets(northbound, southbound, dict(zip(network.nodes, hosts)))
    finally:
        sockets.stop()
        thread.join()


class LabSockets:
    """Relays between real sockets and simulated database servers, and advances simulated time with the real clock."""

    def __init__(self, network: Network, places: dict[str, Databases]) -> None:
        self._network = network
        self._selector = selectors.DefaultSelector()
        self._clients: set[Client] = set()
        self._stopped = False
        self._wake, alarm = socket.socketpair()
        self._selector.register(alarm, selectors.EVENT_READ, None)
        self._listeners = [alarm]
        for file, databases in places.items():
            listener = socket.socket(socket.AF_UNIX)
            bind_unix(listener, file)
            listener.listen()
            self._listeners.append(listener)
            self._selector.register(listener, selectors.EVENT_READ, databases)

    def stop(self) -> None:
        """Make `run` return. Safe to call from another thread."""
        self._stopped = True
        # While a client is connected, `run` may see the flag and close the other end before the byte is sent.
        with self._wake, contextlib.suppress(OSError):
            self._wake.send(b"!")

    def run(self) -> None:
        """Serve until `stop`."""
        before = time.monotonic()
        while not self._stopped:
            events = self._selector.select(STEP_S if self._clients else None)
            with self._network.lock:
                now = time.monotonic()
                for key, _ in events:
                    self._receive(key.fileobj, key.data)
                self._network.world.run(min(now - before, STEP_S * 10))
                before = now
                for client in list(self._clients):
                    self._send(client)
        for client in list(self._clients):
            self._end(client)
        for sock in self._listeners:
            sock.close()
        self._selector.close()

    def _receive(self, sock: Any, user: Databases | Client | None) -> None:
        if isinstance(user, Databases):
            accepted, _ = sock.accept()
            accepted.setblocking(False)
            client = Client(accepted, user)
            self._clients.add(client)
            self._selector.register(accepted, selectors.EVENT_READ, client)
        elif isinstance(user, Client):
            try:
                data = user.sock.recv(READ_SIZE)
            except BlockingIOError:
                return
            except OSError:
                data = b""
            if data:
                user.say(data)
            else:
                self._end(user)

    def _send(self, client: Client) -> None:
        try:
            while client.waiting:
                client.waiting = client.waiting[client.sock.send(client.waiting) :]
        except BlockingIOError:
            return
        except OSError:
            client.close()
        if not client.is_open:
            self._end(client)

    def _end(self, client: Client) -> None:
        if client in self._clients:
            self._clients.remove(client)
            self._selector.unregister(client.sock)
            client.sock.close()
            client.close()
