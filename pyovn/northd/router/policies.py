"""Routing policies: matches on more than the destination, which override routes."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from pyovn.core.number import whole_number
from pyovn.northd.addresses import Network, parse_network
from pyovn.northd.allotted import RoutingNumber
from pyovn.northd.bfd import Session, answers, session
from pyovn.northd.flow import DROP, NEXT, Flow
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import ECMP_GROUP, ECMP_MEMBER, IS_IPV4_NEXT_HOP, POLICY_CHAIN
from pyovn.northd.router.connected import to_next_hop
from pyovn.northd.router.route import egress_towards
from pyovn.northd.rule_matches import rule_match
from pyovn.northd.southbound.datapaths import KeyRequest
from pyovn.northd.topology import RouterPort
from pyovn.query import Engine, each, index, query
from pyovn.schemas.nb import LogicalRouter, LogicalRouterPolicy, LogicalRouterPort
from pyovn.schemas.nb_settings import PolicyOptions

POLICY = Stage.LR_IN_POLICY
MAX_MARK = (1 << 32) - 1


@dataclass(frozen=True, slots=True)
class Hop:
    """A next hop of a policy."""

    address: str
    port: RouterPort
    source: Network

    @property
    def registers(self) -> str:
        """The actions that select this next hop."""
        selection = to_next_hop(self.address, self.source, self.port, ipv6=self.source.is_ipv6)
        return f"{selection}flags.loopback = 1; "

    @property
    def family(self) -> str:
        """The action that records whether the next hop is in the IPv4 or the IPv6 register."""
        return f"{IS_IPV4_NEXT_HOP} = {int(not self.source.is_ipv6)}; "


@query
def router_of_policy(db: Engine, ref: str) -> str | None:
    """The UUID of the router that a policy belongs to; None if there is none."""
    routers = db.referrers(LogicalRouter, "policies", ref)
    return routers[0] if routers else None


def hops(db: Engine, row: LogicalRouterPolicy, router: str) -> tuple[Hop, ...]:
    """The next hops of a policy that a router port can reach, regardless of their BFD state."""
    output = db.get(LogicalRouterPort, row.output_port) if row.output_port else None
    if output is not None and len(row.nexthops) != 1:
        return ()
    output_name = output.name if output else None
    reachable = []
    for text in row.nexthops:
        address = parse_network(text)
        if address is None:
            continue
        egress = egress_towards(db, router, output_name, address.address, address.is_ipv6)
        if egress:
            port, source = egress
            reachable.append(Hop(address.address, port, source))
    return tuple(reachable)


def bfd_sessions(db: Engine, row: LogicalRouterPolicy, next_hops: tuple[Hop, ...]) -> Iterator[tuple[Hop, Session]]:
    """Yields (next hop, BFD session) for each of a policy's next hops that has a BFD session."""
    sessions = [session(db, ref) for ref in row.bfd_sessions]
    for hop in next_hops:
        bfd = next((candidate for candidate in sessions if candidate == (hop.port.name, hop.address)), None)
        if bfd is not None:
            yield hop, bfd


def usable_hops(db: Engine, row: LogicalRouterPolicy, router: str) -> tuple[Hop, ...]:
    """The next hops of a policy that are reachable and not down according to BFD; none if they mix IPv4 and IPv6."""
    next_hops = hops(db, row, router)
    down = [hop for hop, bfd in bfd_sessions(db, row, next_hops) if not answers(db, bfd)]
    usable = tuple(hop for hop in next_hops if hop not in down)
    return usable if len({hop.source.is_ipv6 for hop in usable}) == 1 else ()


def _chain(db: Engine, ref: str) -> Iterator[KeyRequest]:
    row = db.get(LogicalRouterPolicy, ref)
    router = router_of_policy(db, ref)
    if row is not None and row.chain and router:
        yield KeyRequest(f"{router} chains", chain_of(router, row.chain), 0)


CHAINS = each((LogicalRouterPolicy, _chain))
"""Requests for register values, one for each named policy chain."""


