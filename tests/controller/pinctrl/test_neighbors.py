"""Tests the building of ARP requests, neighbor solicitations and neighbor advertisements."""

from __future__ import annotations

from hypothesis import given
from hypothesis import strategies as st

from pyovn.controller.pinctrl.neighbors import advertisement, arp_request, solicitation
from pyovn.packet.checksum import checksum, pseudo_header
from tests.controller.pinctrl.frames import A6, B6, CLIENT, SERVER, icmp4, solicit6, udp4


def test_arp_request_is_built_from_the_addresses_of_the_original_packet() -> None:
    made = arp_request(udp4())
    assert made is not None
    assert made[:14] == SERVER + CLIENT + b"\x08\x06"
    assert made[14:].hex() == "0001080006040001" + CLIENT.hex() + "0a00000b" + "00" * 6 + "0a000001"


def test_arp_request_is_built_for_an_ipv6_packet_and_a_solicitation_for_an_ipv4_packet() -> None:
    request = arp_request(solicit6())
    question = solicitation(udp4(), B6)
    assert request is not None and question is not None
    assert request[12:].hex() == "08060001080006040001" + CLIENT.hex() + "00" * 4 + "00" * 6 + "00" * 4
    assert question == solicitation(solicit6(), B6)


def test_neighbor_advertisement_is_built_from_the_solicitation() -> None:
    made = advertisement(solicit6(), router=True)
    assert made is not None
    assert made[:14] == CLIENT + SERVER + b"\x86\xdd"
    assert int.from_bytes(made[22:38], "big") == B6
    assert int.from_bytes(made[38:54], "big") == A6
    assert (made[54], made[58], made[62:78]) == (136, 0xE0, B6.to_bytes(16, "big"))
    assert made[78:] == b"\x02\x01" + SERVER
    assert checksum(made[54:], pseudo_header(B6, A6, 58, len(made) - 54)) == 0


def test_neighbor_advertisement_for_a_host_has_no_router_flag() -> None:
    made = advertisement(solicit6(), router=False)
    assert made is not None
    assert made[58] == 0x60


def test_solicitation_is_sent_to_the_solicited_node_address() -> None:
    target = 0xFE80 << 112 | 0x123456
    made = solicitation(solicit6(), target)
    assert made is not None
    assert made[:6].hex() == "3333ff123456"
    assert made[62:78] == target.to_bytes(16, "big")
    assert made[21] == 255


def test_invalid_neighbor_solicitation_gets_no_advertisement() -> None:
    assert advertisement(icmp4(), router=False) is None
    for length in range(len(solicit6())):
        assert advertisement(solicit6()[:length], router=False) is None


@given(st.binary(max_size=120))
def test_building_arp_and_nd_packets_raises_no_exception_for_arbitrary_frames(frame: bytes) -> None:
    arp_request(frame)
    advertisement(frame, router=True)
    solicitation(frame, 1)


def test_duplicate_address_detection_gets_no_answer() -> None:
    assert advertisement(solicit6()[:22] + bytes(16) + solicit6()[38:], router=True) is None
