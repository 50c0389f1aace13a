"""The real ovn-kubernetes on two nodes: n1 in shared gateway mode, and n2 in local gateway mode."""

import contextlib
import json
from types import SimpleNamespace

import pytest

from tests.clouds import probes
from tests.clouds.kubernetes.cluster import Cluster
from tests.clouds.kubernetes.nodes import is_installed
from tests.clouds.site import UPLINK, WORLD, WORLD6
from tests.waiting import eventually

pytestmark = pytest.mark.skipif(
    not is_installed(), reason="needs micromamba, and the programs of ovn-kubernetes in the directory $OVNKUBE"
)

WORLDS = WORLD, WORLD6
EXTERNAL_IP = "203.0.113.80"
EGRESS_IP = "172.24.4.200"


@pytest.fixture(scope="module")
def cloud(site):
    made = Cluster(site, ["shared", "local"])
    made.record_with_kubectl()
    return made


@pytest.fixture(scope="module")
def shop(cloud):
    """A client and a web server on each node. Each server has a service of its own."""
    cloud.api.create("Namespace", "shop")
    clients = [cloud.pod(f"shop/client-{node}", node, role=f"client-{node}") for node in cloud.nodes]
    servers = [cloud.pod(f"shop/web-{node}", node, app=f"web-{node}") for node in cloud.nodes]
    services = [cloud.service(server.key, server.name) for server in servers]
    return SimpleNamespace(clients=clients, servers=servers, services=services)


@pytest.fixture(params=[0, 1], ids=["shared gateway", "local gateway"])
def near(request, cloud, shop):
    """The pods and the service of one node. `far` is the other node."""
    index = request.param
    pods = {"client": shop.clients[index], "server": shop.servers[index], "far_client": shop.clients[1 - index]}
    return SimpleNamespace(node=cloud.nodes[index], far=cloud.nodes[1 - index], service=shop.services[index], **pods)


def comes_to_block(site, machine, address, traffic, **options):
    """ovnkube does not report when it has applied a change."""
    eventually(lambda: not probes.probe(machine, address, traffic, **options))
    site.blocks(machine, address, traffic, **options)


def test_pods_and_nodes_reach_pods(site, near):
    for family, address in enumerate(near.server.addresses):
        for client in (near.client, near.far_client):
            site.reaches(client, address, "tcp/80", near.server, seen_as=client.addresses[family])
            site.reaches(client, address, "udp/5000", near.server, size=4000)
            assert probes.download(client, address)
        for node in (near.node, near.far):
            site.reaches(node, address, "tcp/80", near.server)


def test_why_follows_a_packet_across_the_databases_that_kubectl_collects(cloud, near, tmp_path):
    zones = cloud.collect_into(tmp_path)
    assert sorted(file.name for file in zones.iterdir()) == [
        f"ovnkube-node-{node}_{db}db" for node in cloud.nodes for db in ("nb", "sb")
    ]
    answer = json.loads(
        cloud.control.sh(f"pyovn why --json --nb={zones} {near.far_client.key} {near.server.key} tcp/80")
    )
    passed = list(dict.fromkeys(hop["zone"] for hop in answer["way"] if hop["zone"]))
    assert (answer["reached"], answer["incomplete"], passed) == (True, [], [near.far.name, near.node.name])


def test_pods_leave_with_the_address_of_their_node(site, near):
    for world, address in zip(WORLDS, near.node.addresses):
        site.reaches(near.client, world, "tcp/22", site.outside, seen_as=address)
        site.reaches(near.client, world, "udp/5000", site.outside, seen_as=address)
        assert probes.download(near.client, world)


def test_cluster_ip_answers_pods_nodes_and_its_own_backend(site, near):
    for address in near.service.addresses:
        for client in (near.client, near.far_client, near.server, near.node, near.far):
            site.reaches(client, address, "tcp/80", near.server)
            site.reaches(client, address, "udp/53", near.server)
        site.blocks(near.client, address, "tcp/22")


def test_node_port_answers_on_each_node(site, near):
    for address in (*near.node.addresses, *near.far.addresses):
        for client in (site.outside, near.client, near.node):
            site.reaches(client, address, near.service.tcp_node_port, near.server)
            site.reaches(client, address, near.service.udp_node_port, near.server)


def test_local_traffic_policy_keeps_the_client_address_and_the_node(site, cloud, near):
    service = cloud.service(f"shop/local-{near.node}", near.server.name, externalTrafficPolicy="Local")
    for world, here, there in zip(WORLDS, near.node.addresses, near.far.addresses):
        site.reaches(site.outside, here, service.tcp_node_port, near.server, source=world, seen_as=world)
        site.reaches(near.far_client, here, service.tcp_node_port, near.server)
        site.blocks(site.outside, there, service.tcp_node_port, source=world)


def test_backend_on_the_host_network(site, cloud, near):
    cloud.pod_on_host_network(f"shop/ingress-{near.node}", near.node, app=f"ingress-{near.node}")
    service = cloud.service(f"shop/ingress-{near.node}", f"ingress-{near.node}")
    for address in service.addresses:
        for client in (near.client, near.far_client, near.node, near.far):
            site.reaches(client, address, "tcp/80", near.node)
    for address in (*near.node.addresses, *near.far.addresses):
        site.reaches(site.outside, address, service.tcp_node_port, near.node)


def test_external_ip(site, cloud, near):
    site.outside.sh(f"ip route replace {EXTERNAL_IP} via {near.far.addresses[0]}")
    cloud.service("shop/external", near.server.name, externalIPs=[EXTERNAL_IP])
    site.reaches(site.outside, EXTERNAL_IP, "tcp/80", near.server)
    site.reaches(near.client, EXTERNAL_IP, "udp/53", near.server)
    cloud.api.delete("Service", "shop/external")
    comes_to_block(site, site.outside, EXTERNAL_IP, "tcp/80")


