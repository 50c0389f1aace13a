"""`pyovn doctor` reports a physical network that a host needs only for routing exactly if packets are lost
without it.
"""

import json
from collections import Counter
from functools import cache
from itertools import product

import pytest

from pyovn.diagnostics.tools.doctor.mtus import mtus
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.report import result_of
from pyovn.diagnostics.tools.doctor.routing import bridged_redirects, routed_switches
from pyovn.lab import load
from tests.diagnostics.doctor.lab_system import DEVICES, LabSystem
from tests.diagnostics.fixes import filled

pytestmark = pytest.mark.long

CLOUD = """
hosts: 4
switch:
  red: {subnet: 10.0.1.0/24}
  blue: {subnet: 10.0.2.0/24}
  empty: {subnet: 10.0.3.0/24}
vm:
  a: {switch: red, host: node2, address: 10.0.1.2}
  b: {switch: blue, host: node3, address: 10.0.2.2}
router:
  r1: {switches: [red, blue, empty], outside: 172.16.0.10/24, gateway: node1}
"""
HOSTS = ("node1", "node2", "node3", "node4")
VLANS = {"red": 101, "blue": 102, "empty": 103}
PINGS = (("a", "10.0.2.2"), ("b", "10.0.1.2"), ("a", "172.16.0.1"), ("b", "172.16.0.1"))
SETTING = "ovs-vsctl set open . external_ids:"
BRIDGED = "lrp-set-redirect-type r1-outside bridged"
FLOATING = "lr-nat-add r1 dnat_and_snat 172.16.0.21 10.0.1.2 a 02:00:00:ff:00:21"
ANNOUNCED = "set Logical_Switch_Port outside-r1 options:nat-addresses=router"
UNANNOUNCED = "remove Logical_Switch_Port outside-r1 options nat-addresses"
BLUE_SIDE = "set Logical_Switch_Port blue-r1 options:"


def resident(*switches):
    return [f"set Logical_Router_Port r1-{name} options:reside-on-redirect-chassis=true" for name in switches]


def cloud(*changes, on_vlans=tuple(VLANS)):
    lab = load(CLOUD)
    reset_physical_switches(lab)
    for host in HOSTS:
        lab.must(host, f"{SETTING}ovn-chassis-mac-mappings=outside:1e:00:00:00:00:0{host[-1]}")
    localnets = (
        f"lsp-add-localnet-port {name} {name}-wire outside "
        f"-- set Logical_Switch_Port {name}-wire tag_request={VLANS[name]}"
        for name in on_vlans
    )
    lab.must("node1", f"ovn-nbctl --wait=hv {' -- '.join((*localnets, ANNOUNCED, *changes))}")
    assert works(lab) and not any(faults(lab, host) for host in HOSTS)
    return lab


def reset_physical_switches(lab):
    """Make each physical network a learning switch with an empty table."""
    for lan in lab.lans.values():
        lan.learned = {}


def works(lab):
    lab.wait(1)
    return all(any(lab.sh(vm, f"ping -c 1 -W 1 {address}").status == 0 for _ in range(3)) for vm, address in PINGS)


def faults(lab, host):
    checks = json.loads(lab.sh(host, "pyovn doctor --json").out)["checks"]
    assert not any(check["not_checked"] for check in checks if check["name"] in ("bridge mappings", "uplinks"))
    return [fault for check in checks for fault in check["faults"]]


CLOUDS = {
    "distributed": ([], VLANS),
    "bridged": ([BRIDGED], VLANS),
    "centralized": (resident(*VLANS), VLANS),
    "one switch centralized": (resident("blue"), VLANS),
    "one switch tunneled": (resident("blue"), ["blue"]),
    "floating IP": ([FLOATING], VLANS),
    "bridged with a floating IP": ([BRIDGED, FLOATING], VLANS),
    "unannounced floating IP": ([FLOATING, UNANNOUNCED], VLANS),
    "unannounced centralized port": ([*resident("blue"), f"{BLUE_SIDE}exclude-router-ips-from-garp=true"], VLANS),
    "announced distributed port": ([f"{BLUE_SIDE}nat-addresses='\"02:00:00:ff:00:99 10.0.2.99\"'"], VLANS),
    "gateway router": (
        ["lrp-del-gateway-chassis r1-outside node1", "set Logical_Router r1 options:chassis=node1"],
        ["red", "blue"],
    ),
    "always_tunnel": (["set NB_Global . options:always_tunnel=true"], VLANS),
}


