"""Routers' MAC bindings and switches' FDB entries, as flows for `get_arp`, `lookup_arp`, `get_fdb` and the like."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.controller.addresses import ip_number
from pyovn.controller.binding.links import LINKS, peer_of, port_ref
from pyovn.controller.binding.local_datapaths import datapath_key, is_local
from pyovn.controller.lflow.names import PORTS_BY_KEY, is_switch
from pyovn.controller.physical.ports import LOCALNET, VIF, PortKeys, port_keys
from pyovn.controller.rule import Rule, cookie_of, put
from pyovn.controller.tables import FLAGS, INPORT, OUTPORT, LogicalFlag, OFTable
from pyovn.openflow.match import Asked, Match
from pyovn.packet.address import parse_mac
from pyovn.query import Engine, index, query, some
from pyovn.schemas import sb
from pyovn.schemas.nb_settings import RouterOptions, SwitchPortOptions

FOUND = put(FLAGS, LogicalFlag.LOOKUP_MAC, LogicalFlag.LOOKUP_MAC)
LEARNED, STATIC, OVERRIDING = 100, 50, 150
"""Priorities: learned bindings take precedence over static ones, unless `override_dynamic_mac` is set."""

ARP = 0x0806
IPV4 = 0x0800
IPV6 = 0x86DD
ICMPV6 = 58


class RouterLink(NamedTuple):
    """A switch port that is connected to a router."""

    port: int
    """The tunnel key of the logical switch port."""
    router: PortKeys
    """The router's port."""
    learns_requests: bool
    """Whether the router learns from ARP requests that are not meant for it."""


@query
def routers_of(db: Engine, switch: str) -> tuple[RouterLink, ...]:
    """The connections of a logical switch to routers."""
    return tuple(link for ref in LINKS(db, switch) if (link := _router_link(db, ref)))


@query
def _router_link(db: Engine, ref: str) -> RouterLink | None:
    row = db.get(sb.PortBinding, ref)
    peer = db.get(sb.PortBinding, peer_of(db, ref) or "")
    keys = port_keys(db, peer.uuid) if peer else None
    if peer is None or keys is None or is_switch(db, peer.datapath):
        return None
    datapath = db.get(sb.DatapathBinding, peer.datapath)
    if row and datapath:
        return RouterLink(row.tunnel_key, keys, RouterOptions.always_learn_from_arp_request(datapath.external_ids))
    return None


def neighbor_rules(keys: PortKeys, mac: int, address: tuple[int, int], priority: int, cookie: int) -> Iterator[Rule]:
    """The flows for `get_arp` and `lookup_arp`, or their IPv6 forms, for one neighbor.

    `address` is (IP version, number).
    """
    version, number = address
    if version == 4:
        next_hop = keys.match(OUTPORT, reg0=number)
        sender = keys.match(INPORT, reg0=number, eth_src=mac, eth_type=ARP)
    else:
        next_hop = keys.match(OUTPORT, xxreg1=number)
        sender = keys.match(INPORT, xxreg0=number, eth_src=mac, eth_type=IPV6, nw_proto=ICMPV6, icmpv6_code=0)
    yield Rule(OFTable.MAC_BINDING, priority, next_hop, (put("eth_dst", mac), FOUND), cookie)
    yield Rule(OFTable.MAC_LOOKUP, priority, sender, (FOUND,), cookie)


def _lookups(db: Engine, row: sb.MACBinding | sb.StaticMACBinding, priority: int) -> Iterator[Rule]:
    port = port_ref(db, row.logical_port)
    keys = port_keys(db, port) if port else None
    mac = parse_mac(row.mac)
    address = ip_number(row.ip)
    if keys is None or mac is None or address is None:
        return
    cookie = cookie_of(row.uuid)
    yield from neighbor_rules(keys, mac, address, priority, cookie)
    if isinstance(row, sb.MACBinding):
        # These flows only count packets. Their statistics show whether the neighbor is still in use.
        version, number = address
        if version == 4:
            matches = [
                keys.match(INPORT, eth_src=mac, eth_type=IPV4, ip_src=number),
                keys.match(INPORT, eth_src=mac, eth_type=ARP, arp_op=2, arp_spa=number),
            ]
        else:
            matches = [keys.match(INPORT, eth_src=mac, eth_type=IPV6, ipv6_src=number)]
        for match in matches:
            yield Rule(OFTable.MAC_CACHE_USE, 100, match, (), cookie)


def mac_binding_rules(db: Engine, ref: str) -> Iterator[Rule]:
    """The flows of a learned MAC binding."""
    row = db.get(sb.MACBinding, ref)
    if row:
        yield from _lookups(db, row, LEARNED)


def static_mac_binding_rules(db: Engine, ref: str) -> Iterator[Rule]:
    """The flows of a static MAC binding."""
    row = db.get(sb.StaticMACBinding, ref)
    if row:
        yield from _lookups(db, row, OVERRIDING if row.override_dynamic_mac else STATIC)


def _learning(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    row = db.get(sb.PortBinding, ref)
    if row and row.type == LOCALNET and SwitchPortOptions.localnet_learn_fdb(row.options):
        yield row.datapath, ref


LEARNING = index((some(sb.PortBinding, lambda row: row.type == LOCALNET), _learning))
"""The localnet ports on which MAC addresses are learned, by switch."""


def fdb_rules(db: Engine, ref: str) -> Iterator[Rule]:
    """The flows of an FDB entry."""
    row = db.get(sb.FDB, ref)
    if row is None:
        return
    datapath = next(iter(db.find(sb.DatapathBinding, "tunnel_key", row.dp_key)), None)
    mac = parse_mac(row.mac)
    if datapath is None or mac is None or not is_local(db, datapath):
        return

    key = datapath_key(db, datapath)
    cookie = cookie_of(ref)
    assert key is not None
    yield Rule(OFTable.GET_FDB, 100, Match.of({"metadata": key, "eth_dst": mac}), (put(OUTPORT, row.port_key),), cookie)
    known_source = Match.of({"metadata": key, "eth_src": mac, INPORT: row.port_key})
    hit = (put(FLAGS, LogicalFlag.LOOKUP_FDB, LogicalFlag.LOOKUP_FDB),)
    yield Rule(OFTable.LOOKUP_FDB, 100, known_source, hit, cookie)

    port_refs = [port_ref(db, name) for name in PORTS_BY_KEY(db, (datapath, row.port_key))]
    ports = [db.get(sb.PortBinding, port) for port in port_refs if port]
    if LEARNING(db, datapath) and any(port and port.type == VIF for port in ports):
        # Report a hit for a VM's frame that returns from the physical network, so that its address is not learned on
        # the localnet port.
        from_localnet: dict[str, Asked] = {
            "metadata": key,
            "eth_src": mac,
            FLAGS: (int(LogicalFlag.LOCALNET), int(LogicalFlag.LOCALNET)),
        }
        yield Rule(OFTable.LOOKUP_FDB, 100, Match.of(from_localnet), hit, cookie)
