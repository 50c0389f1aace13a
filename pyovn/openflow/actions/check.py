"""Checks an action list: that each action is allowed in its position, and that the flow's match guarantees the headers
that it uses.
"""

from __future__ import annotations

from pyovn.core.value import replace
from pyovn.openflow import action as act
from pyovn.openflow import ports
from pyovn.openflow.actions.instruction import INSTRUCTION_ORDER
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.fields import FIELDS, Need, Subfield
from pyovn.openflow.match import ANY, CT_INVALID, PREREQUISITE_SLOTS, meets
from pyovn.openflow.text.action_text import format_action
from pyovn.openflow.text.tokens import split_pair
from pyovn.openflow.versions import OF10, OF15
from pyovn.packet import slot

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import NoReturn

    from pyovn.openflow.action import Action, Actions
    from pyovn.openflow.match import Match

CHECKED_SLOTS = PREREQUISITE_SLOTS | {slot.NW_FRAG}
"""The slots of a match that `Consistency` reads."""
_INSTRUCTIONS = ("meter", "apply_actions", "clear_actions", "write_actions", "write_metadata", "goto_table")
_APPLY = 1
_LAST_METER = 0xFFFF0000
_ALG_NEEDS = {21: Need.TCP, 69: Need.UDP}
_EXPECTS: dict[type, Need] = {
    act.DecTtl: Need.IP,
    act.DecMplsTtl: Need.MPLS,
    act.PopMpls: Need.MPLS,
    act.FinTimeout: Need.TCP,
    act.PopVlan: Need.VLAN,
}


def _refuse(fault: Fault, fact: str) -> NoReturn:
    raise OpenFlowError(fault, fact, "ofp_actions")


def _word(action: Action) -> str:
    return "output" if type(action) is act.Output else split_pair(format_action(action))[0]


def check_structure(
    actions: Actions, version: int = OF15, *, instructions: bool = True, outer: type | None = None
) -> None:
    """Raise `OpenFlowError` unless the instructions are allowed and in order, and every action is allowed in its
    position.
    """
    if act.Conjunction in map(type, actions):
        if other := next((action for action in actions if type(action) not in (act.Conjunction, act.Note)), None):
            fact = (
                f'may be used along with "note" but not any other kind of action (such as the "{_word(other)}" '
                "action used here)"
            )
            _refuse(Fault.NXBAC_BAD_CONJUNCTION, f'"conjunction" actions {fact}')
    previous_position = -1
    for action in actions:
        _check_nesting(action, outer)
        position = (
            _APPLY if type(action) is act.Meter and version >= OF15 else INSTRUCTION_ORDER.get(type(action), _APPLY)
        )
        name = _INSTRUCTIONS[position]
        why = "for OpenFlow 1.1+ compatibility"
        if position == previous_position != _APPLY:
            _refuse(Fault.OFPBAC_UNSUPPORTED_ORDER, f"duplicate {name} instruction not allowed, {why}")
        if position < previous_position:
            _refuse(
                Fault.OFPBAC_UNSUPPORTED_ORDER,
                f"invalid instruction ordering: {name} must appear before {_INSTRUCTIONS[previous_position]}, {why}",
            )
        if position != _APPLY and not instructions:
            _refuse(Fault.OFPBIC_UNSUP_INST, f"{name} instruction not allowed here")
        if isinstance(action, act.Ct | act.Clone | act.WriteActions):
            check_structure(action.actions, version, instructions=False, outer=type(action))
        previous_position = position


def _check_nesting(action: Action, outer: type | None) -> None:
    field = None
    if isinstance(action, act.SetField):
        field = action.field
    elif isinstance(action, act.Move):
        field = action.target.field
    is_tracked = field is not None and field.slot in (slot.CT_MARK, slot.CT_LABEL)
    if outer is not act.Ct:
        if is_tracked:
            _refuse(Fault.OFPBAC_BAD_SET_ARGUMENT, "cannot set CT fields outside of ct action")
        if type(action) is act.Nat:
            _refuse(Fault.OFPBAC_BAD_SET_ARGUMENT, 'Cannot have NAT action outside of "ct" action')
    elif not is_tracked and type(action) is not act.Nat:
        what = f"modification of {field.name}" if field else f"action {_word(action)}"
        _refuse(Fault.OFPBAC_BAD_ARGUMENT, f"ct action doesn't support nested {what}")


