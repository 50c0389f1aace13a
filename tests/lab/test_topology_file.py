"""Topology files: the built network matches the file, and an invalid file is refused with a line number and a remedy
before anything starts.
"""

from __future__ import annotations

import pytest

from pyovn.lab.topology_file import SMALL, load, read, simulated
from pyovn.topology.formats import TopologyFileError, parse

OWN = """\
hosts = ["left", "right"]
commands = ["left ovn-nbctl acl-add web to-lport 1001 'outport == \\"b\\"' drop"]

[switch.web]
subnet = "10.1.0.0/24"
vms = ["a", "b"]

[switch.dynamic]
subnet = "10.2.0.0/24"
dhcp = true
vms = ["d"]

[router.r]
switches = ["web", "dynamic"]

[vm.b]
host = "left"
address = "10.1.0.99"
mac = "02:00:00:00:00:99"

[vm.c]
switch = "web"
host = "right"
"""


@pytest.mark.long
def test_all_vms_of_the_default_network_reach_each_other():
    vms = simulated(read(SMALL)).vms
    assert {vm.host for vm in vms.values()} == {"node1", "node2"}
    assert all(vm.ping(other) for vm in vms.values() for other in [*vms.values(), "172.16.0.1"] if other is not vm)


@pytest.mark.long
def test_network_matches_its_topology_file():
    net = simulated(read(OWN))
    a, b, c, d = (net.vms[name] for name in "abcd")
    assert (b.host, b.address, b.mac, c.host) == ("left", "10.1.0.99", "02:00:00:00:00:99", "right")
    assert (a.ping(c).received, a.ping(b).received, a.ping(d).received, d.ping(c).received) == (1, 0, 1, 1)
    assert f"inet {d.address}/24" in d.sh("ip addr").out


WEB = "switch:\n  web: {subnet: 10.0.0.0/24, vms: [a, b]}\n"
MISTAKES = {
    WEB + ("vm:\n  a: {address: 10.0.0.9}\n  b: {address: 10.0.0.9}"): (
        "line 5: 10.0.0.9 is needed by both a and b; give one of them another"
    ),
    WEB + "vm: {a: {address: 10.0.0.1}}\nrouter: {r: {switches: [web]}}": "line 4: 10.0.0.1 is needed by both a and r",
    WEB + "vm: {a: {address: 10.0.0.255}}": "line 3: 10.0.0.255 stands for all of 10.0.0.0/24; choose",
    WEB + "vm: {a: {mac: 'x; true'}}": 'line 3: "x; true" is not a unicast MAC address',
    WEB + "vm: {a: {image: --help}}": 'line 3: "--help" is not the name of an image',
    WEB + "  db: {vms: [a]}": "line 3: VM a is on switch web already",
    WEB + "  web:": "line 3: web is set in line 2 already",
    WEB + "  db: {subnet: 10.0.0.0/16}\nrouter: {r: {switches: [web, db]}}": "line 4: router r cannot tell web from db",
    WEB + "cable: {a: loss=many}": "line 3: loss=many: not a valid cable setting",
    WEB + "\tdb:": "line 3: found character",
    "- hosts": "line 1: the file: expected a table, got a list",
    "hosts: &a [*a]": "line 1: lists or tables are nested too deeply",
    "[switch.web]\nsubnett = 'x'": 'line 2: "subnett" is not known here; did you mean subnet?',
    "[switch.web]\n\nsubnet = 5": "line 3: subnet: expected text or a list, got a number",
    "[switch.web]\nsubnet = '10.0.0.0/33'": """line 2: "10.0.0.0/33" is not a subnet such as 10.0.0.0/24""",
    "hosts = 2\nhosts = 3": "line 2: cannot overwrite a value",
    "hosts = 0": "line 1: a network has 1 to 250 hosts",
    "hosts = 1000000000": "line 1: a network has 1 to 250 hosts",
    "hosts = ['a', 'a']": 'line 1: "a" cannot be a name here',
    "[vm.b]\naddress = '10.0.0.1'": 'line 1: VM b is on no switch; add switch = "NAME"',
    ("[switch.web]\nsubnet = '10.0.0.0/30'\nvms = ['a', 'b']"): (
        "line 3: switch web: 10.0.0.0/30 has no address left; choose a larger subnet"
    ),
    "[switch.web]\n[router.r]\nswitches = ['wep']": "line 2: there is no switch wep; the switches are web",
    "[switch.web]\n[router.r]\nswitches = ['web']": (
        "line 2: switch web has no subnet, so router r has no address there"
    ),
    ("[switch.web]\nsubnet = '10.0.0.0/24'\n[vm.b]\nswitch = 'web'\nhost = 'x'"): (
        "line 3: there is no host x; the hosts are node1, node2"
    ),
    "commands = ['nobody ls']": 'line 1: "nobody ls" does not begin with a host or VM',
    "[switch.'a b']": 'line 1: "a b" cannot be a name',
}


