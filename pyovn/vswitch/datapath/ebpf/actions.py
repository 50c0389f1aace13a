"""Encodes datapath actions for the eBPF program."""

from __future__ import annotations

from array import array
from collections.abc import Mapping, Sequence
from struct import Struct
from typing import Any, Final, final
from zlib import crc32

from pyovn.core.caches import clearable_cache
from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV4, ETH_IPV6, ETH_VLAN
from pyovn.vswitch.datapath import actions as dp
from pyovn.vswitch.datapath.actions import DpAction, Shape
from pyovn.vswitch.datapath.ebpf import keys
from pyovn.vswitch.datapath.ebpf.program import choice, conntrack, nat
from pyovn.vswitch.datapath.ebpf.program.actions import CHANGES, Kind
from pyovn.vswitch.datapath.ebpf.program.encap import Encap, Header
from pyovn.vswitch.datapath.ebpf.program.key import Address, Label, Tuple
from pyovn.vswitch.datapath.ebpf.program.meter import MAX_BANDS
from pyovn.vswitch.host.shaping import priority_of
from pyovn.vswitch.model.dp_ports import datapath_name
from pyovn.vswitch.model.meters import MeterState
from pyovn.vswitch.model.port import TunnelConfig
from pyovn.vswitch.tunnel.encap import header_of

_SET: Final = int(Kind.SET)
_RECIRC: Final = int(Kind.RECIRC)
_CT: Final = int(Kind.CT)
_CT_CLEAR: Final = int(Kind.CT_CLEAR)
_OUTPUT: Final = int(Kind.OUTPUT)
_TUNNEL: Final = int(Kind.TUNNEL)
_CLONE: Final = int(Kind.CLONE)
"""The most common kinds as plain numbers, which compiled code need not look up."""

_CHANGE = Struct("=3q")
_LINK_SLOTS = frozenset((slot.PKT_MARK, slot.ETH_SRC, slot.ETH_DST, slot.VLAN_TCI))
_IP_SLOTS = _LINK_SLOTS | {slot.NW_TOS, slot.NW_TTL, slot.TP_SRC, slot.TP_DST}
_WRITABLE = {
    ETH_IPV4: _IP_SLOTS | {slot.NW_SRC, slot.NW_DST},
    ETH_IPV6: _IP_SLOTS | {slot.IPV6_SRC, slot.IPV6_DST, slot.IPV6_LABEL},
}
_TAG_TYPE = keys.field("headers.outer_tag.tpid")
_NAT_KINDS = {"": nat.AS_COMMITTED, "src": nat.SNAT, "dst": nat.DNAT}
type _Masked = tuple[int, int] | None
type _Subject = dp.Output | dp.TunnelOutput | MeterState


class UnsupportedError(Exception):
    """The eBPF program does not support the action."""


@final
class Step:
    """An action in the encoding of the eBPF program (`program.actions.Action`), with the actions that follow it."""

    def __init__(self, kind: int, rest: Step | None, number: int = 0, arguments: bytes = b"") -> None:
        self.kind = kind
        self.rest = rest
        self.number = number
        self.arguments = arguments
        self.other = 0
        self.branch: Step | None = None
        """The steps whose first slot takes the place of `other`, for a clone or a check of the packet's length."""
        self.subject: _Subject | None = None
        """The original output action, in case ovs-vswitchd has to send the packet itself, or the meter of a meter
        action.
        """


def in_order(first: Step | None) -> list[Step]:
    """A step and those that follow it, without their branches."""
    steps = []
    step = first
    while step is not None:
        steps.append(step)
        step = step.rest
    return steps


