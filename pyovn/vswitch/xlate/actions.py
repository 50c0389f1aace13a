"""What each OpenFlow action does to a packet in the pipeline: one function per action."""

from __future__ import annotations

from pyovn.openflow import action as act
from pyovn.openflow import ports
from pyovn.openflow.action_text import format_actions
from pyovn.openflow.fields import FIELDS, Need, Subfield, read_bits
from pyovn.openflow.message import PacketInReason
from pyovn.openflow.value_text import format_value, hexadecimal
from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV4, ETH_IPV6, TCP
from pyovn.packet.packet import MPLS_TYPES
from pyovn.packet.tcp import FIN, RST
from pyovn.vswitch.datapath.actions import EXPLICIT_MISS, ByLength, Police, ShortenTimeouts, SlowPath, Tell
from pyovn.vswitch.model.action_set import in_order
from pyovn.vswitch.model.bridge import meter_of
from pyovn.vswitch.model.frozen_state import is_header
from pyovn.vswitch.model.meters import CONTROLLER_METER
from pyovn.vswitch.xlate import learning, output, selection, tags, tracking
from pyovn.vswitch.xlate.context import (
    MOST_PUSHES,
    Excess,
    Frame,
    Walk,
    caution,
    commit,
    consult,
    depend,
    exceed,
    freeze,
    on_a_copy,
    peek,
    pipeline_fields,
    put,
    read,
    recirculate,
    remark,
    stop,
    store,
    write,
)
from pyovn.vswitch.xlate.hashing import named_hash
from pyovn.vswitch.xlate.pipeline import go_to, look_up, performs, run_apart
from pyovn.vswitch.xlate.prerequisites import PORTS, has_header


@performs(act.Output)
def _output(walk: Walk, action: act.Output, frame: Frame) -> None:
    if action.port == ports.CONTROLLER:
        _tell(walk, frame, act.Controller(max_len=action.max_len), _reason(frame))
    elif action.port == ports.TABLE:
        go_to(walk, 0, frame)
    else:
        output.to_port(walk, action.port)


def _reason(frame: Frame) -> int:
    """Why an output to the controller happens. Flows that a bucket resubmits to are no part of its group."""
    if frame.rule is None or frame.reason not in (PacketInReason.ACTION, PacketInReason.GROUP):
        return frame.reason
    return PacketInReason.ACTION if frame.rule.priority or frame.rule.match.terms else EXPLICIT_MISS


@performs(act.OutputTruncated)
def _output_truncated(walk: Walk, action: act.OutputTruncated, frame: Frame) -> None:
    output.to_port(walk, action.port, action.max_len)


@performs(act.OutputField)
def _output_field(walk: Walk, action: act.OutputField, frame: Frame) -> None:
    number = read(walk, action.source)
    if 0xFFFF < number < ports.to_wide(ports.MAX):
        caution(walk, f"output port {number} is out of range")
    else:
        remark(walk, f"output port is {number}")
        _output(walk, act.Output(number & 0xFFFF, action.max_len), frame)


@performs(act.Controller)
def _controller(walk: Walk, action: act.Controller, frame: Frame) -> None:
    _tell(walk, frame, action, action.reason)


def _tell(walk: Walk, frame: Frame, action: act.Controller, reason: int) -> None:
    """Send the packet to controllers. A pause ends the walk, and the remaining actions run when the packet is resumed."""
    commit(walk)
    resume = freeze(walk, walk.frames) if action.pause else None
    meter_id = action.meter_id or CONTROLLER_METER
    meter = walk.bridge.meters.get(meter_id)
    depend(walk, meter_of(walk.bridge, meter_id))
    walk.ops.append(
        Tell(
            walk.bridge, action.controller_id, reason, action.max_len, frame.table, frame.cookie, pipeline_fields(walk),
            action.userdata, resume, meter,
        )
    )  # fmt: skip
    if action.pause:
        stop(walk)


@performs(act.Group)
def _group(walk: Walk, action: act.Group, frame: Frame) -> None:
    selection.run_group(walk, action.group_id, frame)


@performs(act.Resubmit)
def _resubmit(walk: Walk, action: act.Resubmit, frame: Frame) -> None:
    in_port = walk.flow[slot.IN_PORT] if action.port == ports.IN_PORT else action.port
    table = frame.table if action.table == act.THIS_TABLE else action.table
    if action.ct:
        tracking.look_up_original(walk, table, in_port, frame)
    else:
        look_up(walk, table, in_port, frame)


@performs(act.ModField)
@performs(act.SetField)
def _set_field(walk: Walk, action: act.SetField, frame: Frame) -> None:
    if is_header(action.field.slot):
        # `mod_tp_src` and `mod_tp_dst` are for all protocols with ports.
        needs = PORTS if isinstance(action, act.ModField) and action.field.need in PORTS else (action.field.need,)
        if not any(has_header(walk, need) for need in needs):
            caution(walk, f"unmet prerequisites for {action.field.name}, set_field ignored")
            return
        if action.field.need in (Need.IP, Need.IPV4, Need.IPV6):
            # The protocol decides which checksum changes with the field.
            peek(walk, slot.NW_PROTO)
        # A changed packet is news to mirrors.
        walk.mirrored.clear()
    put(walk, action.field, action.value, action.mask)


