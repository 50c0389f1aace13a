"""Runs upstream's databases and ovn-northd in a temporary directory, so that tests can send commands and dump the
resulting rows.
"""

from __future__ import annotations

import io
import json
import os
import signal
import subprocess
import tarfile
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from tests.waiting import eventually

Dump = dict[str, dict[str, dict[str, Any]]]
"""Table → uuid → column → JSON value (RFC 7047 5.1)."""


def program(name: str) -> str | None:
    """The path of an upstream program in the directory PYOVN_REFERENCE; None if it is missing."""
    root = os.environ.get("PYOVN_REFERENCE", "")
    found = (Path(root, place, name) for place in ("", "bin", "sbin") if root)
    return next((str(path) for path in found if path.is_file()), None)


def schema(name: str) -> str | None:
    """The path of an upstream schema file near PYOVN_REFERENCE; None if it is missing."""
    root = os.environ.get("PYOVN_REFERENCE", "")
    found = (Path(root, place, name) for place in ("", "share/ovn", "../share/ovn") if root)
    return next((str(path) for path in found if path.is_file()), None)


class Fault(Exception):
    """Upstream's ovn-northd has crashed, or keeps retrying a transaction that the database refuses."""


PATIENCE_S = 10
"""Seconds to wait for upstream's ovn-northd before checking whether it has crashed or is stuck."""


class Central:
    """Upstream's northbound and southbound database servers and ovn-northd, running in one directory."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        folders = ("OVN_RUNDIR", "OVS_RUNDIR", "OVN_LOGDIR", "OVS_LOGDIR", "OVN_DBDIR")
        self.environment = {**os.environ, **dict.fromkeys(folders, str(folder))}
        self.pids: list[int] = []

    def start(self) -> None:
        """Start the servers, then ovn-northd."""
        for database in ("nb", "sb"):
            file = f"{self.folder}/{database}.db"
            self.run("ovsdb-tool", "create", file, str(schema(f"ovn-{database}.ovsschema")))
            self.daemon(database, "ovsdb-server", f"--remote=p{self.remote(database)}", file)
        self.start_northd(str(program("ovn-northd")))
        # Without this row, ovn-nbctl and ovn-northd would both insert it, and one would fail.
        eventually(lambda: self.dump("nb")["NB_Global"])

    def start_northd(self, *command: str) -> None:
        """Start `command`, upstream's ovn-northd or pyovn's, on the two databases."""
        self.daemon("northd", *command, f"--ovnnb-db={self.remote('nb')}", f"--ovnsb-db={self.remote('sb')}")

    def end_northd(self) -> None:
        """Stop ovn-northd and wait until it has removed its pid file."""
        pid = self.pids.pop()
        os.kill(pid, signal.SIGTERM)
        while (self.folder / "northd.pid").exists():
            os.sched_yield()

    def remote(self, database: str) -> str:
        """The remote on which the `database` server listens."""
        return f"unix:{self.folder}/{database}.sock"

    def daemon(self, name: str, *command: str) -> None:
        """Start a program in the background."""
        pidfile = self.folder / f"{name}.pid"
        files = (f"--pidfile={pidfile}", f"--unixctl={self.folder}/{name}.ctl", f"--log-file={self.folder}/{name}.log")
        self.run(*command, "--detach", "--no-chdir", *files)
        self.pids.append(int(pidfile.read_text()))

    def run(self, name: str, *arguments: str) -> str:
        """Run a program that must succeed, and return its standard output."""
        path = name if "/" in name else program(name)
        assert path is not None, f"{name}: not below PYOVN_REFERENCE"
        done = subprocess.run(
            [path, *arguments], env=self.environment, capture_output=True, text=True, timeout=30, check=False
        )
        assert done.returncode == 0, f"{name} {' '.join(arguments)}: {done.stderr}"
        return done.stdout

    def shell(self, line: str) -> None:
        """Run a shell command with upstream's programs first on the PATH, connected to these databases."""
        folders = ":".join(
            dict.fromkeys(str(Path(path).parent) for name in ("ovn-nbctl", "ovsdb-server") if (path := program(name)))
        )
        remotes = {
            "OVN_NB_DB": self.remote("nb"),
            "OVN_SB_DB": self.remote("sb"),
            "PATH": f"{folders}:{os.environ['PATH']}",
        }
        environment = {**self.environment, **remotes}
        done = subprocess.run(
            ["sh", "-ec", line], env=environment, capture_output=True, text=True, timeout=30, check=False
        )
        assert done.returncode == 0, f"{line}: {done.stderr}"

    def transact(self, operations: list[dict[str, Any]]) -> None:
        """Run a northbound transaction, given as RFC 7047 operations."""
        text = self.run("ovsdb-client", "transact", self.remote("nb"), json.dumps(["OVN_Northbound", *operations]))
        assert "error" not in text, text

    def execute(self, command: str | list[dict[str, Any]]) -> None:
        """Run a shell command or a northbound transaction."""
        if isinstance(command, str):
            self.shell(command)
        else:
            self.transact(command)

    def settle(self) -> None:
        """Wait until ovn-northd has processed the northbound database. Raises `Fault` if it has crashed or is stuck."""
        sync = ("ovn-nbctl", f"--db={self.remote('nb')}", "--wait=sb")
        try:
            self.run(*sync, f"--timeout={PATIENCE_S}", "sync")
        except AssertionError:
            self._examine()
            self.run(*sync, "sync")

    def _examine(self) -> None:
        try:
            os.kill(self.pids[-1], 0)
        except ProcessLookupError:
            raise Fault("ovn-northd has died") from None
        if "commit failed" in (self.folder / "northd.log").read_text()[-1000:]:
            raise Fault("ovn-northd keeps failing to commit a transaction")

    def recompute(self) -> None:
        """Force a full recompute, because upstream's incremental processing sometimes leaves stale rows."""
        self.run("ovn-appctl", "-t", f"{self.folder}/northd.ctl", "inc-engine/recompute")
        self.settle()

    def dump(self, database: str) -> Dump:
        """Every row of `nb` or `sb`."""
        text = self.run("ovsdb-client", "-f", "json", "dump", self.remote(database))
        tables: Dump = {}
        for line in text.splitlines():
            table = json.loads(line)
            rows = [dict(zip(table["headings"], row)) for row in table["data"]]
            tables[table["caption"].removesuffix(" table")] = {row.pop("_uuid")[1]: row for row in rows}
        return tables

    def archive(self, path: Path) -> None:
        """Write both databases as `nb.db` and `sb.db` into a compressed tar file."""
        with tarfile.open(path, "w:xz") as archive:
            for name in ("nb", "sb"):
                data = self.run("ovsdb-client", "backup", self.remote(name)).encode()
                member = tarfile.TarInfo(f"{name}.db")
                member.size = len(data)
                archive.addfile(member, io.BytesIO(data))

    def stop(self) -> None:
        """Stop all daemons. ovn-northd may have crashed already."""
        for pid in reversed(self.pids):
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGTERM)


@contextmanager
def central() -> Iterator[Central]:
    """Run upstream's databases and ovn-northd for the duration of the `with` block."""
    with tempfile.TemporaryDirectory(prefix="central") as folder:
        node = Central(Path(folder))
        try:
            node.start()
            yield node
        finally:
            node.stop()
