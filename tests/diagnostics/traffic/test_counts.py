"""The counters against traffic of known size in the lab, and the cases that the flows cannot tell apart."""

import pytest

from tests.diagnostics.traffic.network import (
    CASES,
    PINGS,
    Exporter,
    connect,
    increases,
    ping,
    select,
    simulated,
    total,
)


class Monitored:
    """A network with an exporter on each host."""

    def __init__(self, **options):
        self.net = simulated()
        self.exporters = {host: Exporter(self.net, host, **options) for host in self.net.hosts()}
        self.scrape()

    def scrape(self):
        self.net.catch_up()
        return [sample for exporter in self.exporters.values() for sample in exporter.scrape()]

    def nbctl(self, words):
        return self.net.must("node1", f"ovn-nbctl --wait=hv {words}").strip()

    def send(self, machine, command):
        self.net.sh(machine, command)
        return self.scrape()


@pytest.fixture(scope="module")
def shared():
    return Monitored()


@pytest.fixture
def cloud():
    return Monitored()


@pytest.mark.parametrize("name", CASES)
def test_traffic_of_known_size_is_counted_exactly(shared, name):
    case = CASES[name]
    # The first run resolves the neighbors, and the guests confirm them a few seconds later.
    shared.send(case.machine, case.command)
    shared.net.wait(6)
    before = shared.scrape()
    after = shared.send(case.machine, case.command)
    assert increases(before, after, case.increases) == case.increases
    assert all(select(after, query) for query in case.increases)


def test_exporter_begins_at_zero_and_has_the_series_of_an_unused_acl(shared):
    shared.net.sh("vm1", ping("10.0.2.3"))
    samples = Exporter(shared.net, "node1").scrape()
    assert {sample.value for sample in samples} == {0}
    assert total(samples, "acl_packets name=unused") == 0


def test_stream_without_replies_counts_as_new_packets_and_not_as_connections(cloud):
    cloud.nbctl("lb-add silent 10.0.9.77 10.0.2.99 -- ls-lb-add web silent")
    cloud.scrape()
    samples = cloud.send("vm1", ping("10.0.9.77"))
    assert total(samples, "vip_new_packets vip=10.0.9.77") == PINGS
    assert not [each for each in samples if "connections" in each.metric]


def test_drops_of_a_qos_rule_and_of_policing_are_the_packets_that_do_not_arrive(cloud):
    def delivered():
        with cloud.net.vms["db2"].capture("icmp4.type == 8") as received:
            samples = cloud.send("vm1", "ping -q -c 20 -i 0.01 -W 0.1 -s 1000 10.0.2.3")
        assert 0 < len(received) < 20
        return len(received), samples

    cloud.nbctl("qos-add web from-lport 100 icmp4.type==8 rate=10 burst=40")
    cloud.scrape()
    count, samples = delivered()
    assert total(samples, "qos_packets rate_kbps=10 direction=from-lport") == 20
    assert total(samples, "qos_dropped_packets rate_kbps=10") == 20 - count
    assert total(samples, "port_policed_packets") is None

    cloud.nbctl("qos-del web")
    cloud.net.must("node1", "ovs-vsctl set Interface vm1 ingress_policing_rate=10 ingress_policing_burst=40")
    cloud.scrape()
    count, samples = delivered()
    assert total(samples, "port_policed_packets port=vm1") == 20 - count
    assert total(samples, "qos_dropped_packets") is None


def test_each_backend_has_the_connections_that_it_received(shared):
    before = shared.scrape()
    with shared.net.vms["db1"].capture("tcp.dst == 80") as received:
        after = shared.send("vm1", connect("10.0.9.9:80", 12))
    first, second = "backend_new_packets backend=10.0.2.2:80", "backend_new_packets backend=10.0.2.3:80"
    assert 0 < len(received) < 12
    assert increases(before, after, (first, second)) == {first: len(received), second: 12 - len(received)}