@pytest.fixture(scope="module")
def shared():
    """A function that returns one of the `CLOUDS`, which is built only once. A test must undo its changes."""
    return cache(lambda name: cloud(*CLOUDS[name][0], on_vlans=CLOUDS[name][1]))


@pytest.mark.essential(step=4)
@pytest.mark.parametrize("name", CLOUDS)
def test_vlan_that_an_uplink_excludes_is_reported_if_packets_are_lost(shared, name):
    lab = shared(name)
    lost = set()
    reported = set()
    # A host is always taken to need the VLANs of its own VMs.
    for host, vlan in sorted(set(product(HOSTS, (0, *VLANS.values()))) - {("node2", 101), ("node3", 102)}):
        lab.must(
            host,
            f"ovs-vsctl set Port eth1 trunks={','.join(str(each) for each in (0, *VLANS.values()) if each != vlan)}",
        )
        lost |= set() if works(lab) else {(host, vlan)}
        for fault in faults(lab, host):
            assert fault["fix"] == f"ovs-vsctl add Port eth1 trunks {vlan}"
            reported.add((host, vlan))
        lab.must(host, "ovs-vsctl clear Port eth1 trunks")
        assert works(lab)
    assert reported == lost


def test_evidence_names_the_router_port_and_both_ends(shared):
    lab = shared("distributed")
    lab.must("node2", "ovs-vsctl set Port eth1 tag=101")
    (fault,) = faults(lab, "node2")
    lab.must("node2", "ovs-vsctl clear Port eth1 tag")
    assert fault["problem"] == "the uplink of the bridge br-ex does not carry VLAN 102"
    assert (
        fault["evidence"] == "eth1 has tag=101, and this host needs that network: it routes from a through r1-blue to b"
    )


def test_why_doubts_a_path_through_a_gateway_that_lacks_the_vlan(shared):
    lab = shared("centralized")
    lab.must("node1", "pyovn why a b && ovs-vsctl set Port eth1 trunks=0,101")
    done = lab.sh("node1", "pyovn why a b")
    lab.must("node1", "ovs-vsctl clear Port eth1 trunks")
    assert done.status == 2 and "does not carry VLAN 102" in done.out, done


def test_host_that_tunnels_to_a_vlan_needs_no_mapping_for_it():
    lab = cloud(on_vlans=["blue"])
    lab.must("node2", "ovs-vsctl remove open . external_ids ovn-bridge-mappings")
    lab.wait(1)
    assert lab.sh("a", "ping -c 3 172.16.0.1").status == 0
    assert faults(lab, "node2") == []


def test_missing_uplink_is_a_fault_if_the_host_only_routes_to_its_network():
    lab = cloud(on_vlans=["blue"])
    for host in ("node4", "node2"):
        lab.must(host, "ovs-vsctl del-port eth1")
        assert works(lab) == (faults(lab, host) == []) == (host == "node4")


@pytest.mark.essential
def test_bridged_redirect_needs_a_mapping_of_the_gateways_network():
    lab = cloud(BRIDGED, on_vlans=[])
    lab.must("node2", "ovs-vsctl remove open . external_ids ovn-bridge-mappings")
    assert not works(lab)
    (fault,) = faults(lab, "node2")
    lab.must("node2", filled(fault["fix"]))
    assert works(lab) and faults(lab, "node2") == []


