"""Turns the bytes of a file that a user has written into text."""

from __future__ import annotations


def text_of(data: bytes | bytearray) -> str:
    """Decode UTF-8, UTF-16 or UTF-32, without the byte order mark, and end every line with `\\n`.

    Invalid bytes become U+FFFD, so that a comment in another encoding does no harm.
    """
    text = data.decode(_encoding_of(data), "replace")
    return text.replace("\r\n", "\n").replace("\r", "\n")


def _encoding_of(data: bytes | bytearray) -> str:
    if data.isascii() and 0 not in data:
        # Importing `json` would add half to the run time of `ovs-ofctl add-flows`.
        return "ascii"
    from json import detect_encoding

    return detect_encoding(data)
