"""The OpenFlow session over which the traffic counters are read."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from pyovn.cli.client import Unreachable
from pyovn.cli.ofctl.client import ECHO_REQUEST_TYPE, OpenFlowClient, Refusal
from pyovn.diagnostics.model.network.errors import CannotCheck
from pyovn.diagnostics.tools.traffic.reading import FlowKey
from pyovn.openflow.message import (
    BarrierRequest,
    FlowEvent,
    FlowMonitor,
    FlowMonitorReply,
    FlowMonitorRequest,
    Message,
    MonitorFlag,
)

REQUESTS_AT_ONCE = 1000
"""This many requests fit into a socket's buffer, so they can be sent while the switch waits for its replies to be
read.
"""


class TrafficSession:
    """A `Switch`. Its methods raise `CannotCheck`, after which it can only be closed.

    A flow monitor reports deleted flows, if `on_deleted` is given.
    """

    def __init__(
        self,
        open_switch: Callable[[str], OpenFlowClient],
        remote: str,
        on_deleted: Callable[[FlowKey], None] | None = None,
    ) -> None:
        self._remote = remote
        self._on_deleted = on_deleted
        with self._failures():
            self._client = open_switch(remote)
        if on_deleted is not None:
            try:
                self.ask([FlowMonitorRequest((FlowMonitor(1, MonitorFlag.DELETE),))])
            except CannotCheck:
                self.close()
                raise

    def close(self) -> None:
        self._client.close()

    @contextmanager
    def _failures(self) -> Iterator[None]:
        try:
            yield
        except (Unreachable, Refusal) as error:
            raise CannotCheck(f"{self._remote}: {error}") from None

    def ask(self, requests: Sequence[Message]) -> list[list[Any]]:
        replies = []
        with self._failures():
            for start in range(0, len(requests), REQUESTS_AT_ONCE):
                replies += self._ask_at_once(requests[start : start + REQUESTS_AT_ONCE])
        return replies

    def catch_up(self) -> None:
        self.ask([BarrierRequest()])

    def listen(self) -> None:
        """Wait for more bytes, and handle the messages that the switch has sent of its own accord."""
        with self._failures():
            self._client.receive()
            while data := self._client.take():
                self._handle_unasked(data)

    def _ask_at_once(self, requests: Sequence[Message]) -> list[list[Any]]:
        """Send requests without waiting in between, so that the switch can update its counters once for all."""
        client = self._client
        encoded = [client.encode(request) for request in requests]
        parts_by_xid: dict[bytes, list[Any]] = {data[4:8]: [] for data in encoded}
        client.send(*encoded)
        unanswered = len(encoded)
        while (data := client.take()) or unanswered:
            if not data:
                client.receive()
            elif data[4:8] in parts_by_xid and data[1] != ECHO_REQUEST_TYPE:
                part = client.decode(data, Message)
                parts_by_xid[data[4:8]].append(part)
                unanswered -= not getattr(part, "more", False)
            else:
                self._handle_unasked(data)
        return list(parts_by_xid.values())

    def _handle_unasked(self, data: bytes) -> None:
        if data[1] == ECHO_REQUEST_TYPE:
            self._client.answer_echo(data)
            return
        message = self._client.decode(data, Message)
        if self._on_deleted is not None and isinstance(message, FlowMonitorReply):
            for update in message.updates:
                if update.event is FlowEvent.DELETED:
                    self._on_deleted(FlowKey(update.table, update.priority, update.match))
