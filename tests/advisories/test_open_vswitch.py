"""Vulnerabilities of Open vSwitch, tried on the switch's test board.

Where a cached megaflow was the fault, a first packet creates it, and a second one tries to use it.
"""

from __future__ import annotations

from contextlib import closing
from ipaddress import IPv4Address, IPv6Address
from itertools import product

import pytest

from pyovn.packet import icmp6
from pyovn.runtime.linux import bpf
from pyovn.runtime.linux.bpf_loader import Maps
from pyovn.vswitch.conntrack.fragments import LIFE_S, MAX_WAITING
from pyovn.vswitch.datapath.ebpf import kernel_flows, keys
from pyovn.vswitch.datapath.ebpf.program.flow_table import FLOWS, MAX_LISTED_MASKS
from tests.vswitch.board import Board, address, ipv4, ipv6, make_board, udp
from tests.vswitch.fragments import LONG, STATEFUL, fragment

A = "10.0.0.1"
B = "10.0.0.2"


@pytest.fixture
def board() -> Board:
    return make_board("p1", "p2", "p3")


def masks_searched(board: Board, port: str) -> int:
    """The number of megaflow masks that a packet from a port may have to try."""
    return len(board.switch.ofproto.ingress_ports[port].point.cache.groups)


def test_cve_2019_25076_masks_of_one_port_do_not_slow_down_another(board):
    """Packets that miss an allow-list in many ways create a mask each, and every lookup tries all masks."""
    board.add("ip,nw_src=10.0.0.2 actions=3", "priority=9,udp,tp_dst=1 actions=3", "priority=0 actions=drop")
    assert board.send("p2", udp(B, A, 1, 1))
    for source_bit, port_bit in product(range(16), repeat=2):
        source = str(IPv4Address(int(IPv4Address(B)) ^ 1 << source_bit))
        assert not board.send("p1", udp(source, B, 1, 1 ^ 1 << port_bit))
    assert masks_searched(board, "p1") > 50
    assert masks_searched(board, "p2") == 1


def test_cve_2019_25076_ebpf_datapath_limits_the_masks_of_each_port():
    with closing(Maps("test_", lengths={FLOWS: 4 * MAX_LISTED_MASKS})) as maps:
        try:
            table = kernel_flows.FlowTable(maps, secret=1)
        except bpf.BpfError as error:
            pytest.skip(f"needs bpf(2): {error}")

        def put(port: int, mask_number: int) -> None:
            mask = keys.KeyMask(keys.IN_PORT.bits | mask_number)
            key = port * (keys.IN_PORT.bits & -keys.IN_PORT.bits)
            table.put(mask, mask.apply(keys.stored(key)), 1, reserve=0)

        for number in range(MAX_LISTED_MASKS):
            put(1, number)
        with pytest.raises(kernel_flows.MasksFullError):
            put(1, MAX_LISTED_MASKS)
        put(2, MAX_LISTED_MASKS)


@pytest.mark.parametrize("kind", ["ip,nw_dst=10.0.0.2", "ipv6,ipv6_dst=fd00::2"])
def test_cve_2020_35498_frame_with_long_padding_is_parsed(board, kind):
    """A frame with more than 255 bytes of padding counted as malformed, and its megaflow dropped valid packets."""
    board.add(f"{kind} actions=2", "priority=0 actions=drop")
    frame = ipv6("fd00::1", "fd00::2", 59, b"") if "ipv6" in kind else udp(A, B, 1, 2)
    padded = frame + bytes(1000)
    assert board.send("p1", padded) == [("p2", padded)]
    assert board.send("p1", frame) == [("p2", frame)]


def test_cve_2021_3905_incomplete_datagrams_take_bounded_memory_and_expire(board):
    """Each fragment that waited for the rest of its datagram leaked a buffer."""
    board.add(*STATEFUL)
    waiting = board.switch.userspace.conntrack.fragments.gatherings
    for identification in range(MAX_WAITING + 200):
        assert not board.send("p1", fragment(LONG, 0, 64, ident=identification))
    assert len(waiting) == MAX_WAITING
    board.now += LIFE_S + 1
    board.settle()
    assert not waiting


@pytest.mark.parametrize("protocols", [(0, 17), (17, 0)])
def test_cve_2023_1668_ip_protocol_0_does_not_switch_off_the_changes_to_headers(board, protocols):
    """The megaflow of a packet with the protocol 0 lacked its changes to the IP header, and matched any protocol."""
    board.add("ip actions=mod_nw_src:192.0.2.9,dec_ttl,2")
    datagram = udp(A, B, 1, 2)[34:]
    for protocol in protocols:
        ((_, sent),) = board.send("p1", ipv4(A, B, protocol, datagram))
        assert (sent[22], sent[26:30]) == (63, address("192.0.2.9"))


def advertisement(target: str) -> bytes:
    source = IPv6Address("fd00::1")
    destination = IPv6Address("ff02::1")
    message = icmp6.Icmp6(136, 0, 0, IPv6Address(target).packed)
    return ipv6(str(source), str(destination), 58, icmp6.build(message, int(source), int(destination)), hops=255)


@pytest.mark.parametrize("matching, other", [("drop", "2"), ("2", "drop")])
def test_cve_2023_5366_megaflow_matches_the_target_of_a_neighbor_advertisement(board, matching, other):
    """The megaflow of an advertisement that missed a flow left out the target, so the flow never applied again."""
    board.add(f"icmp6,icmp_type=136,icmp_code=0,nd_target=fd00::7 actions={matching}", f"priority=0 actions={other}")
    assert bool(board.send("p1", advertisement("fd00::1"))) == (other != "drop")
    assert bool(board.send("p1", advertisement("fd00::7"))) == (matching != "drop")
