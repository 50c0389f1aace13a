"""Explains a packet's path in the format of `ofproto/trace`: each lookup with the flow that it hits, and each action.

A trace has no side effects. Connections are assumed to be new, unless the caller says otherwise.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from pyovn.openflow import ports
from pyovn.openflow.match import Match
from pyovn.openflow.text.match_text import format_flow, format_match
from pyovn.openflow.text.value_text import CT_STATES, masked_flags
from pyovn.packet import slot
from pyovn.packet.address import format_ipv4, format_ipv6
from pyovn.packet.flow import ETH_IPV4, ETH_IPV6, TAGS, PacketFields
from pyovn.vswitch.conntrack import table as ct
from pyovn.vswitch.datapath.actions import CheckPktLen, Clone, Ct, DpAction, Output, Recirc, Reshape, SetFields
from pyovn.vswitch.datapath.dp_hash import dp_hash
from pyovn.vswitch.datapath.megaflow import Megaflow
from pyovn.vswitch.datapath.recirc import RecircPoint
from pyovn.vswitch.model.bits import terms_of
from pyovn.vswitch.model.frozen_state import FROM_THE_START, FrozenState, thaw
from pyovn.vswitch.model.ofproto import Ofproto
from pyovn.vswitch.text.datapath_actions import Words, datapath_actions
from pyovn.vswitch.text.flow_keys import TUNNEL_KEY
from pyovn.vswitch.text.trace_lines import trace_lines
from pyovn.vswitch.tunnel.encap import ECN, take_congestion
from pyovn.vswitch.xlate.context import Remark, Xlate, caution
from pyovn.vswitch.xlate.tags import reshaped
from pyovn.vswitch.xlate.translate import translate

MAX_RECIRC_DEPTH = 32
RULE = "=" * 79
SLOW_PATH = "This flow is handled by the userspace slow path because it:"


class Round(NamedTuple):
    """One pass through the pipeline, up to recirculation: the fields at its start and end, and its translation."""

    title: str
    state: FrozenState
    start: PacketFields
    xlate: Xlate
    megaflow: Megaflow


def explain(
    ofproto: Ofproto, state: FrozenState, flow: PacketFields, ct_next: Sequence[int] = (), *, names: bool = False
) -> str:
    """The trace of a packet that enters in this state.

    `ct_next` has the `ct_state` for each pass through conntrack. With `names`, ports are printed by name.
    """
    return "".join(
        f"{line}\n" for each in passes(ofproto, state, flow, ct_next) for line in _lines(each, Words(ofproto, names))
    )


def passes(ofproto: Ofproto, state: FrozenState, flow: PacketFields, ct_next: Sequence[int] = ()) -> Iterator[Round]:
    """The passes through the pipeline, in order."""
    states = iter(ct_next)
    waiting: list[tuple[str, FrozenState, PacketFields]] = [("", state, flow)]
    for _ in range(MAX_RECIRC_DEPTH):
        if not waiting:
            return
        title, here, packet = waiting.pop(0)
        if here.bridge not in ofproto.bridges:
            continue
        start = packet.copy()
        thaw(start, here)
        megaflow, xlate = _translate(ofproto, here, packet)
        start[slot.RECIRC_ID] = xlate.flow[slot.RECIRC_ID] = packet[slot.RECIRC_ID]
        yield Round(title, here, start, xlate, megaflow)
        waiting += later_passes(megaflow.actions, packet.copy(), states)


def _translate(ofproto: Ofproto, state: FrozenState, flow: PacketFields) -> tuple[Megaflow, Xlate]:
    """Translate one pass, after the tunnel port has copied the outer header's congestion mark or dropped the packet."""
    marked = flow.copy()
    if state.todo is FROM_THE_START and not take_congestion(marked, flow[slot.TUN_TOS]):
        megaflow, xlate = translate(ofproto, RecircPoint(state._replace(todo=()), 0), flow, explain=True)
        caution(xlate, "the tunnel reports congestion, but the packet is not ECN capable, dropping")
        return megaflow, xlate
    megaflow, xlate = translate(ofproto, RecircPoint(state, 0), marked, explain=True)
    if marked != flow:
        megaflow.actions = (SetFields(((slot.NW_TOS, ~ECN, marked[slot.NW_TOS] & ECN),)), *megaflow.actions)
    return megaflow, xlate


