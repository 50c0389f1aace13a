"""Lists the rows, keys and members on a path whose removal may let a packet pass. `repair/search.py` tries them on a
copy.

A removal invents no value, so it can find a cause for which no check exists. But it never takes away a protection: a
rule that drops or rejects, port security, a member of a group, or a setting that separates networks, such as a VLAN or
a route table.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain, islice

from pyovn.catalogue.fault import Fault, Row
from pyovn.catalogue.fix import atom, nbctl
from pyovn.diagnostics.engine.explain.causes.balancing import STAGES
from pyovn.diagnostics.engine.explain.near_path import (
    Key,
    addresses_on_path,
    balancers_for,
    datapaths_on_path,
    key_of_port,
    ports_on_path,
    routes_for,
    rules_for,
    rules_for_destination,
)
from pyovn.diagnostics.engine.explain.packet_trace import TraceStep
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.model.database.fetch import elements
from pyovn.diagnostics.model.network.stages import ROUTING
from pyovn.diagnostics.model.network.words import called, place
from pyovn.northd.pipeline import Stage
from pyovn.ovsdb.row import Table
from pyovn.schemas import nb, nb_settings
from pyovn.schemas.setting import settings_of

MAX_TRIALS = 15

_TRANSLATING = (Stage.LR_IN_UNSNAT, Stage.LR_IN_DNAT, Stage.LR_OUT_UNDNAT, Stage.LR_OUT_SNAT)
_BY_POLICY = (Stage.LR_IN_POLICY, Stage.LR_IN_POLICY_ECMP)

_SETS: dict[type[Table], str] = {
    nb.LogicalRouterPort: "networks",
    nb.LogicalSwitchPort: "addresses",
    nb.LogicalRouterPolicy: "nexthops",
}
"""The columns that may lose one of several members."""
_OPTIONAL: dict[type[Table], tuple[str, ...]] = {
    nb.NAT: ("gateway_port", "external_mac", "match"),
    nb.LogicalRouterStaticRoute: ("output_port",),
    nb.LogicalRouterPort: ("ha_chassis_group", "gateway_chassis"),
}
"""The columns that may be cleared."""
_SETTINGS = settings_of(nb_settings)
_SEPARATING = {
    "router-port",
    "network_name",
    "route_table",
    "vlan-passthru",
    "ethtype",
    "requested-chassis",
    "iface-id-ver",
}
"""The keys that decide which network or which host a port belongs to."""
_WITHOUT_EFFECT = (
    "mcast_",
    "requested-tnl-key",
    "subnet",
    "exclude_ips",
    "ipv6_prefix",
    "mac_binding_age",
    "fdb_age",
    "qos_",
)
"""The beginnings of common keys that do not change where a unicast packet goes. They would only use up the trials."""


def removals(question: Question) -> tuple[Fault, ...]:
    """The removals to try, each with a sentence that names the removed part.

    Whole rows come first, and those near the loss.
    """
    rows = [_whole(question, *key) for key in dict.fromkeys(_used_rows(question))]
    parts = [(kind, row) for kind in (_members, _keys, _columns) for row in rows if row is not None]
    candidates = chain(_matched_rows(question), chain.from_iterable(kind(row) for kind, row in parts))
    distinct = {each.remedy: each for each in candidates}
    return tuple(islice(distinct.values(), MAX_TRIALS))


def _steps(question: Question) -> list[TraceStep]:
    """The steps that have matched the flow of a northbound row, the last one first."""
    return [step for leg in reversed(question.legs) for step in reversed(leg.tables) if step.hint]


def _matched_rule(question: Question, step: TraceStep) -> tuple[Table, str] | None:
    """The route, policy or NAT rule of a step, with the router's column that has it. None for a rule that drops."""
    if step.stage in ROUTING:
        route = question.of_router(step, nb.LogicalRouterStaticRoute, "static_routes")
        return (route, "static_routes") if route and route.nexthop != "discard" else None
    if step.stage in _BY_POLICY:
        policy = question.of_router(step, nb.LogicalRouterPolicy, "policies")
        return (policy, "policies") if policy and policy.action not in ("drop", "jump") else None
    if step.stage in _TRANSLATING:
        rule = question.of_router(step, nb.NAT, "nat")
        return (rule, "nat") if rule else None
    return None


