"""A container's MTU and routes, and the result of ADD (CNI specification, section 5)."""

from __future__ import annotations

from pyovn.cli.containers.errors import INVALID_CONFIG, CniError
from pyovn.cli.containers.host import ETHERNET_MTU, EVERYWHERE, MIN_IPV6_MTU, Route
from pyovn.cli.containers.request import merged_dns
from pyovn.packet.address_objects import as_address

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from pyovn.cli.containers.bridge import Chassis
    from pyovn.cli.containers.database import Json
    from pyovn.cli.containers.host import Namespace
    from pyovn.cli.containers.northbound import Lease, Switch
    from pyovn.cli.containers.request import Request

GENEVE, VXLAN = 58, 50
"""The overhead in bytes of a tunnel over IPv4, including the inner Ethernet header and OVN's Geneve option."""
MORE_FOR_IPV6 = 20
ESP = 46
"""The overhead in bytes of IPsec in transport mode with AES-GCM and UDP encapsulation."""


def tunnel_mtu(host: Namespace, chassis: Chassis, switch: Switch) -> int:
    """The largest MTU that fits into all of the host's tunnels. If a tunnel address is a loopback address or on no
    device, the underlay is assumed to have an MTU of 1500.
    """
    headers = (VXLAN if chassis.encap_types == ("vxlan",) else GENEVE) + (ESP if switch.has_ipsec else 0)
    try:
        addresses = [address for address in map(as_address, chassis.encap_ips) if not address.is_loopback]
    except ValueError as error:
        raise CniError(INVALID_CONFIG, f"external_ids:ovn-encap-ip of this host: {error}") from None
    mtus = (
        (host.mtu_at(str(each)) or ETHERNET_MTU) - (MORE_FOR_IPV6 if each.version == 6 else 0) for each in addresses
    )
    return min(mtus, default=ETHERNET_MTU) - headers


def mtu_for(host: Namespace, chassis: Chassis, switch: Switch, wanted: int | None) -> int:
    """The configured MTU, by default that of the tunnels. Raises `CniError` if it is too small for the logical switch's
    IPv6.
    """
    mtu = wanted or tunnel_mtu(host, chassis, switch)
    if mtu < MIN_IPV6_MTU and any(subnet.version == 6 for subnet in switch.subnets):
        source = '"mtu"' if wanted else "the MTU of this host's tunnels"
        raise CniError(
            INVALID_CONFIG,
            f"{source} is {mtu}, but logical switch {switch.name} has IPv6, which needs at least {MIN_IPV6_MTU}",
        )
    return mtu


def routes_for(switch: Switch, wanted: Sequence[Route] | None) -> list[Route]:
    """The configured routes. A route without a gateway gets the logical switch's router. Raises `CniError` if there is
    none, or if a gateway is not on the logical switch.
    """
    routes = [
        Route(each.destination, each.gateway or switch.gateways.get(6 if ":" in each.destination else 4, ""))
        for each in wanted or ()
    ]
    for route in routes:
        if not route.gateway:
            raise CniError(
                INVALID_CONFIG,
                f'the route to {route.destination} needs "gw": logical switch {switch.name} has no such router',
            )
        gateway = as_address(route.gateway)
        if not any(
            gateway in subnet or (gateway.version == subnet.version == 6 and gateway.is_link_local)
            for subnet in switch.subnets
        ):
            raise CniError(INVALID_CONFIG, f"the gateway {gateway} is not in a subnet of logical switch {switch.name}")
    return routes


def default_routes(gateways: Mapping[int, str]) -> list[Route]:
    """A default route through each gateway; `gateways` is keyed by IP version."""
    return [Route(EVERYWHERE[version], gateway) for version, gateway in gateways.items()]


def result_of(
    request: Request, interfaces: Sequence[Json], gateways: Mapping[int, str], lease: Lease, routes: Sequence[Route]
) -> Json:
    """The previous result, extended by this attachment. The container's interface is the last of `interfaces`."""
    previous = request.previous
    version = request.version
    if version < "1.1.0":
        interfaces = [{key: value for key, value in each.items() if key != "mtu"} for each in interfaces]
    ips = []
    for address in lease.addresses:
        entry = {"address": str(address), "interface": len(previous["interfaces"]) + len(interfaces) - 1}
        if address.version in gateways:
            entry["gateway"] = gateways[address.version]
        ips.append(entry | ({"version": str(address.version)} if version < "1.0.0" else {}))
    return {
        **previous,
        "cniVersion": version,
        "interfaces": [*previous["interfaces"], *interfaces],
        "ips": [*previous["ips"], *ips],
        "routes": [*previous["routes"], *({"dst": route.destination, "gw": route.gateway} for route in routes)],
        "dns": merged_dns(request.wishes.dns, previous["dns"]),
    }