@performs(act.Move)
def _move(walk: Walk, action: act.Move, frame: Frame) -> None:
    if has_header(walk, action.source.field.need) and has_header(walk, action.target.field.need):
        _write_and_tell(walk, action.target, read(walk, action.source))


def _write_and_tell(walk: Walk, target: Subfield, value: int) -> None:
    write(walk, target, value)
    if walk.events is not None:
        remark(walk, f"{target} is now {format_value(target.field, value) if target.bits == target.field.bits else hexadecimal(value)}")


@performs(act.DeleteField)
def _delete_field(walk: Walk, action: act.DeleteField, frame: Frame) -> None:
    put(walk, action.field, 0, action.field.full)


@performs(act.Push)
def _push(walk: Walk, action: act.Push, frame: Frame) -> None:
    walk.stack.append((read(walk, action.source), action.source.bits))
    if len(walk.stack) > MOST_PUSHES:
        exceed(walk, Excess.STACK)


@performs(act.Pop)
def _pop(walk: Walk, action: act.Pop, frame: Frame) -> None:
    if walk.stack:
        value, _ = walk.stack.pop()
        _write_and_tell(walk, action.target, value & ((1 << action.target.bits) - 1))
    else:
        caution(walk, "stack underflow")
        walk.warning = f"stack underflow on bridge {walk.bridge.name}"


@performs(act.DecTtl)
def _dec_ttl(walk: Walk, action: act.DecTtl, frame: Frame) -> None:
    if walk.flow[slot.ETH_TYPE] in (ETH_IPV4, ETH_IPV6):
        peek(walk, slot.NW_PROTO)
        _decrement(walk, slot.NW_TTL, action.controllers, frame)


def _decrement(walk: Walk, at: int, controllers: tuple[int, ...], frame: Frame) -> None:
    """Decrement the TTL in a slot's last byte. If it expires, the flow's remaining actions are skipped, but not those of its callers."""
    consult(walk, at, 0xFF)
    ttl = walk.flow[at] & 0xFF
    if ttl > 1:
        walk.mirrored.clear()
        store(walk, at, ttl - 1, 0xFF)
        return
    caution(walk, "TTL exceeded")
    for controller in controllers:
        _tell(walk, frame, act.Controller(controller_id=controller), PacketInReason.INVALID_TTL)
    frame.at = len(frame.actions)


@performs(act.SetTunnel)
def _set_tunnel(walk: Walk, action: act.SetTunnel, frame: Frame) -> None:
    put(walk, FIELDS["tun_id"], action.tun_id, FIELDS["tun_id"].full)


@performs(act.SetQueue)
def _set_queue(walk: Walk, action: act.SetQueue, frame: Frame) -> None:
    store(walk, slot.SKB_PRIORITY, action.queue_id, -1)


@performs(act.PopQueue)
def _pop_queue(walk: Walk, action: act.PopQueue, frame: Frame) -> None:
    store(walk, slot.SKB_PRIORITY, 0, -1)


@performs(act.Enqueue)
def _enqueue(walk: Walk, action: act.Enqueue, frame: Frame) -> None:
    before = walk.flow[slot.SKB_PRIORITY]
    store(walk, slot.SKB_PRIORITY, action.queue_id, -1)
    output.to_port(walk, action.port)
    store(walk, slot.SKB_PRIORITY, before, -1)


@performs(act.SetVlanVid)
def _set_vlan_vid(walk: Walk, action: act.SetVlanVid, frame: Frame) -> None:
    if action.pushes or tags.count_tags(walk):
        walk.mirrored.clear()
        put(walk, FIELDS["vlan_vid"], action.vid, 0xFFF)


@performs(act.SetVlanPcp)
def _set_vlan_pcp(walk: Walk, action: act.SetVlanPcp, frame: Frame) -> None:
    if action.pushes or tags.count_tags(walk):
        walk.mirrored.clear()
        put(walk, FIELDS["vlan_pcp"], action.pcp, 7)


@performs(act.PushVlan)
def _push_vlan(walk: Walk, action: act.PushVlan, frame: Frame) -> None:
    walk.mirrored.clear()
    if not tags.push_vlan(walk, action.eth_type):
        recirculate(walk)


@performs(act.PopVlan)
def _pop_vlan(walk: Walk, action: act.PopVlan, frame: Frame) -> None:
    walk.mirrored.clear()
    if not tags.pop_vlan(walk):
        recirculate(walk)


@performs(act.Ct)
def _ct(walk: Walk, action: act.Ct, frame: Frame) -> None:
    tracking.through_tracker(walk, action)


@performs(act.CtClear)
def _ct_clear(walk: Walk, action: act.CtClear, frame: Frame) -> None:
    tracking.clear(walk)


