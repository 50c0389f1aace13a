"""Named locks (RFC 7047 4.1.8): one owner each and a queue. `steal` makes the caller owner at once; the previous owner is next in the
queue, as with ovsdb-server."""

from __future__ import annotations

from collections.abc import Hashable
from dataclasses import dataclass, field


@dataclass(slots=True)
class Locks:
    """The queue of sessions for each lock; the first session in a queue is the owner. The caller notifies the sessions of changes."""

    lines: dict[str, list[Hashable]] = field(default_factory=dict)

    def request(self, name: str, session: Hashable, *, steal: bool = False) -> Hashable | None:
        """Request or steal a lock; returns the session that lost it, if any."""
        line = self.lines.setdefault(name, [])
        if session in line:
            line.remove(session)
        robbed = line[0] if steal and line else None
        line.insert(0 if steal else len(line), session)
        return robbed

    def release(self, name: str, session: Hashable) -> Hashable | None:
        """Release a lock or leave its queue; returns the new owner, if it changed."""
        line = self.lines.get(name, [])
        if session not in line:
            return None
        held = line[0] is session
        line.remove(session)
        if not line:
            del self.lines[name]
            return None
        return line[0] if held else None

    def forget(self, session: Hashable) -> list[tuple[str, Hashable]]:
        """Remove a session that ended; returns each lock that has a new owner, with that owner."""
        names = [name for name, line in self.lines.items() if session in line]
        heirs = [(name, self.release(name, session)) for name in names]
        return [(name, heir) for name, heir in heirs if heir is not None]

    def owner(self, name: str) -> Hashable | None:
        line = self.lines.get(name)
        return line[0] if line else None
