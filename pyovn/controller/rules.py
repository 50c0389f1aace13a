"""Lists every query that produces OpenFlow flows."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.controller.binding.duties import PARTNERS, SHARED_PORTS
from pyovn.controller.binding.hot_standby import READING_TABLES
from pyovn.controller.binding.standby_bits import reload_rules
from pyovn.controller.copying.copier import stream_rules
from pyovn.controller.copying.resets import reset_rules
from pyovn.controller.evpn.flows import broadcast_rules, ip_rules, mac_rules, vtep_rules
from pyovn.controller.evpn.vteps import IPS, MACS, REACHABLE, VTEPS
from pyovn.controller.facts import Process
from pyovn.controller.gateway.exchange import status_rules
from pyovn.controller.gateway.probes import answer_rules
from pyovn.controller.host.interfaces import TUNNEL_PORTS
from pyovn.controller.lflow.logical_flows import GROUPED, ITEMS, OF_MEMBERS, OWN, item_rules, own_rules
from pyovn.controller.physical.activation import SHARED, activation_rules
from pyovn.controller.physical.chassis_mac import chassis_mac_rules, other_chassis_rules
from pyovn.controller.physical.fixed import fixed_rules
from pyovn.controller.physical.hairpin import hairpin_rules
from pyovn.controller.physical.multicast import multicast_rules
from pyovn.controller.physical.multichassis import ON_SEVERAL, multichassis_rules
from pyovn.controller.physical.neighbors import fdb_rules, mac_binding_rules, static_mac_binding_rules
from pyovn.controller.physical.network_functions import FUNCTIONS, function_rules
from pyovn.controller.physical.port_security import port_security_rules
from pyovn.controller.physical.ports import is_localnet, port_rules
from pyovn.controller.physical.redirect import REDIRECTS, redirect_rules, undelivered_rules
from pyovn.controller.physical.tunnels import arrival_rules
from pyovn.controller.physical.zones import remote_zone_input_rules, remote_zone_output_rules
from pyovn.controller.rule import Rule
from pyovn.query import Difference, Engine, bag, deferred, some
from pyovn.schemas import sb


def _fixed(db: Engine, _: str) -> Iterator[Rule]:
    return fixed_rules(db)


_SINGLE = bag(
    (Process, _fixed),
    (TUNNEL_PORTS, arrival_rules),
    (TUNNEL_PORTS, remote_zone_input_rules),
    (Process, remote_zone_output_rules),
    (sb.PortBinding, port_rules),
    (REDIRECTS, redirect_rules),
    (TUNNEL_PORTS, undelivered_rules),
    (READING_TABLES, reload_rules),
    (SHARED, activation_rules),
    (ON_SEVERAL, multichassis_rules),
    (FUNCTIONS, function_rules),
    (some(sb.PortBinding, lambda row: bool(row.port_security)), port_security_rules),
    (some(sb.PortBinding, is_localnet), chassis_mac_rules),
    (sb.Chassis, other_chassis_rules),
    (PARTNERS, status_rules),
    (PARTNERS, stream_rules),
    (SHARED_PORTS, reset_rules),
    (Process, answer_rules),
    (sb.MulticastGroup, multicast_rules),
    (sb.LoadBalancer, hairpin_rules),
    (sb.MACBinding, mac_binding_rules),
    (sb.StaticMACBinding, static_mac_binding_rules),
    (sb.FDB, fdb_rules),
    (REACHABLE, vtep_rules),
    (VTEPS, broadcast_rules),
    (MACS, mac_rules),
    (IPS, ip_rules),
    (ITEMS, item_rules),
    (OWN, own_rules),
)
"""All flows except those that many datapaths have in common, and those for members of address sets."""

RULES = (deferred(_SINGLE), GROUPED, OF_MEMBERS)
"""All flows. A flow that several rows produce is counted once for each."""


def take_rules(db: Engine) -> Difference[Rule]:
    """The flows that were added and removed since the last call."""
    return _joined([db.take(collection) for collection in RULES])


def take_some_rules(db: Engine, units: int) -> tuple[Difference[Rule], bool]:
    """Like `take_rules`, but compiles at most `units` rows. Also returns whether no work is left."""
    is_all = db.advance(RULES, units)
    return _joined([db.take_so_far(collection) for collection in RULES]), is_all


def _joined(parts: list[Difference[Rule]]) -> Difference[Rule]:
    return Difference(sum((part.gained for part in parts), ()), sum((part.lost for part in parts), ()))