def _matched_rows(question: Question) -> Iterator[Fault]:
    for step in _steps(question):
        datapath = step.datapath
        holder = nb.LogicalRouter if datapath.is_router else nb.LogicalSwitch
        removal = "remove", holder.__table__, question.record(datapath)
        if matched := _matched_rule(question, step):
            rule, column = matched
            row = Row(rule.__table__, f"{called(datapath)} {_name(rule)}", "", rule.uuid)
            yield Fault(f"{_title(rule)} of {place(datapath)}", row, (nbctl(*removal, column, rule.uuid),))
        elif step.stage in STAGES and (balancer := question.northbound.hinted(nb.LoadBalancer, step.hint)):
            row = Row(holder.__table__, called(datapath), "load_balancer", datapath.northbound)
            yield Fault(
                f"{_title(balancer)} on {place(datapath)}", row, (nbctl(*removal, "load_balancer", balancer.uuid),)
            )


def _used_rows(question: Question) -> Iterator[Key]:
    """The rows whose settings apply to the packets."""
    addresses = addresses_on_path(question)
    for step in _steps(question):
        if matched := _matched_rule(question, step):
            yield type(matched[0]), matched[0].uuid
    yield from ((nb.NAT, rule.uuid) for rule in rules_for_destination(question))
    for port in ports_on_path(question):
        yield from key_of_port(question, port)
    for datapath in datapaths_on_path(question):
        yield from ((nb.LoadBalancer, row.uuid) for row in balancers_for(question, datapath, addresses))
        if datapath.is_router:
            routes = (route for route in routes_for(question, datapath, addresses) if route.nexthop != "discard")
            yield from ((nb.LogicalRouterStaticRoute, route.uuid) for route in routes)
            yield from ((nb.NAT, rule.uuid) for rule in rules_for(question, datapath, addresses))
        yield nb.LogicalRouter if datapath.is_router else nb.LogicalSwitch, datapath.northbound


def _whole[T: Table](question: Question, table: type[T], uuid: str) -> T | None:
    rows = question.northbound.where(table, "_uuid", uuid, columns=" ".join(table.__columns__))
    return rows[0] if rows else None


def _members(row: Table) -> Iterator[Fault]:
    column = _SETS.get(type(row))
    members = elements(row, column) if column else ()
    if column and len(members) > 1:
        for member in members:
            yield _part(row, column, f"{member} in {column}", "remove", atom(member))


def _keys(row: Table) -> Iterator[Fault]:
    for column in ("options", "other_config"):
        declared = _SETTINGS.get(f"{row.__table__}.{column}")
        if declared is None:
            continue
        for key, value in getattr(row, column).items():
            if key in declared.every and key not in _SEPARATING and not key.startswith(_WITHOUT_EFFECT):
                yield _part(row, column, f"{column}:{key}={value}", "remove", key)


def _columns(row: Table) -> Iterator[Fault]:
    for column in _OPTIONAL.get(type(row), ()):
        if getattr(row, column):
            yield _part(row, column, f"the {column}", "clear")


def _part(row: Table, column: str, part: str, verb: str, *values: str) -> Fault:
    # The names of ports are unique. Those of other rows need not be.
    record = _name(row) if isinstance(row, nb.LogicalSwitchPort | nb.LogicalRouterPort) else row.uuid
    fix = nbctl(verb, row.__table__, record, column, *values)
    return Fault(f"{part} of {_title(row)}", Row(row.__table__, _name(row), column, row.uuid), (fix,))


def _name(row: Table) -> str:
    if isinstance(row, nb.LogicalRouterStaticRoute):
        return f"{row.ip_prefix} via {row.nexthop}" if row.nexthop else row.ip_prefix
    if isinstance(row, nb.LogicalRouterPolicy):
        return f"{row.priority} ({row.match})"
    if isinstance(row, nb.NAT):
        return f"{row.type} {row.external_ip} {row.logical_ip}"
    return getattr(row, "name", "") or row.uuid


_TITLES: dict[type[Table], str] = {
    nb.LogicalRouterStaticRoute: "the route",
    nb.LogicalRouterPolicy: "the routing policy",
    nb.NAT: "the NAT rule",
    nb.LoadBalancer: "load balancer",
    nb.LogicalRouter: "router",
    nb.LogicalSwitch: "switch",
    nb.LogicalRouterPort: "the router port",
    nb.LogicalSwitchPort: "the port",
}


def _title(row: Table) -> str:
    return f"{_TITLES[type(row)]} {_name(row)}"
