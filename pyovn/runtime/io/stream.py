"""Non-blocking byte streams: outgoing and incoming connections with output buffers.

A slow peer only fills its own buffer.
"""

from __future__ import annotations

import contextlib
import errno
import fcntl
import logging
import os
import socket
import ssl
import termios
from array import array
from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from pyovn.core.coverage import counter
from pyovn.core.machine import NEVER
from pyovn.core.remote import Remote, RemoteError, format_address
from pyovn.core.transport import StreamUser
from pyovn.runtime.certificates import certificate_of
from pyovn.runtime.io.dial import closed_on_failure, dial, is_numeric, look_up, new_socket, reason_of, record_timeout
from pyovn.runtime.io.loop import READ_SIZE, Loop
from pyovn.runtime.io.replay import Player
from pyovn.runtime.io.tls import Tls
from pyovn.runtime.io.unixsocket import bind_unix

log = logging.getLogger("socket_util")
tls_log = logging.getLogger("stream_ssl")

STREAMS = counter("stream_open")
LISTENERS = counter("pstream_open")
ACCEPTED = counter("stream_accept")

BACKLOG_LIMIT = 1024 * 1024
"""The size of the output backlog, in bytes, above which a peer counts as slow."""

TLS_RECORD = 16384
WRITE_PARTS = 64
ACCEPT_BATCH, TLS_ACCEPT_BATCH = 16, 4
"""The number of connections accepted in one loop iteration. A TLS handshake takes up to 8 ms, during which no probe is
answered.
"""
LISTEN_BACKLOG = 1024
TCP_ESTABLISHED = 1
ACCEPT_AGAIN_S = 1.0
"""Seconds to wait after the system refused to accept a connection because of too many open files."""
WORD_OF_NO_TLS = os.strerror(errno.ENOPROTOOPT)