@pytest.mark.ci_only
def test_backends_are_counted_although_their_group_exceeds_a_message(cloud):
    backends = [f"10.0.2.2:{port}" for port in range(1000, 2000)]
    cloud.nbctl(f"lb-add large 10.0.9.77:80 {','.join(backends)} tcp -- ls-lb-add web large")
    cloud.scrape()
    samples = cloud.send("vm1", connect("10.0.9.77:80", 5))
    assert total(samples, "backend_new_packets vip=10.0.9.77:80") == 5


def test_long_connection_counts_once(cloud):
    for name in ("db1", "db2"):
        cloud.net.vms[name].serve(80, reply=b"x" * 20_000)
    assert cloud.net.vms["vm1"].request("10.0.9.9", 80)
    samples = cloud.scrape()
    assert total(samples, "vip_new_packets") == total(samples, "backend_new_packets") == 1
    assert total(samples, "acl_new_packets name=from-vm1") == 1 < total(samples, "acl_packets name=from-vm1")


def test_port_security_counts_packets_for_a_foreign_address(cloud):
    cloud.nbctl("lr-route-add r1 10.7.0.0/24 10.0.1.2")
    samples = cloud.send("db1", ping("10.7.0.1"))
    assert total(samples, "port_security_dropped_packets port=vm1 direction=in") == PINGS
    assert total(samples, "port_security_dropped_packets port=vm1 direction=out") == 0


def test_equal_acls_of_one_switch_share_a_labelled_series(cloud):
    cloud.nbctl("--name=twin acl-add servers from-lport 200 'udp.dst == 9' drop")
    cloud.scrape()
    cloud.net.vms["vm1"].send("udp.dst == 9", to=cloud.net.vms["vm2"])
    (counted,) = (sample for sample in select(cloud.scrape(), "acl_packets action=drop") if sample.value)
    assert (counted.value, counted.labels["shared"]) == (1, "true")
    assert sorted(counted.labels["name"].split(",")) == ["twin", "unused"]


def test_equal_acls_of_two_switches_are_counted_apart(cloud):
    for switch in ("web", "db"):
        cloud.nbctl(f"--name=on-{switch} acl-add {switch} from-lport 300 'udp.dst == 7' drop")
        cloud.nbctl(f"set ACL on-{switch} log=false")
    cloud.nbctl("acl-add db from-lport 1 ip allow-related")
    flows = cloud.net.must("node1", "ovn-sbctl --bare --columns=match list Logical_Flow")
    assert flows.count("(udp.dst == 7)") == 2, "the ACLs should share their two flows"
    vms = cloud.net.vms
    for sender, receiver in (("vm1", "vm2"), ("db1", "db2"), ("db2", "db1")):
        vms[sender].send("udp.dst == 7", to=vms[receiver])
    samples = cloud.scrape()
    assert (total(samples, "acl_packets name=on-web"), total(samples, "acl_packets name=on-db")) == (1, 2)


def test_vips_with_equal_backends_are_counted_apart_but_share_their_backends(cloud):
    cloud.nbctl("lb-add inner 10.0.9.8:80 10.0.2.2:80,10.0.2.3:80")
    cloud.scrape()
    samples = cloud.send("vm1", f"{connect('10.0.9.8:80', 1)}; {connect('10.0.9.9:80', 2)}")
    assert [total(samples, f"vip_new_packets vip=10.0.9.{last}:80") for last in (8, 9)] == [1, 2]
    assert total(samples, "backend_new_packets vip=10.0.9.8:80,10.0.9.9:80 shared=true") == 3
    assert total(samples, "backend_new_packets") == 3


def test_equal_load_balancers_of_two_switches_are_counted_apart(cloud):
    cloud.nbctl("lb-add copy 10.0.9.9:80 10.0.2.2:80,10.0.2.3:80 -- ls-lb-add db copy")
    cloud.net.sh("db1", connect("10.0.9.9:80", 1))
    samples = cloud.send("vm1", connect("10.0.9.9:80", 2))
    assert [total(samples, f"vip_new_packets name={name}") for name in ("copy", "inner")] == [1, 2]


