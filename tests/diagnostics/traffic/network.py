"""A dual-stack network with every kind of counter, and traffic of known size for it.

The same cases run in the simulated lab and on real daemons.
"""

import re
from typing import NamedTuple

from pyovn.cli.traffic_session import TrafficSession
from pyovn.commands.traffic import read_tables
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from pyovn.diagnostics.tools.monitoring.traffic import traffic_metrics
from pyovn.diagnostics.tools.traffic.attribution import Attribution
from pyovn.diagnostics.tools.traffic.meter import Meter
from pyovn.diagnostics.tools.web.prometheus import exposition
from pyovn.lab import Network, topology_file
from pyovn.lab.ovn_tools.node_system import NodeSystem
from pyovn.lab.ovn_tools.openflow import open_switch

TOPOLOGY = """
hosts: 2
switch:
  web: {subnet: [10.0.1.0/24, "fd00:1::/64"]}
  db: {subnet: [10.0.2.0/24, "fd00:2::/64"]}
vm:
  vm1: {switch: web, host: node1}
  vm2: {switch: web, host: node2}
  db1: {switch: db, host: node1}
  db2: {switch: db, host: node2}
router:
  r1: {switches: [web, db], outside: 172.16.0.10/24, gateway: node2}
"""
ROWS = """
set Logical_Router_Port r1-outside 'networks=["172.16.0.10/24","fd00:e::10/64"]'
lr-nat-add r1 dnat_and_snat 172.16.0.20 10.0.1.2
lr-nat-add r1 dnat_and_snat fd00:e::20 fd00:1::2
lr-nat-add r1 dnat_and_snat 172.16.0.21 10.0.2.2 db1 02:00:00:00:ee:04
lr-nat-add r1 dnat_and_snat fd00:e::21 fd00:2::2 db1 02:00:00:00:ee:06
--stateless lr-nat-add r1 dnat_and_snat 172.16.0.22 10.0.2.3
pg-add servers vm2
--name=no-ping acl-add servers to-lport 1000 'outport == @servers && (icmp4.type == 8 || icmp6.type == 128)' drop
--name=no-telnet acl-add servers to-lport 1001 'outport == @servers && tcp.dst == 23' reject
--name=ssh acl-add servers to-lport 1002
  'outport == @servers && ip4.src == {10.0.1.2, 10.0.1.77} && tcp.dst == {22, 2222}' allow-related
--name=from-vm1 acl-add web from-lport 100 'inport == "vm1" && ip' allow-related
--name=unused acl-add web from-lport 200 'udp.dst == 9' drop
set ACL no-ping log=false -- set ACL ssh log=false -- set ACL from-vm1 log=false -- set ACL unused log=false
lb-add inner 10.0.9.9:80 10.0.2.2:80,10.0.2.3:80
lb-add inner '[fd00:9::9]:80' '[fd00:2::2]:80,[fd00:2::3]:80'
ls-lb-add web inner
lb-add public 172.16.0.30:80 10.0.1.3:8080
lb-add public '[fd00:e::30]:80' '[fd00:1::3]:8080'
lr-lb-add r1 public
lb-add sticky 10.0.9.10:80 10.0.2.2:81,10.0.2.3:81
set Load_Balancer sticky options:affinity_timeout=600
ls-lb-add web sticky
""".replace("\n  ", " ")
PINGS = 3
PAYLOAD = 1000


def build(net, topology=TOPOLOGY):
    topology_file.build(topology_file.read(topology), net)
    net.must("outside", "ip address add fd00:e::1/64 dev eth0 nodad")
    net.nbctl("set-connection", "ptcp:6641")
    for line in ROWS.strip().splitlines():
        net.must("node1", f"ovn-nbctl {line}")
    net.must("node1", 'ovn-nbctl lsp-set-port-security vm1 "$(ovn-nbctl lsp-get-addresses vm1)"')
    net.sync()
    return net


def simulated(topology=TOPOLOGY):
    return build(Network(), topology)


class Sample(NamedTuple):
    metric: str
    labels: dict[str, str]
    value: float


def parse(text):
    """The samples of a scrape."""
    samples = []
    for metric, labels, value in re.findall(r"^(\w+)(?:\{(.*)\})? (\S+)$", text, re.M):
        samples.append(Sample(metric, dict(re.findall(r'(\w+)="((?:[^"\\]|\\.)*)"', labels)), float(value)))
    return samples


def select(samples, query):
    """The samples for a query such as `port_bytes port=vm1 direction=in`."""
    metric, *words = query.split()
    wanted = dict(word.split("=") for word in words)
    return [each for each in samples if each.metric == f"ovn_{metric}_total" and wanted.items() <= each.labels.items()]


def total(samples, query):
    """The sum for a query; None if it has no series."""
    found = select(samples, query)
    return sum(each.value for each in found) if found else None


def increases(before, after, queries):
    return {query: (total(after, query) or 0) - (total(before, query) or 0) for query in queries}


