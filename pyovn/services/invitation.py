"""Invitations: the token that `ovn-ctl invite` prints, and the two messages by which a host exchanges it for a
certificate.

The host connects by TLS, and checks the central node's certificate against the token's fingerprint before it sends
anything. Then it sends the token's secret with a certificate request, and gets a `Welcome` or a `Refusal`. Each message
is a JSON array on one line.

A northbound client does the same. A new member of a cluster gets a `MemberWelcome`, which has the CAs' keys too.

To renew its certificate, a host sends an empty secret. Both ends then verify each other's certificates by their CAs.
"""

from __future__ import annotations

import base64
import json
import re
import socket
import time
from contextlib import suppress
from hashlib import sha256
from ipaddress import ip_address
from typing import NamedTuple, TextIO, get_type_hints

from pyovn.services.commands import ServiceError

PORT = 6649
TIMEOUT_S = 30.0
MAX_MESSAGE, MAX_TOKEN = 1 << 16, 1024
"""The maximum lengths of a message and of a token. Longer input is rejected without parsing it."""
HOST_NAME = re.compile(r"\A[A-Za-z0-9][A-Za-z0-9_.-]{0,63}\Z")
HOST, CLIENT, MEMBER = KINDS = "host", "northbound", "central"
"""What an invitation makes of a machine."""

_PREFIX = "ovn1."
_FOREIGN = re.compile(r"[^A-Za-z0-9_.-]")
_ADDRESS = re.compile(r"\A(?=.{1,61}\Z)[0-9A-Fa-f.:]+(%[\w-]+(\.\w+)?)?\Z")


class Token(NamedTuple):
    """The contents of an invitation token: everything that a host needs to request its certificate from the central
    node.
    """

    host: str
    address: str
    port: int
    fingerprint: str
    """The fingerprint of the central node's certificate."""
    secret: str
    kind: str = HOST


class Application(NamedTuple):
    """A host's request for a certificate."""

    secret: str
    request: str


class Welcome(NamedTuple):
    """The host's certificate, those of both authorities, and the southbound database's remotes."""

    certificate: str
    host_authority: str
    central_authority: str
    remote: str


class MemberWelcome(NamedTuple):
    """A new member's certificate, both authorities with their keys, and the present members' addresses."""

    certificate: str
    host_authority: str
    central_authority: str
    host_key: str
    central_key: str
    members: str


class Refusal(NamedTuple):
    """The reply that denies a host its certificate, with the reason."""

    reason: str


def encode(message: tuple[object, ...]) -> bytes:
    """Encode a message as JSON. This does not use msgspec, because ovn-ctl starts with only the standard library."""
    return json.dumps(message, separators=(",", ":")).encode()


def decode[T: tuple[object, ...]](data: bytes, kind: type[T]) -> T | None:
    """Decode a message of type `kind`; None if the data is anything else. Fields with defaults may be missing."""
    with suppress(ValueError, TypeError, RecursionError):
        values = json.loads(data) if len(data) <= MAX_MESSAGE else None
        if isinstance(values, list) and [*map(type, values)] == [*get_type_hints(kind).values()][: len(values)]:
            return kind(*values) if all(str(value).isascii() for value in values) else None
    return None


def format_token(token: Token) -> str:
    """Encode a token as one word. It has no colon, which lets `ovn-ctl join` tell it from a remote."""
    # Leave out the default kind, so that hosts of earlier releases can join.
    fields = token[:-1] if token.kind == HOST else token
    return _PREFIX + base64.urlsafe_b64encode(encode(fields)).decode().rstrip("=")


def parse_token(text: str) -> Token:
    """Decode and validate a token; raises `ServiceError` if it is invalid.

    Mail and chat may have wrapped or quoted it, so all characters that no token has are ignored.
    """
    encoded = _FOREIGN.sub("", text).removeprefix(_PREFIX)
    with suppress(ValueError):
        token = decode(base64.urlsafe_b64decode(encoded + "=="), Token) if len(encoded) <= MAX_TOKEN else None
        if (
            token
            and HOST_NAME.match(token.host)
            and _ADDRESS.match(token.address)
            and 0 < token.port <= 0xFFFF
            and token.secret
            and token.kind in KINDS
        ):
            ip_address(token.address)
            return token
    raise ServiceError("this is neither a remote such as tcp:IP:6642, nor a complete token from `ovn-ctl invite`")


def read_token(stream: TextIO) -> Token:
    """Read lines until they make a token. A terminal has no end of file after a paste, so an empty line ends it."""
    text = ""
    while len(text) < 2 * MAX_TOKEN and (line := stream.readline(2 * MAX_TOKEN)):
        if stream.isatty() and text.strip() and not line.strip():
            break
        text += line
        with suppress(ServiceError):
            return parse_token(text)
    return parse_token(text)


def fingerprint_of(certificate: bytes) -> str:
    """The digest of a certificate in DER."""
    return sha256(certificate).hexdigest()


def send(stream: socket.socket, message: Application | Welcome | MemberWelcome | Refusal) -> None:
    stream.sendall(encode(message) + b"\n")


def receive(stream: socket.socket) -> bytes:
    """Receive a message's line, or the beginning of a line that is too long. The timeout is for the whole line."""
    data = bytearray()
    ends = time.monotonic() + TIMEOUT_S
    while len(data) <= MAX_MESSAGE:
        if (left_s := ends - time.monotonic()) <= 0:
            raise TimeoutError("timed out")
        stream.settimeout(left_s)
        part, newline, _ = stream.recv(MAX_MESSAGE + 1 - len(data)).partition(b"\n")
        data += part
        if newline or not part:
            break
    return bytes(data)
