"""Handles packets that the kernel refused to send.

They are counted as dropped, and one that is too long for its tunnel gets an ICMP error.
"""

from __future__ import annotations

from pyovn.packet.too_big import too_big
from pyovn.vswitch.datapath.python.forward import receive_datagram
from pyovn.vswitch.datapath.python.state import DatapathState
from pyovn.vswitch.effects import Datagram, Transmit, Udp, Unsent
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.tunnel.encap import decode

_IP_AND_UDP = {4: 20 + 8, 6: 40 + 8}


def take_back(dp: DatapathState, unsent: Unsent, now: float) -> None:
    """Count an unsent packet as dropped, and answer it with an ICMP error if it was too long for its tunnel.

    As with Linux's Geneve and VXLAN devices, the error arrives through the same tunnel, with the packet's own tunnel
    header.
    """
    effect = unsent.effect
    ingress = dp.ports.get(unsent.effect.interface)
    if ingress is None:
        return
    if isinstance(effect, Transmit):
        _count_dropped(ingress.port, 1, len(effect.frame))
        return
    first = effect.payload[: effect.size or None]
    frame = decode(ingress.port.kind, first).frame
    header = first[: len(first) - len(frame)]
    packets = -(-len(effect.payload) // len(first))
    _count_dropped(ingress.port, packets, len(effect.payload) - packets * len(header))
    if (error := error_for(effect, frame, len(header), unsent.mtu)) is not None:
        receive_datagram(
            dp, Datagram(effect.remote, unsent.local, effect.family, effect.port, header + error, ttl=effect.ttl), now
        )


def _count_dropped(port: BridgePort, packets: int, length: int) -> None:
    port.tx_packets -= packets
    port.tx_bytes -= length
    port.tx_dropped += packets


def error_for(datagram: Udp, frame: bytes, header: int, mtu: int) -> bytes | None:
    """The ICMP error for a frame that, with `header` bytes of tunnel header, exceeds the path MTU; None if it fits."""
    longest = mtu - _IP_AND_UDP[datagram.family] - header
    return too_big(frame, longest) if mtu and datagram.port and len(frame) > longest else None