class Consistency:
    """Tracks which headers a flow's packets are known to have, from action to action."""

    def __init__(self, match: Match, table: int = act.THIS_TABLE) -> None:
        self.is_strict = True
        """Whether the match guarantees every header that the actions use. Only OpenFlow 1.0 allows an action on a
        header that may be missing.
        """
        self._match = match
        self._table = table
        self._tags = 1 if match.at(slot.VLAN_TCI) & slot.VLAN_PRESENT else 0

    def checked(self, actions: Actions) -> Actions:
        """Check the actions, and raise `OpenFlowError` for an action that cannot work with the match.

        Returns the actions with `is_tagged` and `knows_protocol` filled in; both are needed to encode OpenFlow 1.0
        actions in later versions.
        """
        found = tuple([self._step(action) for action in actions])
        return actions if found == actions else found

    def _has(self, need: Need) -> bool:
        if need in (Need.TCP, Need.UDP, Need.SCTP) and self._match.at(slot.NW_FRAG) & slot.FRAG_LATER:
            return False
        return self._tags > 0 if need is Need.VLAN else need is Need.NONE or meets(self._match, need)

    def _use(self, bits: object, role: str) -> None:
        if not isinstance(bits, Subfield):
            return
        if not self._has(bits.field.need):
            raise OpenFlowError(
                Fault.OFPBAC_MATCH_INCONSISTENT,
                f"{role} field {bits.field.name} lacks correct prerequisites",
                "meta_flow",
            )
        if role == "destination" and not bits.field.writable:
            raise OpenFlowError(
                Fault.OFPBAC_BAD_SET_ARGUMENT, f"destination field {bits.field.name} is not writable", "meta_flow"
            )

    def _step(self, action: Action) -> Action:
        if hasattr(action, "source") or hasattr(action, "target"):
            self._use(getattr(action, "source", None), "source")
            self._use(getattr(action, "target", None), "destination")
        if type(action) in _EXPECTS:
            self.is_strict &= self._has(_EXPECTS[type(action)])
        match action:
            case act.Ct() | act.Clone() | act.WriteActions():
                return self._nested(action)
            case act.ModField():
                return self._modify(action)
            case act.SetField(field, value, mask):
                if not self._has(Need.VLAN if field.name == "vlan_vid" else field.need):
                    _refuse(Fault.OFPBAC_MATCH_INCONSISTENT, f"set_field {field.name} lacks correct prerequisites")
                if field.name == "vlan_tci" and mask & slot.VLAN_PRESENT:
                    self._tags = max(self._tags, 1) if value & slot.VLAN_PRESENT else 0
            case act.SetVlanVid() | act.SetVlanPcp():
                is_tagged = self._tags > 0
                self._tags = max(self._tags, 1)
                self.is_strict &= is_tagged or action.pushes
                return replace(action, is_tagged=is_tagged)
            case act.PushVlan():
                self._tags += 1
            case act.PopVlan():
                self._tags = max(self._tags - 1, 0)
            case act.PushMpls(eth_type) | act.PopMpls(eth_type):
                self._match = self._match.with_fields({"eth_type": eth_type, "nw_proto": 0})
            case act.Encap(packet_type) | act.Decap(packet_type) if packet_type & act.BY_ETH_TYPE:
                self._match = self._match.with_fields({"eth_type": packet_type & 0xFFFF, "nw_proto": 0})
            case act.Learn():
                self._learn(action)
            case _:
                if fault := self._fault(action):
                    raise OpenFlowError(fault, format_action(action))
        if self._tags > 2:
            raise OpenFlowError(Fault.OFPBAC_BAD_TAG, "more than two VLAN tags")
        return action

    def _fault(self, action: Action) -> Fault | None:
        match action:
            case act.Output(port) | act.OutputTruncated(port) if (
                ports.MAX <= port < ports.IN_PORT or port == ports.NONE
            ):
                return Fault.OFPBAC_BAD_OUT_PORT
            case act.Enqueue(port) if port >= ports.MAX and port not in (ports.IN_PORT, ports.LOCAL):
                return Fault.OFPBAC_BAD_OUT_PORT
            case act.Resubmit(ct=True) if not self._has(Need.CT):
                return Fault.OFPBAC_MATCH_INCONSISTENT
            case act.Nat(address=address) if address and not self._has(Need.IPV6 if ":" in address else Need.IPV4):
                return Fault.OFPBAC_MATCH_INCONSISTENT
            case act.GotoTable(table) if table <= self._table != act.THIS_TABLE:
                return Fault.OFPBIC_BAD_TABLE_ID
            case act.Meter(meter_id) if not 0 < meter_id <= _LAST_METER:
                return Fault.OFPMMFC_INVALID_METER
            case act.DeleteField(field) if field.slot < slot.TUN_METADATA0:
                return Fault.OFPBAC_BAD_ARGUMENT
        return None

    def _modify(self, action: act.ModField) -> Action:
        if not action.word.startswith("mod_tp"):
            self.is_strict &= self._has(action.field.need)
            return action
        fields = (FIELDS[protocol + action.word[-4:]] for protocol in ("tcp", "udp", "sctp"))
        field = next((field for field in fields if self._has(field.need)), None)
        self.is_strict &= field is not None
        return replace(action, field=field, knows_protocol=True) if field else action

    def _nested(self, action: act.Clone | act.WriteActions | act.Ct) -> Action:
        if isinstance(action, act.Ct):
            if not self._has(_ALG_NEEDS.get(action.alg, Need.IP)) or (
                action.commit and self._match.at(slot.CT_STATE) & CT_INVALID
            ):
                raise OpenFlowError(Fault.OFPBAC_MATCH_INCONSISTENT, format_action(action))
            if isinstance(action.zone, Subfield):
                # If the zone comes from a field, skip checking the nested actions, as Open vSwitch does. OVN's flows
                # rely on that.
                self._use(action.zone, "source")
                return action
        before = self._match, self._tags, self.is_strict
        inside = self.checked(action.actions)
        self._match, self._tags, self.is_strict = before
        return action if inside is action.actions else replace(action, actions=inside)

    def _learn(self, action: act.Learn) -> None:
        learned = ANY
        for spec in action.specs:
            self._use(spec.source, "source")
            if not isinstance(spec, act.LearnOutput):
                Consistency(learned)._use(spec.target, "destination" if isinstance(spec, act.LearnLoad) else "source")
            if isinstance(spec, act.LearnMatch) and isinstance(spec.source, int):
                learned = learned.with_fields(
                    {spec.target.field: (spec.source << spec.target.offset, spec.target.mask)}
                )


def check_actions(match: Match, actions: Actions, version: int, table: int = act.THIS_TABLE) -> Actions:
    """Run all checks for a flow that was received in this version. Returns the actions from `Consistency.checked`."""
    check_structure(actions, version)
    consistency = Consistency(match, table)
    actions = consistency.checked(actions)
    if version > OF10 and not consistency.is_strict:
        raise OpenFlowError(Fault.OFPBAC_MATCH_INCONSISTENT, "an action needs a header that the match does not require")
    return actions
