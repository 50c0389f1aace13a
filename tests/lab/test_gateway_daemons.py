"""A gateway's port stays with the host that forwards, while a daemon of a gateway restarts or is stopped."""

import pytest

from pyovn.lab import Network
from pyovn.schemas import sb

OUTSIDE = "172.16.0.1"


@pytest.fixture
def net():
    """node2 is the active gateway, and node3 the standby."""
    net = Network()
    for number in (1, 2, 3):
        net.node(f"node{number}", f"192.168.0.{number}", central=number == 1)
    net.overlay()
    net.switch("web", "10.0.1.0/24")
    net.vm("vm1", "web", host="node1")
    net.router("r1", "web", outside="172.16.0.10/24", gateway="node2")
    net.must(
        "node1", "ovn-nbctl lrp-set-gateway-chassis r1-outside node2 20 -- lrp-set-gateway-chassis r1-outside node3 10"
    )
    net.wait(8)
    return net


def holders_during(net, seconds):
    """The chassis that have the gateway port within this time, with None for none."""
    holders = set()
    for _ in range(round(seconds * 10)):
        net.wait(0.1)
        names = {row.uuid: row.name for row in net.rows(sb.Chassis)}
        holders |= {names.get(row.chassis) for row in net.rows(sb.PortBinding) if row.type == "chassisredirect"}
    return holders


@pytest.mark.parametrize("host", ["node2", "node3"])
@pytest.mark.parametrize("delay_s", [0.9, 4.0])
def test_port_stays_while_the_switch_has_not_reported_to_its_restarted_database(net, host, delay_s):
    gateway = net.nodes[host]
    session = gateway.agent.switch.channel.epoch
    gateway.databases.stop()
    net.wait(2)
    # Keep only the switch away from the database, which has lost `bfd_status` and `datapath_id`.
    (replica,) = gateway.vswitchd.process.replicas
    remotes = replica.reconnect.remotes
    replica.set_remotes(())
    gateway.databases.start()
    assert holders_during(net, delay_s) == {"node2"}
    assert not any(key.startswith("ovn-tunnels") for row in net.rows(sb.ChassisPrivate) for key in row.external_ids)
    replica.set_remotes(remotes)
    gateway.vswitchd.ring()
    assert holders_during(net, 4) == {"node2"}
    assert gateway.agent.switch.channel.epoch == session


def test_gateway_with_a_stopped_switch_leaves_the_port_to_its_successor_until_it_continues(net):
    net.nodes["node2"].vswitchd.freeze()
    net.wait(5)
    assert holders_during(net, 12) == {"node3"}
    net.nodes["node2"].vswitchd.freeze(frozen=False)
    net.wait(12)
    assert holders_during(net, 3) == {"node2"}
    assert net.sh("vm1", f"ping -c 1 {OUTSIDE}").status == 0
