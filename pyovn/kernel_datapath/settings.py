"""What the daemon tells the programs about the datapath and its ports."""

from __future__ import annotations

from typing import Annotated

from pyovn.ebpf.language import Array, Atomic, Hash, Struct, i64, u8, u32

MAX_PORTS = 16384
BY_DAEMON = -1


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
    connection_buckets: i64
    usable_slots: i64
    """New connections get one of so many first slots of the table."""
    gathered_families: i64
    """A bit for each IP version whose fragments are reassembled for connection tracking."""
    shortest_fragments: Annotated[list[i64], 2]
    """Of IPv4 and of IPv6, unless they are the last."""
    max_fragments: i64
    """That wait for one datagram."""
    default_zone_limit: i64
    short_search_until: i64
    """See `nat`."""
    flow_slots: i64
    flow_buckets: i64
    """The lengths of the flow table and of its index."""
    checks_sequence: i64
    """Whether established connections stay strict; see `tcp`."""


class Tally(Struct):
    """A number that programs add to."""

    total: Atomic
    told: i64

    def take(self) -> int:
        """What has been added since the last call; not for programs."""
        before, self.told = self.told, self.total.value
        return self.told - before


class Backlog(Struct):
    """Upcalls that wait for the daemon."""

    sent: Atomic
    served: i64
    """How many of these the daemon has dealt with."""


class Port(Struct):
    """A port, by its number."""

    ifindex: i64
    """0 without a device; BY_DAEMON for one that only the daemon can write to."""
    mtu: i64
    backlog: Backlog
    lost: Tally
    too_long: Tally
    too_long_octets: Tally
    """The frames that it was to send, but that exceeded its MTU."""
    name: Annotated[list[u8], 32]
    """By which the next daemon finds the number that this one's flows have."""


class Device(Struct):
    """A device, or one of its VLANs."""

    ifindex: u32
    tag: u32
    """Ethernet type and VLAN id."""


PORT, FILTERED_PORT, TUNNEL_DEVICE, UNDERLAY, IP_UNDERLAY, UPLINK, HOST_VLAN = range(7)
"""A filtered port's frames pass other tools' filters first, and come back by the uplink's egress. By the underlay's devices, with or
without Ethernet headers, datagrams arrive for `encap`. A host's VLAN has a VLAN device."""


class Role(Struct):
    """What a device is to the datapath."""

    kind: u32
    port: u32


SETTINGS = Array("settings", Settings, 1)
PORTS = Array("ports", Port, MAX_PORTS)
DEVICES = Hash("devices", Device, Role, 2 * MAX_PORTS)
"""All devices that have the program."""
