"""The actions `ct` and `ct_clear`: connection tracking in the pipeline."""

from __future__ import annotations

from ipaddress import ip_address

from pyovn.core.caches import clearable_cache
from pyovn.openflow import action as act
from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV4
from pyovn.vswitch.conntrack.table import NEW
from pyovn.vswitch.datapath.actions import Ct, CtClear, Nat
from pyovn.vswitch.model.frozen_state import from_table
from pyovn.vswitch.xlate.context import (
    ActionFrame,
    Xlate,
    commit,
    consult,
    forget_connection,
    frozen,
    is_tracked,
    peek,
    point_for,
    read,
)
from pyovn.vswitch.xlate.pipeline import look_up

_SHARED = (
    (slot.NW_SRC, slot.CT_NW_SRC),
    (slot.NW_DST, slot.CT_NW_DST),
    (slot.NW_PROTO, slot.CT_NW_PROTO),
    (slot.TP_SRC, slot.CT_TP_SRC),
    (slot.TP_DST, slot.CT_TP_DST),
    (slot.IPV6_SRC, slot.CT_IPV6_SRC),
    (slot.IPV6_DST, slot.CT_IPV6_DST),
)
"""Each packet field, paired with the corresponding field of the conntrack original tuple."""

_HELPERS = {21: "ftp", 69: "tftp"}


def through_tracker(xlate: Xlate, action: act.Ct) -> None:
    """Send the packet through connection tracking; a tracked copy continues in the given table."""
    zone = action.zone if isinstance(action.zone, int) else read(xlate, action.zone)
    mark, label = _marks(xlate, action)
    if action.alg:
        peek(xlate, slot.NW_PROTO)
    commit(xlate)
    then = None
    is_observed = action.commit and bool(xlate.ofproto.observers.by_name)
    if is_observed:
        note_if_new(xlate)
    if action.table != act.THIS_TABLE:
        then = point_for(xlate, frozen(xlate, from_table(action.table), tracked=True, was_committed=is_observed))
    nat = _nat(action)
    xlate.may_be_translated |= nat is not None
    xlate.actions.append(
        Ct(zone & 0xFFFF, action.commit, action.force, mark, label, nat, then, False, _HELPERS.get(action.alg, ""))
    )
    forget_connection(xlate)


def note_if_new(xlate: Xlate) -> None:
    """Record, for `pyovn observe`, whether a packet that is being committed starts a new connection."""
    consult(xlate, slot.CT_STATE, NEW)
    xlate.is_new |= bool(xlate.flow[slot.CT_STATE] & NEW)


def clear(xlate: Xlate) -> None:
    """Clear the packet's connection tracking state."""
    if is_tracked(xlate):
        xlate.actions.append(CtClear())
    forget_connection(xlate)


def _marks(xlate: Xlate, action: act.Ct) -> tuple[tuple[int, int] | None, tuple[int, int] | None]:
    """The mark and label set by `exec`, as (value, mask)."""
    marks: dict[int, tuple[int, int]] = {}
    for part in action.actions:
        if type(part) is act.Nat:
            continue
        if isinstance(part, act.SetField):
            at = part.field.slot
            value = part.value
            mask = part.mask
        elif isinstance(part, act.Move):
            target = part.target
            at = target.field.slot
            value = read(xlate, part.source) << target.offset
            mask = target.mask
        else:
            continue
        old_value, old_mask = marks.get(at, (0, 0))
        marks[at] = (old_value & ~mask | value & mask, old_mask | mask)
    return marks.get(slot.CT_MARK), marks.get(slot.CT_LABEL)


def _nat(action: act.Ct) -> Nat | None:
    for part in action.actions:
        if type(part) is act.Nat:
            return translation_of(part)
    return None


@clearable_cache(4096)
def translation_of(action: act.Nat) -> Nat:
    """Convert an OpenFlow `nat` action to the datapath's `Nat`, with addresses as numbers."""
    first = int(ip_address(action.address)) if action.address else 0
    last = int(ip_address(action.last_address)) if action.last_address else first
    return Nat(action.kind, first, last, action.port, action.last_port, action.hash, action.random, action.persistent)


def look_up_original(xlate: Xlate, table: int, in_port: int, frame: ActionFrame) -> None:
    """A look-up with the addresses and ports of the connection's original direction (`resubmit(,N,ct)`)."""
    if not peek(xlate, slot.CT_STATE):
        return
    peek(xlate, slot.CT_NW_PROTO)
    swapped = _SHARED[:5] if xlate.flow[slot.ETH_TYPE] == ETH_IPV4 else _SHARED[2:]
    saved = xlate.flow.save()
    for own, original in swapped:
        xlate.flow.assume(own, peek(xlate, original))
    look_up(xlate, table, in_port, frame)
    xlate.flow.restore(saved)
