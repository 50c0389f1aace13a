"""Random networks on three hosts, built as Neutron, ovn-kubernetes and Incus build theirs.

Switch N has the subnets 10.0.N.0/24 and fd00:N::/64, or the public subnet 2001:db8:N::/64. All hosts share one physical
network, whose router leads to the internet.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from ipaddress import ip_address
from itertools import product
from random import Random

from pyovn.lab import Network
from pyovn.packet.address import format_mac
from tests.lab.networks import Machine, Plan

HOSTS = ("node1", "node2", "node3")
PROVIDER = 9
"""The number of the switch on the physical network."""
PUBLIC = "203.0.113."
PUBLIC6 = "2001:db8:9::"
ROUTER = f"{PUBLIC}1", f"{PUBLIC6}1"
"""The addresses of the physical router."""
RACKS = ("rack0", "rack1", "rack2")
"""The physical networks of a provider switch with several segments. No host maps the first."""
SECOND_SUBNET = "198.51.100."
"""A subnet of the provider network that only the physical router has an address in."""
SERVICES = (
    "tcp.dst == 80",
    "tcp.dst == {80, 8080}",
    "udp.dst == 53",
    "udp",
    "tcp.dst >= 8000 && tcp.dst <= 9000",
    "icmp",
    "ip",
)


@dataclass(slots=True)
class Cloud(Plan):
    """A network plan, extended with the settings of its hosts."""

    hosts: tuple[str, ...] = HOSTS
    """The hosts of the availability zone. The first one is also its central node."""
    settings: dict[str, list[str]] = field(default_factory=lambda: {host: [] for host in HOSTS})
    addresses: list[str] = field(default_factory=list)
    """Floating IPs, VIPs and the addresses of routers."""
    vlan: int = 0
    """The VLAN of the physical router."""
    tenant_vlans: dict[int, int] = field(default_factory=dict)
    """The VLAN of each tenant switch that has one."""
    has_ipv6: bool = False
    racks: dict[str, str] = field(default_factory=dict)
    """If the provider switch has several segments, the physical network of each host. The physical network
    joins them.
    """
    has_dhcp: bool = False
    """Whether DHCP names the VMs' routers, and the provider network has a second subnet."""
    has_mixed_routers: bool = False
    """Whether only one of a tenant's two switches may be a VLAN, and hosts have their own MAC addresses with
    centralized routing too.
    """
    has_public_ipv6: bool = False
    """Whether the tenants' IPv6 subnets are public, so that the physical router has routes to them."""
    ipv6_routes: dict[int, str] = field(default_factory=dict)
    """The physical router's next hop for each switch with a public IPv6 subnet."""
    trunks: dict[str, tuple[str, int]] = field(default_factory=dict)
    """Maps each nested VM to the VM whose device it uses, and to its VLAN tag."""
    announcing: list[Machine] = field(default_factory=list)
    """The machines that send a gratuitous ARP at the start."""

    def run(self, *commands):
        self.commands += commands

    def chance(self, probability=0.5):
        return self.random.random() < probability

    def some(self, things, least=1):
        return self.random.sample(things, self.random.randint(min(least, len(things)), len(things)))

    def public_address(self):
        self.addresses.append(f"{PUBLIC}{100 + len(self.addresses)}")
        return self.addresses[-1]

    def both_addresses(self, switch, last):
        """The IPv4 and the IPv6 address with this last number on a switch."""
        if switch == PROVIDER:
            return f"{PUBLIC}{last}", f"{PUBLIC6}{last}"
        return f"10.0.{switch}.{last}", f"{'2001:db8' if self.has_public_ipv6 else 'fd00'}:{switch}::{last}"

    def networks(self, switch, last):
        """An interface's addresses with their prefix lengths."""
        both = self.both_addresses(switch, last)
        return f"{both[0]}/24 {both[1]}/64" if self.has_ipv6 else f"{both[0]}/24"

    def add_machine(self, switch, number, host=""):
        v4, v6 = self.both_addresses(switch, number)
        mac = 0xFA163E000000 | switch << 8 | number
        name = f"m{switch}-{number}"
        machine = Machine(
            name, host or self.random.choice(self.hosts), switch, mac, int(ip_address(v4)), int(ip_address(v6))
        )
        own = f"{format_mac(mac)} {v4} {v6 * self.has_ipv6}".strip()
        self.run(
            f"lsp-add s{switch} {name}",
            f"lsp-set-addresses {name} '{own}'",
            f"lsp-set-options {name} requested-chassis={machine.node}",
        )
        if self.chance(0.8):
            self.run(f"lsp-set-port-security {name} '{own}'")
        if self.chance(0.03):
            self.run(f"lsp-set-enabled {name} disabled")
        self.machines.append(machine)
        return machine

    def attach(self, router, switch, last, switch_name=""):
        """Give a router a port on a switch; returns the port's name."""
        port = f"{router}-s{switch}"
        mac = format_mac(0x020000020000 | switch << 8 | last)
        self.run(f"lrp-add {router} {port} {mac} {self.networks(switch, last)}")
        self.run(f"lsp-add-router-port {switch_name or f's{switch}'} s{switch}-{router} {port}")
        self.gateways.setdefault(switch, []).append(
            (0, *(int(ip_address(each)) for each in self.both_addresses(switch, last)))
        )
        return port

    def add_localnet(self, switch, vlan, network="physnet"):
        name = f"ln-{switch}" if network == "physnet" else f"ln-{network}"
        self.run(f"lsp-add-localnet-port {switch} {name} {network}")
        if vlan:
            self.run(f"set logical_switch_port {name} tag_request={vlan}")

    def mapping(self, host, value):
        """A setting that gives the same value to each physical network of a host."""
        return ",".join(f"{name}:{value}" for name in ("physnet", self.racks.get(host)) if name)

    def add_default_routes(self, router, port):
        self.run(f"lr-route-add {router} 0.0.0.0/0 {ROUTER[0]} {port}")
        if self.has_ipv6:
            self.run(f"lr-route-add {router} ::/0 {ROUTER[1]} {port}")

    def add_balancer(self, name, vip, machines, *, ipv6=False):
        port, target, protocol = self.random.choice(((80, 80, "tcp"), (80, 8080, "tcp"), (53, 53, "udp")))
        ends = [
            f"[{ip_address(each.v6)}]" if ipv6 else ip_address(each.v4)
            for each in self.random.sample(machines, self.random.randint(1, min(2, len(machines))))
        ]
        self.run(
            f"lb-add {name} '{f'[{vip}]' if ipv6 else vip}:{port}' '{','.join(f'{end}:{target}' for end in ends)}' "
            f"{protocol}"
        )

    def peers(self, side, groups):
        """A random condition on the other end of a connection."""
        group = self.random.choice(groups)
        subnet = self.random.choice(("10.0.1.0/24", "10.0.0.0/16", f"{PUBLIC}0/24"))
        either = f"(ip4.{side} == ${group}_ip4 || ip6.{side} == ${group}_ip6)"
        return self.random.choice(("ip", "ip", "ip4", either, either, f"ip4.{side} == {subnet}"))


