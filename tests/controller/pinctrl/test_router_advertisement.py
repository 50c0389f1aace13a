"""Tests that router solicitations are answered with the advertisement that the flow provides."""

from __future__ import annotations

from hypothesis import given
from hypothesis import strategies as st

from pyovn.controller.pinctrl.frame import IPV6, ethernet, icmpv6
from pyovn.controller.pinctrl.router_advertisement import advertise
from pyovn.packet.checksum import checksum, pseudo_header
from tests.controller.pinctrl.frames import A6, CLIENT, SERVER, solicit6

ROUTERS = 0xFF02 << 112 | 2
SOLICITATION = ethernet(SERVER, CLIENT, IPV6, icmpv6(A6, ROUTERS, bytes((133, 0, 0, 0)) + bytes(4)))
ADVERTISEMENT = bytes((134, 0, 0, 0, 64, 0, 7, 8)) + bytes(8) + b"\x01\x01" + SERVER


def test_router_advertisement_is_built_from_the_solicitation() -> None:
    made = advertise(SOLICITATION, ADVERTISEMENT)
    assert made is not None
    assert made[:18] == SOLICITATION[:18]
    assert int.from_bytes(made[18:20], "big") == len(ADVERTISEMENT)
    assert made[58:] == ADVERTISEMENT[4:]
    assert checksum(made[54:], pseudo_header(A6, ROUTERS, 58, len(ADVERTISEMENT))) == 0


def test_invalid_router_solicitation_gets_no_advertisement() -> None:
    assert advertise(solicit6(), ADVERTISEMENT) is None
    assert advertise(SOLICITATION, ADVERTISEMENT[:10]) is None


@given(st.binary(max_size=100), st.binary(max_size=40))
def test_building_a_router_advertisement_raises_no_exception_for_arbitrary_frames(frame: bytes, message: bytes) -> None:
    advertise(frame, message)


def test_router_solicitation_from_the_unspecified_address_is_answered_by_multicast() -> None:
    made = advertise(SOLICITATION[:22] + bytes(16) + SOLICITATION[38:], ADVERTISEMENT)
    assert made is not None and made[22:38].hex() == "ff020000000000000000000000000001"
    assert checksum(made[54:], pseudo_header(ROUTERS - 1, ROUTERS, 58, len(ADVERTISEMENT))) == 0
