"""Simulates the actions that create a new packet from the current one, such as `arp` and `icmp4`.

On a host, such an action sends the packet to ovn-controller, which builds a new one and runs the action's block on it.
`ovn-trace` has only fields and no frame, so each function here sets the fields that the controller's new packet would
have. All other fields keep their values, and the block usually changes some more.

For example, a router has no MAC address for a next hop, and its flow is `arp { arp.tpa = reg0; …; output; };`. `_arp`
turns a copy of the IP packet into an ARP request from the router's MAC address. The block then sets the wanted address.

Some fields share a slot, as in OpenFlow: an ARP opcode is in `NW_PROTO`, and an ICMP type and code are in `TP_SRC` and
`TP_DST`. So `_icmp4` sets "ports" 3 and 1 for "destination unreachable, host unreachable".

Invariant: the block runs on a copy, so the actions after it still see the original packet.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

from pyovn.diagnostics.engine.trace.engine import Step, run, simulates
from pyovn.diagnostics.engine.trace.tree import Kind
from pyovn.logical.actions.nested import Nested
from pyovn.packet import slot
from pyovn.packet.flow import ETH_ARP, ETH_IPV4, ICMP, ICMPV6, SCTP, TCP, PacketFields
from pyovn.packet.ipv6 import solicited_node

RST_ACK = 0x14
ASKING = ("arp", "nd_ns")
"""The actions that request a next hop's MAC address."""


def _clear_transport(packet: PacketFields) -> None:
    for at in (slot.TP_SRC, slot.TP_DST, slot.TCP_FLAGS, slot.NW_FRAG):
        packet[at] = 0


def _arp(packet: PacketFields) -> None:
    packet[slot.ARP_SHA] = packet[slot.ETH_SRC]
    packet[slot.ARP_THA] = 0
    _clear_transport(packet)
    for at in (slot.NW_TOS, slot.NW_TTL, slot.IPV6_SRC, slot.IPV6_DST, slot.IPV6_LABEL):
        packet[at] = 0
    packet[slot.ETH_TYPE] = ETH_ARP
    packet[slot.NW_PROTO] = 1


def _icmp6_message(packet: PacketFields, kind: int) -> None:
    _clear_transport(packet)
    packet[slot.NW_PROTO] = ICMPV6
    packet[slot.NW_TTL] = 255
    packet[slot.TP_SRC] = kind


def _nd_ns(packet: PacketFields) -> None:
    target = packet[slot.IPV6_DST]
    ttl = packet[slot.NW_TTL]
    _icmp6_message(packet, 135)
    packet[slot.NW_TTL] = ttl
    packet[slot.ND_TARGET] = target
    packet[slot.IPV6_DST] = solicited_node(target)
    # The MAC address of an IPv6 group is 33:33, followed by the group's last four bytes.
    packet[slot.ETH_DST] = 0x333300000000 | (packet[slot.IPV6_DST] & 0xFFFFFFFF)
    packet[slot.ARP_SHA] = packet[slot.ETH_SRC]
    packet[slot.ARP_THA] = 0


def _nd_na(packet: PacketFields) -> None:
    packet[slot.ETH_DST], packet[slot.ETH_SRC] = packet[slot.ETH_SRC], packet[slot.ETH_DST]
    packet[slot.IPV6_DST], packet[slot.IPV6_SRC] = packet[slot.IPV6_SRC], packet[slot.ND_TARGET]
    _icmp6_message(packet, 136)
    packet[slot.ARP_SHA], packet[slot.ARP_THA] = 0, packet[slot.ETH_SRC]


def _icmp4(packet: PacketFields) -> None:
    """Turn the packet into an ICMPv4 destination unreachable error, with the code host unreachable."""
    _clear_transport(packet)
    packet[slot.NW_PROTO] = ICMP
    packet[slot.NW_TTL] = 255
    packet[slot.TP_SRC] = 3
    packet[slot.TP_DST] = 1


def _icmp6(packet: PacketFields) -> None:
    """Turn the packet into an ICMPv6 destination unreachable error, with the code administratively prohibited."""
    _icmp6_message(packet, 1)
    packet[slot.TP_DST] = 1


def _tcp_reset(packet: PacketFields) -> None:
    packet[slot.TP_SRC], packet[slot.TP_DST] = packet[slot.TP_DST], packet[slot.TP_SRC]
    packet[slot.TCP_FLAGS] = RST_ACK
    packet[slot.NW_TTL] = 255


def _sctp_abort(packet: PacketFields) -> None:
    packet[slot.TP_SRC], packet[slot.TP_DST] = packet[slot.TP_DST], packet[slot.TP_SRC]
    packet[slot.NW_TTL] = 255


_MAKERS: Mapping[str, Callable[[PacketFields], None]] = {
    "arp": _arp, "nd_ns": _nd_ns, "nd_na": _nd_na, "nd_na_router": _nd_na, "icmp4": _icmp4, "icmp4_error": _icmp4,
    "icmp6": _icmp6, "icmp6_error": _icmp6, "tcp_reset": _tcp_reset, "sctp_abort": _sctp_abort,
}  # fmt: skip


def _refusal(packet: PacketFields) -> str:
    """The name of the action that builds the response for `reject`: `tcp_reset`, `sctp_abort`, `icmp4` or `icmp6`."""
    if packet[slot.NW_PROTO] == TCP:
        return "tcp_reset"
    if packet[slot.NW_PROTO] == SCTP:
        return "sctp_abort"
    return "icmp4" if packet[slot.ETH_TYPE] == ETH_IPV4 else "icmp6"


@simulates(Nested)
def replace(step: Step, action: Nested) -> None:
    """Run a block of actions on a new packet."""
    keyword = _refusal(step.flow) if action.keyword == "reject" else action.keyword
    inner = step.branch(step.add_node(Kind.TRANSFORMATION, keyword))
    if keyword in ASKING:
        step.trace.held.append(list(step.flow))
    if action.keyword == "reject":
        for left, right in ((slot.ETH_SRC, slot.ETH_DST), (slot.NW_SRC, slot.NW_DST), (slot.IPV6_SRC, slot.IPV6_DST)):
            inner.flow[left], inner.flow[right] = inner.flow[right], inner.flow[left]
    _MAKERS[keyword](inner.flow)
    run(inner, action.actions)
