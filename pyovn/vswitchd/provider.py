"""What the switch's task asks of a datapath provider, besides the `Datapath` that the switch itself uses."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple, Protocol

from pyovn.runtime.io.loop import Loop
from pyovn.runtime.linux.netdev import LinkState
from pyovn.vswitch.datapath.interface import Datapath
from pyovn.vswitch.effects import Effect
from pyovn.vswitch.model.ofproto import Ofproto, tunnels_from
from pyovn.vswitch.switch import Switch
from pyovn.vswitchd.rx import Intake


class Surroundings(NamedTuple):
    """What a provider works with."""

    loop: Loop
    switch: Switch
    intake: Intake
    """Reads the sources that a provider adds, fairly, and passes their frames or upcalls to the switch."""
    lose: Callable[[str, str], None]
    """To be called with a port's name and the reason when its device turns out to be gone."""
    renew: Callable[[], None]
    """To be called when somebody has damaged the datapath: the provider is closed, and another takes over what is left."""


def tunnel_name(ofproto: Ofproto, remote: int) -> str | None:
    """The port that is charged for packets that were lost on their way from a tunnel's far end."""
    return next((each.port.name for each in tunnels_from(ofproto, remote)), None)


class Provider(Protocol):
    """The devices and descriptors of a datapath."""

    @property
    def datapath(self) -> Datapath:
        """For the switch."""

    def open_device(self, name: str, kind: str) -> str:
        """Attach a port's device, or create it (internal, tap); `NetdevError` if that fails. Returns the device that has its queues."""

    def close_device(self, name: str, *, delete: bool) -> None:
        """Stop using a device. With `delete` it is detached, or deleted if it was created; without, another process may take it over."""

    def link(self, name: str) -> LinkState | None:
        """The state of the device that was opened for a port. None if it was deleted, renamed or moved, even if another one has its name
        and index now. An internal port or TAP device stays a port in another network namespace."""

    def carry_out(self, effects: list[Effect]) -> list[Effect]:
        """Send what is waiting, and carry out the effects that are the provider's own; returns the others."""

    def forget_strangers(self) -> None:
        """All configured ports are there: let go of those that only a previous process had."""

    def turn(self, now: float) -> None:
        """Do what is due."""

    def due(self) -> float:
        """When `turn` is needed next."""

    def close(self, *, is_final: bool) -> None:
        """Close all devices, and end. Unless it is final, the kernel goes on forwarding for the next process."""