@pytest.mark.parametrize("text", MISTAKES)
def test_invalid_topology_file_is_refused_with_the_line_number_and_the_fault(text):
    with pytest.raises(TopologyFileError) as caught:
        read(text)
    assert str(caught.value).startswith(MISTAKES[text])


def test_static_addresses_are_not_assigned_to_other_vms():
    a, b = simulated(read(WEB + "vm:\n  b:\n    address: 10.0.0.2\n    mac: 52:54:00:12:34:56")).vms.values()
    assert (a.address, b.address, b.mac) == ("10.0.0.3", "10.0.0.2", "52:54:00:12:34:56")


def test_yaml_directives_merge_keys_and_unquoted_scalars_are_accepted():
    text = """\
%YAML 1.2
---
hosts: [on, "null"]
switch:
  web: &web {subnet: 10.1.0.0/24, dhcp: on}
  db: {<<: [{dhcp: off}, *web], subnet: 10.2.0.0/24}
router:
  r: null
vm:
  a: &first {switch: web, host: on}
  b: {<<: *first, host: null}
"""
    assert parse(text)[0] == {
        "hosts": ["on", "null"],
        "switch": {"web": {"subnet": "10.1.0.0/24", "dhcp": True}, "db": {"subnet": "10.2.0.0/24", "dhcp": False}},
        "router": {"r": {}},
        "vm": {"a": {"switch": "web", "host": "on"}, "b": {"switch": "web", "host": "null"}},
    }


@pytest.mark.parametrize(
    ("table", "words"), [("{<<: 5}", "line 2: << needs tables"), ("&a {<<: *a}", "nested too deeply")]
)
def test_invalid_yaml_merge_is_reported(table, words):
    with pytest.raises(TopologyFileError, match=words):
        parse(f"vm:\n  a: {table}\n")


PHYSICAL = """
hosts: 3
physical:
  one: {router: 172.24.4.1/24}
  two: {hosts: [node2, node3]}
host:
  node1:
    external_ids: {ovn-cms-options: "enable-chassis-as-gw,availability-zones=a:b", ovn-monitor-all: true}
"""


def test_physical_networks_and_host_settings_need_no_logical_rows():
    net = load(PHYSICAL)
    assert (net.switches, net.routers) == ({}, {})
    assert net.bridge_mappings("node1") == {"one": "br-ex"}
    assert net.host_setting("node1", "ovn-cms-options") == "enable-chassis-as-gw,availability-zones=a:b"
    assert net.host_setting("node1", "ovn-monitor-all") == "true"
    net.switch("public", "172.24.5.0/24")
    net.nbctl("lsp-add-localnet-port", "public", "wire", "two")
    first = net.vm("a", "public", host="node2")
    assert first.ping(net.vm("b", "public", host="node3"))
    assert [vm.host for vm in net.drain("node2")] == ["node3"]


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("[physical.p]\nhosts = ['node9']", "line 1: there is no host node9"),
        ("[physical.p]\nrouter = '10.0.0.1'", "needs a prefix length"),
        ("[physical.node1]\nrouter = '10.0.0.1/24'", "node1 exists already"),
        ("[physical.p]\nhosts = []", "line 2: physical network p has no hosts"),
        ("[physical.p]\nrouter = '10.0.0.0/24'", "stands for all of 10.0.0.0/24"),
        ("[physical.p]\nrouter = '10.0.0.255/24'", "stands for all of 10.0.0.0/24"),
        ("[physical.p]\nrouter = '224.0.0.5/24'", "no machine can have"),
        ("[physical.p]\nrouter = '10.0.0.9/24'\n[router.r]\noutside = '10.0.0.9/24'", "line 3: .*10.0.0.9"),
        ("[physical.outside]\nrouter = '10.0.0.9/24'\n[router.r]\noutside = '10.0.0.5/24'", "10.0.0.1/24"),
        ("[host.node9]\nexternal_ids = {a = 'b'}", "there is no host node9"),
    ],
)
def test_mistake_in_a_physical_network_or_host_is_named(text, message):
    with pytest.raises(ValueError, match=message):
        load(text + "\n")