@pytest.mark.parametrize(
    ("name", "needing"),
    [
        ("distributed", []),
        ("centralized", []),
        ("bridged", ["node2", "node3"]),
        ("bridged with a floating IP", ["node3"]),
    ],
)
def test_missing_chassis_mac_is_reported_if_packets_to_the_gateway_are_lost(shared, name, needing):
    lab = shared(name)
    for host in HOSTS:
        lab.must(host, "ovs-vsctl remove open . external_ids ovn-chassis-mac-mappings")
        lab.wait(1)
        is_lost = any(lab.sh(vm, "ping -c 3 -W 1 172.16.0.1").status for vm in "ab")
        fixes = [fault["fix"] for fault in faults(lab, host)]
        assert is_lost == bool(fixes) == (host in needing), host
        lab.must(
            host,
            ("".join(fixes) or f"{SETTING}ovn-chassis-mac-mappings=outside:MAC").replace(
                ":MAC", f":1e:00:00:00:00:0{host[-1]}"
            ),
        )
        reset_physical_switches(lab)
        assert works(lab)


@pytest.mark.parametrize("wrong", ["", ",outside:1e:00"], ids=["other network", "invalid address"])
def test_fix_for_a_chassis_mac_keeps_those_of_other_networks(wrong):
    lab = cloud(BRIDGED)
    lab.must("node2", f"{SETTING}ovn-chassis-mac-mappings=other:1e:00:00:00:01:02{wrong}")
    assert not works(lab)
    (fault,) = faults(lab, "node2")
    assert fault["problem"] == "this host has no MAC address of its own on the physical network outside"
    assert "from a through r1-outside" in fault["evidence"] and "redirect-type=bridged" in fault["evidence"]
    assert "=other:1e:00:00:00:01:02,outside:MAC" in fault["fix"]
    lab.must("node2", fault["fix"].replace(":MAC", ":1e:00:00:00:00:02"))
    assert works(lab) and faults(lab, "node2") == []


def test_vm_with_a_floating_ip_needs_the_chassis_mac_for_ipv6():
    lab = cloud(BRIDGED, FLOATING, """add Logical_Router_Port r1-outside networks '"2001:db8::10/64"'""")
    lab.must("node2", "ovs-vsctl remove open . external_ids ovn-chassis-mac-mappings")
    assert faults(lab, "node2") == []
    addresses = lab.must("node1", "ovn-nbctl lsp-get-addresses a").strip()
    lab.must("node1", f"ovn-nbctl --wait=hv lsp-set-addresses a '{addresses} 2001:db8:1::2'")
    (fault,) = faults(lab, "node2")
    assert "ovn-chassis-mac-mappings" in fault["fix"]


@pytest.fixture(scope="module")
def with_dhcp():
    options = (
        """options:server_id=10.0.1.1 options:lease_time=60 options:router=10.0.1.1 """
        """'options:server_mac="02:00:00:00:01:01"'"""
    )
    return cloud(
        f"--id=@d create DHCP_Options cidr=10.0.1.0/24 {options}", "set Logical_Switch_Port a dhcpv4_options=@d"
    )


def test_rows_for_routing_are_read_only_once(with_dhcp):
    system = LabSystem(with_dhcp)
    asked = Counter()
    connect = system.database

    def counting(*arguments):
        fetch = connect(*arguments)
        return lambda table, where, columns: (
            asked.update(f"{table} {each}" for each in where) or fetch(table, where, columns)
        )

    system.database, node = counting, Node(system, {}, {})
    for _ in range(2):
        assert len(list(routed_switches(node, node.localnets))) == 1 and not any(
            bridged_redirects(node, node.localnets)
        )
    assert set(asked.values()) == {1}


def option(table, row, key, value):
    """The commands that set an option, and that remove it."""
    return f"set {table} {row} 'options:{key}=\"{value}\"'", f"remove {table} {row} options {key}"


def routes(text):
    return option("DHCP_Options", "UUID", "classless_static_route", text)


def gateway_mtu(port, mtu):
    return option("Logical_Router_Port", port, "gateway_mtu", mtu)


