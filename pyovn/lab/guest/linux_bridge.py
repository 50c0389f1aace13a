"""A Linux bridge: a MAC-learning switch that connects devices of a namespace with each other and with the bridge
device.
"""

from __future__ import annotations

from functools import partial

from pyovn.lab.guest.device import Device

LATENCY_S = 0.000_005


class LinuxBridge:
    """A bridge with its ports and MAC table."""

    def __init__(self, own: Device) -> None:
        self.own = own
        self.ports: list[Device] = []
        self._learned: dict[bytes, Device] = {}
        own.far = partial(self._switch, own)

    def add(self, port: Device) -> None:
        """Make a device a port of the bridge."""
        self.ports.append(port)
        port.master = partial(self._switch, port)

    def remove(self, port: Device) -> None:
        """Remove a device from the bridge."""
        self.ports.remove(port)
        port.master = None
        self._learned.clear()

    def _switch(self, arrival: Device, frame: bytes) -> None:
        if not (self.own.up and arrival.up):
            return
        self._learned[frame[6:12]] = arrival
        known = self._learned.get(frame[:6])
        for port in [known] if known else [self.own, *self.ports]:
            if port is not arrival and port.up:
                port.world.after(LATENCY_S, partial(port.hear if port is self.own else port.send, frame))
