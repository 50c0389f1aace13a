"""Whatever a guest puts into its offload header, each delivered frame is one that the ACL allows.

`PYOVN_GUEST_SEEDS=0:50` runs more seeds. tests/kernels/guests.sh runs these tests on the kernel module too.
"""

import os
from random import Random

import pytest

from pyovn.packet.checksum import checksum
from tests.guests import frames
from tests.guests.frames import Sent
from tests.guests.host import EXITS
from tests.guests.rules import ACK, ACLS, GRE, IPV4, PSH, TCP, UDP, Acl, fields_of
from tests.kernels.counters.host import TUNNELS

pytestmark = [pytest.mark.integration, pytest.mark.long, pytest.mark.essential]

SEEDS = range(*map(int, os.environ.get("PYOVN_GUEST_SEEDS", "0:1").split(":")))
FRAMES_PER_SEED = 60


def forbidden_arrivals(host, acl, dice, exits, cache):
    """Send odd frames, and describe each that has led to a forbidden one.

    `cache` says which of the frame's passes through the datapath find a flow: "none", "first" or "all".
    """
    host.enforce(acl)
    found = []
    arrived = 0
    for _ in range(FRAMES_PER_SEED):
        odd = frames.odd_frame(dice)
        exit_name = dice.choice(exits)
        sender = dice.choice(["vm", "vm", "container", "geneve", "vxlan"])
        if sender == exit_name or odd.header.kind:
            sender = dice.choice(["vm", "container"])
        host.empty_cache()
        if cache == "first":
            for version in (4, 6):
                host.deliver(sender, frames.transport(version, UDP, port=23), exit_name)
        elif cache == "all":
            # The first frame through a tunnel only teaches the datapath about the remote host.
            for _ in range(2):
                host.deliver(sender, Sent(odd.frame), exit_name)
        arrivals = host.deliver(sender, odd, exit_name)
        arrived += len(arrivals)
        forbidden = [fields_of(frame) for frame in arrivals if not acl.allows(frame)]
        if forbidden:
            found.append(f"{sender} to {exit_name}: {odd} became {forbidden[0]}")
    assert arrived
    return "\n".join(found)


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("name", ACLS)
def test_frames_that_miss_the_cache_obey_the_acl(host, name, seed):
    dice = Random(f"{name} miss {seed}")
    assert not forbidden_arrivals(host, ACLS[name], dice, list(EXITS), cache="none")


@pytest.mark.parametrize("seed", SEEDS)
def test_frames_that_miss_the_cache_after_connection_tracking_obey_the_acl(host, seed):
    dice = Random(f"later miss {seed}")
    assert not forbidden_arrivals(host, ACLS["stateful"], dice, list(EXITS), cache="first")


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("name", ACLS)
def test_frames_that_match_a_cached_flow_obey_the_acl(host, name, seed):
    dice = Random(f"{name} cached {seed}")
    assert not forbidden_arrivals(host, ACLS[name], dice, list(EXITS), cache="all")


@pytest.mark.parametrize("is_cached", [False, True], ids=["miss", "cached"])
@pytest.mark.parametrize("name", ACLS)
def test_known_tricks_do_not_pass_the_acl(host, name, is_cached):
    acl = ACLS[name]
    host.enforce(acl)
    passed = []
    for trick, sent in frames.known_tricks():
        for exit_name in EXITS:
            host.empty_cache()
            if is_cached:
                host.deliver("vm", Sent(sent.frame), exit_name)
            if not all(map(acl.allows, host.deliver("vm", sent, exit_name))):
                passed.append(f"{trick} to {exit_name}")
    assert not passed


def test_long_datagram_of_an_old_guest_arrives_as_fragments(host):
    if host.kind == "python":
        pytest.skip("Linux does not pass such frames to a packet socket")
    host.enforce(ACLS["stateful"])
    sent = frames.bulk(4, UDP, size=2992).segmented(frames.UDP_FRAGMENTS, 1000)
    # The first attempt misses the cache.
    for _ in range(2):
        arrivals = host.deliver("vm", sent, "plain")
        assert sum(frame[34:].count(b"x") for frame in arrivals) == 2992


@pytest.mark.parametrize("exit_name", EXITS)
@pytest.mark.parametrize("name", ACLS)
def test_ordinary_offloads_arrive(host, name, exit_name):
    acl = ACLS[name]
    host.enforce(acl)
    for sent in frames.ordinary_frames():
        host.empty_cache()
        # The first attempt misses the cache.
        for _ in range(2):
            arrivals = host.deliver("vm", sent, exit_name)
            assert sum(frame.count(b"x") for frame in arrivals) >= sent.frame.count(b"x"), sent
            assert all(map(acl.allows, arrivals)), sent


@pytest.mark.parametrize("is_gre", [False, True], ids=["plain", "gre"])
@pytest.mark.parametrize("sender", ["vm", "container", "geneve", "vxlan"])
def test_ordinary_checksums_are_finished_as_linux_would(host, sender, is_gre, request):
    if is_gre and sender in TUNNELS and host.kind == "python":
        reason = "a socket hides the offloads of a virtual link, and the switch does not look for them inside GRE"
        request.applymarker(pytest.mark.xfail(reason=reason))
    host.enforce(ACLS["allow list"])
    for sent in frames.ordinary_frames():
        if sent.header.kind or is_gre != (fields_of(sent.frame)["nw_proto"] == GRE):
            continue
        start, place = sent.header.start, sent.header.start + sent.header.offset
        expected = sent.frame[6:place] + checksum(sent.frame[start:]).to_bytes(2) + sent.frame[place + 2 :]
        host.empty_cache()
        # The first attempt misses the cache.
        for _ in range(2):
            arrivals = host.deliver(sender, sent, "plain")
            assert [frame[6:] for frame in arrivals] == [expected], sent


@pytest.mark.parametrize("sender", ["vm", "container"])
def test_ordinary_offloads_stay_in_the_kernel(host, sender):
    if host.kind == "python":
        pytest.skip("this datapath is not in the kernel")
    host.enforce(ACLS["stateful"])
    for sent in [*frames.ordinary_frames(), frames.bulk(4, UDP), frames.bulk(6, UDP)]:
        # Linux before 6.2 refuses UDP segmentation in a virtio-net header.
        if not host.deliver(sender, sent, "offloading") and sent.header.kind == frames.UDP_SEGMENTS:
            continue
        with host.paused():
            assert host.deliver(sender, sent, "offloading"), sent


@pytest.mark.xfail(reason="segments lack the PSH and FIN of their long frame; cutting it for that would slow all TCP")
def test_rule_for_the_push_flag_sees_each_segment(host):
    acl = Acl([{"dl_type": IPV4, "nw_proto": TCP, "tcp_flags": ACK}], is_allow_list=False)
    host.enforce(acl)
    sent = frames.bulk(4, TCP, flags=ACK | PSH)
    arrivals = host.deliver("vm", sent, "plain") + host.deliver("vm", sent, "plain")
    assert all(map(acl.allows, arrivals))
