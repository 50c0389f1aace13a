"""The common base of simulated and real networks: hosts with shells, cables and daemons."""

from __future__ import annotations

import shlex
from abc import ABC, abstractmethod
from collections.abc import Sequence
from contextlib import AbstractContextManager
from threading import RLock

from pyovn.lab.link import Link
from pyovn.lab.mistake import Failed
from pyovn.lab.shell import Outcome
from pyovn.lab.underlay import UPLINK

SOUTHBOUND_PORT = 6642
SYNC_S = 10


class LabSite(ABC):
    """A set of nodes, which run a switch and ovn-controller, and of machines, which run neither."""

    def __init__(self) -> None:
        self.addresses: dict[str, str] = {}
        """The underlay address of each node."""
        self.stopped: set[str] = set()
        """The nodes that are off."""
        self.lock: AbstractContextManager[object] = RLock()
        """Held while simulated time advances, because another thread may be serving external OVSDB clients."""

    @abstractmethod
    def node(self, name: str, address: str, *, central: bool = False, uplink: str = UPLINK) -> object:
        """Add a node, whose device `uplink` has the address. A central one has the databases and ovn-northd."""

    @abstractmethod
    def machine(self, name: str) -> object:
        """Add a machine outside the overlay."""

    @abstractmethod
    def lan(self, name: str, *ends: tuple[str, str]) -> object:
        """Add a physical network that connects new devices, each given as (host, device)."""

    @abstractmethod
    def hosts(self) -> Sequence[str]:
        """The names of the nodes, the central one first."""

    @abstractmethod
    def shells(self) -> Sequence[str]:
        """The names of all nodes and machines."""

    @abstractmethod
    def sh(self, host: str, line: str) -> Outcome:
        """Run a command line on a host, or in a VM."""

    @abstractmethod
    def read_file(self, host: str, path: str) -> bytes:
        """A file of a host; FileError if there is none."""

    @abstractmethod
    def wait(self, seconds: float) -> None:
        """Wait for this many seconds: simulated ones, or real ones in a real network."""

    @abstractmethod
    def stop(self, host: str, daemon: str = "") -> None:
        """Cut a node off and stop its daemons, or stop one of them."""

    @abstractmethod
    def start(self, host: str, daemon: str = "") -> None:
        """Start the stopped node or daemon again."""

    @abstractmethod
    def cable(self, name: str, *settings: str) -> Link:
        """The cable of a node or VM, after changes such as `loss=5%` or `down`."""

    @abstractmethod
    def share_databases(self, host: str) -> None:
        """Make the database commands of a page work on this node as they do on the central node."""

    def show(self, host: str, line: str) -> Outcome:
        """Run a command line interactively; output that was already shown is not in the result."""
        return self.sh(host, line)

    def play(self, host: str, line: str) -> Outcome:
        """Run a command of a tutorial page. A real network overrides this to simulate the host's files and services."""
        return self.sh(host, line)

    def must(self, host: str, line: str) -> str:
        """Run a command line that must succeed; returns its output."""
        outcome = self.sh(host, line)
        if outcome.status:
            raise Failed(f"{host}# {line}: {outcome.err or outcome.out}")
        return outcome.out

    def nbctl(self, *words: str) -> str:
        """Run ovn-nbctl on the central node; returns its output."""
        return self.must(self.hosts()[0], shlex.join(["ovn-nbctl", *words])).strip()

    def sync(self) -> bool:
        """Wait until every host has applied the latest change; false if one does not answer."""
        return self.sh(self.hosts()[0], f"ovn-nbctl --timeout={SYNC_S} --wait=hv sync").status == 0

    def overlay(self) -> None:
        """Make every node a chassis, with the central one as server."""
        self.must(self.hosts()[0], f"ovn-sbctl set-connection ptcp:{SOUTHBOUND_PORT}")
        for name in self.addresses:
            self.join(name, name)

    def join(self, host: str, chassis: str = "") -> None:
        """Make a node a chassis. Without a chassis name, it keeps its initial uuid."""
        settings = {
            "ovn-remote": f"tcp:{self.addresses[self.hosts()[0]]}:{SOUTHBOUND_PORT}", "ovn-encap-type": "geneve",
            "ovn-encap-ip": self.addresses[host], **({"system-id": chassis} if chassis else {}),
        }  # fmt: skip
        self.must(host, "ovs-vsctl set open_vswitch . " + shlex.join(f"external_ids:{key}={value}" for key, value in settings.items()))
