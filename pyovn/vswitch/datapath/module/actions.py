"""Encodes datapath actions as netlink attributes for the openvswitch module."""

from __future__ import annotations

import struct
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import final

from pyovn.core.binary import BytesWriter
from pyovn.core.caches import clearable_cache
from pyovn.packet import slot
from pyovn.packet.flow import ETH_ARP, ETH_IPV4, ETH_IPV6, ETH_RARP, ETH_VLAN, SCTP, TAGS, TCP, UDP, PacketFields
from pyovn.packet.packet import MPLS_TYPES
from pyovn.vswitch.datapath import actions as dp
from pyovn.vswitch.datapath.module import uapi
from pyovn.vswitch.datapath.module.encoding import attribute, u32, write_header, write_u16
from pyovn.vswitch.datapath.module.keys import LAYOUTS
from pyovn.vswitch.datapath.module.uapi import Action, CtAttr, Key, NatAttr, Tunnel
from pyovn.vswitch.host.shaping import priority_of
from pyovn.vswitch.model.meters import MeterState
from pyovn.vswitch.model.port import BridgePort, Kind, TunnelConfig
from pyovn.vswitch.tunnel.encap import encode_geneve, outer_of
from pyovn.vswitch.xlate.tags import VLAN_TYPES, reshaped

_NETWORK = {ETH_IPV4: Key.IPV4, ETH_IPV6: Key.IPV6}
_TRANSPORT = {TCP: Key.TCP, UDP: Key.UDP, SCTP: Key.SCTP}
_READ_ONLY = frozenset((slot.NW_PROTO, slot.NW_FRAG))
_EVENTS = 1 << 0 | 1 << 1 | 1 << 2 | 1 << 7 | 1 << 10
"""The conntrack events that listeners get: new, related, destroy, mark and label."""
_COMMIT, _FORCE_COMMIT = (
    attribute(kind, b"") + u32(CtAttr.EVENTMASK, _EVENTS) for kind in (CtAttr.COMMIT, CtAttr.FORCE_COMMIT)
)
_CT_CLEAR = attribute(Action.CT_CLEAR, b"")
_POP_VLAN = attribute(Action.POP_VLAN, b"")
_PUSH_VLAN = attribute(Action.PUSH_VLAN, bytes(4))[:4]
_BEFORE_PAYLOAD = frozenset((slot.PKT_MARK, slot.ETH_SRC, slot.ETH_DST, slot.VLAN_TCI))
_ETH_BRIDGED = 0x6558
_STRIP_MPLS = attribute(Action.POP_ETH, b"") + attribute(Action.POP_MPLS, _ETH_BRIDGED.to_bytes(2))
_BEHIND_MPLS = (ETH_IPV4, ETH_IPV6, ETH_ARP, ETH_RARP, *MPLS_TYPES)
"""The Ethernet types onto which the kernel pushes an MPLS label."""
MAX_LENGTH = 0xFFF0

type _Slots = tuple[tuple[int, int, int], ...]
type _Masked = tuple[int, int] | None


class Unsupported(Exception):
    """The openvswitch module cannot execute these actions."""


@dataclass
class Kernel:
    """The kernel objects that actions refer to."""

    port_number: Callable[[BridgePort], int]
    meter_id: Callable[[MeterState], int]
    timeout_policy: Callable[[int, PacketFields], bytes | None]
    """Returns the name of a packet's time-out policy (`KernelConnections.timeout_policy`)."""
    hash_algorithm: int
    bfd_pid: int = 0
    sample_pid: int = 0