def encode(actions: Sequence[DpAction], eth_type: int, ports: Mapping[str, int]) -> Step | None:
    """Encode actions for packets of one Ethernet type, and return the first step, if there is any.

    `ports` maps names to datapath port numbers. Raises `UnsupportedError` for an action that the eBPF program lacks.
    """
    rest: Step | None = None
    for position in range(len(actions) - 1, -1, -1):
        action = actions[position]
        if type(action) is dp.Ct:
            if action.then is not None:
                rest = _on_copy(Step(_RECIRC, None, action.then.recirc_id), rest)
            arguments = _ct(action.zone, action.commit, action.force, (action.mark, action.label), action.nat)
            rest = Step(_CT, rest, 0, arguments)
        elif type(action) is dp.SetFields:
            for count, changes in _set(action.slots, eth_type):
                rest = Step(_SET, rest, count, changes)
        elif type(action) is dp.Output or type(action) is dp.TunnelOutput:
            rest = _output(action, rest, ports)
        elif type(action) is dp.CtClear:
            rest = None if rest is None else Step(_CT_CLEAR, rest)
        elif type(action) is dp.Clone:
            rest = _on_copy(encode(action.actions, eth_type, ports), rest)
        elif type(action) is dp.Recirc:
            rest = _on_copy(_recirc(action, eth_type), rest)
        else:
            rest = _rare(action, rest)
    return rest


def _on_copy(steps: Step | None, rest: Step | None) -> Step | None:
    """Run `steps` on a copy of the packet, unless nothing follows them."""
    if steps is None or rest is None:
        return steps or rest
    clone = Step(_CLONE, rest)
    clone.branch = steps
    return clone


def _output(action: dp.Output | dp.TunnelOutput, rest: Step | None, ports: Mapping[str, int]) -> Step:
    if action.max_len:
        raise UnsupportedError
    if isinstance(action, dp.Output):
        step = Step(_OUTPUT, rest, ports.get(action.port.name, 0))
    else:
        number = ports.get(datapath_name(action.port), 0)
        step = Step(_TUNNEL, rest, number, _encap_bytes(action, action.port.tunnel))
    if action.queue:
        step.other = priority_of(action.queue)
    step.subject = action
    return step


def _recirc(action: dp.Recirc, eth_type: int) -> Step:
    step = Step(_RECIRC, None, action.then.recirc_id)
    if action.choice is not None:
        for kind, count, arguments in reversed(_choice(action.choice, eth_type)):
            step = Step(kind, step, count, arguments)
    if action.hash_basis is not None:
        step = Step(Kind.HASH, step, action.hash_basis)
    return step


def _rare(action: DpAction, rest: Step | None) -> Step | None:
    if isinstance(action, dp.CheckPktLen):
        check = Step(Kind.CHECK_PKT_LEN, Step(_RECIRC, None, action.other.recirc_id), action.length)
        check.branch = Step(_RECIRC, None, action.longer.recirc_id)
        return _on_copy(check, rest)
    if isinstance(action, dp.Reshape):
        return _reshape(action, rest)
    if isinstance(action, dp.Meter):
        return _meter(action.meter, rest)
    if isinstance(action, dp.SlowPath):
        return Step(Kind.PROTOCOL, rest, action.userdata)
    if not isinstance(action, (dp.Controller, dp.Sample, dp.Snoop)):
        raise UnsupportedError

    upcall = Step(Kind.USERSPACE, rest, action.userdata)
    if isinstance(action, dp.Sample):
        upcall.other = int((1 - action.probability) * 0xFFFFFFFF)
    elif isinstance(action, dp.Controller) and action.meter is not None:
        upcall.subject = action.meter
        guard = _meter(action.meter, upcall)
        # A packet that exceeds this meter only skips the upcall.
        guard.other = 1
        return guard
    return upcall


def _reshape(action: dp.Reshape, rest: Step | None) -> Step:
    if action.shape is Shape.PUSH_VLAN:
        return Step(Kind.PUSH_VLAN, rest, (action.eth_type or ETH_VLAN) << 16)
    if action.shape is Shape.POP_VLAN:
        return Step(Kind.POP_VLAN, rest)
    raise UnsupportedError


def _meter(meter: MeterState, rest: Step | None) -> Step:
    if len(meter.drop_buckets) > MAX_BANDS:
        raise UnsupportedError
    step = Step(Kind.METER, rest)
    step.subject = meter
    return step


