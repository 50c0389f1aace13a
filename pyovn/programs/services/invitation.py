"""Invitations: the token that `ovn-ctl invite` prints, and the two messages by which a host exchanges it for a certificate.

The host connects by TLS, and checks the central node's certificate against the token's fingerprint before it says anything. Then it sends
the token's secret with a request for a certificate, and gets a `Welcome` or a `Refusal`. Each message is a JSON array on a line.
"""

from __future__ import annotations

import base64
import json
import re
import ssl
from contextlib import suppress
from hashlib import sha256
from ipaddress import ip_address
from typing import NamedTuple, TypeVar, get_type_hints

from pyovn.programs.services.commands import ServiceError

PORT = 6649
TIMEOUT_S = 30.0
MAX_MESSAGE = 1 << 16
HOST_NAME = re.compile(r"\A[A-Za-z0-9][A-Za-z0-9_.-]{0,63}\Z")

_PREFIX = "ovn1."

T = TypeVar("T", bound=tuple[object, ...])


class Token(NamedTuple):
    """What a host needs to join."""

    host: str
    address: str
    port: int
    fingerprint: str
    """Of the central node's certificate."""
    secret: str


class Application(NamedTuple):
    """A host's message."""

    secret: str
    request: str


class Welcome(NamedTuple):
    """The host's certificate, those of both authorities, and the southbound database's remotes."""

    certificate: str
    host_authority: str
    central_authority: str
    remote: str


class Refusal(NamedTuple):
    """Why a host gets no certificate."""

    reason: str


def encode(message: tuple[object, ...]) -> bytes:
    """A message as JSON. The launcher of ovn-ctl has only the standard library."""
    return json.dumps(message, separators=(",", ":")).encode()


def decode(data: bytes, kind: type[T]) -> T | None:
    """A message of this kind; None for anything else."""
    with suppress(ValueError, RecursionError):
        if isinstance(values := json.loads(data), list) and [*map(type, values)] == [*get_type_hints(kind).values()]:
            return kind(*values) if all(str(value).isascii() for value in values) else None
    return None


def format_token(token: Token) -> str:
    """A token as one word without a colon, which every remote has."""
    return _PREFIX + base64.urlsafe_b64encode(encode(token)).decode().rstrip("=")


def parse_token(text: str) -> Token:
    """The token in a word."""
    with suppress(ValueError):
        token = decode(base64.urlsafe_b64decode(text.removeprefix(_PREFIX) + "=="), Token)
        if token is not None and HOST_NAME.match(token.host) and ip_address(token.address) and 0 < token.port <= 0xFFFF:
            return token
    raise ServiceError("this is neither a remote such as tcp:IP:6642, nor a complete token from `ovn-ctl invite`")


def fingerprint_of(certificate: bytes) -> str:
    """The digest of a certificate in DER."""
    return sha256(certificate).hexdigest()


def send(stream: ssl.SSLSocket, message: Application | Welcome | Refusal) -> None:
    """Send a message."""
    stream.sendall(encode(message) + b"\n")


def receive(stream: ssl.SSLSocket) -> bytes:
    """Receive a message's line."""
    with stream.makefile("rb") as lines:
        return lines.readline(MAX_MESSAGE)
