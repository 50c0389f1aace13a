"""Mistakes on real Neutron.

`pyovn why` must name each in Neutron's words, and its `openstack` command must repair only that.
"""

from itertools import count
from types import SimpleNamespace

import pytest

from tests.clouds import probes
from tests.clouds.openstack import services
from tests.clouds.openstack.api import ENDPOINT
from tests.clouds.openstack.cloud import SHOP, Instance, OpenStack
from tests.clouds.ovn import NORTHBOUND, SOUTHBOUND
from tests.clouds.repairs import Connection, Operator, assert_no_alarm
from tests.clouds.site import UPLINK, WORLD
from tests.waiting import eventually

pytestmark = pytest.mark.skipif(not services.is_installed(), reason="needs tests/clouds/openstack/install.sh")

CLIENT = f"export PATH=$PATH:{services.VENV}/bin OS_AUTH_TYPE=none OS_ENDPOINT={ENDPOINT} no_proxy='*'"
NUMBERS = count(1)


@pytest.fixture(scope="module")
def cloud(site):
    made = OpenStack(site)
    for host in made.hosts:
        host.environment |= {"OVN_NB_DB": NORTHBOUND, "OVN_SB_DB": SOUTHBOUND}
    return made


@pytest.fixture(scope="module")
def shop(cloud):
    """Three instances share the group `base`. Only `web`, which has a floating IP, has a group of its own."""
    router = cloud.router("shop")
    base = cloud.group("base")
    own = cloud.group("web")
    front = cloud.network("front", "10.0.0.0/24", router)
    cloud.subnet(front, "2001:db8:a00::/64", router, ipv6_ra_mode="slaac", ipv6_address_mode="slaac")
    ssh = cloud.allow(base, "tcp", 22)
    web = cloud.boot("web", front, cloud.hosts[2], (base, own))
    app, db = (cloud.boot(name, front, host, (base,)) for name, host in zip(("app", "db"), cloud.hosts))
    public = cloud.floating_ip(web.port)
    for host in cloud.hosts:
        services.start_agent(host)
    for instance in (web, app, db):
        eventually(lambda instance=instance: has_metadata(instance))
    for host in cloud.hosts[:2]:
        host.stop("neutron-agent")
    return SimpleNamespace(
        router=router, front=front, base=base, own=own, ssh=ssh, web=web, app=app, db=db, public=public
    )


@pytest.fixture
def operator(site, cloud, shop):
    made = Operator(site, cloud.central, lambda command: cloud.central.sh(f"{CLIENT}; {command}"))
    made.watched = {each: [each.ip, each.ip6] for each in (shop.web, shop.app, shop.db)} | {site.outside: [WORLD]}
    return made


@pytest.fixture
def boot(cloud, shop, operator):
    """Boots an instance on the third host, and includes it in the probes."""

    def booted(group, network=shop.front):
        instance = cloud.boot(f"vm{next(NUMBERS)}", network, cloud.hosts[2], (group,))
        operator.watched[instance] = [each["ip_address"] for each in instance.neutron["fixed_ips"]]
        return instance

    return booted


@pytest.fixture
def closed(cloud, boot):
    """A running instance whose only group has lost its rules."""
    group = cloud.group("closed")
    instance = boot(group)
    for rule in group["security_group_rules"]:
        cloud.api.call("DELETE", f"security-group-rules/{rule['id']}")
    cloud.central.sync()
    return instance


def has_metadata(instance):
    """Ask the agent's proxy, which is in a namespace on the instance's host."""
    request = "curl --silent --max-time 3 --noproxy '*' http://169.254.169.254/latest/meta-data/instance-id"
    return instance.run(request).stdout == instance.neutron["device_id"]


def test_healthy_cloud_raises_no_alarm(site, cloud, shop, operator):
    site.reaches(site.outside, shop.public.address, "tcp/22")
    operator.ask(
        f"{shop.app.neutron['device_id']} {shop.web.tap} tcp/22",
        "lets app reach web",
        shop.ssh.id,
        shop.base.id,
        status=0,
    )
    operator.ask(f"internet {shop.public.id} tcp/22", "floating IP", status=0)
    for service in ("dhcp", "dns", "metadata"):
        operator.ask(f"web {service}", on=shop.web.host, status=0)
    assert_no_alarm([cloud.central, *cloud.hosts])


def test_probes_of_instances_are_answered(site, cloud, shop, operator):
    web = shop.web
    app = shop.app
    for target in (app.ip, WORLD):
        site.reaches(web, target, "tcp/22")
        operator.ask(f"--probe web {target} tcp/22", "and got a SYN-ACK", on=web.host, status=0)
    for service in ("dhcp", "metadata"):
        operator.ask(f"--probe web {service}", "probe:", on=web.host, status=0)
    operator.ask("--probe web dns app", f"a DNS query for app.cloud.test from {web.ip}", on=web.host, status=0)
    for host in cloud.hosts:
        assert "fault:" not in host.run("pyovn doctor --probe").stdout


