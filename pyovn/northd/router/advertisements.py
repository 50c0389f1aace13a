"""IPv6 router advertisements (RFC 4861) and delegated prefixes (RFC 8415)."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.addresses import Network, link_local
from pyovn.northd.copp import controller_meter
from pyovn.northd.flow import NEXT, Flow
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import RA_RESULT
from pyovn.northd.router.own_addresses import INPUT, SEND_BACK
from pyovn.northd.settings import clamped, integer
from pyovn.northd.topology import RouterPort, router_port
from pyovn.query import Engine, index, query, some
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import RouterAdvertisements, RouterPortOptions
from pyovn.schemas.sb_settings import PortOptions

MODES = ("dhcpv6_stateful", "dhcpv6_stateless", "slaac")
"""The valid values of `address_mode`."""
MIN_MTU = 1280
"""The smallest MTU of IPv6 (RFC 8200 5)."""
MAX_INTERVAL_S = (4, 1800)
"""The allowed range, in seconds, of `max_interval` between advertisements (RFC 4861 6.2.1)."""
DEFAULT_INTERVAL_S = 600
MIN_INTERVAL_S = 3


@query
def settings(db: Engine, ref: str) -> dict[str, str]:
    """A port's `ipv6_ra_configs`; empty without a valid `address_mode`."""
    row = db.get(nb.LogicalRouterPort, ref)
    if row is None or row.peer or RouterAdvertisements.address_mode(row.ipv6_ra_configs) not in MODES:
        return {}
    return row.ipv6_ra_configs


def _prefixes(port: RouterPort) -> tuple[Network, ...]:
    return tuple(network for network in port.ipv6 if not network.address.startswith("fe80:"))


def answers(db: Engine, port: RouterPort) -> Iterator[Flow]:
    """Router solicitations are answered with the port's prefixes."""
    ra_configs = settings(db, port.uuid)
    prefixes = _prefixes(port)
    if not ra_configs or not prefixes or port.peer is None:
        return
    to_routers = f"inport == {port.json} && ip6.dst == ff02::2"
    meter = controller_meter(db, port.router, "nd-ra-opts")
    arguments = ", ".join(_ra_arguments(port, ra_configs, prefixes))
    advert = f"{RA_RESULT} = put_nd_ra_opts({arguments}); {NEXT}"
    yield Flow(Stage.LR_IN_ND_RA_OPTIONS, 50, f"{to_routers} && nd_rs", advert, hint=port.uuid, meter=meter)
    reply = f"eth.dst = eth.src; eth.src = {port.mac}; ip6.dst = ip6.src; ip6.src = {link_local(port.mac)}; {SEND_BACK}"
    yield Flow(Stage.LR_IN_ND_RA_RESPONSE, 50, f"{to_routers} && nd_ra && {RA_RESULT}", reply, hint=port.uuid)


def _ra_arguments(port: RouterPort, ra_configs: dict[str, str], prefixes: tuple[Network, ...]) -> Iterator[str]:
    yield f'addr_mode = "{ra_configs[RouterAdvertisements.address_mode]}"'
    yield f"slla = {port.mac}"
    mtu = integer(ra_configs, RouterAdvertisements.mtu, 0)
    if mtu >= MIN_MTU:
        yield f"mtu = {mtu}"
    preference = RouterAdvertisements.router_preference(ra_configs)
    if preference != "MEDIUM":
        yield f'router_preference = "{preference}"'
    if RouterAdvertisements.rdnss in ra_configs:
        yield f"rdnss = {ra_configs[RouterAdvertisements.rdnss]}"
    for name in (RouterAdvertisements.dnssl, RouterAdvertisements.route_info):
        if name in ra_configs:
            yield f'{name} = "{ra_configs[name]}"'
    yield from (f"prefix = {network.cidr}" for network in prefixes)


