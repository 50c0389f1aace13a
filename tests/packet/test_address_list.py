"""Parsing address lists of the form `MAC [IP…]`."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pyovn.packet.address_list import parse_address_list


@pytest.mark.parametrize(
    ("text", "ips", "rest"),
    [
        ("0:0:0:0:0:1", [], ()),
        (" 00:00:00:00:00:01,10.0.0.1 , FD00:0::1/64", ["10.0.0.1/32", "fd00::1/64"], ()),
        ("0:0:0:0:0:001 10.0.0.9/255.255.255.0 fd00::/ffff:: 0.0.0.0/0", ["10.0.0.9/24", "fd00::/16", "0.0.0.0/0"], ()),
        ("0:0:0:0:0:1 010.000.100.001 10.0.0.09/255.255.255.000", ["10.0.100.1/32", "10.0.0.9/24"], ()),
        ("0:0:0:0:0:1 10.0.0.1 10.0.0.300 10.0.0.2", ["10.0.0.1/32"], ("10.0.0.300", "10.0.0.2")),
        *(
            (f"0:0:0:0:0:1 {word}", [], (word,))
            for word in ("dynamic", "10.0.0.1/33", "10.0.0.1/", "10.0.0.1/0.0.0.255", "fe80::1%eth0")
        ),
    ],
)
def test_address_list_is_parsed_into_mac_ip_addresses_and_unparsed_rest(text, ips, rest):
    parsed = parse_address_list(text)
    assert (parsed.mac, [f"{ip}/{ip.length}" for ip in parsed.ips], parsed.rest) == (1, ips, rest)


@pytest.mark.parametrize("text", ["", ",", "unknown", "10.0.0.1 0:0:0:0:0:1", "0:0:0:0:1"])
def test_address_list_must_begin_with_a_mac_address(text):
    assert parse_address_list(text) is None


@given(st.text("0123456789abcdef:./, ²-"))
def test_arbitrary_text_after_a_mac_address_raises_no_exception(text):
    assert parse_address_list(f"0:0:0:0:0:1 {text}").mac == 1
