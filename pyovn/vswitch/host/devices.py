"""Network devices of ports: TAP devices that ovs-vswitchd creates, and AF_PACKET sockets on existing devices.

A TAP device that is not persistent exists as long as its file descriptor is open, even after `ip link set … netns` has
moved it.
"""

from __future__ import annotations

import errno
import fcntl
import os
import socket
import struct
import sys
from collections.abc import Sequence
from contextlib import suppress
from io import FileIO
from typing import Protocol

from pyovn.packet import offload as offloads
from pyovn.packet.offload import HEADER_SIZE, Offload
from pyovn.runtime.linux.batch import NUMBER, shared, shared_sender
from pyovn.runtime.linux.device_users import TYPE_AND_VLAN_ID
from pyovn.runtime.linux.netdev import (
    NetdevError,
    disable_lro,
    must_read_link,
    name_field,
    owner_of,
    refusal,
    socket_drops,
    tx_dropped,
)
from pyovn.runtime.linux.socket_buffers import set_buffer_size
from pyovn.runtime.linux.socket_filter import Program, attach_filter
from pyovn.vswitch.effects import OffloadedFrame, Transmit, make_offloaded_frame
from pyovn.vswitch.host.shaping import priority_of

MAX_FRAME = 65536 + 64 + HEADER_SIZE
BATCH = 64
FEW = 8
"""Batches smaller than this are faster to send one frame at a time."""
SHORT = 2048
"""Copying a frame of up to this length costs less than a system call."""
QUEUE_SIZE = 1 << 20
"""The send buffer of a QoS queue's socket, in bytes: about a dozen GSO frames."""
MAX_QUEUES = 100
"""The maximum number of a device's QoS queues that have their own socket at one time."""
ETH_P_ALL = 3
ARRIVALS_SIZE = 8 * 1024 * 1024
"""The receive buffer of a port, in bytes: enough for about a hundred GSO frames."""

_TUNSETIFF = 0x400454CA
_TUNSETPERSIST = 0x400454CB
_TUNSETOFFLOAD = 0x400454D0
_TUNGETIFF = 0x800454D2
_SIOCGIFHWADDR = 0x8927
_IFF_TAP = 0x0002
_IFF_NO_PI = 0x1000
_IFF_VNET_HDR = 0x4000
_CHECKSUMS = 0x01
_TCP_SEGMENTS = 0x02 | 0x04 | 0x08
_UDP_SEGMENTS = 0x20 | 0x40

_SOL_PACKET = 263
_PACKET_ADD_MEMBERSHIP = 1
_PACKET_AUXDATA = 8
_PACKET_VNET_HDR = 15
_PACKET_IGNORE_OUTGOING = 23
_PACKET_MR_PROMISC = 1
_AUXDATA = struct.Struct("@Nii I4x4x2x2xHH")
_STATUS_AT = socket.CMSG_LEN(0) + 3 * (sys.byteorder == "big")
"""The offset of the lowest byte of the status in `_AUXDATA`."""
_VLAN_VALID = 0x10
_VLAN_TPID_VALID = 0x40


class Device(Protocol):
    """A device that sends and receives frames without blocking."""

    name: str

    def fileno(self) -> int:
        """The file descriptor to poll."""

    def read(self) -> list[bytes | OffloadedFrame]:
        """Read a batch of received frames; raises `NetdevError` if the device no longer exists."""

    def dropped(self) -> int:
        """How many frames the kernel has dropped so far instead of queueing them for `read`."""

    def write(self, frame: bytes, offload: Offload | None = None, priority: int = 0) -> bool:
        """Send a frame, possibly with offloads.

        Returns False if the kernel refused it. `priority` selects a queue; see `shaping`.
        """

    def close(self) -> None:
        """Release the device's descriptors."""


class Tap:
    """A TAP device. GSO frames and incomplete checksums are passed on unchanged."""

    def __init__(self, name: str, fd: int) -> None:
        self.name = name
        self._fd = fd
        self._file = FileIO(fd, closefd=False)
        """Used for reading because, unlike `os.read`, it returns None instead of raising an exception if no frame is
        waiting.
        """
        self._dropped = 0

    def fileno(self) -> int:
        return self._fd

    def read(self) -> list[bytes | OffloadedFrame]:
        return [parse_arrival(data[:HEADER_SIZE], data[HEADER_SIZE:]) for data in self.read_raw()]

    def read_raw(self, limit: int = BATCH) -> list[bytes]:
        """Like `read`, but each frame still has its virtio-net header."""
        frames: list[bytes] = []
        try:
            while len(frames) < limit and (data := self._file.read(MAX_FRAME)):
                frames.append(data)
        except OSError as error:
            if not frames:
                # The descriptor has no device any more, for example after its network namespace was deleted.
                raise refusal(error) from None
        return frames

    def dropped(self) -> int:
        """The number as of the last `count_drops`."""
        return self._dropped

    def count_drops(self) -> None:
        """Read the device's drop counter. This takes the kernel's RTNL lock."""
        self._dropped = tx_dropped(self.name)

    def write(self, frame: bytes, offload: Offload | None = None, priority: int = 0) -> bool:
        """Send a frame.

        `priority` is ignored, because the frame is received by the device's owner without passing a queue.
        """
        return _write(self._fd, frame, offload)

    def write_raw(self, data: bytes) -> bool:
        """Like `write`, for a frame without offloads that already has its virtio-net header."""
        try:
            os.write(self._fd, data)
        except OSError:
            return False
        return True

    def identity(self) -> tuple[str, str] | None:
        """The device's present name and MAC address, in whatever namespace it is; None if it was deleted."""
        try:
            name, address = (fcntl.ioctl(self._fd, request, bytes(40)) for request in (_TUNGETIFF, _SIOCGIFHWADDR))
        except OSError:
            return None
        return os.fsdecode(name[:16].partition(b"\0")[0]), address[18:24].hex(":")

    def persist(self, is_wanted: bool) -> None:
        """Set whether the device stays when it is closed; nothing happens if it has been deleted."""
        with suppress(OSError):
            fcntl.ioctl(self._fd, _TUNSETPERSIST, is_wanted)

    def close(self) -> None:
        """Close the descriptor. The kernel then deletes the device, unless it is persistent."""
        if self._fd >= 0:
            os.close(self._fd)
            self._fd = -1


