"""Filtered captures on Linux's network devices, for probes.

The kernel passes on only the frames that have one of some patterns.
"""

from __future__ import annotations

import os
import select
import socket
import struct
from collections.abc import Collection
from contextlib import suppress
from typing import NamedTuple

from pyovn.command_io.namespace import LinuxNamespace
from pyovn.diagnostics.model.network.errors import CannotCheck
from pyovn.diagnostics.tools.probe.host import Frame, Pattern, Watched
from pyovn.packet.address import format_mac
from pyovn.runtime.linux.namespaces import other_namespaces, within
from pyovn.runtime.linux.socket_filter import IF_EQUAL, LOAD_HALF, RETURN, Program, attach_filter

MAX_FRAME = 1 << 17
MAX_BATCH = 256
"""The number of frames that one call reads from a device, so that it ends even in a flood."""
MAX_SOCKETS = 8
"""The number of devices above which they share one socket. The kernel takes milliseconds to close each."""
BUFFER_BYTES = 1 << 21
_ALL_PROTOCOLS = 3
_SOL_PACKET = 263
_PACKET_AUXDATA = 8
_AUXDATA = struct.Struct("=I12xHH")
"""The status, the VLAN tag and its type in `struct tpacket_auxdata`."""
_CHECKSUM_NOT_READY = 0x08
_VLAN_VALID = 0x10
_CHECKSUM_VALID = 0x80


class Place(NamedTuple):
    """A device's name, and the path of its network namespace, which is empty for this process's own."""

    name: str
    namespace: str = ""


class DeviceFinder:
    """Finds the devices of internal ports, which may have been moved to another network namespace and renamed there."""

    def __init__(self) -> None:
        self._moved: dict[Watched, Place] = {}

    def find(self, device: Watched) -> Place:
        with suppress(OSError):
            socket.if_nametoindex(device.name)
            return Place(device.name)
        if device not in self._moved:
            self._moved[device] = _search(device)
        return self._moved[device]

    def mtu(self, device: Watched) -> int:
        place = self.find(device)
        try:
            link = LinuxNamespace(place.namespace).link(place.name)
        except OSError as error:
            raise CannotCheck(f"cannot read {device.name}: {error.strerror}") from None
        return link.mtu if link else 0


def _search(device: Watched) -> Place:
    if device.mac:
        for file in other_namespaces():
            with suppress(OSError):
                if name := _name_in(file, device):
                    # The descriptor stays open until the process ends.
                    return Place(name, f"/proc/self/fd/{os.open(file, os.O_RDONLY)}")
    raise CannotCheck(f"there is no device {device.name}")


def _name_in(file: str, device: Watched) -> str:
    """The present name of a device in a namespace; empty if it is not there."""
    with within(file):
        names = [name for _, name in socket.if_nameindex()]
    namespace = LinuxNamespace(file)
    for name in sorted(names, key=lambda name: name != device.name):
        link = namespace.link(name)
        if link and link.mac == format_mac(device.mac):
            return name
    return ""


def program_for(patterns: Collection[Pattern]) -> Program:
    """A filter that accepts a frame with any of the patterns.

    The offsets ascend, because a load beyond the frame rejects it.
    """
    program: list[tuple[int, int, int, int]] = []
    for pattern in sorted(set(patterns), key=lambda pattern: max(field.offset for field in pattern)):
        # Built from the end, because a field that differs jumps over the rest of its pattern.
        rest = [(RETURN, 0, 0, MAX_FRAME)]
        for field in reversed(pattern):
            *first, last = sorted(field.values)
            tests = [(IF_EQUAL, len(first) - number, 0, value) for number, value in enumerate(first)]
            rest = [(LOAD_HALF, 0, 0, field.offset), *tests, (IF_EQUAL, 0, len(rest), last), *rest]
        program += rest
    return [*program, (RETURN, 0, 0, 0)]


class PacketCapture:
    """A `Capture` with packet sockets."""

    def __init__(self, finder: DeviceFinder, devices: Collection[Watched], patterns: Collection[Pattern]) -> None:
        self._sockets: dict[str, socket.socket] = {}
        self._poll = select.poll()
        program = program_for(patterns)
        self._names = {device.name for device in devices}
        try:
            places = {device.name: finder.find(device) for device in devices}
            local = [name for name, place in places.items() if not place.namespace]
            if len(local) > MAX_SOCKETS:
                places = {name: place for name, place in places.items() if place.namespace} | {"": Place("")}
            for name, place in places.items():
                self._open(name, place, program)
        except CannotCheck:
            self.close()
            raise

    def _open(self, name: str, place: Place, program: Program) -> None:
        """An empty name stands for all devices of this namespace."""
        # With the protocol 0, the socket receives nothing until it has its filter and its device.
        protocol = 0 if name else socket.htons(_ALL_PROTOCOLS)
        title = name or "the switch's devices"
        try:
            with within(place.namespace):
                sock = socket.socket(socket.AF_PACKET, socket.SOCK_RAW | socket.SOCK_NONBLOCK, protocol)
                self._sockets[name] = sock
                attach_filter(sock, program)
                sock.setsockopt(_SOL_PACKET, _PACKET_AUXDATA, 1)
                sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, BUFFER_BYTES)
                if name:
                    sock.bind((place.name, _ALL_PROTOCOLS))
        except PermissionError:
            raise CannotCheck(f"cannot capture on {title} without CAP_NET_RAW; run the command as root") from None
        except OSError as error:
            raise CannotCheck(f"cannot capture on {title}: {error.strerror}") from None
        self._poll.register(sock, select.POLLIN)

    def frames(self, wait_s: float) -> list[Frame]:
        self._poll.poll(wait_s * 1000)
        found = []
        for name, sock in self._sockets.items():
            # The socket of a device that is down reports that once.
            with suppress(OSError):
                for _ in range(MAX_BATCH):
                    found.append(_receive(name, sock))
        return [frame for frame in found if frame.device in self._names]

    def close(self) -> None:
        while self._sockets:
            self._sockets.popitem()[1].close()


def _receive(device: str, sock: socket.socket) -> Frame:
    data, ancillary, _, address = sock.recvmsg(MAX_FRAME, socket.CMSG_SPACE(_AUXDATA.size))
    status, tag, _ = _AUXDATA.unpack(ancillary[0][2])
    if status & _VLAN_VALID:
        data = data[:12] + b"\x81\x00" + tag.to_bytes(2) + data[12:]
    has_checksum = not status & (_CHECKSUM_NOT_READY | _CHECKSUM_VALID)
    return Frame(device or address[0], data, address[2] == socket.PACKET_OUTGOING, has_checksum)
