"""Forced SNAT (`dnat_force_snat_ip`, `lb_force_snat_ip`): sources are translated so that replies come back to this
gateway router.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.addresses import Network, parse_network
from pyovn.northd.flow import Flow
from pyovn.northd.pipeline import Stage
from pyovn.northd.router.connected import MAX_NETWORK_ID
from pyovn.northd.topology import Router, RouterPort, gateway_chassis, router
from pyovn.query import Engine, query
from pyovn.schemas.nb_settings import RouterOptions

UNSNAT = Stage.LR_IN_UNSNAT
SNAT = Stage.LR_OUT_SNAT
REASONS = ("dnat", "lb")
"""The reasons for forced SNAT: the destination was translated by a NAT rule, or by a load balancer."""


@query
def named_addresses(db: Engine, ref: str, reason: str) -> tuple[Network, ...]:
    """The addresses in a router's `dnat_force_snat_ip` or `lb_force_snat_ip`, as `reason` selects."""
    config = router(db, ref)
    text = config.options.get(f"{reason}_force_snat_ip", "") if config else ""
    return tuple(network for word in text.split() if (network := parse_network(word)) is not None)


def forced_addresses(db: Engine, ref: str, reason: str) -> tuple[Network, ...]:
    """The forced SNAT addresses of a gateway router; other routers ignore the option."""
    return named_addresses(db, ref, reason) if gateway_chassis(db, ref) else ()


@query
def uses_port_addresses(db: Engine, ref: str) -> bool:
    """Whether `lb_force_snat_ip=router_ip` is set, which selects the address of the egress port."""
    config = router(db, ref)
    if config is None or config.options.get(RouterOptions.lb_force_snat_ip) != "router_ip":
        return False
    return gateway_chassis(db, ref) is not None


def force_snat_flows(db: Engine, router: Router) -> Iterator[Flow]:
    """Flows that SNAT to the addresses in `dnat_force_snat_ip` and `lb_force_snat_ip`."""
    for reason in REASONS:
        for network in forced_addresses(db, router.uuid, reason):
            ip = "ip6" if network.is_ipv6 else "ip4"
            # Undo SNAT for replies to the forced SNAT address.
            yield Flow(UNSNAT, 110, f"{ip} && {ip}.dst == {network.address}", "ct_snat;")
            yield Flow(SNAT, 100, f"flags.force_snat_for_{reason} == 1 && {ip}", f"ct_snat({network.address});")


def router_ip_flows(db: Engine, port: RouterPort) -> Iterator[Flow]:
    """For `lb_force_snat_ip=router_ip`: flows that SNAT to the port's address in the next hop's network."""
    if not uses_port_addresses(db, port.router) or (port.peer is None and port.peer_router_port is None):
        return
    for ip, networks in (("ip4", port.ipv4), ("ip6", port.given_ipv6)):
        outbound = f"{ip} && outport == {port.json}"
        for network in networks:
            yield Flow(UNSNAT, 110, f"inport == {port.json} && {ip}.dst == {network.address}", "ct_snat;")
        for number, network in enumerate(networks[: MAX_NETWORK_ID + 1]):
            match = f"flags.force_snat_for_lb == 1 && flags.network_id == {number} && {outbound}"
            yield Flow(SNAT, 110, match, f"ct_snat({network.address});")
        if networks:
            yield Flow(SNAT, 105, f"flags.force_snat_for_lb == 1 && {outbound}", f"ct_snat({networks[0].address});")
