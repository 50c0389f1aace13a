"""Gives hosts, VMs and a physical router to a northbound database: that of a real cloud, of a tutorial, or
of `CAMPUS`.
"""

from __future__ import annotations

import gzip
import json
import re
import shlex
from functools import partial
from ipaddress import ip_address, ip_interface
from itertools import cycle
from pathlib import Path

from pyovn.diagnostics.model.network import outside_model as model
from pyovn.diagnostics.model.outside.file import format_outside
from pyovn.lab import Network
from pyovn.lab.network import TUTORIALS
from pyovn.packet import ethernet, ipv4, slot, tcp
from pyovn.packet.address import format_mac, parse_mac
from pyovn.packet.flow import ETH_ARP, TCP, parse_flow
from pyovn.schemas import nb
from tests.diagnostics.benchmark.site import OUTSIDE_FILE, Probe, Site
from tests.diagnostics.reach.cloud_questions import BFD_PORT, OUTSIDE
from tests.diagnostics.reach.wires import Wires
from tests.lab.networks import Machine, Plan

RECORDINGS = Path(__file__).parents[1] / "clouds" / "recordings"
CENTRAL = "node1"

CAMPUS = """
lr-add main -- lr-add branch -- ls-add web -- ls-add app -- ls-add far -- ls-add public -- ls-add backbone
lsp-add-localnet-port public ln-public public -- lsp-add-localnet-port backbone ln-backbone backbone
lrp-add main main-web 02:00:00:01:01:01 10.0.1.1/24 -- lsp-add-router-port web web-main main-web
lrp-add main main-app 02:00:00:01:02:01 10.0.2.1/24 -- lsp-add-router-port app app-main main-app
lrp-add main main-public 02:00:00:01:08:01 203.0.113.11/24 -- lsp-add-router-port public public-main main-public
lrp-add main main-backbone 02:00:00:01:09:01 172.20.0.11/24 -- lsp-add-router-port backbone backbone-main main-backbone
lrp-add branch branch-far 02:00:00:02:03:01 10.0.3.1/24 -- lsp-add-router-port far far-branch branch-far
lrp-add branch branch-backbone 02:00:00:02:09:01 172.20.0.12/24 -- lsp-add-router-port backbone backbone-branch branch-backbone
lrp-set-gateway-chassis main-public {0} 20 -- lrp-set-gateway-chassis main-public {1} 10
lrp-set-gateway-chassis main-backbone {1} -- lrp-set-gateway-chassis branch-backbone {2}
lr-route-add main 0.0.0.0/0 203.0.113.1 -- lsp-set-options public-main router-port=main-public nat-addresses=router
--bfd lr-route-add main 10.0.3.0/24 172.20.0.12 main-backbone -- --bfd lr-route-add branch 0.0.0.0/0 172.20.0.11 branch-backbone
--gateway-port=main-public lr-nat-add main snat 203.0.113.11 10.0.0.0/16
lsp-add web web1 -- lsp-set-addresses web1 '02:00:00:00:01:0a 10.0.1.10' -- lsp-set-port-security web1 '02:00:00:00:01:0a 10.0.1.10'
lsp-add web web2 -- lsp-set-addresses web2 '02:00:00:00:01:0b 10.0.1.11' -- lsp-set-options web2 requested-chassis={1},{2}
lsp-add app app1 -- lsp-set-addresses app1 '02:00:00:00:02:0a 10.0.2.10' -- lsp-set-port-security app1 '02:00:00:00:02:0a 10.0.2.10'
lsp-add app app2 -- lsp-set-addresses app2 '02:00:00:00:02:0b 10.0.2.11'
lsp-set-port-security app2 '02:00:00:00:02:0b 10.0.2.11 10.0.2.100'
lsp-add app shared -- lsp-set-addresses shared '02:00:00:00:02:64 10.0.2.100' -- lsp-set-type shared virtual
lsp-set-options shared virtual-ip=10.0.2.100 virtual-parents=app2
lsp-add far far1 -- lsp-set-addresses far1 '02:00:00:00:03:0a 10.0.3.10'
--gateway-port=main-public lr-nat-add main dnat_and_snat 203.0.113.100 10.0.1.10
--gateway-port=main-public lr-nat-add main dnat_and_snat 203.0.113.101 10.0.2.100
lb-add shop 10.0.9.9:80 10.0.2.10:8080 tcp -- ls-lb-add web shop -- ls-lb-add app shop
set Load_Balancer shop ip_port_mappings:10.0.2.10=app1:10.0.2.250
--id=@check create Load_Balancer_Health_Check 'vip="10.0.9.9:80"' options:interval=1 options:timeout=1 options:failure_count=1 \
options:success_count=1 -- add Load_Balancer shop health_check @check
create Address_Set name=clients addresses=10.0.1.10,10.0.1.11,10.0.3.10 -- pg-add apps app1
acl-add apps to-lport 1000 'outport == @apps && ip' drop
acl-add apps to-lport 1001 'outport == @apps && ip4.src == $clients && tcp.dst == {{80, 8080}}' allow-related
"""  # noqa: E501
"""A router with two uplinks, routes with BFD, a health check, a virtual port, and a VM that is about to migrate."""


