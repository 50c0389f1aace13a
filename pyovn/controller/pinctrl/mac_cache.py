"""Keeps learned MAC bindings and FDB entries from expiring while OpenFlow counters show that they are in use.

ovn-northd deletes rows whose time stamp is older than `mac_binding_age_threshold` or `fdb_age_threshold`. A neighbor
that only receives packets gets an ARP or ND request, and its reply counts as use. The packets to a gateway port's
neighbor are counted on the senders' hosts, so those ask through the gateway chassis, which hears the reply.
"""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from pyovn.controller.addresses import ip_number
from pyovn.controller.binding.links import gateway_of, port_ref
from pyovn.controller.binding.local_datapaths import datapath_key, is_local
from pyovn.controller.binding.ports import is_here
from pyovn.controller.pinctrl.neighbors import ask, ask_directly
from pyovn.controller.rule import cookie_of, put, resubmit
from pyovn.controller.tables import INPORT, OUTPORT, OFTable
from pyovn.core.machine import NEVER
from pyovn.core.number import whole_number
from pyovn.openflow.message import FlowStats, FlowStatsRequest, Message, PacketOut
from pyovn.openflow.ports import CONTROLLER
from pyovn.ovsdb.operation import Operation, Update, by_uuid
from pyovn.packet.address import parse_mac
from pyovn.packet.address_list import parse_address_lists
from pyovn.query import Engine, each, index
from pyovn.schemas import sb
from pyovn.schemas.nb_settings import RouterOptions, SwitchConfig

log = logging.getLogger("mac_cache")

SHARE = 3 / 16
"""The fraction of the age threshold that is used for two periods: the interval between statistics requests, and the age
below which a time stamp is not refreshed. Together they are less than half of the threshold.
"""
UNICASTS = 2
"""After this many unanswered unicast requests, the neighbor's MAC address may have changed, so further requests are
broadcast.
"""
HEARD, SENT_TO, STATIONS = OFTable.MAC_CACHE_USE, OFTable.MAC_BINDING, OFTable.LOOKUP_FDB
"""The OpenFlow tables that count packets from routers' neighbors, packets to those neighbors, and packets from FDB
entries.
"""


class Ageing(NamedTuple):
    """A MAC_Binding or FDB row that expires when unused."""

    table: type[sb.MACBinding] | type[sb.FDB]
    row: str
    age_s: int


def _allowed(db: Engine, datapath: str, key: str) -> int:
    row = db.get(sb.DatapathBinding, datapath)
    return whole_number(row.external_ids.get(key, "")) if row and is_local(db, datapath) else 0


def _neighbor(db: Engine, ref: str) -> Iterator[tuple[tuple[int, int], Ageing]]:
    row = db.get(sb.MACBinding, ref)
    age_s = _allowed(db, row.datapath, RouterOptions.mac_binding_age_threshold) if row else 0
    if not age_s:
        return
    for table in (HEARD, SENT_TO):
        yield (table, cookie_of(ref)), Ageing(sb.MACBinding, ref, age_s)


def _station(db: Engine, ref: str) -> Iterator[tuple[tuple[int, int], Ageing]]:
    row = db.get(sb.FDB, ref)
    if row is None:
        return
    for datapath in db.find(sb.DatapathBinding, "tunnel_key", row.dp_key):
        if age_s := _allowed(db, datapath, SwitchConfig.fdb_age_threshold):
            yield (STATIONS, cookie_of(ref)), Ageing(sb.FDB, ref, age_s)


AGEING = index((sb.MACBinding, _neighbor), (sb.FDB, _station))
"""The MAC_Binding and FDB rows that can expire, keyed by the OpenFlow table and cookie of their flows."""


def _ages(db: Engine, ref: str) -> Iterator[int]:
    for key in (RouterOptions.mac_binding_age_threshold, SwitchConfig.fdb_age_threshold):
        if age_s := _allowed(db, ref, key):
            yield age_s


AGES = each((sb.DatapathBinding, _ages))
"""The `mac_binding_age_threshold` and `fdb_age_threshold` values of the local datapaths."""


