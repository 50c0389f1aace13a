"""The fast decoders for flow_mods give the results and errors of the general ones, also for damaged messages."""

from random import Random

import pytest

from pyovn.openflow.action import Clone, Output
from pyovn.openflow.actions.registry import MAX_NESTING, decode_actions, encode_actions
from pyovn.openflow.error import OpenFlowError
from pyovn.openflow.match import Match
from pyovn.openflow.message import BundleAdd, FlowCommand, FlowMod
from pyovn.openflow.message_registry import decode, encode, find_form
from pyovn.openflow.versions import OF13, OF14, OF15
from pyovn.openflow.wire.oxm import decode_fields, decode_match, encode_fields

MATCHES = [
    Match.of(fields)
    for fields in (
        {},
        {"metadata": 5},
        {"metadata": 6, "in_port": 3},
        {"metadata": (6, 7), "reg14": 1},
        {"metadata": 7, "eth_type": 0x800, "nw_proto": 6, "tcp_dst": 80},
        {"xxreg0": 0x80000408 << 64},
        {"eth_type": 0x86DD, "ipv6_dst": 0x80000408 << 64 | 9},
    )
]


def outcome(read, *arguments):
    try:
        return read(*arguments)
    except OpenFlowError as problem:
        return problem.fault, str(problem)


def general(data):
    form, start = find_form(data)
    return form.read(data, start)


def damaged(data, first, random):
    yield data
    for at in range(first, len(data)):
        yield data[:at] + bytes([random.choice([0, 1, 4, 255, data[at] ^ 1])]) + data[at + 1 :]
        yield data[:at]


@pytest.mark.parametrize("version", [OF13, OF14, OF15])
def test_flow_mod_alone_and_in_a_bundle(version):
    random = Random(version)
    flow_mod = FlowMod(MATCHES[4], (Output(1), Clone((Output(2),))), FlowCommand.MODIFY, 1, 2, 3, 4, 5, 6, 7, 8)
    for message in (flow_mod, BundleAdd(9, flow_mod)):
        for body in damaged(encode(message, version, 1), 8, random):
            data = body[:2] + len(body).to_bytes(2) + body[4:]
            assert outcome(lambda data: decode(data)[2], data) == outcome(general, data)


@pytest.mark.parametrize("match", MATCHES)
def test_match_that_may_end_with_metadata(match):
    whole = encode_fields(match)
    for entries in (*damaged(whole, 0, Random(0)), whole + encode_fields(MATCHES[1]), whole):
        data = b"\0\1" + (4 + len(entries)).to_bytes(2) + entries + bytes(7)
        assert outcome(lambda data: decode_match(data)[0], data) == outcome(decode_fields, entries)


def test_known_actions_count_towards_the_limit_of_nesting():
    actions = (Output(1),)
    for _ in range(MAX_NESTING):
        actions = (Clone(actions),)
        assert decode_actions(encode_actions(actions, OF15), OF15) == actions
    with pytest.raises(OpenFlowError, match="nested"):
        decode_actions(encode_actions((Clone(actions),), OF15), OF15)
