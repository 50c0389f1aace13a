"""Light clients of a southbound database. Each asks what an agent with five tenants asks when it reconnects, and discards what it gets."""

from __future__ import annotations

import json
import selectors
import socket
import threading
import time
from collections.abc import Iterator, Sequence
from typing import Any

from reference import transact
from tenants import vms_of

from pyovn.controller.needs import OF_DATAPATH, PARTICULAR
from pyovn.ovsdb.engine.history import NO_TRANSACTION
from pyovn.ovsdb.row import tables_of
from pyovn.programs.client.blocking import BlockingClient
from pyovn.schemas import sb

MARK = b'"in step"'
"""The id of an echo request that follows the monitor request; its reply follows the rows."""


def requests(southbound: BlockingClient, count: int, tenants: int) -> Iterator[bytes]:
    """The requests of so many clients."""
    selects = (("Datapath_Binding", ["_uuid", "tunnel_key", "external_ids"]), ("Logical_DP_Group", ["_uuid", "datapaths"]))
    operations = [{"op": "select", "table": table, "where": [], "columns": columns} for table, columns in selects]
    datapaths, groups = (result["rows"] for result in transact(southbound, sb.SCHEMA, operations))
    by_name = {dict(row["external_ids"][1])["name"]: row for row in datapaths}
    members = {row["_uuid"][1]: {ref[1] for ref in row["datapaths"][1]} for row in groups}
    for number in range(count):
        vms = vms_of(number + 10, tenants)
        local = [by_name[f"{kind}{tenant}"] for tenant, _ in vms for kind in "sr"]
        shared = [["uuid", group] for group, refs in members.items() if any(row["_uuid"][1] in refs for row in local)]
        where: dict[type, list[Any]] = {table: [] for table in PARTICULAR}
        for table, *condition in _conditions(vms, local, shared):
            where[table].append(condition)
        wanted = {name: [{"where": where[table] or [False]} if table in where else {}] for name, table in tables_of(sb).items()}
        monitor = {"id": 0, "method": "monitor_cond_since", "params": [sb.SCHEMA, "m", wanted, NO_TRANSACTION]}
        yield json.dumps(monitor).encode() + b'{"method":"echo","params":[],"id":%b}' % MARK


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


class Crowd(threading.Thread):
    """Connects the clients, in turn to each of some sockets, and reads for all but one: that asks for all ports, and never reads."""

    def __init__(self, paths: Sequence[str], asked: Sequence[bytes]) -> None:
        super().__init__(daemon=True)
        self.in_step = threading.Event()
        self.in_step_at = 0.0
        self._waiting = [(paths[number % len(paths)], request) for number, request in enumerate(asked)]
        everything = {"id": 0, "method": "monitor_cond", "params": [sb.SCHEMA, "m", {"Port_Binding": [{}]}]}
        self._stuck_request = (paths[0], json.dumps(everything).encode())
        self._stuck: socket.socket | None = None
        self._tails: dict[socket.socket, bytes] = {}
        """The last bytes of each client that is not in step."""
        self._selector = selectors.DefaultSelector()
        self._is_over = False

    def run(self) -> None:
        """Until `close`."""
        while not self._is_over:
            self._stuck = self._stuck or _connected(*self._stuck_request)
            while self._waiting and (sock := _connected(*self._waiting[-1])):
                self._tails[sock] = b""
                self._selector.register(sock, selectors.EVENT_READ, self._waiting.pop())
            for key, _ in self._selector.select(0.05):
                self._read(key.fileobj, key.data)  # type: ignore[arg-type]
            if not (self._waiting or self._tails or self.in_step.is_set()):
                self.in_step_at = time.perf_counter()
                self.in_step.set()

    def _read(self, sock: socket.socket, asked: tuple[str, bytes]) -> None:
        data = sock.recv(1 << 20)
        if not data or (self._tails.get(sock) == b"" and b'"error":{' in data[:200]):
            # A relay takes connections before it has the database.
            self._selector.unregister(sock)
            self._tails.pop(sock, None)
            self._waiting.append(asked)
            sock.close()
        elif sock in self._tails:
            self._tails[sock] = self._tails[sock][-len(MARK) :] + data
            if MARK in self._tails[sock]:
                del self._tails[sock]

    def close(self) -> None:
        """Disconnect all."""
        self._is_over = True
        self.join()
        for sock in filter(None, (self._stuck, *(key.fileobj for key in self._selector.get_map().values()))):
            sock.close()  # type: ignore[union-attr]
        self._selector.close()


def _connected(path: str, request: bytes) -> socket.socket | None:
    """A connection with the request sent; None if the server takes none yet."""
    sock = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
    if sock.connect_ex(path):
        sock.close()
        return None
    sock.setblocking(True)
    sock.sendall(request)
    return sock
