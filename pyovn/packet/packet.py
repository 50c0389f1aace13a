"""`Packet`: a frame together with its parsed fields (`flow`). Actions set fields in `flow`, and the frame is rewritten
when it is next read.

Only changed fields are written. Checksums are updated incrementally, so a wrong checksum stays wrong.
"""

from __future__ import annotations

from pyovn.core.compiler_hints import mypyc_attr
from pyovn.packet import offload as offloads
from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV6, ETH_MPLS, ETH_MPLS_MULTICAST, ETH_VLAN, Layers, PacketFields, dissect
from pyovn.packet.offload import Offload
from pyovn.packet.rewrite import rewrite

_HEADER_SLOTS = slice(slot.ETH_SRC, slot.REG0)
"""The part of `PacketFields` that is parsed from the frame's headers, as opposed to metadata and registers."""

MPLS_TYPES = (ETH_MPLS, ETH_MPLS_MULTICAST)
BOTTOM, DEFAULT_TTL, EXPLICIT_NULL_6 = 0x100, 64, 2
"""The bottom-of-stack bit of an MPLS entry, the TTL for a packet without one, and the IPv6 explicit null label."""


def new_label(flow: PacketFields) -> int:
    """The label stack entry to push on a packet, with its TTL and class (RFC 3032, RFC 3443)."""
    if flow[slot.ETH_TYPE] in MPLS_TYPES:
        return flow[slot.MPLS_LSE] & ~BOTTOM
    label = EXPLICIT_NULL_6 if flow[slot.ETH_TYPE] == ETH_IPV6 else 0
    return label << 12 | (flow[slot.NW_TOS] >> 2 & 7) << 9 | BOTTOM | (flow[slot.NW_TTL] or DEFAULT_TTL)


