"""The part of the metrics server that keeps the traffic counters between scrapes."""

from __future__ import annotations

import json
import os
from collections.abc import Callable
from functools import partial
from typing import NamedTuple

from pyovn.cli.ofctl.client import OpenFlowClient
from pyovn.cli.traffic_session import TrafficSession
from pyovn.command_io.bounded_switch import BoundedSocket, monotonic
from pyovn.commands.traffic import northbound_of, switch_of
from pyovn.core.machine import NEVER
from pyovn.core.management import Later
from pyovn.core.paths import ovs_paths
from pyovn.core.tls_settings import TlsSettings
from pyovn.daemons.link import Link, remotes_of
from pyovn.diagnostics.tools.doctor.node import SOUTHBOUND, Node
from pyovn.diagnostics.tools.doctor.system import CannotCheck, OutOfTime
from pyovn.diagnostics.tools.traffic.attribution import Attribution
from pyovn.diagnostics.tools.traffic.meter import Meter
from pyovn.diagnostics.tools.traffic.rows import NORTHBOUND_ROWS, SOUTHBOUND_ROWS
from pyovn.diagnostics.tools.traffic.series import Entry
from pyovn.ovsdb.client.replica import Replica
from pyovn.runtime.io.loop import Loop
from pyovn.runtime.io.network import Network
from pyovn.runtime.io.storage import new_uuid
from pyovn.runtime.io.tls import Tls
from pyovn.runtime.process.forked import Forked
from pyovn.schemas import nb, sb

READ_LIMIT_S = 4
"""The time for one reading of the switch. The other metrics get as much, and Prometheus waits for 10 seconds."""
RETRY_S, REFRESH_S = 5.0, 60.0
"""The intervals at which the host's settings are read, without and with a southbound database."""
PROBE_INTERVAL_S = 60.0


class Sources(NamedTuple):
    """The remotes that the host's settings name. All are empty on a machine that is not a host."""

    switch: str
    southbound: str
    northbound: str
    tls: dict[str, str]


def _sources_as_json(find_node: Callable[[], Node]) -> str:
    """The `Sources`; empty if the host's settings cannot be read."""
    try:
        node = find_node()
        if not node.is_host:
            return json.dumps(Sources("", "", "", {}))
        remotes = node.remote(SOUTHBOUND), northbound_of(node)
        tls = node.client_tls_files() if any("ssl:" in remote for remote in remotes) else {}
        return json.dumps(Sources(switch_of(node, os.environ), *remotes, tls))
    except CannotCheck, OutOfTime:
        return ""


class _WatchedSwitch:
    """A session that stays open between readings, so that the meter learns of deleted flows."""

    def __init__(self, loop: Loop, remote: str, meter: Meter) -> None:
        self._loop = loop
        self._session = TrafficSession(self._open, remote, meter.note_deletion)
        self.is_open = True
        loop.watch_read(self._socket.fileno(), self._listen)

    def _open(self, remote: str) -> OpenFlowClient:
        self._socket = BoundedSocket(READ_LIMIT_S, remote)
        return self._socket.handshake()

    def session(self) -> TrafficSession:
        """The session, with a new time limit."""
        self._socket.renew()
        return self._session

    def _listen(self) -> None:
        # A reading in this turn of the loop may have taken the bytes.
        if not self.is_open or not self._socket.is_readable():
            return
        try:
            self.session().listen()
        except CannotCheck:
            self.close()

    def close(self) -> None:
        if self.is_open:
            self.is_open = False
            self._loop.forget(self._socket.fileno())
            self._session.close()


class TrafficWatch:
    """A task that follows the databases, so that a scrape sends them no request.

    `find_node` is called in a fork, because it may leave threads that wait for a hung daemon.
    """

    def __init__(self, loop: Loop, find_node: Callable[[], Node]) -> None:
        self._loop = loop
        self._find_node = find_node
        self._tls = Tls(TlsSettings())
        self._southbound = Replica(sb, (), tables=SOUTHBOUND_ROWS, probe_interval_s=PROBE_INTERVAL_S)
        self._northbound = Replica(nb, (), tables=NORTHBOUND_ROWS, probe_interval_s=PROBE_INTERVAL_S)
        self._sources: Sources | None = None
        self._search: Later | None = None
        self._searched_at = -NEVER
        self._switch: _WatchedSwitch | None = None
        self._attribution: Attribution | None = None
        self._meter = Meter(monotonic, from_zero=True)
        self._result: list[Entry] | CannotCheck = []

        network = Network(loop, ovs_paths(os.environ).rundir, self._tls)
        for replica in (self._southbound, self._northbound):
            loop.add(Link(network, replica))
        loop.add(self)

    def is_ready(self) -> bool:
        """Whether all databases that the host names have sent their rows."""
        if self._sources is None:
            return False
        remotes = ((self._southbound, self._sources.southbound), (self._northbound, self._sources.northbound))
        return all(replica.connected for replica, remote in remotes if remote)

    def read(self) -> None:
        """Read the switch. This blocks for at most `READ_LIMIT_S`, plus the time to attribute the flows."""
        try:
            if self._sources is None or not self._southbound.connected:
                raise CannotCheck("the southbound database is not connected")
            if self._switch is None or not self._switch.is_open:
                self._switch = _WatchedSwitch(self._loop, self._sources.switch, self._meter)
        except CannotCheck as error:
            self._result = error
            return
        attribution = self._current_attribution()
        try:
            self._result = self._meter.entries(self._switch.session(), attribution)
        except CannotCheck as error:
            self._result = error
            self._switch.close()

    def entries(self) -> list[Entry]:
        """The result of the last `read`. Raises `CannotCheck` if that has failed."""
        if isinstance(self._result, CannotCheck):
            raise self._result
        return self._result

    def _current_attribution(self) -> Attribution:
        self._take_changes()
        if self._attribution is None:
            tables = {table: self._southbound.rows(table).values() for table in SOUTHBOUND_ROWS}
            tables |= {table: self._northbound.rows(table).values() for table in NORTHBOUND_ROWS}
            self._attribution = Attribution(tables)
        return self._attribution

    def _take_changes(self) -> None:
        for replica in (self._southbound, self._northbound):
            if replica.take_changes():
                self._attribution = None

    def turn(self, now: float) -> bool:
        self._take_changes()
        if self._search is None and now >= self.due():
            self._searched_at = now
            try:
                self._search = Forked(self._loop, "pyovn-metrics", partial(_sources_as_json, self._find_node)).later
            except OSError:
                return False
        if self._search is None or not self._search.done:
            return False
        found, self._search = self._search, None
        if found.text and not found.problem:
            self._use(Sources(*json.loads(found.text)))
        return True

    def due(self) -> float:
        if self._search is not None:
            return NEVER
        return self._searched_at + (REFRESH_S if self._southbound.connected else RETRY_S)

    def _use(self, sources: Sources) -> None:
        if sources == self._sources:
            return
        self._sources = sources
        if self._switch is not None:
            self._switch.close()
        self._tls.settings = TlsSettings(**{name.replace("-", "_"): path for name, path in sources.tls.items()})
        self._southbound.set_remotes(remotes_of(sources.southbound, new_uuid()))
        self._northbound.set_remotes(remotes_of(sources.northbound, new_uuid()))
