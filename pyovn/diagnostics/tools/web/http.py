"""One connection of an HTTP server that answers only GET and HEAD. h11 implements HTTP/1.1; this module adds size
limits and compression.
"""

from __future__ import annotations

import gzip
from collections.abc import Mapping
from dataclasses import dataclass, field
from http import HTTPStatus
from urllib.parse import parse_qs, urlsplit

import h11

MAX_HEAD, MAX_WAITING = 16 * 1024, 64 * 1024
"""The maximum size in bytes of a request's header, and of the pipelined requests that wait behind it."""
WORTH_PACKING = 1024


class BadRequest(Exception):
    """An invalid or unsupported request. The server responds with `status` and closes the connection."""

    def __init__(self, status: int, text: str) -> None:
        super().__init__(text)
        self.status = status


@dataclass(frozen=True, slots=True)
class Request:
    method: str
    path: str
    query: Mapping[str, str] = field(default_factory=dict)
    headers: Mapping[str, str] = field(default_factory=dict)
    """The header fields by name in lower case; if a field comes twice, both values, separated by a comma."""


@dataclass(frozen=True, slots=True)
class Response:
    body: bytes
    kind: str = "text/plain; charset=utf-8"
    status: int = 200


class Connection:
    """Parses requests and serializes responses. Each request must be answered before the next one is parsed."""

    def __init__(self) -> None:
        self._h11 = _server()
        self._method = ""
        self._takes_gzip = False

    def receive(self, data: bytes) -> None:
        if data:
            self._h11.receive_data(data)

    def take_request(self) -> Request | None:
        """The next request; None if it is not complete, or the previous one is not answered. Raises `BadRequest`."""
        self._skip_empty_lines()
        try:
            event = self._h11.next_event()
        except h11.RemoteProtocolError as error:
            raise BadRequest(error.error_status_hint, f"invalid HTTP/1.1 request: {error}") from None
        if not isinstance(event, h11.Request):
            if len(self._h11.trailing_data[0]) > MAX_WAITING:
                raise BadRequest(400, "too many requests at once")
            return None
        self._method = event.method.decode()
        request = _request(event)
        self._takes_gzip = "gzip" in request.headers.get("accept-encoding", "")
        self._h11.next_event()
        return request

    def _skip_empty_lines(self) -> None:
        """Drop empty lines before a request. RFC 9112, section 2.2, recommends this, but h11 does not do it."""
        if self._h11.their_state is h11.IDLE and (waiting := self._h11.trailing_data[0]).startswith((b"\r", b"\n")):
            self._h11 = _server()
            self.receive(waiting.lstrip(b"\r\n"))

    def respond(self, response: Response, fields: Mapping[str, str]) -> bytes:
        """Serialize a complete response with these header fields. Empty if another response has already begun."""
        if self._h11.our_state not in (h11.IDLE, h11.SEND_RESPONSE):
            return b""
        body = response.body
        more = {"Content-Type": response.kind}
        if len(body) > WORTH_PACKING and self._takes_gzip:
            body = gzip.compress(body, 5, mtime=0)
            more["Content-Encoding"] = "gzip"
        headers = list({**fields, **more, "Content-Length": str(len(body))}.items())
        reason = HTTPStatus(response.status).phrase
        data = self._h11.send(h11.Response(status_code=response.status, reason=reason, headers=headers))
        if self._method != "HEAD":
            data += self._h11.send(h11.Data(data=body))
        data += self._h11.send(h11.EndOfMessage())
        if self._h11.our_state is self._h11.their_state is h11.DONE:
            self._h11.start_next_cycle()
            self._method = ""
            self._takes_gzip = False
        return data

    @property
    def is_over(self) -> bool:
        """Whether the connection has to be closed after the last response."""
        return self._h11.our_state is h11.MUST_CLOSE


def _server() -> h11.Connection:
    return h11.Connection(h11.SERVER, max_incomplete_event_size=MAX_HEAD)


def _request(event: h11.Request) -> Request:
    headers: dict[str, str] = {}
    for name, value in ((name.decode(), value.decode("latin-1")) for name, value in event.headers):
        headers[name] = f"{headers[name]}, {value}" if name in headers else value
    if event.method not in (b"GET", b"HEAD"):
        raise BadRequest(405, "this server is read-only; it accepts GET and HEAD")
    if headers.get("content-length", "0") != "0" or "transfer-encoding" in headers:
        raise BadRequest(400, "a request must not have a body")
    if not event.target.lower().startswith((b"/", b"http://")):
        raise BadRequest(400, "the request target must begin with / or http://")
    try:
        parts = urlsplit(event.target.decode("latin-1"))
        query = parse_qs(parts.query, keep_blank_values=True, max_num_fields=10)
    except ValueError:
        raise BadRequest(400, "the request target is not a valid URL") from None
    if parts.scheme:
        # The host in the request target overrides the `Host` field (RFC 9112, section 3.2.2).
        headers["host"] = parts.netloc
    return Request(
        event.method.decode(), parts.path or "/", {name: values[-1] for name, values in query.items()}, headers
    )
