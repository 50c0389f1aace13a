"""The checks that the tools share, on single rows."""

from ipaddress import ip_interface

import pytest

from pyovn.catalogue import ports
from pyovn.catalogue.addresses import Holder, Owner, duplicate_fault, rivals
from pyovn.catalogue.entries import network_replacement, with_member
from pyovn.catalogue.fault import Fault, row_fault
from pyovn.catalogue.fix import Blank, line_of
from pyovn.catalogue.health_checks import unanswerable
from pyovn.catalogue.hosts import similar_network
from pyovn.catalogue.kinds import Kind
from pyovn.catalogue.placement import changed_hostname, is_registered
from pyovn.catalogue.tunnels import large_datapath_key, loopback_endpoint, obstacles, tunnel_fault
from pyovn.schemas import sb
from tests.catalogue.hosts import MAC, host


def last_word(fault):
    return fault and fault.fix.words[-1]


@pytest.mark.parametrize(
    ("near", "far", "kind", "setting"),
    [
        ({}, {"types": "vxlan"}, Kind.TUNNEL_TYPE, "external_ids:ovn-encap-type=geneve"),
        ({}, {"types": "stt vxlan"}, Kind.TUNNEL_TYPE, "external_ids:ovn-encap-type=stt,vxlan,geneve"),
        ({"zones": "a"}, {"zones": "b"}, Kind.TRANSPORT_ZONE, "external_ids:ovn-transport-zones=a"),
        ({"zones": "a"}, {"zones": "b c"}, Kind.TRANSPORT_ZONE, "external_ids:ovn-transport-zones=b,c,a"),
        ({}, {"zones": "b c"}, Kind.TRANSPORT_ZONE, "ovn-transport-zones"),
        ({}, {"ip": "fd00::2"}, Kind.ADDRESS_FAMILY, "external_ids:ovn-encap-ip=ADDRESS"),
    ],
)
def test_fix_for_a_missing_tunnel_changes_the_odd_host_and_keeps_its_other_entries(near, far, kind, setting):
    hosts = [host("near", **near), host("far", **far), host("third", **near)]
    assert obstacles(hosts[0], hosts[1]) == [kind]
    assert not obstacles(hosts[0], hosts[2])
    for one, other in (hosts[:2], hosts[1::-1]):
        fault = tunnel_fault(kind, one, other, hosts)
        assert (last_word(fault), fault.fix.details.host) == (setting, "far")


def test_loopback_endpoint_is_wrong_only_beside_a_real_one():
    assert loopback_endpoint(host("a", ip="127.0.0.1"), host("b"))
    assert not loopback_endpoint(host("a", ip="127.0.0.1"), host("b", ip="127.0.0.2"))
    assert not loopback_endpoint(host("a"), host("b", ip="127.0.0.2"))


@pytest.mark.parametrize(
    ("kind", "key", "setting"),
    [
        ("logical-switch", 4095, None),
        ("logical-switch", 4096, "other_config:requested-tnl-key=KEY"),
        ("logical-router", 4096, "options:requested-tnl-key=KEY"),
    ],
)
def test_tunnel_key_that_is_too_large_for_vxlan(kind, key, setting):
    datapath = sb.DatapathBinding("row", tunnel_key=key, external_ids={kind: "uuid", "name": "red"})
    assert last_word(large_datapath_key(datapath)) == setting


@pytest.mark.parametrize(
    ("wanted", "requests", "is_fault"),
    [("h1.example", {}, True), ("h1", {}, False), ("h10", {}, False), ("h1.example", {"h1": 1}, False)],
)
def test_changed_hostname(wanted, requests, is_fault):
    assert bool(changed_hostname(wanted, [host("chassis", hostname="h1")], requests)) is is_fault


def test_host_is_registered_by_either_name():
    hosts = [host("chassis", hostname="h1")]
    assert [is_registered([name], hosts) for name in ("chassis", "h1", "h2")] == [True, True, False]


@pytest.mark.parametrize(("network", "meant"), [("phsynet1", "physnet1"), ("physnet2", ""), ("storage", "")])
def test_similar_network(network, meant):
    assert similar_network(network, ["physnet1"]) == meant


