"""Two logical switches on two hosts, joined by EVPN, so that each sees the other as a remote VTEP."""

from __future__ import annotations

import pytest

from pyovn.controller.evpn.neighbors import FLOOD, TABLES, Address, Family, Neighbor, Table
from pyovn.lab.network import Network
from pyovn.vswitch.commands.flows import dump_rules

VNI = 10


class Lab:
    """A logical switch with one VM on each of two hosts. Both switches have the same VNI."""

    def __init__(self) -> None:
        self.net = Network()
        for number in (1, 2):
            self.net.node(f"node{number}", f"192.168.0.{number}", central=number == 1)
        self.net.overlay()
        for number in (1, 2):
            names = {name: f"{name}-{VNI}" for name in ("bridge", "vxlan", "advertise")}
            config = [f"other_config:dynamic-routing-{name}-ifname={device}" for name, device in names.items()]
            self.nb(
                f"ls-add net{number} -- set Logical_Switch net{number} other_config:dynamic-routing-vni={VNI} "
                f"{' '.join(config)}"
            )
            self.nb(
                f"lsp-add net{number} p{number} -- lsp-set-addresses p{number} '02:00:00:00:00:0{number} "
                f"10.0.0.{number}'"
            )
            self.net.guest(
                f"node{number}", f"vm{number}", f"02:00:00:00:00:0{number}", f"10.0.0.{number}/24", port=f"p{number}"
            )
            settings = f"external_ids:ovn-evpn-vxlan-ports=4789 external_ids:ovn-evpn-local-ip=192.168.0.{number}"
            self.net.must(f"node{number}", f"ovs-vsctl set Open_vSwitch . {settings}")
        self.nb("--wait=hv sync")

    def nb(self, words: str) -> None:
        self.net.must("node1", f"ovn-nbctl {words}")

    def tell(self, number: int, mac: str, *, gone: bool = False) -> None:
        """Simulate a routing daemon on a host that adds, or with `gone` withdraws, an FDB entry for the other host."""
        neighbor = Neighbor(Family.FDB, f"vxlan-{VNI}", mac, f"192.168.0.{3 - number}")
        self.net.nodes[f"node{number}"].agent.know(Neighbor, repr(neighbor), None if gone else neighbor)
        self.nb("--wait=hv sync")

    def ping(self) -> bool:
        return self.net.sh("node1", "ip netns exec vm1 ping -c 3 10.0.0.2").status == 0

    def known(self) -> list[str]:
        """The actions of node1's OpenFlow flows that look up the other VM's MAC address."""
        flows = "".join(dump_rules(self.net.nodes["node1"].switch, ["br-int"], 0.0)).splitlines()
        return [
            flow.partition("actions=")[2]
            for flow in flows
            if "table_id=87," in flow and "dl_dst=02:00:00:00:00:02" in flow
        ]

    def tables(self, number: int) -> set[Table]:
        return set(self.net.nodes[f"node{number}"].agent.db.items(TABLES))


def test_packets_cross_the_evpn_fabric() -> None:
    lab = Lab()
    assert not lab.ping()
    for number in (1, 2):
        lab.tell(number, FLOOD)
    # Broadcasts reach the other VTEP, and the answer's source address is learned from the packet.
    assert lab.ping()
    assert lab.known() == ["load:0x80000001->NXM_NX_REG1[]"]
    # A MAC address that the routing daemon reports is reached without a broadcast.
    lab.tell(1, "02:00:00:00:00:02")
    assert lab.ping()
    for mac in (FLOOD, "02:00:00:00:00:02"):
        lab.tell(1, mac, gone=True)
    assert not lab.ping()
    assert lab.known() == []


@pytest.mark.long
def test_evpn_advertises_local_macs_and_ips_as_the_redistribute_option_specifies() -> None:
    lab = Lab()
    bare = {
        Table(Family.FDB, "vxlan-10", ()),
        Table(Family.FDB, "advertise-10", ()),
        Table(Family.IPV4, "bridge-10", ()),
        Table(Family.IPV6, "bridge-10", ()),
    }
    assert lab.tables(1) == bare
    lab.nb("set Logical_Switch net1 other_config:dynamic-routing-redistribute=fdb,ip")
    lab.nb("lsp-add net1 elsewhere -- lsp-set-addresses elsewhere '02:00:00:00:00:09 10.0.0.9'")
    lab.nb("--wait=hv sync")
    vm = "02:00:00:00:00:01"
    router = "02:00:00:00:01:00"
    assert lab.tables(1) - bare == {
        Table(Family.FDB, "advertise-10", (Address(vm),)),
        Table(Family.IPV4, "bridge-10", (Address(vm, "10.0.0.1"),)),
    }
    # A router's address is advertised only by its gateway chassis, so it is not advertised until the router port has a
    # gateway chassis.
    lab.nb(f"lr-add r -- lrp-add r r-net1 {router} 10.0.0.254/24 fd00::1/64 -- lsp-add-router-port net1 net1-r r-net1")
    lab.nb("--wait=hv sync")
    assert (Table(Family.FDB, "advertise-10", (Address(vm),))) in lab.tables(1)
    lab.nb("lrp-set-gateway-chassis r-net1 node1")
    lab.nb("--wait=hv sync")
    assert lab.tables(1) - bare == {
        Table(Family.FDB, "advertise-10", (Address(vm), Address(router))),
        Table(Family.IPV4, "bridge-10", (Address(vm, "10.0.0.1"), Address(router, "10.0.0.254"))),
        Table(Family.IPV6, "bridge-10", (Address(router, "fd00::1"),)),
    }
