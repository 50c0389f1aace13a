"""A server's limit on the depth of JSON is exact, however the text is cut into pieces."""

import json
from random import Random

import pytest

from pyovn.ovsdb.protocol.jsonrpc import TOO_DEEP, ProtocolError
from pyovn.ovsdb.protocol.nesting import MAX_DEPTH, Nesting, parse_limited
from pyovn.ovsdb.serving.configuration import ConfigurationError, parse_configuration
from tests.ovsdb.wires import Client, deliver, new_server


def nested_text(random, depth):
    """Each level has a string that looks like JSON, and most have a shallow neighbor."""
    text = "0"
    for level in range(depth):
        word = json.dumps("".join(random.choices('[]{}"\\x', k=random.randrange(5))))
        neighbor = "[[],{}]" if level > 1 else "0"
        text = random.choice([f"[{word},{neighbor},{text}]", f"{{{word}:{text}}}"])
    return text.encode()


def pieces(random, text):
    while text:
        size = random.choice([1, 2, 7, 500, len(text)])
        yield text[:size]
        text = text[size:]


def feed(random, text):
    nesting = Nesting()
    for piece in pieces(random, text):
        nesting.check(piece)


def send_echo(random, client, depth):
    """The request itself and its parameters are two of the levels."""
    request = b'{"id":1,"method":"echo","params":[%b]}' % nested_text(random, depth - 2)
    for piece in pieces(random, request):
        client.send(piece)
        deliver(client.server, client)


@pytest.mark.parametrize("seed", range(10))
def test_limit_is_exact(seed):
    random = Random(seed)
    feed(random, nested_text(random, MAX_DEPTH) * 2)
    with pytest.raises(ProtocolError, match="nesting depth"):
        feed(random, nested_text(random, 5) + nested_text(random, MAX_DEPTH + 1))


@pytest.mark.parametrize("seed", range(10))
def test_server_keeps_the_limit_among_short_and_long_requests(seed, caplog):
    random = Random(seed)
    client = Client(new_server(), 1)
    depths = random.choices([2, 3, 5, MAX_DEPTH], k=12)
    for depth in depths:
        send_echo(random, client, depth)
    assert (len(client.heard), client.closed) == (len(depths), None)

    send_echo(random, client, MAX_DEPTH + 1)
    assert (len(client.heard), client.closed) == (len(depths), "Protocol error")
    assert "nesting depth" in caplog.text


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-32"])
def test_limit_of_a_file_is_the_same_in_each_encoding(encoding):
    def file_of(depth):
        return ('["\\"[",' + "[" * (depth - 1) + "]" * depth).encode(encoding)

    assert parse_limited(file_of(MAX_DEPTH))[0] == '"['
    with pytest.raises(ValueError, match="nesting depth"):
        parse_limited(file_of(MAX_DEPTH + 1))


@pytest.mark.parametrize("depth", [MAX_DEPTH + 1, 1_000_000])
def test_deep_configuration_file_is_refused_with_a_warning(depth):
    warnings = []
    with pytest.raises(ConfigurationError):
        parse_configuration("[" * depth + "]" * depth, warnings.append)
    assert warnings == [f"config: reading JSON failed ({TOO_DEEP})"]
