"""A node as the checks of `pyovn doctor` see it."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import TYPE_CHECKING

from pyovn.cli.client import Target, Unreachable
from pyovn.cli.served_database import ServedDatabase
from pyovn.diagnostics.model.database.fetch import PlainFetch
from pyovn.diagnostics.tools.doctor.system import CannotCheck, Device, Exit
from pyovn.diagnostics.tools.probe.host import Pattern, Watched
from pyovn.lab.devices import FORWARDING
from pyovn.lab.node import Node
from pyovn.lab.ovn_tools.probe_capture import NodeCapture, device_of

if TYPE_CHECKING:
    from pyovn.cli.client import Client


class NodeSystem:
    """The `System` interface of `pyovn doctor` on a simulated host. Such a host has no certificates."""

    def __init__(self, node: Node) -> None:
        self._node = node
        self._clients: list[Client] = []

    def database(self, name: str, remote: str, tls: Mapping[str, str]) -> PlainFetch:
        try:
            self._clients.append(self._node.connect(Target(remote, name)))
        except Unreachable as error:
            raise CannotCheck(f"{remote}: {error}") from None
        return ServedDatabase(self._clients[-1], name).fetch

    def close(self) -> None:
        while self._clients:
            self._clients.pop().close()

    def ask(self, daemon: str, *words: str) -> str:
        return self.run(f"{daemon[:3]}-appctl", "-t", daemon, *words)

    def command_line(self, daemon: str) -> Sequence[str]:
        return ()

    def run(self, *words: str) -> str:
        outcome = self._node.shell.call(list(words))
        if outcome.status:
            raise CannotCheck((outcome.err.strip() or f"{words[0]} failed").splitlines()[0])
        return outcome.out

    def run_together(self, commands: Sequence[Sequence[str]]) -> list[Exit]:
        """See `System`.

        The programs run one after another, because the lab has one thread and waiting takes no real time.
        """
        outcomes = (self._node.shell.call(list(words)) for words in commands)
        return [Exit(outcome.status, outcome.err.strip().partition("\n")[0]) for outcome in outcomes]

    def read(self, path: str) -> str:
        if path.startswith("/proc/sys/net/ipv") and "forward" in path:
            return self.run("sysctl", "-n", FORWARDING[6 if path.startswith("/proc/sys/net/ipv6") else 4])
        return self.run("cat", path)

    def exists(self, path: str) -> bool:
        if path.startswith("/sys/class/net/"):
            return path.split("/")[-2] in self._node.devices.cards
        return path.endswith("/db.sock") or (path.endswith("/ovnnb_db.sock") and self._node.central is not None)

    def certificate_end(self, path: str) -> int:
        raise CannotCheck("a simulated host has no certificates")

    def common_name(self, path: str) -> str:
        raise CannotCheck("a simulated host has no certificates")

    def capture(self, devices: Collection[Watched], patterns: Collection[Pattern]) -> NodeCapture:
        return NodeCapture(self._node, devices, patterns)

    def moved_mtu(self, device: Watched) -> int:
        return device_of(self._node, device).mtu

    def other_end(self, device: str) -> Device:
        """See `System`. IP addresses are left out."""
        near = self._node.devices.find(device)
        if near is None or near.peer is None:
            raise CannotCheck(f"cannot read the other end of {device}")
        return Device(near.peer.mtu, near.peer.stack.mac, frozenset())

    def now(self) -> float:
        return self._node.world.now + self._node.shell.clock_offset_s

    def sleep(self, seconds: float) -> None:
        self._node.world.run(seconds)
