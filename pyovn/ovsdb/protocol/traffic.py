"""Logs JSON-RPC messages at debug level (module `jsonrpc`)."""

from __future__ import annotations

import logging
from collections.abc import Iterable

from pyovn.ovsdb.protocol.jsonrpc import Message, Notify, Request, decode, encode, encode_json

log = logging.getLogger("jsonrpc")


def sent(peer: str, message: Message) -> bytes:
    """Log an outgoing message and return its encoded bytes."""
    _log(peer, "send", message)
    return encode(message)


def is_logged() -> bool:
    return log.isEnabledFor(logging.DEBUG)


def sent_encoded(peer: str, parts: Iterable[bytes]) -> None:
    """Log an outgoing message that is already encoded.

    Call this only if `is_logged`, because it decodes the message.
    """
    _log(peer, "send", decode(b"".join(parts)))


def received(peer: str, message: Message) -> None:
    _log(peer, "received", message)


def _log(peer: str, verb: str, message: Message) -> None:
    # Messages may be large, so format them only if they are logged.
    if is_logged():
        log.debug("%s: %s %s", peer, verb, described(message))


def described(message: Message) -> str:
    """Format a message for the log."""
    if isinstance(message, (Request, Notify)):
        text = f'method="{message.method}", params={_json(message.params)}'
        return f"notification, {text}" if isinstance(message, Notify) else f"request, {text}, id={_json(message.id)}"
    if message.error is not None:
        return f"error, error={_json(message.error)}, id={_json(message.id)}"
    return f"reply, result={_json(message.result)}, id={_json(message.id)}"


def _json(value: object) -> str:
    return encode_json(value).decode()
