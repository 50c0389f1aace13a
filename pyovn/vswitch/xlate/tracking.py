"""The actions `ct` and `ct_clear`: connection tracking in the pipeline."""

from __future__ import annotations

from ipaddress import ip_address
from typing import Final, final

from pyovn.core.caches import clearable_cache
from pyovn.openflow import action as act
from pyovn.openflow.fields import Subfield
from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV4, ETH_IPV6
from pyovn.vswitch.conntrack.table import NEW, TRACKED
from pyovn.vswitch.datapath.actions import CtClear, Nat, make_ct
from pyovn.vswitch.model.frozen_state import Todo, from_table
from pyovn.vswitch.xlate.context import (
    ActionFrame,
    Step,
    Xlate,
    commit,
    consult,
    forget_connection,
    frozen,
    is_tracked,
    peek,
    point_for,
    read,
    remaining,
    remark,
    stop,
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
_FAMILIES = {ETH_IPV4: 4, ETH_IPV6: 6}
_CLEAR: Final = CtClear()

type _Masked = tuple[int, int]
"""A value and its mask."""


@final
class _Write:
    """An action within `exec`, which writes some bits of the connection's mark or label."""

    def __init__(self, action: act.SetField | act.Move) -> None:
        self.source: Subfield | None = None
        """The bits that `move` copies to bit `offset`. Without them, the constant `value` is written."""
        self.offset = 0
        self.value = 0
        if isinstance(action, act.SetField):
            self.at = action.field.slot
            self.mask = action.mask
            self.value = action.value
        else:
            self.at = action.target.field.slot
            self.mask = action.target.mask
            self.source = action.source
            self.offset = action.target.offset

    def after(self, xlate: Xlate, before: _Masked | None) -> _Masked:
        """The bits that are written if this action follows those that wrote `before`."""
        value = self.value if self.source is None else read(xlate, self.source) << self.offset
        if before is None:
            return value & self.mask, self.mask
        old_value, old_mask = before
        return old_value & ~self.mask | value & self.mask, old_mask | self.mask


@final
class Tracking(Step):
    """Sends the packet through connection tracking; a tracked copy continues in the action's table."""

    def __init__(self, action: act.Ct) -> None:
        self._action = action
        self._zone = action.zone
        self._commits = action.commit
        self._forces = action.force
        self._table = action.table
        self._has_alg = bool(action.alg)
        self._helper = _HELPERS.get(action.alg, "")
        self._nat = _nat(action)
        self._writes = [_Write(part) for part in action.actions if isinstance(part, (act.SetField, act.Move))]

    def run(self, xlate: Xlate, frame: ActionFrame) -> None:
        zone = self._zone if isinstance(self._zone, int) else read(xlate, self._zone)
        if self._commits and xlate.ofproto.over_share and not self._is_admitted(xlate, frame, zone & 0xFFFF):
            stop(xlate)
            return

        mark: _Masked | None = None
        label: _Masked | None = None
        for write in self._writes:
            if write.at == slot.CT_MARK:
                mark = write.after(xlate, mark)
            elif write.at == slot.CT_LABEL:
                label = write.after(xlate, label)
        if self._has_alg:
            peek(xlate, slot.NW_PROTO)
        commit(xlate)

        is_observed = self._commits and bool(xlate.ofproto.observers.by_name)
        if is_observed:
            note_if_new(xlate)
        then = None
        if self._table != act.THIS_TABLE:
            then = point_for(xlate, frozen(xlate, from_table(self._table), tracked=True, was_committed=is_observed))
        xlate.may_be_translated |= self._nat is not None
        xlate.actions.append(
            make_ct((zone & 0xFFFF, self._commits, self._forces, mark, label, self._nat, then, False, self._helper))
        )
        forget_connection(xlate)

    def _is_admitted(self, xlate: Xlate, frame: ActionFrame, zone: int) -> bool:
        """Whether the commit may take place in this pass, although some clients have used their share of the table.

        As in the other datapaths, a packet that is within its share in one zone passes the following zones too, because
        VMs share the zones of their routers.
        """
        if xlate.has_share or not _is_over_share(xlate, zone):
            xlate.has_share = True
            return True

        consult(xlate, slot.CT_STATE, TRACKED | NEW)
        state = xlate.flow[slot.CT_STATE]
        if not state & TRACKED or peek(xlate, slot.CT_ZONE) != zone:
            # SNAT commits every packet. Only a look-up tells whether its connection is new.
            again = Todo((self._action,), frame.table, frame.cookie, frame.depth, frame.reason)
            then = point_for(xlate, frozen(xlate, (*remaining(xlate), again), tracked=True))
            xlate.actions.append(make_ct((zone, False, False, None, None, None, then, False, "")))
            return False
        if state & NEW:
            remark(xlate, "the source has used its share of the conntrack table, so the new connection is dropped")
            return False
        return True


def _is_over_share(xlate: Xlate, zone: int) -> bool:
    family = _FAMILIES.get(xlate.flow[slot.ETH_TYPE])
    at = slot.NW_SRC if family == 4 else slot.IPV6_SRC
    for client in xlate.ofproto.over_share:
        if client.zone != zone:
            continue
        if not client.family:
            return True
        if client.family != family:
            continue
        difference = xlate.flow[at] ^ client.address
        if not difference:
            consult(xlate, at, -1)
            return True
        # One bit tells the packet from this client's. With the whole address, each sender would need a megaflow.
        consult(xlate, at, 1 << difference.bit_length() - 1)
    return False


def note_if_new(xlate: Xlate) -> None:
    """Record, for `pyovn observe`, whether a packet that is being committed starts a new connection."""
    consult(xlate, slot.CT_STATE, NEW)
    xlate.is_new |= bool(xlate.flow[slot.CT_STATE] & NEW)


def clear(xlate: Xlate) -> None:
    """Clear the packet's connection tracking state."""
    if is_tracked(xlate):
        xlate.actions.append(_CLEAR)
    forget_connection(xlate)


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
