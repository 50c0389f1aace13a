"""Dummy devices (`--enable-dummy`): they replace the kernel's network, do not touch the host's devices, and need no
root.

Frames arrive by the command `netdev-dummy/receive`, or from another dummy device over a stream (`options:stream`,
`pstream`). They can be written to capture files (`options:rxq_pcap`, `tx_pcap`, `pcap`).
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from pyovn.daemons.real.program import Process
from pyovn.vswitch.effects import (
    CloseDevice,
    CloseUdp,
    Datagram,
    DeviceChanged,
    DeviceOpened,
    Effect,
    OpenDevice,
    OpenUdp,
    Outgoing,
    SetDevice,
    ShapeDevice,
    Transmit,
    Udp,
)
from pyovn.vswitch.host.dummy.wire import CaptureFile, Wire, open_capture
from pyovn.vswitch.model import underlay as underlays
from pyovn.vswitch.model.underlay import Underlay
from pyovn.vswitch.switch import Switch

FIRST_MAC = 0xAA55AA550000
MTU = 1500
HEADER = 14
TAG = 4
MAX_STEPS = 64


@dataclass(slots=True, eq=False)
class DummyDevice:
    """A device with its address, state, stream and capture files."""

    name: str
    mac: int
    mtu: int = MTU
    up: bool = True
    options: Mapping[str, str] = field(default_factory=dict)
    received: CaptureFile | None = None
    sent: CaptureFile | None = None
    wire: Wire | None = None

    @property
    def ifindex(self) -> int:
        """The configured interface index."""
        text = self.options.get("ifindex", "")
        return int(text) if text.isdecimal() else 0

    @property
    def queues(self) -> int:
        """The number of receive queues."""
        text = self.options.get("n_rxq", "")
        return max(int(text), 1) if text.isdecimal() else 1

    @property
    def state(self) -> str:
        """The state of the device's outgoing stream: "connected", "disconnected", or "unknown" if it has none."""
        if self.wire is None or not self.wire.is_active:
            return "unknown"
        return "connected" if self.wire.connected else "disconnected"


