"""Seeded fuzz tests of tokens and invitation messages: any input is either refused or yields a well-typed value.

`PYOVN_FUZZ_CASES=100000` runs more cases.
"""

import base64
import io
import json
import os
import random
import socket
from contextlib import suppress
from ipaddress import ip_address
from typing import get_type_hints

import pytest

from pyovn.services import invitation
from pyovn.services.commands import ServiceError
from pyovn.services.invitation import (
    HOST_NAME,
    MAX_MESSAGE,
    MAX_TOKEN,
    Application,
    Refusal,
    Token,
    Welcome,
    decode,
    encode,
    format_token,
    parse_token,
    read_token,
    receive,
)
from pyovn.services.open_invitations import Invitation

CASES = int(os.environ.get("PYOVN_FUZZ_CASES", "1000"))
TOKEN = Token("host1", "192.0.2.1", 6649, "ab" * 32, "secret")
MESSAGES = (
    TOKEN,
    Application("secret", "request\n"),
    Welcome("a", "b", "c", "ssl:192.0.2.1:6642"),
    Refusal("no"),
    Invitation("a", "b", 1.5),
)
VALUES = (
    None,
    True,
    -1,
    0,
    65536,
    1e999,
    10**30,
    "",
    "\0",
    "\ud800",
    "é",
    "a\n",
    "../a",
    "::1",
    "::1%\0",
    "::1%..",
    "::1%" + "a" * 99,
    [],
    {},
)
PIECES = (
    b"[" * 2000,
    b"9" * 5000,
    b"\xff",
    b"\0",
    b'"',
    b"\\",
    b"\\u",
    b",",
    b"]",
    b"=",
    b"NaN",
    b"\xef\xbb\xbf",
    b"\n",
)


def damaged(data, dice):
    """The bytes with up to three random parts replaced, removed or added."""
    for _ in range(dice.randrange(4)):
        at = dice.randrange(len(data) + 1)
        data = (
            data[:at]
            + dice.choice((b"", dice.randbytes(dice.randrange(4)), dice.choice(PIECES)))
            + data[at + dice.randrange(4) :]
        )
    return data


def variant(message, dice):
    """An encoded message with randomly changed values, or with damaged bytes."""
    values = list(message)
    at = dice.randrange(len(message))
    values[at : at + dice.choice((0, 1, 1, 1))] = dice.choices(VALUES, k=dice.choice((0, 1, 1, 1)))
    return json.dumps(values).encode() if dice.randrange(2) else damaged(encode(message), dice)


@pytest.mark.parametrize(
    "form",
    ["{0}\n{1}\n", "\ufeff\n{0}\r\n{1}", " `{0}{1}`.", "{0} {1}\xa0", "> {0}\n> {1}\n\nRegards,\n", "{0}\u200b{1}"],
)
def test_token_survives_mail_and_chat(form):
    text = format_token(TOKEN)
    assert read_token(io.StringIO(form.format(text[:72], text[72:]))) == TOKEN


def test_fuzzed_token_is_either_valid_or_refused():
    dice = random.Random(1)
    accepted = []
    for _ in range(CASES):
        inside = "ovn1." + base64.urlsafe_b64encode(variant(TOKEN, dice)).decode()
        for text in (inside, os.fsdecode(damaged(format_token(TOKEN).encode(), dice))):
            with suppress(ServiceError):
                accepted.append(parse_token(text))
    assert CASES / 10 < len(accepted) < CASES
    for token in set(accepted):
        assert HOST_NAME.match(token.host) and ip_address(token.address) and 0 < token.port < 65536
        # The socket module encodes addresses with IDNA, and would raise other exceptions than OSError for a bad one.
        assert b"\0" not in token.address.encode("idna")
        assert parse_token(format_token(token)) == token


@pytest.mark.parametrize("message", MESSAGES, ids=lambda message: type(message).__name__)
def test_fuzzed_message_is_either_well_typed_or_refused(message):
    dice = random.Random(2)
    kind = type(message)
    accepted = [found for _ in range(CASES) if (found := decode(variant(message, dice), kind)) is not None]
    assert CASES / 20 < len(accepted) < CASES / 2
    assert {tuple(map(type, found)) for found in accepted} == {tuple(get_type_hints(kind).values())}
    assert all(str(value).isascii() for found in accepted for value in found)


def test_oversized_token_or_message_is_refused_without_being_parsed(monkeypatch):
    token = format_token(TOKEN._replace(secret="s" * MAX_TOKEN))
    message = encode(Refusal("r" * MAX_MESSAGE))
    monkeypatch.setattr(invitation.json, "loads", lambda _: pytest.fail("it was parsed"))
    with pytest.raises(ServiceError):
        parse_token(token)
    assert decode(message, Refusal) is None


class Endless:
    """A peer that never ends its line. Each read takes a second."""

    def __init__(self, size):
        self.size = size
        self.now = 0.0

    def settimeout(self, seconds):
        assert seconds > 0

    def recv(self, limit):
        self.now += 1
        return b"x" * min(limit, self.size)


def test_receiving_an_endless_line_stops_at_the_size_or_time_limit(monkeypatch):
    assert len(receive(Endless(16384))) == MAX_MESSAGE + 1
    slow = Endless(1)
    monkeypatch.setattr(invitation.time, "monotonic", lambda: slow.now)
    with pytest.raises(TimeoutError):
        receive(slow)
    assert slow.now == invitation.TIMEOUT_S


def test_received_line_ends_at_its_newline_or_when_the_connection_closes():
    for sent, line in ((b"a\nb", b"a"), (b"a", b"a"), (b"", b"")):
        near, far = socket.socketpair()
        with near, far:
            far.sendall(sent)
            far.shutdown(socket.SHUT_WR)
            assert receive(near) == line