@final
class Encoder:
    """Encodes the actions for one packet, and tracks their changes to its fields. Raises `Unsupported`."""

    def __init__(self, kernel: Kernel, flow: PacketFields, pid: int, tag_types: tuple[int, ...] = ()) -> None:
        self.kernel = kernel
        self.flow = flow[: slot.REG0]
        self.tag_types = tag_types
        """The Ethernet types of the packet's VLAN tags, outermost first."""
        self.pid = pid
        """The netlink port id of the socket for upcalls."""
        self.needs: dict[int, int] = {}
        """The bits that a flow with these actions must match besides those that translation read, keyed by index in
        `PacketFields`.
        """
        self.priority = 0
        self._has_stacked_tags = False
        """Whether a tag was pushed onto another. The kernel may then look for the IP header in the wrong place."""

    def encode(self, actions: Sequence[dp.DpAction]) -> bytes:
        """The attributes of a list of actions."""
        parts: list[bytes] = []
        for action in actions:
            if type(action) is dp.Ct:
                parts.append(self._ct(action))
            elif type(action) is dp.SetFields:
                self._set(action, parts)
            elif type(action) is dp.Output or type(action) is dp.TunnelOutput:
                parts.append(self._output(action))
            elif type(action) is dp.CtClear:
                parts.append(_CT_CLEAR)
            elif type(action) is dp.Clone:
                parts.append(self._clone(action))
            elif type(action) is dp.Recirc:
                self._recirc(action, parts)
            elif type(action) is dp.Reshape:
                self._reshape(action, parts)
            else:
                parts += self._other(action)
        encoded = b"".join(parts)
        if len(encoded) > MAX_LENGTH:
            raise Unsupported
        return encoded

    def _clone(self, action: dp.Clone) -> bytes:
        flow = self.flow.copy()
        priority = self.priority
        tag_types = self.tag_types
        inner = self.encode(action.actions)
        self.tag_types = tag_types
        self.flow = flow
        self.priority = priority
        return attribute(Action.CLONE, inner)

    def _recirc(self, action: dp.Recirc, parts: list[bytes]) -> None:
        if action.hash_basis is not None:
            parts.append(attribute(Action.HASH, struct.pack("=II", self.kernel.hash_algorithm, action.hash_basis)))
        parts.append(u32(Action.RECIRC, action.then.recirc_id))

    def _other(self, action: dp.DpAction) -> Iterator[bytes]:
        match action:
            case dp.CheckPktLen(length, longer, other):
                ways = (uapi.CHECK_PKT_LEN_ATTR_IF_GREATER, longer), (uapi.CHECK_PKT_LEN_ATTR_IF_LESS_EQUAL, other)
                inside = b"".join(attribute(kind, u32(Action.RECIRC, point.recirc_id)) for kind, point in ways)
                yield attribute(
                    Action.CHECK_PKT_LEN, attribute(uapi.CHECK_PKT_LEN_ATTR_PKT_LEN, struct.pack("=H", length)) + inside
                )
            case dp.Meter(meter):
                yield u32(Action.METER, self.kernel.meter_id(meter))
            case dp.Controller(meter=MeterState() as meter):
                yield attribute(
                    Action.CLONE, u32(Action.METER, self.kernel.meter_id(meter)) + _userspace(self.pid, action.userdata)
                )
            case dp.Sample(probability, _, userdata):
                inside = attribute(uapi.SAMPLE_ATTR_ACTIONS, _userspace(self.kernel.sample_pid, userdata))
                yield attribute(
                    Action.SAMPLE, u32(uapi.SAMPLE_ATTR_PROBABILITY, int(probability * 0xFFFFFFFF)) + inside
                )
            case dp.Controller() | dp.SlowPath() | dp.Snoop():
                yield _userspace(self.kernel.bfd_pid if isinstance(action, dp.SlowPath) else self.pid, action.userdata)

    def _set(self, action: dp.SetFields, parts: list[bytes]) -> None:
        """Append the changes of fields to the encoded actions in `parts`."""
        flow = self.flow
        tag = self.flow[slot.VLAN_TCI]
        encoded, sets_ports, others = _set_masked(action.slots, flow[slot.ETH_TYPE], flow[slot.NW_PROTO])
        for at, keep, value in others:
            if at != slot.VLAN_TCI and flow[at] & ~keep != value:
                raise Unsupported
        if len(self.tag_types) > 1 and self._is_hidden_by_tags(action):
            self._without_tags(encoded, parts)
        elif encoded:
            parts.append(encoded)
        for at, keep, value in action.slots:
            flow[at] = flow[at] & keep | value
        if sets_ports:
            self.needs[slot.NW_PROTO] = -1
        if tag != flow[slot.VLAN_TCI]:
            self._change_tag(tag, flow[slot.VLAN_TCI], parts)

    def _is_hidden_by_tags(self, action: dp.SetFields) -> bool:
        """Whether the kernel would fail to change these fields behind two VLAN tags."""
        written = {at for at, _, _ in action.slots}
        return slot.MPLS_LSE in written or (self._has_stacked_tags and not written <= _BEFORE_PAYLOAD)

    def _change_tag(self, old: int, new: int, parts: list[bytes]) -> None:
        """Add, remove or change the outer VLAN tag. The kernel can change a tag only by replacing it."""
        tag_type = self._pop_tag(parts) if old else ETH_VLAN
        if new:
            self._push_tag(tag_type, new, parts)
        if old and new:
            # The new tag repeats the unchanged bits of the old one.
            self.needs[slot.VLAN_TCI] = -1

    def _push_tag(self, tag_type: int, tag: int, parts: list[bytes]) -> None:
        self._has_stacked_tags |= bool(self.tag_types)
        self.tag_types = (tag_type, *self.tag_types)
        parts.append(_PUSH_VLAN + (tag_type << 16 | tag | slot.VLAN_PRESENT).to_bytes(4, "big"))

    def _pop_tag(self, parts: list[bytes]) -> int:
        """Remove the outer tag, or take back the action that has just pushed it. Returns its Ethernet type."""
        if parts and parts[-1].startswith(_PUSH_VLAN):
            parts.pop()
        else:
            parts.append(_POP_VLAN)
        tag_type = self.tag_types[0]
        self.tag_types = self.tag_types[1:]
        return tag_type

    def _without_tags(self, encoded: bytes, parts: list[bytes]) -> None:
        """Append actions that need an untagged frame, and remove the VLAN tags for their duration."""
        tags = [self.flow[at] for at in TAGS if self.flow[at]]
        if len(tags) != len(self.tag_types):
            raise Unsupported
        for at in TAGS:
            self.needs[at] = -1
        removed = [(self._pop_tag(parts), tag) for tag in tags]
        parts.append(encoded)
        for tag_type, tag in reversed(removed):
            self._push_tag(tag_type, tag, parts)

    def _reshape(self, action: dp.Reshape, parts: list[bytes]) -> None:
        """Append the push or pop of a VLAN tag or an MPLS label. The kernel refuses the latter for a tagged frame."""
        old_type = self.flow[slot.ETH_TYPE]
        for at, value in reshaped(self.flow, action).items():
            self.flow[at] = value
        label = struct.pack(">IH2x", self.flow[slot.MPLS_LSE], action.eth_type)

        if action.shape is dp.Shape.PUSH_VLAN:
            self._push_tag(action.eth_type, 0, parts)
        elif action.shape is dp.Shape.POP_VLAN:
            self._pop_tag(parts)
        elif action.shape is dp.Shape.PUSH_MPLS and old_type in _BEHIND_MPLS:
            self._without_tags(attribute(Action.PUSH_MPLS, label), parts)
        elif action.shape is dp.Shape.POP_MPLS:
            self._without_tags(attribute(Action.POP_MPLS, action.eth_type.to_bytes(2)), parts)
        elif action.shape is dp.Shape.ADD_MPLS and not self.tag_types:
            parts.append(attribute(Action.ADD_MPLS, label) + attribute(Action.PUSH_ETH, bytes(12)))
        elif action.shape is dp.Shape.STRIP_MPLS and not self.tag_types:
            parts.append(_STRIP_MPLS)
        else:
            raise Unsupported

    def _output(self, action: dp.Output | dp.TunnelOutput) -> bytes:
        encoded = b""
        if (priority := priority_of(action.queue) if action.queue else 0) != self.priority:
            self.priority = priority
            encoded += attribute(Action.SET, u32(Key.PRIORITY, priority))
        if type(action) is dp.TunnelOutput:
            is_ip = self.flow[slot.ETH_TYPE] in _NETWORK
            encoded += _tunnel(
                action,
                action.port.tunnel,
                self.flow[slot.NW_TOS] if is_ip else 0,
                self.flow[slot.NW_TTL] if is_ip else 0,
            )
        if number := self.kernel.port_number(action.port):
            encoded += u32(Action.TRUNC, max(action.max_len, 14)) if action.max_len else b""
            encoded += u32(Action.OUTPUT, number)
        return encoded

    def _ct(self, action: dp.Ct) -> bytes:
        eth_type = self.flow[slot.ETH_TYPE]
        if eth_type not in _NETWORK:
            raise Unsupported
        arguments = BytesWriter()
        write_header(arguments, CtAttr.ZONE, 2)
        write_u16(arguments, action.zone)
        write_u16(arguments, 0)
        if action.commit:
            arguments.write(_FORCE_COMMIT if action.force else _COMMIT)
            policy = self.kernel.timeout_policy(action.zone, self.flow)
            if policy is not None:
                self.needs[slot.NW_PROTO] = -1
            if policy:
                arguments.write(attribute(CtAttr.TIMEOUT, policy + b"\0"))
        address_size = 4 if eth_type == ETH_IPV4 else 16
        arguments.write(_ct_changes(action.mark, action.label, action.helper, action.nat, address_size))

        encoded = attribute(Action.CT, arguments.getvalue())
        if action.then is not None:
            encoded += u32(Action.RECIRC, action.then.recirc_id)
        return encoded