@pytest.mark.parametrize(
    ("requested", "holder", "last"),
    [
        ("h1", "", None),
        ("h2,h1", "", None),
        ("h2", "", "options:requested-chassis=h1"),
        ("h2", "h2", 'options:requested-chassis="h2,h1"'),
    ],
)
def test_port_that_requests_another_host_keeps_the_one_that_runs_its_vm(requested, holder, last):
    hosts = [host("h1"), host("h2")]
    port = ports.Port("p", {"requested-chassis": requested}, holder=holder)
    assert last_word(ports.requested_elsewhere(port, hosts[0], hosts)) == last


@pytest.mark.parametrize(
    ("security", "last"),
    [((), None), ((MAC,), None), ((f"{MAC} 10.0.0.9",), None), ((f"{MAC} 10.0.0.2",), f"{MAC} 10.0.0.9")],
)
def test_virtual_address_that_port_security_forbids(security, last):
    port = ports.Port("vip", {"virtual-ip": "10.0.0.9"})
    assert last_word(ports.forbidden_virtual_ip(port, {"parent": security})) == last


@pytest.mark.parametrize(
    ("addresses", "mac", "last"),
    [
        ((f"{MAC} 10.0.0.2",), 0x020000000001, None),
        ((f"{MAC} 10.0.0.2", "unknown"), 0x020000000002, None),
        ((f"{MAC} 10.0.0.2",), None, None),
        ((f"{MAC} 10.0.0.2",), 0x020000000002, "02:00:00:00:00:02 10.0.0.2"),
    ],
)
def test_vm_with_another_mac_address(addresses, mac, last):
    assert last_word(ports.wrong_mac(ports.Port("p", {}), addresses, (), mac)) == last


def test_duplicate_address_is_allowed_for_disabled_ports_and_virtual_ones():
    kept = Holder("a", "", {}, True, ())
    other = Holder("b", "", {}, True, (f"{MAC} 10.0.0.2 10.0.0.3", "unknown"))
    assert duplicate_fault("10.0.0.2", kept, other).fix.words[2:] == ("b", f"{MAC} 10.0.0.3", "unknown")
    assert not duplicate_fault("10.0.0.2", kept._replace(is_enabled=False), other._replace(is_enabled=False))
    assert not duplicate_fault("10.0.0.2", kept, other._replace(kind="virtual", options={"virtual-parents": "a"}))


def test_owners_are_rivals_only_at_different_places_and_switches():
    assert rivals([Owner("a", "h1"), Owner("b", "h2")])
    assert not rivals([Owner("a", "h1"), Owner("b", "h1")])
    assert not rivals([Owner("a", "h1", "red"), Owner("b", "h2", "red")])


@pytest.mark.parametrize(
    ("source", "reason"),
    [
        ("10.0.0.9", ""),
        ("10.0.0.2", "its own address"),
        ("10.0.1.9", "outside the subnet"),
        ("10.0.0.255", "the subnet's broadcast address"),
    ],
)
def test_source_of_health_checks(source, reason):
    assert unanswerable(source, ["10.0.0.2"], [ip_interface("10.0.0.1/24")]) == reason


def test_one_entry_of_a_list_is_replaced():
    assert with_member(["a", "b", "c"], "x", instead_of="b") == "a,x,c"
    assert with_member(["a", "b"], "a", instead_of="b") == "a"
    assert line_of(network_replacement("p", "junk", Blank("NEW"))) == (
        """ovn-nbctl add Logical_Router_Port p networks '"NEW"' -- remove Logical_Router_Port p networks junk"""
    )


def test_faults_are_sorted_and_titled_by_their_rows():
    faults = [row_fault("B", "a", "x"), row_fault("A", "b", "x"), row_fault("A", "a", "y"), Fault("z")]
    assert [fault.text for fault in sorted(faults)] == ["z", "A a: y", "A b: x", "B a: x"]


def test_faults_with_one_sentence_are_sorted_by_their_fixes_and_stay_hashable():
    first, second = (row_fault("A", "a", "", network_replacement("p", old, "new")) for old in "ab")
    assert sorted({second, first, first}) == [first, second]
