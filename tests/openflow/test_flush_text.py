"""`parse_flush` must reject invalid arguments, because ignoring one would delete the wrong connections."""

from __future__ import annotations

import pytest

from pyovn.openflow.text.flush_text import parse_flush


@pytest.mark.parametrize(
    ("words", "error"),
    [
        ("zone=65541", "failed to parse zone"),
        ("zone=-1", "failed to parse zone"),
        ("mark=1/0x100000000", "failed to parse mark"),
        ("ct_nw_proto=262", "failed to parse ct_nw_proto"),
        ("icmp_id=5", "invalid L4 fields"),
        ("ct_nw_proto=6 ct_nw_proto=17", "different protocols"),
        ("ct_nw_src=10.0.0.1 ct_ipv6_src=::1", "different protocols"),
    ],
)
def test_invalid_ct_flush_arguments_are_refused(words: str, error: str) -> None:
    with pytest.raises(ValueError, match=error):
        parse_flush(words.split())