def tag_types_of(frame: bytes) -> tuple[int, ...]:
    """The Ethernet types of the VLAN tags that the kernel parses in a frame, outermost first."""
    outer = int.from_bytes(frame[12:14])
    if outer not in VLAN_TYPES:
        return ()
    inner = int.from_bytes(frame[16:18])
    return (outer, inner) if inner in VLAN_TYPES else (outer,)


@clearable_cache(4096)
def _tunnel(action: dp.TunnelOutput, config: TunnelConfig | None, inner_tos: int, inner_ttl: int) -> bytes:
    """The action that sets the outer headers."""
    assert config is not None
    size, source, target = (
        (4, Tunnel.IPV4_SRC, Tunnel.IPV4_DST) if action.family == 4 else (16, Tunnel.IPV6_SRC, Tunnel.IPV6_DST)
    )
    tos, ttl = outer_of(config, inner_tos, inner_ttl)
    parts: list[tuple[int, bytes]] = [(target, action.remote.to_bytes(size, "big")), (Tunnel.TTL, bytes((ttl,)))]
    if config.gre.keyed or action.port.kind not in (Kind.GRE, Kind.IP6GRE):
        parts.append((Tunnel.ID, action.key.to_bytes(8, "big")))
    if action.local:
        parts.append((source, action.local.to_bytes(size, "big")))
    if tos:
        parts.append((Tunnel.TOS, bytes((tos,))))
    flags = (
        (Tunnel.DONT_FRAGMENT, not config.may_fragment),
        (Tunnel.CSUM, config.has_checksum(action.family)),
        (Tunnel.OAM, action.oam),
    )
    parts += [(kind, b"") for kind, is_set in flags if is_set]
    if config.port:
        parts.append((Tunnel.TP_DST, config.port.to_bytes(2, "big")))
    if action.options:
        parts.append((Tunnel.GENEVE_OPTS, encode_geneve(0, action.options, b"")[8:]))
    return attribute(Action.SET, attribute(Key.TUNNEL, b"".join([attribute(kind, data) for kind, data in parts])))