def test_probe_finds_a_firewall_between_the_hosts(site, shop, operator):
    chain = "add table bridge wire; add chain bridge wire c { type filter hook forward priority 0; }"
    site.fabric.sh(f"nft '{chain}; add rule bridge wire c udp dport 6081 drop'")
    try:
        done = shop.web.host.run(f"pyovn why --probe web {shop.app.ip} tcp/22")
    finally:
        site.fabric.sh("nft delete table bridge wire")
    assert done.returncode == 1 and "tunnel" in done.stdout.splitlines()[0], done.stdout
    eventually(Connection(shop.web, shop.app.ip, "tcp/22").passes)
    eventually(Connection(shop.web, WORLD, "tcp/22").passes)


def test_no_rule_at_a_floating_ip(site, shop, operator):
    asked = Connection(site.outside, shop.public.address, "tcp/443")
    operator.repair(
        asked, f"internet {asked.address} tcp/443", "security groups of web", f"CIDR {shop.own.id}", CIDR=f"{UPLINK}/32"
    )


def test_no_rule_in_the_only_group_which_is_shared(shop, operator):
    operator.repair(
        Connection(shop.app, shop.db.ip, "tcp/8080"),
        "app db tcp/8080",
        "security groups of db",
        "the group has 3 ports",
    )


def test_rule_is_only_for_ipv4(shop, operator):
    operator.repair(
        Connection(shop.app, shop.web.ip6, "tcp/22"), f"app {shop.web.ip6} tcp/22", shop.ssh.id, "--ethertype IPv6"
    )


def test_sender_is_not_in_the_remote_group_of_a_logged_group(cloud, shop, operator):
    rule = cloud.allow(shop.own, "tcp", 5432, remote_group_id=shop.own.id)
    cloud.api.create("log/logs", project_id=SHOP, resource_type="security_group", resource_id=shop.own.id, event="ALL")
    operator.repair(
        Connection(shop.app, shop.web.ip, "tcp/5432"),
        "app web tcp/5432",
        rule.id,
        f"is not in security group {shop.own.id}",
    )


def test_egress_rules_are_deleted(operator, closed):
    operator.repair(
        Connection(closed, WORLD, "tcp/443"), f"{closed} internet tcp/443", "no egress rule", CIDR=f"{WORLD}/32"
    )


def test_both_ends_lack_a_rule(shop, operator, closed):
    operator.repair(
        Connection(closed, shop.web.ip, "udp/5000"), f"{closed} web udp/5000", "no egress rule", "--egress", "--ingress"
    )


def test_stateless_group_has_no_rule_for_replies(cloud, shop, operator, boot):
    vm = boot(cloud.group("fast", stateful=False))
    operator.repair(Connection(vm, shop.db.ip, "tcp/22"), f"{vm} db tcp/22", "stateless security groups", f"db → {vm}")


def test_port_is_disabled(shop, operator):
    shop.db.neutron.set(admin_state_up=False)
    operator.repair(
        Connection(shop.app, shop.db.ip, "tcp/22"), "app db tcp/22", "db is disabled", "openstack port set --enable"
    )


def test_router_is_disabled(shop, operator):
    shop.router.set(admin_state_up=False)
    asked = Connection(shop.app, WORLD, "tcp/22")
    operator.repair(
        asked,
        f"app {WORLD} tcp/22",
        "router shop is disabled",
        "openstack router set --enable",
        effect="test copy allows the traffic",
    )


def test_snat_is_disabled(cloud, shop, operator):
    shop.router.set(external_gateway_info={"network_id": cloud.public.id, "enable_snat": False})
    operator.repair(Connection(shop.app, WORLD, "tcp/22"), f"app {WORLD} tcp/22", "no floating IP", "--enable-snat")


def test_instance_has_no_floating_ip(site, cloud, shop, operator):
    address = cloud.floating_ip().address
    asked = Connection(site.outside, address, "tcp/22")
    operator.repair(asked, f"internet db@{shop.db.ip} tcp/22", "db has no floating IP", FLOATING_IP=address)


def test_address_pair_is_missing(shop, operator):
    shop.web.sh("ip address add 10.0.0.254/32 dev eth0")
    asked = Connection(shop.app, "10.0.0.254", "tcp/22")
    as_for_its_own_address = [asked._replace(client=shop.db)]
    operator.repair(
        asked,
        "app web@10.0.0.254 tcp/22",
        "allowed address pair",
        "also apply to 10.0.0.254",
        also=as_for_its_own_address,
    )


def test_subnet_has_no_router(cloud, shop, operator, boot):
    vm = boot(shop.base, cloud.network("island", "10.0.5.0/24"))
    operator.repair(
        Connection(vm, shop.web.ip, "tcp/22"), f"{vm} web tcp/22", "network island", "openstack router add subnet"
    )


