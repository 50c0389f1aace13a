"""Decodes a saved page into text: refuses other formats, unpacks MHTML and removes terminal escape codes."""

from __future__ import annotations

import re
from email import message_from_bytes
from email.policy import default

from pyovn.core.file_text import text_of

MAX_BYTES = 20_000_000
FORMATS = {
    b"%PDF": "a PDF",
    b"PK\x03\x04": "a Word document or an archive",
    b"\x89PNG": "a picture",
    b"\xff\xd8\xff": "a picture",
    b"GIF8": "a picture",
    b"\x1f\x8b": "compressed",
    b"{\\rtf": "an RTF document",
    b"\xd0\xcf\x11\xe0": "an old Word document",
}
_INVISIBLE = re.compile(r"\x00|\x1b\[[0-9;?]*[A-Za-z]|\x1b\][^\x07\x1b\n]*\x07")
"""NUL bytes, and the escape sequences for colors and window titles that terminal logs contain."""
_CONTROL = re.compile(r"[\x00-\x06]")
"""Characters that are rare in any text."""


class PageError(ValueError):
    """A file that cannot be read as a page; the message has a remedy."""


def decode(data: bytes) -> str:
    """Decode the bytes of a file into text. Raises `PageError` if the file is too large or is not text."""
    if len(data) > MAX_BYTES:
        raise PageError(f"larger than {MAX_BYTES // 1_000_000} MB; save only the part with the commands")
    for begin, what in FORMATS.items():
        if data.startswith(begin):
            raise PageError(f"this is {what}; save the page as text, Markdown or HTML")
    if (
        re.match(rb"(?:From|MIME-Version|Subject|Snapshot-Content-Location):", data)
        and b"multipart/related" in data[:2000]
    ):
        data = _archived(data)
    text = text_of(data)
    if len(_CONTROL.findall(text)) > len(text) // 100:
        raise PageError("this is not text; save the page as text, Markdown or HTML")
    return _INVISIBLE.sub("", text).replace("\xa0", " ")


def _archived(data: bytes) -> bytes:
    """The HTML of a page that a browser saved in a single file."""
    for part in message_from_bytes(data, policy=default).walk():
        if part.get_content_type() == "text/html":
            content = part.get_payload(decode=True)
            return content if isinstance(content, bytes) else b""
    return data