@clearable_cache(4096)
def _set(slots: tuple[tuple[int, int, int], ...], eth_type: int) -> list[tuple[int, bytes]]:
    """The number of changes and the arguments of each step that writes these fields."""
    fields = keys.fields_for(eth_type)
    written = 0
    values = 0
    for at, keep, value in slots:
        if at not in _WRITABLE.get(eth_type, _LINK_SLOTS):
            raise UnsupportedError
        shift = fields[at].shift
        ones = fields[at].ones
        written |= (~keep & ones) << shift
        values = values & ~((~keep & ones) << shift) | value << shift
    if dp.SetFields(slots).removes_tag():
        written |= _TAG_TYPE.bits
    words = enumerate(zip(keys.words_of(written | values), keys.words_of(values)))
    changes = [_CHANGE.pack(word, ~bits, value) for word, (bits, value) in words if bits]
    groups = [changes[at : at + CHANGES] for at in range(0, len(changes), CHANGES)]
    return [(len(group), b"".join(group)) for group in groups]


@clearable_cache(256)
def _choice(wanted: dp.Choice, eth_type: int) -> list[tuple[int, int, bytes]]:
    """The kind, the number and the arguments of each step that chooses a bucket."""
    fields = keys.fields_for(eth_type)
    hashed: Any = choice.Fields(crc32(f"({wanted.seed}, [".encode()))
    for location, at in zip(hashed.at, wanted.slots):
        location.offset = fields[at].start
        location.size = fields[at].end - fields[at].start
    steps = [(int(Kind.HASH_FIELDS), len(wanted.slots), bytes(hashed))]
    for at in range(0, len(wanted.bucket_ids), choice.BUCKETS_A_STEP):
        some = wanted.bucket_ids[at : at + choice.BUCKETS_A_STEP]
        steps.append((int(Kind.DRAW), len(some), array("I", some).tobytes()))
    return steps


def address(number: int) -> Address:
    """Convert an IPv4 or IPv6 address from an integer to the eBPF program's `Address`."""
    return Address.from_buffer_copy(number.to_bytes(16))


@clearable_cache(4096)
def _ct(zone: int, commit: bool, force: bool, marks: tuple[_Masked, _Masked], wanted: dp.Nat | None) -> bytes:
    """The arguments of a `ct` step. `marks` are its mark and its label."""
    mark, label = marks
    ct = conntrack.Ct(zone, commit, commit and force)
    if commit:
        ct.mark, ct.mark_mask = mark or (0, 0)
        ct.label, ct.label_mask = [Label.from_buffer_copy(each.to_bytes(16)) for each in label or (0, 0)]
    if wanted is not None:
        # Clamp the range so that only the low 32 bits of its addresses vary.
        addresses = (
            min(max(wanted.first, wanted.last), wanted.first | 0xFFFFFFFF) - wanted.first + 1 if wanted.first else 0
        )
        ports = wanted.first_port, max(wanted.first_port, wanted.last_port)
        ct.nat = nat.Nat(
            address(wanted.first), min(addresses, 0xFFFFFFFF), *ports, _NAT_KINDS[wanted.kind], wanted.random
        )
    return bytes(ct)


def path_key(action: dp.TunnelOutput) -> Tuple | None:
    """The tunnel's key in the route map `PATHS`.

    None if the eBPF program cannot encapsulate for this tunnel, so that ovs-vswitchd must.
    """
    config = action.port.tunnel
    if config is None or not config.port or len(header_of(action)) > len(bytes(Header())):
        return None
    return Tuple(address(action.local), address(action.remote), 0, config.port, 0, action.family)


@clearable_cache(4096)
def _encap_bytes(action: dp.TunnelOutput, config: TunnelConfig | None) -> bytes:
    ends = path_key(action)
    if ends is None or config is None:
        return bytes(Encap())
    header = header_of(action)
    padded = Header.from_buffer_copy(header.ljust(len(bytes(Header())), b"\0"))
    has_checksum = config.has_checksum(action.family)
    # The eBPF program cannot compute a UDP checksum. Over IPv6, a zero checksum must be configured explicitly (RFC
    # 8926, 3.3), so ovs-vswitchd sends the IPv6 datagrams that need a checksum.
    flags = config.may_fragment, config.tos is None, has_checksum, config.ipsec or (has_checksum and action.family == 6)
    return bytes(Encap(ends, padded, len(header) - 8, config.tos or 0, config.ttl or 0, *flags))
