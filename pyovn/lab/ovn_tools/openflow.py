"""`ovs-ofctl`, and the OpenFlow sessions that command-line tools open to the bridges of a node."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import ExitStack
from functools import partial
from posixpath import basename
from typing import cast

from pyovn.cli.client import CommandError, Unreachable
from pyovn.cli.ofctl import program
from pyovn.cli.ofctl.call import OfctlWorld
from pyovn.cli.ofctl.client import OpenFlowClient
from pyovn.cli.ofctl.monitor import SwitchWatcher
from pyovn.core.machine import Opened
from pyovn.lab.node import MISSING, Node
from pyovn.lab.ovn_tools.run import NodeRun
from pyovn.lab.unix.shell import Outcome
from pyovn.lab.unix.shell.jobs import Job
from pyovn.openflow.connection import Connection, SnoopConnection

PATIENCE_S = 10.0
HINT = "ovs-ofctl: runs in the background; `fg` stops it and shows the messages\n"


class BridgeSocket:
    """A socket-like connection to a bridge's `.mgmt` socket, or to its `.snoop` socket, which copies ovn-controller's
    session.
    """

    def __init__(self, node: Node, name: str, suffix: str = "mgmt") -> None:
        bridge = basename(name.removeprefix("unix:")).removesuffix(f".{suffix}")
        daemon = node.vswitchd
        if not daemon.has_bridge(bridge):
            raise CommandError(f"{name} is not a bridge or a socket")
        self._daemon = daemon
        self._world = node.world
        self._opened = ExitStack()
        self._received = bytearray()
        self._receive: Callable[[], None] = lambda: None
        self._connection = (
            SnoopConnection() if suffix == "snoop" else Connection.accepted(daemon.switch.versions(bridge))
        )
        self._ring = self._world.join(self._connection, self._keep)
        self._opened.callback(self._world.leave, self._connection)
        if isinstance(self._connection, SnoopConnection):
            daemon.snoopers[self] = bridge, partial(self._copy, self._connection)
            self._opened.callback(daemon.snoopers.pop, self)
        else:
            self._opened.callback(
                daemon.switch.detach, daemon.attach_client(bridge, self._connection.channel, self._ring)
            )
        self._connection.receive(None, Opened(name), self._world.now)

    def sendall(self, data: bytes) -> None:
        self._connection.receive(None, data, self._world.now)
        self._daemon.ring()
        self._ring()

    def recv(self, size: int) -> bytes:
        """Advance simulated time until bytes arrive, and return all of them. Returns b"" after `PATIENCE_S`."""
        self._world.run_until(lambda: bool(self._received), self._world.now + PATIENCE_S)
        data = bytes(self._received)
        self._received = bytearray()
        return data

    def keep_open(self, hear: Callable[[], None]) -> ExitStack:
        """Keep the session open after its command, and call `hear` when bytes arrive.

        The returned `ExitStack` closes it.
        """
        self._receive = hear
        return self._opened.pop_all()

    def close(self) -> None:
        self._opened.close()

    def _copy(self, connection: SnoopConnection, data: bytes) -> None:
        connection.copy(data)
        self._ring()

    def _keep(self, effects: list[object]) -> None:
        self._received += b"".join(effect for effect in effects if isinstance(effect, bytes))
        if self._received:
            self._receive()


def open_switch(node: Node, remote: str, tls: Mapping[str, str]) -> OpenFlowClient:
    """Open the OpenFlow session for the `--ovs` option of a tool such as ovn-trace."""
    try:
        return OpenFlowClient(BridgeSocket(node, remote), remote)
    except CommandError:
        raise Unreachable(remote, MISSING) from None


def ofctl(run: NodeRun) -> int:
    """Run `ovs-ofctl`. `monitor` and `snoop` continue as background jobs."""
    shell = run.node.shell

    def serve(watcher: SwitchWatcher) -> int:
        def hear() -> None:
            watcher.client.receive()
            watcher.print_received()

        def end() -> Outcome:
            run.node.world.run(0)
            kept.close()
            return run.take()

        kept = cast(BridgeSocket, watcher.client.stream).keep_open(hear)
        shell.jobs.add(Job(" ".join([run.name, *run.words]), end))
        run.err.write(shell.jobs.hint(HINT).err)
        return 0

    def is_file(name: str) -> bool:
        return shell.files.path(name) in shell.files.texts

    dial = partial(BridgeSocket, run.node)
    world = run.node.world
    return program.run(
        run.words, OfctlWorld(dial, run.read, is_file, run.out.write, run.err.write, lambda: world.now, serve=serve)
    )
