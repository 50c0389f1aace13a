"""Queues for packet-ins that wait to be handled.

BFD packets come first, and VMs are served round-robin, so a VM that floods delays and loses only its own packets.
"""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Iterator

from pyovn.controller.lflow.names import PORTS_BY_KEY
from pyovn.controller.pinctrl.request import INPORT, METADATA, OUTPORT
from pyovn.core.coverage import counter
from pyovn.core.fair_queue import FairQueue
from pyovn.openflow.message import PacketIn
from pyovn.packet import slot
from pyovn.packet.destination import destination_of
from pyovn.query import Engine
from pyovn.schemas import sb

log = logging.getLogger("pinctrl")

OVERFLOW = counter("pinctrl_drop_packet_in_overflow")

MAX_PACKETS = 1000
"""The maximum number of packets in each queue."""
WARNING_INTERVAL_S = 60.0


class Backlog:
    """Three queues of packet-ins: urgent, ordinary, and waiting for southbound rows. `len` counts only the packets that
    can be served now.
    """

    def __init__(self, db: Engine) -> None:
        self._db = db
        self._urgent: FairQueue[PacketIn] = FairQueue(MAX_PACKETS)
        self._ordinary: FairQueue[PacketIn] = FairQueue(MAX_PACKETS)
        self._early: FairQueue[PacketIn] = FairQueue(MAX_PACKETS)
        self._dropped: Counter[tuple[int, int]] = Counter()
        """The drops since the last warning, by the tunnel keys of datapath and input port."""
        self._warn_at = 0.0

    def __len__(self) -> int:
        return len(self._urgent) + len(self._ordinary)

    def add(self, packet: PacketIn, now: float, *, is_urgent: bool = False, is_early: bool = False) -> None:
        """Queue a packet. A packet that arrives before the southbound rows that it needs waits for `release_early`."""
        values = {at: value for at, value, _ in packet.metadata.terms}
        sender = values.get(slot.IN_PORT), values.get(METADATA.slot), values.get(INPORT.slot)
        destination = values.get(OUTPORT.slot), destination_of(packet.data)
        if is_early:
            queue = self._early
        elif is_urgent:
            queue = self._urgent
        else:
            queue = self._ordinary
        dropped = queue.append(sender, destination, packet)
        if dropped is not None:
            OVERFLOW.count += 1
            self._dropped[dropped.metadata.at(METADATA.slot), dropped.metadata.at(INPORT.slot)] += 1
            if now >= self._warn_at:
                self._warn(now)

    def release_early(self, now: float) -> None:
        """Release the packets that have waited for the southbound rows."""
        while self._early:
            self.add(self._early.popleft(), now)

    def take(self, count: int) -> Iterator[PacketIn]:
        """Up to `count` urgent packets, and as many others."""
        for queue in (self._urgent, self._ordinary):
            for _ in range(min(count, len(queue))):
                yield queue.popleft()

    def _warn(self, now: float) -> None:
        (datapath, port), count = self._dropped.most_common(1)[0]
        total = self._dropped.total()
        names = (
            name
            for ref in self._db.find(sb.DatapathBinding, "tunnel_key", datapath)
            for name in PORTS_BY_KEY(self._db, (ref, port))
        )
        name = next(names, f"{port} of datapath {datapath}")
        log.warning(
            "packet-ins arrive faster than they are processed: dropped %d, of these %d from logical port %s",
            total,
            count,
            name,
        )
        self._dropped.clear()
        self._warn_at = now + WARNING_INTERVAL_S
