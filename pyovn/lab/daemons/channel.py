"""The OpenFlow channel between a simulated host's ovn-controller and ovs-vswitchd: a message queue that wakes the
receiver.
"""

from __future__ import annotations

from collections.abc import Callable

from pyovn.openflow.channel import Channel
from pyovn.openflow.message import Message


class WakingChannel:
    """One end of a session; sending wakes the other end."""

    def __init__(
        self,
        inner: Channel,
        bell: Callable[[], None],
        tap: Callable[[Message, int], None] = lambda message, xid: None,
        *,
        on_receipt: Callable[[Message], None] = lambda message: None,
    ) -> None:
        self._inner = inner
        self._bell = bell
        self._tap = tap
        self._on_receipt = on_receipt

    @property
    def connected(self) -> bool:
        return self._inner.connected

    @property
    def epoch(self) -> int:
        """Incremented for each new session."""
        return self._inner.epoch

    @property
    def version(self) -> int:
        return self._inner.version

    @property
    def skipped(self) -> int:
        """How many messages from the peer could not be decoded."""
        return self._inner.skipped

    def send(self, message: Message, xid: int | None = None) -> int:
        """Send a message and wake the peer."""
        self._bell()
        xid = self._inner.send(message, xid)
        self._tap(message, xid)
        return xid

    def take(self) -> list[tuple[int, Message]]:
        """The peer's messages since the last call."""
        received = self._inner.take()
        for _, message in received:
            self._on_receipt(message)
        return received
