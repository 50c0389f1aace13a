"""The tests that every OpenStack cloud must pass. A test file imports all of them, and provides the fixture `cloud`.

The topics follow those of neutron-tempest-plugin.
"""

import contextlib
import re
import socket
import time
import uuid
import xmlrpc.client
from functools import partial
from types import SimpleNamespace

import pytest

from tests.clouds import probes
from tests.clouds.machines import Machine
from tests.clouds.openstack import services
from tests.clouds.openstack.api import address_in
from tests.clouds.openstack.cloud import LAB, MTU, SHOP
from tests.clouds.openstack.services import DNS_SERVER, DNS_SERVER6
from tests.clouds.ovn import CENTRAL
from tests.clouds.site import UPLINK, WORLD, WORLD6
from tests.diagnostics.traffic import network as traffic
from tests.integration.traffic import inside
from tests.waiting import eventually

FULL_PING = MTU - 28
RULE_KEY = "neutron:security_group_rule_id"


@pytest.fixture(scope="module")
def shop(site, cloud):
    """A project with one router, the networks `front` and `back`, five instances and a floating IP."""
    h1, h2, h3 = cloud.hosts
    router = cloud.router("shop")
    gateway = router["external_gateway_info"]["external_fixed_ips"]
    site.outside.sh(f"ip route add 2001:db8:a00::/40 via {address_in(gateway, 6)}")
    front = cloud.network("front", "10.0.0.0/24", router)
    back = cloud.network("back", "10.0.2.0/24", router)
    for network, cidr, mode in ((front, "2001:db8:a00::/64", "slaac"), (back, "2001:db8:a02::/64", "dhcpv6-stateful")):
        cloud.subnet(network, cidr, router, ipv6_ra_mode=mode, ipv6_address_mode=mode)
    base, web, db = map(cloud.group, ("base", "web", "db"))
    for family, icmp in (("IPv4", "icmp"), ("IPv6", "ipv6-icmp")):
        for protocol, port in ((icmp, None), ("tcp", 22), ("udp", 5000), ("tcp", 5201)):
            cloud.allow(base, protocol, port, ethertype=family)
        cloud.allow(db, "tcp", 5432, ethertype=family, remote_group_id=web.id)
    cloud.allow(web, "tcp", 80)
    made = SimpleNamespace(
        router=router, snat=address_in(gateway, 4), front=front, back=back, base=base, web=web, db=db
    )
    made.web1, made.web2, made.web3 = (
        cloud.boot(f"web{number}", front, host, (base, web)) for number, host in enumerate((h1, h2, h3), 1)
    )
    made.db1, made.app1 = cloud.boot("db1", back, h3, (base, db)), cloud.boot("app1", back, h2, (base,))
    for instance in (made.db1, made.app1):
        eventually(lambda instance=instance: instance.sh("ip -6 address show dev eth0 scope link -tentative"))
        instance.lease6 = probes.lease(instance, "-6")
    made.floating_ip = cloud.floating_ip(made.web3.port)
    made.public = made.floating_ip.address
    made.paths = [(made.web2, made.web3.ip), (made.web1, made.db1.ip), (site.outside, made.public), (made.db1, WORLD)]
    return made


@pytest.fixture(scope="module")
def lab(cloud, shop):
    """A second project, whose instance has the address and the host of `web3`."""
    router = cloud.router("lab", LAB)
    group = cloud.group("lab", LAB)
    network = cloud.network("private", "10.0.0.0/24", router)
    cloud.allow(group, "tcp", 22)
    instance = cloud.boot("lab1", network, shop.web3.host, (group,), fixed_ips=[{"ip_address": shop.web3.ip}])
    return SimpleNamespace(router=router, network=network, group=group, lab1=instance)


def test_switching_routing_and_nat(site, cloud, shop):
    site.reaches(shop.web1, shop.web2.ip, "tcp/22", shop.web2, seen_as=shop.web1.ip)
    site.reaches(shop.web1, shop.db1.ip, "tcp/22", shop.db1, seen_as=shop.web1.ip)
    site.reaches(shop.db1, WORLD, "tcp/80", site.outside, seen_as=shop.snat)
    site.reaches(site.outside, shop.public, "tcp/80", shop.web3, seen_as=UPLINK)
    site.reaches(shop.web3, WORLD, "tcp/80", site.outside, seen_as=shop.public)
    for instance in (shop.web1, shop.web3):
        site.reaches(instance, shop.public, "tcp/80", shop.web3)
    site.blocks(site.outside, shop.public, "tcp/443")
    eventually(
        lambda: {port["status"] for port in cloud.api.call("GET", f"ports?device_id={shop.router.id}")} == {"ACTIVE"}
    )


def test_normal_start_logs_no_warning(cloud, shop):
    assert [line for node in (cloud.central, *cloud.hosts) for line in node.complaints()] == []