def test_gateway_router_has_no_counter_for_the_way_out_of_a_stateful_floating_ip(cloud):
    cloud.nbctl("lrp-del-gateway-chassis r1-outside node2 -- set Logical_Router r1 options:chassis=node2")
    cloud.net.sh("outside", f"{ping('172.16.0.20')}; {ping('172.16.0.22')}")
    before = cloud.scrape()
    after = cloud.send("outside", f"{ping('172.16.0.20')}; {ping('172.16.0.22')}")
    expected = {
        "floating_ip_packets address=172.16.0.20 direction=in": PINGS,
        "floating_ip_packets address=172.16.0.22 direction=in": PINGS,
        "floating_ip_packets address=172.16.0.22 direction=out": PINGS,
        "gateway_port_packets port=r1-outside direction=in": 2 * PINGS,
        "gateway_port_packets port=r1-outside direction=out": 2 * PINGS,
    }
    assert increases(before, after, expected) == expected
    assert not select(Exporter(cloud.net, "node2").scrape(), "floating_ip_packets address=172.16.0.20 direction=out")


def test_host_without_the_northbound_database_names_only_the_acls_that_log():
    cloud = Monitored(reads_northbound=False)
    ident = cloud.nbctl("--bare --columns=_uuid find ACL name=no-ping")[:8]
    cloud.net.sh("vm1", ping("10.0.1.3"))
    (sample,) = select(cloud.exporters["node2"].scrape(), f"acl_packets acl={ident}")
    assert sample.value == PINGS and "name" not in sample.labels

    cloud.nbctl("set ACL no-ping log=true")
    cloud.net.sh("vm1", ping("10.0.1.3"))
    assert total(cloud.exporters["node2"].scrape(), f"acl_packets acl={ident} name=no-ping") == PINGS


@pytest.mark.parametrize(
    ("ids", "name", "tenant"),
    [
        ("'external_ids:\"neutron:port_name\"=www' 'external_ids:\"neutron:project_id\"=shop'", "www", "shop"),
        ("external_ids:pod=true external_ids:namespace=shop", "shop/vm1", "shop"),
    ],
)
def test_port_and_its_floating_ip_have_the_clouds_names(cloud, ids, name, tenant):
    cloud.nbctl(f"set Logical_Switch_Port vm1 {ids}")
    samples = cloud.scrape()
    for query in ("port_bytes port=vm1", "floating_ip_bytes address=172.16.0.20"):
        assert {(each.labels["name"], each.labels["tenant"]) for each in select(samples, query)} == {(name, tenant)}


def test_gateway_port_has_a_tenant_only_if_the_routers_interfaces_agree(cloud):
    def tenants_with(web, db):
        for port, project in (("web-r1", web), ("db-r1", db)):
            cloud.nbctl(f"set Logical_Switch_Port {port} 'external_ids:\"neutron:project_id\"={project}'")
        return {sample.labels.get("tenant") for sample in select(cloud.scrape(), "gateway_port_bytes")}

    assert tenants_with("shop", "shop") == {"shop"}
    assert tenants_with("shop", "lab") == {None}


@pytest.mark.parametrize(
    ("deletion", "query"),
    [
        ("lsp-del db2", "port_packets port=db2"),
        ("lrp-del r1-outside", "gateway_port_packets"),
        ("lr-nat-del r1 dnat_and_snat 172.16.0.20", "floating_ip_packets address=172.16.0.20"),
        ("lb-del inner 10.0.9.9:80", "vip_new_packets vip=10.0.9.9:80"),
        ("--may-exist lb-add inner 10.0.9.9:80 10.0.2.2:80", "backend_new_packets backend=10.0.2.3:80"),
        ("acl-del web from-lport 200 'udp.dst == 9'", "acl_packets name=unused"),
    ],
)
def test_series_of_a_deleted_row_disappear(cloud, deletion, query):
    assert select(cloud.scrape(), query)
    cloud.nbctl(deletion)
    assert not select(cloud.scrape(), query)


