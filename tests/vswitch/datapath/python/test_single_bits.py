"""A packet that differs in any single bit from those that go the short way is treated as by the tables, and leaves the same connections."""

import pytest

from tests.vswitch.board import parse_rule
from tests.vswitch.conntrack.frames import tcp, udp
from tests.vswitch.datapath.python.test_exact_match import make_pair
from tests.vswitch.datapath.python.test_firewalls import FIREWALL, beginning, tracked

PORTS, BACK = (1000, 80), (80, 1000)
SYN, ACK = 2, 16
TALKS = {
    "tcp": lambda family: [
        ("p1", tcp(family, 1, 2, PORTS, SYN)), ("p2", tcp(family, 2, 1, BACK, SYN | ACK)),
        ("p1", tcp(family, 1, 2, PORTS, ACK)), ("p2", tcp(family, 2, 1, BACK, ACK)),
    ],
    "udp": lambda family: [("p1", udp(family, 1, 2, *PORTS)), ("p2", udp(family, 2, 1, *BACK))],
}  # fmt: skip


@pytest.mark.parametrize("protocol", TALKS)
@pytest.mark.parametrize("family", [4, 6])
def test_cache_key_covers_every_deciding_bit(family, protocol):
    warm, cold = pair = make_pair()
    for board in pair:
        board.ask(*map(parse_rule, (*FIREWALL, *beginning())))
    talk = TALKS[protocol](family)
    size = len(talk[0][1])
    for step in (*talk, *talk[-2:], *talk[-2:]):
        assert warm.send(*step) == cold.send(*step) != []
    assert warm.switch.userspace.ports["p1"].entries
    for at in range(8 * size):
        port, frame = talk[-1 - at % 2]
        turned = bytearray(frame)
        turned[at // 8] ^= 0x80 >> at % 8
        # In between comes one that goes the short way, or makes it anew.
        for step in ((port, bytes(turned)), *talk[-2:]):
            assert warm.send(*step) == cold.send(*step), f"bit {at}"
    assert tracked(warm) == tracked(cold)
