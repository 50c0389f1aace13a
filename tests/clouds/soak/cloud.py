"""The soak's cloud: two hosts with guests, two gateways with BFD, and tenants whose subnets are all equal.

The daemons of `steady_host` and `steady_gateway`, and the first ovn-northd, suffer no fault, so that their growth can
be measured.
"""

import re
import shutil
import subprocess
import time
from typing import NamedTuple

from tests.clouds.machines import Machine
from tests.clouds.ovn import Host
from tests.clouds.site import UPLINK, UPLINK6
from tests.clouds.soak.cluster import InvitedCluster, UpstreamCluster
from tests.waiting import eventually

ALLOWED_PORT, FORBIDDEN_PORT = 7000, 9999
"""UDP ports without a server. The ACLs allow the first."""
DISTRIBUTED_IP = "172.24.4.101"
CENTRAL_IP = "172.24.4.102"
PUBLIC_VIP = "172.24.4.110"
PRIVATE_VIP = "10.0.9.9"
SUBNETS = (1, 2)
RELEARNING_S = 3


class Place(NamedTuple):
    """The numbers from which a guest's name and addresses follow."""

    tenant: int
    subnet: int
    number: int

    @property
    def name(self):
        return f"t{self.tenant}s{self.subnet}n{self.number}"

    @property
    def mac(self):
        return f"02:00:{self.tenant >> 8:02x}:{self.tenant & 255:02x}:{self.subnet:02x}:{self.number:02x}"

    @property
    def ip(self):
        return f"10.0.{self.subnet}.{self.number}"

    @property
    def ip6(self):
        return f"fd00:{self.subnet}::{self.number}"


class Guest(Machine):
    """A machine behind a logical port, with static addresses."""

    def __init__(self, site, place, host):
        super().__init__(site.directory, place.name)
        self.place = place
        self.host = host
        self.port = place.name
        router = place._replace(number=1)
        host.sh(
            f"ip link add {self.name} up mtu 1400 type veth peer name eth0 mtu 1400 address {place.mac} "
            f"netns {self.name}"
        )
        self.sh(f"""
            ip link set eth0 up; ip address add {place.ip}/24 dev eth0; ip address add {place.ip6}/64 dev eth0 nodad
            ip route add default via {router.ip}; ip route add default via {router.ip6}
        """)
        if host.upstream:
            self.complete_checksums("eth0")
        self._vsctl(
            f"--may-exist add-port br-int {self.name} -- set Interface {self.name} external_ids:iface-id={self.name}"
        )

    def _vsctl(self, words):
        eventually(lambda: self.host.succeeds(f"ovs-vsctl --timeout=10 --no-wait {words}"))

    def unplug(self):
        self._vsctl(f"--if-exists del-port {self.name}")
        self.remove()
        shutil.rmtree(self.directory)


