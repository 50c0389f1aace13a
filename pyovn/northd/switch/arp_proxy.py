"""ARP and ND proxy (`arp_proxy`): a switch port that connects to a router answers for the listed networks, with the
option's MAC address or the router's.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.core.caches import clearable_cache
from pyovn.northd.addresses import Addresses, parse_addresses
from pyovn.northd.copp import controller_meter
from pyovn.northd.flow import NEXT, Flow
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import SKIP_ARP_REPLY
from pyovn.northd.router.gateway import arp_responder_port, resident
from pyovn.northd.router.own_addresses import SEND_BACK, arp_reply
from pyovn.northd.topology import RouterPort, SwitchPort, gateway_chassis, ports_of_type, router_port, switch_port
from pyovn.query import Engine, index, query, some
from pyovn.schemas.nb import LogicalSwitchPort
from pyovn.schemas.nb_settings import SwitchPortOptions

NO_MAC = "00:00:00:00:00:00"


@clearable_cache(4096)
def parse_proxy(text: str) -> Addresses | None:
    """Parse `[MAC] IP[/LEN]…`; None if the text is invalid. A missing MAC address is returned as all zeros."""
    if (with_mac := parse_addresses(text)) is not None:
        return with_mac
    addresses = parse_addresses(f"{NO_MAC} {text}")
    return addresses if addresses and (addresses.ipv4 or addresses.ipv6) else None


def proxy_addresses(port: SwitchPort) -> Addresses | None:
    """The parsed `arp_proxy` option of a port that connects to a router; None if it is missing or invalid."""
    if not port.peer or SwitchPortOptions.arp_proxy not in port.options:
        return None
    return parse_proxy(port.options[SwitchPortOptions.arp_proxy])


def own_mac(port: SwitchPort) -> str | None:
    """The MAC address in a port's `arp_proxy`; None if the option names none."""
    addresses = proxy_addresses(port)
    return addresses.mac if addresses and addresses.mac != NO_MAC else None


def router_macs(db: Engine, peer: RouterPort) -> str:
    """The MAC addresses that a router port accepts, for a match: its own and that of its peer's `arp_proxy`."""
    port = switch_port(db, peer.peer) if peer.peer else None
    proxy = own_mac(port) if port else None
    return f"{{ {proxy}, {peer.mac} }}" if proxy else peer.mac


def _by_switch(db: Engine, ref: str) -> Iterator[tuple[str, bool]]:
    port = switch_port(db, ref)
    if port is not None and proxy_addresses(port) is not None:
        yield port.switch, True


_BY_SWITCH = index((some(LogicalSwitchPort, lambda row: SwitchPortOptions.arp_proxy in row.options), _by_switch))


@query
def has_proxy(db: Engine, switch: str) -> bool:
    """Whether a port of a switch has `arp_proxy`."""
    return bool(_BY_SWITCH(db, switch))


def _gateway(db: Engine, port: SwitchPort, peer: RouterPort) -> str | None:
    """The port whose chassis alone may answer requests from a physical network, if there are both."""
    if gateway_chassis(db, peer.router) and ports_of_type(db, port.switch, "localnet"):
        return port.name
    return arp_responder_port(db, peer)


def replies(db: Engine, port: SwitchPort) -> Iterator[Flow]:
    """Answers ARP and ND requests for the `arp_proxy` networks, unless they come from a router."""
    proxy = proxy_addresses(port)
    peer = router_port(db, port.peer) if port.peer else None
    if proxy is None or peer is None:
        return

    mac = own_mac(port) or peer.mac
    not_from_router = f"{SKIP_ARP_REPLY} == 0 &&"
    gateway = _gateway(db, port, peer)
    flows = []
    if proxy.ipv4:
        networks = ",".join(f"{network.address}/{network.prefix}" for network in proxy.ipv4)
        match = f"{not_from_router} arp.op == 1 && arp.tpa == {{{networks}}}"
        flows.append(Flow(Stage.LS_IN_ARP_RSP, 30, match, arp_reply(mac), hint=port.uuid))
    if proxy.ipv6:
        targets = ", ".join(f"{network.address}/{network.prefix}" for network in proxy.ipv6)
        groups = ", ".join(
            f"{network.address}/{network.prefix}, {network.solicited_node}/{network.prefix}" for network in proxy.ipv6
        )
        match = f"{not_from_router} nd_ns && ip6.dst == {{ {groups} }} && nd.target == {{ {targets} }}"
        advert = f"eth.src = {mac}; ip6.src = nd.target; nd.target = nd.target; nd.tll = {mac}; {SEND_BACK}"
        meter = controller_meter(db, port.switch, "nd-na")
        flows.append(Flow(Stage.LS_IN_ARP_RSP, 30, match, f"nd_na_router {{ {advert} }};", hint=port.uuid, meter=meter))

    for flow in flows:
        yield flow
        if gateway:
            # Every chassis receives a request from a physical network. If all answered, the physical switches would
            # learn the MAC address on any of them.
            match = f"{flow.match} && flags.localnet == 1 && !{resident(gateway)}"
            yield Flow(Stage.LS_IN_ARP_RSP, 31, match, NEXT, hint=port.uuid)
