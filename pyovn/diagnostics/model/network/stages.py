"""The logical stages that explain a packet's outcome, under their names in OVN 22.03 to 26.03."""

from __future__ import annotations

from enum import Enum, auto

from pyovn.logical.actions.conntrack import CtCommit
from pyovn.logical.actions.environment import Action
from pyovn.logical.actions.fields import Load
from pyovn.logical.actions.nested import Nested
from pyovn.logical.actions.services import Log
from pyovn.logical.actions.telemetry import Sample
from pyovn.logical.expression import Resident
from pyovn.logical.uses import Unknown, action_uses, match_uses
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import ACL_DROP, ACL_REJECT

ACL_EVAL = (Stage.LS_IN_ACL_EVAL, Stage.LS_IN_ACL_AFTER_LB_EVAL, Stage.LS_OUT_ACL_EVAL)
ACL_ACTION = (Stage.LS_IN_ACL_ACTION, Stage.LS_IN_ACL_AFTER_LB_ACTION, Stage.LS_OUT_ACL_ACTION)
PORT_SECURITY = (Stage.LS_IN_APPLY_PORT_SEC, Stage.LS_OUT_APPLY_PORT_SEC)
REFUSING = (*ACL_EVAL, *ACL_ACTION, *PORT_SECURITY)
"""The stages that drop packets by policy. Before 23.06, the stage that evaluates ACLs also drops."""
ROUTING = (Stage.LR_IN_IP_ROUTING, Stage.LR_IN_IP_ROUTING_ECMP)
_REFUSALS = ("reject", "tcp_reset", "sctp_abort", "icmp4", "icmp6", "icmp4_error", "icmp6_error")
"""The actions that answer a packet instead of passing it on."""
_LEADING_NOWHERE = (Load, Log, Sample, CtCommit)
"""The actions that a flow may have before it drops a packet."""


class Drop(Enum):
    """The reasons for which stages drop packets.

    `why` adds the northbound row to each, and `observe` has only the flow.
    """

    ACL = auto()
    PORT_SECURITY = auto()
    NO_BACKEND = auto()
    DISABLED_PORT = auto()
    UNKNOWN_ADDRESS = auto()
    ROUTER_PORT = auto()
    ROUTER_ADDRESS = auto()
    ROUTE = auto()
    POLICY = auto()


DROPS: dict[Stage | None, Drop] = {
    **dict.fromkeys((*ACL_EVAL, *ACL_ACTION), Drop.ACL),
    **dict.fromkeys(PORT_SECURITY, Drop.PORT_SECURITY),
    **dict.fromkeys((Stage.LS_IN_LB, Stage.LR_IN_DNAT), Drop.NO_BACKEND),
    Stage.LS_IN_L2_LKUP: Drop.DISABLED_PORT,
    Stage.LS_IN_L2_UNKNOWN: Drop.UNKNOWN_ADDRESS,
    **dict.fromkeys((Stage.LR_IN_ADMISSION, Stage.LR_OUT_EGR_LOOP, Stage.LR_OUT_DELIVERY), Drop.ROUTER_PORT),
    **dict.fromkeys((Stage.LR_IN_IP_INPUT, Stage.LR_IN_ARP_RESOLVE), Drop.ROUTER_ADDRESS),
    **dict.fromkeys(ROUTING, Drop.ROUTE),
    Stage.LR_IN_POLICY: Drop.POLICY,
}

_BY_NAME = {stage.stage_name: stage for stage in Stage} | {
    "ls_in_acl": Stage.LS_IN_ACL_EVAL,
    "ls_in_acl_after_lb": Stage.LS_IN_ACL_AFTER_LB_EVAL,
    "ls_out_acl": Stage.LS_OUT_ACL_EVAL,
    **dict.fromkeys(("ls_in_port_sec_l2", "ls_in_port_sec_ip", "ls_in_port_sec_nd"), Stage.LS_IN_APPLY_PORT_SEC),
    **dict.fromkeys(("ls_out_port_sec_ip", "ls_out_port_sec_l2"), Stage.LS_OUT_APPLY_PORT_SEC),
}


def stage_named(name: str) -> Stage | None:
    """The current stage that corresponds to a stage name of any release."""
    return _BY_NAME.get(name)


def is_refusal(actions: str) -> bool:
    """Whether actions drop a packet, with or without sending a reset or an ICMP error."""
    # Most flows plainly pass their packets on, and need not be parsed.
    if not actions or ("{" not in actions and actions.endswith(("next;", "output;"))):
        return False
    uses = action_uses(actions)
    if any(reply.keyword in _REFUSALS for reply in uses.of(Nested)):
        return True
    return all(map(_leads_nowhere, uses.actions))


def _leads_nowhere(action: Action) -> bool:
    # Old releases commit to fields that no longer exist.
    if isinstance(action, Unknown):
        return action.keyword in ("ct_commit", *_REFUSALS)
    return isinstance(action, _LEADING_NOWHERE)


def decides_to_drop(actions: str) -> bool:
    """Whether actions drop a packet, or record an ACL's verdict for which a later stage does."""
    uses = action_uses(actions)
    return is_refusal(actions) or uses.sets(ACL_DROP) or uses.sets(ACL_REJECT)


def _is_for_one_port(match: str) -> bool:
    """Whether a match selects the packets for one port, by its name or its MAC address."""
    uses = match_uses(match)
    conditions = [each for each in uses.conditions if not isinstance(each, Resident)]
    if uses.fields == {"eth.dst"}:
        return conditions == uses.equalities("eth.dst") and len(conditions) == 1
    return uses.only_port("outport") not in (None, "none")


def drop_reason(stage: Stage | None, match: str, actions: str) -> Drop | None:
    """The reason why a packet's path ends at a flow; None if only the flow itself tells."""
    reason = DROPS.get(stage)
    if reason in (Drop.DISABLED_PORT, Drop.UNKNOWN_ADDRESS) and _is_for_one_port(match) and is_refusal(actions):
        return Drop.DISABLED_PORT
    return None if reason is Drop.DISABLED_PORT else reason
