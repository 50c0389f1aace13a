"""Packets in the lab show that the keys do what the manual says, for IPv4 and IPv6."""

import re
from ipaddress import IPv6Address

import pytest

from pyovn.lab import load
from pyovn.packet.address import link_local, parse_mac
from pyovn.schemas import nb
from tests.topology.bed import Bed

pytestmark = pytest.mark.long

SERVICES = """
[switch.public]
physical = "physnet"
vlan = 100
subnet = ["203.0.113.0/24", "2001:db8:ff::/64"]
router = "203.0.113.254"
vms = ["direct"]

[switch.web]
subnet = ["10.0.1.0/24", "fd00:1::/64"]
router = "10.0.1.100"
vms = ["a", "b", "locked"]
dhcp = true
ipv6 = "dhcpv6"
mtu = 1400
domain = "web.test"
names = { www = "b" }
port_security = true

[switch.db]
subnet = ["10.0.2.0/24", "fd00:2::/64"]
vms = ["db1"]
dhcp = true
ipv6 = "slaac"
domain = "db.test"

[router.r]
switches = ["web", "db"]
outside = ["203.0.113.10", "2001:db8:ff::10"]
gateway = ["node1", "node2"]
snat = ["10.0.0.0/16", "fd00::/16"]
forward = { "tcp/2222" = "a:22" }

[vm.b]
floating_ip = ["203.0.113.20", "2001:db8:ff::20"]

[vm.locked]
limit_in = "20 kbit/s"

[vm.direct]
limit_out = "20 kbit/s"

[group]
front = { vms = ["a", "b"] }
back = { vms = ["db1"], allow_in = ["tcp/5000-5500 from front"] }
quiet = { vms = ["locked"], allow_out = ["icmp to a"] }
wide = { vms = ["locked"], allow_in = ["any"] }

[balancer.lb]
address = ["203.0.113.80:80", "[2001:db8:ff::80]:80"]
backends = "front:8080"
check = true
"""


@pytest.fixture(scope="module")
def net():
    network = load(SERVICES)
    for name, port in (("a", 22), ("b", 8080), ("db1", 5432), ("db1", 22), ("direct", 80)):
        network.vms[name].serve(port)
    network.wait(30)
    return network


@pytest.mark.parametrize("version", [0, 1], ids=["IPv4", "IPv6"])
def test_groups_nat_forwards_and_checked_balancers(net, version):
    a, b, locked, db1, direct = (net.vms[name] for name in ("a", "b", "locked", "db1", "direct"))

    def at(vm):
        return str(vm.addresses[version])

    def outside(number):
        return (f"203.0.113.{number}", f"2001:db8:ff::{number}")[version]

    machine = net.find("physnet")
    assert a.request(at(db1), 5432) and not a.request(at(db1), 22) and not direct.request(at(db1), 5432)
    assert locked.ping(at(a)) and not locked.ping(at(b)) and b.ping(at(locked))
    assert db1.request(at(direct), 80) and a.ping(outside((254, 1)[version]))
    assert machine.request(outside(10), 2222).reply == b"a"
    assert machine.request(outside(20), 8080).reply == b"b"
    # Only b listens, so the checks keep the connections from a.
    assert {client.request(outside(80), 80).reply for client in (machine, db1) for _ in range(6)} == {b"b"}


def test_vms_learn_their_settings_and_names(net):
    a, db1, locked = (net.vms[name] for name in ("a", "db1", "locked"))
    assert a.guest.stack.leases.mtu == 1400 and "default via 10.0.1.100" in a.sh("ip route").out
    assert "(10.0.1.3)" in db1.sh("ping -4 -c1 www.web.test").out
    assert "fd00:1::3" in db1.sh("ping -6 -c1 b.web.test").out
    assert locked.guest.dhcp() and locked.guest.dhcp6()
    assert "default via 203.0.113.254" in net.vms["direct"].sh("ip route").out


def test_bandwidth_limit_drops_the_excess(net):
    def received(sender, address):
        return int(re.search(r"(\d+) received", net.vms[sender].sh(f"ping -c 50 -i 0.01 -s 1200 {address}").out)[1])

    assert received("a", "203.0.113.254") == 50
    assert 0 < received("direct", "203.0.113.254") < 25
    assert 0 < received("a", net.vms["locked"].addresses[1]) < 25


def test_lab_and_apply_make_the_same_rows():
    text = SERVICES.replace('domain = "db.test"', 'domain = "db.test"\nmtu = 1442')
    in_lab = Bed()
    in_lab.database = load(text).northbound()
    plan = in_lab.try_apply(text, "--diff", "--adopt").out.splitlines()
    assert {line[0] for line in plan[:-1]} == {"="}
    assert len(plan[:-1]) == len(in_lab.rows()) - len(in_lab.rows(nb.NBGlobal))


GUARDED = """
commands = ["ovn-nbctl acl-add a from-lport 900 'ip4.dst == 10.1.0.9' drop"]
switch.public = { physical = "physnet", subnet = ["203.0.113.0/24", "2001:db8:ff::/64"] }
switch.a = { subnet = ["10.1.0.0/24", "fd00:1::/64"], vms = ["web", "db", "old"], port_security = true }
switch.b = { subnet = ["10.2.0.0/24", "fd00:2::/64"], vms = ["far"], port_security = true }
switch.c = { subnet = ["10.3.0.0/24", "fd00:3::/64"], vms = ["closed", "dual", "only4"], port_security = true }
router.r = { switches = ["a", "b", "c"], outside = ["203.0.113.10", "2001:db8:ff::10"], snat = false }
vm.db.floating_ip = ["203.0.113.20", "2001:db8:ff::20"]
vm.old.address = "10.1.0.9"
vm.only4.address = "10.3.0.9"
group.db = { vms = ["db"], allow_in = ["udp/5432 from web, far", "udp/80"] }
group.closed = { vms = ["closed"], allow_in = [] }
"""