class Stream:
    """A connection, possibly not yet established.

    Events are reported to `user`, a `StreamUser`. `backlog` is the number of buffered output bytes.
    """

    def __init__(self, loop: Loop, sock: socket.socket | None, name: str, user: StreamUser | None = None) -> None:
        self.name = name
        self.user = user
        self.backlog = 0
        self.open = False
        self.read_size = READ_SIZE
        self._loop = loop
        self._sock = sock
        self._queue: deque[memoryview] = deque()
        self._reading = True
        self._writing = False
        """Whether the loop watches for writability."""
        self.secure: Callable[[socket.socket], ssl.SSLSocket] | None = None
        """Wraps the socket in TLS, which Python allows only after connecting; None without TLS."""
        self._others: deque[Remote] = deque()
        """The remaining addresses of a host name, to try if this connection attempt fails."""
        self._dialed = ""
        """The address being tried, if the host was given by name. If the stream is closed during the attempt, the
        address is recorded as timed out.
        """
        self.on_handshake: Callable[[ssl.SSLSocket], str] | None = None
        """Called after the TLS handshake. A non-empty result is the reason for ending the connection."""
        self.on_progress: Callable[[], None] | None = None
        """Called when the socket becomes writable again, which shows that the peer has read some of the output."""
        self.expects_output: Callable[[], bool] | None = None
        """See `ByteStream`."""
        self._has_input_ended = False
        self.certified_name = ""
        """The common name on the peer's verified certificate, "" without one."""
        self._refusal: Callable[[int | None], str] | None = None
        """Returns the reason why a client must no longer be served, or "". It is called before each read and write, so
        a revocation takes effect at once.
        """
        self._recorder = loop.recorder
        self._number = 0
        if loop.recorder is not None:
            self._number = loop.recorder.number()
        elif loop.player is not None:
            self._number = loop.player.add(self)

    def _name_shown(self) -> str:
        shown = self._sock.getpeercert() if isinstance(self._sock, ssl.SSLSocket) else None
        fields = (shown or {}).get("subject", ())
        return next((str(pair[1]) for part in fields for pair in part if pair[0] == "commonName"), "")

    def check_client(self, tls: Tls, sock: ssl.SSLSocket) -> str:
        """The `on_handshake` of an accepted stream: check the client's certificate for revocation, now and on later
        reads and writes.
        """
        if shown := sock.getpeercert():
            self._refusal = partial(tls.refusal, certificate_of(shown))
        return self._refused()

    def _refused(self, iteration: int | None = None) -> str:
        if reason := self._refusal(iteration) if self._refusal is not None else "":
            tls_log.warning("%s: %s", self.name, reason)
        return reason

    def send(self, data: bytes) -> None:
        """Buffer `data` for sending; `flush` sends it."""
        if self._sock is not None and data:
            self._queue.append(memoryview(data))
            self.backlog += len(data)

    def flush(self) -> None:
        """Send as much as the kernel accepts."""
        if self._loop.player is not None:
            self._play_loss(self._loop.player)
        if not self.open or self._sock is None:
            return
        if self._refusal is not None and (reason := self._refused(self._loop.iteration)):
            self.fail(reason)
            return
        try:
            while self._queue and self._write_some(self._sock):
                pass
        except BlockingIOError, ssl.SSLWantWriteError, ssl.SSLWantReadError:
            pass
        except OSError as error:
            self._fail(error)
            return
        if self._writing != bool(self._queue):
            self._writing = bool(self._queue)
            self._loop.watch_write(self._sock.fileno(), self._write_more if self._writing else None)

    def _write_more(self) -> None:
        self.progress()
        self.flush()

    def progress(self) -> None:
        """Report through `on_progress` that the socket has become writable again."""
        if self.user is not None and self.on_progress is not None:
            if self._recorder is not None:
                self._recorder.write("progress", self._number, self._recorder.now)
            self.on_progress()

    def is_slow(self, *, was_slow: bool) -> bool:
        """Whether the peer is slow.

        It becomes slow when the backlog exceeds the limit, and stays so until the backlog is empty.
        """
        if self._loop.player is not None:
            slow = was_slow is not bool(self._loop.player.happened("slow", self._number))
            self.backlog = int(slow)
            return slow
        slow = self.backlog > (0 if was_slow else BACKLOG_LIMIT)
        if slow is not was_slow and self._recorder is not None:
            self._recorder.write("slow", self._number, self._recorder.now)
        return slow

    def unread(self) -> int:
        """An estimate of the bytes that the peer has not read yet.

        Bytes in the kernel are counted only for a Unix socket.
        """
        in_kernel = array("i", [0])
        if self._sock is not None and self._sock.family == socket.AF_UNIX:
            fcntl.ioctl(self._sock, termios.TIOCOUTQ, in_kernel)
        return self.backlog + in_kernel[0]

    def want_reading(self, wanted: bool) -> None:
        """Stop or resume reading; while stopped, data stays with the peer."""
        if wanted != self._reading:
            self._reading = wanted
            if self.open and self._sock is not None and not self._has_input_ended:
                self._loop.watch_read(self._sock.fileno(), self._read if wanted else None)

    def close(self) -> None:
        """Send as much as the kernel accepts immediately, and close without notifying the `StreamUser`."""
        self.user = None
        if self._dialed:
            record_timeout(self._dialed)
        self.flush()
        self._drop()

    def begin(self) -> None:
        """Start using a connected socket. The `StreamUser` is notified after the TLS handshake, if there is one."""
        if self._sock is not None and self.secure is not None:
            self._loop.watch_write(self._sock.fileno(), self._put_on_tls)
        else:
            self._announce()

    def _put_on_tls(self) -> None:
        assert self._sock is not None and self.secure is not None
        self._loop.forget(self._sock.fileno())
        try:
            self._sock = self.secure(self._sock)
        except (OSError, ValueError) as error:
            # The peer has disconnected in the meantime.
            self._fail(error)
        else:
            self._handshake()

    def fail(self, reason: str) -> None:
        """End the connection and notify the `StreamUser`."""
        user, self.user = self.user, None
        self._drop()
        if user is not None:
            if self._recorder is not None:
                self._recorder.write("closed", self._number, self._recorder.now, reason)
            user.closed(self, reason)

    def now_open(self, certified_name: str) -> None:
        """Mark the connection as established and notify the `StreamUser`."""
        self.open = True
        self.certified_name = certified_name
        if self._recorder is not None:
            self._recorder.write("opened", self._number, self._recorder.now, certified_name)
        if self.user is not None:
            self.user.opened(self)

    def deliver(self, data: bytes) -> None:
        """Pass received data to the `StreamUser`."""
        if self.user is not None:
            if self._recorder is not None:
                self._recorder.write("data", self._number, self._recorder.now, data=data)
            self.user.arrived(self, data)

    def _play_loss(self, player: Player) -> None:
        """During a replay, a stream ends here if the recorded one ended while writing."""
        words = player.happened("closed", self._number)
        if words is not None:
            self.fail(words[-1])

    def connect(self, remote: Remote) -> None:
        """Connect to a file or numeric address; `RemoteError` if it fails immediately."""
        self._sock = dial(remote)
        self._loop.watch_write(self._sock.fileno(), self._connected)

    def connect_to_any(self, remotes: Sequence[Remote], problem: str) -> None:
        """Connect to the first reachable address in `remotes`.

        If none is reachable, the stream fails with the last error, or with `problem` if there was no address to try.
        """
        self._others.extend(remotes)
        while self._others and self.user is not None:
            remote = self._others.popleft()
            try:
                self.connect(remote)
            except RemoteError as error:
                problem = str(error)
            else:
                self._dialed = remote.host
                return
        self.fail(problem)

    def _connected(self) -> None:
        assert self._sock is not None
        number = self._sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        self._dialed = ""
        if not number:
            self._others.clear()
            self.begin()
        else:
            self._drop()
            self.connect_to_any((), os.strerror(number))

    def _announce(self) -> None:
        if self._sock is None:
            return
        self._loop.watch_write(self._sock.fileno(), None)
        self._loop.watch_read(self._sock.fileno(), self._read if self._reading else None)
        self.now_open(self._name_shown())

    def _handshake(self) -> None:
        assert isinstance(self._sock, ssl.SSLSocket)
        fd = self._sock.fileno()
        try:
            self._sock.do_handshake()
        except ssl.SSLWantReadError:
            self._loop.watch_write(fd, None)
            self._loop.watch_read(fd, self._handshake)
        except ssl.SSLWantWriteError:
            self._loop.watch_read(fd, None)
            self._loop.watch_write(fd, self._handshake)
        except OSError as error:
            tls_log.warning("%s: SSL_%s: %s", self.name, "accept" if self._sock.server_side else "connect", error)
            self._fail(error)
        else:
            self._shake_on()

    def _shake_on(self) -> None:
        assert isinstance(self._sock, ssl.SSLSocket)
        check, self.on_handshake = self.on_handshake, None
        refusal = "" if check is None else check(self._sock)
        if refusal:
            self.fail(refusal)
        else:
            self._announce()

    def _read(self) -> None:
        assert self._sock is not None
        if self._refusal is not None and (reason := self._refused()):
            self.fail(reason)
            return
        try:
            size = self._sock.recv_into(self._loop.buffer, self.read_size)
        except BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError:
            return
        except OSError as error:
            self._fail(error)
            return
        if not size:
            self._end_input()
        else:
            self.deliver(bytes(self._loop.buffer[: self._read_records(size) if size == TLS_RECORD else size]))
            self._read_decrypted()

    def _end_input(self) -> None:
        """The peer has stopped sending.

        If it is still owed output, the stream becomes a task of the loop that waits for the last of it.
        """
        assert self._sock is not None
        if not self._owes_output():
            self.fail("")
            return
        self._has_input_ended = True
        self._loop.watch_read(self._sock.fileno(), None)
        self._loop.add(self)

    def _owes_output(self) -> bool:
        return self.expects_output is not None and (self.backlog > 0 or self.expects_output())

    def turn(self, now: float) -> bool:
        """End a stream whose input has ended, once its output is sent."""
        if not self._owes_output():
            self._loop.remove(self)
            self._loop.post(partial(self.fail, ""))
        return False

    def due(self) -> float:
        return NEVER

    def _read_records(self, size: int) -> int:
        """TLS returns one record at a time.

        Add the following ones to the `size` bytes in the buffer, and return the new size. An error or the end of the
        stream shows again at the next read.
        """
        with contextlib.suppress(OSError):
            while isinstance(self._sock, ssl.SSLSocket) and size + TLS_RECORD <= self.read_size:
                more = self._sock.recv_into(self._loop.buffer[size:], TLS_RECORD)
                size += more
                if more < TLS_RECORD:
                    break
        return size

    def _read_decrypted(self) -> None:
        """Read the data that TLS has already decrypted and buffered, because epoll does not report it."""
        while isinstance(self._sock, ssl.SSLSocket) and self._sock.pending() and self.user is not None:
            self.deliver(self._sock.recv(READ_SIZE))

    def _write_some(self, sock: socket.socket) -> int:
        if len(self._queue) == 1 or isinstance(sock, ssl.SSLSocket):
            written = sock.send(self._queue[0])
        else:
            parts = [self._queue[i] for i in range(min(WRITE_PARTS, len(self._queue)))]
            written = sock.sendmsg(parts)
        self.backlog -= written
        rest = written
        while rest:
            head = self._queue[0]
            if rest < len(head):
                self._queue[0] = head[rest:]
                break
            rest -= len(head)
            self._queue.popleft()
        return written

    def _fail(self, error: Exception) -> None:
        self.fail(reason_of(error))

    def _drop(self) -> None:
        if self.open and isinstance(self._sock, ssl.SSLSocket):
            # Send a close_notify alert, so that the peer can tell a clean close from a truncation (RFC 8446 6.1). Do
            # not wait for the peer's alert.
            with contextlib.suppress(OSError, ValueError):
                self._sock.unwrap()
        self.open = False
        self.on_progress = None
        self.expects_output = None
        self._queue.clear()
        self.backlog = 0
        if self._sock is not None:
            self._loop.forget(self._sock.fileno())
            self._sock.close()
            self._sock = None