@performs(act.Clone)
def _clone(walk: Walk, action: act.Clone, frame: Frame) -> None:
    with on_a_copy(walk):
        run_apart(walk, frame.nested(action.actions))


@performs(act.Learn)
def _learn(walk: Walk, action: act.Learn, frame: Frame) -> None:
    learning.learn(walk, action)


@performs(act.FinTimeout)
def _fin_timeout(walk: Walk, action: act.FinTimeout, frame: Frame) -> None:
    if frame.rule is not None and peek(walk, slot.NW_PROTO) == TCP:
        consult(walk, slot.TCP_FLAGS, FIN | RST)
        if walk.flow[slot.TCP_FLAGS] & (FIN | RST):
            walk.ops.append(ShortenTimeouts(walk.bridge, frame.rule, action.idle_timeout, action.hard_timeout))


@performs(act.CheckPktLarger)
def _check_pkt_larger(walk: Walk, action: act.CheckPktLarger, frame: Frame) -> None:
    """The length is not a field, so the packet continues in one of two ways."""
    kept = read_bits(walk.flow, action.target)
    write(walk, action.target, 1)
    longer = freeze(walk, walk.frames)
    write(walk, action.target, 0)
    other = freeze(walk, walk.frames)
    write(walk, action.target, kept)
    walk.ops.append(ByLength(action.length, longer, other))
    stop(walk)


@performs(act.Multipath)
def _multipath(walk: Walk, action: act.Multipath, frame: Frame) -> None:
    link = named_hash(walk, action.fields, action.basis) % action.links
    write(walk, action.target, link)


@performs(act.Bundle)
def _bundle(walk: Walk, action: act.Bundle, frame: Frame) -> None:
    port = selection.live_member(walk, action)
    if action.target is not None:
        write(walk, action.target, port)
    elif port != ports.NONE:
        output.to_port(walk, port)


@performs(act.DebugRecirc)
def _debug_recirc(walk: Walk, action: act.DebugRecirc, frame: Frame) -> None:
    recirculate(walk)


@performs(act.DebugSlow)
def _debug_slow(walk: Walk, action: act.DebugSlow, frame: Frame) -> None:
    walk.ops.append(SlowPath())


@performs(act.Exit)
def _exit(walk: Walk, action: act.Exit, frame: Frame) -> None:
    stop(walk)


@performs(act.Meter)
def _meter(walk: Walk, action: act.Meter, frame: Frame) -> None:
    depend(walk, meter_of(walk.bridge, action.meter_id))
    meter = walk.bridge.meters.get(action.meter_id)
    if meter is not None:
        commit(walk)
        walk.ops.append(Police(meter))


@performs(act.ClearActions)
def _clear_actions(walk: Walk, action: act.ClearActions, frame: Frame) -> None:
    walk.action_set.clear()
    walk.flow[slot.ACTSET_OUTPUT] = ports.UNSET


@performs(act.WriteActions)
def _write_actions(walk: Walk, action: act.WriteActions, frame: Frame) -> None:
    walk.action_set += action.actions
    ordered = in_order(walk.action_set)
    walk.flow[slot.ACTSET_OUTPUT] = next((last.port for last in ordered[-1:] if isinstance(last, act.Output)), ports.UNSET)
    if walk.events is not None:
        remark(walk, f"action set is: {format_actions(ordered)}")


@performs(act.WriteMetadata)
def _write_metadata(walk: Walk, action: act.WriteMetadata, frame: Frame) -> None:
    store(walk, slot.METADATA, action.value & action.mask, action.mask)


@performs(act.GotoTable)
def _goto_table(walk: Walk, action: act.GotoTable, frame: Frame) -> None:
    go_to(walk, action.table, frame)


@performs(act.PushMpls)
def _push_mpls(walk: Walk, action: act.PushMpls, frame: Frame) -> None:
    walk.mirrored.clear()
    tags.push_mpls(walk, action.eth_type)


@performs(act.PopMpls)
def _pop_mpls(walk: Walk, action: act.PopMpls, frame: Frame) -> None:
    walk.mirrored.clear()
    tags.pop_mpls(walk, action.eth_type)


@performs(act.Encap)
@performs(act.Decap)
def _change_packet_type(walk: Walk, action: act.Encap | act.Decap, frame: Frame) -> None:
    walk.mirrored.clear()
    if not (tags.encap if isinstance(action, act.Encap) else tags.decap)(walk, action.packet_type):
        caution(walk, "not possible for a packet of this type, dropping")
        stop(walk)


@performs(act.DecMplsTtl)
def _dec_mpls_ttl(walk: Walk, action: act.DecMplsTtl, frame: Frame) -> None:
    if walk.flow[slot.ETH_TYPE] in MPLS_TYPES:
        _decrement(walk, slot.MPLS_LSE, (0,), frame)


@performs(act.Note)
@performs(act.Conjunction)
@performs(act.Sample)
def _nothing(walk: Walk, action: object, frame: Frame) -> None:
    """Notes have no effect; conjunctions belong to the classifier; samples need a collector."""