class HostedWires(Wires):
    """The VMs use the router of their subnet, and answer health checks.

    The physical router only stands for the internet.
    """

    def __init__(self, lab, machines, subnets, uplink) -> None:
        super().__init__(lab, Plan(None, machines=machines))
        self._listed = {
            parse_mac(words[0]): words[1:]
            for row in lab.rows(nb.LogicalSwitchPort)
            for words in map(str.split, row.addresses)
        }
        """The addresses of each VM's port. A VM with a virtual address has them too."""
        self._subnets = subnets
        self._uplink = uplink
        self._monitor = parse_mac(lab.rows(nb.NBGlobal)[0].options.get("svc_monitor_mac", ""))
        self._to_wire = lab.lans[uplink.network].plug(("outside", "eth0"), self._from_wire)

    def _from_wire(self, frame):
        self._heard.append((OUTSIDE, parse_flow(frame)))

    def _tap(self, device, data):
        flow = parse_flow(data)
        machine = self.machines.get(device)
        if machine and flow[slot.ETH_SRC] == self._monitor and flow[slot.NW_PROTO] == TCP:
            if flow[slot.TCP_FLAGS] == 0x02 and flow[slot.NW_DST] == machine.v4:
                self.network.world.after(0.001, partial(self._inject, machine, _accepting(machine, flow, data)))
        else:
            super()._tap(device, data)

    def _inject(self, machine, frame):
        if machine is OUTSIDE:
            self._to_wire(frame)
        else:
            super()._inject(machine, frame)

    def _on_link_as(self, machine):
        own = int(ip_interface(self._uplink.address).ip)
        return Machine(machine.name, "", 0, machine.mac, own, 0) if machine is OUTSIDE else machine

    def _accepts(self, machine, flow):
        is_own = flow[slot.NW_DST] == machine.v4 or str(ip_address(flow[slot.NW_DST])) in self._listed.get(
            machine.mac, ()
        )
        return flow[slot.ETH_TYPE] != ETH_ARP and flow[slot.TP_DST] != BFD_PORT and is_own

    def _hops(self, sender, target):
        subnet = ip_interface(self._uplink.address) if sender is OUTSIDE else self._subnets[sender.name]
        return filter(None, [self._mac_of(sender, target if ip_address(target) in subnet.network else int(subnet.ip))])


def _accepting(machine, flow, syn):
    """The SYN-ACK for a health check."""
    sequence = int.from_bytes(syn[38:42])
    segment = tcp.Tcp(flow[slot.TP_DST], flow[slot.TP_SRC], 1, sequence + 1 & 0xFFFFFFFF, 0x12, 1024)
    packet = ipv4.Ipv4(machine.v4, flow[slot.NW_SRC], TCP, tcp.build(segment, machine.v4, flow[slot.NW_SRC]))
    return ethernet.build(ethernet.Ethernet(flow[slot.ETH_SRC], machine.mac, ethernet.TYPE_IPV4, ipv4.build(packet)))


