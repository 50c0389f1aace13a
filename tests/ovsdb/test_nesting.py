"""A server's limit on the depth of JSON is exact, however the text is cut into pieces."""

import json
from random import Random

import pytest

from pyovn.ovsdb.protocol.jsonrpc import ProtocolError
from pyovn.ovsdb.protocol.nesting import MAX_DEPTH, Nesting


def nested_text(random, depth):
    """Each level has a string that looks like JSON, and most have a shallow neighbor."""
    text = "0"
    for level in range(depth):
        word = json.dumps("".join(random.choices('[]{}"\\x', k=random.randrange(5))))
        neighbor = "[[],{}]" if level > 1 else "0"
        text = random.choice([f"[{word},{neighbor},{text}]", f"{{{word}:{text}}}"])
    return text.encode()


def feed(random, text):
    nesting = Nesting()
    while text:
        size = random.choice([1, 2, 7, 500, len(text)])
        nesting.check(text[:size])
        text = text[size:]


@pytest.mark.parametrize("seed", range(10))
def test_limit_is_exact(seed):
    random = Random(seed)
    feed(random, nested_text(random, MAX_DEPTH) * 2)
    with pytest.raises(ProtocolError, match="nesting depth"):
        feed(random, nested_text(random, 5) + nested_text(random, MAX_DEPTH + 1))
