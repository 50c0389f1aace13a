"""Network devices in the current network namespace: state and settings."""

from __future__ import annotations

import errno
import fcntl
import os
import socket
import struct
import time
from array import array
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass

from pyovn.core.coverage import counter
from pyovn.runtime.linux import links
from pyovn.runtime.linux.netlink import Netlink, attribute, attributes

LINKS_READ = counter("netdev_get_ifindex", "netdev_get_hwaddr")
MACS_SET = counter("netdev_set_hwaddr")

_SIOCGIFFLAGS = 0x8913
_SIOCSIFFLAGS = 0x8914
_SIOCGIFMTU = 0x8921
_SIOCSIFMTU = 0x8922
_SIOCSIFHWADDR = 0x8924
_SIOCGIFHWADDR = 0x8927
_SIOCGIFINDEX = 0x8933
_SIOCSIFTXQLEN = 0x8943
_SIOCETHTOOL = 0x8946
_ETHTOOL_STXCSUM = 0x17
_ETHTOOL_GFLAGS = 0x25
_ETHTOOL_SFLAGS = 0x26
_ETH_FLAG_LRO = 1 << 15
ARPHRD_ETHER = 1
ARPHRD_NONE = 0xFFFE
_TX_DROPPED = struct.Struct("=56xQ")
_SO_MEMINFO = 55
_SOCKET_DROPS = struct.Struct("=32xI")
_SIOCGSTAMP = 0x8906
_TIMEVAL = struct.Struct("@ll")


class NetdevError(Exception):
    """A device cannot be opened or changed; the text is the system's message, as in Interface.error."""


@dataclass(frozen=True, slots=True)
class LinkState:
    """The state of a device: `up` is the administrative state, `running` the carrier."""

    name: str
    ifindex: int
    mac: str
    mtu: int
    up: bool
    running: bool


@contextmanager
def unless_missing(*also: int) -> Iterator[None]:
    """Suppress ENODEV, and the error numbers in `also`.

    Any other `OSError` becomes a `NetdevError`: the device may well exist.
    """
    try:
        yield
    except OSError as error:
        if error.errno not in (errno.ENODEV, *also):
            raise refusal(error) from None


def is_shortage(reason: str) -> bool:
    """Whether an error's text says that descriptors or memory are lacking.

    No notification announces the end of that.
    """
    return any(
        os.strerror(number) in reason
        for number in (errno.EMFILE, errno.ENFILE, errno.ENOMEM, errno.ENOBUFS, errno.EAGAIN)
    )


def read_link(name: str) -> LinkState | None:
    """The state of the device `name`; None if it does not exist in this namespace, and `NetdevError` if it cannot be
    read.
    """
    LINKS_READ.count += 1
    with unless_missing():
        request = struct.pack("40s", name_field(name))
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
            (ifindex,) = struct.unpack_from("i", fcntl.ioctl(sock, _SIOCGIFINDEX, request), 16)
            (flags,) = struct.unpack_from("H", fcntl.ioctl(sock, _SIOCGIFFLAGS, request), 16)
            (mtu,) = struct.unpack_from("i", fcntl.ioctl(sock, _SIOCGIFMTU, request), 16)
            mac = fcntl.ioctl(sock, _SIOCGIFHWADDR, request)[18:24]
        return LinkState(name, ifindex, mac.hex(":"), mtu, bool(flags & links.IFF_UP), bool(flags & links.IFF_RUNNING))
    return None


def must_read_link(name: str) -> LinkState:
    """Like `read_link`, but raises `NetdevError` if the device does not exist."""
    if (state := read_link(name)) is None:
        raise NetdevError(os.strerror(errno.ENODEV))
    return state


def read_attributes(netlink: Netlink, name: str) -> dict[int, bytes]:
    """All netlink attributes of a device by type; `OSError` if it does not exist."""
    return links.get(netlink, links.by_index() + attribute(links.IFLA_IFNAME, name_field(name) + b"\0")).attributes


def index_and_names(message: bytes) -> list[int | str]:
    """The index, the name and the alternative names of the device in a link notification."""
    link = links.parse(message)
    properties = attributes(link.attributes.get(links.IFLA_PROP_LIST, b""))
    names = [link.attributes.get(links.IFLA_IFNAME, b"")]
    names += [name for kind, name in properties if kind == links.IFLA_ALT_IFNAME]
    return [link.ifindex, *(os.fsdecode(name.rstrip(b"\0")) for name in names)]


def owner_in(attrs: dict[int, bytes]) -> str:
    """The name of the master device, such as a Linux bridge or bond, in a device's attributes; empty if it has none."""
    return socket.if_indextoname(struct.unpack("=I", attrs[links.IFLA_MASTER])[0]) if links.IFLA_MASTER in attrs else ""


def owner_of(name: str) -> str:
    """Like `owner_in`, for a device by name; `NetdevError` if it does not exist."""
    try:
        with closing(Netlink()) as netlink:
            return owner_in(read_attributes(netlink, name))
    except OSError as error:
        raise refusal(error) from None


def is_tap(name: str) -> bool:
    """Whether a TAP device with this name exists."""
    with unless_missing(), closing(Netlink()) as netlink:
        return (
            dict(attributes(read_attributes(netlink, name).get(links.IFLA_LINKINFO, b""))).get(links.IFLA_INFO_KIND)
            == b"tun\0"
        )
    return False


