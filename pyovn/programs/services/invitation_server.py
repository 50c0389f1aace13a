"""The central node's end of invitations: a process that listens while some are open, and signs a certificate for each.

An open invitation is a file named after the digest of its secret. Whoever deletes the file has used it, so it works once.
"""

from __future__ import annotations

import fcntl
import logging
import os
import secrets
import select
import socket
import ssl
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path
from typing import NamedTuple

from pyovn.programs.services.commands import ServiceError
from pyovn.programs.services.invitation import TIMEOUT_S, Application, Refusal, Welcome, decode, encode, receive, send
from pyovn.runtime import pki

MAX_CLIENTS = 64
LOOK_S = 1.0
UNKNOWN = "the invitation is unknown, has been used, or has expired"

log = logging.getLogger("invitations")


class Invitation(NamedTuple):
    """An open invitation."""

    host: str
    remote: str
    expires: float


@dataclass(frozen=True, slots=True)
class Invitations:
    """The open invitations of a folder of authorities."""

    authorities: Path

    @property
    def folder(self) -> Path:
        """Where they are."""
        return self.authorities / "invitations"

    def add(self, invitation: Invitation) -> str:
        """Open an invitation; returns its secret."""
        secret = secrets.token_urlsafe(24)
        pki.write(self._file(secret), encode(invitation).decode(), is_private=True)
        return secret

    def answer(self, application: Application) -> Welcome | Refusal:
        """Use an invitation up for a certificate. A refusal changes nothing."""
        file = self._file(application.secret)
        if (invitation := _read(file)) is None:
            return Refusal(UNKNOWN)
        try:
            certificate = pki.certify(application.request, invitation.host, self.authorities)
            file.unlink()
        except pki.PkiError as error:
            return Refusal(str(error))
        except FileNotFoundError:
            return Refusal(UNKNOWN)
        log.info("%s has received its certificate", invitation.host)
        hosts, central = ((pki.authority_of(self.authorities, kind) / "cacert.pem").read_text() for kind in ("switch", "controller"))
        return Welcome(certificate, hosts, central, invitation.remote)

    def expire(self) -> bool:
        """Delete expired invitations; returns whether any is left."""
        for file in [file for file in self.folder.glob("*.json") if _read(file) is None]:
            file.unlink(missing_ok=True)
        return any(self.folder.glob("*.json"))

    @contextmanager
    def locked(self) -> Iterator[None]:
        """One `invite` at a time; it also keeps a server from ending just when it is needed again."""
        lock = os.open(self.authorities.parent, os.O_RDONLY)
        try:
            fcntl.flock(lock, fcntl.LOCK_EX)
            yield
        finally:
            # A forked server shares the lock, so closing the file would not end it.
            fcntl.flock(lock, fcntl.LOCK_UN)
            os.close(lock)

    def _file(self, secret: str) -> Path:
        return self.folder / f"{sha256(secret.encode()).hexdigest()}.json"


def _read(file: Path) -> Invitation | None:
    try:
        invitation = decode(file.read_bytes(), Invitation)
    except FileNotFoundError:
        return None
    return invitation if invitation and time.time() < invitation.expires else None


def listen(address: str, port: int) -> socket.socket:
    """A listening socket."""
    try:
        return socket.create_server((address, port), family=socket.AF_INET6 if ":" in address else socket.AF_INET)
    except OSError as error:
        raise ServiceError(f"cannot listen on port {port} of {address}: {os.strerror(error.errno or 0)}") from None


def start(invitations: Invitations, end: tuple[str, int], context: ssl.SSLContext, log_file: str) -> None:
    """Start a server at an address and port, unless ours is there. The caller has the lock of the invitations."""
    invitations.folder.mkdir(mode=0o700, exist_ok=True)
    with open(invitations.folder / f"server-{end[0]}-{end[1]}", "wb") as running:
        try:
            fcntl.flock(running, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return
        with listen(*end) as listener:
            if child := os.fork():
                os.waitpid(child, 0)
                return
            try:
                _detach(log_file)
                _serve(invitations, listener, context, running.fileno())
            except Exception:
                log.exception("the invitation server has failed")
            finally:
                os._exit(0)


def _detach(log_file: str) -> None:
    os.setsid()
    if os.fork():
        os._exit(0)
    nothing = os.open(os.devnull, os.O_RDWR)
    for number in range(3):
        os.dup2(nothing, number)
    logging.basicConfig(filename=log_file, level=logging.INFO, format="%(asctime)s|%(levelname)s|%(message)s", force=True)


def _serve(invitations: Invitations, listener: socket.socket, context: ssl.SSLContext, running: int) -> None:
    clients: list[threading.Thread] = []
    while True:
        clients = [client for client in clients if client.is_alive()]
        with invitations.locked():
            if not invitations.expire():
                listener.close()
                os.close(running)
                break
        if select.select([listener] * (len(clients) < MAX_CLIENTS), [], [], LOOK_S)[0]:
            with suppress(ConnectionError):
                clients.append(threading.Thread(target=_attend, args=(invitations, context, *listener.accept())))
                clients[-1].start()
    for client in clients:
        client.join(TIMEOUT_S)


def _attend(invitations: Invitations, context: ssl.SSLContext, connection: socket.socket, peer: tuple[str, int]) -> None:
    connection.settimeout(TIMEOUT_S)
    try:
        with connection, context.wrap_socket(connection, server_side=True) as stream:
            application = decode(receive(stream), Application)
            answer = invitations.answer(application) if application else Refusal("that is not a valid certificate request")
            log.info("%s: %s", peer[0], answer.reason if isinstance(answer, Refusal) else "welcome")
            send(stream, answer)
    except OSError as error:
        log.info("%s: %s", peer[0], error)
