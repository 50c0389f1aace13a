"""Printing and parsing actions in the syntax of `ovs-ofctl`."""

from __future__ import annotations

import pytest
from hypothesis import given, settings

from pyovn.openflow.action import Actions
from pyovn.openflow.message import FlowMod
from pyovn.openflow.message_codec import decode
from pyovn.openflow.text.action_text import format_actions, parse_actions
from pyovn.openflow.text.tokens import split_list
from tests.openflow.samples import ACTIONS, RECORDED, Recorded


@pytest.mark.parametrize("recorded", RECORDED, ids=lambda r: f"{r.version}-{r.actions[:40]}")
def test_actions_print_like_upstream(recorded: Recorded) -> None:
    message = decode(recorded.data)[2]
    assert isinstance(message, FlowMod)
    assert parse_actions(recorded.actions) == message.actions
    assert format_actions(message.actions) == recorded.actions


@settings(max_examples=100)
@given(ACTIONS)
def test_action_text_round_trips(actions: Actions) -> None:
    text = format_actions(actions)
    assert format_actions(parse_actions(text)) == text


WRONG = [
    ("frobnicate", "unknown action frobnicate"),
    ("drop,output:1", "must not be accompanied"),
    ("ct(commit", "unbalanced parentheses"),
    ("load:5->NXM_NX_REG0[0..1]", "does not fit into 2 bits"),
    ("load:5->NXM_OF_ETH_TYPE[]", "read-only"),
    ("move:NXM_NX_REG0[]->NXM_OF_ETH_SRC[]", "bits wide"),
    ("set_field:5->nothing", "nothing is not a valid OXM field name"),
    ("conjunction(5,3/2)", "clauses"),
    ("resubmit(,)", "at least one"),
    ("ct(zone=NXM_NX_NOPE[])", "unknown field"),
]


@pytest.mark.parametrize(("text", "fact"), WRONG)
def test_invalid_action_text_is_refused(text: str, fact: str) -> None:
    with pytest.raises(ValueError, match=fact):
        parse_actions(text)


def test_lists_are_split_only_outside_brackets() -> None:
    assert split_list("a(b,c),d e") == [(0, "a(b,c)"), (7, "d"), (9, "e")]
