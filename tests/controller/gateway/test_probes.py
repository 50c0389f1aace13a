"""The kinds of ARP request with which a next hop is probed."""

from ipaddress import IPv4Address, IPv4Network

import pytest

from pyovn.controller.gateway.next_hops import parse_next_hop
from pyovn.controller.gateway.probes import FORGETS_AFTER, RETRY_S, Probe
from pyovn.controller.gateway.status import Health
from pyovn.controller.physical.ports import Plug

NEXT_HOP = parse_next_hop("outside:172.16.0.1")
ITS_MAC = bytes.fromhex("020000000001")


def is_link_local(request):
    return IPv4Address(request[28:32]) in IPv4Network("169.254.255.0/24")


def is_unaddressed(request):
    return request[28:32] == bytes(4)


def exchange(probe, turns, answers):
    """Let the next hop answer some of the requests; returns them all."""
    requests = []
    for _ in range(turns):
        now = probe.sends_at
        for request in [packet.data for packet in probe.tick(now, sent_until=now)]:
            requests.append(request)
            if answers(request):
                header = request[22:28] + ITS_MAC + bytes.fromhex("0806 0001 0800 0604 0002")
                assert probe.receive(header + ITS_MAC + request[38:42] + request[22:32], now + RETRY_S / 10)
    return requests


def new_probe():
    probe = Probe(NEXT_HOP, (Plug(1, None, False),), 0x02AABBCCDDEE)
    probe.has_flows = True
    return probe


@pytest.mark.parametrize("answers", [is_link_local, is_unaddressed])
def test_no_request_looks_like_an_ethernet_hosts_check_for_duplicates(answers):
    probe = new_probe()
    requests = []
    for kind, health in ((lambda _: False, Health.DOWN), (answers, Health.UP)) * 2:
        requests += exchange(probe, 10, kind)
        assert probe.health(probe.sends_at) is health
    assert not any(is_unaddressed(request) and request[14:16] == b"\0\x01" for request in requests)
    assert all(map(answers, requests[-20:])), "only the kind that works is sent, also while the next hop is silent"


def test_probes_that_wait_in_a_busy_switch_are_not_missed():
    probe = new_probe()
    exchange(probe, 3, is_link_local)
    busy_since = probe.sends_at
    for _ in range(20):
        list(probe.tick(probe.sends_at, sent_until=busy_since))
    assert probe.health(probe.sends_at) is not Health.DOWN
    exchange(probe, 5, lambda _: False)
    assert probe.health(probe.sends_at) is Health.DOWN


def test_next_hop_of_another_kind_is_found_after_a_long_silence():
    probe = new_probe()
    exchange(probe, 3, is_link_local)
    exchange(probe, FORGETS_AFTER + 5, is_unaddressed)
    assert probe.health(probe.sends_at) is Health.UP