def test_ipv6_by_slaac_and_dhcp(site, cloud, shop):
    for instance in (shop.web1, shop.web3):
        eventually(lambda instance=instance: instance.ip6 in instance.sh("ip -6 address show -tentative"))
    assert shop.web1.sh("sysctl -n net.ipv6.conf.eth0.mtu") == str(MTU)
    assert (shop.db1.lease6["ip6_address"], shop.db1.lease6["dhcp6_name_servers"]) == (shop.db1.ip6, DNS_SERVER6)
    site.reaches(shop.web1, shop.db1.ip6, "tcp/22", shop.db1, seen_as=shop.web1.ip6)
    site.reaches(shop.app1, shop.db1.ip6, "tcp/22", shop.db1, seen_as=shop.app1.ip6)
    site.reaches(shop.web3, WORLD6, "tcp/22", site.outside, seen_as=shop.web3.ip6)
    site.reaches(site.outside, shop.db1.ip6, "tcp/22", shop.db1)
    assert site.reaches(shop.web1, shop.db1.ip6, "udp/5000", size=4000).size == 4000


def test_dhcp_options_and_a_changed_address(site, cloud, shop):
    lease = shop.web1.lease
    assert (lease["interface_mtu"], lease["domain_name_servers"], lease["domain_name"]) == (
        str(MTU),
        DNS_SERVER,
        "cloud.test.",
    )
    assert "169 254 169 254" in lease["rfc3442_classless_static_routes"]
    options = [
        {"opt_name": "ntp-server", "opt_value": "10.0.2.123"},
        {"opt_name": "domain-search", "opt_value": '"a.test,b.test"'},
    ]
    shop.app1.neutron.set(
        extra_dhcp_opts=options, fixed_ips=[{"ip_address": "10.0.2.77"}, {"ip_address": shop.app1.ip6}]
    )
    cloud.central.sync()
    lease = probes.lease(shop.app1)
    assert (lease["ip_address"], lease["ntp_servers"], lease["domain_search"]) == (
        "10.0.2.77",
        "10.0.2.123",
        "a.test. b.test.",
    )
    site.reaches(shop.web1, "10.0.2.77", "tcp/22", shop.app1)


def test_dns_knows_the_instances_of_one_network(cloud, shop):
    web1 = shop.web1
    web2 = shop.web2
    assert probes.resolve(web1, DNS_SERVER, "web2") == probes.resolve(web1, DNS_SERVER6, "WEB2.cloud.test") == web2.ip
    assert probes.resolve(web1, DNS_SERVER, "web2.cloud.test", "AAAA") == web2.ip6
    assert "web2" in probes.resolve(web1, DNS_SERVER, ".".join(reversed(web2.ip.split("."))) + ".in-addr.arpa", "PTR")
    assert probes.resolve(web1, DNS_SERVER, "db1") is None
    web2.neutron.set(dns_name="renamed")
    cloud.central.sync()
    assert probes.resolve(web1, DNS_SERVER, "renamed") == web2.ip


def test_remote_groups_and_address_groups(site, cloud, shop):
    for address in (shop.db1.ip, shop.db1.ip6):
        site.reaches(shop.web1, address, "tcp/5432", shop.db1)
        site.blocks(shop.app1, address, "tcp/5432")
    admins = cloud.api.create("address-groups", name="admins", project_id=SHOP, addresses=["192.0.2.0/24"])
    cloud.allow(shop.db, "tcp", 5432, remote_address_group_id=admins.id)
    admins.act("add_addresses", addresses=[f"{shop.app1.ip}/32"])
    site.reaches(shop.app1, shop.db1.ip, "tcp/5432", shop.db1)
    admins.act("remove_addresses", addresses=[f"{shop.app1.ip}/32"])
    site.blocks(shop.app1, shop.db1.ip, "tcp/5432")


def test_open_connection_ends_with_the_last_rule_that_allows_it(site, cloud, shop):
    wide = cloud.allow(shop.db, "tcp", (8000, 8080), remote_ip_prefix="10.0.0.0/24")
    narrow = cloud.allow(shop.db, "tcp", (8070, 8080), remote_group_id=shop.web.id)
    site.reaches(shop.web1, shop.db1.ip, "tcp/8080", shop.db1)
    site.blocks(shop.web1, shop.db1.ip, "tcp/8081")
    with probes.open_socket(shop.web1, shop.db1.ip, "tcp") as connection:
        connection.connect((shop.db1.ip, 8080))
        for rule, is_answered in ((wide, True), (narrow, False)):
            rule.delete()
            cloud.central.sync()
            assert bool(probes.ask(connection)) is is_answered