class Listener:
    """A listening socket; each connection is passed to `accept` as a stream that starts with `begin`."""

    def __init__(self, loop: Loop, sock: socket.socket | None, name: str, accept: Callable[[Stream], object]) -> None:
        self.name = name
        self.tls: Tls | None = None
        self.port = 0
        """The TCP port (0 for a unix socket)."""
        self._loop = loop
        self._sock = sock
        self._accept = accept
        self._file = name.removeprefix("punix:") if name.startswith("punix:") else ""
        self._count = 0
        self._number = 0
        self._again_at = NEVER
        if sock is not None:
            self.port = 0 if sock.family == socket.AF_UNIX else int(sock.getsockname()[1])
            loop.watch_read(sock.fileno(), self._on_readable)
        if loop.recorder is not None:
            self._number = loop.recorder.listening(self.port)
        elif loop.player is not None:
            self.port = loop.player.listening(lambda name: accept(Stream(loop, None, name)))

    def close(self) -> None:
        """Close the socket and delete its file."""
        if self._sock is None:
            return
        self._loop.remove(self)
        self._loop.forget(self._sock.fileno())
        self._sock.close()
        if self._file:
            remove_file(self._file)

    def turn(self, now: float) -> bool:
        """Resume accepting after a pause."""
        if now >= self._again_at and self._sock is not None:
            self._loop.remove(self)
            self._loop.watch_read(self._sock.fileno(), self._on_readable)
        return False

    def due(self) -> float:
        """When the pause ends."""
        return self._again_at

    def _pause(self, error: OSError) -> None:
        """Stop accepting for a while after an error.

        Clients wait in the listen queue; retrying at once would only slow down existing sessions.
        """
        assert self._sock is not None
        log.warning("%s: accept: %s", self.name, reason_of(error))
        self._loop.watch_read(self._sock.fileno(), None)
        self._again_at = self._loop.now() + ACCEPT_AGAIN_S
        self._loop.add(self)

    def _next_connection(self, listener: socket.socket) -> tuple[socket.socket, Any]:
        """Skip TLS clients that have given up while they were queued.

        Their handshakes would delay those behind them until these give up too, so that a busy server would admit
        nobody.
        """
        for _ in range(LISTEN_BACKLOG):
            sock, address = listener.accept()
            if self.tls is None or sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 1)[0] == TCP_ESTABLISHED:
                return sock, address
            sock.close()
        raise BlockingIOError

    def _on_readable(self) -> None:
        assert self._sock is not None
        for _ in range(ACCEPT_BATCH if self.tls is None else TLS_ACCEPT_BATCH):
            try:
                sock, address = self._next_connection(self._sock)
            except BlockingIOError, ConnectionError:
                return
            except OSError as error:
                self._pause(error)
                return
            sock.setblocking(False)
            self._count += 1
            if sock.family == socket.AF_UNIX:
                name = f"unix#{self._count}"
            else:
                sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                name = f"{'ssl' if self.tls else 'tcp'}:{format_address(address[0], address[1])}"
            context = self.tls.server() if self.tls is not None else None
            if self.tls is not None and context is None:
                tls_log.warning("%s: rejecting a connection, because the key or a certificate is not loaded yet", name)
                sock.close()
                continue
            ACCEPTED.count += 1
            if self._loop.recorder is not None:
                self._loop.recorder.write("accepted", self._number, self._loop.recorder.now, name)
            stream = Stream(self._loop, sock, name)
            if self.tls is not None and context is not None:
                stream.secure = partial(context.wrap_socket, server_side=True, do_handshake_on_connect=False)
                stream.on_handshake = partial(stream.check_client, self.tls)
            self._accept(stream)