class Refresher:
    """Polls the bridge's flow statistics, and refreshes the time stamps of the MAC_Binding and FDB rows that are in
    use.
    """

    def __init__(self, db: Engine) -> None:
        self._db = db
        self._at = NEVER
        self._used: dict[tuple[int, Ageing], None] = {}
        self._questions: list[PacketOut] = []
        self._unanswered: Counter[tuple[str, int]] = Counter()
        """The number of unanswered requests for each MAC binding, keyed by its UUID and time stamp."""

    def tick(self, now: float) -> Iterator[Message]:
        """Request statistics, and send ARP or ND requests to neighbors that only receive."""
        period_s = SHARE * min(self._db.items(AGES), default=NEVER)
        self._at = min(self._at, now + period_s) if period_s != NEVER else NEVER
        if self._at <= now:
            self._at = now + period_s
            for ref, timestamp in list(self._unanswered):
                if (row := self._db.get(sb.MACBinding, ref)) is None or row.timestamp != timestamp:
                    del self._unanswered[ref, timestamp]
            yield from (FlowStatsRequest(table=table) for table in (HEARD, SENT_TO, STATIONS))
        questions, self._questions = self._questions, []
        yield from questions

    def due(self) -> float:
        """The time of the next statistics request."""
        return self._at

    def receive(self, flows: Iterable[FlowStats]) -> None:
        """Record which rows the flow statistics show to be in use."""
        for flow in flows:
            for ageing in AGEING(self._db, (flow.table, flow.cookie)):
                is_recent = flow.idle_s is not None and flow.idle_s < ageing.age_s
                # Treat a new flow to a neighbor as used even without packets, so that the neighbor is probed: after a
                # restart, the counters start at 0.
                if is_recent and (flow.packets or (flow.table == SENT_TO and _hears(self._db, ageing.row))):
                    self._used[flow.table, ageing] = None

    def operations(self, wall_ms: int) -> Iterator[Operation]:
        """The operations that update time stamps; neighbors that only receive get a request at the next tick."""
        used, self._used = self._used, {}
        for table, ageing in used:
            row = self._db.get(ageing.table, ageing.row)
            if row is None or wall_ms - row.timestamp < 1000 * SHARE * ageing.age_s:
                continue
            if table != SENT_TO:
                yield Update(ageing.table, by_uuid(row.uuid), {"timestamp": wall_ms})
            elif isinstance(row, sb.MACBinding) and (HEARD, ageing) not in used:
                self._unanswered[row.uuid, row.timestamp] += 1
                self._questions.extend(
                    question(self._db, row, unicast=self._unanswered[row.uuid, row.timestamp] <= UNICASTS)
                )


def _distant_gateway(db: Engine, port: sb.PortBinding) -> sb.PortBinding | None:
    """The row by which a router port's packets go to its gateway chassis; None if they leave from this chassis."""
    gateway = gateway_of(db, port)
    return None if gateway is None or is_here(db, gateway) else db.get(sb.PortBinding, gateway)


def _hears(db: Engine, binding: str) -> bool:
    """Whether the replies of a MAC binding's neighbor come to this chassis."""
    row = db.get(sb.MACBinding, binding)
    port = db.get(sb.PortBinding, port_ref(db, row.logical_port) or "") if row else None
    return port is not None and _distant_gateway(db, port) is None


def question(db: Engine, row: sb.MACBinding, *, unicast: bool) -> Iterator[PacketOut]:
    """An ARP or ND request for a neighbor from the router port."""
    port = db.get(sb.PortBinding, port_ref(db, row.logical_port) or "")
    key = datapath_key(db, row.datapath)
    address = ip_number(row.ip)
    if port is None or key is None or address is None:
        return
    own = own_address(port, address)
    if own is None:
        return
    if gateway := _distant_gateway(db, port):
        output = (put(OUTPORT, gateway.tunnel_key), resubmit(OFTable.REMOTE_OUTPUT))
    else:
        output = (put(OUTPORT, port.tunnel_key), resubmit(OFTable.LOCAL_OUTPUT))
    actions = (put("metadata", key), put(INPORT, 0), *output)
    log.debug(
        "Sending ARP/ND request for active MAC binding (port: %s, ip: %s, mac: %s)", row.logical_port, row.ip, row.mac
    )
    mac = parse_mac(row.mac) if unicast else None
    yield PacketOut(ask(*own, address) if mac is None else ask_directly(*own, address, mac), actions, CONTROLLER)


def own_address(port: sb.PortBinding, neighbor: tuple[int, int]) -> tuple[int, tuple[int, int]] | None:
    """A router port's MAC address, and its address in the neighbor's network."""
    version, number = neighbor
    for parsed in parse_address_lists(port.mac[:1]):
        for own in parsed.ips:
            if own.version == version and not (own.number ^ number) & own.mask:
                return parsed.mac, (version, own.number)
    return None
