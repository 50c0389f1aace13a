"""Records the southbound requests of one real ovn-controller in the cloud of `fleet.py`, and turns them into those of
other hosts.
"""

from __future__ import annotations

import json
import re
import socket
import threading
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

from pyovn.ovsdb.protocol.jsonrpc import Framer

Steps = list[list[dict[str, Any]]]
"""Requests in groups. A client sends a group when the one before it has been answered."""

Select = Callable[..., list[dict[str, Any]]]
"""Takes a southbound table and columns, and returns the rows."""


class Recorder:
    """A proxy between Unix sockets. `connections` has the requests of each connection, without writes and probes."""

    def __init__(self, path: Path, server: Path) -> None:
        self.connections: list[Steps] = []
        self._has_answer = True
        self._listener = socket.socket(socket.AF_UNIX)
        self._listener.bind(str(path))
        self._listener.listen()
        threading.Thread(target=self._accept, args=(server,), daemon=True).start()

    def cut(self) -> None:
        self._near.shutdown(socket.SHUT_RDWR)

    def _accept(self, server: Path) -> None:
        while True:
            self._near, far = self._listener.accept()[0], socket.socket(socket.AF_UNIX)
            far.connect(str(server))
            self.connections.append([])
            for ends in ((self._near, far, Framer()), (far, self._near, None)):
                threading.Thread(target=self._copy, args=ends, daemon=True).start()

    def _copy(self, source: socket.socket, target: socket.socket, framer: Framer | None) -> None:
        with suppress(OSError):
            while data := source.recv(1 << 20):
                self._has_answer |= framer is None
                for message in framer.feed(data) if framer else []:
                    self._keep(json.loads(message))
                target.sendall(data)
            target.shutdown(socket.SHUT_RDWR)

    def _keep(self, message: dict[str, Any]) -> None:
        if message.get("method") not in (None, "transact", "echo"):
            if self._has_answer or not self.connections[-1]:
                self.connections[-1].append([])
            self._has_answer = False
            self.connections[-1][-1].append(message)


class Rotation:
    """Turns a request of host 0 into that of another host, by adding the host's number to those in names, also behind
    uuids and keys.
    """

    def __init__(self, select: Select, hosts: int) -> None:
        self._hosts = hosts
        datapaths = select("Datapath_Binding", "_uuid", "tunnel_key", "external_ids")
        self._names = {row["_uuid"][1]: dict(row["external_ids"][1])["name"] for row in datapaths}
        self._key_names = {row["tunnel_key"]: self._names[row["_uuid"][1]] for row in datapaths}
        for row in select("Logical_DP_Group", "_uuid", "datapaths"):
            members = row["datapaths"][1] if row["datapaths"][0] == "set" else [row["datapaths"]]
            if len(members) < 4:
                self._names[row["_uuid"][1]] = "group " + " ".join(sorted(self._names[member[1]] for member in members))
        for table, column in (("Chassis", "name"), ("Port_Binding", "logical_port")):
            self._names |= {row["_uuid"][1]: f"{table} {row[column]}" for row in select(table, "_uuid", column)}
        self._uuids = {name: uuid for uuid, name in self._names.items()}
        self._keys = {name: key for key, name in self._key_names.items()}

    def __call__(self, request: dict[str, Any], host: int) -> bytes:
        def name(text: str) -> str:
            return re.sub(r"N(\d+)", lambda found: f"N{(int(found[1]) + host) % self._hosts}", text)

        def key(found: re.Match[str]) -> str:
            return f"{found[1]}{self._keys[name(self._key_names[int(found[2])])]}"

        def uuid(found: re.Match[str]) -> str:
            if found[0] not in other_uuids:
                other_uuids[found[0]] = self._uuids.get(name(self._names.get(found[0], "")), found[0])
            return other_uuids[found[0]]

        other_uuids: dict[str, str] = {}
        text = re.sub(r'("dp_key","==",|"(?=\d+_[pn]))(\d+)', key, name(json.dumps(request, separators=(",", ":"))))
        return re.sub(r'(?<=")[0-9a-f]{8}-[0-9a-f-]{27}', uuid, text).encode()
