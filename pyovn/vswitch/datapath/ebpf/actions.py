"""Encodes datapath actions for the eBPF program."""

from __future__ import annotations

from array import array
from collections.abc import Mapping, Sequence
from struct import Struct
from typing import NamedTuple, TypeAlias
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

_CHANGE = Struct("=3q")
_LINK_SLOTS = frozenset((slot.PKT_MARK, slot.ETH_SRC, slot.ETH_DST, slot.VLAN_TCI))
_IP_SLOTS = _LINK_SLOTS | {slot.NW_TOS, slot.NW_TTL, slot.TP_SRC, slot.TP_DST}
_WRITABLE = {
    ETH_IPV4: _IP_SLOTS | {slot.NW_SRC, slot.NW_DST},
    ETH_IPV6: _IP_SLOTS | {slot.IPV6_SRC, slot.IPV6_DST, slot.IPV6_LABEL},
}
_TAG_TYPE = keys.field("headers.outer_tag.tpid")
_NAT_KINDS = {"": nat.AS_COMMITTED, "src": nat.SNAT, "dst": nat.DNAT}
_Masked: TypeAlias = tuple[int, int] | None
_Subject: TypeAlias = dp.Output | dp.TunnelOutput | MeterState


class UnsupportedError(Exception):
    """The eBPF program does not support the action."""


class Step(NamedTuple):
    """An action in the encoding of the eBPF program."""

    kind: Kind
    number: int
    other: Steps | int
    arguments: bytes
    subject: _Subject | None
    """The original output action, in case ovs-vswitchd has to send the packet itself, or the meter of a
    meter action.
    """


Steps: TypeAlias = tuple[Step, ...]


def _before(
    kind: Kind,
    rest: Steps,
    number: int = 0,
    other: Steps | int = 0,
    arguments: bytes = b"",
    *,
    subject: _Subject | None = None,
) -> Steps:
    """Prepend a step to the steps in `rest`."""
    return Step(kind, number, other, arguments, subject), *rest


def encode(actions: Sequence[DpAction], eth_type: int, ports: Mapping[str, int]) -> Steps:
    """Encode actions for packets of one Ethernet type. `ports` maps names to datapath port numbers.

    Raises `UnsupportedError` for an action that the eBPF program lacks.
    """
    rest: Steps = ()
    for action in reversed(actions):
        if type(action) is dp.Ct:
            after = rest if action.then is None else _on_copy(_before(Kind.RECIRC, (), action.then.recirc_id), rest)
            rest = _before(
                Kind.CT,
                after,
                0,
                0,
                _ct(action.zone, action.commit, action.force, (action.mark, action.label), action.nat),
            )
        elif type(action) is dp.SetFields:
            rest = _set(action.slots, eth_type) + rest
        elif type(action) is dp.CtClear:
            rest = rest and _before(Kind.CT_CLEAR, rest)
        elif type(action) is dp.Clone:
            rest = _on_copy(encode(action.actions, eth_type, ports), rest)
        else:
            rest = _encode(action, rest, eth_type, ports)
    return rest


def _on_copy(steps: Steps, rest: Steps) -> Steps:
    return _before(Kind.CLONE, rest, other=steps) if steps and rest else steps or rest


def _encode(action: DpAction, rest: Steps, eth_type: int, ports: Mapping[str, int]) -> Steps:
    match action:
        case dp.Output(port, 0, queue):
            return _before(Kind.OUTPUT, rest, ports.get(port.name, 0), priority_of(queue), subject=action)
        case dp.TunnelOutput(max_len=0):
            number = ports.get(datapath_name(action.port), 0)
            return _before(
                Kind.TUNNEL,
                rest,
                number,
                priority_of(action.queue),
                _encap_bytes(action, action.port.tunnel),
                subject=action,
            )
        case dp.Recirc(point, basis, chosen):
            step = (*(() if chosen is None else _choice(chosen, eth_type)), *_before(Kind.RECIRC, (), point.recirc_id))
            return _on_copy(step if basis is None else _before(Kind.HASH, step, basis), rest)
        case dp.CheckPktLen(length, longer, other):
            ways = [_before(Kind.RECIRC, (), each.recirc_id) for each in (other, longer)]
            return _on_copy(_before(Kind.CHECK_PKT_LEN, ways[0], length, ways[1]), rest)
        case dp.Reshape(Shape.PUSH_VLAN, tpid):
            return _before(Kind.PUSH_VLAN, rest, (tpid or ETH_VLAN) << 16)
        case dp.Reshape(Shape.POP_VLAN):
            return _before(Kind.POP_VLAN, rest)
        case dp.Meter(meter) if len(meter.drop_buckets) <= MAX_BANDS:
            return _before(Kind.METER, rest, subject=meter)
        case dp.Controller(meter=MeterState() as meter, userdata=userdata) if len(meter.drop_buckets) <= MAX_BANDS:
            return _before(
                Kind.METER, _before(Kind.USERSPACE, rest, userdata, subject=meter), other=True, subject=meter
            )
        case dp.Sample(probability, _, userdata):
            return _before(Kind.USERSPACE, rest, userdata, int((1 - probability) * 0xFFFFFFFF))
        case (
            dp.Controller(meter=None, userdata=userdata) | dp.SlowPath(userdata=userdata) | dp.Snoop(userdata=userdata)
        ):
            return _before(Kind.PROTOCOL if isinstance(action, dp.SlowPath) else Kind.USERSPACE, rest, userdata)
    raise UnsupportedError


@clearable_cache(4096)
def _set(slots: tuple[tuple[int, int, int], ...], eth_type: int) -> Steps:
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
    rest: Steps = ()
    for at in range(0, len(changes), CHANGES):
        some = changes[at : at + CHANGES]
        rest = _before(Kind.SET, rest, len(some), arguments=b"".join(some))
    return rest


def _choice(wanted: dp.Choice, eth_type: int) -> Steps:
    fields = keys.fields_for(eth_type)
    hashed = choice.Fields(crc32(f"({wanted.seed}, [".encode()))
    for location, at in zip(hashed.at, wanted.slots):
        location.offset, location.size = fields[at].start, fields[at].end - fields[at].start
    steps = _before(Kind.HASH_FIELDS, (), len(wanted.slots), arguments=bytes(hashed))
    for at in range(0, len(wanted.bucket_ids), choice.BUCKETS_A_STEP):
        some = wanted.bucket_ids[at : at + choice.BUCKETS_A_STEP]
        steps += _before(Kind.DRAW, (), len(some), arguments=array("I", some).tobytes())
    return steps


def address(number: int) -> Address:
    """Convert an IPv4 or IPv6 address from an integer to the eBPF program's `Address`."""
    return Address.from_buffer_copy(number.to_bytes(16))


@clearable_cache(4096)
def _ct(zone: int, commit: bool, force: bool, marks: tuple[_Masked, _Masked], wanted: dp.Nat | None) -> bytes:
    """The arguments of a `ct` step. `marks` are its mark and its label."""
    ct = conntrack.Ct(zone, commit, commit and force)
    if commit:
        ct.mark, ct.mark_mask = marks[0] or (0, 0)
        ct.label, ct.label_mask = [Label.from_buffer_copy(each.to_bytes(16)) for each in marks[1] or (0, 0)]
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
