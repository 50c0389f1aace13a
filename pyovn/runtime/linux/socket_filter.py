"""Classic BPF programs on sockets (socket(7)), which need no privileges."""

from __future__ import annotations

import ctypes
import socket
import struct
from collections.abc import Sequence

FILTER, REUSEPORT_SELECTOR = 26, 51
"""The socket options SO_ATTACH_FILTER and SO_ATTACH_REUSEPORT_CBPF."""
LOAD_WORD, LOAD_HALF, LOAD_BYTE, INDEXED = 0x20, 0x28, 0x30, 0x20
"""Adding INDEXED to a load adds the index register to its offset. A load beyond the packet returns 0."""
SET_INDEX = 0x01
INDEX_FROM_IP_HEADER = 0xB1
TO_INDEX = 0x07
MULTIPLY = 0x24
AND = 0x54
SHIFT_RIGHT = 0x74
ADD_INDEX = 0x0C
IF_EQUAL = 0x15
RETURN = 0x06
RETURN_RESULT = 0x16

type Program = Sequence[tuple[int, int, int, int]]
"""A classic BPF program: instructions as (opcode, jump if true, jump if false, constant)."""


def attach_filter(sock: socket.socket, program: Program, option: int = FILTER) -> None:
    """Attach a classic BPF program to a socket; raises `OSError` if the kernel rejects it."""
    code = ctypes.create_string_buffer(b"".join(struct.pack("=HBBI", *instruction) for instruction in program))
    sock.setsockopt(socket.SOL_SOCKET, option, struct.pack("@HP", len(program), ctypes.addressof(code)))
