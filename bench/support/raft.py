"""A Raft cluster of three of upstream's servers, each with a loopback address of its own and with TLS."""

from __future__ import annotations

import json
import os
import subprocess
from pathlib import Path

from startup import find_program

from support.fleet_site import PATIENCE_S, ROLE, Site, free_port, wait_until
from support.tenants import Node

ELECTION_MS = 10_000
"""Longer than a member needs to send all rows to a relay or ovn-northd."""


class Cluster:
    """The members are the daemons `NAME0` to `NAME2` of `node`. Their addresses begin with `subnet`."""

    def __init__(self, site: Site, name: str, database: str, standalone: Path, subnet: str) -> None:
        self.node: Node = site.node(f"{name}-cluster", Path(os.environ["PYOVN_REFERENCE"]))
        self.database = database
        self.addresses = {f"{name}{number}": f"{subnet}.{number + 1}" for number in range(3)}
        self.port = free_port()
        self._options = site.certificates.options("central")

        first, *others = self.addresses
        raft = {member: f"tcp:{address}:{self.port + 1}" for member, address in self.addresses.items()}
        timer = f"--election-timer={ELECTION_MS}"
        self.node.run("ovsdb-tool", timer, "create-cluster", self._file(first), standalone, raft[first])
        for member in others:
            self.node.run("ovsdb-tool", "join-cluster", self._file(member), database, raft[member], raft[first])
        for member in self.addresses:
            self.start(member)

    @property
    def remotes(self) -> list[str]:
        return [f"ssl:{address}:{self.port}" for address in self.addresses.values()]

    @property
    def host_remotes(self) -> list[str]:
        """The listeners with RBAC. They send no probes, which would cost more than a small change."""
        return [f"ssl:{address}:{self.port + 2}" for address in self.addresses.values()]

    def _file(self, member: str) -> Path:
        return self.node.path / f"{member}.db"

    def start(self, member: str) -> None:
        """Start a member, and wait until it has joined."""
        local = self.node.remote(member)
        address = self.addresses[member]
        remotes = {
            f"p{local}": {},
            f"pssl:{self.port}:{address}": {},
            f"pssl:{self.port + 2}:{address}": {"role": ROLE, "inactivity-probe": 0},
        }
        config = self.node.path / f"{member}.json"
        config.write_text(json.dumps({"remotes": remotes, "databases": {str(self._file(member)): {}}}))
        self.node.daemon(member, "ovsdb-server", f"--config-file={config}", *self._options)
        timeout = f"--timeout={PATIENCE_S:.0f}"
        self.node.run("ovsdb-client", "-vconsole:off", timeout, "wait", local, self.database, "connected")

    def appctl(self, member: str, *words: str) -> str:
        command = find_program(self.node.programs, "ovs-appctl"), "-t", self.node.path / f"{member}.ctl", *words
        return subprocess.run(command, check=True, capture_output=True, text=True).stdout

    def leader(self) -> str:
        """The running member that leads, once there is one."""
        leaders: list[str] = []

        def find() -> bool:
            for member in self.node.running:
                if "Role: leader" in self.appctl(member, "cluster/status", self.database):
                    leaders.append(member)
            return bool(leaders)

        assert wait_until(find)
        return leaders[0]

    def cpu_s(self) -> dict[str, float]:
        """The CPU seconds of each running member."""
        return {member: self.node.cpu_s(member) for member in self.node.running}
