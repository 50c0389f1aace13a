"""ovs-docker in the lab, where a container is a namespace of the same name."""

from io import StringIO

import pytest

from pyovn.cli.containers.ovs_docker import Docker, run
from pyovn.lab import load
from tests.cli.containers.hosts import LabHost


@pytest.fixture
def host():
    net = load("hosts = 1")
    net.must("node1", "ip netns add a; ip netns add b")
    return LabHost(net, "node1")


def ovs_docker(host, line):
    """Run ovs-docker, and check that it writes to stderr exactly when it fails; returns that text."""
    err = StringIO()
    status = run(line.split(), Docker(host, {}, lambda name: f"/run/netns/{name}"), out=StringIO(), err=err)
    assert status == bool(err.getvalue())
    return err.getvalue()


def reaches(host):
    return host.net.sh("node1", "ip netns exec a ping -c 1 -W 1 10.0.0.2").status == 0


def test_containers_on_a_bridge_can_ping_until_a_vlan_separates_them(host):
    assert not ovs_docker(
        host, "add-port br0 eth1 a --ipaddress=10.0.0.1/24 --gateway=10.0.0.2 --macaddress=02:00:00:00:00:0A --mtu=1400"
    )
    assert not ovs_docker(host, "add-port br0 eth1 b --ipaddress=10.0.0.2/24")
    assert not ovs_docker(host, "add-port br0 eth2 b")
    link = host.namespace("a").link("eth1")
    assert (link.mac, link.mtu) == ("02:00:00:00:00:0a", 1400) and "default via 10.0.0.2" in host.sh("ip -n a route")
    assert reaches(host)
    assert not ovs_docker(host, "set-vlan br0 eth1 a 5")
    assert not reaches(host)
    assert not ovs_docker(host, "del-ports br0 b")
    assert (
        host.sh("ovs-vsctl --bare --columns=external_ids find Interface external_ids:container_id=a")
        == "container_id=a container_iface=eth1\n"
    )
    assert not ovs_docker(host, "del-port br0 eth1 a")
    assert host.sh("ovs-vsctl list-ports br0") == "" and "_l" not in host.sh("ip link")


MISTAKES = [
    ("add-port br0 eth1 a", "has a port for eth1 already"),
    ("add-port br0 lo a", "has an interface lo already"),
    ("add-port br0 eth2 a --gateway=192.0.2.1", "ovs-docker: "),
    ("add-port br0 eth2 a --ipaddress=10.0.0", "--ipaddress=10.0.0 is invalid"),
    ("add-port br0 eth2 a --mtu=1", "--mtu=1 is invalid"),
    ("add-port br0 eth2 a --macaddress=1", "--macaddress=1 is invalid"),
    ("add-port br0 a/b a", "not a valid interface name"),
    ("add-port br0 eth2", "not a command with its arguments"),
    ("add-port br0 eth2 none", "No such file"),
    ("del-port br0 eth2 a", "has no port"),
    ("del-ports br0 a --mtu=1500", "an option of add-port"),
    ("set-vlan br0 eth1 a 5000", "5000"),
]


def test_invalid_command_reports_the_error_and_changes_nothing(host):
    ovs_docker(host, "add-port br0 eth1 a")
    state = "ovs-vsctl show; ip -br link; ip -n a -br link"
    before = host.sh(state)
    for line, words in MISTAKES:
        assert words in ovs_docker(host, line), line
        assert host.sh(state) == before, line