def open_stream(loop: Loop, remote: Remote, name: str, user: StreamUser, *, tls: Tls | None = None) -> Stream:
    """Connect to `remote`; `RemoteError` if it fails immediately, otherwise `user` is notified."""
    stream = Stream(loop, None, name, user)
    if tls is not None and remote.scheme == "ssl" and tls.bootstrapping:
        # The connection that bootstraps the CA certificate is not verified, so end it after saving the certificate. The
        # next connection is verified.
        stream.on_handshake = lambda sock: tls.learn(sock) or "saved the CA certificate; reconnecting"
    STREAMS.count += 1
    if loop.player is not None:
        loop.player.asked("dial", RemoteError)
        return stream
    with loop.recorder.asking("dial", RemoteError) if loop.recorder is not None else contextlib.nullcontext():
        if remote.scheme == "ssl":
            stream.secure = _client_side(remote, tls)
        if remote.scheme == "unix" or is_numeric(remote.host):
            stream.connect(remote)
        else:
            look_up(
                loop,
                remote.host,
                lambda found, why: stream.connect_to_any([replace(remote, host=address) for address in found], why),
            )
    return stream


def _client_side(remote: Remote, tls: Tls | None) -> Callable[[socket.socket], ssl.SSLSocket]:
    context = tls.client() if tls is not None else None
    if context is None or tls is None:
        raise RemoteError(WORD_OF_NO_TLS)
    return partial(context.wrap_socket, do_handshake_on_connect=False, server_hostname=tls.server_name(remote.host))


