"""Mistakes on the real ovn-kubernetes.

`pyovn why` must name the Kubernetes object, and its `kubectl` commands must repair only that.
"""

from types import SimpleNamespace

import pytest

from tests.clouds.kubernetes.cluster import Cluster
from tests.clouds.kubernetes.nodes import is_installed
from tests.clouds.repairs import Connection, Operator, assert_no_alarm
from tests.clouds.site import WORLD

pytestmark = pytest.mark.skipif(
    not is_installed(), reason="needs micromamba, and the programs of ovn-kubernetes in the directory $OVNKUBE"
)


@pytest.fixture(scope="module")
def cloud(site):
    return Cluster(site, ["shared", "local"])


@pytest.fixture(scope="module")
def shop(cloud):
    """Three pods on the first node, and `far` on the second."""
    cloud.api.create("Namespace", "shop")
    pods = {
        name: cloud.pod(f"shop/{name}", cloud.nodes[name == "far"], app=name) for name in ("web", "app", "other", "far")
    }
    return SimpleNamespace(**pods, pods=list(pods.values()), service=cloud.service("shop/front", "web").addresses[0])


@pytest.fixture
def operator(site, cloud, shop):
    run = cloud.control.sh
    made = Operator(site, cloud.nodes[0], run)
    made.watched = {pod: pod.addresses for pod in shop.pods} | {site.outside: [WORLD]}
    yield made
    run("kubectl delete -n shop --all --wait=false networkpolicy,egressfirewall,adminnetworkpolicy")
    for address in (WORLD, shop.web.addresses[0]):
        site.reaches(shop.app, address, "tcp/5432")


def isolate(cloud, *directions, **rules):
    cloud.api.create("NetworkPolicy", "shop/closed", spec={"podSelector": {}, "policyTypes": directions, **rules})


def test_healthy_cluster_raises_no_alarm(site, cloud, shop, operator):
    site.reaches(shop.app, shop.service, "tcp/80")
    operator.ask("app shop/front tcp/80", "lets shop/app reach", "Service shop/front", status=0)
    operator.ask("node/n1 pod/shop/web tcp/80", "reach shop/web", status=0)
    assert_no_alarm(cloud.nodes)


def test_probes_of_pods_are_answered(site, shop, operator):
    for target, traffic in (
        (shop.web.addresses[1], "tcp/80"),
        (shop.far.addresses[0], "tcp/80"),
        (shop.service, "tcp/80"),
        (WORLD, "tcp/22"),
    ):
        site.reaches(shop.app, target, traffic)
        operator.ask(f"--probe shop/app {target} {traffic}", "and got a SYN-ACK", status=0)


def test_namespace_denies_all_ingress(cloud, shop, operator):
    isolate(cloud, "Ingress")
    operator.repair(
        Connection(shop.app, shop.web.addresses[0], "tcp/443"), "shop/app shop/web tcp/443", "NetworkPolicy shop/closed"
    )


def test_policy_has_the_port_of_the_service_instead_of_the_pod(cloud, shop, operator):
    isolate(cloud, "Ingress", ingress=[{"ports": [{"port": 80}]}])
    operator.repair(
        Connection(shop.app, shop.service, "tcp/80"),
        "shop/app shop/front tcp/80",
        "of NetworkPolicy shop/closed",
        "is 8080",
    )


def test_policy_does_not_select_a_client_on_another_node(cloud, shop, operator):
    isolate(cloud, "Ingress", ingress=[{"from": [{"podSelector": {"matchLabels": {"app": "app"}}}]}])
    asked = Connection(shop.far, shop.web.addresses[1], "tcp/443")
    operator.repair(asked, f"{shop.far.addresses[1]} shop/web tcp/443", "of NetworkPolicy shop/closed", "ipBlock")


def test_namespace_denies_all_egress(cloud, shop, operator):
    isolate(cloud, "Egress")
    operator.repair(
        Connection(shop.app, WORLD, "tcp/443"),
        "shop/app internet tcp/443",
        "NetworkPolicy shop/closed",
        CIDR=f"{WORLD}/32",
    )


def test_namespace_denies_both_directions(cloud, shop, operator):
    isolate(cloud, "Ingress", "Egress")
    operator.repair(
        Connection(shop.app, shop.web.addresses[0], "udp/5000"), "shop/app shop/web udp/5000", '"Ingress"', '"Egress"'
    )


def test_egress_policy_forgets_dns(site, cloud, shop, operator):
    cloud.pod("kube-system/coredns", cloud.nodes[0], app="dns")
    asked = Connection(shop.app, cloud.service("kube-system/kube-dns", "dns").addresses[0], "udp/53")
    site.reaches(*asked)
    isolate(cloud, "Egress", egress=[{"ports": [{"port": 443}]}])
    operator.repair(asked, "shop/app dns", "NetworkPolicy shop/closed")


def test_egress_firewall_denies_the_server(cloud, shop, operator):
    cloud.api.create(
        "EgressFirewall", "shop/default", spec={"egress": [{"type": "Deny", "to": {"cidrSelector": "0.0.0.0/0"}}]}
    )
    namespace = [Connection(pod, WORLD, "tcp/443") for pod in shop.pods]
    operator.repair(
        namespace[1], f"shop/app {WORLD} tcp/443", "EgressFirewall", "all pods of the namespace shop", also=namespace
    )


def test_service_lacks_the_port(shop, operator):
    asked = Connection(shop.app, shop.service, "tcp/443")
    operator.repair(
        asked,
        "shop/app shop/front tcp/443",
        "Service shop/front",
        "on all nodes",
        also=[asked._replace(client=shop.far)],
    )


def test_interface_belongs_to_an_earlier_pod(cloud, shop, operator):
    interface = f"$(ovs-vsctl --bare --columns=name find Interface external_ids:iface-id={shop.web.port})"
    asked = Connection(shop.app, shop.web.addresses[0], "tcp/80")
    mistake = f"ovs-vsctl set Interface {interface} external_ids:iface-id-ver=old"
    operator.repair_host(asked, cloud.nodes[0], mistake, "shop/app shop/web tcp/80", "shop/web is not bound")


def test_no_command_overrides_an_admin_network_policy(cloud, shop, operator):
    everybody = {"namespaces": {}}
    cloud.api.create(
        "AdminNetworkPolicy",
        "guard",
        spec={"priority": 10, "subject": everybody, "ingress": [{"action": "Deny", "from": [everybody]}]},
    )
    operator.await_failure(Connection(shop.app, shop.web.addresses[0], "tcp/80"))
    assert not operator.ask("shop/app shop/web tcp/80", "AdminNetworkPolicy guard", "administrator")["remedy"]


def test_no_command_guesses_the_selector_of_a_service(cloud, shop, operator):
    operator.await_failure(Connection(shop.app, cloud.service("shop/empty", "wbe").addresses[0], "tcp/80"))
    assert not operator.ask("shop/app shop/empty tcp/80", "Service shop/empty", "selector")["remedy"]
