"""The page's files, by path: their bytes and media types."""

from __future__ import annotations

from pathlib import Path

from pyovn.diagnostics.tools.picture.style import PICTURE

FOLDER = Path(__file__).parent

FILES = {
    "/": ((FOLDER / "page.html").read_bytes(), "text/html; charset=utf-8"),
    "/page.js": ((FOLDER / "page.js").read_bytes(), "text/javascript; charset=utf-8"),
    "/page.css": ((FOLDER / "page.css").read_bytes(), "text/css; charset=utf-8"),
    "/picture.css": (PICTURE.encode(), "text/css; charset=utf-8"),
    "/icon.svg": ((FOLDER / "icon.svg").read_bytes(), "image/svg+xml"),
}
