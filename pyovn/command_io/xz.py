"""Reads a stream that is compressed with xz. With `lzma.open`, the file would choose how much memory it gets."""

from __future__ import annotations

import lzma
from typing import Protocol

MAGIC = b"\xfd7zXZ"
CHUNK = 1 << 16
MAX_MEMORY = 256 << 20
"""A file of `xz -9` needs 65 MiB."""


class Stream(Protocol):
    def read(self, size: int, /) -> bytes: ...


class XzStream:
    """Damaged data raises `LZMAError` or `EOFError`."""

    def __init__(self, source: Stream) -> None:
        self._source = source
        self._unpacker = lzma.LZMADecompressor(memlimit=MAX_MEMORY)

    def read(self, size: int, /) -> bytes:
        data = bytearray()
        while len(data) < size:
            packed = b""
            if self._unpacker.eof:
                packed = self._after_padding()
                if not packed.startswith(MAGIC[:1]):
                    break
                self._unpacker = lzma.LZMADecompressor(memlimit=MAX_MEMORY)
            elif self._unpacker.needs_input:
                packed = self._source.read(CHUNK)
                if not packed:
                    raise EOFError("the compressed data is cut short")
            data += self._unpacker.decompress(packed, size - len(data))
        return bytes(data)

    def _after_padding(self) -> bytes:
        """The first bytes after a stream and the zeros that may follow it. A file can have several streams."""
        rest = self._unpacker.unused_data.lstrip(b"\0")
        while not rest and (more := self._source.read(CHUNK)):
            rest = more.lstrip(b"\0")
        return rest
