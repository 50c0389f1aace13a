"""Keeps the MAC addresses of next hops with `ecmp_symmetric_reply` resolved: the gateway's chassis sends ARP and ND
requests for them.

Requests are sent at once, then after 1, 2, 4 … seconds, at most `arp-nd-max-timeout-sec` apart. If that is 0, only five
are sent.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.controller.addresses import ip_number
from pyovn.controller.binding.local_datapaths import datapath_key
from pyovn.controller.binding.ports import is_here
from pyovn.controller.host.settings import setting
from pyovn.controller.pinctrl.neighbors import ask
from pyovn.controller.pinctrl.request import leave
from pyovn.controller.pinctrl.timers import Timers
from pyovn.core.number import whole_number
from pyovn.openflow.message import PacketOut
from pyovn.packet.address_list import parse_address_list
from pyovn.query import Engine, each
from pyovn.schemas import sb
from pyovn.schemas.vswitch_settings import HostIds

FIRST_S = 1.0
MAX_S = 16
TIMES = 5
DOUBLINGS = 40


class NeighborRequest(NamedTuple):
    """An ARP or ND request that a router port sends. `source` and `target` are (IP version, number) pairs."""

    datapath: int
    port: int
    mac: int
    source: tuple[int, int]
    target: tuple[int, int]


def _asked(db: Engine, ref: str) -> Iterator[NeighborRequest]:
    row = db.get(sb.ECMPNexthop, ref)
    port = db.get(sb.PortBinding, row.port) if row else None
    if row is None or port is None or port.type != "l3gateway" or not is_here(db, port.uuid) or not port.mac:
        return
    key = datapath_key(db, port.datapath)
    target = ip_number(row.nexthop)
    own = parse_address_list(port.mac[0])
    if key is not None and own and target and (source := own.first(target[0])):
        yield NeighborRequest(key, port.tunnel_key, own.mac, (source.version, source.number), target)


ASKED = each((sb.ECMPNexthop, _asked))
"""All next hops that this host resolves."""


def _longest_wait(db: Engine) -> float | None:
    return whole_number(setting(db, HostIds.arp_nd_max_timeout_sec) or "", MAX_S)


class NextHopResolver:
    """Sends ARP and ND requests for next hops."""

    def __init__(self, db: Engine) -> None:
        self._db = db
        self._timers = Timers(db, ASKED, _longest_wait)

    def tick(self, now: float) -> Iterator[PacketOut]:
        """The requests that are due."""
        for question, times in self._timers.pop_expired(now):
            yield leave(ask(question.mac, question.source, question.target), question.datapath, question.port)
            longest_s = _longest_wait(self._db)
            if longest_s or times < TIMES:
                self._timers.schedule(question, now + min(FIRST_S * 2 ** min(times - 1, DOUBLINGS), longest_s or MAX_S))

    def due(self) -> float:
        return self._timers.due()
