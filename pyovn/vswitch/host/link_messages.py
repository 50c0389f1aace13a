"""The messages between ovs-vswitchd and its link process, besides those of `LinkSessions` itself."""

from __future__ import annotations

from collections.abc import Hashable
from enum import Enum, auto
from typing import Any, NamedTuple

from pyovn.runtime.linux.udp import SendOptions
from pyovn.vswitch.model.link_sessions import State, Transition

REPORT_INTERVAL_S = 0.5
"""The time between a `Report` and the next, if nothing happens."""


class Format(Enum):
    """What a socket with frames of BFD and LACP delivers."""

    UPCALL = auto()
    """Upcalls of the openvswitch module. A packet's origin is its userdata."""
    MARKED = auto()
    """Frames from the eBPF program. Their mark is the userdata, and the origin."""
    DEVICE = auto()
    """The frames of one device, each after a virtio-net header. The origin is the socket."""
    TUNNEL = auto()
    """Geneve or VXLAN datagrams. The origin consists of the socket, the addresses and the tunnel header."""


class OpenInlet(NamedTuple):
    """Read the socket that comes with this message."""

    number: int
    format: Format


class CloseInlet(NamedTuple):
    number: int


class DeviceRoute(NamedTuple):
    """Send an interface's frames with the packet socket that comes with this message."""

    name: str


class TunnelRoute(NamedTuple):
    """Send an interface's frames in UDP datagrams, after `header`."""

    name: str
    family: int
    to: tuple[str, int]
    header: bytes
    options: SendOptions


class NoRoute(NamedTuple):
    """Pass an interface's frames to ovs-vswitchd for sending."""

    name: str


class Identified(NamedTuple):
    """The packets of this origin arrive on the interface `name`."""

    origin: Hashable
    name: str


class Progress(NamedTuple):
    """The answer to a `Report`. It shows that the main loop runs, and has passed on the strays of that report."""

    reported_at: float
    stall_limit_s: int
    passed_until: float
    """The main loop has also passed on the frames that the datapath received until this time."""


class Refresh(NamedTuple):
    """Report all sessions now, with their timers and counters."""


class Crashed(NamedTuple):
    """The last message of a link process that ends with an exception."""

    error: str


class Stray(NamedTuple):
    """A packet that the link process leaves to the main loop, because it does not know its origin, or has no session
    for it.
    """

    inlet: int
    origin: Hashable
    frame: bytes
    received: Any = None
    """For `Format.DEVICE`, the virtio-net header and the auxiliary data. For `Format.TUNNEL`, the datagram."""


class Traffic:
    """The frames of an interface that have not passed the main loop."""

    rx_packets = rx_bytes = tx_packets = tx_bytes = 0


class Report(NamedTuple):
    """What has happened in the link process. Except after `Refresh`, it sends the next report only after `Progress`."""

    at: float
    is_complete: bool
    states: list[State]
    transitions: list[Transition]
    traffic: dict[str, Traffic]
    strays: list[Stray]
    unsent: list[tuple[str, bytes]]
    """The frames of interfaces without a route."""
