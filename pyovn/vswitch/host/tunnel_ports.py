"""The tunnel ports of a kernel datapath.

Tunnels of one type and UDP port share a port, whose device the worker creates and deletes.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from pyovn.core.failure import LeftOut, log_skipped
from pyovn.runtime.io.worker import RETRY_S, Chore, Job
from pyovn.runtime.linux.netdev import NetdevError, is_shortage
from pyovn.vswitch.datapath.interface import DatapathError, PortPending
from pyovn.vswitch.effects import DevicesChanged
from pyovn.vswitch.host.provider import ProviderContext
from pyovn.vswitch.model.dp_ports import datapath_name
from pyovn.vswitch.model.port import BridgePort, Kind


class TunnelPorts:
    """Opens a datapath port for the first tunnel that needs it, and closes it after the last."""

    def __init__(
        self, context: ProviderContext, open_port: Callable[[str, Kind, int], Job], close_port: Callable[[str], Job]
    ) -> None:
        """`open_port` takes the port's name, kind and UDP port, and may raise `DatapathError`."""
        self._loop = context.loop
        self._switch = context.switch
        self._worker = context.worker
        self._open_port = open_port
        self._close_port = close_port
        self.users: dict[str, int] = {}
        """The number of OpenFlow tunnel ports that use each open datapath port, by its name."""
        self._queued: set[str] = set()
        self._results: dict[str, str] = {}
        """The error of each port that was opened for the current configuration, or "". Such a port stays open even
        without users.
        """
        self._is_closed = False
        self._retrying = Chore(self._worker, self._retry)

    def add(self, port: BridgePort) -> None:
        """Like `Datapath.add_port`."""
        assert port.tunnel is not None
        name = datapath_name(port)
        if name in self.users:
            self.users[name] += 1
            return
        if name in self._results:
            raise DatapathError(self._results[name])
        if name not in self._queued:
            self._queued.add(name)
            self._worker.submit(partial(self._open_and_report, name, port.kind, port.tunnel.port))
        raise PortPending

    def remove(self, port: BridgePort) -> None:
        """Like `Datapath.remove_port`.

        The datapath port stays if the tunnel is added again at once, with other options.
        """
        name = datapath_name(port)
        self.users[name] -= 1
        if not self.users[name]:
            self._worker.submit(self._close_unused)

    async def open_existing(self) -> None:
        """Open the ports for the tunnels that the switch has in another datapath, so that they can move without leaving
        their bridges.
        """
        for ingress in list(self._switch.ofproto.ingress_ports.values()):
            port = ingress.port
            if port.tunnel is not None and datapath_name(port) not in self._results:
                await self._open(datapath_name(port), port.kind, port.tunnel.port)

    def turn(self) -> None:
        """Once the switch has used the results, allow new attempts, and close the ports that it has not
        used after all.
        """
        if self._results and self._switch.is_settled:
            self._results.clear()
            if not all(self.users.values()):
                self._worker.submit(self._close_unused)

    def close(self) -> None:
        """Abandon the queued changes."""
        self._is_closed = True
        self._retrying.cancel()

    async def _retry(self) -> None:
        self._switch.receive(None, DevicesChanged(), self._loop.now())

    async def _open_and_report(self, name: str, kind: Kind, udp_port: int) -> None:
        # Close the unused ports first, because one of them may have the same UDP port.
        with LeftOut(lambda: "the removal of unused tunnel ports"):
            await self._close_unused()
        if not self._is_closed:
            await self._open(name, kind, udp_port)
        self._queued.remove(name)
        self._switch.receive(None, DevicesChanged(), self._loop.now())

    async def _open(self, name: str, kind: Kind, udp_port: int) -> None:
        try:
            await self._open_port(name, kind, udp_port)
        except Exception as error:
            if not isinstance(error, DatapathError | NetdevError):
                log_skipped(f"the tunnel port {name}", error)
            self._results[name] = str(error)
            if is_shortage(str(error)):
                self._retrying.request(self._loop.now() + RETRY_S)
        else:
            self._results[name] = ""
            self.users[name] = 0

    async def _close_unused(self) -> None:
        # A switch that has lost the database's lock removes its tunnels, but leaves the devices to the next switch.
        if self._is_closed or not self._switch.leads:
            return
        for name in list(self.users):
            if not self.users[name] and name not in self._results:
                del self.users[name]
                await self._close_port(name)