def test_traffic_is_counted_under_neutrons_names(site, cloud, shop):
    group = cloud.group("counted")
    rules = [cloud.allow(group, "icmp"), cloud.allow(group, "ipv6-icmp", ethertype="IPv6")]
    unused = cloud.allow(group, "tcp", 7)
    instance = cloud.boot("counted", shop.front, cloud.hosts[2], (group,))
    instance.neutron.set(name="counted-port")
    public = cloud.floating_ip(instance.port).address
    for address in (public, instance.ip6):
        eventually(lambda address=address: site.outside.succeeds(f"ping -c 1 -W 1 {address}"))
    for host in cloud.hosts:
        host.start("metrics", f"OVN_NB_DB=tcp:{CENTRAL}:6641 pyovn metrics --traffic --port=8643")

    def scrape():
        texts = [host.run("curl -s http://127.0.0.1:8643/metrics").stdout for host in cloud.hosts]
        return all("ovn_traffic_omitted_series" in text for text in texts) and traffic.parse("".join(texts))

    def is_exact(address, expected):
        """Neighbor discovery can add to a port's counters, so the caller may need another attempt."""
        before = eventually(scrape)
        site.outside.sh(traffic.ping(address))
        time.sleep(1)
        return traffic.increases(before, eventually(scrape), expected) == expected

    for address, rule in zip((public, instance.ip6), rules):
        acl = cloud.central.nbctl(f"--bare --columns=_uuid find ACL 'external_ids:\"{RULE_KEY}\"={rule.id}'")[:8]
        subjects = ["port name=counted-port", "gateway_port router_name=shop"]
        subjects += [f"floating_ip address={public}"] if address == public else []
        expected = traffic.pinged(address, *subjects)
        expected |= {f"acl_packets acl={acl}": traffic.PINGS, f"acl_new_packets acl={acl}": 1}
        eventually(partial(is_exact, address, expected))

    samples = eventually(scrape)
    for query in ("port_bytes name=counted-port", "floating_ip_bytes name=counted-port", "gateway_port_bytes"):
        assert SHOP in {sample.labels.get("tenant") for sample in traffic.select(samples, query)}, query
    acls = traffic.select(samples, "acl_packets")
    assert [sample.value for sample in acls if sample.labels.get("owner") == f"rule {unused.id}"] == [0]
    instance.host.vsctl(f"del-port {instance.tap}")
    instance.neutron.delete()
    eventually(lambda: not traffic.select(eventually(scrape), "port_bytes name=counted-port"))
    for host in cloud.hosts:
        host.stop("metrics")


def test_forged_source_address_is_dropped(site, shop):
    shop.web1.sh("ip address add 10.0.0.250/32 dev eth0")
    site.blocks(shop.web1, shop.web2.ip, "udp/5000", source="10.0.0.250")
    shop.web1.sh("ip address del 10.0.0.250/32 dev eth0")


def test_stateless_group_needs_a_rule_for_replies(site, cloud, shop):
    group = cloud.group("fast", stateful=False)
    for protocol, port in (("tcp", 22), ("icmp", None)):
        cloud.allow(group, protocol, port)
    fast1 = cloud.boot("fast1", shop.front, cloud.hosts[1], (group,))
    public = cloud.floating_ip(fast1.port).address
    for client, address in ((shop.web3, fast1.ip), (site.outside, public)):
        site.reaches(client, address, "tcp/22", fast1)
        site.reaches(client, address, "icmp", size=3000)
    site.blocks(fast1, shop.web3.ip, "tcp/22")
    cloud.allow(group, "tcp", (32768, 60999))
    site.reaches(fast1, shop.web3.ip, "tcp/22", shop.web3)
    site.reaches(fast1, shop.public, "tcp/80", shop.web3, seen_as=public)


def test_security_group_log_has_both_verdicts(site, cloud, shop):
    log = cloud.api.create(
        "log/logs", project_id=SHOP, resource_type="security_group", resource_id=shop.db.id, event="ALL"
    )
    site.blocks(shop.web1, shop.db1.ip, "tcp/443")
    site.reaches(shop.web1, shop.db1.ip, "tcp/5432", shop.db1)
    for verdict, port in (("allow", 5432), ("drop", 443)):
        line = re.compile(f"acl_log.*{log.id}.*verdict={verdict}.*tp_dst={port}")
        eventually(lambda line=line: line.search(shop.db1.host.log("ovn-controller.log")))
    log.delete()


def test_virtual_ip_follows_gratuitous_arp(site, cloud, shop):
    address = "10.0.0.200"
    port = cloud.api.create("ports", project_id=SHOP, network_id=shop.front.id, fixed_ips=[{"ip_address": address}])
    for instance in (shop.web1, shop.web2):
        instance.neutron.set(allowed_address_pairs=[{"ip_address": address}])
    public = cloud.floating_ip(port.id, fixed_ip_address=address).address
    cloud.central.sync()
    for holder in (shop.web1, shop.web2, shop.web1):
        holder.sh(f"ip address add {address}/32 dev eth0")
        probes.announce(holder, address)
        for client, destination in ((site.outside, public), (shop.web3, address), (shop.db1, address)):
            site.reaches(client, destination, "tcp/80", holder)
        holder.sh(f"ip address del {address}/32 dev eth0")