class PacketPort:
    """An existing device, with an AF_PACKET socket in promiscuous mode.

    GSO frames and incomplete checksums are passed on unchanged.
    """

    def __init__(self, name: str, sock: socket.socket) -> None:
        self.name = name
        self.ignored_tags: frozenset[int] = frozenset()
        """The outer VLAN tags, each as TPID and VLAN id in one integer, whose frames `read` skips."""
        self._sock = sock
        self._primary_name = sock.getsockname()[0]
        """The device's own name, because `name` may be an alternative one."""
        self._queues: dict[int, socket.socket] = {}

    def fileno(self) -> int:
        return self._sock.fileno()

    @property
    def is_bound(self) -> bool:
        """Whether the device still exists under its name.

        The kernel unbinds the socket permanently when the device is deleted or moved.
        """
        current_name = self._sock.getsockname()[0]
        return bool(current_name) and current_name == self._primary_name

    def read(self) -> list[bytes | OffloadedFrame]:
        """Read a batch of frames. This does not detect a deleted device; `is_bound` does."""
        frames: list[bytes | OffloadedFrame] = []
        last = offloads.WHOLE
        offload = None
        for header, frame, auxdata in shared().receive(self._sock.fileno(), HEADER_SIZE):
            content = frame
            if header != last or (offload is not None and offload.kind):
                last = header
                content, offload = offloads.read(header, frame)
            received = content if offload is None else make_offloaded_frame((content, offload))
            if not auxdata or not auxdata[_STATUS_AT] & _VLAN_VALID:
                frames.append(received)
            elif int.from_bytes(tag := _tag_of(auxdata)) & TYPE_AND_VLAN_ID not in self.ignored_tags:
                frames.append(_tagged(received, tag))
        return frames

    def arrival(self, header: bytes, frame: bytes, auxdata: bytes) -> bytes | OffloadedFrame | None:
        """What `read` returns for a frame that another process has read from the socket; None if `read` skips it."""
        received = parse_arrival(header, frame)
        auxdata = bytes(socket.CMSG_LEN(0)) + auxdata
        if not auxdata[_STATUS_AT] & _VLAN_VALID:
            return received
        tag = _tag_of(auxdata)
        return None if int.from_bytes(tag) & TYPE_AND_VLAN_ID in self.ignored_tags else _tagged(received, tag)

    def dropped(self) -> int:
        return socket_drops(self._sock)

    def write(self, frame: bytes, offload: Offload | None = None, priority: int = 0) -> bool:
        return _write((self._queue(priority) if priority else self._sock).fileno(), frame, offload)

    def split(self, mine: Program, others: Program) -> PacketPort:
        """Open a second socket on the device with the socket filter `others`, and attach the filter `mine` to the
        existing socket. Raises `OSError`.
        """
        sock = _bound_socket(self.name, 0)
        try:
            attach_filter(sock, others)
            sock.bind((self.name, ETH_P_ALL))
            attach_filter(self._sock, mine)
        except OSError:
            sock.close()
            raise
        return PacketPort(self.name, sock)

    def write_many(self, frames: Sequence[Transmit]) -> int:
        """Send the leading short frames for the default queue with one system call, and return how many were sent."""
        messages = []
        header = offloads.WHOLE
        last = None
        for _, frame, offload, queue in frames:
            if queue or len(frame) > SHORT:
                break
            if offload is not last or (offload is not None and offload.kind):
                header = offloads.WHOLE if offload is None else offloads.write_header(frame, offload)
                last = offload
            messages.append(header + frame)
        return shared_sender().send(self._sock.fileno(), messages) if messages else 0

    def _queue(self, priority: int) -> socket.socket:
        """The socket for a QoS queue. Each queue has its own socket, so that a full queue does not block the others."""
        sock = self._queues.get(priority)
        if sock is None:
            if len(self._queues) >= MAX_QUEUES:
                self._queues.pop(next(iter(self._queues))).close()
            sock = self._queues[priority] = _bound_socket(self.name, 0)
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_PRIORITY, priority)
            set_buffer_size(sock, socket.SO_SNDBUF, QUEUE_SIZE)
        return sock

    def close(self) -> None:
        for sock in (self._sock, *self._queues.values()):
            sock.close()