def test_readiness_probes_pass_and_metrics_have_values(near):
    for target in ("ovs-daemons", "ovnnb-db", "ovnsb-db", "ovn-northd", "ovn-controller", "ovnkube-node"):
        near.node.sh(f"ovn-kube-util readiness-probe --target {target}")

    def has_values():
        lines = near.node.sh("curl --silent --fail http://127.0.0.1:9476/metrics").splitlines()
        values = dict(line.rsplit(" ", 1) for line in lines if not line.startswith("#"))
        names = "ovn_controller_integration_bridge_openflow_total", "ovn_northd_status", "ovs_vswitchd_bridge_total"
        return all(float(values.get(name, 0)) for name in names)

    eventually(has_values)


def test_normal_start_logs_no_warning_and_doctor_agrees(cloud, shop):
    assert [line for node in cloud.nodes for line in node.complaints()] == []
    for node in cloud.nodes:
        node.sh("pyovn doctor; ovn-nbctl problems")


def test_udp_clients_follow_a_replaced_backend(site, cloud, near):
    app = f"dns-{near.node}"
    old = cloud.pod(f"shop/old-{app}", near.node, app=app)
    service = cloud.service(f"shop/{app}", app)
    paths = [(client, service.addresses[0], "udp/53") for client in (near.client, near.far_client, near.node)]
    paths.append((site.outside, near.node.addresses[0], service.udp_node_port))
    # Linux never translates a UDP flow that has begun before ovnkube adds the node's NAT rule.
    for path in paths:
        site.reaches(*path, old)
    with contextlib.ExitStack() as stack:
        streams = [stack.enter_context(contextlib.closing(probes.Stream(*path, interval_s=0.2))) for path in paths]
        for stream in streams:
            stream.await_answer()
        cloud.pod(f"shop/new-{app}", near.node, app=app)
        old.delete()
        for stream in streams:
            stream.await_answer()


def test_network_policy_admits_one_client_on_one_port(site, cloud, near):
    rule = {"from": [{"podSelector": {"matchLabels": {"role": near.far_client.name}}}], "ports": [{"port": 8080}]}
    cloud.api.create(
        "NetworkPolicy", "shop/web", spec={"podSelector": {"matchLabels": {"app": near.server.name}}, "ingress": [rule]}
    )
    for address, cluster_ip in zip(near.server.addresses, near.service.addresses):
        comes_to_block(site, near.client, address, "tcp/8080")
        site.reaches(near.far_client, cluster_ip, "tcp/80", near.server)
        site.blocks(near.far_client, address, "tcp/22")
        site.reaches(near.node, address, "tcp/22", near.server)
        site.blocks(near.far, cluster_ip, "tcp/80")
    cloud.api.delete("NetworkPolicy", "shop/web")
    site.reaches(near.client, near.server.addresses[0], "tcp/8080", near.server)


def test_admin_network_policy_denies_one_port(site, cloud, shop):
    everybody = {"namespaces": {}}
    rule = {"action": "Deny", "from": [everybody], "ports": [{"portNumber": {"protocol": "TCP", "port": 5432}}]}
    cloud.api.create("AdminNetworkPolicy", "databases", spec={"priority": 10, "subject": everybody, "ingress": [rule]})
    for address in shop.servers[1].addresses:
        comes_to_block(site, shop.clients[0], address, "tcp/5432")
        site.reaches(shop.clients[0], address, "tcp/443", shop.servers[1])


def test_egress_firewall_allows_one_port(site, cloud, shop):
    allow = {"type": "Allow", "to": {"cidrSelector": f"{WORLD}/32"}, "ports": [{"protocol": "TCP", "port": 443}]}
    deny = {"type": "Deny", "to": {"cidrSelector": "0.0.0.0/0"}}
    cloud.api.create("EgressFirewall", "shop/default", spec={"egress": [allow, deny]})
    for client in shop.clients:
        comes_to_block(site, client, WORLD, "tcp/22")
        site.blocks(client, UPLINK, "tcp/443")
        site.reaches(client, WORLD, "tcp/443", site.outside)
    cloud.api.delete("EgressFirewall", "shop/default")
    for client in shop.clients:
        site.reaches(client, WORLD, "tcp/22", site.outside)


def test_egress_ip_serves_the_pods_of_both_nodes(site, cloud, shop):
    cloud.api.patch("Node", "n1", metadata={"labels": {"k8s.ovn.org/egress-assignable": ""}})
    selector = {"matchLabels": {"kubernetes.io/metadata.name": "shop"}}
    cloud.api.create("EgressIP", "shop", spec={"egressIPs": [EGRESS_IP], "namespaceSelector": selector})
    for client in shop.clients:
        site.reaches(client, WORLD, "tcp/22", site.outside, seen_as=EGRESS_IP)
    cloud.api.delete("EgressIP", "shop")
    for client in shop.clients:
        site.reaches(client, WORLD, "tcp/22", site.outside, seen_as=client.node.addresses[0])


@pytest.mark.parametrize("command", ["ovn-ctl restart_controller", "ovs-ctl restart"])
def test_connections_survive_a_restart(site, cloud, near, command):
    with probes.lasting_traffic([(near.client, WORLD), (near.far_client, near.server.addresses[1])]):
        near.node.sh(command)
        cloud.sync()
    site.reaches(site.outside, near.node.addresses[0], near.service.tcp_node_port, near.server)
