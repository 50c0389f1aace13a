"""Minimal HTTP (RFC 9112), enough to show which server answered: each connection carries one request for one file."""

from __future__ import annotations

from posixpath import normpath
from typing import NamedTuple
from urllib.parse import urlsplit

from pyovn.lab.files import Files

END = b"\r\n\r\n"


class Url(NamedTuple):
    """The parts of a URL; `host` may be a name, an address, or an IPv6 address without its brackets."""

    host: str
    port: int
    path: str

    @property
    def authority(self) -> str:
        """The value of the `Host` header."""
        host = f"[{self.host}]" if ":" in self.host else self.host
        return host if self.port == 80 else f"{host}:{self.port}"


class UrlError(ValueError):
    """A URL that the simulated curl does not understand."""


def parse_url(text: str) -> Url:
    """Parse `[http://]HOST[:PORT][/PATH]`. Raises UrlError with curl's error message."""
    scheme, colons, _ = text.partition("://")
    if colons and scheme != "http":
        raise UrlError(f'Protocol "{scheme}" not supported or disabled in libcurl')
    try:
        parts = urlsplit(text if colons else f"http://{text}")
        host, port = parts.hostname or "", parts.port
    except ValueError:
        raise UrlError("URL using bad/illegal format or missing URL") from None
    if not host:
        raise UrlError("URL using bad/illegal format or missing URL")
    return Url(host, port or 80, (parts.path or "/") + (f"?{parts.query}" if parts.query else ""))


def request(url: Url, method: str, headers: dict[str, str]) -> bytes:
    """The request line and headers of an HTTP/1.0 request."""
    lines = (
        f"{name}: {value}\r\n"
        for name, value in {"Host": url.authority, "User-Agent": "", "Accept": "*/*", **headers}.items()
    )
    return f"{method} {url.path} HTTP/1.0\r\n{''.join(lines)}\r\n".encode()


def answer(files: Files, folder: str, request: bytes) -> bytes | None:
    """The HTTP response that serves a file of `folder`, or None while the request is incomplete."""
    if END not in request:
        return None
    words = request.split(b"\r\n", 1)[0].decode("latin-1").split(" ")
    path = words[1].partition("?")[0] if len(words) > 1 else "/"
    wanted = files.path(folder + normpath(f"/{path}"))
    text = files.texts.get(files.path(f"{wanted}/index.html") if wanted in files.folders else wanted)
    if text is None and wanted in files.folders:
        text = "".join(
            [f"<h1>Directory listing for {path}</h1>\n", *(f"<li>{name}</li>\n" for name in files.inside(wanted))]
        )
    status, body = ("200 OK", text) if text is not None else ("404 File not found", "Error response\n")
    if words[0] not in ("GET", "HEAD"):
        status = "501 Unsupported method"
        body = "Error response\n"
    data = body.encode(errors="surrogateescape")
    return f"HTTP/1.0 {status}\r\nContent-Length: {len(data)}\r\n\r\n".encode() + (data if words[0] != "HEAD" else b"")
