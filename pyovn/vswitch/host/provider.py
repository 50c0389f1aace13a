"""The interface between `SwitchTask` and a datapath provider.

The `Switch` itself uses only the provider's `Datapath`.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple, Protocol

from pyovn.runtime.io.loop import Loop
from pyovn.runtime.io.worker import Worker
from pyovn.runtime.linux.netdev import LinkState
from pyovn.vswitch.datapath.interface import Datapath
from pyovn.vswitch.effects import Effect
from pyovn.vswitch.host.link_worker import LinkWorker
from pyovn.vswitch.host.old_filters import OldFilters
from pyovn.vswitch.host.rx import Intake
from pyovn.vswitch.model.ofproto import Ofproto, tunnels_from
from pyovn.vswitch.switch import Switch


class ProviderContext(NamedTuple):
    """The daemon's objects and callbacks that a provider uses."""

    loop: Loop
    switch: Switch
    intake: Intake
    """The scheduler that reads the provider's devices and sockets fairly, and passes their frames or upcalls to the
    `Switch`.
    """
    lose: Callable[[str, str], None]
    """Call this with a port's name and the reason when its device has disappeared."""
    renew: Callable[[], None]
    """Call this when the datapath was damaged externally. The provider is then closed, and a new one takes over its
    kernel state.
    """
    links: LinkWorker
    """Offer this the sockets on which frames of BFD and LACP arrive."""
    worker: Worker
    """Runs the provider's changes and chores. Everything that can wait for the kernel's RTNL lock belongs there."""
    rundir: str
    old_filters: OldFilters


def tunnel_name(ofproto: Ofproto, remote: int) -> str | None:
    """The name of the tunnel port that is charged for lost packets from the endpoint `remote`."""
    return next((each.port.name for each in tunnels_from(ofproto, remote)), None)


class Provider(Protocol):
    """The devices and descriptors of a datapath.

    The coroutines are parts of the worker's jobs. Only the constructor and `close` may block, since no upcalls can be
    handled then anyway.
    """

    @property
    def datapath(self) -> Datapath:
        """The datapath that the `Switch` uses."""

    async def open_device(self, name: str, kind: str) -> str:
        """Attach a port's device, or create it (internal, tap). Raises `NetdevError` if that fails.

        Returns the name of the device on which the port's queues are to be configured.
        """

    async def close_device(self, name: str, *, delete: bool) -> None:
        """Stop using a device. With `delete`, the device is detached, or deleted if ovs-vswitchd created it. Without,
        another process may take it over.
        """

    async def link(self, name: str) -> LinkState | None:
        """The link state of the device that was opened for a port.

        None if the device was deleted, renamed or moved, even if another device now has its name and ifindex. An
        internal port or a TAP device remains a port when it moves to another network namespace.
        """

    async def open_tunnels(self) -> None:
        """Prepare a new provider for the tunnels that the switch already has, so that none raises `PortPending` when it
        moves here.
        """

    def carry_out(self, effects: list[Effect]) -> list[Effect]:
        """Send the waiting packets, and carry out the provider's own effects; returns the other effects."""

    async def release_stale_ports(self) -> None:
        """Release the ports that only a previous process had. Called once all configured ports exist."""

    def turn(self, now: float) -> None:
        """Run the periodic work that is due."""

    def due(self) -> float:
        """The time at which `turn` must run next."""

    def close(self, *, is_final: bool) -> None:
        """Close all devices. Unless `is_final`, the kernel keeps forwarding until the next process takes over."""