def chain_of(router: str, name: str) -> str:
    """The key of the `RoutingNumber` row that holds a policy chain's number."""
    return f"{router} {name}"


def _in_chain(db: Engine, request: KeyRequest) -> Iterator[tuple[str, bool]]:
    yield "", True


_CHAINED = index((CHAINS, _in_chain))


def chain_number(db: Engine, router: str, name: str | None) -> int | None:
    """A chain's number in registers: 0 for the unnamed default chain, and None for a chain without policies."""
    if not name:
        return 0
    row = db.get(RoutingNumber, chain_of(router, name))
    return row.key if row else None


@query
def has_chains(db: Engine) -> bool:
    """Whether some policy belongs to a chain."""
    return bool(_CHAINED(db, ""))


def _is_group(row: LogicalRouterPolicy) -> bool:
    return row.action == "reroute" and len(row.nexthops) > 1


def _mark(row: LogicalRouterPolicy) -> str:
    """The action that sets `pkt.mark`."""
    mark = whole_number(row.options.get(PolicyOptions.pkt_mark, ""))
    return f"pkt.mark = {mark}; " if 0 < mark <= MAX_MARK else ""


def _group(db: Engine, ref: str) -> Iterator[KeyRequest]:
    row = db.get(LogicalRouterPolicy, ref)
    router = router_of_policy(db, ref)
    if row is not None and router and _is_group(row):
        yield KeyRequest(f"{router} policies", ref, 0)


GROUPS = each((LogicalRouterPolicy, _group))
"""Requests for an ECMP group id, one for each policy with several next hops."""


def policy_flows(db: Engine, ref: str) -> Iterator[Flow]:
    """The flows of a routing policy; none if it has no usable next hop or jump target."""
    row = db.get(LogicalRouterPolicy, ref)
    router = router_of_policy(db, ref)
    # A policy with the deprecated column `nexthop` is ignored.
    if row is None or router is None or row.nexthop:
        return
    if _is_group(row):
        yield from _ecmp_flows(db, row, router)
        return
    actions = _actions(db, row, router)
    if actions:
        number = chain_number(db, router, row.chain)
        match = f"{POLICY_CHAIN} == {number} && ({row.match})" if has_chains(db) else row.match
        yield rule_match(db, row).applied_to(Flow(POLICY, row.priority, match, actions, hint=row.uuid))


def _actions(db: Engine, row: LogicalRouterPolicy, router: str) -> str | None:
    if row.action == "drop":
        return DROP
    if row.action == "jump":
        number = chain_number(db, router, row.jump_chain)
        return f"{POLICY_CHAIN}={number}; next(pipeline=ingress, table={POLICY.number});" if number else None
    if row.action == "reroute":
        next_hops = usable_hops(db, row, router)
        if not next_hops:
            return None
        hop = next_hops[0]
        return f"{_mark(row)}{hop.registers}{ECMP_GROUP} = 0; {hop.family}{NEXT}"
    return f"{_mark(row)}{ECMP_GROUP} = 0; {NEXT}"


def _ecmp_flows(db: Engine, row: LogicalRouterPolicy, router: str) -> Iterator[Flow]:
    """ECMP: a hash of the connection chooses a next hop; the next stage applies it."""
    next_hops = usable_hops(db, row, router)
    allotted = db.get(RoutingNumber, row.uuid)
    if not next_hops or allotted is None:
        return
    number = allotted.key
    members = range(1, len(next_hops) + 1)
    selection = f"select({', '.join(map(str, members))});" if len(next_hops) > 1 else f"1; {NEXT}"
    actions = f"{ECMP_GROUP} = {number}; {ECMP_MEMBER} = {selection}"
    yield rule_match(db, row).applied_to(Flow(POLICY, row.priority, row.match, actions, hint=row.uuid))
    for member, hop in zip(members, next_hops):
        match = f"{ECMP_GROUP} == {number} && {ECMP_MEMBER} == {member}"
        yield Flow(Stage.LR_IN_POLICY_ECMP, 100, match, f"{_mark(row)}{hop.registers}{hop.family}{NEXT}", hint=row.uuid)
