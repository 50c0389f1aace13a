"""A machine on the physical network that has a port of type `external` on a provider switch."""

import pytest

from pyovn.lab.lan import physical_mac
from pyovn.packet import ethernet, igmp, ipv4
from pyovn.packet.address import format_mac
from tests.lab.provider import listen, provider_network, settle

pytestmark = pytest.mark.long

METAL = physical_mac("out", "eth0")
GROUP = 0xEF010101


@pytest.fixture
def net():
    """The external port is bound to node1.

    Each host has a VM on the provider switch, which has a stateful ACL and IGMP snooping.
    """
    net = provider_network()
    for number in (1, 2):
        mac = f"02:00:00:00:03:0{number}"
        address = f"192.0.2.2{number}"
        net.must("node1", f"ovn-nbctl lsp-add up g{number} -- lsp-set-addresses g{number} '{mac} {address}'")
        net.guest(f"node{number}", f"guest{number}", mac, f"{address}/24", port=f"g{number}")
    for line in (
        "acl-add up to-lport 1000 ip4 allow-related",
        "set Logical_Switch up other_config:mcast_snoop=true other_config:mcast_querier=false "
        "-- set Logical_Switch_Port wire options:mcast_flood_reports=true",
        "ha-chassis-group-add g -- ha-chassis-group-add-chassis g node1 20",
        f"lsp-add up metal -- lsp-set-type metal external -- lsp-set-addresses metal '{format_mac(METAL)} 192.0.2.1'",
        "--id=@g get HA_Chassis_Group g -- set Logical_Switch_Port metal ha_chassis_group=@g",
    ):
        net.must("node1", f"ovn-nbctl {line}")
    settle(net)
    return net


@pytest.mark.essential(step=2)
@pytest.mark.parametrize("number", [1, 2])
def test_external_port_and_guest_can_connect_to_each_other_by_tcp(net, number):
    metal = net.machines["out"].devices.find("eth0")
    guest = net.nodes[f"node{number}"].devices.within(f"guest{number}")[0]
    for server in (metal, guest):
        server.serve_tcp(80, lambda request: request.upper() or None)
    assert metal.tcp_connect(f"192.0.2.2{number}", 80, b"in").received == b"IN"
    assert guest.tcp_connect("192.0.2.1", 80, b"out").received == b"OUT"


def test_igmp_report_is_not_sent_back_to_the_physical_network(net):
    report = ipv4.build(ipv4.Ipv4(0xC0000201, GROUP, igmp.PROTOCOL, igmp.build(igmp.Igmp(0x16, 0, GROUP)), ttl=1))
    frame = ethernet.build(ethernet.Ethernet(0x01005E010101, METAL, ethernet.TYPE_IPV4, report))
    copies = listen(net, "node2", "ens9", lambda seen: seen[:12] == frame[:12])
    net.nodes["node1"].inject("ens9", frame)
    net.world.run(0.05)
    assert "239.1.1.1" in net.must("node1", "ovn-sbctl list IGMP_Group")
    assert not copies