def test_replaced_flow_is_not_counted_twice_while_its_row_has_not_arrived(cloud):
    exporter = cloud.exporters["node2"]
    cloud.send("vm1", ping("10.0.1.3"))
    old_rows = exporter.attribution()
    cloud.nbctl("set ACL no-ping log=true")
    cloud.net.sh("vm1", ping("10.0.1.3"))
    assert total(exporter.scrape(old_rows), "acl_packets name=no-ping") == PINGS
    assert total(exporter.scrape(), "acl_packets name=no-ping") == 2 * PINGS


def test_acl_does_not_get_the_packets_of_the_acl_whose_flow_it_inherits(cloud):
    cloud.send("vm1", ping("10.0.1.3"))
    cloud.net.sh("vm1", ping("10.0.1.3"))
    match = cloud.nbctl("--bare --columns=match list ACL no-ping")
    cloud.nbctl(f"acl-del servers to-lport 1000 '{match}' -- --name=heir acl-add servers to-lport 1000 '{match}' drop")
    assert total(cloud.scrape(), "acl_packets name=heir") == 0
    assert total(cloud.send("vm1", ping("10.0.1.3")), "acl_packets name=heir") == PINGS


def test_flow_that_is_deleted_and_added_between_two_scrapes_loses_no_packet(cloud):
    cloud.send("outside", ping("172.16.0.20"))
    cloud.nbctl("lr-nat-del r1 dnat_and_snat 172.16.0.20")
    cloud.nbctl("lr-nat-add r1 dnat_and_snat 172.16.0.20 10.0.1.2")
    samples = cloud.send("outside", ping("172.16.0.20"))
    assert total(samples, "floating_ip_packets address=172.16.0.20 direction=in") == 2 * PINGS


def test_backend_does_not_get_the_connections_of_the_bucket_whose_counters_it_inherits(cloud):
    cloud.nbctl("lb-add inner 10.0.9.7:80 10.0.2.2:77,10.0.2.3:77")
    before = cloud.send("vm1", connect("10.0.9.7:80", 3))
    groups = cloud.net.must("node1", "ovs-ofctl -O OpenFlow15 dump-groups br-int")
    (group,) = (line.strip() for line in groups.splitlines() if "10.0.2.2:77" in line)
    # Our ovn-controller modifies groups in this way after a restart.
    swapped = group.replace("2.2:77", "FIRST").replace("2.3:77", "2.2:77").replace("FIRST", "2.3:77")
    cloud.net.must("node1", f"ovs-ofctl -O OpenFlow15 mod-group br-int '{swapped}'")
    query = "backend_new_packets vip=10.0.9.7:80"
    assert total(before, query) == 3 and select(cloud.scrape(), query) == select(before, query)


@pytest.mark.parametrize(("key", "kept"), [("neutron:port_name", 3), ("neutron:project_id", 0)])
def test_series_with_a_new_label_has_none_of_the_old_packets(cloud, key, kept):
    query = "floating_ip_packets address=172.16.0.20 direction=in"
    cloud.nbctl(f"set Logical_Switch_Port vm1 'external_ids:\"{key}\"=old'")
    cloud.scrape()
    cloud.net.must("outside", ping("172.16.0.20"))
    assert total(cloud.scrape(), query) == 3

    cloud.net.must("outside", ping("172.16.0.20"))
    cloud.nbctl(f"set Logical_Switch_Port vm1 'external_ids:\"{key}\"=new'")
    assert total(cloud.scrape(), query) == kept
    cloud.net.must("outside", ping("172.16.0.20"))
    assert total(cloud.scrape(), query) == kept + 3


def test_gateway_port_towards_the_vms_has_no_series(cloud):
    """ovn-kubernetes has such a port on each node."""
    cloud.nbctl("lrp-set-gateway-chassis r1-db node1")
    samples = cloud.scrape()
    assert total(samples, "gateway_port_packets port=r1-db") is None
    assert total(samples, "gateway_port_packets port=r1-outside") == 0
