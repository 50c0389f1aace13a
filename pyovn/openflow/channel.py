"""The message-level interface of an OpenFlow session, and an in-process implementation."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

from pyovn.openflow.versions import OF15

if TYPE_CHECKING:
    from pyovn.openflow.message_registry import Message


class Channel(Protocol):
    """One end of an OpenFlow session after the handshake."""

    @property
    def connected(self) -> bool:
        """Whether the handshake is complete and the session is still open."""

    @property
    def epoch(self) -> int:
        """A counter that is incremented for each new session, so that users can detect a reconnection."""

    @property
    def version(self) -> int:
        """The OpenFlow version of the session."""

    @property
    def skipped(self) -> int:
        """How many messages from the peer could not be decoded."""

    def send(self, message: Message, xid: int | None = None) -> int:
        """Send a message; returns its transaction id, which is generated if not given.

        Without a session, the message is dropped.
        """

    def take(self) -> list[tuple[int, Message]]:
        """The messages received since the last call, with their transaction ids."""


class LocalChannel:
    """One end of a session within one process."""

    def __init__(self) -> None:
        self.connected = True
        self.epoch = 1
        self.version = OF15
        self.skipped = 0
        self._peer: LocalChannel = self
        self._inbox: list[tuple[int, Message]] = []
        self._next_xid = 1

    def send(self, message: Message, xid: int | None = None) -> int:
        if xid is None:
            xid = self._next_xid
            self._next_xid = self._next_xid % 0xFFFFFFFF + 1
        if self.connected:
            self._peer._inbox.append((xid, message))
        return xid

    def take(self) -> list[tuple[int, Message]]:
        received, self._inbox = self._inbox, []
        return received

    def join(self, peer: LocalChannel) -> None:
        """Connect to `peer` in a new session."""
        for end, other in ((self, peer), (peer, self)):
            end._peer = other
            end.connected = True
            end._inbox = []
        self.epoch = peer.epoch = max(self.epoch, peer.epoch) + 1

    def close(self) -> None:
        """End the session at both ends. `take` still returns the messages in flight."""
        self.connected = self._peer.connected = False


def channel_pair() -> tuple[LocalChannel, LocalChannel]:
    """Two connected ends of a session."""
    one = LocalChannel()
    other = LocalChannel()
    one.join(other)
    return one, other