def _lab():
    lab = Network()
    for number in (1, 2, 3):
        lab.node(f"node{number}", f"192.168.0.{number}", central=number == 1)
    lab.must(CENTRAL, "ovn-sbctl set-connection ptcp:6642")
    return lab


def campus(random) -> Site:
    lab = _lab()
    for line in CAMPUS.format(*random.sample(list(lab.nodes), 3)).strip().splitlines():
        lab.must(CENTRAL, f"ovn-nbctl {line}")
    return _host("campus", lab, random)


def tutorial(name, random) -> Site:
    lab = _lab()
    for command in re.findall(r"(?m)^\S+# (ovn-nbctl .*)", (TUTORIALS / f"{name}.md").read_text()):
        lab.must(CENTRAL, command.replace("--wait=hv", ""))
    # The tutorial ends at the physical router, which here also stands for the internet.
    lab.must(CENTRAL, "ovn-nbctl lr-route-add lr0 0.0.0.0/0 172.168.0.1")
    return _host("tutorial", lab, random)


def recording(name, random) -> Site:
    lab = _lab()
    operations = []
    tables = json.loads(gzip.decompress((RECORDINGS / f"{name}-ovnnb_db.db.gz").read_bytes()).splitlines()[3])
    for table, rows in tables.items():
        if isinstance(rows, dict) and table not in ("NB_Global", "Connection"):
            operations += [{"op": "insert", "table": table, "uuid": uuid, "row": row} for uuid, row in rows.items()]
    lab.must(
        CENTRAL,
        f"ovsdb-client transact unix:/var/run/ovn/ovnnb_db.sock {shlex.quote(json.dumps([nb.SCHEMA, *operations]))}",
    )
    return _host(name.partition("/")[0], lab, random)


GIVEN = (
    partial(recording, "openstack/databases/24/central"),
    partial(tutorial, "high_availability"),
    partial(recording, "lxd/databases/12/central"),
    partial(recording, "kubernetes/databases/27/n1"),
)


def _start_hosts(lab) -> dict[str, str]:
    """Give the hosts the names that the rows use, and all physical networks. Returns the host for each name."""
    ports = lab.rows(nb.LogicalSwitchPort)
    hosts = list(lab.nodes)
    gateways = {row.chassis_name for row in (*lab.rows(nb.GatewayChassis), *lab.rows(nb.HAChassis))}
    requested = {
        name for port in ports if not port.type for name in port.options.get("requested-chassis", "").split(",") if name
    }
    chassis = dict(zip(hosts, sorted(gateways))) if not gateways <= set(hosts) else {}
    hostnames = dict(zip(hosts, sorted(requested - gateways - set(hosts))))
    networks = sorted({port.options["network_name"] for port in ports if port.type == "localnet"})
    for number, network in enumerate(networks, 1):
        lab.lan(network, *((host, f"eth{number}") for host in hosts))
    for host in hosts:
        bridges = [
            f"add-br br-{network} -- add-port br-{network} eth{number}" for number, network in enumerate(networks, 1)
        ]
        settings = {
            "system-id": chassis.get(host, host),
            "hostname": hostnames.get(host, host),
            "ovn-remote": f"tcp:{lab.addresses[CENTRAL]}:6642",
            "ovn-encap-ip": lab.addresses[host],
            "ovn-encap-type": "geneve",
            "ovn-bridge-mappings": ",".join(f"{network}:br-{network}" for network in networks),
        }
        words = " ".join(f"external_ids:{key}={value}" for key, value in settings.items())
        lab.must(host, " -- ".join(["ovs-vsctl comment", *bridges, f"set open . {words}"]))
    for number, port in enumerate((port for port in ports if port.type == "remote"), 100):
        name = port.options["requested-chassis"]
        lab.must(CENTRAL, f"ovn-sbctl chassis-add {name} geneve 192.168.0.{number}")
        lab.must(CENTRAL, f"ovn-sbctl set Chassis {name} other_config:is-remote=true")
    lab.wait(0.5)
    return {name: host for names in (chassis, hostnames, dict(zip(hosts, hosts))) for host, name in names.items()}