def transmit(device: Device, frames: Sequence[Transmit]) -> list[Transmit]:
    """Send frames in order, in batches where that is faster. Returns the frames that the kernel refused."""
    at = 0
    count = len(frames)
    refused = []
    while at < count:
        sent = (
            device.write_many(frames[at : at + NUMBER]) if count - at >= FEW and isinstance(device, PacketPort) else 0
        )
        if not sent:
            _, frame, offload, queue = frames[at]
            if not device.write(frame, offload, queue and priority_of(queue)):
                refused.append(frames[at])
        at += sent or 1
    return refused


def parse_arrival(header: bytes, frame: bytes) -> bytes | OffloadedFrame:
    """Combine a frame with the offload information in its virtio-net header."""
    frame, offload = offloads.read(header, frame)
    return frame if offload is None else make_offloaded_frame((frame, offload))


def _tag_of(auxdata: bytes) -> bytes:
    """The outermost VLAN tag, which the kernel removes from received frames and reports separately."""
    _, _, _, status, tci, tpid = _AUXDATA.unpack_from(auxdata)
    return struct.pack(">HH", tpid if status & _VLAN_TPID_VALID else 0x8100, tci)


def _tagged(frame: bytes | OffloadedFrame, tag: bytes) -> bytes | OffloadedFrame:
    """The frame with its VLAN tag inserted."""
    if isinstance(frame, OffloadedFrame):
        content, offload = frame
        return OffloadedFrame(content[:12] + tag + content[12:], offload._replace(start=offload.start + len(tag)))
    return frame[:12] + tag + frame[12:]


def _write(fd: int, frame: bytes, offload: Offload | None) -> bool:
    """Send a frame with a virtio-net header. If the kernel refuses a GSO frame, send its segments instead."""
    try:
        os.writev(fd, (offloads.WHOLE if offload is None else offloads.write_header(frame, offload), frame))
    except OSError as error:
        if offload is None or error.errno != errno.EINVAL:
            return False
        return all(_write(fd, whole, None) for whole in offloads.whole_frames(frame, offload))
    return True


def open_tap(name: str) -> Tap:
    """Create a TAP device, or open an existing one that is not in use; raises `NetdevError` if this fails."""
    try:
        fd = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK | os.O_CLOEXEC)
    except OSError as error:
        raise NetdevError(f"/dev/net/tun: {error.strerror}") from None
    try:
        fcntl.ioctl(fd, _TUNSETIFF, struct.pack("16sH22x", name_field(name), _IFF_TAP | _IFF_NO_PI | _IFF_VNET_HDR))
        _take_long_frames(fd)
    except (OSError, NetdevError) as error:
        os.close(fd)
        raise refusal(error) if isinstance(error, OSError) else error from None
    return Tap(name, fd)


def _take_long_frames(fd: int) -> None:
    """Enable offloads, so that the kernel passes on GSO frames and partial checksums. For UDP, this needs Linux 6.2."""
    try:
        fcntl.ioctl(fd, _TUNSETOFFLOAD, _CHECKSUMS | _TCP_SEGMENTS | _UDP_SEGMENTS)
    except OSError:
        fcntl.ioctl(fd, _TUNSETOFFLOAD, _CHECKSUMS | _TCP_SEGMENTS)


def open_packet(name: str, *, send_only: bool = False) -> PacketPort:
    """Open an existing device; with `send_only`, only for sending. Raises `NetdevError` if this fails."""
    owner = owner_of(name)
    if owner:
        raise NetdevError(f"{os.strerror(errno.EBUSY)}: it is part of {owner}")
    member = struct.pack("iHH8s", must_read_link(name).ifindex, _PACKET_MR_PROMISC, 0, b"")
    try:
        sock = _bound_socket(name, 0 if send_only else ETH_P_ALL)
        sock.setsockopt(_SOL_PACKET, _PACKET_ADD_MEMBERSHIP, member)
    except OSError as error:
        raise NetdevError(os.strerror(errno.ENODEV if error.errno is None else error.errno)) from None
    disable_lro(name)
    return PacketPort(name, sock)


def _bound_socket(name: str, protocol: int) -> socket.socket:
    """A packet socket on a device that receives one protocol, or nothing if it is 0."""
    sock = socket.socket(socket.AF_PACKET, socket.SOCK_RAW | socket.SOCK_NONBLOCK, 0)
    try:
        for option in (_PACKET_AUXDATA, _PACKET_VNET_HDR, _PACKET_IGNORE_OUTGOING):
            sock.setsockopt(_SOL_PACKET, option, 1)
        if protocol:
            set_buffer_size(sock, socket.SO_RCVBUF, ARRIVALS_SIZE)
        sock.bind((name, protocol))
    except OSError:
        sock.close()
        raise
    return sock
