"""Streams over real sockets: data transfer, error texts, backlogs and long socket paths."""

from __future__ import annotations

import errno
import logging
import os
import resource
import socket
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from pathlib import Path

import pytest

from pyovn.core.remote import Remote, RemoteError, parse_remote
from pyovn.runtime.io.loop import Loop
from pyovn.runtime.io.stream import Listener, Stream, listen, open_stream
from tests.runtime.receiver import Receiver


class Acceptor:
    """A listener, with the streams that it has accepted."""

    def __init__(self, loop: Loop, remote: str) -> None:
        self.loop = loop
        self.accepted: list[tuple[Stream, Receiver]] = []
        self.listener: Listener = listen(loop, parse_remote(remote), self._accept)

    def _accept(self, stream: Stream) -> None:
        receiver = Receiver()
        stream.user = receiver
        stream.begin()
        self.accepted.append((stream, receiver))

    def connect(self, remote: str) -> tuple[Stream, Receiver, Stream, Receiver]:
        """Connect to the listener; returns the client's stream and user, and then the server's."""
        receiver = Receiver()
        stream = open_stream(self.loop, parse_remote(remote), remote, receiver)
        self.loop.run(until=lambda: bool(self.accepted) and receiver.up, timeout_s=120)
        assert receiver.up, receiver.reason
        assert self.accepted, "the client has connected, but not to this listener"
        return stream, receiver, *self.accepted.pop()


@pytest.fixture
def loop() -> Iterator[Loop]:
    made = Loop()
    yield made
    made.close()


@pytest.fixture(params=["unix", "unix with a long name", "tcp", "tcp6", "by name"])
def ends(request: pytest.FixtureRequest, loop: Loop, tmp_path: Path) -> tuple[Stream, Receiver, Stream, Receiver]:
    kind = request.param
    if kind.startswith("unix"):
        folder = tmp_path / ("deep" * 20 if "long" in kind else "d") / ("deeper" * 10 if "long" in kind else "d")
        folder.mkdir(parents=True)
        return Acceptor(loop, f"punix:{folder}/s").connect(f"unix:{folder}/s")
    address = "[::1]" if kind == "tcp6" else "127.0.0.1"
    acceptor = Acceptor(loop, f"ptcp:0:{address}")
    return acceptor.connect(f"tcp:{'localhost' if kind == 'by name' else address}:{acceptor.listener.port}")


def test_bytes_pass_both_ways_and_close_is_reported(
    loop: Loop, ends: tuple[Stream, Receiver, Stream, Receiver]
) -> None:
    near, near_receiver, far, far_receiver = ends
    near.send(b"hello ")
    near.send(b"there")
    near.flush()
    far.send(b"x" * 3_000_000)
    far.flush()
    assert loop.run(
        until=lambda: far_receiver.data == b"hello there" and len(near_receiver.data) == 3_000_000, timeout_s=120
    )
    assert far.backlog == 0
    near.close()
    assert loop.run(until=lambda: far_receiver.reason is not None, timeout_s=120)
    assert near_receiver.reason is None


def test_backlog_grows_while_the_peer_is_not_reading(
    loop: Loop, ends: tuple[Stream, Receiver, Stream, Receiver]
) -> None:
    near, near_receiver, far, _ = ends
    near.want_reading(False)
    for _ in range(10):
        far.send(b"x" * 1_000_000)
        far.flush()
    loop.run(timeout_s=0.01)
    assert far.backlog > 0 and near_receiver.data == b""
    near.want_reading(True)
    assert loop.run(until=lambda: len(near_receiver.data) == 10_000_000, timeout_s=120)
    assert far.backlog == 0


def test_reading_of_a_slow_tcp_peer_is_noticed_until_little_is_left(loop: Loop) -> None:
    acceptor = Acceptor(loop, "ptcp:0:127.0.0.1")
    noticed_at = [0]
    received = 0
    size = 6_000_000
    with socket.socket() as peer:
        peer.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        peer.connect(("127.0.0.1", acceptor.listener.port))
        assert loop.run(until=lambda: bool(acceptor.accepted), timeout_s=120)
        stream, _ = acceptor.accepted.pop()
        stream.on_progress = lambda: noticed_at.append(received)
        stream.send(bytes(size))
        stream.flush()
        while stream.backlog:
            with suppress(BlockingIOError):
                received += len(peer.recv(65536, socket.MSG_DONTWAIT))
            loop.run(timeout_s=0)
    stream.close()
    acceptor.listener.close()
    # An inactivity probe would have to wait behind the rest.
    assert size - noticed_at[-1] < 1_000_000


