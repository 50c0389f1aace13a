"""What the daemon tells the programs about the datapath and its ports."""

from __future__ import annotations

from typing import Annotated

from pyovn.ebpf.language import Array, Atomic, Hash, Struct, i64, u8, u32

MAX_PORTS = 16384


class Settings(Struct):
    """Of the whole datapath."""

    secret: i64
    """Seeds all digests, so that nobody can aim at a bucket."""
    uplink: i64
    """The index of the TAP device by which frames reach the daemon."""
    generation: i64
    """See `Key`."""
    inherited_generation: i64
    """That of a previous daemon's flows, which go first until they are deleted; 0 if there are none."""
    can_change_family: i64
    """Whether the kernel can take IPv6 out of IPv4 and the other way round (Linux 6.3)."""
    vlan_limit: i64
    connection_slots: i64
    """A power of two."""
    default_zone_limit: i64
    short_search_until: i64
    """See `nat`."""


class Port(Struct):
    """A port, by its number."""

    ifindex: i64
    """0 for tunnels."""
    upcalls: Atomic
    served: i64
    """How many of these the daemon has dealt with."""
    lost: Atomic
    name: Annotated[list[u8], 32]
    """By which the next daemon finds the number that this one's flows have."""


class Device(Struct):
    """A device."""

    ifindex: u32


PORT, UNDERLAY, UPLINK = range(3)


class Role(Struct):
    """What a device is to the datapath."""

    kind: u32
    port: u32


SETTINGS = Array("settings", Settings, 1)
PORTS = Array("ports", Port, MAX_PORTS)
DEVICES = Hash("devices", Device, Role, 2 * MAX_PORTS)
"""All devices that have the program."""
