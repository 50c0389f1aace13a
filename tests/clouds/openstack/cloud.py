"""An OpenStack cloud of three hosts, two of which are gateways, and the steps by which Nova starts and
moves instances.
"""

import time
import uuid

from tests.clouds import probes
from tests.clouds.machines import Machine
from tests.clouds.openstack import services
from tests.clouds.openstack.api import Api, address_in
from tests.clouds.ovn import Central, Host
from tests.clouds.site import UPLINK, UPLINK6
from tests.waiting import eventually

SHOP, LAB, ADMIN = "a" * 32, "b" * 32, "c" * 32
"""The ids of three projects."""
MTU = 1442
"""The MTU of a Geneve network."""


class Instance(Machine):
    """A machine with one Neutron port. Like Nova's ports, it has no name, but the instance's name as its `dns_name`."""

    def __init__(self, cloud, name, network, host, groups, **fields):
        super().__init__(cloud.site.directory, name)
        self.host = host
        self._mtu = network["mtu"]
        self.lease = {}
        fields = {"project_id": network["project_id"], "security_groups": [group.id for group in groups]} | fields
        fields |= {
            "dns_name": name,
            "device_owner": "compute:nova",
            "device_id": str(uuid.uuid4()),
            "binding:host_id": host.hostname,
        }
        self.neutron = cloud.api.create("ports", network_id=network.id, **fields)
        self.port, self.tap = self.neutron.id, f"tap{self.neutron.id[:11]}"

    @property
    def ip(self):
        return address_in(self.neutron["fixed_ips"], 4)

    @property
    def ip6(self):
        return address_in(self.neutron["fixed_ips"], 6)

    def plug(self, host, device="eth0"):
        """Connect a device of the instance to a host's br-int, as os-vif does."""
        mac = self.neutron["mac_address"]
        host.sh(
            f"ip link add {self.tap} up mtu {self._mtu} type veth peer name {device} mtu {self._mtu} address {mac} "
            f"netns {self.name}"
        )
        if host.upstream:
            self.complete_checksums(device)
        ids = {
            "iface-id": self.port,
            "attached-mac": f"'\"{mac}\"'",
            "iface-status": "active",
            "vm-uuid": self.neutron["device_id"],
        }
        settings = " ".join(f"external_ids:{key}={value}" for key, value in ids.items())
        host.vsctl(f"add-port br-int {self.tap} -- set Interface {self.tap} {settings}")

    def start_up(self):
        """Wait until Neutron reports the port as active, get an address by DHCP, and start the servers."""
        eventually(lambda: self.neutron.read()["status"] == "ACTIVE")
        self.sh("ip link set eth0 up")
        self.lease = probes.lease(self)
        assert self.lease.get("ip_address") == self.ip
        self.serve()


