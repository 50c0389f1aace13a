"""Per-chassis MAC addresses for distributed routers on physical networks (`ovn-chassis-mac-mappings`).

Without them, every host would send from the same router MAC address. The sending host replaces the source address with
its own, and the receiving host restores the router's address.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from pyovn.controller.binding.hot_standby import condition_of
from pyovn.controller.binding.links import is_peered, peer_of, port_ref
from pyovn.controller.binding.local_datapaths import leads_on
from pyovn.controller.binding.ports import is_here
from pyovn.controller.binding.standby_bits import Condition
from pyovn.controller.host.chassis import chassis_ref
from pyovn.controller.host.settings import setting
from pyovn.controller.physical.ports import (
    LOCALNET,
    PATCH,
    Plug,
    PortKeys,
    enter,
    localnet_of,
    plug_of,
    port_keys,
    untagged,
)
from pyovn.controller.rule import Rule, cookie_of, put
from pyovn.controller.tables import OUTPORT, OFTable
from pyovn.openflow.action import Conjunction, Output
from pyovn.openflow.match import Asked, Match
from pyovn.packet.address_list import IpAddress, parse_address_list, parse_mac_mappings
from pyovn.query import Engine, index, query, some
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import ChassisConfig, PortOptions
from pyovn.schemas.vswitch_settings import HostIds

log = logging.getLogger("physical")

CONJUNCTION = 100
"""The conjunction id for frames that come from another chassis' MAC address (dimension 1) and arrive on a physical
network with a router (dimension 2).
"""
ABOVE_SUBNETS = 310
"""A priority above those of the flows for subnets, which have 181 plus their prefix length."""
DESTINATIONS = {4: (0x0800, "ip_dst"), 6: (0x86DD, "ipv6_dst")}
"""The Ethernet type and the destination field of each IP version."""


class RouterPort(NamedTuple):
    """A router port that is attached to a logical switch with a localnet port.

    `is_gateway` is true if this host is the port's active gateway, and has no hot standby for it.
    """

    ref: str
    mac: int
    is_gateway: bool
    is_centralized: bool
    """Whether the port has a gateway chassis, so that other hosts rarely send from it."""
    subnets: tuple[IpAddress, ...]
    is_bridged: bool
    """Whether this host is the gateway, and other hosts redirect packets to it through the physical network."""
    gateway_if: tuple[Condition, ...]
    """With a hot standby, the one condition under which this host is the gateway."""


def _router_port(db: Engine, ref: str) -> Iterator[tuple[str, RouterPort]]:
    row = db.get(sb.PortBinding, ref)
    if row is None or not localnet_of(db, row.datapath):
        return
    peer = peer_of(db, ref)
    if peer is None:
        return
    router = db.get(sb.PortBinding, peer)
    addresses = parse_address_list(router.mac[0]) if router and router.mac else None
    is_linked = leads_on(db, ref) or leads_on(db, peer)
    if router is None or addresses is None or not is_linked:
        return
    if row.type != PATCH and not is_here(db, ref):
        return

    redirect = port_ref(db, f"cr-{router.logical_port}")
    condition = condition_of(db, redirect) if redirect else None
    is_gateway = redirect is not None and condition is None and is_here(db, redirect)
    is_centralized = redirect is not None or row.type != PATCH
    subnets = tuple(IpAddress(ip.version, ip.number & ip.mask, ip.length) for ip in addresses.ips)
    resident = db.get(sb.PortBinding, redirect) if redirect and is_gateway else None
    is_bridged = resident is not None and resident.options.get(PortOptions.redirect_type) == "bridged"
    gateway_if = (condition,) if condition else ()
    port = RouterPort(router.uuid, addresses.mac, is_gateway, is_centralized, subnets, is_bridged, gateway_if)
    yield row.datapath, port


ROUTER_PORTS = index((some(sb.PortBinding, is_peered), _router_port))
"""The router ports on this host, keyed by the logical switch that they are attached to. Only switches with a localnet
port here are listed.
"""


def _mappings(text: str) -> list[tuple[str, int]]:
    """The (physical network, address) pairs of `ovn-chassis-mac-mappings`; invalid parts are logged."""
    pairs, invalid = parse_mac_mappings(text)
    for part in invalid:
        log.warning(
            'Parsing of ovn-chassis-mac-mappings failed for: "%s", the correct format is "br-name1:MAC1".', part
        )
    return pairs


@query
def chassis_mac_on(db: Engine, network: str) -> int | None:
    """This host's MAC address on a physical network, if it has one."""
    return dict(_mappings(setting(db, HostIds.ovn_chassis_mac_mappings) or "")).get(network)