class Cloud:
    """`upstream` is the directory of upstream's installation, if its daemons are to run instead of ours.

    Our gateways yield when an uplink fails, and copy their connections to each other.
    """

    def __init__(self, site, upstream):
        self.site = site
        self.copies_connections = not upstream
        self.cluster = UpstreamCluster(site, upstream) if upstream else InvitedCluster(site)
        self.small_disk = site.directory / "h2"
        self.small_disk.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=64m", "none", self.small_disk], check=True)
        options = {"upstream": upstream, "join": self.cluster.join}
        self.hosts = [site.add(Host(site.directory, site.fabric, number, **options)) for number in (1, 2, 3, 4)]
        self.steady_host, self.host, self.gateway, self.steady_gateway = self.hosts
        self.nodes = [*self.cluster.members, *self.hosts]
        if upstream:
            site.outside.complete_checksums("public")
        self.guests = {}
        self._timed_changes = 0
        self._dhcp = {subnet: self._create_dhcp(subnet) for subnet in SUBNETS}
        self.cluster.commit("ls-add public", "lsp-add-localnet-port public uplink public")
        self._add_lasting_tenants()

    def _create_dhcp(self, subnet):
        router = Place(0, subnet, 1)
        options = (
            f"options:server_id={router.ip} options:server_mac='\"{router.mac}\"' options:lease_time=600 "
            f"options:router={router.ip}"
        )
        return self.cluster.client.sh(f"ovn-nbctl create DHCP_Options cidr=10.0.{subnet}.0/24 {options}")

    def _add_lasting_tenants(self):
        steady = self.steady_host
        host = self.host
        for tenant, public in ((1, 11), (2, 12), (3, 13)):
            self.cluster.commit(*self.tenant_commands(tenant, public))
        places = [((1, 1, 11), steady), ((1, 1, 12), host), ((1, 2, 11), steady), ((1, 2, 12), host)]
        places += [((2, 1, 11), steady), ((2, 2, 12), host), ((3, 1, 11), host), ((3, 2, 12), steady)]
        for numbers, where in places:
            guest = self.site.add(self.boot(Place(*numbers), where))
            self.guests[guest.name] = guest
            guest.serve()
        backends = "10.0.2.11:22,10.0.2.12:22"
        self.cluster.commit(
            f"lr-nat-add t1 dnat_and_snat {DISTRIBUTED_IP} 10.0.1.11 t1s1n11 02:00:00:00:f1:01",
            f"lr-nat-add t3 dnat_and_snat {CENTRAL_IP} 10.0.1.11",
            *(f"lb-add lb {vip}:22 {backends} tcp" for vip in (PRIVATE_VIP, PUBLIC_VIP)),
            *(f"ls-lb-add t1s{subnet} lb" for subnet in SUBNETS),
            "lr-lb-add t1 lb",
        )
        assert self.cluster.sync() is not None, "the hosts do not apply the configuration"

    def time_a_change(self):
        """The seconds until all hosts have applied a change to their flows, or None if that takes too long.

        A bare `sync` would not do: a host whose flows stay the same acknowledges it even while its switch is stopped.
        So this replaces a route of a router that all hosts have.
        """
        old_prefix = f"198.51.100.{self._timed_changes % 256}/32"
        self._timed_changes += 1
        new_prefix = f"198.51.100.{self._timed_changes % 256}/32"
        commands = f"--if-exists lr-route-del t1 {old_prefix} -- --may-exist lr-route-add t1 {new_prefix} {UPLINK}"
        return self.cluster.sync(commands=commands)

    def claims_of_gateway_ports(self):
        """The gateways' log lines for the moves of the lasting tenants' routers."""
        claims = set()
        for gateway in (self.gateway, self.steady_gateway):
            for log in (gateway.directory / "log").glob("ovn-controller*.log"):
                lines = re.findall(r".*Claiming lport cr-t[123]-public .*", gateway.log(log.name))
                claims.update(f"{gateway}: {line}" for line in lines)
        return claims

    def await_preferred_gateways(self):
        for tenant in (1, 2, 3):
            chassis = self._gateways_of(tenant)[0].chassis
            command = (
                f"ovn-sbctl --timeout=10 wait-until Port_Binding cr-t{tenant}-public "
                f"chassis=$(ovn-sbctl --timeout=10 get Chassis {chassis} _uuid)"
            )
            eventually(lambda command=command: self.cluster.southbound_reader.succeeds(command))

    def keep_mac_bindings(self):
        """A MAC binding that expires changes the flows, although the configuration is the same."""
        routers = self.cluster.client.sh("ovn-nbctl --bare --columns=_uuid list Logical_Router").split()
        self.cluster.commit(*(f"set Logical_Router {each} options:mac_binding_age_threshold=86400" for each in routers))
        assert self.cluster.sync() is not None, "the hosts do not apply the configuration"
        # The traffic asks again for an address whose binding has just expired.
        time.sleep(RELEARNING_S)

    def _gateways_of(self, tenant):
        """The preferred one comes first."""
        return (self.gateway, self.steady_gateway) if tenant % 2 else (self.steady_gateway, self.gateway)

    def tenant_commands(self, tenant, public):
        """The commands for a router with SNAT at the address ending in `public`, two switches and a port group with
        ACLs.
        """
        name = f"t{tenant}"
        address = f"172.24.4.{public}"
        address6 = f"2001:db8:4::{public}"
        gateways = self._gateways_of(tenant)
        commands = [
            (
                f"lr-add {name} -- set Logical_Router {name} options:mac_binding_age_threshold=300 "
                "options:dynamic_neigh_routers=true"
            ),
            f"set Logical_Router {name} options:always_learn_from_arp_request=false",
            f"lrp-add {name} {name}-public {Place(tenant, 0, 1).mac} {address}/24 {address6}/64",
            (
                f"lsp-add-router-port public public-{name} {name}-public "
                f"-- set Logical_Switch_Port public-{name} options:nat-addresses=router"
            ),
            *(
                f"lrp-set-gateway-chassis {name}-public {each.chassis} {priority}"
                for each, priority in zip(gateways, (20, 10))
            ),
            f"lr-nat-add {name} snat {address} 10.0.0.0/16 -- lr-nat-add {name} snat {address6} fd00::/16",
            f"lr-route-add {name} 0.0.0.0/0 {UPLINK} -- lr-route-add {name} ::/0 {UPLINK6} -- pg-add {name}",
        ]
        for subnet in SUBNETS:
            switch = f"{name}s{subnet}"
            router = Place(tenant, subnet, 1)
            commands += [f"ls-add {switch}", f"lrp-add {name} {switch}-r {router.mac} {router.ip}/24 {router.ip6}/64"]
            commands += [f"lsp-add-router-port {switch} {switch}-l {switch}-r"]
        served = f"(tcp.dst == 22 || udp.dst == {{5000, {ALLOWED_PORT}}} || icmp4 || icmp6)"
        for direction, port, allowed in (("from-lport", "inport", "ip"), ("to-lport", "outport", served)):
            commands += [f"acl-add {name} {direction} 1001 '{port} == @{name} && ip' drop"]
            commands += [f"acl-add {name} {direction} 1002 '{port} == @{name} && {allowed}' allow-related"]
        return commands

    def boot(self, place, host):
        addresses = f"'\"{place.mac} {place.ip} {place.ip6}\"'"
        columns = (
            f"name={place.name} addresses={addresses} port_security={addresses} "
            f"dhcpv4_options={self._dhcp[place.subnet]}"
        )
        self.cluster.commit(
            f"--id=@port create Logical_Switch_Port {columns} options:requested-chassis={host.chassis}",
            f"add Logical_Switch t{place.tenant}s{place.subnet} ports @port",
            f"add Port_Group t{place.tenant} ports @port",
        )
        return Guest(self.site, place, host)