def later_passes(
    actions: Sequence[DpAction], flow: PacketFields, states: Iterator[int]
) -> Iterator[tuple[str, FrozenState, PacketFields]]:
    """Yield the title, state and packet fields of each later pass that a megaflow's actions lead to."""
    for op in actions:
        if isinstance(op, SetFields):
            op.apply(flow)
        elif isinstance(op, Clone):
            yield from later_passes(op.actions, flow.copy(), states)
        elif isinstance(op, Ct) and op.then is not None:
            yield _tracked(op, op.then, flow, next(states, None))
        elif isinstance(op, Recirc) and op.hash_basis is not None:
            yield _hashed(op.then, op.hash_basis, flow)
        elif isinstance(op, CheckPktLen):
            for point, comparison in ((op.other, "not larger"), (op.longer, "larger")):
                title = f"recirc({point.recirc_id:#x}) - resume check_pkt_larger: {comparison} than {op.length} bytes"
                yield title, point.state, _at(point, flow)
        elif isinstance(op, Reshape):
            for at, value in reshaped(flow, op).items():
                flow[at] = value


def _tracked(op: Ct, then: RecircPoint, flow: PacketFields, given: int | None) -> tuple[str, FrozenState, PacketFields]:
    """The packet as it leaves connection tracking, with the first address and port of a NAT range."""
    flow = _at(then, flow)
    flow[slot.CT_STATE] = ct.TRACKED | (ct.NEW if given is None else given)
    flow[slot.CT_ZONE] = op.zone
    flow[slot.CT_MARK], flow[slot.CT_LABEL] = op.mark[0] if op.mark else 0, op.label[0] if op.label else 0
    state_text = f"ct_state={masked_flags(flow[slot.CT_STATE], 0xFF, CT_STATES, 0xFF)}"
    title = f"recirc({then.recirc_id:#x}) - resume conntrack with "
    title += "default ct_state=trk|new (use --ct-next to customize)" if given is None else state_text
    if op.nat is not None and op.nat.first:
        before = _ends(flow)
        side = op.nat.kind == "dst"
        flow[(slot.NW_SRC if flow[slot.ETH_TYPE] == ETH_IPV4 else slot.IPV6_SRC) + side] = op.nat.first
        flow[slot.TP_SRC + side] = op.nat.first_port or flow[slot.TP_SRC + side]
        title += (
            f"\nReplacing src/dst IP/ports to simulate NAT:\n Initial flow: {before}\n Modified flow: {_ends(flow)}"
        )
    return title, then.state, flow


def _hashed(then: RecircPoint, basis: int, flow: PacketFields) -> tuple[str, FrozenState, PacketFields]:
    flow = _at(then, flow)
    flow[slot.DP_HASH] = dp_hash(flow, basis)
    title = (
        f"recirc({then.recirc_id:#x}) - resume with dp_hash={flow[slot.DP_HASH]:#x} (the kernel's datapaths "
        "compute another)"
    )
    return title, then.state, flow


def _ends(flow: PacketFields) -> str:
    if flow[slot.ETH_TYPE] == ETH_IPV4:
        source = f"nw_src={format_ipv4(flow[slot.NW_SRC])}"
        target = f"nw_dst={format_ipv4(flow[slot.NW_DST])}"
    else:
        source = f"ipv6_src=[{format_ipv6(flow[slot.IPV6_SRC])}]"
        target = f"ipv6_dst=[{format_ipv6(flow[slot.IPV6_DST])}]"
    return f"{source},tp_src={flow[slot.TP_SRC]},{target},tp_dst={flow[slot.TP_DST]}"


def _at(point: RecircPoint, flow: PacketFields) -> PacketFields:
    """A packet's fields at a recirculation point."""
    flow = flow.copy()
    flow[slot.RECIRC_ID] = point.recirc_id
    return flow


