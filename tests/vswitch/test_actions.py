"""Every OpenFlow action has an implementation, and an action set runs in the specified order."""

from __future__ import annotations

from pyovn.openflow.action import Action, Ct, DecTtl, Group, Nat, Output, PopVlan, PushVlan, Resubmit, set_field
from pyovn.openflow.actions.registry import ENCODERS
from pyovn.openflow.text.action_text import format_actions
from pyovn.vswitch.model.action_set import in_order
from pyovn.vswitch.xlate import actions
from pyovn.vswitch.xlate.pipeline import PERFORM


def test_every_openflow_action_has_an_implementation() -> None:
    assert actions.__name__
    # `nat` needs no implementation of its own, because it appears only inside `ct`.
    assert {kind.__name__ for kind in ENCODERS.keys() - PERFORM.keys()} <= {Nat.__name__}


def test_action_set_runs_in_the_specified_order() -> None:
    fields = [set_field("reg0", 1), set_field("reg0", 2)]
    written: list[Action] = [
        Output(3),
        fields[0],
        Output(4),
        DecTtl(),
        fields[1],
        PushVlan(),
        PopVlan(),
        Resubmit(table=4),
    ]
    assert (
        format_actions(in_order(written))
        == "pop_vlan,push_vlan:0x8100,dec_ttl,set_field:0x1->reg0,set_field:0x2->reg0,output:4"
    )
    assert in_order([Ct(), Group(3), Output(2)]) == (Group(3),)
    assert in_order([]) == ()
