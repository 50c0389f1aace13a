"""Numbers of ECMP groups, their routes, and policy chains. They stay the same when another ovn-northd takes over."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping

from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import ECMP_GROUP, ECMP_MEMBER, POLICY_CHAIN
from pyovn.northd.router import ecmp, policies
from pyovn.northd.router.routes import ROUTES_TO
from pyovn.northd.southbound.datapaths import KeyRequest
from pyovn.query import Engine, each
from pyovn.schemas.nb import LogicalRouterPolicy
from pyovn.schemas.sb import LogicalFlow
from pyovn.schemas.sb_settings import FlowIds

MAX_NUMBER = 65535


def _itself(db: Engine, request: KeyRequest) -> Iterator[KeyRequest]:
    yield request


ROUTING_NUMBERS = each((ecmp.GROUPS, _itself), (policies.GROUPS, _itself), (policies.CHAINS, _itself))
"""The requests for the numbers of ECMP routes, ECMP policies and policy chains."""

_OF_GROUP = re.compile(rf"{re.escape(ECMP_GROUP)} == (\d+) && ")
_MEMBER = re.compile(rf".* {re.escape(ECMP_MEMBER)} == (\d+)$")
_IN_CHAIN = re.compile(rf"{re.escape(POLICY_CHAIN)} == ([1-9]\d*) && ")


def numbers_in_use(db: Engine, flows: Iterable[LogicalFlow]) -> Mapping[str, int]:
    """The numbers that the logical flows of a previous ovn-northd use, by `RoutingNumber` key.

    A flow's `stage-hint` identifies its route or policy.
    """
    route_refs = {ref[:8]: ref for _, ref in db.items(ROUTES_TO)}
    route_groups = {ref[:8]: ecmp.owner(destination) for destination, ref in db.items(ROUTES_TO)}
    policy_refs = {ref[:8]: ref for ref in db.every(LogicalRouterPolicy)}
    chains = {hint: chain for hint, ref in policy_refs.items() if (chain := _chain(db, ref))}
    patterns = {
        Stage.LR_IN_IP_ROUTING_ECMP.stage_name: (_OF_GROUP, route_groups),
        Stage.LR_IN_POLICY_ECMP.stage_name: (_OF_GROUP, policy_refs),
        Stage.LR_IN_POLICY.stage_name: (_IN_CHAIN, chains),
    }

    numbers: dict[str, int] = {}
    for flow in flows:
        stage = FlowIds.stage_name(flow.external_ids)
        hint = FlowIds.stage_hint(flow.external_ids)
        pattern, owners = patterns.get(stage, (_OF_GROUP, {}))
        number = pattern.match(flow.match)
        owner = owners.get(hint)
        if number and owner:
            numbers[owner] = int(number[1])
            if owners is route_groups and (member := _MEMBER.match(flow.match)):
                numbers[route_refs[hint]] = int(member[1])
    return numbers


def _chain(db: Engine, ref: str) -> str | None:
    row = db.get(LogicalRouterPolicy, ref)
    router = policies.router_of_policy(db, ref)
    return policies.chain_of(router, row.chain) if row and row.chain and router else None
