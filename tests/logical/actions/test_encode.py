"""Tests that logical actions encode to the OpenFlow actions that were recorded from upstream."""

from __future__ import annotations

import re
import subprocess

import pytest

from pyovn.logical.actions.environment import EncodeEnvironment, encode_all
from pyovn.logical.actions.groups import group_text
from pyovn.logical.actions.read import parse_actions
from pyovn.logical.actions.reader import ActionContext
from pyovn.logical.annotate import annotate
from pyovn.logical.compile import Lookups, compile_match
from pyovn.logical.tables import Pipeline
from pyovn.openflow import action as openflow
from pyovn.openflow.actions.codec import decode_actions, encode_actions
from pyovn.openflow.match import ANY, Match
from pyovn.openflow.message import FlowMod
from pyovn.openflow.message_codec import encode
from tests.logical.recorded import TABLE, Numbers, cases, environment
from tests.ovsdb.reference import program
from tests.waiting import PATIENCE_S

OF15 = 6
PLACE = ActionContext(table=TABLE)
ENCODED = [
    (text, next(line.removeprefix("encodes as ") for line in lines if line.startswith("encodes as ")), lines)
    for text, lines in cases("actions.txt")
    if any(line.startswith("encodes as ") for line in lines)
]


def encoded(text: str, groups: Numbers) -> tuple[openflow.Action, ...]:
    return tuple(encode_all(parse_actions(text, PLACE).actions, environment(groups)))


@pytest.mark.parametrize(("text", "expected", "lines"), ENCODED, ids=[text[:60] for text, _, _ in ENCODED])
def test_openflow_actions_survive_encoding_and_decoding(text: str, expected: str, lines: list[str]) -> None:
    actions = encoded(text, Numbers())
    assert (not actions) == (expected == "drop")
    data = encode_actions(actions, OF15)
    assert encode_actions(decode_actions(data, OF15), OF15) == data


@pytest.mark.parametrize(("text", "expected", "lines"), ENCODED, ids=[text[:60] for text, _, _ in ENCODED])
def test_packet_in_userdata_equals_the_recording_from_upstream(text: str, expected: str, lines: list[str]) -> None:
    found = [a for a in encoded(text, Numbers()) if isinstance(a, openflow.Controller)]
    recorded = re.findall(r"userdata=([0-9a-f.]+)(,pause)?", expected)
    assert [(a.userdata.hex("."), ",pause" if a.pause else "") for a in found] == recorded


@pytest.mark.parametrize(
    ("text", "expected", "lines"), [case for case in ENCODED if "uses group" in str(case)], ids=lambda t: str(t)[:60]
)
def test_openflow_groups_equal_the_recording_from_upstream(text: str, expected: str, lines: list[str]) -> None:
    groups = Numbers()
    encoded(text, groups)
    recorded = next(line for line in lines if line.startswith("uses group: ")).partition("name(")[2].removesuffix(")")
    assert [group_text(spec) for spec in groups.known] == [recorded]  # type: ignore[arg-type]


def _match_for(text: str) -> Match:
    """A match that satisfies the prerequisites of the actions."""
    needs = parse_actions(text, PLACE).needs
    rules = compile_match(annotate(needs), Lookups()).rules if needs is not None else ()
    if text.startswith("commit_"):
        rules = compile_match("tcp && ip4" if "true" not in text and "[" not in text else "tcp && ip6", Lookups()).rules
    return rules[0].match if rules else ANY


def _as_open_vswitch_prints(actions: tuple[openflow.Action, ...], match: Match) -> str:
    message = encode(FlowMod(match=match, actions=actions), OF15, 1)
    printed = subprocess.run(
        [program("ovs-ofctl"), "ofp-print", message.hex()], capture_output=True, text=True, timeout=PATIENCE_S
    )
    shown = printed.stdout.partition("actions=")[2].strip() or printed.stdout + printed.stderr
    # Remove the parentheses, because the recording from upstream's test program has plain `dec_ttl` for an empty list
    # of controllers.
    return shown.replace("dec_ttl()", "dec_ttl")


# Cases that cannot be compared: notes are padded on the wire, upstream's test sets up no meter, and no packet is both
# IPv4 and IPv6.
NOT_COMPARED = re.compile(r"note|meter=|ip6.src\[|learn|probability")


def test_ovs_ofctl_prints_the_encoded_actions_as_recorded_from_upstream() -> None:
    differ = []
    groups = Numbers()
    for text, expected, _ in ENCODED:
        actions = encoded(text, groups)
        if NOT_COMPARED.search(text + expected):
            continue
        shown = _as_open_vswitch_prints(actions, _match_for(text)) if actions else "drop"
        if re.sub(r"(group|meter):\d+", r"\1", shown) != re.sub(r"(group|meter):\d+", r"\1", expected):
            differ.append((text, expected, shown))
    assert differ == []


def test_routers_and_switches_use_different_zone_registers() -> None:
    switch, router = (EncodeEnvironment(lambda name: 1, is_switch=flag) for flag in (True, False))
    for text, register in (
        ("ct_next(dnat);", "reg11"),
        ("ct_next(snat);", "reg12"),
        ("ct_commit;", "reg11"),
        ("ct_lb_mark;", "reg11"),
    ):
        actions = parse_actions(text).actions
        for where, expected in ((switch, "reg13"), (router, register)):
            (ct,) = encode_all(actions, where)
            assert (
                isinstance(ct, openflow.Ct)
                and isinstance(ct.zone, openflow.Subfield)
                and ct.zone.field.name == expected
            )


def test_ct_recirculates_to_the_next_table_of_the_pipeline() -> None:
    where = EncodeEnvironment(lambda name: 1, pipeline=Pipeline.EGRESS, table=4)
    (ct,) = encode_all(parse_actions("ct_next;", ActionContext(Pipeline.EGRESS, 4)).actions, where)
    assert isinstance(ct, openflow.Ct) and ct.table == Pipeline.EGRESS + 5


def test_packet_in_uses_the_controller_meter_of_its_flow() -> None:
    (action,) = encode_all(parse_actions("igmp;").actions, EncodeEnvironment(lambda name: 1, controller_meter=9))
    assert isinstance(action, openflow.Controller) and action.meter_id == 9