FAILURES = [
    (Remote("unix", file="/nonexistent/socket"), "No such file or directory"),
    (Remote("punix", file="/nonexistent/socket"), "No such file or directory"),
    (Remote("ptcp", host="192.0.2.1", port=1), "Cannot assign requested address"),
    (Remote("ssl", host="127.0.0.1", port=1), "Protocol not available"),
]


@pytest.mark.parametrize(("remote", "reason"), FAILURES)
def test_connect_or_listen_error_has_the_system_error_text(loop: Loop, remote: Remote, reason: str) -> None:
    with pytest.raises(RemoteError) as caught:
        if remote.passive:
            listen(loop, remote, lambda stream: None)
        else:
            open_stream(loop, remote, "x", Receiver())
    assert str(caught.value) == reason


def test_connection_to_a_closed_port_is_refused(loop: Loop, reserved_port: int) -> None:
    listen(loop, parse_remote(f"ptcp:{reserved_port}:127.0.0.1"), lambda stream: None).close()
    receiver = Receiver()
    open_stream(loop, Remote("tcp", host="127.0.0.1", port=reserved_port), "x", receiver)
    assert loop.run(until=lambda: receiver.reason is not None, timeout_s=120)
    assert (receiver.reason, receiver.up) == ("Connection refused", False)


def test_unix_socket_replaces_a_stale_file_and_is_removed_on_close(loop: Loop, tmp_path: Path) -> None:
    remote = parse_remote(f"punix:{tmp_path}/s")
    listen(loop, remote, lambda stream: None)
    second = listen(loop, remote, lambda stream: None)
    assert (tmp_path / "s").stat().st_mode & 0o777 == 0o750
    second.close()
    assert not (tmp_path / "s").exists()


def known_by(monkeypatch, *addresses):
    """Make every host name resolve to these addresses."""
    found = [(0, 0, 0, "", (address, 0)) for address in addresses]
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: found)


def test_connect_tries_each_address_of_a_hostname(loop, monkeypatch, reserved_port):
    known_by(monkeypatch, "::1", "127.0.0.9", "127.0.0.1")
    acceptor = Acceptor(loop, f"ptcp:{reserved_port}:127.0.0.1")
    _, receiver, _, _ = acceptor.connect(f"tcp:central.example:{reserved_port}")
    assert receiver.up and receiver.reason is None


def test_unresponsive_address_is_tried_last_next_time(loop, monkeypatch, reserved_port):
    port = reserved_port
    with socket.create_server(("127.0.0.8", port), backlog=0):
        known_by(monkeypatch, "127.0.0.8", "127.0.0.1")
        acceptor = Acceptor(loop, f"ptcp:{port}:127.0.0.1")
        with socket.socket() as first:
            first.connect(("127.0.0.8", port))  # Fill the listen queue, so that the next attempt gets no answer.
            receiver = Receiver()
            given_up = open_stream(loop, Remote("tcp", host="central.example", port=port), "x", receiver)
            assert not loop.run(until=lambda: receiver.up or receiver.reason is not None, timeout_s=0.2)
            given_up.close()
            assert acceptor.connect(f"tcp:central.example:{port}")[1].up


def test_last_error_is_reported_if_all_addresses_fail(loop, monkeypatch):
    known_by(monkeypatch, "127.0.0.9", "127.0.0.8")
    receiver = Receiver()
    open_stream(loop, Remote("tcp", host="central.example", port=1), "x", receiver)
    assert loop.run(until=lambda: receiver.reason is not None, timeout_s=120)
    assert receiver.reason == "Connection refused"


def test_listener_recovers_from_too_many_open_files(loop, caplog):
    caplog.set_level(logging.WARNING)
    acceptor = Acceptor(loop, "ptcp:0:127.0.0.1")
    before = resource.getrlimit(resource.RLIMIT_NOFILE)
    with ExitStack() as open_files, socket.create_connection(("127.0.0.1", acceptor.listener.port)):
        # With a limit of 0, no descriptor can be opened even if the garbage collector closes a socket of an earlier
        # test.
        resource.setrlimit(resource.RLIMIT_NOFILE, (0, before[1]))
        open_files.callback(resource.setrlimit, resource.RLIMIT_NOFILE, before)
        with pytest.raises(RemoteError, match=os.strerror(errno.EMFILE)):
            open_stream(loop, Remote("tcp", host="127.0.0.1", port=acceptor.listener.port), "x", Receiver())
        turns = []
        loop.run(until=lambda: bool(turns.append(1)), timeout_s=0.3)
        assert len(turns) < 10 and not acceptor.accepted
        assert [record.getMessage() for record in caplog.records] == [
            f"{acceptor.listener.name}: accept: {os.strerror(errno.EMFILE)}"
        ]
        open_files.close()
        assert loop.run(until=lambda: bool(acceptor.accepted), timeout_s=120)
