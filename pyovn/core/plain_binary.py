"""The names of `binary.py` for an installation that is not compiled."""

from __future__ import annotations

from collections.abc import Callable
from struct import Struct

i64 = u64 = int


class BytesWriter(bytearray):
    """A buffer to which bytes and integers are appended."""

    write = bytearray.extend

    def getvalue(self) -> bytes:
        return bytes(self)


def _reader(code: str) -> Callable[[bytes, int], int]:
    unpack_from = Struct(code).unpack_from

    def read(data: bytes, at: int) -> int:
        number: int = unpack_from(data, at)[0]
        return number

    return read


def _writer(code: str) -> Callable[[BytesWriter, int], None]:
    pack = Struct(code).pack

    def write(writer: BytesWriter, number: int) -> None:
        writer.extend(pack(number))

    return write


read_u16_be = _reader(">H")
read_u16_le = _reader("<H")
read_u32_be = _reader(">I")
read_u32_le = _reader("<I")
read_u64_be = _reader(">Q")
read_u64_le = _reader("<Q")
write_u16_be = _writer(">H")
write_u16_le = _writer("<H")
write_u32_be = _writer(">I")
write_u32_le = _writer("<I")
write_u64_le = _writer("<Q")
