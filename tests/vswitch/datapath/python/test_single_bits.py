"""Flipping any single bit of a cached packet must give the same output and connections as without the exact-match
cache.
"""

import pytest

from tests.vswitch.board import parse_rule
from tests.vswitch.conntrack.frames import tcp, udp
from tests.vswitch.datapath.python.twin_switches import FIREWALL, beginning, make_pair, tracked

PORTS = (1000, 80)
BACK = (80, 1000)
SYN = 2
ACK = 16
TALKS = {
    "tcp": lambda family: [
        ("p1", tcp(family, 1, 2, PORTS, SYN)),
        ("p2", tcp(family, 2, 1, BACK, SYN | ACK)),
        ("p1", tcp(family, 1, 2, PORTS, ACK)),
        ("p2", tcp(family, 2, 1, BACK, ACK)),
    ],
    "udp": lambda family: [("p1", udp(family, 1, 2, *PORTS)), ("p2", udp(family, 2, 1, *BACK))],
}


@pytest.mark.parametrize("protocol", TALKS)
@pytest.mark.parametrize("family", [4, 6])
def test_flipping_any_bit_of_a_cached_packet_gives_the_same_result_as_without_the_cache(family, protocol):
    warm, cold = pair = make_pair()
    for board in pair:
        board.ask(*map(parse_rule, (*FIREWALL, *beginning())))
    conversation = TALKS[protocol](family)
    size = len(conversation[0][1])
    for step in (*conversation, *conversation[-2:], *conversation[-2:]):
        assert warm.send(*step) == cold.send(*step) != []
    assert warm.switch.userspace.ports["p1"].entries
    for at in range(8 * size):
        port, frame = conversation[-1 - at % 2]
        flipped = bytearray(frame)
        flipped[at // 8] ^= 0x80 >> at % 8
        # After each damaged packet, send intact ones that use the cache entry or recreate it.
        for step in ((port, bytes(flipped)), *conversation[-2:]):
            assert warm.send(*step) == cold.send(*step), f"bit {at}"
    assert tracked(warm) == tracked(cold)