def test_subport_of_a_trunk(site, cloud, shop):
    parent = cloud.boot("trunk1", shop.front, cloud.hosts[2], (shop.base,))
    parent.host.complete_checksums(parent.tap)
    port = cloud.api.create("ports", project_id=SHOP, network_id=shop.back.id, security_groups=[shop.base.id])
    trunk = cloud.api.create("trunks", project_id=SHOP, port_id=parent.port)
    subports = [{"port_id": port.id, "segmentation_type": "vlan", "segmentation_id": 101}]
    trunk.act("add_subports", sub_ports=subports)
    eventually(lambda: trunk.read()["status"] == port.read()["status"] == "ACTIVE")
    child = site.add_vlan_machine("sub1", parent, "eth0", 101, port["mac_address"])
    address = address_in(port["fixed_ips"], 4)
    child.port = port.id
    assert probes.lease(child)["ip_address"] == address
    for client in (shop.app1, parent):
        site.reaches(client, address, "tcp/22", child)
    site.reaches(shop.app1, address, "icmp", size=FULL_PING, fragments=False)
    site.reaches(child, WORLD, "tcp/22", site.outside)
    site.blocks(shop.app1, address, "tcp/80")
    trunk.act("remove_subports", sub_ports=subports)
    site.blocks(shop.app1, address, "icmp")
    eventually(lambda: port.read()["status"] == "DOWN")


def test_qos_limits_and_marks_ports_and_floating_ips(site, cloud, shop):
    web2 = shop.web2
    web3 = shop.web3
    policy = cloud.api.create("qos/policies", name="slow", project_id=SHOP)
    for direction, rate in (("egress", 10), ("ingress", 20)):
        policy.create("bandwidth_limit_rules", direction=direction, max_kbps=1000 * rate, max_burst_kbps=800 * rate)
    policy.create("dscp_marking_rules", dscp_mark=26)
    web2.neutron.set(qos_policy_id=policy.id)
    cloud.central.sync()
    assert probes.megabits(web2, web3, web3.ip) == pytest.approx(10, rel=0.4)
    assert probes.megabits(web3, web2, web2.ip) == pytest.approx(20, rel=0.4)
    assert [site.reaches(web2, address, "udp/5000").dscp for address in (web3.ip, web3.ip6, WORLD)] == [26, 26, 26]
    web2.neutron.set(qos_policy_id=None)
    shop.floating_ip.set(qos_policy_id=policy.id)
    cloud.central.sync()
    assert site.reaches(web2, web3.ip, "udp/5000").dscp == 0
    assert probes.megabits(web3, site.outside, WORLD) == pytest.approx(10, rel=0.4)
    assert probes.megabits(site.outside, web3, shop.public) == pytest.approx(20, rel=0.4)
    shop.floating_ip.set(qos_policy_id=None)


@pytest.fixture
def forwarding_ip(cloud):
    """A floating IP whose port forwardings end with the test.

    Neutron would attach their load balancers to every later network.
    """
    floating_ip = cloud.floating_ip()
    yield floating_ip
    forwardings = f"floatingips/{floating_ip.id}/port_forwardings"
    for forwarding in cloud.api.call("GET", forwardings):
        cloud.api.call("DELETE", f"{forwardings}/{forwarding['id']}")
    floating_ip.delete()
    eventually(lambda: floating_ip.id not in cloud.central.nbctl("--bare --columns=name list Load_Balancer"))


def test_port_forwarding(site, shop, forwarding_ip):
    floating_ip = forwarding_ip
    db1 = shop.db1
    public = floating_ip.address
    target = {"internal_port_id": db1.port, "internal_ip_address": db1.ip}
    ssh = floating_ip.create("port_forwardings", protocol="tcp", external_port=2201, internal_port=22, **target)
    floating_ip.create(
        "port_forwardings", protocol="udp", external_port_range="6000:6001", internal_port_range="5000:5001", **target
    )
    site.reaches(site.outside, public, "tcp/2201", db1, seen_as=UPLINK)
    site.reaches(site.outside, public, "udp/6000", db1)
    for client in (shop.web2, shop.app1, db1):
        site.reaches(client, public, "tcp/2201", db1)
    assert site.reaches(site.outside, public, "udp/6000", db1, size=4000).size == 4000
    ssh.set(external_port=2202)
    site.reaches(site.outside, public, "tcp/2202", db1)
    site.blocks(site.outside, public, "tcp/2201")
    ssh.delete()
    site.blocks(site.outside, public, "tcp/2202")