def listen(loop: Loop, remote: Remote, accept: Callable[[Stream], object], *, tls: Tls | None = None) -> Listener:
    """Listen on `remote`; `RemoteError` if that fails."""
    if remote.file:
        name = f"punix:{remote.file}"
    elif remote.scheme == "pfd":
        name = f"pfd:{remote.descriptor}"
    elif remote.host:
        name = f"{remote.scheme}:{remote.port}:{remote.host}"
    else:
        name = f"{remote.scheme}:{remote.port}"
    LISTENERS.count += 1
    if loop.player is not None:
        loop.player.asked("listen", RemoteError)
        return Listener(loop, None, name, accept)
    with loop.recorder.asking("listen", RemoteError) if loop.recorder is not None else contextlib.nullcontext():
        sock = _listening_socket(remote)
    listener = Listener(loop, sock, name, accept)
    # Without TLS files the socket is still opened, but connections are refused until the files are configured.
    listener.tls = (tls or Tls()) if remote.scheme == "pssl" else None
    if not remote.port and listener.port:
        log.info("%d:%s: listening on port %d", remote.port, remote.host, listener.port)
    return listener


def _inherited_socket(descriptor: int) -> socket.socket:
    """A duplicate of a listening socket, which thus outlasts its listener."""
    try:
        # Python opens no inheritable descriptor, so this keeps the process's own sockets out of reach.
        if not os.get_inheritable(descriptor):
            raise OSError(errno.EBADF, os.strerror(errno.EBADF))
        sock = socket.socket(fileno=os.dup(descriptor))
    except OSError as error:
        raise RemoteError(reason_of(error)) from None
    if sock.type != socket.SOCK_STREAM or not sock.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN):
        sock.close()
        raise RemoteError("not a listening stream socket")
    sock.setblocking(False)
    return sock


def _listening_socket(remote: Remote) -> socket.socket:
    if remote.scheme == "pfd":
        return _inherited_socket(remote.descriptor)
    if remote.scheme == "punix":
        sock = new_socket(socket.AF_UNIX)
        with closed_on_failure(sock):
            bind_unix(sock, remote.file)
            sock.listen(LISTEN_BACKLOG)
        return sock
    sock = new_socket(socket.AF_INET6 if ":" in remote.host else socket.AF_INET)
    with closed_on_failure(sock):
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        sock.bind((remote.host, remote.port))
        sock.listen(LISTEN_BACKLOG)
    return sock


def remove_file(name: str) -> None:
    """Delete a file if it exists."""
    with contextlib.suppress(OSError):
        os.unlink(name)
