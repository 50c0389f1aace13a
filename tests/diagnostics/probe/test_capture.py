"""The captures of probes on Linux's devices."""

import socket
import subprocess
from contextlib import closing

import pytest

from pyovn.command_io.local_system import LocalSystem
from pyovn.core.value import replace
from pyovn.diagnostics.model.network.addresses import address_of
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from pyovn.diagnostics.tools.probe.host import Watched
from pyovn.diagnostics.tools.probe.packets import DnsQuery, NeighborQuery, Ping, Syn
from pyovn.diagnostics.tools.probe.session import patterns_for, sighting_of
from pyovn.packet.address import parse_mac
from tests.waiting import eventually

MAC = "02:00:00:00:00:fe"
OWN = parse_mac("02:00:00:00:00:01")


def ip(*commands):
    for command in commands:
        subprocess.run(["ip", *command.split()], check=True)


@pytest.fixture
def wire(own_namespace):
    """Sends frames out of the device `uplink`, whose other end `router` has an address of each family."""
    ip(f"link add uplink type veth peer name router address {MAC}", "link set uplink up", "link set router up")
    ip("address add 192.0.2.254/24 dev router", "address add 2001:db8::fe/64 nodad dev router")
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0) as sock:
        sock.bind(("uplink", 0))
        yield sock.send


@pytest.mark.parametrize(("source", "target"), [("192.0.2.1", "192.0.2.254"), ("2001:db8::1", "2001:db8::fe")])
def test_linux_answers_each_kind_of_probe(wire, source, target):
    ip(f"neighbor add {source} lladdr 02:00:00:00:00:01 dev router")
    ends = replace(address_of(source), mac=OWN), replace(address_of(target), mac=parse_mac(MAC))
    probes = [
        NeighborQuery(*ends),
        Ping(*ends, 0xA123, 50000, 1500),
        Syn(*ends, 0xA123, 50000, 1500, 9),
        DnsQuery(*ends, 0xA123, 50000),
    ]
    replies = []
    for probe in probes:
        with closing(LocalSystem(2).capture([Watched("uplink")], patterns_for([probe]))) as capture:

            def reply(probe=probe, capture=capture):
                wire(probe.frame())
                return next(
                    filter(None, (probe.reply_in(sighting_of(frame).packet) for frame in capture.frames(0.2))), None
                )

            replies.append(eventually(reply))
    assert replies[0].mac == parse_mac(MAC)
    assert [each.text for each in replies[1:]] == [
        "its reply",
        "a reset",
        f"an ICMP error from {target}: port unreachable",
    ]


def test_capture_keeps_the_vlan_and_leaves_other_traffic_in_the_kernel(wire):
    ends = address_of("192.0.2.1"), address_of("192.0.2.9")
    own, other = (Ping(*ends, mark, 50000).frame() for mark in (0xA123, 0xA124))
    with closing(LocalSystem(2).capture([Watched("router")], patterns_for([Ping(*ends, 0xA123)]))) as capture:
        wire(other)
        wire(own[:12] + b"\x81\x00\x00\x64" + own[12:])
        (frame,) = eventually(lambda: capture.frames(0.2))
    assert (sighting_of(frame).packet.vlan, frame.is_outgoing) == (100, False)


def test_missing_device_cannot_be_captured_on(own_namespace):
    with pytest.raises(CannotCheck, match="there is no device absent"):
        LocalSystem(2).capture([Watched("absent")], [])