class Dummies:
    """The dummy devices of one ovs-vswitchd.

    Carries out its effects (I/O requests) on these devices and on the tunnels' underlay.
    """

    def __init__(self, process: Process, switch: Switch) -> None:
        self.devices: dict[str, DummyDevice] = {}
        self.underlay = switch.ofproto.underlay = Underlay()
        self._process = process
        self._switch = switch
        self._made = 0
        process.at_exit.append(self.close)

    def carry(self, effect: Effect) -> bool:
        """Carry out an effect; False if it is not about devices."""
        match effect:
            case Transmit():
                self._send(effect.interface, effect.frame)
            case Udp():
                for each in effect.segments():
                    if found := underlays.send(self.underlay, each, self._process.loop.now()):
                        self._send_outgoing(*found)
            case OpenDevice():
                self._open(effect)
            case SetDevice():
                self._set(effect)
            case ShapeDevice():
                pass
            case CloseDevice(name):
                self._close(name)
            case OpenUdp(port):
                self.underlay.ports.add(port)
            case CloseUdp(port):
                self.underlay.ports.discard(port)
            case _:
                return False
        return True

    def receive(self, name: str, frame: bytes) -> None:
        """Write a frame that arrives at a dummy device to its capture file, and pass the frame to the `Switch`."""
        device = self.devices.get(name)
        if device is None:
            return
        if device.received is not None:
            device.received.write(frame)
        self._switch.receive(name, frame, self._process.loop.now())

    def settle(self) -> None:
        """Carry out the `Switch`'s pending device effects, and the effects that follow from them.

        After `MAX_STEPS` rounds, a looping packet is left for later.
        """
        for _ in range(MAX_STEPS):
            effects = self._switch.take()
            left = [effect for effect in effects if not self.carry(effect)]
            self._switch.ofproto.effects[:0] = left
            if len(left) == len(effects):
                return

    def set_up(self, name: str, up: bool) -> None:
        """Set a device's administrative state."""
        device = self.devices[name]
        if device.up != up:
            device.up = up
            self._notify_changed(device)

    def close(self) -> None:
        """Close capture files and streams."""
        for name in list(self.devices):
            self._close(name)

    def _open(self, wanted: OpenDevice) -> None:
        """Create a device, or apply changes to an existing one."""
        device = self.devices.get(wanted.interface)
        is_new = device is None
        if device is None:
            device = self.devices[wanted.interface] = DummyDevice(wanted.interface, FIRST_MAC + self._made)
            self._made += 1
        before = (device.mac, device.mtu, device.ifindex)
        device.mac, device.mtu = wanted.mac or device.mac, wanted.mtu or device.mtu
        if is_new or device.options != wanted.options:
            self._configure(device, wanted.options)
        self.underlay.macs[device.name] = device.mac
        if is_new:
            opened = DeviceOpened(device.mac, device.mtu, device.ifindex, device.up, device.up)
            self._switch.receive(device.name, opened, self._process.loop.now())
        elif before != (device.mac, device.mtu, device.ifindex):
            self._notify_changed(device)

    def _set(self, wanted: SetDevice) -> None:
        device = self.devices[wanted.interface]
        before = (device.mac, device.mtu, device.up)
        device.mac, device.mtu = wanted.mac or device.mac, wanted.mtu or device.mtu
        device.up = device.up if wanted.up is None else wanted.up
        self.underlay.macs[device.name] = device.mac
        if before != (device.mac, device.mtu, device.up):
            self._notify_changed(device)

    def _configure(self, device: DummyDevice, options: Mapping[str, str]) -> None:
        old, device.options = device.options, options
        # Also reopen deleted capture files of other devices: test scripts delete several, and expect them back after
        # any change.
        for each in {device, *(other for other in self.devices.values() if other.sent or other.received)}:
            if each is device or any(capture and capture.is_deleted for capture in (each.sent, each.received)):
                _open_captures(each)
        if device.wire is not None and _ends(old) == _ends(options):
            return
        if device.wire is not None:
            device.wire.close()
            device.wire = None
        if any(_ends(options)):
            device.wire = Wire(self._process, *_ends(options), lambda frame: self.receive(device.name, frame))

    def _close(self, name: str) -> None:
        device = self.devices.pop(name, None)
        if device is None:
            return
        _close_captures(device)
        if device.wire is not None:
            device.wire.close()
        underlays.forget_device(self.underlay, name)

    def _send(self, name: str, frame: bytes) -> None:
        """Send a frame out of a device: to the underlay, or to the other end of its stream."""
        device = self.devices.get(name)
        if device is None or len(frame) > device.mtu + HEADER + TAG * (frame[12:14] == b"\x81\x00"):
            return
        now = self._process.loop.now()
        outgoing = underlays.receive_frame(self.underlay, name, frame, now)
        if isinstance(outgoing, Datagram):
            self._switch.receive(None, outgoing, now)
            return
        if device.wire is not None:
            device.wire.send(frame)
        if device.sent is not None:
            device.sent.write(frame)
        if outgoing is not None:
            self._send_outgoing(name, outgoing)

    def _send_outgoing(self, name: str, frame: bytes) -> None:
        self._switch.receive(name, Outgoing(frame), self._process.loop.now())

    def _notify_changed(self, device: DummyDevice) -> None:
        changed = DeviceChanged(device.mac, device.mtu, device.ifindex, device.up, device.up)
        self._switch.receive(device.name, changed, self._process.loop.now())


def _ends(options: Mapping[str, str]) -> tuple[str, str]:
    """The addresses to connect to and to listen on."""
    return options.get("stream", ""), options.get("pstream", "")


def _open_captures(device: DummyDevice) -> None:
    _close_captures(device)
    both = device.options.get("pcap", "")
    device.sent = open_capture(both or device.options.get("tx_pcap", ""))
    device.received = device.sent if both else open_capture(device.options.get("rxq_pcap", ""))


def _close_captures(device: DummyDevice) -> None:
    for capture in {device.sent, device.received} - {None}:
        assert capture is not None
        capture.close()
    device.sent = device.received = None
