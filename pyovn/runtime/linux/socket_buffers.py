"""Sets the size of a socket's buffers."""

from __future__ import annotations

import socket

_FORCED = {socket.SO_SNDBUF: 32, socket.SO_RCVBUF: 33}
"""For each buffer option, its privileged variant: SO_SNDBUFFORCE or SO_RCVBUFFORCE."""


def set_buffer_size(sock: socket.socket, option: int, size: int) -> None:
    """Set `SO_SNDBUF` or `SO_RCVBUF`.

    Beyond net.core.wmem_max or rmem_max that needs CAP_NET_ADMIN in the initial user namespace; without it, as in a
    rootless container, the buffer gets that maximum.
    """
    try:
        sock.setsockopt(socket.SOL_SOCKET, _FORCED[option], size)
    except PermissionError:
        sock.setsockopt(socket.SOL_SOCKET, option, size)
