"""Load balancer addresses that cannot be read from the logical flows."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import lru_cache
from typing import NamedTuple

from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.network.addresses import PROTOCOLS, parse_address
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.logical.actions.learned import parse_endpoint
from pyovn.logical.templates import expand_templates
from pyovn.packet.address import parse_ipv4
from pyovn.packet.address_list import parse_host, split_port
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import LoadBalancerOptions


@lru_cache(maxsize=1 << 14)
def without_port(text: str) -> str:
    """The address of a load balancer's VIP or backend: `IP`, `IP:PORT` or `[IP]:PORT`. Empty if the text has none."""
    address, _ = split_port(text.strip())
    if parse_ipv4(address) is not None:
        return address
    return str(parse_host(address) or "")


def vips_of(network: ReadNetwork, balancer: nb.LoadBalancer) -> Iterator[tuple[str, str]]:
    """A load balancer's VIPs with their backends.

    A VIP with template variables is listed once for each chassis of its zone that has any, or else as written.
    """
    for vip, backends in balancer.vips.items():
        hosts = network.southbound.where(sb.ChassisTemplateVar) if "^" in vip + backends else []
        rows = [row for row in hosts if network.share_zone(balancer.uuid, row.uuid)]
        if not rows:
            yield vip, backends
        for row in rows:
            address, colon, port = vip.partition(":") if vip.startswith("^") else (vip, "", "")
            address, port, filled = (expand_templates(text, row.variables) for text in (address, port, backends))
            yield f"[{address}]:{port}" if colon and ":" in address else f"{address}{colon}{port}", filled


class HairpinSource(NamedTuple):
    """The `hairpin_snat_ip` for one service of a VIP. The protocol and the port are 0 if the VIP has no port."""

    protocol: int
    port: int
    address: int


@remembered
def balancers_of(network: ReadNetwork, datapath: str) -> set[str]:
    """The UUIDs of the load balancers that a switch or router has, directly or by a group."""
    northbound = network.northbound
    owner = network.datapath(datapath).northbound
    columns = "load_balancer load_balancer_group"
    rows: Sequence[nb.LogicalRouter | nb.LogicalSwitch]
    if network.datapath(datapath).is_router:
        rows = northbound.where(nb.LogicalRouter, "_uuid", owner, columns=columns)
    else:
        rows = northbound.where(nb.LogicalSwitch, "_uuid", owner, columns=columns)
    groups = northbound.among(nb.LoadBalancerGroup, "_uuid", [uuid for row in rows for uuid in row.load_balancer_group])
    return {uuid for row in (*rows, *groups) for uuid in row.load_balancer}


@remembered
def hairpin_sources(network: ReadNetwork, switch: str, ipv6: bool) -> dict[int, list[HairpinSource]]:
    """The `hairpin_snat_ip` settings for each VIP of a switch that has any."""
    attached = balancers_of(network, switch)
    sources_by_vip = dict[int, list[HairpinSource]]()
    for balancer in network.northbound.where(nb.LoadBalancer):
        if balancer.uuid not in attached:
            continue
        sources = filter(None, map(parse_address, LoadBalancerOptions.hairpin_snat_ip(balancer.options).split()))
        if source := next((each for each in sources if each.ipv6 == ipv6), None):
            protocol = PROTOCOLS[balancer.protocol or "tcp"]
            for text, _ in vips_of(network, balancer):
                if (vip := parse_endpoint(text.strip())) and vip.ipv6 == ipv6:
                    sources_by_vip.setdefault(vip.address, []).append(
                        HairpinSource(protocol if vip.port else 0, vip.port, source.ip)
                    )
    return sources_by_vip
