"""The flow key, and the other state of the current packet.

Actions change only the key; the frame is rewritten when it leaves. So a copy of a packet is a copy of its `Branch`. All
fields of the key are in network byte order.
"""

from __future__ import annotations

from typing import Annotated

from pyovn.ebpf.language import Struct, be16, be32, i64, sizeof, u8, u16, u32

MAX_OPTION_BYTES = 32
"""The maximum size of Geneve's options."""
MAX_FORKS = 16
"""The maximum nesting depth of packet copies."""


class Mac(Struct):
    parts: Annotated[list[u16], 3]


class Address(Struct):
    """An IPv6 address, or an IPv4 address in `low`."""

    high: i64
    middle: u32
    low: be32


class Tuple(Struct):
    """The addresses, ports and protocol of a packet, or of one direction of a connection."""

    src: Address
    dst: Address
    sport: be16
    dport: be16
    """For ICMP, `sport` and `dport` hold the type and code in a flow key, but the identifier and type in a
    connection.
    """
    protocol: u8
    family: u8
    """4 or 6; 0 without a valid IP header."""
    zone: be16


class Tag(Struct):
    """A VLAN tag. It is present if `tci` has VLAN_PRESENT."""

    tpid: be16
    tci: be16


class Headers(Struct):
    """The fields that actions can change in a frame."""

    eth_dst: Mac
    eth_src: Mac
    eth_type: be16
    tcp_flags: be16
    outer_tag: Tag
    inner_tag: Tag
    ipv6_label: be32
    tos: u8
    ttl: u8
    identifier: be16
    """The identifier of an ICMP request or reply."""
    ends: Tuple


class Label(Struct):
    high: i64
    low: i64


class Tracked(Struct):
    """The results of connection tracking."""

    state: be32
    mark: be32
    label: Label
    original: Tuple


class Neighbor(Struct):
    """The fields of ARP and neighbor discovery that IP does not have."""

    sha: Mac
    tha: Mac
    reserved: be32
    target: Address


class Options(Struct):
    """Geneve's options, as they are on the wire."""

    words: Annotated[list[u32], MAX_OPTION_BYTES // 4]


class Tunnel(Struct):
    """The outer headers of a packet that came through a tunnel."""

    src: Address
    dst: Address
    options: Options
    vni: be32
    family: u8
    option_bytes: u8
    is_oam: u8
    tos: u8
    ttl: u8


class Key(Struct):
    """All fields that flows can match."""

    in_port: be32
    recirc_id: be32
    generation: be16
    """Distinguishes the flows and recirculation ids of successive ovs-vswitchd processes."""
    frag: u8
    nd_options_type: u8
    dp_hash: be32
    pkt_mark: be32
    headers: Headers
    ct: Tracked
    neighbor: Neighbor
    mpls: Annotated[list[be32], 3]
    tunnel: Tunnel


WORDS = sizeof(Key) // 8


class Words(Struct):
    """A flow key as an array of words, for masking."""

    at: Annotated[list[i64], WORDS]


class Branch(Struct):
    """The state of one copy of a packet: its key and its position in the actions."""

    action: u32
    """The next action; 0 for none."""
    mru: u32
    """For a reassembled packet, the length of its longest fragment."""
    key: Key
    quote: Tuple
    """The conntrack tuple of the packet that an ICMP error quotes."""


class Segment(Struct):
    """The fields of a TCP segment that connection tracking needs."""

    kind: u8
    """The segment's type (SYN, SYN | ACK, FIN, RST or ACK), as `stages.kind_of` returns it."""
    flags: u8
    window: u16
    sequence: u32
    end: u32
    """The sequence number after the segment's last byte. SYN and FIN count as one byte each."""
    acknowledgment: u32
    highest: u32
    """The highest sequence number that the segment acknowledges, including SACK blocks."""
    options: u8
    """The bits for a SYN's options, as `tcp` defines them."""


class Layers(Struct):
    """The offsets of a frame's headers."""

    l2: i64
    """The size of the tunnel headers that still precede the frame."""
    l3: i64
    """The offset of the network header from `l2`. The following offsets are relative to `l3`."""
    l4: i64
    payload: i64
    """The offset of the transport payload; 0 without a valid transport header."""
    end: i64
    quote_l4: i64
    rest: i64
    """The number of final bytes of a reassembled packet that are not in the frame."""


class Packet(Struct):
    """The per-CPU state of the current packet."""

    now: i64
    length: i64
    """The length of the frame as it arrived, without a tunnel's headers."""
    layers: Layers
    validity: i64
    """The result of `validation`; 0 until `ct` needs it."""
    segment: Segment
    has_share: i64
    """Whether the packet passed the fair-share check of conntrack in some zone; see `connections.has_share`."""
    wire: Headers
    wire_quote: Tuple
    """The tuple that an ICMP error quotes, as it currently is in the frame's bytes. `wire` holds the frame's own
    headers in the same way.
    """
    wanted: Tuple
    """The tuple that connection tracking looks for."""
    is_single: i64
    """Whether to stop after one action."""
    is_going_up: i64
    """Whether a copy is being sent as an upcall, so that the program at the egress of the upcall TAP device must let it
    pass.
    """
    device: i64
    """The ifindex of the device to which the frame itself is redirected at the end."""
    datagram: i64
    cut_at: i64
    """The payload offset of the next fragment to send. `datagram` is the index of the reassembly buffer; see
    `fragments`.
    """
    forks: i64
    current: Branch
    waiting: Annotated[list[Branch], MAX_FORKS]
