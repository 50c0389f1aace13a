"""Queues of network devices by Linux's HTB (tc-htb(8)), configured as `Port.qos` says.

Queue N is class 1:N+1 (hexadecimal), below class 1:fffe, which has the device's rate. A packet's priority selects its
class.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from struct import Struct
from typing import NamedTuple

from pyovn.runtime.linux.netdev import LinkState, NetdevError, read_link, refusal
from pyovn.runtime.linux.netlink import CREATE, DUMP, ECHO, EXCLUSIVE, Netlink, attribute, attributes
from pyovn.vswitch.model.qos import MAX_QUEUES, NOOP, TYPES, Qos, Queue

DEFAULT_RATE = 10_000_000_000
"""The rate in bit/s that is assumed for a device with unknown speed."""
TICK_NS = 64
"""The kernel's time unit for token buckets."""

_NEW_QDISC = 36
_DELETE_QDISC = 37
_GET_QDISC = 38
_NEW_CLASS = 40
_DELETE_CLASS = 41
_GET_CLASS = 42
_HEADER = Struct("=BxxxiIII")
"""struct tcmsg: family, device, handle, parent, info."""
_KIND = 1
_OPTIONS = 2
_STATISTICS = 7
_PARAMETERS = 1
_GLOBAL = 2
_RATE64 = 6
_CEILING64 = 7
_BASIC = 1
_QUEUE = 3

_RATE = Struct("=BBHhHI")
"""struct tc_ratespec, of which Linux uses the link layer (Ethernet), the minimum frame length, and the rate."""
_CLASS = Struct("=12s12sIIIII")
_ETHERNET = 1
_SHORTEST = 64
_LONG = Struct("=Q")
_WORDS = Struct("=QI")
_MOST32 = 0xFFFFFFFF

_ROOT = 0xFFFFFFFF
_HANDLE = 0x10000
_TOP = 0x1FFFE
_MTU_MARGIN = 64


class Class(NamedTuple):
    """A queue's parameters, in bytes and bytes per second."""

    min_rate: int
    max_rate: int
    burst: int
    priority: int = 0


class Usage(NamedTuple):
    """A queue's statistics."""

    packets: int
    bytes: int
    drops: int


def priority_of(queue: int) -> int:
    """The priority (`SO_PRIORITY`) for packets of a queue; 0 for the default queue."""
    return _HANDLE | queue + 1 if 0 < queue < MAX_QUEUES else 0


def shape(name: str, qos: Qos | None, mtu: int = 1500) -> str:
    """Configure exactly these queues on a device with packets of up to `mtu` bytes; returns the error, if any."""
    if qos is not None and qos.kind not in TYPES:
        return f"{name}: QoS type {qos.kind} is not one of {', '.join(TYPES)}"
    if qos is not None and qos.kind == NOOP:
        return ""
    try:
        if (link := read_link(name)) is not None:
            with closing(Netlink()) as kernel:
                _shape(kernel, link, qos, mtu)
    except (OSError, NetdevError) as error:
        return failure_to_shape(name, qos, error)
    return ""


def failure_to_shape(name: str, qos: Qos | None, error: OSError | NetdevError) -> str:
    attempt = "remove its QoS" if qos is None else f"set up QoS {qos.kind}"
    return f"{name}: could not {attempt} ({refusal(error)})"


def _shape(kernel: Netlink, link: LinkState, qos: Qos | None, mtu: int) -> None:
    root = _root_of(kernel, link.ifindex)
    if root and (qos is None or root != ("htb", _HANDLE)):
        kernel.request(_DELETE_QDISC, _HEADER.pack(0, link.ifindex, 0, _ROOT, 0))
        root = None
    if qos is None:
        return
    if root is None:
        # Interface version 3, divisor 10 for quanta, default class 1.
        options = attribute(_KIND, b"htb\0") + attribute(
            _OPTIONS, attribute(_GLOBAL, Struct("=IIIII").pack(3, 10, 1, 0, 0))
        )
        kernel.request(_NEW_QDISC, _HEADER.pack(0, link.ifindex, _HANDLE, _ROOT, 0) + options, CREATE | EXCLUSIVE)
    max_rate = qos.max_rate // 8 or _speed(link.name) // 8
    _set_class(kernel, link.ifindex, _TOP, _HANDLE, Class(max_rate, max_rate, mtu))
    wanted = {_HANDLE | number + 1: class_of(queue, max_rate, mtu) for number, queue in qos.queues}
    for handle in [handle for handle, _ in _classes(kernel, link.ifindex) if handle not in wanted and handle != _TOP]:
        kernel.request(_DELETE_CLASS, _HEADER.pack(0, link.ifindex, handle, 0, 0))
    for handle, each in wanted.items():
        _set_class(kernel, link.ifindex, handle, _TOP, each)


