"""Unmodified Neutron drives a served lab. The test plays Nova with lines of the lab's prompt."""

import re
import uuid

import pytest

from tests.clouds.machines import Machine
from tests.clouds.openstack import services
from tests.clouds.openstack.api import Api, address_in
from tests.waiting import eventually

pytestmark = [
    pytest.mark.long,
    pytest.mark.skipif(not services.is_installed(), reason="tests/clouds/openstack/install.sh has not run"),
]

PROJECT = "a" * 32
TOPOLOGY = """
hosts = 3
[physical.public]
router = "172.24.4.1/24"
[host.node1]
external_ids = {ovn-cms-options = "enable-chassis-as-gw"}
"""


class Cloud:
    """Neutron and a served lab on one machine, with an external network, a router and a tenant's network."""

    def __init__(self, machine):
        self.machine = machine
        (machine.directory / "lab.toml").write_text(TOPOLOGY)
        machine.sh("pyovn lab --serve=lab --detach --quiet lab.toml")
        remotes = {f"ovn_{name}_connection": f"unix:{machine.directory}/lab/ovn{name}_db.sock" for name in ("nb", "sb")}
        services.configure(machine, remotes=remotes)
        services.start_database(machine)
        self.api = Api(machine)
        services.start_neutron(machine, self.api)

        provider = {"router:external": True, "provider:network_type": "flat", "provider:physical_network": "public"}
        self.public = self.create("networks", name="public", **provider)
        self.create("subnets", network_id=self.public.id, ip_version=4, cidr="172.24.4.0/24", enable_dhcp=False)
        self.network = self.create("networks", name="front")
        subnet = self.create("subnets", network_id=self.network.id, ip_version=4, cidr="10.0.0.0/24")
        router = self.create("routers", name="shop", external_gateway_info={"network_id": self.public.id})
        router.act("add_router_interface", subnet_id=subnet.id)
        self.group = self.create("security-groups", name="pings")
        self.allow(self.group, protocol="icmp")

    def create(self, collection, **fields):
        return self.api.create(collection, project_id=PROJECT, **fields)

    def allow(self, group, **fields):
        return self.create("security-group-rules", security_group_id=group.id, direction="ingress", **fields)

    def lab(self, line):
        return self.machine.sh(f"pyovn lab --at=lab -c '{line}'")

    def succeeds(self, line):
        return self.machine.succeeds(f"pyovn lab --at=lab -c '{line}'")

    def port(self, host, group=None):
        fields = {"device_owner": "compute:nova", "device_id": str(uuid.uuid4()), "binding:host_id": host}
        return self.create("ports", network_id=self.network.id, security_groups=[(group or self.group).id], **fields)

    def boot(self, name, host, group=None):
        port = self.port(host, group)
        self.lab(f"vm {name} port={port.id}")
        eventually(lambda: port.read()["status"] == "ACTIVE")
        return port

    def is_alive(self, host):
        agents = self.api.call("GET", f"agents?host={host}")
        return any(agent["alive"] for agent in agents if "Controller" in agent["agent_type"])


@pytest.fixture(scope="module")
def cloud(site):
    made = Cloud(site.add(Machine(site.directory, "central")))
    made.boot("client", "node1")
    yield made
    made.machine.sh("pyovn lab --at=lab --stop")


def test_vm_is_bound_where_neutron_wants_it_and_gets_its_address_by_dhcp(cloud):
    port = cloud.boot("first", "node2")
    assert re.search(r"host node2: .*first", cloud.lab("show"))
    assert re.search(rf"inet {address_in(port['fixed_ips'], 4)}/24 .*dynamic", cloud.lab("first ip addr"))
    assert "default via 10.0.0.1" in cloud.lab("first ip route")
    cloud.lab("client ping -c 1 first")


def test_floating_ip_is_reached_from_the_physical_router(cloud):
    port = cloud.boot("floating", "node3")
    floating = cloud.create("floatingips", floating_network_id=cloud.public.id, port_id=port.id)
    ping = f"public ping -c 2 -W 1 {floating['floating_ip_address']}"
    cloud.lab(ping)
    floating.set(port_id=None)
    assert not cloud.succeeds(ping)


def test_security_group_admits_only_what_its_rules_allow(cloud):
    group = cloud.create("security-groups", name="web")
    cloud.boot("web", "node2", group)
    cloud.lab("web python3 -m http.server 80 &")
    assert not cloud.succeeds("client curl -m 2 http://web/")
    cloud.allow(group, protocol="tcp", port_range_min=80, port_range_max=80)
    cloud.lab("client curl -m 2 http://web/")
    assert not cloud.succeeds("client ping -c 1 -W 1 web")


def test_live_migration_loses_no_ping(cloud):
    port = cloud.boot("mover", "node2")
    bindings = f"{port.path}/bindings"
    cloud.lab("client ping -c 1 mover")
    cloud.lab("client ping -q -i 0.1 mover &")

    cloud.api.call("POST", bindings, {"binding": {"host": "node3"}})
    port.set(**{"binding:profile": {"migrating_to": "node3"}})
    options = f"ovn-nbctl get Logical_Switch_Port {port.id} options:requested-chassis"
    eventually(lambda: cloud.lab(options) == '"node2,node3"')
    cloud.lab("migrate mover node3 prepare")
    cloud.lab("wait 1")
    cloud.lab("migrate mover node3")
    cloud.lab("wait 2")
    assert cloud.lab(options) == '"node2,node3"'
    cloud.api.call("PUT", f"{bindings}/node3/activate")
    cloud.api.call("DELETE", f"{bindings}/node2")
    port.set(**{"binding:profile": {}})
    eventually(lambda: cloud.lab(options) == "node3")
    eventually(lambda: port.read()["status"] == "ACTIVE")
    cloud.lab("wait 1")

    counts = re.search(r"(\d+) packets transmitted, (\d+) received", cloud.lab("client fg"))
    sent, received = map(int, counts.groups())
    assert sent >= 40
    # The last request may still be on its way.
    assert received >= sent - 1
    assert port["binding:host_id"] == "node3"


def test_deleted_instance_frees_its_name(cloud):
    port = cloud.boot("short", "node2")
    cloud.lab("remove short")
    eventually(lambda: port.read()["status"] == "DOWN")
    port.delete()
    assert "short" not in cloud.lab("show")
    cloud.boot("short", "node3")
    cloud.lab("client ping -c 1 short")


def test_host_whose_controller_stops_is_dead_only_after_neutrons_grace(cloud):
    cloud.boot("stranded", "node3")
    eventually(lambda: cloud.is_alive("node3"))
    cloud.lab("ovn-nbctl --wait=hv sync")
    stamp_ms = int(cloud.lab("ovn-sbctl get Chassis_Private node3 nb_cfg_timestamp"))
    assert stamp_ms / 1000 > int(cloud.machine.sh("date +%s")) - services.AGENT_DOWN_S

    cloud.lab("stop node3 ovn-controller")
    cloud.lab("client ping -c 1 stranded")
    assert cloud.is_alive("node3")
    eventually(lambda: not cloud.is_alive("node3"))
    assert cloud.is_alive("node2")
    assert cloud.port("node3")["binding:vif_type"] == "binding_failed"

    cloud.lab("start node3 ovn-controller")
    eventually(lambda: cloud.is_alive("node3"))
    cloud.boot("late", "node3")
    cloud.lab("client ping -c 1 late")