PHYSICAL_ROUTER = tuple(f"set DHCP_Options UUID options:router=10.0.1.{last}" for last in (11, 1))
TO_GATEWAY = "a is on a physical network, but r1-red sends its packets through a tunnel to the gateway of r1-outside"
MTUS = {
    "distributed": ([], "faults", TO_GATEWAY),
    "always_tunnel": ([option("NB_Global", ".", "always_tunnel", "true"), PHYSICAL_ROUTER], "faults", "always_tunnel"),
    "bridged": ([option("Logical_Router_Port", "r1-outside", "redirect-type", "bridged")], "", ""),
    "centralized": ([option("Logical_Router_Port", "r1-red", "reside-on-redirect-chassis", "true")], "", ""),
    "floating IP": ([(FLOATING, "lr-nat-del r1 dnat_and_snat")], "", ""),
    "unannounced floating IP": ([(FLOATING, "lr-nat-del r1 dnat_and_snat"), (UNANNOUNCED, ANNOUNCED)], "", ""),
    "physical router": ([PHYSICAL_ROUTER], "", ""),
    "physical router by a route": ([routes("{0.0.0.0/0,10.0.1.11}")], "", ""),
    "default route": ([PHYSICAL_ROUTER, routes("{10.9.0.0/16,10.0.1.11, 0.0.0.0/0,10.0.1.1}")], "faults", TO_GATEWAY),
    "other route": (
        [routes("{10.0.0.0/16,10.0.1.1, 0.0.0.0/0,10.0.1.11}")],
        "notes",
        "only if a reaches the outside through r1-red",
    ),
    "no DHCP": (
        [("lsp-set-dhcpv4-options a", "lsp-set-dhcpv4-options a UUID")],
        "notes",
        "only if a reaches the outside through r1-red",
    ),
    "gateway_mtu": ([gateway_mtu("r1-red", 1442)], "notes", "r1-red has a gateway_mtu"),
    "gateway_mtu at the gateway": ([gateway_mtu("r1-outside", 1442)], "notes", "r1-outside has a gateway_mtu"),
    "large gateway_mtu": ([gateway_mtu("r1-red", 1450), gateway_mtu("r1-outside", 1450)], "faults", TO_GATEWAY),
    "gateway_mtu of another switch": ([gateway_mtu("r1-blue", 1442)], "faults", TO_GATEWAY),
}


@pytest.mark.parametrize("name", MTUS)
def test_mtu_of_a_vm_on_a_vlan_must_fit_the_tunnel_only_if_its_packets_take_one(with_dhcp, name):
    changes, kind, words = MTUS[name]
    system = LabSystem(with_dhcp)
    system.replies |= {f"ip -j route get 192.168.0.{last}": '[{"dev": "ens3"}]' for last in (3, 4)}
    system.replies["ip -j address"] = json.dumps([DEVICES[0] | {"mtu": 1500}])
    uuid = with_dhcp.must("node1", "ovn-nbctl dhcp-options-list").strip()
    do, undo = (
        " -- ".join(["ovn-nbctl --wait=hv sync", *(each[at] for each in changes)]).replace("UUID", uuid)
        for at in (0, 1)
    )
    with_dhcp.must("node1", do)
    try:
        result = result_of("MTUs", mtus, Node(system, {}, {}))
    finally:
        with_dhcp.must("node1", undo)
    assert (len(result.findings), len(result.notes), result.not_checked) == (kind == "faults", kind == "notes", "")
    for finding in (*result.findings, *result.notes):
        assert (
            "a has the MTU 1500, the tunnel adds 58 bytes" in finding.evidence
            and words in f"{finding.sentence} {finding.evidence}"
        )


@pytest.mark.parametrize(
    ("mac", "words"), [("", "no MAC address of its own"), ("1e:00:00:00:00:03", "node3 has the same MAC address")]
)
def test_mac_address_that_moves_between_routing_hosts_is_noted(mac, words):
    def notes(host):
        checks = json.loads(lab.sh(host, "pyovn doctor --json").out)["checks"]
        return [note["problem"] for check in checks for note in check["notes"] if "MAC address" in note["problem"]]

    lab = cloud()
    assert notes("node2") == []
    lab.must("node2", f"{SETTING}ovn-chassis-mac-mappings=other:1e:00:00:00:01:02{mac and f',outside:{mac}'}")
    lab.wait(1)
    (note,) = notes("node2")
    assert words in note and faults(lab, "node2") == []