@clearable_cache(4096)
def _set_masked(slots: _Slots, eth_type: int, protocol: int) -> tuple[bytes, bool, _Slots]:
    """Encode field changes.

    Returns the encoded actions, whether they set an L4 port, and the changes for which the module has no action.
    """
    left = {at: (keep, value) for at, keep, value in slots}
    kinds = [Key.SKB_MARK, Key.ETHERNET]
    encoded = b""
    sets_ports = False
    if eth_type in _NETWORK:
        kinds += filter(None, (_NETWORK[eth_type], _TRANSPORT.get(protocol)))
    for kind in kinds:
        layout = LAYOUTS[kind]
        if fields := {at: left.pop(at) for at, _, _ in layout.fields if at in left and at not in _READ_ONLY}:
            sets_ports |= kind in _TRANSPORT.values()
            values = {at: value for at, (_, value) in fields.items()}
            masks = {at: ~keep for at, (keep, _) in fields.items()}
            encoded += attribute(Action.SET_MASKED, attribute(kind, layout.pack(values) + layout.pack(masks)))
    if eth_type in MPLS_TYPES and slot.MPLS_LSE in left:
        keep, value = left.pop(slot.MPLS_LSE)
        encoded += attribute(Action.SET_MASKED, attribute(Key.MPLS, struct.pack(">II", value, ~keep & 0xFFFFFFFF)))
    return encoded, sets_ports, tuple((at, *change) for at, change in left.items())


@clearable_cache(4096)
def _ct_changes(mark: _Masked, label: _Masked, helper: str, nat: dp.Nat | None, address_size: int) -> bytes:
    encoded = b""
    for kind, key, at, given in (
        (CtAttr.MARK, Key.CT_MARK, slot.CT_MARK, mark),
        (CtAttr.LABELS, Key.CT_LABELS, slot.CT_LABEL, label),
    ):
        if given is not None and given[1]:
            encoded += attribute(kind, b"".join(LAYOUTS[key].pack({at: part}) for part in given))
    if helper:
        encoded += attribute(CtAttr.HELPER, helper.encode() + b"\0")
    return encoded if nat is None else encoded + attribute(CtAttr.NAT, b"".join(_nat(nat, address_size)))


def _nat(nat: dp.Nat, size: int) -> Iterator[bytes]:
    if nat.last >> 8 * size:
        raise Unsupported
    optional = (
        (NatAttr.SRC if nat.kind == "src" else NatAttr.DST, b"", nat.kind),
        (NatAttr.IP_MIN, nat.first.to_bytes(size, "big"), nat.first),
        (NatAttr.IP_MAX, nat.last.to_bytes(size, "big"), nat.last > nat.first),
        (NatAttr.PROTO_MIN, struct.pack("=H", nat.first_port), nat.first_port),
        (NatAttr.PROTO_MAX, struct.pack("=H", nat.last_port), nat.last_port > nat.first_port),
        (NatAttr.PERSISTENT, b"", nat.persistent),
        (NatAttr.PROTO_HASH, b"", nat.hashed),
        (NatAttr.PROTO_RANDOM, b"", nat.random),
    )
    return (attribute(kind, data) for kind, data, is_there in optional if is_there)


def _userspace(pid: int, userdata: int) -> bytes:
    return attribute(Action.USERSPACE, u32(uapi.USERSPACE_ATTR_PID, pid) + u32(uapi.USERSPACE_ATTR_USERDATA, userdata))
