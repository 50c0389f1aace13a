"""Two OpenFlow connections that talk to each other in memory."""

from __future__ import annotations

from pyovn.core.machine import Open, Opened
from pyovn.openflow.connection import Connection


def pump(one: Connection, other: Connection, now: float = 0.0, size: int = 4096) -> None:
    """Pass bytes between two connections, `size` at a time, until neither has output."""
    moved = True
    while moved:
        moved = False
        for source, target in ((one, other), (other, one)):
            stream = b"".join(effect for effect in source.take() if isinstance(effect, bytes))
            moved = moved or bool(stream)
            for at in range(0, len(stream), size):
                target.receive(None, stream[at : at + size], now)


def session(ours: tuple[int, ...], theirs: tuple[int, ...], size: int = 4096) -> tuple[Connection, Connection]:
    switch = Connection.accepted(ours)
    controller = Connection.dialling("unix:br-int.mgmt", 5.0, theirs)
    controller.tick(0.0)
    assert controller.take() == [Open("unix:br-int.mgmt")]
    for machine in (switch, controller):
        machine.receive(None, Opened("peer"), 0.0)
    pump(switch, controller, size=size)
    return switch, controller
