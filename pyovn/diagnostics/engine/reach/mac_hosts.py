"""Finds the host to which a physical network delivers the frames for a MAC address."""

from __future__ import annotations

from pyovn.diagnostics.engine.reach.origins import Tabulated
from pyovn.diagnostics.engine.reach.packets import PacketSet
from pyovn.diagnostics.engine.reach.space import members, spread
from pyovn.diagnostics.engine.reach.values import INPORT, Bits, bits_of, dimension_of, is_chosen, number_at
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.translations import distributed_addresses
from pyovn.diagnostics.model.network.addresses import macs_in
from pyovn.diagnostics.model.network.links import has_gateway
from pyovn.diagnostics.model.network.view import ANY_HOST, ReadNetwork
from pyovn.packet import slot
from pyovn.packet.address_list import parse_mac_mappings
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import RouterPortOptions
from pyovn.schemas.sb_settings import ChassisConfig, PortOptions


def receiving_host(network: ReadNetwork, packets: PacketSet) -> Bits:
    """`host_of_mac` for the destination of packets on a switch."""
    mac = packets.fields[slot.ETH_DST]
    switch = packets.datapath.uuid
    if isinstance(mac, int):
        return host_of_mac(network, switch, mac)
    dimension = dimension_of(mac)
    if dimension is None or is_chosen(mac):
        return ANY_HOST
    elements = members(spread(packets.boxes, dimension))
    # Each sender or receiver has its own MAC address, and so its own host.
    hosts = {element: host_of_mac(network, switch, number_at(mac, element)) for element in elements}
    return bits_of(Tabulated(dimension, 32, hosts))


def host_of_mac(network: ReadNetwork, switch: str, mac: int) -> int:
    """The host that has a MAC address of a switch; `ANY_HOST` if no single host is known to have it."""
    return _hosts_by_mac(network, switch).get(mac, ANY_HOST)


@remembered
def _hosts_by_mac(network: ReadNetwork, switch: str) -> dict[int, int]:
    """The hosts of a switch's distributed floating IPs, VMs and router ports. Of equal addresses, the last wins."""
    routers = network.routers(switch)
    hosts = {}
    for port, _ in routers:
        if has_gateway(port):
            for floating in distributed_addresses(network, port.datapath):
                if vm := network.port(floating.port):
                    hosts[floating.outer.mac] = network.host_of(vm)
    for port in network.ports(switch, ""):
        for mac in macs_in(port.addresses):
            hosts[mac] = network.host_of(port)
    for port, address in routers:
        hosts[address.mac] = host_of_router_port(network, port)
    return hosts


@remembered
def host_of_router_port(network: ReadNetwork, port: LogicalPort) -> int:
    """The only host that accepts a physical network's frames for a router port; `ANY_HOST` if the port is
    distributed.
    """
    if gateway := network.port(PortOptions.chassis_redirect_port(port.options)):
        return network.host_of(gateway)
    rows = network.northbound.where(nb.LogicalRouterPort, "name", port.name, columns="options")
    is_centralized = any(RouterPortOptions.reside_on_redirect_chassis(row.options) for row in rows)
    gateways = network.ports(port.datapath, "chassisredirect") if is_centralized else []
    return network.host_of(gateways[0] if len(gateways) == 1 else port)


def is_flooded(network: ReadNetwork, packets: PacketSet) -> bool:
    """Whether packets have entered by a localnet port, and are for a router port with `reside-on-redirect-chassis`
    whose host sends from its own MAC address. The physical network never learns the router port's address, so all hosts
    receive the frames for it.
    """
    localnet = network.localnet_at(packets.fields[INPORT])
    if localnet is None:
        return False
    for port, address in network.routers(localnet.datapath):
        if address.mac == packets.fields[slot.ETH_DST] and not has_gateway(port):
            chassis = network.chassis(host_of_router_port(network, port))
            if chassis and has_own_mac(chassis, PortOptions.network_name(localnet.options)):
                return True
    return False


def has_own_mac(chassis: sb.Chassis, physical_network: str) -> bool:
    """Whether a host's `ovn-chassis-mac-mappings` has a MAC address for a physical network."""
    pairs, _ = parse_mac_mappings(ChassisConfig.ovn_chassis_mac_mappings(chassis.other_config))
    return physical_network in dict(pairs)
