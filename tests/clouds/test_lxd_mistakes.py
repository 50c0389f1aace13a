"""Mistakes on a real LXD cluster.

`pyovn why` must name each in LXD's words, and its `lxc` command must repair only that.
"""

import re
from types import SimpleNamespace

import pytest

from tests.clouds.lxd.cluster import Cluster, is_installed
from tests.clouds.ovn import NORTHBOUND, SOUTHBOUND
from tests.clouds.repairs import Connection, Operator, assert_no_alarm
from tests.clouds.site import UPLINK, WORLD
from tests.waiting import eventually

pytestmark = pytest.mark.skipif(not is_installed(), reason="needs tests/clouds/lxd/install.sh")

FORWARD = "203.0.113.200"
SECOND_FORWARD = "203.0.113.201"


class LxdOperator(Operator):
    def apply(self, answer, on=None, **placeholders):
        """OVN has only the ids of networks and ACLs. Their names come from the query in a note."""
        for name, query in re.findall(r"(\w+) and PROJECT .*: (lxd sql .*)", "\n".join(answer["notes"])):
            placeholders[name], placeholders["PROJECT"] = self._run(query).splitlines()[3].replace("|", "").split()
        super().apply(answer, on, **placeholders)


@pytest.fixture(scope="module")
def cloud(site):
    made = Cluster(site)
    for host in made.hosts:
        host.environment |= {"OVN_NB_DB": NORTHBOUND, "OVN_SB_DB": SOUTHBOUND}
    return made


@pytest.fixture(scope="module")
def shop(site, cloud):
    """`web` and `db` share the ACL `servers`, which admits SSH. `app` has no ACL. Each has a host of its own."""
    settings = cloud.network("private", "ipv4.address=10.1.0.1/24 ipv4.nat=true ipv6.address=fd01::1/64 ipv6.nat=true")
    web, db, app = (cloud.launch(name, "private", host) for name, host in zip(("web", "db", "app"), cloud.hosts))
    eventually(lambda: web.ip6 and db.ip6 and app.ip6)
    cloud.lxc("network acl create servers")
    cloud.lxc("network acl rule add servers ingress action=allow source=0.0.0.0/0 protocol=tcp destination_port=22")
    for name in ("web", "db"):
        cloud.lxc(f"config device set {name} eth0 security.acls=servers")
    cloud.lxc(f"network forward create private {FORWARD}")
    cloud.lxc(f"network forward port add private {FORWARD} tcp 22,443 {web.ip}")
    site.outside.sh(f"ip route add 203.0.113.192/26 via {settings['volatile.network.ipv4.address']}")
    return SimpleNamespace(web=web, db=db, app=app)


@pytest.fixture
def operator(site, cloud, shop):
    made = LxdOperator(site, cloud.central, cloud.hosts[0].sh)
    made.watched = {each: [each.ip, each.ip6] for each in vars(shop).values()} | {site.outside: [WORLD]}
    return made


def test_healthy_cluster_raises_no_alarm(site, cloud, shop, operator):
    site.reaches(site.outside, FORWARD, "tcp/22")
    operator.ask("app web tcp/22", "lets app reach web", "network ACL", status=0)
    assert not operator.ask(f"internet {FORWARD} tcp/22", "network forward", status=0)["notes"]
    for service in ("dhcp", "dns"):
        operator.ask(f"web {service}", on=cloud.hosts[0], status=0)
    assert_no_alarm([cloud.central, *cloud.hosts])


def test_acl_has_no_ingress_rule(shop, operator):
    operator.repair(
        Connection(shop.app, shop.db.ip, "tcp/5432"), "app db tcp/5432", "no ingress rule", "network ACLs of db"
    )


def test_rule_is_only_for_ipv4(shop, operator):
    operator.repair(
        Connection(shop.app, shop.db.ip6, "tcp/22"), f"app {shop.db.ip6} tcp/22", "network ACLs of db", "would allow"
    )


def test_acl_has_no_egress_rule(shop, operator):
    operator.repair(Connection(shop.db, WORLD, "tcp/443"), "db internet tcp/443", "no egress rule", CIDR=f"{WORLD}/32")


def test_rule_names_an_acl_whose_member_is_on_another_host(cloud, shop, operator):
    cloud.lxc("network acl rule add servers ingress action=allow source=servers protocol=tcp destination_port=8080")
    operator.repair(
        Connection(shop.web, shop.db.ip, "tcp/8080"), "web db tcp/8080", "network ACL", "web is on another host"
    )


def test_rule_names_an_acl_without_members(cloud, shop, operator):
    cloud.lxc("network acl create unused")
    cloud.lxc("network acl rule add servers ingress action=allow source=unused protocol=udp destination_port=5000")
    operator.repair(Connection(shop.app, shop.db.ip, "udp/5000"), "app db udp/5000", "network ACL", "has no member")


def test_acl_blocks_a_forward(site, operator):
    asked = Connection(site.outside, FORWARD, "tcp/443")
    operator.repair(asked, f"internet {FORWARD} tcp/443", "network ACLs of web", CIDR=f"{UPLINK}/32")


def test_forward_lacks_the_port(operator):
    operator.ask(f"internet {FORWARD} tcp/80", f"network forward or load balancer {FORWARD}", "add the port tcp/80")


def test_instance_has_no_forward(site, operator):
    asked = Connection(site.outside, SECOND_FORWARD, "tcp/80")
    operator.repair(asked, "internet app tcp/80", "app has no network forward", LISTEN_ADDRESS=SECOND_FORWARD)


def test_nat_is_off(cloud, shop, operator):
    cloud.lxc("network set public ipv4.routes=203.0.113.0/24,10.1.0.0/24")
    cloud.lxc("network set private ipv4.nat=false")
    operator.repair(Connection(shop.app, WORLD, "tcp/22"), f"app {WORLD} tcp/22", "ipv4.nat=true")


def test_interface_has_lost_its_port(cloud, shop, operator):
    interface = f"$(ovs-vsctl --bare --columns=name find Interface external_ids:iface-id={shop.web.port})"
    mistake = f"ovs-vsctl set Interface {interface} external_ids:iface-id={shop.web.port[:-1]}1"
    operator.repair_host(
        Connection(shop.app, shop.web.ip, "tcp/22"), cloud.hosts[0], mistake, "app web tcp/22", "web is not bound"
    )


def test_no_command_overrides_a_rule_that_drops(cloud, shop, operator):
    cloud.lxc(f"network acl rule add servers ingress action=drop source={shop.app.ip} protocol=tcp destination_port=22")
    operator.await_failure(Connection(shop.app, shop.web.ip, "tcp/22"))
    assert not operator.ask(f"app {shop.web.ip} tcp/22", "network ACL", "narrow or remove")["remedy"]
