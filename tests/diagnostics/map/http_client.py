"""A simulated HTTP client for the map's server."""

from __future__ import annotations

from pyovn.core.machine import Close, Opened
from pyovn.diagnostics.tools.map.site import Site


class Browser:
    """A simulated client connection to a site."""

    def __init__(self, site: Site, number: int = 1) -> None:
        self.site = site
        self.number = number
        site.receive(number, Opened("browser"), 0.0)

    def send(self, text: str) -> list[bytes | Close]:
        """Send raw text, and return the data and `Close` effects that the server produces."""
        self.site.receive(self.number, text.encode(), 0.0)
        return [effect for number, effect in self.site.take() if number == self.number]

    def get(self, path: str, **fields: str) -> tuple[int, bytes]:
        """The status and body of a response."""
        fields = {"Host": "localhost:8642"} | {name.replace("_", "-"): value for name, value in fields.items()}
        lines = [f"GET {path} HTTP/1.1", *(f"{name}: {value}" for name, value in fields.items() if value)]
        (data, *_) = self.send("\r\n".join([*lines, "", ""]))
        head, _, body = data.partition(b"\r\n\r\n")
        assert b"Content-Security-Policy: default-src 'none';" in head
        return int(head.split()[1]), body