def class_of(queue: Queue, link_rate: int, mtu: int) -> Class:
    """The class for a queue on a device with `link_rate` bytes per second.

    A queue with rate 0 can still send a packet now and then.
    """
    min_rate = min(max(queue.min_rate // 8, mtu), link_rate)
    max_rate = min(max(queue.max_rate // 8 or link_rate, min_rate), link_rate)
    return Class(min_rate, max_rate, max(queue.burst // 8, mtu + _MTU_MARGIN), queue.priority)


def _root_of(kernel: Netlink, device: int) -> tuple[str, int] | None:
    """Type and handle of the device's current queueing discipline; None if it is the kernel's default."""
    for reply in kernel.request(_GET_QDISC, _HEADER.pack(0, device, 0, _ROOT, 0), ECHO):
        handle = _HEADER.unpack_from(reply.body)[2]
        if handle:
            return dict(attributes(reply.body[_HEADER.size :])).get(_KIND, b"").rstrip(b"\0").decode(
                "ascii", "replace"
            ), handle
    return None


def _set_class(kernel: Netlink, device: int, handle: int, parent: int, wanted: Class) -> None:
    low, high, burst, priority = wanted
    times = (_ticks(burst, rate) for rate in (low, high))
    # The quantum is the number of bytes sent in a tenth of a second, but at least one packet.
    quantum = min(max(low // 10, 1500), 60_000)
    options = attribute(_PARAMETERS, _CLASS.pack(_rate(low), _rate(high), *times, quantum, 0, min(priority, 7)))
    for kind, rate in ((_RATE64, low), (_CEILING64, high)):
        if rate > _MOST32:
            options += attribute(kind, _LONG.pack(rate))
    body = _HEADER.pack(0, device, handle, parent, 0) + attribute(_KIND, b"htb\0") + attribute(_OPTIONS, options)
    kernel.request(_NEW_CLASS, body, CREATE)


def _rate(rate: int) -> bytes:
    return _RATE.pack(0, _ETHERNET, 0, 0, _SHORTEST, min(rate, _MOST32))


def _ticks(size: int, rate: int) -> int:
    """The transmission time of `size` bytes at `rate` bytes per second, in the kernel's ticks."""
    return min(size * 1_000_000_000 // (rate * TICK_NS), _MOST32)


def _speed(name: str) -> int:
    """A device's rate in bit/s."""
    try:
        with open(f"/sys/class/net/{name}/speed", encoding="ascii") as file:
            return max(int(file.read()), 0) * 1_000_000 or DEFAULT_RATE
    except OSError, ValueError:
        return DEFAULT_RATE


def _classes(kernel: Netlink, device: int) -> Iterator[tuple[int, dict[int, bytes]]]:
    """A device's classes by handle, with their attributes."""
    for reply in kernel.request(_GET_CLASS, _HEADER.pack(0, device, 0, 0, 0), DUMP):
        yield _HEADER.unpack_from(reply.body)[2], dict(attributes(reply.body[_HEADER.size :]))


def has_lost_queues(name: str) -> bool:
    """Whether a device exists, but lacks the class that `shape` puts above all queues."""
    total_rate, _ = queues_of(name) or (0, {})
    return not total_rate and read_link(name) is not None


def queues_of(name: str) -> tuple[int, dict[int, tuple[Class, Usage]]] | None:
    """The total rate of a device's queues in bytes per second, and each queue by number.

    None if ovs-vswitchd has not configured queues on the device.
    """
    link = read_link(name)
    if link is None:
        return None
    kernel = Netlink()
    try:
        if _root_of(kernel, link.ifindex) != ("htb", _HANDLE):
            return None
        classes = {handle - _HANDLE: _read_class(attrs) for handle, attrs in _classes(kernel, link.ifindex)}
    except OSError:
        return None
    finally:
        kernel.close()
    top, _ = classes.pop(_TOP - _HANDLE, (Class(0, 0, 0), None))
    return top.max_rate, {minor - 1: each for minor, each in sorted(classes.items())}


def _read_class(attrs: dict[int, bytes]) -> tuple[Class, Usage]:
    options = dict(attributes(attrs.get(_OPTIONS, b"")))
    counters = dict(attributes(attrs.get(_STATISTICS, b"")))
    low, high, buffer, _, _, _, priority = _CLASS.unpack_from(options[_PARAMETERS])
    min_rate, max_rate = (
        int(_LONG.unpack(options[wide])[0] if wide in options else _RATE.unpack(narrow)[5])
        for wide, narrow in ((_RATE64, low), (_CEILING64, high))
    )
    sent, packets = _WORDS.unpack_from(counters.get(_BASIC, bytes(16)))
    _, _, drops = Struct("=III").unpack_from(counters.get(_QUEUE, bytes(20)))
    return Class(min_rate, max_rate, round(buffer * TICK_NS * min_rate / 1_000_000_000), priority), Usage(
        packets, sent, drops
    )
