"""The settings of the datapath and its ports, which ovs-vswitchd ("the daemon") writes and the eBPF programs read."""

from __future__ import annotations

from typing import Annotated

from pyovn.ebpf.language import Array, Atomic, Hash, Struct, i64, u8, u32

MAX_PORTS = 16384
BY_DAEMON = -1


class Settings(Struct):
    """The settings of the whole datapath."""

    secret: i64
    """The seed of all hashes, so that an attacker cannot provoke collisions."""
    upcall_tap: i64
    """The ifindex of the upcall TAP device, through which frames reach ovs-vswitchd."""
    generation: i64
    """The generation of this daemon's flows (`Key.generation`)."""
    inherited_generation: i64
    """The generation of a previous daemon's flows, which take precedence until they are deleted; 0 if there
    are none.
    """
    can_change_family: i64
    """Whether the kernel can decapsulate IPv6 from IPv4 and vice versa (Linux 6.3)."""
    vlan_limit: i64
    connection_buckets: i64
    usable_slots: i64
    """The number of connection table entries, from the start of the table, that new connections may use."""
    gathered_families: i64
    """A bit for each IP version whose fragments are reassembled for connection tracking."""
    shortest_fragments: Annotated[list[i64], 2]
    """The minimum fragment sizes for IPv4 and IPv6; the last fragment may be shorter."""
    max_fragments: i64
    """The maximum number of fragments that wait for one datagram."""
    default_zone_limit: i64
    short_search_until: i64
    """Until this time, NAT tries fewer ports, because a search has failed; see `nat`."""
    old_flow_shape: Annotated[list[i64], 2]
    """The programs of 26.3.8 and earlier, which forward during an upgrade, read their `flow_table.Shape` here."""
    checks_sequence: i64
    """Whether sequence numbers are still checked after a TCP connection is established; see `tcp`."""


class Tally(Struct):
    """A counter that eBPF programs increment."""

    total: Atomic
    reported: i64

    def take(self) -> int:
        """The increase since the last call. Only the daemon calls this."""
        before = self.reported
        self.reported = self.total.value
        return self.reported - before


class Backlog(Struct):
    """Counts the upcalls that are waiting for ovs-vswitchd: `sent` minus `served`."""

    sent: Atomic
    served: i64
    """The number of upcalls that the daemon has processed."""


class Port(Struct):
    """The entry of a datapath port in `PORTS`."""

    ifindex: i64
    """The device's ifindex; 0 if the port has no device, BY_DAEMON if only the daemon can write to it."""
    mtu: i64
    backlog: Backlog
    lost: Tally
    too_long: Tally
    too_long_octets: Tally
    """Counters of the outgoing frames that exceeded the port's MTU."""
    name: Annotated[list[u8], 32]
    """The port's name, by which the next daemon finds the number that the inherited flows use."""


class Device(Struct):
    """The key of `DEVICES`: a device, or one VLAN on it."""

    ifindex: u32
    tag: u32
    """The TPID in the high 16 bits and the VLAN id in the low bits; 0 for the device itself."""


PORT, FILTERED_PORT, TUNNEL_DEVICE, UNDERLAY, IP_UNDERLAY, UPCALL_TAP, HOST_VLAN, SHARED_PORT, MACVLAN_PORT = range(9)
"""The values of `Role.kind`.

UPCALL_TAP is the upcall TAP device. The frames of a FILTERED_PORT pass other tools' filters first, and return to the
program at the egress of the upcall TAP device. UNDERLAY and IP_UNDERLAY devices receive tunnel datagrams for `encap`,
with and without an Ethernet header. HOST_VLAN marks a tag that belongs to one of the host's VLAN devices. The frames of
a SHARED_PORT or MACVLAN_PORT go on to its upper devices, and copies return like the frames of a FILTERED_PORT.
"""


class Role(Struct):
    """The role of a device in the datapath."""

    kind: u32
    port: u32


SETTINGS = Array("settings", Settings, 1)
PORTS = Array("ports", Port, MAX_PORTS)
DEVICES = Hash("devices", Device, Role, 2 * MAX_PORTS)
"""The role of each device to which the program is attached."""