def _names(machines):
    return " ".join(each.name for each in machines)


# Networks as Neutron builds them


def neutron(cloud):
    """Tenants with routers on one provider network, which also has VMs of its own."""
    is_distributed = cloud.chance()
    cloud.run(f"ls-add s{PROVIDER}")
    for network in RACKS if cloud.racks else ["physnet"]:
        cloud.add_localnet(f"s{PROVIDER}", cloud.vlan, network)
    if cloud.racks and cloud.chance():
        cloud.run(f"lsp-set-enabled ln-{cloud.random.choice(RACKS)} disabled")
    for number in range(cloud.random.randint(0, 2)):
        cloud.add_machine(PROVIDER, 20 + number)
    for tenant in (1, 2):
        neutron_tenant(cloud, tenant, is_distributed)
    security_groups(cloud)
    for number, host in enumerate(HOSTS, 1) if is_distributed or cloud.has_mixed_routers else ():
        cloud.settings[host].append(f"ovn-chassis-mac-mappings={cloud.mapping(host, f'1e:00:00:00:00:0{number}')}")


def neutron_tenant(cloud, tenant, is_distributed):
    router = f"r{tenant}"
    switches = [tenant, tenant + 2][: cloud.random.randint(1, 2)]
    on_vlans = ([switches[tenant % len(switches)]] if cloud.has_mixed_routers else switches) * cloud.chance(0.35)
    is_centralized = on_vlans != switches or not is_distributed
    cloud.run(
        f"lr-add {router}",
        f"set logical_router {router} options:always_learn_from_arp_request=false options:dynamic_neigh_routers=true",
    )
    gateway = cloud.attach(router, PROVIDER, 10 + tenant)
    cloud.run(
        f"set logical_switch_port s{PROVIDER}-{router} options:nat-addresses=router "
        "options:exclude-lb-vips-from-garp=true"
    )
    cloud.run(
        *(
            f"lrp-set-gateway-chassis {gateway} {host} {9 - rank}"
            for rank, host in enumerate(
                cloud.random.sample(cloud.hosts, cloud.random.randint(1, min(2, len(cloud.hosts))))
            )
        )
    )
    cloud.add_default_routes(router, gateway)
    cloud.addresses += [f"{PUBLIC}{10 + tenant}", f"10.0.{tenant}.1"]
    has_snat = cloud.chance(0.8)
    machines = []
    for switch in switches:
        cloud.run(f"ls-add s{switch}")
        port = cloud.attach(router, switch, 1)
        if cloud.has_public_ipv6:
            cloud.ipv6_routes[switch] = f"{PUBLIC6}{10 + tenant}"
        machines += [cloud.add_machine(switch, 10 + number) for number in range(cloud.random.randint(1, 3))]
        cloud.run(*[f"lr-nat-add {router} snat {PUBLIC}{10 + tenant} 10.0.{switch}.0/24"] * has_snat)
        if switch in on_vlans:
            cloud.tenant_vlans[switch] = 10 + switch
            cloud.add_localnet(f"s{switch}", cloud.tenant_vlans[switch])
            cloud.run(
                f"set logical_router_port {port} options:reside-on-redirect-chassis={str(is_centralized).lower()}"
            )
    if on_vlans and not is_centralized and cloud.chance():
        cloud.run(f"set logical_router_port {gateway} options:redirect-type=bridged")
    floating = cloud.some(machines, 0)
    for machine in floating:
        where = f"{machine.name} {format_mac(machine.mac ^ 0xFF0000)}" if is_distributed else ""
        cloud.run(f"lr-nat-add {router} dnat_and_snat {cloud.public_address()} {ip_address(machine.v4)} {where}")
    _neutron_balancers(cloud, router, switches, [each for each in machines if each not in floating])


