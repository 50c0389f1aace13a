"""Tests that shortened ACL matches show the part in which they differ."""

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from pyovn.diagnostics.tools.picture.matches import shortened

WEB = "pg_e5de3809_ab6b_58a1_9c2d_0123456789ab"
DB = "pg_ee3b4afa_b0be_570c_a26e_69f49fdc0cbf"
ADDRESSES = ", ".join(f"10.0.0.{number}" for number in range(10))


@pytest.mark.parametrize(
    "rows",
    [
        {"outport == @g && ip": "outport == @g && ip", "1": "1"},
        {
            f"outport == @{WEB} && ip4 && ip4.src == 0.0.0.0/0 && tcp && tcp.dst == 22": "… tcp && tcp.dst == 22",
            f"outport == @{WEB} && ip4 && ip4.src == 0.0.0.0/0 && tcp && tcp.dst == 80": "… tcp && tcp.dst == 80",
        },
        {
            f"outport == @{WEB} && ip4 && tcp && tcp.dst == 22": "outport == @pg_e5de38…89ab … tcp.dst == 22",
            f"outport == @{DB} && ip4 && tcp && tcp.dst == 22": "outport == @pg_ee3b4a…0cbf … tcp.dst == 22",
        },
        {
            f"ip4.src == {{{ADDRESSES}, 10.1.1.1}}": "…8, 10.0.0.9, 10.1.1.1}",
            f"ip4.src == {{{ADDRESSES}, 10.2.2.2}}": "…8, 10.0.0.9, 10.2.2.2}",
        },
    ],
)
def test_terms_common_to_several_acl_matches_are_omitted(rows):
    assert shortened(list(rows)) == list(rows.values())


TERMS = [
    f"outport == @{WEB}",
    f"outport == @{DB}",
    f"outport == @{WEB[:20]}0{WEB[20:]}",
    "ip4",
    "tcp",
    "tcp.dst == 22",
    "(udp || sctp)",
]


@given(
    st.lists(
        st.sets(st.sampled_from(TERMS), min_size=1).map(lambda terms: " && ".join(sorted(terms))),
        unique=True,
        max_size=6,
    )
)
@example(
    [
        " && ".join(terms)
        for first in (["ip4", TERMS[0]], ["(udp || sctp)", "ip4", TERMS[2], TERMS[0]])
        for terms in ([*first, TERMS[1]], [*first, TERMS[1], "tcp", "tcp.dst == 22"])
    ]
    + [f"{TERMS[1]} && tcp && tcp.dst == 22"]
)
def test_distinct_acl_matches_stay_distinct_when_shortened(matches):
    assert len(set(shortened(matches))) == len(matches)
