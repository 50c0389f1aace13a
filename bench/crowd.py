"""Simulated southbound clients. Each sends the monitor request of a reconnecting ovn-controller with five tenants, and discards the
rows.
"""

from __future__ import annotations

import json
import selectors
import socket
import time
from collections import deque
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any, cast

from reference import transact
from tenants import vms_of

from pyovn.controller.needs import OF_DATAPATH, PARTICULAR
from pyovn.ovsdb.engine.history import NO_TRANSACTION
from pyovn.ovsdb.row import tables_of
from pyovn.programs.client.blocking import BlockingClient
from pyovn.schemas import sb

MARK = b'"in step"'
"""The id of an echo request that is sent after the monitor request. The echo reply shows that all rows have arrived."""
FLOW = b'"stage-name"'
"""A string that occurs only in Logical_Flow rows."""

READ_SIZE = 256 * 1024
BACKOFF_S = 4.0
"""How long a client waits after a failed attempt; ovn-controller waits 1 to 8 s."""


def requests(southbound: BlockingClient, count: int, tenants: int) -> Iterator[bytes]:
    """The encoded requests of `count` clients, each for different tenants."""
    selects = (("Datapath_Binding", ["_uuid", "tunnel_key", "external_ids"]), ("Logical_DP_Group", ["_uuid", "datapaths"]))
    operations = [{"op": "select", "table": table, "where": [], "columns": columns} for table, columns in selects]
    datapaths, groups = (result["rows"] for result in transact(southbound, sb.SCHEMA, operations))
    by_name = {dict(row["external_ids"][1])["name"]: row for row in datapaths}
    members = {row["_uuid"][1]: _members(row["datapaths"]) for row in groups}
    for number in range(count):
        vms = vms_of(number + 10, tenants)
        local = [by_name[f"{kind}{tenant}"] for tenant, _ in vms for kind in "sr"]
        shared = [["uuid", group] for group, refs in members.items() if any(row["_uuid"][1] in refs for row in local)]
        where: dict[type, list[Any]] = {table: [] for table in PARTICULAR}
        for table, *condition in _conditions(vms, local, shared):
            where[table].append(condition)
        rows = {table: {"where": conditions or [False]} for table, conditions in where.items()}
        wanted = {name: [{"columns": table.__columns__, **rows.get(table, {})}] for name, table in tables_of(sb).items()}
        monitor = {"id": 0, "method": "monitor_cond_since", "params": [sb.SCHEMA, "m", wanted, NO_TRANSACTION]}
        yield json.dumps(monitor).encode() + b'{"method":"echo","params":[],"id":%b}' % MARK


def _members(references: list[Any]) -> set[str]:
    return {ref[1] for ref in references[1]} if references[0] == "set" else {references[1]}


def _conditions(vms: list[tuple[int, int]], local: list[Any], groups: list[Any]) -> Iterator[tuple[Any, ...]]:
    for (tenant, number), switch in zip(vms, local[::2]):
        yield from ((sb.PortBinding, column, "==", f"p{tenant}-{number}") for column in ("logical_port", "parent_port"))
        yield from ((sb.PortGroup, "name", "==", name) for name in (f"g{tenant}", f"{switch['tunnel_key']}_g{tenant}"))
        yield sb.AddressSet, "name", "==", f"g{tenant}_ip4"
    for row in local:
        yield from ((table, "datapath", "==", row["_uuid"]) for table in (sb.PortBinding, *OF_DATAPATH))
        yield from ((table, "datapaths", "includes", row["_uuid"]) for table in (sb.LogicalDPGroup, sb.DNS, sb.LoadBalancer))
        yield sb.DatapathBinding, "_uuid", "==", row["_uuid"]
        yield sb.LogicalFlow, "logical_datapath", "==", row["_uuid"]
        yield sb.FDB, "dp_key", "==", row["tunnel_key"]
    for group in groups:
        yield sb.LogicalFlow, "logical_dp_group", "==", group
        yield from ((sb.LoadBalancer, f"{kind}datapath_group", "==", group) for kind in ("", "ls_", "lr_"))


@dataclass
class _Client:
    """A client that has not received all its rows yet. `tail` holds the last bytes read, to find markers that span two reads."""

    path: str
    request: bytes
    not_before: float = 0.0
    tail: bytes = b""
    has_flows: bool = False


class Crowd:
    """Connects the clients to the sockets in `paths`, round robin, and reads their replies. One extra client monitors all ports and never
    reads.
    """

    def __init__(self, paths: Sequence[str], asked: Sequence[bytes]) -> None:
        self._waiting = deque(_Client(paths[number % len(paths)], request) for number, request in enumerate(asked))
        self._behind = len(asked)
        everything = {"id": 0, "method": "monitor_cond", "params": [sb.SCHEMA, "m", {"Port_Binding": [{}]}]}
        self._stuck_client = _Client(paths[0], json.dumps(everything).encode())
        self._stuck: socket.socket | None = None
        self._selector = selectors.DefaultSelector()
        self._is_over = False
        self._thread = ThreadPoolExecutor(1)
        self.in_step = self._thread.submit(self._catch_up)
        """A future for the time at which the last client has received its rows."""
        self._thread.submit(self._follow)

    def _catch_up(self) -> float:
        while self._behind and not self._is_over:
            while self._waiting and self._waiting[0].not_before <= time.perf_counter() and (sock := _connected(self._waiting[0])):
                self._selector.register(sock, selectors.EVENT_READ, self._waiting.popleft())
            self._read_all()
        return time.perf_counter()

    def _follow(self) -> None:
        while not self._is_over:
            self._read_all()

    def _read_all(self) -> None:
        for key, _ in self._selector.select(0.05):
            self._read(cast("socket.socket", key.fileobj), key.data)

    def _read(self, sock: socket.socket, client: _Client | None) -> None:
        try:
            data = sock.recv(READ_SIZE)
        except ConnectionError:
            data = b""
        if client is not None:
            client.tail = client.tail[-len(FLOW) :] + data
            client.has_flows = client.has_flows or FLOW in client.tail
            if not data or MARK in client.tail:
                self._conclude(sock, client, is_served=bool(data) and client.has_flows)
        elif not data:
            self._selector.unregister(sock)
            sock.close()

    def _conclude(self, sock: socket.socket, client: _Client, *, is_served: bool) -> None:
        if is_served:
            self._behind -= 1
            self._selector.modify(sock, selectors.EVENT_READ, None)
            self._stuck = self._stuck or _connected(self._stuck_client)
        else:
            # Retry later: the connection closed, or the server is a relay that accepted it before it had the rows.
            self._selector.unregister(sock)
            sock.close()
            self._waiting.append(_Client(client.path, client.request, time.perf_counter() + BACKOFF_S))

    def close(self) -> None:
        self._is_over = True
        self._thread.shutdown()
        for sock in filter(None, (self._stuck, *(key.fileobj for key in self._selector.get_map().values()))):
            cast("socket.socket", sock).close()
        self._selector.close()


def _connected(client: _Client) -> socket.socket | None:
    """A connection on which the request was sent, or None if the server does not accept connections yet."""
    sock = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
    try:
        sock.connect(client.path)
        sock.setblocking(True)
        sock.sendall(client.request)
    except OSError:
        sock.close()
        return None
    return sock
