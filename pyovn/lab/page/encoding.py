"""Decodes a saved page into text: detects the character encoding, unpacks MHTML and removes terminal escape codes."""

from __future__ import annotations

import codecs
import re
from contextlib import suppress
from email import message_from_bytes
from email.policy import default

MAX_BYTES = 20_000_000
BOMS = (
    (codecs.BOM_UTF8, "utf-8"),
    (codecs.BOM_UTF32_LE, "utf-32-le"),
    (codecs.BOM_UTF32_BE, "utf-32-be"),
    (codecs.BOM_UTF16_LE, "utf-16-le"),
    (codecs.BOM_UTF16_BE, "utf-16-be"),
)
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
LEGACY = ("cp1252", "utf-8", "gb18030", "cp932", "euc_jp", "big5", "cp949", "cp1251", "koi8_r")
FREQUENT = (*"的在是上机機网網节節点個个のをにはでしますー이는을에다", "на", "ст", "но", "ен", "ов", "ра")
"""Characters that are frequent in Chinese, Japanese, Korean and Russian. The legacy encoding that decodes to the most
of them is chosen.
"""
GUESSED_FROM = 100_000
_INVISIBLE = re.compile(r"\x00|\x1b\[[0-9;?]*[A-Za-z]|\x1b\][^\x07\x1b\n]*\x07")
"""NUL bytes, and the escape sequences for colors and window titles that terminal logs contain."""
_CHARSET = re.compile(rb"charset\s*=\s*[\"']?([\w-]+)", re.IGNORECASE)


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
    text = _decoded(data)
    if text.count("\0") > len(text) // 100:
        raise PageError("this is not text; save the page as text, Markdown or HTML")
    return _INVISIBLE.sub("", text).replace("\xa0", " ").replace("\r\n", "\n").replace("\r", "\n")


def _decoded(data: bytes) -> str:
    for mark, encoding in BOMS:
        if data.startswith(mark):
            return data[len(mark) :].decode(encoding, "replace")
    sample = data[:4000]
    even = sample[::2].count(0)
    odd = sample[1::2].count(0)
    if abs(even - odd) > len(sample) // 20:
        return data.decode("utf-16-be" if even > odd else "utf-16-le", "replace")
    for encoding in ("utf-8", *(name.decode() for name in _CHARSET.findall(sample))):
        with suppress(UnicodeError, LookupError):
            return data.decode(encoding)
    return data.decode(
        max(LEGACY, key=lambda encoding: _likelihood(data[:GUESSED_FROM].decode(encoding, "replace"))), "replace"
    )


def _likelihood(text: str) -> int:
    return sum(map(text.count, FREQUENT)) - text.count("\ufffd")


def _archived(data: bytes) -> bytes:
    """The HTML of a page that a browser saved in a single file."""
    for part in message_from_bytes(data, policy=default).walk():
        if part.get_content_type() == "text/html":
            content = part.get_payload(decode=True)
            return content if isinstance(content, bytes) else b""
    return data
