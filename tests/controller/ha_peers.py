"""A chassis with tunnels to two others, whose BFD states the test chooses."""

from __future__ import annotations

from pyovn.query import Engine
from tests.controller.rows import chassis, host, tunnel


def peers(state: str, third: str) -> Engine:
    """hv1 with tunnels to hv2 and hv3, whose BFD sessions are in these states."""
    db = host()
    for number, name, ip, each in ((0x10, "hv2", "192.0.2.2", state), (0x20, "hv3", "192.0.2.3", third)):
        chassis(db, number, name, ip)
        tunnel(db, number + 0x100, name, ip, number, state=each)
    return db
