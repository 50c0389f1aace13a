"""Reports gateways that share a port, but not the settings that protect it. These work only if both ends have them."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import Any

from pyovn.catalogue.fault import Fault, row_fault
from pyovn.catalogue.fix import setting_fix
from pyovn.catalogue.hosts import Host, runs_pyovn
from pyovn.logical.hosts import listed
from pyovn.northd.problems.hosts import all_hosts
from pyovn.northd.southbound.ha_groups import Member, gateway_members, group_members
from pyovn.query import Engine, each, index, some
from pyovn.schemas import nb, sb
from pyovn.schemas.sb_settings import ChassisConfig

FLAGS = (ChassisConfig.ovn_uplink_failover, ChassisConfig.ovn_copy_connections)


def _names(members: Iterable[Member]) -> Iterator[tuple[str, ...]]:
    yield tuple(sorted(member.chassis_name for member in members))


def _of_router_port(db: Engine, ref: str) -> Iterator[tuple[str, ...]]:
    return _names(gateway_members(db, ref))


def _of_external_port(db: Engine, ref: str) -> Iterator[tuple[str, ...]]:
    port = db.get(nb.LogicalSwitchPort, ref)
    group = db.get(nb.HAChassisGroup, port.ha_chassis_group or "") if port else None
    return _names(group_members(db, group) if group else ())


_GROUPS = each(
    (some(nb.LogicalRouterPort, lambda row: bool(row.gateway_chassis or row.ha_chassis_group)), _of_router_port),
    (some(nb.LogicalSwitchPort, lambda row: row.type == "external"), _of_external_port),
)
_PARTNERS = index((_GROUPS, lambda _, names: [(name, other) for name in names for other in names if other != name]))
"""For each gateway, those with which it shares a port. Both are chassis names."""


def _comparable(db: Engine, name: str) -> Host | None:
    """The host, if its ovn-controller publishes the settings."""
    for ref in db.find(sb.Chassis, "name", name):
        host = all_hosts(db).get(ref)
        if host and runs_pyovn(host) and ChassisConfig.ovn_uplink_failover in host.other_config:
            return host
    return None


def lacking_settings(db: Engine, name: str) -> Iterator[Fault]:
    """Reports each setting that a partner has, and this gateway lacks."""
    host = _comparable(db, name)
    if host is None:
        return
    partners = list(filter(None, (_comparable(db, other) for other in sorted(_PARTNERS(db, name)))))
    for key in FLAGS:
        partner = next((other for other in partners if key(other.other_config)), None)
        if partner and not key(host.other_config):
            yield _difference(host, partner, key, "is off", "true")

    own = _next_hops(host)
    for partner in partners:
        lacking = [entry for entry in _next_hops(partner) if entry not in own and _is_mapped(host, entry)]
        if lacking:
            fact = f"lacks {', '.join(lacking)}"
            yield _difference(host, partner, ChassisConfig.ovn_uplink_probe, fact, ",".join((*own, *lacking)))
            return


def _next_hops(host: Host) -> list[str]:
    return list(listed(ChassisConfig.ovn_uplink_probe(host.other_config)))


def _is_mapped(host: Host, entry: str) -> bool:
    return entry.partition(":")[0] in dict(host.mappings)


def _difference(host: Host, partner: Host, key: str, fact: str, value: str) -> Fault:
    sentence = f"its {key} {fact}, unlike that of {partner.title}, with which it shares a gateway port"
    remedy = setting_fix(host.machine, key, value, is_host_implied=True)
    return row_fault("Chassis", host.name, sentence, remedy, host.uuid, is_warning=True)


PARTS: tuple[tuple[Any, Callable[[Engine, Any], Iterator[Fault]]], ...] = ((_PARTNERS, lacking_settings),)
"""The checks of this module, each with the table or collection whose items it checks."""
