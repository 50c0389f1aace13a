"""Runs upstream's ovs-vswitchd with dummy ports: the build that `PYOVN_REFERENCE` names, or else Debian's."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from struct import unpack

from pyovn.schemas.__main__ import write
from tests.ovsdb.reference import program as path_of
from tests.waiting import PATIENCE_S

PORTS = (1, 2, 3)


@dataclass
class Reference:
    """An upstream ovsdb-server and ovs-vswitchd that run in the directory `folder`."""

    folder: Path
    rounds: int = 0

    def run(self, program: str, *arguments: str) -> str:
        """Run an upstream program, which must succeed, and return its output."""
        folder = str(self.folder)
        environment = {
            **os.environ,
            "OVS_RUNDIR": folder,
            "OVS_LOGDIR": folder,
            "OVS_DBDIR": folder,
            "OVS_SYSCONFDIR": folder,
        }
        done = subprocess.run(
            [path_of(program), *arguments], env=environment, text=True, capture_output=True, timeout=PATIENCE_S
        )
        assert done.returncode == 0, done.stderr
        return done.stdout

    def appctl(self, *arguments: str) -> str:
        """Run an ovs-appctl command on upstream's ovs-vswitchd, and return its output."""
        return self.run("ovs-appctl", "-t", f"{self.folder}/ovs-vswitchd.ctl", *arguments)

    def start(self) -> None:
        """Start ovsdb-server and ovs-vswitchd."""
        write(self.folder / "schemas")
        self.run("ovsdb-tool", "create", f"{self.folder}/conf.db", f"{self.folder}/schemas/vswitch.ovsschema")
        daemon = ("--detach", "--no-chdir")
        names = {
            name: (f"--pidfile={self.folder}/{name}.pid", f"--unixctl={self.folder}/{name}.ctl") for name in DAEMONS
        }
        remote = f"--remote=punix:{self.folder}/db.sock"
        log = f"--log-file={self.folder}/log"
        self.run("ovsdb-server", *daemon, *names["ovsdb-server"], log, remote, f"{self.folder}/conf.db")
        self.run("ovs-vsctl", "--no-wait", "init")
        self.run(
            "ovs-vswitchd",
            *daemon,
            *names["ovs-vswitchd"],
            log,
            "--enable-dummy",
            "--disable-system",
            f"unix:{self.folder}/db.sock",
        )
        self.appctl("vlog/set", "off")

    def stop(self) -> None:
        """Stop both daemons."""
        for name in reversed(DAEMONS):
            pidfile = self.folder / f"{name}.pid"
            if pidfile.exists():
                self.run("ovs-appctl", "-t", f"{self.folder}/{name}.ctl", "exit")

    def course(
        self, rules: Sequence[str], arrivals: Sequence[tuple[int, bytes]], more: Sequence[str] = ()
    ) -> list[list[tuple[int, bytes]]]:
        """Inject frames into a new bridge with these flows, and return the (port, frame) pairs sent for each arrival.

        `more` holds extra ovs-vsctl arguments, in which {bridge} and {port} are substituted.
        """
        self.rounds += 1
        bridge = f"br{self.rounds}"
        captures = {number: self.folder / f"{bridge}-{number}.pcap" for number in PORTS}
        command = ["add-br", bridge, "--", "set", "bridge", bridge, "datapath_type=dummy", "fail_mode=secure"]
        for number, file in captures.items():
            port = f"p{self.rounds}-{number}"
            command += [
                "--",
                "add-port",
                bridge,
                port,
                "--",
                "set",
                "interface",
                port,
                "type=dummy",
                f"options:tx_pcap={file}",
            ]
            command += [f"ofport_request={number}"]
        self.run("ovs-vsctl", *command)
        if more:
            self.run("ovs-vsctl", *(word.format(bridge=bridge, port=f"p{self.rounds}-") for word in more))
        for rule in rules:
            self.run("ovs-ofctl", "-OOpenFlow15", "add-flow", bridge, rule)
        sent = []
        before = dict.fromkeys(PORTS, 0)
        for number, frame in arrivals:
            self.appctl("netdev-dummy/receive", f"p{self.rounds}-{number}", frame.hex())
            # Wait with a second command: ovs-vswitchd forwards the frame in its next main loop iteration, so it is done
            # when that command returns.
            self.appctl("revalidator/wait")
            frames = {port: read_pcap(file) for port, file in captures.items()}
            sent.append(sorted((port, out) for port in PORTS for out in frames[port][before[port] :]))
            before = {port: len(frames[port]) for port in PORTS}
        self.appctl("dpctl/flush-conntrack")
        self.run("ovs-vsctl", "del-br", bridge)
        return sent


DAEMONS = ("ovsdb-server", "ovs-vswitchd")


def read_pcap(file: Path) -> list[bytes]:
    """The frames in a pcap file."""
    data = file.read_bytes()
    order = "<" if data[:4] == b"\xd4\xc3\xb2\xa1" else ">"
    frames = []
    at = 24
    while at + 16 <= len(data):
        (size,) = unpack(order + "I", data[at + 8 : at + 12])
        frames.append(data[at + 16 : at + 16 + size])
        at += 16 + size
    return frames


def reference(folder: Path) -> Iterator[Reference]:
    """Start upstream's daemons, yield them as a `Reference`, and stop them afterwards.

    The test is skipped if Open vSwitch is not installed.
    """
    peer = Reference(folder)
    try:
        peer.start()
        yield peer
    finally:
        peer.stop()
