"""A guest that has its frames cut finely gets no more of the slow path than any other.

The switch is stopped while the guest floods, so the tests count frames and need no clock.
"""

import pytest

from pyovn.packet.offload import MAX_SEGMENTS
from tests.guests import frames
from tests.guests.rules import SYN, TCP, UDP, Acl, fields_of

pytestmark = [pytest.mark.integration, pytest.mark.long, pytest.mark.essential]

FLOODS = {
    "smallest segments": frames.bulk(4, TCP, size=60_000, segment=8),
    "small segments": frames.bulk(4, TCP, size=60_000, segment=48),
    "tagged segments": frames.bulk(4, TCP, size=60_000, segment=48).tagged(b"\x81\0\0\7"),
    "fragments": frames.bulk(4, UDP, size=60_000).segmented(frames.UDP_FRAGMENTS, 48),
    "unusual flags": frames.bulk(4, TCP, size=60_000, segment=48, flags=SYN),
}
FEW_SEGMENTS = 3 * 1250
"""Three frames of a flood with 48 bytes in each segment. The kernel cuts that many within one time slice."""


@pytest.mark.parametrize("name", FLOODS)
def test_other_guest_waits_for_few_segments_of_a_flood(host, name):
    host.enforce(Acl([], is_allow_list=False))
    host.empty_cache()
    with host.stopped():
        for _ in range(24):
            host.send("vm", FLOODS[name], "plain")
        host.send("container", frames.transport(6, UDP, port=67), "plain")
    ports = [fields_of(frame).get("tp_dst") for frame in host.arrivals()]
    assert 67 in ports
    assert ports.index(67) < FEW_SEGMENTS


@pytest.mark.parametrize("name", FLOODS)
def test_ebpf_program_lets_a_bounded_number_of_segments_wait(host, name):
    if host.kind != "ebpf":
        pytest.skip("the other datapaths bound their queues by the size of a socket")
    host.enforce(Acl([], is_allow_list=False))
    host.empty_cache()
    with host.stopped():
        for _ in range(24):
            host.send("vm", FLOODS[name], "plain")
    assert len(host.arrivals()) <= MAX_SEGMENTS
