"""Named locks (RFC 7047 4.1.8): one owner each and a queue.

`steal` makes the caller owner at once; the previous owner is next in the queue, as with ovsdb-server.
"""

from __future__ import annotations

from collections.abc import Hashable
from dataclasses import dataclass, field


@dataclass(slots=True)
class Locks:
    """For each lock, `lines` has the queue of sessions that requested it; the first session in a queue is the owner.

    The caller must notify the sessions when the owner changes.
    """

    lines: dict[str, list[Hashable]] = field(default_factory=dict)

    def request(self, name: str, session: Hashable, *, steal: bool = False) -> Hashable | None:
        """Request or steal a lock; returns the session that lost it, if any."""
        queue = self.lines.setdefault(name, [])
        if session in queue:
            queue.remove(session)
        previous_owner = queue[0] if steal and queue else None
        queue.insert(0 if steal else len(queue), session)
        return previous_owner

    def release(self, name: str, session: Hashable) -> Hashable | None:
        """Release a lock or leave its queue; returns the new owner, if it changed."""
        queue = self.lines.get(name, [])
        if session not in queue:
            return None
        was_owner = queue[0] is session
        queue.remove(session)
        if not queue:
            del self.lines[name]
            return None
        return queue[0] if was_owner else None

    def forget(self, session: Hashable) -> list[tuple[str, Hashable]]:
        """Remove a session that ended; returns each lock that has a new owner, with that owner."""
        names = [name for name, line in self.lines.items() if session in line]
        new_owners = [(name, self.release(name, session)) for name in names]
        return [(name, owner) for name, owner in new_owners if owner is not None]

    def owner(self, name: str) -> Hashable | None:
        line = self.lines.get(name)
        return line[0] if line else None
