"""pyovn's programs on a RAFT cluster of upstream's ovsdb-server, whose leader is killed during writes."""

from __future__ import annotations

import contextlib
import os
import re
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from pyovn.daemons.link import Link
from pyovn.ovsdb.client.replica import Replica
from pyovn.ovsdb.operation import Insert
from pyovn.ovsdb.store import Pending
from pyovn.runtime.io.loop import Loop
from pyovn.runtime.io.network import Network
from pyovn.schemas import nb
from tests.integration.needs import DEBIAN, OVSDB_SERVER
from tests.runtime.processes import Place, command
from tests.waiting import PATIENCE_S

pytestmark = [pytest.mark.integration, pytest.mark.long, pytest.mark.essential]

SCRIPT = Path(__file__).with_name("cluster.sh")
TOOL = f"{DEBIAN}/bin/ovsdb-tool"
NUMBERS = (1, 2, 3)
OURS = ("ovsdb-client", "ovn-northd", "ovn-nbctl", "ovn-sbctl")


@pytest.fixture
def place(tmp_path: Path) -> Iterator[Place]:
    """A directory for the cluster, with pyovn's programs in `bin`."""
    if not (os.access(OVSDB_SERVER, os.X_OK) and os.access(TOOL, os.X_OK)):
        pytest.skip(f"needs Open vSwitch's {OVSDB_SERVER} and {TOOL} (Debian: openvswitch-switch)")
    cluster = Place(tmp_path)
    programs = tmp_path / "bin"
    programs.mkdir()
    for name in OURS:
        (programs / name).write_text("#!/bin/sh\nexec " + " ".join(map(quoted, command(name))) + ' "$@"\n')
        (programs / name).chmod(0o755)
    (programs / "python3").write_text(f'#!/bin/sh\nexec {quoted(sys.executable)} "$@"\n')
    (programs / "python3").chmod(0o755)
    try:
        yield cluster
    finally:
        for file in tmp_path.glob("*.pid"):
            end(file)


def quoted(word: str) -> str:
    """Quote an argument for the shell."""
    return "'" + word.replace("'", "'\\''") + "'"


def end(pid_file: Path, how: signal.Signals = signal.SIGKILL) -> None:
    """Send a signal to the process named in a pid file."""
    with contextlib.suppress(ProcessLookupError, ValueError, FileNotFoundError):
        os.kill(int(pid_file.read_text()), how)


def make_cluster(place: Place) -> str:
    """Run cluster.sh, which starts the servers and ovn-northd, and return its output."""
    env = {
        **place.env,
        "PATH": f"{place.folder}/bin:{os.environ['PATH']}",
        "REAL_SERVER": OVSDB_SERVER,
        "REAL_TOOL": TOOL,
    }
    done = subprocess.run(
        ["sh", "-e", SCRIPT], env=env, cwd=place.folder, capture_output=True, text=True, timeout=PATIENCE_S, check=False
    )
    assert done.returncode == 0, done.stderr
    return done.stdout


class Writer:
    """A client that keeps several transactions in flight to the current leader, and records which were acknowledged."""

    def __init__(self, folder: Path) -> None:
        self.loop = Loop()
        self.replica = Replica(nb, [f"unix:{folder}/{n}.sock" for n in NUMBERS], leader_only=True)
        self.loop.add(Link(Network(self.loop, str(folder)), self.replica))
        self.count = 0
        self.under_way: dict[str, Pending] = {}
        self.acknowledged: set[str] = set()

    def write(self, count: int) -> None:
        """Keep writing until `count` more transactions are acknowledged."""
        wanted = len(self.acknowledged) + count
        assert self.loop.run(until=lambda: self._goes_on(wanted), timeout_s=PATIENCE_S), (
            "the cluster did not acknowledge the transactions in time"
        )

    def _goes_on(self, wanted: int) -> bool:
        for name, pending in list(self.under_way.items()):
            if pending.done:
                del self.under_way[name]
                if pending.error is None:
                    self.acknowledged.add(name)
        if self.replica.connected and len(self.under_way) < 4:
            name = f"ls{self.count}"
            self.count += 1
            self.under_way[name] = self.replica.transact([Insert(nb.LogicalSwitch, {"name": name})])
        return len(self.acknowledged) >= wanted

    def leader(self) -> int:
        """The number of the server to which the client is connected."""
        return int(self.replica.reconnect.remote.removesuffix(".sock")[-1])

    def names(self) -> set[str]:
        """The names of the logical switches in the client's replica."""
        return {row.name for row in self.replica.rows(nb.LogicalSwitch).values()}


def test_acknowledged_writes_survive_the_death_of_the_leader(place: Place) -> None:
    assert "vm1" in make_cluster(place)
    writer = Writer(place.folder)
    writer.write(50)
    dead = writer.leader()
    assert writer.under_way
    end(place.folder / f"{dead}.pid")
    writer.write(50)
    assert writer.leader() != dead
    assert writer.acknowledged <= writer.names()
    compiled(place, writer.names())
    # A new replica must also have every acknowledged switch.
    other = Writer(place.folder)
    assert other.loop.run(until=lambda: other.replica.synced, timeout_s=PATIENCE_S)
    assert writer.acknowledged <= other.names()


def compiled(place: Place, switches: set[str]) -> None:
    """Check that ovn-northd, whose connection to the old leader broke too, has created a Datapath_Binding for every
    logical switch.
    """
    servers = ",".join(f"unix:{place.folder}/{n}.sock" for n in NUMBERS)
    done = place.run("ovn-nbctl", f"--db={servers}", "--wait=sb", "--timeout=120", "sync")
    assert done.returncode == 0, done.stderr
    done = place.run("ovn-sbctl", f"--db={servers}", "--bare", "--columns=external_ids", "list", "Datapath_Binding")
    assert switches <= set(re.findall(r"\bname=(\S+)", done.stdout)), done.stderr