def test_extra_route_leads_nowhere(shop, operator):
    shop.router.set(routes=[{"destination": "198.51.100.0/24", "nexthop": "10.0.0.253"}])
    asked = Connection(shop.app, WORLD, "tcp/22")
    others = [
        Connection(vm, WORLD, traffic) for vm in operator.watched for traffic in ("tcp/22", "tcp/8081", "udp/5001")
    ]
    operator.repair(
        asked, f"app {WORLD} tcp/22", "openstack router remove route", "all traffic to 198.51.100.0/24", also=others
    )


def test_port_is_bound_to_another_host(site, cloud, shop, operator):
    before = operator.open_connections(asked := Connection(shop.app, shop.db.ip, "tcp/22"))
    shop.db.neutron.set(**{"binding:host_id": cloud.hosts[2].hostname})
    operator.await_failure(asked)
    findings = shop.db.host.run("pyovn problems; pyovn doctor").stdout
    assert "openstack port set --host" in findings and "ovn-nbctl" not in findings, findings
    operator.apply(operator.ask("app db tcp/22", f"openstack port set --host {shop.db.host.hostname}", on=shop.db.host))
    site.reaches(*asked)
    assert operator.open_connections(asked) <= before


def test_dhcp_is_disabled(site, cloud, shop, operator):
    network = cloud.api.create("networks", name="static", project_id=SHOP)
    subnet = cloud.subnet(network, "10.0.6.0/24", enable_dhcp=False)
    vm = site.add(Instance(cloud, "silent", network, cloud.hosts[2], (shop.base,)))
    vm.plug(vm.host)
    eventually(lambda: vm.neutron.read()["status"] == "ACTIVE")
    before = operator.open_connections(asked := Connection(shop.app, vm.ip, "tcp/22"))
    operator.apply(operator.ask("silent dhcp", "DHCP is disabled", "openstack subnet set --dhcp"), SUBNET=subnet.id)
    vm.start_up()
    assert operator.open_connections(asked) <= before


def test_group_blocks_dhcp(operator, closed):
    before = operator.open_connections(asked := Connection(closed, WORLD, "udp/5000"))
    assert not closed.succeeds("timeout 5 dhclient -1 -sf /bin/true -lf /dev/null --no-pid eth0")
    operator.apply(
        operator.ask(f"{closed} dhcp", "no egress rule", "--dst-port 67", "the traffic passes in a test copy")
    )
    assert probes.lease(closed)["ip_address"] == closed.ip
    assert operator.open_connections(asked) <= before


def test_group_blocks_dns(site, operator, closed):
    site.outside.sh(f"ip address add {services.DNS_SERVER} dev lo")
    operator.repair(
        Connection(closed, services.DNS_SERVER, "udp/53"), f"{closed} dns", "no egress rule", "--dst-port 53"
    )


def test_group_blocks_metadata(operator, closed):
    before = operator.open_connections(asked := Connection(closed, WORLD, "tcp/80"))
    assert not has_metadata(closed)
    operator.apply(operator.ask(f"{closed} metadata", "no egress rule", "169.254.169.254/32", on=closed.host))
    eventually(lambda: has_metadata(closed))
    assert operator.open_connections(asked) <= before


def test_metadata_agent_was_stopped_before_an_instance_started(cloud, shop, operator):
    """No command is printed, because the name of the agent's service depends on the installation."""
    late = cloud.boot("late", cloud.network("annex", "10.0.7.0/24"), cloud.hosts[1], (shop.base,))
    assert not has_metadata(late)
    assert not operator.ask("late metadata", "restart Neutron's metadata agent", on=late.host)["remedy"]
    operator.ask("late 169.254.169.254 tcp/80", "has no interface", on=late.host)
    services.start_agent(late.host)
    eventually(lambda: has_metadata(late))


def test_hostname_has_changed(shop, operator):
    asked = Connection(shop.app, shop.web.ip, "tcp/22")
    mistake = "ovs-vsctl set Open_vSwitch . external_ids:hostname=h3"
    operator.repair_host(asked, shop.web.host, mistake, "app web tcp/22", "external_ids:hostname=h3.cloud.test")


def test_bridge_mapping_is_misspelled(cloud, shop, operator):
    vm = cloud.boot("direct", cloud.public, cloud.hosts[2], (shop.base,), project_id=SHOP)
    mistake = "ovs-vsctl set Open_vSwitch . external_ids:ovn-bridge-mappings=pubilc:br-ex"
    operator.repair_host(
        Connection(vm, WORLD, "tcp/22"),
        vm.host,
        mistake,
        f"direct {WORLD} tcp/22",
        "ovn-bridge-mappings",
        BRIDGE="br-ex",
    )
