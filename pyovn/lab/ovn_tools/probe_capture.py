"""The captures of probes on the devices of a simulated host."""

from __future__ import annotations

from collections.abc import Collection
from functools import partial

from pyovn.diagnostics.model.network.errors import CannotCheck
from pyovn.diagnostics.tools.probe.host import Field, Frame, Pattern, Watched
from pyovn.lab import capture
from pyovn.lab.guest.device import Device
from pyovn.lab.node import Node


def device_of(node: Node, watched: Watched) -> Device:
    """A device of the host, or that of an internal port in any namespace."""
    device = node.vswitchd.internal_devices.get(watched.name) or node.devices.find(watched.name)
    if device is None:
        raise CannotCheck(f"there is no device {watched.name}")
    return device


class NodeCapture:
    """A `Capture` that lets simulated time pass while it waits."""

    def __init__(self, node: Node, devices: Collection[Watched], patterns: Collection[Pattern]) -> None:
        self._world = node.world
        self._patterns = patterns
        self._frames: list[Frame] = []
        found = {each.name: device_of(node, each) for each in devices}
        self._captures = [
            capture.Capture([device.taps], self._matches, also=partial(self._keep, name))
            for name, device in found.items()
        ]

    def _matches(self, frame: bytes) -> bool:
        def has(field: Field) -> bool:
            value = frame[field.offset : field.offset + 2]
            return len(value) == 2 and int.from_bytes(value) in field.values

        return any(all(map(has, pattern)) for pattern in self._patterns)

    def _keep(self, device: str, seen: capture.Seen) -> None:
        self._frames.append(Frame(device, seen.frame, seen.outwards))

    def frames(self, wait_s: float) -> list[Frame]:
        self._world.run_until(lambda: bool(self._frames), self._world.now + wait_s)
        found = self._frames
        self._frames = []
        return found

    def close(self) -> None:
        for each in self._captures:
            each.stop()