@pytest.fixture(scope="module")
def guarded():
    return load(GUARDED)


def test_group_opens_nothing_and_lets_replies_in(guarded):
    web, db, old, closed, dual = (guarded.vms[name] for name in ("web", "db", "old", "closed", "dual"))
    assert db.ping(web) and not db.ping(old)
    assert closed.ping(dual) and closed.ping(web) and not dual.ping(closed)
    assert guarded.must("node1", "pyovn problems") == ""


@pytest.mark.parametrize("version", [4, 6])
def test_provider_network_cannot_forge_an_inner_source(guarded, version):
    web, db, far = (guarded.vms[name] for name in ("web", "db", "far"))
    machine = guarded.find("physnet")
    floating = {4: "203.0.113.20", 6: "2001:db8:ff::20"}[version]
    forged = web.addresses[version == 6]

    def arrives(sender, port, options=""):
        frames = db.capture(f"udp.dst == {port}")
        sender.sh(f"echo hi | nc -u -w1 {options} {floating} {port}")
        return len(frames) > 0

    assert arrives(machine, 80) and arrives(far, 5432) and not arrives(machine, 5432)
    guarded.must("physnet", f"ip address add {forged} dev lo")
    assert not arrives(machine, 5432, f"-s {forged}")
    # Without the router's policy, the same packet would arrive.
    guarded.nbctl("lr-policy-add", "r", "32001", f"ip{version}", "allow")
    guarded.sync()
    assert arrives(machine, 5432, f"-s {forged}")


def test_router_advertisement_passes_all_rules_unless_port_security_forbids_ipv6(guarded):
    for name, expected in (("dual", 1), ("only4", 0)):
        sender = guarded.vms[name]
        source = IPv6Address(link_local(parse_mac(sender.mac)))
        frames = guarded.vms["closed"].capture("nd_ra")
        to_all = "eth.dst == 33:33:00:00:00:01 && ip6.dst == ff02::1"
        sender.send(f"nd_ra && ip.ttl == 255 && ip6.src == {source} && {to_all}")
        assert len(frames) == expected


TUTORIALS = {
    "a router with three gateways": (
        """
        hosts = 3
        switch.sw0 = { subnet = "10.0.0.0/24" }
        switch.sw1 = { subnet = "20.0.0.0/24" }
        switch.public = { subnet = "172.168.0.0/24", physical = "provider", localnet = "ln-public" }
        vm.sw0-port1 = { switch = "sw0", mac = "00:00:01:00:00:03", address = "10.0.0.3" }
        vm.sw1-port1 = { switch = "sw1", mac = "00:00:02:00:00:03", address = "20.0.0.3" }
        [router.lr0]
        switches = ["sw0", "sw1"]
        outside = "172.168.0.200/24"
        gateway = { node1 = 10, node2 = 20, node3 = 15 }
        snat = false
        port.sw0.mac = "00:00:00:00:ff:01"
        """,
        {"sw0-port1": ["20.0.0.3", "172.168.0.1"]},
    ),
    "addresses from ovn-northd by DHCP": (
        """
        commands = [
          "ovn-nbctl set Logical_Switch net0 other_config:subnet=10.0.0.0/24",
          "ovn-nbctl set Logical_Switch net0 other_config:exclude_ips=10.0.0.1..10.0.0.10",
          "ovn-nbctl lsp-set-addresses port2 'c0:ff:ee:00:00:12 dynamic'",
          "port2 dhclient port2",
        ]
        switch.net0 = { subnet = "10.0.0.0/24", dhcp = true, vms = ["port1", "port2"] }
        vm.port1.mac = "c0:ff:ee:00:00:11"
        vm.port2.mac = "c0:ff:ee:00:00:12"
        """,
        {"port1": ["10.0.0.11"]},
    ),
    "a gateway router behind a distributed one": (
        """
        commands = ["ovn-nbctl set Logical_Router gw1 options:chassis=node1"]
        switch.ls1 = { subnet = "172.18.100.0/24", vms = ["vm1", "vm2"], port_security = true }
        switch.ls2 = { subnet = "172.18.200.0/24", vms = ["vm3", "vm4"], port_security = true }
        switch.ls3 = { subnet = "172.19.255.0/24" }
        switch.outside = { subnet = "192.168.192.0/19", physical = "phyNet" }
        balancer.web = { address = "192.168.209.55", backends = ["vm1", "vm3"], attach = ["gw1"] }
        [router.gw1]
        switches = ["ls3"]
        outside = "192.168.209.120/19"
        gateway = []
        snat = "172.18.0.0/16"
        routes = { "172.18.0.0/16" = "router1" }
        [router.router1]
        switches = ["ls1", "ls2", "ls3"]
        routes = { "0.0.0.0/0" = "gw1" }
        """,
        {"vm2": ["172.18.200.3", "192.168.192.1"], "phyNet": ["192.168.209.55"]},
    ),
}


@pytest.mark.parametrize("name", TUTORIALS)
def test_networks_of_common_tutorials_can_be_written(name):
    text, pings = TUTORIALS[name]
    Bed().apply(text)
    network = load(text)
    network.wait(5)
    assert all(network.find(sender).ping(address, 2) for sender, addresses in pings.items() for address in addresses)