def _neutron_balancers(cloud, router, switches, machines):
    """Randomly add port forwarding and an Octavia load balancer."""
    for kind in ("forward", "octavia") if machines else ():
        if cloud.chance():
            vip = cloud.public_address() if kind == "forward" else f"10.0.{switches[0]}.200"
            name = f"{kind}-{router}"
            cloud.addresses += [vip] * (kind == "octavia")
            cloud.add_balancer(name, vip, machines)
            cloud.run(f"lr-lb-add {router} {name}", *(f"ls-lb-add s{switch} {name}" for switch in switches))


def security_groups(cloud):
    guarded = cloud.some(cloud.machines, len(cloud.machines) // 2)
    groups = ("sg1", "sg2")
    cloud.run(f"pg-add neutron_pg_drop {_names(guarded)}")
    for direction, port in (("from-lport", "inport"), ("to-lport", "outport")):
        cloud.run(f"acl-add neutron_pg_drop {direction} 1001 '{port} == @neutron_pg_drop && ip' drop")
    for group in groups:
        cloud.run(f"pg-add {group} {_names(cloud.some(guarded, len(guarded) // 2))}")
        verdict = "allow-stateless" if cloud.chance(0.1) else "allow-related"
        rules = [("from-lport", "inport", "ip" if cloud.chance(0.8) else cloud.peers("dst", groups))]
        rules += [
            ("to-lport", "outport", f"{cloud.peers('src', groups)} && {cloud.random.choice(SERVICES)}")
            for _ in range(3)
        ]
        cloud.run(
            *(
                f"--may-exist acl-add {group} {direction} 1002 '{port} == @{group} && {match}' {verdict}"
                for direction, port, match in rules
            )
        )


# Networks as ovn-kubernetes builds them


def kubernetes(cloud):
    """A switch and a gateway router for each node, services, NodePorts and network policies."""
    kubernetes_nodes(cloud)
    services(cloud)
    network_policies(cloud)


def kubernetes_nodes(cloud):
    cloud.run("lr-add cluster", "ls-add s8", "set logical_router cluster options:always_learn_from_arp_request=false")
    cloud.attach("cluster", 8, 1)
    for host in cloud.hosts:
        _kubernetes_node(cloud, HOSTS.index(host) + 1, host)


def _kubernetes_node(cloud, number, host):
    router = f"gr{number}"
    subnets = [(f"10.0.{number}.0/24", "10.0.0.0/16"), (f"fd00:{number}::/64", "fd00::/16")][: 1 + cloud.has_ipv6]
    cloud.run(f"ls-add s{number}")
    cloud.run(f"lrp-set-gateway-chassis {cloud.attach('cluster', number, 1)} {host}")
    for pod in range(cloud.random.randint(1, 3)):
        cloud.add_machine(number, 10 + pod, host)
    options = f"options:chassis={host} options:lb_force_snat_ip=router_ip options:dynamic_neigh_routers=true"
    cloud.run(
        f"lr-add {router}",
        f"set logical_router {router} {options} options:always_learn_from_arp_request=false",
        f"ls-add ext{number}",
    )
    cloud.add_localnet(f"ext{number}", cloud.vlan)
    cloud.attach(router, 8, 10 + number)
    cloud.add_default_routes(router, cloud.attach(router, PROVIDER, 10 + number, f"ext{number}"))
    for (own, everything), cluster, join, node in zip(
        subnets,
        cloud.both_addresses(8, 1),
        cloud.both_addresses(8, 10 + number),
        cloud.both_addresses(PROVIDER, 10 + number),
    ):
        cloud.run(f"lr-route-add {router} {everything} {cluster}", f"--policy=src-ip lr-route-add cluster {own} {join}")
        cloud.run(f"lr-nat-add {router} snat {node} {own}")
    cloud.run(f"create Chassis_Template_Var chassis={host} variables:NODEIP={PUBLIC}{10 + number}")
    cloud.addresses.append(f"{PUBLIC}{10 + number}")


def services(cloud):
    places = [*(f"ls-lb-add s{number}" for number in (1, 2, 3)), *(f"lr-lb-add gr{number}" for number in (1, 2, 3))]
    for number in range(cloud.random.randint(1, 3)):
        ipv6 = cloud.has_ipv6 and cloud.chance()
        vip = f"fd00:96::{number + 1}" if ipv6 else f"10.96.0.{number + 1}"
        name = f"service{number}"
        cloud.add_balancer(name, vip, cloud.machines, ipv6=ipv6)
        cloud.run(f"set load_balancer {name} options:reject=true options:hairpin_snat_ip='\"169.254.169.5 fd69::5\"'")
        cloud.run(*(f"{place} {name}" for place in places))
        cloud.addresses.append(vip)
    backends = ",".join(
        f"{ip_address(each.v4)}:8080" for each in cloud.random.sample(cloud.machines, cloud.random.randint(1, 2))
    )
    if cloud.chance():
        cloud.run(
            f"--template lb-add nodeport ^NODEIP:80 {backends} tcp ipv4", *(f"{place} nodeport" for place in places)
        )
    else:
        for number in (1, 2, 3):
            name = f"nodeport{number}"
            cloud.run(
                f"lb-add {name} {PUBLIC}{10 + number}:80 {backends} tcp",
                f"lr-lb-add gr{number} {name}",
                f"ls-lb-add s{number} {name}",
            )


def network_policies(cloud):
    """Add ACLs in two tiers: administrators' policies in tier 1, which may pass a packet on to the namespaces' policies
    in tier 2.
    """
    groups = ("ns1", "ns2")
    cloud.run(*(f"pg-add {group} {_names(cloud.some(cloud.machines))}" for group in groups))
    directions = (("to-lport", "outport", "src", ""), ("from-lport", "inport", "dst", "--apply-after-lb"))
    for group, (direction, port, side, option) in product(groups, directions):
        priorities = cloud.random.sample(range(29000, 30000), cloud.random.choice((0, 0, 2)))
        rules = [(1, priority, cloud.random.choice(("pass", "drop", "allow-related"))) for priority in priorities]
        rules += (
            [(2, 1000, "drop"), (2, 1001, "allow-related"), (2, 1001, "allow-related")] if cloud.chance(0.4) else []
        )
        for tier, priority, verdict in rules:
            traffic = "ip" if priority == 1000 else f"{cloud.peers(side, groups)} && {cloud.random.choice(SERVICES)}"
            match = f"{port} == @{group} && {traffic}"
            cloud.run(f"--may-exist --tier={tier} {option} acl-add {group} {direction} {priority} '{match}' {verdict}")


# Networks as Incus builds them


def incus(cloud):
    """Each network has a router and an uplink switch of its own. Some are peered."""
    for number in (1, 2, 3):
        _incus_network(cloud, number)
    if cloud.chance():
        for near, far in ((1, 2), (2, 1)):
            cloud.run(f"lrp-add r{near} peer{near} 02:00:00:04:00:0{near} 10.0.7.{near}/24 peer=peer{far}")
            cloud.run(f"lr-route-add r{near} 10.0.{far}.0/24 10.0.7.{far} peer{near}")
    groups = ("acl1", "acl2")
    cloud.run(*(f"pg-add {group} {_names(cloud.some(cloud.machines))}" for group in groups))
    for group in cloud.some(groups, 0):
        cloud.run(f"acl-add {group} to-lport 0 'outport == @{group} && ip' {cloud.random.choice(('reject', 'drop'))}")
        for priority, verdict in ((300, "allow-related"), (300, "allow-related"), (400, "reject"), (500, "drop"))[
            : cloud.random.randint(2, 4)
        ]:
            other = cloud.random.choice(("", "", "", *(f" && inport == @{each}" for each in groups)))
            match = f"outport == @{group}{other} && {cloud.peers('src', groups)} && {cloud.random.choice(SERVICES)}"
            cloud.run(f"--may-exist acl-add {group} to-lport {priority} '{match}' {verdict}")


def _incus_network(cloud, number):
    router = f"r{number}"
    cloud.run(f"lr-add {router}", f"ls-add s{number}", f"ls-add ext{number}")
    cloud.add_localnet(f"ext{number}", cloud.vlan)
    cloud.attach(router, number, 1)
    gateway = cloud.attach(router, PROVIDER, 10 + number, f"ext{number}")
    cloud.add_default_routes(router, gateway)
    member = f"--id=@m{number} create HA_Chassis chassis_name={cloud.random.choice(HOSTS)} priority=9"
    cloud.run(member, f"--id=@g{number} create HA_Chassis_Group name={router} ha_chassis=@m{number}")
    cloud.run(
        f"set logical_router_port {gateway} ha_chassis_group=@g{number}",
        f"set logical_switch_port s{PROVIDER}-{router} options:nat-addresses=router",
    )
    for outer, inner in list(
        zip(cloud.both_addresses(PROVIDER, 10 + number), (f"10.0.{number}.0/24", f"fd00:{number}::/64"))
    )[: 1 + cloud.has_ipv6]:
        cloud.run(*[f"lr-nat-add {router} snat {outer} {inner}"] * cloud.chance(0.9))
    machines = [cloud.add_machine(number, 10 + each) for each in range(cloud.random.randint(1, 3))]
    cloud.run(f"lr-policy-add {router} 600 'inport == \"{router}-s{number}\" && ip4.src == 10.0.{number}.0/24' allow")
    cloud.run(f"lr-policy-add {router} 500 'inport == \"{router}-s{number}\" && ip4' drop")
    cloud.addresses.append(f"{PUBLIC}{10 + number}")
    if cloud.chance():
        cloud.add_balancer(f"forward{number}", cloud.public_address(), machines)
        cloud.run(f"lr-lb-add {router} forward{number}", *[f"ls-lb-add s{number} forward{number}"] * cloud.chance())
    if cloud.chance():
        cloud.run(
            f"--stateless lr-nat-add {router} dnat_and_snat {cloud.public_address()} "
            f"{ip_address(cloud.add_machine(number, 30).v4)}"
        )


SYSTEMS = (neutron, kubernetes, neutron, incus)


def plan_cloud(seed):
    """Plan the random network for a seed."""
    cloud = Cloud(Random(seed))
    cloud.vlan, cloud.has_ipv6 = cloud.random.choice((0, 0, 100)), cloud.chance()
    system = SYSTEMS[seed % len(SYSTEMS)]
    cloud.has_public_ipv6 = cloud.has_ipv6 and system is neutron and seed // len(SYSTEMS) % 2 == 1
    if system is neutron and seed % 16 == 8:
        cloud.racks = {host: cloud.random.choice(RACKS[1:]) for host in HOSTS}
    cloud.has_dhcp = system is neutron and seed % 16 in (4, 8)
    cloud.has_mixed_routers = system is neutron and seed % 16 in (4, 8, 12)
    system(cloud)
    unmapped = cloud.random.choice(HOSTS) if cloud.chance(0.15) else ""
    tunnel = "vxlan" if cloud.chance(0.25) else "geneve"
    for host in HOSTS:
        cloud.settings[host] += [
            f"ovn-encap-type={tunnel}",
            *[f"ovn-bridge-mappings={cloud.mapping(host, 'br-ex')}"] * (host != unmapped),
        ]
    if cloud.chance(0.05):
        cloud.run("set NB_Global . options:always_tunnel=true")
    return cloud


def bring_up(cloud):
    """Build the planned network in a lab. Its VMs are silent; tests send frames on their behalf."""
    lab = start_hosts([cloud])
    commit(lab, [cloud])
    return lab


def start_hosts(zones):
    """Make a lab with the hosts of these availability zones, and plug in their VMs."""
    lab = Network()
    zone_of = {host: zone for zone in zones for host in zone.hosts}
    for number, host in enumerate(HOSTS, 1):
        lab.node(host, f"192.168.0.{number}", central=host == zone_of[host].hosts[0])
    for zone in zones:
        lab.must(zone.hosts[0], "ovn-sbctl set-connection ptcp:6642")
    lab.lan("physnet", *((host, "eth1") for host in HOSTS))
    for host, zone in zone_of.items():
        own = (
            f"system-id={host}",
            f"ovn-remote=tcp:{lab.addresses[zone.hosts[0]]}:6642",
            f"ovn-encap-ip={lab.addresses[host]}",
        )
        settings = " ".join(f"external_ids:{each}" for each in (*own, *zone.settings[host]))
        plugged = (each.name for each in zone.machines if each.node == host and each.name not in zone.trunks)
        ports = (
            f"add-port br-int {name} -- set interface {name} type=internal external_ids:iface-id={name}"
            for name in plugged
        )
        lab.must(host, " -- ".join(["ovs-vsctl add-br br-ex", "add-port br-ex eth1", f"set open . {settings}"]))
        lab.wait(0.1)
        lab.must(host, " -- ".join(["ovs-vsctl comment", *ports]))
    return lab


def commit(lab, zones):
    """Run the planned commands of each availability zone, and wait until the hosts have applied them."""
    for zone in zones:
        lab.must(zone.hosts[0], " -- ".join(["ovn-nbctl --wait=hv", *zone.commands]))
    # Wait for the BFD sessions between the gateways to come up.
    lab.wait(4)
    for zone in zones:
        lab.must(zone.hosts[0], "ovn-nbctl --wait=hv sync")