def binding_options(db: Engine, row: nb.LogicalRouterPort, port: RouterPort) -> dict[str, str]:
    """The Port_Binding options that say whether to request prefixes, and how to send periodic advertisements."""
    options: dict[str, str] = {}
    delegated = leased_prefixes(db, port)
    if delegated:
        options[PortOptions.ipv6_ra_pd_list] = delegated
    if row.peer or port.peer is None:
        return options

    if port.enabled and RouterPortOptions.prefix_delegation(port.options):
        options[PortOptions.ipv6_prefix_delegation] = "true"
    if port.enabled and RouterPortOptions.prefix(port.options):
        options[PortOptions.ipv6_prefix] = "true"
    ra_configs = settings(db, port.uuid)
    if RouterAdvertisements.send_periodic(ra_configs):
        options |= _periodic_options(ra_configs, row, port)
    return options


def _periodic_options(ra_configs: dict[str, str], row: nb.LogicalRouterPort, port: RouterPort) -> dict[str, str]:
    max_interval = clamped(integer(ra_configs, RouterAdvertisements.max_interval, DEFAULT_INTERVAL_S), *MAX_INTERVAL_S)
    default_min = max_interval // 3 if max_interval >= 9 else max_interval * 3 // 4
    requested = integer(ra_configs, RouterAdvertisements.min_interval, default_min)
    min_interval = max(min(requested, max_interval * 3 // 4), MIN_INTERVAL_S)

    mtu = integer(ra_configs, RouterAdvertisements.mtu, 0)
    preference = ra_configs.get(RouterAdvertisements.router_preference)
    source = next(network.address for network in port.ipv6 if network.address.startswith("fe80:"))
    values = {
        RouterAdvertisements.send_periodic: "true",
        RouterAdvertisements.address_mode: RouterAdvertisements.address_mode(ra_configs),
        RouterAdvertisements.max_interval: str(max_interval),
        RouterAdvertisements.min_interval: str(min_interval),
        "src_addr": source,
        "src_eth": port.mac,
        "prf": preference if preference in ("HIGH", "LOW") else "MEDIUM",
        "prefixes": " ".join([*(network.cidr for network in _prefixes(port)), *row.ipv6_prefix]),
    }
    if mtu >= MIN_MTU:
        values["mtu"] = str(mtu)
    for name in (RouterAdvertisements.rdnss, RouterAdvertisements.dnssl, RouterAdvertisements.route_info):
        if name in ra_configs:
            values[name] = ra_configs[name]
    return {f"ipv6_ra_{name}": str(value) for name, value in values.items()}


@query
def delegated_prefixes(db: Engine, name: str) -> str:
    """The prefixes delegated to a port, as its chassis reports them: `NUMBER:PREFIX…`."""
    bindings = (db.get(sb.PortBinding, ref) for ref in db.find(sb.PortBinding, "logical_port", name))
    return next((PortOptions.ipv6_ra_pd_list(row.options) for row in bindings if row is not None), "")


def _requests_prefixes(db: Engine, ref: str) -> Iterator[tuple[str, bool]]:
    port = router_port(db, ref)
    if port is not None:
        yield port.router, True


_REQUESTS_PREFIXES = index(
    (some(nb.LogicalRouterPort, lambda row: RouterPortOptions.prefix_delegation(row.options)), _requests_prefixes)
)
"""Non-empty for the UUID of a router that has a port with `prefix_delegation`."""


def leased_prefixes(db: Engine, port: RouterPort) -> str:
    """Like `delegated_prefixes`, but without the prefixes if the `prefix` or `prefix_delegation` option was removed.

    No chassis then renews the lease.
    """
    reported = delegated_prefixes(db, port.name)
    if not reported or (RouterPortOptions.prefix(port.options) and _REQUESTS_PREFIXES(db, port.router)):
        return reported
    number, colon, _ = reported.partition(":")
    return number + colon


def requests(db: Engine, port: RouterPort) -> Iterator[Flow]:
    """DHCPv6 prefix delegation replies go to `ovn-controller`."""
    if RouterPortOptions.prefix_delegation(port.options):
        for network in port.ipv6:
            match = f"ip6.dst == {network.address} && udp.src == 547 && udp.dst == 546"
            yield Flow(INPUT, 100, match, "reg0 = 0; handle_dhcpv6_reply;")
