"""The frames in which gateways tell each other their status."""

import msgspec
from hypothesis import given
from hypothesis import strategies as st

from pyovn.controller.facts import Handover
from pyovn.controller.gateway.next_hops import MAX_NEXT_HOPS
from pyovn.controller.gateway.status import (
    MAX_HANDOVERS,
    MAX_UNREACHED,
    Health,
    Message,
    Stance,
    Status,
    Uplink,
    build,
    parse,
)

OUTSIDE = Uplink("outside")
ROUTER = Uplink("outside", "172.16.0.1")
MESSAGE = Message(7, 3, True, Status(Stance.INTENDS, ((ROUTER, Health.DOUBTFUL),), True, (9,)))
FRAME_OF_26_3_12 = bytes.fromhex(
    "0a00000000010a000000000288b5010021940703c39501919292a76f757473696465aa3137322e31362e302e3101c3910990"
)
HEADER = 15


def test_frame_of_the_first_release_is_understood():
    assert parse(FRAME_OF_26_3_12 + bytes(20)) == MESSAGE


def test_frame_only_appends_to_the_fields_of_the_first_release():
    *header, status = msgspec.msgpack.decode(build(MESSAGE)[HEADER + 2 :])
    *first_header, first_status = msgspec.msgpack.decode(FRAME_OF_26_3_12[HEADER + 2 :])
    assert build(MESSAGE)[:HEADER] == FRAME_OF_26_3_12[:HEADER]
    assert (header, status[: len(first_status)]) == (first_header, first_status)


def test_fields_of_a_later_release_are_ignored():
    serial, heard, is_question, status = msgspec.msgpack.decode(build(MESSAGE)[HEADER + 2 :])
    body = msgspec.msgpack.encode([serial, heard, is_question, [*status, "new"], "new"])
    assert parse(FRAME_OF_26_3_12[:HEADER] + len(body).to_bytes(2) + body) == MESSAGE


def test_another_version_is_ignored():
    assert parse(FRAME_OF_26_3_12[: HEADER - 1] + b"\x02" + FRAME_OF_26_3_12[HEADER:]) is None


@given(st.integers(0, len(FRAME_OF_26_3_12)), st.binary(max_size=8), st.integers(0, 8))
def test_damaged_frame_is_refused_or_gives_a_valid_message(at, inserted, removed):
    message = parse(FRAME_OF_26_3_12[:at] + inserted + FRAME_OF_26_3_12[at + removed :])
    assert message is None or parse(build(message)) == message


def test_largest_usual_status_fits_into_a_tunnel():
    next_hops = [Uplink("provider-network", f"2001:db8:1234:5678::{number}") for number in range(MAX_NEXT_HOPS)]
    uplinks = tuple((hop, Health.UP) for hop in next_hops)
    handovers = (Handover(2**32 - 1, 2**32 - 1),) * MAX_HANDOVERS
    status = Status(Stance.YIELDS, uplinks, True, (2**32 - 1,) * MAX_UNREACHED, handovers=handovers)
    assert len(build(Message(2**41, 2**41, True, status))) <= 1280


def test_next_hop_is_down_without_a_carrier_and_unknown_without_a_probe():
    assert Status().health(OUTSIDE) is Health.UP
    assert Status().health(ROUTER) is None
    assert Status(uplinks=((OUTSIDE, Health.DOWN),)).health(ROUTER) is Health.DOWN
