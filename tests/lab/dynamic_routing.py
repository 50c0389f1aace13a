"""A lab whose router has dynamic routing."""

from __future__ import annotations

from pyovn.controller.routing import TABLES, KernelRoute, KernelTable
from pyovn.lab.network import Network

SETTING = """
ls-add public -- ls-add phys -- ls-add p1 -- ls-add p2
lr-add internet -- set Logical_Router internet options:dynamic-routing=true options:dynamic-routing-vrf-id=1337
lrp-add internet internet-public 00:00:02:01:02:03 192.0.2.1/24 -- lsp-add-router-port public public-internet internet-public
set Logical_Router_Port internet-public options:dynamic-routing-redistribute="connected,static"
lrp-add internet internet-phys 00:00:ff:00:00:01 192.168.10.1/24 -- lsp-add-router-port phys phys-internet internet-phys
set Logical_Router_Port internet-phys options:dynamic-routing-maintain-vrf=true -- lrp-set-gateway-chassis internet-phys node1
lr-add pr1 -- lrp-add pr1 pr1-public 00:00:02:01:02:04 192.0.2.2/24 -- lsp-add-router-port public public-pr1 pr1-public
lrp-set-gateway-chassis pr1-public node1 -- lrp-add pr1 pr1-p1 00:00:03:00:00:01 10.0.0.1/24 -- lsp-add-router-port p1 p1-pr1 pr1-p1
lr-nat-add pr1 dnat_and_snat 192.0.2.10 10.0.0.2 -- lr-route-add internet 198.51.100.0/24 192.0.2.3
lsp-add public vif3 -- lsp-set-addresses vif3 "00:00:ff:ff:ff:03 192.0.2.20" -- lsp-add-localnet-port phys phys1 phynet
"""  # noqa: E501


class Lab:
    """A distributed router with dynamic routing on node1, and a second host."""

    def __init__(self) -> None:
        self.net = Network()
        for number in (1, 2):
            self.net.node(f"node{number}", f"192.168.0.{number}", central=number == 1)
        self.net.overlay()
        for line in SETTING.strip().splitlines():
            self.nb(line)
        self.net.must(
            "node1", "ovs-vsctl add-port br-int vif3 -- set interface vif3 type=internal external_ids:iface-id=vif3"
        )
        self.nb("--wait=hv sync")
        self.agent = self.net.nodes["node1"].agent

    def nb(self, words: str) -> None:
        self.net.must("node1", f"ovn-nbctl {words}")

    def announced(self) -> dict[str, int]:
        """The prefixes and metrics that node1's ovn-controller wants in its only kernel routing table."""
        (table,) = self.agent.db.items(TABLES)
        assert table.number == 1337 and not any(route.next_hop for route in table.routes)
        return {route.prefix.removesuffix("/32"): route.metric for route in table.routes}

    def learned(self, *heard: KernelRoute) -> list[str]:
        """The Learned_Route rows after ovn-controller has seen these routes in the kernel."""
        self.agent.know(KernelTable, "1337", KernelTable(heard))
        self.nb("--wait=hv sync")
        return self.net.must("node1", "ovn-sbctl --bare --columns=ip_prefix,nexthop list learned_route").split()