class Exporter:
    """The counting part of `pyovn metrics --traffic --listen` on a simulated host."""

    def __init__(self, net, host, *, reads_northbound=True):
        self._node = net.nodes[host]
        self._options = {"nb": f"tcp:{net.addresses['node1']}:6641"} if reads_northbound else {}
        self._meter = Meter(lambda: net.now, from_zero=True)
        self._session = None

    def attribution(self):
        system = NodeSystem(self._node)
        tables, problem = read_tables(Node(system, {}, self._options))
        system.close()
        assert not problem, problem
        return Attribution(tables)

    def connect(self):
        if self._session is not None:
            try:
                self._session.catch_up()
                return self._session
            except CannotCheck:
                self._session.close()
                self._session = None
        self._session = TrafficSession(
            lambda remote: open_switch(self._node, remote, {}), "unix:br-int.mgmt", self._meter.note_deletion
        )
        return self._session

    def scrape(self, attribution=None):
        entries = self._meter.entries(self.connect(), attribution or self.attribution())
        return parse(exposition(traffic_metrics(entries)))


class Case(NamedTuple):
    """A command on a machine, and the increase that it causes in the sums over all hosts."""

    machine: str
    command: str
    increases: dict[str, int]


def ping(address, options=""):
    return f"ping -q -c {PINGS} -i 0.2 -W 1 -s {PAYLOAD} {options} {address}"


def connect(endpoint, times):
    """Connections that the server refuses, so that each has one packet in each direction."""
    return "; ".join([f"curl -sg --max-time 5 http://{endpoint}/"] * times)


def pinged(address, *subjects):
    """The increases for answered pings. A subject is the beginning of a metric's name, and a label."""
    frame = 14 + (40 if ":" in address else 20) + 8 + PAYLOAD
    expected = {}
    for subject in subjects:
        kind, label = subject.split()
        for direction in ("in", "out"):
            expected[f"{kind}_packets {label} direction={direction}"] = PINGS
            expected[f"{kind}_bytes {label} direction={direction}"] = PINGS * frame
    return expected


def _cases():
    gateway = "gateway_port port=r1-outside"
    families = {
        "IPv4": ("10.0.1.", "10.0.2.", "172.16.0.", "10.0.9.9:80", "172.16.0.30:80"),
        "IPv6": ("fd00:1::", "fd00:2::", "fd00:e::", "[fd00:9::9]:80", "[fd00:e::30]:80"),
    }
    for family, (web, db, public, inner_vip, public_vip) in families.items():
        routed = pinged(db, "port port=vm1", "port port=db2")
        allowed = {"acl_packets name=from-vm1": PINGS, "acl_new_packets name=from-vm1": 1, "acl_packets name=unused": 0}
        yield f"{family} between VMs", Case("vm1", ping(f"{db}3"), routed | allowed)

        for kind, vm, address in (("central", "vm1", f"{public}20"), ("distributed", "db1", f"{public}21")):
            expected = pinged(public, f"port port={vm}", f"floating_ip address={address}", gateway)
            yield f"{family} from a {kind} floating IP", Case(vm, ping(f"{public}1"), expected)
            yield f"{family} to a {kind} floating IP", Case("outside", ping(address), expected)

        dropped = {"acl_packets name=no-ping action=drop": PINGS, "port_packets port=vm2 direction=in": 0}
        yield f"{family} dropped by an ACL", Case("vm1", ping(f"{web}3"), dropped)
        server = f"[{web}3]" if ":" in web else f"{web}3"
        rejected = {"acl_packets name=no-telnet action=reject": 2}
        yield f"{family} rejected by an ACL", Case("vm1", connect(f"{server}:23", 2), rejected)

        balanced = {f"vip_new_packets vip={inner_vip}": 4, f"backend_new_packets vip={inner_vip}": 4}
        yield f"{family} to a switch's VIP", Case("vm1", connect(inner_vip, 4), balanced)
        balanced = {f"vip_new_packets vip={public_vip}": 2, f"backend_new_packets backend={server}:8080": 2}
        yield f"{family} to a router's VIP", Case("outside", connect(public_vip, 2), balanced)

    expected = pinged("", "floating_ip address=172.16.0.22", gateway)
    yield "stateless floating IP", Case("outside", ping("172.16.0.22"), expected)
    expected = pinged("", gateway) | {"floating_ip_packets": 0}
    yield "SNAT", Case("vm2", ping("172.16.0.1"), expected)
    expected = {"acl_new_packets name=ssh": 2, "acl_packets name=ssh": 2}
    yield "ACL with a conjunctive match", Case("vm1", connect("10.0.1.3:22", 2), expected)
    expected = {"vip_new_packets vip=10.0.9.10:80": 3, "backend_new_packets vip=10.0.9.10:80": 3}
    yield "VIP with session affinity", Case("vm1", connect("10.0.9.10:80", 3), expected)

    for address, length, target in (("10.0.1.99", 32, "10.0.2.3"), ("fd00:1::99", 128, "fd00:2::3")):
        own = f"{address}/{length} dev vm1"
        forge = f"ip address add {own} {'nodad' * (length == 128)}; {ping(target, f'-I {address}')}"
        expected = {"port_security_dropped_packets port=vm1 direction=out": PINGS}
        yield f"forged source {address}", Case("vm1", f"{forge}; ip address del {own}", expected)


CASES = dict(_cases())
