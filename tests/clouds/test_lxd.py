"""A real LXD cluster of three hosts, with OVN networks on a physical uplink."""

from types import SimpleNamespace

import pytest

from tests.clouds import probes
from tests.clouds.lxd.cluster import Cluster, is_installed
from tests.clouds.site import WORLD, WORLD6
from tests.waiting import eventually

pytestmark = pytest.mark.skipif(not is_installed(), reason="needs tests/clouds/lxd/install.sh")

FORWARD = "203.0.113.200"


@pytest.fixture(scope="module")
def cloud(site):
    return Cluster(site)


@pytest.fixture(scope="module")
def private(cloud):
    """A network with NAT, and a container on each host."""
    settings = cloud.network("private", "ipv4.address=10.1.0.1/24 ipv4.nat=true ipv6.address=fd01::1/64 ipv6.nat=true")
    web, db, client = (cloud.launch(name, "private", host) for name, host in zip(("web", "db", "client"), cloud.hosts))
    eventually(lambda: web.ip6 and db.ip6 and client.ip6)
    snat, snat6 = (settings[f"volatile.network.ipv{version}.address"] for version in (4, 6))
    return SimpleNamespace(web=web, db=db, client=client, snat=snat, snat6=snat6)


@pytest.fixture(scope="module")
def routed(site, cloud):
    """A container on a network without NAT, for which the physical router has routes."""
    settings = cloud.network(
        "routed", "ipv4.address=203.0.113.1/26 ipv4.nat=false ipv6.address=2001:db8:a00::1/64 ipv6.nat=false"
    )
    site.outside.sh(f"ip route add 203.0.113.0/26 via {settings['volatile.network.ipv4.address']}")
    site.outside.sh(f"ip route add 2001:db8:a00::/64 via {settings['volatile.network.ipv6.address']}")
    container = cloud.launch("mail", "routed", cloud.hosts[1])
    eventually(lambda: container.ip6)
    return container


def test_containers_reach_each_other_across_hosts(site, private):
    for address in (private.web.ip, private.web.ip6):
        for traffic in ("tcp/80", "udp/5000"):
            site.reaches(private.client, address, traffic, private.web)
        site.reaches(private.db, address, "udp/5000", private.web, size=4000)
        assert probes.download(private.client, address)


def test_lease_has_the_tunnel_mtu_and_names_resolve(private):
    assert private.web.lease["interface_mtu"] == "1442"
    server = private.client.lease["domain_name_servers"]
    assert probes.resolve(private.client, server, "web.lxd") == private.web.ip
    assert probes.resolve(private.client, server, "web.lxd", "AAAA") == private.web.ip6


def test_network_with_nat_hides_its_containers(site, private):
    for container in (private.web, private.db, private.client):
        site.reaches(container, WORLD, "tcp/22", site.outside, seen_as=private.snat)
        site.reaches(container, WORLD6, "tcp/22", site.outside, seen_as=private.snat6)


def test_network_without_nat_is_reached_from_outside(site, routed):
    for world, address in ((WORLD, routed.ip), (WORLD6, routed.ip6)):
        site.reaches(routed, world, "tcp/22", site.outside, seen_as=address)
        site.reaches(site.outside, address, "tcp/22", routed, source=world, seen_as=world)


def test_normal_start_logs_no_warning(cloud, private, routed):
    assert [line for node in (cloud.central, *cloud.hosts) for line in node.complaints()] == []


def test_forward_has_ports_and_a_default_target(site, cloud, private):
    site.outside.sh(f"ip route add {FORWARD} dev public")
    cloud.lxc(f"network forward create private {FORWARD}")
    cloud.lxc(f"network forward port add private {FORWARD} tcp 8000 {private.web.ip} 80")
    cloud.lxc(f"network forward port add private {FORWARD} udp 6000-6001 {private.db.ip} 5000")
    site.reaches(site.outside, FORWARD, "tcp/8000", private.web, source=WORLD, seen_as=WORLD)
    site.reaches(site.outside, FORWARD, "udp/6001", private.db)
    site.reaches(private.client, FORWARD, "tcp/8000", private.web)
    site.blocks(site.outside, FORWARD, "tcp/22")
    cloud.lxc(f"network forward set private {FORWARD} target_address={private.client.ip}")
    site.reaches(site.outside, FORWARD, "tcp/22", private.client)
    cloud.lxc(f"network forward delete private {FORWARD}")
    site.blocks(site.outside, FORWARD, "tcp/8000")


