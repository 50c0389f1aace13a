"""The central node's server for invitations and certificate renewals. It listens as long as any invitation or renewal
is pending.

Each address and port at which hosts have been invited has a file `server-ADDRESS-PORT` in the directory of invitations.
The server for that address holds a lock on the file. The file outlives the server, so that ovn-ctl can restart the
server together with the southbound database, for example after a reboot.
"""

from __future__ import annotations

import fcntl
import glob
import logging
import logging.handlers
import os
import select
import signal
import socket
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from io import TextIOWrapper
from pathlib import Path
from typing import NamedTuple

from pyovn.cli.services.settings import Folders
from pyovn.core.number import whole_number
from pyovn.runtime import pki
from pyovn.runtime.certificates import certificate_of, mark_revocations
from pyovn.runtime.io.log_files import open_log
from pyovn.services import service
from pyovn.services.authorities import HOSTS, Authorities
from pyovn.services.commands import ServiceError, warn
from pyovn.services.invitation import (
    TIMEOUT_S,
    Application,
    MemberWelcome,
    Refusal,
    Welcome,
    decode,
    encode,
    receive,
    send,
)
from pyovn.services.open_invitations import LOG, Invitations

MAX_CLIENTS = 64
LOOK_S = 1.0
IP_FREEBIND = 15
VERSION = 3
"""Raise this when a running server of an earlier release could not read new invitations."""

log = logging.getLogger("invitations")


class Record(NamedTuple):
    """The contents of a server's file: the paths of the central node's key and certificate."""

    key: str
    certificate: str
    version: int = VERSION
    """The version of the server that runs. Earlier releases stored 0 or a process id here."""


def listen(address: str, port: int, *, may_be_absent: bool = False) -> socket.socket:
    """A listening socket.

    With `may_be_absent`, binding succeeds even if the address is not configured yet, as happens at boot.
    """
    listener = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET)
    try:
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        listener.setsockopt(socket.SOL_IP, IP_FREEBIND, may_be_absent)
        listener.bind((address, port))
        listener.listen()
    except OSError as error:
        listener.close()
        raise ServiceError(f"cannot listen on port {port} of {address}: {error.strerror}") from None
    return listener


def known_ends(invitations: Invitations) -> dict[tuple[str, int], Path]:
    """The addresses and ports at which hosts have been invited, with their servers' files."""
    named = (
        (file.name.removeprefix("server-").rpartition("-"), file)
        for file in sorted(invitations.folder.glob("server-*"))
    )
    return {(address, whole_number(port)): file for (address, _, port), file in named}


def _record(invitations: Invitations, file: Path) -> Record:
    """Read a server's file. Releases before 26.3.6 left it empty; in that case the default paths are used."""
    return decode(file.read_bytes(), Record) or Record(*invitations.authorities.central_files)


