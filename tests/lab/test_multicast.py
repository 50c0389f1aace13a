"""IGMP snooping on two hosts: only a group's members receive its traffic, on whichever host they are."""

from __future__ import annotations

import pytest

from pyovn.lab.network import Network
from pyovn.packet import ethernet, igmp, ipv4, udp

IPV4 = ethernet.TYPE_IPV4.to_bytes(2)
GROUP = 0xEF010101
GROUP_MAC = 0x01005E010101


def three_machines() -> tuple[Network, list[str]]:
    """A logical switch with IGMP snooping and a querier, one VM on node1 and two on node2.

    Returns it with a list that logs each IGMP or data packet that a VM receives.
    """
    net = Network()
    net.node("node1", "192.168.0.1", central=True)
    net.node("node2", "192.168.0.2")
    net.overlay()
    net.must("node1", "ovn-nbctl ls-add net0")
    config = "other_config:mcast_snoop=true other_config:mcast_querier=true other_config:mcast_query_interval=30"
    source = (
        "other_config:mcast_eth_src=02:00:00:00:00:aa other_config:mcast_ip4_src=10.0.0.100 "
        "other_config:mcast_idle_timeout=60"
    )
    net.must("node1", f"ovn-nbctl set Logical_Switch net0 {config} {source}")
    for number, node in ((1, "node1"), (2, "node2"), (3, "node2")):
        mac = f"02:00:00:00:00:0{number}"
        net.must("node1", f"ovn-nbctl lsp-add net0 p{number} -- lsp-set-addresses p{number} '{mac} 10.0.0.{number}'")
        net.guest(node, f"vm{number}", mac, f"10.0.0.{number}/24", port=f"p{number}")
    net.must("node1", "ovn-nbctl --wait=hv sync")
    log: list[str] = []
    for host in net.nodes.values():
        # Log only IPv4, because the VMs also send IPv6 router solicitations.
        host.taps.append(
            lambda device, frame: (
                frame[12:14] == IPV4 and log.append(f"{device} {'asked' if frame[23] == 2 else 'data'}")
            )
        )
    return net, log


def say(net: Network, number: int, node: str, kind: int) -> None:
    """Inject an IGMP message of type `kind` for the group from a VM."""
    message = ipv4.build(ipv4.Ipv4(number, GROUP, igmp.PROTOCOL, igmp.build(igmp.Igmp(kind, 0, GROUP)), ttl=1))
    frame = ethernet.build(ethernet.Ethernet(GROUP_MAC, 0x020000000000 | number, ethernet.TYPE_IPV4, message))
    net.nodes[node].inject(f"vm{number}", frame)
    net.world.run(1)


def hearers(net: Network, log: list[str]) -> set[str]:
    """The VMs that receive a datagram which vm1 sends to the group."""
    log.clear()
    packet = ipv4.build(ipv4.Ipv4(1, GROUP, ipv4.UDP, udp.build(udp.Udp(5, 5, b"x"), 1, GROUP)))
    net.nodes["node1"].inject(
        "vm1", ethernet.build(ethernet.Ethernet(GROUP_MAC, 0x020000000001, ethernet.TYPE_IPV4, packet))
    )
    net.world.run(1)
    return {line.split()[0] for line in log if line.endswith("data")}


def groups(net: Network) -> set[str]:
    """The addresses of the groups in the IGMP_Group table."""
    return set(net.must("node1", "ovn-sbctl --bare --columns=address find IGMP_Group protocol!='\"\"'").split())


def test_only_group_members_receive_multicast() -> None:
    net, log = three_machines()
    assert hearers(net, log) == set()
    say(net, 2, "node2", igmp.REPORT_V2)
    assert groups(net) == {"239.1.1.1"}
    assert hearers(net, log) == {"vm2"}
    say(net, 3, "node2", igmp.REPORT_V2)
    assert hearers(net, log) == {"vm2", "vm3"}
    say(net, 2, "node2", igmp.LEAVE)
    assert hearers(net, log) == {"vm3"}
    # A member that does not answer queries expires.
    net.world.run(65)
    assert (groups(net), hearers(net, log)) == (set(), set())


def test_switch_sends_its_own_igmp_queries() -> None:
    net, log = three_machines()
    log.clear()
    net.world.run(61)
    assert {line: log.count(line) for line in set(log)} == {f"vm{number} asked": 2 for number in (1, 2, 3)}


@pytest.mark.parametrize(
    ("config", "options", "relays"),
    [
        ("mcast_snoop=true", "mcast_flood=true", False),
        ("mcast_flood_unregistered=true", "mcast_flood=true", False),
        ("mcast_snoop=false", "mcast_flood=true", False),
        ("mcast_snoop=true", "mcast_flood_reports=true", True),
        pytest.param(
            "mcast_snoop=true",
            "mcast_flood=true options:mcast_flood_reports=true",
            True,
            marks=pytest.mark.xfail(
                reason="Beside a relaying router, each of the two options sends a copy, as in OVN."
            ),
        ),
    ],
)
def test_physical_network_gets_one_copy_before_and_after_a_vm_joins(config: str, options: str, relays: bool) -> None:
    net, log = three_machines()
    net.lan("prov", ("node1", "ens9"), ("node2", "ens9"))
    for node in net.nodes:
        net.must(
            node,
            "ovs-vsctl add-br br-ex -- add-port br-ex ens9 -- set open . external_ids:ovn-bridge-mappings=prov:br-ex",
        )
    if relays:
        net.must("node1", "ovn-nbctl lr-add r -- set Logical_Router r options:mcast_relay=true")
        net.must(
            "node1",
            "ovn-nbctl lrp-add r r-net0 02:00:00:00:01:01 10.0.0.254/24 -- lsp-add-router-port net0 net0-r r-net0",
        )
    net.must(
        "node1", f"ovn-nbctl lsp-add-localnet-port net0 wire prov -- set Logical_Switch_Port wire options:{options}"
    )
    net.must("node1", f"ovn-nbctl --wait=hv set Logical_Switch net0 other_config:{config}")
    hearers(net, log)
    assert log.count("ens9 data") == 1
    say(net, 2, "node2", igmp.REPORT_V2)
    hearers(net, log)
    assert log.count("ens9 data") == log.count("vm2 data") == 1