def test_path_mtu(site, cloud, shop):
    site.reaches(shop.web1, shop.db1.ip, "icmp", size=FULL_PING, fragments=False)
    for address, size in ((shop.public, 1472), (shop.web3.ip6, 1452)):
        site.outside.sh("ip route flush cache; ip -6 route flush cache")
        assert re.search(
            "mtu ?[=:] ?14", site.outside.run(f"ping -n -c 3 -i 0.5 -W 2 -M do -s {size} {address}").stdout
        )
    for client, address in ((site.outside, shop.public), (shop.db1, WORLD), (shop.web3, WORLD6)):
        site.outside.sh("ip route flush cache; ip -6 route flush cache")
        assert probes.download(client, address)
        assert site.reaches(client, address, "udp/5000", size=8000).size == 8000
    narrow1 = cloud.boot(
        "narrow1", cloud.network("narrow", "10.0.4.0/24", shop.router, mtu=1300), cloud.hosts[1], (shop.base,)
    )
    assert narrow1.lease["interface_mtu"] == "1300"
    assert probes.download(narrow1, shop.web3.ip)


def test_multicast_reaches_only_the_members_of_its_group(cloud, shop):
    for protocol, port in (("igmp", None), ("udp", 5007)):
        cloud.allow(shop.base, protocol, port)
    cloud.central.sync()
    listeners = (shop.web2, shop.web3)
    with shop.web3.socket(socket.AF_INET, socket.SOCK_DGRAM) as member:
        member.setsockopt(
            socket.IPPROTO_IP,
            socket.IP_ADD_MEMBERSHIP,
            socket.inet_aton("225.0.0.120") + socket.inet_aton(shop.web3.ip),
        )
        eventually(lambda: probes.receivers(shop.web1, "225.0.0.120", 5007, listeners) == [shop.web3])
    eventually(lambda: probes.receivers(shop.web1, "225.0.0.120", 5007, listeners) == [])
    assert probes.receivers(shop.web1, "224.0.0.18", 5007, listeners) == list(listeners)


def test_extra_route_to_an_instance_needs_an_address_pair(site, shop):
    shop.router.act("add_extraroutes", router={"routes": [{"destination": "10.99.0.0/24", "nexthop": shop.app1.ip}]})
    shop.app1.sh("ip address add 10.99.0.1/32 dev lo")
    site.blocks(shop.web1, "10.99.0.1", "tcp/22")
    shop.app1.neutron.set(allowed_address_pairs=[{"ip_address": "10.99.0.0/24"}])
    site.reaches(shop.web1, "10.99.0.1", "tcp/22", shop.app1)
    site.reaches(shop.app1, WORLD, "tcp/22", site.outside, source="10.99.0.1", seen_as=shop.snat)


def test_extra_routes_between_two_routers(site, cloud, shop):
    inner = cloud.api.create("routers", name="inner", project_id=SHOP)
    transit = cloud.network("transit", "10.0.9.0/24", shop.router)
    port = cloud.api.create("ports", project_id=SHOP, network_id=transit.id, fixed_ips=[{"ip_address": "10.0.9.254"}])
    inner.act("add_router_interface", port_id=port.id)
    inner.set(routes=[{"destination": "0.0.0.0/0", "nexthop": "10.0.9.1"}])
    shop.router.act("add_extraroutes", router={"routes": [{"destination": "10.0.8.0/24", "nexthop": "10.0.9.254"}]})
    inner1 = cloud.boot("inner1", cloud.network("inner", "10.0.8.0/24", inner), cloud.hosts[2], (shop.base,))
    site.reaches(shop.web1, inner1.ip, "tcp/22", inner1, seen_as=shop.web1.ip)
    site.reaches(inner1, WORLD, "tcp/22", site.outside, seen_as=shop.snat)


def test_floating_ip_moves_between_projects_with_equal_addresses(site, cloud, shop, lab):
    site.reaches(shop.web1, lab.lab1.ip, "tcp/22", shop.web3)
    site.reaches(lab.lab1, shop.public, "tcp/80", shop.web3)
    first = cloud.floating_ip(lab.lab1.port, LAB)
    site.reaches(shop.web3, first.address, "tcp/22", lab.lab1, seen_as=shop.public)
    first.delete()
    second = cloud.floating_ip(shop.web2.port, floating_ip_address=first.address)
    for client in (site.outside, lab.lab1):
        site.reaches(client, first.address, "tcp/22", shop.web2)
    second.set(port_id=shop.web1.port)
    site.reaches(site.outside, first.address, "tcp/22", shop.web1)
    second.delete()


def test_instance_on_the_external_network(site, cloud, shop):
    direct1 = cloud.boot("direct1", cloud.public, cloud.hosts[2], (shop.base,), project_id=SHOP)
    site.reaches(site.outside, direct1.ip, "tcp/22", direct1, seen_as=UPLINK)
    site.reaches(direct1, shop.public, "tcp/80", shop.web3)
    site.reaches(shop.db1, direct1.ip, "tcp/22", direct1, seen_as=shop.snat)


