"""Runs the programs of an older upstream release on private copies of the two databases."""

from __future__ import annotations

import os
import re
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from pyovn.command_io.local_system import LocalSystem
from pyovn.diagnostics.tools.doctor.node import NORTHBOUND, SOUTHBOUND, Node
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from pyovn.replacement import ReplacementError
from pyovn.replacement.installation import Installation

LIMIT_S = 900
"""How long upstream's ovn-northd may take to compile the network, and its ovn-trace to read the result."""
_POLL_S = 0.2
_ANSWER_S = 120
_LOG_LINE = re.compile(r"^[^|]*\|\d+\|(?P<module>[^|]*)\|(?:WARN|ERR)\|(?P<text>.*)", re.MULTILINE)
_GENERAL_MODULES = {"jsonrpc", "ovsdb_cs", "ovsdb_idl", "reconnect", "stream", "timeval", "fatal_signal"}
"""Their warnings are about the private connections and processes, and not about the rows."""


class OlderRelease:
    def __init__(self, installation: Installation) -> None:
        self._northd = _original_program(installation, "ovn-northd")
        self._server = _original_program(installation, "ovsdb-server")
        self._tracer = installation.files("ovn-northd")[0].path.with_name("ovn-trace")

    @property
    def can_read_flows(self) -> bool:
        return self._tracer.exists()

    def compile(self, folder: Path, awaited: int) -> list[str]:
        """Run ovn-northd on the files in the folder, until it has confirmed the sequence number.

        Returns the release's warnings about the rows. Only its hosts would parse the matches of ACLs and policies, so
        its ovn-trace reads the logical flows in their place.
        """
        remote = f"unix:{folder}/db.sock"
        with ExitStack() as stack:
            server = stack.enter_context(_running(folder, self._server, NORTHBOUND, SOUTHBOUND, f"--remote=p{remote}"))
            northd = stack.enter_context(_running(folder, self._northd, f"--ovnnb-db={remote}", f"--ovnsb-db={remote}"))
            if not _confirms(remote, awaited, [server, northd]):
                last_line = _log_in(folder).strip().rpartition("\n")[2]
                raise ReplacementError(f"upstream's ovn-northd has not compiled the converted databases: {last_line}")
            if self.can_read_flows:
                self._read_flows(folder, remote)
            return _warnings_in(_log_in(folder))

    def _read_flows(self, folder: Path, remote: str) -> None:
        # ovn-trace parses every flow before it looks at the packet, so any packet will do.
        with _running(folder, self._tracer, f"--db={remote}", "eth.type == 0") as tracer:
            try:
                tracer.wait(LIMIT_S)
            except subprocess.TimeoutExpired:
                raise ReplacementError("upstream's ovn-trace has not read the converted databases in time") from None


@contextmanager
def private_folder() -> Iterator[Path]:
    """A temporary directory. SIGTERM and SIGHUP meanwhile act as Ctrl-C does, so they leave no file or daemon."""
    with ExitStack() as stack:
        for number in (signal.SIGTERM, signal.SIGHUP):
            if signal.getsignal(number) is signal.SIG_DFL:
                signal.signal(number, signal.default_int_handler)
                stack.callback(signal.signal, number, signal.SIG_DFL)
        yield Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="pyovn-")))


def _original_program(installation: Installation, name: str) -> Path:
    if not installation.files(name):
        raise ReplacementError(f"--keep-changes needs upstream's {name} on this machine")
    return installation.files(name)[0].original


def _confirms(remote: str, awaited: int, daemons: list[subprocess.Popen[bytes]]) -> bool:
    """Wait for the sequence number, as long as the daemons run."""
    deadline = time.monotonic() + LIMIT_S
    node = _node_at(remote)
    while time.monotonic() < deadline and all(daemon.poll() is None for daemon in daemons):
        try:
            if node.counter(NORTHBOUND, "sb_cfg") >= awaited:
                return True
        except CannotCheck:
            # The server does not listen yet, and a node remembers a failure.
            node = _node_at(remote)
        time.sleep(_POLL_S)
    return False


def _node_at(remote: str) -> Node:
    return Node(LocalSystem(_ANSWER_S), {}, {"nb": remote})


def _log_in(folder: Path) -> str:
    return (folder / "log").read_text(errors="replace")


def _warnings_in(log: str) -> list[str]:
    texts = [line["text"] for line in _LOG_LINE.finditer(log) if line["module"] not in _GENERAL_MODULES]
    return list(dict.fromkeys(texts))


@contextmanager
def _running(folder: Path, program: Path, *arguments: str) -> Iterator[subprocess.Popen[bytes]]:
    """One of upstream's programs, with all its files in the folder."""
    env = os.environ | dict.fromkeys(("OVS_RUNDIR", "OVN_RUNDIR"), str(folder))
    command = [str(program), *arguments, "-vsyslog:off", "-vconsole:warn"]
    with (folder / "log").open("ab") as log:
        process = subprocess.Popen(command, cwd=folder, env=env, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
    try:
        yield process
    finally:
        process.terminate()
        with suppress(subprocess.TimeoutExpired):
            process.wait(_ANSWER_S)
        process.kill()
        process.wait()
