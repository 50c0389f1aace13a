"""The common base of simulated and real networks: hosts with shells, cables and daemons."""

from __future__ import annotations

import shlex
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from functools import wraps
from threading import RLock
from typing import Concatenate

from pyovn.cli.nbctl.matches import ALLOW_INVALID
from pyovn.core.mistake import Failed
from pyovn.lab.link import Link
from pyovn.lab.underlay import UPLINK
from pyovn.lab.unix.shell import Outcome

SOUTHBOUND_PORT = 6642
SYNC_S = 10


def locked[S: "LabSite", **P, R](method: Callable[Concatenate[S, P], R]) -> Callable[Concatenate[S, P], R]:
    """Hold the site's lock during a method that reads the databases, which the clients of its sockets change in another
    thread.
    """

    @wraps(method)
    def holding(self: S, /, *args: P.args, **kwargs: P.kwargs) -> R:
        with self.lock:
            return method(self, *args, **kwargs)

    return holding


class LabSite(ABC):
    """A set of hosts that run command lines.

    A node runs ovs-vswitchd and ovn-controller; a machine is outside the overlay and runs neither.
    """

    def __init__(self) -> None:
        self.addresses: dict[str, str] = {}
        """The underlay address of each node."""
        self.stopped: set[str] = set()
        """The nodes that are off."""
        self.waited_s = 0.0
        """The simulated time that has passed while the lab itself waited for hosts and VMs."""
        self.lock: AbstractContextManager[object] = RLock()
        """Held while simulated time advances, because another thread may be serving external OVSDB clients."""

    @abstractmethod
    def node(self, name: str, address: str, *, central: bool = False, uplink: str = UPLINK) -> object:
        """Add a node, with `address` on its underlay device `uplink`.

        With `central`, it also runs the OVN databases and ovn-northd.
        """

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
        """The contents of a file on a host. Raises `FileError` if the file does not exist."""

    @abstractmethod
    def wait(self, seconds: float) -> None:
        """Wait for this many seconds: simulated ones, or real ones in a real network."""

    @abstractmethod
    def stop(self, host: str, daemon: str = "") -> None:
        """Disconnect a node and stop all its daemons, or stop only `daemon`."""

    @abstractmethod
    def start(self, host: str, daemon: str = "") -> None:
        """Start the stopped node or daemon again."""

    @abstractmethod
    def cable(self, name: str, *settings: str) -> Link:
        """The cable of a node or VM. `settings` such as `loss=5%` or `down` are applied to it first."""

    @abstractmethod
    def share_databases(self, host: str) -> None:
        """Make commands such as `ovn-nbctl` on this node use the central node's databases."""

    def show(self, host: str, line: str) -> Outcome:
        """Run a command line interactively.

        A real network writes the output directly to the terminal, and leaves it out of the result.
        """
        return self.sh(host, line)

    def play(self, host: str, line: str) -> Outcome:
        """Run a command of a tutorial page. A real network overrides this to simulate the host's files and services."""
        return self.sh(host, line)

    def must(self, host: str, line: str) -> str:
        """Run a command line that must succeed; returns its output."""
        outcome = self.sh(host, line)
        _check(outcome, host, line)
        return outcome.out

    def replay(self, host: str, line: str) -> str:
        """Run a command line of a file, which must succeed; returns its warnings.

        A file may have recorded a drop rule that does not parse. Here `ovn-nbctl` only warns of that.
        """
        outcome = self.sh(host, f"export {ALLOW_INVALID}=1; {line}")
        self.sh(host, f"unset {ALLOW_INVALID}")
        _check(outcome, host, line)
        return outcome.err

    def nbctl(self, *words: str) -> str:
        """Run ovn-nbctl on the central node; returns its output."""
        return self.must(self.hosts()[0], shlex.join(["ovn-nbctl", *words])).strip()

    def sync(self) -> bool:
        """Wait until every host has applied the latest northbound change.

        Returns False if that takes longer than `SYNC_S`.
        """
        return self.sh(self.hosts()[0], f"ovn-nbctl --timeout={SYNC_S} --wait=hv sync").status == 0

    def catch_up(self) -> None:
        """Wait for pending changes before a command. Unlike `sync`, this writes no row if there are none."""
        self.sync()

    def overlay(self) -> None:
        """Make the central node's southbound database listen on TCP, and join every node to it as a chassis."""
        self.must(self.hosts()[0], f"ovn-sbctl set-connection ptcp:{SOUTHBOUND_PORT}")
        for name in self.addresses:
            self.join(name, name)

    def join(self, host: str, chassis: str = "") -> None:
        """Make a node a chassis. Without `chassis`, the node keeps its initial system-id."""
        settings = {
            "ovn-remote": f"tcp:{self.addresses[self.hosts()[0]]}:{SOUTHBOUND_PORT}",
            "ovn-encap-type": "geneve",
            "ovn-encap-ip": self.addresses[host],
            **({"system-id": chassis} if chassis else {}),
        }
        self.must(
            host,
            "ovs-vsctl set open_vswitch . "
            + shlex.join(f"external_ids:{key}={value}" for key, value in settings.items()),
        )


def _check(outcome: Outcome, host: str, line: str) -> None:
    if outcome.status:
        raise Failed(f"{host}# {line}: {outcome.err or outcome.out}")