def test_vlan_network_with_an_sriov_port(site, cloud, shop):
    segment = {"provider:network_type": "vlan", "provider:physical_network": "public", "provider:segmentation_id": 110}
    network = cloud.network("vlan110", "10.0.110.0/24", shop.router, **segment)
    vlan1, vlan2 = (cloud.boot(f"vlan{number}", network, cloud.hosts[number], (shop.base,)) for number in (1, 2))
    # With a load balancer and ACLs, OVN's VLAN switches drop routed TCP replies from other hosts.
    assert cloud.central.nbctl(f"get Logical_Switch neutron-{network.id} load_balancer") == "[]"
    for server in (vlan1, shop.web1):
        site.reaches(vlan2, server.ip, "tcp/22", server)
    site.reaches(vlan2, WORLD, "tcp/22", site.outside, seen_as=shop.snat)
    port = cloud.api.create(
        "ports", project_id=SHOP, network_id=network.id, port_security_enabled=False, **{"binding:vnic_type": "direct"}
    )
    sriov1 = site.add_vlan_machine("sriov1", site.outside, "public", 110, port["mac_address"])
    sriov1.port = port.id
    assert probes.lease(sriov1)["ip_address"] == address_in(port["fixed_ips"], 4)
    site.reaches(sriov1, vlan2.ip, "tcp/22", vlan2)
    site.reaches(sriov1, WORLD, "tcp/22", site.outside)


def test_port_without_port_security_may_use_any_address(site, cloud, shop):
    open1 = cloud.boot("open1", shop.back, cloud.hosts[0], (), port_security_enabled=False)
    open1.sh("ip link set eth0 address 02:11:11:11:11:11; ip address add 10.0.2.222/24 dev eth0")
    site.reaches(open1, shop.db1.ip, "tcp/22", shop.db1, source="10.0.2.222", seen_as="10.0.2.222")
    site.reaches(shop.web3, "10.0.2.222", "tcp/443", open1)


def test_each_instance_gets_its_own_metadata(cloud, shop, lab):
    """The agent serves the link-local addresses from its namespaces on the instances' host."""
    services.start_agent(cloud.hosts[2])
    cases = [(instance, "169.254.169.254") for instance in (shop.web3, shop.db1, lab.lab1)] + [
        (shop.web3, "[fe80::a9fe:a9fe%25eth0]")
    ]
    for instance, server in cases:
        request = f"curl --silent --globoff --max-time 5 --noproxy '*' 'http://{server}/latest/meta-data/instance-id'"
        eventually(
            lambda instance=instance, request=request: instance.run(request).stdout == instance.neutron["device_id"]
        )


def test_two_external_gateways_with_ecmp_and_bfd(site, cloud, lab):
    second = cloud.external_network("vlan", **{"provider:segmentation_id": 120})
    cloud.subnet(second, "172.24.5.0/24", enable_dhcp=False)
    outside2 = site.add_vlan_machine("outside2", site.outside, "public", 120, "02:00:00:00:05:01")
    outside2.sh(f"ip address add 172.24.5.1/24 dev eth0; ip address add {WORLD} dev lo")
    lab.router.act("add_external_gateways", router={"external_gateways": [{"network_id": second.id}]})
    lab.router.set(enable_default_route_ecmp=True)
    eventually(lambda: probes.servers_of(lab.lab1, WORLD, "tcp/22") == {"outside", "outside2"})
    for uplink in (site.outside, outside2):
        uplink.answer_bfd()
    lab.router.set(enable_default_route_bfd=True)
    eventually(
        lambda: (
            sorted(cloud.central.nbctl("--bare --columns=dst_ip find BFD status=up").split()) == [UPLINK, "172.24.5.1"]
        )
    )
    eventually(lambda: probes.servers_of(lab.lab1, WORLD, "tcp/22") == {"outside", "outside2"})
    outside2.stop("bfd")
    eventually(lambda: probes.servers_of(lab.lab1, WORLD, "tcp/22") == {"outside"})
    outside2.answer_bfd()
    eventually(lambda: probes.servers_of(lab.lab1, WORLD, "tcp/22") == {"outside", "outside2"})


