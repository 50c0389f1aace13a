"""Finds the connections whose NAT rule has ended, so that they can be flushed.

A tracked connection keeps its translation. So when a floating IP goes to another VM, the former owner's connections
would go on under that address.

The translations are read from the logical flows of the local routers, whether or not this host is their gateway now.
So a failover ends none, and a standby flushes its copies too. A rule that changes in any other way than by its
addresses is still the same translation.

The rules that ended while ovn-controller was stopped are read from the OpenFlow flows that it finds in the switch.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network
from itertools import product
from typing import NamedTuple

from pyovn.controller.binding.local_datapaths import datapath_name
from pyovn.controller.facts import zone_number
from pyovn.controller.lflow.logical_flows import MEMBERS, has_own_zone, local_datapath
from pyovn.controller.lflow.names import is_switch
from pyovn.logical.actions.environment import DNAT_ZONE, SNAT_ZONE
from pyovn.openflow.action import Ct, Nat
from pyovn.openflow.fields import FIELDS
from pyovn.openflow.message import CtFlush, CtTuple, FlowStats
from pyovn.packet import slot
from pyovn.packet.address_objects import as_address, as_network
from pyovn.query import Engine, each, index, some
from pyovn.schemas import sb

_ACTION = re.compile(r"ct_(?P<kind>[sd]nat)(?P<common>_in_czone)?\((?P<address>[^,)]+)")
_SELECTED = re.compile(r"ip && ip[46]\.(?:src|dst) == ([^ ]+)")
_EVERYTHING = {4: "0.0.0.0/0", 6: "::/0"}
_ZONES = DNAT_ZONE, SNAT_ZONE
_SELECTORS = {(4, True): "ip_src", (4, False): "ip_dst", (6, True): "ipv6_src", (6, False): "ipv6_dst"}
"""The field by which a flow selects the packets to translate, by IP version and by whether it is SNAT."""


class Translation(NamedTuple):
    """What a router's NAT rule does in one direction."""

    zone: str
    """The name of the conntrack zone."""
    is_zone_shared: bool
    """Whether the zone may be the host's own."""
    is_snat: bool
    external: IPv4Address | IPv6Address
    internal: IPv4Network | IPv6Network


def _translates(row: sb.LogicalFlow) -> bool:
    return "nat(" in row.actions or "czone(" in row.actions


def _routers(db: Engine, row: sb.LogicalFlow) -> list[str]:
    if row.logical_dp_group is not None:
        return [member.datapath for member in MEMBERS(db, (row.logical_dp_group, False))]
    local = local_datapath(db, row.logical_datapath or "")
    return [local.datapath] if local and not local.is_switch else []


def _of_flow(db: Engine, ref: str) -> Iterator[Translation]:
    row = db.get(sb.LogicalFlow, ref)
    action = _ACTION.search(row.actions) if row else None
    if row is None or action is None:
        return
    is_snat = action["kind"] == "snat"
    selected = _SELECTED.match(row.match)
    try:
        target = as_address(action["address"])
        original = as_network(selected[1] if selected else _EVERYTHING[target.version], strict=False)
    except ValueError:
        # Actions such as `ct_commit_nat(snat)` name no address.
        return
    external, internal = (target, original) if is_snat else (original.network_address, as_network(action["address"]))

    for router in _routers(db, row):
        is_configured = has_own_zone(db, router)
        is_in_snat_zone = is_configured if action["common"] else is_snat
        zone = f"{datapath_name(db, router)}_{'snat' if is_in_snat_zone else 'dnat'}"
        yield Translation(zone, is_configured and is_in_snat_zone, is_snat, external, internal)


TRANSLATIONS = each((some(sb.LogicalFlow, _translates), _of_flow))
"""The translations of the local routers. Pass those that it loses to `flushes`."""


def former_translations(db: Engine, outdated: Iterable[FlowStats]) -> Iterator[Translation]:
    """The translations of flows that the switch had and ovn-controller no longer wants. Some may still be in force."""
    for flow in outdated:
        routers = db.find(sb.DatapathBinding, "tunnel_key", flow.match.at(slot.METADATA))
        for router, ct in product(routers, flow.actions):
            if isinstance(ct, Ct) and ct.zone in _ZONES and not is_switch(db, router):
                yield from _of_ct(db, router, flow, ct)


def _of_ct(db: Engine, router: str, flow: FlowStats, ct: Ct) -> Iterator[Translation]:
    nat = next((action for action in ct.actions if isinstance(action, Nat) and action.address), None)
    if nat is None:
        return
    target = as_address(nat.address)
    is_snat = nat.kind == "src"
    value, mask = flow.match.get(FIELDS[_SELECTORS[target.version, is_snat]])
    prefix = value, mask.bit_count()
    original = IPv4Network(prefix, strict=False) if target.version == 4 else IPv6Network(prefix, strict=False)

    is_shared = ct.zone == SNAT_ZONE and has_own_zone(db, router)
    zone = f"{datapath_name(db, router)}_{'snat' if ct.zone == SNAT_ZONE else 'dnat'}"
    if is_snat:
        yield Translation(zone, is_shared, True, target, original)
    elif original.num_addresses == 1:
        yield Translation(zone, is_shared, False, original.network_address, as_network(nat.address))


def _by_external(db: Engine, translation: Translation) -> Iterator[tuple[tuple[str, object], Translation]]:
    yield (translation.zone, translation.external), translation


_BY_EXTERNAL = index((TRANSLATIONS, _by_external))


def flushes(db: Engine, lost: Translation) -> list[CtFlush]:
    """The flush request for a lost translation, unless it would delete connections that must stay."""
    zone = zone_number(db, lost.zone)
    present = _BY_EXTERNAL(db, (lost.zone, lost.external))
    if zone is None or lost in present:
        return []
    version = lost.external.version
    external = int(lost.external)
    host = int(lost.internal.network_address)
    if not lost.is_snat:
        return [CtFlush(version, 0, zone, CtTuple(dst=external), CtTuple(src=host))]

    kept = [other.internal for other in present if other.is_snat]
    if lost.internal.num_addresses == 1:
        is_covered = any(lost.internal.network_address in network for network in kept)
        return [] if is_covered else [CtFlush(version, 0, zone, CtTuple(src=host), CtTuple(dst=external))]

    # A flush cannot select a subnet, so it gets all connections of the external address.
    if kept or lost.is_zone_shared:
        return []
    return [CtFlush(version, 0, zone, CtTuple(), CtTuple(dst=external))]
