"""Parses connection methods (ovsdb(7)): `unix:FILE tcp:HOST:PORT ssl:HOST:PORT` to connect,
`punix:FILE ptcp:PORT[:IP] pssl:PORT[:IP]` to listen.
"""

from __future__ import annotations

from dataclasses import dataclass
from ipaddress import ip_address
from typing import Literal, cast

Scheme = Literal["unix", "tcp", "ssl", "punix", "ptcp", "pssl", "pfd"]

OVSDB_PORT = 6640
OPENFLOW_PORT = 6653
WORD_OF_UNKNOWN = "Address family not supported by protocol"
REMOTE_FORMS = "use punix:FILE, ptcp:PORT[:IP], pssl:PORT[:IP], unix:FILE, tcp:HOST:PORT, ssl:HOST:PORT or pfd:FD"


class RemoteError(Exception):
    """An invalid or unreachable remote. The text is the reason, which Open vSwitch's messages put in parentheses."""


@dataclass(frozen=True, slots=True)
class Remote:
    """A remote: `file` for unix sockets, `host` and `port` for others (`host` is "" to listen on every address)."""

    scheme: Scheme
    file: str = ""
    host: str = ""
    port: int = 0
    descriptor: int = -1
    """For `pfd:`, the listening socket that the process has inherited."""

    @property
    def passive(self) -> bool:
        """Whether the remote listens for connections (`punix:`, `ptcp:`, `pssl:`)."""
        return self.scheme.startswith("p")


def parse_remote(text: str, *, default_port: int = OVSDB_PORT) -> Remote:
    """Parse a remote; `RemoteError` if it is invalid."""
    scheme, colon, rest = text.partition(":")
    if not colon or scheme not in ("unix", "tcp", "ssl", "punix", "ptcp", "pssl"):
        raise RemoteError(WORD_OF_UNKNOWN)
    if scheme.endswith("unix"):
        if not rest:
            raise RemoteError("Invalid argument")
        return Remote(cast(Scheme, scheme), file=rest)
    first, second = _split_brackets(rest)
    if scheme.startswith("p"):
        port = _port(first, default_port)
        return Remote(cast(Scheme, scheme), host=_address(second), port=port)
    if not first:
        raise RemoteError(WORD_OF_UNKNOWN)
    return Remote(cast(Scheme, scheme), host=first, port=_port(second, default_port))


def inherited_socket(text: str) -> Remote | None:
    """Parse `pfd:NUMBER`; None for any other text.

    `parse_remote` refuses this form, because only a command line may name a descriptor, and no database row.
    """
    scheme, _, number = text.partition(":")
    is_number = number.isascii() and number.isdigit() and len(number) < 10
    return Remote("pfd", descriptor=int(number)) if scheme == "pfd" and is_number else None


def server_remote_error(text: str) -> str:
    """The reason why `ovsdb-server` refuses to start with this `--remote`; empty if its form is valid."""
    if not text or text.startswith("db:") or inherited_socket(text):
        return ""
    try:
        parse_remote(text)
    except RemoteError:
        return f"{text} is not a valid remote; {REMOTE_FORMS}"
    return ""


def bracketed(host: str) -> str:
    """A host in the form that remotes use: an IPv6 address in brackets."""
    return f"[{host}]" if ":" in host and not host.startswith("[") else host


def format_address(host: str, port: int) -> str:
    """`HOST:PORT` with brackets around an IPv6 address."""
    return f"{bracketed(host)}:{port}"


def with_port(text: str, default_port: int) -> str:
    """The remote with an explicit port number, which is `default_port` if `text` has none; `RemoteError` if `text` is
    invalid.
    """
    remote = parse_remote(text, default_port=default_port)
    if remote.file:
        return text
    if remote.passive:
        host = bracketed(remote.host)
        return f"{remote.scheme}:{remote.port}" + (f":{host}" if host else "")
    return f"{remote.scheme}:{format_address(remote.host, remote.port)}"


def is_passive(text: str) -> bool:
    """Whether `text` is a remote to listen on."""
    return text.startswith(("punix:", "ptcp:", "pssl:", "pfd:"))


def _split_brackets(text: str) -> tuple[str, str]:
    """The parts before and after a colon, each of which may be an IPv6 address in brackets."""
    if text.startswith("["):
        inside, closing, rest = text[1:].partition("]")
        if not closing or (rest and not rest.startswith(":")):
            raise RemoteError(WORD_OF_UNKNOWN)
        return inside, rest[1:]
    first, _, second = text.partition(":")
    return first, second.removeprefix("[").removesuffix("]")


def _port(text: str, default: int) -> int:
    if not text:
        return default
    if not text.isascii() or not text.isdigit() or int(text) > 65535:
        raise RemoteError(WORD_OF_UNKNOWN)
    return int(text)


def _address(text: str) -> str:
    if text:
        try:
            ip_address(text.partition("%")[0])
        except ValueError:
            raise RemoteError(WORD_OF_UNKNOWN) from None
    return text