class OpenStack:
    """Neutron on a site, with the external network `public`."""

    def __init__(self, site, install=lambda name: None):
        """`install` takes a machine's name, and returns the directory of its upstream installation, if it has one."""
        self.site = site
        self.central = site.central = site.add(Central(site.directory, site.fabric, install("central")))
        self.api = Api(self.central)
        services.configure(self.central)
        services.start_database(self.central)
        self.hosts = [
            site.add(Host(site.directory, site.fabric, number, is_gateway=number < 3, upstream=install(f"h{number}")))
            for number in (1, 2, 3)
        ]
        services.start_neutron(self.central, self.api)
        self.public = self.external_network("flat")
        pools = [{"start": "172.24.4.100", "end": "172.24.4.200"}]
        self.subnet(self.public, "172.24.4.0/24", gateway_ip=UPLINK, allocation_pools=pools)
        self.subnet(self.public, "2001:db8:4::/64", gateway_ip=UPLINK6, enable_dhcp=False)

    def external_network(self, kind, **fields):
        fields |= {"router:external": True, "provider:network_type": kind, "provider:physical_network": "public"}
        return self.api.create("networks", name=f"public-{kind}", project_id=ADMIN, shared=True, **fields)

    def network(self, name, cidr, router=None, **fields):
        """A network with an IPv4 subnet, which is attached to `router`."""
        project = SHOP if router is None else router["project_id"]
        network = self.api.create("networks", name=name, project_id=project, **fields)
        self.subnet(network, cidr, router)
        return network.read()

    def subnet(self, network, cidr, router=None, **fields):
        version, server = (6, services.DNS_SERVER6) if ":" in cidr else (4, services.DNS_SERVER)
        fields |= {
            "network_id": network.id,
            "project_id": network["project_id"],
            "ip_version": version,
            "dns_nameservers": [server],
        }
        subnet = self.api.create("subnets", cidr=cidr, **fields)
        if router is not None:
            router.act("add_router_interface", subnet_id=subnet.id)
        return subnet

    def router(self, name, project=SHOP):
        return self.api.create(
            "routers", name=name, project_id=project, external_gateway_info={"network_id": self.public.id}
        )

    def group(self, name, project=SHOP, **fields):
        return self.api.create("security-groups", name=name, project_id=project, **fields)

    def allow(self, group, protocol, ports=None, **fields):
        """Add an ingress rule to a security group. `ports` is a number or a pair of numbers."""
        if ports is not None:
            fields["port_range_min"], fields["port_range_max"] = (ports, ports) if isinstance(ports, int) else ports
        fields |= {
            "security_group_id": group.id,
            "project_id": group["project_id"],
            "direction": "ingress",
            "protocol": protocol,
        }
        return self.api.create("security-group-rules", **fields)

    def floating_ip(self, port_id=None, project=SHOP, **fields):
        """Returns the floating IP, whose `address` is an attribute."""
        made = self.api.create(
            "floatingips", floating_network_id=self.public.id, project_id=project, port_id=port_id, **fields
        )
        made.address = made["floating_ip_address"]
        return made

    def boot(self, name, network, host, groups, **fields):
        instance = self.site.add(Instance(self, name, network, host, groups, **fields))
        instance.plug(host)
        instance.start_up()
        return instance

    def boot_movable(self, name, network, host, groups):
        """Boot an instance whose eth0 is a bridge, so that its connections survive the change of its cable in
        `migrate`.
        """
        instance = self.site.add(Instance(self, name, network, host, groups))
        instance.sh("sysctl -qw net.ipv6.conf.default.disable_ipv6=1")
        instance.plug(host, f"to-{host.name}")
        bridge = f"address {instance.neutron['mac_address']} mtu {MTU} type bridge mcast_snooping 0 forward_delay 0"
        instance.sh(f"ip link add eth0 {bridge}; ip link set to-{host.name} master eth0 up")
        instance.start_up()
        return instance

    def migrate(self, instance, target):
        """Move a running instance with the steps of Nova's live migration."""
        source = instance.host
        bindings = f"{instance.neutron.path}/bindings"
        self.api.call("POST", bindings, {"binding": {"host": target.hostname}})
        instance.neutron.set(**{"binding:profile": {"migrating_to": target.hostname}})
        instance.plug(target, f"to-{target.name}")
        target.vsctl(f"wait-until Interface {instance.tap} external_ids:ovn-installed=true")
        self.central.sync()
        instance.sh(
            f"printf 'link set to-{source.name} nomaster\\nlink set to-{target.name} master eth0 up\\n' | ip -batch -"
        )
        probes.announce(instance, instance.ip, is_rarp=True)
        # Nova needs some time to learn that the instance runs on the target.
        time.sleep(2)
        self.api.call("PUT", f"{bindings}/{target.hostname}/activate")
        source.vsctl(f"del-port {instance.tap}")
        source.sh(f"ip link del {instance.tap}")
        self.api.call("DELETE", f"{bindings}/{source.hostname}")
        instance.neutron.set(**{"binding:profile": {}})
        instance.host = target
        eventually(
            lambda: (
                self.central.hostname_of(instance.port) == target.hostname
                and instance.neutron.read()["status"] == "ACTIVE"
            )
        )

    def gateway_of(self, router):
        """The host that has claimed the router's first gateway port; None if there is none."""
        port = self.api.call("GET", f"ports?device_id={router.id}&network_id={self.public.id}")[0]["id"]
        hostname = self.central.hostname_of(f"cr-lrp-{port}")
        return next((host for host in self.hosts if host.hostname == hostname), None)

    def _controllers(self, query=""):
        return [agent for agent in self.api.call("GET", f"agents{query}") if "Controller" in agent["agent_type"]]

    def is_alive(self, host):
        """Whether Neutron reports the host's ovn-controller as alive."""
        return any(agent["alive"] for agent in self._controllers(f"?host={host.hostname}"))

    def await_events(self):
        """Wait until Neutron has handled the southbound changes so far.

        While it lags, it takes the hosts for dead and gets slower.
        """
        now = time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime())
        self.central.sync()
        eventually(lambda: all(agent["heartbeat_timestamp"].replace("T", " ") >= now for agent in self._controllers()))
