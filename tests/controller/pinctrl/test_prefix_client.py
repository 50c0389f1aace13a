"""Tests how the DHCPv6 client obtains, renews and loses a delegated prefix."""

from __future__ import annotations

from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pyovn.controller.pinctrl.dhcp6 import Message, format_option, parse_options
from pyovn.controller.pinctrl.prefix_client import Grant, Prefix, PrefixClient, State, read_grant

SOLICIT = 1
ADVERTISE = 2
REQUEST = 3
RENEW = 5
REBIND = 6
REPLY = 7
SERVER = b"\0\3\0\1server"
NUMBER = 7
GIVEN = Prefix(0xFD11 << 112, 64)


def granted(*, number=NUMBER, renew=100, rebind=160, preferred=200, valid=300, prefix=GIVEN, status=0):
    """The body of a server's IA_PD option that grants a prefix."""
    times = b"".join(value.to_bytes(4, "big") for value in (number, renew, rebind))
    said = (
        preferred.to_bytes(4, "big")
        + valid.to_bytes(4, "big")
        + bytes((prefix.length,))
        + prefix.address.to_bytes(16, "big")
    )
    return times + format_option(26, said) + (format_option(13, status.to_bytes(2, "big")) if status else b"")


class Talk:
    """A prefix delegation client with a simulated clock."""

    def __init__(self):
        self.client = PrefixClient(0x020000000001, NUMBER)
        self.now = 0.0

    def next(self):
        """Advance to the client's next message, and return its type and options."""
        self.now = max(self.now, self.client.due)
        message = self.client.next_message(self.now)
        return (message[0], dict(parse_options(message[4:]))) if message else None

    def answer(self, kind, option, transaction=None):
        """Deliver a server's message to the client; returns whether the client accepts it as a reply."""
        options = {1: b"", 2: SERVER, 25: option}
        return self.client.receive(Message(None, kind, transaction or self.client.transaction, options), self.now)


def having():
    """A client that has completed the exchange and holds a lease."""
    talk = Talk()
    assert talk.next()[0] == SOLICIT
    assert talk.answer(ADVERTISE, granted())
    kind, options = talk.next()
    assert (kind, options[2], options[1].hex()) == (REQUEST, SERVER, "00030001020000000001")
    assert options[25][12:].hex() == "001a0019" + "00" * 8 + "40" + "fd11" + "00" * 14
    assert talk.answer(REPLY, granted())
    assert (talk.client.state, str(talk.client.prefix), talk.client.due) == (State.HAVING, "fd11::/64", talk.now + 100)
    return talk


def test_delegated_prefix_is_renewed_each_time_t1_expires():
    talk = having()
    began = talk.now
    for turn in (1, 2, 3):
        kind, options = talk.next()
        assert (kind, options[2], talk.now) == (RENEW, SERVER, began + 100 * turn)
        assert talk.answer(REPLY, granted())


def test_client_rebinds_and_then_solicits_if_the_server_does_not_answer_renew():
    talk = having()
    first_sent = {}
    while talk.now < 400:
        kind, options = talk.next()
        first_sent.setdefault(kind, (talk.now, 2 in options))
    assert [*first_sent] == [RENEW, REBIND, SOLICIT]
    assert (
        first_sent[RENEW] == (100.0, True)
        and 160 <= first_sent[REBIND][0] <= 190
        and 300 <= first_sent[SOLICIT][0] <= 330
    )
    assert not first_sent[REBIND][1] and not first_sent[SOLICIT][1]


def test_dhcpv6_solicit_retransmissions_back_off_exponentially():
    talk = Talk()
    times = []
    for _ in range(8):
        assert talk.next()[0] == SOLICIT
        times.append(talk.now)
    assert [after - before for before, after in pairwise(times)] == [1, 2, 4, 8, 16, 30, 30]


def test_retransmissions_keep_the_transaction_id_of_their_exchange():
    talk = Talk()
    talk.next()
    first = talk.client.transaction
    talk.next()
    assert talk.answer(ADVERTISE, granted(), first)
    talk.next()
    assert talk.client.transaction != first


def test_client_solicits_again_after_ten_unanswered_requests():
    talk = Talk()
    talk.next()
    talk.answer(ADVERTISE, granted())
    assert [talk.next()[0] for _ in range(11)] == [REQUEST] * 10 + [SOLICIT]


def test_client_solicits_again_if_the_server_has_no_binding():
    talk = having()
    talk.next()
    assert talk.answer(REPLY, granted(status=3))
    assert talk.next()[0] == SOLICIT


def test_invalid_dhcpv6_replies_are_ignored():
    talk = Talk()
    talk.next()
    assert not talk.answer(ADVERTISE, granted(), transaction=b"abc")
    assert talk.answer(ADVERTISE, granted(status=6)) and talk.answer(REPLY, granted())
    assert talk.client.state is State.ASKING


@pytest.mark.parametrize(
    ("option", "grant"),
    [
        (granted(), Grant(GIVEN, 100, 160, 300)),
        (granted(renew=0, rebind=0), Grant(GIVEN, 100, 160, 300)),
        (
            granted(renew=2**32 - 1, rebind=2**32 - 1, valid=2**32 - 1),
            Grant(GIVEN, float("inf"), float("inf"), float("inf")),
        ),
        (granted(number=8), None),
        (granted(valid=0, preferred=0), None),
        (granted(preferred=301), None),
        (granted(renew=161), None),
        (granted(status=6), None),
        (granted(prefix=Prefix(0, 129)), None),
        (granted()[:12], None),
        (granted()[:-1], None),
        (b"", None),
    ],
)
def test_granted_prefixes_are_parsed(option, grant):
    assert read_grant(option, NUMBER) == grant


@given(st.binary(max_size=60))
def test_prefix_delegation_parser_raises_no_exception_for_arbitrary_options(noise):
    read_grant(noise, 0)
    read_grant(bytes(12) + noise, 0)
