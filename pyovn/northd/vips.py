"""Parses the VIPs and backends of load balancers, which may contain template variables.

Each chassis replaces a variable, `^NAME`, by its own value from Chassis_Template_Var.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from pyovn.packet.address_list import join_port, parse_socket_address, split_port

PREFIX = "^"
"""The first character of a variable."""


class Endpoint(NamedTuple):
    """An IP address with an optional L4 port."""

    address: str
    """An IP address or a template variable."""
    port: int | str
    """A port number, 0 for no port, or a template variable."""
    ipv6: bool = False
    """Whether template variables stand for IPv6 addresses."""

    @property
    def is_ipv6(self) -> bool:
        return self.ipv6 or ":" in self.address

    def __str__(self) -> str:
        if not self.port:
            return self.address
        return f"[{self.address}]:{self.port}" if self.is_ipv6 else f"{self.address}:{self.port}"


class Vip(NamedTuple):
    """A VIP and its backends."""

    seen: Endpoint
    backends: tuple[Endpoint, ...]
    key: str
    """The VIP as written in the key of the `vips` column."""
    text: str
    """The valid backends in the syntax of actions. Their addresses are spelled as in the `vips` column."""
    ignored: tuple[str, ...] = ()
    """The backends that are invalid, or differ from the VIP in family or in having a port."""

    @property
    def is_variable(self) -> bool:
        """Whether the VIP's address is a template variable."""
        return PREFIX in self.seen.address

    @property
    def ip(self) -> str:
        """`ip4` or `ip6`, as matches write it."""
        return "ip6" if self.seen.is_ipv6 else "ip4"


def parse_vip(key: str, value: str) -> Vip | None:
    """Parse `VIP[:PORT]` and its comma-separated backends; None if the VIP is invalid, or all its backends are."""
    seen = parse_endpoint(key)
    return None if seen is None else _with_backends(seen, key, value, parse_endpoint)


def parse_template(key: str, value: str, *, ipv6: bool) -> Vip | None:
    """Like `parse_vip`, but the VIP and the backends may be variables."""
    seen = _parts(key, ipv6)
    return None if seen is None else _with_backends(seen, key, value, lambda word: _backend(word, ipv6))


def parse_endpoint(text: str) -> Endpoint | None:
    """Parse `IP`, `IPv4:PORT` or `[IPv6]:PORT`; None if the text is invalid."""
    parsed = parse_socket_address(text)
    return None if parsed is None else Endpoint(str(parsed.ip), parsed.port)


def _with_backends(seen: Endpoint, key: str, value: str, parse: Callable[[str], Endpoint | None]) -> Vip | None:
    backends = []
    texts = []
    ignored = []
    for word in filter(None, value.split(",")):
        backend = parse(word)
        if backend is not None and word.startswith(PREFIX):
            backends.append(backend)
            texts.append(word)
        elif backend is not None and _is_alike(backend, seen):
            backends.append(backend)
            # Actions have no syntax for some valid backends, such as `[10.0.0.2]:80`.
            address, _ = split_port(word)
            texts.append(join_port(address, int(backend.port)))
        else:
            ignored.append(word)
    vip = Vip(seen, tuple(backends), key, ",".join(texts), tuple(ignored))
    return vip if is_usable(vip) else None


def is_usable(vip: Vip) -> bool:
    """Whether a VIP gets flows. One mistyped backend must not take the others out of service."""
    return bool(vip.backends) or not vip.ignored


def _is_alike(backend: Endpoint, seen: Endpoint) -> bool:
    return backend.is_ipv6 is seen.is_ipv6 and bool(backend.port) is bool(seen.port)


def _parts(text: str, ipv6: bool) -> Endpoint | None:
    words = [word for word in text.split(":") if word]
    if not words or len(words) > 2:
        return None
    return Endpoint(words[0], words[1] if len(words) == 2 else 0, ipv6)


def _backend(text: str, ipv6: bool) -> Endpoint | None:
    if text.startswith(PREFIX):
        return _parts(text, ipv6)
    return parse_endpoint(text)
