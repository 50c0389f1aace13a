"""Finds the rows that upstream's ovn-northd compiles differently (`catalogue/upstream.py`).

A preview is always compiled by pyovn's ovn-northd, so it needs them if the network runs upstream's.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import chain
from typing import Any, cast

from pyovn.catalogue.upstream import Difference
from pyovn.diagnostics.model.database.fetch import Fetch
from pyovn.diagnostics.model.endpoints.lookup import plain_address
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.tools.policy.dependencies import PORT, Dependency
from pyovn.logical.port_security import differs_under_upstream
from pyovn.logical.user_rules import DROPS_WITHIN, ORIGINAL_MATCH, original_match
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.row import Table, replace
from pyovn.schemas import nb, sb
from pyovn.schemas.sb_settings import FlowIds

OWN_FLOWS = frozenset(flow for difference in Difference for flow in difference.own_flows)
"""The stage names and priorities of the flows that only pyovn's ovn-northd makes."""
_PRIORITIES = frozenset(priority for _, priority in OWN_FLOWS)
_GUARDS = (*Difference.FORGED_HEALTH_CHECK.own_flows, *Difference.INVALID_WITHOUT_NAT.own_flows)
"""Nearly every network has these flows, and only forged or invalid packets meet them."""


def own_flows(flows: Iterable[sb.LogicalFlow], acls: Iterable[nb.ACL]) -> set[str]:
    """The UUIDs of the flows that upstream's ovn-northd does not make, including those of
    `Difference.FUNCTION_GROUP`.
    """
    ignored = _ignored_hints(acls)
    own = [flow for flow in flows if _is_own(flow, ignored) or ORIGINAL_MATCH in flow.tags]
    return {flow.uuid for flow in own if _place(flow) not in _GUARDS}


def without_own_flows(southbound: Fetch, acls: Iterable[nb.ACL]) -> Fetch:
    """A copy of the southbound database without its `own_flows`. Its rows must have all columns."""
    ignored = _ignored_hints(acls)

    def fetch[T: Table](table: type[T], conditions: Sequence[list[Any]], columns: Sequence[str]) -> list[list[T]]:
        results = southbound(table, conditions, columns)
        if table is not sb.LogicalFlow:
            return results
        flows = cast("list[list[sb.LogicalFlow]]", results)
        kept = [[_as_written(flow) for flow in some if not _is_own(flow, ignored)] for some in flows]
        return cast("list[list[T]]", kept)

    return fetch


def _as_written(flow: sb.LogicalFlow) -> sb.LogicalFlow:
    """A flow without the changes by which pyovn's ovn-northd makes a faulty rule fail closed."""
    if ORIGINAL_MATCH not in flow.tags and DROPS_WITHIN not in flow.tags:
        return flow
    tags = {key: value for key, value in flow.tags.items() if key not in (ORIGINAL_MATCH, DROPS_WITHIN)}
    return replace(flow, match=original_match(flow.match, flow.tags), tags=tags)


def _ignored_hints(acls: Iterable[nb.ACL]) -> set[str]:
    return {acl.uuid[:8] for acl in acls if acl.network_function_group and acl.action in ("drop", "reject")}


def _place(flow: sb.LogicalFlow) -> tuple[str, int]:
    return FlowIds.stage_name(flow.external_ids), flow.priority


def _is_own(flow: sb.LogicalFlow, ignored_hints: set[str]) -> bool:
    if flow.priority in _PRIORITIES and _place(flow) in OWN_FLOWS:
        return True
    return bool(ignored_hints) and FlowIds.stage_hint(flow.external_ids) in ignored_hints


def misread(before: ReadNetwork, after: ReadNetwork, changes: Sequence[Change]) -> Iterator[Dependency]:
    """The new configuration for which upstream's ovn-northd makes other flows, rather than only fewer."""
    for change in changes:
        if isinstance(change.new, nb.LogicalSwitchPort):
            yield from _misread_port(change.old, change.new)
    for name, address, ports in sorted(set(_vips_on_snat(after)) - set(_vips_on_snat(before))):
        sentence = f"{Difference.VIP_ON_SNAT.sentence}, as {address} is"
        yield Dependency("Logical_Router", name, "load_balancer", sentence, ports)


def _misread_port(old: Table | None, new: nb.LogicalSwitchPort) -> Iterator[Dependency]:
    before = old if isinstance(old, nb.LogicalSwitchPort) else nb.LogicalSwitchPort()
    added = set(new.addresses) - set(before.addresses)
    if any("," in entry for entry in added):
        yield Dependency(PORT, new.name, "addresses", Difference.COMMA.sentence, (new.name,))
    if before.port_security != new.port_security and differs_under_upstream(new.port_security):
        yield Dependency(PORT, new.name, "port_security", Difference.INVALID_ENTRY.sentence, (new.name,))


def _vips_on_snat(network: ReadNetwork) -> Iterator[tuple[str, str, tuple[str, ...]]]:
    """The SNAT addresses that are also VIPs without an L4 port, each with the names of its router and of that router's
    ports.
    """
    northbound = network.northbound
    vips = {row.uuid: set(map(plain_address, row.vips)) - {""} for row in northbound.where(nb.LoadBalancer)}
    columns = "name nat ports load_balancer load_balancer_group"
    if not any(vips.values()):
        return
    for router in northbound.where(nb.LogicalRouter, columns=columns):
        groups = northbound.among(nb.LoadBalancerGroup, "_uuid", router.load_balancer_group)
        attached = {
            vip
            for uuid in chain(router.load_balancer, *(group.load_balancer for group in groups))
            for vip in vips.get(uuid, ())
        }
        rules = northbound.among(nb.NAT, "_uuid", router.nat) if attached else []
        for address in attached & {plain_address(rule.external_ip) for rule in rules if rule.type != "dnat"}:
            ports = northbound.among(nb.LogicalRouterPort, "_uuid", router.ports)
            yield router.name, address, tuple(sorted(row.name for row in ports))