def test_octavia_balances_monitors_and_persists(site, cloud, shop):
    services.start_octavia(cloud.central)
    subnet = shop.front["subnets"][0]
    members = (shop.web1, shop.web2)
    octavia = xmlrpc.client.ServerProxy("http://127.0.0.1:9876")
    with inside(cloud.central.name):
        balancer, vip, port = octavia.create_load_balancer(SHOP, shop.front.id, subnet)
        tcp = octavia.create_pool(balancer, "TCP", 8000)
        udp = octavia.create_pool(balancer, "UDP", 53)
        checked = [octavia.create_member(tcp, subnet, member.ip, 80) for member in members]
        for member in members:
            octavia.create_member(udp, subnet, member.ip, 5000)
        public = cloud.floating_ip(port).address
        clients = [(shop.web3, vip), (shop.db1, vip), (shop.web1, vip), (site.outside, public)]
        for client, address in clients:
            site.reaches(client, address, "tcp/8000")
            assert (
                probes.servers_of(client, address, "tcp/8000")
                == probes.servers_of(client, address, "udp/53")
                == {"web1", "web2"}
            )
        octavia.create_monitor(tcp)
        eventually(lambda: list(map(octavia.operating_status, checked)) == ["ONLINE", "ONLINE"])
        shop.web2.stop("servers")
        eventually(lambda: list(map(octavia.operating_status, checked)) == ["ONLINE", "ERROR"])
        for client, address in clients:
            eventually(
                lambda client=client, address=address: probes.servers_of(client, address, "tcp/8000") == {"web1"}
            )
        shop.web2.serve()
        eventually(lambda: probes.servers_of(shop.db1, vip, "tcp/8000") == {"web1", "web2"})
        octavia.persist_sessions(tcp)
        eventually(lambda: probes.servers_of(shop.db1, vip, "tcp/8000") in ({"web1"}, {"web2"}))
    cloud.central.stop("octavia")


def migrate_under_traffic(site, cloud, shop, name):
    """Move a new instance with a floating IP to another host and back. Returns the longest silence of its traffic."""
    instance = cloud.boot_movable(name, shop.front, cloud.hosts[2], (shop.base,))
    public = cloud.floating_ip(instance.port).address
    site.reaches(site.outside, public, "tcp/22", instance)
    with probes.lasting_traffic(
        [(shop.web1, instance.ip), (shop.db1, instance.ip), (site.outside, public)]
    ) as silences:
        for target in cloud.hosts[1:]:
            cloud.migrate(instance, target)
    print(silences)
    return max(silences.values())


def test_connections_survive_live_migration(site, cloud, shop):
    assert migrate_under_traffic(site, cloud, shop, "moved1") < 10


@pytest.mark.parametrize("command", ["restart_northd --ovn-manage-ovsdb=no", "restart_nb_ovsdb", "restart_sb_ovsdb"])
def test_connections_survive_a_restart_on_the_central_node(site, cloud, shop, command):
    with probes.lasting_traffic(shop.paths):
        cloud.central.sh(f"ovn-ctl {command}")
        cloud.await_events()
    for client, address in shop.paths:
        site.reaches(client, address, "tcp/22")


@pytest.mark.parametrize("command", ["ovn-ctl restart_controller", "ovs-ctl restart --system-id={}"])
def test_connections_survive_a_restart_on_each_host(site, cloud, shop, command):
    for host in cloud.hosts:
        with probes.lasting_traffic(shop.paths):
            host.sh(command.format(host.chassis))
            cloud.await_events()
        for client, address in shop.paths:
            site.reaches(client, address, "tcp/22")


def test_gateway_fails_over_and_neutron_reports_its_agent_as_dead(site, cloud, shop):
    first = eventually(lambda: cloud.gateway_of(shop.router))
    with probes.lasting_traffic(shop.paths[2:]), site.fabric.cut_off(first):
        eventually(lambda: cloud.gateway_of(shop.router) not in (first, None))
        site.reaches(site.outside, shop.public, "tcp/80", shop.web3)
        site.reaches(shop.db1, WORLD, "tcp/80", site.outside, seen_as=shop.snat)
        site.reaches(site.outside, shop.web3.ip6, "tcp/22", shop.web3)
        eventually(lambda: not cloud.is_alive(first))
    eventually(lambda: cloud.gateway_of(shop.router) is first and cloud.is_alive(first))
    cloud.await_events()
    site.reaches(site.outside, shop.public, "tcp/80", shop.web3)


def test_gateway_yields_when_only_its_uplink_is_dead(site, cloud, shop):
    first = eventually(lambda: cloud.gateway_of(shop.router))
    with probes.lasting_traffic(shop.paths), site.fabric.cut_off(first, "public"):
        eventually(lambda: cloud.gateway_of(shop.router) not in (first, None))
        site.reaches(site.outside, shop.public, "tcp/80", shop.web3)
        site.reaches(shop.db1, WORLD, "tcp/80", site.outside, seen_as=shop.snat)
        site.reaches(site.outside, shop.web1.ip6, "tcp/22", shop.web1)
        assert cloud.is_alive(first)
    eventually(lambda: cloud.gateway_of(shop.router) is first)
    cloud.await_events()
    site.reaches(site.outside, shop.public, "tcp/80", shop.web3)


