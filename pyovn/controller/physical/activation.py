"""Live migration: on the destination host, a port is blocked until its VM runs there.

`activation-strategy` (ovn-nb(5), Logical_Switch_Port) lists the packets that signal this, which hypervisors send when
the VM starts: RARP, gratuitous ARP, or unsolicited neighbor advertisements.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator

from pyovn.controller.binding.additional import is_shared
from pyovn.controller.binding.ports import is_activated, is_here, is_main
from pyovn.controller.host.chassis import chassis_ref
from pyovn.controller.physical.ports import VIF, Plug, PortKeys, enter, plug_of, port_keys
from pyovn.controller.rule import Rule
from pyovn.controller.tables import OUTPORT, OFTable
from pyovn.logical.actions.userdata import Opcode
from pyovn.logical.hosts import listed
from pyovn.openflow.action import Controller
from pyovn.openflow.match import Asked, Match
from pyovn.packet.address import link_local
from pyovn.packet.address_list import AddressList, parse_address_lists
from pyovn.query import Engine, query, some
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import PortOptions

log = logging.getLogger("physical")

STRATEGIES = ("rarp", "garp", "na")
ARP = 0x0806
RARP = 0x8035
IPV6 = 0x86DD
ICMPV6 = 58
NEIGHBOR_ADVERTISEMENT = 136
TO_CONTROLLER = Controller(userdata=Opcode.ACTIVATION_STRATEGY.to_bytes(4, "big") + bytes(4))


def strategies(row: sb.PortBinding) -> tuple[str, ...]:
    """The valid entries of the port's `activation-strategy`. Invalid entries are logged."""
    requested = listed(row.options.get(PortOptions.activation_strategy))
    for unknown in set(requested) - set(STRATEGIES):
        log.warning("Unknown activation strategy defined for port %s: %s", row.logical_port, unknown)
    return tuple(strategy for strategy in STRATEGIES if strategy in requested)


@query
def awaits_activation(db: Engine, ref: str) -> bool:
    """Whether this host is an additional chassis of the port, and the migrating VM has not activated it yet."""
    row = db.get(sb.PortBinding, ref)
    chassis = chassis_ref(db)
    if row is None or chassis is None or row.type != VIF or not is_here(db, ref) or is_main(db, ref):
        return False
    return not is_activated(db, row, chassis)


def activation_rules(db: Engine, ref: str) -> Iterator[Rule]:
    """The flows that block the port, and those that detect activation."""
    row = db.get(sb.PortBinding, ref)
    keys = port_keys(db, ref)
    plug = plug_of(db, ref)
    if row is None or keys is None or plug is None or plug.nested or not awaits_activation(db, ref):
        return
    triggers = list(_activation_matches(row))
    if not triggers:
        return
    for trigger in triggers:
        match = Match.of({"in_port": plug.ofport, **trigger})
        yield Rule(OFTable.PHYSICAL_TO_LOGICAL, 1010, match, enter(db, row, keys, plug, (TO_CONTROLLER,)), keys.cookie)
    yield from _blocking_rules(keys, plug)


def _blocking_rules(keys: PortKeys, plug: Plug) -> Iterator[Rule]:
    yield Rule(OFTable.PHYSICAL_TO_LOGICAL, 1000, Match.of({"in_port": plug.ofport}), (), keys.cookie)
    yield Rule(OFTable.LOGICAL_TO_PHYSICAL, 1000, keys.match(OUTPORT), (), keys.cookie)


def _activation_matches(row: sb.PortBinding) -> Iterator[dict[str, Asked]]:
    """The matches of packets that activate the port."""
    requested = strategies(row)
    if "rarp" in requested:
        yield {"eth_type": RARP}
    for entry in parse_address_lists(row.mac):
        if "garp" in requested:
            for ip in (address.number for address in entry.ips if address.version == 4):
                yield {"eth_type": ARP, "eth_src": entry.mac, "arp_sha": entry.mac, "arp_spa": ip, "arp_tpa": ip}
        if "na" in requested and entry.first(6):
            yield from _advertisements(entry)


def _advertisements(entry: AddressList) -> Iterator[dict[str, Asked]]:
    addresses = [address.number for address in entry.ips if address.version == 6]
    for ip in dict.fromkeys([link_local(entry.mac), *addresses]):
        yield {
            "eth_type": IPV6,
            "nw_proto": ICMPV6,
            "icmpv6_type": NEIGHBOR_ADVERTISEMENT,
            "icmpv6_code": 0,
            "ipv6_src": ip,
            "nd_target": ip,
            "nd_tll": entry.mac,
        }


SHARED = some(sb.PortBinding, is_shared)
"""Ports that can be bound to several hosts."""
