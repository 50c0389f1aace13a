"""The real ovn-kubernetes on one node with the kernel module, and with user-defined networks, which need VRFs."""

from pathlib import Path

import pytest

from tests.clouds.kubernetes.cluster import Cluster
from tests.clouds.kubernetes.nodes import is_installed
from tests.clouds.site import WORLD, WORLD6

pytestmark = [
    pytest.mark.skipif(
        not is_installed(), reason="needs micromamba, and the programs of ovn-kubernetes in the directory $OVNKUBE"
    ),
    pytest.mark.skipif(not Path("/sys/module/openvswitch").exists(), reason="needs the kernel module"),
]

SUBNETS = {
    "Layer3": [{"cidr": "10.20.0.0/16", "hostSubnet": 24}, {"cidr": "fd20::/48", "hostSubnet": 64}],
    "Layer2": ["10.30.0.0/24", "fd30::/64"],
}


@pytest.fixture(scope="module")
def cloud(site):
    return Cluster(site, ["shared"], has_segmentation=True)


@pytest.fixture(scope="module")
def stranger(cloud):
    """A pod on the default network."""
    return cloud.pod("default/stranger", cloud.nodes[0], app="stranger")


def test_default_network_runs_on_the_module(site, cloud, stranger):
    [node] = cloud.nodes
    service = cloud.service("default/stranger", "stranger")
    for world, cluster_ip, address in zip((WORLD, WORLD6), service.addresses, node.addresses):
        site.reaches(stranger, world, "tcp/22", site.outside, seen_as=address)
        site.reaches(node, cluster_ip, "udp/53", stranger)
        site.reaches(site.outside, address, service.tcp_node_port, stranger)
    assert "openvswitch" in node.sh("ip -details link show ovn-k8s-mp0")


@pytest.mark.parametrize("topology", SUBNETS)
def test_user_defined_network_has_services_and_egress_and_is_isolated(site, cloud, stranger, topology):
    [node] = cloud.nodes
    name = topology.lower()
    cloud.user_defined_network(name, topology, SUBNETS[topology])
    client = cloud.pod(f"{name}/{name}-client", node)
    server = cloud.pod(f"{name}/{name}-web", node, app="web")
    service = cloud.service(f"{name}/web", "web")
    for family, world in enumerate((WORLD, WORLD6)):
        site.reaches(client, server.addresses[family], "tcp/22", server, seen_as=client.addresses[family])
        site.reaches(client, service.addresses[family], "tcp/80", server)
        site.reaches(client, world, "tcp/22", site.outside, seen_as=node.addresses[family])
        site.reaches(site.outside, node.addresses[family], service.tcp_node_port, server)
        site.blocks(client, stranger.addresses[family], "tcp/22")
        site.blocks(stranger, server.addresses[family], "tcp/22")
        site.blocks(stranger, service.addresses[family], "tcp/80")


def test_daemons_log_no_warning(cloud):
    assert cloud.nodes[0].complaints() == []