def test_download_through_snat_survives_the_maintenance_of_both_gateways(site, cloud, shop):
    first = eventually(lambda: cloud.gateway_of(shop.router))
    gateways = [first, *(host for host in cloud.hosts[:2] if host is not first)]
    with contextlib.ExitStack() as stack:
        download = stack.enter_context(contextlib.closing(probes.Download(shop.db1, site.outside, WORLD)))
        download.await_answer()
        for gateway in gateways:
            gateway.sh("pyovn drain")
            download.await_answer()
            gateway.sh("ovn-ctl stop_controller; ovs-appctl dpctl/flush-conntrack; ovs-ctl stop")
            download.await_answer()
            gateway.start_switch()
            gateway.start_controller()
            eventually(lambda gateway=gateway: gateway.succeeds("pyovn undrain"))
            download.await_answer()
        eventually(lambda: cloud.gateway_of(shop.router) is first)
        download.await_answer()
    cloud.await_events()


def test_neutron_repairs_rows_that_were_deleted_behind_its_back(site, cloud, shop):
    cloud.central.nbctl(
        f"lr-nat-del neutron-{shop.router.id} dnat_and_snat {shop.public} -- acl-del pg_{shop.db.id.replace('-', '_')}"
    )
    site.blocks(site.outside, shop.public, "tcp/80")
    site.blocks(shop.web1, shop.db1.ip, "tcp/5432")
    services.repair_databases(cloud.central)
    site.reaches(site.outside, shop.public, "tcp/80", shop.web3)
    site.reaches(shop.web1, shop.db1.ip, "tcp/5432", shop.db1)


def test_floating_ips_become_distributed_and_migrate(site, cloud, shop):
    services.configure(cloud.central, distributes_floating_ips=True)
    services.start_neutron(cloud.central, cloud.api)
    mac = eventually(lambda: cloud.central.nbctl(f"--bare --columns=external_mac find NAT external_ip={shop.public}"))
    cloud.await_events()
    site.reaches(site.outside, shop.public, "tcp/80", shop.web3, seen_as=UPLINK)
    site.reaches(shop.web3, WORLD, "tcp/80", site.outside, seen_as=shop.public)
    assert f"{mac} dev {shop.web3.host.name}-public" in site.fabric.sh("bridge fdb")
    for client in (shop.web1, shop.web3, shop.db1):
        site.reaches(client, shop.public, "tcp/80", shop.web3)
    assert migrate_under_traffic(site, cloud, shop, "moved2") < 10


def plug_many(cloud, network, group, host, machine):
    """Create 25 ports with one request, and plug them into one machine. Returns them."""
    fields = {"network_id": network.id, "project_id": SHOP, "security_groups": [group.id]}
    fields |= {"device_owner": "compute:nova", "binding:host_id": host.hostname}
    ports = cloud.api.call("POST", "ports", {"ports": [fields | {"device_id": str(uuid.uuid4())} for _ in range(25)]})
    links = []
    commands = []
    for port in ports:
        name = port["id"][:11]
        links.append(
            f"ip link add tap{name} up type veth peer name e{name} address {port['mac_address']} netns {machine.name}"
        )
        commands.append(f"-- add-port br-int tap{name} -- set Interface tap{name} external_ids:iface-id={port['id']}")
    host.sh("\n".join(links))
    host.vsctl(" ".join(commands))
    return ports


def await_active(cloud, network, count):
    """Wait until this many instances' ports are active. Asking more often would slow Neutron down."""
    active = f"ports?network_id={network.id}&status=ACTIVE&device_owner=compute:nova&fields=id"
    eventually(lambda: time.sleep(3) or len(cloud.api.call("GET", active)) == count)


def test_300_ports_come_up_through_the_api(site, cloud, shop):
    network = cloud.network("crowd", "10.8.0.0/22")
    group = cloud.group("crowd")
    cloud.allow(group, None, remote_group_id=group.id)
    client = cloud.boot("crowd1", network, cloud.hosts[0], (group,))
    crowd = site.add(Machine(site.directory, "crowd"))
    crowd.sh("sysctl -qw net.ipv6.conf.default.disable_ipv6=1")
    ports = []
    began = time.monotonic()
    with probes.lasting_traffic(shop.paths) as silences:
        for host in 4 * cloud.hosts:
            ports += plug_many(cloud, network, group, host, crowd)
            await_active(cloud, network, len(ports) + 1)
    print(f"{len(ports)} ports are active after {time.monotonic() - began:.0f} s; {silences}")
    for port in ports[::10]:
        device = f"e{port['id'][:11]}"
        address = address_in(port["fixed_ips"], 4)
        crowd.sh(f"ip link set {device} up; ip address add {address}/22 dev {device}")
        site.reaches(client, address, "icmp")
        crowd.sh(f"ip address flush dev {device}")


def test_no_daemon_has_crashed_and_few_misses_need_the_plain_translator(cloud, shop):
    assert [
        line
        for node in (cloud.central, *cloud.hosts)
        for line in node.complaints()
        if "Traceback" in line or "|failure|" in line
    ] == []
    for host in cloud.hosts:
        misses = host.counter("xlate_actions")
        fallbacks = host.counter("xlate_without_words")
        print(f"{host}: {fallbacks} of {misses} translations fell back")
        assert fallbacks <= misses / 100
