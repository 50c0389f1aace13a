"""The action codec: actions round-trip, known encodings decode correctly, and garbage raises only `OpenFlowError`."""

from __future__ import annotations

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pyovn.openflow.action import (
    Actions,
    ClearActions,
    Conjunction,
    GotoTable,
    Meter,
    Output,
    SetVlanVid,
    WriteActions,
    WriteMetadata,
)
from pyovn.openflow.actions.codec import decode_actions, decode_instructions, encode_actions, encode_instructions
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.message import OF10, OF13, OF15
from pyovn.openflow.text.action_text import parse_actions
from tests.openflow.samples import ACTIONS, VERSIONS


@settings(max_examples=150)
@given(ACTIONS, st.sampled_from(VERSIONS))
def test_actions_round_trip(actions: Actions, version: int) -> None:
    once = decode_actions(encode_actions(actions, version), version)
    # OpenFlow 1.0 encodes most Set-Field actions as loads, so the first round trip may change the actions. The second
    # must not.
    assert decode_actions(encode_actions(once, version), version) == once
    if version == OF15:
        assert once == actions


@settings(max_examples=150)
@given(ACTIONS, st.sampled_from(VERSIONS), st.data())
def test_corrupted_action_bytes_raise_only_openflow_errors(actions: Actions, version: int, data: st.DataObject) -> None:
    encoded = bytearray(encode_actions(actions, version))
    if encoded:
        encoded[data.draw(st.integers(0, len(encoded) - 1))] = data.draw(st.integers(0, 255))
    try:
        decode_actions(bytes(encoded[: data.draw(st.integers(0, len(encoded)))]), version)
    except OpenFlowError as error:
        assert error.fault in Fault


INSTRUCTIONS: list[tuple[Actions, int, str]] = [
    ((), OF13, ""),
    ((Output(3), GotoTable(7)), OF13, "0004001800000000000000100000000300000000000000000001000807000000"),
    ((Meter(5), Output(3)), OF13, "0006000800000005000400180000000000000010000000030000000000000000"),
    ((Meter(5),), OF15, "0004001000000000001d000800000005"),
    (
        (ClearActions(), WriteMetadata(5, 0xFF)),
        OF15,
        "00050008000000000002001800000000000000000000000500000000000000ff",
    ),
    ((WriteActions((Output(3),)),), OF15, "000300180000000000000010000000030000000000000000"),
]


@pytest.mark.parametrize(("actions", "version", "data"), INSTRUCTIONS)
def test_instructions_encode_to_known_bytes_and_back(actions: Actions, version: int, data: str) -> None:
    assert encode_instructions(actions, version).hex() == data
    assert decode_instructions(bytes.fromhex(data), version) == actions


def test_enqueue_becomes_set_queue_output_and_pop_queue() -> None:
    (enqueue,) = parse_actions("enqueue:2:5")
    assert encode_actions((enqueue,), OF10).hex() == "000b0010000200000000000000000005"
    assert decode_actions(encode_actions((enqueue,), OF10), OF10) == (enqueue,)
    for version in (OF13, OF15):
        assert decode_actions(encode_actions((enqueue,), version), version) == parse_actions(
            "set_queue:5,output:2,pop_queue"
        )


REFUSED = [
    ("00000008", Fault.OFPBAC_BAD_LEN),
    ("000000090000000000", Fault.OFPBAC_BAD_LEN),
    ("0063000800000000", Fault.OFPBAC_BAD_TYPE),
    ("ffff0010000012340001000000000000", Fault.OFPBAC_BAD_VENDOR),
    ("ffff0010000023200fff000000000000", Fault.OFPBAC_BAD_VENDOR_TYPE),
    # A load into eth_type, which is read-only.
    ("ffff0018000023200007000f000006020000000000000001", Fault.OFPBAC_BAD_SET_ARGUMENT),
    # A load into bits 31 to 32 of a 32-bit register.
    ("ffff001800002320000707c1000100040000000000000001", Fault.OFPBAC_BAD_SET_LEN),
    # A conjunction with clause 3 of 2.
    ("ffff0010000023200022020200000001", Fault.OFPBAC_BAD_ARGUMENT),
]


@pytest.mark.parametrize(("data", "fault"), REFUSED)
def test_invalid_actions_are_refused(data: str, fault: Fault) -> None:
    with pytest.raises(OpenFlowError) as caught:
        decode_actions(bytes.fromhex(data), OF13)
    assert caught.value.fault is fault


def test_set_vlan_pushes_a_tag_after_openflow_1_0() -> None:
    assert encode_actions((SetVlanVid(5),), OF10).hex() == "0001000800050000"
    assert encode_actions((SetVlanVid(5),), OF15).hex() == "00110008810000000019001080000c021005000000000000"


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("set_tunnel:5", "set_field:5->tun_id"),
        ("set_tunnel64:5", "set_field:5->tun_id"),
        ("mod_nw_tos:16", "set_field:4->ip_dscp"),
        ("set_mpls_label(7)", "set_field:7->mpls_label"),
        ("set_mpls_ttl(7)", "set_mpls_ttl(7)"),
        ("strip_vlan", "pop_vlan"),
    ],
)
def test_openflow_1_0_actions_are_converted_for_later_versions(old: str, new: str) -> None:
    for version, expected in ((OF10, old), (OF13, new)):
        assert decode_actions(encode_actions(parse_actions(old), version), version) == parse_actions(expected)


def test_consecutive_flows_share_long_instructions() -> None:
    actions = tuple(Conjunction(number, 1, 2) for number in range(100))
    encoded, other = (encode_instructions(some, OF15) for some in (actions, actions[1:]))
    assert decode_instructions(encoded, OF15) is decode_instructions(encoded, OF15)
    assert (decode_instructions(other, OF15), decode_instructions(encoded, OF15)) == (actions[1:], actions)
