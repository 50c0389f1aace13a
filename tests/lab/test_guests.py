"""The guests' network stack in IPv4 and IPv6, between two hosts and through a router."""

from __future__ import annotations

import pytest

from pyovn.lab import load
from pyovn.lab.guest import Guest
from pyovn.lab.guest.guest import NoRoute
from pyovn.lab.guest.tcp import State
from tests.lab.routed import routed

Ends = tuple[Guest, Guest]


@pytest.fixture(scope="module")
def ends() -> Ends:
    return routed()[1:]


FAMILIES = pytest.mark.parametrize(
    ("there", "router"), [("10.0.2.1", "10.0.1.254"), ("fd00:2::1", "fd00:1::fe")], ids=["IPv4", "IPv6"]
)


@FAMILIES
def test_ping_reaches_guests_and_routers(ends: Ends, there: str, router: str) -> None:
    ping = ends[0].ping(there, count=3)
    assert (ping.received, ping.why) == (3, "")
    assert {answer.ttl for answer in ping.answers} == {63}
    assert ends[0].ping(router).received == 1


@FAMILIES
@pytest.mark.parametrize("size", [1473, 9000])
def test_packet_larger_than_the_mtu_arrives_in_fragments(ends: Ends, there: str, router: str, size: int) -> None:
    captured = ends[1].capture()
    assert ends[0].ping(there, size=size).received == 1
    captured.stop()
    assert len(captured) > 2 and all(len(seen.frame) <= 1514 for seen in captured)


@FAMILIES
def test_ping_reports_an_unreachable_neighbor(ends: Ends, there: str, router: str) -> None:
    nobody = there.removesuffix("2.1").removesuffix("2::1") + ("1.77" if "." in there else "1::77")
    ping = ends[0].ping(nobody)
    assert not ping.received and ("Destination Host Unreachable" in ping.why or "Address unreachable" in ping.why)
    ends[0].stack.routing.added, kept = [], ends[0].stack.routing.added
    with pytest.raises(NoRoute, match="Network is unreachable"):
        ends[0].ping(there)
    ends[0].stack.routing.added = kept


@FAMILIES
def test_tcp_carries_a_request_and_a_reply(ends: Ends, there: str, router: str) -> None:
    client, server = ends
    assert client.tcp_connect(there, 81).state is State.REFUSED
    server.serve_tcp(80, lambda said: said * 1000 if said.endswith(b".") else None)
    connection = client.tcp_connect(there, 80, b"hello.")
    assert connection.connected and connection.received == b"hello." * 1000


@FAMILIES
def test_udp_gets_a_reply_only_from_an_open_port(ends: Ends, there: str, router: str) -> None:
    client, server = ends
    port = 53 if "." in there else 54
    server.serve_udp(port, lambda datagram: datagram.payload.upper())
    answer = client.ask_udp(there, port, b"hello")
    assert answer is not None and (str(answer.source), answer.port, answer.payload) == (there, port, b"HELLO")
    assert client.ask_udp(there, 99, b"hello") is None


@FAMILIES
def test_traceroute_lists_the_routers(ends: Ends, there: str, router: str) -> None:
    hops = ends[0].trace(there)
    assert [(str(hop.router), hop.reached) for hop in hops] == [(router, False), (there, True)]


def test_guest_can_ping_and_connect_to_its_own_addresses(ends: Ends) -> None:
    guest = ends[0]
    guest.serve_tcp(90, lambda said: b"me" if said else None)
    for own in ("127.0.0.1", "::1", "10.0.1.1", "fd00:1::1"):
        assert guest.ping(own).received == 1
        assert guest.tcp_connect(own, 90, b"?").received == b"me"


def test_router_advertisement_sets_prefix_mtu_and_route() -> None:
    net, guest, _ = routed(options="ipv6_ra_configs:address_mode=slaac ipv6_ra_configs:mtu=1400")
    guest.up = False
    guest.up = True
    net.world.run(5)
    assert "fd00:1::ff:fe00:1/64" in map(str, guest.addresses)
    assert guest.ping("fd00:2::1").received == 1
    assert guest.stack.path_mtu(guest.addresses[-1].ip, net.world.now) == 1400


def test_dhcpv6_assigns_an_address() -> None:
    net, guest, _ = routed(options="ipv6_ra_configs:address_mode=dhcpv6_stateful")
    dhcp = "--id=@o create DHCP_Options cidr='\"fd00:1::/64\"' options:server_id=02:00:00:00:01:01"
    net.must("node1", f"ovn-nbctl {dhcp} -- set Logical_Switch_Port p1 dhcpv6_options=@o")
    net.must("node1", "ovn-nbctl --wait=hv sync")
    guest.up = False
    assert str(guest.dhcp6()) == "fd00:1::1/128"
    assert guest.ping("fd00:2::1").received == 1


def test_controller_encodes_a_dhcp_option_that_only_the_southbound_database_defines() -> None:
    net, _, _ = routed()

    def userdata() -> str:
        net.wait(1)
        return net.must("node1", "ovs-ofctl -O OpenFlow15 dump-flows br-int")

    options = (
        "options:server_id=10.0.1.254 options:server_mac=02:00:00:00:01:01 options:lease_time=60 "
        'options:example=\'"\\"abc\\""\''
    )
    net.must(
        "node1",
        f"ovn-nbctl --wait=sb --id=@o create DHCP_Options cidr=0.0.0.0/0 {options} "
        "-- set Logical_Switch_Port p1 dhcpv4_options=@o",
    )
    net.stop("node1", "ovn-northd")
    row = net.must("node1", "ovn-sbctl create DHCP_Options name=example code=224 type=str").strip()
    assert "e0.03.61.62.63" in userdata()
    net.must("node1", f"ovn-sbctl set DHCP_Options {row} code=225")
    assert "e1.03.61.62.63" in userdata()


def test_guest_receives_a_dhcpv4_option() -> None:
    net = load('hosts = 1\n[switch.web]\nsubnet = "10.0.1.0/24"\ndhcp = true\n[vm.a]\nswitch = "web"\n')
    row = net.nbctl("--bare", "--columns=_uuid", "list", "DHCP_Options").strip()
    net.nbctl("--wait=hv", "set", "DHCP_Options", row, 'options:wpad="\\"http://proxy/\\""')
    guest = net.vms["a"].guest
    guest.dhcp()
    assert guest.stack.leases.v4.lease.options[252] == b"http://proxy/"
