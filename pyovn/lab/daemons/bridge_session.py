"""The OpenFlow session between a simulated ovn-controller and ovs-vswitchd.

Messages are passed as objects, without encoding.
"""

from __future__ import annotations

from collections.abc import Sequence
from posixpath import basename

from pyovn.core.machine import NEVER
from pyovn.lab.daemons.channel import WakingChannel
from pyovn.lab.daemons.ovs_vswitchd import Vswitchd
from pyovn.lab.daemons.process import LabLoop
from pyovn.openflow.channel import LocalChannel
from pyovn.openflow.message import Message
from pyovn.openflow.message_registry import encode
from pyovn.openflow.versions import OF15


class BridgeSession:
    """Implements `SwitchSession`.

    It is also an event loop task, which opens the session as soon as the bridge exists.
    """

    def __init__(self, loop: LabLoop, vswitchd: Vswitchd) -> None:
        self._loop = loop
        self._vswitchd = vswitchd
        self._near = LocalChannel()
        self._near.close()
        self._bridge = ""
        self.channel = WakingChannel(self._near, vswitchd.ring, self._copy)
        loop.add(self)

    def set_remotes(self, remotes: Sequence[str]) -> None:
        """Select the bridge by its management socket."""
        bridge = basename(remotes[0].removeprefix("unix:")).removesuffix(".mgmt") if remotes else ""
        if bridge != self._bridge:
            self._bridge = bridge
            self._near.close()

    def probe_every(self, setting: str) -> None:
        """Does nothing, because the simulated session needs no probes."""

    def turn(self, now: float) -> bool:
        if not self._near.connected and self._vswitchd.has_bridge(self._bridge):
            far = LocalChannel()
            self._vswitchd.attach_agent(self._bridge, far, WakingChannel(far, self._loop.ring, self._copy), self._loop)
            self._near.join(far)
        return False

    def due(self) -> float:
        return NEVER

    def _copy(self, message: Message, xid: int) -> None:
        for bridge, hear in self._vswitchd.snoopers.values():
            if bridge == self._bridge:
                hear(encode(message, OF15, xid))