def _plug(lab, hosts, random):
    """Start a VM for each port that has an IPv4 address.

    Returns the VMs, their ports, and the ones that have a virtual address.
    """
    rows = sorted(lab.rows(nb.LogicalSwitchPort), key=lambda row: row.name)
    virtual = {
        row.options["virtual-parents"].split(",")[0]: row.options["virtual-ip"] for row in rows if row.type == "virtual"
    }
    machines = []
    ports = {}
    announcing = []
    spare = cycle(random.sample(list(lab.nodes), 3))
    for row in (row for row in rows if not row.type):
        mac, address = (row.dynamic_addresses or row.addresses[0]).split()[:2]
        requested = row.options.get("requested-chassis", "").split(",")[0]
        host = hosts[requested] if requested else CENTRAL if row.name.startswith("k8s-") else next(spare)
        own = int(ip_address(virtual.get(row.name, address)))
        machines.append(Machine(f"tap{len(machines)}", host, 0, int(mac.replace(":", ""), 16), own, 0))
        device = machines[-1].name
        ids = {"iface-id": row.name, "attached-mac": format_mac(machines[-1].mac)}
        ids |= {key: value for key, value in row.options.items() if key == "iface-id-ver"}
        words = " ".join(f"external_ids:{key}='\"{value}\"'" for key, value in ids.items())
        lab.must(host, f"ovs-vsctl add-port br-int {device} -- set interface {device} type=internal {words}")
        ports[device] = row.name
        announcing += machines[-1:] * (row.name in virtual)
    return machines, ports, announcing


def _host(kind, lab, random) -> Site:
    machines, ports, announcing = _plug(lab, _start_hosts(lab), random)
    interfaces = [ip_interface(each) for row in lab.rows(nb.LogicalRouterPort) for each in row.networks]
    subnets = {
        machine.name: next(each for each in interfaces if ip_address(machine.v4) in each.network)
        for machine in machines
    }
    localnets = [row.options["network_name"] for row in lab.rows(nb.LogicalSwitchPort) if row.type == "localnet"]
    defaults = [
        ip_address(row.nexthop)
        for row in lab.rows(nb.LogicalRouterStaticRoute)
        if row.ip_prefix == "0.0.0.0/0" and not row.bfd
    ]
    public = next(each.network for each in interfaces if defaults[0] in each.network)
    uplink = model.Interface(f"{defaults[0]}/{public.prefixlen}", max(localnets))
    guests = (
        model.Guest(ports[name], routes=(model.Route("0.0.0.0/0", str(own.ip)),), complete=True)
        for name, own in subnets.items()
    )
    segments = tuple(model.JoinedNetworks((name,), complete=True) for name in sorted(set(localnets)))
    outside = model.Outside(segments, (model.Router("uplink", (uplink,), complete=True),), guest=tuple(guests))
    for node in lab.nodes.values():
        node.shell.files.write(OUTSIDE_FILE, format_outside(outside))
    wires = HostedWires(lab, machines, subnets, uplink)
    centrals = dict.fromkeys(lab.nodes, CENTRAL)
    site = Site(kind, lab, wires, centrals, ports, list(_candidates(lab, machines, public)), announcing)
    site.settle(10)
    return site


def _candidates(lab, machines, public):
    kinds = ("icmp", "tcp/80", "tcp/22")
    services = [(row.external_ip, kind) for row in lab.rows(nb.NAT) if row.type != "snat" for kind in kinds]
    for row in lab.rows(nb.LoadBalancer):
        services += [
            (vip.partition(":")[0], f"{row.protocol or 'tcp'}/{vip.partition(':')[2] or 80}") for vip in row.vips
        ]
    services = sorted({each for each in services if re.fullmatch(r"[\d.]+", each[0])})
    for sender in machines:
        others = [each for each in (*machines, OUTSIDE) if each is not sender]
        yield from (
            Probe(sender, receiver, str(ip_address(receiver.v4)), kind) for receiver in others for kind in kinds
        )
        yield from (Probe(sender, None, *service) for service in services)
    yield from (Probe(OUTSIDE, None, *service) for service in services if ip_address(service[0]) in public)