def parse_ct_state(text: str) -> int:
    """Parse a list such as `trk,est`; ValueError for an unknown flag."""
    bits = {name: bit for bit, name in CT_STATES.items()}
    words = set(re.split(r"[,| ]+", text))
    for word in words - bits.keys():
        raise ValueError(f"{word}: unknown connection tracking state")
    return sum(bits[word] for word in words)


def _lines(trace_round: Round, words: Words) -> Iterator[str]:
    if trace_round.title:
        yield from ("", RULE, trace_round.title, RULE, "")
    names = words.names_on(trace_round.state.bridge)
    start = flow_text(trace_round.start, names)
    final = flow_text(trace_round.xlate.flow.span(0, slot.SLOTS), names)
    yield f"Flow: {start}"
    thawed = (
        ["thaw", *(f"    Resuming from table {todo.table}" for todo in trace_round.state.todo[-1:])]
        if trace_round.start[slot.RECIRC_ID]
        else []
    )
    yield from trace_lines(
        trace_round.state.bridge, [*(Remark(0, line) for line in thawed), *(trace_round.xlate.events or ())], words
    )
    yield ""
    yield f"Final flow: {'unchanged' if final == start else final}"
    yield f"Megaflow: {format_match(_megaflow(trace_round), names=names)}"
    yield f"Datapath actions: {datapath_actions(trace_round.megaflow.actions, trace_round.start, words)}"
    if trace_round.megaflow.is_slow:
        yield from (SLOW_PATH, "  - Uses action(s) not supported by datapath.")
    if trace_round.xlate.failed:
        yield f"Translation failed ({trace_round.xlate.failed.value[0]}), packet is dropped."


def flow_text(flow: PacketFields, names: Mapping[int, str] | None = None) -> str:
    """A packet's fields in the pipeline; after recirculation, its packet type is printed as well."""
    flow = [0 if (at, value) == (slot.ACTSET_OUTPUT, ports.UNSET) else value for at, value in enumerate(flow)]
    words = format_flow(flow, names).split(",")
    if flow[slot.RECIRC_ID] and "eth" not in words:
        words.insert(next(at for at, word in enumerate(words) if not word.startswith(_BEFORE_TYPE)), "eth")
    return ",".join(words)


_BEFORE_TYPE = ("pkt_mark=", "recirc_id=", "dp_hash=", "skb_priority=", "ct_")


def _megaflow(each: Round) -> Match:
    """The match on a trace's `Megaflow:` line: the fields that were read, and those that selected the input port."""
    start = each.start
    masks = [0] * slot.SLOTS
    for at, mask in each.xlate.flow.mask():
        masks[at] = mask
    if any(isinstance(op, Output) and op.queue for op in each.megaflow.actions):
        masks[slot.SKB_PRIORITY] = -1
    masks[slot.TUN_FLAGS] &= start[slot.TUN_FLAGS]
    if start[slot.TUN_DST] or start[slot.TUN_IPV6_DST]:
        ends = (slot.TUN_SRC, slot.TUN_DST) if start[slot.TUN_DST] else (slot.TUN_IPV6_SRC, slot.TUN_IPV6_DST)
        for at in (slot.TUN_ID, slot.TUN_TOS, *ends):
            masks[at] = -1
        masks[slot.TUN_FLAGS] |= TUNNEL_KEY
        masks[slot.NW_TOS] |= ECN if start[slot.TUN_TOS] & ECN == ECN else 0
    if start[slot.ETH_TYPE] not in (ETH_IPV4, ETH_IPV6):
        masks[slot.NW_TOS] = masks[slot.NW_TTL] = 0
    # Tags and options that the packet lacks are not printed.
    for at in (*TAGS, *range(slot.TUN_METADATA0, slot.SLOTS)):
        masks[at] *= bool(start[at])
    masks[slot.IN_PORT] = masks[slot.RECIRC_ID] = masks[slot.PACKET_TYPE] = -1
    return Match(tuple((at, start[at] & mask, mask) for at, mask in terms_of(masks)))
