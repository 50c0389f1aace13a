"""Notices when another program, such as libvirt, replaces the qdisc that has a port's QoS queues."""

from __future__ import annotations

from collections.abc import Callable, Collection

from pyovn.runtime.io.worker import Chore, Job, Worker
from pyovn.runtime.linux import links
from pyovn.runtime.linux.netlink import TRAFFIC_CONTROL, Watch

QUIET_S = 0.5
"""The wait after a change. A tool that deletes a qdisc usually adds its own next, and must not fail at that."""


class QdiscWatch:
    """Calls `repair` with the ifindexes of the devices whose traffic control has changed, or with None for all."""

    def __init__(self, worker: Worker, repair: Callable[[Collection[int] | None], Job]) -> None:
        self._now = worker.loop.now
        self._repair = repair
        self._changed: set[int] | None = set()
        self._watch = Watch(TRAFFIC_CONTROL)
        Chore(worker, self._read, [self._watch.fileno()])
        self._repairing = Chore(worker, self._repair_changed)

    async def _read(self) -> None:
        news = self._watch.news()
        if news is None:
            self._changed = None
        elif self._changed is not None:
            self._changed.update(links.parse(reply.body).ifindex for reply in news)
        self._repairing.request(self._now() + QUIET_S)

    async def _repair_changed(self) -> None:
        changed, self._changed = self._changed, set()
        await self._repair(changed)

    def close(self) -> None:
        self._watch.close()
