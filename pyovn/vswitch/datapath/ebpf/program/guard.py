"""The guard: a program that checks the offloads of each frame before the kernel module sees it.

The module's flows cannot see a frame's offloads, so a guest could have a checksum written over a port that the flows
have already judged. The guard runs at a port's tc ingress, and lets a frame pass if `offloads` finds it harmless. It
sends an unusual frame through the *finisher*, a veth pair without offloads. The kernel finishes the frame there, and
the results arrive at the port again:

    port -> guard -> near end -> (checksum, segmentation) -> far end -> guard -> port -> guard -> module

So the guard needs neither flows nor a running ovs-vswitchd.
"""

from __future__ import annotations

from pyovn.ebpf.language import Array, PerCpu, Struct, clear, i64, sizeof
from pyovn.packet.offload import MAX_DATAGRAMS
from pyovn.vswitch.datapath.ebpf.program import offloads
from pyovn.vswitch.datapath.ebpf.program.key import Packet
from pyovn.vswitch.datapath.ebpf.program.parse import parse
from pyovn.vswitch.datapath.ebpf.program.settings import SETTINGS, Tally
from pyovn.vswitch.datapath.ebpf.program.skb import NEXT_PROGRAM, SHOT, TO_INGRESS, Skb, TunnelKey, redirect

_IPV6_KEY = 1
"""A flag of `get_tunnel_key`."""


class Shared(Struct):
    """The state that the guards of successive processes share. A new layout needs a new name for the map."""

    far_end: i64
    """The ifindex of the finisher's far end. The near end is `Settings.upcall_tap`, where `offloads` sends copies."""
    dropped: Tally


SHARED = Array("shared", Shared, 1)
_PACKET = PerCpu("guarded", Packet, 1)


def guard(skb: Skb) -> int:
    """The entry point, at the ingress of ports and at both ends of the finisher."""
    if skb.ifindex == SETTINGS[0].upcall_tap:
        return _enter_finisher(skb)
    is_finished = not skb.gso_size and not offloads.is_unfinished(skb)
    if skb.ifindex == SHARED[0].far_end:
        return _return_to_port(skb) if is_finished else _drop()
    if is_finished:
        return NEXT_PROGRAM

    packet = _PACKET[0]
    clear(packet.layers)
    clear(packet.current)
    result = offloads.check(skb, packet) if parse(skb, packet) else offloads.INVALID
    if result == offloads.HARMLESS:
        return NEXT_PROGRAM
    if result == offloads.INVALID or _has_many_segments(skb) or _came_through_tunnel(skb):
        return _drop()
    skb.mark = skb.ifindex
    return redirect(SETTINGS[0].upcall_tap, 0)


def _enter_finisher(skb: Skb) -> int:
    """Admit only the frames that a guard has marked with their port, and not the copies of an earlier guard."""
    if offloads.answer_trial(skb) or skb.mark != skb.ingress_ifindex:
        return SHOT
    return NEXT_PROGRAM


def _return_to_port(skb: Skb) -> int:
    port = skb.mark
    skb.mark = 0
    return redirect(port, TO_INGRESS)


def _drop() -> int:
    SHARED[0].dropped.total.add(1)
    return SHOT


def _has_many_segments(skb: Skb) -> bool:
    """The segments would wait in the CPU's backlog, which all guests share."""
    return skb.gso_size != 0 and skb.length > MAX_DATAGRAMS * skb.gso_size


def _came_through_tunnel(skb: Skb) -> bool:
    """The finisher would lose the tunnel's metadata. Only a virtual link carries a remote guest's offloads at all."""
    key = TunnelKey()
    return not skb.get_tunnel_key(key, sizeof(key), 0) or not skb.get_tunnel_key(key, sizeof(key), _IPV6_KEY)
