"""Controller events (ovn-sb(5), Controller_Event): reports events to the cloud management system, such as a connection
to a load balancer without backends.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from msgspec import Struct, field

from pyovn.controller.host.chassis import chassis_ref
from pyovn.controller.pinctrl.request import Request
from pyovn.core.coverage import counter
from pyovn.logical.actions.services import EVENT_OPTIONS, EVENTS
from pyovn.ovsdb.operation import Insert, Operation
from pyovn.query import Engine
from pyovn.schemas import sb

DROPPED = counter("pinctrl_drop_controller_event")

LIMIT = 1000
"""Maximum number of different events that wait to be written."""
_NAMES = {number: name for name, number in EVENT_OPTIONS.items()}


class Event(NamedTuple):
    """An event with its details."""

    type: str
    info: tuple[tuple[str, str], ...]


def read(payload: bytes) -> Event | None:
    """Parse an event from userdata; None if it is invalid.

    The format is the event type, then the code, length and text of each detail.
    """
    kind = int.from_bytes(payload[:4], "big")
    if len(payload) < 4 or kind >= len(EVENTS):
        return None
    info = []
    at = 4
    while at < len(payload):
        number = int.from_bytes(payload[at : at + 2], "big")
        length = int.from_bytes(payload[at + 2 : at + 4], "big")
        data = payload[at + 4 : at + 4 + length]
        if number not in _NAMES or len(data) != length:
            return None
        info.append((_NAMES[number], data.decode(errors="replace")))
        at += 4 + length
    return Event(EVENTS[kind], tuple(sorted(info)))


class Events(Struct, eq=False):
    """Collects controller events and writes each distinct event as a Controller_Event row."""

    db: Engine
    waiting: dict[Event, None] = field(default_factory=dict)
    last: dict[Event, None] = field(default_factory=dict)
    """The events that the last call of `operations` handled, kept in case that transaction is lost."""
    written: int = 0

    def receive(self, request: Request) -> bool:
        """Record an event; False if it is invalid."""
        event = read(request.payload)
        if event is None or len(self.waiting) >= LIMIT:
            DROPPED.count += event is not None
            return False
        self.waiting[event] = None
        return True

    def operations(self) -> Iterator[Operation]:
        """The operations that insert a row for each new event.

        An event that already has a row is skipped; the cloud management system deletes rows once it has handled them.
        """
        waiting, self.waiting = self.waiting, {}
        self.last = waiting
        ours = chassis_ref(self.db)
        if not waiting or ours is None:
            return
        rows = (self.db.get(sb.ControllerEvent, ref) for ref in self.db.find(sb.ControllerEvent, "chassis", ours))
        known = {Event(row.event_type, tuple(sorted(row.event_info.items()))) for row in rows if row is not None}
        for event in waiting:
            if event not in known:
                self.written += 1
                columns = {
                    "event_type": event.type,
                    "event_info": dict(event.info),
                    "chassis": ours,
                    "seq_num": self.written,
                }
                yield Insert(sb.ControllerEvent, columns)

    def repeat(self) -> None:
        """Make the next call of `operations` write the last events again, after a lost transaction."""
        self.waiting = self.last | self.waiting
