"""Runs pyovn's programs as processes in their own directory.

Daemons are started detached, and stopped through their control sockets.
"""

from __future__ import annotations

import os
import site
import socket
import struct
import subprocess
import sys
import tomllib
from contextlib import closing, suppress
from dataclasses import dataclass, field
from pathlib import Path

from pyovn.command_io.appctl import AppctlError, socket_of
from pyovn.command_io.blocking import ConnectError, connect
from pyovn.core.role import LEAN_OPTION
from tests.leftovers import Processes
from tests.waiting import PATIENCE_S

FOLDERS = [str(Path(__file__).parents[2]), *site.getsitepackages()]
PIP_SCRIPTS = tomllib.loads(Path(FOLDERS[0], "pyproject.toml").read_text())["project"]["scripts"]
"""The programs that start as daemons. The others have the launcher of short commands."""

MAINS = {
    "pyovn": "pyovn.programs.pyovn:main",
    "ovsdb-server": "pyovn.programs.ovsdb_server:main",
    "ovsdb-client": "pyovn.programs.ovsdb_client:main",
    "ovsdb-tool": "pyovn.programs.ovsdb_tool:main",
    "ovs-appctl": "pyovn.programs.ovs_appctl:main",
    "ovn-appctl": "pyovn.programs.ovn_appctl:main",
    "ovn-nbctl": "pyovn.programs.ovn_nbctl:main",
    "ovn-sbctl": "pyovn.programs.ovn_sbctl:main",
    "ovs-vsctl": "pyovn.programs.ovs_vsctl:main",
    "ovs-ofctl": "pyovn.programs.ovs_ofctl:main",
    "ovs-dpctl": "pyovn.programs.ovs_dpctl:main",
    "ovn-detrace": "pyovn.programs.ovn_detrace:main",
    "ovs-tcpdump": "pyovn.programs.ovs_tcpdump:main",
    "ovs-pki": "pyovn.programs.ovs_pki:main",
    "ovn-debug": "pyovn.programs.ovn_debug:main",
    "ovn-ctl": "pyovn.programs.ovn_ctl:main",
    "ovs-ctl": "pyovn.programs.ovs_ctl:main",
    "ovn-cni": "pyovn.programs.ovn_cni:main",
    "ovs-docker": "pyovn.programs.ovs_docker:main",
    "ovn-trace": "pyovn.programs.ovn_trace:main",
    "ovn-northd": "pyovn.programs.ovn_northd:main",
    "ovn-central": "pyovn.programs.ovn_central:main",
    "ovn-controller": "pyovn.programs.ovn_controller:main",
    "ovs-monitor-ipsec": "pyovn.programs.ovs_monitor_ipsec:main",
    "ovn-controller-vtep": "pyovn.programs.ovn_controller_vtep:main",
    "ovn-ic": "pyovn.programs.ovn_ic:main",
    "ovn-ic-nbctl": "pyovn.programs.ovn_ic_nbctl:main",
    "ovn-ic-sbctl": "pyovn.programs.ovn_ic_sbctl:main",
    "ovs-vswitchd": "pyovn.programs.ovs_vswitchd:main",
}
PYOVN = Path(sys.executable).with_name("pyovn")


@dataclass
class Place:
    """A directory that serves as the run, log and database directory of the programs under test."""

    folder: Path
    started: list[str] = field(default_factory=list)

    @property
    def env(self) -> dict[str, str]:
        """The environment of a program that runs here."""
        here = {f"{project}_{kind}DIR": str(self.folder) for project in ("OVS", "OVN") for kind in ("RUN", "LOG", "DB")}
        return {**os.environ, **here, "PYTHONPATH": str(Path(__file__).parents[2])}

    def run(self, name: str, *words: str, text: str | None = None) -> subprocess.CompletedProcess[str]:
        """Run one of pyovn's programs, with `text` as its input, and wait for it."""
        return self.program([*command(name), *words], text)

    def program(self, words: list[str], text: str | None = None) -> subprocess.CompletedProcess[str]:
        """Run any command line in this directory, and wait for it."""
        return subprocess.run(
            words,
            env=self.env,
            cwd=self.folder,
            input=text,
            capture_output=True,
            text=True,
            timeout=2 * PATIENCE_S,
            check=False,
        )

    def start(self, name: str, *words: str) -> subprocess.CompletedProcess[str]:
        """Start one of pyovn's daemons. It is ready when this returns with status 0."""
        done = self.run(name, *words, "--detach", "--no-chdir", "--pidfile", "--log-file", "-vconsole:off")
        if done.returncode == 0:
            self.started.append(name)
        return done

    def appctl(self, *words: str, target: str = "ovsdb-server") -> str:
        """Send a management command to a daemon; returns stdout and stderr together."""
        done = self.run("ovs-appctl", "-t", target, *words)
        return done.stdout + done.stderr

    def stop(self, target: str = "ovsdb-server") -> None:
        """Stop a daemon, and wait for its process to end, because it replies to `exit` while it still holds its locks
        and files.
        """
        with closing(connect(f"unix:{socket_of('ovs-appctl', target, self.env)}")) as client:
            with socket.fromfd(client.fileno(), socket.AF_UNIX, socket.SOCK_STREAM) as control:
                pid, _, _ = struct.unpack("3i", control.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
            with Processes([pid]) as daemon:
                client.call("exit", [], PATIENCE_S)
                assert daemon.end_by_themselves()

    def end(self) -> None:
        """End the daemons that were started here and still run, the latest first."""
        while self.started:
            with suppress(AppctlError, ConnectError):
                self.stop(self.started.pop())


def command(name: str) -> list[str]:
    """The argv prefix that runs one of pyovn's programs from the source tree.

    It states the same role as the program's launcher. So a short command sees no libraries until it asks for them.
    """
    module, _, main = MAINS[name].partition(":")
    is_lean = name not in PIP_SCRIPTS
    folders = FOLDERS[:1] if is_lean else FOLDERS
    code = f"import sys; sys.path += {folders}; from {module} import {main}; sys.argv[0] = {name!r}; sys.exit({main}())"
    role = LEAN_OPTION if is_lean else ()
    return [sys.executable, "-S", *role, "-c", code]


def is_gone(pid):
    try:
        return "(zombie)" in Path(f"/proc/{pid}/status").read_text()
    except FileNotFoundError, ProcessLookupError:
        return True