def _is_served(file: Path) -> bool:
    """Whether a server holds the lock of its file."""
    try:
        with file.open("rb") as opened:
            fcntl.flock(opened, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except (BlockingIOError, FileNotFoundError) as error:
        return isinstance(error, BlockingIOError)
    return False


def _end_server(file: Path) -> None:
    """Kill the server that holds the file's lock.

    The caller must hold the CAs' lock, so that the server is not killed while it writes a file.
    """
    name = str(file.resolve())
    for link in glob.glob("/proc/[0-9]*/fd/*"):
        with suppress(OSError):
            if os.readlink(link) == name and "FLOCK" in Path(link.replace("/fd/", "/fdinfo/")).read_text():
                os.kill(pid := int(link.split("/")[2]), signal.SIGKILL)
                service.has_ended(pid, service.KILL_S)


def _file_of(invitations: Invitations, end: tuple[str, int]) -> Path:
    return invitations.folder / f"server-{end[0]}-{end[1]}"


def check_available(invitations: Invitations, end: tuple[str, int]) -> None:
    """Raise `ServiceError` unless an invitation server listens at the address and port `end`, or can do so."""
    if not _is_served(_file_of(invitations, end)):
        listen(*end).close()


def start(
    invitations: Invitations, end: tuple[str, int], record: Record, logs: str, *, is_resumed: bool = False
) -> None:
    """Start an invitation server at the address and port `end`, unless one of this release already runs there.

    The caller must hold the CAs' lock.
    """
    invitations.folder.mkdir(mode=0o700, exist_ok=True)
    file = _file_of(invitations, end)
    if _is_served(file):
        if (running_server := decode(file.read_bytes(), Record)) and running_server.version == VERSION:
            return
        _end_server(file)
    _context(invitations, record)
    with listen(*end, may_be_absent=is_resumed) as listener, file.open("wb", buffering=0) as running:
        fcntl.flock(running, fcntl.LOCK_EX | fcntl.LOCK_NB)
        running.write(encode(record._replace(version=VERSION)))
        if child := os.fork():
            os.waitpid(child, 0)
            return
        try:
            os.setsid()
            if not os.fork():
                _detach(f"{logs}/{LOG}", kept=(listener.fileno(), running.fileno()))
                _serve(invitations, listener, record, running.fileno())
        except Exception:
            log.exception("the invitation server has failed")
        finally:
            os._exit(0)


def resume(folders: Folders) -> None:
    """Restart the invitation servers if any invitations are pending, and mark the revocation list of an earlier
    release. A failure is only a warning, so that it does not keep the southbound database from starting.
    """
    invitations = Invitations(Authorities.of(folders))
    mark_revocations(invitations.authorities.revocation_file)
    if not (ends := known_ends(invitations)):
        return
    with _as_warning(), invitations.authorities.locked():
        if not invitations.expire():
            return
        for end, file in ends.items():
            with _as_warning():
                start(invitations, end, _record(invitations, file), folders.logs, is_resumed=True)


@contextmanager
def _as_warning() -> Iterator[None]:
    try:
        yield
    except (ServiceError, OSError) as error:
        warn(f"Warning: invitations cannot be used: {error}")


def stop(folders: Folders) -> None:
    """Stop the invitation servers, but keep the invitations."""
    invitations = Invitations(Authorities.of(folders))
    for file in known_ends(invitations).values():
        with suppress(OSError), invitations.authorities.locked():
            if _is_served(file):
                _end_server(file)


class _Log(logging.handlers.WatchedFileHandler):
    def _open(self) -> TextIOWrapper:
        return open_log(self.baseFilename)


def _detach(log_file: str, kept: tuple[int, int]) -> None:
    """Detach from the terminal, and close the inherited descriptors except `kept`, so that the server does not keep the
    command's locks.
    """
    nothing = os.open(os.devnull, os.O_RDWR)
    for number in range(3):
        os.dup2(nothing, number)
    for number in set(map(int, os.listdir("/proc/self/fd"))) - {0, 1, 2, *kept}:
        with suppress(OSError):
            os.close(number)
    # The server has no control socket through which logrotate could make it reopen the file.
    handler = _Log(log_file)
    logging.basicConfig(
        handlers=[handler], level=logging.INFO, format="%(asctime)s|%(levelname)s|%(message)s", force=True
    )


def _serve(invitations: Invitations, listener: socket.socket, record: Record, running: int) -> None:
    clients: list[threading.Thread] = []
    while True:
        clients = [client for client in clients if client.is_alive()]
        with invitations.authorities.locked():
            if not invitations.expire():
                listener.close()
                os.close(running)
                break
        listeners = [listener] if len(clients) < MAX_CLIENTS else []
        readable, _, _ = select.select(listeners, [], [], LOOK_S)
        if readable:
            with suppress(ConnectionError):
                clients.append(threading.Thread(target=_attend, args=(invitations, record, *listener.accept())))
                clients[-1].start()
    for client in clients:
        client.join(TIMEOUT_S)


def _context(invitations: Invitations, record: Record) -> ssl.SSLContext:
    """The server's TLS context. It is created for each client, because the certificates may have been renewed."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.verify_mode = ssl.CERT_OPTIONAL
    context.load_cert_chain(record.certificate, record.key)
    context.load_verify_locations(invitations.authorities.ca_cert(HOSTS))
    return context


def _answer(invitations: Invitations, stream: ssl.SSLSocket) -> Welcome | MemberWelcome | Refusal:
    if (application := decode(receive(stream), Application)) is None:
        return Refusal("that is not a valid certificate request")
    shown = stream.getpeercert()
    with invitations.authorities.locked():
        return invitations.answer(application, certificate_of(shown) if shown else None)


def _attend(invitations: Invitations, record: Record, connection: socket.socket, peer: tuple[str, int]) -> None:
    connection.settimeout(TIMEOUT_S)
    try:
        with connection, _context(invitations, record).wrap_socket(connection, server_side=True) as stream:
            answer = _answer(invitations, stream)
            message = (
                answer.reason
                if isinstance(answer, Refusal)
                else f"{pki.name_in(answer.certificate)} has received its certificate"
            )
            log.info("%s: %s", peer[0], message)
            send(stream, answer)
    except OSError as error:
        log.info("%s: %s", peer[0], error)