def test_acl_admits_an_address_and_the_members_of_another_acl_on_its_host(site, cloud, private):
    """LXD names the members by a port group, and in OVN a host knows only its own ports of a port group."""
    near = cloud.launch("backup", "private", cloud.hosts[1])
    far = private.client
    eventually(lambda: near.ip6)
    for command in (
        "network acl create trusted",
        "network acl rule add trusted egress action=allow",
        "network acl create database",
        "network acl rule add database ingress action=allow source=trusted protocol=tcp destination_port=22",
        (
            f"network acl rule add database ingress action=allow source={far.ip},{far.ip6} protocol=tcp "
            "destination_port=5432"
        ),
        "config device set backup eth0 security.acls=trusted",
        "config device set db eth0 security.acls=database",
    ):
        cloud.lxc(command)
    for address in (private.db.ip, private.db.ip6):
        site.reaches(near, address, "tcp/22", private.db)
        site.reaches(far, address, "tcp/5432", private.db)
        site.blocks(far, address, "tcp/22")
        site.blocks(private.web, address, "tcp/5432")
    site.blocks(private.db, WORLD, "tcp/22")
    cloud.lxc("config device unset db eth0 security.acls")
    site.reaches(far, private.db.ip, "tcp/22", private.db)


def test_peering_connects_two_networks_without_nat(site, cloud, private, routed):
    site.blocks(routed, private.web.ip, "tcp/22")
    cloud.lxc("network peer create private to-routed routed")
    cloud.lxc("network peer create routed to-private private")
    for near, far in ((private.web.ip, routed.ip), (private.web.ip6, routed.ip6)):
        site.reaches(routed, near, "tcp/22", private.web, seen_as=far)
        site.reaches(private.web, far, "tcp/22", routed, seen_as=near)
    cloud.lxc("network peer delete private to-routed")
    site.blocks(routed, private.web.ip, "tcp/22")


def test_another_member_takes_over_a_gateway_that_loses_its_cables(site, cloud, private):
    gateway = cloud.await_preferred_gateway("private")
    container = next(each for each, host in zip((private.web, private.db), cloud.hosts) if host is not gateway)
    with site.fabric.cut_off(gateway, "tunnel", "public"):
        site.reaches(container, WORLD, "tcp/22", site.outside, seen_as=private.snat)
    eventually(lambda: cloud.gateway_of("private") is gateway)
    site.reaches(container, WORLD, "tcp/22", site.outside, seen_as=private.snat)


def test_another_member_takes_over_when_the_card_behind_a_linux_bridge_is_dead(site, cloud):
    """LXD connects a Linux bridge to OVN by a veth, which keeps its carrier. The NIC here is a veth too, and so counts
    as a guest's port. The probe of the default route's next hop finds the fault.
    """
    site.fabric.connect(site.outside, "second", "172.24.6.1/24")
    for host in cloud.hosts:
        site.fabric.connect(host, "second")
        host.sh("ip link add native up type bridge; ip link set second master native")
        cloud.lxc(f"network create second --type physical parent=native --target {host.name}")
    ranges = "ipv4.gateway=172.24.6.1/24 ipv4.ovn.ranges=172.24.6.100-172.24.6.120"
    cloud.lxc(f"network create second --type physical {ranges}")
    settings = cloud.network("bridged", "ipv4.address=10.2.0.1/24 ipv4.nat=true ipv6.address=none", uplink="second")
    snat = settings["volatile.network.ipv4.address"]
    containers = [cloud.launch(f"on-{host}", "bridged", host) for host in cloud.hosts]

    def reach_the_world():
        for container in containers:
            site.reaches(container, WORLD, "tcp/22", site.outside, seen_as=snat)

    reach_the_world()
    gateway = cloud.await_preferred_gateway("bridged")
    with site.fabric.cut_off(gateway, "second"):
        eventually(lambda: cloud.gateway_of("bridged") not in (gateway, None))
        reach_the_world()
    eventually(lambda: cloud.gateway_of("bridged") is gateway)
    reach_the_world()
