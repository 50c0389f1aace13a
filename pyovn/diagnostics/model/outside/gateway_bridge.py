"""The gateway bridges of Kubernetes nodes, whose flows are in no database.

A node sends packets for pods through its management port. It sends those for services through the bridge to its gateway
router, from an address of the masquerade subnet. In the mode `local`, the node also receives the packets for its
NodePorts, and sends those of a service that keeps the client's address through its management port.
"""

from __future__ import annotations

from typing import NamedTuple

from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import End, gateways_of_one_host, ips_of
from pyovn.diagnostics.model.endpoints.translations import balanced, translating
from pyovn.diagnostics.model.network.addresses import PortAddress, address_of, parse_address, text_of
from pyovn.diagnostics.model.network.balancers import balancers_of, vips_of, without_port
from pyovn.diagnostics.model.network.outside_model import GatewayBridge
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.logical.actions.learned import parse_endpoint
from pyovn.schemas import nb

_NODE, _LOCAL_SERVICES, _NEXT_HOP = 2, 3, 4
"""The positions of three addresses in a masquerade subnet."""
_MANAGEMENT = "k8s-"
_UPLINK = "rtoe-GR_"


class BridgedNode(NamedTuple):
    """A `GatewayBridge` with its ports."""

    bridge: GatewayBridge
    management: LogicalPort
    router_port: LogicalPort
    localnet: LogicalPort

    def masquerade(self, position: int = _NODE) -> tuple[str, ...]:
        """An address of each masquerade subnet: with 169.254.0.0/17, the node's is 169.254.0.2."""
        subnets = map(address_of, self.bridge.masquerade_subnets)
        return tuple(text_of(subnet.ip + position, ipv6=subnet.ipv6) for subnet in subnets)


def node_of(network: ReadNetwork, name: str) -> BridgedNode | None:
    """The node whose management port, or whose gateway router's external port, has this name."""
    for bridge in network.outside.gateway_bridge:
        if name in (bridge.management_port, bridge.router_port):
            return _with_ports(network, bridge)
    if not name.startswith((_MANAGEMENT, _UPLINK)):
        return None
    return _default(network, name.removeprefix(_MANAGEMENT).removeprefix(_UPLINK))


def _with_ports(network: ReadNetwork, bridge: GatewayBridge) -> BridgedNode | None:
    management = network.port(bridge.management_port)
    port = network.port(bridge.router_port)
    side = network.peer(port) if port else None
    if not management or not port or not side or not network.localnets(side.datapath):
        return None
    return BridgedNode(bridge, management, port, network.localnets(side.datapath)[0])


@remembered
def _default(network: ReadNetwork, name: str) -> BridgedNode | None:
    """The node with this name, as far as the routes that ovn-kubernetes writes show its bridge."""
    management = network.port(_MANAGEMENT + name)
    northbound = network.northbound
    masquerade = []
    for route in northbound.where(nb.LogicalRouterStaticRoute, "output_port", _UPLINK + name):
        prefix = parse_address(route.ip_prefix)
        hop = parse_address(route.nexthop)
        if prefix and hop and hop.ip == prefix.ip + _NEXT_HOP:
            masquerade.append(prefix.with_length)
    if management is None or not masquerade:
        return None
    routes_to_node = northbound.among(nb.LogicalRouterStaticRoute, "nexthop", ips_of(management))
    is_local = any(route.policy == "src-ip" for route in routes_to_node)
    bridge = GatewayBridge(
        _UPLINK + name, management.name, tuple(sorted(masquerade)), "local" if is_local else "shared"
    )
    return _with_ports(network, bridge)


@remembered
def masquerade_addresses(network: ReadNetwork, switch: str) -> set[str]:
    """The addresses from which nodes send to the gateway routers on a logical switch."""
    nodes = filter(None, (node_of(network, port.name) for port, _ in network.routers(switch)))
    return {address for node in nodes for address in node.masquerade()}


@remembered
def addresses_of_other_nodes(network: ReadNetwork, node: BridgedNode) -> list[PortAddress]:
    """The addresses on which the other nodes have NodePorts. A node forwards the packets for them outside OVN."""
    gateways = (port for vip in balanced(network) for port in gateways_of_one_host(network, vip)[:1])
    others = {
        port.name: port for port in gateways if port.name != node.router_port.name and node_of(network, port.name)
    }
    return [address_of(address) for port in others.values() for address in ips_of(port)]


def bridged_sender(network: ReadNetwork, sender: End, goal: End) -> End | None:
    """A node as the sender on its gateway bridge, if the goal is one of the services of its gateway router."""
    node = node_of(network, sender.key) if sender.port else None
    if node and goal.addresses and node.router_port.datapath in translating(network, goal.addresses[0]):
        return End(sender.key, sender.name, None, node.masquerade())
    return None


@remembered
def local_services(network: ReadNetwork, node: BridgedNode) -> int:
    """The bit set of the NodePorts whose packets a node sends through its management port."""
    if node.bridge.mode != "local":
        return 0
    addresses = node.masquerade(_LOCAL_SERVICES)
    ports = 0
    balancers = sorted(balancers_of(network, node.management.datapath))
    for row in network.northbound.among(nb.LoadBalancer, "_uuid", balancers):
        for vip, _ in vips_of(network, row):
            if without_port(vip) in addresses and (endpoint := parse_endpoint(vip)):
                ports |= 1 << endpoint.port
    return ports


def as_ovn_sees(network: ReadNetwork, sender: End, goal: End, port: int) -> tuple[End, End]:
    """The two ends of a connection to an L4 port, after any gateway bridge has translated it."""
    if sender.port is not None or not goal.addresses or goal.addresses[0] not in balanced(network):
        return bridged_sender(network, sender, goal) or sender, goal
    for gateway in gateways_of_one_host(network, goal.addresses[0]):
        node = node_of(network, gateway.name)
        if node and local_services(network, node) >> port & 1:
            addresses = tuple(each for each in node.masquerade(_LOCAL_SERVICES) if goal.family(ipv6=":" in each))
            return sender._replace(port=node.management), goal._replace(addresses=addresses)
    return sender, goal
