"""Clients that flood an ovsdb-server process harm only themselves: other clients are served, and the server's memory
stays bounded.
"""

from __future__ import annotations

import contextlib
import json
import os
import re
import resource
import socket
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from pyovn.command_io.blocking import BlockingClient, connect
from pyovn.ovsdb.row import schema_of
from pyovn.ovsdb.serving.session import LARGEST_REQUEST
from pyovn.schemas import nb
from tests.runtime.processes import Place
from tests.waiting import PATIENCE_S

pytestmark = pytest.mark.long

MEGABYTE = 1 << 20
ROWS = 3000
READERS = 5
REQUESTS = 40
IDLE = 1500
CALLS = 400
INSERT = {"op": "insert", "table": "Logical_Switch", "row": {"name": "x", "external_ids": ["map", [["k", "v" * 300]]]}}


class Flooded:
    """A server process, and a well-behaved client of it."""

    def __init__(self, place: Place) -> None:
        self.place = place
        self.pid = int((place.folder / "ovsdb-server.pid").read_text())
        self.client: BlockingClient = connect(f"unix:{place.folder}/db.sock")

    def answers(self) -> bool:
        """Whether the server commits a transaction of the well-behaved client."""
        result: Any = self.client.call("transact", ["OVN_Northbound", INSERT])
        return "uuid" in result[0]

    def stranger(self) -> socket.socket:
        """Open a raw socket to the server, for a misbehaving client."""
        made = socket.socket(socket.AF_UNIX)
        made.connect(str(self.place.folder / "db.sock"))
        made.settimeout(PATIENCE_S)
        return made

    def memory(self) -> int:
        """The server's peak resident memory in bytes."""
        found = re.search(r"VmHWM:\s+(\d+) kB", Path(f"/proc/{self.pid}/status").read_text())
        return int(found[1]) * 1024 if found else 0

    def cpu_s(self) -> float:
        """Processor time that the server has used."""
        fields = Path(f"/proc/{self.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


@pytest.fixture
def server(tmp_path: Path) -> Iterator[Flooded]:
    place = Place(tmp_path)
    (tmp_path / "nb.ovsschema").write_text(json.dumps(schema_of(nb).to_json()))
    assert place.run("ovsdb-tool", "create", "nb.db", "nb.ovsschema").returncode == 0
    assert place.start("ovsdb-server", f"--remote=punix:{tmp_path}/db.sock", "nb.db").returncode == 0
    yield Flooded(place)
    place.end()


def test_server_refuses_an_endless_json_rpc_message_with_bounded_memory(server: Flooded) -> None:
    before = server.memory()
    piece = b"x" * MEGABYTE
    with server.stranger() as stranger:
        stranger.sendall(b'{"id":1,"method":"echo","params":["')
        with pytest.raises(OSError, match=r"Broken pipe|reset"):
            for number in range(2 * LARGEST_REQUEST // MEGABYTE):
                stranger.sendall(piece)
                assert number % 64 or server.answers()
    assert server.answers()
    assert server.memory() - before < LARGEST_REQUEST + 64 * MEGABYTE


@pytest.mark.essential
@pytest.mark.parametrize("method", ["monitor", "transact"])
def test_client_that_closes_its_half_of_the_connection_gets_the_whole_reply(server: Flooded, method: str) -> None:
    assert server.client.call("transact", ["OVN_Northbound", *[INSERT] * ROWS])
    select = {"op": "select", "table": "Logical_Switch", "where": []}
    parameters = [0, {"Logical_Switch": {}}] if method == "monitor" else [select]
    with server.stranger() as stranger:
        stranger.sendall(json.dumps({"id": 0, "method": method, "params": ["OVN_Northbound", *parameters]}).encode())
        stranger.shutdown(socket.SHUT_WR)
        # Let the server see the end of the input while most of the reply is unsent.
        for _ in range(3):
            server.client.call("echo", [])
        result = json.loads(stranger.makefile("rb").read())["result"]
    rows = result["Logical_Switch"] if method == "monitor" else result[0]["rows"]
    assert len(rows) == ROWS


def test_server_buffers_only_one_reply_for_a_client_that_does_not_read(server: Flooded) -> None:
    assert server.client.call("transact", ["OVN_Northbound", *[INSERT] * ROWS])
    before = server.memory()
    strangers = [server.stranger() for _ in range(READERS)]
    for stranger in strangers:
        for number in range(REQUESTS):
            request = {"id": number, "method": "monitor", "params": ["OVN_Northbound", number, {"Logical_Switch": {}}]}
            stranger.sendall(json.dumps(request).encode())
        assert server.answers()
    assert all(server.answers() for _ in range(20))
    assert server.memory() - before < 20 * READERS * MEGABYTE, (
        "the server must buffer one reply for each client, not all forty"
    )
    for stranger in strangers:
        stranger.close()


def test_idle_connections_do_not_increase_the_cpu_cost_of_other_clients(server: Flooded) -> None:
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    if most < 2 * IDLE:
        pytest.skip(f"needs {2 * IDLE} open files, {most} are allowed")
    raised = resource.prlimit(server.pid, resource.RLIMIT_NOFILE, (most, most))
    soft = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    assert raised
    with contextlib.ExitStack() as stack:
        stack.callback(resource.setrlimit, resource.RLIMIT_NOFILE, soft)
        alone = cost(server)
        strangers = [stack.enter_context(server.stranger()) for _ in range(IDLE)]
        # Wait for a reply on the last connection, so that the cost of accepting them all is not measured.
        strangers[-1].sendall(b'{"id":1,"method":"echo","params":[]}')
        assert strangers[-1].recv(100)
        assert cost(server) < 2 * alone + 0.1


def cost(server: Flooded) -> float:
    """The server's CPU seconds for `CALLS` transactions."""
    before = server.cpu_s()
    assert all(server.answers() for _ in range(CALLS))
    return server.cpu_s() - before
