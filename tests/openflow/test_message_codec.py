"""The message codec: every message round-trips in each of its versions, and truncated or corrupted bytes raise only
`OpenFlowError`.
"""

from __future__ import annotations

from functools import partial

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pyovn.openflow import message as m
from pyovn.openflow.action import Output
from pyovn.openflow.actions.codec import decode_actions, encode_actions
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.match import ANY, Match
from pyovn.openflow.message import OF10, OF13, OF15, Message
from pyovn.openflow.message_codec import decode, encode
from pyovn.openflow.message_registry import FORMS, Printing, encode_parts, find_form
from pyovn.openflow.text.action_text import format_actions, parse_actions
from pyovn.openflow.text.message_text import format_bytes
from tests.openflow.sample_messages import (
    CASES,
)
from tests.openflow.samples import ACTIONS, RECORDED, matches
from tests.work import calls_of


def check(message: Message, version: int) -> bytes:
    """Check that the message round-trips and can be printed. Returns its bytes."""
    data = encode(message, version, 77)
    decoded_version, xid, decoded = decode(data)
    assert (xid, decoded) == (77, message)
    assert decoded_version == (max(message.versions) if isinstance(message, m.Hello) else version)
    assert find_form(data)[0].write(message, version, 77) == data
    assert "decode error" not in format_bytes(data, Printing(3))
    return data


@pytest.mark.parametrize(
    ("message", "version"), CASES, ids=lambda value: type(value).__name__ if not isinstance(value, int) else str(value)
)
def test_messages_round_trip_and_truncation_raises_only_openflow_errors(message: Message, version: int) -> None:
    data = check(message, version)
    for end in range(len(data)):
        short = data[:2] + end.to_bytes(2, "big") + data[4:end] if end >= 4 else data[:end]
        for cut in (data[:end], short):
            try:
                decode(cut)
            except OpenFlowError as error:
                assert error.fault in Fault


def test_every_message_type_has_a_test_case() -> None:
    tried = {type(message) for message, _ in CASES}
    assert tried == FORMS.keys()


@pytest.mark.long
@settings(max_examples=100)
@given(matches(), ACTIONS, st.integers(0, 4), st.integers(0, 254), st.integers(0, 0xFFFF))
def test_flow_mods_round_trip(match: Match, actions: tuple[()], command: int, table: int, priority: int) -> None:
    check(m.FlowMod(match, actions, m.FlowCommand(command), table, priority, 0x123456789), OF15)


@settings(max_examples=200)
@given(st.sampled_from(CASES), st.data())
def test_corrupted_message_decodes_or_raises_an_openflow_error(case: tuple[Message, int], data: st.DataObject) -> None:
    encoded = bytearray(encode(*case, 1))
    encoded[data.draw(st.integers(4, len(encoded) - 1))] = data.draw(st.integers(0, 255))
    try:
        decode(bytes(encoded))
    except OpenFlowError as error:
        assert error.fault in Fault


def test_messages_of_ovs_ofctl_round_trip() -> None:
    for recorded in RECORDED:
        version, xid, message = decode(recorded.data)
        again = encode(message, version, xid)
        if version != OF10:
            assert decode(again)[2] == message
            assert abs(len(again) - len(recorded.data)) <= 16, recorded


REFUSED: list[tuple[Message, int]] = [
    (m.MeterMod(m.MeterCommand.ADD, 5), OF10),
    (m.BundleControl(1, m.BundleKind.OPEN_REQUEST), OF10),
    (m.GroupMod(m.GroupCommand.INSERT_BUCKET, 5), OF13),
    (m.FlowMod(ANY, (Output(1),) * 5000), OF13),
    (m.TableFeaturesRequest(), OF10),
]


@pytest.mark.parametrize(("message", "version"), REFUSED)
def test_encoding_fails_for_a_message_that_the_version_cannot_express(message: Message, version: int) -> None:
    with pytest.raises(OpenFlowError):
        encode(message, version, 1)


def test_set_field_of_arp_op_becomes_a_load_of_the_whole_field() -> None:
    """Only 8 of arp_op's 16 bits are usable, but Open vSwitch 3.7 prints a load of the whole field in OpenFlow 1.0."""
    actions = parse_actions("set_field:2->arp_op")
    assert format_actions(decode_actions(encode_actions(actions, 1), 1)) == "load:0x2->NXM_OF_ARP_OP[]"


def test_long_multipart_reply_is_encoded_once_and_fills_its_parts() -> None:
    def reply(count: int) -> m.GroupDescReply:
        buckets = tuple(m.Bucket((Output(port),), bucket_id=port) for port in range(1, 11))
        return m.GroupDescReply(tuple(m.GroupDesc(number, m.GroupType.ALL, buckets) for number in range(count)))

    parts = encode_parts(reply(1000), OF15, 7)
    decoded = [decode(part)[2] for part in parts]
    assert [each.more for each in decoded] == [True] * (len(parts) - 1) + [False]
    assert sum((each.groups for each in decoded), ()) == reply(1000).groups
    assert len(parts) > 3 and min(map(len, parts[:-1])) > 65_000
    few, many = (calls_of(partial(encode_parts, reply(count), OF15, 7)) for count in (200, 1000))
    assert many <= 5.5 * few