# Without this, compiled code would run the constructor in `copy`.
@mypyc_attr(serializable=True)
class Packet:
    """A packet in an OpenFlow pipeline.

    Any field of `flow` may be written at any time. The frame may be longer than the MTU or have a partial checksum.
    `offload` describes that pending work, and `whole_frames` does it.
    """

    __slots__ = ("_frame", "_inner", "_layers", "_offload", "_seen", "flow", "reassembled", "vlan_limit")

    def __init__(self, frame: bytes, in_port: int = 0, vlan_limit: int = 1, offload: Offload | None = None) -> None:
        self._frame = frame
        self._offload = offload
        self._inner = 0
        """After `add_mpls`, the length of the encapsulated frame, to which the offloads apply. Otherwise 0."""
        self.vlan_limit = vlan_limit
        self.reassembled: tuple[int, int] | None = None
        """For a reassembled packet: the length of its longest fragment, and the fragments' IP identification."""
        self.flow: PacketFields = [0] * slot.SLOTS
        self._layers = dissect(frame, self.flow, vlan_limit)
        self._seen = self.flow[_HEADER_SLOTS]
        self.flow[slot.IN_PORT] = in_port

    @property
    def frame(self) -> bytes:
        """The frame, rewritten first if header fields in `flow` have changed."""
        wanted = self.flow[_HEADER_SLOTS]
        if wanted != self._seen:
            before = self.flow.copy()
            before[_HEADER_SLOTS] = self._seen
            self._replace(rewrite(self._frame, self._layers, before, self.flow, self._offload is not None))
        return self._frame

    @frame.setter
    def frame(self, frame: bytes) -> None:
        self._offload = None
        self._replace(frame)

    @property
    def offload(self) -> Offload | None:
        """The offloads of `frame`; None if there are none."""
        if self._offload is not None and self.flow[_HEADER_SLOTS] != self._seen:
            assert self.frame
        return self._offload

    @property
    def has_offload(self) -> bool:
        """Whether the frame has offloads; cheaper than reading `offload`."""
        return self._offload is not None

    def outgoing(self) -> tuple[bytes, Offload | None]:
        """The same as `frame` and `offload`, but cheaper for a packet that is not used again: the result is neither
        parsed nor kept.
        """
        before = self.flow.copy()
        offload = self._offload
        before[_HEADER_SLOTS] = self._seen
        if before == self.flow:
            return self._frame, offload
        frame = rewrite(self._frame, self._layers, before, self.flow, offload is not None)
        if offload is not None and len(frame) != len(self._frame):
            offload = offload._replace(start=offload.start + len(frame) - len(self._frame))
        return frame, offload

    def whole_frames(self) -> list[bytes]:
        """The frames to put on the wire: this frame with its checksum completed, or its segments."""
        frame = self.frame
        if self._offload is None:
            return [frame]
        if not self._inner:
            return offloads.whole_frames(frame, self._offload)
        at = len(frame) - self._inner
        return [
            frame[:at] + part
            for part in offloads.whole_frames(frame[at:], self._offload._replace(start=self._offload.start - at))
        ]

    @property
    def longest(self) -> int:
        """The length of the longest frame on the wire."""
        frame = self.frame
        return len(frame) if self._offload is None else offloads.longest(frame, self._offload)

    @property
    def length(self) -> int:
        """The length of the frame as last written; cheaper than reading `frame`."""
        return len(self._frame)

    @property
    def layers(self) -> Layers:
        """The offsets of the layers in `frame`."""
        if self.flow[_HEADER_SLOTS] != self._seen:
            assert self.frame
        return self._layers

    @property
    def as_written(self) -> tuple[bytes, Layers]:
        """The frame and its layers, without the pending changes in `flow`.

        Use it to read bytes that are not in `flow`, without the cost of rewriting the frame.
        """
        return self._frame, self._layers

    def copy(self) -> Packet:
        other = Packet.__new__(Packet)
        other._frame = self._frame
        other._layers = self._layers
        other._offload = self._offload
        other._seen = self._seen
        other.flow = self.flow.copy()
        other.vlan_limit = self.vlan_limit
        other._inner = self._inner
        other.reassembled = self.reassembled
        return other

    def push_vlan(self, tpid: int = ETH_VLAN) -> None:
        """Add an outermost VLAN tag with a TCI of 0."""
        frame = self.frame
        if len(frame) >= 14:
            self._replace(frame[:12] + tpid.to_bytes(2, "big") + b"\0\0" + frame[12:])

    def pop_vlan(self) -> None:
        """Remove the outermost tag, if any."""
        frame = self.frame
        if self.flow[slot.VLAN_TCI]:
            self._replace(frame[:12] + frame[16:])

    def push_mpls(self, eth_type: int) -> None:
        """Push a label after the Ethernet header and its tags."""
        frame = self.frame
        flow = self.flow
        at = self._layers.l3
        if at < 14:
            return
        self._replace(frame[: at - 2] + eth_type.to_bytes(2, "big") + new_label(flow).to_bytes(4, "big") + frame[at:])

    def pop_mpls(self, eth_type: int) -> None:
        """Remove the outermost label, if any; the payload has this Ethernet type."""
        frame = self.frame
        at = self._layers.l3
        if self.flow[slot.ETH_TYPE] in MPLS_TYPES and len(frame) >= at + 4:
            self._replace(frame[: at - 2] + eth_type.to_bytes(2, "big") + frame[at + 4 :])

    def add_mpls(self, eth_type: int) -> None:
        """Encapsulate the whole frame in an MPLS label and a new Ethernet header with zero addresses (RFC 4448)."""
        self._inner = self._inner or len(self.frame)
        self._replace(bytes(12) + eth_type.to_bytes(2, "big") + (BOTTOM | DEFAULT_TTL).to_bytes(4, "big") + self.frame)

    def strip_mpls(self) -> None:
        """Undo `add_mpls`: keep only the frame that follows the outermost label."""
        self._replace(self.frame[self.layers.l3 + 4 :])
        self._inner *= len(self._frame) > self._inner

    def _replace(self, frame: bytes) -> None:
        """Replace the frame and parse its header fields again.

        Any change of length must be before the transport header.
        """
        if self._offload is not None and len(frame) != len(self._frame):
            self._offload = self._offload._replace(start=self._offload.start + len(frame) - len(self._frame))
        self._frame = frame
        self.flow[_HEADER_SLOTS] = _NO_HEADERS
        self._layers = dissect(self._frame, self.flow, self.vlan_limit)
        self._seen = self.flow[_HEADER_SLOTS]


_NO_HEADERS = [0] * (slot.REG0 - slot.ETH_SRC)
