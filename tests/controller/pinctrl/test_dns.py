"""Tests that DNS queries get the same answers as from upstream."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pyovn.controller.pinctrl.dns import AUTHORITATIVE, RECURSION_AVAILABLE, answer
from pyovn.controller.pinctrl.frame import IPV4, IPV6, UDP, ethernet, ipv4, ipv6, with_checksum
from pyovn.core.coverage import counter
from pyovn.packet.checksum import checksum, pseudo_header
from pyovn.query import Engine
from pyovn.schemas import sb
from tests.controller.pinctrl.frames import A6, B6, CLIENT, SERVER, A, B
from tests.controller.rows import feed, host, uuid

VM1 = "03766d31036f766e036f726700"
OPTION = "0000291000000000000000"
"""The EDNS OPT record, with which a resolver announces the largest answer that it accepts (RFC 6891)."""


def network() -> Engine:
    """A switch with the key 1 and a few records."""
    db = host()
    feed(db, sb.DatapathBinding, uuid(1), tunnel_key=1)
    records = {"vm1.ovn.org": "192.168.1.11 fd01::11", "11.1.168.192.in-addr.arpa": "vm1.ovn.org"}
    feed(db, sb.DNS, uuid(2), records=records, datapaths=(uuid(1),))
    return db


def question(text: str, *, flags: str = "0100", counts: str = "0001000000000000", extra: str = "") -> bytes:
    """A frame with a DNS query. `text` is the name and type in hexadecimal."""
    body = bytes.fromhex("1234" + flags + counts + text + "0001" + extra)
    udp = b"\x0f\xa0\0\x35" + (8 + len(body)).to_bytes(2, "big") + b"\0\0" + body
    return ethernet(SERVER, CLIENT, IPV4, ipv4(A, B, UDP, udp, ttl=64))


@pytest.mark.parametrize(
    ("frame", "answered"),
    [
        (question(VM1 + "0001"), f"123481000001000100000000{VM1}00010001{VM1}0001000100000e100004c0a8010b"),
        (
            question("03564d31036f766e036f726700001c"),
            "12348100000100010000000003564d31036f766e036f726700001c000103564d31036f766e036f726700001c000100000e100010"
            "fd010000000000000000000000000011",
        ),
        (
            question(VM1 + "00ff"),
            (
                f"123481000001000200000000{VM1}00ff0001{VM1}0001000100000e100004c0a8010b{VM1}"
                "001c000100000e100010fd010000000000000000000000000011"
            ),
        ),
        (
            question(VM1 + "0001", counts="0001000000000001", extra=OPTION),
            f"123481000001000100000000{VM1}00010001{VM1}0001000100000e100004c0a8010b",
        ),
        (question("03766d32036f766e036f7267000001"), None),
        (question(VM1 + "0010"), None),
        (question(VM1 + "0001", flags="8100"), None),
        (question("023131310131033136380331393207696e2d61646472046172706100000c"), None),
    ],
    ids=[
        "A",
        "AAAA, in capitals",
        "ANY",
        "with an option",
        "another name",
        "another type",
        "an answer",
        "another pointer",
    ],
)
def test_dns_answers_match_upstream(frame: bytes, answered: str | None) -> None:
    made = answer(network(), 1, frame)
    assert (made[42:].hex() if made else None) == answered
    if made:
        assert made[:16] == frame[:16]
        assert made[26:38] == frame[26:38]
        assert int.from_bytes(made[16:18], "big") == len(made) - 14
        assert checksum(made[14:34]) == 0


def test_ptr_query_is_answered() -> None:
    made = answer(network(), 1, question("0231310131033136380331393207696e2d61646472046172706100000c"))
    assert made is not None
    assert made.endswith(bytes.fromhex("000c000100000e10000d" + VM1))


@pytest.mark.parametrize(
    ("name", "kind", "owned", "answered"),
    [
        ("0466697665036f726700", "001c", True, (0, 0)),
        ("0466697665036f726700", "0001", True, (0, 1)),
        ("0466697665036f726700", "001c", False, None),
        ("0466697665036f726700", "0010", True, (0, 0)),
        ("0466697665036f726700", "000f", True, (0, 0)),
        ("0466697665036f726700", "0041", True, (0, 0)),
        ("0466697665036f726700", "0010", False, None),
        ("03736978036f726700", "0001", True, (0, 0)),
        ("04736576656e036f726700", "001c", True, None),
    ],
)
def test_ovn_owned_name_gets_a_reply_to_every_type_of_query(
    name: str, kind: str, owned: bool, answered: tuple[int, int] | None
) -> None:
    db = host()
    feed(db, sb.DatapathBinding, uuid(1), tunnel_key=1)
    records = {"five.org": "10.0.0.5", "six.org": "fd00::6"}
    options = {"ovn-owned": str(owned).lower()}
    feed(db, sb.DNS, uuid(2), records=records, datapaths=(uuid(1),), options=options)
    made = answer(db, 1, question(name + kind))
    assert (made and (made[45] & 15, made[49])) == answered
    if answered == (0, 0):
        assert made[44] & AUTHORITATIVE and made[45] & RECURSION_AVAILABLE


def test_ipv6_answer_has_a_checksum() -> None:
    udp = with_checksum(question(VM1 + "0001")[34:], 6)
    made = answer(network(), 1, ethernet(SERVER, CLIENT, IPV6, ipv6(A6, B6, UDP, udp)))
    assert made is not None
    assert checksum(made[54:], pseudo_header(A6, B6, UDP, len(made) - 54)) == 0


def test_dns_records_apply_only_to_their_switch() -> None:
    assert answer(network(), 2, question(VM1 + "0001")) is None


@given(st.binary(max_size=60))
def test_dns_responder_raises_no_exception_for_arbitrary_queries(text: bytes) -> None:
    answer(host(), 1, question(text.hex()))


def test_dns_queries_are_counted() -> None:
    names = ("dns_query_total", "dns_query_type_a", "dns_cache_hit", "dns_cache_miss", "dns_response_sent")
    before = [counter(name).count for name in names]
    for datapath in (1, 2):
        answer(network(), datapath, question(VM1 + "0001"))
    assert [counter(name).count - was for name, was in zip(names, before)] == [2, 2, 1, 1, 1]
