"""The data types of `pyovn observe`: packet samples from ovs-vswitchd, and ovn-controller's descriptions of them."""

from __future__ import annotations

from msgspec import Struct


class Sampled(Struct, frozen=True):
    """A sampled packet, as `observe/read` returns it."""

    time: float
    fate: str
    in_port: str
    out_port: str
    trail: tuple[tuple[int, int, int], ...]
    """The table, cookie and metadata of the last OpenFlow flows."""
    eth_src: str
    eth_dst: str
    eth_type: int
    src: str = ""
    dst: str = ""
    protocol: int = 0
    src_port: int = 0
    dst_port: int = 0
    """For ICMP, the source and destination port hold the type and code."""
    icmp_id: int = 0
    zone: int = 0
    limit: int = 0
    mtu: int = 0
    reporter: str = ""


class Batch(Struct, frozen=True):
    """A reply to `observe/read`."""

    began: bool
    events: list[Sampled]
    left_out: int


class End(Struct, frozen=True):
    """The sender or receiver of a packet.

    Only `address` is set if no port in the packet's logical network has that address.
    """

    address: str
    port: str = ""
    switch: str = ""
    groups: tuple[str, ...] = ()
    names: tuple[str, ...] = ()
    """The cloud management system's names for the VM. The first one is displayed."""
    switch_names: tuple[str, ...] = ()
    """The logical switch's display name and its northbound name, which differ for a Neutron network."""


class Explanation(Struct, frozen=True):
    """Why a packet was dropped, or where a new connection went."""

    kind: str
    text: str
    row: str = ""
    """The first digits of the northbound row's uuid, which `ovn-nbctl list` accepts."""
    logical_flow: str = ""


class Described(Struct, frozen=True):
    """A packet described in terms of the logical network."""

    sender: End
    receiver: End
    is_dropped: bool
    cause: Explanation


class DescribeRequest(Struct, frozen=True):
    """A request to ovn-controller: packets to describe, and names to resolve."""

    packets: list[Sampled]
    names: list[str]


class DescribeReply(Struct, frozen=True):
    """ovn-controller's reply: each packet's description (None if it is to be ignored), and the names that the host does
    not know.
    """

    packets: list[Described | None]
    unknown: list[str]