def hides_router_mac(db: Engine, ref: str, network: str) -> bool:
    """Whether the router behind a switch port sends from this host's own MAC address, even as an active gateway."""
    if chassis_mac_on(db, network) is None:
        return False
    return any(not router.is_gateway and not router.gateway_if for _, router in _router_port(db, ref))


def chassis_mac_rules(db: Engine, ref: str) -> Iterator[Rule]:
    """The flows of a localnet port that replace router MAC addresses on output, and restore them on input."""
    row = db.get(sb.PortBinding, ref)
    keys = port_keys(db, ref)
    plug = plug_of(db, ref)
    if row is None or row.type != LOCALNET or keys is None or plug is None:
        return

    chassis_mac = chassis_mac_on(db, PortOptions.network_name(row.options))
    routers = sorted(ROUTER_PORTS(db, row.datapath), key=lambda router: (router.is_centralized, router.mac, router.ref))
    if routers:
        yield from _input_rules(db, row, keys, plug, routers)
    if chassis_mac is None:
        return
    for router in routers:
        # Keep the source MAC address of a gateway, because the physical network must learn it.
        if not router.is_gateway:
            yield _output_rule(keys, plug, router, chassis_mac)
        for condition in router.gateway_if:
            match = condition.restrict(keys.match(OUTPORT, eth_src=router.mac))
            unchanged = (*plug.tagging, Output(plug.ofport), *plug.untagging)
            yield Rule(OFTable.LOGICAL_TO_PHYSICAL, 160, match, unchanged, keys.cookie)


def _senders(routers: Sequence[RouterPort]) -> Iterator[tuple[int, dict[str, Asked], RouterPort]]:
    """The (priority, match, router port) that choose the MAC address to restore in a frame from another chassis.

    A frame does not identify its router, so choose the first router port on the destination's subnet, or else the first
    of all. The exception is a frame that a router redirects to its own gateway: its destination is the router's MAC
    address.
    """
    yield 180, {}, routers[0]
    for router in routers:
        if router.is_bridged and len(routers) > 1:
            yield ABOVE_SUBNETS, {"eth_dst": router.mac}, router
    by_subnet = {subnet: router for router in reversed(routers) for subnet in router.subnets}
    if any(router is not routers[0] for router in by_subnet.values()):
        for subnet, router in by_subnet.items():
            eth_type, field = DESTINATIONS[subnet.version]
            yield 181 + subnet.length, {"eth_type": eth_type, field: (subnet.number, subnet.mask)}, router


def _input_rules(
    db: Engine, row: sb.PortBinding, keys: PortKeys, plug: Plug, routers: Sequence[RouterPort]
) -> Iterator[Rule]:
    wire, untag = untagged(plug)
    table = OFTable.PHYSICAL_TO_LOGICAL
    yield Rule(table, 180, Match.of(wire), (Conjunction(CONJUNCTION, 2, 2),), cookie_of(routers[0].ref))
    for priority, destination, router in _senders(routers):
        actions = (*untag, *enter(db, row, keys, plug, (put("eth_src", router.mac),)))
        match = Match.of({**wire, **destination, "conj_id": CONJUNCTION})
        yield Rule(table, priority, match, actions, cookie_of(router.ref))


def _output_rule(keys: PortKeys, plug: Plug, router: RouterPort, chassis_mac: int) -> Rule:
    match = keys.match(OUTPORT, eth_src=router.mac)
    actions = (
        put("eth_src", chassis_mac),
        *plug.tagging,
        Output(plug.ofport),
        put("eth_src", router.mac),
        *plug.untagging,
    )
    return Rule(OFTable.LOGICAL_TO_PHYSICAL, 150, match, actions, keys.cookie)


def other_chassis_rules(db: Engine, ref: str) -> Iterator[Rule]:
    """The conjunction clauses that match frames from another chassis' MAC addresses on physical networks."""
    row = db.get(sb.Chassis, ref)
    if row is None or ref == chassis_ref(db):
        return
    for _, mac in _mappings(ChassisConfig.ovn_chassis_mac_mappings(row.other_config)):
        part = (Conjunction(CONJUNCTION, 1, 2),)
        yield Rule(OFTable.PHYSICAL_TO_LOGICAL, 180, Match.of({"eth_src": mac}), part, cookie_of(ref))