def is_unused_tap(name: str) -> bool:
    """Whether a TAP device with this name exists and no process has it open.

    Only an open TAP device has a carrier, so this needs no access to /dev/net/tun.
    """
    with suppress(OSError, NetdevError), closing(Netlink()) as netlink:
        return is_tap(name) and read_attributes(netlink, name).get(links.IFLA_CARRIER) == b"\0"
    return False


def hardware_type(name: str) -> int:
    """The device's ARPHRD type, which identifies its link-layer header; raises `OSError` if the device does
    not exist.
    """
    return int(struct.unpack_from("H", _ioctl(_SIOCGIFHWADDR, name), 16)[0])


def tx_dropped(name: str) -> int:
    """How many frames a device has dropped instead of sending them; 0 if it does not exist."""
    with suppress(OSError), closing(Netlink()) as netlink:
        return int(_TX_DROPPED.unpack_from(read_attributes(netlink, name)[links.IFLA_STATS64])[0])
    return 0


def socket_drops(sock: socket.socket) -> int:
    """How many packets the kernel has dropped instead of queueing them for a socket."""
    return int(_SOCKET_DROPS.unpack(sock.getsockopt(socket.SOL_SOCKET, _SO_MEMINFO, _SOCKET_DROPS.size))[0])


def packet_age(descriptor: int) -> float:
    """The seconds since the packet that was last read from a socket arrived; 0 if unknown, as for a TAP device.

    The kernel records arrival times only after the first call.
    """
    try:
        seconds, microseconds = _TIMEVAL.unpack(fcntl.ioctl(descriptor, _SIOCGSTAMP, bytes(_TIMEVAL.size)))
    except OSError:
        return 0.0
    return float(time.time() - seconds - microseconds / 1e6)


def set_up(name: str, up: bool = True) -> None:
    """Set the administrative state; `NetdevError` if the device does not exist."""
    try:
        (flags,) = struct.unpack_from("H", _ioctl(_SIOCGIFFLAGS, name), 16)
        _ioctl(_SIOCSIFFLAGS, name, struct.pack("H", flags | links.IFF_UP if up else flags & ~links.IFF_UP))
    except OSError as error:
        raise refusal(error) from None


def set_mac(name: str, mac: str) -> None:
    """Set the Ethernet address (`aa:bb:cc:dd:ee:ff`)."""
    MACS_SET.count += 1
    try:
        _ioctl(_SIOCSIFHWADDR, name, struct.pack("H6s", ARPHRD_ETHER, bytes.fromhex(mac.replace(":", ""))))
    except OSError as error:
        raise refusal(error) from None


def set_mtu(name: str, mtu: int) -> None:
    if mtu >= 1 << 31:
        raise NetdevError(os.strerror(errno.EINVAL))
    try:
        _ioctl(_SIOCSIFMTU, name, struct.pack("i", mtu))
    except OSError as error:
        raise refusal(error) from None


def set_queue_length(name: str, frames: int) -> None:
    """Set how many frames may wait to be sent; `OSError` if that fails."""
    _ioctl(_SIOCSIFTXQLEN, name, struct.pack("i", frames))


def disable_lro(name: str) -> None:
    """Turn off large receive offload (LRO), if the device has it.

    LRO merges frames in a way that cannot be undone for forwarding.
    """
    request = array("I", (_ETHTOOL_GFLAGS, 0))
    pointer = struct.pack("P", request.buffer_info()[0])
    with suppress(OSError):
        _ioctl(_SIOCETHTOOL, name, pointer)
        if request[1] & _ETH_FLAG_LRO:
            request[0], request[1] = _ETHTOOL_SFLAGS, request[1] & ~_ETH_FLAG_LRO
            _ioctl(_SIOCETHTOOL, name, pointer)


def disable_transmit_offloads(name: str) -> None:
    """Make the kernel finish checksums and segmentation before a frame enters the device; `OSError` if that fails."""
    request = array("I", (_ETHTOOL_STXCSUM, 0))
    _ioctl(_SIOCETHTOOL, name, struct.pack("P", request.buffer_info()[0]))


def wait_for_rtnl() -> None:
    """Return when the RTNL lock is free.

    This asks to change a device that cannot exist, which the kernel checks under that lock.
    """
    with suppress(OSError), closing(Netlink()) as netlink:
        netlink.request(links.RTM_SETLINK, links.by_name("/"))


def silence(name: str) -> None:
    """Disable IPv6 on a device, so that the kernel sends no packets of its own on it."""
    with suppress(OSError), open(f"/proc/sys/net/ipv6/conf/{name}/disable_ipv6", "w") as file:
        file.write("1")


def _ioctl(request: int, name: str, argument: bytes = b"") -> bytes:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        return bytes(fcntl.ioctl(sock.fileno(), request, struct.pack("16s24s", name_field(name), argument)))


def name_field(name: str) -> bytes:
    """A device name in the kernel's format; `NetdevError` for an invalid one."""
    encoded = os.fsencode(name)
    if not 0 < len(encoded) < 16:
        raise NetdevError(os.strerror(errno.ENAMETOOLONG if encoded else errno.EINVAL))
    if "/" in name:
        # Only an alternative name can have a slash. Refuse it, because device names become part of paths in /sys and
        # /proc.
        raise NetdevError(os.strerror(errno.EINVAL))
    return encoded


def refusal(error: Exception) -> NetdevError:
    """The error as a `NetdevError`. For an error of the system, its text is only the system's message."""
    number = error.errno if isinstance(error, OSError) else None
    return NetdevError(os.strerror(number) if number else str(error))
